//! A specialised entry encoder. Its output is byte-identical to the derived `Serialize` implementation, but
//! it is several times faster, which matters because every simulated run is hashed.

mod fault;

use super::object::{Field, Object, Text};
use crate::history::{
    Apply, By, CeaseReason, Debit, DebitId, Decider, EndCause, Entry, Event, GiveUpReason, Hold, JobId,
    LockId, LossReason, NodeId, Op, OpId, Record, Recover, Refuse, RefuseReason, ResourceId, Tenure, Value,
    WorkerId,
};

macro_rules! numbers {
    ($($id:ident),*) => {$(
        impl Field for $id {
            fn write(self, line: &mut Object<'_>) {
                self.0.write(line);
            }
        }
    )*};
}

numbers!(NodeId, WorkerId, LockId, ResourceId, Hold, OpId, JobId, DebitId);

/// Appends the line for `entry` to `text`.
pub(super) fn entry(text: &mut Vec<u8>, entry: &Entry) {
    let mut line = Object::begin(text);
    line.field("index", entry.index);
    line.field("time_ns", entry.time_ns);
    line.field("type", kind(&entry.event));
    match &entry.event {
        Event::Invoke(op) | Event::Ok(op) | Event::Fail(op) | Event::Info(op) => operation(&mut line, op),
        Event::Grant(tenure) | Event::Renew(tenure) | Event::Revive(tenure) => {
            self::tenure(&mut line, tenure)
        }
        Event::End(end) => {
            at_server(&mut line, end.server, end.lock);
            line.field("hold", end.hold);
            line.field("cause", cause(end.cause));
            by(&mut line, end.by);
        }
        Event::Authority(authority) => {
            at_server(&mut line, authority.server, authority.lock);
            line.field("hold", authority.hold);
            line.field("acknowledges", authority.acknowledges);
        }
        Event::Block(block) => {
            at_server(&mut line, block.server, block.lock);
            line.field("blocked", block.blocked);
        }
        Event::Believe(belief) => of_worker(&mut line, belief.worker, belief.lock, belief.hold),
        Event::Check(check) => {
            of_worker(&mut line, check.worker, check.lock, check.hold);
            line.field("passed", check.passed);
            line.optional("deadline_ns", check.deadline_ns);
        }
        Event::Lost(lost) => {
            of_worker(&mut line, lost.worker, lost.lock, lost.hold);
            line.field("reason", loss(lost.reason));
        }
        Event::Cease(cease) => {
            of_worker(&mut line, cease.worker, cease.lock, cease.hold);
            line.field("reason", cease_reason(cease.reason));
        }
        Event::Begin(begin) => {
            line.field("worker", begin.worker);
            line.field("job", begin.job);
            line.optional("hold", begin.hold);
        }
        Event::GiveUp(give_up) => {
            line.field("worker", give_up.worker);
            line.field("job", give_up.job);
            line.field("reason", give_up_reason(give_up.reason));
        }
        Event::Apply(apply) => self::apply(&mut line, apply),
        Event::Refuse(refuse) => self::refuse(&mut line, refuse),
        Event::Recover(recover) => self::recover(&mut line, recover),
        Event::Nemesis(fault) => self::fault::fault(&mut line, fault),
    }
    line.end();
}

fn operation(line: &mut Object<'_>, op: &Op) {
    line.field("op", op.op);
    line.field("worker", op.worker);
    line.field("f", op.f.name());
    line.optional("lock", op.lock);
    line.optional("resource", op.resource);
    line.optional("hold", op.hold);
    value(line, op.value.as_ref());
    line.optional("token", op.token);
    line.optional("ttl_ns", op.ttl_ns);
    line.optional("wall_ns", op.wall_ns);
    line.optional("error", op.error.as_deref().map(Text));
    line.optional("job", op.job);
    line.optional("attempt", op.attempt);
    line.optional("retry_of", op.retry_of);
    line.optional("idempotency_key", op.idempotency_key);
    line.optional("sent_ns", op.sent_ns);
    line.optional("deadline_ns", op.deadline_ns);
    line.optional("decided_by", op.decided_by.map(decider));
}

fn tenure(line: &mut Object<'_>, tenure: &Tenure) {
    at_server(line, tenure.server, tenure.lock);
    line.field("hold", tenure.hold);
    line.optional("token", tenure.token);
    line.optional("ttl_ns", tenure.ttl_ns);
    by(line, tenure.by);
}

fn by(line: &mut Object<'_>, by: By) {
    line.optional("by_op", by.op);
    line.optional("by_hold", by.hold);
}

fn at_server(line: &mut Object<'_>, server: NodeId, lock: LockId) {
    line.field("server", server);
    line.field("lock", lock);
}

fn of_worker(line: &mut Object<'_>, worker: WorkerId, lock: LockId, hold: Hold) {
    line.field("worker", worker);
    line.field("lock", lock);
    line.field("hold", hold);
}

