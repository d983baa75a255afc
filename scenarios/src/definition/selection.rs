//! Selects the rows and seeds to run, from a scenario and the flags `--lock`, `--fence`, `--workload` and `--seeds`.
//!
//! A selection that would test nothing, or silently ignore a name, is an error.

use fencepost_checker::history::FenceMode;
use fencepost_input::distinct::distinct;
use fencepost_input::nearest::{after_colon, did_you_mean};
use fencepost_models::catalogue::{self, WORKLOADS};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::workload::WorkloadInfo;
use thiserror::Error;

use crate::definition::fault::strike::why_none_fires;
use crate::definition::fence_names::{fence_name, fence_names};
use crate::definition::lock_names;
use crate::definition::scenario::{Row, SEEDS_MAX, Scenario};
use crate::definition::unknown_lock::Advice;

/// The row and seed filters from the command line. An empty list means the scenario's own.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RowFilter {
    /// Names of locks or libraries, or of families with a `*` (`redis*`).
    pub locks: Vec<String>,
    /// Names of fence modes.
    pub fences: Vec<String>,
    /// Names of workloads.
    pub workloads: Vec<String>,
    /// Seeds `0..seeds` instead of the scenario's number.
    pub seeds: Option<u64>,
    /// A single seed to run instead of a range.
    pub seed: Option<u64>,
}

impl RowFilter {
    /// Selects one row by its names.
    pub fn one(lock: &str, fence: &str, workload: &str) -> RowFilter {
        let [locks, fences, workloads] = [lock, fence, workload].map(|name| vec![name.to_owned()]);
        RowFilter { locks, fences, workloads, ..RowFilter::default() }
    }
}

/// The rows and seeds to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    /// The rows in table order, each with its number of seeds.
    pub rows: Vec<(Row, u64)>,
    /// The first seed of every row.
    pub first_seed: u64,
}

/// An invalid selection.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SelectionError {
    /// A name is unknown.
    #[error("there is no {what} `{name}`{}\n{}", after_colon(nearest), alternatives(what, name, all))]
    Unknown {
        /// Lock, fence or workload.
        what: &'static str,
        name: String,
        /// A "did you mean" suggestion.
        nearest: Option<String>,
        all: String,
    },
    /// No selected fence applies to the selected locks and workloads.
    #[error("nothing to test: {0}")]
    Nothing(String),
    /// The scenario's fault cannot fire in a selected row.
    #[error(
        "a fault cannot fire for lock {lock} with workload {workload}: {why}\na run without the \
            scenario's fault would prove nothing"
    )]
    NoFault {
        lock: &'static str,
        workload: &'static str,
        /// The reason why the fault cannot fire.
        why: String,
    },
    /// A named lock, fence or workload is in no row.
    #[error("{what} {name} is in no row of the selection\n{FENCES_NEED}\nomit it, or widen the selection")]
    InNoRow {
        /// Lock, fence or workload.
        what: &'static str,
        name: String,
    },
    /// A seed is too large for JSON parsers to represent exactly.
    #[error("--{flag} {seed}: seeds are below 2^53 = {SEEDS_MAX}")]
    SeedTooLarge { flag: &'static str, seed: u64 },
    /// The number of seeds is zero.
    #[error("--seeds 0: at least one seed is needed")]
    NoSeeds,
}

/// Lists the valid names, except for locks, of which there are too many.
fn alternatives(what: &str, name: &str, all: &str) -> String {
    if what == "lock" { Advice::on_lock(name).help } else { format!("available: {all}") }
}

/// The hint for a fence that fits none of the selected locks and workloads.
const FENCES_NEED: &str = "`write` and `token` need a lock with tokens, `version` needs a workload that rewrites a record, and `idempotency` one that charges, such as `invoice` or `tick`";

impl Selection {
    /// Selects the scenario's own rows and seeds, except for rows that have a [conflict](Scenario::conflict).
    pub fn all(scenario: &Scenario) -> Selection {
        let seeds = |row: Row| (row, scenario.seeds.of(row.lock));
        let rows = scenario.rows().into_iter().filter(|row| scenario.conflict(*row).is_none());
        Selection { rows: rows.map(seeds).collect(), first_seed: 0 }
    }

