//! The ledger in the database: one row, with functions that read and change it in the transaction of whoever calls them.
//!
//! What a transaction makes of it is a draft, which nobody else sees until it is committed.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use fencepost_checker::history::{Event, FenceMode};

use crate::base::rpc::Traced;
use crate::harness::config::RunConfig;
use crate::recording::recorder::Recorder;
use crate::resources::fence::Fence;
use crate::resources::ledger::{Ledger, LedgerRecorder, Request, Response, State};

/// What outlives the server's process: how the ledger began, and its records.
///
/// Servers that copy each other have one ledger between them. It is that of the server which was promoted last. What another one
/// does that still takes writes is done to a ledger of its own, and nobody will see it again.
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

/// The ledger of one server, as it was committed last.
pub(super) struct LedgerStore {
    durable_ledger: Rc<DurableLedger>,
    ledger: Rc<RefCell<Ledger>>,
}

/// What a transaction has made of it.
#[derive(Debug)]
pub(super) struct Draft {
    pub(super) state: State,
    events: Vec<Event>,
}

impl fmt::Debug for LedgerStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LedgerStore")
    }
}

impl LedgerStore {
    /// The ledger as it was in the beginning.
    pub(super) fn open(durable_ledger: &Rc<DurableLedger>) -> Self {
        let ledger = Ledger::new((durable_ledger.make_fence)(durable_ledger.fence), durable_ledger.balance);
        LedgerStore { durable_ledger: durable_ledger.clone(), ledger: Rc::new(RefCell::new(ledger)) }
    }

    /// It is what the log says.
    pub(super) fn replay(&self, state: State) {
        self.ledger.borrow_mut().set_state(state);
    }

    /// This is the ledger from now on.
    pub(super) fn lead(&self) {
        self.durable_ledger.valid.replace(self.ledger.clone());
        self.durable_ledger.ledger_recorder.begin(self.ledger.borrow().state().recovered());
    }

    /// Does what a request asks for, in a transaction with this draft.
    pub(super) fn call(&self, draft: &mut Option<Draft>, traced: &Traced<Request>) -> Response {
        let committed = self.ledger.borrow().state().clone();
        let before = draft.as_ref().map_or_else(|| committed.clone(), |draft| draft.state.clone());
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
            let mut events = draft.take().map(|draft| draft.events).unwrap_or_default();
            events.push(event);
            *draft = Some(Draft { state: after, events });
        }
        response
    }

    /// A draft counts from now on.
    pub(super) fn commit(&self, draft: Draft) {
        self.record(draft.events);
        self.ledger.borrow_mut().set_state(draft.state);
    }

    /// These requests were carried out or refused, on the ledger as it is.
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
