//! The decision matrix: typical locks under every fault family, and the resulting recommendations.
//!
//! A family is an assumption together with the kinds of fault that violate it. Each cell comes from a proof and a
//! seeded hunt within its family. The family's scripted scenarios are the starting point of that hunt, and measure
//! duplicate work.

pub mod advice;
mod cost;
mod document;
pub(crate) mod fit;
pub mod plan;
mod rating;
pub mod report;
mod search;

use fencepost_checker::history::FenceMode;
use fencepost_input::distinct::distinct;
use fencepost_models::catalogue;
use fencepost_models::catalogue::targets::REPLICA;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::consensus::LEADER;
use fencepost_models::harness::config::RunConfig;
use fencepost_scenarios::definition::fault::kinds::{self, Needs};
use fencepost_scenarios::definition::fault::strike::can_fire;
use fencepost_scenarios::definition::lock_names;
use fencepost_scenarios::definition::scenario::{Row, Scenario, applies};
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::definition::unknown_lock::Advice;
use fencepost_scenarios::execution::row::RowResult;
use fencepost_scenarios::execution::runner::{Options, Results, RunError, run_scenario};
use fencepost_scenarios::file::builtin;
use fencepost_sim::fault::FaultKind;
use thiserror::Error;

use crate::hunt::search::in_order;

pub use cost::Cost;
pub use document::{Document, SCHEMA};
use fencepost_scenarios::definition::fault::families::{FAMILIES, Family};
pub use fit::{Cell, Fit};
pub use search::{Evidence, Search};

/// The default number of seeds per cell.
pub const SEEDS: u64 = 100;

/// The number of generated runs per seed that a fence must survive in a cell.
pub(crate) const SEARCH_RUNS_PER_SEED: u64 = 4;

/// The built-in scenarios without a fault family: under contention, with a holder that dies, and for the acquire
/// latency.
const CONTENTION: &str = "matrix-contention";
const DEATH: &str = "matrix-death";
const CALM: &str = "matrix-calm";

/// One scenario of the matrix and its selected rows.
#[derive(Clone, Debug)]
pub struct Part {
    /// The fault family, or `None` if the part runs without faults or measures costs.
    pub family: Option<&'static Family>,
    /// The scenario.
    pub scenario: Scenario,
    selection: Selection,
    /// Empty until the part has run.
    searches: Vec<Search>,
}

/// A completed part.
#[derive(Clone, Debug)]
pub(crate) struct Finished {
    /// The part that was run.
    pub part: Part,
    /// Its results.
    pub results: Results,
}

/// The results of a matrix run.
#[derive(Clone, Debug)]
pub struct Matrix {
    /// The locks, in row order.
    pub locks: Vec<&'static LockInfo>,
    /// The parts whose scenarios have run, in the order of [`parts`].
    pub(crate) parts: Vec<Finished>,
    /// The cost of each lock, in row order.
    pub costs: Vec<Cost>,
    /// The number of seeds per cell.
    pub seeds: u64,
    /// Whether the run was interrupted. The cells that it did not reach are unknown.
    pub interrupted: bool,
}

/// An unknown lock name.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("there is no lock `{name}`: {}", Advice::on_lock(name))]
pub struct NoSuchLock {
    name: String,
}

/// Plans the parts for the named locks, or for the typical locks if `names` is empty.
///
/// # Errors
/// [`NoSuchLock`].
pub fn parts(names: &[String], seeds: u64) -> Result<Vec<Part>, NoSuchLock> {
    let typical = typical();
    let installed = catalogue::installed_locks().collect();
    let mut wanted = if names.is_empty() { [typical.clone(), installed].concat() } else { Vec::new() };
    for name in names {
        let new = named(name, &typical)?.into_iter().filter(|lock| !wanted.contains(lock));
        wanted.extend(new.collect::<Vec<_>>());
    }
    let with_family =
        FAMILIES.iter().flat_map(|family| family.scenarios.iter().map(move |name| (Some(family), *name)));
    let mut parts = Vec::new();
    for (family, name) in with_family.chain([(None, CONTENTION), (None, DEATH), (None, CALM)]) {
        // Custom locks can hide all the locks of a scenario.
        let Some(mut scenario) = builtin::find(name).map(|_| scenario(name)) else { continue };
        let is_for = |lock: &&LockInfo| {
            representative(lock, &typical, family).is_some_and(|stand_in| scenario.locks.contains(&stand_in))
        };
        scenario.locks =
            wanted.iter().copied().filter(is_for).filter(|lock| !lacks_disk(&scenario, lock)).collect();
        let rows = scenario.rows().into_iter().filter(|row| is_cell(*row, family.is_some()));
        let selection = Selection { rows: rows.map(|row| (row, seeds)).collect(), first_seed: 0 };
        if !selection.rows.is_empty() {
            parts.push(Part { family, scenario, selection, searches: Vec::new() });
        }
    }
    Ok(parts)
}

