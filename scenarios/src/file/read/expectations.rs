//! Parses the `[[expect]]` tables of a scenario file, each of which selects rows and makes assertions about them.
//!
//! An expectation that selects no row or asserts nothing is an error, because it could never fail.

use fencepost_checker::history::FenceMode;
use fencepost_input::diagnostic::{Problem, line_of};
use fencepost_input::distinct::distinct;
use fencepost_input::key::{self, Key};
use fencepost_input::section::{Entry, Piece, Reader, Section, tables};
use fencepost_models::catalogue::{self, FENCES, WORKLOADS};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::workload::WorkloadInfo;
use toml::de::DeValue;

use super::head::Head;
use super::numbers::whole;
use crate::definition::expectation::{
    Bounds, Check, Comparison, Contract, Count, Expectation, Measure, Party, Relation, Selector,
};
use crate::definition::fence_names::{fence_name, fence_names};
use crate::definition::keys::{self, JUDGED, SELECTING};
use crate::definition::lock_names::{covered_by, locks_named};
use crate::definition::reproduction::{self, Fixed};
use crate::definition::scenario::Row;
use crate::file::read::report_unknown_lock;

/// Reads all expectations, each with its assertions on availability and the failure that it marks as fixed.
pub(super) fn read<'t>(
    reader: &mut Reader<'t>,
    head: &Head,
    rows: &[Row],
    entry: Option<&Entry<'t>>,
) -> Option<Vec<(Expectation, Bounds, Option<Fixed>)>> {
    let all_keys = key::names(SELECTING).chain(key::names(JUDGED)).chain([keys::FIXED.name]);
    let sections = tables(reader, entry, "an expectation", all_keys)?;
    let before = reader.problems.len();
    let expectations =
        sections.into_iter().filter_map(|section| expectation(reader, head, rows, section)).collect();
    (reader.problems.len() == before).then_some(expectations)
}

fn expectation<'t>(
    reader: &mut Reader<'t>,
    head: &Head,
    rows: &[Row],
    mut section: Section<'t>,
) -> Option<(Expectation, Bounds, Option<Fixed>)> {
    let before = reader.problems.len();
    let at = section.at.clone();
    let selector = selector(reader, head, rows, &mut section);

    let mut checks = Vec::new();
    for count in Count::ALL {
        if let Some(entry) = section.take(&keys::count(*count)) {
            checks.extend(
                comparison(reader, &entry).map(|comparison| (entry, Check::Count(*count, comparison))),
            );
        }
    }
    if let Some(entry) = section.take(&keys::BLAME) {
        checks.extend(blame(reader, &entry).map(|parties| (entry, Check::Blame(parties))));
    }
    if let Some(entry) = section.take(&keys::CONTRACT) {
        checks.extend(contract(reader, &entry).map(|contract| (entry, Check::Contract(contract))));
    }
    let mut bounds = Bounds::new();
    for measure in Measure::ALL {
        if let Some(entry) = section.take(&keys::measure(*measure)) {
            bounds.extend(comparison(reader, &entry).map(|comparison| (*measure, comparison)));
        }
    }
    let fixed = section.take(&keys::FIXED).filter(|entry| reader.boolean(entry) == Some(true));
    section.finish(reader);
    if reader.problems.len() > before {
        return None;
    }
    if checks.is_empty() && bounds.is_empty() {
        reader.report(
            Problem::new(at, "this expectation expects nothing")
                .label("add an assertion, such as `lost_debits = 0`")
                .help(format!("available assertions: {}", key::names(JUDGED).collect::<Vec<_>>().join(", "))),
        );
        return None;
    }
    // Keep the author's order.
    checks.sort_by_key(|(entry, _)| entry.key_at.start);
    let checks = Vec::from_iter(checks.into_iter().map(|(_, check)| check));
    let failure = fixed.as_ref().and_then(|_| Fixed::of(&checks, &bounds));
    let (checks, bounds) = match fixed {
        Some(entry) => reproduction::fixed(checks, bounds).or_else(|| {
            reader.report(
                Problem::new(entry.at, "this expectation expects no failure, so none can be fixed")
                    .label("remove `fixed`, or restore an assertion such as `lost_debits = \">0\"`"),
            );
            None
        })?,
        None => (checks, bounds),
    };
    Some((Expectation { selector: selector?, checks, line: line_of(reader.text, at.start) }, bounds, failure))
}

/// Reads the keys `lock`, `fence` and `workload`, and checks that they select at least one of `rows`.
fn selector<'t>(
    reader: &mut Reader<'t>,
    head: &Head,
    rows: &[Row],
    section: &mut Section<'t>,
) -> Option<Selector> {
    let before = reader.problems.len();
    let at = section.at.clone();

    let selector = Selector {
        locks: selected_locks(reader, head, section),
        fences: selected_fences(reader, rows, section),
        workloads: selected_workloads(reader, head, section),
    };
    if reader.problems.len() > before {
        return None;
    }
    if !rows.iter().any(|row| selector.matches(row.lock, row.fence, row.workload)) {
        reader.report(
            Problem::new(at, "this expectation selects no row of the table")
                .label("no row has this lock, fence and workload together")
                .maybe_help(possible_fences(rows, &selector)),
        );
        return None;
    }
    Some(selector)
}

fn selected_locks<'t>(
    reader: &mut Reader<'t>,
    head: &Head,
    section: &mut Section<'t>,
) -> Vec<&'static LockInfo> {
    let mut selected = Vec::new();
    for piece in pieces(reader, section, &keys::EXPECT_LOCK) {
        let is_covered = covered_by(piece.text);
        let here: Vec<&'static LockInfo> =
            head.locks.iter().copied().filter(|lock| is_covered(lock)).collect();
        if locks_named(piece.text).is_empty() {
            report_unknown_lock(reader, &piece);
        } else if here.is_empty() {
            not_run(reader, &piece, "locks", &head.locks.iter().map(|lock| lock.name).collect::<Vec<_>>());
        }
        selected.extend(here);
    }
    distinct(selected)
}

