//! Evaluates `fencepost check --require`.
//!
//! A log often gives only bounds for a count, such as 0 to 2 double holders. A requirement holds if every possible
//! value meets it, fails if none does, and is otherwise unknown.

use std::ops::RangeInclusive;

use anyhow::Context;
use fencepost_logs::check::report::fails_on_double_holders;
use fencepost_logs::report::View;
use fencepost_logs::{Report, Status};
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::wrapped;
use fencepost_reports::paint::Paint;
use fencepost_scenarios::definition::expectation::{Comparison, Count};
use serde_json::json;

use super::Checked;

/// A condition on a count.
#[derive(Clone, Debug)]
pub(super) struct Requirement {
    text: String,
    count: &'static str,
    comparison: Comparison,
}

impl Requirement {
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let expected = "expected a count and a condition, such as double_holders=0 or 'stale_accepted<3'";
        let (name, condition) = text.split_at(text.find(['=', '<', '>']).ok_or(expected)?);
        let count = Report::COUNTS.iter().find(|count| **count == name.trim());
        let count =
            count.ok_or_else(|| format!("the counts of a history are {}", Report::COUNTS.join(", ")))?;
        let comparison =
            Comparison::parse(condition.strip_prefix('=').unwrap_or(condition)).map_err(|_| expected)?;
        Ok(Requirement { text: text.to_owned(), count, comparison })
    }
}

/// Returns `true` if the requirements set a limit of their own on double holders, which replaces the default of none.
pub(super) fn accept_double_holders(requirements: &[Requirement]) -> bool {
    limits_on_double_holders(requirements).any(|Requirement { comparison, .. }| {
        // A comparison changes its result only beside its number.
        let samples = [1, comparison.number.max(1), comparison.number.saturating_add(1)];
        samples.iter().any(|count| comparison.holds(*count))
    })
}

fn limits_on_double_holders(requirements: &[Requirement]) -> impl Iterator<Item = &Requirement> {
    requirements.iter().filter(|requirement| requirement.count == Count::DoubleHolders.name())
}

/// Returns a line that says how to accept double holders, if only they fail the check and no requirement names them.
pub(super) fn hint(requirements: &[Requirement], report: &Report, view: View) -> String {
    let is_required = limits_on_double_holders(requirements).next().is_some();
    if is_required || view.is_short || report.status() != Status::Ok || !fails_on_double_holders(report) {
        return String::new();
    }
    let text = "If a fence keeps a former holder from doing harm, pass --allow\u{a0}double-holders.";
    wrapped(text, view.width, "  ", "    ") + "\n"
}

/// Returns `true` for a count that even a single client can raise.
fn is_of_data(count: &str) -> bool {
    matches!(Count::named(count), Some(Count::LostDebits | Count::DoubleDebits | Count::PhantomDebits))
}

/// The counts of one history, by name.
pub(super) struct Counts<'a> {
    /// Returns the least and the greatest value of a count, or `None` if the history lacks the records for it.
    pub(super) bounds: &'a dyn Fn(&str) -> Option<RangeInclusive<u64>>,
    /// Returns `true` if the log may hide cases beyond those bounds, so that the count meets no upper limit.
    pub(super) may_exceed: &'a dyn Fn(&str) -> bool,
    /// Whether some lock had two clients. If none had, the absence of double holders and stale writes shows nothing.
    pub(super) is_shared: bool,
}

/// Evaluates the requirements and adds their outcomes to every output.
pub(super) fn apply(
    requirements: &[Requirement],
    counts: &Counts<'_>,
    mut checked: Checked,
    view: View,
) -> anyhow::Result<Checked> {
    let (paint, mut outcomes) = (Paint::new(view.colour), Vec::new());
    for Requirement { text, count, comparison } in requirements {
        let found = (counts.bounds)(count)
            .with_context(|| format!("--require {text}: the history lacks the records to count {count}"))?;
        let is_open = (counts.may_exceed)(count);
        // Two samples stand for all greater values: the next one and a very large one.
        let beyond = [found.end() + 1, u64::from(u32::MAX)].into_iter().filter(|_| is_open);
        let possible = || found.clone().chain(beyond.clone());
        let may_hold = possible().any(|number| comparison.holds(number));
        let may_fail = possible().any(|number| !comparison.holds(number));
        let is_untested = !counts.is_shared && *found.end() == 0 && !is_of_data(count);
        let (outcome, word, exit) = match (may_hold, may_fail) {
            (_, false) if !is_untested => ("held", paint.good("ok"), Exit::AsExpected),
            (false, _) => ("failed", paint.harm("FAILED"), Exit::Safety),
            _ => ("unknown", paint.doubt("unknown"), Exit::Inconclusive),
        };
        let (low, high) = found.into_inner();
        let line = format!(
            "--require {text}: found {}{}",
            if low == high { low.to_string() } else { format!("{low} to {high}") },
            match exit {
                Exit::Inconclusive if is_open => ", but the log may hide more",
                Exit::Inconclusive if is_untested => ", but no lock had two clients",
                _ => "",
            },
        );
        checked.exit = checked.exit.and(exit);
        checked.text += &(wrapped(&format!("{word}  {line}"), view.width, "", "    ") + "\n");
        checked.part = checked.part.map(|part| part.with_requirement(&line, exit));
        outcomes.push(json!({ "requirement": text, "outcome": outcome }));
    }
    checked.document["requirements"] = outcomes.into();
    Ok(checked)
}
