//! Runs a set of scenarios for CI, checking their expectations and their determinism.

mod designs;
mod document;
pub mod merge;
pub mod report;

use std::path::{Path, PathBuf};
use std::time::Duration;

use fencepost_checker::Digest;
use fencepost_input::load::LoadError;
use fencepost_input::shell::{Program, STDIN};
use fencepost_reports::exit::Exit;
use fencepost_scenarios::definition::scenario::{Row, Scenario};
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::row::{Example, RowResult};
use fencepost_scenarios::execution::runner::{Options, Results, RunError, run_scenario};
use fencepost_scenarios::experiment::expectations::missed_expectations;
use fencepost_scenarios::experiment::recurrence::nearby_runs;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::file::folder::{Unreadable, files_below, is_path};
use fencepost_scenarios::verdict::judge::{self, Failure};
use thiserror::Error;

use crate::shard::Shard;

pub use designs::{DesignEntry, DesignOutcome, Whole, take_designs};
pub use document::{Document, SHARD_SCHEMAS};
pub use merge::{MergeError, Merged, merge};

/// The number of seeds per row that the determinism check repeats.
pub(crate) const REPEATED_SEEDS: u64 = 50;

/// One scenario of a suite.
#[derive(Debug)]
pub struct Entry {
    /// The name or path that loads the scenario.
    pub file: String,
    /// The scenario, or the error from loading it.
    pub scenario: Result<Scenario, LoadError>,
}

/// One shard of a suite. Scenario files are dealt to the shards in turn.
#[derive(Debug)]
pub struct Part {
    shard: Shard,
    /// The positions of the shard's entries in the whole suite.
    positions: Vec<u64>,
    /// The number of scenarios in the whole suite.
    scenarios: u64,
    design_positions: Vec<u64>,
    /// The digest of the whole suite's files.
    inputs: Digest,
}

impl Part {
    /// Removes the entries that belong to other shards.
    pub fn select(entries: &mut Vec<Entry>, shard: Shard) -> Part {
        let sources = Vec::from_iter(entries.iter().map(|entry| {
            let source = entry.scenario.as_ref().ok().map(|scenario| &scenario.source);
            (&entry.file, source)
        }));
        let inputs = Digest::of(&serde_json::to_vec(&sources).expect("plain data"));
        let scenarios = entries.len() as u64;
        let (positions, own) =
            (0..).zip(entries.drain(..)).filter(|(position, _)| shard.contains(*position)).unzip();
        *entries = own;
        Part { shard, positions, scenarios, design_positions: Vec::new(), inputs }
    }
}

/// The results of a suite.
#[derive(Debug)]
pub struct Report {
    /// The command prefix for reproduction commands.
    pub program: Program,
    /// The requested seeds per row, or `None` for each scenario's own number.
    pub seeds: Option<u64>,
    /// The outcome of each scenario, in run order.
    pub outcomes: Vec<Outcome>,
}

/// The outcome of one file.
#[derive(Debug)]
pub struct Outcome {
    /// The name or path that loads the scenario.
    pub file: String,
    /// The verdict, or the error that prevented one.
    pub verdict: Result<Verdict, Trouble>,
    /// The elapsed wall time.
    pub elapsed: Duration,
}

/// The reason why a scenario has no verdict.
#[derive(Debug, Error)]
pub enum Trouble {
    /// The scenario cannot be loaded.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// The run failed.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The suite was interrupted before the scenario finished.
    #[error("interrupted before it finished")]
    Interrupted,
}

/// The verdict on one scenario.
#[derive(Debug)]
pub struct Verdict {
    /// The scenario, as it was run.
    pub scenario: Scenario,
    /// Its results.
    pub results: Results,
    /// The reason why the expectations are undecided, if too few seeds were run. Some may have failed already.
    pub not_judged: Option<String>,
    /// The expectations that failed.
    pub failures: Vec<Failure>,
    /// Whether the second run of its first seeds gave the same digests.
    pub(crate) deterministic: bool,
    /// The exit status for this scenario.
    pub exit: Exit,
}

/// The status of one file in a suite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// Every expectation held.
    Passed,
    /// An expectation failed.
    Failed,
    /// No expectation failed, but a row is inconclusive.
    Inconclusive,
    /// No expectation was evaluated.
    NotJudged,
    /// The file could not be loaded or run, or an internal error occurred.
    Error,
    /// The suite was interrupted before the file finished.
    Unfinished,
}

/// An internal error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnFault {
    /// The error message.
    pub message: String,
    /// A run that reproduces the error, if a single run can.
    pub example: Option<(Row, Example)>,
}

impl Report {
    /// Returns the number of files with this status.
    pub fn count(&self, status: Status) -> usize {
        self.outcomes.iter().filter(|outcome| outcome.status() == status).count()
    }

