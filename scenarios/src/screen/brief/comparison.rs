//! The table of what `scenario --set` has changed, and the sentences that restate it.
//!
//! Each [`Line`] is one experiment, run on the same seeds before and after the settings. The first is the scenario
//! itself, and the others vary its fault to try to bring the failure back. The columns count the failing runs of the
//! worst anomaly, and sometimes of a milder one.

use fencepost_checker::history::FenceMode;
use fencepost_reports::document::{Block, Column, Grid};
use fencepost_reports::numbers::{exact, grouped, with_units};
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::wording::{capitalised, enumeration};

use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_name;
use crate::definition::parameters::Origin;
use crate::design::Test;
use crate::screen::conclusion::availability::{has_notable_outage, longest};
use crate::screen::conclusion::names;
use crate::screen::conclusion::{anomaly_name, either, listed};
use crate::verdict::comparison::{Anomaly, Comparison, Condition, Effect, Line};
use crate::{Row, RowResult, Scenario};

/// The positions of the two sides in [`Line::runs`].
const BEFORE: usize = 0;
const AFTER: usize = 1;

/// The counts of jobs that were not done.
const UNDONE: [Count; 3] = [Count::JobsMissed, Count::JobsGivenUp, Count::JobsUnfinished];

/// Returns the table and the sentences on it.
pub(super) fn blocks(scenario: &Scenario, comparison: &Comparison) -> Vec<Block> {
    let anomalies = comparison.anomalies();
    // An experiment in which nothing fails on either side says nothing about the setting.
    let is_telling = |line: &&Line| match line.condition {
        Condition::Own | Condition::Earlier(_) | Condition::Lock(_) => true,
        Condition::Fenced(_) => line.shows(Anomaly::WrongData),
        _ => anomalies.iter().any(|anomaly| line.shows(*anomaly)),
    };
    let lines = Vec::from_iter(comparison.lines.iter().filter(is_telling));
    let proof = comparison.proof.as_ref().map(|(fence, theorem)| {
        let statement = theorem.statement(&grouped(theorem.states as u64), None);
        match *fence {
            FenceMode::Off => statement,
            fence => format!("With {}: {statement}", fence_noun(fence)),
        }
    });
    let summary = sentences(scenario, comparison, &lines, &anomalies).join(" ");
    let notes = proof.into_iter().chain(caveats(comparison, &lines)).map(Block::text);
    let table = [grid(own(comparison), &lines, &anomalies), Block::Title(summary)];
    let Row { lock, fence, .. } = own(comparison).row;
    let fence = if fence == FenceMode::Off { "no fence".to_owned() } else { fence_noun(fence) };
    let subject = format!("Before and after --set, with {} and {fence}:", listed(&[lock.name]));
    meanings(scenario).into_iter().chain([subject]).map(Block::line).chain(table).chain(notes).collect()
}

/// Restates the shown `lines` of the table, and adds the costs that have changed. The worst of `anomalies` is the
/// first.
fn sentences(
    scenario: &Scenario,
    comparison: &Comparison,
    lines: &[&Line],
    anomalies: &[Anomaly],
) -> Vec<String> {
    let worst = anomalies[0];
    let mut restated = Vec::from_iter(anomalies.iter().flat_map(|anomaly| restate(lines, *anomaly, worst)));
    let is_proved = comparison.proof.as_ref().is_some_and(|(fence, _)| *fence == own(comparison).row.fence);
    let is_zero_after = |line: &&Line| line.runs(worst)[AFTER] == Some(0);
    // The table suggests safety if some failure has stopped, or if nothing fails at all.
    let suggests_safety =
        lines.iter().any(|line| is_zero_after(line) && line.shows(worst)) || lines.iter().all(is_zero_after);
    if suggests_safety && !is_proved {
        restated.push("A zero is no proof: `review` searches for other failures.".to_owned());
    }
    let own_line = &comparison.lines[0];
    let costs = [outage_change(own_line), undone_change(own_line), focus_change(scenario, own_line)];
    let costs = Vec::from_iter(costs.into_iter().flatten());
    // If the scenario itself has no anomaly, its costs are the answer, and come first.
    if own_line.shows(worst) { [restated, costs].concat() } else { [costs, restated].concat() }
}

/// Compares the longest waits for the lock, if one is long and at least twice the other. A wait need not fail a run.
fn outage_change(line: &Line) -> Option<String> {
    let (before, after) = (line.before.as_ref()?, line.after.as_ref()?);
    let ((old_ms, old), (new_ms, new)) = (longest(&[before])?, longest(&[after])?);
    let is_changed = old_ms.max(new_ms) >= 2 * old_ms.min(new_ms);
    (is_changed && (has_notable_outage(before) || has_notable_outage(after)))
        .then(|| format!("The longest outage in this scenario goes from {old} to {new}."))
}

