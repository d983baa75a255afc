//! The systematic pass: every single fault on every role at every trigger, on both sides of every threshold.

use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Share, Target, Trigger};
use fencepost_sim::{RngDomain, RngStream};

use super::model::FaultModel;
use super::space::Space;
use super::topology::{Applicable, START_NS, Topology, Victim};
use super::trial::{Knob, MS, Trial};
use super::{Hunt, effect};
use crate::syntax::quantity::Span;

const PAUSE: FaultKind = FaultKind::Pause { cause: PauseCause::Gc };

/// One fault, as indices into a [`Topology`].
#[derive(Clone, Copy, Debug)]
struct Placement {
    kind: usize,
    /// An index into the kind's victims.
    victim: usize,
    form: usize,
    trigger: usize,
    size_ns: i64,
    /// Whether a job outlasts the fault, instead of having its usual duration.
    has_long_work: bool,
    /// Whether the victim is also paused for `size_ns`.
    is_paused: bool,
}

/// All placements, ordered so that any prefix samples every kind.
#[derive(Clone, Debug)]
pub(super) struct Placements(Vec<Placement>);

impl Placements {
    pub fn new(space: &Space, topology: &Topology, model: &FaultModel) -> Placements {
        let sizes = sizes(space);
        let mut random = RngStream::new(0, RngDomain::Faults, 0);
        let mut ranked = Vec::new();
        for (kind, applicable) in topology.kinds.iter().enumerate() {
            // Clients and servers take turns, however many servers there are.
            for is_client in [true, false] {
                let mut all = of_kind(kind, applicable, is_client, topology, &sizes);
                random.shuffle(&mut all);
                // The extremes come first: they outlast every threshold, or end before anything notices.
                let is_moderate = |ns: i64| ns > sizes[0] && ns < sizes[sizes.len() - 1];
                all.sort_by_key(|it| is_moderate(it.size_ns) || it.has_long_work && it.size_ns == sizes[0]);
                let weight = effect::weight(applicable.kind);
                let can_pause = is_client && model.can_add(&PAUSE);
                let paused = if can_pause { with_pause(&all, applicable, &sizes) } else { Vec::new() };
                for queue in [all, paused] {
                    ranked.extend(queue.into_iter().enumerate().map(|(rank, it)| (rank * 64 / weight, it)));
                }
            }
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        Placements(ranked.into_iter().map(|(_, placement)| placement).collect())
    }

    pub fn len(&self) -> u64 {
        self.0.len() as u64
    }

    pub fn trial(&self, index: u64, hunt: &Hunt) -> Trial {
        let Hunt { space, topology, model, .. } = hunt;
        let placement = self.0[index as usize];
        let (victim, forms) = &topology.kinds[placement.kind].victims[placement.victim];
        let victim = &topology.victims[*victim];
        let (what, when) = (forms[placement.form].clone(), victim.triggers[placement.trigger].clone());
        let form = Fault { what, target: victim.target.clone(), when, lasts_ns: None };
        let mut trial =
            Trial { faults: vec![effect::sized(&form, placement.size_ns)], ..space.baseline(index) };
        if placement.is_paused {
            trial.faults.push(effect::sized(&Fault { what: PAUSE, ..form.clone() }, placement.size_ns));
        }
        if form.what == FaultKind::LyingFsync && model.can_add(&FaultKind::PowerOff) {
            trial.faults = with_power_loss(&trial.faults[0], space.horizon_ns(&trial));
        }
        if placement.has_long_work {
            // A service that was down expires the lease only after it has recovered.
            let (lease, size) = (trial[Knob::Lease].low, placement.size_ns);
            let recovery = if victim.is_client || size < lease { 0 } else { space.horizon_ns(&trial) };
            let work = size.max(lease * 3 / 4) + recovery;
            space.set(&mut trial, Knob::Work, Span::exactly(work));
            space.set(&mut trial, Knob::Jobs, Span::exactly(1));
        }
        space.pace_retries(&mut trial);
        trial
    }
}

/// A lying disk shows only when the power fails. Makes the disks lie from the start, and places a power loss instead.
fn with_power_loss(lie: &Fault, lasts_ns: i64) -> Vec<Fault> {
    let mut early = Fault { when: Trigger::Time { ns: START_NS }, lasts_ns: Some(lasts_ns), ..lie.clone() };
    if let Target::Some { share, .. } = &mut early.target {
        *share = Share::All;
    }
    vec![early, Fault { what: FaultKind::PowerOff, ..lie.clone() }]
}

/// A clock that steps back misleads a client only if it hides elapsed time. Pairs each longest step with such a pause.
fn with_pause(all: &[Placement], of: &Applicable, sizes: &[i64]) -> Vec<Placement> {
    let steps_back =
        |it: &&Placement| matches!(of.victims[it.victim].1[it.form], FaultKind::ClockStep { by_ns: ..0 });
    let longest = all.iter().filter(|it| Some(&it.size_ns) == sizes.last() && !it.has_long_work);
    longest.filter(steps_back).map(|it| Placement { is_paused: true, ..*it }).collect()
}

/// Returns a size just below and just above each threshold, and one beyond all of them.
fn sizes(space: &Space) -> Vec<i64> {
    let baseline = space.baseline(0);
    let around = space.thresholds_ns(&baseline).into_iter().flat_map(|ns| [ns * 4 / 5, ns * 6 / 5]);
    let mut sizes: Vec<i64> = around.chain([space.horizon_ns(&baseline)]).map(|ns| ns.max(MS)).collect();
    sizes.sort_unstable();
    sizes.dedup();
    sizes
}

fn of_kind(
    kind: usize,
    of: &Applicable,
    is_client: bool,
    topology: &Topology,
    sizes: &[i64],
) -> Vec<Placement> {
    let mut all = Vec::new();
    for (victim, (index, forms)) in of.victims.iter().enumerate() {
        let it = &topology.victims[*index];
        if !it.is_systematic || it.is_client != is_client {
            continue;
        }
        for form in (0..forms.len()).filter(|form| topology.is_systematic(&forms[*form])) {
            for trigger in (0..it.triggers.len()).filter(|trigger| is_placed(it, &it.triggers[*trigger])) {
                let placement = |size_ns, has_long_work| Placement {
                    kind,
                    victim,
                    form,
                    trigger,
                    size_ns,
                    has_long_work,
                    is_paused: false,
                };
                all.extend(sizes.iter().flat_map(|ns| [placement(*ns, false), placement(*ns, true)]));
            }
        }
    }
    all
}

/// Returns `true` for a grant and for the points of a single node. The swarm covers the other triggers.
fn is_placed(victim: &Victim, trigger: &Trigger) -> bool {
    match trigger {
        Trigger::Point { .. } => !matches!(victim.target, Target::Some { .. }),
        Trigger::Event { name, .. } => name == "grant",
        Trigger::Time { .. } => false,
    }
}
