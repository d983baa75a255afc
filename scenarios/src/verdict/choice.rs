//! Selects the fences and locks that the results of one workload support.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::DataPlacement;

use super::{LockVerdict, Standing};

/// The choice that the locks of one workload support.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Choice<'a> {
    /// The locks, without the unlocked baseline unless it ran alone.
    pub locks: Vec<&'a LockVerdict<'a>>,
    /// The fences to recommend.
    pub fences: Vec<FenceMode>,
    /// The locks that failed, and that those fences protected.
    pub fenced: Vec<&'a LockVerdict<'a>>,
    /// The locks to recommend without a fence.
    pub unfenced: Vec<&'a LockVerdict<'a>>,
}

impl<'a> Choice<'a> {
    /// Chooses among the locks of one workload.
    pub fn of(all: &'a [LockVerdict<'a>]) -> Self {
        let locks = Vec::from_iter(all.iter().filter(|it| all.len() == 1 || !it.is_baseline()));
        let select = |test: &dyn Fn(&LockVerdict<'_>) -> bool| {
            Vec::from_iter(locks.iter().copied().filter(|it| test(it)))
        };
        let protected = select(&|it| it.standing == Standing::Fenced && !it.stalls);
        let mut fences = common_fences(&protected);
        if fences.is_empty() {
            fences.extend(protected.iter().flat_map(|it| &it.fences).min());
        }
        let fenced = select(&|it| fences.iter().any(|fence| it.supports(*fence)));
        let unfenced = select(&|it| it.needs_no_fence());
        Choice { locks, fences, fenced, unfenced }
    }

    /// Returns `true` if the recommended fences protected this lock.
    pub fn is_fenced(&self, lock: &LockVerdict<'_>) -> bool {
        self.fenced.iter().any(|it| it.lock == lock.lock)
    }

    /// Returns `true` if every lock that failed is among the recommended ones, with a fence or without.
    pub fn covers_all(&self) -> bool {
        self.locks.iter().all(|it| !it.standing.is_failure() || self.is_fenced(it) || it.needs_no_fence())
    }

    /// Returns the locks that need no fence against this fault, but do against a pause.
    pub fn exposed_to_pauses(&self) -> Vec<&'a LockVerdict<'a>> {
        self.unfenced.iter().copied().filter(|it| it.lock.data != DataPlacement::WithLock).collect()
    }
}

/// Returns the fences that protected the data with every one of these locks that ran them.
pub fn common_fences(locks: &[&LockVerdict<'_>]) -> Vec<FenceMode> {
    let is_common = |fence: &FenceMode| {
        let mut tried = locks.iter().filter(|it| it.row(*fence).is_some()).peekable();
        tried.peek().is_some() && tried.all(|it| it.fences.contains(fence))
    };
    FenceMode::ALL.into_iter().filter(is_common).collect()
}
