//! Builds the shell commands that reports suggest, such as the one that replays a failing run.
//!
//! A command must repeat the same runs when it is pasted, so it names the program as the user started it, and
//! carries the scenario's `--set` overrides.

use fencepost_input::distinct::distinct;
use fencepost_input::shell::{Program, quoted};

use crate::definition::explanation::Counterexample;
use crate::definition::fence_names::fence_name;
use crate::definition::parameters::{self, DEPLOYMENT, Origin};
use crate::definition::scenario::{Row, SEEDS_DEFAULT, Scenario};
use crate::definition::selection::Selection;
use crate::execution::row::Example;
use crate::execution::runner::Results;
use crate::output::saved::folder_name;
use crate::sweep::argument::Vary;

pub use crate::definition::lock_names::lock_flag;
use fencepost_input::shell::STDIN;

/// Returns a note that explains the `FILE` placeholder, if the scenario came from stdin.
pub fn note(scenario: &Scenario) -> Option<&'static str> {
    (scenario.argument == STDIN)
        .then_some("the scenario came from stdin: put the name of its file in place of FILE")
}

/// Returns the command that runs a scenario with its current overrides.
pub fn scenario(program: &Program, scenario: &Scenario) -> String {
    if let Some(measurement) = scenario.measurement() {
        let plain =
            || Vec::from_iter(measurement.arguments.iter().map(|argument| quoted(argument))).join(" ");
        let arguments = measurement.redacted_arguments.clone().unwrap_or_else(plain);
        return format!("{program} {arguments}{}", from_stdin(scenario));
    }
    format!(
        "{program} scenario {}{}{}",
        quoted(&scenario.argument),
        overrides(scenario),
        from_stdin(scenario)
    )
}

/// Returns the command that replays one run, and selects its finding if there is one. For a real run that was not
/// saved, returns a shell comment that says so.
pub fn replay(program: &Program, scenario: &Scenario, row: Row, example: Example) -> String {
    let Example { seed, finding } = example;
    let finding = finding.map(|number| format!(" --finding {number}")).unwrap_or_default();
    if let Some(measurement) = scenario.measurement() {
        let Some(directory) = &measurement.saved_in else {
            return "# a seed does not reproduce a real run: keep runs with --save DIR".to_owned();
        };
        let name =
            folder_name([&scenario.name, row.lock.name, fence_name(row.fence), row.workload.name], seed);
        return replay_saved(program, &directory.join(name).to_string_lossy()) + &finding;
    }
    format!(
        "{program} replay {} --seed {seed}{}{finding}{}",
        quoted(&scenario.argument),
        one_row(scenario, row),
        from_stdin(scenario),
    )
}

/// Returns the name and the text of a scenario file, whose first line is the command that replays one run.
pub fn replayable_file(stem: &str, scenario: &Scenario, row: Row, seed: u64) -> (String, String) {
    let name = format!("{stem}.toml");
    let text = replayable(&name, scenario, row, seed);
    (name, text)
}

/// Returns the text of a scenario file to be saved as `name`. Its first line is the command that replays one run.
pub(crate) fn replayable(
    name: &str,
    scenario: &Scenario,
    Row { lock, fence, workload }: Row,
    seed: u64,
) -> String {
    let row = format!("{} --fence {} --workload {}", lock_flag(lock.name), fence_name(fence), workload.name);
    format!("# fencepost replay {name} --seed {seed} {row}\n{}", scenario.source_with_overrides())
}

/// Returns the command that replays the run saved at `path`.
pub fn replay_saved(program: &Program, path: &str) -> String {
    format!("{program} replay {}", quoted(path))
}

/// Returns the same command as [`replay`] for a whole run, without the flags that name a default.
pub fn short_replay(program: &Program, scenario: &Scenario, row: Row, seed: u64) -> String {
    let default =
        scenario.rows_of(&[row.lock], &scenario.workloads, scenario.fences.as_deref()).into_iter().next();
    if default != Some(row) || scenario.measurement().is_some() {
        return replay(program, scenario, row, Example::of(seed));
    }
    let (name, lock) = (quoted(&scenario.argument), lock_flag(row.lock.name));
    format!("{program} replay {name} --seed {seed} {lock}{}{}", overrides(scenario), from_stdin(scenario))
}

