//! Aggregates the outages, lost locks and stuck runs of a row.

use std::collections::BTreeMap;
use std::fmt;

use fencepost_reports::verdict::Verdict;

use super::{Example, Liveness, RowResult};
use crate::definition::expectation::Measure;

/// The value of a [`Measure`] in one row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// The observed value.
    pub value: u64,
    /// Whether the true value may be higher, because an outage was still open when its run ended.
    pub is_lower_bound: bool,
    /// The number of runs that contributed.
    pub runs: u64,
    /// A run that shows the value.
    pub example: Option<Example>,
}

impl Reading {
    fn add(&mut self, value: u64, seed: u64) {
        if value > 0 {
            self.value += value;
            self.runs += 1;
            self.example.get_or_insert(Example::of(seed));
        }
    }
}

impl fmt::Display for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_lower_bound { "at least " } else { "" }, self.value)
    }
}

/// The runs whose longest outage has the same duration.
#[derive(Clone, Copy, Debug)]
struct Bucket {
    runs: u64,
    /// The runs in which that duration is exact, and not a lower bound.
    closed: u64,
    first_seed: u64,
}

/// The availability of a row, over the runs whose history was known.
#[derive(Clone, Debug, Default)]
pub(crate) struct AvailabilityTally {
    runs: u64,
    /// The runs by the duration of their longest outage, in milliseconds.
    longest_ms: BTreeMap<u64, Bucket>,
    locks_lost: Reading,
    /// The runs that ended with a lock that no other client could obtain.
    pub(crate) stuck: Reading,
    /// All liveness failures, including the stuck runs.
    pub(super) failed: Reading,
    /// The runs without a verdict on liveness.
    pub(crate) undecided: u64,
    /// The runs in which every waiter gave up during a grant.
    pub(crate) uncontended: u64,
}

impl AvailabilityTally {
    pub(super) fn add(&mut self, seed: u64, run: &Liveness) {
        self.runs += 1;
        let bucket = self.longest_ms.entry(run.longest_outage_ns() / 1_000_000);
        let bucket = bucket.or_insert(Bucket { runs: 0, closed: 0, first_seed: seed });
        bucket.runs += 1;
        bucket.closed += u64::from(!run.is_lower_bound);
        self.locks_lost.add(run.availability.locks_lost, seed);
        self.stuck.add(u64::from(run.recovery.is_stuck()), seed);
        self.failed.add(u64::from(run.verdict() == Verdict::Fail), seed);
        self.undecided += u64::from(run.verdict() == Verdict::Unknown);
        self.uncontended += u64::from(run.availability.waiters_gave_up);
    }

    /// Returns the longest outage of the run with this rank, where 1 has the shortest. It is exact if it would stay the
    /// same however long the open outages last.
    fn outage(&self, rank: u64) -> Option<Reading> {
        let (mut runs, mut closed) = (0, 0);
        self.longest_ms.iter().find_map(|(&value, bucket)| {
            runs += bucket.runs;
            closed += bucket.closed;
            let example = Some(Example::of(bucket.first_seed));
            (runs >= rank).then_some(Reading {
                value,
                is_lower_bound: closed < rank,
                runs: self.runs,
                example,
            })
        })
    }
}

impl RowResult {
    /// Returns a measure of availability, or `None` if the row has no runs or was summed without their histories.
    pub fn measure(&self, measure: Measure) -> Option<Reading> {
        let tally = &self.availability;
        match measure {
            _ if tally.runs == 0 => None,
            Measure::OutageP50Ms => tally.outage(tally.runs.div_ceil(2)),
            Measure::OutageMaxMs => tally.outage(tally.runs),
            Measure::LocksLost => Some(tally.locks_lost),
            Measure::StuckRuns => Some(tally.stuck),
        }
    }

    /// Returns the first run that is a liveness failure.
    pub fn first_liveness_failure(&self) -> Option<Example> {
        self.availability.failed.example
    }

    /// Returns the number of runs in which every waiter gave up, so that nothing contended for the rest of a grant.
    pub(crate) fn uncontended_runs(&self) -> u64 {
        self.availability.uncontended
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quantile_is_a_lower_bound_only_if_an_open_outage_could_raise_it() {
        let quantiles = |open_ms| {
            let bucket = |ms| (ms, Bucket { runs: 1, closed: u64::from(ms != open_ms), first_seed: 0 });
            let tally =
                AvailabilityTally { longest_ms: [10, 20, 30].map(bucket).into(), ..Default::default() };
            [2, 3].map(|rank| tally.outage(rank).unwrap().to_string())
        };
        assert_eq!(quantiles(0), ["20", "30"]);
        assert_eq!(quantiles(30), ["20", "at least 30"]);
        assert_eq!(quantiles(10), ["at least 20", "at least 30"]);
    }
}
