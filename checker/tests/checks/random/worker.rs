//! Random worker behaviour, correct or faulty.

use fencepost_checker::history::*;

use super::{Dice, Said, Sent, World};
use crate::story::{LEASE_MS, MS};

impl World {
    fn send(&mut self, op: Op) {
        self.record(Event::Invoke(op.clone()));
        self.sent.push(Sent { op, at_ns: self.now_ns, is_answered: false, said: None });
    }

    pub(super) fn say(&mut self, op: OpId, said: Said) {
        if let Some(sent) = self.sent.iter_mut().find(|sent| sent.op.op == op) {
            sent.said = Some(said);
        }
    }

    /// One of the last operations of a kind.
    pub(super) fn last_sent(&self, f: F, dice: &mut Dice) -> Option<Sent> {
        let mut sent: Vec<Sent> = self.sent.iter().filter(|sent| sent.op.f == f).cloned().collect();
        dice.last_of(&mut sent).cloned()
    }

    fn new_op(&mut self, worker: WorkerId, f: F) -> Op {
        let op = self.number();
        Op::new(OpId(op), worker, f)
    }

    fn sent_acquire_as(&mut self, worker: WorkerId, dice: &mut Dice) -> Op {
        let lock = self.lock(dice);
        // Most grants have a fresh ID, but a worker may reuse its previous one.
        let known =
            self.tenancies.iter().rev().find(|tenancy| tenancy.worker == worker && tenancy.lock == lock);
        let known = known.map(|tenancy| tenancy.hold).filter(|_| dice.rarely(8));
        let hold = known.unwrap_or_else(|| Hold(self.number()));
        let op = Op { lock: Some(lock), hold: Some(hold), ..self.new_op(worker, F::Acquire) };
        self.send(op.clone());
        op
    }

    pub(super) fn send_acquire(&mut self, dice: &mut Dice) {
        if let Some(worker) = self.worker(dice) {
            self.sent_acquire_as(worker, dice);
        }
    }

    /// Records a complete acquire.
    pub(super) fn takes(&mut self, dice: &mut Dice) {
        if let Some(worker) = self.worker(dice) {
            self.takes_as(worker, dice);
        }
    }

    pub(super) fn takes_as(&mut self, worker: WorkerId, dice: &mut Dice) {
        let op = self.sent_acquire_as(worker, dice);
        self.travel();
        // Most services wait for the previous tenure to end.
        if !dice.rarely(4) {
            self.all_run_out(op.lock, op.hold);
        }
        let server = Self::server(dice);
        self.grant_to(&op, server, dice);
        self.travel();
        self.acknowledge_lease(&op, dice);
    }

    /// Completes an acquire or renewal, whether or not it was granted.
    pub(super) fn answer_lease(&mut self, dice: &mut Dice) {
        let f = dice.of(&[F::Acquire, F::Renew]);
        let open: Vec<Sent> =
            self.sent.iter().filter(|sent| sent.op.f == f && !sent.is_answered).cloned().collect();
        let Some(Sent { op, .. }) = dice.last_of(&mut open.clone()).cloned() else { return };
        match dice.below(6) {
            4 => self.complete(&op.clone(), Event::Fail),
            5 => self.complete(&op.clone(), Event::Info),
            _ => self.acknowledge_lease(&op, dice),
        }
    }

    fn acknowledge_lease(&mut self, op: &Op, dice: &mut Dice) {
        let Some(sent) = self.sent.iter().find(|sent| sent.op.op == op.op && !sent.is_answered) else {
            return;
        };
        let at_ns = sent.at_ns;
        let later_ns = (at_ns + self.now_ns) / 2;
        let sent_ns = dice.of(&[None, None, None, Some(later_ns)]);
        let from_ns = sent_ns.unwrap_or(at_ns);
        let lease_ns = LEASE_MS * MS;
        let deadline_ns = dice.of(&[
            Some(lease_ns),
            Some(lease_ns),
            Some(lease_ns),
            None,
            Some(2 * lease_ns),
            Some(lease_ns / 2),
        ]);
        let tenancy = self.tenancies.iter().find(|tenancy| Some(tenancy.hold) == op.hold);
        let token = tenancy.and_then(|tenancy| tenancy.token).filter(|_| op.f == F::Acquire);
        let told = Op {
            token,
            sent_ns,
            deadline_ns: deadline_ns.map(|lease_ns| from_ns + lease_ns),
            decided_by: dice.of(&[None, Some(Decider::Server), Some(Decider::Client)]),
            ..op.clone()
        };
        self.complete(&told, Event::Ok);
    }

