//! A ledger stored in etcd, accessed by transactions that require the lock key to exist:
//! `Txn().If(mutex.IsOwner()).Then(…)`.
//!
//! etcd has no stored procedures, so a real client would keep the ledger in keys and compare their revisions
//! too. The model instead runs the ledger's logic on the servers. Unlike etcd, it also sends reads through
//! the log.

use fencepost_checker::history::{Event, FenceMode};
use serde::{Deserialize, Serialize};

use super::store::Text;
use crate::base::rpc::Traced;
use crate::resources::fence::fence;
use crate::resources::ledger::{Ledger, Request, Response, State};

/// A ledger request that executes only if the lock key still exists.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Guarded {
    /// The lock key.
    pub key: Text,
    /// The expected create revision of the key.
    pub create_revision: u64,
    /// The ledger request.
    pub request: Traced<Request>,
    /// The fence that the ledger applies in addition.
    pub fence: FenceMode,
    /// The opening balance, used if the ledger does not exist yet.
    pub balance: i64,
}

/// The result of a guarded request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Done {
    /// The ledger's initial state, if this request created it.
    pub(crate) begun: Option<Event>,
    /// The entry for the history.
    pub(crate) event: Event,
    pub(super) response: Response,
}

/// The ledger state, or `None` before the first request.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct LedgerStore(Option<State>);

impl LedgerStore {
    pub(super) fn execute(&mut self, guarded: &Guarded) -> Done {
        let mut ledger = Ledger::new(fence(guarded.fence), guarded.balance);
        let begun = match self.0.take() {
            Some(state) => {
                ledger.set_state(state);
                None
            }
            None => Some(ledger.state().recovered()),
        };
        let (event, response) = ledger.handle(&guarded.request);
        self.0 = Some(ledger.into_state());
        Done { begun, event, response }
    }

    /// Returns a history event with the ledger's current state, if the ledger exists.
    pub(super) fn recovered_event(&self) -> Option<Event> {
        self.0.as_ref().map(State::recovered)
    }
}
