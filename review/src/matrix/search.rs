//! Decides one cell of the matrix: one lock under one family of faults.
//!
//! The untimed model gives the weakest fence that is safe within the family. Hunts under ever stronger fences then try
//! to reproduce the failure of each weaker one, and to refute the proof.

use fencepost_checker::analysis::Promise;
use fencepost_checker::finding::Party;
use fencepost_checker::history::FenceMode;
use fencepost_input::distinct::distinct;
use fencepost_models::catalogue::facts::{ServerFaults, facts};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_reports::verdict::Verdict;
use fencepost_scenarios::definition::fault::families::Family;
use fencepost_scenarios::definition::fault::kinds;
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::definition::scenario::{Row, Scenario};
use fencepost_scenarios::execution::row::SeedResult;
use fencepost_scenarios::verdict::{Basis, Claim, Facts};
use fencepost_sim::fault::FaultKind;

use super::plan::unfenced;
use super::{Cell, best_fence};
use crate::hunt::oracle::{Observation, Stop};
use crate::hunt::trial::HuntTrial;
use crate::hunt::violation::{Violation, breach};
use crate::hunt::{Counterexample, Hunt, Property, Request};

/// The number of seeds of a known scenario that breaks the tokens on which the fence relies.
const NEAR_MISS_SEEDS: u64 = 100;

/// The search behind one cell.
#[derive(Clone, Debug)]
pub struct Search {
    /// The lock under test.
    pub lock: &'static LockInfo,
    /// The fault class.
    pub family: &'static Family,
    /// Whether the client's deadline check was turned off.
    pub is_unchecked: bool,
    /// The result.
    pub cell: Cell,
    /// The basis of the claim for the lock with the strongest fence that the search had to try.
    pub basis: Basis,
    /// The number of runs, without those for shrinking.
    pub runs: u64,
    /// A loss under the strongest fence that failed, or else a double holder; then the service's own failure, if any.
    pub evidence: Vec<Evidence>,
    is_only_possible: bool,
}

impl Search {
    /// Returns `true` if only the model shows that the cell's fence is needed, or that no fence is enough.
    pub fn is_only_possible(&self) -> bool {
        self.is_only_possible
    }
}

/// A reason why a cell is not clean.
#[derive(Clone, Debug, serde::Serialize)]
pub struct Evidence {
    /// The name under which the counterexample is saved.
    pub file: String,
    /// The fence mode of the counterexample.
    pub fence: &'static str,
    /// The anomaly, such as `lost debit`.
    pub anomaly: &'static str,
    /// The blamed party and its error, or the broken guarantee.
    pub cause: String,
    /// The shrunk scenario.
    pub counterexample: Counterexample,
}

/// The inputs of a [`Search`].
pub(super) struct Task {
    pub lock: &'static LockInfo,
    pub family: &'static Family,
    pub(crate) is_unchecked: bool,
    /// Scenarios and their seeds, which run before the hunt. The hunt starts from the first scenario.
    pub known: Vec<(Scenario, Vec<u64>)>,
    /// The number of generated runs that a fence must survive.
    pub budget: u64,
}

/// A failing run that has not been shrunk.
struct Witness<'a> {
    scenario: &'a Scenario,
    fence: FenceMode,
    property: Property,
    trial: HuntTrial,
    violation: Violation,
}

/// What the runs of a search have shown, under all fences so far.
#[derive(Default)]
struct Seen<'a> {
    runs: u64,
    /// Whether a run under the current fence was judged.
    is_judged: bool,
    /// Whether a token failed to increase while a fence relied on it.
    has_bad_tokens: bool,
    /// Whether the resource was blamed for a finding.
    has_lossy_store: bool,
    /// The strongest fence under which a run lost data.
    broken_fence: Option<FenceMode>,
    /// The latest run that lost data or hit an internal error.
    loss: Option<Witness<'a>>,
    /// The first run with two holders.
    overlap: Option<Witness<'a>>,
    /// The first run with a [`service_failure`].
    breach: Option<Witness<'a>>,
}

impl Task {
    /// Returns `None` if the search was cancelled.
    pub fn run(&self, stop: Stop) -> Option<Search> {
        let mut seen = Seen::default();
        let basis = self.try_fences(&mut seen, stop)?;
        let (cell, is_only_possible) = self.cell(&seen);
        let mut evidence = Vec::new();
        if let Some(witness) = seen.loss.or(seen.overlap) {
            evidence.push(self.shrunk(witness, "", stop)?);
        }
        if let Some(witness) = seen.breach {
            evidence.push(self.shrunk(witness, ".service", stop)?);
        }
        let Task { lock, family, is_unchecked, .. } = *self;
        Some(Search { lock, family, is_unchecked, cell, basis, runs: seen.runs, evidence, is_only_possible })
    }