    /// Records the end of an operation, once its worker can run.
    fn complete(&mut self, op: &Op, end: impl Fn(Op) -> Event) {
        if !self.can_act(op.worker) {
            return;
        }
        let event = end(op.clone());
        let is_final = !matches!(event, Event::Info(_));
        if let Some(sent) = self.sent.iter_mut().find(|sent| sent.op.op == op.op) {
            sent.is_answered |= is_final;
        }
        self.record(event);
    }

    pub(super) fn send_renewal(&mut self, dice: &mut Dice) {
        self.lease_op(F::Renew, dice);
    }

    pub(super) fn send_release(&mut self, dice: &mut Dice) {
        self.lease_op(F::Release, dice);
    }

    fn lease_op(&mut self, f: F, dice: &mut Dice) -> Option<Op> {
        let worker = self.worker(dice)?;
        let tenancy = self.tenancy(worker, dice)?;
        let op = Op { lock: Some(tenancy.lock), hold: Some(tenancy.hold), ..self.new_op(worker, f) };
        self.send(op.clone());
        Some(op)
    }

    /// Records a complete renewal.
    pub(super) fn renews(&mut self, dice: &mut Dice) {
        let Some(op) = self.lease_op(F::Renew, dice) else { return };
        self.travel();
        self.renew_for(&op, dice);
        self.travel();
        self.acknowledge_lease(&op, dice);
    }

    /// Records a complete release.
    pub(super) fn releases(&mut self, dice: &mut Dice) {
        let Some(op) = self.lease_op(F::Release, dice) else { return };
        self.travel();
        self.release_for(&op, dice);
        self.travel();
        self.answer_truly(&op);
    }

    pub(super) fn believe(&mut self, dice: &mut Dice) {
        let Some(worker) = self.worker(dice) else { return };
        let own = self.tenancy(worker, dice).map(|tenancy| (tenancy.lock, tenancy.hold));
        let (lock, hold) = match own {
            Some(own) if !dice.rarely(3) => own,
            _ => (self.lock(dice), Hold(self.number())),
        };
        self.record(Event::Believe(Belief { worker, lock, hold }));
    }

    /// Picks the worker and grant for a client-side event.
    fn note(&self, dice: &mut Dice) -> Option<(WorkerId, LockId, Hold)> {
        let worker = self.worker(dice)?;
        let tenancy = self.tenancy(worker, dice)?;
        Some((worker, tenancy.lock, tenancy.hold))
    }

    pub(super) fn checks(&mut self, dice: &mut Dice) {
        let Some((worker, lock, hold)) = self.note(dice) else { return };
        let passed = !dice.rarely(3);
        self.record(Event::Check(Check { worker, lock, hold, passed, deadline_ns: None }));
        if !passed && !dice.rarely(3) {
            let reason = CeaseReason::DeadlinePassed;
            self.record(Event::Cease(Cease { worker, lock, hold, reason }));
        }
    }

    pub(super) fn checks_as(&mut self, worker: WorkerId, passed: bool) {
        let own = self.tenancies.iter().rev().find(|tenancy| tenancy.worker == worker);
        let Some((lock, hold)) = own.map(|tenancy| (tenancy.lock, tenancy.hold)) else { return };
        if self.can_act(worker) {
            self.record(Event::Check(Check { worker, lock, hold, passed, deadline_ns: None }));
        }
    }

