//! Renders a scenario's description, parameters and faults.

use std::fmt::Write;

use fencepost_scenarios::fault::strike::can_strike;
use fencepost_scenarios::fault::telling::in_words;
use fencepost_scenarios::fault::{Template, is_again};
use fencepost_scenarios::parameters::{Origin, Parameter, Parameters};
use fencepost_scenarios::{Results, RowResult, Scenario};

use crate::grouping::group;
use crate::numbers::{grouped, wrapped};
use crate::terminal::paint::Paint;

pub(super) fn title(scenario: &Scenario, width: usize, paint: Paint) -> String {
    paint.strong(&wrapped(&with_units(&format!("{}: {}", scenario.name, scenario.title())), width, "", "  "))
}

pub(super) fn story(scenario: &Scenario, width: usize) -> String {
    let mut text = String::new();
    for paragraph in scenario.story().trim().split("\n\n") {
        let _ = writeln!(text, "{}\n", wrapped(&with_units(paragraph), width, "  ", "  "));
    }
    text
}

/// Joins text into one line, with a no-break space between each number and its unit.
pub(super) fn with_units(text: &str) -> String {
    let mut line = String::new();
    let mut after_number = false;
    for word in text.split_ascii_whitespace() {
        let unit = word.trim_end_matches(|c: char| c.is_ascii_punctuation() && c != '%');
        let is_unit = ["ns", "us", "ms", "s", "min", "h", "%"].contains(&unit);
        if !line.is_empty() {
            line.push(if after_number && is_unit { '\u{a0}' } else { ' ' });
        }
        line += word;
        after_number = word.ends_with(|c: char| c.is_ascii_digit());
    }
    line
}

/// Lists the parameters and faults of each group of locks that shares them.
pub(super) fn setups(scenario: &Scenario, results: &Results, width: usize) -> String {
    let setup_of = |lock| (scenario.parameters_of(lock), scenario.faults_of(lock));
    let setups = group(results.rows.iter().map(|row| (setup_of(row.row.lock), row)));
    let mut text = String::new();
    for ((parameters, templates), rows) in &setups {
        if setups.len() > 1 {
            let mut locks: Vec<&str> = rows.iter().map(|row| row.row.lock.name).collect();
            locks.dedup();
            let _ = writeln!(text, "{}", wrapped(&(locks.join(", ") + ":"), width, "", "  "));
        }
        let _ = writeln!(text, "{}\n{}", numbers(parameters, width), faults(templates, rows, width));
    }
    text
}

/// Lists the parameters needed to interpret the table.
fn numbers(parameters: &Parameters, width: usize) -> String {
    // The rarely used parameters are shown only if they are set.
    let is_given = |it: &&Parameter| it.origin != Origin::Default;
    let seldom = ["tick_every", "lock_at_least", "clock_offset"];
    let given = seldom.iter().filter_map(|name| parameters.get(name)).filter(is_given);
    let own = parameters.iter().filter(|it| it.known().is_none());
    let shown = ["clients", "jobs", "lease", "work"].iter().filter_map(|name| parameters.get(name));
    let parts =
        shown.chain(given).chain(own).map(|it| format!("{} {}", it.name.replace('_', "\u{a0}"), it.written));
    // Keep each name on the same line as its value.
    let parts: Vec<String> = parts.map(|part| part.replace(' ', "\u{a0}")).collect();
    wrapped(&parts.join(" · "), width, "", "  ")
}

/// Lists each fault with the number of runs in which it fired.
fn faults(faults: &[Template], all: &[&RowResult], width: usize) -> String {
    let mut text = String::new();
    for (index, fault) in faults.iter().enumerate() {
        if faults[..index].iter().any(|earlier| is_again(earlier, fault)) {
            continue;
        }
        let again = (index..faults.len()).filter(|&later| is_again(fault, &faults[later]));
        let indices: Vec<usize> = [index].into_iter().chain(again).collect();
        let rows: Vec<&RowResult> =
            all.iter().copied().filter(|row| row.faults.get(index).is_some_and(|it| it.applies)).collect();
        let runs: u64 = rows.iter().map(|row| row.seeds).sum();
        let fired = |index: &usize| -> u64 { rows.iter().map(|row| row.faults[*index].runs).sum() };
        // For a repeated fault, report the repetition that fired least often.
        let fired = indices.iter().map(fired).min().unwrap_or(0);
        let how_often = match fired {
            0 => format!("fired in none of {} runs", grouped(runs)),
            all if all == runs => format!("fired in each of {} runs", grouped(runs)),
            some => format!("fired in {} of {} runs", grouped(some), grouped(runs)),
        };
        let other = all.iter().find_map(|row| can_strike(fault, row.row).err());
        let other = other.map(|why| format!(" ({why})")).unwrap_or_default();
        let again = match indices.len() - 1 {
            0 => String::new(),
            times => format!(", repeated {times} more times"),
        };
        let line = format!("fault: {}{again}: {how_often}{other}", in_words(fault));
        let _ = writeln!(text, "{}", wrapped(&line, width, "", "  "));
    }
    text
}
