//! The places at which faults can fire, taken from the targets that a lock declares and from a fault-free run.

use fencepost_models::base::aims::{CLIENTS, EVERYBODY, is_message_event};
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};

use super::effect;
use super::model::{FaultModel, resource};
use super::space::Space;
use super::trial::{Knob, MS, Trial};
use crate::definition::fault::fit::fits;
use crate::definition::fault::kinds::{FaultKindInfo, Needs};
use crate::definition::fault::scene::Scene;
use crate::execution::panic;
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::Span;

/// The time of a fault that is present from the start. By then, every node has taken its roles.
pub(super) const START_NS: i64 = 10 * MS;

#[derive(Clone, Debug)]
pub(super) struct Topology {
    pub victims: Vec<Victim>,
    /// The kinds of the fault model that have a target.
    pub kinds: Vec<Applicable>,
}

/// A target and the triggers that can fire on it.
#[derive(Clone, Debug)]
pub(super) struct Victim {
    pub target: Target,
    pub is_client: bool,
    /// Whether the systematic pass includes the target. It omits nodes and subsets that a role represents.
    pub is_systematic: bool,
    /// The first occurrence of each trigger that a fault-free run reaches.
    pub triggers: Vec<Trigger>,
    /// The triggers that only another fault could lead to.
    pub unreached: Vec<Trigger>,
}

/// A kind of fault with its possible victims, each as an index and the forms that fit it.
#[derive(Clone, Debug)]
pub(super) struct Applicable {
    pub kind: &'static FaultKindInfo,
    pub victims: Vec<(usize, Vec<FaultKind>)>,
}

fn subset(role: &str, share: Share) -> Target {
    Target::Some { role: role.to_owned(), share }
}

impl Victim {
    fn new(target: Target, is_client: bool, is_systematic: bool) -> Victim {
        Victim { target, is_client, is_systematic, triggers: Vec::new(), unreached: Vec::new() }
    }
}

impl Topology {
    pub fn probe(space: &Space, model: &FaultModel) -> Topology {
        let scene = Scene::of_row(space.row);
        let mut victims = [clients(space), servers(space, &scene)].concat();
        if model.targets_resource && space.has_ledger_node() {
            victims.push(Victim::new(resource(), false, true));
        }
        victims.push(Victim::new(subset(EVERYBODY.name, Share::All), false, true));
        find_triggers(&mut victims, space, &scene);
        victims.retain(|victim| !victim.triggers.is_empty());
        let peers = peers(space, &victims);
        let applicable = |kind: &&'static FaultKindInfo| {
            let forms = effect::forms(kind, &peers);
            let fitting = victims.iter().map(|victim| fitting(kind, &forms, victim, &scene)).enumerate();
            Applicable { kind, victims: fitting.filter(|(_, forms)| !forms.is_empty()).collect() }
        };
        let kinds =
            model.kinds.iter().map(applicable).filter(|applicable| !applicable.victims.is_empty()).collect();
        Topology { victims, kinds }
    }

    /// Returns `true` unless the far end of a link is a single node that a role represents.
    pub fn is_systematic(&self, form: &FaultKind) -> bool {
        let node = form.other().filter(|to| matches!(to, Target::Node(_)));
        self.victims.iter().all(|victim| victim.is_systematic || Some(&victim.target) != node)
    }

    /// Describes the kinds of the model that have no target.
    pub fn excluded(&self, model: &FaultModel) -> Vec<String> {
        let names = model.kinds.iter().map(|kind| kind.name);
        let absent: Vec<&str> =
            names.filter(|name| self.kinds.iter().all(|applicable| applicable.kind.name != *name)).collect();
        Vec::from_iter(
            (!absent.is_empty()).then(|| format!("{}: this lock has no target", absent.join(", "))),
        )
    }
}

fn clients(space: &Space) -> Vec<Victim> {
    let roles = CLIENTS.roles.iter().map(|role| Victim::new(Target::Role(role.name.to_owned()), true, true));
    let fewest =
        (0..super::space::SEEDS).map(|seed| space.baseline(seed)[Knob::Clients].low).fold(2, i64::min);
    let named = (1..=fewest).map(|number| Target::Node(format!("client-{number}")));
    let all = CLIENTS.all.map(|role| subset(role.name, Share::All));
    roles.chain(named.chain(all).map(|target| Victim::new(target, true, false))).collect()
}

