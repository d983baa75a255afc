//! Lists the trials of the systematic pass: single faults on every role and on both sides of every threshold, and the
//! faults at [messages](super::messages).
//!
//! A short hunt runs only a prefix of the list. So each kind of fault has a queue of its own, the most promising trials
//! first, and the queues are interleaved by their weights.

use fencepost_input::quantity::{MS, Span};
use fencepost_models::base::fault_targets::ALL_NODES;
use fencepost_models::catalogue::targets::{WAITER, WORK};
use fencepost_scenarios::definition::fault::{PAUSE, kinds, scene};
use fencepost_scenarios::execution::liveness::allowance::extent_ns;
use fencepost_sim::fault::{Fault, FaultKind, Share, Target, Trigger};
use fencepost_sim::{RngDomain, RngStream};

use super::effect;
use super::messages::AtMessages;
use super::model::FaultModel;
use super::space::Space;
use super::topology::{Applicable, START_NS, Topology, Victim};
use super::trial::{HuntTrial, Knob};

/// The shares of the faults at messages in any prefix of the pass, on the scale of [`effect::weight`].
const SINGLES_WEIGHT: usize = 48;
const PAIRS_WEIGHT: usize = 24;

/// A multiple of every weight, so that the trials of a queue are a whole number of ranks apart.
const RANK_SCALE: usize = 192;

/// The number of seeds in which a long partition of all nodes is placed.
const GROUPINGS: usize = 8;

/// One fault, before it is sized.
#[derive(Clone, Debug)]
struct Placement<'a> {
    form: Fault,
    victim: &'a Victim,
    size_ns: i64,
    /// Whether a job outlasts the fault, instead of having its usual duration.
    has_long_work: bool,
    /// Whether the victim is also paused for `size_ns`.
    is_paused: bool,
}

/// Returns the trials of the pass, ordered so that any prefix samples every kind.
pub(super) fn trials(space: &Space, topology: &Topology, model: &FaultModel) -> Vec<HuntTrial> {
    let mut random = RngStream::new(0, RngDomain::Faults, 0);
    let mut queues = Vec::new();
    for applicable in &topology.kinds {
        // Clients and servers take turns, however many servers there are.
        for is_client in [true, false] {
            let sizes = sizes(space, is_client);
            let mut all = of_kind(applicable, is_client, topology, &sizes);
            random.shuffle(&mut all);
            // The extremes come first: they outlast every threshold, or end before anything notices.
            let is_moderate = |ns: i64| ns > sizes[0] && ns < sizes[sizes.len() - 1];
            all.sort_by_key(|placement| {
                is_moderate(placement.size_ns) || placement.has_long_work && placement.size_ns == sizes[0]
            });
            let can_pause = is_client && model.can_add(&PAUSE);
            let paused = if can_pause { with_pause(&all, &sizes) } else { Vec::new() };
            all.extend(regrouped(&all, &sizes));
            for queue in [all, paused] {
                let trials = queue
                    .iter()
                    .map(|placement| placement.trial(random.below(super::space::SEEDS), space, model));
                queues.push((effect::weight(applicable.kind), Vec::from_iter(trials)));
            }
        }
    }
    let AtMessages { singles, pairs } = AtMessages::new(space, model);
    for (weight, mut queue) in [(SINGLES_WEIGHT, singles), (PAIRS_WEIGHT, pairs)] {
        random.shuffle(&mut queue);
        // The longest come first, so that even the short hunt of a review tries them.
        queue.sort_by_key(|trial| {
            let lasts_ns = trial.faults.last().map_or(0, extent_ns);
            (lasts_ns <= space.horizon_ns(trial), lasts_ns < trial[Knob::Lease].low)
        });
        queues.push((weight, queue));
    }
    interleave(queues)
}

/// Merges queues, each given after its weight, so that any prefix draws from them in proportion to those weights.
fn interleave(queues: Vec<(usize, Vec<HuntTrial>)>) -> Vec<HuntTrial> {
    let mut ranked = Vec::new();
    for (weight, queue) in queues {
        for (position, trial) in queue.into_iter().enumerate() {
            ranked.push((position * RANK_SCALE / weight, trial));
        }
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, trial)| trial).collect()
}