/// Compares the jobs that were not done, since doing less can also hide a failure.
fn undone_change(line: &Line) -> Option<String> {
    let total = |result: &RowResult| UNDONE.map(|count| result.tally(count).total).iter().sum();
    total_change(
        "Jobs that are missed or left undone",
        [total(line.before.as_ref()?), total(line.after.as_ref()?)],
    )
}

/// Compares the count that the scenario is about, unless the table or another sentence has it.
fn focus_change(scenario: &Scenario, line: &Line) -> Option<String> {
    let is_reported = |count: &Count| {
        UNDONE.contains(count)
            || matches!(
                count,
                Count::DoubleHolders | Count::LostDebits | Count::StuckMs | Count::JobsFinished
            )
    };
    let count = scenario.focus().count.filter(|count| !is_reported(count))?;
    let totals = [line.before.as_ref()?, line.after.as_ref()?].map(|result| result.tally(count).total);
    total_change(&capitalised(&count.name().replace('_', " ")), totals)
}

/// States two totals of the scenario's own runs, if one is at least twice the other.
fn total_change(subject: &str, [old, new]: [u64; 2]) -> Option<String> {
    (old != new && old.max(new) >= 2 * old.min(new))
        .then(|| format!("{subject} in this scenario go from {} to {}.", grouped(old), grouped(new)))
}

/// Returns the result of the table's lock under the scenario's own fault.
pub(super) fn own(comparison: &Comparison) -> &RowResult {
    comparison.lines[0].after.as_ref().expect("the scenario has been run")
}

/// Says what each overridden parameter is, unless there are many.
fn meanings(scenario: &Scenario) -> Vec<String> {
    const EXPLAINED_MAX: usize = 2;
    let given = Vec::from_iter(scenario.parameters.iter().filter(|given| given.origin == Origin::Override));
    if given.len() > EXPLAINED_MAX {
        return Vec::new();
    }
    given.iter().filter_map(|given| Some(format!("{}: {}.", given.name, given.known()?.meaning))).collect()
}

/// Returns the table, with a column before and one after the settings for each anomaly.
fn grid(own: &RowResult, lines: &[&Line], anomalies: &[Anomaly]) -> Block {
    // If all lines that ran have as many runs as the scenario, the title says so in place of a column.
    let is_uniform = lines.iter().all(|line| [0, own.seeds].contains(&line.seeds()));
    let column = |anomaly: Anomaly, side: usize| {
        let cell = |line: &&Line| match line.runs(anomaly)[side] {
            None if side == BEFORE && line.before.is_none() => Label::from("-"),
            None => Label::new("untested", Signal::Unknown),
            Some(0) => Label::from("0"),
            Some(runs) => Label::new(
                grouped(runs),
                if anomaly == Anomaly::WrongData { Signal::Fail } else { Signal::Warn },
            ),
        };
        Column::new(["before", "after"][side], lines.iter().map(cell))
    };
    let title = |anomaly| match anomaly {
        Anomaly::WrongData => anomaly_name(&[own]),
        Anomaly::DoubleHolder => "double holders",
        Anomaly::Stall => "stalled work",
    };
    let groups = anomalies
        .iter()
        .map(|&anomaly| (title(anomaly), vec![column(anomaly, BEFORE), column(anomaly, AFTER)]));
    let runs = (!is_uniform)
        .then(|| ("", vec![Column::new("runs", lines.iter().map(|line| grouped(line.seeds())))]));
    let of = if is_uniform { format!(" of {}", grouped(own.seeds)) } else { String::new() };
    Block::Grid(Grid {
        title: format!("Failing runs{of}"),
        names: Column::new("fault", lines.iter().map(|line| label(&line.condition))),
        groups: runs.into_iter().chain(groups).collect(),
        remarks: Column::new("", lines.iter().map(|_| "")),
    })
}

fn fence_noun(fence: FenceMode) -> String {
    match fence {
        FenceMode::Idempotency => "an idempotency key".to_owned(),
        FenceMode::Write => "a token on writes".to_owned(),
        _ => format!("a {} check", fence_name(fence)),
    }
}

