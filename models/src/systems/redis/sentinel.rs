//! Redis Sentinel: processes that watch a primary, agree that it is down, and let one of its replicas take its place.
//!
//! Sources: `sentinel.c` of redis/redis, the page on Sentinel, and times measured with 7.0.15. All Sentinels run the
//! same code. Ten to nineteen times a second, so that they do not keep in step, each of them
//!
//! 1. asks whoever has not been asked for a while (`contact.rs`, `server.rs`, `peer.rs`);
//! 2. looks whether its own clock can be trusted, and does nothing more if it cannot (`tilt.rs`);
//! 3. finds who is down (`down.rs`): *subjectively*, because it does not answer, and the primary *objectively*, because
//!    enough others say so, too;
//! 4. if the primary is, asks for votes to be the one who replaces it (`election.rs`);
//! 5. as the one who was elected, chooses a replica (`selection.rs`), promotes it, and tells the others to follow it
//!    (`failover.rs`).
//!
//! The others learn of the new primary by a hello (`hello.rs`), and clients by asking any Sentinel. What a Sentinel must
//! not forget is in its configuration (`conf.rs`).
//!
//! Departures: Sentinels know each other and all servers from the start, as after some minutes; a hello goes from one
//! to the other, and not also by way of the servers; all replicas have the same priority.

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

pub(super) use messages::{Answer, Info, Link, Request};

use conf::Conf;
use contact::{Contact, ReplyHandler};
use failover::Failover;
use peer::PeerSentinel;
use server::Server;
use tilt::Tilt;

/// The name under which Sentinels are found, by each other and by clients.
pub(super) const SENTINEL: &str = "sentinel";
/// The name under which servers take the commands of Sentinels. In Redis it is the port of the clients.
pub(super) const ADMINISTRATION: &str = "administration";

/// What the operator has decided.
#[derive(Clone, Copy, Debug)]
pub(super) struct Config {
    /// `down-after-milliseconds`: after how long without an answer somebody is down.
    pub(super) down_after_ms: i64,
    /// `failover-timeout`: how long a step of a failover may take. Twice as long passes between two attempts.
    pub(super) failover_timeout_ms: i64,
    /// `quorum`: how many Sentinels must say that the primary is down.
    pub(super) quorum: usize,
}

/// Who there is.
#[derive(Clone, Debug)]
pub(super) struct Deployment {
    pub(super) servers: Vec<NodeId>,
    pub(super) sentinels: Vec<NodeId>,
}

/// A Sentinel's process.
struct Sentinel {
    node: Node,
    terms: Config,
    conf: Conf,
    tilt: Tilt,
    servers: BTreeMap<NodeId, Server>,
    others: BTreeMap<NodeId, PeerSentinel>,
    /// `O_DOWN`: enough Sentinels say that the primary is down.
    is_agreed_down: bool,
    failover: Option<Failover>,
    /// When somebody last tried to replace the primary: this one, or one for whom it voted.
    last_attempt_ms: i64,
    /// Takes the answers of all that it is in contact with.
    on_reply: ReplyHandler,
}

impl fmt::Debug for Sentinel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sentinel({:?})", self.node)
    }
}

/// Prepares the disk of a Sentinel before the run: a configuration that names the primary.
pub(super) fn configure(world: &mut World, sentinel: NodeId, primary: NodeId) {
    world.put_file(sentinel, conf::FILE, conf::first(primary).into_bytes());
}

/// The process of a Sentinel.
pub(super) async fn serve(node: Node, terms: Config, deployment: Deployment) {
    let inbox = node.bind::<Request, Answer>(SENTINEL).ignoring_endings();
    let sentinel = Sentinel::start(&node, terms, &deployment);
    node.spawn(watch(node.clone(), sentinel.clone()));
    loop {
        let (asker, incoming) = inbox.recv().await;
        let Incoming::Message(request) = incoming else { continue };
        let answer = sentinel.borrow_mut().answer(request);
        // What it says must still be true after a power loss: above all, that it has voted.
        save(&sentinel).await;
        asker.send(answer);
    }
}

