//! Redlock: one lock on N independent Redis servers. Who has its key on a majority of them has the lock.
//!
//! Source: "Distributed Locks with Redis", *The Redlock Algorithm* and the sections after it. To take the lock, a client
//!
//! 1. gets the current time, `t1`;
//! 2. asks all N servers at once for the key: `SET resource_name my_random_value NX PX ttl`. It waits for each of them
//!    only a small part of the TTL, so that a server that is down costs little time;
//! 3. gets the time again, `t2`. It has the lock if a quorum of N/2 + 1 servers has set the key, and if there is time
//!    left: `validity = ttl - (t2 - t1) - drift > 0`;
//! 4. must be done with its work within `validity`;
//! 5. if it does not have the lock, deletes its key on all servers, also on those that seem to have refused it. It waits
//!    for a random delay, to get out of step with its rivals, and begins again with 1.
//!
//! To release the lock, it deletes its key on all servers. To extend it, it sets a new TTL on all of them, and goes by
//! step 3. The servers do both only if the key still holds `my_random_value`.
//!
//! Where this can fail: step 3 notices whatever takes long before it, and nothing notices what takes long after it. It
//! trusts that no clock jumps, the servers' nor its own, and that no server forgets a key. And no token tells the
//! resource whose write is late: N counters on N servers would give every client another number.
//!
//! Libraries depart from this; `redlock/libraries.rs` has them in a table.

mod libraries;
mod servers;

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};
use futures_util::future::join_all;

pub use libraries::LOCKS;
use libraries::Library;

use super::SERVICE;
use super::command::{Command, Reply, Script, Text, milliseconds};
use super::names::{lock_key, random_value};
use crate::base::rpc::{NoReply, Replied, Rpc, Traced};
use crate::client::lock::{Ask, Grant, Lock, NotGranted, Renewed};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;

type Redis = Rpc<Traced<Command>, Reply>;

/// A client's lock.
#[derive(Clone, Debug)]
pub struct Redlock {
    node: Node,
    library: &'static Library,
    /// A connection to each of the N servers.
    servers: Rc<[Redis]>,
    /// Extensions run beside the work, on connections of their own.
    watchdog: Rc<[Redis]>,
    quorum: usize,
    resource_name: Text,
    retry_delay: RangeInclusive<Duration>,
    patience: Duration,
    /// While it tries again and again: how many tries have failed.
    failed_tries: Cell<Option<u32>>,
}

impl Lock for Redlock {
    type Way = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        Redlock { resource_name: lock_key(lock), ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let t1 = self.time();
        let votes = self.ask_all(ask, &self.servers, self.set_nx_px(ask)).await;
        self.node.point("second-look").await;
        let t2 = self.time();
        if votes.yes >= self.quorum && self.has_time_left(ask.lease, t1, t2) {
            if self.library.raises_if_one_fails && votes.yes + votes.no < self.servers.len() {
                // Whoever catches the exception has no lock to give back: the keys stay.
                ask.use_another_hold();
                return Ok(None);
            }
            let (decided_by, way) = (Decider::Client, OwnConnection);
            return Ok(Some(Grant { token: None, sent_ns: votes.sent_ns, attempts: 1, decided_by, way }));
        }
        let is_answered = votes.answers() >= self.quorum;
        let frees_its_keys = self.count_failed_try();
        if frees_its_keys || !is_answered {
            let _ = self.release(ask).await;
            ask.use_another_hold();
        }
        if is_answered { Ok(None) } else { Err(votes.no_reply.into()) }
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.patience);
        self.failed_tries.set(Some(0));
        let outcome = attempts.until_granted(self, ask).await;
        self.failed_tries.set(None);
        outcome
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        let t1 = self.time();
        let votes = self.ask_all(ask, &self.watchdog, self.compare_and_extend(ask)).await;
        let t2 = self.time();
        match self.verdict(votes)? {
            true if self.has_time_left(ask.lease, t1, t2) => Ok(Renewed::Extended { sent_ns: votes.sent_ns }),
            // An extension that comes too late is worth no more than none.
            true => Err(NoReply::TimedOut),
            false => Ok(Renewed::NotOwner),
        }
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        self.verdict(self.ask_all(ask, &self.servers, self.compare_and_delete(ask)).await)
    }

    fn margin(&self, ttl: Duration) -> Option<Duration> {
        Some(drift(ttl))
    }
}

