//! Random resource behaviour, which may violate the fence.

use std::sync::Arc;

use fencepost_checker::history::*;

use super::{Dice, Said, World};

impl World {
    /// Applies a request, possibly twice, late or in violation of the fence.
    pub(super) fn carry_out(&mut self, dice: &mut Dice) {
        let mut wanted: Vec<Op> = self
            .sent
            .iter()
            .filter(|sent| sent.op.f == F::Release || sent.op.resource.is_some())
            .map(|sent| sent.op.clone())
            .collect();
        let Some(op) = dice.last_of(&mut wanted).cloned() else { return };
        self.carry_out_one(&op, dice);
    }

    pub(super) fn carry_out_one(&mut self, op: &Op, dice: &mut Dice) {
        if op.f == F::Release {
            return self.release_for(op, dice);
        }
        let Some(resource) = op.resource else { return };
        let mood = dice.below(8);
        let refusal = self.refusal(op, resource);
        let refusal = match mood {
            6 => None,
            7 => Some(refusal.unwrap_or(RefuseReason::VersionMismatch)),
            _ => refusal,
        };
        match refusal {
            Some(reason) => self.refuse(op, resource, reason),
            None => self.apply(op, resource, dice),
        }
    }

    /// Returns the fence's reason for rejecting a request, if any.
    fn refusal(&self, op: &Op, resource: ResourceId) -> Option<RefuseReason> {
        let account = &self.accounts[resource.0 as usize];
        let fence = self.header.resources[resource.0 as usize].fence;
        let is_write = op.f != F::Read;
        let is_stale = || match (op.token, account.bar) {
            (None, _) => Some(RefuseReason::NoToken),
            (Some(token), Some(bar)) if token < bar => Some(RefuseReason::StaleToken),
            _ => None,
        };
        match fence {
            _ if fence.promise().compares_tokens(!is_write) => is_stale(),
            FenceMode::Version if is_write && base_version(op) != Some(account.record.version) => {
                Some(RefuseReason::VersionMismatch)
            }
            FenceMode::Idempotency if op.idempotency_key.is_some_and(|key| account.keys.contains(&key)) => {
                Some(RefuseReason::DuplicateKey)
            }
            _ => None,
        }
    }

    fn apply(&mut self, op: &Op, resource: ResourceId, dice: &mut Dice) {
        let fence = self.header.resources[resource.0 as usize].fence;
        let account = &mut self.accounts[resource.0 as usize];
        let bar_before = account.bar;
        if fence.promise().compares_tokens(op.f == F::Read) {
            account.bar = account.bar.max(op.token);
        }
        account.seq += 1;
        let before = account.record.clone();
        let debit = match &op.value {
            Some(Value::Write(write)) => {
                account.record.balance = write.balance;
                account.record.debits.clone_from(&write.debits);
                Some(write.debit)
            }
            Some(Value::Charge(charge)) => {
                account.record.balance -= charge.debit.amount;
                account.record.debits.push(charge.debit.id);
                Some(charge.debit)
            }
            _ => None,
        };
        if let Some(debit) = debit {
            account.record.version += 1;
            account.past.push(before);
            account.invoices.push(debit);
            account.keys.extend(op.idempotency_key);
        }
        let apply = Apply {
            resource,
            seq: account.seq,
            op: op.op,
            worker: op.worker,
            f: op.f,
            hold: op.hold,
            token: op.token,
            bar_before,
            bar_after: account.bar,
            version_read: base_version(op),
            version: account.record.version,
            durable: !dice.rarely(6),
            value: debit.and(op.value.clone()),
            idempotency_key: op.idempotency_key,
        };
        self.record(Event::Apply(apply));
        let shown = (op.f == F::Read).then(|| self.shown(resource, dice));
        self.say(op.op, Said::Yes(shown));
    }

    /// Returns the result of a read: the record or an invoice's status, occasionally stale.
    fn shown(&mut self, resource: ResourceId, dice: &mut Dice) -> Value {
        let account = &self.accounts[resource.0 as usize];
        let older = account.past.iter().rev().find(|past| past.version < account.record.version);
        let shows_the_past = dice.rarely(6);
        let record = older.filter(|_| shows_the_past).unwrap_or(&account.record);
        match dice.below(8) {
            5 | 7 => {
                let invoice = JobId(dice.below(4) as u64);
                let is_in = |debit: &&Debit| debit.invoice == invoice && record.debits.contains(&debit.id);
                let debits = account.invoices.iter().filter(is_in).map(|debit| debit.id).collect();
                Value::Charged(Charged { version: record.version, invoice, debits })
            }
            _ => super::shared(record),
        }
    }

    fn refuse(&mut self, op: &Op, resource: ResourceId, reason: RefuseReason) {
        let account = &mut self.accounts[resource.0 as usize];
        account.seq += 1;
        let refuse = Refuse {
            resource,
            seq: account.seq,
            op: op.op,
            worker: op.worker,
            f: op.f,
            hold: op.hold,
            token: op.token,
            bar: account.bar,
            version_read: base_version(op),
            version: account.record.version,
            reason,
        };
        self.record(Event::Refuse(refuse));
        self.say(op.op, Said::No);
    }

    /// Recovers from a crash, possibly with data loss. A dishonest resource does not record this.
    pub(super) fn recover(&mut self, dice: &mut Dice) {
        let resource = self.resource(dice);
        let account = &mut self.accounts[resource.0 as usize];
        if let Some(older) = dice.last_of(&mut account.past)
            && !dice.rarely(3)
        {
            account.record = older.clone();
        }
        account.bar = dice.of(&[account.bar, None]);
        let (bar, record) = (account.bar, Arc::new(account.record.clone()));
        if self.is_honest || !dice.rarely(2) {
            self.record(Event::Recover(Recover { resource, bar, record }));
        }
    }
}

fn base_version(op: &Op) -> Option<u64> {
    match &op.value {
        Some(Value::Write(write)) => write.base_version,
        Some(Value::Charge(charge)) => charge.base_version,
        _ => None,
    }
}
