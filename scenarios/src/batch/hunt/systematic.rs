//! The systematic pass: every single fault on every role at every trigger, on both sides of every threshold.

use fencepost_sim::fault::{Fault, Target, Trigger};
use fencepost_sim::{RngDomain, RngStream};

use super::effect;
use super::space::Space;
use super::topology::{Applicable, Topology, Victim};
use super::trial::{Knob, MS, Trial};
use crate::syntax::quantity::Span;

/// One fault, as indices into a [`Topology`].
#[derive(Clone, Copy, Debug)]
struct Placement {
    kind: usize,
    /// An index into the kind's victims.
    victim: usize,
    form: usize,
    trigger: usize,
    size_ns: i64,
    /// Whether a job lasts as long as the fault, instead of having its usual duration.
    has_long_work: bool,
}

/// All placements, ordered so that any prefix samples every kind.
#[derive(Clone, Debug)]
pub(super) struct Placements(Vec<Placement>);

impl Placements {
    pub fn new(space: &Space, topology: &Topology) -> Placements {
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
                ranked.extend(all.into_iter().enumerate().map(|(rank, it)| (rank * 64 / weight, it)));
            }
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        Placements(ranked.into_iter().map(|(_, placement)| placement).collect())
    }

    pub fn len(&self) -> u64 {
        self.0.len() as u64
    }

    pub fn trial(&self, index: u64, space: &Space, topology: &Topology) -> Trial {
        let placement = self.0[index as usize];
        let (victim, forms) = &topology.kinds[placement.kind].victims[placement.victim];
        let victim = &topology.victims[*victim];
        let (what, when) = (forms[placement.form].clone(), victim.triggers[placement.trigger].clone());
        let form = Fault { what, target: victim.target.clone(), when, lasts_ns: None };
        let mut trial =
            Trial { faults: vec![effect::sized(&form, placement.size_ns)], ..space.baseline(index) };
        if placement.has_long_work {
            let work = placement.size_ns.max(trial[Knob::Lease].low * 3 / 4);
            space.set(&mut trial, Knob::Work, Span::exactly(work));
            space.set(&mut trial, Knob::Jobs, Span::exactly(1));
        }
        space.pace_retries(&mut trial);
        trial
    }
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
