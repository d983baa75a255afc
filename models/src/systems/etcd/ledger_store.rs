//! Data that are in etcd itself. Who holds the lock changes them in a transaction that looks whether the key of the lock is
//! still there: `Txn().If(mutex.IsOwner()).Then(…)`.
//!
//! Departure: etcd has no functions. A real client would keep the ledger in some keys, and would compare their revisions, too.
//! Here the servers do with it what the ledger does elsewhere. Reads are entries of the log as well: etcd's own need none.

use fencepost_checker::history::{Event, FenceMode};
use serde::{Deserialize, Serialize};

use super::store::Text;
use crate::base::rpc::Traced;
use crate::resources::fence::fence;
use crate::resources::ledger::{Ledger, Request, Response, State};

/// Something that is done to the ledger if the lock is still there.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Guarded {
    /// The key that is the lock.
    pub key: Text,
    /// The revision at which it was created.
    pub create_revision: u64,
    /// What the ledger is asked.
    pub request: Traced<Request>,
    /// What the ledger checks besides.
    pub fence: FenceMode,
    /// What the ledger begins with, if there is none yet.
    pub balance: i64,
}

/// What came of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Done {
    /// How the ledger began, if there was none.
    pub(crate) begun: Option<Event>,
    /// The entry for the history.
    pub(crate) event: Event,
    /// The answer.
    pub(super) response: Response,
}

/// The ledger, once there is one.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct LedgerStore(Option<State>);

impl LedgerStore {
    pub(super) fn carry_out(&mut self, guarded: &Guarded) -> Done {
        let mut ledger = Ledger::new(fence(guarded.fence), guarded.balance);
        let begun = match self.0.take() {
            Some(state) => {
                ledger.set_state(state);
                None
            }
            None => Some(ledger.state().recovered()),
        };
        let (event, response) = ledger.handle(&guarded.request);
        self.0 = Some(ledger.state().clone());
        Done { begun, event, response }
    }

    /// The entry that says where it stands.
    pub(super) fn stand(&self) -> Option<Event> {
        self.0.as_ref().map(State::recovered)
    }
}
