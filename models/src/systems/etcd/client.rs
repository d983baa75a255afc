//! The Go client of etcd: `clientv3`, with its package `concurrency`. Others are in `client/variants.rs`.
//!
//! A client keeps one session, and with it one lease, for all locks that it takes one after the other. Departures: after a
//! lock that it could not give back, or in which it has stopped to believe, and after a request without an answer, it begins a
//! new session, and lets the old lease run out; and it speaks on several connections where the real one has several streams
//! on one.

pub(super) mod mutex;
mod session;
mod variants;
mod way;

use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::api::{LEASE_NOT_FOUND, Request, Response};
use super::names::lock_name;
use super::store::{KeyValue, Text};
use super::{SERVICE, Version};
use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::{Endpoints, PROGRESS};
use crate::client::lock::{Ask, Data, Grant, Lock, NotGranted, Renewed};
use crate::client::retry::Attempts;
use crate::consensus::LeaseId;
use crate::harness::config::RunConfig;
use mutex::{Mutex, NotLocked, Waits};
use session::Session;
use variants::Departure;
pub(super) use variants::{infos, version};
use way::{EtcdWay, Opening};

/// A client's lock.
#[derive(Clone, Debug)]
pub struct EtcdLock {
    node: Node,
    endpoints: Rc<Endpoints<Request, Response>>,
    session: Rc<Session>,
    name: Text,
    mutex: Rc<Mutex>,
    waits: Waits,
    departure: Option<Departure>,
    /// How the ledger begins, if that is in etcd.
    ledger_store: Option<Opening>,
    retry_delay: RangeInclusive<Duration>,
    patience: Duration,
}

impl EtcdLock {
    pub(super) fn new(
        node: &Node,
        servers: &[NodeId],
        lock: LockId,
        version: Version,
        config: &RunConfig,
    ) -> Self {
        let departure = variants::departure(config.lock);
        let waits = if departure == Some(Departure::WaitsForOne) { Waits::ForOne } else { version.waits() };
        let endpoints = Rc::new(Endpoints::new(node, servers, SERVICE, config.timeout));
        let of_session = Endpoints::new(node, servers, SERVICE, config.timeout);
        let name = lock_name(lock);
        EtcdLock {
            node: node.clone(),
            session: Session::new(node, of_session, departure == Some(Departure::Java), config),
            mutex: Rc::new(Mutex::new(&endpoints, name.clone(), waits)),
            endpoints,
            name,
            waits,
            departure,
            ledger_store: (config.lock.data == Data::WithLock).then(|| Opening::of(config)),
            retry_delay: config.retry.clone(),
            patience: config.give_up_after,
        }
    }

    async fn lock(&self, ask: &mut Ask, waits: bool) -> Result<Option<Grant<EtcdWay>>, NotGranted> {
        let header = ask.header();
        let lease = self.session.open(&header).await?;
        let by_server = waits && self.departure == Some(Departure::Java);
        let locked = match waits {
            true if by_server => self.let_server_lock(&header, lease).await,
            true => self.mutex.lock(&header, lease).await.map(Some),
            false => self.mutex.try_lock(&header, lease).await,
        };
        match locked {
            Ok(Some(_)) if self.waits == Waits::Carefully && self.session.is_over() => {
                // `<-session.Done()`: the server has not noticed yet.
                self.session.abandon();
                ask.use_another_hold();
                Ok(None)
            }
            Ok(Some(key_value)) => {
                // After a request without an answer it may be the key of the last try.
                ask.hold = key_value.by.hold.unwrap_or(ask.hold);
                let (token, sent_ns) = (Some(key_value.create_revision), self.session.sent_ns());
                let decided_by = if by_server { Decider::Server } else { Decider::Client };
                let way = self
                    .ledger_store
                    .map_or(EtcdWay::Own, |ledger_store| ledger_store.way(&self.endpoints, &key_value));
                Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, way }))
            }
            Ok(None) | Err(NotLocked::SessionExpired) => {
                if locked.is_err() {
                    self.session.abandon();
                }
                // What it had asked for may have been granted for a moment.
                ask.use_another_hold();
                Ok(None)
            }
            Err(NotLocked::NoReply(no_reply)) => {
                self.session.doubt();
                Err(no_reply.into())
            }
            Err(NotLocked::StillThere(no_reply)) => {
                self.session.abandon();
                Err(no_reply.into())
            }
        }
    }

    /// The `Lock` service: a server waits in the client's place, for a while.
    async fn let_server_lock(
        &self,
        header: &Traced<()>,
        lease: LeaseId,
    ) -> Result<Option<KeyValue>, NotLocked> {
        let request = Request::Lock { name: self.name.clone(), lease, within: Some(PROGRESS) };
        match self.endpoints.wait(header, request).await {
            Ok(Response::Locked(key_value)) => Ok(Some(key_value)),
            Ok(_) => Ok(None),
            Err(NoReply::Error(LEASE_NOT_FOUND)) => Err(NotLocked::SessionExpired),
            Err(no_reply) => Err(NotLocked::StillThere(no_reply)),
        }
    }
}

impl Lock for EtcdLock {
    type Way = EtcdWay;

    fn for_lock(&self, lock: LockId) -> Self {
        let name = lock_name(lock);
        let mutex = Rc::new(Mutex::new(&self.endpoints, name.clone(), self.waits));
        EtcdLock { name, mutex, ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<EtcdWay>>, NotGranted> {
        let outcome = self.lock(ask, false).await;
        outcome.inspect_err(|_| self.session.abandon())
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<EtcdWay>, NotGranted> {
        let attempts = Attempts::new(&self.node, self.retry_delay.clone(), self.patience);
        let outcome = attempts.until(ask, async |ask| self.lock(ask, true).await).await;
        outcome.inspect_err(|_| self.session.abandon())
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        Ok(match self.session.renew(&ask.header()).await? {
            Some(sent_ns) => Renewed::Extended { sent_ns },
            None => Renewed::NotOwner,
        })
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        let Some(lease) = self.session.lease() else { return Ok(false) };
        let mut unlocked = self.mutex.unlock(&ask.header(), lease).await;
        if unlocked.is_err() && self.departure == Some(Departure::UnlockRetry) {
            unlocked = self.mutex.unlock(&ask.header(), lease).await;
        }
        match unlocked {
            Ok(_) => self.session.let_go(),
            Err(_) => self.session.abandon(),
        }
        unlocked
    }

    fn abandon(&self) {
        self.session.abandon();
    }

    /// The lease may have run for a while when the lock is had: the client knows how much is left of it.
    fn margin(&self, _: Duration) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}
