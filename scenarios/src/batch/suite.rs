//! All scenarios against their expectations, and each run twice: what a team runs in CI.

mod document;

use std::path::{Path, PathBuf};
use std::time::Duration;

use thiserror::Error;

use crate::definition::scenario::{Row, Scenario};
use crate::definition::selection::Selection;
use crate::execution::exit::Exit;
use crate::execution::judge::{self, Failure};
use crate::execution::row::{Example, RowResult};
use crate::execution::runner::{Options, Results, RunError, run_scenario};
use crate::file::builtin::{self, LoadError};
use crate::file::folder::{Unreadable, files_below, is_path};
use crate::output::command_line::{Program, STDIN};

pub use document::{Document, SCHEMA};

/// How many seeds of each row are run a second time.
pub const REPEATED_SEEDS: u64 = 50;

/// What there is to run.
#[derive(Debug)]
pub struct Entry {
    /// What to type to get it again.
    pub file: String,
    /// The scenario, or why it is none.
    pub scenario: Result<Scenario, LoadError>,
}

/// What became of all scenarios.
#[derive(Debug)]
pub struct Report {
    /// How this program was started.
    pub program: Program,
    /// How many seeds of each row were asked for, if not the scenarios' own numbers.
    pub seeds: Option<u64>,
    /// Each of them, in order.
    pub outcomes: Vec<Outcome>,
}

/// What became of one file.
#[derive(Debug)]
pub struct Outcome {
    /// What to type to get it again.
    pub file: String,
    /// The verdict, or why there is none.
    pub verdict: Result<Verdict, Trouble>,
    /// How long that took.
    pub took: Duration,
}

/// Why there is no verdict.
#[derive(Debug, Error)]
pub enum Trouble {
    /// The scenario cannot be loaded.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// It cannot be run to its end.
    #[error(transparent)]
    Run(#[from] RunError),
    /// Somebody stopped the suite before.
    #[error("interrupted before it was finished")]
    Interrupted,
}

/// What became of one scenario.
#[derive(Debug)]
pub struct Verdict {
    /// The scenario, as it was run.
    pub scenario: Scenario,
    /// What its rows add up to.
    pub results: Results,
    /// Why its expectations were not judged, if there were too few seeds for that.
    pub not_judged: Option<String>,
    /// What was expected and did not hold.
    pub failures: Vec<Failure>,
    /// Whether the second run of its first seeds gave the same digests.
    pub deterministic: bool,
    /// What it means for the caller.
    pub exit: Exit,
}

/// How a file counts: each counts once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Status {
    /// Everything is as expected.
    Passed,
    /// Something is not as expected.
    Failed,
    /// Nothing speaks against it, but of some row nothing can be concluded.
    Inconclusive,
    /// Nothing was held against what is expected.
    NotJudged,
    /// It cannot be read, or there is a fault of ours.
    Error,
    /// The suite was interrupted before.
    Unfinished,
}

/// A fault of ours.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnFault {
    /// What is wrong.
    pub message: String,
    /// The run that shows it, if one run can.
    pub example: Option<(Row, Example)>,
}

impl Report {
    /// How many files count like this.
    pub fn count(&self, status: Status) -> usize {
        self.outcomes.iter().filter(|it| it.status() == status).count()
    }

    /// What it means for the caller: that a scenario was not judged is inconclusive.
    pub fn exit(&self) -> Exit {
        self.outcomes.iter().fold(Exit::AsExpected, |exit, it| exit.and(it.exit()))
    }
}

impl Outcome {
    /// Its file without the ending, which tells files of one name in several folders apart.
    pub fn name(&self) -> &str {
        let path = self.file.strip_prefix("./").unwrap_or(&self.file);
        match path {
            STDIN => "stdin",
            _ if is_toml(Path::new(path)) => &path[..path.len() - ".toml".len()],
            _ => path,
        }
    }

    /// How it counts.
    pub fn status(&self) -> Status {
        match &self.verdict {
            Err(Trouble::Interrupted) => Status::Unfinished,
            Err(_) => Status::Error,
            Ok(Verdict { exit: Exit::OurFault, .. }) => Status::Error,
            Ok(verdict) if verdict.why_not_judged().is_some() => Status::NotJudged,
            Ok(Verdict { exit: Exit::AsExpected, .. }) => Status::Passed,
            Ok(Verdict { exit: Exit::Inconclusive, .. }) => Status::Inconclusive,
            Ok(_) => Status::Failed,
        }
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

    /// Why it is an error, if it is one.
    pub fn errors(&self) -> Vec<String> {
        match &self.verdict {
            Ok(verdict) => verdict.own_faults().into_iter().map(|fault| fault.message).collect(),
            Err(trouble) => vec![trouble.to_string()],
        }
    }
}

impl Verdict {
    /// What is a fault of ours in it.
    pub fn own_faults(&self) -> Vec<OwnFault> {
        let message = format!(
            "the first {REPEATED_SEEDS} seeds have other histories on another number of threads: \
             this is a fault of ours, please report it"
        );
        let repetition = (!self.deterministic).then_some(OwnFault { message, example: None });
        let unexplained = self.results.rows.iter().filter_map(|row| {
            let example = row.first_unexplained?;
            let (lock, seed) = (row.row.lock.name, example.seed);
            let message = format!(
                "{lock}, seed {seed}: no rule explains a finding: this is a fault of ours, please report it"
            );
            Some(OwnFault { message, example: Some((row.row, example)) })
        });
        repetition.into_iter().chain(unexplained).collect()
    }