    pub(super) fn lost(&mut self, dice: &mut Dice) {
        let Some((worker, lock, hold)) = self.note(dice) else { return };
        let reason = dice.of(&[LossReason::NotOwner, LossReason::StaleToken, LossReason::SessionLost]);
        self.record(Event::Lost(Lost { worker, lock, hold, reason }));
    }

    pub(super) fn cease(&mut self, dice: &mut Dice) {
        let Some((worker, lock, hold)) = self.note(dice) else { return };
        let reason = dice.of(&[CeaseReason::DeadlinePassed, CeaseReason::Lost, CeaseReason::UnknownOutcome]);
        self.record(Event::Cease(Cease { worker, lock, hold, reason }));
    }

    pub(super) fn call(&mut self, dice: &mut Dice) {
        let Some(worker) = self.worker(dice) else { return };
        let hold = self.tenancy(worker, dice).map(|tenancy| tenancy.hold);
        let op = Op { hold, ..self.new_op(worker, F::Call) };
        self.send(op);
    }

    /// Creates a resource request, usually under a grant.
    fn request(&mut self, worker: WorkerId, f: F, dice: &mut Dice) -> Option<Op> {
        if !self.can_act(worker) {
            return None;
        }
        let resource = Some(self.resource(dice));
        let tenancy = self.tenancy(worker, dice).filter(|_| !dice.rarely(12));
        let (hold, token) = tenancy.map_or((None, None), |tenancy| (Some(tenancy.hold), tenancy.token));
        let token = dice.of(&[token, token, token, None]);
        Some(Op { resource, hold, token, ..self.new_op(worker, f) })
    }

    fn sent_read_as(&mut self, worker: WorkerId, dice: &mut Dice) -> Option<Op> {
        let op = self.request(worker, F::Read, dice)?;
        self.send(op.clone());
        Some(op)
    }

    pub(super) fn sent_write_as(&mut self, worker: WorkerId, dice: &mut Dice) -> Option<Op> {
        let op = self.request(worker, F::Write, dice)?;
        let read = self.reads[op.worker.0 as usize].clone();
        let read = read.filter(|(resource, _)| Some(*resource) == op.resource && !dice.rarely(8));
        let debit = self.new_debit(dice);
        let record = read.map(|(_, record)| record);
        let base_version = record.as_ref().map(|record| record.version);
        let Record { balance, mut debits, .. } =
            record.unwrap_or(Record { version: 0, balance: 1000, debits: vec![] });
        if !dice.rarely(16) {
            debits.push(debit.id);
        }
        let balance = balance - dice.of(&[10, 10, 10, 10, 10, 10, 9]);
        let value = Some(Value::Write(Write { base_version, debit, balance, debits }));
        let op = Op { value, job: Some(debit.invoice), ..op };
        self.send(op.clone());
        Some(op)
    }

    pub(super) fn sent_charge_as(&mut self, worker: WorkerId, dice: &mut Dice) -> Option<Op> {
        let op = self.request(worker, F::Charge, dice)?;
        let read = self.reads[op.worker.0 as usize].clone();
        let read = read.filter(|(resource, _)| Some(*resource) == op.resource && !dice.rarely(8));
        let base_version = read.map(|(_, record)| record.version);
        let debit = self.new_debit(dice);
        let invoice = debit.invoice;
        let idempotency_key = dice.of(&[Some(invoice.0), None, Some(debit.id.0 + 1_000)]);
        let value = Some(Value::Charge(Charge { base_version, debit }));
        let op = Op { value, job: Some(invoice), idempotency_key, ..op };
        self.send(op.clone());
        Some(op)
    }

    fn new_debit(&mut self, dice: &mut Dice) -> Debit {
        let id = DebitId(self.number());
        Debit { id, invoice: JobId(dice.below(4) as u64), amount: 10 }
    }

    pub(super) fn send_read(&mut self, dice: &mut Dice) {
        let worker = self.any_worker(dice);
        self.sent_read_as(worker, dice);
    }

