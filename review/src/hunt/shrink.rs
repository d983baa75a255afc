//! Reduces a failing trial to few faults, clients and jobs and to round numbers, keeping its anomaly and cause.
//!
//! The reduction is greedy: it takes the first simpler trial that still fails, until none does.

use fencepost_input::quantity::{MS, SECOND, Span};
use fencepost_scenarios::definition::fault::kinds;
use fencepost_scenarios::execution::rerun;
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Share, Target, Trigger};

use super::Hunt;
use super::oracle::Stop;
use super::space::SEEDS;
use super::trial::{HuntTrial, Knob};
use super::violation::Group;

/// The limit on the runs of one reduction.
const RUNS_MAX: usize = 600;

/// Removing a job or a client changes every later random choice, so such a step is tried with this many seeds.
const STRUCTURAL_SEEDS: u64 = 4;

/// Round durations, in milliseconds.
const ROUND_MS: [i64; 18] = [
    100, 200, 500, 1_000, 2_000, 3_000, 5_000, 8_000, 10_000, 15_000, 20_000, 30_000, 45_000, 60_000, 90_000,
    120_000, 180_000, 300_000,
];

impl Hunt {
    /// Returns a simpler trial with a violation in `group`, or `None` if the reduction was cancelled.
    pub(crate) fn shrink(&self, trial: HuntTrial, group: Group<'_>, stop: Stop) -> Option<HuntTrial> {
        let run = self.observe(&trial, stop)?;
        let may_be_shared = run.violation(group).is_none_or(|violation| violation.is_shared);
        let mut shrinker =
            Shrinker { hunt: self, group, may_be_shared, stop, tried: vec![trial.clone()], best: trial };
        loop {
            let before = shrinker.best.clone();
            shrinker.pass()?;
            if shrinker.best == before {
                break;
            }
        }
        // An earlier step may have left a lower seed that also fails.
        shrinker.tried.clear();
        shrinker.reduce(1, |best| (0..best.seed).map(|seed| HuntTrial { seed, ..best.clone() }).collect())?;
        Some(shrinker.best)
    }
}

struct Shrinker<'a> {
    hunt: &'a Hunt,
    group: Group<'a>,
    /// Whether the result may also break the lock's corrected version, because the original trial does.
    may_be_shared: bool,
    stop: Stop,
    best: HuntTrial,
    /// No trial runs twice, which also rules out cycles.
    tried: Vec<HuntTrial>,
}

impl Shrinker<'_> {
    /// Tries each kind of simplification once, those that remove the most first. Returns `None` if it was cancelled.
    fn pass(&mut self) -> Option<()> {
        let Hunt { space, model, .. } = self.hunt;
        let with = |trial: &HuntTrial, knob, value| edited(trial, |trial| space.set(trial, knob, value));
        // A fault that stays is reported as a cause, so it gets the same test as in a replay.
        self.reduce(rerun::SEEDS, |best| {
            (0..best.faults.len())
                .rev()
                .map(|index| edited(best, |trial| drop(trial.faults.remove(index))))
                .collect()
        })?;
        self.reduce(STRUCTURAL_SEEDS, |best| Vec::from_iter(earlier(best)))?;
        for knob in [Knob::Jobs, Knob::Clients] {
            self.reduce(STRUCTURAL_SEEDS, |best| {
                let mut all =
                    Vec::from_iter(fewer(best[knob].low).map(|count| with(best, knob, Span::exactly(count))));
                // A fault can name a client, which must still exist.
                all.retain(|trial| trial != best && trial[Knob::Clients].low >= trial.clients_needed());
                all
            })?;
        }
        for knob in [Knob::GiveUpAfter, Knob::Latency, Knob::Timeout, Knob::Lease, Knob::Work, Knob::Retry] {
            let usual = space.baseline(0)[knob];
            self.reduce(1, |best| {
                simpler_values(knob, best[knob], usual)
                    .into_iter()
                    .map(|value| with(best, knob, value))
                    .collect()
            })?;
        }
        // The remaining steps only replace faults, so the indices stay valid while `best` changes.
        for index in 0..self.best.faults.len() {
            for simplify in [basic, plainer, sooner, shorter, smaller] {
                self.reduce(1, |best| {
                    // A fault must not leave the fault model. One from another scenario may already be outside it.
                    let is_allowed = |fault: &Fault| model.has(kinds::of(&fault.kind));
                    let old = &best.faults[index];
                    let faults = simplify(old).into_iter().filter(|new| is_allowed(new) || !is_allowed(old));
                    faults.map(|fault| edited(best, |trial| trial.faults[index] = fault)).collect()
                })?;
            }
        }
        Some(())
    }

    /// Moves to the first failing candidate for as long as there is one. Each is tried in `seeds` seeds, its own first.
    fn reduce(&mut self, seeds: u64, candidates: impl Fn(&HuntTrial) -> Vec<HuntTrial>) -> Option<()> {
        'simpler: loop {
            for candidate in candidates(&self.best) {
                let other_seeds = (1..seeds).map(|step| (candidate.seed + step) % SEEDS);
                for seed in [candidate.seed].into_iter().chain(other_seeds) {
                    let trial = HuntTrial { seed, ..candidate.clone() };
                    if self.tried.len() >= RUNS_MAX || self.tried.contains(&trial) {
                        continue;
                    }
                    self.tried.push(trial.clone());
                    let run = self.hunt.observe(&trial, self.stop)?;
                    let violation = run.violation(self.group);
                    if violation.is_some_and(|violation| self.may_be_shared || !violation.is_shared) {
                        self.best = trial;
                        continue 'simpler;
                    }
                }
            }
            return Some(());
        }
    }
}

