//! Decides which liveness failures a scenario file or a requirement accepts. Any other one fails the command.
//!
//! A file that expects `stuck_runs` to be above zero, for example, exists to show a stuck lock, which is then no
//! failure.

use crate::definition::expectation::{Check, Count, Measure, Property};
use crate::definition::reproduction::counts_failures;
use crate::definition::scenario::{Row, Scenario};
use crate::definition::subject::Subject;

/// The kinds of liveness failure that are accepted, ordered from fewest to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Accepted {
    Nothing,
    /// Stalls and livelocks, but no lock that stays stuck.
    Delays,
    Everything,
}

impl Accepted {
    /// Returns the failures that a file announces, by expecting a count of them or of their effects to be above zero.
    /// A row that is expected to be unsafe may also stall, but a stuck lock must always be announced.
    pub fn by_file(scenario: &Scenario, row: Row) -> Accepted {
        let checks = scenario.expectations_of(row).flat_map(|expectation| &expectation.checks);
        let counts = checks.filter_map(|check| match check {
            Check::Count(count, comparison) if counts_failures(*count) => {
                Some((Subject::Count(*count), *comparison))
            }
            _ => None,
        });
        let measures =
            scenario.bounds_of(row).map(|(measure, comparison)| (Subject::Measure(measure), comparison));
        // A comparison that zero does not satisfy expects its subject to occur.
        let expected: Vec<Subject> = (counts.chain(measures))
            .filter(|(_, comparison)| !comparison.holds(0))
            .map(|(subject, _)| subject)
            .collect();
        let is_unsafe = expected.iter().any(|subject| subject.property() == Property::Safety);
        Accepted::by(expected.into_iter()).max(if is_unsafe { Accepted::Delays } else { Accepted::Nothing })
    }

    /// Returns the failures that a limit above zero on any of these subjects accepts.
    pub fn by(subjects: impl Iterator<Item = Subject>) -> Accepted {
        let accepted = subjects.map(|subject| match subject {
            Subject::Measure(Measure::StuckRuns)
            | Subject::Count(Count::Unfinished | Count::JobsUnfinished) => Accepted::Everything,
            Subject::Measure(Measure::OutageP50Ms | Measure::OutageMaxMs)
            | Subject::Count(Count::StuckMs | Count::JobsGivenUp) => Accepted::Delays,
            _ => Accepted::Nothing,
        });
        accepted.max().unwrap_or(Accepted::Nothing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expecting_a_fence_to_work_excuses_no_stall() {
        for (count, expected) in [
            ("lost_debits", Accepted::Delays),
            ("stale_rejected", Accepted::Nothing),
            ("conflicts", Accepted::Nothing),
        ] {
            let text = format!(
                "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['redis']\nworkloads = ['ledger']\nseeds = 1\n\
                 expect = [{{ {count} = '>0' }}]\n"
            );
            let scenario = Scenario::parse("t", "t.toml", &text).unwrap();
            assert_eq!(Accepted::by_file(&scenario, scenario.rows()[0]), expected, "{count}");
        }
    }
}
