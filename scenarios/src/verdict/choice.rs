//! Selects the fences and locks that the results of one workload support, for a scenario's recommendation.
//!
//! If `token` and `version` both protected one lock, and `token` failed with another that `version`
//! protected, the recommended fence is `version`.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::DataPlacement;

use super::{LockVerdict, Standing};

/// The locks and fences to recommend for one workload.
#[derive(Clone, Debug)]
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
    ///
    /// It recommends the fences that protected every lock that some fence protected. If there is no such
    /// fence, it recommends the first that protected any. A lock that stalls is never recommended.
    pub fn of(all: &'a [LockVerdict<'a>]) -> Self {
        let locks: Vec<_> = all.iter().filter(|lock| all.len() == 1 || !lock.is_baseline()).collect();
        let select = |test: &dyn Fn(&LockVerdict<'_>) -> bool| -> Vec<_> {
            locks.iter().copied().filter(|lock| test(lock)).collect()
        };
        let protected = select(&|lock| lock.standing == Standing::Fenced && !lock.stalls);
        let mut fences = common_fences(&protected);
        if fences.is_empty() {
            fences.extend(protected.iter().flat_map(|lock| &lock.fences).min());
        }
        let fenced = select(&|lock| fences.iter().any(|fence| lock.supports(*fence)));
        let unfenced = select(&|lock| lock.needs_no_fence());
        Choice { locks, fences, fenced, unfenced }
    }

    /// Returns the locks that need no fence against this fault, but do against a pause. Only a lock that
    /// shares its store with the data can stop a paused holder's write by itself.
    pub fn exposed_to_pauses(&self) -> Vec<&'a LockVerdict<'a>> {
        self.unfenced.iter().copied().filter(|verdict| verdict.lock.data != DataPlacement::WithLock).collect()
    }
}

/// Returns the fences that protected the data with every one of these locks that ran them.
pub fn common_fences(locks: &[&LockVerdict<'_>]) -> Vec<FenceMode> {
    let is_common = |fence: &FenceMode| {
        let mut tried = locks.iter().filter(|lock| lock.row(*fence).is_some()).peekable();
        tried.peek().is_some() && tried.all(|lock| lock.fences.contains(fence))
    };
    FenceMode::ALL.into_iter().filter(is_common).collect()
}
