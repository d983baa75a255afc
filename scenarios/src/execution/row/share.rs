//! Estimates the share of finished jobs with an anomaly.

use fencepost_checker::Analysis;
use fencepost_models::workload::{Harm, WorkloadInfo};
use fencepost_reports::interval::{Interval, Z};

use crate::definition::expectation::Count;

/// A ratio whose numerator and denominator are both counted per run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Share {
    /// The numerator, summed over all runs.
    pub part: u64,
    /// The denominator, summed over all runs.
    pub whole: u64,
    runs: u64,
    /// The sums of squares and of products over the runs, from which the variance follows.
    part_squared: u128,
    whole_squared: u128,
    product: u128,
}

impl Count {
    /// Returns the anomaly that a double holder causes in a workload.
    pub fn harm_of(workload: &WorkloadInfo) -> Count {
        match workload.anomaly {
            Harm::LostDebits => Count::LostDebits,
            Harm::DoubleDebits => Count::DoubleDebits,
        }
    }
}

impl Share {
    pub(super) fn add_harmed(&mut self, workload: &WorkloadInfo, analysis: &Analysis) {
        self.add(Count::harm_of(workload).of(analysis), Count::JobsFinished.of(analysis));
    }

    fn add(&mut self, part: u64, whole: u64) {
        self.runs += 1;
        self.part += part;
        self.whole += whole;
        self.part_squared += u128::from(part).pow(2);
        self.whole_squared += u128::from(whole).pow(2);
        self.product += u128::from(part) * u128::from(whole);
    }

    /// Returns the 95 % interval, estimated from the variance between runs. Jobs within a run are correlated, so
    /// they are not independent trials.
    ///
    /// Source: W. G. Cochran, "Sampling Techniques" (1977), section 2.11. If the numerator is zero, this falls back
    /// to the Wilson interval over runs.
    pub(crate) fn interval(&self) -> Interval {
        if self.part == 0 {
            return Interval::wilson(0, self.runs);
        }
        // One run gives no estimate of the variance.
        if self.runs < 2 {
            return Interval { low: 0.0, high: 1.0 };
        }
        let (runs, whole) = (self.runs as f64, self.whole as f64);
        let share = self.part as f64 / whole;
        // The sum of (part - share * whole)² over the runs, expanded. Rounding can make it slightly negative.
        let residuals = self.part_squared as f64 - 2.0 * share * self.product as f64
            + share.powi(2) * self.whole_squared as f64;
        let half = Z * (runs / (runs - 1.0) * residuals.max(0.0)).sqrt() / whole;
        Interval { low: (share - half).max(0.0), high: (share + half).min(1.0) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(runs: &[(u64, u64)]) -> Share {
        let mut share = Share::default();
        runs.iter().for_each(|(part, whole)| share.add(*part, *whole));
        share
    }

    #[test]
    fn variance_between_runs_widens_the_interval() {
        let width = |share: Share| share.interval().high - share.interval().low;
        let (alike, different) = (of(&[(20, 100); 10]), of(&[[(40, 100); 5], [(0, 100); 5]].concat()));
        assert_eq!((alike.part, alike.whole), (different.part, different.whole));
        assert!(width(alike) < 1e-6);
        // Twice the margin of error for ten runs, half at 0.4 and half at 0.0.
        assert!((width(different) - 2.0 * 1.96 * (0.04 * 10.0 / 9.0 / 10.0_f64).sqrt()).abs() < 1e-3);
    }

    #[test]
    fn zero_events_or_one_run_leave_uncertainty() {
        assert_eq!(of(&[(0, 100); 300]).interval(), Interval::wilson(0, 300));
        assert_eq!(of(&[(3, 100)]).interval(), Interval { low: 0.0, high: 1.0 });
    }
}
