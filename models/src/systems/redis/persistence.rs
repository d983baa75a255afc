//! Redis persistence and recovery.
//!
//! Sources: `rdb.c`, `aof.c` and `server.c` of redis/redis, the persistence documentation, and the
//! measurements of Redis 7.0.15 that the tests cite. The table shows whether an acknowledged write survives:
//!
//! | mode | process crash | power loss |
//! |---|---|---|
//! | `none` | no | no |
//! | `rdb` | if it is in a snapshot | if it is in a snapshot |
//! | `no` | yes | after kernel writeback, about 30 s |
//! | `everysec` | yes, unless an fsync is in progress | after 1 to 2 s, longer if the clock was set back |
//! | `always` | yes | yes |
//!
//! On `SIGTERM`, a persistent server writes a final snapshot or fsyncs its AOF, and loses nothing.
//!
//! Not modelled: size-triggered AOF rewrites, and RDB combined with AOF.

mod aof;
pub(crate) mod log;
mod rdb;

use std::cell::RefCell;
use std::time::Duration;

use fencepost_sim::{DiskError, Node, NodeId, World};

use super::keyspace::{Change, Keyspace};
use super::replication::REPLICA;
use crate::base::setting::{Setting, Settings};
use crate::harness::advice::{Advice, Hazard};
use aof::{Aof, Appendfsync};
use log::LogWriter;
use rdb::Rdb;

pub(super) const PERSISTENCE: Setting = Setting::choice(
    "redis_persistence",
    &["none", "rdb", "no", "everysec", "always"],
    "Redis persistence mode",
)
.with_detail(
    "`rdb`: periodic snapshots. `always`, `everysec` and `no` write an append-only file, and fsync it \
     before each response, once a second, or never (the kernel writes it back).",
);

pub(super) const VERSION: Setting =
    Setting::choice("redis_version", &["current", "7.4"], "Redis version, for version-specific bugs")
        .with_detail(
            "`7.4`: with `redis_persistence = \"everysec\"`, `WAITAOF` returns before the fsync \
     (redis/redis#13793). So does Valkey from 8.0 to 9.2.",
        );

/// Measured fsync latency: p50 3.8 ms, p99 7.3 ms.
pub(super) const FSYNC: Setting =
    Setting::duration("redis_fsync", Duration::from_millis(1), "fsync latency of a Redis server's disk")
        .varying_up_to(Duration::from_millis(7));

/// Loading is negligible for a few locks, and takes seconds for a large cache.
pub(super) const LOADING: Setting = Setting::duration(
    "redis_loading",
    Duration::ZERO,
    "time a restarted Redis server spends loading data and rejecting commands",
);

pub(super) const SETTINGS: &[Setting] = &[PERSISTENCE, VERSION, FSYNC, LOADING];

const PERSISTENT: &[&str] = &["rdb", "no", "everysec", "always"];

pub(super) const ADVICE: &[Advice] = &[
    Advice::on(&PERSISTENCE)
        .safe(&[(Hazard::Crash, &["always"]), (Hazard::MissingLog, &["always", "everysec"])])
        .apply(&[("always", "have Redis sync each write to disk (appendonly yes, appendfsync always)")]),
    Advice::on(&VERSION).needs(&PERSISTENCE, &["everysec"]),
    // A server also syncs its configuration file when its role changes.
    Advice::on(&FSYNC)
        .needs(&PERSISTENCE, PERSISTENT)
        .or_on("deployments with replicas", |lock| lock.family.fault_targets.roles.contains(&REPLICA)),
    // A server without persistence starts empty.
    Advice::on(&LOADING)
        .needs(&PERSISTENCE, PERSISTENT)
        .apply(&[("0s", "keep the lock on a Redis with little other data")]),
];

/// The persistence state of a server process.
#[derive(Debug)]
pub(super) enum Persistence {
    None,
    Rdb(Rdb),
    Aof(Aof),
    Log(LogWriter),
}

impl Persistence {
    /// Prepares the disk of a server that has not run yet.
    pub(super) fn set_up(world: &mut World, node: NodeId, settings: &Settings) {
        world.set_fsync(node, settings.durations(&FSYNC));
        if Appendfsync::chosen(settings).is_some() {
            world.put_file(node, aof::FILE, Vec::new());
        }
    }

