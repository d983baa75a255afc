//! The built-in scenarios, and loading by name or path.

use std::fs;
use std::io::{self, Read};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use fencepost_models::catalogue;
use thiserror::Error;

use crate::definition::scenario::Scenario;
use crate::file::diagnostic::ScenarioError;
use crate::file::folder::{self, Contents, FILE_BYTES_MAX};
use crate::file::prune;
use crate::syntax::nearest::{after_colon, did_you_mean};
use crate::syntax::shell::STDIN;

/// A built-in scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Builtin {
    /// The name that `fencepost scenario` accepts.
    pub name: &'static str,
    /// The text of its file.
    pub source: &'static str,
}

macro_rules! builtin {
    ($folder:literal: $($name:literal),+ $(,)?) => {
        &[$(Builtin { name: $name, source: include_str!(concat!("../../", $folder, "/", $name, ".toml")) },)+]
    };
}

/// The listed scenarios, in suggested reading order.
const ALL: &[Builtin] = builtin![
    "files":
    "gc-pause",
    "clock-step",
    "failover",
    "lost-fsync",
    "pause-before-check",
    "slow-downstream",
    "delayed-packet",
    "busy-event-loop",
    "tick-skew",
    "tick-crash",
    "nightly-batch",
    "lying-disk",
    "everysec-clock-back",
    "everysec-kill-during-fsync",
    "lock-in-a-cache",
    "redlock-clock-jump",
    "redlock-restart",
    "redlock-pause-literal",
    "redlock-pause-after-check",
    "redlock-contention",
    "redlock-minority",
    "redlock-drift",
    "slow-failover",
    "leader-crash",
    "hasty-failover",
    "returning-primary",
    "min-replicas-buffered-write",
    "wait-loses-election",
    "replica-clock-ahead",
    "token-reuse",
    "two-primaries",
    "cluster-minority",
    "cluster-migration",
    "database-failover",
    "synchronous-failover",
    "mysql-semi-sync-timeout",
    "etcd-stalled-leader-revokes",
    "lease-never-expires",
    "zookeeper-session-expiry",
    "zookeeper-cut-follower",
    "curator-ignores-suspended",
    "zookeeper-herd",
    "token-after-restore",
    "restored-backup",
    "lost-quorum",
    "raft-figure-8",
    "etcd-is-owner",
    "database-pause",
    "lease-table",
    "silent-client",
    "pooled-sessions",
    "advisory-rollback",
    "mysql-early-snapshot",
    "mysql-lock-wait-timeout",
    "watchdog-starved",
    "plain-del",
    "token-taken-late",
    "fence-conditions",
    "two-keys",
    "consul-lock-delay",
    "chubby-lock-delay",
    "k8s-leader-overlap",
    "rolling-restart",
    "slow-etcd",
    "setnx-expire-crash",
    "retry-sees-own-key",
    "release-overtakes-acquire",
    "lease-kept-on-error",
    "etcd-jepsen-343",
    "etcd-jepsen-healthy",
    "calm",
];

/// The scenarios of the decision matrix. They have no expectations and are not listed.
const MATRIX: &[Builtin] = builtin![
    "matrix":
    "matrix-pause",
    "matrix-long-pause",
    "matrix-delay",
    "matrix-long-delay",
    "matrix-delay-in-database",
    "matrix-clock",
    "matrix-crash",
    "matrix-crash-of-the-leader",
    "matrix-crash-of-the-primary",
    "matrix-failover",
    "matrix-cut",
    "matrix-disk",
    "matrix-contention",
    "matrix-death",
    "matrix-calm",
];

/// Pairs of alias and scenario name.
const ALIASES: &[(&str, &str)] = &[("lost-aof-fsync", "lost-fsync")];

impl Builtin {
    /// Parses the scenario.
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        // A review reads every built-in scenario for each change that it tests. The installed locks affect the result.
        static PARSED: Mutex<Vec<((Builtin, usize), Scenario)>> = Mutex::new(Vec::new());
        let key = (*self, catalogue::installed_locks().count());
        let parsed = || PARSED.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, scenario)) = parsed().iter().find(|(known, _)| *known == key) {
            return Ok(scenario.clone());
        }
        let scenario = Scenario::parse(self.name, &format!("{}.toml", self.name), self.source)?;
        let scenario = Scenario { argument: self.name.to_owned(), ..scenario };
        parsed().push((key, scenario.clone()));
        Ok(scenario)
    }
}

impl Scenario {
    /// Returns `true` if the text is that of a built-in scenario, whose descriptions and explanations are tested. An
    /// edited copy may still have the original descriptions.
    pub fn is_builtin(&self) -> bool {
        offered().into_iter().flatten().any(|builtin| builtin.source == self.source)
    }
}

/// Returns the built-in scenarios, in display order.
pub fn all() -> &'static [Builtin] {
    let [listed, _matrix] = offered();
    listed
}

