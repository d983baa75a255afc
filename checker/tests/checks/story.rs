//! A builder for scripted histories, with times in milliseconds.
//!
//! Node 0 serves the lock, workers *A*, *B* and *C* run on nodes 1 to 3, and node 4 is a second server. Steps
//! may be added in any order and are sorted by time. A complete operation is invoked at `t`, executed at `t +
//! 1` and acknowledged at `t + 2`. Hold *n* has token *n*, debit *n* charges 10 to invoice *n*, and the lease
//! is 10 s.

use std::sync::Arc;

use fencepost_checker::history::*;
use fencepost_checker::{Analysis, Checker, Contradiction, analyse};

pub const A: WorkerId = WorkerId(0);
pub const B: WorkerId = WorkerId(1);
pub const C: WorkerId = WorkerId(2);
pub const SERVER: NodeId = NodeId(0);
pub const OTHER_SERVER: NodeId = NodeId(4);
pub const LOCK: LockId = LockId(0);
pub const LEDGER: ResourceId = ResourceId(0);
pub const LEASE_MS: u64 = 10_000;
pub const MS: u64 = 1_000_000;

#[derive(Clone)]
pub struct Story {
    pub header: Header,
    /// Whether grants carry their token.
    pub tokens_come_with_grants: bool,
    entries: Vec<Entry>,
    operations: u64,
}

/// A ledger request in flight.
#[derive(Clone)]
pub struct Sent {
    pub op: Op,
    base: Option<u64>,
}

impl Sent {
    pub fn new(op: Op) -> Self {
        Sent { op, base: None }
    }
}

pub fn node_of(worker: WorkerId) -> NodeId {
    NodeId(worker.0 + 1)
}

impl Story {
    pub fn new() -> Self {
        let worker = |(id, name): (u32, &str)| Worker {
            name: name.into(),
            node: NodeId(id + 1),
            check: CheckDepth::BeforeWrite,
            renew_every_ns: None,
            retry: RetryPolicy::Never,
            restart: RestartPolicy::Forget,
        };
        let header = Header {
            schema: SCHEMA.into(),
            nodes: ["server", "a", "b", "c", "other-server"].map(String::from).into(),
            workers: [(0, "A"), (1, "B"), (2, "C")].map(worker).into(),
            locks: vec![Lock {
                name: "lock".into(),
                service: true,
                ttl_ns: LEASE_MS * MS,
                clock_rate_bound_ppm: 0,
                granularity_ns: 0,
                lock_delay_ns: 0,
                by_session: false,
                tokens: TokenOrigin::WithGrant,
            }],
            resources: vec![Resource {
                name: "ledger".into(),
                fence: FenceMode::Off,
                with_lock: false,
                balance: 1000,
            }],
        };
        Story { header, tokens_come_with_grants: true, entries: Vec::new(), operations: 0 }
    }

    pub fn fenced(fence: FenceMode) -> Self {
        let mut story = Story::new();
        story.header.resources[0].fence = fence;
        story
    }

    /// *A* acquires hold 1 at 0 s.
    pub fn held_by_a() -> Self {
        let mut story = Story::new();
        story.takes(0, A, 1);
        story
    }

    /// *A* acquires hold 1 at 0 s and still believes when the lock expires and passes to *B* at 11 s.
    pub fn passed_to_b() -> Self {
        let mut story = Story::held_by_a();
        story.expires_and_passes_to_b();
        story
    }

    /// *A* writes debit 1 under hold 1 and releases. `next` acquires hold 2 at 100 ms.
    pub fn debited_and_released_to(next: WorkerId) -> Self {
        let mut story = Story::held_by_a();
        story.writes(10, A, 1, (0, 1), &[1]);
        story.releases(20, A, 1);
        story.takes(100, next, 2);
        story
    }

    pub fn lock(&mut self) -> &mut Lock {
        &mut self.header.locks[0]
    }

    pub fn habits(&mut self, worker: WorkerId) -> &mut Worker {
        &mut self.header.workers[worker.0 as usize]
    }

    pub fn entries(&self) -> Vec<Entry> {
        let mut entries = self.entries.clone();
        entries.sort_by_key(|entry| entry.time_ns);
        for (index, entry) in (0..).zip(&mut entries) {
            entry.index = index;
        }
        entries
    }

    pub fn judge(&self) -> Result<Analysis, Contradiction> {
        analyse(&self.header, &self.entries())
    }

    pub fn analyse(&self) -> Analysis {
        self.judge().unwrap_or_else(|contradiction| panic!("{contradiction}"))
    }

    /// Returns a checker that has seen every entry but has not finished.
    pub fn checker(&self) -> Checker {
        let mut checker = Checker::new(&self.header);
        self.entries().iter().for_each(|entry| checker.push(entry));
        checker
    }

