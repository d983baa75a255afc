//! The advice on the settings of Redis, in every deployment.

use super::cluster::MIGRATES;
use super::cluster::migration::{self, MIGRATION, MIGRATION_AT, MIGRATION_PAUSE};
use super::group::REPLICAS;
use super::managed::CLOSE_ON_REPLICA_WRITE;
use super::managed::control::DNS_DELAY;
use super::memory::{POLICY, TURNOVER};
use super::persistence::{LOADING, PERSISTENCE, VERSION};
use super::redlock::lacks_node_timeout;
use super::redlock::servers::NODE_TIMEOUT;
use super::replication::{MIN_REPLICAS, REPLICA_LAG};
use crate::harness::advice::{ANY, Advice, Hazard};

const NEEDS_A_REPLICA: &[&str] = &["1", "2"];

pub(crate) const TABLE: &[Advice] = &[
    Advice::on(&POLICY)
        .safe(&[
            (Hazard::FullMemory, &["enough"]),
            (Hazard::EvictedData, &["enough", "noeviction", "volatile-lru", "full"]),
            (Hazard::EvictedCounter, &["volatile-lru", "enough", "noeviction", "full"]),
        ])
        .apply(&[("enough", "keep the lock on a Redis of its own, where other data cannot fill the memory")]),
    Advice::on(&TURNOVER).needs(&POLICY, &["allkeys-lru", "noeviction", "volatile-lru", "full"]),
    Advice::on(&PERSISTENCE)
        .safe(&[(Hazard::Crash, &["always"]), (Hazard::MissingLog, &["always", "everysec"])])
        .apply(&[("always", "have Redis sync each write to disk (appendonly yes, appendfsync always)")]),
    Advice::on(&VERSION).needs(&PERSISTENCE, &["everysec"]),
    // A server without persistence starts empty.
    Advice::on(&LOADING)
        .needs(&PERSISTENCE, &["rdb", "no", "everysec", "always"])
        .apply(&[("0s", "keep the lock on a Redis with little other data")]),
    Advice::on(&REPLICAS).safe(&[(Hazard::LastReplica, &["2"])]).apply(&[(ANY, "give the Redis primary {} replicas")]),
    Advice::on(&MIN_REPLICAS).safe(&[(Hazard::LonePrimary, NEEDS_A_REPLICA), (Hazard::SplitBrain, NEEDS_A_REPLICA)]),
    Advice::on(&REPLICA_LAG).needs(&MIN_REPLICAS, NEEDS_A_REPLICA),
    Advice::on(&MIGRATION).safe(&[(Hazard::StrandedKey, &["completed", "none"])]),
    Advice::on(&MIGRATION_AT).needs(&MIGRATION, MIGRATES.options),
    Advice::on(&MIGRATION_PAUSE).needs(&MIGRATION, MIGRATES.options).or_any_of(migration::FAULTS),
    Advice::on(&DNS_DELAY).apply(&[(ANY, "have the clients cache DNS records for at most {}")]),
    Advice::on(&CLOSE_ON_REPLICA_WRITE).apply(&[(
        "yes",
        "turn on close-on-replica-write, unless your driver leaves a demoted primary by itself, which the model omits",
    )]),
    Advice::on(&NODE_TIMEOUT)
        .apply(&[(ANY, "have the client wait at most {} for each server")])
        .except("clients that use request_timeout for each server, such as redlock-py", lacks_node_timeout),
];