/// Names the experiment of a line, in words that can follow "under".
fn fault(condition: &Condition) -> String {
    match condition {
        Condition::Own => "this scenario",
        Condition::Earlier(_) => "the earlier fault",
        Condition::Fenced(fence) => return format!("this scenario with {}", fence_noun(*fence)),
        Condition::Lock(lock) => return format!("this scenario with {}", lock.name),
        Condition::Larger { noun, ns } => return format!("{noun} of {}", exact(*ns)),
        Condition::ShorterJobs(ns) => return format!("this scenario with jobs of up to {}", exact(*ns)),
        Condition::PowerLoss => "a power loss in place of the kill",
        Condition::EarlierPowerLoss => "an earlier power loss",
        Condition::Kill => "a kill in place of the power loss",
        Condition::PauseAfterCheck => "a pause after the last check",
        Condition::PauseBeforeCheck => "a pause before the last check",
        Condition::Restart => "a restart of the server",
        Condition::Headline(Test::Calm) => "no fault",
        Condition::Headline(Test::Pause) => "a long pause",
        Condition::Headline(Test::ClockStep) => "a clock step",
        Condition::Headline(Test::Failover) => "a failover",
        Condition::Headline(Test::PowerLoss) => "a power loss",
    }
    .to_owned()
}

/// Names a line in the table. A headline fault is followed by the scenario from which it comes.
fn label(condition: &Condition) -> String {
    match condition {
        Condition::Headline(test) => format!("{} ({})", fault(condition), test.name()),
        _ => fault(condition),
    }
}

/// Restates the columns of one anomaly. For any but the `worst`, that is only the scenario's own fault and what got
/// worse.
fn restate(lines: &[&Line], anomaly: Anomaly, worst: Anomaly) -> Vec<String> {
    let harm = match anomaly {
        Anomaly::WrongData => "corrupt the data",
        Anomaly::DoubleHolder => "have two holders",
        Anomaly::Stall => "stall",
    };
    // Beside the lines of other locks, which may still fail, an improvement must name its lock.
    let has_other_locks = lines.iter().any(|line| matches!(line.condition, Condition::Lock(_)));
    let own_lock =
        lines[0].after.as_ref().filter(|_| has_other_locks).map(|own| listed(&[own.row.lock.name]));
    let of = own_lock.map(|lock| format!(" of {lock}")).unwrap_or_default();
    let clause = |line: &Line| {
        let [before, after] = line.runs(anomaly);
        Some(match line.effect(anomaly) {
            Effect::Worse => format!("More runs {harm}"),
            _ if matches!(line.condition, Condition::Lock(_)) => return None,
            _ if anomaly != worst && line.condition != Condition::Own => return None,
            Effect::Stopped => format!("Runs{of} no longer {harm}"),
            Effect::Rarer => format!("Fewer runs{of} {harm}, but some still do,"),
            Effect::Unclear if after == Some(0) => format!("No runs{of} {harm} now, which may be chance,"),
            Effect::Unclear if before == Some(0) => format!("Some runs {harm} now, which may be chance,"),
            Effect::Unclear => format!("Runs still {harm}, with no clear change,"),
            Effect::Unknown if after > Some(0) => format!("Runs {harm}"),
            Effect::Unknown if after.is_none() => format!("Nothing shows whether runs {harm}"),
            Effect::NeverFails | Effect::Unknown if line.condition == Condition::Own => {
                format!("No runs{of} {harm}")
            }
            Effect::NeverFails | Effect::Unknown => return None,
        })
    };
    let by_clause = crate::screen::grouping::group(
        lines.iter().filter_map(|line| Some((clause(line)?, fault(&line.condition)))),
    );
    let sentence = |(clause, faults): (String, Vec<String>)| {
        format!("{clause} under {}.", either(&Vec::from_iter(faults.iter().map(String::as_str))))
    };
    by_clause.into_iter().map(sentence).collect()
}

/// States what the table does not compare.
fn caveats(comparison: &Comparison, shown: &[&Line]) -> Vec<String> {
    let earlier = comparison.lines.iter().find_map(|line| match &line.condition {
        Condition::Earlier(description) => Some(description),
        _ => None,
    });
    let swap = earlier.map(|description| {
        let earlier = description.as_ref().map(|text| format!(" The earlier one: {}.", with_units(text)));
        format!("The new deployment also selects another fault.{}", earlier.unwrap_or_default())
    });
    let changed = Some(&comparison.fault_settings).filter(|settings| !settings.is_empty()).map(|settings| {
        let verb = if settings.len() == 1 { "changes" } else { "change" };
        format!(
            "{} {verb} the fault itself, so before and after are different faults.",
            enumeration(settings)
        )
    });
    let locks = Vec::from_iter(comparison.unconcerned.iter().map(|lock| lock.name));
    let unconcerned = (!locks.is_empty()).then(|| format!("--set changes nothing for {}.", names(&locks)));
    let is_fitted =
        |line: &&Line| matches!(line.condition, Condition::Headline(Test::Pause | Test::ClockStep));
    let fitted = shown
        .iter()
        .any(is_fitted)
        .then(|| "Long pauses and clock steps are scaled to the lock's timers on each side.".to_owned());
    [fitted, swap, changed, unconcerned].into_iter().flatten().collect()
}
