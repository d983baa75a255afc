//! The lock of Consul's Go client.
//!
//! Source: `api/lock.go` of hashicorp/consul. To take the lock, a client
//!
//! 1. creates a session (`consul/client/session.rs`);
//! 2. reads the key, and waits for as long as somebody else's session holds it;
//! 3. asks for the key;
//! 4. has the lock if the answer is yes. If it is no, it reads the key again. If nobody holds it, the lock is kept back
//!    (*lock-delay*), and it asks again after 5 s. If its session has ended meanwhile, it begins anew;
//! 5. watches the key from then on (`monitorLock`): a read that is answered only when the key has changed. If it is somebody
//!    else's, or the read fails, the lock is lost.
//!
//! To give the lock back it releases the key, and ends the session. Departures: a read waits for five seconds at a time in
//! step 2, and not for 15. And the library has no fencing token: here a client reads the key once more when it has it, for the
//! index of the change by which it got it.

mod session;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, LockId};
use fencepost_sim::{Node, NodeId};

use super::api::{Request, Response};
use super::catalog::{Index, KvPair, SessionId, Text};
use super::names::lock_key;
use super::{LATE_INDEX, LOCK_INDEX, MONITOR_RETRY, SERVICE};
use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::{Endpoints, PROGRESS};
use crate::client::lock::{Ask, Grant, Lock, NotGranted, Renewed};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;
use session::Session;

/// `DefaultLockRetryTime`.
const RETRY_TIME: Duration = Duration::from_secs(5);
/// `DefaultMonitorRetryTime`.
const MONITOR_RETRY_TIME: Duration = Duration::from_secs(2);
/// How long a server waits for a change when nobody says how long.
const WAIT_TIME: Duration = Duration::from_secs(300);

/// A client's lock.
#[derive(Clone, Debug)]
pub struct ConsulLock {
    node: Node,
    endpoints: Rc<Endpoints<Request, Response>>,
    /// For reads that wait for a change, at whose end nothing else hurries.
    monitor: Rc<Endpoints<Request, Response>>,
    key: Text,
    session: Rc<Session>,
    /// What it takes for the token.
    index: Index,
    /// `MonitorRetries`: how often in a row the monitor's read may fail.
    monitor_retries: u32,
    patience: Duration,
}

/// What became of a request for the key.
enum Asked {
    /// It is the client's.
    Mine(KvPair),
    /// Somebody else's session holds it, since this index.
    Theirs(u64),
    /// Nobody has it, and nobody gets it for a while.
    KeptBack,
    /// The client's session has ended.
    NoSession,
}

impl ConsulLock {
    pub(super) fn new(node: &Node, servers: &[NodeId], lock: LockId, config: &RunConfig) -> Self {
        let endpoints = |timeout| Rc::new(Endpoints::new(node, servers, SERVICE, timeout));
        let index = match config.lock.name {
            LOCK_INDEX => Index::Lock,
            LATE_INDEX => Index::ModifyLate,
            _ => Index::Modify,
        };
        let to_servers = endpoints(config.timeout);
        ConsulLock {
            node: node.clone(),
            session: Session::new(node, &to_servers, index, config),
            endpoints: to_servers,
            monitor: endpoints(WAIT_TIME + config.timeout),
            key: lock_key(lock),
            index,
            monitor_retries: if config.lock.name == MONITOR_RETRY { 5 } else { 0 },
            patience: config.give_up_after,
        }
    }

    /// `Lock`, from step 2 on.
    async fn lock(&self, header: &Traced<()>, id: SessionId, waits: bool) -> Result<Option<KvPair>, NoReply> {
        let mut index = 0;
        loop {
            let pair = self.get(header, index).await?;
            let holder = pair.filter(|pair| pair.session.is_some_and(|holder| holder != id));
            let asked = match holder {
                Some(pair) => Asked::Theirs(pair.modify_index),
                None => self.ask_for_key(header, id).await?,
            };
            match asked {
                Asked::Mine(pair) => return Ok(Some(pair)),
                Asked::NoSession => return Ok(None),
                _ if !waits => return Ok(None),
                Asked::Theirs(since) => index = since,
                Asked::KeptBack => {
                    self.node.sleep(RETRY_TIME).await;
                    index = 0;
                }
            }
        }
    }

