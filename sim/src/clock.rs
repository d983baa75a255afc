//! Host clocks, modelled as piecewise linear functions of true time.
//!
//! The wall clock has an offset, drifts, and can be stepped in either direction. The monotonic clock drifts
//! but is never stepped. All arithmetic uses integers.

use std::cell::{Cell, RefCell};
use std::time::Duration;

/// The reading of an accurate wall clock at true time 0: 2026-01-01T00:00:00Z, in nanoseconds since the Unix
/// epoch.
pub const EPOCH_NS: i64 = 1_767_225_600_000_000_000;

const BILLION: i128 = 1_000_000_000;

/// The clocks of a host, shared with the handles of its processes because they read them constantly.
#[derive(Debug)]
pub(crate) struct Clocks {
    pub(crate) wall: Cell<Clock>,
    pub(crate) monotonic: Cell<Clock>,
    /// The earlier segments of the monotonic clock since the host was powered on, oldest first.
    pub(crate) past_monotonic: RefCell<Vec<Clock>>,
}

impl Clocks {
    /// Returns the true time of a reading of the monotonic clock. A future one assumes the current rate.
    pub(crate) fn time_of_monotonic(&self, local_ns: i64) -> u64 {
        let current = self.monotonic.get();
        if current.local_ns <= local_ns {
            return current.time_of(local_ns);
        }
        let past = self.past_monotonic.borrow();
        past.iter().rfind(|segment| segment.local_ns <= local_ns).unwrap_or(&current).time_of(local_ns)
    }
}

/// The current linear segment of a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Clock {
    /// True time at which the segment starts.
    true_ns: u64,
    /// Reading at the start of the segment.
    local_ns: i64,
    /// Rate error, in parts per billion. Positive means fast.
    gain_ppb: i64,
}

impl Clock {
    /// Creates a clock that reads `local_ns` at true time `true_ns`.
    pub(crate) fn starting_at(true_ns: u64, local_ns: i64) -> Self {
        Clock { true_ns, local_ns, gain_ppb: 0 }
    }

    /// Returns the reading at `true_ns`, which must not precede the current segment.
    #[inline(always)]
    pub(crate) fn read(&self, true_ns: u64) -> i64 {
        assert!(true_ns >= self.true_ns, "time precedes the current clock segment");
        let elapsed = true_ns - self.true_ns;
        if self.gain_ppb == 0 {
            return self.local_ns.saturating_add_unsigned(elapsed);
        }
        self.read_drifting(elapsed)
    }

    /// Kept out of line, because the wide division is bulky.
    #[cold]
    #[inline(never)]
    fn read_drifting(&self, elapsed: u64) -> i64 {
        let gained = (i128::from(elapsed) * i128::from(self.gain_ppb)).div_euclid(BILLION);
        let local = i128::from(self.local_ns) + i128::from(elapsed) + gained;
        i64::try_from(local).unwrap_or(if local < 0 { i64::MIN } else { i64::MAX })
    }

    /// Returns the earliest true time at which the clock reads at least `local_ns`, extrapolating the current
    /// segment in both directions.
    #[inline(never)]
    pub(crate) fn time_of(&self, local_ns: i64) -> u64 {
        let missing = i128::from(local_ns) - i128::from(self.local_ns);
        let elapsed = if self.gain_ppb == 0 {
            missing
        } else {
            let rate = BILLION + i128::from(self.gain_ppb);
            (missing * BILLION + rate - 1).div_euclid(rate)
        };
        (i128::from(self.true_ns) + elapsed).clamp(0, i128::from(u64::MAX)) as u64
    }

    /// Returns the earliest true time from `now_ns` on at which the clock reads at least `local_ns`.
    #[inline(always)]
    pub(crate) fn when(&self, local_ns: i64, now_ns: u64) -> u64 {
        match local_ns.checked_sub(self.local_ns) {
            Some(missing) if self.gain_ppb == 0 => self.true_ns.saturating_add_signed(missing).max(now_ns),
            _ => self.time_of(local_ns).max(now_ns),
        }
    }

    /// Steps the clock by `by_ns` at true time `now_ns`.
    pub(crate) fn step(&mut self, now_ns: u64, by_ns: i64) {
        *self = Clock {
            true_ns: now_ns,
            local_ns: self.read(now_ns).saturating_add(by_ns),
            gain_ppb: self.gain_ppb,
        };
    }

    /// Sets the rate error to `gain_ppm` from `now_ns` on.
    pub(crate) fn set_rate(&mut self, now_ns: u64, gain_ppm: i64) {
        assert!(gain_ppm > -1_000_000, "a clock must run forwards: {gain_ppm} ppm");
        assert!(gain_ppm <= 1_000_000_000, "clock drift exceeds a factor of 1,000: {gain_ppm} ppm");
        *self = Clock { true_ns: now_ns, local_ns: self.read(now_ns), gain_ppb: gain_ppm * 1000 };
    }
}

/// Converts a duration to nanoseconds, saturating at `u64::MAX`.
#[inline(always)]
pub(crate) fn nanos(duration: Duration) -> u64 {
    duration.as_secs().saturating_mul(1_000_000_000).saturating_add(duration.subsec_nanos().into())
}

/// Converts to a clock reading, saturating. Readings are signed because a step can take them below 0.
#[inline(always)]
pub(crate) fn signed(ns: u64) -> i64 {
    i64::try_from(ns).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn a_step_moves_the_reading_and_keeps_the_rate() {
        let mut clock = Clock::starting_at(0, 1_000);
        clock.set_rate(0, 500_000);
        assert_eq!(clock.read(100), 1_150);
        clock.step(100, -1_000);
        assert_eq!(clock.read(100), 150);
        assert_eq!(clock.read(200), 300);
    }

    #[test]
    fn a_past_reading_is_converted_at_the_rate_of_its_time() {
        let before = Clock::starting_at(0, 0);
        let mut fast = before;
        fast.set_rate(1_000, 1_000_000);
        let clocks =
            Clocks { wall: before.into(), monotonic: fast.into(), past_monotonic: vec![before].into() };
        assert_eq!([400, 1_000, 1_400].map(|reading| clocks.time_of_monotonic(reading)), [400, 1_000, 1_200]);
    }

    proptest! {
        #[test]
        fn when_is_the_first_instant_that_shows_the_reading(
            rate in prop_oneof![Just(0), -900_000i64..900_000], start in 0u64..1_000_000_000, wait in 0i64..1_000_000_000_000,
        ) {
            let mut clock = Clock::starting_at(0, EPOCH_NS);
            clock.set_rate(start, rate);
            let target = clock.read(start) + wait;
            let at = clock.when(target, start);
            prop_assert!(clock.read(at) >= target);
            prop_assert!(at == start || clock.read(at - 1) < target);
        }

        #[test]
        fn without_steps_a_clock_never_goes_back(rates in proptest::collection::vec(-900_000i64..900_000, 1..20)) {
            let mut clock = Clock::starting_at(0, 0);
            let mut shown = 0;
            for (index, rate) in rates.iter().enumerate() {
                let now = index as u64 * 1_000;
                clock.set_rate(now, *rate);
                for elapsed in [0, 1, 500, 999] {
                    let reading = clock.read(now + elapsed);
                    prop_assert!(reading >= shown);
                    shown = reading;
                }
            }
        }
    }
}