    /// Returns the files that [reproduce](Outcome::reproduces) a failure, sorted.
    pub(crate) fn reproduced(&self) -> Vec<String> {
        let mut files = Vec::from_iter(
            self.outcomes.iter().filter(|outcome| outcome.reproduces()).map(|outcome| outcome.file.clone()),
        );
        files.sort();
        files
    }

    /// Returns the exit status of the suite. A scenario that was not judged counts as inconclusive.
    pub(crate) fn exit(&self) -> Exit {
        self.outcomes.iter().fold(Exit::AsExpected, |exit, outcome| exit.and(outcome.exit()))
    }
}

impl Outcome {
    /// Returns the path without its extension, which distinguishes files of the same name in different directories.
    pub fn name(&self) -> &str {
        let path = self.file.strip_prefix("./").unwrap_or(&self.file);
        match path {
            STDIN => "stdin",
            _ if is_toml(Path::new(path)) => &path[..path.len() - ".toml".len()],
            _ => path,
        }
    }

    /// Classifies the outcome.
    pub fn status(&self) -> Status {
        match &self.verdict {
            Err(Trouble::Interrupted) => Status::Unfinished,
            Err(_) => Status::Error,
            Ok(Verdict { exit: Exit::InternalError, .. }) => Status::Error,
            Ok(verdict) if verdict.why_not_judged().is_some() && !verdict.has_missed_limit() => {
                Status::NotJudged
            }
            Ok(Verdict { exit: Exit::AsExpected, .. }) => Status::Passed,
            Ok(Verdict { exit: Exit::Inconclusive, .. }) => Status::Inconclusive,
            Ok(_) => Status::Failed,
        }
    }

    /// Returns `true` if the file expects only failures, and they occurred. Its status is [`Status::Passed`].
    pub(crate) fn reproduces(&self) -> bool {
        self.status() == Status::Passed
            && self.verdict.as_ref().is_ok_and(|verdict| verdict.scenario.expects_only_failures())
    }

    fn exit(&self) -> Exit {
        let not_judged =
            if self.status() == Status::NotJudged { Exit::Inconclusive } else { Exit::AsExpected };
        match &self.verdict {
            Ok(verdict) => verdict.exit.and(not_judged),
            Err(Trouble::Load(_)) => Exit::BadInput,
            Err(Trouble::Run(error)) => error.exit(),
            Err(Trouble::Interrupted) => Exit::Interrupted,
        }
    }

    /// Returns the messages of load, run and internal errors.
    pub(crate) fn errors(&self) -> Vec<String> {
        match &self.verdict {
            Ok(verdict) => verdict.internal_errors().into_iter().map(|fault| fault.message).collect(),
            Err(error) => vec![error.to_string()],
        }
    }
}

impl Verdict {
    /// Returns the internal errors: nondeterminism and unexplained findings.
    pub fn internal_errors(&self) -> Vec<OwnFault> {
        let message = format!(
            "the first {REPEATED_SEEDS} seeds produce different histories with a different thread \
                count: this is an internal error, please report it"
        );
        let repetition = (!self.deterministic).then_some(OwnFault { message, example: None });
        let unexplained = self.results.rows.iter().filter_map(|row| {
            let example = row.first_unexplained?;
            let (lock, seed) = (row.row.lock.name, example.seed);
            let message = format!(
                "{lock}, seed {seed}: no rule explains a finding: this is an internal error, please report it"
            );
            Some(OwnFault { message, example: Some((row.row, example)) })
        });
        repetition.into_iter().chain(unexplained).collect()
    }

    /// Returns why no expectation was evaluated, or `None` if they were.
    pub(crate) fn why_not_judged(&self) -> Option<String> {
        let expects_nothing = self.scenario.expectations.is_empty();
        let nothing = || "nothing is expected: there is no [[expect]] in the file".to_owned();
        self.not_judged.clone().or_else(|| expects_nothing.then(nothing))
    }

    /// Returns `true` if the runs have missed an expectation, although they were too few to meet the others.
    pub(crate) fn has_missed_limit(&self) -> bool {
        self.not_judged.is_some() && !self.failures.is_empty()
    }

    /// Returns `true` if no expectation selects the row.
    pub(crate) fn expects_nothing_of(&self, row: &RowResult) -> bool {
        self.scenario.expectations_of(row.row).next().is_none()
    }

    /// Returns why a row is inconclusive, or `None` if it is not.
    pub(crate) fn why_inconclusive(&self, row: &RowResult) -> Option<String> {
        row.inconclusive_reason(&self.scenario).map(|reason| format!("inconclusive: {reason}"))
    }
}

