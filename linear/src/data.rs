//! Element-by-element checks of sets and ledgers, in which each element appears at most once.
//!
//! An element is *known* once its add is acknowledged or a read returns it.
//!
//! Based on Jepsen's `set-full` (`checker.clj`). Unlike this module, Jepsen never reports duplicates within a
//! read, because it compares with `< 1`.

use std::collections::{BTreeMap, BTreeSet};

use crate::event::{F, Value};
use crate::operation::{Moment, Operation};

/// The elements of a set, classified by outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Elements {
    /// Known elements that later disappeared permanently.
    pub lost: Vec<Value>,
    /// Stable elements that were missing from a read invoked after they became known.
    pub stale: Vec<Value>,
    /// Elements that no read shows to be either stable or lost.
    pub(crate) never_read: Vec<Value>,
    /// Elements that appear more than once in a single read.
    pub duplicated: Vec<Value>,
    /// Elements that were read but never added.
    pub unexpected: Vec<Value>,
    /// Number of stable elements: those present in every read from some point on.
    pub(crate) stable: usize,
    /// Time for which each stable element was still missing after it became known, in nanoseconds, ascending.
    pub(crate) latencies_ns: Vec<i64>,
    /// Number of successful reads.
    pub reads: usize,
}

#[derive(Debug, Default)]
struct Element {
    known: Option<Moment>,
    last_present: Option<Moment>,
    last_absent: Option<Moment>,
}

/// Classifies each element of a set.
///
/// # Errors
/// Fails if an operation is neither `add` nor `read`.
pub(crate) fn set_full(operations: &[Operation]) -> Result<Elements, String> {
    let mut elements: BTreeMap<&Value, Element> = BTreeMap::new();
    let mut reads: Vec<(Moment, Moment, BTreeSet<&Value>)> = Vec::new();
    let mut result = Elements::default();
    for operation in operations {
        match (&operation.f, &operation.outcome) {
            (F::Add, outcome) => {
                elements.entry(&operation.input).or_default().known =
                    outcome.as_ref().map(|outcome| outcome.at)
            }
            (F::Read, Some(outcome)) => {
                let mut seen = BTreeSet::new();
                for item in outcome.value.items() {
                    if !seen.insert(item) && !result.duplicated.contains(item) {
                        result.duplicated.push(item.clone());
                    }
                }
                reads.push((operation.invoked, outcome.at, seen));
            }
            (F::Read, None) => {}
            (f, _) => {
                return Err(format!(
                    "line {}: a set supports add and read, not {}",
                    operation.invoked.line,
                    f.name()
                ));
            }
        }
    }
    result.reads = reads.len();
    for (invoked, completed, seen) in &reads {
        for item in seen.iter().filter(|item| !elements.contains_key(**item)) {
            if !result.unexpected.contains(item) {
                result.unexpected.push((*item).clone());
            }
        }
        for (item, element) in &mut elements {
            if seen.contains(item) {
                element.known = Some(element.known.map_or(*completed, |known| known.min(*completed)));
                element.last_present = element.last_present.max(Some(*invoked));
            } else {
                element.last_absent = element.last_absent.max(Some(*invoked));
            }
        }
    }
    for (item, Element { known, last_present, last_absent }) in elements {
        if last_present > last_absent {
            result.stable += 1;
            let time = |moment: Option<Moment>| moment.and_then(|moment| moment.time_ns);
            let latency_ns = time(last_absent)
                .zip(time(known))
                .map_or(0, |(absent, known)| absent.saturating_sub(known).saturating_add(1).max(0));
            result.latencies_ns.push(latency_ns);
            if last_absent.is_some_and(|absent| known.is_some_and(|known| absent > known)) {
                result.stale.push(item.clone());
            }
        } else if known.is_some() && last_absent > known {
            result.lost.push(item.clone());
        } else {
            result.never_read.push(item.clone());
        }
    }
    result.latencies_ns.sort_unstable();
    Ok(result)
}

