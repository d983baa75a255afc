//! Patroni: decides which server takes writes.
//!
//! Each server has a Patroni on its host. Whoever has the leader key in the store leads; the key runs out after its TTL unless it is
//! refreshed. Every `loop_wait`:
//!
//! 1. The leader refreshes the key. If the store does not answer for `retry_timeout`, it stops its server, which is then a standby.
//! 2. The others let their servers follow the leader.
//! 3. If there is no leader, each looks whether another server still takes writes or has more of the log. If not, it takes the key, and
//!    promotes its server.
//!
//! In synchronous mode the store says besides who has every commit, and nobody else may take the key.
//!
//! Sources: patroni.readthedocs.io, `dynamic_configuration`, `replication_modes` and `watchdog`; `patroni/ha.py` of patroni/patroni.
//! Departures: the store is one server that never forgets, and `maximum_lag_on_failover` is not looked at.

mod store;
mod watchdog;

use std::cell::Cell;
use std::fmt;
use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use fencepost_sim::{Incoming, Node, NodeId};
use futures_util::future::select;

pub(super) use store::{Keys, serve as serve_store};
pub(super) use watchdog::guard;

use super::member::{CONTROL, Condition, Order};
use crate::base::rpc::{NoReply, Rpc};
use store::{Request, STORE, State};
use watchdog::{Heard, Poke, WATCHDOG};

/// Where a Patroni tells the others how its server is.
const REST: &str = "patroni";

/// `primary_start_timeout`: for how long a leader waits for its own server.
const START: Duration = Duration::from_secs(300);

/// How much sooner than the key the watchdog bites (`safety_margin`).
const SAFETY: Duration = Duration::from_secs(5);

/// Whether commits wait for a standby (`synchronous_mode`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Synchronous {
    Off,
    /// As long as there is one.
    On,
    /// Always (`synchronous_mode_strict`).
    Strict,
}

/// What the operator has decided.
#[derive(Clone, Copy, Debug)]
pub(super) struct Config {
    /// `ttl`
    pub(super) ttl: Duration,
    pub(super) synchronous: Synchronous,
}

impl Config {
    /// `loop_wait` and `retry_timeout`: a leader that cannot refresh its key has stopped before the key runs out.
    fn third(self) -> Duration {
        self.ttl / 3
    }
}

/// Whom a Patroni deals with.
#[derive(Clone, Debug)]
pub(super) struct Deployment {
    /// The server on its host.
    pub(super) server: NodeId,
    /// The other Patronis.
    pub(super) others: Vec<NodeId>,
    pub(super) store: NodeId,
    pub(super) watchdog: Option<NodeId>,
}

pub(super) struct Patroni {
    node: Node,
    terms: Config,
    /// The server on this host.
    own: NodeId,
    server: Rpc<Order, Condition>,
    others: Vec<Rpc<Order, Condition>>,
    store: Rpc<Request, State>,
    /// A second connection, for questions that are answered when something changes.
    watch: Rpc<Request, State>,
    watchdog: Option<Rpc<Poke, Heard>>,
    leads: Cell<bool>,
    /// Since when the server of a leader does not answer.
    down_since_ns: Cell<Option<u64>>,
}

impl fmt::Debug for Patroni {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Patroni({:?})", self.node)
    }
}

impl Patroni {
    /// The process.
    pub(super) async fn run(node: Node, terms: Config, with: Deployment) {
        let third = terms.third();
        let patroni = Patroni {
            node: node.clone(),
            terms,
            own: with.server,
            server: Rpc::new(&node, with.server, CONTROL, third).idly(),
            others: with.others.iter().map(|it| Rpc::new(&node, *it, REST, third / 5).idly()).collect(),
            store: Rpc::new(&node, with.store, STORE, third / 3).idly(),
            watch: Rpc::new(&node, with.store, STORE, third).idly(),
            watchdog: with.watchdog.map(|it| Rpc::new(&node, it, WATCHDOG, third).idly()),
            leads: Cell::new(false),
            down_since_ns: Cell::new(None),
        };
        node.spawn(answer(node.clone(), with.server, third / 5));
        loop {
            let leader = patroni.decide().await;
            let news = pin!(patroni.leader_changes(leader));
            select(news, pin!(node.idle(third))).await;
        }
    }