    /// Applies the filters to a scenario. They may name locks that the scenario does not list.
    ///
    /// # Errors
    /// [`SelectionError`] if a name is unknown or the filters leave nothing to run.
    pub fn of(scenario: &Scenario, wanted: &RowFilter) -> Result<Selection, SelectionError> {
        let rows = candidates(scenario, wanted)?;
        let (rows, omitted): (Vec<Row>, _) =
            rows.into_iter().partition(|row| scenario.conflict(*row).is_none());
        // Each name had a row among the candidates, so only a conflict can have removed it.
        if rows.is_empty() || each_has_a_row(scenario, wanted, &rows).is_err() {
            let reasons = conflicts(scenario, &omitted).join("; ");
            return Err(SelectionError::Nothing(format!(
                "{reasons}\nselect another fence, workload, setting or lock"
            )));
        }
        let (first_seed, seeds) = match (wanted.seed, wanted.seeds) {
            (Some(seed), _) if seed >= SEEDS_MAX => {
                return Err(SelectionError::SeedTooLarge { flag: "seed", seed });
            }
            (_, Some(seed)) if seed > SEEDS_MAX => {
                return Err(SelectionError::SeedTooLarge { flag: "seeds", seed });
            }
            (_, Some(0)) => return Err(SelectionError::NoSeeds),
            (Some(seed), _) => (seed, Some(1)),
            (None, seeds) => (0, seeds),
        };
        let seeds = |row: Row| (row, seeds.unwrap_or_else(|| scenario.seeds.of(row.lock)));
        Ok(Selection { rows: rows.into_iter().map(seeds).collect(), first_seed })
    }

    /// Rejects a lock that a flag has added to the scenario, and that would escape one of its scheduled faults.
    ///
    /// # Errors
    /// [`SelectionError::NoFault`].
    pub fn check_faults(&self, scenario: &Scenario) -> Result<(), SelectionError> {
        self.rows.iter().try_for_each(|(row, _)| match scenario.escaped_fault(*row) {
            Some(why) => {
                Err(SelectionError::NoFault { lock: row.lock.name, workload: row.workload.name, why })
            }
            None => Ok(()),
        })
    }

    /// Describes the rows that [`Selection::of`] omits because they have a [conflict](Scenario::conflict).
    pub fn omissions(scenario: &Scenario, wanted: &RowFilter) -> Vec<String> {
        let reasons = conflicts(scenario, &candidates(scenario, wanted).unwrap_or_default());
        reasons.iter().map(|reason| format!("Some rows are left out, because {reason}.")).collect()
    }

    /// Returns `true` if all of the scenario's expectations apply: the rows and parameters are the file's own, with at
    /// least its number of seeds.
    pub fn is_judged(&self, scenario: &Scenario) -> bool {
        let own_rows = scenario.rows();
        let is_complete =
            |(row, seeds): &(Row, u64)| own_rows.contains(row) && *seeds >= scenario.seeds.of(row.lock);
        !scenario.is_modified() && self.first_seed == 0 && self.rows.iter().all(is_complete)
    }

    /// Returns a copy with at most `seeds` seeds per row.
    #[must_use]
    pub fn at_most(&self, seeds: u64) -> Selection {
        let rows = self.rows.iter().map(|(row, all)| (*row, seeds.min(*all))).collect();
        Selection { rows, first_seed: self.first_seed }
    }

    /// Returns the total number of runs.
    pub fn runs(&self) -> u64 {
        self.rows.iter().map(|(_, seeds)| seeds).sum()
    }
}

/// Returns the rows that the filters name, whether or not they have a conflict.
fn candidates(scenario: &Scenario, wanted: &RowFilter) -> Result<Vec<Row>, SelectionError> {
    let locks = locks(scenario, &wanted.locks)?;
    let workloads = workloads(scenario, &wanted.workloads)?;
    let fences = fences(scenario, &wanted.fences)?;
    let rows = scenario.rows_of(&locks, &workloads, fences.as_deref());
    if rows.is_empty() {
        return Err(SelectionError::Nothing(format!(
            "fence {} does not apply to lock {} with workload {}\n{FENCES_NEED}",
            names(fences.iter().flatten().map(|fence| fence_name(*fence))),
            names(locks.iter().map(|lock| lock.name)),
            names(workloads.iter().map(|workload| workload.name)),
        )));
    }
    for row in &rows {
        let why = why_none_fires(scenario.faults_of(row.lock), *row);
        // A listed lock is inconclusive instead, so that the file's other rows still run.
        let premise = || scenario.missing_premise(row.lock).filter(|_| !scenario.locks.contains(&row.lock));
        if let Some(why) = why.or_else(premise) {
            return Err(SelectionError::NoFault { lock: row.lock.name, workload: row.workload.name, why });
        }
    }
    each_has_a_row(scenario, wanted, &rows)?;
    Ok(rows)
}