impl Placement<'_> {
    fn trial(&self, seed: u64, space: &Space, model: &FaultModel) -> HuntTrial {
        let Placement { form, size_ns, .. } = self;
        let mut trial = HuntTrial { faults: vec![effect::sized(form, *size_ns)], ..space.baseline(seed) };
        if self.is_paused {
            trial.faults.push(effect::sized(&Fault { kind: PAUSE, ..form.clone() }, *size_ns));
        }
        if form.kind == FaultKind::LyingFsync && model.can_add(&FaultKind::PowerOff) {
            trial.faults = with_power_loss(&trial.faults[0], space.horizon_ns(&trial));
        }
        if self.has_long_work {
            // A service that was down expires the lease only after it has recovered.
            let lease = trial[Knob::Lease].low;
            let recovery =
                if self.victim.is_client || *size_ns < lease { 0 } else { space.horizon_ns(&trial) };
            space.set(&mut trial, Knob::Work, Span::exactly(*size_ns.max(&(lease * 3 / 4)) + recovery));
            space.set(&mut trial, Knob::Jobs, Span::exactly(1));
            // A third client would only repeat the rival's job after the fault, unless it queues behind the victim.
            let is_queued = matches!(&form.target, Target::Role(role) if role == WAITER);
            let clients = trial[Knob::Clients].low.min(2 + i64::from(is_queued));
            space.set(&mut trial, Knob::Clients, Span::exactly(clients));
        }
        space.pace_retries(&mut trial);
        trial
    }
}

/// A lying disk shows only when the power fails. Makes the disks lie from the start, and places a power loss instead.
fn with_power_loss(lie: &Fault, lasts_ns: i64) -> Vec<Fault> {
    let mut early =
        Fault { trigger: Trigger::Time { ns: START_NS }, duration_ns: Some(lasts_ns), ..lie.clone() };
    if let Target::Some { share, .. } = &mut early.target {
        *share = Share::All;
    }
    vec![early, Fault { kind: FaultKind::PowerOff, ..lie.clone() }]
}

/// A clock that steps back misleads a client only if it hides elapsed time. Pairs each longest step with such a pause.
fn with_pause<'a>(all: &[Placement<'a>], sizes: &[i64]) -> Vec<Placement<'a>> {
    let steps_back =
        |placement: &&Placement| matches!(placement.form.kind, FaultKind::ClockStep { by_ns: ..0 });
    let longest =
        all.iter().filter(|placement| Some(&placement.size_ns) == sizes.last() && !placement.has_long_work);
    longest.filter(steps_back).map(|placement| Placement { is_paused: true, ..placement.clone() }).collect()
}

/// Returns more copies of each longest partition of all nodes, each of which draws its own seed.
///
/// The seed decides who is on each side of a partition, and few groupings leave clients with both halves of a service.
fn regrouped<'a>(all: &[Placement<'a>], sizes: &[i64]) -> Vec<Placement<'a>> {
    let divides_clients = |placement: &&Placement| {
        matches!(placement.form.kind, FaultKind::Partition { .. })
            && matches!(&placement.form.target, Target::Some { role, .. } if role == ALL_NODES.name)
    };
    let longest =
        all.iter().filter(|placement| Some(&placement.size_ns) == sizes.last() && !placement.has_long_work);
    let once = longest.filter(divides_clients).filter(|placement| starts_job(&placement.form.trigger));
    std::iter::repeat_n(once, GROUPINGS - 1).flatten().cloned().collect()
}

/// Returns the sizes of a fault in nanoseconds, ascending: one below all thresholds, one between each two that are not
/// close, and one beyond all of them. A client has only its own timers, and a size just short of its lease leaves no
/// time to renew.
fn sizes(space: &Space, is_client: bool) -> Vec<i64> {
    let baseline = space.baseline(0);
    let [timeout, lease] = [Knob::Timeout, Knob::Lease].map(|knob| baseline[knob].low);
    let thresholds = if is_client { vec![timeout, lease] } else { space.thresholds_ns(&baseline) };
    let below = [thresholds.iter().copied().fold(lease, i64::min), lease].map(|ns| ns * 4 / 5);
    let above = thresholds.into_iter().map(|ns| ns * 6 / 5);
    let mut sizes =
        Vec::from_iter(above.chain(below).chain([space.horizon_ns(&baseline)]).map(|ns| ns.max(MS)));
    // Of two sizes that differ by less than a quarter, the larger is kept.
    sizes.sort_unstable_by(|a, b| b.cmp(a));
    sizes.dedup_by(|smaller, larger| *smaller * 5 / 4 > *larger);
    sizes.reverse();
    sizes
}

