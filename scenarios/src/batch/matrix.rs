//! The decision matrix: typical locks under every family of faults, and what follows for whoever has to choose one.
//!
//! A family is something that people take for granted, and one scenario or several that break it: servers of different kinds
//! lose power in different ways.

pub mod advice;
mod cost;
mod document;
mod fit;

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_models::client::lock::{Data, LockInfo};
use thiserror::Error;

use crate::definition::scenario::{Row, Scenario, applies};
use crate::definition::selection::Selection;
use crate::execution::runner::{Options, Results, RunError, run_scenario};
use crate::file::builtin;
use crate::syntax::lock_names;

pub use cost::Cost;
pub use document::{Document, SCHEMA};
pub use fit::{Cell, Fit};

/// With how many seeds each cell is run unless somebody says otherwise.
pub const SEEDS: u64 = 100;

/// How many jobs of 10,000 may be begun twice because of one fault, if a lock is only there to save work.
pub const DUPLICATES: u64 = 10;

/// Something that people take for granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Family {
    /// The column of the table.
    pub name: &'static str,
    /// What is taken for granted.
    pub assumption: &'static str,
    /// The scenarios that break it, each for some of the locks.
    scenarios: &'static [&'static str],
    /// Whether a lock must stand it to be fit for anything.
    pub counts: bool,
}

/// The columns, in their order.
pub const FAMILIES: &[Family] = &[
    Family {
        name: "pause",
        assumption: "no process is stopped for longer than a lease",
        scenarios: &["matrix-pause", "matrix-long-pause"],
        counts: true,
    },
    Family {
        name: "delay",
        assumption: "no message is on its way for longer than a lease",
        scenarios: &["matrix-delay", "matrix-long-delay", "matrix-delay-in-database"],
        counts: true,
    },
    Family { name: "clock", assumption: "no clock jumps", scenarios: &["matrix-clock"], counts: true },
    Family {
        name: "crash",
        assumption: "no server forgets what it has granted",
        scenarios: &[
            "matrix-crash",
            "matrix-crash-of-the-leader",
            "matrix-crash-of-the-primary",
            "matrix-failover",
        ],
        counts: true,
    },
    Family {
        name: "cut",
        assumption: "who reaches the data reaches the lock",
        scenarios: &["matrix-cut"],
        counts: true,
    },
    Family {
        name: "disk",
        assumption: "a disk keeps what it has confirmed",
        scenarios: &["matrix-disk"],
        counts: false,
    },
];

const DEATH: &str = "matrix-death";
const CALM: &str = "matrix-calm";

/// A scenario of the matrix, and the rows of it that are wanted.
#[derive(Clone, Debug)]
pub struct Part {
    /// What it breaks; nothing if it is about costs.
    pub family: Option<&'static Family>,
    /// The scenario.
    pub scenario: Scenario,
    selection: Selection,
}

/// What became of a part.
#[derive(Clone, Debug)]
pub struct Finished {
    /// Which.
    pub part: Part,
    /// What its rows add up to.
    pub results: Results,
}

/// All that the matrix knows.
#[derive(Clone, Debug)]
pub struct Matrix {
    /// The locks, in the order of its rows.
    pub locks: Vec<&'static LockInfo>,
    /// The parts, in their order.
    pub parts: Vec<Finished>,
    /// What each lock costs.
    pub costs: Vec<Cost>,
    /// With how many seeds each cell was run.
    pub seeds: u64,
    /// Whether it was stopped before everything was run: only whole parts are here.
    pub interrupted: bool,
}

/// Somebody has named a lock that does not exist.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("there is no lock `{name}`: {}\n{}", lock_names::suggestion(name), lock_names::LIST_HINT)]
pub struct NoSuchLock {
    name: String,
}

/// What there is to run: for the typical locks, or for those that somebody names.
///
/// # Errors
/// [`NoSuchLock`].
pub fn parts(names: &[String], seeds: u64) -> Result<Vec<Part>, NoSuchLock> {
    let typical = typical();
    let mut wanted = if names.is_empty() { typical.clone() } else { Vec::new() };
    for name in names {
        let new = named(name, &typical)?.into_iter().filter(|lock| !wanted.contains(lock));
        wanted.extend(new.collect::<Vec<_>>());
    }
    let with_family = FAMILIES.iter().flat_map(|it| it.scenarios.iter().map(move |name| (Some(it), *name)));
    let mut parts = Vec::new();
    for (family, name) in with_family.chain([(None, DEATH), (None, CALM)]) {
        let mut scenario = scenario(name);
        let is_for = |lock: &&LockInfo| like(lock, &typical).is_some_and(|it| scenario.locks.contains(&it));
        scenario.locks = wanted.iter().copied().filter(is_for).collect();
        let rows = scenario.rows().into_iter().filter(|row| is_cell(*row, family.is_some()));
        let selection = Selection { rows: rows.map(|row| (row, seeds)).collect(), first_seed: 0 };
        if !selection.rows.is_empty() {
            parts.push(Part { family, scenario, selection });
        }
    }
    Ok(parts)
}

