//! The choice of the simulated lock that is nearest to an audited client.

use fencepost_input::server::AuditServer;
use fencepost_models::catalogue;
use fencepost_scenarios::failure::checks::Check;
use fencepost_scenarios::failure::checks::Check::{
    AcquireOwner, Expiry, LateGrant, MinorityDown, OwnKey, ReleaseOwner, RenewLost, RenewOwner, RenewalRetry,
    RenewalStops, ScriptFlush, TokenOrder,
};

use super::has_failed;
use crate::library::result::Audit;

/// A simulated lock, and the clients that it stands for.
#[derive(Clone, Copy)]
pub(super) struct Model {
    pub(super) lock: &'static str,
    /// The `key=value` that gives the lock its defect, if the lock alone has none.
    pub(super) setting: Option<&'static str>,
    /// The checks whose failure it reproduces. It stands only for a client that fails the first `required` of them.
    pub(super) covers: &'static [Check],
    required: usize,
    /// Whether its driver resends requests. It then stands only for a client that does.
    pub(super) resends: bool,
    /// The parameter that limits its wait for a response.
    pub(super) timeout: &'static str,
    /// A further condition on the client.
    applies: fn(&Audit) -> bool,
}

/// Returns the model of a correct client.
const fn plain(lock: &'static str) -> Model {
    failing(lock, &[])
}

/// Returns the model of a client that fails all of these checks.
const fn failing(lock: &'static str, covers: &'static [Check]) -> Model {
    let (required, timeout) = (covers.len(), "request_timeout");
    Model { lock, setting: None, covers, required, resends: false, timeout, applies: |_| true }
}

/// Restricts a model to clients whose lock never expires.
const fn leaseless(model: Model) -> Model {
    Model { applies: |audit| audit.behaviour.lease.is_none(), ..model }
}

/// With one owner value for all clients, both a renewal and a release affect another's lock.
const fn ownerless(lock: &'static str, covers: &'static [Check]) -> Model {
    Model { setting: Some("owner_scope=shared"), ..failing(lock, covers) }
}

// A model has one defect. Each table therefore starts with the defects that do most damage, and ends with a correct client.
const REDIS: &[Model] = &[
    leaseless(Model { required: 0, ..failing("redis-no-ttl", &[Expiry]) }),
    failing("redis-token-apart", &[TokenOrder]),
    ownerless("redis", &[RenewOwner, ReleaseOwner]),
    Model { resends: true, required: 1, ..failing("redis-del-retry", &[ReleaseOwner, OwnKey]) },
    failing("redis-plain-del", &[ReleaseOwner]),
    failing("redis-pexpire", &[RenewOwner]),
    failing("redis-extend-creates", &[RenewLost]),
    failing("redis-setnx", &[Expiry]),
    failing("redis-orphan-renewal", &[RenewalStops]),
    failing("redis-evalsha", &[ScriptFlush]),
    failing("redis-renews-until-error", &[RenewalRetry]),
    Model { resends: true, required: 0, ..failing("redis-command-retry", &[OwnKey]) },
    failing("redis-no-cleanup", &[OwnKey]),
    plain("redis"),
];

const REDLOCK: &[Model] = &[
    failing("redlock-node", &[LateGrant]),
    Model { applies: |audit| !audit.behaviour.renews, ..failing("redlock-py", &[MinorityDown]) },
    Model { timeout: "redlock_timeout", ..plain("redlock") },
];

const ETCD: &[Model] = &[plain("etcd")];

const ZOOKEEPER: &[Model] = &[plain("zookeeper")];

const POSTGRES: &[Model] = &[
    leaseless(failing("postgres-flag", &[Expiry])),
    Model { applies: is_session_lock, ..plain("postgres-advisory-elsewhere") },
    failing("postgres-lease-by-id", &[AcquireOwner]),
    ownerless("postgres-lease", &[RenewOwner, ReleaseOwner]),
    failing("postgres-lease-releases-any", &[ReleaseOwner]),
    failing("postgres-lease-renews-any", &[RenewOwner]),
    plain("postgres-lease"),
];

const MYSQL: &[Model] = &[
    Model { applies: is_session_lock, ..plain("mysql-get-lock-elsewhere") },
    ownerless("mysql-lease", &[RenewOwner, ReleaseOwner]),
    plain("mysql-lease"),
];

/// Returns `true` if the database itself keeps the lock. Its lease, if any, is then an idle timeout.
fn is_session_lock(audit: &Audit) -> bool {
    let calls = |name| audit.trace.iter().any(|step| step.action.to_lowercase().contains(name));
    audit.behaviour.lease.is_none() || calls("advisory") || calls("get_lock")
}

fn table(server: AuditServer) -> &'static [Model] {
    match server {
        AuditServer::Redis | AuditServer::Valkey | AuditServer::RedisCluster => REDIS,
        AuditServer::Redlock => REDLOCK,
        AuditServer::Etcd => ETCD,
        AuditServer::Postgres => POSTGRES,
        AuditServer::Mysql => MYSQL,
        AuditServer::ZooKeeper => ZOOKEEPER,
    }
}

impl Model {
    /// Returns the first model that stands for the client.
    pub(super) fn nearest(audit: &Audit, server: AuditServer) -> Model {
        let fits = |model: &&Model| {
            model.covers[..model.required].iter().all(|check| has_failed(audit, *check))
                && (!model.resends || audit.behaviour.resends == Some(true))
                && (model.applies)(audit)
        };
        let model = *table(server).iter().find(fits).expect("the last model of a table fits every client");
        if server != AuditServer::RedisCluster {
            return model;
        }
        let on_cluster = catalogue::lock(model.lock).and_then(|lock| catalogue::place(lock, "cluster"));
        Model { lock: on_cluster.map_or(model.lock, |lock| lock.name), ..model }
    }
}
