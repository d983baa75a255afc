//! Patroni: leader election and failover for PostgreSQL.
//!
//! A Patroni process runs on each database host. The leader is the one that holds the leader key in the
//! store, which expires after its TTL unless renewed. Every `loop_wait`:
//!
//! 1. The leader renews the key. If the store is unreachable for `retry_timeout`, it demotes its server.
//! 2. The others point their servers at the leader.
//! 3. If there is no leader, each checks whether another server is still a primary or has more WAL. If not,
//!    it acquires the key and promotes its server.
//!
//! In synchronous mode, the store also lists the servers that have every commit. Only those may acquire the
//! key. The list is written conditionally on its version, so a deposed leader cannot overwrite it.
//!
//! Sources: patroni.readthedocs.io, `dynamic_configuration`, `replication_modes` and `watchdog`;
//! `ha.py`, `config.py` and `postgresql/sync.py` of patroni/patroni. Deviations: the store is a single server that
//! never loses data, and `maximum_lag_on_failover` is ignored.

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

use super::dialect::POSTGRES;
use super::member::{ControlRequest, ServerStatus};
use crate::base::rpc::{NoReply, Rpc};
use store::{Request, STORE, State};
use watchdog::{Ack, Keepalive, WATCHDOG};

/// The service name on which Patroni reports its server's status to peers.
const REST: &str = "patroni";

/// The timeout of a request for a peer's status.
const REST_TIMEOUT: Duration = Duration::from_secs(2);

/// `safety_margin`: the watchdog fires this long before the leader key expires.
const SAFETY: Duration = Duration::from_secs(5);

/// Whether commits wait for a standby (`synchronous_mode`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Synchronous {
    Off,
    /// Only while a standby is connected.
    On,
    /// Always (`synchronous_mode_strict`).
    Strict,
}

/// Patroni settings.
#[derive(Clone, Copy, Debug)]
pub(super) struct Config {
    /// `ttl`
    pub(super) ttl: Duration,
    loop_wait: Duration,
    retry_timeout: Duration,
    primary_start_timeout: Duration,
    synchronous: Synchronous,
}

impl Config {
    /// Adjusts the timeouts as Patroni does. The TTL is at least 20 s. First `loop_wait` and then `retry_timeout`
    /// are reduced from 10 s until `loop_wait + 2 * retry_timeout <= ttl`.
    pub(super) fn new(ttl: Duration, primary_start_timeout: Duration, synchronous: Synchronous) -> Self {
        let ttl_s = ttl.as_secs().max(20);
        let (loop_wait_s, retry_timeout_s) = ((ttl_s - 20).clamp(1, 10), ((ttl_s - 1) / 2).min(10));
        let [ttl, loop_wait, retry_timeout] = [ttl_s, loop_wait_s, retry_timeout_s].map(Duration::from_secs);
        Config { ttl, loop_wait, retry_timeout, primary_start_timeout, synchronous }
    }

    /// Returns the time without a keepalive after which the watchdog resets the host.
    pub(super) fn watchdog_timeout(&self) -> Duration {
        self.ttl.saturating_sub(SAFETY)
    }
}

/// The nodes that a Patroni process connects to.
#[derive(Clone, Debug)]
pub(super) struct Deployment {
    /// The server on its host.
    pub(super) server: NodeId,
    /// The peer Patroni processes.
    pub(super) others: Vec<NodeId>,
    pub(super) store: NodeId,
    pub(super) watchdog: Option<NodeId>,
}

pub(super) struct Patroni {
    node: Node,
    config: Config,
    /// The server on this host.
    own: NodeId,
    server: Rpc<ControlRequest, ServerStatus>,
    others: Vec<Rpc<ControlRequest, ServerStatus>>,
    store: Rpc<Request, State>,
    /// A second connection to the store, for blocking watches.
    watch: Rpc<Request, State>,
    watchdog: Option<Rpc<Keepalive, Ack>>,
    /// Whether the local server was made the primary, and is not known to have stopped since.
    leads: Cell<bool>,
    /// The time at which the leader's server stopped responding, or `None` if it responds.
    down_since_ns: Cell<Option<u64>>,
}