impl Redlock {
    fn new(node: &Node, servers: &[NodeId], lock: LockId, config: &RunConfig) -> Self {
        let library = Library::of(config.lock);
        let timeout = library.timeout(config);
        let connections = || servers.iter().map(|&server| Rpc::new(node, server, SERVICE, timeout)).collect();
        Redlock {
            node: node.clone(),
            library,
            servers: connections(),
            watchdog: connections(),
            quorum: servers.len() / 2 + 1,
            resource_name: lock_key(lock),
            retry_delay: library.retry_delay(config),
            patience: config.give_up_after,
            failed_tries: Cell::new(None),
        }
    }

    /// The time, by the clock that the library reads.
    fn time(&self) -> i64 {
        self.library.clock.now_ns(&self.node)
    }

    /// Step 3, the second half.
    fn has_time_left(&self, ttl: Duration, t1: i64, t2: i64) -> bool {
        let validity = nanoseconds(ttl) - (t2 - t1) - nanoseconds(drift(ttl));
        validity > 0 || !self.library.looks_at_the_clock_again
    }

    /// A try has failed: tells whether it deletes its keys now. If there is another one to come, not every library does.
    fn count_failed_try(&self) -> bool {
        let failed_tries = self.failed_tries.get().map(|before| before + 1);
        self.failed_tries.set(failed_tries);
        failed_tries.is_none_or(|tries| tries.is_multiple_of(self.library.tries_before_it_frees))
    }

    /// What the servers say together; nothing if those that did not say could still turn it.
    fn verdict(&self, votes: Votes) -> Result<bool, NoReply> {
        let no_majority_is_left = votes.no + self.quorum > self.servers.len();
        if votes.yes < self.quorum && !no_majority_is_left {
            return Err(votes.no_reply);
        }
        Ok(votes.yes >= self.quorum)
    }

    /// Sends a command to all servers, and waits until each has answered or its time is up.
    async fn ask_all(&self, ask: &Ask, servers: &[Redis], command: Command) -> Votes {
        let sent_ns = self.node.monotonic_ns();
        let calls = servers.iter().map(|server| ask.call(server, command.clone()));
        let replies = if self.library.asks_all_at_once {
            join_all(calls).await
        } else {
            let mut replies = Vec::new();
            for call in calls {
                replies.push(call.await);
            }
            replies
        };
        Votes::count(sent_ns, replies)
    }

    fn set_nx_px(&self, ask: &Ask) -> Command {
        let (key, value) = (self.resource_name.clone(), random_value(ask.hold));
        Command::SetNxPx { key, value, px: milliseconds(ask.lease) }
    }

    /// `if GET resource_name == my_random_value then return PEXPIRE resource_name ttl end`.
    fn compare_and_extend(&self, ask: &Ask) -> Command {
        let (key, value) = (self.resource_name.clone(), random_value(ask.hold));
        Command::Eval(Script::CompareAndExtend { key, value, px: milliseconds(ask.lease) })
    }

    /// `if GET resource_name == my_random_value then return DEL resource_name end`.
    fn compare_and_delete(&self, ask: &Ask) -> Command {
        let (key, value) = (self.resource_name.clone(), random_value(ask.hold));
        Command::Eval(Script::CompareAndDelete { key, value })
    }
}

/// What the servers answered to one command.
#[derive(Clone, Copy, Debug)]
struct Votes {
    /// What the client's monotonic clock showed when it was sent.
    sent_ns: u64,
    /// How many did it.
    yes: usize,
    /// How many said that they did not.
    no: usize,
    /// How many executed no command: they were loading their data, or had no memory left.
    errors: usize,
    /// Why the others did not say: the worst that is known of any.
    no_reply: NoReply,
}

impl Votes {
    fn count(sent_ns: u64, replies: Vec<Result<Replied<Reply>, NoReply>>) -> Self {
        let mut votes = Votes { sent_ns, yes: 0, no: 0, errors: 0, no_reply: NoReply::NotSent };
        for reply in replies.into_iter().map(|replied| replied.map(|replied| replied.reply)) {
            match reply {
                Ok(Reply::Ok | Reply::Integer(1)) => votes.yes += 1,
                Ok(Reply::Error(error)) => {
                    votes.errors += 1;
                    if votes.no_reply.is_certain() {
                        votes.no_reply = error.into();
                    }
                }
                Ok(_) => votes.no += 1,
                Err(no_reply) if votes.no_reply.is_certain() => votes.no_reply = no_reply,
                Err(_) => {}
            }
        }
        votes
    }

    fn answers(&self) -> usize {
        self.yes + self.no + self.errors
    }
}

/// For clocks that do not run alike: a hundredth of the TTL, and 2 ms for TTLs that are short.
fn drift(ttl: Duration) -> Duration {
    Duration::from_millis(ttl.as_millis() as u64 / 100 + 2)
}

fn nanoseconds(time: Duration) -> i64 {
    i64::try_from(time.as_nanos()).unwrap_or(i64::MAX)
}
