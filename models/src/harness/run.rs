//! One run: a world, a lock, a resource, a workload and a fault schedule, from one seed.

use std::cell::Cell;
use std::ops::ControlFlow;
use std::rc::Rc;

use fencepost_checker::history::{
    self, Entry, Event, F, Header, LockId, NodeId, Resource, WorkerId, compact,
};
use fencepost_sim::fault::{Fault, Target};
use fencepost_sim::{Latency, Probe, RngDomain, RngStream, RunEnd, Trace, World};

use crate::base::fault_targets::{ALL_NODES, CLIENTS, FaultTargets};
use crate::base::policy::OwnerScope;
use crate::client::journal::{Journal, Predecessors};
use crate::client::lock::{ClientMisuse, DataPlacement, LockInfo, Service};
use crate::client::session::Session;
use crate::harness::config::{Reseed, RunConfig};
use crate::harness::erased::DynService;
use crate::harness::messages;
use crate::harness::mistake::Mistake;
use crate::harness::worker::{Backlog, Worker};
use crate::recording::inspection::{Inspector, Observations};
use crate::recording::notes::Notes;
use crate::recording::recorder::{Recorder, WorkerRecorder};
use crate::resources::{downstream, ledger};
use crate::workload::WorkloadInfo;

/// The lock that guards the ledger, or the first lock if there are several.
const LOCK: LockId = LockId(0);

/// The fault targets that every run has.
pub const IN_EVERY_RUN: [&FaultTargets; 2] = [&CLIENTS, &ledger::FAULT_TARGETS];

/// The result of a run.
#[derive(Clone, Debug)]
pub struct RunOutput {
    /// The workload that was run.
    pub workload: &'static WorkloadInfo,
    /// The history header.
    pub header: Header,
    /// The history, in chronological order.
    pub entries: Vec<Entry>,
    /// Whether the run finished or hit its time limit.
    pub end: RunEnd,
    /// Whether each fault fired, in schedule order.
    pub faults_fired: Vec<bool>,
    /// A hash of all engine events.
    pub engine_digest: u64,
}

/// A callback for every packet, timer, fault and disk operation. The probe provides the current time.
pub(crate) type Watcher = Rc<dyn Fn(&Probe, &Trace)>;

/// The ways in which a caller observes and controls one run.
#[derive(Default)]
pub struct Hooks {
    watcher: Option<Watcher>,
    /// Whether the result lists all debits in every read and write.
    expands: bool,
    supervisor: Option<Box<dyn FnMut() -> ControlFlow<()>>>,
    ends_after_writes: bool,
    /// The place for the observations of an inspected run.
    observations: Option<Rc<Cell<Observations>>>,
    /// The place for the notes of a run that collects them.
    notes: Option<Rc<Cell<Notes>>>,
    /// The place for the messages at which a fault could fire.
    messages: Option<messages::Log>,
}

impl Hooks {
    fn run(self, config: &RunConfig) -> RunOutput {
        (config.lock.family.run)(config, self)
    }
}

/// Runs `config` until it finishes or hits its time limit.
///
/// Every read and write in the result lists all debits. For a ledger of thousands, use [`run_compact`].
pub fn run(config: &RunConfig) -> RunOutput {
    Hooks { expands: true, ..Hooks::default() }.run(config)
}

/// Runs `config` and passes every trace event to `watcher`.
pub fn run_watched(config: &RunConfig, watcher: Watcher) -> RunOutput {
    Hooks { expands: true, watcher: Some(watcher), ..Hooks::default() }.run(config)
}

/// Runs `config`, leaving long lists of debits [abbreviated](compact), so that memory is linear in the work.
pub fn run_compact(config: &RunConfig) -> RunOutput {
    Hooks::default().run(config)
}

/// Runs `config` like [`run_compact`], and passes every trace event to `watcher`.
pub fn run_compact_watched(config: &RunConfig, watcher: Watcher) -> RunOutput {
    Hooks { watcher: Some(watcher), ..Hooks::default() }.run(config)
}

/// Runs `config` like [`run_compact`], and also returns its messages and the states of its servers.
pub fn run_compact_inspected(config: &RunConfig) -> (RunOutput, Observations) {
    let observations = Rc::new(Cell::default());
    let output = Hooks { observations: Some(observations.clone()), ..Hooks::default() }.run(config);
    (output, observations.take())
}

