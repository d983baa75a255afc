//! Files that expect a failure, such as saved findings, and what they expect once it is fixed.

use crate::definition::expectation::{Bounds, Check, Comparison, Contract, Count, Party, Property, Relation};
use crate::definition::scenario::{Row, Scenario};

/// Returns `true` if more of the count is worse. The others measure work, or a fence doing its job.
pub(crate) fn counts_failures(count: Count) -> bool {
    !matches!(count, Count::StaleRejected | Count::Conflicts | Count::JobsFinished | Count::AcquireAttempts)
}

/// Returns `true` if a check fails for a run in which nothing goes wrong.
fn expects_failure(check: &Check) -> bool {
    match check {
        Check::Count(count, comparison) => counts_failures(*count) && !comparison.holds(0),
        Check::Contract(contract) => *contract == Contract::Broken,
        Check::Blame(_) => false,
    }
}

/// Turns a lower limit into the upper limit just below it: `>5` into `<=5`, and `>0` or an exact count into `0`.
/// A comparison that allows 0 stays as it is.
fn ruled_out(comparison: Comparison) -> Comparison {
    let number = match comparison.relation {
        _ if comparison.holds(0) => return comparison,
        Relation::Above => comparison.number,
        Relation::AtLeast => comparison.number - 1,
        Relation::Equal | Relation::Below | Relation::AtMost => 0,
    };
    Comparison { relation: if number == 0 { Relation::Equal } else { Relation::AtMost }, number }
}

/// The failure that an expectation with `fixed = true` rules out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Fixed {
    /// The assertions on counts and on the contract that the failure would break.
    pub checks: Vec<Check>,
    /// The assertions on availability that it would break.
    pub bounds: Bounds,
    /// The parties that were blamed for it. It is empty if the file names none.
    pub culprits: Vec<Party>,
}

impl Fixed {
    /// Describes the failure that these assertions expect. Returns `None` if they expect none.
    pub(crate) fn of(checks: &[Check], bounds: &Bounds) -> Option<Fixed> {
        let blame = checks
            .iter()
            .find_map(|check| if let Check::Blame(parties) = check { Some(parties) } else { None });
        let mut culprits = blame.cloned().unwrap_or_default();
        // Beside a defect, the holder is named for harmless overlaps. A late holder also defeats the repaired lock.
        if culprits.len() > 1 {
            culprits.retain(|party| *party != Party::Holder);
        }
        let checks = checks.iter().filter(|check| expects_failure(check)).cloned().collect();
        let bounds = bounds.iter().filter(|(_, comparison)| !comparison.holds(0)).copied().collect();
        let (checks, bounds) = fixed(checks, bounds)?;
        Some(Fixed { checks, bounds, culprits })
    }
}

/// Returns the assertions of an expectation with `fixed = true`, or `None` if it expects no failure.
pub(crate) fn fixed(checks: Vec<Check>, bounds: Bounds) -> Option<(Vec<Check>, Bounds)> {
    if !checks.iter().any(expects_failure) && bounds.iter().all(|(_, comparison)| comparison.holds(0)) {
        return None;
    }
    let expects_anomaly = checks.iter().any(|check| {
        matches!(check, Check::Count(..)) && check.property() == Property::Safety && expects_failure(check)
    });
    let checks = checks.into_iter().filter_map(|check| match check {
        Check::Count(count, comparison) if counts_failures(count) => {
            Some(Check::Count(count, ruled_out(comparison)))
        }
        Check::Count(..) => Some(check),
        // A fence can prevent the anomaly while the service still breaks its guarantee.
        Check::Contract(Contract::Broken) if expects_anomaly => None,
        Check::Contract(_) => Some(Check::Contract(Contract::Kept)),
        // The blame was for the failure. A correct lock may still have harmless overlaps, blamed on the holder.
        Check::Blame(_) => None,
    });
    Some((
        checks.collect(),
        bounds.into_iter().map(|(measure, comparison)| (measure, ruled_out(comparison))).collect(),
    ))
}

