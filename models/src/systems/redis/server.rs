//! The event loop of a Redis server.
//!
//! Sources: `call` and `beforeSleep` in `server.c`, `writeToClient` in `networking.c` of redis/redis. Each
//! iteration:
//!
//! 1. Execute the pending commands, one at a time.
//! 2. Run `serverCron` if it is due.
//! 3. Write the changes to the AOF.
//! 4. Send the replies, then replicate the changes. Either may arrive first, and a crash in between delivers
//!    only one.
//!
//! Commands take no simulated time. Redis executes about 10⁵ per second, so each costs a tenth of a network
//! delay.
//!
//! On `SIGTERM`, the server saves its data between iterations and exits (`prepareForShutdown`), unless the
//! snapshot fails. Deviation: it does not wait for lagging replicas (`shutdown-timeout`).

use std::cell::{Cell, OnceCell, RefCell};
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
use super::keyspace::{Change, Deletion, Keyspace};
use super::memory::Memory;
use super::names::lock_key;
use super::persistence::{LOADING, Persistence};
use super::records::Records;
use super::{FAULT_TARGETS, SERVICE};
use crate::base::fault_targets::PRIMARY;
use crate::base::rpc::Traced;
use crate::base::setting::Settings;
use crate::harness::config::RunConfig;
use crate::recording::inspection::{AtGrant, Expiry, ServerState};
use crate::recording::notes::Note;

/// The delay before the supervisor restarts a server that exited (systemd's `RestartSec`).
const RESTART: Duration = Duration::from_millis(100);

type Requests = Inbox<Traced<Command>, Reply>;
/// A client's message, and whether `ASKING` preceded it.
type Request = ((Peer<Reply>, Incoming<Traced<Command>>), bool);

/// The service name for commands that follow `ASKING`. A server reads them after its other requests.
pub(super) const ASKING: &str = "redis-asking";

/// A deployment's check of each command that has a key.
pub(super) trait Gate {
    /// Returns the error with which the server responds instead of executing the command, if any.
    fn reject(&self, command: &Command, is_asking: bool) -> Option<Reply>;
}

/// The event loop's interface to replication.
pub(super) trait Replication {
    /// Sends the changes of one iteration to the replicas.
    fn feed(&self, changes: &[Change]);

    /// Returns the replication offset.
    fn offset(&self) -> u64;

    /// Returns `connected_slaves`.
    fn connected(&self) -> u32;

    /// Requests an acknowledgement from every replica.
    fn request_acks(&self);

    /// Returns the number of replicas that have acknowledged `offset`, as fsynced if `on_disk` is set.
    fn copies(&self, offset: u64, on_disk: bool) -> u32;
}

/// The volatile state of a server process.
pub(super) struct Server {
    pub(super) node: Node,
    clients: Requests,
    asking: OnceCell<Requests>,
    gate: OnceCell<Weak<dyn Gate>>,
    pub(super) keys: Rc<RefCell<Keyspace>>,
    pub(super) records: Rc<Records>,
    cron: Cron,
    pub(super) persistence: Rc<Persistence>,
    memory: Memory,
    /// The time needed to load data at startup.
    loading: Duration,
    is_loading: Cell<bool>,
    /// Whether a shutdown has been requested.
    shutdown_asap: Cell<bool>,
    /// The changes of the current iteration.
    changes: RefCell<Vec<Change>>,
    pub(super) waiters: Waiters,
    /// `None` on a standalone server.
    pub(super) replication: RefCell<Option<Weak<dyn Replication>>>,
    /// Whether the server is a replica, which accepts changes only from its primary.
    pub(super) is_read_only: Cell<bool>,
    /// Whether the server has too few replicas to accept writes.
    pub(super) lacks_replicas: Cell<bool>,
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Server({:?})", self.node)
    }
}

impl Server {
    /// Adds a standalone server to the world, and returns its tenure recorder.
    pub(super) fn add(world: &mut World, name: &str, records: Records, config: &RunConfig) -> Rc<Records> {
        let (records, settings) = (Rc::new(records), &config.settings);
        let (of_process, at_start) = (records.clone(), settings.clone());
        let node = world.add_node(name, move |node| serve(node, of_process.clone(), at_start.clone()));
        records.set_server(node);
        records.flushes.listen(world, node, config);
        Persistence::set_up(world, node, settings);
        records
    }

    /// Creates a server process from the data on disk. Its grants are recorded in `records`.
    pub(super) fn new(node: &Node, records: &Rc<Records>, settings: &Settings) -> Rc<Self> {
        let (persistence, keys) = Persistence::start(node, settings);
        let memory = Memory::new(settings, "noeviction", &keys, node);
        Server::with(node, records, settings, (persistence, keys, memory))
    }

