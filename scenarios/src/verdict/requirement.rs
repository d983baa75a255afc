//! Requirements given with `--require`: `lost_debits=0`, `double_holders<5%`.
//!
//! This module parses one and evaluates it for a row. A plain number limits the total over all seeds. A
//! percentage limits the share of seeds, and is judged by its 95 % confidence interval: 0 of 300 seeds
//! satisfies `<1.3%`, but leaves `<1.2%` undecided.

use std::fmt;

use fencepost_input::nearest::did_you_mean;
use fencepost_reports::interval::Interval;
use thiserror::Error;

use crate::definition::expectation::{Comparison, Measure, Relation};
use crate::definition::subject::Subject;
use crate::execution::accepted::Accepted;
use crate::execution::row::{Reading, RowResult};

/// The millionths in one percent, which is the unit in which a rate is written.
const MILLIONTHS_PER_PERCENT: f64 = 1e4;

/// A condition that every row must satisfy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirement {
    pub(crate) subject: Subject,
    pub(crate) limit: Limit,
}

impl Subject {
    /// Returns the value in a row, or `None` if it was not measured.
    pub(crate) fn read(self, row: &RowResult) -> Option<Reading> {
        match self {
            Subject::Count(count) => {
                let tally = row.tally(count);
                Some(Reading {
                    value: tally.total,
                    is_lower_bound: false,
                    runs: tally.seeds,
                    example: tally.first,
                })
            }
            Subject::Measure(measure) => row.measure(measure),
        }
    }
}

/// A condition on a count or on its rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    /// A condition on the total over all seeds.
    Total(Comparison),
    /// A condition on the fraction of seeds with a nonzero count.
    Rate(RateLimit),
}

/// A threshold for a rate. The whole confidence interval must lie on one side of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RateLimit {
    /// `true` for an upper bound, `false` for a lower bound.
    below: bool,
    /// The threshold as a fraction of the seeds. It is an integer so that limits can be compared for
    /// equality.
    millionths: u32,
}

/// The result of evaluating a requirement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Compliance {
    Held,
    Broken,
    /// The confidence interval contains the threshold, or only a lower bound is known.
    Undecided,
}

/// An error from parsing a requirement.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum RequirementError {
    /// The comparison is missing.
    #[error(
        "--require {0}: expected a count and a condition, such as `--require lost_debits=0`, \
         `'double_holders>0'` or `'double_holders<5%'`"
    )]
    NoValue(String),
    /// The count is unknown.
    #[error("--require {text}: `{key}` is not counted{}\nknown counts: {all}", nearest.as_ref().map(|suggestion| format!(": {suggestion}")).unwrap_or_default())]
    UnknownCount {
        text: String,
        /// The unknown name.
        key: String,
        /// A "did you mean" suggestion.
        nearest: Option<String>,
        all: String,
    },
    /// The comparison is invalid.
    #[error(
        "--require {text}: {message}{help}\n\
         expected a number such as 0, a comparison such as >0, >=3, <10, or the limit of a rate such as <5%"
    )]
    BadValue {
        text: String,
        message: String,
        /// A suggested correction.
        help: String,
    },
}

impl Requirement {
    /// Parses `count=number`, `count>number` or `count<percentage%`.
    ///
    /// # Errors
    /// [`RequirementError`].
    pub fn parse(text: &str) -> Result<Requirement, RequirementError> {
        let operator_at =
            text.find(['=', '<', '>']).ok_or_else(|| RequirementError::NoValue(text.to_owned()))?;
        let (key, value) = (text[..operator_at].trim(), text[operator_at..].trim());
        let names = || Subject::all().map(Subject::name);
        let subject = Subject::all().find(|subject| subject.name() == key).ok_or_else(|| {
            RequirementError::UnknownCount {
                text: text.to_owned(),
                key: key.to_owned(),
                nearest: did_you_mean(key, names()),
                all: names().collect::<Vec<_>>().join(", "),
            }
        })?;
        // `count=>0` is `count>0`.
        let value = value.strip_prefix('=').unwrap_or(value).trim();
        let is_outage = matches!(subject, Subject::Measure(Measure::OutageP50Ms | Measure::OutageMaxMs));
        let limit = match value.strip_suffix('%') {
            _ if is_outage && !value.ends_with(|c: char| c.is_ascii_digit()) => Err((
                "an outage is a number of milliseconds".to_owned(),
                Some(format!("write `{key}<30000` for 30 s")),
            )),
            Some(rate) => RateLimit::parse(rate.trim(), subject).map(Limit::Rate),
            None => Comparison::parse(value).map(Limit::Total),
        };
        let limit = limit.map_err(|(message, help)| RequirementError::BadValue {
            text: text.to_owned(),
            message,
            help: help.map(|help| format!(": {help}")).unwrap_or_default(),
        })?;
        Ok(Requirement { subject, limit })
    }

