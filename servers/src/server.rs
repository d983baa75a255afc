//! Real lock servers on loopback, and the faults that can be injected into them.

mod aof;
mod clock;
mod config;
mod etcd;
mod mysql;
mod node;
mod postgres;
pub mod redis;
pub mod system;
mod template;
mod zookeeper;

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::intercept::Interceptor;
use crate::process::{Context, Error, Result, lock, os};
pub use crate::proxy::Peer;
use crate::proxy::{Direction, Listener, Network, Route, Source};
use crate::tap::Tap;
pub use config::{Config, Fault, Kind, Persistence};
use node::Node;
pub use node::Port;
pub use postgres::psql;
use system::System;
pub use system::secret;
pub use template::Template;

/// Running servers, with a proxy on every link. Dropping it kills them and removes their data.
///
/// Methods panic if the index of a node or client is out of range.
pub struct Cluster {
    config: Config,
    pub system: Box<dyn System>,
    network: Network,
    pub nodes: Vec<Node>,
    /// The URLs for each client, which lead to its own proxies.
    endpoints: Vec<Vec<String>>,
    /// The thread that starts the servers, if they are watched.
    interceptor: Option<Interceptor>,
}

impl Cluster {
    /// Starts the servers and waits until they can serve requests and fail over.
    pub fn start(config: &Config) -> Result<Self> {
        Self::start_with(config, None, None)
    }

    /// Starts the servers with the files of [`Cluster::snapshot`], or with new ones. An `interceptor` watches them.
    pub fn start_with(
        config: &Config,
        files: Option<&Template>,
        interceptor: Option<&Interceptor>,
    ) -> Result<Self> {
        os::raise_file_limit();
        if config.clock_steps {
            config.kind.check(Fault::ClockStep)?;
        }
        // Another program can take a port before the server binds it, so that failure is retried with new ports.
        for _ in 0..3 {
            match Self::start_once(config, files, interceptor) {
                Err(Error::Failed { tail, .. })
                    if tail.iter().any(|line| line.contains("already in use")) => {}
                result => return result,
            }
        }
        Self::start_once(config, files, interceptor)
    }

    fn start_once(
        config: &Config,
        files: Option<&Template>,
        interceptor: Option<&Interceptor>,
    ) -> Result<Self> {
        let mut cluster = Self {
            config: config.clone(),
            system: system::find(config.kind)?,
            network: Network::default(),
            nodes: Vec::new(),
            endpoints: Vec::new(),
            interceptor: interceptor.cloned(),
        };
        cluster.add_nodes().context("prepare the servers")?;
        for client in 0..config.clients {
            cluster.add_client(client).context("start a proxy")?;
        }
        for node in &cluster.nodes {
            match files {
                Some(files) => files.install(node)?,
                None => cluster.system.initialise(&cluster, node)?,
            }
            cluster.restart(node.index)?;
        }
        cluster.wait_until_joined()?;
        Ok(cluster)
    }

    /// Waits until every running node can serve requests and fail over.
    pub fn wait_until_joined(&self) -> Result<()> {
        self.nodes
            .iter()
            .try_for_each(|node| node.wait_until("join the cluster", || self.system.has_joined(self, node)))
    }

    fn bind_for_each_node(&self) -> io::Result<Vec<Listener>> {
        (0..self.config.kind.nodes()).map(|_| Listener::bind()).collect()
    }

    /// Creates the nodes, each behind a proxy through which the other nodes reach it.
    fn add_nodes(&mut self) -> io::Result<()> {
        let listeners = self.bind_for_each_node()?;
        for (index, listener) in listeners.iter().enumerate() {
            self.nodes.push(Node::new(&self.config, index, listener.port)?);
        }
        let handshakes: Vec<_> = self.nodes.iter().map(|node| self.system.handshake(node)).collect();
        for (node, listener) in self.nodes.iter().zip(listeners) {
            let source = Source::Handshake(handshakes.clone());
            // A Redis Cluster replicates through the client port. Its peer port is that of the bus.
            let port = if self.config.kind.is_sharded() { node.port() } else { node.peer_port() };
            self.network.serve(listener, Route { source, node: node.index, port, rewrites: Vec::new() })?;
        }
        if self.config.kind.is_sharded() { self.add_bus() } else { Ok(()) }
    }