/// Returns the roles, subsets and nodes of the lock service.
fn servers(space: &Space, scene: &Scene) -> Vec<Victim> {
    let targets = space.row.lock.family.aims;
    let names = observe(space, Vec::new()).map(|output| output.header.nodes).unwrap_or_default();
    let own = names
        .into_iter()
        .filter_map(|name| Some((scene.node(&name).filter(|(owner, _)| *owner == targets)?.1, name)));
    let nodes: Vec<_> = own.collect();
    let is_cluster = nodes.iter().filter(|(series, _)| Some(series) == targets.nodes.first()).count() > 1;
    let mut victims = Vec::new();
    let mut add = |target, is_systematic| victims.push(Victim::new(target, false, is_systematic));
    for role in targets.roles.iter().filter(|_| is_cluster) {
        add(Target::Role(role.name.to_owned()), true);
        add(subset(role.name, Share::All), false);
    }
    let group = targets.all.filter(|_| is_cluster);
    if let Some(role) = group {
        for share in [Share::One, Share::Minority, Share::Majority, Share::All] {
            add(subset(role.name, share), share != Share::Minority);
        }
    }
    for (index, (series, name)) in nodes.iter().enumerate() {
        let has_role = group.is_some() && Some(series) == targets.nodes.first()
            || is_cluster && targets.roles.iter().any(|role| role.name == series.name);
        add(Target::Node(name.clone()), !has_role && nodes[..index].iter().all(|(other, _)| other != series));
    }
    victims
}

/// Returns the possible far ends of a link.
fn peers(space: &Space, victims: &[Victim]) -> Vec<Target> {
    let is_peer = |victim: &&Victim| match &victim.target {
        Target::Node(_) => true,
        Target::Role(_) => victim.is_client,
        Target::Some { role, share } => *share == Share::All && role != EVERYBODY.name && !victim.is_client,
    };
    let called = space.row.workload.aims().nodes.iter().map(|node| Target::Node(node.name.to_owned()));
    let ledger = space.has_ledger_node().then(resource);
    distinct(victims.iter().filter(is_peer).map(|victim| victim.target.clone()).chain(ledger).chain(called))
}

/// Returns the forms that a scenario file would accept for a victim.
fn fitting(kind: &FaultKindInfo, forms: &[FaultKind], victim: &Victim, scene: &Scene) -> Vec<FaultKind> {
    let is_whole = matches!(victim.target, Target::Some { share: Share::All, .. });
    // All nodes include the resource, which a partition leaves healthy.
    let is_everything = victim.target == subset(EVERYBODY.name, Share::All);
    let is_possible = if kind.needs == Needs::AGroup { is_whole } else { !is_everything };
    let fault = |what: &FaultKind| Fault { what: what.clone(), ..marker(victim, Trigger::Time { ns: 0 }) };
    forms.iter().filter(|form| is_possible && fits(&fault(form), scene).is_ok()).cloned().collect()
}

/// Returns a fault without effect, which only reveals whether its trigger occurs.
fn marker(victim: &Victim, when: Trigger) -> Fault {
    Fault { what: FaultKind::ClockStep { by_ns: 0 }, target: victim.target.clone(), when, lasts_ns: None }
}

fn find_triggers(victims: &mut [Victim], space: &Space, scene: &Scene) {
    let point = |name: &str| Trigger::Point { name: name.to_owned(), passing: 1 };
    let event = |name: &str| Trigger::Event { name: name.to_owned(), occurrence: 1, after_ns: 0 };
    let mut triggers: Vec<Trigger> = scene.points().iter().map(|it| point(it.name)).collect();
    // The number of a message means little outside the run that it was taken from, so those have their own pass.
    triggers.extend(
        scene.events().iter().filter(|(name, _)| !is_message_event(name)).map(|(name, _)| event(name)),
    );
    triggers.push(Trigger::Time { ns: START_NS });
    let mut markers = Vec::new();
    for (index, victim) in victims.iter().enumerate() {
        let all = triggers.iter().map(|when| marker(victim, when.clone()));
        markers.extend(all.filter(|fault| fits(fault, scene).is_ok()).map(|fault| (index, fault)));
    }
    let output = observe(space, markers.iter().map(|(_, fault)| fault.clone()).collect());
    for (number, (index, fault)) in markers.into_iter().enumerate() {
        let victim = &mut victims[index];
        let is_reached = output.as_ref().is_none_or(|output| output.struck[number]);
        if is_reached { &mut victim.triggers } else { &mut victim.unreached }.push(fault.when);
    }
}

/// Runs jobs that are long enough to need a renewal. Returns `None` after a panic, which the search will report.
fn observe(space: &Space, faults: Vec<Fault>) -> Option<RunOutput> {
    let mut trial = Trial { faults, ..space.baseline(0) };
    let work = Span::exactly(trial[Knob::Lease].low * 3 / 4);
    space.set(&mut trial, Knob::Work, work);
    space.set(&mut trial, Knob::Jobs, Span::exactly(1));
    space.pace_retries(&mut trial);
    panic::caught(|| run(&space.config(&trial))).ok()
}
