//! Condenses the lines that a story omits between two shown ones (a *gap*) into one line, which counts their actions:
//!
//! ```text
//! … meanwhile, client-1 writes debit 3 (token 2); 1 request rejected
//! ```

use fencepost_checker::history::{DebitId, WorkerId};
use fencepost_models::workload::Words;
use fencepost_reports::document::step::{Emphasis, Step};
use fencepost_reports::wording::{count, debits, in_words, instant, numbered};

use super::narrator::{Action, Line};
use super::plot::Plot;

/// The end time is shown only for gaps longer than this.
const LONG_GAP_NS: u64 = 500_000_000;

/// The position of a gap relative to the window that is shown in detail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Gap {
    Before,
    Meanwhile,
    After,
    /// There is no window.
    Whole,
}

/// The actions within a gap.
#[derive(Debug, Default)]
struct Tally {
    /// The clients that wrote a debit, in order of appearance.
    workers: Vec<WorkerId>,
    booked: Vec<DebitId>,
    /// The tokens under which those debits were written, as far as the gap shows them.
    tokens: Vec<u64>,
    found_charged: usize,
    gave_up: usize,
    faults: usize,
    refused: usize,
    anomalies: usize,
    overlaps: usize,
    /// The clients, with their tokens, that acquired the lock but had not written by the end of the gap.
    still_busy: Vec<(WorkerId, Option<u64>)>,
}

/// Summarises `left_out`, or returns `None` if it contains nothing to report.
pub(super) fn of(plot: &Plot<'_>, left_out: &[&Line], gap: Gap) -> Option<Step> {
    let tally = Tally::of(left_out);
    let first = left_out.iter().find(|line| line.action.is_some() || line.is_overlap)?;
    let last = left_out.last()?;
    let parts = parts(plot, &tally);
    if parts.is_empty() {
        return None;
    }
    let is_calm = tally.gave_up + tally.refused == 0
        && left_out.iter().all(|line| line.step.emphasis == Emphasis::Plain)
        && tally.still_busy.is_empty();
    let (from_ns, to_ns) = (first.step.time_ns, last.step.time_ns);
    let until = if to_ns.saturating_sub(from_ns) > LONG_GAP_NS {
        format!("until {}: ", instant(to_ns))
    } else {
        String::new()
    };
    let (opening, closing) = match gap {
        Gap::Before | Gap::After if is_calm => ("", ", all routine"),
        Gap::Meanwhile => ("meanwhile, ", ""),
        Gap::Before | Gap::After | Gap::Whole => ("", ""),
    };
    Some(Step {
        time_ns: from_ns,
        index: first.step.index,
        actor: String::new(),
        text: format!("… {opening}{until}{}{closing}", parts.join("; ")),
        note: None,
        emphasis: Emphasis::Summary,
    })
}

/// Summarises only who else held the lock in `left_out`, and what they wrote.
pub(super) fn holders(plot: &Plot<'_>, left_out: &[&Line]) -> Option<Step> {
    let tally = Tally::of(left_out);
    let is_holder =
        |line: &&&Line| matches!(line.action, Some(Action::Acquired { .. } | Action::Booked { .. }));
    let Step { time_ns, index, .. } = left_out.iter().find(is_holder)?.step;
    let clause = if tally.booked.is_empty() { new_holders(plot, &tally)? } else { bookings(plot, &tally) };
    let text = format!("… meanwhile, {clause}");
    Some(Step { time_ns, index, actor: String::new(), text, note: None, emphasis: Emphasis::Summary })
}

