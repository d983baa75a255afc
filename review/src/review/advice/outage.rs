//! Proposes the changes that could bring a design's longest outage within the team's limit.
//!
//! Most are a shorter timer. If a 60 s lease causes an outage of 60 s and the limit is 30 s, the proposal is
//! a lease of 24 s: half as long, less a margin. These are estimates, and the review tests each one.

use std::time::Duration;

use fencepost_input::quantity::Span;
use fencepost_models::base::policy::Timeout;
use fencepost_models::base::setting::{Setting, SettingKind};
use fencepost_models::catalogue::{self, base_lock};
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::design::outage::Outage;
use fencepost_scenarios::design::{Design, Test};
use fencepost_scenarios::file::change::Change;
use fencepost_scenarios::verdict::server_loss::{ServerLoss, replicated};

use super::{IDLE_NS, SECOND, duration, set};
use crate::review::verdict::Evidence;
use crate::review::verdict::outcome::FaultTest;

/// The most times that one timer expires in an outage. A greater excess over the limit has another cause.
const EXPIRIES_MAX: u64 = 4;

impl Evidence<'_> {
    /// Returns the candidates in the order in which to test them, or none if the limit is met with a margin.
    pub(super) fn shorter_outages(&self) -> Vec<Change> {
        let (design, longest) = (self.design, self.outages().max_by_key(|(_, outage)| *outage));
        let Some((limit_ns, (test, outage))) = design.max_outage_ns().zip(longest) else { return Vec::new() };
        if !outage.is_open && design.marginal_outage_ns().is_some_and(|ns| outage.ns <= ns) {
            return Vec::new();
        }
        let excess = Excess { design, outage, limit_ns };
        let for_server_loss = test.and_then(FaultTest::loss).map(|loss| excess.for_server_loss(loss));
        // No timer ends an outage after which work never resumes.
        if test.is_some_and(|test| test.is_standstill) {
            return for_server_loss.unwrap_or_default();
        }
        let profile = design.row().lock.profile();
        let is_failover = test.is_some_and(|test| test.test == Test::Failover && !test.hits_replica());
        // The timers that can make up the outage: the detection of a failed primary, and the lock's expiry.
        let detection = profile.failover_setting.filter(|_| is_failover).map(|(name, _)| name);
        let expiry = if profile.lifetime.has_lease() { Some("lease") } else { profile.expiry_setting };

        // A quicker takeover comes first, because a shorter lease also expires during shorter pauses.
        let takeover = profile.takeover_settings.iter().filter(|_| !outage.is_open);
        let mut changes: Vec<_> = takeover.map(|(name, value)| set(name, value)).collect();
        changes.extend(excess.connection_timeout(detection.is_some()));
        changes.extend(detection.into_iter().chain(expiry).filter_map(|timer| excess.shortened(timer)));
        changes.extend(for_server_loss.unwrap_or_default());
        changes
    }
}

/// An outage that exceeds the limit of its design, or comes close to it.
struct Excess<'a> {
    design: &'a Design,
    outage: Outage,
    limit_ns: u64,
}