    /// One round of the loop: who leads, as far as it knows.
    async fn decide(&self) -> Option<NodeId> {
        let Some(mut state) = self.insist(Request::Look).await else {
            self.gives_up().await;
            return None;
        };
        if state.leader == Some(self.own) || (state.leader.is_none() && self.is_fit(&state).await) {
            let request = Request::Lead { server: self.own, ttl: self.terms.ttl };
            match self.insist(request).await {
                Some(after) => state = after,
                None => {
                    self.gives_up().await;
                    return None;
                }
            }
        }
        if state.leader == Some(self.own) {
            self.lead(&state).await;
        } else {
            self.stops_leading().await;
            let _ = self.server.call(Order::Follow(state.leader)).await;
        }
        state.leader
    }

    /// Its server takes writes.
    async fn lead(&self, state: &State) {
        self.leads.set(true);
        if let Some(watchdog) = &self.watchdog {
            let _ = watchdog.call(Poke::Within(self.terms.ttl.saturating_sub(SAFETY))).await;
        }
        let obeyed = self.lead_server(state).await;
        let now_ns = self.node.monotonic_ns();
        let since_ns = self.down_since_ns.get().filter(|_| obeyed.is_err());
        self.down_since_ns.set(obeyed.is_err().then_some(since_ns.unwrap_or(now_ns)));
        if since_ns.is_some_and(|since_ns| now_ns - since_ns >= START.as_nanos() as u64) {
            self.stops_leading().await;
            let _ = self.insist(Request::Resign(self.own)).await;
        }
    }

    /// Whoever is said to have every commit has it already: a standby is awaited before it is named, and named no more before it is
    /// no longer awaited.
    async fn lead_server(&self, state: &State) -> Result<(), NoReply> {
        let standby = self.server.call(Order::Tell).await?.reply.standby;
        let waits_for_standby = match self.terms.synchronous {
            Synchronous::Off => false,
            Synchronous::On => standby.is_some(),
            Synchronous::Strict => true,
        };
        let complete: Vec<NodeId> = [Some(self.own), standby].into_iter().flatten().collect();
        let is_news = self.terms.synchronous != Synchronous::Off && state.complete != complete;
        if is_news && standby.is_none() {
            self.store.call(Request::Complete(complete.clone())).await?;
        }
        self.server.call(Order::Lead { waits_for_standby }).await?;
        if is_news && standby.is_some() {
            self.store.call(Request::Complete(complete)).await?;
        }
        Ok(())
    }

    /// The store does not answer: the key may run out, and then somebody else leads.
    async fn gives_up(&self) {
        if self.leads.get() {
            self.stops_leading().await;
            let _ = self.server.call(Order::Follow(None)).await;
        }
    }

    async fn stops_leading(&self) {
        if self.leads.replace(false)
            && let Some(watchdog) = &self.watchdog
        {
            let _ = watchdog.call(Poke::Off).await;
        }
    }

    /// Whether its server may lead: it has every commit, as far as anybody knows.
    async fn is_fit(&self, state: &State) -> bool {
        if !state.complete.is_empty() && !state.complete.contains(&self.own) {
            return false;
        }
        let Ok(own) = self.server.call(Order::Tell).await else { return false };
        for other in &self.others {
            let is_ahead = |it: Condition| it.leads || it.place > own.reply.place;
            if other.call(Order::Tell).await.is_ok_and(|other| is_ahead(other.reply)) && !own.reply.leads {
                return false;
            }
        }
        true
    }

    /// Asks the store, again and again for as long as `retry_timeout`.
    async fn insist(&self, request: Request) -> Option<State> {
        let began_ns = self.node.monotonic_ns();
        loop {
            if let Ok(replied) = self.store.call(request.clone()).await {
                return Some(replied.reply);
            }
            if self.node.monotonic_ns() - began_ns >= self.terms.third().as_nanos() as u64 {
                return None;
            }
            self.node.idle(Duration::from_secs(1)).await;
        }
    }

    /// Ends when somebody else leads, or nobody. A leader does not look.
    async fn leader_changes(&self, leader: Option<NodeId>) {
        if leader == Some(self.own) || self.watch.call(Request::Watch(leader)).await.is_err() {
            pending::<()>().await;
        }
    }
}

/// Tells the others how the server on this host is.
async fn answer(node: Node, server: NodeId, patience: Duration) {
    let questions = node.bind::<Order, Condition>(REST).ignoring_endings();
    let server = Rpc::new(&node, server, CONTROL, patience).idly();
    loop {
        let (peer, incoming) = questions.recv().await;
        if let Incoming::Message(_) = incoming
            && let Ok(told) = server.call(Order::Tell).await
        {
            peer.send(told.reply);
        }
    }
}