    /// Why nothing was held against what is expected.
    pub fn why_not_judged(&self) -> Option<String> {
        let expects_nothing = self.scenario.expectations.is_empty();
        let nothing = || "nothing is expected: there is no [[expect]] in the file".to_owned();
        self.not_judged.clone().or_else(|| expects_nothing.then(nothing))
    }

    /// Whether nothing is expected of a row.
    pub fn expects_nothing_of(&self, row: &RowResult) -> bool {
        self.scenario.expectations_of(row.row).next().is_none()
    }

    /// Why nothing can be concluded from a row, if nothing can.
    pub fn why_inconclusive(&self, row: &RowResult) -> Option<String> {
        row.inconclusive_reason(&self.scenario).map(|reason| format!("inconclusive: {reason}"))
    }
}

/// Why there is no suite.
#[expect(missing_docs, reason = "an error's message says what its fields are")]
#[derive(Debug, Error)]
pub enum SuiteError {
    /// A file that was named is not there.
    #[error(transparent)]
    Load(#[from] LoadError),
    /// A folder cannot be read.
    #[error(transparent)]
    Folder(#[from] Unreadable),
    /// A folder has no scenario.
    #[error("{path}: no scenario (*.toml) in this folder, nor in a folder in it", path = path.display())]
    Empty { path: PathBuf },
}

/// The scenarios of some folders and the folders in them, by name of file; without folders the ones that are compiled
/// in. A file that cannot be read or understood is one of them: the others can be run all the same.
///
/// # Errors
/// [`SuiteError`]: a folder or a file that is not there.
pub fn load(folders: &[PathBuf]) -> Result<Vec<Entry>, SuiteError> {
    let entry = |file: String| Entry { scenario: builtin::load(&file), file };
    if folders.is_empty() {
        return Ok(builtin::all().iter().map(|it| entry(it.name.to_owned())).collect());
    }
    let mut entries = Vec::new();
    for folder in folders {
        let is_folder = folder.is_dir();
        let files = if is_folder { files(folder)? } else { vec![folder.clone()] };
        for file in files {
            let path = file.to_string_lossy();
            // A file without a separator in its path is still a file here, and else it is the name of a scenario.
            let is_typed = path == STDIN || is_path(&path) || !file.exists();
            let path = if is_typed { path.into_owned() } else { format!("./{path}") };
            match entry(path) {
                Entry {
                    scenario: Err(error @ (LoadError::NotFound { .. } | LoadError::Unknown { .. })),
                    ..
                } if !is_folder => return Err(error.into()),
                entry => entries.push(entry),
            }
        }
    }
    Ok(entries)
}

fn is_toml(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("toml"))
}

fn files(folder: &Path) -> Result<Vec<PathBuf>, SuiteError> {
    let mut files = files_below(folder)?;
    files.retain(|path| is_toml(path));
    if files.is_empty() {
        return Err(SuiteError::Empty { path: folder.to_owned() });
    }
    Ok(files)
}

/// Runs a scenario with its own parameters, judges it, and runs its first seeds again on another number of threads
/// and in another order. With fewer seeds than its own it is not judged. If it is interrupted, nothing is known
/// of it.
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
    let results = run_scenario(&scenario, &selection, options, progress)?;
    let not_judged = not_judged(&scenario, &selection);
    let failures = if not_judged.is_none() { judge::expectations(&scenario, &results) } else { Vec::new() };
    let deterministic = repeats(&scenario, &selection, options, progress)?;
    let of_repetition = match deterministic {
        None => Exit::Interrupted,
        Some(true) => Exit::AsExpected,
        Some(false) => Exit::OurFault,
    };
    let exit = judge::exit(&results, &failures).and(of_repetition);
    let deterministic = deterministic.unwrap_or(true);
    Ok(Verdict { scenario, results, not_judged, failures, deterministic, exit })
}

/// How many runs [`run`] makes.
pub fn runs(scenario: &Scenario, seeds: Option<u64>) -> u64 {
    let selection = selection(scenario, seeds);
    selection.runs() + 2 * selection.at_most(REPEATED_SEEDS).runs()
}

fn selection(scenario: &Scenario, seeds: Option<u64>) -> Selection {
    let mut selection = Selection::all(scenario);
    for (_, own) in &mut selection.rows {
        *own = seeds.unwrap_or(*own);
    }
    selection
}

fn not_judged(scenario: &Scenario, selection: &Selection) -> Option<String> {
    if selection.is_judged(scenario) {
        return None;
    }
    let own = |(row, seeds): &(Row, u64)| (*row, *seeds, scenario.seeds.of(row.lock));
    let (row, seeds, own) = selection.rows.iter().map(own).find(|(_, seeds, own)| seeds < own)?;
    Some(format!("{seeds} seeds of {} were run, and what is expected is for {own}", row.lock.name))
}

/// Whether the first seeds have the same histories on one thread as on several in another order; unknown if it
/// was interrupted.
fn repeats(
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
    let is_whole = !one.interrupted && !several.interrupted;
    Ok(is_whole.then(|| one.digest() == several.digest()))
}