    pub fn record(&mut self, t: u64, event: Event) {
        self.entries.push(Entry { index: 0, time_ns: t * MS, event });
    }

    pub fn op(&mut self, worker: WorkerId, f: F, hold: u64) -> Op {
        self.operations += 1;
        let mut op = Op::new(OpId(self.operations), worker, f);
        op.hold = Some(Hold(hold));
        match f {
            F::Acquire | F::Renew | F::Release => op.lock = Some(LOCK),
            F::Read | F::Write | F::Charge => op.resource = Some(LEDGER),
            F::Call => {}
        }
        op
    }

    /// Records only the invocation of an operation.
    pub fn invoke(&mut self, t: u64, worker: WorkerId, f: F, hold: u64) -> Op {
        let op = self.op(worker, f, hold);
        self.record(t, Event::Invoke(op.clone()));
        op
    }

    pub fn tenure(&self, hold: u64, op: Option<OpId>) -> Tenure {
        Tenure {
            server: SERVER,
            lock: LOCK,
            hold: Hold(hold),
            token: self.tokens_come_with_grants.then_some(hold),
            ttl_ns: Some(LEASE_MS * MS),
            by: By { op, hold: Some(Hold(hold)) },
        }
    }

    /// Records a complete acquire: invoked at `t`, granted at `t + 1` and believed from `t + 2`.
    pub fn takes(&mut self, t: u64, worker: WorkerId, hold: u64) -> Op {
        self.takes_with_token(t, worker, hold, hold)
    }

    pub fn takes_with_token(&mut self, t: u64, worker: WorkerId, hold: u64, token: u64) -> Op {
        let op = self.invoke_acquire(t, worker, hold);
        let tenure = self.tenure(hold, Some(op.op));
        let token = Some(token);
        self.record(t + 1, Event::Grant(Tenure { token: tenure.token.and(token), ..tenure }));
        self.acknowledge_grant(t + 2, &op, t + LEASE_MS, token);
        op
    }

    pub fn invoke_acquire(&mut self, t: u64, worker: WorkerId, hold: u64) -> Op {
        self.invoke(t, worker, F::Acquire, hold)
    }

    /// Records an acquire that is granted at `t + 1`, without its response.
    pub fn start_acquire(&mut self, t: u64, worker: WorkerId, hold: u64) -> Op {
        let op = self.invoke_acquire(t, worker, hold);
        self.granted(t + 1, &op);
        op
    }

    pub fn granted(&mut self, t: u64, op: &Op) {
        let hold = op.hold.map_or(0, |hold| hold.0);
        self.record(t, Event::Grant(self.tenure(hold, Some(op.op))));
    }

    pub fn granted_by(&mut self, t: u64, op: &Op, server: NodeId) {
        let hold = op.hold.map_or(0, |hold| hold.0);
        self.record(t, Event::Grant(Tenure { server, ..self.tenure(hold, Some(op.op)) }));
    }

    pub fn acknowledge_grant(&mut self, t: u64, op: &Op, deadline: u64, token: Option<u64>) {
        self.record(t, Event::Ok(Op { deadline_ns: Some(deadline * MS), token, ..op.clone() }));
    }

    pub fn renews(&mut self, t: u64, worker: WorkerId, hold: u64) -> Op {
        let op = self.start_renewal(t, worker, hold);
        self.acknowledge_grant(t + 2, &op, t + LEASE_MS, None);
        op
    }

    /// Records a renewal that executes at `t + 1`, without its response.
    pub fn start_renewal(&mut self, t: u64, worker: WorkerId, hold: u64) -> Op {
        let op = self.invoke(t, worker, F::Renew, hold);
        self.record(t + 1, Event::Renew(self.tenure(hold, Some(op.op))));
        op
    }

    pub fn releases(&mut self, t: u64, worker: WorkerId, hold: u64) -> Op {
        let op = self.invoke(t, worker, F::Release, hold);
        self.ends(t + 1, hold, EndCause::Released, by(&op));
        self.record(t + 2, Event::Ok(op.clone()));
        op
    }

    /// Records a release under `hold` that deletes the key of `victim` at `t + 1`, without its response.
    pub fn start_delete(&mut self, t: u64, (worker, hold): (WorkerId, u64), victim: u64) -> Op {
        let op = self.invoke(t, worker, F::Release, hold);
        self.ends(t + 1, victim, EndCause::Deleted, by(&op));
        op
    }

    /// Records an acquire by *B* that replaces hold 1 with hold 2 at `t + 1`, without its response.
    pub fn start_takeover(&mut self, t: u64, cause: EndCause) -> Op {
        let op = self.invoke_acquire(t, B, 2);
        self.ends(t + 1, 1, cause, by(&op));
        self.granted(t + 1, &op);
        op
    }

