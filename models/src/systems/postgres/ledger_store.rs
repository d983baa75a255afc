//! The in-database ledger: one row, accessed by functions that run in the caller's transaction.
//!
//! A transaction's changes are invisible to other sessions until it commits.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;

use fencepost_checker::history::{DebitId, Event, FenceMode, Record, Value};

use crate::base::rpc::Traced;
use crate::harness::config::RunConfig;
use crate::recording::recorder::Recorder;
use crate::resources::fence::Fence;
use crate::resources::ledger::{Ledger, LedgerChange, LedgerRecorder, Request, Response};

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
    /// The debits that this process has committed, in order.
    committed: RefCell<Vec<DebitId>>,
}

/// The ledger as a transaction's snapshot shows it.
#[derive(Debug)]
pub(super) struct LedgerSnapshot {
    record: Arc<Record>,
    /// The number of debits that had been committed.
    debits: usize,
}

/// A transaction's uncommitted changes and their events.
#[derive(Debug, Default)]
pub(super) struct PendingUpdate {
    pub(super) changes: Vec<LedgerChange>,
    events: Vec<Event>,
    /// The subtransaction level of each change, in ascending order.
    levels: Vec<u32>,
}

impl PendingUpdate {
    /// Discards the changes of subtransaction `level` and above. Returns `None` if no change remains.
    pub(super) fn below(mut self, level: u32) -> Option<Self> {
        let kept = self.levels.partition_point(|made_at| *made_at < level);
        self.changes.truncate(kept);
        self.events.truncate(kept);
        self.levels.truncate(kept);
        (kept > 0).then_some(self)
    }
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
        LedgerStore {
            durable_ledger: durable_ledger.clone(),
            ledger: Rc::new(RefCell::new(ledger)),
            committed: RefCell::default(),
        }
    }

    /// Replays a transaction from the WAL.
    pub(super) fn replay(&self, changes: &[LedgerChange]) {
        self.ledger.borrow_mut().commit(changes);
    }

    /// Makes this server's ledger the authoritative one.
    pub(super) fn lead(&self) {
        self.durable_ledger.valid.replace(self.ledger.clone());
        self.durable_ledger.ledger_recorder.begin(self.ledger.borrow().state().recovered());
    }

    pub(super) fn snapshot(&self) -> LedgerSnapshot {
        LedgerSnapshot {
            record: self.ledger.borrow().state().record().clone(),
            debits: self.committed.borrow().len(),
        }
    }

    /// Executes a request in subtransaction `level`, accumulating changes in `pending_update`. A read uses `snapshot`,
    /// unless the transaction has changed the ledger. A change applies to the newest version.
    pub(super) fn call(
        &self,
        pending_update: &mut Option<PendingUpdate>,
        level: u32,
        snapshot: Option<&LedgerSnapshot>,
        traced: &Traced<Request>,
    ) -> Response {
        let uncommitted = pending_update.as_ref().map_or(&[][..], |update| &update.changes);
        let (mut event, mut response, change) = self.ledger.borrow_mut().prepare(uncommitted, traced);
        if let Some(snapshot) = snapshot.filter(|_| uncommitted.is_empty()) {
            self.rewind(snapshot, &mut event, &mut response);
        }
        if let Some(change) = change {
            let pending_update = pending_update.get_or_insert_default();
            pending_update.changes.push(change);
            pending_update.events.push(event);
            pending_update.levels.push(level);
        } else {
            self.record(vec![event]);
        }
        response
    }

    /// Hides from a read what was committed after `snapshot`, and records the version that it saw instead.
    fn rewind(&self, snapshot: &LedgerSnapshot, event: &mut Event, response: &mut Response) {
        let (later, version) = (&self.committed.borrow()[snapshot.debits..], snapshot.record.version);
        match response {
            _ if later.is_empty() => return,
            Response::Record(record) => *record = snapshot.record.clone(),
            Response::Charged(charged) => {
                charged.version = version;
                charged.debits.retain(|debit| !later.contains(debit));
            }
            Response::Done | Response::Rejected(_) => return,
        }
        if let Event::Apply(apply) = event {
            apply.version_read = Some(version);
        }
    }

    pub(super) fn commit(&self, pending_update: PendingUpdate) {
        self.committed.borrow_mut().extend(pending_update.events.iter().filter_map(debit_of));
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

fn debit_of(event: &Event) -> Option<DebitId> {
    let Event::Apply(apply) = event else { return None };
    match apply.value.as_ref()? {
        Value::Write(write) => Some(write.debit.id),
        Value::Charge(charge) => Some(charge.debit.id),
        Value::Record(_) | Value::Charged(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use fencepost_checker::history::{Charge, Debit, JobId, OpId, WorkerId};
    use fencepost_sim::World;

    use super::*;
    use crate::catalogue;
    use crate::systems::postgres::link::{Endpoint, Link};
    use crate::systems::postgres::{POSTGRES, ServerSetup, add_node, plan};

    /// Runs the statements in one session, and returns the debits in the ledger. `CHARGE` books its own position.
    fn debits_after(statements: &'static [&'static str]) -> Vec<u64> {
        let (lock, workload) = (catalogue::lock("postgres-for-update"), catalogue::workload("invoice"));
        let config = RunConfig::new(0, lock.unwrap(), workload.unwrap(), FenceMode::Off);
        let mut world = World::new(0);
        let ledger = Rc::new(DurableLedger::new(&Recorder::new(world.probe()), &config));
        let setup = Rc::new(ServerSetup::new(&config, &plan(&config), Some(ledger.clone())));
        setup.set_observer(Rc::new(()));
        let server = add_node(&mut world, "postgres", &setup);
        world.add_node("client", move |node| async move {
            let link = Link::new(&node, &Endpoint::new(&POSTGRES, &[server]), Duration::from_secs(1));
            let header = Traced { op: OpId(0), worker: WorkerId(0), hold: None, request: () };
            node.sleep(Duration::from_secs(1)).await;
            link.open(&header).await.unwrap();
            for (id, sql) in (0..).zip(statements) {
                if *sql == "CHARGE" {
                    let debit = Debit { id: DebitId(id), invoice: JobId(id), amount: 1 };
                    let charge = Charge { base_version: None, debit };
                    let request = Request::Charge { token: None, serial: id, charge, key: None };
                    assert_eq!(link.call(header.with_request(request)).await, Ok(Response::Done));
                } else {
                    link.execute(&header, sql, &[]).await.unwrap();
                }
            }
        });
        world.run(Duration::from_secs(10));
        let Event::Recover(recovered) = ledger.valid.borrow().borrow().state().recovered() else {
            unreachable!()
        };
        recovered.record.debits.iter().map(|debit| debit.0).collect()
    }

    #[test]
    fn a_rollback_to_a_savepoint_undoes_only_the_later_changes() {
        let undone = &["BEGIN", "CHARGE", "SAVEPOINT a", "CHARGE", "ROLLBACK TO a", "CHARGE", "COMMIT"];
        assert_eq!(debits_after(undone), [1, 5]);
        assert_eq!(debits_after(&["BEGIN", "SAVEPOINT a", "CHARGE", "ROLLBACK TO a", "COMMIT"]), [0; 0]);
        assert_eq!(debits_after(&["BEGIN", "SAVEPOINT a", "CHARGE", "RELEASE SAVEPOINT a", "COMMIT"]), [2]);
    }
}