impl fmt::Debug for Patroni {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Patroni({:?})", self.node)
    }
}

impl Patroni {
    /// Runs a Patroni process.
    pub(super) async fn run(node: Node, config: Config, with: Deployment) {
        let Config { loop_wait, retry_timeout, .. } = config;
        let patroni = Patroni {
            node: node.clone(),
            config,
            own: with.server,
            server: Rpc::new(&node, with.server, POSTGRES.control, retry_timeout).background(),
            others: with
                .others
                .iter()
                .map(|peer| Rpc::new(&node, *peer, REST, REST_TIMEOUT).background())
                .collect(),
            store: Rpc::new(&node, with.store, STORE, retry_timeout / 3).background(),
            watch: Rpc::new(&node, with.store, STORE, loop_wait).background(),
            watchdog: with
                .watchdog
                .map(|watchdog| Rpc::new(&node, watchdog, WATCHDOG, retry_timeout).background()),
            leads: Cell::new(false),
            down_since_ns: Cell::new(None),
        };
        node.spawn(serve_requests(node.clone(), with.server, REST_TIMEOUT));
        loop {
            let leader = patroni.decide().await;
            let news = pin!(patroni.leader_changes(leader));
            select(news, pin!(node.idle(loop_wait))).await;
        }
    }

    /// Runs one iteration of the HA loop. Returns the leader, if known.
    async fn decide(&self) -> Option<NodeId> {
        let Some(mut state) = self.call_store(Request::Get).await else {
            self.demote().await;
            return None;
        };
        if state.leader == Some(self.own) || (state.leader.is_none() && self.check_eligibility(&state).await)
        {
            let request = Request::Lead { server: self.own, ttl: self.config.ttl };
            match self.call_store(request).await {
                Some(after) => state.leader = after.leader,
                None => {
                    self.demote().await;
                    return None;
                }
            }
        }
        if state.leader == Some(self.own) {
            self.lead(&state).await;
        } else {
            self.follow(state.leader).await;
        }
        state.leader
    }

    /// Keeps the local server running as the primary, and resigns if it stays unresponsive.
    async fn lead(&self, state: &State) {
        self.leads.set(true);
        if let Some(watchdog) = &self.watchdog {
            let _ = watchdog.call(Keepalive::Within(self.config.watchdog_timeout())).await;
        }
        let outcome = self.lead_server(state).await;
        let now_ns = self.node.monotonic_ns();
        let since_ns = self.down_since_ns.get().filter(|_| outcome.is_err());
        self.down_since_ns.set(outcome.is_err().then_some(since_ns.unwrap_or(now_ns)));
        if since_ns
            .is_some_and(|since_ns| now_ns - since_ns >= self.config.primary_start_timeout.as_nanos() as u64)
        {
            self.follow(None).await;
            let _ = self.call_store(Request::Resign(self.own)).await;
        }
    }

    /// Configures the primary so that a listed standby has every commit. A standby is listed once commits wait for
    /// it and it has caught up, and is unlisted before they stop waiting.
    async fn lead_server(&self, state: &State) -> Result<(), NoReply> {
        let standby = self.server.call(ControlRequest::Status).await?.reply.standby;
        let waits_for_standby = match self.config.synchronous {
            Synchronous::Off => false,
            Synchronous::On => standby.is_some(),
            Synchronous::Strict => true,
        };
        let listed = standby.filter(|standby| state.complete.contains(standby));
        let mut version = state.version;
        if self.config.synchronous != Synchronous::Off && listed.is_none() && state.complete != [self.own] {
            // After a conflict, another server may be the leader, so commits must go on waiting.
            let Some(written) = self.write_list(vec![self.own], version).await? else { return Ok(()) };
            version = written;
        }
        let status = self.server.call(ControlRequest::Lead { waits_for_standby }).await?.reply;
        if let Some(standby) = status.standby.filter(|_| status.is_in_sync && listed.is_none()) {
            self.write_list(vec![self.own, standby], version).await?;
        }
        Ok(())
    }

