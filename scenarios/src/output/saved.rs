//! Writes and reads saved runs. Each is a directory with `run.json` and `history.jsonl`.
//!
//! `run.json` holds every input of the run (scenario text, row, seed and fault schedule) and the digest of its
//! history. To run an edited schedule, remove `digest`, because the history will differ.

mod history;
mod stored;

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use fencepost_checker::{Digest, jsonl};
use fencepost_input::diagnostic::ScenarioError;
use fencepost_input::quantity::Span;
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_reports::whole_file::Draft;
use fencepost_sim::fault::Fault;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::definition::fault::scene::Scene;
use crate::definition::fault::{exactly, valid};
use crate::definition::fence_names::fence_name;
use crate::definition::scenario::{Row, SEEDS_MAX, Scenario, applies};
use crate::execution::panic;
use crate::execution::runner::run_seed;
use crate::output::build::{Build, is_built_in};

pub use history::{HistoryMismatch, history_of, is_history_of};
pub use stored::{StoredHistory, StoredHistoryError};

/// Name and version of the format.
pub const SCHEMA: &str = "fencepost.run/1";

/// The revision of the simulator and the built-in models. Within one revision, a scenario text, row and seed always
/// produce the same history, as far as the pinned runs of `tests/checks/revision.rs` show. Opening a saved run does not
/// rely on that.
pub const MODEL_REVISION: u32 = 13;

/// The contents of `run.json`.
#[expect(missing_docs, reason = "the field names are self-explanatory")]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "RunFile")]
pub struct SavedRun {
    /// [`SCHEMA`].
    pub schema: String,
    /// The Fencepost version that saved the run.
    pub version: String,
    pub scenario: SavedScenario,
    pub lock: String,
    pub fence: String,
    pub workload: String,
    pub seed: u64,
    /// The fault schedule.
    pub faults: Vec<Fault>,
    /// The digest of its history.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub digest: Option<Digest>,
}

/// The layout of `run.json`: a [`SavedRun`], whose fields are fixed by the public API, and the code that saved it.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RunFile {
    schema: String,
    version: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    model_revision: Option<u32>,
    /// Absent before version 0.1.2, and for a run on real servers.
    #[serde(default, skip_serializing_if = "Build::is_absent")]
    build: Build,
    /// The notes of a measurement on real servers. Empty for a simulation.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    live: Vec<String>,
    scenario: SavedScenario,
    lock: String,
    fence: String,
    workload: String,
    seed: u64,
    faults: Vec<Fault>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    digest: Option<Digest>,
}

impl From<RunFile> for SavedRun {
    fn from(file: RunFile) -> Self {
        let RunFile { schema, version, scenario, lock, fence, workload, seed, faults, digest, .. } = file;
        SavedRun { schema, version, scenario, lock, fence, workload, seed, faults, digest }
    }
}

impl From<SavedRun> for RunFile {
    fn from(run: SavedRun) -> Self {
        let SavedRun { schema, version, scenario, lock, fence, workload, seed, faults, digest } = run;
        // The code of an outside lock can change at any time, so no revision describes it.
        let model_revision = catalogue::lock(&lock).is_some_and(is_built_in).then_some(MODEL_REVISION);
        let live = Vec::new();
        RunFile {
            schema,
            version,
            model_revision,
            build: Build::running(),
            live,
            scenario,
            lock,
            fence,
            workload,
            seed,
            faults,
            digest,
        }
    }
}

/// The scenario of a saved run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedScenario {
    /// The name of the scenario when it was run.
    pub name: String,
    /// The text of the file, with overrides applied.
    pub text: String,
}

/// The fields of `run.json` that every version writes.
#[expect(missing_docs, reason = "they are those of [`SavedRun`]")]
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Labels {
    pub version: String,
    pub lock: String,
    pub fence: String,
    pub workload: String,
    pub seed: u64,
}

impl Labels {
    /// Returns `true` if a different Fencepost version saved the run.
    pub fn is_of_another_version(&self) -> bool {
        self.version != env!("CARGO_PKG_VERSION")
    }
}

