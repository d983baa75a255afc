//! Writes a story's lines for ordinary reads, writes and charges, and for a resource's recovery.
//!
//! A write has three entries: it is sent, applied and acknowledged. They share one line if all goes promptly and
//! well. See `fence` for a write that is delayed, stale, harmful or rejected.

use fencepost_checker::history::{Apply, EndCause, Entry, F, Op, OpId, Record, Recover, ResourceId, Value};
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_models::client::lock::DataPlacement;
use fencepost_models::workload::Words;
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::wording::{debits, instant, money, span, token};

use crate::story::narrator::{Action, Narrator};
use crate::story::plot::{Plot, noun};
use crate::story::servers::Design;
use crate::story::state::{GrantState, HighestToken};

impl Narrator<'_> {
    pub(crate) fn on_read_ok(&mut self, entry: &Entry, op: &Op) {
        if let Some(hold) = op.hold {
            self.state.work(hold).read_ns = Some(entry.time_ns);
        }
        let fence = self.plot.cast.fence(op.resource).promise();
        // A read's token is mentioned only if the fence checks it.
        let checked_token = op.token.filter(|_| fence.compares_tokens(true));
        let with_token = checked_token.map(|number| format!(" with {}", token(number))).unwrap_or_default();
        let ledger = self.plot.cast.resource(op.resource);
        let Words { job, done, .. } = self.plot.words();
        let mut action = None;
        let text = match &op.value {
            Some(Value::Record(record)) if fence.versions => {
                format!(
                    "reads the {ledger}: version\u{a0}{}, {}",
                    record.version,
                    contents(record, self.plot)
                )
            }
            Some(Value::Record(record)) => {
                format!("reads the {ledger}{with_token}: {}", contents(record, self.plot))
            }
            Some(Value::Charged(charged)) if charged.debits.is_empty() => {
                format!("checks{with_token} whether {job}\u{a0}{} is {done}: no", charged.invoice)
            }
            Some(Value::Charged(charged)) if self.plot.case.mistake() == Some(Mistake::NoDoneCheck) => {
                format!(
                    "reads the {ledger}{with_token}, but ignores that {job}\u{a0}{} is {done}",
                    charged.invoice
                )
            }
            Some(Value::Charged(charged)) => {
                action = Some(Action::FoundCharged { worker: op.worker });
                let paid = debits(&charged.debits);
                format!(
                    "checks{with_token} whether {job}\u{a0}{} is {done}: yes ({paid}), nothing to do",
                    charged.invoice
                )
            }
            _ => format!("reads the {ledger}{with_token}"),
        };
        let raised = self.raised_token(op.resource.unwrap_or_default(), op.op);
        let outdated = self.plot.lifecycle(op.op).is_from_snapshot.then(|| {
            "this is outdated: its transaction took a snapshot before it had the lock, and sees no later commit".to_owned()
        });
        let late = self.loss_at_read(op);
        let line = self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        if let Some(action) = action {
            line.action(action);
        }
        if late.is_some() {
            line.turn(late)
        } else {
            line.key_turn(outdated)
        }
        line.turn(raised.map(|number| format!("the {ledger} now rejects tokens below {number}")));
    }

    /// Returns a note if the reader's grant has been superseded.
    fn loss_at_read(&self, op: &Op) -> Option<String> {
        let (status, newer) = (self.state.of(op.hold), self.state.successor(op.hold)?);
        let newer = self.state.of(Some(newer)).worker.map(|worker| self.plot.cast.worker(worker))?;
        let is_held = status.lock.and_then(|lock| self.state.owner(lock)).is_some();
        let when = if is_held { "holds it now" } else { "has held it since" };
        let what = if status.learnt.is_none() {
            "it does not know that it has lost the lock"
        } else {
            "it has lost the lock"
        };
        self.plot.cast.has_service(status.lock).then(|| format!("{what}: {newer} {when}"))
    }

    pub(crate) fn on_call(&mut self, entry: &Entry, op: &Op) {
        let text = "calls the slow downstream service and waits".to_owned();
        self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
    }

    pub(crate) fn on_call_ok(&mut self, entry: &Entry, op: &Op) {
        let took_ns = self.plot.lifecycle(op.op).elapsed_ns(entry.time_ns);
        let took = took_ns.map(|took_ns| format!(" after {}", span(took_ns)));
        let text = format!("receives the slow service's response{}", took.unwrap_or_default());
        self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
    }

    /// Reports a write or charge being sent. The line is dropped if it is accepted promptly and safely.
    pub(crate) fn on_write(&mut self, entry: &Entry, op: &Op) {
        let status = self.state.of(op.hold);
        if let Some(hold) = op.hold {
            self.state.work(hold).sent_ns = Some(entry.time_ns);
        }
        let text = match &op.value {
            Some(Value::Write(write)) => {
                let base = status.work.read_ns.map(|read_ns| {
                    format!(", based on its read {} ago", span(entry.time_ns.saturating_sub(read_ns)))
                });
                format!("sends its write: {}{}", debits(&[write.debit.id]), base.unwrap_or_default())
            }
            Some(Value::Charge(charge)) => {
                let (invoice, amount) = (charge.debit.invoice, i128::from(charge.debit.amount));
                let Words { job, act, .. } = self.plot.words();
                format!("sends its {act} for {job}\u{a0}{invoice}: {}", money(amount))
            }
            _ => format!("sends a {}", noun(op.f)),
        };
        let again = op.retry_of.map(|_| " (a retry)");
        let late = self.lateness(op);
        self.sent.insert(op.op, self.lines.len());
        let text = text + again.unwrap_or_default();
        let line = self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        line.turn(late);
    }

    /// Returns a note if the request is already stale or late when it is sent.
    fn lateness(&self, op: &Op) -> Option<String> {
        let status = self.state.of(op.hold);
        let kind = noun(op.f);
        if !self.plot.cast.has_service(status.lock) {
            return None;
        }
        let newer = self.state.successor(op.hold);
        let owner =
            status.lock.and_then(|lock| self.state.owner(lock)).filter(|&owner| Some(owner) != op.hold);
        let name = |hold| self.state.of(hold).worker.map(|worker| self.plot.cast.worker(worker));
        match (newer, owner) {
            (None, None) if matches!(status.ended, Some((_, EndCause::Released))) => {
                Some(format!("this {kind} is late: the lock has been released"))
            }
            (None, None) => status
                .ended
                .map(|_| format!("this {kind} is late: its {} has ended", self.plot.cast.term(status.lock))),
            (_, Some(owner)) => {
                let owner = name(Some(owner)).unwrap_or_else(|| "another client".to_owned());
                Some(format!("this {kind} is stale: {owner} now holds the lock"))
            }
            (newer, None) => {
                let newer = name(newer).unwrap_or_else(|| "another client".to_owned());
                Some(format!("this {kind} is stale: {newer} has since held the lock"))
            }
        }
    }

    /// Reports a write or charge that the resource has accepted. A routine one replaces the line that sent it.
    pub(crate) fn on_apply(&mut self, entry: &Entry, apply: &Apply) {
        self.record_highest_token(entry, apply);
        if !matches!(apply.f, F::Write | F::Charge) {
            return;
        }
        if let Some(hold) = apply.hold {
            self.state.work(hold).wrote_ns = Some(entry.time_ns);
        }
        let booking = self.plot.chronicle.bookings.get(&entry.index).cloned().unwrap_or_default();
        let is_stale = self.state.successor(apply.hold).is_some();
        let does_no_harm = booking.gone.is_empty() && booking.settled_by.is_none();
        let is_routine = self.plot.lifecycle(apply.op).was_prompt() && !is_stale && does_no_harm;
        if !is_routine {
            self.on_unusual_apply(entry, apply, &booking);
            return;
        }
        if let Some(&sent) = self.sent.get(&apply.op) {
            self.lines[sent].is_merged = true;
        }
        let (text, debit) = match &apply.value {
            Some(Value::Write(write)) => {
                let record =
                    format!("balance {}, {}", money(booking.balance), self.plot.listed(&write.debits));
                let what = debits(&[write.debit.id]);
                let text = match self.plot.commits_at(apply.hold, entry.time_ns) {
                    true => format!("commits {what}, which also releases the lock: {record}"),
                    false => format!("writes {what}: {record}"),
                };
                (text, Some(write.debit.id))
            }
            Some(Value::Charge(charge)) => {
                let (invoice, amount) = (charge.debit.invoice, i128::from(charge.debit.amount));
                let Words { job, act, .. } = self.plot.words();
                let (amount, debit) = (money(amount), debits(&[charge.debit.id]));
                (format!("{act}s {job}\u{a0}{invoice}: {amount} ({debit})"), Some(charge.debit.id))
            }
            _ => ("writes".to_owned(), None),
        };
        let raised = self.raised_token(apply.resource, apply.op);
        let ledger = self.plot.cast.resource(Some(apply.resource));
        let worker = apply.worker;
        let line = self.push_line(entry, self.plot.cast.worker(worker), text).about(apply.hold);
        if let Some(debit) = debit {
            line.action(Action::Booked { worker, debit });
        }
        line.turn(raised.map(|number| format!("the {ledger} now rejects tokens below {number}")));
    }

    /// Records the request if it raised the resource's highest token.
    fn record_highest_token(&mut self, entry: &Entry, apply: &Apply) {
        let Some(number) = apply.bar_after.filter(|_| apply.bar_after > apply.bar_before) else { return };
        let highest = HighestToken {
            token: number,
            op: apply.op,
            worker: apply.worker,
            f: apply.f,
            time_ns: entry.time_ns,
        };
        self.state.highest_tokens.insert(apply.resource, highest);
    }

    /// Returns the new highest token if `op` raised it and a request with a lower one may still arrive.
    fn raised_token(&self, resource: ResourceId, op: OpId) -> Option<u64> {
        let number = self.state.highest_tokens.get(&resource).filter(|highest| highest.op == op)?.token;
        let may_come = |status: &GrantState| {
            status.token.is_some_and(|older| older < number)
                && (status.believes || (status.is_in_flight() && status.learnt.is_none()))
        };
        self.state.open_grants().any(|status| may_come(&status)).then_some(number)
    }

    /// Reports an acknowledgement, unless the write was routine and the response prompt.
    pub(crate) fn on_write_ok(&mut self, entry: &Entry, op: &Op) {
        let was_merged = self.sent.get(&op.op).is_some_and(|&sent| self.lines[sent].is_merged);
        let lifecycle = self.plot.lifecycle(op.op);
        let was_recorded = lifecycle.handled_ns.is_some();
        if was_merged && lifecycle.completed_promptly() {
            return;
        }
        if let Some(hold) = op.hold {
            self.state.work(hold).wrote_ns.get_or_insert(entry.time_ns);
        }
        let debit = self.plot.debit(op.op);
        let what = match (debit, op.job) {
            (Some(debit), Some(invoice)) if op.f == F::Charge => {
                let Words { job, done, .. } = self.plot.words();
                format!("{job}\u{a0}{invoice} is {done} ({})", debits(&[debit]))
            }
            (Some(debit), _) => format!("{} is written", debits(&[debit])),
            (None, _) => "the request succeeded".to_owned(),
        };
        let line = self
            .push_line(entry, self.plot.cast.worker(op.worker), format!("gets an acknowledgement: {what}"))
            .about(op.hold);
        // If the resource recorded the write, its line already counts the debit.
        if let Some(debit) = debit.filter(|_| !was_recorded) {
            line.action(Action::Booked { worker: op.worker, debit });
        }
    }

    /// Reports the state from which a resource continues, and the debits and the highest token that it has lost.
    pub(crate) fn on_recover(&mut self, entry: &Entry, recover: &Recover) {
        let with_highest =
            recover.bar.map(|highest| format!(" with highest {}", token(highest))).unwrap_or_default();
        // Each server of a replicated database has its own copy, and two may serve clients in turn.
        let is_replicated = self.plot.design() == Some(Design::Replicated)
            && self.plot.case.run.is_some_and(|run| run.config.data() != DataPlacement::Separate);
        let how = match self.plot.case.run {
            _ if is_replicated => "continues from one server's copy",
            // Redis also loses it without a crash, to a flush or an eviction.
            Some(run) if run.config.is_data_moved() => "continues from what its server has kept",
            _ => "recovers from a crash",
        };
        let text = format!("{how}{with_highest}: {}", contents(&recover.record, self.plot));
        let forgot = self
            .state
            .highest_tokens
            .get(&recover.resource)
            .filter(|highest| recover.bar < Some(highest.token))
            .copied();
        let fates = self.plot.chronicle.debits.values().filter(|fate| self.plot.is_observed(fate.debit.id));
        let gone = fates.filter(|fate| fate.gone.is_some_and(|gone| gone.index == entry.index));
        let gone: Vec<_> = gone.map(|fate| fate.debit.id).collect();
        let actor = self.plot.cast.resource(Some(recover.resource));
        let line = self.push_line(entry, actor, text).emphasis(Emphasis::TurningPoint);
        if !gone.is_empty() {
            line.note(Emphasis::TurningPoint, format!("the recovered record lacks {}", debits(&gone)));
        }
        if let Some(highest) = forgot {
            let when = instant(highest.time_ns);
            line.note(
                Emphasis::TurningPoint,
                format!("it has forgotten {}, which it saw at {when}", token(highest.token)),
            );
        }
    }
}

/// Formats a record's balance and debits.
fn contents(record: &Record, plot: &Plot<'_>) -> String {
    let balance = money(i128::from(record.balance));
    match record.debits.as_slice() {
        [] => format!("balance {balance}, no debits"),
        ids => format!("balance {balance}, {}", plot.listed(ids)),
    }
}