    /// Creates a server process that has recovered `keys`.
    pub(super) fn with(
        node: &Node,
        records: &Rc<Records>,
        settings: &Settings,
        (persistence, keys, memory): (Persistence, Keyspace, Memory),
    ) -> Rc<Self> {
        FAULT_TARGETS.join(node);
        let persistence = Rc::new(persistence);
        let is_loading = Cell::new(!keys.is_empty());
        let keys = Rc::new(RefCell::new(keys));
        records.process_started(&keys, &persistence);
        let server = Rc::new(Server {
            node: node.clone(),
            clients: node.bind(SERVICE).ignoring_endings(),
            asking: OnceCell::new(),
            gate: OnceCell::new(),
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
        });
        let fed = AtGrant::default();
        node.expose(&server, move |server, state| server.describe(state, &fed));
        server
    }

    /// Copies the role and the lock's key to `state`. `fed` remembers the AOF position of the grant.
    fn describe(&self, state: &mut ServerState, fed: &AtGrant) {
        let is_replicated = self.replication().is_some();
        state.leads = is_replicated && !self.is_read_only.get();
        state.role = Some(if state.leads {
            "primary"
        } else if is_replicated {
            "replica"
        } else {
            "server"
        });
        let (keys, key, now_ms) = (self.keys.borrow(), lock_key(state.lock), self.node.wall_ms());
        let Some(value) = keys.read_only(now_ms, &key) else { return };
        let Some(hold) = self.records.owner_of(state.lock, value) else { return };
        let deadline_ms = keys.peek(&key).and_then(|(_, deadline_ms)| deadline_ms);
        state.owner = Some(hold);
        state.expiry = deadline_ms.map(|ms| Expiry::Wall(ms.saturating_add(1).saturating_mul(1_000_000)));
        state.synced = match self.persistence.fed().map(|now| fed.first(hold, now)) {
            // A grant that the process loaded may be only in the page cache.
            Some(0) => None,
            Some(fed) => Some(self.persistence.synced() >= Some(fed)),
            None => Some(self.persistence.load(now_ms).read_only(now_ms, &key) == Some(value)),
        };
    }