    /// Replaces `version` of the list (`write_sync_state`). Returns the new version, or `None` after a conflict.
    async fn write_list(&self, servers: Vec<NodeId>, version: u64) -> Result<Option<u64>, NoReply> {
        let after = self.store.call(Request::Complete { servers: servers.clone(), version }).await?.reply;
        Ok((after.version == version + 1 && after.complete == servers).then_some(after.version))
    }

    /// Steps down when the store is unreachable, because the key may expire and pass to another server.
    async fn demote(&self) {
        if self.leads.get() {
            self.follow(None).await;
        }
    }

    /// Makes the local server a standby. The watchdog stays armed until the server has stopped accepting writes
    /// (`on_safepoint`), so it resets a host whose server hangs.
    async fn follow(&self, leader: Option<NodeId>) {
        let may_be_primary = match self.server.call(ControlRequest::Follow(leader)).await {
            Ok(status) => status.reply.leads,
            // A primary exits in order to restart as a standby, which breaks the connection.
            Err(error) => error == NoReply::TimedOut,
        };
        if !may_be_primary
            && self.leads.replace(false)
            && let Some(watchdog) = &self.watchdog
        {
            let _ = watchdog.call(Keepalive::Off).await;
        }
    }

    /// Returns whether the local server may become the leader: no peer is known to be a better candidate.
    async fn check_eligibility(&self, state: &State) -> bool {
        if !state.complete.is_empty() && !state.complete.contains(&self.own) {
            return false;
        }
        let Ok(mut own) = self.server.call(ControlRequest::Status).await else { return false };
        // A server that is not running starts as a standby (`recover`), so that it is promoted onto a new timeline.
        if !own.reply.is_running() {
            let Ok(started) = self.server.call(ControlRequest::Follow(None)).await else { return false };
            own = started;
        }
        for other in &self.others {
            let is_ahead = |status: ServerStatus| status.leads || status.position > own.reply.position;
            if other.call(ControlRequest::Status).await.is_ok_and(|other| is_ahead(other.reply))
                && !own.reply.leads
            {
                return false;
            }
        }
        true
    }

    /// Sends a request to the store, with retries. Returns `None` after `retry_timeout`.
    async fn call_store(&self, request: Request) -> Option<State> {
        let began_ns = self.node.monotonic_ns();
        loop {
            if let Ok(replied) = self.store.call(request.clone()).await {
                return Some(replied.reply);
            }
            if self.node.monotonic_ns() - began_ns >= self.config.retry_timeout.as_nanos() as u64 {
                return None;
            }
            self.node.idle(Duration::from_secs(1)).await;
        }
    }

    /// Waits until the leader key changes or expires. Never completes on the leader.
    async fn leader_changes(&self, leader: Option<NodeId>) {
        if leader == Some(self.own) || self.watch.call(Request::Watch(leader)).await.is_err() {
            pending::<()>().await;
        }
    }
}

/// Reports the local server's status to peers.
async fn serve_requests(node: Node, server: NodeId, timeout: Duration) {
    let inbox = node.bind::<ControlRequest, ServerStatus>(REST).ignoring_endings();
    let server = Rpc::new(&node, server, POSTGRES.control, timeout).background();
    loop {
        let (peer, incoming) = inbox.recv().await;
        if let Incoming::Message(_) = incoming
            && let Ok(status) = server.call(ControlRequest::Status).await
        {
            peer.send(status.reply);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_are_adjusted_as_in_patroni() {
        for (ttl_s, expected_s) in
            [(10, [20, 1, 9]), (21, [21, 1, 10]), (25, [25, 5, 10]), (90, [90, 10, 10])]
        {
            let config = Config::new(Duration::from_secs(ttl_s), Duration::ZERO, Synchronous::Off);
            assert_eq!(
                [config.ttl, config.loop_wait, config.retry_timeout],
                expected_s.map(Duration::from_secs)
            );
        }
    }
}