/// Returns one clause for each kind of action.
fn parts(plot: &Plot<'_>, tally: &Tally) -> Vec<String> {
    let Words { job, done, .. } = plot.words();
    let mut parts = Vec::new();
    if !tally.booked.is_empty() {
        parts.push(bookings(plot, tally));
    }
    if tally.found_charged > 0 {
        parts.push(match tally.found_charged {
            1 => format!("one {job} is skipped (already {done})"),
            number => format!("{} are skipped (already {done})", count(number, job)),
        });
    }
    if tally.refused > 0 {
        parts.push(format!("{} rejected", count(tally.refused, "request")));
    }
    if tally.gave_up > 0 {
        parts.push(format!("{} aborted", count(tally.gave_up, "attempt")));
    }
    if tally.overlaps > 0 && plot.cast.has_service(None) {
        parts.push(count(tally.overlaps, "double holder"));
    }
    if tally.faults > 0 {
        parts.push(count(tally.faults, "more fault"));
    }
    if tally.anomalies > 0 {
        let verb = if tally.anomalies == 1 { "corrupts" } else { "corrupt" };
        parts.push(format!("{}\u{a0}of these writes {verb} the data", in_words(tally.anomalies)));
    }
    parts.extend(new_holders(plot, tally));
    parts
}

/// Names the clients that acquired the lock and were still working at the end of the gap.
fn new_holders(plot: &Plot<'_>, tally: &Tally) -> Option<String> {
    // Without a lock, every client is always working.
    if !plot.cast.has_service(None) || tally.still_busy.is_empty() {
        return None;
    }
    let workers: Vec<WorkerId> = tally.still_busy.iter().map(|(worker, _)| *worker).collect();
    let tokens: Vec<u64> = tally.still_busy.iter().filter_map(|(_, token)| *token).collect();
    let verb = if workers.len() == 1 { "acquires" } else { "acquire" };
    let tokens = if tokens.is_empty() { String::new() } else { format!(" ({})", numbered("token", &tokens)) };
    Some(format!("{} {verb} the lock{tokens}", plot.cast.workers(&workers)))
}

/// Formats `client-1 writes debit 3 (token 2)` or `client-1 and client-3 charge 2 invoices (debits 1 and 2)`.
fn bookings(plot: &Plot<'_>, tally: &Tally) -> String {
    let ending = if tally.workers.len() == 1 { "s" } else { "" };
    let who = plot.cast.workers(&tally.workers);
    let mut terms = Vec::new();
    let what = if plot.workload.shares_jobs {
        let Words { job, act, .. } = plot.words();
        terms.push(debits(&tally.booked));
        format!("{act}{ending} {}", count(tally.booked.len(), job))
    } else {
        format!("write{ending} {}", debits(&tally.booked))
    };
    if !tally.tokens.is_empty() {
        terms.push(numbered("token", &tally.tokens));
    }
    let terms = if terms.is_empty() { String::new() } else { format!(" ({})", terms.join("; ")) };
    format!("{who} {what}{terms}")
}

impl Tally {
    fn of(left_out: &[&Line]) -> Self {
        let mut tally = Tally::default();
        for line in left_out {
            tally.anomalies += usize::from(line.step.emphasis == Emphasis::Anomaly);
            tally.overlaps += usize::from(line.is_overlap);
            match line.action {
                Some(Action::Acquired { worker, token }) => {
                    tally.still_busy.retain(|(other, _)| *other != worker);
                    tally.still_busy.push((worker, token));
                }
                Some(Action::Booked { worker, debit }) => {
                    tally.booked.push(debit);
                    let token = tally.finish(worker);
                    tally.tokens.extend(token);
                    if !tally.workers.contains(&worker) {
                        tally.workers.push(worker);
                    }
                }
                Some(Action::FoundCharged { worker }) => {
                    tally.found_charged += 1;
                    tally.finish(worker);
                }
                Some(Action::GaveUp) => {
                    tally.gave_up += 1;
                }
                Some(Action::Refused) => tally.refused += 1,
                Some(Action::FaultFired) => tally.faults += 1,
                Some(Action::Granted) | None => {}
            }
        }
        tally
    }

    /// Marks `worker` as finished. Returns its token if it acquired the lock within this gap.
    fn finish(&mut self, worker: WorkerId) -> Option<u64> {
        let busy = self.still_busy.iter().position(|(other, _)| *other == worker)?;
        let (_, token) = self.still_busy.remove(busy);
        token
    }
}
