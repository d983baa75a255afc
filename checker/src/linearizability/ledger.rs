//! The ledger as compare-and-set registers.
//!
//! The lock exists to make each read-modify-write atomic, so a write is specified as a compare-and-set from the debits
//! that its client read to those debits plus its own. Each invoice is a separate register, which a charge sets from
//! empty to one debit. A request that is sent again may have taken effect at any time since its first attempt.

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_linear::engine::{self, Budget, CheckResult};
use fencepost_linear::event::{self, Process};
use fencepost_linear::models::Register;
use fencepost_linear::operation::{Moment, Operation, Outcome};

use super::Verdict;
use crate::data::debit_of;
use crate::history::debit_lists::{DebitLists, ListId};
use crate::history::{DebitId, Entry, Event, F, Header, JobId, Op, OpId, ResourceId, Value};

/// Memory is the effective limit, so that a verdict does not depend on the speed of the machine.
const BUDGET: Budget = Budget { time: Duration::from_secs(86_400), memory: 16 << 20 };

/// A resource and one of its invoices, or `None` for its whole record.
type Key = (Option<ResourceId>, Option<JobId>);

/// The operations that may have taken effect, by register.
pub(super) struct Registers(BTreeMap<Key, Vec<Operation>>);

/// Returns the register value of a list of debits. The empty list is 0.
fn value(list: ListId) -> event::Value {
    event::Value::Int(list.0 as i64)
}

fn cas(from: ListId, to: ListId) -> (event::F, event::Value) {
    (event::F::Cas, event::Value::List([value(from), value(to)].into()))
}

impl Registers {
    pub(super) fn of(header: &Header, entries: &[Entry]) -> Self {
        let (mut registers, mut lists) = (BTreeMap::<Key, Vec<Operation>>::new(), DebitLists::new(header));
        entries.iter().for_each(|entry| _ = lists.observe(&entry.event));
        for Call { op, invoked, completed } in calls(entries) {
            let (invoice, (f, value)) = match &op.value {
                Some(Value::Record(record)) => (None, (event::F::Read, value(lists.intern(&record.debits)))),
                Some(Value::Charged(read)) => {
                    (Some(read.invoice), (event::F::Read, value(lists.intern(&read.debits))))
                }
                Some(Value::Write(write)) => {
                    let written = lists.intern(&write.debits);
                    (None, cas(lists.without_last(written, write.debit.id), written))
                }
                Some(Value::Charge(charge)) => {
                    (Some(charge.debit.invoice), cas(ListId::default(), lists.intern(&[charge.debit.id])))
                }
                // A read without a response constrains nothing.
                None => continue,
            };
            let outcome = completed.map(|at| Outcome { value: value.clone(), at });
            let (process, key) = (Process::Client(op.op.0 as i64), event::Value::Nil);
            let operation = Operation { process, f, key, input: value, invoked, outcome };
            registers.entry((op.resource, invoice)).or_default().push(operation);
        }
        Registers(registers)
    }

    pub(super) fn all_writes_determinate(&self) -> bool {
        self.0.values().flatten().all(|operation| operation.outcome.is_some())
    }

    pub(super) fn check(&self) -> Verdict {
        let register = Register { initial: event::Value::Int(0) };
        // Indeterminate operations alone are always linearizable, so such a register is no evidence for `Ok`.
        let observed = self
            .0
            .values()
            .filter(|operations| operations.iter().any(|operation| operation.outcome.is_some()));
        let verdicts = observed.map(|operations| {
            match engine::check(&register, operations, BUDGET).expect("registers support read and cas") {
                CheckResult::Linearizable => Verdict::Ok,
                CheckResult::Illegal(_) => Verdict::Illegal,
                CheckResult::Unknown(_) => Verdict::Unknown,
            }
        });
        verdicts.max().unwrap_or(Verdict::Unknown)
    }
}

/// A read, write or charge that did not fail.
struct Call<'h> {
    /// The entry that carries the value: the completion of a read, otherwise the invocation.
    op: &'h Op,
    invoked: Moment,
    /// `None` if the outcome is indeterminate.
    completed: Option<Moment>,
}

fn calls(entries: &[Entry]) -> impl Iterator<Item = Call<'_>> {
    let mut calls: BTreeMap<OpId, Call<'_>> = BTreeMap::new();
    let mut attempts: BTreeMap<DebitId, Vec<OpId>> = BTreeMap::new();
    for entry in entries {
        let at = Moment { index: entry.index, line: 0, time_ns: None };
        match &entry.event {
            Event::Invoke(op @ Op { f: F::Read | F::Write | F::Charge, .. }) => {
                let mut invoked = at;
                if let Some(debit) = op.value.as_ref().and_then(debit_of) {
                    let attempts = attempts.entry(debit.id).or_default();
                    let first_open = attempts
                        .iter()
                        .filter_map(|attempt| calls.get(attempt))
                        .find(|attempt| attempt.completed.is_none() && attempt.op.value == op.value);
                    invoked = first_open.map_or(at, |attempt| attempt.invoked);
                    attempts.push(op.op);
                }
                calls.insert(op.op, Call { op, invoked, completed: None });
            }
            Event::Ok(op) => {
                let Some(call) = calls.get_mut(&op.op) else { continue };
                call.completed.get_or_insert(at);
                if op.f == F::Read {
                    call.op = op;
                }
            }
            Event::Fail(op) => {
                calls.remove(&op.op);
            }
            // A snapshot read takes effect before its invocation. A write that relies on it is still checked.
            Event::Apply(apply) if apply.snapshot_version().is_some() => {
                calls.remove(&apply.op);
            }
            _ => {}
        }
    }
    calls.into_values()
}
