//! Analyses the data side of a lock history: the grant behind each write, and the fate of debits.
//!
//! In `a acquires, b acquires, a writes`, the write is *stale*: it was invoked under a grant that another
//! client's had superseded. `evaluate` calls [`attribute`] for those, and [`Debits::of`] for a ledger. The
//! report counts both.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_linear::event::{Event, F, Kind, Process, Value};
use fencepost_linear::judge::{Verdict, Why};
use fencepost_linear::operation::{Moment, Operation};
use rustc_hash::FxHashMap;

use super::holders::Holders;
use crate::history::is_write;
use crate::labels::Labels;

/// A write or a debit in a history that also has lock operations.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// The grant that the process was using, as an index into [`Holders::holds`]. `None` if it never had one.
    pub hold: Option<usize>,
    /// The ID of the debit, if it is one.
    pub debit: Option<Value>,
    /// The invocation.
    pub invoked: Moment,
    /// The completion, or the invocation if there is none.
    pub(crate) completed: Moment,
    /// The outcome.
    pub outcome: Kind,
    /// Whether another client had been granted the lock by the time the write took effect. `None` if that
    /// grant was concurrent with the write, or the write has no known grant.
    pub is_stale: Option<bool>,
}

/// Lists the writes of a history, each with its process's grant.
pub(super) fn attribute(events: &[Event], holders: &Holders, labels: &Labels) -> Vec<Write> {
    let holds = &holders.holds;
    let hold_by_grant: FxHashMap<u64, usize> =
        holds.iter().enumerate().map(|(index, hold)| (hold.from.index, index)).collect();
    // The latest hold of each process, after any earlier ones that were still open at its grant.
    let mut holds_by_process: FxHashMap<Process, Vec<usize>> = FxHashMap::default();
    let mut writes = Vec::<Write>::new();
    // The write that each process has in flight, as an index into `writes`.
    let mut pending = FxHashMap::default();
    for (index, event) in (0..).zip(events).filter(|(_, event)| event.process != Process::Nemesis) {
        let at = Moment { index, line: event.line, time_ns: event.time_ns };
        let own = holds_by_process.entry(labels.original(event.process)).or_default();
        if let Some(&hold) = hold_by_grant.get(&index) {
            own.retain(|earlier| holds[*earlier].until > at);
            own.push(hold);
        } else if event.kind == Kind::Invoke && is_write(&event.f) {
            // The innermost open hold, or else the last one that the process had.
            let hold = own.iter().rfind(|hold| holds[**hold].until >= at).or(own.last()).copied();
            pending.insert(event.process, writes.len());
            let debit = event.value.field("id").filter(|_| event.f.name() == "debit").cloned();
            writes.push(Write {
                hold,
                debit,
                invoked: at,
                completed: at,
                outcome: Kind::Info,
                is_stale: None,
            });
        } else if let Some(write) = pending.remove(&event.process) {
            (writes[write].completed, writes[write].outcome) = (at, event.kind);
        }
    }
    // The next grant of each hold's lock to another client.
    let mut successors = vec![None; holds.len()];
    for (index, pair) in holds.windows(2).enumerate().rev().filter(|(_, pair)| pair[0].lock == pair[1].lock) {
        let is_same = (&pair[0].client, pair[0].process) == (&pair[1].client, pair[1].process);
        successors[index] = if is_same { successors[index + 1] } else { Some(pair[1].from) };
    }
    // Across clients, one moment precedes another only if it does so whatever the clock skew.
    let precedes = |a: Moment, b: Moment| {
        a < b && holders.skew_ns.is_none_or(|skew| a.time_ns.map(|ns| ns.saturating_add(skew)) <= b.time_ns)
    };
    for write in &mut writes {
        write.is_stale = write.hold.and_then(|hold| match successors[hold] {
            Some(next) if precedes(next, write.invoked) => Some(true),
            Some(next) if write.outcome == Kind::Info || !precedes(write.completed, next) => None,
            _ => Some(false),
        });
    }
    writes
}

/// The anomalies of a ledger, as its reads show them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Debits {
    /// The debits that were acknowledged or read, and are missing from the last read.
    pub lost: Vec<Value>,
    /// The debits that a read lists twice, or that follow another for the same `invoice`.
    pub double: Vec<Value>,
    /// Number of debits that were never requested, plus the balances that do not match their debits.
    pub phantom: u64,
    /// Number of acknowledged debits that no read follows. They may be lost, and may have overwritten others.
    pub unverified: u64,
    /// Whether any debit names its invoice. Otherwise a second charge with a new ID goes unnoticed.
    pub has_invoices: bool,
}

impl Debits {
    /// Takes the anomalies from the ledger's verdict, and adds those that its model does not know: invoices
    /// that were charged twice, and debits that no read has verified.
    pub(super) fn of(operations: &[Operation], verdict: &Verdict) -> Self {
        let mut debits = Debits::default();
        if let Verdict::Illegal(why) = verdict
            && let Why::Account(account) = &**why
        {
            debits.lost.clone_from(&account.debits.lost);
            debits.double.clone_from(&account.debits.duplicated);
            debits.phantom = (account.debits.unexpected.len() + account.wrong_sums.len()) as u64;
        }
        let reads =
            operations.iter().filter(|operation| operation.f == F::Read && operation.outcome.is_some());
        let last_reads: BTreeMap<&Value, &Operation> = reads.map(|read| (&read.key, read)).collect();
        // The debits that the last read of each ledger lists.
        let mut booked = BTreeSet::new();
        for (key, read) in &last_reads {
            let listed = read
                .outcome
                .iter()
                .filter_map(|outcome| outcome.value.field("debits"))
                .flat_map(Value::items);
            booked.extend(listed.map(|id| (*key, id)));
        }
        // The first debit for each invoice.
        let mut invoices = BTreeMap::new();
        for Operation { key, input, outcome, .. } in operations {
            let Some(id) = input.field("id") else { continue };
            let is_booked = booked.contains(&(key, id));
            let completed = outcome.as_ref().map(|outcome| outcome.at);
            let is_unverified = !is_booked && completed > last_reads.get(key).map(|read| read.invoked);
            debits.unverified += u64::from(is_unverified);
            debits.has_invoices |= input.field("invoice").is_some_and(|invoice| *invoice != Value::Nil);
            let invoice = input
                .field("invoice")
                .filter(|invoice| **invoice != Value::Nil && (is_booked || is_unverified));
            if invoice.is_some_and(|invoice| *invoices.entry((key, invoice)).or_insert(id) != id) {
                debits.double.push(id.clone());
            }
        }
        debits
    }
}
