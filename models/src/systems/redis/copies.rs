//! `WAIT` and `WAITAOF`, which block a client until its writes have enough copies or a timeout expires.
//!
//! Sources: `waitCommand`, `waitaofCommand` and `processClientsWaitingReplicas` in `replication.c` of
//! redis/redis 7.4. A write with too few copies is not rolled back. `WAIT` counts replicas that have the
//! write in memory. `WAITAOF` counts servers that have fsynced it, including the primary.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Peer;

use super::command::{Copies, RedisError, Reply};
use super::server::{Replication, Server};

/// The clients blocked in `WAIT` or `WAITAOF`.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    all: RefCell<Vec<Waiter>>,
    /// The number to assign to the next waiter.
    count: Cell<u64>,
}

#[derive(Debug)]
struct Waiter {
    number: u64,
    client: Peer<Reply>,
    wanted: Copies,
    /// The number of replicas to wait for, if `wanted` is [`Copies::CONNECTED`].
    connected: Option<u32>,
    /// The replication offset that replicas must reach. `fed` is the corresponding count of local AOF
    /// changes.
    offset: u64,
    fed: u64,
}

impl Waiters {
    pub(super) fn need_local_fsync(&self) -> bool {
        self.all.borrow().iter().any(|waiter| waiter.wanted.local > 0)
    }

    /// Fails every waiter with `UNBLOCKED` when the server is demoted. Their writes may or may not survive.
    pub(super) fn dismiss_all(&self) {
        for waiter in self.all.borrow_mut().drain(..) {
            waiter.client.send(Reply::Error(RedisError::Unblocked));
        }
    }
}

impl Server {
    pub(super) async fn wait_for_copies(
        self: Rc<Self>,
        client: Peer<Reply>,
        wanted: Copies,
        timeout: Duration,
    ) {
        let Some(fed) = self.persistence.fed().or((wanted.local == 0).then_some(0)) else {
            return client.send(Reply::Error(RedisError::NoAppendonly));
        };
        let replication = self.replication();
        let offset = replication.as_ref().map_or(0, |replication| replication.offset());
        let connected = (wanted == Copies::CONNECTED)
            .then(|| replication.as_ref().map_or(0, |replication| replication.connected()));
        let number = self.waiters.count.replace(self.waiters.count.get() + 1);
        self.waiters.all.borrow_mut().push(Waiter { number, client, wanted, connected, offset, fed });
        if let Some(replication) = replication {
            replication.request_acks();
        }
        self.unblock_satisfied_waiters();
        if self.waiters.need_local_fsync() {
            self.schedule_cron();
        }
        // Zero means no timeout.
        if !timeout.is_zero() {
            self.node.sleep(timeout).await;
            self.unblock_waiters(|waiter| waiter.number == number);
        }
    }

    pub(super) fn unblock_satisfied_waiters(&self) {
        self.unblock_waiters(|waiter| {
            let (local, replicas) = self.copies(waiter);
            local >= waiter.wanted.local && replicas >= waiter.connected.unwrap_or(waiter.wanted.replicas)
        });
    }

    fn unblock_waiters(&self, predicate: impl Fn(&Waiter) -> bool) {
        for waiter in self.waiters.all.borrow_mut().extract_if(.., |waiter| predicate(waiter)) {
            let (local, replicas) = self.copies(&waiter);
            waiter.client.send(match waiter.connected {
                Some(connected) => Reply::Integers([connected.into(), replicas.into()]),
                None if waiter.wanted.on_disk => Reply::Integers([local.into(), replicas.into()]),
                None => Reply::Integer(replicas.into()),
            });
        }
    }

    /// Returns the number of local and replica copies of the waiter's writes.
    fn copies(&self, waiter: &Waiter) -> (u32, u32) {
        let is_synced = self.persistence.synced().is_some_and(|synced| synced >= waiter.fed);
        let of_replicas =
            |replication: Rc<dyn Replication>| replication.copies(waiter.offset, waiter.wanted.on_disk);
        (is_synced.into(), self.replication().map_or(0, of_replicas))
    }
}
