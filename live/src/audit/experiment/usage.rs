//! The experiments with several threads, lock names or waiters.

use fencepost_scenarios::audit::Check;

use crate::audit::profile::Profile;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::audit) enum Usage {
    SecondThread,
    StaleThread,
    Reentry,
    /// A holds three locks, and releases the one with this index.
    Names(usize),
    /// The server loses one of two locks that A renews.
    LostName,
    /// A extends a lock by hand that it also renews, or beside another lock.
    Extension,
    WaitingClients,
    WaitingThreads,
}

impl Usage {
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
            (Self::Names(0), adapter.has_names),
            (Self::Names(2), adapter.has_names),
        ];
        offered.into_iter().filter(|it| it.1 && profile.is_release_effective).map(|it| it.0)
    }

    pub(super) fn check(self) -> Check {
        match self {
            Self::WaitingClients | Self::WaitingThreads => Check::Waiters,
            _ => self.exclusion_check(),
        }
    }

    /// Returns the check that two holders fail.
    pub(in crate::audit) fn exclusion_check(self) -> Check {
        match self {
            Self::SecondThread | Self::StaleThread | Self::WaitingThreads => Check::Threads,
            Self::Extension => Check::Renewal,
            Self::Reentry => Check::Reentry,
            Self::Names(_) | Self::LostName => Check::Names,
            Self::WaitingClients => Check::Exclusion,
        }
    }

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
