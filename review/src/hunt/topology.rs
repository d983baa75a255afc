//! Finds where a hunt can inject faults: the targets, the triggers that can fire on each, and the kinds that fit it.
//!
//! The targets come from the nodes and roles that the lock declares. To learn which triggers occur, one run carries a
//! harmless *marker* fault for each pair of target and trigger, and shows which of them fired.
//!
//! The swarm draws from all targets. The systematic pass omits those that another target represents: a fault on the
//! role `holder`, for example, stands for one on `client-1` or `client-2`.

use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{MS, Span};
use fencepost_models::base::fault_targets::{ALL_NODES, CLIENTS, NodeInfo, is_message_event};
use fencepost_models::harness::run::{RunOutput, run_compact};
use fencepost_scenarios::definition::fault::fit::fits;
use fencepost_scenarios::definition::fault::kinds::{FaultKindInfo, Needs};
use fencepost_scenarios::definition::fault::scene::Scene;
use fencepost_scenarios::design::load::SEARCH_CLIENTS;
use fencepost_scenarios::execution::panic;
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};

use super::effect;
use super::model::{FaultModel, resource};
use super::space::Space;
use super::trial::{HuntTrial, Knob};

/// The time of a fault that is present from the start. By then, every node has taken its roles.
pub(super) const START_NS: i64 = 10 * MS;

/// The faults that are possible in one hunt.
#[derive(Clone, Debug)]
pub(super) struct Topology {
    /// The targets on which some trigger fires.
    pub victims: Vec<Victim>,
    /// The kinds of the fault model that have a target.
    pub kinds: Vec<Applicable>,
}

/// A target and the triggers that can fire on it.
#[derive(Clone, Debug)]
pub(super) struct Victim {
    pub target: Target,
    /// Whether the target has only clients. Any other counts as a server, even the ledger or the group of all nodes.
    pub is_client: bool,
    /// Whether the systematic pass includes the target. It omits nodes and subsets that a role represents.
    pub is_systematic: bool,
    /// The first occurrence of each trigger that a fault-free run reaches.
    pub triggers: Vec<Trigger>,
    /// The triggers that only another fault could lead to.
    pub unreached: Vec<Trigger>,
}

/// A kind of fault with its possible victims.
#[derive(Clone, Debug)]
pub(super) struct Applicable {
    pub kind: &'static FaultKindInfo,
    /// Each is an index into [`Topology::victims`], with the [forms](effect::forms) that fit that victim.
    pub victims: Vec<(usize, Vec<FaultKind>)>,
}

fn subset(role: &str, share: Share) -> Target {
    Target::Some { role: role.to_owned(), share }
}

impl Victim {
    fn server(target: Target) -> Victim {
        Victim { target, is_client: false, is_systematic: true, triggers: Vec::new(), unreached: Vec::new() }
    }

    fn client(target: Target) -> Victim {
        Victim { is_client: true, ..Victim::server(target) }
    }

    /// Leaves the victim out of the systematic pass.
    fn only_in_swarm(self) -> Victim {
        Victim { is_systematic: false, ..self }
    }
}

impl Topology {
    /// Finds the victims and the kinds that fit them, which takes two runs.
    pub fn probe(space: &Space, model: &FaultModel) -> Topology {
        let scene = Scene::of_row(space.row);
        let mut victims = [clients(space), servers(space, &scene)].concat();
        if model.targets_resource && space.has_ledger_node() {
            victims.push(Victim::server(resource()));
        }
        victims.push(Victim::server(subset(ALL_NODES.name, Share::All)));
        find_triggers(&mut victims, space, &scene);
        victims.retain(|victim| !victim.triggers.is_empty());
        let peers = peers(space, &victims);
        let mut kinds = Vec::new();
        for &kind in &model.kinds {
            let forms = effect::forms(kind, &peers);
            let of_victims = victims.iter().map(|victim| fitting_forms(kind, &forms, victim, &scene));
            let victims = Vec::from_iter(of_victims.enumerate().filter(|(_, forms)| !forms.is_empty()));
            if !victims.is_empty() {
                kinds.push(Applicable { kind, victims });
            }
        }
        Topology { victims, kinds }
    }