/// States each distinct conflict among `rows`, with the rows that have it.
fn conflicts(scenario: &Scenario, rows: &[Row]) -> Vec<String> {
    let conflicting = Vec::from_iter(rows.iter().filter_map(|row| Some((row, scenario.conflict(*row)?))));
    let describe = |reason| {
        let affected = || conflicting.iter().filter(|(_, own)| *own == reason).map(|(row, _)| row);
        let locks = distinct(affected().map(|row| row.lock.name)).join(" or ");
        let fences = distinct(affected().map(|row| fence_name(row.fence))).join(" or ");
        let workloads = distinct(affected().map(|row| row.workload.name)).join(" or ");
        format!("{locks} cannot run with fence {fences} in workload {workloads}: {reason}")
    };
    distinct(conflicting.iter().map(|(_, reason)| *reason)).into_iter().map(describe).collect()
}

/// Rejects a requested name that would otherwise be silently ignored.
fn each_has_a_row(scenario: &Scenario, wanted: &RowFilter, rows: &[Row]) -> Result<(), SelectionError> {
    let check = |what, names: &[String], is_in: &dyn Fn(&str, &Row) -> bool| {
        let unused = names.iter().find(|name| !rows.iter().any(|row| is_in(name, row)));
        unused.map_or(Ok(()), |name| Err(SelectionError::InNoRow { what, name: name.clone() }))
    };
    check("lock", &wanted.locks, &|name, row| locks_named(scenario, name).contains(&row.lock))?;
    check("fence", &wanted.fences, &|name, row| catalogue::fence(name) == Some(row.fence))?;
    check("workload", &wanted.workloads, &|name, row| row.workload.name == name)
}

fn locks(scenario: &Scenario, wanted: &[String]) -> Result<Vec<&'static LockInfo>, SelectionError> {
    if wanted.is_empty() {
        return Ok(scenario.placed_locks());
    }
    let mut found: Vec<&'static LockInfo> = Vec::new();
    for name in wanted {
        let these = locks_named(scenario, name);
        if these.is_empty() {
            let (nearest, all) = (Some(Advice::on_lock(name).reason), lock_names::all().join(", "));
            return Err(SelectionError::Unknown { what: "lock", name: name.clone(), nearest, all });
        }
        found.extend(these);
    }
    Ok(distinct(found))
}

/// Resolves a lock or family name. A family means its locks in the scenario or, if there are none, all of its
/// locks.
fn locks_named(scenario: &Scenario, name: &str) -> Vec<&'static LockInfo> {
    let all = lock_names::locks_named(name);
    let listed: Vec<_> = all.iter().copied().filter(|lock| scenario.locks.contains(lock)).collect();
    let chosen = if listed.is_empty() { all } else { listed };
    distinct(chosen.into_iter().map(|lock| scenario.placed(lock)))
}

fn workloads(scenario: &Scenario, wanted: &[String]) -> Result<Vec<&'static WorkloadInfo>, SelectionError> {
    if wanted.is_empty() {
        return Ok(scenario.workloads.clone());
    }
    let named = |name: &String| {
        catalogue::workload(name)
            .ok_or_else(|| unknown("workload", name, WORKLOADS.iter().map(|workload| workload.name)))
    };
    wanted.iter().map(named).collect::<Result<Vec<_>, _>>().map(distinct)
}

/// Resolves the names of fences. `None` stands for every applicable fence without a known flaw.
fn fences(scenario: &Scenario, wanted: &[String]) -> Result<Option<Vec<FenceMode>>, SelectionError> {
    if wanted.is_empty() {
        return Ok(scenario.fences.clone());
    }
    let named = |name: &String| catalogue::fence(name).ok_or_else(|| unknown("fence", name, fence_names()));
    wanted.iter().map(named).collect::<Result<_, _>>().map(Some)
}

fn unknown<'a>(what: &'static str, name: &str, all: impl Iterator<Item = &'a str> + Clone) -> SelectionError {
    SelectionError::Unknown {
        what,
        name: name.to_owned(),
        nearest: did_you_mean(name, all.clone()),
        all: names(all),
    }
}

fn names<'a>(names: impl Iterator<Item = &'a str>) -> String {
    names.collect::<Vec<_>>().join(", ")
}
