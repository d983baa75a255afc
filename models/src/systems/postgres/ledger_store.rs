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
use crate::resources::ledger::{Change, Ledger, LedgerRecorder, Request, Response};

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

/// A transaction's uncommitted changes and their events.
#[derive(Debug, Default)]
pub(super) struct PendingUpdate {
    pub(super) changes: Vec<Change>,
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

    /// Replays a transaction from the WAL.
    pub(super) fn replay(&self, changes: &[Change]) {
        self.ledger.borrow_mut().commit(changes);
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
        let uncommitted = pending_update.as_ref().map_or(&[][..], |it| &it.changes);
        let (event, response, change) = self.ledger.borrow_mut().prepare(uncommitted, traced);
        if let Some(change) = change {
            let pending_update = pending_update.get_or_insert_default();
            pending_update.changes.push(change);
            pending_update.events.push(event);
        } else {
            self.record(vec![event]);
        }
        response
    }

    pub(super) fn commit(&self, pending_update: PendingUpdate) {
        self.record(pending_update.events);
        self.ledger.borrow_mut().commit(&pending_update.changes);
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
