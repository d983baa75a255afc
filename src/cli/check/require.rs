//! `--require`, for counts that a recorded history may only bound.

use std::ops::RangeInclusive;

use anyhow::Context;
use fencepost_logs::{Report, Status};
use fencepost_reports::numbers::wrapped;
use fencepost_reports::terminal::check::View;
use fencepost_reports::terminal::paint::Paint;
use fencepost_scenarios::Exit;
use fencepost_scenarios::expectation::{Comparison, Count};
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
        let count = Report::COUNTS.iter().find(|it| **it == name.trim());
        let count =
            count.ok_or_else(|| format!("the counts of a history are {}", Report::COUNTS.join(", ")))?;
        let comparison =
            Comparison::parse(condition.strip_prefix('=').unwrap_or(condition)).map_err(|_| expected)?;
        Ok(Requirement { text: text.to_owned(), count, comparison })
    }
}

/// Returns a line that says how to fail on double holders, if the report has some and nothing limits them.
pub(super) fn hint(requirements: &[Requirement], report: &Report, view: View) -> String {
    let is_required = requirements.iter().any(|requirement| requirement.count == Count::DoubleHolders.name());
    if is_required || view.is_short || report.status() != Status::Ok || report.double_holders() == 0 {
        return String::new();
    }
    wrapped(
        "Double holders fail the check only with --require\u{a0}double_holders=0.",
        view.width,
        "  ",
        "    ",
    ) + "\n"
}

/// Returns `true` for a count that even a single client can raise.
fn is_of_data(count: &str) -> bool {
    matches!(Count::named(count), Some(Count::LostDebits | Count::DoubleDebits | Count::PhantomDebits))
}

/// Evaluates the requirements and adds their outcomes to every output. Unless some lock `is_shared` between clients,
/// the absence of double holders and stale writes shows nothing. A count that `may_exceed` its bounds meets no upper limit.
pub(super) fn apply(
    requirements: &[Requirement],
    bounds: impl Fn(&str) -> Option<RangeInclusive<u64>>,
    is_shared: bool,
    may_exceed: impl Fn(&str) -> bool,
    mut checked: Checked,
    view: View,
) -> anyhow::Result<Checked> {
    let (paint, mut outcomes) = (Paint::new(view.colour), Vec::new());
    for Requirement { text, count, comparison } in requirements {
        let found = bounds(count)
            .with_context(|| format!("--require {text}: the history lacks the records to count {count}"))?;
        let is_open = may_exceed(count);
        let beyond = [found.end() + 1, u64::from(u32::MAX)].into_iter().filter(|_| is_open);
        let may = |expected| found.clone().chain(beyond.clone()).any(|it| comparison.holds(it) == expected);
        let is_untested = !is_shared && *found.end() == 0 && !is_of_data(count);
        let (outcome, word, exit) = match (may(true), may(false)) {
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