/// Runs `config`, and returns only the notes of its models.
pub fn run_for_notes(config: &RunConfig) -> Notes {
    let notes = Rc::new(Cell::default());
    Hooks { notes: Some(notes.clone()), ..Hooks::default() }.run(config);
    notes.take()
}

/// Runs `config` like [`run_compact`], and lists the messages at which a fault could fire, in order.
pub fn run_listing_messages(config: &RunConfig) -> (RunOutput, Vec<messages::MarkedMessage>) {
    let log = messages::Log::default();
    let output = Hooks { messages: Some(log.clone()), ..Hooks::default() }.run(config);
    (output, log.take())
}

/// Runs `config` like [`run_compact`], and calls `supervisor` at a fixed interval of simulation steps. If it
/// breaks, the run ends with [`RunEnd::Stopped`].
pub fn run_compact_supervised(
    config: &RunConfig,
    supervisor: impl FnMut() -> ControlFlow<()> + 'static,
) -> RunOutput {
    Hooks { supervisor: Some(Box::new(supervisor)), ..Hooks::default() }.run(config)
}

/// Runs `config` like [`run_compact_supervised`], but ends soon after the last job if every write has a definite outcome.
/// The history is a prefix of the full one. Only a fault on the ledger's server could still change the data.
pub fn run_until_last_write(
    config: &RunConfig,
    supervisor: impl FnMut() -> ControlFlow<()> + 'static,
) -> RunOutput {
    Hooks { supervisor: Some(Box::new(supervisor)), ends_after_writes: true, ..Hooks::default() }.run(config)
}

/// The number of simulation steps between calls to the supervisor.
const SUPERVISION_INTERVAL: u32 = 256;

/// Runs `config` against the service `S`. Use it as the `run` function of a lock family.
#[inline(never)] // One address per service and crate: the catalogue compares families by it.
pub fn run_with<S: Service>(config: &RunConfig, hooks: Hooks) -> RunOutput {
    run_erased(config, hooks, |world, recorder, config| Rc::new(S::start(world, recorder, config)))
}

type StartService = fn(&mut World, &Rc<Recorder>, &RunConfig) -> Rc<dyn DynService>;

