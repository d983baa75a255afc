//! The documentation's client, with one thing done otherwise. Each is somebody's library, or was.

use std::cell::Cell;
use std::time::Duration;

use fencepost_checker::history::Decider;

use super::polling::{Polls, granted, renew_for_ever};
use super::{RedisLock, milliseconds};
use crate::base::rpc::{NoReply, Replied};
use crate::client::lock::{Ask, Grant, NotGranted, Renewed};
use crate::resources::access::OwnConnection;
use crate::systems::redis::names::random_value;
use crate::systems::redis::{Command, Reply, Script, Text};

/// What a client does otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Departure {
    // How it gives the lock back.
    /// By the script that compares and deletes: what the documentation says for servers before 8.4.
    Script,
    /// By the digest of that script. A server that was restarted does not know it, and the client does not send the
    /// script again (leandromoreira/redlock-rb#27).
    EvalSha,
    /// By `DEL`, without a look at whose lock it is (laravel/framework#26213).
    PlainDel,
    /// By `DEL`, which the library below it sends again if it got no reply, as go-redis does with every command
    /// (`MaxRetries`). By then somebody else may have the lock.
    DelRetry,
    /// All clients write the same value, so that whoever compares finds its own (redis/redis-py, `thread_local=False`).
    SharedValue,
    /// Not at all, if the request on whose behalf it has the lock was cancelled meanwhile (googleforges/open-match#1578).
    CancelledRelease,

    // How it extends the lock.
    /// By `PEXPIRE`, without a look at whose lock it is.
    Pexpire,
    /// By `GET`, a comparison of its own, and `SET PX`: what redisson/redisson#84 does when it is entered again.
    GetThenSet,
    /// By a script that takes the lock if it is free (go-redsync/redsync#147).
    ExtendCreates,
    /// By as many seconds as it should be milliseconds (leandromoreira/redlock-rb#44).
    ExtendSeconds,

    // How it takes the lock.
    /// The fencing token is from a counter that it increments afterwards.
    TokenApart,
    /// The fencing token is what its own clock shows.
    TokenClock,
    /// Its counter gets the lease of the lock, so that no key is left for ever of each lock that there was: of 75 million
    /// keys, redisson/redisson#6510 counts 25 million such counters. When the lease runs out, the count begins anew.
    TokenExpires,
    /// The library below it sends each command again that got no reply, and `SET NX` then finds its own key
    /// (redis/go-redis#2985).
    CommandRetry,
    /// An attempt that got no reply is forgotten, though the server may still execute it (redis/lettuce#1426).
    NoCleanup,
    /// The same, but for the renewal, which was set up already and is never cancelled (redisson/redisson#1966).
    OrphanRenewal,
    /// The lease counts from the first attempt (mike-marcacci/node-redlock#169).
    FirstTry,
    /// For twice as long as it is ready to wait. Only then it gives the key its lease, by `PEXPIRE`, and does not look
    /// what comes of that (`RedissonMultiLock.tryLock`).
    Provisional,
    /// For ever: `timeout` is `None` unless somebody sets it (redis/redis-py#962).
    NoTtl,
}

/// What [`Departure::SharedValue`] writes.
const SHARED: &str = "locked";

/// How often go-redis sends a command again, and how long it waits before (`MaxRetries`, `MinRetryBackoff`).
const RETRIES: u32 = 3;
const BACKOFF: Duration = Duration::from_millis(8);

/// A client's lock.
#[derive(Clone, Debug)]
pub struct DepartingLock {
    documented: RedisLock,
    departure: Departure,
    /// How long it waits for a reply, and its user for the whole.
    wait: Duration,
    /// Whether it has sent the script that releases.
    has_sent_script: Cell<bool>,
    /// When the request is cancelled on whose behalf it has the lock.
    cancelled_ns: Cell<u64>,
}

impl DepartingLock {
    pub(super) fn new(documented: RedisLock, departure: Departure, wait: Duration) -> Self {
        DepartingLock {
            documented,
            departure,
            wait,
            has_sent_script: Cell::new(false),
            cancelled_ns: Cell::new(u64::MAX),
        }
    }