/// Returns the flags that select the rows and seeds of `results`, where they differ from the scenario's own.
pub(crate) fn selecting(scenario: &Scenario, results: &Results) -> String {
    let ran: Vec<Row> = results.rows.iter().map(|result| result.row).collect();
    let locks = distinct(ran.iter().map(|row| row.lock));
    let workloads = distinct(ran.iter().map(|row| row.workload));
    let mut flags = String::new();
    if locks != scenario.locks {
        flags.extend(locks.iter().map(|lock| format!(" {}", lock_flag(lock.name))));
    }
    if workloads != scenario.workloads {
        flags.extend(workloads.iter().map(|workload| format!(" --workload {}", workload.name)));
    }
    if ran != scenario.rows_of(&locks, &workloads, scenario.fences.as_deref()) {
        flags.extend(distinct(ran.iter().map(|row| format!(" --fence {}", fence_name(row.fence)))));
    }
    if results.first_seed > 0 {
        flags += &format!(" --seed {}", results.first_seed);
    } else if results.rows.iter().any(|result| result.seeds != scenario.seeds.of(result.row.lock)) {
        flags += &format!(" --seeds {}", results.seeds());
    }
    flags
}

/// Returns the command that runs a scenario with these flags and writes an HTML report.
pub(crate) fn report(program: &Program, scenario: &Scenario, flags: &str) -> String {
    let (name, overrides) = (quoted(&scenario.argument), overrides(scenario));
    format!("{program} scenario {name}{flags}{overrides} --report report.html{}", from_stdin(scenario))
}

/// Returns the command that runs a counterexample of `scenario` on the named locks.
pub fn counterexample(
    program: &Program,
    scenario: &Scenario,
    locks: &[&str],
    example: &Counterexample,
) -> String {
    let (name, input) = match &example.scenario {
        Some(other) => (other, ""),
        None => (&scenario.argument, from_stdin(scenario)),
    };
    let locks = locks.iter().map(|lock| format!(" {}", lock_flag(lock)));
    let flags: String =
        locks.chain(example.settings.iter().map(|setting| format!(" --set {}", quoted(setting)))).collect();
    format!("{program} scenario {}{flags}{input}", quoted(name))
}

/// Returns the command that sweeps a parameter for one row.
pub(crate) fn vary(program: &Program, scenario: &Scenario, vary: &Vary, row: Row) -> String {
    format!(
        "{program} scenario {} --vary {}{}{}",
        quoted(&scenario.argument),
        quoted(&vary.flag),
        one_row(scenario, row),
        from_stdin(scenario),
    )
}

/// Returns the redirection that a command needs if its scenario came from stdin. [`note`] explains it.
fn from_stdin(scenario: &Scenario) -> &'static str {
    if scenario.argument == STDIN { " < FILE" } else { "" }
}

/// Returns the flags that select a row and apply the overrides.
fn one_row(scenario: &Scenario, row: Row) -> String {
    let Row { lock, fence, workload } = row;
    // Advice can name a lock on other servers, which the chosen deployment would contradict.
    let is_elsewhere = scenario.deployment() != lock.profile().deployment.map(|own| own.name);
    let is_omitted = |name: &str| name == DEPLOYMENT && is_elsewhere && scenario.deployment().is_some();
    let (fence, overrides) = (fence_name(fence), overrides_except(scenario, is_omitted));
    format!(" {} --fence {fence} --workload {}{overrides}", lock_flag(lock.name), workload.name)
}

