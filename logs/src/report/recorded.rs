//! The output of `fencepost check` on a log or history that real clients recorded.
//!
//! It reports on the lock service, the double holders and the data, and then on how the input was read. Such a history
//! has no records of the service and its clocks may be skewed, so a count can have *definite* and *possible* cases, and
//! a cause is only inferred.

use std::ops::RangeInclusive;

use fencepost_input::quantity;
use fencepost_input::shell::Program;
use fencepost_linear::event::{Kind, Name};
use fencepost_linear::judge::{Judgement, Verdict};
use fencepost_linear::operation::Moment;
use fencepost_reports::document::Block;
use fencepost_reports::numbers::{counted, exact, grouped, wrapped};
use fencepost_reports::paint::Paint;
use fencepost_reports::render::terminal::command_lines;
use fencepost_reports::scene::lanes;
use fencepost_reports::signal::Signal;
use fencepost_reports::wording::{instant, span};

use super::{View, explanation, model, omitted, resolve, size};
use crate::check::report::{fails_on_double_holders, skipped};
use crate::check::timing::{Phase, timing};
use crate::report::scene::scene_of;
use crate::skipped::Skipped;
use crate::{Holders, Labels, Overlap, Report, Status};

/// Number of double holders or stale writes listed.
const EXAMPLES_MAX: usize = 5;
/// Number of kinds of skipped line that are quoted.
const SKIPPED_MAX: usize = 20;
/// The indent of the timeline.
const MARGIN: usize = 4;

/// Renders a report. With `view.is_short`, renders only the verdict and the notes that qualify it.
pub fn recorded(name: &str, report: &Report, view: View) -> String {
    let scene = if view.is_short { None } else { scene_of(report) };
    let timeline = scene.map(|(scene, caption)| {
        let picture = lanes::picture(&scene, view.width.saturating_sub(MARGIN), Paint::new(view.colour));
        let has_writes = scene.lanes.iter().any(|lane| !lane.writes.is_empty());
        let legend = has_writes.then(|| Block::line("+ write accepted   ! stale write accepted"));
        Block::outline(format!("{caption}:"), [Block::code("text", picture)].into_iter().chain(legend))
    });
    view.render(recorded_document(name, report, view.is_short, timeline))
}

/// Returns the report as one block: the verdict, with its notes and, unless `is_short`, the details and the `timeline`.
pub fn recorded_document(name: &str, report: &Report, is_short: bool, timeline: Option<Block>) -> Block {
    let mut blocks =
        Block::lines(report.notes.iter().chain(&report.blind_spots).map(|note| format!("Note: {note}")));
    if !is_short {
        blocks.extend(details(report, timeline));
    }
    // A legal history can still have double holders, because even a correct lease allows them.
    let overlaps = report.count("double_holders").filter(|count| *count.end() > 0);
    let (word, signal) = match report.status() {
        Status::Illegal => ("ILLEGAL", Signal::Fail),
        _ if fails_on_double_holders(report) => ("FAILED", Signal::Fail),
        Status::Ok if overlaps.is_some() || !report.blind_spots.is_empty() => ("WARNING", Signal::Warn),
        Status::Ok => ("ok", Signal::Pass),
        _ => ("unknown", Signal::Unknown),
    };
    let mut headline = format!("  {name}: {}", subject(report));
    if is_short {
        headline.extend(overlaps.map(|count| format!("; double holders: {}", bounds(&count))));
        if let Some(holders) = report.holders.as_ref().filter(|holders| holders.silent > 0) {
            headline += &format!("; {} taken over without a release", counted(holders.silent, "hold"));
        }
    }
    let mut document = Block::result(word, signal, headline, blocks);
    resolve(&mut document, &report.labels);
    document
}

/// Returns the results of each check, followed by an account of how the input was read.
fn details(report: &Report, timeline: Option<Block>) -> Vec<Block> {
    let mut blocks = Vec::new();
    if let Some(holders) = &report.holders {
        blocks.push(match &report.lock {
            Some(judgement) => verdict("Lock service", judgement, report),
            None => Block::line("Lock service: not checked, because this log shows only who held the lock"),
        });
        blocks.push(double_holders(holders, report));
    }
    blocks.extend(report.data.iter().flat_map(|judgement| data(judgement, report)));
    blocks.extend([stale_writes(report), cause(report), blame(report), timeline].into_iter().flatten());
    blocks.push(records(report));
    blocks.extend(skipped_lines(report));
    let assumptions =
        report.assumptions.iter().map(|assumption| (assumption.topic, vec![assumption.text.clone()]));
    blocks.push(Block::outline("Assumed:", [Block::Terms(assumptions.collect())]));
    blocks
}

