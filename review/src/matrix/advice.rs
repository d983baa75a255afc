//! Lock recommendations by use case. The matrix results confirm or refute each one.

use super::{Fit, Matrix};

/// A use case and its recommendation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Advice {
    /// The use case.
    pub use_case: &'static str,
    /// The recommendation.
    pub recommendation: &'static str,
    /// The locks whose results test the recommendation.
    pub locks: &'static [&'static str],
    /// The rating that those locks need.
    pub purpose: Purpose,
}

/// The purpose of a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Avoiding duplicate work. A double holder costs only resources.
    Efficiency,
    /// Protecting data.
    Correctness,
    /// A requirement that no lock can meet.
    NoLock,
}

/// The recommendations, simplest first.
pub(crate) const ADVICE: &[Advice] = &[
    Advice {
        use_case: "Running a job twice only wastes work",
        recommendation: "one Redis server",
        locks: &["redis"],
        purpose: Purpose::Efficiency,
    },
    Advice {
        use_case: "The data are in one database",
        recommendation: "its own lock, in the writing transaction. A standby must be synchronous, or a failover \
            loses writes",
        locks: &["postgres-for-update"],
        purpose: Purpose::Correctness,
    },
    Advice {
        use_case: "The storage supports compare-and-set",
        recommendation: "conditional writes, without a lock",
        locks: &["none"],
        purpose: Purpose::Correctness,
    },
    Advice {
        use_case: "Several services write to storage that can check fencing tokens",
        recommendation: "a consensus-based lock, with its token on every read and write",
        locks: &["etcd", "zookeeper", "consul"],
        purpose: Purpose::Correctness,
    },
    Advice {
        use_case: "A charge or message must not be repeated",
        recommendation: "an idempotency key stored with the effect, whatever the lock",
        locks: &[],
        purpose: Purpose::NoLock,
    },
    Advice {
        use_case: "The storage can check nothing, and writers must never overlap",
        recommendation: "no lock can guarantee that",
        locks: &[],
        purpose: Purpose::NoLock,
    },
];

impl Advice {
    /// Returns the ratings of the recommended locks that the matrix ran and could rate.
    pub fn evidence(&self, matrix: &Matrix) -> Vec<Fit> {
        let is_rated = |fit: &Fit| {
            !matrix.interrupted && (self.purpose != Purpose::Correctness || !fit.is_inconclusive())
        };
        matrix.fits().into_iter().filter(|fit| self.locks.contains(&fit.lock.name) && is_rated(fit)).collect()
    }

    /// Returns `true` if a lock's rating confirms the recommendation.
    pub fn is_confirmed_by(&self, fit: &Fit, duplicates_max: u64) -> bool {
        match self.purpose {
            Purpose::Efficiency => fit.is_for_efficiency(duplicates_max),
            Purpose::Correctness => fit.is_for_correctness() || fit.is_saved_by_tokens(),
            Purpose::NoLock => true,
        }
    }
}
