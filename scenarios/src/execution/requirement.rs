//! Requirements given with `--require`: `lost_debits=0`, `double_holders<5%`.

use std::fmt;

use thiserror::Error;

use crate::definition::expectation::{Comparison, Count, Relation};
use crate::execution::interval::Interval;
use crate::execution::row::RowResult;
use crate::syntax::nearest::did_you_mean;

/// A condition that every row must satisfy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirement {
    pub(crate) count: Count,
    pub(crate) limit: Limit,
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
    millionths: u32,
}

/// The result of evaluating a requirement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Held,
    Broken,
    /// The confidence interval contains the threshold, so more seeds are needed.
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
    #[error("--require {text}: `{key}` is not counted{}\nknown counts: {all}", nearest.as_ref().map(|it| format!(": {it}")).unwrap_or_default())]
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
        let at = text.find(['=', '<', '>']).ok_or_else(|| RequirementError::NoValue(text.to_owned()))?;
        let (key, value) = (text[..at].trim(), text[at..].trim());
        let names = || Count::ALL.iter().map(|count| count.name());
        let count = Count::named(key).ok_or_else(|| RequirementError::UnknownCount {
            text: text.to_owned(),
            key: key.to_owned(),
            nearest: did_you_mean(key, names()),
            all: names().collect::<Vec<_>>().join(", "),
        })?;
        // `count=>0` is `count>0`.
        let value = value.strip_prefix('=').unwrap_or(value).trim();
        let limit = match value.strip_suffix('%') {
            Some(rate) => RateLimit::parse(rate.trim(), count).map(Limit::Rate),
            None => Comparison::parse(value).map(Limit::Total),
        };
        let limit = limit.map_err(|(message, help)| RequirementError::BadValue {
            text: text.to_owned(),
            message,
            help: help.map(|help| format!(": {help}")).unwrap_or_default(),
        })?;
        Ok(Requirement { count, limit })
    }

    /// Evaluates the requirement for a row.
    pub(crate) fn outcome(&self, row: &RowResult) -> Outcome {
        match self.limit {
            Limit::Total(comparison) if comparison.holds(row.tally(self.count).total) => Outcome::Held,
            Limit::Total(_) => Outcome::Broken,
            Limit::Rate(limit) => limit.outcome(row.interval(self.count)),
        }
    }
}

impl fmt::Display for Requirement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let equals = matches!(self.limit, Limit::Total(Comparison { relation: Relation::Equal, .. }));
        write!(f, "{}{}{}", self.count.name(), if equals { "=" } else { "" }, self.limit)
    }
}

impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Limit::Total(comparison) => comparison.fmt(f),
            Limit::Rate(RateLimit { below, millionths }) => {
                let sign = if *below { '<' } else { '>' };
                write!(f, "{sign}{}%", f64::from(*millionths) / 1e4)
            }
        }
    }
}

impl RateLimit {
    fn parse(text: &str, count: Count) -> Result<RateLimit, (String, Option<String>)> {
        let digits = text.trim_start_matches(['<', '>', '=']);
        let below = match &text[..text.len() - digits.len()] {
            "<" | "<=" => true,
            ">" | ">=" => false,
            _ => {
                let message = "a rate is a confidence interval, so it can only be below or above a limit";
                return Err((
                    message.to_owned(),
                    Some(format!("write `{}<{}%`", count.name(), digits.trim())),
                ));
            }
        };
        let percent = digits.trim().parse::<f64>().ok().filter(|percent| (0.0..=100.0).contains(percent));
        let percent =
            percent.ok_or_else(|| (format!("`{}%` is not a rate from 0% to 100%", digits.trim()), None))?;
        let is_empty = if below { percent == 0.0 } else { percent == 100.0 };
        if is_empty {
            return Err((format!("no rate can be known to be {text}%"), None));
        }
        Ok(RateLimit { below, millionths: (percent * 1e4).round() as u32 })
    }

    fn outcome(self, Interval { low, high }: Interval) -> Outcome {
        let limit = f64::from(self.millionths) / 1e6;
        let (is_below, is_above) = (high < limit, low > limit);
        match (is_below, is_above, self.below) {
            (true, _, true) | (_, true, false) => Outcome::Held,
            (true, _, false) | (_, true, true) => Outcome::Broken,
            (false, false, _) => Outcome::Undecided,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
            assert_eq!(Requirement::parse(text).map(|it| it.to_string()), Ok(written.to_owned()), "{text}");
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
        ] {
            let error = Requirement::parse(text).unwrap_err().to_string();
            assert!(error.contains(message), "{error}");
        }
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
        assert_eq!(outcome("lost_debits<1.3%", 0, 300), Outcome::Held);
        assert_eq!(outcome("lost_debits<1.2%", 0, 300), Outcome::Undecided);
        assert_eq!(outcome("lost_debits<5%", 10, 300), Outcome::Undecided);
        assert_eq!(outcome("lost_debits<1%", 10, 300), Outcome::Broken);
        assert_eq!(outcome("lost_debits>1%", 10, 300), Outcome::Held);
        assert_eq!(outcome("lost_debits>7%", 10, 300), Outcome::Broken);
        assert_eq!(outcome("lost_debits>5%", 0, 0), Outcome::Undecided);
    }
}