/// Returns the numbers of a version such as `0.1.2`, in the order of releases, or `None` if it has another form.
fn release_numbers(version: &str) -> Option<Vec<u32>> {
    version.split('.').map(|number| number.parse().ok()).collect()
}

/// An error from saving a run.
#[derive(Debug, Error)]
#[error("{path}: {error}", path = path.display())]
pub struct SaveError {
    path: PathBuf,
    error: io::Error,
}

/// An error from loading a saved run.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Debug, Error)]
pub enum SavedError {
    /// The file cannot be read.
    #[error("{path}: {error}")]
    Unreadable { path: String, error: io::Error },
    /// The file is not a valid `run.json`.
    #[error(
        "{path}:{line}:{column}: this is not a run file: {message}\nexpected a `run.json` that `fencepost scenario NAME --save DIR` wrote"
    )]
    NotARun {
        path: String,
        /// The 1-based line.
        line: usize,
        /// The 1-based column.
        column: usize,
        message: String,
    },
    /// The schema is unsupported.
    #[error("{path}: the schema is {found:?}, expected {SCHEMA:?}")]
    Schema { path: String, found: String },
    /// Another version wrote it, in a form that this one cannot read.
    #[error(
        "{path}: this run was saved by version {found}, in a form that version {ours} cannot read\ninstall version {found}, or run the scenario again"
    )]
    Version {
        path: String,
        /// The version that saved the run.
        found: String,
        /// The current version.
        ours: &'static str,
    },
    /// The embedded scenario is invalid.
    #[error("{path}: the scenario in this run file is invalid\n{error}")]
    Scenario { path: String, error: Box<ScenarioError> },
    /// The seed is out of range.
    #[error("{path}: seed {seed} is too large: seeds are below 2^53")]
    Seed { path: String, seed: u64 },
    /// A fault is invalid.
    #[error("{path}: fault {number}: {message}")]
    Fault {
        path: String,
        /// The 1-based index of the fault.
        number: usize,
        message: String,
    },
    /// Its row does not exist.
    #[error("{path}: there is no lock {lock:?} with fence {fence:?} and workload {workload:?}")]
    Row {
        path: String,
        /// The lock that it names.
        lock: String,
        /// The fence mode that it names.
        fence: String,
        /// The workload that it names.
        workload: String,
    },
}

impl SavedRun {
    /// Captures the inputs and digest of a run.
    pub fn new(scenario: &Scenario, row: Row, config: &RunConfig, digest: Digest) -> SavedRun {
        SavedRun {
            schema: SCHEMA.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            scenario: SavedScenario {
                name: scenario.name.clone(),
                text: scenario.source_with_overrides().to_owned(),
            },
            lock: row.lock.name.to_owned(),
            fence: fence_name(row.fence).to_owned(),
            workload: row.workload.name.to_owned(),
            seed: config.seed,
            faults: config.faults.clone(),
            digest: Some(digest),
        }
    }

    /// Returns the name of the run's directory.
    pub fn folder_name(&self) -> String {
        folder_name([&self.scenario.name, &self.lock, &self.fence, &self.workload], self.seed)
    }

    /// Writes `run.json` and `history.jsonl` to a subdirectory of `parent`, and returns its path. A failed or
    /// interrupted write leaves the earlier run or none, never a part or a mixture.
    ///
    /// # Errors
    /// [`SaveError`] names the file.
    pub fn write(&self, parent: &Path, output: &RunOutput) -> Result<PathBuf, SaveError> {
        self.write_as(&self.clone().into(), parent, output)
    }

    /// Writes a real run like [`write`](Self::write), with the notes of its measurement and without a model revision.
    ///
    /// # Errors
    /// [`SaveError`] names the file.
    pub fn write_measured(
        &self,
        parent: &Path,
        output: &RunOutput,
        notes: &[String],
    ) -> Result<PathBuf, SaveError> {
        let (model_revision, build, live) = (None, Build::default(), notes.to_vec());
        self.write_as(&RunFile { model_revision, build, live, ..self.clone().into() }, parent, output)
    }

