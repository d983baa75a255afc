//! The experiments with several threads, lock names or waiters.
//!
//! They look for state that a library shares by mistake. For example, if a lock object stores one owner for
//! all its threads, a stale thread's release deletes the lock of another. No request is faulted.
//! `Experiment::plan` includes those that the adapter supports, and `script::usage` has the steps.

use fencepost_scenarios::failure::checks::Check;

use crate::library::profile::Profile;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Usage {
    /// A second thread of A tries to acquire the lock that the first holds.
    SecondThread,
    /// A's first thread outlasts its lease, and releases the lock after the second has acquired it.
    StaleThread,
    /// A acquires the lock twice, and must still hold it after one release.
    Reentry,
    /// A holds three locks, and releases the one with this index.
    Names(usize),
    /// The server loses one of two locks that A renews.
    LostName,
    /// A extends a lock by hand that it also renews, or beside another lock.
    Extension,
    /// Three clients wait for A's lock, and one of them gives up.
    WaitingClients,
    /// Six threads of two clients wait for A's lock, and one of them gives up.
    WaitingThreads,
}

impl Usage {
    /// Returns the experiments that the client supports. All of them need a release that works.
    pub(super) fn plan(profile: &Profile) -> impl Iterator<Item = Self> {
        let adapter = &profile.adapter;
        let offered = [
            (Self::WaitingClients, true),
            (Self::WaitingThreads, adapter.has_threads),
            (Self::SecondThread, adapter.has_threads),
            (Self::StaleThread, adapter.has_threads && profile.granted.is_some()),
            (Self::Extension, profile.extends() && (profile.renews || adapter.has_names)),
            (Self::Reentry, adapter.is_reentrant),
            (Self::LostName, adapter.has_names && profile.renews && profile.uses_redis()),
            // The first and the last, since a library may confuse a lock with the earliest or the latest one.
            (Self::Names(0), adapter.has_names),
            (Self::Names(2), adapter.has_names),
        ];
        offered
            .into_iter()
            .filter(|(_, is_offered)| *is_offered && profile.is_release_effective)
            .map(|(usage, _)| usage)
    }

    /// Returns the check that cannot pass unless this experiment reaches its goal.
    pub(super) fn check(self) -> Check {
        match self {
            Self::WaitingClients | Self::WaitingThreads => Check::Waiters,
            _ => self.exclusion_check(),
        }
    }

    /// Returns the check that fails if this experiment shows two holders at once.
    pub(crate) fn exclusion_check(self) -> Check {
        match self {
            Self::SecondThread | Self::StaleThread | Self::WaitingThreads => Check::Threads,
            Self::Extension => Check::Renewal,
            Self::Reentry => Check::Reentry,
            Self::Names(_) | Self::LostName => Check::Names,
            Self::WaitingClients => Check::Exclusion,
        }
    }

    /// Describes the experiment in a clause that follows "when".
    pub(super) fn condition(self) -> &'static str {
        match self {
            Self::SecondThread => "a second thread of A tries to acquire the lock",
            Self::StaleThread => {
                "one thread of A outlasts its lease, and releases after another has acquired the lock"
            }
            Self::Extension => "A extends one of its locks by hand",
            Self::Reentry => "A acquires the lock twice and then releases it",
            Self::Names(_) => "A holds three locks and releases them one by one",
            Self::LostName => "the server evicts one of A's two locks",
            Self::WaitingClients => "several clients wait and one gives up",
            Self::WaitingThreads => "several threads wait and one gives up",
        }
    }
}