/// The locks that are run unless somebody names others, in the order of the table.
fn typical() -> Vec<&'static LockInfo> {
    let mut locks = scenario("matrix-cut").locks;
    // Without a lock there is nothing to be cut off from.
    let others = scenario("matrix-pause").locks.into_iter().filter(|lock| !locks.contains(lock));
    locks.extend(others.collect::<Vec<_>>());
    locks
}

fn scenario(name: &str) -> Scenario {
    builtin::load(name).expect("it is compiled in")
}

/// Any lock by its own name, or the typical ones of a family by its name with a `*`.
fn named(name: &str, typical: &[&'static LockInfo]) -> Result<Vec<&'static LockInfo>, NoSuchLock> {
    let of_family =
        |lock: &&&LockInfo| name.strip_suffix('*').map(catalogue::canonical_name) == Some(lock.family.name);
    let found: Vec<_> = match catalogue::lock(name) {
        Some(lock) => vec![lock],
        None => typical.iter().filter(of_family).copied().collect(),
    };
    if found.is_empty() {
        return Err(NoSuchLock { name: name.to_owned() });
    }
    Ok(found)
}

/// The typical lock that meets the same faults: itself, or one of the same service whose data are in the same place.
fn like(lock: &LockInfo, typical: &[&'static LockInfo]) -> Option<&'static LockInfo> {
    let is_elsewhere = |lock: &LockInfo| lock.data == Data::Elsewhere;
    let of_family = || typical.iter().copied().filter(|it| it.family == lock.family);
    let itself = of_family().find(|it| *it == lock);
    let same_place = || of_family().find(|it| is_elsewhere(it) == is_elsewhere(lock));
    // A family without a typical lock gets the faults of a consensus cluster or of a single server.
    let has_leader = lock.family.aims.roles.iter().any(|role| role.name == "leader");
    let same_shape = || catalogue::lock(if has_leader { "etcd" } else { "redis" });
    itself.or_else(same_place).or_else(|| of_family().next()).or_else(same_shape)
}

/// Of each lock the ledger without a fence, with one that compares tokens if it has them, and with one that compares versions;
/// and invoices that know what was charged: who comes twice harms nobody there, and only his work is lost.
fn is_cell(Row { lock, fence, workload }: Row, has_fault: bool) -> bool {
    match (workload.name, fence) {
        ("ledger", FenceMode::Off) => true,
        ("ledger", fence) => has_fault && (fence == best_fence(lock) || fence == FenceMode::Cas),
        (_, fence) => has_fault && fence == FenceMode::Idempotency,
    }
}

/// One that compares the lock's tokens; versions if it has none.
fn best_fence(lock: &LockInfo) -> FenceMode {
    if applies(lock, FenceMode::ReadWrite) { FenceMode::ReadWrite } else { FenceMode::Cas }
}

impl Part {
    /// How many runs it takes.
    pub fn runs(&self) -> u64 {
        self.selection.runs()
    }
}

/// Runs all parts; `progress` is told of each finished run.
///
/// # Errors
/// [`RunError`].
pub fn run(
    parts: Vec<Part>,
    seeds: u64,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> Result<Matrix, RunError> {
    let mut matrix =
        Matrix { locks: Vec::new(), parts: Vec::new(), costs: Vec::new(), seeds, interrupted: false };
    // The last part has all that are a lock; what is none comes after them.
    for lock in parts.iter().rev().flat_map(|part| &part.scenario.locks) {
        if !matrix.locks.contains(lock) {
            matrix.locks.push(lock);
        }
    }
    for part in parts {
        let results = run_scenario(&part.scenario, &part.selection, options, progress)?;
        if results.interrupted {
            matrix.interrupted = true;
            return Ok(matrix);
        }
        matrix.parts.push(Finished { part, results });
    }
    let costs = matrix.locks.iter().map(|lock| matrix.cost(lock, options)).collect::<Result<_, _>>()?;
    Ok(Matrix { costs, ..matrix })
}