    /// Puts proxies on the second set of links of a Redis Cluster, which carries pings and votes.
    fn add_bus(&mut self) -> io::Result<()> {
        let senders: Vec<_> = self.nodes.iter().map(redis::node_id).collect();
        for node in &mut self.nodes {
            let (listener, source) = (Listener::bind()?, Source::Handshake(senders.clone()));
            node.advertised_bus_port = Some(listener.port);
            let route = Route { source, node: node.index, port: node.peer_port(), rewrites: Vec::new() };
            self.network.serve(listener, route)?;
        }
        Ok(())
    }

    /// Gives a client its own proxy to each node, so that a fault can affect that client alone.
    fn add_client(&mut self, client: usize) -> io::Result<()> {
        let listeners = self.bind_for_each_node()?;
        let ports: Vec<_> = listeners.iter().map(|listener| listener.port).collect();
        let mut endpoints = Vec::new();
        for (node, listener) in self.nodes.iter().zip(listeners) {
            if node.is_sentinel || self.config.kind != Kind::Sentinel {
                endpoints.push(self.system.url(listener.port));
            }
            // Sentinels and shards return the addresses of nodes, which must lead to this client's proxies too.
            let rewrites = match self.config.kind {
                _ if node.is_sentinel => redis::redirections(&self.nodes, &ports),
                kind if kind.is_sharded() => redis::cluster::redirections(&self.nodes, &ports),
                _ => Vec::new(),
            };
            let source = Source::Known(Peer::Client(client));
            self.network.serve(listener, Route { source, node: node.index, port: node.port(), rewrites })?;
        }
        self.endpoints.push(endpoints);
        Ok(())
    }

    /// Returns the URLs at which a client reaches the servers or, if there are any, the sentinels.
    pub fn endpoints(&self, client: usize) -> Vec<String> {
        self.endpoints[client].clone()
    }

    /// Returns the port on which a node listens, behind the proxies.
    pub fn port(&self, node: usize) -> u16 {
        self.nodes[node].port()
    }

    /// Passes the future connections of `clients` through a new tap, if the server's protocol is known. If other
    /// runs share the servers, give the `lock`, so that the tap ignores their records.
    pub fn tap(&self, clients: Range<usize>, lock: Option<&str>) -> Option<Arc<Tap>> {
        let tap = Arc::new(Tap::new(self.system.wire(self, lock)?, self.config.kind.servers()));
        clients.for_each(|client| self.network.tap(Peer::Client(client), tap.clone()));
        Some(tap)
    }

    /// Returns the running primary or leader, or `None` during an election and for Redlock.
    pub fn leader(&self) -> Option<usize> {
        self.system.leader(self).filter(|&node| self.is_running(node))
    }

    /// Returns `false` from a kill until the restart.
    pub fn is_running(&self, node: usize) -> bool {
        self.nodes[node].process().is_some()
    }

    /// Returns an error if a server or proxy has failed by itself.
    pub fn verify(&self) -> Result<()> {
        self.network.verify().context("forward a connection")?;
        self.nodes.iter().filter_map(Node::process).try_for_each(|process| process.verify())
    }

    /// Kills a node with SIGKILL. Its files keep everything that it has written.
    pub fn kill(&self, node: usize) {
        self.pause(node);
        self.network.detach(node);
        self.nodes[node].replace_process(None);
    }

    /// Emulates a power loss: kills a node and cuts the unsynced end off its append-only file, if it has one.
    /// Returns the number of bytes lost.
    pub fn power_off(&self, node: usize) -> Result<u64> {
        let Some(aof) = &self.nodes[node].aof else {
            self.kill(node);
            return Ok(0);
        };
        aof.lose_unsynced(|| self.kill(node)).context("truncate the append-only file")
    }

