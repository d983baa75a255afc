//! Curator's handle to ZooKeeper, which replaces a session once it is lost.
//!
//! Source: `ConnectionState.java` of apache/curator. Curator opens the next session at once, and the model with the
//! next request.

use std::cell::RefCell;
use std::future::Future;
use std::rc::Rc;

use fencepost_sim::{Node, NodeId};

use super::connection::{ClientCnxn, Config, State};
use crate::base::rpc::{NoReply, Replied, Traced};
use crate::client::lock::Renewed;
use crate::harness::config::RunConfig;
use crate::systems::cluster::heartbeats::Heartbeats;
use crate::systems::zookeeper::api::{Call, Response};
use crate::systems::zookeeper::server::negotiated;
use crate::systems::zookeeper::tree::SessionId;

#[derive(Debug)]
pub(super) struct Session {
    config: Rc<Config>,
    /// The latest session, which may be lost.
    latest: RefCell<Option<Rc<ClientCnxn>>>,
}

impl Session {
    pub(super) fn new(node: &Node, servers: &[NodeId], config: &RunConfig) -> Rc<Self> {
        let timeout = negotiated(config.lease);
        let ping_every = config.renew_every().expect("a ZooKeeper client always pings");
        let (node, servers, heartbeats) = (node.clone(), servers.to_vec(), Heartbeats::default());
        let config = Rc::new(Config { node, servers, timeout, ping_every, heartbeats });
        Rc::new(Session { config, latest: RefCell::new(None) })
    }

    pub(super) fn node(&self) -> &Node {
        &self.config.node
    }

    pub(super) fn heartbeats(&self) -> &Heartbeats {
        &self.config.heartbeats
    }

    fn latest(&self) -> Option<Rc<ClientCnxn>> {
        self.latest.borrow().clone()
    }

    /// Returns the session ID, or `None` if no session is open.
    pub(super) fn id(&self) -> Option<SessionId> {
        self.latest()?.id()
    }

    /// Stops pinging, so that the session expires.
    pub(super) fn abandon(&self) {
        self.latest().inspect(|cnxn| cnxn.abandon());
    }

    /// Waits until the current session is in a state that satisfies `predicate`.
    pub(super) fn until(&self, predicate: fn(State) -> bool) -> impl Future<Output = ()> + use<> {
        let latest = self.latest();
        async move {
            if let Some(cnxn) = latest {
                cnxn.until(predicate).await;
            }
        }
    }

    /// Sends `call`, in a new session if necessary. Returns `None` if a server reports that the session has expired.
    pub(super) async fn call(
        &self,
        header: &Traced<()>,
        call: Call,
    ) -> Result<Option<Replied<Response>>, NoReply> {
        let cnxn = self.latest().filter(|cnxn| !cnxn.state().is_final());
        let cnxn = cnxn.unwrap_or_else(|| ClientCnxn::open(&self.config, header));
        self.latest.replace(Some(cnxn.clone()));
        match cnxn.submit(header, call).await {
            Err(_) if cnxn.state() == State::Expired => Ok(None),
            replied => replied.map(Some),
        }
    }

    /// Pings on behalf of a holder, whose session must not be replaced.
    pub(super) async fn ping(&self, header: &Traced<()>) -> Result<Renewed, NoReply> {
        let cnxn = self.latest().ok_or(NoReply::NotSent)?;
        match cnxn.submit(header, Call::Ping).await {
            Err(_) if cnxn.state() == State::Expired => Ok(Renewed::NotOwner),
            replied => replied.map(|Replied { sent_ns, .. }| Renewed::Extended { sent_ns }),
        }
    }
}