    /// Returns `true` unless the far end of a link is a single node that a role represents.
    pub fn is_systematic(&self, form: &FaultKind) -> bool {
        let Some(far_node @ Target::Node(_)) = form.other() else { return true };
        self.victims.iter().filter(|victim| victim.target == *far_node).all(|victim| victim.is_systematic)
    }

    /// Describes the kinds of the model that have no target.
    pub fn excluded(&self, model: &FaultModel) -> Vec<String> {
        let has_target = |name: &str| self.kinds.iter().any(|applicable| applicable.kind.name == name);
        let absent: Vec<&str> =
            model.kinds.iter().map(|kind| kind.name).filter(|name| !has_target(name)).collect();
        if absent.is_empty() {
            return Vec::new();
        }
        vec![format!("{}: this lock has no target", absent.join(", "))]
    }
}

/// Returns the roles of the clients, and for the swarm also the first two clients by name and all clients together.
fn clients(space: &Space) -> Vec<Victim> {
    let mut victims = Vec::new();
    for role in CLIENTS.roles {
        victims.push(Victim::client(Target::Role(role.name.to_owned())));
    }
    // A client that a fault names must exist in every seed.
    let counts = (0..super::space::SEEDS).map(|seed| space.baseline(seed)[Knob::Clients].low);
    for number in 1..=counts.fold(2, i64::min) {
        victims.push(Victim::client(Target::Node(format!("client-{number}"))).only_in_swarm());
    }
    if let Some(role) = CLIENTS.all {
        victims.push(Victim::client(subset(role.name, Share::All)).only_in_swarm());
    }
    victims
}

/// A node of the lock service.
struct ServiceNode {
    name: String,
    /// The declaration of the node, which numbered nodes such as `redis-1` and `redis-2` share.
    series: NodeInfo,
}

/// Returns the nodes that the lock service has in a run. The settings can decide how many there are.
fn service_nodes(space: &Space, scene: &Scene) -> Vec<ServiceNode> {
    let Some(output) = probe_run(space, Vec::new()) else { return Vec::new() };
    let mut nodes = Vec::new();
    for name in output.header.nodes {
        if let Some((group, series)) = scene.node(&name)
            && group == space.row.lock.family.fault_targets
        {
            nodes.push(ServiceNode { name, series });
        }
    }
    nodes
}

/// Returns the roles, subsets and nodes of the lock service. Only a cluster has roles and subsets.
fn servers(space: &Space, scene: &Scene) -> Vec<Victim> {
    let service = space.row.lock.family.fault_targets;
    let nodes = service_nodes(space, scene);
    // A service declares its lock servers first, and then its helpers, such as Sentinels.
    let is_lock_server = |node: &ServiceNode| service.nodes.first() == Some(&node.series);
    let is_cluster = nodes.iter().filter(|node| is_lock_server(node)).count() > 1;
    let mut victims = Vec::new();
    if is_cluster {
        for role in service.roles {
            victims.push(Victim::server(Target::Role(role.name.to_owned())));
            victims.push(Victim::server(subset(role.name, Share::All)).only_in_swarm());
        }
        if let Some(role) = service.all {
            victims.extend([
                Victim::server(subset(role.name, Share::One)),
                Victim::server(subset(role.name, Share::Minority)).only_in_swarm(),
                Victim::server(subset(role.name, Share::Majority)),
                Victim::server(subset(role.name, Share::All)),
            ]);
        }
    }
    // The systematic pass names a node only if no role covers it, and then only the first of its series.
    for (index, node) in nodes.iter().enumerate() {
        let has_common_role = service.all.is_some() && is_lock_server(node);
        let has_own_role = service.roles.iter().any(|role| role.name == node.series.name);
        let is_covered = is_cluster && (has_common_role || has_own_role);
        let is_first = nodes[..index].iter().all(|earlier| earlier.series != node.series);
        let victim = Victim::server(Target::Node(node.name.clone()));
        victims.push(if is_first && !is_covered { victim } else { victim.only_in_swarm() });
    }
    victims
}