    /// Hold 1 expires at 10.001 s, and *B* acquires hold 2 at 11 s.
    pub fn expires_and_passes_to_b(&mut self) {
        self.expires(10_001, 1);
        self.takes(11_000, B, 2);
    }

    pub fn expires(&mut self, t: u64, hold: u64) {
        self.ends(t, hold, EndCause::Expired, By::default());
    }

    pub fn ends(&mut self, t: u64, hold: u64, cause: EndCause, by: By) {
        self.record(t, Event::End(End { server: SERVER, lock: LOCK, hold: Hold(hold), cause, by }));
    }

    pub fn authority(&mut self, t: u64, hold: u64, server: NodeId, acknowledges: bool) {
        self.record(t, Event::Authority(Authority { server, lock: LOCK, hold: Hold(hold), acknowledges }));
    }

    pub fn blocks(&mut self, t: u64, blocked: bool) {
        self.record(t, Event::Block(Block { server: SERVER, lock: LOCK, blocked }));
    }

    pub fn checks(&mut self, t: u64, worker: WorkerId, hold: u64, passed: bool) {
        let check = Check { worker, lock: LOCK, hold: Hold(hold), passed, deadline_ns: None };
        self.record(t, Event::Check(check));
    }

    pub fn learns(&mut self, t: u64, worker: WorkerId, hold: u64) {
        let reason = LossReason::NotOwner;
        self.record(t, Event::Lost(Lost { worker, lock: LOCK, hold: Hold(hold), reason }));
    }

    pub fn ceases(&mut self, t: u64, worker: WorkerId, hold: u64) {
        let reason = CeaseReason::DeadlinePassed;
        self.record(t, Event::Cease(Cease { worker, lock: LOCK, hold: Hold(hold), reason }));
    }

    pub fn believes(&mut self, t: u64, worker: WorkerId, hold: u64) {
        self.record(t, Event::Believe(Belief { worker, lock: LOCK, hold: Hold(hold) }));
    }

    pub fn nemesis(&mut self, t: u64, fault: Nemesis) {
        self.record(t, Event::Nemesis(fault));
    }

    /// Holds back the request of an operation on its way to `to`.
    pub fn delays(&mut self, t: u64, op: &Op, to: NodeId) {
        self.nemesis(t, Nemesis::HoldMessage { from: node_of(op.worker), to, op: Some(op.op) });
    }

    pub fn pause_between(&mut self, from: u64, to: u64, worker: WorkerId) {
        let node = node_of(worker);
        self.nemesis(from, Nemesis::Stop { node, kind: StopKind::Gc });
        self.nemesis(to, Nemesis::Resume { node });
    }

    /// Records a complete read that returns these debits.
    pub fn reads(&mut self, t: u64, worker: WorkerId, hold: u64, debits: &[u64]) -> Op {
        let op = self.invoke(t, worker, F::Read, hold);
        self.applied(t + 1, &Sent::new(op.clone()), debits.len() as u64);
        self.answers_read(t + 2, &op, debits);
        op
    }

    /// Records the response to a read that returns these debits.
    pub fn answers_read(&mut self, t: u64, read: &Op, debits: &[u64]) {
        self.record(t, Event::Ok(Op { value: Some(Value::Record(ledger(debits))), ..read.clone() }));
    }

    /// Records a query that returns an invoice's debits at a version of the ledger.
    pub fn reads_invoice(
        &mut self,
        t: u64,
        worker: WorkerId,
        hold: u64,
        (version, invoice): (u64, u64),
        debits: &[u64],
    ) {
        let op = self.invoke(t, worker, F::Read, hold);
        let charged = Charged { version, invoice: JobId(invoice), debits: ids(debits) };
        self.record(t + 2, Event::Ok(Op { value: Some(Value::Charged(charged)), ..op }));
    }

    /// Records a complete write from one version to the next. The last debit is the new one.
    pub fn writes(
        &mut self,
        t: u64,
        worker: WorkerId,
        hold: u64,
        versions: (u64, u64),
        debits: &[u64],
    ) -> Sent {
        let sent = self.sends(t, worker, hold, versions.0, debits);
        self.completes(t + 1, &sent, versions.1);
        sent
    }

    pub fn sends(&mut self, t: u64, worker: WorkerId, hold: u64, base: u64, debits: &[u64]) -> Sent {
        let debit = debit(debits.last().copied().unwrap_or_default());
        let write = Write { base_version: Some(base), debit, balance: balance(debits), debits: ids(debits) };
        self.sends_record(t, worker, hold, write)
    }