    /// Creates a condition on a measure.
    pub(crate) fn bound(measure: Measure, comparison: Comparison) -> Self {
        Requirement { subject: Subject::Measure(measure), limit: Limit::Total(comparison) }
    }

    /// Evaluates the requirement for the reading of a row with `seeds` runs.
    pub(crate) fn outcome(&self, reading: Reading, seeds: u64) -> Compliance {
        let comparison = match self.limit {
            Limit::Total(comparison) => comparison,
            Limit::Rate(limit) => return limit.outcome(Interval::wilson(reading.runs, seeds)),
        };
        let holds = comparison.holds(reading.value);
        // An outage that outlasted its run may really have any higher value. The result stands only if it is
        // the same for all of those, and it can change only at the limit itself or beyond it.
        let possible = [reading.value.max(comparison.number), u64::MAX];
        if reading.is_lower_bound && possible.iter().any(|&value| comparison.holds(value) != holds) {
            Compliance::Undecided
        } else if holds {
            Compliance::Held
        } else {
            Compliance::Broken
        }
    }
}

impl Accepted {
    /// Returns the kinds of liveness failure for which the requirements set limits of their own.
    pub fn by_requirements(required: &[Requirement]) -> Accepted {
        // A lock can leak although every job finishes, so `jobs_unfinished=0` must not excuse that.
        let forbids_any = |requirement: &Requirement| match (requirement.subject, requirement.limit) {
            (Subject::Count(_), Limit::Total(total)) => total.holds(0) && !total.holds(1),
            _ => false,
        };
        Accepted::by(
            required
                .iter()
                .filter(|requirement| !forbids_any(requirement))
                .map(|requirement| requirement.subject),
        )
    }
}

impl fmt::Display for Requirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let equals = matches!(self.limit, Limit::Total(Comparison { relation: Relation::Equal, .. }));
        write!(f, "{}{}{}", self.subject.name(), if equals { "=" } else { "" }, self.limit)
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Limit::Total(comparison) => comparison.fmt(f),
            Limit::Rate(RateLimit { below, millionths }) => {
                let sign = if *below { '<' } else { '>' };
                write!(f, "{sign}{}%", f64::from(*millionths) / MILLIONTHS_PER_PERCENT)
            }
        }
    }
}

impl RateLimit {
    /// Parses a limit such as `<5`, from which the `%` has been removed. An error is a message and an
    /// optional suggestion.
    fn parse(text: &str, subject: Subject) -> Result<RateLimit, (String, Option<String>)> {
        let digits = text.trim_start_matches(['<', '>', '=']);
        let below = match &text[..text.len() - digits.len()] {
            "<" | "<=" => true,
            ">" | ">=" => false,
            _ => {
                let message = "a rate is a confidence interval, so it can only be below or above a limit";
                return Err((
                    message.to_owned(),
                    Some(format!("write `{}<{}%`", subject.name(), digits.trim())),
                ));
            }
        };
        let percent = digits.trim().parse::<f64>().ok().filter(|percent| (0.0..=100.0).contains(percent));
        let percent =
            percent.ok_or_else(|| (format!("`{}%` is not a rate from 0% to 100%", digits.trim()), None))?;
        // No interval lies below 0 % or above 100 %.
        let is_unsatisfiable = if below { percent == 0.0 } else { percent == 100.0 };
        if is_unsatisfiable {
            return Err((format!("no rate can be known to be {text}%"), None));
        }
        Ok(RateLimit { below, millionths: (percent * MILLIONTHS_PER_PERCENT).round() as u32 })
    }