    /// Runs the event loop until the process exits.
    pub(super) async fn run(self: Rc<Self>) {
        self.node.spawn(self.clone().handle_sigterm());
        if self.records.flushes.is_scheduled() {
            self.node.spawn(self.clone().handle_flushes());
        }
        if self.is_loading.get() {
            let _ = self.node.timeout(self.loading, reject_while_loading(&self.clients)).await;
            self.is_loading.set(false);
            self.schedule_cron();
        }
        let mut replies = Vec::new();
        loop {
            let mut next = self.sleep().await;
            while let Some(((client, incoming), is_asking)) = next {
                if let Incoming::Message(traced) = &incoming {
                    self.node.point("command").await;
                    if let Command::Wait { copies, timeout } = traced.request {
                        self.node.spawn(self.clone().wait_for_copies(client, copies, timeout));
                    } else {
                        replies.push((client, self.execute(traced, is_asking)));
                    }
                }
                next = self.try_recv();
            }
            if self.cron.take_due() && !self.is_read_only.get() {
                self.expire();
                // A flush also runs `serverCron` at once.
                self.records.ledger.iter().for_each(|ledger| ledger.record_any_loss());
            }
            if self.persistence.before_sleep(&self.keys).await.is_err() {
                return self.abort();
            }
            if self.waiters.need_local_fsync() {
                self.unblock_satisfied_waiters();
            }
            self.schedule_cron();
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

    /// `sigShutdownHandler`. A server that is still loading exits without saving.
    async fn handle_sigterm(self: Rc<Self>) {
        loop {
            self.node.terminated().await;
            if self.is_loading.get() {
                return self.node.exit(None);
            }
            self.shutdown_asap.set(true);
            self.cron.run_now();
        }
    }

    /// `flushallCommand`. The history knows no flush, so it records each lock as evicted.
    async fn handle_flushes(self: Rc<Self>) {
        loop {
            let firing = self.records.flushes.next().await;
            let (mut keys, mut changes) = (self.keys.borrow_mut(), Vec::new());
            if self.is_loading.get() || self.refuses_writes().is_some() || keys.is_empty() {
                continue;
            }
            firing.record();
            self.records.note(Note::Flush);
            for key in Vec::from_iter(keys.items.keys().cloned()) {
                keys.delete(&key, Deletion::Evicted, &mut changes);
            }
            self.persistence.feed(&changes);
            self.records.record_expired(&changes);
            self.changes.borrow_mut().extend(changes);
            self.cron.run_now();
        }
    }

    pub(super) fn set_gate(&self, gate: Weak<dyn Gate>) {
        assert!(self.gate.set(gate).is_ok(), "a server belongs to one deployment");
    }

    pub(super) fn accept_asking(&self) {
        self.asking.get_or_init(|| self.node.bind(ASKING).ignoring_endings());
    }

    /// Exits after a fatal error. The supervisor restarts the process.
    pub(super) fn abort(&self) {
        self.node.exit(Some(RESTART));
    }

    /// Adds or removes a key that moves between servers, and with it any grant.
    pub(super) fn transfer(&self, change: Change) {
        self.keys.borrow_mut().replicate(&change);
        self.records.note(Note::SlotMove);
        self.records.has_only(&self.keys.borrow());
        self.persistence.feed(std::slice::from_ref(&change));
        self.changes.borrow_mut().push(change);
        self.cron.run_now();
    }

    pub(super) fn is_loading(&self) -> bool {
        self.is_loading.get()
    }

    /// Applies and persists changes from the primary, as a separate iteration.
    pub(super) async fn replicate(&self, changes: &[Change]) {
        changes.iter().for_each(|change| self.keys.borrow_mut().replicate(change));
        self.persistence.feed(changes);
        if self.persistence.before_sleep(&self.keys).await.is_err() {
            return self.abort();
        }
        self.schedule_cron();
    }

    /// Replaces all data with the primary's snapshot.
    pub(super) fn take_over(&self, keys: Keyspace) {
        self.keys.borrow_mut().replace_keys(keys);
        self.persistence.reset_to(&self.keys.borrow());
        self.schedule_cron();
    }

    pub(super) fn replication(&self) -> Option<Rc<dyn Replication>> {
        self.replication.borrow().as_ref().and_then(Weak::upgrade)
    }

    /// `CLIENT KILL TYPE normal`.
    pub(super) fn disconnect_clients(&self) {
        self.clients.disconnect_all();
    }

    /// Schedules `serverCron` for its next work. Replicas do not expire keys.
    pub(super) fn schedule_cron(&self) {
        let expires_ms = self.keys.borrow().next_deadline_ms().filter(|_| !self.is_read_only.get());
        // A background fsync does not wake the event loop, so poll for its completion.
        let synced_ms = self.waiters.need_local_fsync().then(|| self.node.wall_ms());
        let earlier = |one: Option<i64>, other: Option<i64>| one.min(other).or(one).or(other);
        let background_ms = earlier(self.persistence.next_ms(), self.memory.next_ms());
        self.cron.schedule(earlier(earlier(expires_ms, synced_ms), background_ms));
    }

    /// Waits for the next request. Returns `None` if `serverCron` is due first.
    fn sleep(&self) -> impl Future<Output = Option<Request>> {
        poll_fn(|cx| {
            if let Poll::Ready(request) = pin!(self.clients.recv()).poll(cx) {
                return Poll::Ready(Some((request, false)));
            }
            match self.asking.get().map(|inbox| pin!(inbox.recv()).poll(cx)) {
                Some(Poll::Ready(request)) => Poll::Ready(Some((request, true))),
                _ => self.cron.poll_due(cx).map(|()| None),
            }
        })
    }

    fn try_recv(&self) -> Option<Request> {
        let plain = self.clients.try_recv().map(|request| (request, false));
        plain.or_else(|| Some((self.asking.get()?.try_recv()?, true)))
    }

    /// Executes a command against a single reading of the clock.
    fn execute(&self, traced: &Traced<Command>, is_asking: bool) -> Reply {
        let gate = self.gate.get().and_then(Weak::upgrade);
        if let Some(error) = gate.and_then(|gate| gate.reject(&traced.request, is_asking)) {
            return error;
        }
        let (now_ms, mut changes) = (self.node.wall_ms(), self.changes.borrow_mut());
        let changed_before = changes.len();
        let reply = self.handle(traced, now_ms, &mut changes);
        self.memory.touch(&traced.request, &self.keys.borrow(), &changes[changed_before..], now_ms);
        if changes.len() > changed_before {
            self.persistence.feed(&changes[changed_before..]);
            self.records.record(traced, &reply, &changes[changed_before..]);
        }
        reply
    }

    fn handle(&self, traced: &Traced<Command>, now_ms: i64, changes: &mut Vec<Change>) -> Reply {
        let (command, mut keys) = (&traced.request, self.keys.borrow_mut());
        if let Some(why) = self.refuses_writes() {
            keys.execute_read_only(now_ms, command, why)
        } else if self.memory.has_no_room_for(command, &keys, now_ms) {
            self.records.note(Note::FullMemory);
            Reply::Error(RedisError::Oom)
        } else {
            let of_ledger =
                self.records.ledger.as_ref().and_then(|ledger| ledger.execute(traced, &mut keys, changes));
            of_ledger.unwrap_or_else(|| keys.execute(now_ms, command, changes))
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

    /// Expires and evicts keys. Redis also runs a fast cycle before each sleep while many expired keys
    /// remain, which never happens here.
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

/// Runs a standalone server.
async fn serve(node: Node, records: Rc<Records>, settings: Settings) {
    let server = Server::new(&node, &records, &settings);
    node.enter_role(PRIMARY.name);
    records.serve_ledger();
    server.run().await;
}

async fn reject_while_loading(inbox: &Requests) {
    loop {
        if let (client, Incoming::Message(_)) = inbox.recv().await {
            client.send(Reply::Error(RedisError::Loading));
        }
    }
}
