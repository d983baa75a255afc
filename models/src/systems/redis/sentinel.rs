//! Redis Sentinel: processes that monitor a primary, agree that it is down, and promote a replica.
//!
//! Sources: `sentinel.c` of redis/redis, the Sentinel documentation, and timings measured with 7.0.15.
//! Sentinels tick at a random 10 to 19 Hz, which desynchronizes them. On each tick, a Sentinel
//!
//! 1. sends the periodic requests that are due (`contact.rs`, `server.rs`, `peer.rs`);
//! 2. stops here if it cannot trust its clock (`tilt.rs`);
//! 3. marks unresponsive servers *subjectively* down, and the primary *objectively* down if a quorum agrees
//!    (`down.rs`);
//! 4. stands for election if the primary is objectively down (`election.rs`);
//! 5. if elected, selects a replica (`selection.rs`), promotes it and reconfigures the others
//!    (`failover.rs`).
//!
//! Other Sentinels learn of the new primary from hello messages (`hello.rs`), and clients by querying any
//! Sentinel. `conf.rs` holds the durable state.
//!
//! Deviations: Sentinels start with discovery complete, hello messages are sent only directly and not through
//! the servers, and all replicas have the same priority.

mod conf;
mod contact;
mod down;
mod election;
mod failover;
mod hello;
mod messages;
mod peer;
mod selection;
mod server;
mod tilt;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Incoming, Node, NodeId, World};

pub(super) use messages::{Info, Link, Request, Response};

use crate::recording::inspection::ServerState;
use crate::recording::lull::Lull;
use conf::Conf;
use contact::{Contact, ReplyHandler};
use failover::Failover;
use peer::PeerSentinel;
use server::Server;
use tilt::Tilt;

/// The service name on which a Sentinel serves peers and clients.
pub(super) const SENTINEL: &str = "sentinel";
/// The service name on which a server serves Sentinels. Real Redis uses the client port.
pub(super) const ADMINISTRATION: &str = "administration";

/// Sentinel settings.
#[derive(Clone, Copy, Debug)]
pub(super) struct Config {
    /// `down-after-milliseconds`: the time without a response after which a server is subjectively down.
    pub(super) down_after_ms: i64,
    /// `failover-timeout`: the timeout of each failover step. Attempts are twice this far apart.
    pub(super) failover_timeout_ms: i64,
    /// `quorum`: the number of Sentinels that must report the primary as down.
    pub(super) quorum: usize,
}

/// The nodes of a Sentinel deployment.
#[derive(Clone, Debug)]
pub(super) struct Deployment {
    pub(super) servers: Vec<NodeId>,
    pub(super) sentinels: Vec<NodeId>,
}

/// A Sentinel's process.
struct Sentinel {
    node: Node,
    lull: Lull,
    config: Config,
    conf: Conf,
    tilt: Tilt,
    servers: BTreeMap<NodeId, Server>,
    others: BTreeMap<NodeId, PeerSentinel>,
    /// `O_DOWN`: a quorum reports the primary as down.
    is_objectively_down: bool,
    failover: Option<Failover>,
    /// The start of the last failover attempt by this Sentinel or by one that it voted for.
    last_attempt_ms: i64,
    /// Receives the responses from all links.
    on_reply: ReplyHandler,
}

impl fmt::Debug for Sentinel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sentinel({:?})", self.node)
    }
}

/// Writes a Sentinel's initial configuration to its disk before the run.
pub(super) fn configure(world: &mut World, sentinel: NodeId, primary: NodeId) {
    world.put_file(sentinel, conf::FILE, conf::first(primary).into_bytes());
}

/// Runs a Sentinel process.
pub(super) async fn serve(node: Node, config: Config, deployment: Deployment) {
    let inbox = node.bind::<Request, Response>(SENTINEL).ignoring_endings();
    let sentinel = Sentinel::start(&node, config, &deployment);
    node.expose(&sentinel, |sentinel, state: &mut ServerState| {
        let sentinel = sentinel.borrow();
        state.role = Some(match sentinel.failover {
            Some(_) => "failing over",
            None if sentinel.primary().is_down() => "primary is down",
            None => "monitoring",
        });
    });
    node.spawn(watch(node.clone(), sentinel.clone()));
    loop {
        let (peer, incoming) = inbox.recv().await;
        let Incoming::Message(request) = incoming else { continue };
        let response = sentinel.borrow_mut().handle(request);
        // Persist before responding: a vote in particular must survive a power loss.
        save(&sentinel).await;
        peer.send(response);
    }
}

/// Runs `sentinelTimer` in a loop.
async fn watch(node: Node, sentinel: Rc<RefCell<Sentinel>>) {
    let lull = Lull::of(&node);
    loop {
        let hz = node.draw(10..=19);
        lull.idle(&node, Duration::from_millis(1000 / hz)).await;
        sentinel.borrow_mut().tick();
        save(&sentinel).await;
    }
}

async fn save(sentinel: &RefCell<Sentinel>) {
    let saving = sentinel.borrow_mut().conf.save();
    if let Some(saving) = saving {
        let change = saving.await;
        sentinel.borrow_mut().conf.saved(change);
    }
}