/// Returns `true` if the scenario breaks a disk, and the lock's servers have none, as in a managed service.
fn lacks_disk(scenario: &Scenario, lock: &'static LockInfo) -> bool {
    let mut of_disks = scenario.faults.iter().filter(|fault| kinds::of(&fault.kind).needs == Needs::ADisk);
    of_disks.any(|fault| can_fire(fault, plan::unfenced(lock)).is_err())
}

/// Returns the default locks, in row order.
fn typical() -> Vec<&'static LockInfo> {
    // `matrix-cut` omits the unlocked baseline, which has no service to be partitioned from.
    distinct([scenario("matrix-cut").locks, scenario("matrix-pause").locks].concat())
}

fn scenario(name: &str) -> Scenario {
    builtin::load(name).expect("the scenario is built in")
}

/// Resolves a lock name, or that of a family to its typical locks or else its first one.
fn named(name: &str, typical: &[&'static LockInfo]) -> Result<Vec<&'static LockInfo>, NoSuchLock> {
    let all = lock_names::locks_named(name);
    let mut found = Vec::from_iter(typical.iter().copied().filter(|lock| all.contains(lock)));
    if found.is_empty() {
        found.extend(all.first());
    }
    if found.is_empty() {
        return Err(NoSuchLock { name: name.to_owned() });
    }
    Ok(found)
}

/// Returns the typical lock whose faults `lock` gets: itself, or else the one that is most alike. A scenario of the
/// matrix lists only typical locks, and covers any other lock whose representative it lists.
fn representative(
    lock: &LockInfo,
    typical: &[&'static LockInfo],
    faults: Option<&Family>,
) -> Option<&'static LockInfo> {
    let is_elsewhere = |lock: &LockInfo| lock.data == DataPlacement::Separate;
    let of_family = || typical.iter().copied().filter(|other| other.family == lock.family);
    let itself = of_family().find(|other| *other == lock);
    let same_placement = || of_family().find(|other| is_elsewhere(other) == is_elsewhere(lock));
    // A database gets the faults of the one that is most alike. Its replicas decide how it crashes, and the placement
    // of the data which messages matter.
    let is_database = |lock: &LockInfo| lock.profile().idle_setting.is_some();
    let has_crashes =
        faults.is_some_and(|family| family.kinds.contains(&kinds::of::<i64>(&FaultKind::Kill).name));
    let distance = |other: &&LockInfo| {
        let replicas_differ = other.profile().has_async_replicas != lock.profile().has_async_replicas;
        let placement_differs = is_elsewhere(other) != is_elsewhere(lock);
        if has_crashes { (replicas_differ, placement_differs) } else { (placement_differs, replicas_differ) }
    };
    let same_kind = || {
        typical.iter().copied().filter(|other| is_database(other) && is_database(lock)).min_by_key(distance)
    };
    // Any other family without a typical lock gets the faults of a consensus cluster, a primary with replicas or
    // a single server.
    let has_role = |name| lock.family.fault_targets.roles.iter().any(|role| role.name == name);
    let same_shape = || match (has_role(LEADER.name), has_role(REPLICA)) {
        (true, _) => catalogue::lock("etcd"),
        (_, true) => catalogue::lock("redis-sentinel"),
        _ => catalogue::lock("redis"),
    };
    itself.or_else(same_placement).or_else(|| of_family().next()).or_else(same_kind).or_else(same_shape)
}

/// Returns `true` for the rows that the matrix needs: the ledger without a fence, with tokens (if the lock has
/// them) and with `version`, and idempotent invoices, where a duplicate run only wastes work.
fn is_cell(Row { lock, fence, workload }: Row, has_fault: bool) -> bool {
    let is_ledger = workload == plan::unfenced(lock).workload;
    match (is_ledger, fence) {
        (true, FenceMode::Off) => true,
        (true, fence) => has_fault && (fence == best_fence(lock) || fence == FenceMode::Version),
        (_, fence) => has_fault && fence == FenceMode::Idempotency,
    }
}

/// Returns `token` if the client can send a token with each read, and `version` otherwise.
fn best_fence(lock: &'static LockInfo) -> FenceMode {
    let config = RunConfig::new(0, lock, &catalogue::WORKLOADS[0], FenceMode::Token);
    if applies(lock, config.fence) && config.conflict().is_none() {
        FenceMode::Token
    } else {
        FenceMode::Version
    }
}

impl Part {
    /// Returns the number of runs in this part, with an estimate for its searches.
    pub fn runs(&self) -> u64 {
        let seeds =
            self.selection.rows.first().filter(|_| self.family.is_some()).map_or(0, |(_, seeds)| *seeds);
        self.selection.runs() + search_ticks(seeds) * self.scenario.locks.len() as u64
    }
}

/// Returns the progress that the searches of one lock and family stand for.
fn search_ticks(seeds: u64) -> u64 {
    2 * SEARCH_RUNS_PER_SEED * seeds
}

impl Matrix {
    /// Returns the search behind each cell.
    pub fn searches(&self) -> impl Iterator<Item = &Search> {
        self.parts.iter().flat_map(|finished| &finished.part.searches)
    }

    /// Returns the search of one cell, or `None` if the fault or the kind of client does not apply to the lock.
    pub fn search(&self, lock: &LockInfo, family: &Family, is_unchecked: bool) -> Option<&Search> {
        self.searches()
            .find(|search| (search.lock, search.family, search.is_unchecked) == (lock, family, is_unchecked))
    }

    /// Returns the row of a lock in a part that belongs to no fault family.
    fn row_in(&self, scenario: &str, lock: &LockInfo) -> Option<&RowResult> {
        let part = self.parts.iter().find(|finished| finished.part.scenario.name == scenario)?;
        part.results.rows.iter().find(|row| row.row.lock == lock)
    }

    /// Runs and searches one part after another, until that is interrupted.
    fn add(
        &mut self,
        parts: Vec<Part>,
        options: &Options,
        progress: &(dyn Fn() + Sync),
    ) -> Result<(), RunError> {
        let builtin: Vec<Scenario> = builtin::all().iter().map(|builtin| scenario(builtin.name)).collect();
        for part in parts {
            let results = run_scenario(&part.scenario, &part.selection, options, progress)?;
            self.interrupted |= results.interrupted;
            if self.interrupted {
                break;
            }
            let mut finished = Finished { part, results };
            let tasks = plan::tasks(&finished, &builtin, self.seeds);
            finished.part.searches = in_order(&options.pool(tasks.len() as u64)?, &tasks, |task| {
                let search = task.run(options.stop)?;
                // `Part::runs` counts the searches of a lock once, whether or not it has an unchecked variant.
                if !task.is_unchecked {
                    (0..search_ticks(self.seeds)).for_each(|_| progress());
                }
                Some(search)
            });
            self.interrupted = finished.part.searches.len() < tasks.len();
            self.parts.push(finished);
        }
        Ok(())
    }
}

/// Runs and searches all parts, calling `progress` once for each of their [runs](Part::runs).
///
/// # Errors
/// [`RunError`].
pub fn run(
    parts: Vec<Part>,
    seeds: u64,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> Result<Matrix, RunError> {
    // The last part lists every real lock, so the unlocked baseline comes last.
    let locks = distinct(parts.iter().rev().flat_map(|part| part.scenario.locks.iter().copied()));
    let mut matrix = Matrix { locks, parts: Vec::new(), costs: Vec::new(), seeds, interrupted: false };
    // These runs come first, so that a partial matrix never rates a lock that fails without a fault.
    let (calm, faulty) = parts.into_iter().partition(|part| part.family.is_none());
    matrix.add(calm, options, progress)?;
    matrix.costs = matrix.locks.iter().map(|lock| matrix.cost(lock, options)).collect::<Result<_, _>>()?;
    matrix.add(faulty, options, progress)?;
    matrix.parts.sort_by_key(|finished| finished.part.family.is_none());
    Ok(matrix)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

    use fencepost_scenarios::verdict::progress::DUPLICATES;

    use super::*;

    #[test]
    fn an_interruption_keeps_the_finished_cells_and_rates_nothing() {
        static STOP: AtomicBool = AtomicBool::new(false);
        let plan = |seeds| parts(&["redis-unchecked".to_owned()], seeds).unwrap();
        let is_early = |part: &&Part| part.family.is_none_or(|family| *family == FAMILIES[0]);
        let (early, ticks) = (plan(3).iter().filter(is_early).map(Part::runs).sum(), AtomicU64::new(0));
        let tick = || STOP.store(ticks.fetch_add(1, Ordering::Relaxed) >= early, Ordering::Relaxed);
        let options = Options { threads: 1, stop: Some(&STOP), ..Options::default() };
        let partial = run(plan(3), 3, &options, &tick).unwrap();
        let fit = partial.fits().remove(0);
        assert_eq!(fit.cells[..2], [Cell::Fenced(FenceMode::Token), Cell::Unknown]);
        assert!(partial.interrupted && !fit.is_recommended() && !fit.is_for_efficiency(DUPLICATES));
    }

    #[test]
    fn a_managed_service_is_not_rated_for_a_disk_that_it_does_not_expose() {
        let parts = parts(&["dynamodb".to_owned(), "redis".to_owned()], 1).unwrap();
        let disk = parts.iter().find(|part| part.scenario.name == "matrix-disk").unwrap();
        assert_eq!(disk.scenario.locks, [catalogue::lock("redis").unwrap()]);
    }

    #[test]
    fn raft_names_the_etcd_lock() {
        let etcd = fencepost_models::catalogue::lock("etcd").unwrap();
        for name in ["raft", "raft*"] {
            assert_eq!(parts(&[name.to_owned()], 1).unwrap()[0].scenario.locks, [etcd]);
        }
    }
}
