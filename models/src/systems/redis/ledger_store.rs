//! A ledger in the Redis that holds the lock: one key without a TTL, which a script reads and changes.
//!
//! The key is persisted, replicated, migrated, evicted and flushed like any other. Its value is only the number of a
//! revision, which keeps the cost of a request independent of the ledger's size. A missing key is the opening balance.
//!
//! Assumptions: the key is in the lock's slot, and the script is declared as a write, so a server that rejects writes
//! rejects reads of the ledger too.

use std::cell::{Cell, RefCell};
use std::fmt;
use std::iter::successors;
use std::rc::{Rc, Weak};

use fencepost_sim::NodeId;

use super::command::{Command, Reply};
use super::keyspace::{Change, Keyspace};
use super::names::LEDGER_KEY;
use crate::base::rpc::Traced;
use crate::client::lock::DataPlacement;
use crate::harness::config::RunConfig;
use crate::recording::recorder::Recorder;
use crate::resources::ledger::{self, Ledger, LedgerRecorder, State};

/// The index of a [`Revision`], or `None` for the opening balance.
type RevisionId = Option<usize>;

/// The ledger after one change. Revisions form a tree, because a server that has lost writes continues from an older one.
struct Revision {
    parent: RevisionId,
    change: ledger::LedgerChange,
}

/// The revisions of the ledger on all servers of a run, and the one that the history shows.
pub(super) struct LedgerStore {
    recorder: LedgerRecorder,
    opening: State,
    revisions: RefCell<Vec<Revision>>,
    head: Cell<RevisionId>,
    /// The ledger at `head`.
    ledger: RefCell<Ledger>,
    /// The primaries in order of promotion. A keyspace is dropped when its process exits.
    primaries: RefCell<Vec<(NodeId, Weak<RefCell<Keyspace>>)>>,
}

impl fmt::Debug for LedgerStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LedgerStore({:?})", self.head.get())
    }
}

impl LedgerStore {
    /// Returns `None` if the run keeps its data elsewhere.
    pub(super) fn new(recorder: &Rc<Recorder>, config: &RunConfig) -> Option<Rc<Self>> {
        if config.data() == DataPlacement::Separate {
            return None;
        }
        let ledger = Ledger::new((config.make_fence)(config.fence), config.balance);
        let recorder = LedgerRecorder::new(recorder);
        recorder.begin(ledger.state().recovered());
        Some(Rc::new(LedgerStore {
            recorder,
            opening: ledger.state().clone(),
            revisions: RefCell::default(),
            head: Cell::new(None),
            ledger: RefCell::new(ledger),
            primaries: RefCell::default(),
        }))
    }

    /// Runs the ledger's script on one server's copy. Returns `None` for any other command.
    pub(super) fn execute(
        &self,
        traced: &Traced<Command>,
        keys: &mut Keyspace,
        changes: &mut Vec<Change>,
    ) -> Option<Reply> {
        let Command::Ledger { key, request } = &traced.request else { return None };
        let request = traced.header().with_request((**request).clone());
        self.move_to(revision_in(keys));
        let (mut ledger, mut revisions) = (self.ledger.borrow_mut(), self.revisions.borrow_mut());
        let (event, response, change) = ledger.prepare(&[], &request);
        self.recorder.record(event);
        if let Some(change) = change {
            ledger.commit(std::slice::from_ref(&change));
            keys.store(key, revisions.len().to_string().into(), None, changes);
            let parent = self.head.replace(Some(revisions.len()));
            revisions.push(Revision { parent, change });
        }
        Some(Reply::Ledger(response.into()))
    }

    pub(super) fn on_promoted(&self, server: NodeId, keys: Weak<RefCell<Keyspace>>) {
        self.primaries.borrow_mut().retain(|(id, _)| *id != server);
        self.primaries.borrow_mut().push((server, keys));
        self.record_any_loss();
    }

    pub(super) fn on_demoted(&self, server: NodeId) {
        self.primaries.borrow_mut().retain(|(id, _)| *id != server);
        self.record_any_loss();
    }

    /// Continues from the newest primary's copy, unless a primary still has the revision that the history shows.
    pub(super) fn record_any_loss(&self) {
        let primaries = self.primaries.borrow();
        let running = primaries.iter().filter_map(|(_, keys)| keys.upgrade());
        let copies = Vec::from_iter(running.map(|keys| revision_in(&keys.borrow())));
        if let Some(newest) = copies.last().filter(|_| !copies.contains(&self.head.get())) {
            self.move_to(*newest);
        }
    }

    fn move_to(&self, revision: RevisionId) {
        if self.head.replace(revision) == revision {
            return;
        }
        let (mut ledger, revisions) = (self.ledger.borrow_mut(), self.revisions.borrow());
        let ancestors = Vec::from_iter(successors(revision, |index| revisions[*index].parent));
        ledger.set_state(self.opening.clone());
        for index in ancestors.into_iter().rev() {
            ledger.commit(std::slice::from_ref(&revisions[index].change));
        }
        self.recorder.begin(ledger.state().recovered());
    }
}

fn revision_in(keys: &Keyspace) -> RevisionId {
    keys.peek(LEDGER_KEY).map(|(value, _)| value.parse().expect("only the script writes this key"))
}
