//! Sequential specifications of registers, a key-value store and a set.

use std::sync::Arc;

use crate::event::{F, Value};
use crate::model::Model;
use crate::operation::Operation;

/// A register with read, write and compare-and-set. A read that returns `nil` matches any state.
#[derive(Clone, Debug, Default)]
pub struct Register {
    /// The initial value.
    pub initial: Value,
}

/// An action of the [`Register`] model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "the variants are self-explanatory")]
pub enum Access {
    Read(Value),
    Write(Value),
    Cas(Value, Value),
}

impl Model for Register {
    type State = Value;
    type Action = Access;

    fn init(&self) -> Value {
        self.initial.clone()
    }

    fn action(&self, operation: &Operation) -> Result<Option<Access>, String> {
        let output = operation.outcome.as_ref().map(|outcome| &outcome.value);
        Ok(match (&operation.f, operation.input.items()) {
            (F::Read, _) => output.filter(|value| **value != Value::Nil).cloned().map(Access::Read),
            (F::Write, _) => Some(Access::Write(operation.input.clone())),
            (F::Cas, [from, to]) => Some(Access::Cas(from.clone(), to.clone())),
            (F::Cas, _) => {
                return Err(format!("a cas takes two values, [from to], not {}", operation.input));
            }
            (f, _) => {
                return Err(format!("a register supports read, write and cas, not {}", f.name()));
            }
        })
    }

    fn step(&self, state: &Value, action: &Access) -> Option<Value> {
        match action {
            Access::Read(value) | Access::Cas(value, _) if value != state => None,
            Access::Read(_) => Some(state.clone()),
            Access::Write(value) | Access::Cas(_, value) => Some(value.clone()),
        }
    }

    fn only_reads(&self, action: &Access) -> bool {
        matches!(action, Access::Read(_))
    }

    fn units(&self, operations: &[Operation]) -> Vec<Vec<usize>> {
        register_units(operations, &|operation| self.action(operation).ok().flatten())
    }

    fn describe_state(&self, state: &Value) -> String {
        state.to_string()
    }
}

/// Returns reads, unobserved writes, and prefixes of the history that a later write hides.
pub(super) fn register_units(
    operations: &[Operation],
    action: &dyn Fn(&Operation) -> Option<Access>,
) -> Vec<Vec<usize>> {
    let actions: Vec<_> = operations.iter().map(action).collect();
    let is_seen = |value: &Value| {
        let sees =
            |access: &Access| matches!(access, Access::Read(seen) | Access::Cas(seen, _) if seen == value);
        actions.iter().flatten().any(sees)
    };
    let is_removable = |index: &usize| match &actions[*index] {
        None | Some(Access::Read(_)) => true,
        Some(Access::Write(value)) => !is_seen(value),
        Some(Access::Cas(..)) => false,
    };
    let singles = (0..operations.len()).filter(is_removable).map(|index| vec![index]);
    // A write hides everything that completed before it, unless a concurrent operation may have observed
    // the earlier state.
    let hidden_by = |write: usize| {
        let completed = operations[write]
            .outcome
            .as_ref()
            .filter(|_| matches!(actions[write], Some(Access::Write(_))))?
            .at;
        let precedes = |index: &usize| {
            operations[*index].outcome.as_ref().is_some_and(|outcome| outcome.at < operations[write].invoked)
        };
        let may_observe = |index: usize| {
            let operation = &operations[index];
            operation.outcome.is_some()
                && operation.invoked < completed
                && !matches!(actions[index], Some(Access::Write(_)))
        };
        let all = 0..operations.len();
        let is_hidden = all.clone().all(|index| precedes(&index) || !may_observe(index));
        let prefix: Vec<usize> = all.filter(precedes).collect();
        (is_hidden && !prefix.is_empty()).then_some(prefix)
    };
    // Keep the write that the last operation observed, because the counterexample is about that value.
    let last = (0..operations.len())
        .max_by_key(|index| operations[*index].outcome.as_ref().map(|outcome| outcome.at));
    let observed = last.and_then(|last| match &actions[last] {
        Some(Access::Read(value) | Access::Cas(value, _)) => Some(value),
        _ => None,
    });
    let writes = |index: usize| match &actions[index] {
        Some(Access::Write(value) | Access::Cas(_, value)) => Some(value),
        _ => None,
    };
    let has_writer = observed.is_some() && (0..operations.len()).any(|index| writes(index) == observed);
    let is_candidate = |index: &usize| !has_writer || writes(*index) == observed;
    let candidates = || (0..operations.len()).rev().filter(is_candidate);
    // A long history has too many prefixes, so sample them. The sample gets denser as the history
    // shrinks.
    let sampled = candidates().step_by(operations.len() / 256 + 1).filter_map(hidden_by);
    candidates().find_map(hidden_by).into_iter().chain(sampled).chain(singles).collect()
}

/// Several registers, accessed by atomic transactions such as `[[:read :x 1] [:write :y 2]]`.
#[derive(Clone, Debug, Default)]
pub struct MultiRegister {
    /// The initial values, by key. A register that is not listed starts as `nil`.
    pub initial: Vec<(Value, Value)>,
}

impl Model for MultiRegister {
    type State = Vec<(Value, Value)>;
    type Action = Vec<(bool, Value, Value)>;

    fn init(&self) -> Self::State {
        let mut start = self.initial.clone();
        start.sort();
        start
    }

