//! The scenarios that are compiled in, and how a scenario is found by what somebody typed.

use std::fs;
use std::io::{self, Read};
use std::path::Path;

use thiserror::Error;

use crate::definition::scenario::Scenario;
use crate::file::diagnostic::ScenarioError;
use crate::file::folder::{self, Contents};
use crate::syntax::nearest::did_you_mean;
use crate::syntax::shell::STDIN;

#[doc(hidden)]
#[allow(deprecated)]
pub use crate::compat::is_path;

/// A scenario that is compiled in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Builtin {
    /// What `fencepost scenario` finds it by.
    pub name: &'static str,
    /// The text of its file.
    pub source: &'static str,
}

macro_rules! builtin {
    ($folder:literal: $($name:literal),+ $(,)?) => {
        &[$(Builtin { name: $name, source: include_str!(concat!("../../", $folder, "/", $name, ".toml")) },)+]
    };
}

/// In the order in which they are listed: each leads to the next.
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
    "slow-failover",
    "leader-crash",
    "hasty-failover",
    "returning-primary",
    "min-replicas-buffered-write",
    "wait-loses-election",
    "replica-clock-ahead",
    "token-reuse",
    "two-primaries",
    "database-failover",
    "synchronous-failover",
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
    "watchdog-starved",
    "plain-del",
    "token-taken-late",
    "fence-conditions",
    "two-keys",
    "consul-lock-delay",
    "chubby-lock-delay",
    "k8s-leader-overlap",
    "setnx-expire-crash",
    "retry-sees-own-key",
    "release-overtakes-acquire",
    "etcd-jepsen-343",
    "calm",
];

/// Those of which the decision matrix is made. They expect nothing, and no list has them.
const OF_MATRIX: &[Builtin] = builtin![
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
    "matrix-death",
    "matrix-calm",
];

/// Other names of some of them.
const ALIASES: &[(&str, &str)] = &[("lost-aof-fsync", "lost-fsync")];

/// A scenario is a page or two of text; a file that is much larger is something else.
const FILE_BYTES_MAX: u64 = 1 << 20;

impl Builtin {
    /// Reads its text.
    pub fn scenario(&self) -> Result<Scenario, ScenarioError> {
        let scenario = Scenario::parse(self.name, &format!("{}.toml", self.name), self.source)?;
        Ok(Scenario { argument: self.name.to_owned(), ..scenario })
    }
}

impl Scenario {
    /// Returns `true` if the text is that of a built-in scenario, whose descriptions and explanations are tested. An
    /// edited copy may still carry the sentences of its original.
    pub fn is_builtin(&self) -> bool {
        ALL.iter().chain(OF_MATRIX).any(|builtin| builtin.source == self.source)
    }
}

/// All of them, in order.
pub fn all() -> &'static [Builtin] {
    ALL
}

/// The one of this name, or with this alias.
pub fn find(name: &str) -> Option<&'static Builtin> {
    let name = ALIASES.iter().find(|(alias, _)| *alias == name).map_or(name, |(_, name)| name);
    ALL.iter().chain(OF_MATRIX).find(|builtin| builtin.name == name)
}

/// Why there is no scenario to run.
#[expect(missing_docs, reason = "an error's message says what its fields are")]
#[derive(Debug, Error)]
pub enum LoadError {
    /// None of this name is compiled in.
    #[error("there is no scenario `{name}`{}\n{ways_on}", question(.nearest))]
    Unknown {
        name: String,
        /// A near name, as a question.
        nearest: Option<String>,
        /// How to find one.
        ways_on: String,
    },
    /// There is no such file.
    #[error("{path}: there is no such file")]
    NotFound { path: String },
    /// It is a folder.
    #[error("{path}: this is a folder, and a scenario is a file\n{found}")]
    Directory {
        path: String,
        /// What is in it.
        found: Box<Contents>,
    },
    /// It is too large.
    #[error("{path}: this file is larger than {} KiB, which no scenario is", FILE_BYTES_MAX / 1024)]
    TooBig { path: String },
    /// It is not text.
    #[error("{path}: this is not a text in UTF-8 (byte {at})")]
    NotText {
        path: String,
        /// The first byte that is wrong, from 0.
        at: usize,
    },
    /// It could not be read.
    #[error("{path}: {error}")]
    Unreadable { path: String, error: io::Error },
    /// It is no scenario.
    #[error(transparent)]
    Invalid(#[from] ScenarioError),
}

fn question(nearest: &Option<String>) -> String {
    nearest.as_ref().map(|question| format!(": {question}")).unwrap_or_default()
}

fn ways_on(name: &str) -> String {
    let path = if Path::new(name).is_file() { format!("./{name}") } else { format!("./{name}.toml") };
    format!("`fencepost list scenarios` shows all; a file needs its path, such as {path}")
}

fn directory(path: &str) -> LoadError {
    LoadError::Directory { path: path.to_owned(), found: Box::new(Contents::of(Path::new(path))) }
}

/// The scenario that somebody means who types this: a file if it has a path separator or ends in `.toml`, what
/// stdin holds if it is `-`, else one that is compiled in.
pub fn load(name_or_path: &str) -> Result<Scenario, LoadError> {
    if name_or_path == STDIN {
        let text = text_of("stdin", io::stdin().lock())?;
        return Ok(Scenario { argument: STDIN.to_owned(), ..Scenario::parse("stdin", "stdin", &text)? });
    }
    if folder::is_path(name_or_path) {
        let (text, is_plain_file) = text_of_file(name_or_path)?;
        let stem = Path::new(name_or_path).file_stem().and_then(|stem| stem.to_str());
        let mut scenario = Scenario::parse(stem.unwrap_or(name_or_path), name_or_path, &text)?;
        // A pipe that has a name, such as /dev/stdin, cannot be read a second time either.
        if !is_plain_file {
            STDIN.clone_into(&mut scenario.argument);
        }
        return Ok(scenario);
    }
    match find(name_or_path) {
        Some(builtin) => Ok(builtin.scenario()?),
        None if Path::new(name_or_path).is_dir() => Err(directory(name_or_path)),
        None => Err(LoadError::Unknown {
            name: name_or_path.to_owned(),
            nearest: did_you_mean(name_or_path, ALL.iter().map(|builtin| builtin.name)),
            ways_on: ways_on(name_or_path),
        }),
    }
}

/// The text of a file, and whether it can be read again.
fn text_of_file(path: &str) -> Result<(String, bool), LoadError> {
    let unreadable = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => LoadError::NotFound { path: path.to_owned() },
        _ => LoadError::Unreadable { path: path.to_owned(), error },
    };
    let file = fs::File::open(path).map_err(unreadable)?;
    let metadata = file.metadata().map_err(unreadable)?;
    if metadata.is_dir() {
        return Err(directory(path));
    }
    Ok((text_of(path, file)?, metadata.is_file()))
}

fn text_of(path: &str, stream: impl Read) -> Result<String, LoadError> {
    let unreadable = |error| LoadError::Unreadable { path: path.to_owned(), error };
    let mut bytes = Vec::new();
    // One byte more than allowed tells whether there is more: a pipe does not know its size.
    stream.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(LoadError::TooBig { path: path.to_owned() });
    }
    String::from_utf8(bytes)
        .map_err(|error| LoadError::NotText { path: path.to_owned(), at: error.utf8_error().valid_up_to() })
}
