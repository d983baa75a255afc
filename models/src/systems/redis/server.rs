//! The process of a Redis server: its event loop.
//!
//! Sources: `call` and `beforeSleep` in `server.c`, `writeToClient` in `networking.c` of redis/redis. One turn:
//!
//! 1. Read what has arrived, and execute it: one command at a time, each to its end.
//! 2. Run `serverCron`, if it is due.
//! 3. Before it sleeps, write what was changed to the log.
//! 4. Only then send the replies, and what was changed to the replicas. Which arrives first is up to the network; if the
//!    server dies in between, only one of them does.
//!
//! A command takes no time of its own: Redis does some 10⁵ of them a second, a tenth of what a message travels.
//!
//! `SIGTERM` lets it save what it has, between two turns, and end (`prepareForShutdown`). If the disk does not take a
//! snapshot, it stays. Departure: it does not wait for replicas that are behind (`shutdown-timeout`).

use std::cell::{Cell, RefCell};
use std::fmt;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::task::Poll;
use std::time::Duration;

use fencepost_sim::{Inbox, Incoming, Node, Peer, World};

use super::command::{Command, RedisError, Reply};
use super::copies::Waiters;
use super::cron::Cron;
use super::keyspace::{Change, Keyspace};
use super::memory::Memory;
use super::persistence::{LOADING, Persistence};
use super::records::Records;
use super::{AIMS, SERVICE};
use crate::base::aims::PRIMARY;
use crate::base::rpc::Traced;
use crate::base::setting::Settings;
use crate::recording::tenures::Tenures;

/// After how long whoever watches over a server starts it again when it has ended itself: `RestartSec` of systemd.
const RESTART: Duration = Duration::from_millis(100);

type Requests = Inbox<Traced<Command>, Reply>;
type Request = (Peer<Reply>, Incoming<Traced<Command>>);

/// What a server does with its replicas, if it may have any.
pub(super) trait Replication {
    /// Sends them what a turn has changed.
    fn feed(&self, changes: &[Change]);

    /// How far the common history is.
    fn offset(&self) -> u64;

    /// Asks the replicas how much of it they have.
    fn ask_for_acks(&self);

    /// How many replicas have said that they have this much, in memory or on their disks.
    fn copies(&self, offset: u64, on_disk: bool) -> u32;
}

/// A server's process. What is in here lives and dies with it.
pub(super) struct Server {
    pub(super) node: Node,
    clients: Requests,
    pub(super) keys: Rc<RefCell<Keyspace>>,
    records: Rc<Records>,
    cron: Cron,
    pub(super) persistence: Rc<Persistence>,
    memory: Memory,
    /// How long it loads what its disk has.
    loading: Duration,
    is_loading: Cell<bool>,
    /// Whether somebody has asked it to end.
    shutdown_asap: Cell<bool>,
    /// What the present turn has changed.
    changes: RefCell<Vec<Change>>,
    pub(super) waiters: Waiters,
    /// None if it never has any replicas.
    pub(super) replication: RefCell<Option<Weak<dyn Replication>>>,
    /// Whether it is a replica itself: then only its primary changes anything.
    pub(super) is_read_only: Cell<bool>,
    /// Whether it has too few replicas to take writes.
    pub(super) lacks_replicas: Cell<bool>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Server({:?})", self.node)
    }
}

impl Server {
    /// Adds a server to the world, and returns what its records go through.
    pub(super) fn add(
        world: &mut World,
        name: &str,
        tenures: &Rc<Tenures>,
        settings: &Settings,
    ) -> Rc<Records> {
        let records = Rc::new(Records::new(tenures));
        let (of_process, at_start) = (records.clone(), settings.clone());
        let node = world.add_node(name, move |node| serve(node, of_process.clone(), at_start.clone()));
        records.set_server(node);
        Persistence::set_up(world, node, settings);
        records
    }

    /// The process of a server whose grants go into `records`, with what the last one has left on the disk.
    pub(super) fn new(node: &Node, records: &Rc<Records>, settings: &Settings) -> Rc<Self> {
        AIMS.join(node);
        let (persistence, keys) = Persistence::start(node, settings);
        let persistence = Rc::new(persistence);
        let memory = Memory::new(settings, &keys, node.wall_ms());
        let is_loading = Cell::new(!keys.is_empty());
        let keys = Rc::new(RefCell::new(keys));
        records.process_started(&keys, &persistence);
        Rc::new(Server {
            node: node.clone(),
            clients: node.bind(SERVICE).ignoring_endings(),
            keys,
            records: records.clone(),
            cron: Cron::new(node),
            persistence,
            memory,
            loading: settings.duration(&LOADING),
            is_loading,
            shutdown_asap: Cell::new(false),
            changes: RefCell::default(),
            waiters: Waiters::default(),
            replication: RefCell::default(),
            is_read_only: Cell::new(false),
            lacks_replicas: Cell::new(false),
        })
    }

    /// The event loop, until the process ends itself.
    pub(super) async fn run(self: Rc<Self>) {
        self.node.spawn(self.clone().heed_sigterm());
        if self.is_loading.get() {
            let _ = self.node.timeout(self.loading, refuse_everybody(&self.clients)).await;
            self.is_loading.set(false);
            self.look_ahead();
        }
        let mut replies = Vec::new();
        loop {
            let mut next = self.sleep().await;
            while let Some((client, incoming)) = next {
                if let Incoming::Message(traced) = incoming {
                    self.node.point("command").await;
                    if let Command::Wait { copies, timeout } = traced.request {
                        self.node.spawn(self.clone().wait_for_copies(client, copies, timeout));
                    } else {
                        replies.push((client, self.execute(&traced)));
                    }
                }
                next = self.clients.try_recv();
            }
            if self.cron.is_due() && !self.is_read_only.get() {
                self.expire();
            }
            if self.persistence.before_sleep(&self.keys).await.is_err() {
                return self.node.exit(Some(RESTART));
            }
            if self.waiters.need_the_disk() {
                self.answer_who_waits();
            }
            self.look_ahead();
            let changes = self.changes.take();
            replies.drain(..).for_each(|(client, reply)| client.send(reply));
            if let Some(replication) = self.replication().filter(|_| !changes.is_empty()) {
                self.node.point("stream").await;
                replication.feed(&changes);
            }
            if self.shutdown_asap.take() && self.persistence.shut_down(&self.keys).await.is_ok() {
                return self.node.exit(None);
            }
        }
    }