/// An error from collecting the scenarios of a suite.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Debug, Error)]
pub enum SuiteError {
    /// A named file or scenario does not exist.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// A directory cannot be read.
    #[error(transparent)]
    Folder(#[from] Unreadable),
    /// A directory contains no scenario.
    #[error("{path}: no scenario (*.toml) in this directory or below it", path = path.display())]
    Empty { path: PathBuf },
}

/// Loads the scenarios at or below each path, sorted by file name, or the built-in scenarios if there are no paths.
/// An unreadable or invalid file still gets an entry, so that the others can run.
///
/// # Errors
/// [`SuiteError`] if a path does not exist, or a directory is unreadable or has no scenario.
pub fn load(paths: &[PathBuf]) -> Result<Vec<Entry>, SuiteError> {
    let entry = |file: String| Entry { scenario: builtin::load(&file), file };
    if paths.is_empty() {
        return Ok(builtin::all().iter().map(|builtin| entry(builtin.name.to_owned())).collect());
    }
    let mut entries = Vec::new();
    for folder in paths {
        let is_directory = folder.is_dir();
        let files = if is_directory { files(folder)? } else { vec![folder.clone()] };
        for file in files {
            let path = file.to_string_lossy();
            // A bare name is a file if one exists, and a built-in scenario otherwise.
            let is_typed = path == STDIN || is_path(&path) || !file.exists();
            let path = if is_typed { path.into_owned() } else { format!("./{path}") };
            match entry(path) {
                Entry {
                    scenario: Err(error @ (LoadError::NotFound { .. } | LoadError::Unknown { .. })),
                    ..
                } if !is_directory => return Err(error.into()),
                entry => entries.push(entry),
            }
        }
    }
    Ok(entries)
}

fn is_toml(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("toml"))
}

/// Returns the TOML files at or below a directory. Fails if there are none.
fn files(folder: &Path) -> Result<Vec<PathBuf>, SuiteError> {
    let mut files = files_below(folder)?;
    files.retain(|path| is_toml(path));
    if files.is_empty() {
        return Err(SuiteError::Empty { path: folder.to_owned() });
    }
    Ok(files)
}

/// Runs a scenario and evaluates its expectations, as far as `seeds` can decide them. That includes the search
/// for a failure that is marked as fixed. Then repeats its first seeds with a different thread count and order.
/// An interrupted run proves nothing.
///
/// # Errors
/// [`RunError`].
pub fn run(
    scenario: Scenario,
    seeds: Option<u64>,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> Result<Verdict, RunError> {
    let selection = selection(&scenario, seeds);
    let mut results = run_scenario(&scenario, &selection, options, progress)?;
    let failures = missed_expectations(&scenario, &mut results, options, progress)?;
    let not_judged = not_judged(&scenario, &selection);
    let deterministic = check_determinism(&scenario, &selection, options, progress)?;
    let of_repetition = match deterministic {
        None => Exit::Interrupted,
        Some(true) => Exit::AsExpected,
        Some(false) => Exit::InternalError,
    };
    let exit = judge::exit(&results, &failures).and(of_repetition);
    let deterministic = deterministic.unwrap_or(true);
    Ok(Verdict { scenario, results, not_judged, failures, deterministic, exit })
}

/// Returns the number of simulations that [`run`] performs, unless a failure ends the search for it early.
pub fn runs(scenario: &Scenario, seeds: Option<u64>) -> u64 {
    let selection = selection(scenario, seeds);
    let searched = selection.rows.iter().filter(|_| selection.is_judged(scenario));
    let nearby: u64 = searched.map(|(row, _)| nearby_runs(scenario, *row)).sum();
    selection.runs() + nearby + 2 * selection.at_most(REPEATED_SEEDS).runs()
}

/// Selects every row, with `seeds` in place of its own number if that is given.
fn selection(scenario: &Scenario, seeds: Option<u64>) -> Selection {
    let mut selection = Selection::all(scenario);
    for (_, own) in &mut selection.rows {
        *own = seeds.unwrap_or(*own);
    }
    selection
}

/// Returns why the expectations cannot be evaluated, or `None` if enough seeds are selected.
fn not_judged(scenario: &Scenario, selection: &Selection) -> Option<String> {
    if selection.is_judged(scenario) {
        return None;
    }
    let own = |(row, seeds): &(Row, u64)| (*row, *seeds, scenario.seeds.of(row.lock));
    let (row, seeds, own) = selection.rows.iter().map(own).find(|(_, seeds, own)| seeds < own)?;
    Some(format!("{seeds} seeds of {} were run, but the expectations need {own}", row.lock.name))
}

/// Checks that the first seeds produce the same histories on one thread as on several in shuffled order. Returns
/// `None` if interrupted.
fn check_determinism(
    scenario: &Scenario,
    selection: &Selection,
    options: &Options,
    progress: &(dyn Fn() + Sync),
) -> Result<Option<bool>, RunError> {
    let first = selection.at_most(REPEATED_SEEDS);
    let one = Options { threads: 1, shuffle: None, ..*options };
    let several = Options { threads: options.threads.max(2), shuffle: Some(REPEATED_SEEDS), ..*options };
    let one = run_scenario(scenario, &first, &one, progress)?;
    let several = run_scenario(scenario, &first, &several, progress)?;
    let is_complete = !one.interrupted && !several.interrupted;
    Ok(is_complete.then(|| one.digest() == several.digest()))
}