    /// Starts a node with its previous ports and files, unless it is running.
    pub fn restart(&self, node: usize) -> Result<()> {
        let node = &self.nodes[node];
        let _starting = lock(&node.starting);
        if node.process().is_some() {
            return Ok(());
        }
        let mut command = self.system.command(self, node);
        if let Some(clock) = &node.clock {
            clock.preload(&mut command)?;
        }
        let name = format!("{} node {}", self.config.kind.name(), node.index + 1);
        let process = Interceptor::spawn(self.interceptor.as_ref(), &name, command, None)?;
        process.wait_until("start", || process.tail.text().contains(self.system.listening_message(node)))?;
        self.system.after_start(node);
        node.replace_process(Some(process));
        self.network.attach(node.index);
        Ok(())
    }

    /// Returns the files of a database, from which another server recovers the same committed data. The server is
    /// paused meanwhile.
    pub fn snapshot(&self) -> Result<Template> {
        self.pause(0);
        let files = Template::of(&self.nodes[0]);
        self.resume(0);
        files
    }

    /// Stops all processes of a node with SIGSTOP.
    pub fn pause(&self, node: usize) {
        if let Some(process) = self.nodes[node].process() {
            process.pause();
        }
    }

    /// Continues a paused node.
    pub fn resume(&self, node: usize) {
        if let Some(process) = self.nodes[node].process() {
            process.resume();
        }
    }

    /// Steps a node's wall clock. A server that is neither down nor paused must then report the new time.
    pub fn step_clock(&self, node: usize, by_ms: i64) -> Result<()> {
        let node = &self.nodes[node];
        let disabled = || Error::Unsupported("the servers were started without libfaketime".to_owned());
        let clock = node.clock.as_ref().ok_or_else(disabled)?;
        clock.step(by_ms).context("step the clock")?;
        node.wait_until("follow the clock step", || {
            !node.is_responsive() || clock.agrees_with(|| self.system.time(node))
        })
    }

    /// Promotes a PostgreSQL standby.
    pub fn promote(&self, node: usize) -> Result<()> {
        self.config.kind.check(Fault::Promote)?;
        postgres::promote(&self.nodes[node])
    }

    /// Holds back the bytes that `from` sends to `to`, until each cut is healed.
    pub fn cut(&self, from: Peer, to: Peer) {
        self.network.with_link(from, to, |link| link.cuts += 1);
    }

    /// Reverts one [`cut`](Self::cut).
    pub fn heal(&self, from: Peer, to: Peer) {
        self.network.with_link(from, to, |link| link.cuts = link.cuts.saturating_sub(1));
    }

    /// Closes a client's connections and discards the bytes in flight.
    pub fn reset(&self, client: usize) {
        self.network.reset(Peer::Client(client));
    }

    /// Lets the requests through that a tap has delayed. Their responses wait for [`reconnect`](Self::reconnect).
    pub fn deliver_delayed_requests(&self, client: usize) {
        self.network.end_delays(Peer::Client(client), Direction::Request);
    }

    /// Reverts every cut between a client and the nodes, including those that a tap has made.
    pub fn reconnect(&self, client: usize) {
        self.deliver_delayed_requests(client);
        self.network.end_delays(Peer::Client(client), Direction::Response);
        for node in 0..self.nodes.len() {
            let (client, node) = (Peer::Client(client), Peer::Node(node));
            for (from, to) in [(node, client), (client, node)] {
                self.network.with_link(from, to, |link| link.cuts = 0);
            }
        }
    }

    /// Sets the delay of the bytes that `from` sends to `to` from now on.
    pub fn delay(&self, from: Peer, to: Peer, by: Duration) {
        self.network.with_link(from, to, |link| link.delay = by);
    }

    /// Returns the last time that a client sent bytes to a server other than a sentinel.
    pub fn last_sent(&self, client: usize) -> Option<Instant> {
        let sent_to =
            |node| self.network.with_link(Peer::Client(client), Peer::Node(node), |link| link.last_sent);
        (0..self.config.kind.servers()).filter_map(sent_to).max()
    }
}