/// The result of checking a ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// The debit IDs, classified by outcome.
    pub debits: Elements,
    /// Reads whose balance does not match their debits, as `(line, expected, actual)`.
    pub wrong_sums: Vec<(u64, i128, i64)>,
}

impl Account {
    /// Adds the results for another key.
    pub(crate) fn absorb(&mut self, Account { debits, wrong_sums }: Account) {
        self.wrong_sums.extend(wrong_sums);
        self.debits.lost.extend(debits.lost);
        self.debits.stale.extend(debits.stale);
        self.debits.never_read.extend(debits.never_read);
        self.debits.duplicated.extend(debits.duplicated);
        self.debits.unexpected.extend(debits.unexpected);
        self.debits.latencies_ns.extend(debits.latencies_ns);
        self.debits.stable += debits.stable;
        self.debits.reads += debits.reads;
    }
}

/// Returns the initial balance that the first successful read of a ledger implies, if there is such a read.
pub fn opening_balance(operations: &[Operation]) -> Option<i64> {
    let mut reads = operations.iter().filter(|operation| operation.f == F::Read);
    let read = &reads.find_map(|operation| operation.outcome.as_ref())?.value;
    let integer = |value: &Value| if let Value::Int(number) = value { Some(*number) } else { None };
    let inputs = operations.iter().map(|operation| &operation.input);
    let amounts = inputs.filter_map(|debit| Some((debit.field("id")?, integer(debit.field("amount")?)?)));
    let amounts: BTreeMap<&Value, i64> = amounts.collect();
    let mut booked = read.field("debits")?.items().iter().filter_map(|id| amounts.get(id).copied());
    booked.try_fold(integer(read.field("balance")?)?, i64::checked_add)
}

/// Checks the debits and balances of a ledger.
///
/// A `debit` takes `{:id 7, :amount 120}`, and a `read` returns `{:balance 880, :debits [7]}`.
///
/// # Errors
/// Fails on any other operation or on a malformed value.
pub fn ledger(operations: &[Operation], initial: i64) -> Result<Account, String> {
    let (mut amounts, mut reads, mut wrong_sums) = (BTreeMap::new(), Vec::new(), Vec::new());
    let mut as_set = Vec::new();
    for operation in operations {
        let line = operation.invoked.line;
        let mut set_operation = operation.clone();
        if operation.f == F::Read {
            if let Some(outcome) = &mut set_operation.outcome {
                let (Some(Value::Int(balance)), Some(debits)) =
                    (outcome.value.field("balance").cloned(), outcome.value.field("debits").cloned())
                else {
                    return Err(format!(
                        "line {line}: expected a ledger such as {{:balance 880, :debits [7]}}, found {}",
                        outcome.value
                    ));
                };
                reads.push((outcome.at.line, balance, debits.clone()));
                outcome.value = debits;
            }
        } else if operation.f.name() != "debit" {
            let name = operation.f.name();
            return Err(format!("line {line}: a ledger supports debit and read, not {name}"));
        } else {
            let (Some(id), Some(Value::Int(amount))) =
                (operation.input.field("id").cloned(), operation.input.field("amount").cloned())
            else {
                return Err(format!(
                    "line {line}: expected a debit such as {{:id 7, :amount 120}}, found {}",
                    operation.input
                ));
            };
            amounts.insert(id.clone(), amount);
            (set_operation.f, set_operation.input) = (F::Add, id);
        }
        as_set.push(set_operation);
    }
    for (line, balance, debits) in reads {
        // No history is long enough to overflow an `i128` sum.
        let spent: i128 =
            debits.items().iter().filter_map(|id| amounts.get(id)).copied().map(i128::from).sum();
        let expected = i128::from(initial) - spent;
        if i128::from(balance) != expected {
            wrong_sums.push((line, expected, balance));
        }
    }
    Ok(Account { debits: set_full(&as_set)?, wrong_sums })
}