    pub fn sends_record(&mut self, t: u64, worker: WorkerId, hold: u64, write: Write) -> Sent {
        let mut op = self.op(worker, F::Write, hold);
        let base = write.base_version;
        op.value = Some(Value::Write(write));
        op.token = Some(hold);
        self.record(t, Event::Invoke(op.clone()));
        Sent { op, base }
    }

    /// Sends a charge of an invoice.
    pub fn charges(&mut self, t: u64, worker: WorkerId, hold: u64, id: u64, invoice: u64) -> Sent {
        self.charges_again(t, (worker, hold), id, invoice, None)
    }

    /// Retries an indeterminate charge.
    pub fn charges_again(
        &mut self,
        t: u64,
        (worker, hold): (WorkerId, u64),
        id: u64,
        invoice: u64,
        retry_of: Option<OpId>,
    ) -> Sent {
        let mut op = self.op(worker, F::Charge, hold);
        op.retry_of = retry_of;
        let debit = Debit { invoice: JobId(invoice), ..debit(id) };
        op.value = Some(Value::Charge(Charge { base_version: None, debit }));
        op.token = Some(hold);
        self.record(t, Event::Invoke(op.clone()));
        Sent { op, base: None }
    }

    pub fn applied(&mut self, t: u64, sent: &Sent, version: u64) {
        let Sent { op, base } = sent;
        self.record(
            t,
            Event::Apply(Apply {
                resource: LEDGER,
                seq: t,
                op: op.op,
                worker: op.worker,
                f: op.f,
                hold: op.hold,
                token: op.token,
                bar_before: None,
                bar_after: None,
                version_read: *base,
                version,
                durable: true,
                value: op.value.clone(),
                idempotency_key: op.idempotency_key,
            }),
        );
    }

    pub fn refused(&mut self, t: u64, sent: &Sent, reason: RefuseReason) {
        let Sent { op, base } = sent;
        self.record(
            t,
            Event::Refuse(Refuse {
                resource: LEDGER,
                seq: t,
                op: op.op,
                worker: op.worker,
                f: op.f,
                hold: op.hold,
                token: op.token,
                bar: None,
                version_read: *base,
                version: 0,
                reason,
            }),
        );
        self.record(t + 1, Event::Fail(op.clone()));
    }

    /// Removes the recorded invocation of a request.
    pub fn forgets_sending(&mut self, sent: &Sent) {
        self.entries.retain(|entry| !matches!(&entry.event, Event::Invoke(op) if op.op == sent.op.op));
    }

    pub fn acknowledged(&mut self, t: u64, sent: &Sent) {
        self.record(t, Event::Ok(sent.op.clone()));
    }

    /// Records that a request is applied at `t` and acknowledged at `t + 1`.
    pub fn completes(&mut self, t: u64, sent: &Sent, version: u64) {
        self.applied(t, sent, version);
        self.acknowledged(t + 1, sent);
    }

    pub fn recovers(&mut self, t: u64, bar: Option<u64>, debits: &[u64]) {
        self.record(t, Event::Recover(Recover { resource: LEDGER, bar, record: ledger(debits) }));
    }

    /// Records the classic lost update. *A* reads an empty ledger under hold 1, and its lease expires at
    /// 10.001 s. *B* applies debit 2 under hold 2 by 12.3 s, and *A* overwrites it with debit 1 at 13 s. The
    /// test decides what *A* does in between.
    pub fn late_write(&mut self) {
        self.takes(0, A, 1);
        self.reads(10, A, 1, &[]);
        self.expires_and_passes_to_b();
        self.reads(12_000, B, 2, &[]);
        self.writes(12_200, B, 2, (0, 1), &[2]);
        self.releases(12_300, B, 2);
        self.writes(13_000, A, 1, (0, 2), &[1]);
        self.releases(13_100, A, 1);
    }
}

/// Names an operation as the cause of a service event.
pub fn by(op: &Op) -> By {
    By { op: Some(op.op), hold: op.hold }
}

/// A tenure of 1 ms without a token or a recorded cause.
pub fn bare_tenure(hold: u64) -> Tenure {
    Tenure { server: SERVER, lock: LOCK, hold: Hold(hold), token: None, ttl_ns: Some(MS), by: By::default() }
}

/// The ledger after one write for each of these debits.
fn ledger(debits: &[u64]) -> Arc<Record> {
    Arc::new(Record { version: debits.len() as u64, balance: balance(debits), debits: ids(debits) })
}

pub fn debit(id: u64) -> Debit {
    Debit { id: DebitId(id), invoice: JobId(id), amount: 10 }
}

pub fn ids(debits: &[u64]) -> Vec<DebitId> {
    debits.iter().copied().map(DebitId).collect()
}

pub fn balance(debits: &[u64]) -> i64 {
    debits.iter().fold(1000, |balance, _| balance - 10)
}