fn run_erased(config: &RunConfig, hooks: Hooks, start: StartService) -> RunOutput {
    let Hooks { watcher, expands, mut supervisor, mut ends_after_writes, observations, notes, messages } =
        hooks;
    let mut world = World::on(config.engine, config.seed);
    if let Some(watcher) = watcher {
        let probe = world.probe();
        world.trace(move |step| watcher(&probe, step));
    }
    world.set_latency(Latency::Uniform(config.latency.clone()));
    let recorder = Recorder::new(world.probe());
    recorder.reserve_for(config.planned_jobs());
    recorder.notes.replace(notes.as_ref().map(|_| Notes::default()));
    let config = Rc::new(config.for_model());
    if config.discards_tokens() {
        recorder.discard_tokens();
    }
    recorder.lull.configure(&config);
    let service = start(&mut world, &recorder, &config);
    match config.data() {
        DataPlacement::Separate => ledger::start(&mut world, &recorder, &config),
        DataPlacement::Colocated | DataPlacement::WithLock => ledger::start_placeholder(&mut world),
    }
    downstream::start(&mut world);
    let backlog = Rc::new(Backlog::new(config.jobs_of(0)));
    let predecessors = Predecessors::default();
    let journal = |client| Rc::new(Journal::new(config.jobs_of(client), predecessors.clone()));
    let journals = Vec::from_iter((0..config.clients).map(journal));
    let mut workers = Vec::new();
    for (client, journal) in (0..).zip(&journals) {
        let node = add_client(&mut world, &recorder, &service, &config, (&backlog, journal), client);
        workers.push(history::Worker {
            name: format!("client-{}", client + 1),
            node: NodeId(node.0),
            check: config.check(),
            renew_every_ns: config.renew_every().map(|every| every.as_nanos() as u64),
            retry: config.retry_writes,
            restart: config.restart,
        });
    }
    messages::mark(&mut world, &recorder, &config, &workers, messages);
    set_clocks(&mut world, &config);
    let is_possible = add_faults(&mut world, &config);
    let (fault_recorder, fault_service) = (recorder.clone(), service.clone());
    let scheduled = Vec::from_iter((0..is_possible.len()).filter(|index| is_possible[*index]));
    world.observe_faults(move |notice| {
        if let Some(index) = fault_recorder.probe().acting_fault() {
            fault_recorder.note_effect(scheduled[index]);
        }
        fault_recorder.nemesis(notice);
        fault_service.on_fault(notice);
    });
    let declarations =
        || (0..locks(&config)).map(|lock| service.declaration(LockId(lock), &config)).collect();
    let mut header = Header {
        schema: compact::SCHEMA.to_owned(),
        nodes: world.node_names(),
        workers,
        locks: declarations(),
        resources: vec![Resource {
            name: "ledger".to_owned(),
            fence: config.fence,
            with_lock: config.lock.data == DataPlacement::WithLock && !accepts_any_owner(&config),
            balance: config.balance,
        }],
    };
    let inspection = observations.map(|place| (place, Inspector::install(&mut world, &recorder)));
    let mut is_written = false;
    let end = simulate(&mut world, &config, &recorder, || {
        if ends_after_writes && journals.iter().all(|journal| journal.is_finished()) {
            (is_written, ends_after_writes) = (are_writes_definite(&recorder.entries()), false);
        }
        !is_written && supervisor.as_mut().is_none_or(|supervise| supervise().is_continue())
    });
    let end = if is_written { RunEnd::Quiescent } else { end };
    if let Some((place, inspector)) = inspection {
        place.set(inspector.finish());
    }
    notes.into_iter().for_each(|place| place.set(recorder.notes.take().unwrap_or_default()));
    let mut entries = recorder.take();
    // A service may base its declaration on what happened in the run.
    (header.schema, header.locks) = (compact::schema_for(&entries).to_owned(), declarations());
    if expands {
        compact::expand(&header, &mut entries);
    }
    let mut faults_fired = world.faults_fired().into_iter();
    let fired = is_possible.into_iter().map(|can_fire| can_fire && faults_fired.next().unwrap_or(false));
    let placed = LockInfo { data: config.data(), ..*config.lock };
    let faults_fired = fired
        .zip(&config.faults)
        .map(|(has_fired, fault)| has_fired && !misses_ledger(fault, &placed))
        .collect();
    let (workload, engine_digest) = (config.workload, world.digest());
    RunOutput { workload, header, entries, end, faults_fired, engine_digest }
}

/// Returns `true` if every write and charge was acknowledged or refused. Any other may still reach the ledger.
fn are_writes_definite(entries: &[Entry]) -> bool {
    let open = |entry: &Entry| match &entry.event {
        Event::Invoke(op) if matches!(op.f, F::Write | F::Charge) => 1,
        Event::Ok(op) | Event::Fail(op) if matches!(op.f, F::Write | F::Charge) => -1,
        _ => 0,
    };
    entries.iter().map(open).sum::<i64>() == 0
}

/// Runs the world to its end, or until `may_continue` returns `false`.
fn simulate(
    world: &mut World,
    config: &RunConfig,
    recorder: &Recorder,
    mut may_continue: impl FnMut() -> bool,
) -> RunEnd {
    if let Some(Reseed { at, seed }) = config.reseed {
        world.run_while(at.min(config.limit), SUPERVISION_INTERVAL, &mut may_continue);
        if !may_continue() {
            return RunEnd::Stopped;
        }
        world.reseed(seed);
    }
    loop {
        let deadline = config.deadline(&recorder.entries());
        let end = world.run_while(deadline, SUPERVISION_INTERVAL, &mut may_continue);
        if end != RunEnd::TimeLimit || config.deadline(&recorder.entries()) == deadline {
            return end;
        }
    }
}

/// Schedules the faults whose targets exist. Returns whether each fault was scheduled.
fn add_faults(world: &mut World, config: &RunConfig) -> Vec<bool> {
    let names = world.node_names();
    let is_possible: Vec<bool> =
        config.faults.iter().map(|fault| targets_exist(fault, &names, config)).collect();
    let possible = config.faults.iter().zip(&is_possible).filter(|(_, is_possible)| **is_possible);
    world.add_faults(&possible.map(|(fault, _)| fault.clone()).collect::<Vec<_>>());
    is_possible
}

