//! Assertions with which a user's `#[test]` checks a custom lock in one call, by a scenario or by a hunt.

use anyhow::{bail, ensure};
use fencepost_input::shell::Program;
use fencepost_models::catalogue::{Catalogue, LOCKS};
use fencepost_models::client::lock::LockInfo;
use fencepost_reports::exit::Exit;
use fencepost_review::hunt::report::text;
use fencepost_review::hunt::{Hunt, Request};
use fencepost_review::shard::Shard;
use fencepost_scenarios::definition::expectation::Count;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::experiment;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::screen::summary::{Detail, Judgement, View, summary};
use fencepost_scenarios::verdict::{Basis, Claim, judge};

/// Asserts that a lock and a fence keep the ledger correct in every run of a scenario.
///
/// `scenario` is a built-in name or the path of a scenario file. The file's own expectations are ignored. Double holders
/// alone do not fail the assertion: tolerating them is what a fence is for. The summary of what was tried goes to the
/// test's output.
///
/// ```
/// let redis = fencepost::models::catalogue::lock("redis").unwrap();
/// fencepost::assert_safe(*redis, "lost-fsync", "version");
/// ```
///
/// # Panics
/// If a debit is lost, doubled or phantom, if the lock stays stuck unexpectedly, if a row is inconclusive, or if an
/// argument is invalid.
#[track_caller]
#[allow(clippy::print_stdout, reason = "the test harness captures it")]
pub fn assert_safe(lock: LockInfo, scenario: &str, fence: &str) {
    match check(lock, scenario, fence) {
        Ok(summary) => println!("{summary}"),
        Err(error) => panic!("lock {}, fence {fence}, scenario {scenario}: {error:#}", lock.name),
    }
}

/// Asserts that a search of faults finds no defect in a lock, as `fencepost hunt --defects-only` does.
///
/// A failure that every correct lock of its kind shares, such as a pause beyond the lease, does not count. Use
/// [`assert_safe`] to test the fence that guards against those.
///
/// ```should_panic
/// let broken = fencepost::models::catalogue::lock("redis-plain-del").unwrap();
/// fencepost::assert_no_defects(*broken);
/// ```
///
/// # Panics
/// If the search finds a defect, if it is inconclusive, or if the lock is invalid.
#[track_caller]
#[allow(clippy::print_stdout, reason = "the test harness captures it")]
pub fn assert_no_defects(lock: LockInfo) {
    match search(lock) {
        Ok(summary) => println!("{summary}"),
        Err(error) => panic!("lock {}: {error:#}", lock.name),
    }
}

/// Runs the hunt of [`assert_no_defects`], and returns its summary.
fn search(lock: LockInfo) -> anyhow::Result<String> {
    install(lock)?;
    let hunt = Hunt::new(&experiment::defaults(), &Request::for_defects(lock.name))?;
    let mut report = hunt.start(hunt.default_budget(), Shard::WHOLE);
    hunt.run(&mut report, &Options::default(), &mut |_| {})?;
    let summary = text::text(&report, None, &Program::cargo_run(), 80, false);
    ensure!(
        report.exit() == Exit::AsExpected,
        "the hunt for defects did not pass. To repeat it and save each finding:\n  \
         {} hunt --lock {} --defects-only --save found\n\n{summary}",
        Program::cargo_run(),
        lock.name
    );
    Ok(summary)
}

/// Adds a custom lock to the catalogue, because scenarios and hunts look locks up by name.
fn install(lock: LockInfo) -> anyhow::Result<()> {
    if !LOCKS.contains(&lock) {
        Catalogue::builtin().with(lock)?.install()?;
    }
    Ok(())
}

/// Runs the scenario of [`assert_safe`], and returns its summary.
fn check(lock: LockInfo, scenario: &str, fence: &str) -> anyhow::Result<String> {
    install(lock)?;
    let scenario = builtin::load(scenario)?;
    let wanted = RowFilter {
        locks: vec![lock.name.to_owned()],
        fences: vec![fence.to_owned()],
        ..RowFilter::default()
    };
    let results = run_scenario(&scenario, &Selection::of(&scenario, &wanted)?, &Options::default(), &|| {})?;
    let view = View { width: 80, colour: false, took: None, program: &Program::cargo_run() };
    let judgement = Judgement { judged: false, required: &[], failures: &[] };
    let summary = summary(&scenario, &results, judgement, view, Detail::All);
    let worst = results.rows.iter().map(|row| Basis::of(row).claim()).min();
    if worst == Some(Claim::Fails) {
        let total = |count| results.rows.iter().map(|row| row.tally(count).total).sum::<u64>();
        let counts: Vec<String> = [Count::LostDebits, Count::DoubleDebits, Count::PhantomDebits]
            .into_iter()
            .filter(|&count| total(count) > 0)
            .map(|count| format!("{} {}", total(count), count.name().replace('_', " ")))
            .collect();
        bail!("{}\n\n{summary}", counts.join(", "));
    }
    ensure!(
        !results.rows.iter().any(|row| row.is_unexpectedly_stuck()),
        "the lock stayed stuck\n\n{summary}"
    );
    if judge::exit(&results, &[]) != Exit::AsExpected || worst < Some(Claim::NoneSeen) {
        bail!("the result is inconclusive\n\n{summary}");
    }
    Ok(summary)
}
