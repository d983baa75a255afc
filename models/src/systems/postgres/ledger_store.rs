//! The in-database ledger: one row, accessed by functions that run in the caller's transaction.
//!
//! A transaction's changes are invisible to other sessions until it commits.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use fencepost_checker::history::{Event, FenceMode};

use crate::base::rpc::Traced;
use crate::harness::config::RunConfig;
use crate::recording::recorder::Recorder;
use crate::resources::fence::Fence;
use crate::resources::ledger::{Ledger, LedgerRecorder, Request, Response, State};

/// Ledger state that outlives a server process: the initial configuration and the recorder.
///
/// With replication, the most recently promoted server has the authoritative ledger. A former primary that
/// still accepts writes applies them to its own copy, and they are lost.
pub(super) struct DurableLedger {
    ledger_recorder: LedgerRecorder,
    fence: FenceMode,
    make_fence: fn(FenceMode) -> Box<dyn Fence>,
    balance: i64,
    valid: RefCell<Rc<RefCell<Ledger>>>,
}

impl DurableLedger {
    pub(super) fn new(recorder: &Rc<Recorder>, config: &RunConfig) -> Self {
        let (ledger_recorder, fence, make_fence, balance) =
            (LedgerRecorder::new(recorder), config.fence, config.make_fence, config.balance);
        let first = Rc::new(RefCell::new(Ledger::new(make_fence(fence), balance)));
        DurableLedger { ledger_recorder, fence, make_fence, balance, valid: RefCell::new(first) }
    }
}

/// The committed ledger of one server.
pub(super) struct LedgerStore {
    durable_ledger: Rc<DurableLedger>,
    ledger: Rc<RefCell<Ledger>>,
}

/// A transaction's uncommitted ledger state and events.
#[derive(Debug)]
pub(super) struct PendingUpdate {
    pub(super) state: State,
    events: Vec<Event>,
}

impl fmt::Debug for LedgerStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LedgerStore")
    }
}

impl LedgerStore {
    /// Creates a ledger in its initial state.
    pub(super) fn open(durable_ledger: &Rc<DurableLedger>) -> Self {
        let ledger = Ledger::new((durable_ledger.make_fence)(durable_ledger.fence), durable_ledger.balance);
        LedgerStore { durable_ledger: durable_ledger.clone(), ledger: Rc::new(RefCell::new(ledger)) }
    }

    /// Restores a state from the WAL.
    pub(super) fn replay(&self, state: State) {
        self.ledger.borrow_mut().set_state(state);
    }

    /// Makes this server's ledger the authoritative one.
    pub(super) fn lead(&self) {
        self.durable_ledger.valid.replace(self.ledger.clone());
        self.durable_ledger.ledger_recorder.begin(self.ledger.borrow().state().recovered());
    }

    /// Executes a request, accumulating changes in `pending_update`.
    pub(super) fn call(
        &self,
        pending_update: &mut Option<PendingUpdate>,
        traced: &Traced<Request>,
    ) -> Response {
        let committed = self.ledger.borrow().state().clone();
        let before = pending_update
            .as_ref()
            .map_or_else(|| committed.clone(), |pending_update| pending_update.state.clone());
        let (event, response, after) = {
            let mut ledger = self.ledger.borrow_mut();
            ledger.set_state(before.clone());
            let (event, response) = ledger.handle(traced);
            let after = ledger.state().clone();
            ledger.set_state(committed);
            (event, response, after)
        };
        if after == before {
            self.record(vec![event]);
        } else {
            let mut events =
                pending_update.take().map(|pending_update| pending_update.events).unwrap_or_default();
            events.push(event);
            *pending_update = Some(PendingUpdate { state: after, events });
        }
        response
    }

    pub(super) fn commit(&self, pending_update: PendingUpdate) {
        self.record(pending_update.events);
        self.ledger.borrow_mut().set_state(pending_update.state);
    }

    /// Records accepted and rejected requests against this server's copy of the ledger.
    fn record(&self, events: Vec<Event>) {
        let DurableLedger { ledger_recorder, valid, .. } = &*self.durable_ledger;
        let is_valid = Rc::ptr_eq(&valid.borrow(), &self.ledger);
        if !is_valid {
            ledger_recorder.begin(self.ledger.borrow().state().recovered());
        }
        events.into_iter().for_each(|event| ledger_recorder.record(event));
        if !is_valid {
            ledger_recorder.begin(valid.borrow().borrow().state().recovered());
        }
    }
}