/// Returns `true` if this run has every target of `fault`. For example, lock `none` has no servers.
fn targets_exist(fault: &Fault, names: &[String], config: &RunConfig) -> bool {
    let groups =
        IN_EVERY_RUN.into_iter().chain([config.lock.family.fault_targets, config.workload.fault_targets()]);
    let roles: Vec<&str> = groups.flat_map(|group| group.every_role()).map(|role| role.name).collect();
    let exists = |target: &Target| match target {
        Target::Node(name) => names.contains(name),
        Target::Role(role) | Target::Some { role, .. } => {
            role == ALL_NODES.name || roles.contains(&role.as_str())
        }
    };
    exists(&fault.target) && fault.kind.other().is_none_or(exists)
}

/// Returns `true` if `fault` names the ledger's node, which is idle because `lock` keeps the data in its own servers. Such a
/// fault tests nothing, so it never counts as fired.
pub fn misses_ledger<N>(fault: &Fault<N>, lock: &LockInfo) -> bool {
    let is_ledger =
        |target: &Target| matches!(target, Target::Node(name) if name == ledger::FAULT_TARGETS.nodes[0].name);
    lock.data != DataPlacement::Separate
        && (is_ledger(&fault.target) || fault.kind.other().is_some_and(is_ledger))
}

/// Returns the number of locks. If the first client misnames its lock, that is the last one.
pub(crate) fn locks(config: &RunConfig) -> u32 {
    config.workload.locks(config.jobs) + u32::from(has_misnamed_lock(config))
}

/// Returns `true` if a check of the lock's owner value accepts any client. A session identifies its client without one.
fn accepts_any_owner(config: &RunConfig) -> bool {
    !config.profile().lifetime.is_database_session() && config.request_policy().owner == OwnerScope::Shared
}

pub(crate) fn has_misnamed_lock(config: &RunConfig) -> bool {
    config.lock.misuse == Some(ClientMisuse::AnotherName)
        || config.chosen_mistake() == Some(Mistake::DifferentNames)
}

fn add_client(
    world: &mut World,
    recorder: &Rc<Recorder>,
    service: &Rc<dyn DynService>,
    config: &Rc<RunConfig>,
    (backlog, journal): (&Rc<Backlog>, &Rc<Journal>),
    client: u32,
) -> fencepost_sim::NodeId {
    let (recorder, service, config) = (recorder.clone(), service.clone(), config.clone());
    let (journal, backlog) = (journal.clone(), backlog.clone());
    world.add_node(&format!("client-{}", client + 1), move |node| {
        CLIENTS.join(&node);
        let worker = WorkerId(client);
        let recorder = WorkerRecorder::new(&recorder, &node, worker);
        let id = if client == 0 && has_misnamed_lock(&config) { LockId(locks(&config) - 1) } else { LOCK };
        let mut lock = service.client(&node, id, &config);
        if config.chosen_mistake() == Some(Mistake::ReleaseOnOtherConnection) {
            lock = lock.releasing_through(service.client(&node, id, &config));
        }
        let session = Session::new(&node, &recorder, id, lock, &config);
        let is_moved = config.is_data_moved();
        let shared_data = is_moved.then(|| service.connect_to_data(&node, &config)).flatten();
        Worker::new(node, recorder, session, config.clone(), (journal.clone(), backlog.clone()), shared_data)
            .run()
    })
}

/// Gives each node a random drift, shared by its two clocks, and a random initial wall clock offset.
fn set_clocks(world: &mut World, config: &RunConfig) {
    let mut stream = RngStream::new(config.seed, RngDomain::Clocks, 0);
    let mut offsets = RngStream::new(config.seed, RngDomain::Clocks, 1);
    for node in 0..world.node_names().len() as u32 {
        let gain_ppm = stream.between_signed(*config.drift_ppm.start(), *config.drift_ppm.end());
        let offset_ns =
            offsets.between_signed(*config.clock_offset_ns.start(), *config.clock_offset_ns.end());
        world.set_clock(fencepost_sim::NodeId(node), offset_ns, gain_ppm, gain_ppm);
    }
}
