//! What a Redis server keeps on its disk, and what it finds there when it is started again.
//!
//! Sources: `rdb.c`, `aof.c` and `server.c` of redis/redis, the page on persistence, and measurements of Redis 7.0.15
//! that the tests cite. What an acknowledged write survives:
//!
//! | | the end of the process | a loss of power |
//! |---|---|---|
//! | `none` | no | no |
//! | `rdb` | if a snapshot was made since | the same |
//! | `no` | yes | once the kernel has written it back, after some 30 s |
//! | `everysec` | yes, unless an fsync is under way | after a second or two, and longer if the clock was set back |
//! | `always` | yes | yes |
//!
//! A process that is asked to end (`SIGTERM`) writes a last snapshot, or syncs its log: then nothing is lost.
//!
//! Not modelled: rewriting a log because it is long, and snapshots beside a log.

mod aof;
mod rdb;

use std::cell::RefCell;
use std::time::Duration;

use fencepost_sim::{DiskError, Node, NodeId, World};

use super::keyspace::{Change, Keyspace};
use crate::base::setting::{Setting, Settings};
use aof::{Aof, Appendfsync};
use rdb::Rdb;

/// What a server writes to its disk, and when.
pub(super) const PERSISTENCE: Setting = Setting::choice(
    "redis_persistence",
    &["none", "rdb", "no", "everysec", "always"],
    "what a Redis server keeps on its disk",
)
.with_detail(
    "`rdb`: a snapshot now and then. The others write a log: `always` syncs it before each reply, `everysec` once a \
     second, `no` leaves that to the kernel.",
);

/// What servers have got wrong.
pub(super) const VERSION: Setting = Setting::choice(
    "redis_version",
    &["current", "7.4"],
    "which version a Redis server is, where that matters",
)
.with_detail(
    "`7.4`: with `redis_persistence = \"everysec\"`, `WAITAOF` is answered before anything is synced \
     (redis/redis#13793).",
);

/// How long its disk takes to make something durable. Measured: half of them below 3.8 ms, 99 % below 7.3 ms.
pub(super) const FSYNC: Setting = Setting::duration(
    "redis_fsync",
    Duration::from_millis(1),
    "how long the disk of a Redis server takes to make something durable",
)
.varying_up_to(Duration::from_millis(7));

/// How long a restarted server loads what its disk has: nothing for a few locks, seconds for a large cache.
pub(super) const LOADING: Setting = Setting::duration(
    "redis_loading",
    Duration::ZERO,
    "how long a restarted Redis server loads its data, and answers nobody but with an error",
);

/// What a server's process does for its disk.
#[derive(Debug)]
pub(super) enum Persistence {
    /// Nothing.
    None,
    /// Snapshots.
    Rdb(Rdb),
    /// A log.
    Aof(Aof),
}

impl Persistence {
    /// Prepares the disk of a server that has not run yet.
    pub(super) fn set_up(world: &mut World, node: NodeId, settings: &Settings) {
        world.set_fsync(node, settings.durations(&FSYNC));
        if Appendfsync::chosen(settings).is_some() {
            world.put_file(node, aof::FILE, Vec::new());
        }
    }

    /// What a process begins with: what its disk has.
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

    /// What a process would find that is started when the clock shows `now_ms`.
    pub(super) fn load(&self, now_ms: i64) -> Keyspace {
        match self {
            Persistence::None => Keyspace::default(),
            Persistence::Rdb(rdb) => rdb.load(now_ms),
            Persistence::Aof(aof) => aof.load(),
        }
    }

    /// A command, or `serverCron`, has changed something.
    pub(super) fn feed(&self, changes: &[Change]) {
        match self {
            Persistence::None => {}
            Persistence::Rdb(rdb) => rdb.feed(changes),
            Persistence::Aof(aof) => aof.feed(changes),
        }
    }

    /// How many changes it was given by this process, if it writes a log.
    pub(super) fn fed(&self) -> Option<u64> {
        match self {
            Persistence::None | Persistence::Rdb(_) => None,
            Persistence::Aof(aof) => Some(aof.fed()),
        }
    }

    /// How many of them are durable, as far as it knows; nothing while it begins anew.
    pub(super) fn synced(&self) -> Option<u64> {
        match self {
            Persistence::None | Persistence::Rdb(_) => None,
            Persistence::Aof(aof) => aof.synced(),
        }
    }

    /// A copy of another server has taken the place of all that it had.
    pub(super) fn begin_anew(&self, keys: &Keyspace) {
        match self {
            Persistence::None => {}
            Persistence::Rdb(rdb) => rdb.begin_anew(keys),
            Persistence::Aof(aof) => aof.begin_anew(keys),
        }
    }

    /// Before the event loop sleeps, and before anybody hears of what this turn has changed.
    ///
    /// # Errors
    /// The server must not go on: it has promised what the disk did not keep.
    pub(super) async fn before_sleep(&self, keys: &RefCell<Keyspace>) -> Result<(), DiskError> {
        match self {
            Persistence::None => Ok(()),
            Persistence::Rdb(rdb) => {
                rdb.save_if_due(&keys.borrow());
                Ok(())
            }
            Persistence::Aof(aof) => aof.flush().await,
        }
    }

    /// The last thing that a process does that was asked to end.
    ///
    /// # Errors
    /// What it has would be lost: it must not end.
    pub(super) async fn shut_down(&self, keys: &RefCell<Keyspace>) -> Result<(), DiskError> {
        match self {
            Persistence::None => Ok(()),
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

    /// What the wall clock shows when `serverCron` has something to do for it, if ever.
    pub(super) fn next_ms(&self) -> Option<i64> {
        match self {
            Persistence::None => None,
            Persistence::Rdb(rdb) => rdb.next_ms(),
            Persistence::Aof(aof) => aof.next_ms(),
        }
    }

    /// Whether the disk has failed it, so that it takes no writes: `MISCONF`.
    pub(super) fn has_failed(&self) -> bool {
        match self {
            Persistence::None => false,
            Persistence::Rdb(rdb) => rdb.has_failed(),
            Persistence::Aof(aof) => aof.has_failed(),
        }
    }
}