fn apply(line: &mut Object<'_>, apply: &Apply) {
    line.field("resource", apply.resource);
    line.field("seq", apply.seq);
    line.field("op", apply.op);
    line.field("worker", apply.worker);
    line.field("f", apply.f.name());
    line.optional("hold", apply.hold);
    line.optional("token", apply.token);
    line.optional("bar_before", apply.bar_before);
    line.optional("bar_after", apply.bar_after);
    line.optional("version_read", apply.version_read);
    line.field("version", apply.version);
    line.field("durable", apply.durable);
    value(line, apply.value.as_ref());
    line.optional("idempotency_key", apply.idempotency_key);
}

fn refuse(line: &mut Object<'_>, refuse: &Refuse) {
    line.field("resource", refuse.resource);
    line.field("seq", refuse.seq);
    line.field("op", refuse.op);
    line.field("worker", refuse.worker);
    line.field("f", refuse.f.name());
    line.optional("hold", refuse.hold);
    line.optional("token", refuse.token);
    line.optional("bar", refuse.bar);
    line.optional("version_read", refuse.version_read);
    line.field("version", refuse.version);
    line.field("reason", refusal(refuse.reason));
}

fn recover(line: &mut Object<'_>, recover: &Recover) {
    line.field("resource", recover.resource);
    line.optional("bar", recover.bar);
    line.object("record", |line| record(line, &recover.record));
}

fn value(line: &mut Object<'_>, value: Option<&Value>) {
    let Some(value) = value else { return };
    line.object("value", |line| match value {
        Value::Record(record) => line.object("record", |line| self::record(line, record)),
        Value::Write(write) => line.object("write", |line| {
            line.optional("base_version", write.base_version);
            line.object("debit", |line| debit(line, write.debit));
            line.field("balance", write.balance);
            line.list("debits", write.debits.iter().map(|debit| debit.0));
        }),
        Value::Charged(charged) => line.object("charged", |line| {
            line.field("version", charged.version);
            line.field("invoice", charged.invoice);
            line.list("debits", charged.debits.iter().map(|debit| debit.0));
        }),
        Value::Charge(charge) => line.object("charge", |line| {
            line.optional("base_version", charge.base_version);
            line.object("debit", |line| debit(line, charge.debit));
        }),
    });
}

fn record(line: &mut Object<'_>, record: &Record) {
    line.field("version", record.version);
    line.field("balance", record.balance);
    line.list("debits", record.debits.iter().map(|debit| debit.0));
}

fn debit(line: &mut Object<'_>, debit: Debit) {
    line.field("id", debit.id);
    line.field("invoice", debit.invoice);
    line.field("amount", debit.amount);
}

fn kind(event: &Event) -> &'static str {
    match event {
        Event::Invoke(_) => "invoke",
        Event::Ok(_) => "ok",
        Event::Fail(_) => "fail",
        Event::Info(_) => "info",
        Event::Grant(_) => "grant",
        Event::Renew(_) => "renew",
        Event::End(_) => "end",
        Event::Revive(_) => "revive",
        Event::Authority(_) => "authority",
        Event::Block(_) => "block",
        Event::Believe(_) => "believe",
        Event::Check(_) => "check",
        Event::Lost(_) => "lost",
        Event::Cease(_) => "cease",
        Event::Begin(_) => "begin",
        Event::GiveUp(_) => "give-up",
        Event::Apply(_) => "apply",
        Event::Refuse(_) => "refuse",
        Event::Recover(_) => "recover",
        Event::Nemesis(_) => "nemesis",
    }
}

fn decider(decider: Decider) -> &'static str {
    match decider {
        Decider::Server => "server",
        Decider::Client => "client",
    }
}

fn cause(cause: EndCause) -> &'static str {
    match cause {
        EndCause::Expired => "expired",
        EndCause::Released => "released",
        EndCause::Deleted => "deleted",
        EndCause::Extended => "extended",
        EndCause::Evicted => "evicted",
        EndCause::Forgotten => "forgotten",
        EndCause::Clock => "clock",
    }
}

fn loss(reason: LossReason) -> &'static str {
    match reason {
        LossReason::NotOwner => "not-owner",
        LossReason::StaleToken => "stale-token",
        LossReason::SessionLost => "session-lost",
    }
}

fn cease_reason(reason: CeaseReason) -> &'static str {
    match reason {
        CeaseReason::DeadlinePassed => "deadline-passed",
        CeaseReason::Lost => "lost",
        CeaseReason::UnknownOutcome => "unknown-outcome",
    }
}

fn give_up_reason(reason: GiveUpReason) -> &'static str {
    match reason {
        GiveUpReason::Attempts => "attempts",
        GiveUpReason::NoAnswer => "no-answer",
        GiveUpReason::Refused => "refused",
    }
}

fn refusal(reason: RefuseReason) -> &'static str {
    match reason {
        RefuseReason::StaleToken => "stale-token",
        RefuseReason::Overtaken => "overtaken",
        RefuseReason::NoToken => "no-token",
        RefuseReason::VersionMismatch => "version-mismatch",
        RefuseReason::DuplicateKey => "duplicate-key",
    }
}