impl Sentinel {
    fn start(node: &Node, config: Config, deployment: &Deployment) -> Rc<RefCell<Self>> {
        Rc::new_cyclic(|this: &std::rc::Weak<RefCell<Sentinel>>| {
            let this = this.clone();
            let on_reply: ReplyHandler = Rc::new(move |from, response| {
                if let Some(sentinel) = this.upgrade() {
                    sentinel.borrow_mut().on_response(from, response);
                }
            });
            let lull = Lull::of(node);
            let now_ms = lull.wall_ms(node);
            let contact = |with, service| Contact::new(node, with, service, &on_reply, now_ms);
            let others = deployment.sentinels.iter().filter(|id| **id != node.id());
            let others = others.map(|id| (*id, PeerSentinel::new(contact(*id, SENTINEL))));
            let servers =
                deployment.servers.iter().map(|id| (*id, Server::new(contact(*id, ADMINISTRATION), now_ms)));
            RefCell::new(Sentinel {
                node: node.clone(),
                lull,
                config,
                conf: Conf::load(node),
                tilt: Tilt::new(now_ms),
                servers: servers.collect(),
                others: others.collect(),
                is_objectively_down: false,
                failover: None,
                // Stands for "never". It is halved so that subtracting it from the time cannot overflow.
                last_attempt_ms: i64::MIN / 2,
                on_reply: on_reply.clone(),
            })
        })
    }

    /// Like `sentinel.c`, measures every timeout on the wall clock, so clock steps affect all of them.
    fn now_ms(&self) -> i64 {
        self.lull.wall_ms(&self.node)
    }

    fn tick(&mut self) {
        let now_ms = self.now_ms();
        self.tilt.update(now_ms);
        self.send_periodic(now_ms);
        if self.is_recovering() {
            // The next attempt follows a failed one after two failover timeouts, and TILT mode lasts for less than a minute.
            let longest_ms = self.config.down_after_ms + 3 * self.config.failover_timeout_ms + 60_000;
            self.lull.await_recovery(Duration::from_millis(longest_ms.unsigned_abs()));
        }
        if self.tilt.is_on() {
            return;
        }
        self.detect_failures(now_ms);
        self.start_failover_if_needed(now_ms);
        self.lead_failover(now_ms);
        self.poll_peers(false, now_ms);
    }

    /// Returns `true` if this Sentinel has yet to act on a fault.
    fn is_recovering(&self) -> bool {
        let primary = self.conf.primary;
        let is_astray = |(id, server): (&NodeId, &Server)| {
            !server.is_down() && server.follows() != (*id != primary).then_some(primary)
        };
        self.tilt.is_on()
            || self.failover.is_some()
            || self.primary().is_down()
            || self.servers.iter().any(is_astray)
    }

    fn send_periodic(&mut self, now_ms: i64) {
        let is_urgent = self.is_objectively_down || self.failover.is_some();
        for (id, server) in &mut self.servers {
            server.send_periodic(now_ms, &self.config, is_urgent && *id != self.conf.primary);
        }
        let hello = self.hello();
        for other in self.others.values_mut() {
            other.send_periodic(now_ms, &self.config, hello);
        }
    }

    fn handle(&mut self, request: Request) -> Response {
        let now_ms = self.now_ms();
        match request {
            Request::Ping => Response::Pong,
            Request::Hello(hello) => {
                self.on_hello(hello, now_ms);
                Response::Done
            }
            Request::IsPrimaryDown { primary, epoch, candidate } => {
                let is_known = primary == self.conf.primary;
                let is_down = is_known && self.primary().is_down() && !self.tilt.is_on();
                // The vote does not depend on `is_down`. The quorum decides whether to fail over, and the
                // election only decides which Sentinel does it.
                let vote =
                    candidate.filter(|_| is_known).and_then(|candidate| self.vote(epoch, candidate, now_ms));
                Response::PrimaryIsDown { is_down, vote }
            }
            Request::PrimaryAddress => Response::PrimaryAddress(self.conf.published),
            Request::Info | Request::ReplicaOf(_) => {
                unreachable!("this request is only sent to Redis servers")
            }
        }
    }

    fn on_response(&mut self, from: NodeId, response: Response) {
        let now_ms = self.now_ms();
        if let Some(other) = self.others.get_mut(&from) {
            other.on_response(&response, now_ms);
        }
        if let Some(server) = self.servers.get_mut(&from) {
            server.contact.on_response(&response, now_ms);
            if let Response::Info(info) = response {
                server.report(info, now_ms);
                if !self.tilt.is_on() {
                    self.act_on_report(from, info, now_ms);
                }
            }
        }
    }

    fn primary(&self) -> &Server {
        &self.servers[&self.conf.primary]
    }

    /// Adopts a new primary and resets the monitoring state of every server.
    fn switch_primary(&mut self, primary: NodeId, epoch: u64, now_ms: i64) {
        self.conf.publish(primary, epoch);
        self.conf.primary = primary;
        (self.is_objectively_down, self.failover, self.last_attempt_ms) = (false, None, i64::MIN / 2);
        for (id, server) in &mut self.servers {
            let contact = Contact::new(&self.node, *id, ADMINISTRATION, &self.on_reply, now_ms);
            *server = Server::new(contact, now_ms);
        }
        self.others.values_mut().for_each(PeerSentinel::clear_down_report);
    }
}