fn edited<T: Clone>(value: &T, edit: impl FnOnce(&mut T)) -> T {
    let mut value = value.clone();
    edit(&mut value);
    value
}

/// Returns smaller positive counts, the smallest first.
fn fewer(count: i64) -> impl Iterator<Item = i64> {
    [1, count / 2, count - 1].into_iter().filter(move |smaller| (1..count).contains(smaller))
}

fn occurrence(trigger: &mut Trigger) -> Option<&mut i64> {
    match trigger {
        Trigger::Point { passing: nth, .. } | Trigger::Event { occurrence: nth, .. } => Some(nth),
        Trigger::Time { .. } => None,
    }
}

/// Moves all faults together, so that the earliest fires at the first occurrence of its trigger.
fn earlier(trial: &HuntTrial) -> Option<HuntTrial> {
    let mut trial = trial.clone();
    let all: Vec<&mut i64> =
        trial.faults.iter_mut().filter_map(|fault| occurrence(&mut fault.trigger)).collect();
    let by = all.iter().map(|nth| **nth - 1).min().filter(|by| *by > 0)?;
    all.into_iter().for_each(|nth| *nth -= by);
    Some(trial)
}

/// Returns shorter round durations and, if `ns` is not round, its rounder neighbours. The sign is kept.
fn rounder(ns: i64) -> Vec<i64> {
    let size = ns.abs();
    let below = ROUND_MS.partition_point(|ms| ms * MS < size);
    // A long step comes before a short one, so that a duration that does not matter shrinks in few runs.
    let steps = [below.checked_sub(4), below.checked_sub(1)].into_iter().flatten();
    let mut all: Vec<i64> = steps.map(|index| ROUND_MS[index] * MS).collect();
    if size > 0 && ROUND_MS.iter().all(|ms| ms * MS != size) {
        all.extend(ROUND_MS.get(below).map(|ms| ms * MS).filter(|above| *above <= 2 * size));
        for unit in [10 * SECOND, SECOND, 100 * MS, 10 * MS, MS] {
            if size > unit && size % unit != 0 {
                all.extend([size / unit * unit, (size / unit + 1) * unit]);
            }
        }
    }
    all.into_iter().map(|rounded| rounded * ns.signum()).collect()
}

/// Returns the values to try in place of a duration or a range of them, beginning with the `usual` one.
fn simpler_values(knob: Knob, value: Span, usual: Span) -> Vec<Span> {
    let Span { low, high } = value;
    let mut all = vec![usual];
    if value == usual {
        return all;
    }
    if value.is_single() {
        // Only the work is simpler for being short. The others are simpler for being near their usual value.
        let is_nearer = |ns: &i64| knob == Knob::Work || *ns >= high.min(usual.high);
        all.extend(rounder(high).into_iter().filter(is_nearer).map(Span::exactly));
    } else {
        all.extend([high, low].map(Span::exactly));
        all.extend(rounder(high).into_iter().filter(|ns| *ns >= low).map(|high| Span { low, high }));
        all.extend(rounder(low).into_iter().filter(|ns| *ns <= high).map(|low| Span { low, high }));
    }
    all
}