    /// Returns the fences to try, weakest first.
    fn fences(&self) -> Vec<FenceMode> {
        distinct([FenceMode::Off, best_fence(self.lock), FenceMode::Version])
    }

    /// Returns the cell, and whether only the model shows that the next weaker fence fails. A run outweighs a proof.
    fn cell(&self, seen: &Seen<'_>) -> (Cell, bool) {
        if seen.has_internal_error() {
            return (Cell::Unknown, false);
        }
        let mut unbroken = self.fences();
        unbroken.retain(|fence| seen.broken_fence.is_none_or(|broken| *fence > broken));
        let has_doubtful_tokens = |fence: FenceMode| fence.promise().has_bar() && seen.has_bad_tokens;
        let proved =
            unbroken.iter().copied().find(|&fence| !has_doubtful_tokens(fence) && self.is_proved(fence));
        let cell = match proved {
            Some(FenceMode::Off) => Cell::Held,
            Some(fence) if seen.breach.is_some() => Cell::Saved(fence),
            Some(fence) => Cell::Fenced(fence),
            None if unbroken.is_empty() => Cell::Failed,
            None => Cell::Unknown,
        };
        (cell, proved != unbroken.first().copied())
    }

    /// Returns `true` if the model is safe under the class's faults, and under the settings and faults of each
    /// scenario.
    fn is_proved(&self, fence: FenceMode) -> bool {
        let has = |kind: FaultKind| self.family.kinds.contains(&kinds::of(&kind).name);
        self.known.iter().all(|(scenario, _)| {
            let config = scenario.run_config(Row { fence, ..unfenced(self.lock) }, 0);
            let scripted = ServerFaults::of(&config);
            let faults = ServerFaults {
                can_crash: scripted.can_crash || has(FaultKind::PowerOff),
                can_be_wiped: scripted.can_be_wiped || has(FaultKind::LyingFsync),
            };
            facts(&config, faults).is_safe()
        })
    }

    /// Tries ever stronger fences until the runs give no reason for another, and returns the basis of the last one.
    fn try_fences<'a>(&'a self, seen: &mut Seen<'a>, stop: Stop) -> Option<Basis> {
        let mut last = None;
        for fence in self.fences() {
            let is_lost = self.loses_data(fence, seen, stop)?;
            let facts = Facts {
                row: Row { fence, ..unfenced(self.lock) },
                data: match is_lost {
                    true if !seen.has_internal_error() => Verdict::Fail,
                    false if seen.is_judged => Verdict::Pass,
                    _ => Verdict::Unknown,
                },
                // The search counts an overwritten update as a loss.
                is_overwritten: false,
                has_bad_tokens: seen.has_bad_tokens,
                has_failed: seen.loss.is_some() || seen.overlap.is_some() || seen.breach.is_some(),
                has_lossy_store: seen.has_lossy_store,
                is_guarded: self.lock.data == DataPlacement::WithLock && seen.loss.is_none(),
            };
            let basis = facts.basis();
            last = Some(basis);
            if basis.claim() == Claim::Withstands || matches!(basis, Basis::NoAnomaly | Basis::Untested) {
                break;
            }
        }
        last
    }

    fn hunt(&self, scenario: &Scenario, fence: FenceMode, property: Property) -> Hunt {
        let request = Request {
            fence: Some(fence_name(fence).to_owned()),
            workload: Some("ledger".to_owned()),
            faults: self.family.kinds.iter().map(|kind| (*kind).to_owned()).collect(),
            property,
            ..Request::new(self.lock.name)
        };
        Hunt::new(scenario, &request).expect("the matrix selects only rows that exist")
    }

    /// Runs the known scenarios and then a hunt under one fence, until a run loses data. Returns `None` if it was
    /// cancelled.
    fn loses_data<'a>(&'a self, fence: FenceMode, seen: &mut Seen<'a>, stop: Stop) -> Option<bool> {
        let (base, _) = &self.known[0];
        let hunt = self.hunt(base, fence, Property::Data);
        seen.is_judged = false;
        for (scenario, seeds) in &self.known {
            let mut has_bad_tokens = false;
            // A bad token is a near miss, which earns the scenario further seeds.
            let further = (0..NEAR_MISS_SEEDS).filter(|seed| !seeds.contains(seed));
            for (tried, seed) in seeds.iter().copied().chain(further).enumerate() {
                if tried >= seeds.len() && !has_bad_tokens {
                    break;
                }
                let config = scenario.run_config(hunt.row(), seed);
                let observation = hunt.observe_config(&config, stop)?;
                has_bad_tokens |= hunt.has_bad_tokens(&observation);
                if seen.add(&hunt, scenario, &HuntTrial::of(&config), observation) {
                    return Some(true);
                }
            }
        }
        let (end, mut number) = (seen.runs + self.budget, 0);
        while seen.runs < end {
            let mut runs = hunt.explore(number, stop)?.into_iter();
            if runs.any(|(trial, observation)| seen.add(&hunt, base, &trial, observation)) {
                return Some(true);
            }
            number += 1;
        }
        Some(false)
    }

    fn shrunk(&self, witness: Witness<'_>, suffix: &str, stop: Stop) -> Option<Evidence> {
        let Witness { scenario, fence, property, trial, violation } = witness;
        let hunt = self.hunt(scenario, fence, property);
        let trial = hunt.shrink(trial, violation.group(), stop)?;
        let client = if self.is_unchecked { ".unchecked" } else { "" };
        Some(Evidence {
            file: format!("{}.{}{client}{suffix}.toml", self.lock.name, self.family.name),
            fence: fence_name(fence),
            counterexample: hunt.counterexample(&trial, violation.group(), true),
            anomaly: violation.anomaly,
            cause: violation.cause,
        })
    }
}

