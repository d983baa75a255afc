//! A change that advice can propose for a run: another setting, fence or lock, each of which a flag can select.

use std::fmt;

use fencepost_checker::history::FenceMode;
use fencepost_input::shell::quoted;
use fencepost_models::client::lock::LockInfo;

use crate::definition::fence_names::fence_name;
use crate::definition::lock_names::lock_flag;
use crate::definition::scenario::{Row, Scenario};
use crate::definition::selection::{RowFilter, Selection};

/// A change to a run. It is displayed as the flag that makes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A parameter and its new value.
    Set(&'static str, String),
    /// Another fence at the resource.
    Fence(FenceMode),
    /// Another lock.
    Lock(&'static LockInfo),
    /// Several changes that work only together, such as a shorter lease and its renewal.
    All(Vec<Change>),
}

impl Change {
    /// Returns `true` if this change has every part of `other`, and more.
    pub(crate) fn extends(&self, other: &Change) -> bool {
        other.parts().len() < self.parts().len()
            && other.parts().iter().all(|part| self.parts().contains(part))
    }

    /// Returns the changed scenario and row, or `None` if the change is invalid or already in effect.
    pub fn apply(&self, scenario: &Scenario, row: Row) -> Option<(Scenario, Row)> {
        let (mut changed, mut new_row) = (scenario.clone(), row);
        match self {
            Change::Set(name, value) => {
                // A setting that the lock does not have is no change to it.
                parameter(scenario, row.lock, name)?;
                changed.set(&format!("{name}={value}")).ok()?;
            }
            Change::Fence(fence) => new_row.fence = *fence,
            Change::Lock(lock) => new_row.lock = lock,
            Change::All(parts) => {
                return parts
                    .iter()
                    .try_fold((changed, new_row), |(scenario, row), part| part.apply(&scenario, row));
            }
        }
        // Accept exactly what the command line accepts.
        let filter = RowFilter::one(new_row.lock.name, fence_name(new_row.fence), new_row.workload.name);
        Selection::of(&changed, &filter).ok()?;
        let is_same =
            new_row == row && changed.parameters_of(row.lock).same_values(scenario.parameters_of(row.lock));
        (!is_same).then_some((changed, new_row))
    }

    /// Returns a sort key by effort: a setting is smaller than a fence, and a fence than another lock.
    pub fn size(&self) -> impl Ord + use<> {
        self.effort()
    }

    fn effort(&self) -> u8 {
        match self {
            Change::Set(..) => 0,
            Change::Fence(_) => 1,
            Change::Lock(_) => 2,
            Change::All(all) => all.iter().map(Change::effort).max().unwrap_or(0),
        }
    }

    /// Returns the name of the parameter, if this is the change of one.
    pub(crate) fn sets(&self) -> Option<&'static str> {
        if let Change::Set(name, _) = self { Some(name) } else { None }
    }

    /// Returns the single changes of which this one consists.
    pub fn parts(&self) -> &[Change] {
        match self {
            Change::All(all) => all,
            single => std::slice::from_ref(single),
        }
    }
}

/// Returns the value of a parameter as written, or `None` if the lock does not have it.
pub(crate) fn parameter<'a>(scenario: &'a Scenario, lock: &LockInfo, name: &str) -> Option<&'a str> {
    let parameter = scenario.parameters_of(lock).get(name)?;
    parameter.known().is_none_or(|known| known.is_set_by(lock.family)).then_some(&parameter.written)
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Change::Set(name, value) => write!(f, "--set {}", quoted(&format!("{name}={value}"))),
            Change::Fence(fence) => write!(f, "--fence {}", fence_name(*fence)),
            Change::Lock(lock) => f.write_str(&lock_flag(lock.name)),
            Change::All(all) => f.write_str(&Vec::from_iter(all.iter().map(Change::to_string)).join(" ")),
        }
    }
}