/// Returns the placements of one kind on the clients, or else on the servers.
fn of_kind<'a>(
    applicable: &Applicable,
    is_client: bool,
    topology: &'a Topology,
    sizes: &[i64],
) -> Vec<Placement<'a>> {
    let mut all = Vec::new();
    for (index, forms) in &applicable.victims {
        let victim = &topology.victims[*index];
        if !victim.is_systematic || victim.is_client != is_client {
            continue;
        }
        for what in forms.iter().filter(|form| topology.is_systematic(form)) {
            for when in victim.triggers.iter().filter(|when| is_placed(victim, when)) {
                let form = Fault {
                    kind: what.clone(),
                    target: victim.target.clone(),
                    trigger: when.clone(),
                    duration_ns: None,
                };
                let [with_short_job, with_long_job] = size_choices(&form, is_client);
                for (choice, has_long_work) in [(with_short_job, false), (with_long_job, true)] {
                    let place = |size_ns| Placement {
                        form: form.clone(),
                        victim,
                        size_ns,
                        has_long_work,
                        is_paused: false,
                    };
                    all.extend(choice.of(sizes).into_iter().map(place));
                }
            }
        }
    }
    all
}

/// The sizes at which a fault is placed.
#[derive(Clone, Copy)]
enum SizeChoice {
    None,
    Shortest,
    Longest,
    Extremes,
    All,
}

impl SizeChoice {
    fn of(self, sizes: &[i64]) -> Vec<i64> {
        let (shortest, longest) = (sizes[0], sizes[sizes.len() - 1]);
        match self {
            SizeChoice::None => Vec::new(),
            SizeChoice::Shortest => vec![shortest],
            SizeChoice::Longest => vec![longest],
            SizeChoice::Extremes => vec![shortest, longest],
            SizeChoice::All => sizes.to_vec(),
        }
    }
}

/// Returns the sizes for a short job and for a long one. It leaves out what another placement already tries.
fn size_choices(form: &Fault, is_client: bool) -> [SizeChoice; 2] {
    use SizeChoice::{All, Extremes, Longest, None, Shortest};
    let has_client_end = is_client || form.kind.other().is_some_and(scene::is_client);
    let is_on_client_link = has_client_end && kinds::is_in_network(&form.kind);
    let is_minor = effect::weight(kinds::of(&form.kind)) == 1;
    match (&form.kind, starts_job(&form.trigger)) {
        // A system's own fault has no size.
        (FaultKind::System { .. }, is_early) => [Shortest, if is_early { Shortest } else { None }],
        // The faults at messages cover every step of a client's exchanges.
        (FaultKind::HoldMessage { .. }, _) | (_, false) if is_on_client_link => [None, None],
        // A cut is the same from both ends.
        (FaultKind::Cut { .. }, _) if has_client_end && !is_client => [None, None],
        (FaultKind::HoldMessage { .. }, true) => [Extremes, Longest],
        // A milder or repeating version of another kind adds little at other sizes and triggers.
        (_, true) if is_minor => [Longest, Longest],
        (FaultKind::Busy | FaultKind::Terminate, false) if is_client => [Longest, None],
        (_, false) if is_minor => [None, None],
        (_, true) => [Extremes, All],
        (_, false) if is_client => [All, None],
        (_, false) => [Extremes, Shortest],
    }
}

/// Returns `true` for a grant and for the points of a single node. The swarm covers the other triggers.
fn is_placed(victim: &Victim, trigger: &Trigger) -> bool {
    match trigger {
        Trigger::Point { .. } => !matches!(victim.target, Target::Some { .. }),
        _ => super::trial::is_at_grant(trigger),
    }
}

/// Returns `true` if the work of a job lies ahead, so that its duration decides what the fault meets.
fn starts_job(trigger: &Trigger) -> bool {
    matches!(trigger, Trigger::Event { .. }) || matches!(trigger, Trigger::Point { name, .. } if name == WORK)
}
