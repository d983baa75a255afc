//! A session, as the client sees it.
//!
//! The paper, §2.8: the client's idea of when its lease ends must be on the safe side. The master has let it run anew at the
//! moment at which it answered, which was at least as long after the client's question as it says that it held it back.
//!
//! When the lease is over by the client's clock, the session is in *jeopardy*: the master may have ended it, or there may be no
//! master. The library blocks all calls then. If a master answers within the *grace period*, it goes on as if nothing had
//! happened (*safe*); if none does, the session has *expired*.

use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Node, NodeId};
use futures_util::future::{Either, select};

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::base::signal::Signal;
use crate::client::endpoints::Endpoints;
use crate::harness::config::RunConfig;
use crate::systems::chubby::SERVICE;
use crate::systems::chubby::api::{Request, Response};
use crate::systems::chubby::cell::SessionId;

/// How long it waits before it looks for the master again.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// "The client waits a further interval called the grace period, 45s by default."
const GRACE_PERIOD: Duration = Duration::from_secs(45);

/// A client's session.
#[derive(Debug)]
pub(super) struct Session {
    node: Node,
    endpoints: Endpoints<Request, Response>,
    /// One request is waiting here all the time, whether anybody needs the session or not.
    keep_alives: Endpoints<Request, Response>,
    lease: Duration,
    now: Cell<Option<Open>>,
    /// Whether a lock is held under it.
    is_held: Cell<bool>,
    /// There is news of it.
    changed: Signal,
}

/// A session that lives, as far as the client knows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Open {
    pub(super) id: SessionId,
    /// From when on the lease runs, on the client's monotonic clock.
    pub(super) since_ns: u64,
}

impl Session {
    pub(super) fn new(node: &Node, servers: &[NodeId], config: &RunConfig) -> Rc<Self> {
        let (now, is_held, changed) = Default::default();
        let endpoints = || Endpoints::new(node, servers, SERVICE, config.lease + config.timeout);
        let (endpoints, keep_alives) = (endpoints(), endpoints().idly());
        Rc::new(Session {
            node: node.clone(),
            endpoints,
            keep_alives,
            lease: config.lease,
            now,
            is_held,
            changed,
        })
    }

    /// The session, once it is certain that it is not in jeopardy; nothing if it has expired.
    pub(super) async fn safe(&self) -> Option<Open> {
        loop {
            let news = self.changed.next();
            let open = self.now.get()?;
            let (now_ns, end_ns) = (self.node.monotonic_ns(), open.since_ns + self.lease.as_nanos() as u64);
            if now_ns < end_ns {
                return Some(open);
            }
            let grace_ns = (end_ns + GRACE_PERIOD.as_nanos() as u64).saturating_sub(now_ns);
            // Who was stopped for longer than that hears the master first.
            let grace = Duration::from_nanos(grace_ns).max(LOOK_AGAIN);
            if let Either::Right(_) = select(pin!(news), pin!(self.node.sleep(grace))).await {
                self.forget();
            }
        }
    }

    /// The session; a new one if there is none, or if a lock was held under it that was never given back.
    pub(super) async fn open(self: &Rc<Self>, header: &Traced<()>) -> Result<SessionId, NoReply> {
        if !self.is_held.get()
            && let Some(open) = self.safe().await
            && self.is_fresh(&open)
        {
            return Ok(open.id);
        }
        self.forget();
        let Replied { reply, sent_ns } = self.endpoints.ask(header, Request::OpenSession(self.lease)).await?;
        let Response::Lease(id, _) = reply else { return Err(NoReply::TimedOut) };
        self.now.set(Some(Open { id, since_ns: sent_ns }));
        self.node.spawn(self.clone().keep_alive(id, header.clone()));
        Ok(id)
    }

    /// A *KeepAlive* is answered when two thirds of the lease are over. If it was not, something is wrong.
    fn is_fresh(&self, open: &Open) -> bool {
        Duration::from_nanos(self.node.monotonic_ns().saturating_sub(open.since_ns)) < self.lease * 3 / 4
    }

    /// A lock is held under it from now on. Tells from when on its lease runs.
    pub(super) fn hold(&self) -> u64 {
        self.is_held.set(true);
        self.now.get().map_or(0, |open| open.since_ns)
    }

    /// The lock was given back.
    pub(super) fn let_go(&self) {
        self.is_held.set(false);
    }

    /// Lets it run out.
    pub(super) fn forget(&self) {
        self.now.set(None);
        self.is_held.set(false);
        self.changed.ring();
    }

    async fn keep_alive(self: Rc<Self>, id: SessionId, header: Traced<()>) {
        let lives = || self.now.get().is_some_and(|open| open.id == id);
        while lives() {
            match self.keep_alives.ask(&header, Request::KeepAlive(id)).await {
                _ if !lives() => return,
                Ok(Replied { reply: Response::Lease(_, held), sent_ns }) => {
                    self.now.set(Some(Open { id, since_ns: sent_ns + held.as_nanos() as u64 }));
                    self.changed.ring();
                }
                Ok(_) => return self.forget(),
                Err(_) => self.node.idle(LOOK_AGAIN).await,
            }
        }
    }
}
