//! Proposes the changes that could make a design pass, and the order in which to test them.

use std::mem::discriminant;
use std::time::Duration;

use fencepost_checker::history::{CheckDepth, FenceMode, RestartPolicy, RetryPolicy};
use fencepost_models::base::policy::Timeout;
use fencepost_models::base::setting::SettingKind;
use fencepost_models::catalogue::{self, base_lock};
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_models::internal::advice::Hazard;
use fencepost_models::workload::Harm;

use super::outcome::{FAILOVER, FaultTest, GC_PAUSE, Outcome};
use super::server_loss::{ServerLoss, replicated};
use super::{Defect, Evidence, Outage};
use crate::definition::design::{Design, server_of};
use crate::execution::row::Verdict;
use crate::execution::trial::Change;
use crate::syntax::distinct::distinct;
use crate::syntax::quantity::{Span, written_duration};
use crate::verdict::safeguards::Safeguards;
use crate::verdict::sound_fences;

const CHANGES_MAX: usize = 3;
const SECOND: u64 = 1_000_000_000;
/// The longest lease that is worth the time to simulate at twice its length.
const DOUBLED_LEASE_MAX_NS: u64 = 60 * SECOND;
/// The idle timeout of a row lock, as in its recipe.
const IDLE_NS: u64 = 30 * SECOND;
/// The most times that one timer runs out in an outage. A greater excess over the limit has another cause.
const WAITS_MAX: u64 = 4;

/// Proposes the variant of a lock's service that loses no acknowledged write, if there is one.
pub(crate) fn durable_deployment(lock: &'static LockInfo) -> Option<Change> {
    catalogue::place(lock, lock.profile().deployment?.durable?).map(Change::Lock)
}

impl Design {
    /// Returns a correction for each retry policy that can apply a write twice under this fence. That takes two
    /// faults at once, which a short hunt rarely finds.
    pub fn retry_fixes(&self) -> Vec<Change> {
        let (config, fence) = (self.scenario.run_config(self.row, 0), self.row.fence);
        let recomputes = config.retry_writes == RetryPolicy::Recompute && fence != FenceMode::ReadWrite;
        let policies = [
            (config.restart == RestartPolicy::Redo, "restart", "ask"),
            (recomputes, "retry_writes", "never"),
        ];
        let flawed = policies.into_iter().filter(|(is_set, ..)| *is_set && fence != FenceMode::Idempotency);
        flawed.map(|(_, name, value)| Change::Set(name, value.to_owned())).collect()
    }

    /// Returns `None` unless the data may be on servers that can lose acknowledged writes. Otherwise returns the
    /// settings that stop them, which are none for Sentinel and Redis Cluster: their replication is always asynchronous.
    pub fn durability_fixes(&self) -> Option<Vec<Change>> {
        if !self.holds_data() {
            return None;
        }
        let (lock, has_replicas) = (self.row.lock, self.row.lock.profile().has_async_replicas);
        let safeguards = self.safeguards();
        let can_wait = safeguards.prevents(Hazard::AsyncReplication)
            || safeguards.is_exposed_to(Hazard::AsyncReplication);
        if has_replicas && !can_wait {
            return Some(Vec::from_iter(durable_deployment(lock)));
        }
        let of_replicas =
            [Hazard::UnsyncedReplica, Hazard::AsyncReplication].into_iter().filter(|_| has_replicas);
        let hazards = [Hazard::EvictedData, Hazard::Crash].into_iter().chain(of_replicas);
        Some(distinct(hazards.flat_map(|hazard| safeguards.against(hazard))))
            .filter(|fixes| !fixes.is_empty())
    }

    pub(crate) fn safeguards(&self) -> Safeguards<'_> {
        Safeguards { lock: self.row.lock, parameters: self.parameters() }
    }

    /// Returns the sound fences for the workload that the storage can implement.
    pub fn available_fences(&self) -> Vec<FenceMode> {
        let is_offered = |fence: &FenceMode| self.storage().is_none_or(|it| it.fences().contains(fence));
        sound_fences(self.row.workload).iter().copied().filter(is_offered).collect()
    }
}