/// Returns [`ALL`] and [`MATRIX`], without the names that installed custom locks have taken over (see [`prune`]).
fn offered() -> [&'static [Builtin]; 2] {
    // The catalogue only grows, so the number of installed locks identifies its state.
    static OFFERED: Mutex<(usize, [&[Builtin]; 2])> = Mutex::new((0, [ALL, MATRIX]));
    let mut cache = OFFERED.lock().unwrap_or_else(PoisonError::into_inner);
    let (cached_for, lists) = &mut *cache;
    let installed = catalogue::installed_locks().count();
    if *cached_for != installed {
        // The public API hands out `'static` scenarios, so the pruned ones are leaked.
        let pruned =
            |builtin: &Builtin| Some(Builtin { source: prune::pruned(builtin.source)?.leak(), ..*builtin });
        *lists = [ALL, MATRIX].map(|list| &*Vec::from_iter(list.iter().filter_map(pruned)).leak());
        *cached_for = installed;
    }
    *lists
}

/// Looks up a built-in scenario by name or alias.
pub fn find(name: &str) -> Option<&'static Builtin> {
    let name = ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, name)| name);
    offered().into_iter().flatten().find(|builtin| builtin.name == name)
}

/// An error from loading a scenario.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Debug, Error)]
pub enum LoadError {
    /// No built-in scenario has this name.
    #[error("there is no scenario `{name}`{}\n{ways_on}", after_colon(.nearest))]
    Unknown {
        name: String,
        /// A "did you mean" suggestion.
        nearest: Option<String>,
        /// A hint on how to find a scenario.
        #[doc(alias = "hint")]
        ways_on: String,
    },
    /// There is no such file.
    #[error("{path}: there is no such file")]
    NotFound { path: String },
    /// The path is a directory.
    #[error("{path}: this is a directory, not a scenario file\n{found}")]
    Directory {
        path: String,
        /// The contents of the directory.
        found: Box<Contents>,
    },
    /// The file exceeds the size limit.
    #[error("{path}: this file is larger than {} KiB, the limit for a scenario", FILE_BYTES_MAX / 1024)]
    TooBig { path: String },
    /// The file is not UTF-8.
    #[error("{path}: this is not UTF-8 text (byte {at})")]
    NotText {
        path: String,
        /// The offset of the first invalid byte.
        at: usize,
    },
    /// The file cannot be read.
    #[error("{path}: {error}")]
    Unreadable { path: String, error: io::Error },
    /// The file is not a valid scenario.
    #[error(transparent)]
    Invalid(#[from] ScenarioError),
}

fn unknown_name_hint(name: &str) -> String {
    let path = if Path::new(name).is_file() { format!("./{name}") } else { format!("./{name}.toml") };
    format!("`fencepost list scenarios` shows all; a file needs its path, such as {path}")
}

fn directory_error(path: &str) -> LoadError {
    LoadError::Directory { path: path.to_owned(), found: Box::new(Contents::of(Path::new(path))) }
}

/// Loads a scenario from stdin for `-`, from a file if the argument has a path separator or ends in `.toml`, and
/// from the built-in scenarios otherwise.
pub fn load(name_or_path: &str) -> Result<Scenario, LoadError> {
    if name_or_path == STDIN {
        let text = read_text("stdin", io::stdin().lock())?;
        return Ok(Scenario { argument: STDIN.to_owned(), ..Scenario::parse("stdin", "stdin", &text)? });
    }
    if folder::is_path(name_or_path) {
        let (text, is_plain_file) = read_file(name_or_path)?;
        let stem = Path::new(name_or_path).file_stem().and_then(|stem| stem.to_str());
        let mut scenario = Scenario::parse(stem.unwrap_or(name_or_path), name_or_path, &text)?;
        // Like stdin, a pipe with a path cannot be read twice.
        if !is_plain_file {
            STDIN.clone_into(&mut scenario.argument);
        }
        return Ok(scenario);
    }
    match find(name_or_path) {
        Some(builtin) => Ok(builtin.scenario()?),
        None if Path::new(name_or_path).is_dir() => Err(directory_error(name_or_path)),
        None => Err(LoadError::Unknown {
            name: name_or_path.to_owned(),
            nearest: did_you_mean(name_or_path, all().iter().map(|builtin| builtin.name)),
            ways_on: unknown_name_hint(name_or_path),
        }),
    }
}

/// Returns the label and the text of a file, or of stdin for `-`.
pub(crate) fn read_argument(path: &str) -> Result<(&str, String), LoadError> {
    match path {
        STDIN => Ok(("stdin", read_text("stdin", io::stdin().lock())?)),
        _ => read_file(path).map(|(text, _)| (path, text)),
    }
}

/// Returns the text of a file, and whether it can be read again.
fn read_file(path: &str) -> Result<(String, bool), LoadError> {
    let unreadable = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => LoadError::NotFound { path: path.to_owned() },
        _ => LoadError::Unreadable { path: path.to_owned(), error },
    };
    let file = fs::File::open(path).map_err(unreadable)?;
    let metadata = file.metadata().map_err(unreadable)?;
    if metadata.is_dir() {
        return Err(directory_error(path));
    }
    Ok((read_text(path, file)?, metadata.is_file()))
}

fn read_text(path: &str, stream: impl Read) -> Result<String, LoadError> {
    let unreadable = |error| LoadError::Unreadable { path: path.to_owned(), error };
    let mut bytes = Vec::new();
    // A pipe has no known size, so read one extra byte to detect oversized input.
    stream.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(LoadError::TooBig { path: path.to_owned() });
    }
    String::from_utf8(bytes)
        .map_err(|error| LoadError::NotText { path: path.to_owned(), at: error.utf8_error().valid_up_to() })
}