    /// Initializes persistence for a new process, and recovers the keyspace from disk.
    pub(super) fn start(node: &Node, settings: &Settings) -> (Self, Keyspace) {
        if let Some(policy) = Appendfsync::chosen(settings) {
            let (aof, keys) = Aof::open(node, policy, settings.choice(&VERSION) == "7.4");
            (Persistence::Aof(aof), keys)
        } else if settings.choice(&PERSISTENCE) == "rdb" {
            let rdb = Rdb::new(node);
            let keys = rdb.load(node.wall_ms());
            (Persistence::Rdb(rdb), keys)
        } else {
            (Persistence::None, Keyspace::default())
        }
    }

    /// Returns the keyspace that a process started at wall time `now_ms` would recover.
    pub(super) fn load(&self, now_ms: i64) -> Keyspace {
        match self {
            Persistence::None => Keyspace::default(),
            Persistence::Rdb(rdb) => rdb.load(now_ms),
            Persistence::Aof(aof) => aof.load(),
            Persistence::Log(log) => log.load(),
        }
    }

    /// Records changes made by a command or by `serverCron`.
    pub(super) fn feed(&self, changes: &[Change]) {
        match self {
            Persistence::None => {}
            Persistence::Rdb(rdb) => rdb.feed(changes),
            Persistence::Aof(aof) => aof.feed(changes),
            Persistence::Log(log) => log.feed(changes),
        }
    }

    /// Returns the number of changes that this process has fed to the AOF, or `None` without an AOF.
    pub(super) fn fed(&self) -> Option<u64> {
        match self {
            Persistence::None | Persistence::Rdb(_) | Persistence::Log(_) => None,
            Persistence::Aof(aof) => Some(aof.fed()),
        }
    }

    /// Returns the number of changes considered durable, or `None` without an AOF or during a rewrite.
    pub(super) fn synced(&self) -> Option<u64> {
        match self {
            Persistence::None | Persistence::Rdb(_) | Persistence::Log(_) => None,
            Persistence::Aof(aof) => aof.synced(),
        }
    }

    /// Replaces the persisted data with `keys` after a full resynchronization.
    pub(super) fn reset_to(&self, keys: &Keyspace) {
        match self {
            Persistence::None | Persistence::Log(_) => {}
            Persistence::Rdb(rdb) => rdb.reset_to(keys),
            Persistence::Aof(aof) => aof.reset_to(keys),
        }
    }

    /// Does the disk work of an event loop iteration, before its changes are acknowledged or replicated.
    ///
    /// # Errors
    /// A write or fsync failed under `appendfsync always`. The server must exit.
    pub(super) async fn before_sleep(&self, keys: &RefCell<Keyspace>) -> Result<(), DiskError> {
        match self {
            Persistence::None => Ok(()),
            Persistence::Rdb(rdb) => {
                rdb.save_if_due(&keys.borrow());
                Ok(())
            }
            Persistence::Aof(aof) => aof.flush().await,
            Persistence::Log(log) => {
                Box::pin(log.commit()).await;
                Ok(())
            }
        }
    }

    /// Persists the data for a graceful shutdown.
    ///
    /// # Errors
    /// The snapshot failed. The server must keep running, or it would lose data.
    pub(super) async fn shut_down(&self, keys: &RefCell<Keyspace>) -> Result<(), DiskError> {
        match self {
            Persistence::None | Persistence::Log(_) => Ok(()),
            Persistence::Rdb(rdb) => {
                let saved = rdb.save_and_wait(&keys.borrow());
                saved.await
            }
            Persistence::Aof(aof) => {
                aof.write_and_sync().await;
                Ok(())
            }
        }
    }

    /// Returns the wall-clock time at which `serverCron` next has persistence work, if any.
    pub(super) fn next_ms(&self) -> Option<i64> {
        match self {
            Persistence::None | Persistence::Log(_) => None,
            Persistence::Rdb(rdb) => rdb.next_ms(),
            Persistence::Aof(aof) => aof.next_ms(),
        }
    }

    /// Returns whether a disk error makes the server reject writes with `MISCONF`.
    pub(super) fn has_failed(&self) -> bool {
        match self {
            Persistence::None | Persistence::Log(_) => false,
            Persistence::Rdb(rdb) => rdb.has_failed(),
            Persistence::Aof(aof) => aof.has_failed(),
        }
    }
}
