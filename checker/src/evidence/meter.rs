//! Measures how long a condition held, both in total and in intervals longer than a tolerance.
//!
//! The tolerance depends on the longest round trip, so it is final only at the end of the history. It never
//! decreases, however, so an interval that is already too short can be discarded immediately.

/// A timer for one intermittent condition.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Meter {
    /// The time since which the condition has held, or `None` if it does not hold.
    since_ns: Option<u64>,
    /// The last interval, kept so that it can be merged with one that starts at the instant it ended.
    last: Option<(u64, u64)>,
}

impl Meter {
    /// Sets whether the condition holds from `now_ns` on.
    pub(crate) fn set(&mut self, holds: bool, now_ns: u64, sum: &mut IntervalStats) {
        match (self.since_ns, holds) {
            (None, true) => {
                let joined = self.last.take_if(|(_, to_ns)| *to_ns == now_ns);
                self.flush(sum);
                self.since_ns = Some(joined.map_or(now_ns, |(from_ns, _)| from_ns));
            }
            (Some(from_ns), false) => {
                self.since_ns = None;
                if from_ns < now_ns {
                    self.last = Some((from_ns, now_ns));
                }
            }
            (None, false) | (Some(_), true) => {}
        }
    }

    /// Closes any open interval and flushes it to `sum`.
    pub(crate) fn finish(&mut self, now_ns: u64, sum: &mut IntervalStats) {
        self.set(false, now_ns, sum);
        self.flush(sum);
    }

    fn flush(&mut self, sum: &mut IntervalStats) {
        if let Some((from_ns, to_ns)) = self.last.take() {
            sum.add(from_ns, to_ns);
        }
    }
}

/// The aggregated intervals of all meters of one kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct IntervalStats {
    pub(crate) total_ns: u64,
    pub(crate) longest_ns: u64,
    pub(crate) longest_from_ns: Option<u64>,
    /// The start of the first interval.
    pub(crate) from_ns: Option<u64>,
    /// The end of the last interval.
    pub(crate) to_ns: Option<u64>,
    /// The tolerance so far.
    floor_ns: u64,
    /// The lengths of the intervals that exceed `floor_ns`.
    long_ns: Vec<u64>,
}

impl IntervalStats {
    /// Raises the tolerance to `floor_ns` and discards the intervals that do not exceed it.
    pub(crate) fn raise_floor(&mut self, floor_ns: u64) {
        self.floor_ns = floor_ns;
        self.long_ns.retain(|&long_ns| long_ns > floor_ns);
    }

    /// Returns the full length of all intervals longer than `tolerance_ns`.
    pub(crate) fn over_ns(&self, tolerance_ns: u64) -> u64 {
        self.long_ns.iter().filter(|&&long_ns| long_ns > tolerance_ns).sum()
    }

    fn add(&mut self, from_ns: u64, to_ns: u64) {
        let length_ns = to_ns - from_ns;
        self.total_ns = self.total_ns.saturating_add(length_ns);
        if self.longest_ns < length_ns {
            self.longest_ns = length_ns;
            self.longest_from_ns = Some(from_ns);
        }
        self.from_ns = Some(self.from_ns.map_or(from_ns, |first_ns| first_ns.min(from_ns)));
        self.to_ns = self.to_ns.max(Some(to_ns));
        if length_ns > self.floor_ns {
            self.long_ns.push(length_ns);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjacent_intervals_are_one() {
        let (mut meter, mut sum) = (Meter::default(), IntervalStats::default());
        for (holds, now_ns) in [(true, 10), (false, 20), (true, 20), (false, 35), (true, 40), (false, 40)] {
            meter.set(holds, now_ns, &mut sum);
        }
        meter.finish(50, &mut sum);
        assert_eq!((sum.total_ns, sum.longest_ns), (25, 25));
        assert_eq!((sum.from_ns, sum.to_ns), (Some(10), Some(35)));
        assert_eq!((sum.over_ns(24), sum.over_ns(25)), (25, 0));
    }

    #[test]
    fn the_first_longest_interval_is_reported() {
        let (mut meter, mut sum) = (Meter::default(), IntervalStats::default());
        for (holds, now_ns) in [(true, 10), (false, 20), (true, 30), (false, 40), (true, 50), (false, 55)] {
            meter.set(holds, now_ns, &mut sum);
        }
        meter.finish(60, &mut sum);
        assert_eq!((sum.longest_ns, sum.longest_from_ns), (10, Some(10)));
    }

    #[test]
    fn an_open_interval_ends_with_the_history() {
        let (mut meter, mut sum) = (Meter::default(), IntervalStats::default());
        meter.set(true, 10, &mut sum);
        meter.finish(17, &mut sum);
        assert_eq!(sum.total_ns, 7);
    }
}
