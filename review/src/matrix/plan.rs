//! Plans the search of each cell of the matrix. A search first tries the built-in scenarios within its fault family,
//! because a short hunt is unlikely to find some of their failures.

use fencepost_checker::history::{CheckDepth, FenceMode};
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{Kind, parse};
use fencepost_models::catalogue::targets::LEDGER;
use fencepost_models::catalogue::{self, behaviour};
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::definition::fault::families::Family;
use fencepost_scenarios::definition::fault::strike::can_fire;
use fencepost_scenarios::definition::fault::{Template, kinds};
use fencepost_scenarios::definition::parameters::{Origin, Parameter};
use fencepost_scenarios::definition::scenario::{Row, Scenario};
use fencepost_sim::fault::Target;

use super::search::Task;
use super::{Finished, SEARCH_RUNS_PER_SEED};

const UNCHECKED: &str = "deadline_check=off";
/// The fewest seeds of the scenario from which a review starts.
const HEADLINE_SEEDS_MIN: u64 = 10;

/// Returns a lock's row with the ledger workload and no fence.
pub(super) fn unfenced(lock: &'static LockInfo) -> Row {
    Row { lock, fence: FenceMode::Off, workload: catalogue::workload("ledger").expect("it is built in") }
}

/// Returns `true` if a scenario is within a class for a lock: it injects only such faults, keeps the resource
/// healthy, and changes only the load and the timing.
pub fn covers(family: &Family, scenario: &Scenario, lock: &'static LockInfo) -> bool {
    let is_within = |fault: &Template| {
        family.kinds.contains(&kinds::of(&fault.kind).name)
            && !matches!(&fault.target, Target::Node(name) if name == LEDGER)
            && can_fire(fault, unfenced(lock)).is_ok()
    };
    let is_neutral = |parameter: &Parameter| {
        let Some(known) = parameter.known().filter(|_| parameter.origin != Origin::Default) else {
            return true;
        };
        let is_foreign = !known.is_set_by(lock.family);
        // A duration that is zero by default turns a feature on.
        let is_timing = known.kind == Kind::Duration
            && parse(known.kind, known.default).is_ok_and(|default| default.high > 0);
        let is_load = ["clients", "jobs", "renewals"].contains(&known.name);
        is_foreign || is_timing || is_load || parameter.written == known.default
    };
    let faults = scenario.faults_of(lock);
    !faults.is_empty() && faults.iter().all(is_within) && scenario.parameters_of(lock).iter().all(is_neutral)
}

/// Returns the searches for the locks of a part: with each client as it is, and without its deadline check.
pub(super) fn tasks(finished: &Finished, builtin: &[Scenario], seeds: u64) -> Vec<Task> {
    let Finished { part, results } = finished;
    let Some(family) = part.family else { return Vec::new() };
    let known_seeds = (seeds / 6).max(4);
    let headline = family.test.map(|test| super::scenario(test.name()));
    let mut tasks = Vec::new();
    for &lock in &part.scenario.locks {
        let rows = results.rows.iter().filter(|result| result.row.lock == lock);
        // The seeds that failed in the part's own runs are repeated under each fence that the search tries.
        let failing = rows.flat_map(|row| [row.first_harmed_seed(), row.first_violating_seed]).flatten();
        let mut known = vec![(part.scenario.clone(), distinct((0..known_seeds).chain(failing)))];
        let is_relevant = |scenario: &&Scenario| {
            scenario.locks.iter().any(|listed| listed.family == lock.family)
                && scenario.workloads.contains(&unfenced(lock).workload)
                && covers(family, scenario, lock)
        };
        known.extend(
            builtin.iter().filter(is_relevant).map(|scenario| (scenario.clone(), (0..known_seeds).collect())),
        );
        let applies = |scenario: &&Scenario| {
            scenario.faults_of(lock).iter().all(|fault| can_fire(fault, unfenced(lock)).is_ok())
        };
        if let Some(headline) = headline.as_ref().filter(applies) {
            known.retain(|(other, _)| other.source != headline.source);
            known.push((headline.clone(), (0..known_seeds.max(HEADLINE_SEEDS_MIN)).collect()));
        }
        // This is `None` unless the check can be turned off in every scenario.
        let unchecked: Option<Vec<_>> = known
            .iter()
            .map(|(scenario, seeds)| Some((without_check(scenario, lock)?, seeds.clone())))
            .collect();
        let budget = seeds * SEARCH_RUNS_PER_SEED;
        let task = |known, is_unchecked| Task { lock, family, is_unchecked, known, budget };
        tasks.push(task(known, false));
        tasks.extend(unchecked.map(|known| task(known, true)));
    }
    tasks
}

/// Turns a lock's deadline check off. Returns `None` if it has none that can be turned off.
fn without_check(scenario: &Scenario, lock: &'static LockInfo) -> Option<Scenario> {
    let checks = |scenario: &Scenario| scenario.run_config(unfenced(lock), 0).check() != CheckDepth::None;
    let mut unchecked = (behaviour::has_lease(lock) && checks(scenario)).then(|| scenario.clone())?;
    unchecked.set(UNCHECKED).ok()?;
    (!checks(&unchecked)).then_some(unchecked)
}