    fn write_as(&self, run: &RunFile, parent: &Path, output: &RunOutput) -> Result<PathBuf, SaveError> {
        let directory = parent.join(self.folder_name());
        let at = |path: PathBuf| move |error| SaveError { path, error };
        let in_file = |name: &str| at(directory.join(name));
        let write_into = |place: &Path| {
            let (history_path, run_path) = (place.join("history.jsonl"), place.join("run.json"));
            let history =
                Draft::new(&history_path, |file| jsonl::write(&output.header, &output.entries, file))
                    .map_err(in_file("history.jsonl"))?;
            let description = Draft::new(&run_path, |file| {
                serde_json::to_writer_pretty(&mut *file, run)?;
                file.write_all(b"\n")
            })
            .map_err(in_file("run.json"))?;
            // Without this file there is no run, so an old one never describes the new history.
            if let Err(error) = fs::remove_file(&run_path)
                && error.kind() != ErrorKind::NotFound
            {
                return Err(in_file("run.json")(error));
            }
            history.commit().map_err(in_file("history.jsonl"))?;
            description.commit().map_err(in_file("run.json"))
        };
        if !directory.is_dir() {
            fs::create_dir_all(parent).map_err(at(parent.to_owned()))?;
            let draft = tempfile::Builder::new().prefix(".run.").suffix(".part").tempdir_in(parent);
            let draft = draft.map_err(at(directory.clone()))?;
            write_into(draft.path())?;
            match fs::rename(draft.path(), &directory) {
                Ok(()) => return Ok(directory),
                // Another process has just saved the same run.
                Err(_) if directory.is_dir() => {}
                Err(error) => return Err(SaveError { path: directory, error }),
            }
        }
        // An existing directory stays, because it may hold other files too.
        write_into(&directory)?;
        Ok(directory)
    }

    /// Reads the labels of a run saved by any version. `path` is a `run.json` or its directory.
    ///
    /// # Errors
    /// [`SavedError`].
    pub fn labels(path: &Path) -> Result<Labels, SavedError> {
        let (path, text) = read_run_file(path)?;
        parsed(&path, &text)
    }

    /// Reads the notes of a run that was measured on real servers. A simulated run has none.
    ///
    /// # Errors
    /// [`SavedError`].
    pub fn measurement_notes(path: &Path) -> Result<Vec<String>, SavedError> {
        #[derive(Deserialize)]
        struct Notes {
            #[serde(default)]
            live: Vec<String>,
        }
        let (path, text) = read_run_file(path)?;
        parsed(&path, &text).map(|Notes { live }| live)
    }

    /// Reads a run. `path` is a `run.json` or its directory.
    ///
    /// # Errors
    /// [`SavedError`].
    pub fn read(path: &Path) -> Result<SavedRun, SavedError> {
        Self::read_with_revision(path).map(|(run, _)| run)
    }

    /// Reads a run and the [`MODEL_REVISION`] that produced it, or `None` if that was not recorded.
    ///
    /// # Errors
    /// [`SavedError`].
    pub fn read_with_revision(path: &Path) -> Result<(SavedRun, Option<u32>), SavedError> {
        let file = Self::read_file(path)?;
        let revision = file.model_revision;
        Ok((file.into(), revision))
    }

    /// Returns `true` if the running executable saved the run at `path`, and must therefore reproduce it.
    ///
    /// # Errors
    /// [`SavedError`].
    pub fn is_from_this_build(path: &Path) -> Result<bool, SavedError> {
        let RunFile { version, build, .. } = Self::read_file(path)?;
        Ok(version == env!("CARGO_PKG_VERSION") && build.conflict(&Build::running()).is_none())
    }

    /// Returns `true` if the current models simulate this run with its saved digest. A run that they refuse, or on which
    /// they fail, is not reproduced.
    pub fn is_reproduced(&self) -> bool {
        let simulate = || {
            let (_, _, config) = self.restore(Path::new("")).ok()?;
            run_seed(&config).ok().map(|result| result.digest)
        };
        panic::caught(simulate).is_ok_and(|digest| digest.is_some() && digest == self.digest)
    }