    fn key(&self) -> Text {
        self.documented.resource_name.clone()
    }

    /// What the client writes, and compares with.
    fn value(&self, ask: &Ask) -> Text {
        if self.departure == Departure::SharedValue { SHARED.into() } else { random_value(ask.hold) }
    }

    /// `SET NX PX`, then `INCR`: in between, somebody else may take a later lock and an earlier token.
    async fn take_then_count(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let lock = &self.documented;
        let (key, value, px) = (self.key(), self.value(ask), milliseconds(ask.lease));
        let Replied { reply, sent_ns } = lock.take(ask, Command::SetNxPx { key, value, px }).await?;
        if reply != Reply::Ok {
            return Ok(None);
        }
        lock.is_taken().await;
        let counted = lock.send(ask, Command::Incr { key: lock.counter.clone() }).await?;
        let Reply::Integer(token) = counted.reply else { return Ok(None) };
        Ok(Some(granted(Some(token.unsigned_abs()), sent_ns)))
    }

    /// `SET NX PX`, then a look at its own clock.
    async fn take_and_look_at_the_clock(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let (key, value, px) = (self.key(), self.value(ask), milliseconds(ask.lease));
        let Replied { reply, sent_ns } =
            self.documented.take(ask, Command::SetNxPx { key, value, px }).await?;
        let now_ms = self.documented.node.wall_ns().div_euclid(1_000_000);
        Ok((reply == Reply::Ok).then(|| granted(Some(now_ms.unsigned_abs()), sent_ns)))
    }

    /// `if SET NX PX then return INCR end`, then `PEXPIRE` for the counter.
    async fn take_and_count_for_a_while(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let Some(grant) = self.take_and_count(ask).await? else { return Ok(None) };
        let (key, px) = (self.documented.counter.clone(), milliseconds(ask.lease));
        // Without an answer it has the lock all the same.
        let _ = self.documented.send(ask, Command::Pexpire { key, px }).await;
        Ok(Some(grant))
    }

    /// `SET NX PX` for a short while, then `PEXPIRE`, whatever the answer.
    async fn take_provisionally(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let lock = &self.documented;
        let mut short = ask.clone();
        short.lease = self.wait * 2;
        let Some(grant) = self.take_and_count(&short).await? else { return Ok(None) };
        let (key, px) = (self.key(), milliseconds(ask.lease));
        let Replied { sent_ns, .. } = lock.send(ask, Command::Pexpire { key, px }).await?;
        Ok(Some(Grant { sent_ns, decided_by: Decider::Client, ..grant }))
    }

    /// `if SET NX PX then return INCR end`, as the documentation's client does it.
    async fn take_and_count(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let lock = &self.documented;
        let (key, value, px) = (self.key(), self.value(ask), milliseconds(ask.lease));
        let script = Script::Acquire { key, value, px, counter: lock.counter.clone() };
        let Replied { reply, sent_ns } = lock.take(ask, Command::Eval(script)).await?;
        let Reply::Integer(token) = reply else { return Ok(None) };
        lock.is_taken().await;
        Ok(Some(granted(Some(token.unsigned_abs()), sent_ns)))
    }

    /// Sends a command, and again if there is no reply and the library below it does that. Says whether it was sent again.
    async fn insist<T>(&self, send: impl AsyncFn() -> Result<T, NoReply>) -> Result<(T, bool), NoReply> {
        let does_that = matches!(self.departure, Departure::CommandRetry | Departure::DelRetry);
        let retries = if does_that { RETRIES } else { 0 };
        for retry in 0..retries {
            match send().await {
                Err(no_reply) if no_reply.is_silence() => {
                    self.documented.node.sleep(BACKOFF * (1 << retry)).await;
                }
                outcome => return Ok((outcome?, retry > 0)),
            }
        }
        Ok((send().await?, does_that))
    }
}

