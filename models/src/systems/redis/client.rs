//! The lock client of the Redis documentation.
//!
//! Source: "Distributed Locks with Redis", *Correct Implementation with a Single Instance*, *Retry on Failure*
//! and *Extending the Lock*:
//!
//! 1. To acquire the lock, `SET resource_name my_random_value NX PX 30000`: it sets the key only if there is none.
//! 2. If there is one, try again after a random delay.
//! 3. To extend the lock, give the key a new TTL, only if it still holds `my_random_value`.
//! 4. To release the lock, delete the key, only if it still holds `my_random_value`.
//!
//! Departures: the `SET` comes with a fencing token, as in Redisson's `RFencedLock`: a counter that the same
//! script increments. After a `SET` without an answer the key may be there, or be set later: it is given back,
//! and asked for under another value, so that what arrives late ends nothing but what arrived late.
//!
//! `client/variants.rs` lists the other clients of the field, most of which get something wrong.

pub(super) mod any;
mod departures;
mod getset;
mod polling;
mod reentrant;
mod setnx;
pub(super) mod variants;

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::Node;

use super::command::{Command, Copies, RedisError, Reply, Script, Text, milliseconds};
use super::names::{lock_key, random_value, token_key};
use super::primary::{Primary, PrimaryLocator};
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Ask, Grant, Lock, NotGranted, Renewed};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;

/// A client's lock.
#[derive(Clone, Debug)]
pub struct RedisLock {
    node: Node,
    redis: Rc<Primary>,
    /// Renewals run beside the work, on a connection of their own.
    watchdog: Rc<Primary>,
    resource_name: Text,
    counter: Text,
    retry_delay: RangeInclusive<Duration>,
    patience: Duration,
    /// How many copies there must be of a grant before it counts, and for how long it waits for them.
    copies: Option<Copies>,
    wait: Duration,
}

impl RedisLock {
    pub(super) fn new(node: &Node, primary: &PrimaryLocator, lock: LockId, config: &RunConfig) -> Self {
        let connection = || Rc::new(Primary::new(node, primary, config.timeout));
        RedisLock {
            node: node.clone(),
            redis: connection(),
            watchdog: connection(),
            resource_name: lock_key(lock),
            counter: token_key(lock),
            retry_delay: config.retry.clone(),
            patience: config.give_up_after,
            copies: None,
            wait: config.timeout / 2,
        }
    }

    /// The same, but it holds the lock only once there are so many copies of the grant.
    pub(super) fn waiting_for(self, copies: Copies) -> Self {
        RedisLock { copies: Some(copies), ..self }
    }

    /// Steps 1 and 2, until the lock is granted.
    fn attempts(&self) -> Attempts {
        Attempts::new(&self.node, self.retry_delay.clone(), self.patience)
    }

    /// `WAIT` or `WAITAOF`: whether there are enough copies of the grant. A server without a log refuses the second one,
    /// and always will.
    async fn is_copied(&self, ask: &Ask) -> Result<bool, NotGranted> {
        let Some(copies) = self.copies else { return Ok(true) };
        let wait = Command::Wait { copies, timeout: self.wait };
        match self.redis.execute(ask, wait).await {
            Ok(replied) => Ok(copies.are_told(&replied.reply)),
            Err(NoReply::Error(why)) if why == RedisError::NoAppendonly.message() => {
                Err(NotGranted::Refused(why))
            }
            Err(_) => Ok(false),
        }
    }

    /// `if SET resource_name my_random_value NX PX lease then return INCR counter end`.
    fn set_nx_px_and_count(&self, ask: &Ask) -> Command {
        Command::Eval(Script::Acquire {
            key: self.resource_name.clone(),
            value: random_value(ask.hold),
            px: milliseconds(ask.lease),
            counter: self.counter.clone(),
        })
    }

    /// `if GET resource_name == my_random_value then return PEXPIRE resource_name lease end`.
    fn compare_and_extend(&self, ask: &Ask) -> Command {
        Command::Eval(Script::CompareAndExtend {
            key: self.resource_name.clone(),
            value: random_value(ask.hold),
            px: milliseconds(ask.lease),
        })
    }

    /// `DELEX resource_name IFEQ my_random_value`.
    fn delex_ifeq(&self, ask: &Ask) -> Command {
        Command::DelexIfeq { key: self.resource_name.clone(), value: random_value(ask.hold) }
    }
}

impl Lock for RedisLock {
    type Way = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        RedisLock { resource_name: lock_key(lock), counter: token_key(lock), ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.node.point("before-acquire").await;
        match self.redis.execute(ask, self.set_nx_px_and_count(ask)).await {
            Ok(Replied { reply: Reply::Integer(token), sent_ns }) => {
                let is_copied = self.is_copied(ask).await;
                if !matches!(is_copied, Ok(true)) {
                    let _ = self.release(ask).await;
                    ask.use_another_hold();
                    return is_copied.map(|_| None);
                }
                self.node.point("after-acquire").await;
                let (token, decided_by) = (Some(token.unsigned_abs()), Decider::Server);
                Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, way: OwnConnection }))
            }
            Ok(_) => Ok(None),
            Err(no_reply) => {
                if no_reply.is_silence() {
                    let _ = self.release(ask).await;
                }
                Err(NotGranted::NoReply(no_reply))
            }
        }
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        self.attempts().until_granted(self, ask).await
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        self.node.point("before-renew").await;
        let Replied { reply, sent_ns } = self.watchdog.execute(ask, self.compare_and_extend(ask)).await?;
        Ok(if reply == Reply::Integer(1) { Renewed::Extended { sent_ns } } else { Renewed::NotOwner })
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        Ok(self.redis.execute(ask, self.delex_ifeq(ask)).await?.reply == Reply::Integer(1))
    }
}
