//! One paragraph a lock: what it is good for here, and whose fault the rest is.

use std::collections::BTreeSet;
use std::fmt::Write;

use fencepost_checker::analysis::Promise;
use fencepost_checker::finding::Assumption;
use fencepost_checker::history::FenceMode;
use fencepost_models::workload::Pace;
use fencepost_scenarios::expectation::{Check, Count, Party};
use fencepost_scenarios::matrix::DUPLICATES;
use fencepost_scenarios::{Results, RowResult, Scenario, Verdict, fence_name};

use crate::claim::Claim;
use crate::conclusion::linearizability;
use crate::grouping::{blamed, by_lock};
use crate::numbers::{grouped, interval, long_time, share, wrapped};
use crate::terminal::paint::Paint;
use crate::terminal::progress;

pub(super) fn verdicts(scenario: &Scenario, results: &Results, width: usize, paint: Paint) -> String {
    let mut text =
        paint.strong("Verdict") + ", for this scenario and these seeds (what held here is no proof)\n";
    for (lock, rows) in by_lock(results) {
        let _ = writeln!(text, "{}", paint.strong(lock));
        for line in lock_verdict(scenario, &rows, paint) {
            let _ = writeln!(text, "{}", wrapped(&line, width, "  ", "    "));
        }
    }
    text
}

fn lock_verdict(scenario: &Scenario, rows: &[&RowResult], paint: Paint) -> Vec<String> {
    let mut lines = vec![exclusion_line(rows, paint)];
    lines.extend(efficiency_line(rows, paint));
    lines.extend(cost_line(rows));
    lines.extend(asking_line(scenario, rows));
    lines.push(correctness_line(rows, paint));
    lines.push(format!("not linearizable: {}", linearizability(rows)));
    lines.extend(contract_line(rows, paint));
    lines.extend(progress::liveness_line(rows, paint));
    lines.extend(progress::ticks_line(rows));
    lines.extend(progress::jobs_line(rows));
    lines.extend(fault_line(rows));
    lines
}

/// Returns the measure that a scenario about cost, contention or scheduling exists to show.
pub(super) fn scenario_metric(scenario: &Scenario, rows: &[&RowResult]) -> Option<String> {
    cost_line(rows)
        .or_else(|| asking_line(scenario, rows))
        .or_else(|| progress::ticks_line(rows))
        .or_else(|| waiting_line(scenario, rows))
}

/// Returns the mean time for which the lock was unusable, if the scenario expects some.
fn waiting_line(scenario: &Scenario, rows: &[&RowResult]) -> Option<String> {
    let row = rows.first()?;
    let count =
        scenario.expectations_of(row.row).flat_map(|it| &it.checks).find_map(|check| match check {
            Check::Count(count @ (Count::StuckMs | Count::BlockedMs), bound) if !bound.holds(0) => {
                Some(*count)
            }
            _ => None,
        })?;
    let mean_ms = row.tally(count).total.checked_div(row.seeds).filter(|ms| *ms > 0)?;
    let what = if count == Count::StuckMs { "an unused lock" } else { "a paused holder" };
    Some(format!("clients waited {} per run for {what}", long_time(mean_ms.saturating_mul(1_000_000))))
}

/// How often two workers held the lock at once, in the row in which it happened most: rows share their seeds,
/// so that adding them up would only seem to know more.
fn exclusion_line(rows: &[&RowResult], paint: Paint) -> String {
    let with = |row: &RowResult| row.tally(Count::DoubleHolders).seeds;
    let Some(worst) = rows.iter().rev().max_by_key(|row| with(row)) else { return String::new() };
    let (count, seeds) = (with(worst), worst.seeds);
    let rate = interval(count, seeds);
    if worst.exclusion() == Verdict::Unknown {
        let why = match worst.grants {
            0 => "nobody got the lock",
            _ if worst.is_cut_short() => "the runs were cut off at their limit",
            _ => "a fault never struck",
        };
        return format!("{}: unknown, since {why}", paint.doubt("two holders at once"));
    }
    if count == 0 {
        return format!("{}: never, in {} seeds ({rate})", paint.good("two holders at once"), grouped(seeds));
    }
    let acted = match worst.tally(Count::DoubleHoldersActing).seeds {
        0 => "the old holder always looked again before it acted".to_owned(),
        acting => format!("in {} of them the old holder acted without looking again", grouped(acting)),
    };
    let title = paint.harm("two holders at once");
    format!("{title}: in {} of {} seeds ({rate}); {acted}", grouped(count), grouped(seeds))
}