impl Polls for DepartingLock {
    fn documented(&self) -> &RedisLock {
        &self.documented
    }

    fn with(&self, documented: RedisLock) -> Self {
        DepartingLock { documented, ..self.clone() }
    }

    async fn attempt(&self, ask: &Ask) -> Result<Option<Grant<OwnConnection>>, NoReply> {
        let lock = &self.documented;
        match self.departure {
            Departure::TokenApart => self.take_then_count(ask).await,
            Departure::TokenClock => self.take_and_look_at_the_clock(ask).await,
            Departure::TokenExpires => self.take_and_count_for_a_while(ask).await,
            Departure::Provisional => self.take_provisionally(ask).await,
            Departure::NoTtl => {
                let (key, value) = (self.key(), self.value(ask));
                let Replied { reply, sent_ns } = lock.take(ask, Command::SetNx { key, value }).await?;
                Ok((reply == Reply::Integer(1)).then(|| granted(None, sent_ns)))
            }
            _ => Ok(self.insist(async || self.take_and_count(ask).await).await?.0),
        }
    }

    async fn undo(&self, ask: &Ask) {
        match self.departure {
            Departure::NoCleanup => {}
            Departure::OrphanRenewal => renew_for_ever(&self.documented.node, self.clone(), ask.clone()),
            _ => drop(self.release(ask).await),
        }
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        let node = &self.documented.node;
        let begun_ns = node.monotonic_ns();
        let grant = self.documented.attempts().until_granted(self, ask).await?;
        let timeout_ns = u64::try_from(self.wait.as_nanos()).unwrap_or(u64::MAX);
        self.cancelled_ns.set(node.monotonic_ns().saturating_add(timeout_ns));
        let sent_ns = if self.departure == Departure::FirstTry { begun_ns } else { grant.sent_ns };
        Ok(Grant { sent_ns, ..grant })
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        let lock = &self.documented;
        let (key, value, px) = (self.key(), self.value(ask), milliseconds(ask.lease));
        let command = match self.departure {
            Departure::Pexpire => Command::Pexpire { key, px },
            Departure::ExtendCreates => Command::Eval(Script::ExtendOrCreate { key, value, px }),
            Departure::ExtendSeconds => {
                Command::Eval(Script::CompareAndExtend { key, value, px: px.saturating_mul(1000) })
            }
            Departure::GetThenSet => {
                let found = lock.send(ask, Command::Get { key: key.clone() }).await?;
                if found.reply != Reply::Bulk(value.clone()) {
                    return Ok(Renewed::NotOwner);
                }
                Command::Set { key, value, px: Some(px) }
            }
            _ => Command::Eval(Script::CompareAndExtend { key, value, px }),
        };
        let extend = async || lock.extend(ask, command.clone()).await;
        let (Replied { reply, sent_ns }, _) = self.insist(extend).await?;
        let is_extended = matches!(reply, Reply::Integer(1) | Reply::Ok);
        Ok(if is_extended { Renewed::Extended { sent_ns } } else { Renewed::NotOwner })
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        let lock = &self.documented;
        let (key, value) = (self.key(), self.value(ask));
        let command = match self.departure {
            Departure::CancelledRelease if self.cancelled_ns.get() < lock.node.monotonic_ns() => {
                return Err(NoReply::NotSent);
            }
            Departure::PlainDel | Departure::DelRetry => Command::Del { key },
            Departure::EvalSha if self.has_sent_script.replace(true) => {
                Command::EvalSha(Script::CompareAndDelete { key, value })
            }
            Departure::Script | Departure::EvalSha => Command::Eval(Script::CompareAndDelete { key, value }),
            _ => Command::DelexIfeq { key, value },
        };
        let (replied, was_sent_again) = self.insist(async || lock.send(ask, command.clone()).await).await?;
        let is_released = replied.reply == Reply::Integer(1);
        // What is not there any more, the first one may have deleted.
        if was_sent_again && !is_released { Err(NoReply::TimedOut) } else { Ok(is_released) }
    }
}
