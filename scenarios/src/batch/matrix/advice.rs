//! What to take, after a few answers. Whether it is fit is read off the matrix, whatever is written here.

use super::{Fit, Matrix};

/// An answer of somebody who needs a lock, and what follows from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Advice {
    /// What is so.
    pub answer: &'static str,
    /// What to take then.
    pub takes: &'static str,
    /// The locks that show it.
    pub locks: &'static [&'static str],
    /// What they must be fit for.
    pub purpose: Purpose,
}

/// What a lock is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// It saves work. Who comes in beside somebody else costs money, and nothing else.
    Efficiency,
    /// It keeps data right.
    Correctness,
    /// What no lock can do.
    NoLock,
}

/// The answers, from the simplest on.
pub const ADVICE: &[Advice] = &[
    Advice {
        answer: "If two do the same job, only work is lost",
        takes: "one Redis server",
        locks: &["redis"],
        purpose: Purpose::Efficiency,
    },
    Advice {
        answer: "The data are in one database",
        takes: "its own lock, in the transaction that writes. A standby must be synchronous, or a failover forgets \
                what was written",
        locks: &["postgres-for-update"],
        purpose: Purpose::Correctness,
    },
    Advice {
        answer: "The data can be written on condition that nobody has changed them",
        takes: "no lock at all, and conditional writes",
        locks: &["none"],
        purpose: Purpose::Correctness,
    },
    Advice {
        answer: "Several services change data that can compare tokens",
        takes: "a lock on consensus, and its token with each read and write",
        locks: &["etcd", "zookeeper", "consul"],
        purpose: Purpose::Correctness,
    },
    Advice {
        answer: "Something is charged or sent, and must not be so twice",
        takes: "an idempotency key that is stored with it, whatever the lock",
        locks: &[],
        purpose: Purpose::NoLock,
    },
    Advice {
        answer: "The data can check nothing, and two must never change them at once",
        takes: "no lock: none can promise that",
        locks: &[],
        purpose: Purpose::NoLock,
    },
];

impl Advice {
    /// The locks of the matrix that show it.
    pub fn evidence(&self, matrix: &Matrix) -> Vec<Fit> {
        matrix.fits().into_iter().filter(|fit| self.locks.contains(&fit.lock.name)).collect()
    }

    /// Whether a lock is fit for it.
    pub fn is_borne_out_by(&self, fit: &Fit, duplicates_max: u64) -> bool {
        match self.purpose {
            Purpose::Efficiency => fit.is_for_efficiency(duplicates_max),
            Purpose::Correctness => fit.is_for_correctness(),
            Purpose::NoLock => true,
        }
    }
}