    fn read_file(path: &Path) -> Result<RunFile, SavedError> {
        let (path, text) = read_run_file(path)?;
        // Schema and version first: a file of another version may have other fields.
        #[derive(Deserialize)]
        struct Header {
            schema: String,
            version: String,
        }
        let header: Header = parsed(&path, &text)?;
        if header.schema != SCHEMA {
            return Err(SavedError::Schema { path, found: header.schema });
        }
        let ours = env!("CARGO_PKG_VERSION");
        // This version reads every file of its predecessors, so one of those that it cannot read is damaged.
        let is_newer_or_unknown =
            release_numbers(&header.version).is_none_or(|found| Some(found) > release_numbers(ours));
        match parsed(&path, &text) {
            Err(_) if is_newer_or_unknown => Err(SavedError::Version { path, found: header.version, ours }),
            file => file,
        }
    }

    /// Rebuilds the scenario, row and configuration of a run that was read from `path`.
    ///
    /// # Errors
    /// [`SavedError`] if the scenario, seed, row or a fault is invalid.
    pub fn restore(&self, path: &Path) -> Result<(Scenario, Row, RunConfig), SavedError> {
        let path = path.display().to_string();
        // Line numbers refer to the embedded text, not to `run.json`.
        let label = format!("scenario text in {path}");
        let scenario = Scenario::parse(&self.scenario.name, &label, &self.scenario.text);
        let scenario =
            scenario.map_err(|error| SavedError::Scenario { path: path.clone(), error: Box::new(error) })?;
        let scenario = Scenario { argument: path.clone(), ..scenario };
        if self.seed >= SEEDS_MAX {
            return Err(SavedError::Seed { path, seed: self.seed });
        }
        let row = self.row().filter(|row| scenario.supports(row.lock, row.fence)).ok_or_else(|| {
            SavedError::Row {
                path: path.clone(),
                lock: self.lock.clone(),
                fence: self.fence.clone(),
                workload: self.workload.clone(),
            }
        })?;
        let mut config = scenario.run_config(row, self.seed);
        // The schedule may have been edited, so it is validated like that of a scenario file.
        for (index, fault) in self.faults.iter().enumerate() {
            let invalid = |message| SavedError::Fault { path: path.clone(), number: index + 1, message };
            let scene = Scene::of([config.lock], [config.workload], Span::exactly(config.clients.into()));
            valid::check(&exactly(fault), &scene).map_err(invalid)?;
        }
        config.faults.clone_from(&self.faults);
        Ok((scenario, row, config))
    }

    /// Returns the row that the run names, or `None` if a name is unknown or the three cannot be combined.
    fn row(&self) -> Option<Row> {
        use fencepost_models::catalogue::{fence, lock, workload};
        let lock = lock(&self.lock)?;
        let workload = workload(&self.workload)?;
        let fence = fence(&self.fence)?;
        let exists = applies(lock, fence) && workload.supports(fence);
        exists.then_some(Row { lock, fence, workload })
    }
}

/// Names a run's directory after its scenario, lock, fence, workload and seed.
pub(super) fn folder_name(names: [&str; 4], seed: u64) -> String {
    format!("{}-{seed}", names.join("-"))
}

/// Returns the display path and contents of a `run.json`, given the file or its directory.
fn read_run_file(path: &Path) -> Result<(String, Vec<u8>), SavedError> {
    let file = if path.is_dir() { path.join("run.json") } else { path.to_owned() };
    let path = file.display().to_string();
    match fs::read(&file) {
        Ok(text) => Ok((path, text)),
        Err(error) => Err(SavedError::Unreadable { path, error }),
    }
}

/// Parses the text of a `run.json`. `path` is for the error.
fn parsed<T: DeserializeOwned>(path: &str, text: &[u8]) -> Result<T, SavedError> {
    serde_json::from_slice(text).map_err(|error| {
        let is_list = text.trim_ascii_start().starts_with(b"[");
        let message = error.to_string();
        // The location is reported separately.
        let what = message.rsplit_once(" at line ").map_or(&*message, |(what, _)| what);
        SavedError::NotARun {
            path: path.to_owned(),
            line: error.line(),
            column: error.column(),
            message: if is_list { "this is a list" } else { what }.to_owned(),
        }
    })
}