/// Describes what was checked, and why a check was inconclusive.
fn subject(report: &Report) -> String {
    let models = report.judgements().map(model).collect::<Vec<_>>().join(" and ");
    let events = report.judgements().map(|judgement| judgement.events).sum();
    let mut text = match report.holders.as_ref().filter(|_| models.is_empty()) {
        Some(holders) => counted(holders.grants, "grant"),
        None => format!(
            "{models}, {}",
            size(events, report.judgements().map(|judgement| judgement.answered).sum())
        ),
    };
    for judgement in report.judgements() {
        if let Verdict::Unknown(why) = &judgement.verdict {
            text += &format!(": {why}");
        }
    }
    text
}

fn counterexample(judgement: &Judgement, report: &Report) -> Vec<Block> {
    if let Verdict::Illegal(why) = &judgement.verdict { explanation(why, &report.labels) } else { Vec::new() }
}

/// States whether the `subject`, such as the lock service, met its model, with a counterexample if it did not.
fn verdict(subject: &str, judgement: &Judgement, report: &Report) -> Block {
    let property = if judgement.model == "set-full" { "consistent" } else { "linearizable" };
    let text = match judgement.verdict {
        Verdict::Legal => format!("{subject}: {property}"),
        Verdict::Illegal(_) => format!("{subject}: not {property}"),
        Verdict::Unknown(_) => format!("{subject}: unknown"),
    };
    Block::outline(text, counterexample(judgement, report))
}

/// Counts the double holders and lists the first few, the definite ones first.
fn double_holders(holders: &Holders, report: &Report) -> Block {
    let (definite, possible): (Vec<&Overlap>, Vec<_>) =
        holders.overlaps.iter().partition(|overlap| overlap.is_definite);
    let overlaps = definite.into_iter().chain(possible).map(|pair| overlap(holders, pair));
    let mut details = examples(overlaps, holders.overlaps.len());
    if !holders.is_shared {
        details.push("not tested: no lock was granted to two clients".to_owned());
    }
    if holders.silent > 0 {
        let holds = counted(holders.silent, "hold");
        details.push(format!("not counted: {holds} taken over from a client that logged no release"));
    }
    let count = bounds(&(report.double_holders()..=holders.overlaps.len() as u64));
    let (grants, locks) = (counted(holders.grants, "grant"), counted(holders.locks as u64, "lock"));
    Block::outline(format!("Double holders: {count} in {grants} of {locks}"), Block::lines(details))
}

/// Returns the first few of `total` lines, and a count of the rest.
fn examples(lines: impl Iterator<Item = String>, total: usize) -> Vec<String> {
    lines
        .take(EXAMPLES_MAX)
        .chain(omitted(total, EXAMPLES_MAX).map(|more| more + " (--json lists all)"))
        .collect()
}

/// Reports on the data: the wrong debits of a ledger, or else the verdict on its model.
fn data(judgement: &Judgement, report: &Report) -> Vec<Block> {
    let Some(debits) = &report.debits else {
        // Without a lock, the headline is already the verdict on the data.
        return match report.lock {
            Some(_) => vec![verdict("Data", judgement, report)],
            None => counterexample(judgement, report),
        };
    };
    let doubled = debits.double.iter().map(|id| format!("debit {id} is a second charge"));
    let mut details = examples(doubled, debits.double.len());
    if !debits.has_invoices {
        details.push("not checked: second charges, because no debit's value has an `invoice`".to_owned());
    }
    if debits.unverified > 0 {
        let unverified = counted(debits.unverified, "debit");
        details.push(format!("not checked: {unverified} after the last read; end the history with a read"));
    }
    let [lost, double, phantom] =
        [debits.lost.len() as u64, debits.double.len() as u64, debits.phantom].map(grouped);
    let details = [Block::lines(details), counterexample(judgement, report)].concat();
    vec![Block::outline(format!("Debits: {lost} lost, {double} double, {phantom} phantom"), details)]
}

