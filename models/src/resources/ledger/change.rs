//! Changes to the ledger, as logs and open transactions hold them. Their cost does not depend on the ledger's size.

use std::sync::Arc;

use fencepost_checker::history::{Event, Record, Value};
use serde::{Deserialize, Serialize};

use super::{Ledger, Request, Response, State, proof};
use crate::base::rpc::Traced;
use crate::resources::fence::Memory;

/// The effect of one request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LedgerChange {
    /// The write or charge, if any.
    value: Option<Value>,
    /// The highest token seen after the request.
    bar: Option<u64>,
    serial: u64,
    key: Option<u64>,
}

impl LedgerChange {
    /// Derives the change from a request's history event and the resulting fence state.
    pub(super) fn by(event: &Event, memory: &Memory) -> Self {
        let (value, key) = match event {
            Event::Apply(apply) => (apply.value.clone(), apply.idempotency_key),
            _ => (None, None),
        };
        let key = key.filter(|key| memory.keys.contains(key));
        LedgerChange { value, bar: memory.highest_token, serial: memory.serial, key }
    }

    pub(super) fn redo(&self, state: &mut State) {
        match &self.value {
            Some(Value::Write(write)) => state.write(write),
            Some(Value::Charge(charge)) => state.charge(charge),
            Some(Value::Record(_) | Value::Charged(_)) | None => {}
        }
        // Concurrent transactions can commit out of token order.
        (state.memory.highest_token, state.memory.serial) = state.memory.bar().max((self.bar, self.serial));
        state.memory.keys.extend(self.key);
    }
}

impl Ledger {
    /// Handles a request in a transaction that has made the `uncommitted` changes, and leaves the ledger as it is.
    /// Also returns the request's change, if it makes one.
    pub(crate) fn prepare(
        &mut self,
        uncommitted: &[LedgerChange],
        traced: &Traced<Request>,
    ) -> (Event, Response, Option<LedgerChange>) {
        let mut view = self.state.excerpt(&traced.request);
        uncommitted.iter().for_each(|change| change.redo(&mut view));
        let before = (view.record.version, view.memory.bar());
        let committed = std::mem::replace(&mut self.state, view);
        let (event, response) = self.handle(traced);
        let State { record, memory, .. } = std::mem::replace(&mut self.state, committed);
        let change = ((record.version, memory.bar()) != before).then(|| LedgerChange::by(&event, &memory));
        (event, response, change)
    }

    /// Applies the changes of a transaction.
    pub(crate) fn commit(&mut self, changes: &[LedgerChange]) {
        changes.iter().for_each(|change| change.redo(&mut self.state));
    }
}

impl State {
    /// Copies the part of the state that `request` can observe.
    fn excerpt(&self, request: &Request) -> State {
        let record = match request {
            Request::Read { .. } => self.record.clone(),
            _ => Arc::new(Record { debits: Vec::new(), ..*self.record }),
        };
        let charges = match request {
            Request::Charged { invoice, .. } => {
                self.charges.get(invoice).map(|debits| (*invoice, debits.clone()))
            }
            _ => None,
        };
        let keys = proof(request).key.into_iter().filter(|key| self.memory.keys.contains(key)).collect();
        State { record, charges: charges.into_iter().collect(), memory: Memory { keys, ..self.memory } }
    }
}