/// Whether it saves work: judged where a second run does no harm, and as the matrix does it. Each run is aimed at the fault, so
/// it counts what one fault does.
fn efficiency_line(rows: &[&RowResult], paint: Paint) -> Option<String> {
    let row = rows.iter().find(|row| row.row.fence.promise().keys && row.jobs > 0)?;
    let duplicates = row.tally(Count::DuplicateRuns).total;
    let (in_10_000, again) = match row.duplicates_per_fault() {
        Some(0.0) => (0.0, "no job was begun again".to_owned()),
        Some(each) => (each, format!("{each:.1} jobs were begun again for each such fault")),
        None => {
            let again = format!("{} of the jobs were begun again", share(duplicates, row.jobs));
            (duplicates as f64 * 10_000.0 / row.jobs as f64, again)
        }
    };
    let is_rare = in_10_000 <= DUPLICATES as f64;
    let (verdict, rest) = match (is_rare, row.liveness()) {
        _ if row.tally(Count::JobsFinished).total == 0 => {
            (paint.harm("failed here"), ", and none was ever finished".to_owned())
        }
        (false, _) => (paint.harm("failed here"), String::new()),
        (true, Verdict::Fail) => (paint.doubt("held here"), format!("; but {}", progress::standstill(row))),
        (true, Verdict::Unknown) => (paint.doubt("unknown"), String::new()),
        (true, Verdict::Pass) => (paint.good("held here"), String::new()),
    };
    Some(format!("as an efficiency lock: {verdict}: {again} (up to {DUPLICATES} in 10,000 are fine){rest}"))
}

/// What the lock costs where it only saves work: there its price is the other half of the answer. Elsewhere workers
/// wait for each other, which is what they want.
fn cost_line(rows: &[&RowResult]) -> Option<String> {
    let is_one = |row: &&&RowResult| row.row.workload.pace == Pace::FromAList && row.lock_ns[0] > 0;
    let row = rows.iter().filter(is_one).max_by_key(|row| row.row.fence == FenceMode::Idempotency)?;
    let seconds = |ns: u64| format!("{:.1}\u{a0}s", ns as f64 / 1e9);
    let [acquiring_ns, releasing_ns] = row.lock_ns;
    let typical_ms = row.acquire_quantile_ns(0.5)? as f64 / 1e6;
    let percent = (acquiring_ns + releasing_ns) as f64 * 100.0 / row.all_workers_ns.max(1) as f64;
    Some(format!(
        "price of the lock: {typical_ms:.2}\u{a0}ms for an acquire (median); for {} jobs {} in all, {} with the releases, \
         which is {percent:.2}\u{a0}% of the workers' time; {} of these jobs were begun again",
        grouped(row.jobs),
        seconds(acquiring_ns),
        seconds(acquiring_ns + releasing_ns),
        grouped(row.tally(Count::DuplicateRuns).total),
    ))
}