impl<'a> Seen<'a> {
    fn has_internal_error(&self) -> bool {
        self.loss.as_ref().is_some_and(|loss| loss.violation.detail.is_some())
    }

    /// Records a run. Returns `true` if it lost data or hit an internal error.
    fn add(
        &mut self,
        hunt: &Hunt,
        scenario: &'a Scenario,
        trial: &HuntTrial,
        mut observation: Observation,
    ) -> bool {
        let fence = hunt.row().fence;
        let witness =
            |property, violation| Witness { scenario, fence, property, trial: trial.clone(), violation };
        self.runs += 1;
        self.is_judged |= observation.is_judged;
        self.has_bad_tokens |= hunt.has_bad_tokens(&observation);
        if let Some(result) = &observation.result {
            self.has_lossy_store |= result.analysis.blame.iter().any(|party| party == Party::Resource);
            // If lock and data share a store, no client relies on the lock alone.
            let is_relied_on = hunt.row().lock.data != DataPlacement::WithLock;
            if self.overlap.is_none() && is_relied_on {
                self.overlap =
                    observation.overlaps.last().cloned().map(|overlap| witness(Property::Exclusion, overlap));
            }
            if self.breach.is_none() {
                let failure = service_failure(result, &observation, is_relied_on);
                self.breach = failure.map(|(property, violation)| witness(property, violation));
            }
        }
        let Some(violation) = observation.violations.pop() else { return false };
        self.loss = Some(witness(Property::Data, violation));
        self.broken_fence = Some(fence);
        true
    }
}

/// Returns a double grant, a token that does not increase, a broken fence, or another error of the service that let
/// two clients act. A grant that ends early without such an effect does not count.
fn service_failure(
    result: &SeedResult,
    observation: &Observation,
    is_relied_on: bool,
) -> Option<(Property, Violation)> {
    let counts = |promise: &Promise| {
        *promise == Promise::Resource
            || is_relied_on && matches!(promise, Promise::Exclusion | Promise::Tokens)
    };
    if let Some(promise) = result.analysis.contract.broken().into_iter().find(counts) {
        return Some((Property::Contract, breach(promise)));
    }
    let blames_service = |violation: &Violation| {
        let finding = violation.finding.map(|number| &result.analysis.findings[number - 1]);
        finding.is_some_and(|finding| {
            is_relied_on && finding.blame.party() == Party::Service && !finding.dormant
        })
    };
    let overlaps = observation.overlaps.iter().map(|overlap| (Property::Exclusion, overlap.clone()));
    let losses = observation.violations.iter().map(|loss| (Property::Data, loss.clone()));
    overlaps.chain(losses).find(|(_, violation)| blames_service(violation))
}