impl Scenario {
    /// Returns the failures of a row that the file marks as fixed.
    pub(crate) fn fixed_failures(&self, row: Row) -> impl Iterator<Item = &Fixed> {
        let all = self.expectations.iter().zip(&self.fixed);
        all.filter(move |(expectation, _)| self.selects(expectation, row)).flat_map(|(_, failure)| failure)
    }

    /// Returns the failures that the file expects of a row, such as `lost_debits >0`.
    pub fn expected_failures(&self, row: Row) -> Vec<String> {
        let checks = self.expectations_of(row).flat_map(|expectation| &expectation.checks);
        let checks = checks.filter(|check| expects_failure(check));
        let bounds = self.bounds_of(row).filter(|(_, comparison)| !comparison.holds(0));
        let checks = checks.map(|check| format!("{} {}", check.key(), check.expected()));
        checks.chain(bounds.map(|(measure, comparison)| format!("{measure} {comparison}"))).collect()
    }

    /// Returns `true` if the file expects a failure and puts an upper limit on none, as a saved finding does.
    pub fn expects_only_failures(&self) -> bool {
        let checks = || self.expectations.iter().flat_map(|expectation| &expectation.checks);
        let bounds = || self.bounds.iter().flatten().map(|(_, comparison)| comparison);
        let is_limit = |check: &Check| match check {
            Check::Count(count, comparison) => counts_failures(*count) && comparison.holds(0),
            _ => false,
        };
        (checks().any(expects_failure) || bounds().next().is_some())
            && !checks().any(is_limit)
            && !bounds().any(|comparison| comparison.holds(0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(lines: &str) -> Result<Scenario, String> {
        let lines = lines.replace("; ", "\n");
        let text =
            format!("format = 1\ntitle = 't'\ndescription = 'd'\nlocks = 'redis'\n[[expect]]\n{lines}");
        Scenario::parse("t", "t.toml", &text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_fixed_failure_is_ruled_out() {
        for (found, meant) in [
            ("lost_debits = '>0'; blame = ['client']; contract = 'broken'", "lost_debits = 0"),
            ("double_debits = 3; contract = 'kept'", "double_debits = 0; contract = 'kept'"),
            ("blame = []; contract = 'broken'", "contract = 'kept'"),
            ("jobs_unfinished = '>0'; contract = 'broken'", "jobs_unfinished = 0; contract = 'kept'"),
            ("stuck_ms = '>500'; jobs_finished = '>0'", "stuck_ms = '<=500'; jobs_finished = '>0'"),
            ("outage_max_ms = '>=9'; stuck_runs = '<2'", "outage_max_ms = '<=8'; stuck_runs = '<2'"),
        ] {
            let [open, closed] =
                [false, true].map(|is_fixed| parse(&format!("{found}; fixed = {is_fixed}")).unwrap());
            let assertions = |scenario: &Scenario| (scenario.expectations.clone(), scenario.bounds.clone());
            assert_eq!(assertions(&open), assertions(&parse(found).unwrap()), "{found}");
            assert_eq!(assertions(&closed), assertions(&parse(meant).unwrap()), "{found}");
            assert!(!closed.expects_only_failures(), "{found}");
        }
    }

    #[test]
    fn only_a_failure_can_be_fixed() {
        for lines in ["lost_debits = 0", "blame = ['client']", "stale_rejected = '>0'; stuck_runs = 0"] {
            let error = parse(&format!("{lines}; fixed = true")).unwrap_err();
            assert!(error.contains("expects no failure"), "{error}");
        }
    }

    #[test]
    fn a_file_that_rules_a_failure_out_is_not_a_reproduction() {
        for (lines, is_reproduction) in [
            ("lost_debits = '>0'; blame = ['client']; contract = 'kept'", true),
            ("contract = 'broken'", true),
            ("stuck_runs = '>0'", true),
            ("double_holders = '>0'; lost_debits = 0", false),
            ("lost_debits = '>0'; stuck_runs = 0", false),
            ("stale_rejected = '>0'; contract = 'kept'", false),
        ] {
            assert_eq!(parse(lines).unwrap().expects_only_failures(), is_reproduction, "{lines}");
        }
    }
}