/// Counts the writes that a client sent after the next grant, and lists the first few that were accepted.
fn stale_writes(report: &Report) -> Option<Block> {
    let holders = report.holders.as_ref()?;
    let (accepted, rejected) = (report.count("stale_accepted")?, report.count("stale_rejected")?);
    let stale =
        report.writes.iter().filter(|write| write.is_stale == Some(true) && write.outcome == Kind::Ok);
    let lines = stale.filter_map(|write| {
        let who = client(&holders.holds[write.hold?].client);
        let what = write.debit.as_ref().map_or("a write".to_owned(), |id| format!("debit {id}"));
        let (time, line) = (when(" at", write.invoked), write.invoked.line);
        Some(format!("{who} sent {what}{time} on line {line}, after the next grant"))
    });
    let mut details = examples(lines, *accepted.start() as usize);
    let unlocked = report.writes.iter().filter(|write| write.hold.is_none()).count() as u64;
    if unlocked > 0 {
        details.push(format!("{} by a process that had not acquired a lock", counted(unlocked, "write")));
    }
    let text = format!("Stale writes: {} accepted, {} rejected", bounds(&accepted), bounds(&rejected));
    Some(Block::outline(text, Block::lines(details)))
}

/// States what the clients' records prove about the cause of the double holders.
fn blame(report: &Report) -> Option<Block> {
    let lock = report.lock.as_ref().filter(|_| report.double_holders() > 0)?;
    let blame = match (&lock.verdict, lock.ttl_ns) {
        (Verdict::Illegal(_), Some(_)) if timing(report).is_none_or(|timing| !timing.is_lease_placed) => {
            "the lock service or its client library, unless the lease began before the logged acquire. That of an etcd, \
             ZooKeeper or Consul session runs from its last keepalive."
        }
        (Verdict::Illegal(_), Some(_)) => "the lock service or its client library, for the violation above.",
        (Verdict::Illegal(_), None) => {
            "the lock service or its client library, unless grants expire (--ttl)."
        }
        // The inferred cause, which precedes this line, says more than "unknown".
        (Verdict::Legal, Some(_)) if timing(report).is_some_and(|timing| timing.phase.is_some()) => {
            return None;
        }
        (Verdict::Legal, Some(_)) => {
            "unknown. The older holder's lease may have ended while it still worked. The history \
             does not show whether it was paused, slow or careless."
        }
        _ => "unknown.",
    };
    Some(Block::line(format!("Blame: {blame}")))
}

/// States what the first holder's lease says about a double holder. A log cannot be run again, so this is an inference.
fn cause(report: &Report) -> Option<Block> {
    let timing = timing(report)?;
    let apart = span(timing.apart_ns.unsigned_abs());
    let lease = timing.lease_ns.map(|ns| exact(rounded(ns))).unwrap_or_default();
    let text = match timing.phase? {
        Phase::AfterLateGrant(left_ns) => {
            let state = match left_ns {
                ..=0 => format!("{} after its lease had ended", span(left_ns.unsigned_abs())),
                _ => format!("with only {} left of the usual lease of {lease}", span(left_ns.unsigned_abs())),
            };
            format!(
                "the first grant was logged {state}. Its acquire was slow, its LockConfiguration was created long before, or its \
                 lockAtMostFor is shorter."
            )
        }
        Phase::WithinLease if !timing.is_lease_placed => format!(
            "the second grant came {apart} after the first, whose lease lasts {lease}. If that lease began with the logged \
             grant, the cause is no slow job or pause: the lock was lost or released early, or the two clients did not share it."
        ),
        Phase::WithinLease => format!(
            "the second grant came {apart} into the first holder's lease of {lease}, which had not ended. That rules out a \
             slow job, and a pause after that grant was logged. Unless it was logged late, the lock was lost or released \
             early, or the two clients did not share it."
        ),
        Phase::AfterLease => format!(
            "the second grant came {apart} after the first, whose lease of {lease} had ended unless it was renewed. The \
             job outlasted its lease, because it was slow or paused."
        ),
    };
    Some(Block::line(format!("Inferred cause: {text}")))
}

/// Rounds away the time between the start of a lease and the line that reports it: to whole seconds for a lease of
/// about 2 s or more, and otherwise to milliseconds.
fn rounded(lease_ns: i64) -> i64 {
    let unit_ns = if lease_ns > 1_900_000_000 { 1_000_000_000 } else { 1_000_000 };
    lease_ns.saturating_add(unit_ns / 2) / unit_ns * unit_ns
}