impl Excess<'_> {
    /// Returns the highest value of a timer in nanoseconds, or `None` if the design has no such parameter.
    fn timer_ns(&self, name: &str) -> Option<u64> {
        self.design.parameters().get(name).map(|timer| timer.span.high.unsigned_abs())
    }

    /// Shortens a timer in proportion to the excess, with a margin of a fifth. That is more than the tenth
    /// within which an outage still counts as marginal. Returns `None` if this timer cannot account for the
    /// excess, or would become too short.
    fn shortened(&self, timer: &'static str) -> Option<Change> {
        let Excess { design, outage, limit_ns } = *self;
        let old_ns = self.timer_ns(timer)?;
        let has_other_cause = outage.is_open || outage.ns.saturating_sub(limit_ns) / EXPIRIES_MAX > old_ns;
        let scaled_ns = match old_ns {
            // The timer is off.
            0 => limit_ns,
            _ if has_other_cause => return None,
            _ => (u128::from(old_ns) * u128::from(limit_ns) / u128::from(outage.ns.max(1))) as u64,
        };
        let new_ns = whole_seconds(scaled_ns / 5 * 4);
        // A session that ends while it is idle must outlast the job.
        let is_idle_timeout = design.row().lock.profile().expiry_setting == Some(timer);
        let least_ns = if is_idle_timeout { design.longest_job_ns() } else { 0 };
        (new_ns > least_ns).then(|| duration(timer, new_ns))
    }

    /// Proposes the timeout that ends a wait on a dead connection, if the lease does not explain the outage.
    fn connection_timeout(&self, is_failover: bool) -> Option<Change> {
        let (design, profile) = (self.design, self.design.row.lock.profile());
        // An outage of one lease and a handover needs no other explanation.
        if !profile.lifetime.has_lease() || self.outage.ns <= design.lease_ns() + SECOND {
            return None;
        }
        if is_failover {
            // A client learns that its primary is gone only when a request times out, and may need several
            // attempts. A twelfth of the limit leaves room for those and for the failover itself.
            let request_ns = whole_seconds(self.limit_ns / 12).clamp(SECOND, 30 * SECOND);
            // The change is proposed only if it more than halves the timeout.
            let is_slow = match design.scenario.run_config(design.row, 0).request_policy().timeout {
                Timeout::After(wait) => wait > Duration::from_nanos(2 * request_ns),
                timeout => timeout == Timeout::Never,
            };
            return is_slow.then(|| duration("request_timeout", request_ns));
        }
        // An abandoned transaction locks the lease's row until its session ends. Half of the limit leaves the
        // rest for the lease and the takeover. A timeout of zero is off.
        let (name, idle_ns) =
            (profile.idle_setting?.name, whole_seconds(self.limit_ns / 2).clamp(SECOND, IDLE_NS));
        let old_ns = self.timer_ns(name).unwrap_or(0);
        (old_ns == 0 || old_ns > idle_ns).then(|| duration(name, idle_ns))
    }

    /// Proposes what a lock needs to survive the loss of a server: more servers, the default of a timer that
    /// the team has lengthened, the standard client, or a limit on the wait for a lock that has no lease.
    fn for_server_loss(&self, loss: ServerLoss) -> Vec<Change> {
        let lock = self.design.row.lock;
        let mut changes: Vec<_> =
            lock.family.settings.iter().filter_map(|setting| self.restored(setting, loss)).collect();
        if loss == ServerLoss::TOTAL {
            changes.extend(replicated(lock).map(Change::Lock));
        } else if self.outage.is_open {
            changes
                .extend(standard_client(lock).filter(|client| *client != base_lock(lock)).map(Change::Lock));
        }
        // A waiter for a session lock stays blocked on its dead connection until it gives up. A third of the
        // limit leaves the rest for the servers' recovery and the next attempt.
        if !self.outage.is_open && !lock.profile().lifetime.has_lease() {
            changes.push(duration("give_up_after", whole_seconds(self.limit_ns / 3).max(SECOND)));
        }
        changes
    }

    /// Returns the change back to a setting's default, if the team has chosen fewer servers or a longer
    /// timer.
    fn restored(&self, setting: &Setting, loss: ServerLoss) -> Option<Change> {
        let given = self.design.parameters().get(setting.name).filter(|_| self.design.sets(setting.name))?;
        let (low, high) = setting.default;
        let is_worse = match setting.kind {
            SettingKind::Count => given.span.low < low,
            // A default of zero turns a timeout off.
            SettingKind::Duration => loss != ServerLoss::TOTAL && high > 0 && given.span.high > high,
            SettingKind::Choice(_) => false,
        };
        is_worse.then(|| Change::Set(setting.name, Span { low, high }.written(given.kind)))
    }
}

/// Returns the first lock of the same family that keeps its data and its grants in the same way.
fn standard_client(lock: &LockInfo) -> Option<&'static LockInfo> {
    let traits = |other: &LockInfo| (other.family, other.data, other.profile().lifetime);
    catalogue::built_in_locks().find(|other| traits(other) == traits(lock))
}

/// Rounds down to whole seconds, so that a proposed timer is a value that a team would write.
fn whole_seconds(ns: u64) -> u64 {
    ns / SECOND * SECOND
}
