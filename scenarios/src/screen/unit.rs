//! Chooses whether a table shows totals or means per run. Totals are comparable only if all rows have as many runs.

use fencepost_reports::numbers::grouped;

use crate::RowResult;

/// The unit of a table's counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unit {
    Total,
    PerRun,
}

impl Unit {
    /// Returns `Total` if all rows have the same number of runs, and otherwise `PerRun`.
    pub(crate) fn of<'a>(rows: impl IntoIterator<Item = &'a RowResult>) -> Unit {
        let mut runs = rows.into_iter().map(|row| row.seeds);
        let first = runs.next();
        if runs.all(|other| Some(other) == first) { Unit::Total } else { Unit::PerRun }
    }

    /// Formats the total of some runs. A rare anomaly is never rounded to zero.
    pub(crate) fn format(self, total: u64, runs: u64) -> String {
        match total as f64 / runs as f64 {
            _ if self == Unit::Total || total == 0 => grouped(total),
            ..0.01 => "<0.01".to_owned(),
            mean @ ..10.0 => format!("{mean:.2}"),
            mean => format!("{mean:.1}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Unit;

    #[test]
    fn only_no_anomaly_reads_as_zero() {
        assert_eq!(
            [0, 1, 304, 4_455].map(|total| Unit::PerRun.format(total, 300)),
            ["0", "<0.01", "1.01", "14.8"]
        );
    }
}