/// Replaces a repeating or gradual fault by a single one, at the same trigger or at the first grant.
fn basic(fault: &Fault) -> Vec<Fault> {
    let (kinds, duration_ns) = match fault.kind {
        FaultKind::ClockStrobe { by_ns, .. } | FaultKind::ClockSlew { by_ns, .. } => {
            ([by_ns, 2 * by_ns, -by_ns].map(|by_ns| FaultKind::ClockStep { by_ns }).to_vec(), None)
        }
        FaultKind::Flap { .. } | FaultKind::LosePackets { .. } => {
            (vec![FaultKind::Isolate], fault.duration_ns)
        }
        FaultKind::Terminate => (vec![FaultKind::Kill], fault.duration_ns),
        _ => return Vec::new(),
    };
    let grant = Trigger::Event { name: "grant".to_owned(), occurrence: 1, after_ns: 0 };
    let with = |what: &FaultKind, when: &Trigger| Fault {
        kind: what.clone(),
        trigger: when.clone(),
        duration_ns,
        ..fault.clone()
    };
    kinds.iter().flat_map(|what| [with(what, &fault.trigger), with(what, &grant)]).collect()
}

/// Returns the fault with fewer victims or in its plainest form.
fn plainer(fault: &Fault) -> Vec<Fault> {
    let mut all = vec![edited(fault, |plain| match &mut plain.kind {
        FaultKind::Pause { cause } => *cause = PauseCause::Gc,
        FaultKind::Cut { both_ways, .. } => *both_ways = true,
        _ => {}
    })];
    if let Target::Some { role, share } = &fault.target
        && !matches!(fault.kind, FaultKind::Partition { .. })
    {
        let shares =
            [Share::One, Share::Minority, Share::Majority].into_iter().filter(|smaller| smaller < share);
        all.extend(
            shares.map(|share| Fault { target: Target::Some { role: role.clone(), share }, ..fault.clone() }),
        );
    }
    all
}

/// Returns the fault at an earlier occurrence of its trigger, or after a rounder delay.
fn sooner(fault: &Fault) -> Vec<Fault> {
    let triggers: Vec<Trigger> = match &fault.trigger {
        Trigger::Time { ns } => rounder(*ns).into_iter().map(|ns| Trigger::Time { ns }).collect(),
        Trigger::Point { name, passing } => {
            fewer(*passing).map(|passing| Trigger::Point { name: name.clone(), passing }).collect()
        }
        Trigger::Event { name, occurrence, after_ns } => {
            let event = |occurrence, after_ns| Trigger::Event { name: name.clone(), occurrence, after_ns };
            let delays = [0].into_iter().chain(rounder(*after_ns)).map(|ns| event(*occurrence, ns));
            fewer(*occurrence).map(|nth| event(nth, *after_ns)).chain(delays).collect()
        }
    };
    triggers.into_iter().map(|trigger| Fault { trigger, ..fault.clone() }).collect()
}

/// Returns the fault with a shorter or rounder duration.
fn shorter(fault: &Fault) -> Vec<Fault> {
    fault
        .duration_ns
        .into_iter()
        .flat_map(rounder)
        .map(|ns| Fault { duration_ns: Some(ns), ..fault.clone() })
        .collect()
}

/// Rounds one of the kind's own durations. Rates and percentages are too small for [`rounder`] to change.
fn smaller(fault: &Fault) -> Vec<Fault> {
    let mut numbers = Vec::new();
    fault.kind.map(&mut |number| numbers.push(*number));
    let replaced = |old: i64, new: i64| Fault {
        kind: fault.kind.map(&mut |number| if *number == old { new } else { *number }),
        ..fault.clone()
    };
    numbers.into_iter().flat_map(|old| rounder(old).into_iter().map(move |new| replaced(old, new))).collect()
}
