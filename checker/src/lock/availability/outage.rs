//! Times the intervals in which a lock is wanted and no holder is running.

/// An interval in which a running worker wanted a lock, and no running worker held it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outage {
    /// The start, in nanoseconds of true time.
    pub from_ns: u64,
    /// The last instant at which a worker still waited, in nanoseconds of true time.
    pub to_ns: u64,
}

impl Outage {
    /// Returns the length in nanoseconds.
    pub fn duration_ns(&self) -> u64 {
        self.to_ns - self.from_ns
    }
}

/// The outages of one lock, or of all locks together.
///
/// While no worker requests the lock, its state is unknown. Such a gap is part of an outage if the next request fails
/// too, or waits for at least as long as the gap lasted.
#[derive(Clone, Debug, Default)]
pub(super) struct Outages {
    pub(super) longest: Option<Outage>,
    waiters: i32,
    holders: i32,
    /// The confirmed part of the outage that no holder has ended yet.
    current: Option<Outage>,
    /// The start of the present wait without a holder.
    since_ns: Option<u64>,
    /// Whether the last request failed, with no sign that another one would succeed.
    is_unresolved: bool,
    /// Whether a tenure has ended since the last request began.
    was_freed: bool,
}

impl Outages {
    /// Changes the numbers of running waiters and holders.
    pub(super) fn add(&mut self, waiters: i32, holders: i32, now_ns: u64) {
        self.observe(now_ns, false);
        self.waiters += waiters;
        self.holders += holders;
        self.was_freed &= waiters <= 0;
        if self.holders > 0 {
            (self.current, self.is_unresolved) = (None, false);
        }
        self.since_ns = (self.waiters > 0 && self.holders == 0).then(|| self.since_ns.unwrap_or(now_ns));
    }

    /// Records that a pending request failed. A refusal that raced with a release says nothing about the future.
    pub(super) fn record_failure(&mut self, is_refusal: bool, now_ns: u64) {
        // The lock changed hands since the previous failure, so this refusal does not continue that outage.
        if is_refusal && !self.is_unresolved {
            self.current.take_if(|current| self.since_ns.is_some_and(|since_ns| current.to_ns < since_ns));
        }
        self.observe(now_ns, true);
        self.is_unresolved = self.holders == 0 && !(is_refusal && self.was_freed);
    }

    pub(super) fn record_grant(&mut self) {
        self.is_unresolved = false;
    }

    pub(super) fn record_end_of_tenure(&mut self) {
        (self.was_freed, self.is_unresolved) = (true, false);
    }

    pub(super) fn has_waiters(&self) -> bool {
        self.waiters > 0
    }

    /// Ends the history, and returns the outage that was still open.
    pub(super) fn finish(&mut self, end_ns: u64) -> Option<Outage> {
        self.observe(end_ns, true);
        self.current.filter(|_| self.has_waiters() || self.is_unresolved)
    }

    /// Accounts for the present wait up to `now_ns`, and joins it to the current outage if the gap between them counts.
    fn observe(&mut self, now_ns: u64, has_failed: bool) {
        let Some(since_ns) = self.since_ns else { return };
        let mut outage = Outage { from_ns: since_ns, to_ns: now_ns.max(since_ns) };
        let current = self.current.get_or_insert(outage);
        let gap_ns = since_ns.saturating_sub(current.to_ns);
        if has_failed || gap_ns <= outage.duration_ns() {
            current.to_ns = current.to_ns.max(outage.to_ns);
            outage = *current;
        }
        if self.longest.map_or(0, |longest| longest.duration_ns()) < outage.duration_ns() {
            self.longest = Some(outage);
        }
    }
}