    /// Compares the confidence interval of a rate with the threshold.
    fn outcome(self, Interval { low, high }: Interval) -> Compliance {
        let limit = f64::from(self.millionths) / 1e6;
        let (is_below, is_above) = (high < limit, low > limit);
        match (is_below, is_above, self.below) {
            (true, _, true) | (_, true, false) => Compliance::Held,
            (true, _, false) | (_, true, true) => Compliance::Broken,
            (false, false, _) => Compliance::Undecided,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forbidding_unfinished_work_excuses_no_stall() {
        for (text, expected) in [
            ("jobs_unfinished=0", Accepted::Nothing),
            ("jobs_given_up<1", Accepted::Nothing),
            ("jobs_unfinished<5", Accepted::Everything),
            ("outage_max_ms<60000", Accepted::Delays),
        ] {
            assert_eq!(Accepted::by_requirements(&[Requirement::parse(text).unwrap()]), expected, "{text}");
        }
    }

    #[test]
    fn parses_and_formats() {
        for (text, written) in [
            ("lost_debits=0", "lost_debits=0"),
            ("double_holders=>0", "double_holders>0"),
            ("double_holders >= 3", "double_holders>=3"),
            ("double_holders<5%", "double_holders<5%"),
            ("double_holders=<0.5 %", "double_holders<0.5%"),
            ("double_holders>50%", "double_holders>50%"),
        ] {
            assert_eq!(
                Requirement::parse(text).map(|requirement| requirement.to_string()),
                Ok(written.to_owned()),
                "{text}"
            );
        }
    }

    #[test]
    fn rejects_invalid_requirements() {
        for (text, message) in [
            ("lost_debits", "expected a count and a condition"),
            ("lost=0", "did you mean `lost_debits`?"),
            ("lost_debits=5%", "write `lost_debits<5%`"),
            ("lost_debits<120%", "not a rate from 0% to 100%"),
            ("lost_debits<0%", "no rate can be known"),
            ("lost_debits>100%", "no rate can be known"),
            ("lost_debits<x%", "not a rate"),
            ("lost_debits=few", "few"),
            ("outage_max_ms<5%", "milliseconds"),
            ("outage_p50_ms<30s", "write `outage_p50_ms<30000`"),
        ] {
            let error = Requirement::parse(text).unwrap_err().to_string();
            assert!(error.contains(message), "{error}");
        }
    }

    #[test]
    fn a_lower_bound_never_satisfies_an_upper_limit() {
        use crate::verdict::requirement::Compliance::{Broken, Held, Undecided};
        let reading = Reading { value: 50, is_lower_bound: true, ..Reading::default() };
        let outcome =
            |limit| Requirement::parse(&format!("outage_max_ms{limit}")).unwrap().outcome(reading, 1);
        assert_eq!(["<40", "=40", ">40"].map(outcome), [Broken, Broken, Held]);
        assert_eq!(["<60", "=50", "=60", ">60"].map(outcome), [Undecided; 4]);
    }

    #[test]
    fn a_rate_is_judged_by_its_interval() {
        let outcome = |text: &str, hits, trials| {
            let Limit::Rate(limit) = Requirement::parse(text).unwrap().limit else {
                panic!("{text} is a rate")
            };
            limit.outcome(Interval::wilson(hits, trials))
        };
        // 0 of 300 is below 1.3 %, 10 of 300 between 1.8 and 6 %.
        assert_eq!(outcome("lost_debits<1.3%", 0, 300), Compliance::Held);
        assert_eq!(outcome("lost_debits<1.2%", 0, 300), Compliance::Undecided);
        assert_eq!(outcome("lost_debits<5%", 10, 300), Compliance::Undecided);
        assert_eq!(outcome("lost_debits<1%", 10, 300), Compliance::Broken);
        assert_eq!(outcome("lost_debits>1%", 10, 300), Compliance::Held);
        assert_eq!(outcome("lost_debits>7%", 10, 300), Compliance::Broken);
        assert_eq!(outcome("lost_debits>5%", 0, 0), Compliance::Undecided);
    }
}