    pub(super) fn send_write(&mut self, dice: &mut Dice) {
        let worker = self.any_worker(dice);
        self.sent_write_as(worker, dice);
    }

    pub(super) fn send_charge(&mut self, dice: &mut Dice) {
        let worker = self.any_worker(dice);
        self.sent_charge_as(worker, dice);
    }

    /// Records a complete request: invocation, effect and completion.
    pub(super) fn whole(&mut self, op: Option<Op>, dice: &mut Dice) {
        let Some(op) = op else { return };
        self.travel();
        self.carry_out_one(&op, dice);
        self.travel();
        self.answer_truly(&op);
    }

    pub(super) fn reads(&mut self, dice: &mut Dice) {
        let worker = self.any_worker(dice);
        self.reads_as(worker, dice);
    }

    pub(super) fn reads_as(&mut self, worker: WorkerId, dice: &mut Dice) {
        let op = self.sent_read_as(worker, dice);
        self.whole(op, dice);
    }

    pub(super) fn writes(&mut self, dice: &mut Dice) {
        let worker = self.any_worker(dice);
        let op = self.sent_write_as(worker, dice);
        self.whole(op, dice);
    }

    pub(super) fn charges(&mut self, dice: &mut Dice) {
        let worker = self.any_worker(dice);
        let op = self.sent_charge_as(worker, dice);
        self.whole(op, dice);
    }

    /// Retries a job with the same request or a new one, possibly without labelling it as a retry.
    pub(super) fn retry(&mut self, dice: &mut Dice) {
        let f = dice.of(&[F::Charge, F::Write]);
        let Some(Sent { op: before, .. }) = self.last_sent(f, dice) else { return };
        if !self.can_act(before.worker) {
            return;
        }
        let retry_of = dice.of(&[Some(before.op), None]);
        let mut op = Op { op: OpId(self.number()), retry_of, ..before };
        if dice.rarely(2) {
            let id = DebitId(self.number());
            match &mut op.value {
                Some(Value::Charge(charge)) => charge.debit.id = id,
                Some(Value::Write(write)) => {
                    write.debit.id = id;
                    write.debits.pop();
                    write.debits.push(id);
                }
                _ => {}
            }
        }
        self.send(op.clone());
        self.whole(Some(op), dice);
    }

    /// Completes a random operation.
    pub(super) fn answer(&mut self, dice: &mut Dice) {
        let mut open: Vec<Sent> = self.sent.iter().filter(|sent| !sent.is_answered).cloned().collect();
        let Some(Sent { op, .. }) = dice.last_of(&mut open).cloned() else { return };
        match dice.below(6) {
            3 => self.complete(&op, Event::Info),
            4 => self.complete(&op, Event::Fail),
            5 => self.complete(&op, Event::Ok),
            _ if matches!(op.f, F::Acquire | F::Renew) => self.acknowledge_lease(&op, dice),
            _ => self.answer_truly(&op),
        }
    }

    /// Updates the worker's knowledge from its read or write.
    fn learn(&mut self, op: &Op, answer: Option<&Value>) {
        let Some(resource) = op.resource else { return };
        let record = match (answer, &op.value) {
            (Some(Value::Record(record)), _) => (**record).clone(),
            (_, Some(Value::Write(write))) => Record {
                version: write.base_version.unwrap_or_default() + 1,
                balance: write.balance,
                debits: write.debits.clone(),
            },
            _ => return,
        };
        self.reads[op.worker.0 as usize] = Some((resource, record));
    }

    /// Completes an operation with the response that it received.
    pub(super) fn answer_truly(&mut self, op: &Op) {
        let Some(sent) = self.sent.iter().find(|sent| sent.op.op == op.op) else { return };
        match sent.said.clone() {
            None => self.complete(op, Event::Info),
            Some(Said::No) => self.complete(op, Event::Fail),
            Some(Said::Yes(value)) => {
                self.learn(op, value.as_ref());
                self.complete(&Op { value, ..op.clone() }, Event::Ok);
            }
        }
    }
}