/// How often the clients asked until they had the lock, if the scenario is about that.
fn asking_line(scenario: &Scenario, rows: &[&RowResult]) -> Option<String> {
    let is_it = |check: &Check| matches!(check, Check::Count(Count::AcquireAttempts, _));
    scenario.expectations.iter().flat_map(|it| &it.checks).find(|check| is_it(check))?;
    let asked = |row: &RowResult| row.tally(Count::AcquireAttempts).total;
    let row = rows.iter().filter(|row| row.grants > 0).max_by_key(|row| asked(row))?;
    let (asked, grants) = (asked(row), row.grants);
    let each = asked as f64 / grants as f64;
    Some(format!(
        "asking for the lock: {} times for {} grants, {each:.1} for each",
        grouped(asked),
        grouped(grants)
    ))
}

/// Whether the ledger is right, fence by fence; the worst workload counts.
fn correctness_line(rows: &[&RowResult], paint: Paint) -> String {
    let mut fences: Vec<(FenceMode, Claim)> = Vec::new();
    for row in rows {
        let (fence, claim) = (row.row.fence, Claim::of(row));
        match fences.iter_mut().find(|(it, _)| *it == fence) {
            Some((_, worst)) => *worst = claim.max(*worst),
            None => fences.push((fence, claim)),
        }
    }
    let with = |wanted: Claim| -> Option<String> {
        let names = fences.iter().filter(|(_, claim)| *claim == wanted).map(|(fence, _)| fence_name(*fence));
        let names: Vec<&str> = names.collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let parts = [
        with(Claim::Failed).map(|names| format!("{} with fence {names}", paint.harm("failed here"))),
        with(Claim::ByLuck).map(|names| format!("{} with fence {names}", paint.doubt("no claim"))),
        with(Claim::ReadsUnseen)
            .map(|names| format!("{} with fence {names}, but not guaranteed", paint.doubt("held here"))),
        with(Claim::Unknown).map(|names| format!("{} with fence {names}", paint.doubt("unknown"))),
        with(Claim::NotGuaranteed).map(|names| {
            format!("{} with fence {names}, but not guaranteed for invoices", paint.doubt("held here"))
        }),
        with(Claim::Held).map(|names| format!("{} with fence {names}", paint.good("held here"))),
    ];
    format!("as a correctness lock: {}", parts.into_iter().flatten().collect::<Vec<_>>().join("; "))
}

/// Which lines of the contract were broken, whether that did any harm here or not; each in the row in which it was broken most.
fn contract_line(rows: &[&RowResult], paint: Paint) -> Option<String> {
    let breach = |promise: Promise| {
        let worst = rows.iter().max_by_key(|row| row.breaches(promise))?;
        let count = worst.breaches(promise);
        let seeds = format!("in {} of {} seeds", grouped(count), grouped(worst.seeds));
        (count > 0).then(|| format!("{} ({seeds})", promise.breach()))
    };
    let breaches: Vec<String> = Promise::ALL.into_iter().filter_map(breach).collect();
    (!breaches.is_empty()).then(|| format!("{}: {}", paint.harm("contract broken"), breaches.join("; ")))
}

fn fault_line(rows: &[&RowResult]) -> Option<String> {
    let who: Vec<&str> = blamed(rows).into_iter().map(in_words).collect();
    if who.is_empty() {
        return None;
    }
    let reasons: BTreeSet<&str> = rows.iter().flat_map(|row| &row.reasons).copied().collect();
    let reasons: Vec<&str> = reasons.into_iter().collect();
    let broken = Assumption::ALL.iter().filter(|it| rows.iter().any(|row| row.assumptions.contains(**it)));
    let broken: Vec<&str> = broken.map(|it| it.phrase()).collect();
    let broken = match broken.is_empty() {
        true => String::new(),
        false => format!("; assumed, and did not hold: {}", broken.join(", ")),
    };
    Some(format!("fault of {}: {}{broken}", who.join(" and "), reasons.join("; ")))
}

fn in_words(party: Party) -> &'static str {
    match party {
        Party::Service => "the lock service",
        Party::Token => "the service's tokens",
        Party::Resource => "the resource",
        Party::Client => "the client's code",
        Party::Holder => "the holder (no code is wrong)",
    }
}
