//! Time limits that scale with the workload.

use std::time::Duration;

use fencepost_checker::history::{Entry, Event, F, Op, Value};
use fencepost_sim::fault::FaultKind;

use super::config::RunConfig;
use crate::base::setting::Setting;
use crate::harness::behaviour::JOB_GAP;
use crate::workload::Pace;

/// The limit that [`RunConfig::scale_limit`] chose. Any other limit is explicit, and is never shortened.
const SCALED_LIMIT: Setting = Setting::duration("scaled_limit", Duration::ZERO, "the scaled time limit");

/// The shortest time without progress that ends a run.
const MIN_STALL: Duration = Duration::from_secs(600);

/// The time for which Linux retransmits to a silent host, rounded up.
const RETRANSMISSIONS: Duration = Duration::from_secs(16 * 60);

/// A century, which keeps sums of times within 64 bits of nanoseconds.
const MAX_SCALED: Duration = Duration::from_secs(100 * 365 * 86_400);

impl RunConfig {
    /// Raises `give_up_after`, so that a blocking acquire outlasts a job of each client, an abandoned lease and a
    /// dead connection.
    pub fn scale_give_up_after(&mut self) {
        let queue = if self.workload.pace == Pace::Sequential { self.clients } else { 0 };
        let wait = *self.work.end() * queue + self.lease * 2 + self.time_with_dead_primary();
        self.give_up_after = self.give_up_after.max(wait.min(MAX_SCALED));
    }

    /// Raises `limit` to twice the time that the jobs need in sequence, plus four leases and a dead connection.
    /// A run that stalls does not
    /// use the extra time: see [`deadline`](Self::deadline).
    pub fn scale_limit(&mut self) {
        let job = *self.work.end() + self.longest_gap() + (*self.latency.end() + *self.fsync.end()) * 10;
        // Some clients poll at a fraction of the lease.
        let handovers = self.lease / 3 * self.clients;
        let all = match self.workload.pace {
            _ if self.workload.elects_leader() => job * self.jobs + handovers,
            Pace::Sequential => (job * self.clients + handovers) * self.jobs,
            Pace::Scheduled => self.tick_every * self.jobs + job + self.lock_at_least,
            Pace::Batch => job * self.jobs,
        };
        let seconds = (all * 2 + self.lease * 4 + self.time_with_dead_primary()).min(MAX_SCALED).as_secs();
        self.limit = self.limit.max(Duration::from_secs(seconds.next_multiple_of(60)));
        let limit_ns = self.limit.as_nanos() as i64;
        self.settings.set(&SCALED_LIMIT, limit_ns, limit_ns);
    }

    /// Returns the time at which a run with this history ends: the `limit` or, if that was scaled, the end of a long
    /// period without progress. More entries never make it earlier.
    pub fn deadline(&self, entries: &[Entry]) -> Duration {
        if self.limit != self.settings.duration(&SCALED_LIMIT) {
            return self.limit;
        }
        let last = |is_one: fn(&Event) -> bool| {
            entries
                .iter()
                .rfind(|entry| is_one(&entry.event))
                .map(|entry| Duration::from_nanos(entry.time_ns))
        };
        let (work, done) = (*self.work.end(), last(shows_job_done).unwrap_or_default());
        // Wait for a job in progress, but not for endless attempts at it.
        let busy_until = last(|event| matches!(event, Event::Begin(_))).map_or(done, |begun| begun + work);
        let end = busy_until.clamp(done, done + work * 3) + self.longest_stall();
        self.limit.min(Duration::from_secs(end.as_secs().next_multiple_of(60)))
    }

    /// Returns how far a scheduled client's clock can be behind another's. Such a client may find the lock taken for that
    /// long, because the others have already run its ticks.
    pub fn lateness(&self) -> Duration {
        let steps = self.faults.iter().filter_map(|fault| match fault.kind {
            FaultKind::ClockStep { by_ns } => Some(by_ns.unsigned_abs()),
            _ => None,
        });
        let offset_ns = self.clock_offset_ns.start().abs_diff(*self.clock_offset_ns.end());
        let is_scheduled = self.workload.pace == Pace::Scheduled;
        Duration::from_nanos(if is_scheduled { steps.fold(offset_ns, u64::saturating_add) } else { 0 })
    }

    fn longest_gap(&self) -> Duration {
        *self.retry.end().max(self.settings.durations(&JOB_GAP).end())
    }

    /// Returns a time within which work resumes if the lock recovers at all.
    fn longest_stall(&self) -> Duration {
        let idle = match self.workload.pace {
            Pace::Scheduled => self.tick_every + self.lock_at_least,
            Pace::Sequential | Pace::Batch => self.longest_gap(),
        };
        let fault_ns = self.faults.iter().filter_map(|fault| fault.duration_ns).max().unwrap_or(0);
        let delays =
            self.lateness() + self.time_with_dead_primary() + Duration::from_nanos(fault_ns.unsigned_abs());
        MIN_STALL + (self.lease + idle) * 3 + delays
    }

    /// Returns how long a driver that never leaves a silent connection stays with a primary that has been replaced.
    pub(crate) fn time_with_dead_primary(&self) -> Duration {
        let policy = self.request_policy();
        let stays = policy.multiplexing.is_some_and(|multiplexing| multiplexing.silent_timeouts.is_none());
        match stays && self.profile().failover_setting.is_some() {
            true => policy.user_timeout.unwrap_or(RETRANSMISSIONS),
            false => Duration::ZERO,
        }
    }
}

fn shows_job_done(event: &Event) -> bool {
    match event {
        Event::Ok(Op { f: F::Write | F::Charge, .. }) => true,
        Event::Ok(Op { value: Some(Value::Charged(charged)), .. }) => !charged.debits.is_empty(),
        _ => false,
    }
}