fn selected_fences<'t>(reader: &mut Reader<'t>, rows: &[Row], section: &mut Section<'t>) -> Vec<FenceMode> {
    let mut selected = Vec::new();
    for piece in pieces(reader, section, &keys::EXPECT_FENCE) {
        let all: Vec<&str> = fence_names().collect();
        match catalogue::fence(piece.text) {
            None => reader.unknown(&piece, "fence", &all),
            Some(fence) if rows.iter().all(|row| row.fence != fence) => {
                let here: Vec<&str> = FENCES
                    .iter()
                    .filter(|fence| rows.iter().any(|row| row.fence == fence.mode))
                    .map(|fence| fence_name(fence.mode))
                    .collect();
                not_run(reader, &piece, "fences", &here);
            }
            Some(fence) => selected.push(fence),
        }
    }
    selected
}

fn selected_workloads<'t>(
    reader: &mut Reader<'t>,
    head: &Head,
    section: &mut Section<'t>,
) -> Vec<&'static WorkloadInfo> {
    let mut selected = Vec::new();
    for piece in pieces(reader, section, &keys::EXPECT_WORKLOAD) {
        match catalogue::workload(piece.text) {
            None => {
                let all: Vec<&str> = WORKLOADS.iter().map(|workload| workload.name).collect();
                reader.unknown(&piece, "workload", &all);
            }
            Some(workload) if !head.workloads.contains(&workload) => {
                let here: Vec<&str> = head.workloads.iter().map(|workload| workload.name).collect();
                not_run(reader, &piece, "workloads", &here);
            }
            Some(workload) => selected.push(workload),
        }
    }
    selected
}

/// Reads the names under a selector key. An absent key yields an empty list, which selects everything.
fn pieces<'t>(reader: &mut Reader<'t>, section: &mut Section<'t>, key: &Key) -> Vec<Piece<'t>> {
    let Some(entry) = section.take(key) else {
        return Vec::new();
    };
    let key = key.name;
    let Some(pieces) = reader.pieces(&entry, &format!("a {key}, or a list of them")) else {
        return Vec::new();
    };
    if pieces.is_empty() {
        reader.report(
            Problem::new(entry.at, format!("`{key}` is empty, so it selects nothing"))
                .label(format!("omit `{key}` to select all")),
        );
    }
    pieces
}

/// Reports a valid name that the scenario does not run. `here` has the names that it runs.
fn not_run(reader: &mut Reader<'_>, piece: &Piece<'_>, key: &str, here: &[&str]) {
    reader.report(
        Problem::new(piece.at.clone(), format!("this scenario does not run `{}`", piece.text))
            .label(format!("its {key} are: {}", here.join(", "))),
    );
}

/// Lists the fences available for the selected locks and workloads.
fn possible_fences(rows: &[Row], selector: &Selector) -> Option<String> {
    let any_fence = Selector { fences: Vec::new(), ..selector.clone() };
    let selected = rows.iter().filter(|row| any_fence.matches(row.lock, row.fence, row.workload));
    let names = distinct(selected.map(|row| fence_name(row.fence)));
    (!names.is_empty()).then(|| format!("fences for these locks and workloads: {}", names.join(", ")))
}

/// Parses `0`, `">0"` or `">=3"`.
fn comparison<'t>(reader: &mut Reader<'t>, entry: &Entry<'t>) -> Option<Comparison> {
    const EXPECTED: &str = "a number such as 0, or a comparison such as \">0\", \">=3\", \"<10\"";
    let problem = match entry.value {
        DeValue::Integer(number) => {
            let count = whole(number).and_then(|number| u64::try_from(number).ok());
            match count {
                Some(number) => return Some(Comparison { relation: Relation::Equal, number }),
                None => Problem::new(entry.at.clone(), format!("`{number}` is not a valid count"))
                    .label(format!("expected {EXPECTED}")),
            }
        }
        DeValue::String(_) => {
            let piece = reader.string(entry, EXPECTED)?;
            match Comparison::parse(piece.text) {
                Ok(comparison) => return Some(comparison),
                Err((message, help)) => {
                    Problem::new(piece.at, message).label(format!("expected {EXPECTED}")).maybe_help(help)
                }
            }
        }
        _ => {
            reader.wrong_type(entry, EXPECTED);
            return None;
        }
    };
    reader.report(problem);
    None
}

fn blame<'t>(reader: &mut Reader<'t>, entry: &Entry<'t>) -> Option<Vec<Party>> {
    let all: Vec<&str> = Party::ALL.iter().map(|party| party.name()).collect();
    let pieces = reader.pieces(entry, &format!("a list of: {}", all.join(", ")))?;
    let mut parties = Vec::new();
    for piece in &pieces {
        match Party::named(piece.text) {
            Some(party) => parties.push(party),
            None => reader.unknown(piece, "party to blame", &all),
        }
    }
    (parties.len() == pieces.len()).then_some(parties)
}

fn contract<'t>(reader: &mut Reader<'t>, entry: &Entry<'t>) -> Option<Contract> {
    let piece = reader.string(entry, "\"kept\" or \"broken\"")?;
    let contract = Contract::named(piece.text);
    if contract.is_none() {
        let all: Vec<&str> = Contract::ALL.iter().map(|contract| contract.name()).collect();
        reader.unknown(&piece, "state of the contract", &all);
    }
    contract
}
