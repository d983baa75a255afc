//! `WAIT` and `WAITAOF`: a client is answered once there are enough copies of what it wrote, or after its time-out with how
//! many there are.
//!
//! Sources: `waitCommand`, `waitaofCommand` and `processClientsWaitingReplicas` in `replication.c` of redis/redis 7.4.
//! What was written stays written, however few copies there are. `WAIT` counts the replicas that have it in memory,
//! `WAITAOF` those that have synced it, and the server itself.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Peer;

use super::command::{Copies, RedisError, Reply};
use super::server::{Replication, Server};

/// The clients of a server that wait.
#[derive(Debug, Default)]
pub(super) struct Waiters {
    all: RefCell<Vec<Waiter>>,
    /// Counts them.
    count: Cell<u64>,
}

#[derive(Debug)]
struct Waiter {
    number: u64,
    client: Peer<Reply>,
    wanted: Copies,
    /// How much its replicas must have of the history, and its own disk of what this process has changed.
    offset: u64,
    fed: u64,
}

impl Waiters {
    /// Whether anybody waits for the server's own disk.
    pub(super) fn need_the_disk(&self) -> bool {
        self.all.borrow().iter().any(|it| it.wanted.local > 0)
    }

    /// The server is a primary no longer: whoever waits is told so, and need not know what became of his write.
    pub(super) fn are_dismissed(&self) {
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
        let offset = replication.as_ref().map_or(0, |it| it.offset());
        let number = self.waiters.count.replace(self.waiters.count.get() + 1);
        self.waiters.all.borrow_mut().push(Waiter { number, client, wanted, offset, fed });
        if let Some(replication) = replication {
            replication.ask_for_acks();
        }
        self.answer_who_waits();
        if self.waiters.need_the_disk() {
            self.look_ahead();
        }
        // 0 is for ever.
        if !timeout.is_zero() {
            self.node.sleep(timeout).await;
            self.answer_waiters(|it| it.number == number);
        }
    }

    /// Answers whoever has enough copies.
    pub(super) fn answer_who_waits(&self) {
        self.answer_waiters(|it| {
            let (local, replicas) = self.copies(it);
            local >= it.wanted.local && replicas >= it.wanted.replicas
        });
    }

    fn answer_waiters(&self, is_meant: impl Fn(&Waiter) -> bool) {
        for waiter in self.waiters.all.borrow_mut().extract_if(.., |it| is_meant(it)) {
            let (local, replicas) = self.copies(&waiter);
            waiter.client.send(match waiter.wanted.on_disk {
                true => Reply::Integers([local.into(), replicas.into()]),
                false => Reply::Integer(replicas.into()),
            });
        }
    }

    /// How many there are: its own, and those of its replicas.
    fn copies(&self, waiter: &Waiter) -> (u32, u32) {
        let is_synced = self.persistence.synced().is_some_and(|synced| synced >= waiter.fed);
        let of_replicas = |it: Rc<dyn Replication>| it.copies(waiter.offset, waiter.wanted.on_disk);
        (is_synced.into(), self.replication().map_or(0, of_replicas))
    }
}