impl Evidence<'_> {
    fn lease_ns(&self) -> u64 {
        self.design.parameters().lease().high.unsigned_abs()
    }

    /// Returns the ways to do without this kind of lock: a row lock in the database that holds the data, and
    /// conditional writes alone.
    pub fn other_approaches(&self) -> Vec<Vec<Change>> {
        let (design, lock) = (self.design, self.design.row.lock);
        let storage = design.storage().or(server_of(lock));
        // A team that already locks in its database keeps those servers, and with them any failover.
        let row_locks = catalogue::built_in_locks()
            .filter(|it| it.profile().is_row_lock && it.data == DataPlacement::WithLock)
            .filter(|it| storage.is_some() && server_of(it) == storage && it.profile().corrected.is_none())
            .filter(|it| {
                storage != server_of(lock) || !catalogue::is_built_in(lock.family) || it.family == lock.family
            });
        let row_lock = row_locks.min_by_key(|it| it.family != lock.family);
        let row_lock = row_lock.filter(|_| lock.data != DataPlacement::WithLock);
        // Without a lock, every client would repeat the external call of every job.
        let can_retry = design.row.workload.harm == Harm::LostDebits
            && design.available_fences().contains(&FenceMode::Cas);
        // The tests without a lock have no server to fail, so they would hide what the lock's servers do to the data.
        let is_too_long = |it: Outage| it.is_open || design.marginal_outage_ns().is_some_and(|ns| it.ns > ns);
        let has_server_outage = self
            .outages()
            .any(|(test, it)| test.is_some_and(|it| it.scenario.name != GC_PAUSE) && is_too_long(it));
        let is_full = design.safeguards().is_exposed_to(Hazard::FullMemory);
        let hides_defect =
            design.holds_data() && (design.durability_fixes().is_some() || has_server_outage || is_full);
        let no_lock = catalogue::lock("none").filter(|_| can_retry && design.has_lock() && !hides_defect);
        // Without this timeout, the lock of a dead host lasts until TCP keepalives give up, after hours.
        let work_ns = design.parameters().work().high.unsigned_abs().next_multiple_of(SECOND);
        let idle_ns = design.max_outage_ns().map_or(IDLE_NS, |max| IDLE_NS.min(max / 5 * 4)).max(2 * work_ns);
        let timeout = row_lock.and_then(|it| it.profile().idle_setting).filter(|it| !design.sets(it.name));
        let timeout = timeout.map(|it| duration(it.name, idle_ns));
        let changes = |(lock, fence, setting): (Option<_>, FenceMode, Option<Change>)| {
            let fence = (fence != design.row.fence).then_some(Change::Fence(fence));
            Some([Change::Lock(lock?)].into_iter().chain(fence).chain(setting).collect())
        };
        let all = [(row_lock, FenceMode::Off, timeout), (no_lock, FenceMode::Cas, None)];
        all.into_iter().filter_map(changes).collect()
    }

    /// Returns the changes that teams try first against a pause, so that the review can say whether they are enough.
    pub fn reflexes(&self) -> Vec<Vec<Change>> {
        let row = self.design.row();
        let is_exposed = catalogue::behaviour::has_lease(row.lock) && !self.is_broken_at_rest();
        let pause =
            self.faults.iter().find(|it| it.scenario.name == GC_PAUSE && it.outcome == Outcome::Corrupted);
        let Some(pause) = pause.filter(|_| is_exposed) else { return Vec::new() };
        let is_unchecked = pause.scenario.run_config(row, 0).check() == CheckDepth::None;
        let check = is_unchecked.then(|| Change::Set("deadline_check", "before-write".to_owned()));
        let longer =
            (self.lease_ns() <= DOUBLED_LEASE_MAX_NS).then(|| duration("lease", 2 * self.lease_ns()));
        check.into_iter().chain(longer).map(|it| vec![it]).collect()
    }

    /// Returns `changes`, with which this evidence was gathered, extended by each change that addresses a remaining
    /// defect. `advised` holds the changes that fixed one of its failing runs, and `shortening` those that
    /// shortened its worst outage.
    pub fn extensions(
        &self,
        changes: &[Change],
        advised: Vec<Change>,
        shortening: Vec<Change>,
    ) -> Vec<Vec<Change>> {
        let (design, defects) = (self.design, self.defects());
        // The fence is chosen below, by what the storage can do.
        let mut next = Vec::from_iter(advised.into_iter().filter(|it| !matches!(it, Change::Fence(_))));
        if self.is_broken_at_rest() && design.has_lock() {
            // A fence would only hide that the lock does not work.
            let is_outlasted = design.parameters().work().high >= design.parameters().lease().low;
            next.splice(..0, is_outlasted.then(|| Change::Set("renew", "on".to_owned())));
            // A lock can also work and not suffice, as when a late client repeats a finished job.
            if next.is_empty() && self.baseline.result.exclusion() != Verdict::Fail {
                next.extend(design.available_fences().into_iter().map(Change::Fence));
            }
        } else if defects.iter().any(|it| it.needs_fix() && !it.is_outage() && *it != Defect::LossyStorage) {
            let is_colocated = design.row.lock.data != DataPlacement::Elsewhere;
            next.extend(design.durability_fixes().filter(|_| is_colocated).into_iter().flatten());
            next.extend(design.retry_fixes());
            next.extend(design.available_fences().into_iter().map(Change::Fence));
        } else {
            next = design
                .durability_fixes()
                .filter(|it| !it.is_empty())
                .unwrap_or_else(|| [self.shorter_outages(), shortening].concat());
        }
        // Moving the lock to a server that restarts sooner leaves the data on the slow one.
        let startup = design.row.lock.profile().startup_setting.filter(|_| design.holds_data());
        next.retain(|it| !matches!(it, Change::Set(name, _) if Some(*name) == startup));
        next.splice(..0, design.mistake().map(|_| Change::Set("mistake", "none".to_owned())));
        let extended = next.into_iter().map(|new| {
            let mut all = Vec::from_iter(
                changes.iter().filter(|old| !new.parts().iter().any(|it| replaces(it, old))).cloned(),
            );
            all.extend_from_slice(new.parts());
            all.sort_by_key(Change::to_string);
            all
        });
        extended.filter(|it| it.len() <= CHANGES_MAX).collect()
    }

    /// Shortens the timer behind the longest outage in proportion to the excess, with a margin of a fifth.
    fn shorter_outages(&self) -> Vec<Change> {
        let (design, longest) = (self.design, self.outages().max_by_key(|(_, outage)| *outage));
        let Some((max_ns, (test, outage))) = design.max_outage_ns().zip(longest) else { return Vec::new() };
        if !outage.is_open && design.marginal_outage_ns().is_some_and(|ns| outage.ns <= ns) {
            return Vec::new();
        }
        let after_loss = test.and_then(FaultTest::loss).map(|it| self.for_server_loss(it, outage, max_ns));
        if test.is_some_and(|it| it.is_standstill) {
            return after_loss.unwrap_or_default();
        }
        let shortened = |name: &'static str| {
            let old_ns = design.parameters().get(name)?.span.high.unsigned_abs();
            let ns = match old_ns {
                0 => max_ns,
                _ if outage.is_open || outage.ns.saturating_sub(max_ns) / WAITS_MAX > old_ns => return None,
                _ => (u128::from(old_ns) * u128::from(max_ns) / u128::from(outage.ns.max(1))) as u64,
            };
            // A session that ends while it is idle must outlast the job.
            let is_idle_timeout = design.row().lock.profile().expiry_setting == Some(name);
            let least_ns = if is_idle_timeout { design.parameters().work().high.unsigned_abs() } else { 0 };
            Some(ns / 5 * 4 / SECOND * SECOND).filter(|ns| *ns > least_ns).map(|ns| duration(name, ns))
        };
        let profile = design.row().lock.profile();
        let failover = test
            .filter(|it| it.scenario.name == FAILOVER && !it.hits_replica())
            .and(profile.failover_setting);
        let expiry = if profile.lifetime.has_lease() { Some("lease") } else { profile.expiry_setting };
        let timers = failover.map(|(name, _)| name).into_iter().chain(expiry).filter_map(shortened);
        let timers = self.connection_timeouts(outage, max_ns, failover.is_some()).into_iter().chain(timers);
        // These come first because a shorter lease also expires during shorter pauses.
        let takeover = profile.takeover_settings.iter().filter(|_| !outage.is_open);
        let takeover = takeover.map(|(name, value)| Change::Set(name, (*value).to_owned()));
        takeover.chain(timers).chain(after_loss.into_iter().flatten()).collect()
    }

    /// Proposes what a lock needs to survive the loss of a server: more servers, the default of a timer that the team
    /// has lengthened, the standard client, or a limit on the wait for a lock that has no lease.
    fn for_server_loss(&self, loss: ServerLoss, outage: Outage, max_ns: u64) -> Vec<Change> {
        let (design, lock) = (self.design, self.design.row.lock);
        let restored = lock.family.settings.iter().filter(|it| design.sets(it.name)).filter_map(|setting| {
            let (given, (low, high)) = (design.parameters().get(setting.name)?, setting.default);
            let is_worse = match setting.kind {
                SettingKind::Count => given.span.low < low,
                // A default of zero turns a timeout off.
                SettingKind::Duration => loss != ServerLoss::TOTAL && high > 0 && given.span.high > high,
                _ => false,
            };
            is_worse.then(|| Change::Set(setting.name, Span { low, high }.written(given.kind)))
        });
        let is_alike = |it: &&LockInfo| {
            it.family == lock.family
                && (it.data, it.profile().lifetime) == (lock.data, lock.profile().lifetime)
        };
        let other = match loss {
            ServerLoss::TOTAL => replicated(lock),
            _ => catalogue::built_in_locks()
                .find(is_alike)
                .filter(|it| outage.is_open && *it != base_lock(lock)),
        };
        let wait_ns = (max_ns / 3 / SECOND).max(1) * SECOND;
        let is_blocked = !outage.is_open && !lock.profile().lifetime.has_lease();
        restored
            .chain(other.map(Change::Lock))
            .chain(is_blocked.then(|| duration("give_up_after", wait_ns)))
            .collect()
    }

    /// Proposes the timeouts that end a wait on a dead connection, if the lease does not explain an outage.
    fn connection_timeouts(&self, outage: Outage, max_ns: u64, is_failover: bool) -> Vec<Change> {
        let (design, profile) = (self.design, self.design.row.lock.profile());
        if !profile.lifetime.has_lease() || outage.ns <= self.lease_ns() + SECOND {
            return Vec::new();
        }
        // An abandoned transaction locks the lease's row until its session ends. A timeout of zero is off.
        let idle_ns = (max_ns / 2 / SECOND * SECOND).clamp(SECOND, IDLE_NS);
        let idle = profile.idle_setting.map(|it| it.name).filter(|name| {
            let old_ns = design.parameters().get(name).map_or(0, |it| it.span.high.unsigned_abs());
            !is_failover && (old_ns == 0 || old_ns > idle_ns)
        });
        // A client learns that its primary is gone only when a request times out, and may need several attempts.
        let request_ns = (max_ns / 12 / SECOND).clamp(1, 30) * SECOND;
        let is_slow = match design.scenario.run_config(design.row, 0).request_policy().timeout {
            Timeout::After(wait) => wait > Duration::from_nanos(2 * request_ns),
            timeout => timeout == Timeout::Never,
        };
        let request = (is_failover && is_slow).then(|| duration("request_timeout", request_ns));
        idle.map(|name| duration(name, idle_ns)).into_iter().chain(request).collect()
    }

    /// Returns a sort key: fewer changes come first, and a setting before a fence before another client. If the
    /// design fails without a fault, the cause is in the client, so a correct client comes first.
    pub fn effort(&self, changes: &[Change]) -> impl Ord + use<> {
        let corrects_client =
            self.is_broken_at_rest() && changes.iter().any(|it| matches!(it, Change::Lock(_)));
        (changes.len(), !corrects_client, changes.iter().map(Change::size).max())
    }

    /// Returns `true` if a change keeps a fault from being tested, for example because no work gets done.
    pub fn is_evaded_by(&self, changed: Evidence<'_>) -> bool {
        let is_open = |outcome: &Outcome| matches!(outcome, Outcome::Inconclusive(_));
        let mut pairs =
            self.faults.iter().chain([self.baseline]).zip(changed.faults.iter().chain([changed.baseline]));
        pairs.any(|(before, after)| is_open(&after.outcome) && !is_open(&before.outcome))
    }
}

fn duration(name: &'static str, ns: u64) -> Change {
    Change::Set(name, written_duration(ns as i64))
}

fn replaces(new: &Change, old: &Change) -> bool {
    match (new, old) {
        (Change::Set(new, _), Change::Set(old, _)) => new == old,
        _ => discriminant(new) == discriminant(old),
    }
}