    async fn ask_for_key(&self, header: &Traced<()>, id: SessionId) -> Result<Asked, NoReply> {
        let acquire = Request::Acquire(self.key.clone(), id);
        let reply = self.endpoints.ask(header, acquire).await?.reply;
        if reply == Response::NoSession {
            return Ok(Asked::NoSession);
        }
        let is_acquired = reply == Response::Done(true);
        if is_acquired {
            self.node.point("after-acquire").await;
        }
        Ok(match self.get(header, 0).await? {
            Some(pair) if is_acquired && self.index == Index::ModifyLate => Asked::Mine(pair),
            Some(pair) if pair.session == Some(id) => Asked::Mine(pair),
            Some(pair) if pair.session.is_some() => Asked::Theirs(pair.modify_index),
            _ => Asked::KeptBack,
        })
    }

    async fn get(&self, header: &Traced<()>, index: u64) -> Result<Option<KvPair>, NoReply> {
        let get = Request::Get { key: self.key.clone(), index, wait: PROGRESS };
        match self.endpoints.wait(header, get).await? {
            Response::Pair(pair) => Ok(pair),
            _ => Err(NoReply::TimedOut),
        }
    }

    /// `monitorLock`.
    async fn monitor_lock(self, header: Traced<()>, id: SessionId) {
        let (mut index, mut retries) = (0, self.monitor_retries);
        loop {
            let get = Request::Get { key: self.key.clone(), index, wait: WAIT_TIME };
            match self.monitor.ask(&header, get).await.map(|replied| replied.reply) {
                Ok(Response::Pair(Some(pair))) if pair.session == Some(id) => {
                    (index, retries) = (pair.modify_index, self.monitor_retries);
                }
                Err(_) if retries > 0 => {
                    retries -= 1;
                    index = 0;
                    self.node.idle(MONITOR_RETRY_TIME).await;
                }
                _ => return,
            }
        }
    }

    async fn attempt(&self, ask: &Ask, waits: bool) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let header = ask.header();
        let id = self.session.create(&header).await?;
        let locked = self.lock(&header, id, waits).await;
        let Ok(Some(pair)) = locked else {
            self.session.end(&header).await;
            return Ok(locked.map(|_| None)?);
        };
        let token = Some(if self.index == Index::Lock { pair.lock_index } else { pair.modify_index });
        let (sent_ns, decided_by, way) = (self.session.hold(), Decider::Server, OwnConnection);
        Ok(Some(Grant { token, sent_ns, attempts: 1, decided_by, way }))
    }
}

impl Lock for ConsulLock {
    type Way = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        ConsulLock { key: lock_key(lock), session: self.session.another(), ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.attempt(ask, false).await
    }

    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        let attempts = Attempts::new(&self.node, RETRY_TIME..=RETRY_TIME, self.patience);
        attempts.until(ask, async |ask| self.attempt(ask, true).await).await
    }

    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        self.session.renew(&ask.header()).await
    }

    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        let header = ask.header();
        let Some(id) = self.session.id() else { return Ok(false) };
        let released = self.endpoints.ask(&header, Request::Release(self.key.clone(), id)).await;
        self.session.end(&header).await;
        Ok(released?.reply == Response::Done(true))
    }

    fn monitor(&self, ask: &Ask) -> Option<impl Future<Output = ()> + 'static> {
        self.session.id().map(|id| self.clone().monitor_lock(ask.header(), id))
    }

    fn abandon(&self) {
        self.session.abandon();
    }

    /// The session has run for a while when the lock is had.
    fn margin(&self, _: Duration) -> Option<Duration> {
        Some(Duration::ZERO)
    }
}
