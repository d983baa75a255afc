//! Checks histories in Fencepost's own format against the lock contract.

use std::collections::BTreeMap;
use std::io::{BufRead, Read};
use std::ops::RangeInclusive;
use std::rc::Rc;

use anyhow::ensure;
use fencepost_checker::history::{self, Entry, Event};
use fencepost_checker::linearizability::lock_events;
use fencepost_checker::{Analysis, jsonl};
use fencepost_input::source::Source;
use fencepost_linear::event::{F, Kind, Value};
use fencepost_linear::formats::write_jsonl;
use fencepost_logs::Status;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::verdict::run::exit_of_history;
use serde_json::json;

use super::{Checked, Checker, require};
use crate::cli::check::native::Native;
use crate::cli::report::page::Part;

/// The schema must be named within this many bytes of the first line.
const HEADER_BYTES: u64 = 1 << 16;
/// The memory that the entries of one operation take, in bytes.
const OPERATION_BYTES: u64 = 4_096;

/// Returns `true` if the source starts with the header of a Fencepost history.
pub(super) fn is_native(source: &Source<'_>) -> bool {
    let mut first = Vec::new();
    let read = source.text().and_then(|text| text.take(HEADER_BYTES).read_until(b'\n', &mut first));
    read.is_ok() && String::from_utf8_lossy(&first).contains("fencepost.history/")
}

/// Converts the lock operations to JSON Lines. Each keeps its line number, so that a report cites the original file.
pub(super) fn lock_operations<'s>(source: &Source<'_>) -> anyhow::Result<Source<'s>> {
    let (mut text, mut next_line) = (Vec::new(), 1);
    for event in lock_events(source.text()?)? {
        let mut event = event?;
        // A client that polls may use a new hold for each attempt, so only the completion names the grant.
        if let (Kind::Invoke, F::Acquire, Value::Lock(lock)) = (event.kind, &event.f, &mut event.value) {
            lock.owner = None;
        }
        // Blank lines replace the other entries.
        text.extend((next_line..event.line).take(HEADER_BYTES as usize).map(|_| b'\n'));
        next_line = event.line + 1;
        write_jsonl([&event], &mut text)?;
    }
    Ok(Source::bytes(source.name(), Rc::<[u8]>::from(text))
        .converted_from("the lock operations of a Fencepost history"))
}

pub(super) fn check(name: &str, source: &Source<'_>, checker: &Checker<'_>) -> anyhow::Result<Checked> {
    ensure!(
        !checker.arguments.describes_history(),
        "a Fencepost history describes itself, so the input and model flags do not apply; remove them, or pass --model \
         to check only its lock operations"
    );
    let analysis = jsonl::analyse(source.text()?)?;
    let has_page = checker.arguments.report.is_some();
    let fits = analysis.counts.operations <= checker.options.budget.memory as u64 / OPERATION_BYTES;
    // The analysis streams the file. The entries are loaded only if they fit into --memory, or the page needs them.
    let history = if fits || has_page { Some(jsonl::read_compact(source.text()?)?) } else { None };
    let history = history.as_ref().map(|(header, entries)| (header, &entries[..]));
    let native = Native::new(&analysis, history);
    let exit = exit_of_history(&analysis);
    let status = match exit {
        Exit::AsExpected => Status::Ok,
        Exit::Inconclusive => Status::Unknown,
        _ => Status::Illegal,
    };
    let blame: Vec<_> = analysis.findings.iter().map(|finding| native.blame(finding)).collect();
    let checked = Checked {
        exit,
        partial_locks: Vec::new(),
        text: native.render(name, checker.view),
        document: json!({ "history": name, "verdict": status.name(), "analysis": analysis, "blame": blame }),
        part: history
            .filter(|_| has_page)
            .map(|(header, entries)| Part::own(name, header, entries, &analysis)),
    };
    let counts = require::Counts {
        bounds: &|name| count(&analysis, name),
        may_exceed: &|_| false,
        is_shared: history.is_none_or(|(_, entries)| has_shared_lock(entries)),
    };
    require::apply(&checker.arguments.require, &counts, checked, checker.view)
}

/// Returns `true` if two workers acquired the same lock.
fn has_shared_lock(entries: &[Entry]) -> bool {
    let mut first_workers = BTreeMap::new();
    entries.iter().any(|entry| match &entry.event {
        Event::Ok(op) if op.f == history::F::Acquire => {
            *first_workers.entry(op.lock).or_insert(op.worker) != op.worker
        }
        _ => false,
    })
}

/// Returns a count for `--require`, which is exact here, or `None` if the history lacks the records for it.
fn count(Analysis { counts, data_known, .. }: &Analysis, name: &str) -> Option<RangeInclusive<u64>> {
    let count = match name {
        "double_holders" => counts.double_holders,
        _ if !data_known => return None,
        "stale_accepted" => counts.stale_accepted,
        "stale_rejected" => counts.stale_rejected,
        "lost_debits" => counts.lost_debits,
        "double_debits" => counts.double_debits,
        "phantom_debits" => counts.phantom_debits,
        _ => return None,
    };
    Some(count..=count)
}