/// `sentinelTimer`, over and over.
async fn watch(node: Node, sentinel: Rc<RefCell<Sentinel>>) {
    loop {
        let hz = node.draw(10..=19);
        node.idle(Duration::from_millis(1000 / hz)).await;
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
    fn start(node: &Node, terms: Config, deployment: &Deployment) -> Rc<RefCell<Self>> {
        Rc::new_cyclic(|this: &std::rc::Weak<RefCell<Sentinel>>| {
            let this = this.clone();
            let on_reply: ReplyHandler = Rc::new(move |from, answer| {
                if let Some(sentinel) = this.upgrade() {
                    sentinel.borrow_mut().hear(from, answer);
                }
            });
            let now_ms = node.wall_ms();
            let contact = |with, service| Contact::new(node, with, service, &on_reply, now_ms);
            let others = deployment.sentinels.iter().filter(|it| **it != node.id());
            let others = others.map(|it| (*it, PeerSentinel::new(contact(*it, SENTINEL))));
            let servers =
                deployment.servers.iter().map(|it| (*it, Server::new(contact(*it, ADMINISTRATION), now_ms)));
            RefCell::new(Sentinel {
                node: node.clone(),
                terms,
                conf: Conf::load(node),
                tilt: Tilt::new(now_ms),
                servers: servers.collect(),
                others: others.collect(),
                is_agreed_down: false,
                failover: None,
                last_attempt_ms: i64::MIN / 2,
                on_reply: on_reply.clone(),
            })
        })
    }

    fn tick(&mut self) {
        let now_ms = self.node.wall_ms();
        self.tilt.look(now_ms);
        self.keep_in_touch(now_ms);
        if self.tilt.is_on() {
            return;
        }
        self.find_who_is_down(now_ms);
        self.start_failover_if_needed(now_ms);
        self.lead_failover(now_ms);
        self.ask_the_others(false, now_ms);
    }

    fn keep_in_touch(&mut self, now_ms: i64) {
        let is_urgent = self.is_agreed_down || self.failover.is_some();
        for (id, server) in &mut self.servers {
            server.keep_in_touch(now_ms, &self.terms, is_urgent && *id != self.conf.primary);
        }
        let hello = self.hello();
        for other in self.others.values_mut() {
            other.keep_in_touch(now_ms, &self.terms, hello);
        }
    }

    /// Somebody asks it.
    fn answer(&mut self, request: Request) -> Answer {
        let now_ms = self.node.wall_ms();
        match request {
            Request::Ping => Answer::Pong,
            Request::Hello(hello) => {
                self.take_hello(hello, now_ms);
                Answer::Done
            }
            Request::IsPrimaryDown { primary, epoch, candidate } => {
                let is_known = primary == self.conf.primary;
                let is_down = is_known && self.primary().is_down() && !self.tilt.is_on();
                let vote = candidate.filter(|_| is_known).and_then(|it| self.vote(epoch, it, now_ms));
                Answer::PrimaryIsDown { is_down, vote }
            }
            Request::PrimaryAddress => Answer::PrimaryAddress(self.conf.published),
            Request::Info | Request::ReplicaOf(_) => unreachable!("only servers are asked for it"),
        }
    }

    /// Somebody answers it.
    fn hear(&mut self, from: NodeId, answer: Answer) {
        let now_ms = self.node.wall_ms();
        if let Some(other) = self.others.get_mut(&from) {
            other.hear(&answer, now_ms);
        }
        if let Some(server) = self.servers.get_mut(&from) {
            server.contact.hear(&answer, now_ms);
            if let Answer::Info(info) = answer {
                server.report(info, now_ms);
                if !self.tilt.is_on() {
                    self.act_on_report(from, info, now_ms);
                }
            }
        }
    }

    /// The primary that it knows.
    fn primary(&self) -> &Server {
        &self.servers[&self.conf.primary]
    }

    /// Another server is the primary now. Of all servers it forgets what it knew.
    fn switch_primary(&mut self, primary: NodeId, epoch: u64, now_ms: i64) {
        self.conf.publish(primary, epoch);
        self.conf.primary = primary;
        (self.is_agreed_down, self.failover, self.last_attempt_ms) = (false, None, i64::MIN / 2);
        for (id, server) in &mut self.servers {
            let contact = Contact::new(&self.node, *id, ADMINISTRATION, &self.on_reply, now_ms);
            *server = Server::new(contact, now_ms);
        }
        self.others.values_mut().for_each(PeerSentinel::forget_opinion);
    }
}
