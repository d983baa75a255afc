//! Chooses the clients' work in a staged cause: the length and number of the jobs, and the interval of a schedule.
//!
//! The team's own `work` and `tick_every` are used if it gave them. Otherwise the load is fitted to the incident. For two runs
//! that were 40 s apart, the first job must still be running after 40 s. For an outage, short jobs make the gap stand out.

use fencepost_input::quantity::{MS, SECOND, Span};

use super::{Stage, TICKS_MAX};

/// The clients' work in one experiment.
#[derive(Clone, Copy)]
pub struct Load {
    /// The length of a job.
    pub work: Span,
    /// The number of jobs of each client.
    pub jobs: i64,
    /// The time by which the second client is late for its first tick, in nanoseconds.
    pub late_ns: i64,
    /// The interval of a schedule that the team has not set, in nanoseconds.
    pub tick_ns: i64,
}

impl Load {
    /// Delays the second client, on a schedule whose next tick does not take the lock first.
    pub fn late_by(self, late_ns: i64) -> Load {
        Load { late_ns, tick_ns: self.tick_ns.max(2 * late_ns / SECOND * SECOND), ..self }
    }
}

impl Stage {
    /// Returns a few jobs of the team's length. If it has given none, the first is still at work when the second client comes.
    pub fn usual_load(&self) -> Load {
        match self.is_outage() {
            true => self.load(self.work(SECOND), 6),
            false => self.load(self.work(self.beyond_apart_ns().max(4 * SECOND)), 3),
        }
    }

    /// Returns the shortest jobs that the team has, beside which a fault or an outage stands out.
    pub(crate) fn light_load(&self) -> Load {
        self.load(self.work_near(SECOND), 6)
    }

    /// Returns many jobs that end just before the second client came. A mistake at the handover may need many attempts.
    pub(crate) fn handover_load(&self) -> Load {
        self.load(self.incident.apart_ns.map_or(self.work(SECOND), |ns| self.work_near(ns - ns / 10)), 8)
    }

    /// Returns the longest of the usual jobs, during which a scheduled second client comes.
    pub(crate) fn contended_load(&self) -> Load {
        let usual = self.usual_load();
        let late_ns = self.incident.apart_ns.unwrap_or(usual.work.high / 2);
        Load { work: Span::exactly(usual.work.high), late_ns, ..usual }
    }

    /// Returns one job, after whose lease a scheduled second client comes.
    pub(crate) fn load_after_expiry(&self, work: Span) -> Load {
        // The margin covers the drift of the server's clock and the network's latency.
        let expired_ns = self.expiry_ns + self.expiry_ns / 100 + 100 * MS;
        Load { late_ns: self.incident.apart_ns.unwrap_or(0).max(expired_ns), ..self.load(work, 1) }
    }

    /// Returns a time by which the lease has ended and the second client has come, in nanoseconds. Some services take two
    /// leases to expire one.
    pub(crate) fn beyond_lease_ns(&self) -> i64 {
        (2 * self.expiry_ns + 10 * SECOND).max(self.beyond_apart_ns())
    }

    /// Returns the time between the two clients with room for a reporter's rounding, or zero if that is unknown.
    fn beyond_apart_ns(&self) -> i64 {
        self.incident.apart_ns.map_or(0, |ns| ns + ns / 4)
    }

    /// Returns the team's job length, or else one of about `ns` that a lease without renewal outlasts.
    pub fn work(&self, ns: i64) -> Span {
        if self.design.sets("work") { self.design.parameters().work() } else { self.work_near(ns) }
    }

    /// Returns a job length like [`work`](Self::work), but only the nearest one of the team's range.
    pub(crate) fn work_near(&self, ns: i64) -> Span {
        // A job that outlasted the lease would be a cause of its own, and mask the one that is being tried.
        let ns = if self.has_fixed_lease() { ns.min(self.expiry_ns / 5 * 4) } else { ns }.max(MS);
        let Span { low, high } = self.design.parameters().work();
        Span::exactly(if self.design.sets("work") { ns.clamp(low, high) } else { ns })
    }

    /// Returns `lock_at_least`, the time for which even a short job keeps the lock, or zero.
    pub(crate) fn least_hold_ns(&self) -> i64 {
        self.design.parameters().get("lock_at_least").map_or(0, |parameter| parameter.span.high)
    }

    /// Returns these jobs with a schedule that suits them. The fractions keep a lease or a wait to a few hundred ticks.
    pub fn load(&self, work: Span, jobs: i64) -> Load {
        let least_hold_ns = self.least_hold_ns();
        let tick_ns = match self.is_outage() {
            // Every tick runs unless something is wrong.
            true => (2 * (work.high + least_hold_ns)).max(self.wait_ns() / 500).max(self.expiry_ns / 20),
            false => (self.expiry_ns / 20).max(work.high / 100).max(10 * SECOND),
        };
        Load { work, jobs, late_ns: 0, tick_ns: tick_ns.max(SECOND) / SECOND * SECOND }
    }

    /// Returns the interval of the team's schedule in nanoseconds, if it has given one.
    pub(super) fn given_tick_ns(&self) -> Option<i64> {
        self.design
            .parameters()
            .get("tick_every")
            .filter(|_| self.design.sets("tick_every"))
            .map(|parameter| parameter.span.high)
    }

    /// Returns the interval to simulate, or zero if the job has no schedule.
    pub(crate) fn tick_ns(&self, load: Load) -> i64 {
        // The ticks of a run must outlast the wait, or an outage that ends would seem endless.
        let least_ns = if self.is_outage() { self.wait_ns() / (TICKS_MAX / 5) / MS * MS } else { 0 };
        if self.is_scheduled() { self.given_tick_ns().map_or(load.tick_ns, |ns| ns.max(least_ns)) } else { 0 }
    }
}
