//! Durations that scale with the client's lease.
//!
//! An audit's lease lies between 0.5 s and 5 s, so the scripts state most waits and thresholds as a [`Ratio`]
//! of the lease, of the lock's lifetime or of the renewal period (see `Profile`). With a lifetime of 1 s,
//! `PAST_EXPIRY.of(lifetime)` is 1.5 s. This file has the ratios that several modules share. The others stand
//! beside their use. Most are margins, for which only the stated bounds matter.

use std::time::Duration;

/// A fraction or multiple of a duration.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ratio {
    numerator: u32,
    denominator: u32,
}

impl Ratio {
    pub(super) const fn new(numerator: u32, denominator: u32) -> Self {
        Self { numerator, denominator }
    }

    pub(super) fn of(self, duration: Duration) -> Duration {
        duration * self.numerator / self.denominator
    }
}

/// A wait, in lock lifetimes, that ends well after a lock without renewals has expired.
pub(super) const PAST_EXPIRY: Ratio = Ratio::new(3, 2);

/// A wait, in renewal periods, that includes one renewal even if it is a little late.
pub(super) const PAST_RENEWAL: Ratio = Ratio::new(5, 4);

/// The renewal period, in leases, that is assumed if none could be measured, as when the audit cannot see the
/// requests. A real period must be less than a lease.
pub(super) const ASSUMED_RENEWAL_PERIOD: Ratio = Ratio::new(1, 2);

/// The `wait_ms`, in leases, of an acquire that must return long before a lease can end.
pub(super) const SHORT_ACQUIRE: Ratio = Ratio::new(1, 4);

/// The age, in leases, that B's lock reaches before a stale A goes on. If A then extends that lock, its
/// deadline must move by more than the 5 ms that the tap ignores as a measurement error.
pub(super) const VISIBLE_EXTENSION: Ratio = Ratio::new(1, 20);

/// The lag of the machine, in leases, that a time limit of less than a lease tolerates. It is half of
/// [`SHORT_ACQUIRE`]. With more lag, a missed limit is inconclusive, and the experiment counts as late.
pub(super) const LAG_TOLERANCE: Ratio = Ratio::new(1, 8);

/// The lag of the machine, in leases, that a time limit of more than a lease tolerates.
pub(super) const LONG_WAIT_LAG_TOLERANCE: Ratio = Ratio::new(1, 2);