/// Renders the command that diagnoses the first double holder, or nothing if there is none.
pub fn next_step(report: &Report, program: &Program, view: View) -> String {
    let Some(timing) = timing(report).filter(|_| !view.is_short) else { return String::new() };
    // In whole milliseconds, and at least one.
    let written = |ns: i64| quantity::Kind::Duration.written((ns / 1_000_000).max(1) * 1_000_000);
    // An unknown lease gets a placeholder. Without the flag, the diagnosis would silently be that of a default lease.
    let lease = timing.lease_ns.map_or("DURATION".to_owned(), |ns| written(rounded(ns)));
    let renew = if timing.is_renewed { " --set renew=on" } else { "" };
    let work = timing.held_ns.map(|ns| format!(" --set work={}", written(ns)));
    let (library, apart) = (timing.library.unwrap_or("NAME"), written(timing.apart_ns));
    let command = format!(
        "{program} review --library {library} --symptom two-holders --apart {apart} --set lease={lease}{renew}{}",
        work.unwrap_or_default()
    );
    let purpose = match timing.lease_ns {
        None => "To find the causes that fit this timing, name your library or provider and its lease in:",
        Some(_) if timing.assumes_utc => {
            "To find the causes that fit this timing, name your library or provider below. Correct the lease unless \
             the log's times, which name no zone, are in UTC:"
        }
        Some(_) => "To find the causes that fit this timing, name your library or provider in:",
    };
    wrapped(purpose, view.width, "  ", "    ") + "\n" + &command_lines(&format!("  {command}"), view.width)
}

/// Counts the records of the input that were used, and those that were ignored for each reason.
fn records(Report { records, .. }: &Report) -> Block {
    let reasons =
        Vec::from_iter(records.ignored.iter().map(|(reason, count)| format!("{} {reason}", grouped(*count))));
    let fate = match records.total() - records.used {
        0 => "all used".to_owned(),
        ignored => {
            format!("{} used, {} ignored ({})", grouped(records.used), grouped(ignored), reasons.join(", "))
        }
    };
    Block::line(format!("Records: {} read, {fate}", grouped(records.total())))
}

/// Quotes each kind of ignored line that mentions a lock, so that the reader can recognise one that matters.
fn skipped_lines(report: &Report) -> Option<Block> {
    let kinds = skipped(report);
    if kinds.is_empty() {
        return None;
    }
    let quote = |Skipped { line, quote, count }: &Skipped| match count - 1 {
        0 => format!("line {line}: {quote}"),
        more => format!("line {line} and {} like it: {quote}", grouped(more)),
    };
    let rest = omitted(kinds.len(), SKIPPED_MAX).map(|more| more + " (--json lists them)");
    let heading = "Skipped lines that mention a lock (check that none takes or releases it):";
    Some(Block::outline(heading, Block::lines(kinds.iter().take(SKIPPED_MAX).map(quote).chain(rest))))
}

/// Formats a count from its definite to its possible cases.
fn bounds(count: &RangeInclusive<u64>) -> String {
    match count.end() - count.start() {
        0 => grouped(*count.start()),
        possible => format!("{} (and {} possible)", grouped(*count.start()), grouped(possible)),
    }
}

fn client(name: &Name) -> String {
    if matches!(name, Name::Int(_)) { format!("client {name}") } else { name.to_string() }
}

/// Returns the time after a preposition, or nothing if there is no timestamp.
fn when(preposition: &str, at: Moment) -> String {
    let relative = |ns: i64| format!("{}{}", if ns < 0 { "-" } else { "" }, instant(ns.unsigned_abs()));
    at.time_ns
        .map(|ns| format!("{preposition} {}", Labels::date(ns).unwrap_or_else(|| relative(ns))))
        .unwrap_or_default()
}

/// States which two clients held a lock at once, for how long, and on which lines of the input.
fn overlap(holders: &Holders, overlap: &Overlap) -> String {
    let (older, newer) = (&holders.holds[overlap.older], &holders.holds[overlap.newer]);
    let lock = match &older.lock {
        Name::Int(0) => "the lock".to_owned(),
        Name::Int(number) => format!("lock {number}"),
        name => name.to_string(),
    };
    // The overlap ends with the hold that ends first. Unless that was released, it may have lasted longer.
    let is_exact = if older.until < newer.until { older.is_released } else { newer.is_released };
    let length = match overlap.duration_ns {
        Some(ns @ 1..) => {
            format!(" for {}{}", if is_exact { "" } else { "at least " }, span(ns.unsigned_abs()))
        }
        _ => String::new(),
    };
    let verb = if overlap.is_definite { "held" } else { "may both have held" };
    let (first, second, from) = (client(&older.client), client(&newer.client), when(" from", newer.from));
    format!(
        "{first} and {second} {verb} {lock}{length}{from}: line {} and line {}",
        older.from.line, newer.from.line
    )
}
