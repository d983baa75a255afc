//! Client libraries as data: a built-in lock, with the behaviour and defaults that a library has out of the box.

mod names;
mod table;

use std::ops::RangeInclusive;
use std::sync::LazyLock;
use std::time::Duration;

use super::deployment::PLACED_LIBRARIES;
use super::takeover;
use crate::base::policy::RequestPolicy;
use crate::client::lock::LockInfo;
use crate::client::profile::SEPARATOR;
use crate::harness::config::RunConfig;

pub use names::{Literal, Notation, OwnName};

/// A lock library, as it behaves out of the box.
#[derive(Debug)]
pub struct Library {
    /// The library as a lock: its name, the modelled API, and its behaviour. Use it like any other lock.
    pub lock: LockInfo,
    /// The lock that models its protocol.
    pub base: &'static LockInfo,
    /// The parameters for which the library has its own default.
    pub defaults: Vec<(&'static str, RangeInclusive<Duration>)>,
    /// The URL of the source code.
    pub source: &'static str,
    /// The release or commit that was read.
    pub version: &'static str,
    /// The parts of the library that are not modelled, as a noun phrase.
    pub omits: &'static str,
    /// The behaviour that was measured on the real software, or `None` if only its source was read.
    pub(crate) measured: Option<&'static str>,
    pub(crate) refusal: Refusal,
    pub(crate) own_names: &'static [OwnName],
    pub(crate) is_scheduler: bool,
}

/// A library's validation of its settings, which returns the reason for a refusal and the way out.
pub(super) type Refusal = fn(&RunConfig) -> Option<&'static str>;

/// Returns the libraries, grouped by system.
pub fn libraries() -> &'static [Library] {
    static LIBRARIES: LazyLock<Vec<Library>> = LazyLock::new(table::all);
    &LIBRARIES
}

/// Returns the [`libraries`], followed by each of them on the other [deployments](super::deployments) that it supports.
pub fn placed_libraries() -> impl Iterator<Item = &'static Library> {
    libraries().iter().chain(&*PLACED_LIBRARIES)
}

/// Looks up one of the [`placed_libraries`] by name. It is hidden together with the lock that models it.
pub fn library(name: &str) -> Option<&'static Library> {
    let is_named = |library: &&Library| library.lock.name == name && !takeover::is_hidden(library.base);
    if name.contains(SEPARATOR) {
        placed_libraries().find(is_named)
    } else {
        libraries().iter().find(is_named)
    }
}

/// Returns the lock that models a library. Returns any other lock unchanged.
pub fn base_lock(lock: &LockInfo) -> &LockInfo {
    Library::of(lock).map_or(lock, |library| library.base)
}

impl Library {
    /// Returns the library that `lock` stands for, if any.
    pub fn of(lock: &LockInfo) -> Option<&'static Library> {
        // A custom lock may have the name of a library.
        library(lock.name).filter(|library| library.lock == *lock)
    }

    /// Returns the library's handling of its requests, out of the box.
    pub fn requests(&self) -> RequestPolicy {
        self.lock.profile().requests
    }

    /// Says whether the library was measured or only read, without a final full stop.
    pub fn evidence(&self) -> String {
        self.measured.map_or_else(|| "Only read".to_owned(), |what| format!("Read, and measured: {what}"))
    }

    pub(crate) fn apply_defaults(&self, config: &mut RunConfig) {
        for (name, range) in &self.defaults {
            match *name {
                "lease" => config.lease = *range.start(),
                "retry" => config.retry = range.clone(),
                _ => {
                    let setting = self.base.family.settings.iter().find(|setting| setting.name == *name);
                    let [low, high] = [range.start(), range.end()].map(|bound| bound.as_nanos() as i64);
                    config.settings.set(
                        setting.expect("a default belongs to the library's family"),
                        low,
                        high,
                    );
                }
            }
        }
    }
}