    fn action(&self, operation: &Operation) -> Result<Option<Self::Action>, String> {
        if operation.f != F::Txn {
            return Err(format!("a multi-register supports txn, not {}", operation.f.name()));
        }
        let output = operation.outcome.as_ref().map(|outcome| &outcome.value);
        let output = output.filter(|output| **output != Value::Nil).unwrap_or(&operation.input);
        let Value::List(parts) = output else {
            return Err(format!(
                "expected a transaction, [[:read key value] [:write key value]], found {output}"
            ));
        };
        let part = |part: &Value| match part.items() {
            [Value::Text(f), key, value] if matches!(&**f, "read" | "r") => {
                Ok((false, key.clone(), value.clone()))
            }
            [Value::Text(f), key, value] if matches!(&**f, "write" | "w") => {
                Ok((true, key.clone(), value.clone()))
            }
            _ => Err(format!(
                "expected [:read key value] or [:write key value] in a transaction, found {part}"
            )),
        };
        parts.iter().map(part).collect::<Result<_, _>>().map(Some)
    }

    fn step(&self, state: &Self::State, action: &Self::Action) -> Option<Self::State> {
        let mut state = state.clone();
        for (writes, key, value) in action {
            let index = state.binary_search_by(|(other, _)| other.cmp(key));
            match (writes, index) {
                (true, Ok(index)) => state[index].1 = value.clone(),
                (true, Err(index)) => state.insert(index, (key.clone(), value.clone())),
                (false, _) if *value == Value::Nil => {}
                (false, Ok(index)) if state[index].1 == *value => {}
                (false, _) => return None,
            }
        }
        Some(state)
    }

    fn only_reads(&self, action: &Self::Action) -> bool {
        action.iter().all(|(writes, ..)| !writes)
    }

    fn describe_state(&self, state: &Self::State) -> String {
        Value::Map(state.clone()).to_string()
    }
}

/// A key-value store of strings, with get, put and append.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeyValue;

/// An action of the [`KeyValue`] model.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "the variants are self-explanatory")]
pub enum Edit {
    Get(Arc<str>),
    Put(Arc<str>),
    Append(Arc<str>),
}

impl Model for KeyValue {
    type State = Arc<str>;
    type Action = Edit;

    fn init(&self) -> Arc<str> {
        "".into()
    }

    fn action(&self, operation: &Operation) -> Result<Option<Edit>, String> {
        let text = |value: &Value| match value {
            Value::Text(text) => Ok(text.clone()),
            other => Err(format!("expected a string, found {other}")),
        };
        Ok(match (&operation.f, &operation.outcome) {
            (F::Get | F::Read, None) => None,
            (F::Get | F::Read, Some(outcome)) => Some(Edit::Get(text(&outcome.value)?)),
            (F::Put | F::Write, _) => Some(Edit::Put(text(&operation.input)?)),
            (F::Append, _) => Some(Edit::Append(text(&operation.input)?)),
            (f, _) => return Err(format!("a map supports get, put and append, not {}", f.name())),
        })
    }

    fn step(&self, state: &Arc<str>, action: &Edit) -> Option<Arc<str>> {
        match action {
            Edit::Get(text) => (text == state).then(|| state.clone()),
            Edit::Put(text) => Some(text.clone()),
            Edit::Append(text) => Some([&**state, &**text].concat().into()),
        }
    }

    fn only_reads(&self, action: &Edit) -> bool {
        matches!(action, Edit::Get(_))
    }

    /// Returns unobserved writes and reads.
    fn units(&self, operations: &[Operation]) -> Vec<Vec<usize>> {
        let actions: Vec<_> =
            operations.iter().map(|operation| self.action(operation).ok().flatten()).collect();
        let is_seen = |text: &str| {
            actions.iter().flatten().any(|edit| matches!(edit, Edit::Get(seen) if seen.contains(text)))
        };
        let (mut unseen, mut reads) = (Vec::new(), Vec::new());
        for (index, action) in actions.iter().enumerate() {
            match action {
                None | Some(Edit::Get(_)) => reads.push(vec![index]),
                Some(Edit::Put(text) | Edit::Append(text)) if !is_seen(text) => unseen.push(index),
                _ => {}
            }
        }
        // These form one unit, because removing one cannot make another observed.
        if !unseen.is_empty() {
            reads.insert(0, unseen);
        }
        reads
    }
}

/// A grow-only set whose reads return every element.
#[derive(Clone, Copy, Debug, Default)]
pub struct Set;

impl Model for Set {
    type State = Vec<Value>;
    type Action = (bool, Vec<Value>);

    fn init(&self) -> Self::State {
        Vec::new()
    }

    fn action(&self, operation: &Operation) -> Result<Option<Self::Action>, String> {
        Ok(match (&operation.f, &operation.outcome) {
            (F::Add, _) => Some((true, vec![operation.input.clone()])),
            (F::Read, None) => None,
            (F::Read, Some(outcome)) => {
                let mut items = outcome.value.items().to_vec();
                items.sort();
                items.dedup();
                Some((false, items))
            }
            (f, _) => return Err(format!("a set supports add and read, not {}", f.name())),
        })
    }

    fn step(&self, state: &Self::State, (adds, items): &Self::Action) -> Option<Self::State> {
        if !adds {
            return (state == items).then(|| state.clone());
        }
        let mut state = state.clone();
        for item in items {
            if let Err(index) = state.binary_search(item) {
                state.insert(index, item.clone());
            }
        }
        Some(state)
    }

    fn only_reads(&self, (adds, _): &Self::Action) -> bool {
        !adds
    }
}