    /// `sigShutdownHandler`: a server that still loads its data has nothing to save.
    async fn heed_sigterm(self: Rc<Self>) {
        loop {
            self.node.terminated().await;
            if self.is_loading.get() {
                return self.node.exit(None);
            }
            self.shutdown_asap.set(true);
            self.cron.run_now();
        }
    }

    /// Whether it still loads what its disk has, and does nothing else.
    pub(super) fn is_loading(&self) -> bool {
        self.is_loading.get()
    }

    /// Does what its primary did, in a turn of its own.
    pub(super) async fn replicate(&self, changes: &[Change]) {
        changes.iter().for_each(|change| self.keys.borrow_mut().replicate(change));
        self.persistence.feed(changes);
        if self.persistence.before_sleep(&self.keys).await.is_err() {
            return self.node.exit(Some(RESTART));
        }
        self.look_ahead();
    }

    /// Takes what its primary has in the place of all that it has itself.
    pub(super) fn take_over(&self, keys: Keyspace) {
        self.keys.borrow_mut().items = keys.items;
        self.persistence.begin_anew(&self.keys.borrow());
        self.look_ahead();
    }

    pub(super) fn replication(&self) -> Option<Rc<dyn Replication>> {
        self.replication.borrow().as_ref().and_then(Weak::upgrade)
    }

    /// `CLIENT KILL TYPE normal`.
    pub(super) fn disconnect_clients(&self) {
        self.clients.disconnect_all();
    }

    /// Lets `serverCron` run when it has something to do. A replica lets nothing expire.
    pub(super) fn look_ahead(&self) {
        let expires_ms = self.keys.borrow().next_deadline_ms().filter(|_| !self.is_read_only.get());
        // Nobody tells the event loop when an fsync in the background is done.
        let synced_ms = self.waiters.need_the_disk().then(|| self.node.wall_ms());
        let next_ms = [expires_ms, self.persistence.next_ms(), self.memory.next_ms(), synced_ms];
        self.cron.look_ahead(next_ms.into_iter().flatten().min());
    }

    /// Sleeps until something arrives, or a time event is due: then nothing comes out.
    async fn sleep(&self) -> Option<Request> {
        let mut arrival = pin!(self.clients.recv());
        poll_fn(|cx| match arrival.as_mut().poll(cx) {
            Poll::Ready(request) => Poll::Ready(Some(request)),
            Poll::Pending => self.cron.poll_due(cx).map(|()| None),
        })
        .await
    }

    /// Executes a command. All that it decides by the clock, it decides by one look at it.
    fn execute(&self, traced: &Traced<Command>) -> Reply {
        let (now_ms, mut changes) = (self.node.wall_ms(), self.changes.borrow_mut());
        let changed_before = changes.len();
        let reply = self.answer(&traced.request, now_ms, &mut changes);
        self.memory.touch(&traced.request, &self.keys.borrow(), &changes[changed_before..], now_ms);
        self.persistence.feed(&changes[changed_before..]);
        self.records.record(traced, &reply, &changes[changed_before..]);
        reply
    }

    fn answer(&self, command: &Command, now_ms: i64, changes: &mut Vec<Change>) -> Reply {
        let mut keys = self.keys.borrow_mut();
        if let Some(why) = self.refuses_writes() {
            keys.execute_read_only(now_ms, command, why)
        } else if self.memory.has_no_room_for(command, &keys, now_ms) {
            Reply::Error(RedisError::Oom)
        } else {
            keys.execute(now_ms, command, changes)
        }
    }

    fn refuses_writes(&self) -> Option<RedisError> {
        if self.is_read_only.get() {
            Some(RedisError::ReadOnly)
        } else if self.lacks_replicas.get() {
            Some(RedisError::NoReplicas)
        } else {
            self.persistence.has_failed().then_some(RedisError::Misconf)
        }
    }

    /// Deletes what has expired, and what must make room. Redis has another expire cycle, a fast one before each sleep,
    /// that it runs only while many dead keys are left: here there are none.
    fn expire(&self) {
        let mut changes = self.changes.borrow_mut();
        let changed_before = changes.len();
        let (now_ms, mut keys) = (self.node.wall_ms(), self.keys.borrow_mut());
        keys.expire_cycle(now_ms, &mut changes);
        self.memory.evict(&mut keys, now_ms, &mut changes);
        self.persistence.feed(&changes[changed_before..]);
        self.records.record_expired(&changes[changed_before..]);
    }
}

/// The process of a server that has no replicas.
async fn serve(node: Node, records: Rc<Records>, settings: Settings) {
    let server = Server::new(&node, &records, &settings);
    node.enter_role(PRIMARY.name);
    server.run().await;
}

/// `LOADING`.
async fn refuse_everybody(inbox: &Requests) {
    loop {
        if let (client, Incoming::Message(_)) = inbox.recv().await {
            client.send(Reply::Error(RedisError::Loading));
        }
    }
}