/// Suggests flags that shorten a run, the most effective first.
pub fn smaller(scenario: &Scenario, selection: &Selection) -> Vec<String> {
    let mut flags = Vec::new();
    if selection.rows.iter().any(|(_, seeds)| *seeds > SEEDS_DEFAULT) {
        flags.push(format!("--seeds {SEEDS_DEFAULT}"));
    }
    for name in ["clients", "jobs"] {
        if let Some(default) = parameters::known(name).map(|known| known.default)
            && let Ok(usual) = default.parse::<i64>()
            && scenario.parameters.get(name).is_some_and(|parameter| parameter.span.high > usual)
        {
            flags.push(format!("--set {name}={default}"));
        }
    }
    let mut locks = selection.rows.iter().map(|(row, _)| row.lock);
    if let Some(first) = locks.next()
        && locks.any(|lock| lock != first)
    {
        flags.push(lock_flag(first.name));
    }
    flags
}

/// Returns ` --set key=value` for each override.
fn overrides(scenario: &Scenario) -> String {
    overrides_except(scenario, |_| false)
}

fn overrides_except(scenario: &Scenario, is_omitted: impl Fn(&str) -> bool) -> String {
    let changed = scenario
        .parameters
        .iter()
        .filter(|parameter| parameter.origin == Origin::Override && !is_omitted(&parameter.name));
    changed
        .map(|parameter| format!(" --set {}", quoted(&format!("{}={}", parameter.name, parameter.written))))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::builtin;

    #[test]
    fn suggests_flags_for_values_above_their_defaults() {
        let mut scenario = builtin::find("gc-pause").unwrap().scenario().unwrap();
        let flags = |scenario: &Scenario| smaller(scenario, &Selection::all(scenario));
        assert_eq!(flags(&scenario), ["--lock redis"]);
        scenario.set("clients=1000").unwrap();
        scenario.set("jobs=2..50").unwrap();
        scenario.seeds.default = 99_999_999_999;
        assert_eq!(flags(&scenario), ["--seeds 300", "--set clients=3", "--set jobs=4", "--lock redis"]);
        let mut selection = Selection::all(&scenario).at_most(300);
        selection.rows.truncate(1);
        assert_eq!(smaller(&scenario, &selection), ["--set clients=3", "--set jobs=4"]);
    }

    #[test]
    fn a_command_begins_as_the_program_was_started() {
        let started = |name| Program::named(name).to_string();
        assert_eq!(started("fencepost"), "fencepost");
        assert_eq!(started("./fencepost"), "./fencepost");
        assert_eq!(started("/opt/my tools/fencepost"), "'/opt/my tools/fencepost'");
        assert_eq!(started(""), "fencepost");
        assert_eq!(started("a\nb"), "fencepost");
        let scenario = builtin::find("gc-pause").unwrap().scenario().unwrap();
        let command = |program| replay(&program, &scenario, scenario.rows()[0], Example::of(7));
        let rest = "replay gc-pause --seed 7 --lock redis --fence off --workload ledger";
        assert_eq!(command(Program::cargo_run()), format!("cargo run -- {rest}"));
        assert_eq!(command(Program::named("./fencepost")), format!("./fencepost {rest}"));
    }

    #[test]
    fn a_scenario_from_stdin_is_replayed_from_stdin() {
        let mut scenario = builtin::find("gc-pause").unwrap().scenario().unwrap();
        assert_eq!(note(&scenario), None);
        scenario.argument = STDIN.to_owned();
        scenario.set("pause=15s").unwrap();
        let command = replay(&Program::named("fencepost"), &scenario, scenario.rows()[0], Example::of(0));
        assert!(command.starts_with("fencepost replay - --seed 0 "), "{command}");
        assert!(command.ends_with(" --set pause=15s < FILE"), "{command}");
        assert!(note(&scenario).unwrap().contains("in place of FILE"));
    }

    #[test]
    fn quotes_words_for_the_shell() {
        assert_eq!(quoted("gc-pause"), "gc-pause");
        assert_eq!(quoted("my scenarios/a.toml"), "'my scenarios/a.toml'");
        assert_eq!(quoted("it's"), r"'it'\''s'");
        assert_eq!(quoted(""), "''");
    }
}
