//! Proposes ways to do without a design's kind of lock. A review tests each, and lists those that pass under
//! "Or instead".
//!
//! A team that guards PostgreSQL rows with a Redis lock, for example, could lock the row itself, or drop the
//! lock and make each write conditional on a version.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::harness::advice::Hazard;
use fencepost_models::workload::Harm;
use fencepost_scenarios::advice::safeguards::separate_data;
use fencepost_scenarios::design::outage::Outage;
use fencepost_scenarios::design::{Test, server_of};
use fencepost_scenarios::file::change::Change;

use super::{IDLE_NS, SECOND, duration};
use crate::review::verdict::Evidence;

impl Evidence<'_> {
    /// Returns the changes for a row lock in the database that holds the data, for conditional writes alone,
    /// and for data on a server of its own.
    pub fn other_approaches(&self) -> Vec<Vec<Change>> {
        [self.row_lock(), self.no_lock(), self.moved_data()].into_iter().flatten().collect()
    }

    /// Proposes moving the data off the lock's servers, with a fence that needs no tokens.
    fn moved_data(&self) -> Option<Vec<Change>> {
        let design = self.design;
        // If no setting makes the servers durable, the search for a fix has already moved the data.
        design.durability_fixes().filter(|fixes| design.shares_servers() && !fixes.is_empty())?;
        // Servers that lose data lose their token counter too.
        let fences: Vec<_> =
            design.available_fences().into_iter().filter(|fence| !fence.promise().has_bar()).collect();
        let fence = fences.first().filter(|_| !fences.contains(&design.row.fence));
        Some(fence.copied().map(Change::Fence).into_iter().chain([separate_data()]).collect())
    }

    /// Proposes a row lock in the transaction that writes the data, which needs no fence. Returns `None` if
    /// the design already has such a lock, or its storage offers none.
    fn row_lock(&self) -> Option<Vec<Change>> {
        let (design, current) = (self.design, self.design.row.lock);
        if current.data == DataPlacement::WithLock {
            return None;
        }
        let storage = design.storage().or(server_of(current))?;
        // A team that already locks in its database keeps those servers, and with them any failover.
        let keeps_servers = server_of(current) == Some(storage) && catalogue::is_built_in(current.family);
        let suits = |lock: &&LockInfo| {
            let is_sound_row_lock = lock.profile().is_row_lock && lock.profile().corrected.is_none();
            let holds_data = lock.data == DataPlacement::WithLock && server_of(lock) == Some(storage);
            is_sound_row_lock && holds_data && (!keeps_servers || lock.family == current.family)
        };
        let lock =
            catalogue::built_in_locks().filter(suits).min_by_key(|lock| lock.family != current.family)?;

        // Without this timeout, the lock of a dead host lasts until TCP keepalives give up, after hours.
        let idle_setting = lock.profile().idle_setting.filter(|setting| !design.sets(setting.name));
        // The outage is this timeout and then a takeover, so it leaves a fifth of the limit as a margin.
        // Above all, it must not end a session during a job, so it is at least twice the longest one.
        let within_limit_ns = design.max_outage_ns().map_or(IDLE_NS, |max_ns| IDLE_NS.min(max_ns / 5 * 4));
        let idle_ns = within_limit_ns.max(2 * design.longest_job_ns().next_multiple_of(SECOND));
        let mut changes = self.switch_to(lock, FenceMode::Off);
        changes.extend(idle_setting.map(|setting| duration(setting.name, idle_ns)));
        Some(changes)
    }

    /// Proposes a version check without any lock, with which the loser of a race retries.
    fn no_lock(&self) -> Option<Vec<Change>> {
        let design = self.design;
        // Without a lock, every client would repeat the external call of every job.
        let can_retry = design.row.workload.anomaly == Harm::LostDebits
            && design.available_fences().contains(&FenceMode::Version);
        // The tests without a lock have no server to fail, so they would hide what the lock's servers do to
        // the data.
        let hides_defect = design.holds_data() && self.has_unreliable_servers();
        let none = catalogue::lock("none").filter(|_| design.has_lock() && can_retry && !hides_defect)?;
        Some(self.switch_to(none, FenceMode::Version))
    }

    /// Returns `true` if the lock's servers can lose writes, fill up, or be unavailable for too long.
    fn has_unreliable_servers(&self) -> bool {
        let design = self.design;
        let is_too_long =
            |outage: Outage| outage.is_open || design.marginal_outage_ns().is_some_and(|ns| outage.ns > ns);
        // The outages of a dead or paused holder are not the servers' doing.
        let mut server_outages =
            self.outages().filter(|(test, _)| test.is_some_and(|test| test.test != Test::Pause));
        design.durability_fixes().is_some()
            || design.safeguards().is_exposed_to(Hazard::FullMemory)
            || server_outages.any(|(_, outage)| is_too_long(outage))
    }

    /// Returns the changes that lead to this lock and fence.
    fn switch_to(&self, lock: &'static LockInfo, fence: FenceMode) -> Vec<Change> {
        let other_fence = (fence != self.design.row.fence).then_some(Change::Fence(fence));
        [Change::Lock(lock)].into_iter().chain(other_fence).collect()
    }
}