/// Returns the possible far ends of a link: any single node, a client by its role, or all servers with a role.
fn peers(space: &Space, victims: &[Victim]) -> Vec<Target> {
    let is_peer = |victim: &&Victim| match &victim.target {
        Target::Node(_) => true,
        Target::Role(_) => victim.is_client,
        Target::Some { role, share } => *share == Share::All && role != ALL_NODES.name && !victim.is_client,
    };
    let of_victims = victims.iter().filter(is_peer).map(|victim| victim.target.clone());
    // A link to the storage can fail even if the storage itself must not.
    let ledger = space.has_ledger_node().then(resource);
    let of_workload =
        space.row.workload.fault_targets().nodes.iter().map(|node| Target::Node(node.name.to_owned()));
    distinct(of_victims.chain(ledger).chain(of_workload))
}

/// Returns the forms that a scenario file would accept for a victim.
fn fitting_forms(
    kind: &FaultKindInfo,
    forms: &[FaultKind],
    victim: &Victim,
    scene: &Scene,
) -> Vec<FaultKind> {
    let is_possible = if kind.needs == Needs::AGroup {
        matches!(victim.target, Target::Some { share: Share::All, .. })
    } else {
        // The group of all nodes includes the resource, which only a partition leaves healthy.
        victim.target != subset(ALL_NODES.name, Share::All)
    };
    if !is_possible {
        return Vec::new();
    }
    let fault = |what: &FaultKind| Fault { kind: what.clone(), ..marker(victim, Trigger::Time { ns: 0 }) };
    forms.iter().filter(|form| fits(&fault(form), scene).is_ok()).cloned().collect()
}

/// Returns a fault without effect, which only reveals whether its trigger occurs.
fn marker(victim: &Victim, trigger: Trigger) -> Fault {
    Fault {
        kind: FaultKind::ClockStep { by_ns: 0 },
        target: victim.target.clone(),
        trigger,
        duration_ns: None,
    }
}

/// Returns the first occurrence of each point and event, and the start of the run.
fn all_triggers(scene: &Scene) -> Vec<Trigger> {
    let mut triggers = Vec::new();
    for point in scene.points() {
        triggers.push(Trigger::Point { name: point.name.to_owned(), passing: 1 });
    }
    for (name, _) in scene.events() {
        // The number of a message means little outside the run that it was taken from, so those have their own pass.
        if !is_message_event(name) {
            triggers.push(Trigger::Event { name: name.to_owned(), occurrence: 1, after_ns: 0 });
        }
    }
    triggers.push(Trigger::Time { ns: START_NS });
    triggers
}

/// Fills in each victim's `triggers` and `unreached`, from one run with a marker for every trigger that fits it.
fn find_triggers(victims: &mut [Victim], space: &Space, scene: &Scene) {
    let triggers = all_triggers(scene);
    let mut markers = Vec::new();
    for (victim_index, victim) in victims.iter().enumerate() {
        let all = triggers.iter().map(|when| marker(victim, when.clone()));
        markers.extend(all.filter(|fault| fits(fault, scene).is_ok()).map(|fault| (victim_index, fault)));
    }
    let output = probe_run(space, markers.iter().map(|(_, fault)| fault.clone()).collect());
    for (marker_index, (victim_index, fault)) in markers.into_iter().enumerate() {
        let victim = &mut victims[victim_index];
        // After a panic every trigger counts as reached, so that the search still has faults to try.
        if output.as_ref().is_none_or(|output| output.faults_fired[marker_index]) {
            victim.triggers.push(fault.trigger);
        } else {
            victim.unreached.push(fault.trigger);
        }
    }
}

/// Runs jobs that are long enough to need a renewal. Returns `None` after a panic, which the search will report.
fn probe_run(space: &Space, faults: Vec<Fault>) -> Option<RunOutput> {
    let mut trial = HuntTrial { faults, ..space.baseline(0) };
    let work = Span::exactly(trial[Knob::Lease].low * 3 / 4);
    space.set(&mut trial, Knob::Work, work);
    // The user's load would only repeat the same triggers.
    trial[Knob::Jobs] = Span::exactly(1);
    trial[Knob::Clients] = Span::exactly(trial[Knob::Clients].low.min(SEARCH_CLIENTS));
    space.pace_retries(&mut trial);
    panic::caught(|| run_compact(&space.config(&trial))).ok()
}
