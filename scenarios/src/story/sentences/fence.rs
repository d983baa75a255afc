//! Writes a story's lines for the resource's key decisions: accepting a stale or destructive write, and rejecting a
//! request.
//!
//! Each line gives the fence's reason, and its notes give the effect on the debits. The history calls the highest
//! token that a resource has seen its `bar`.

use fencepost_checker::chronicle::{Booking, DebitEnd};
use fencepost_checker::history::{Apply, Compared, DebitId, Entry, F, Hold, Op, Refuse, RefuseReason, Value};
use fencepost_models::workload::Words;
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::wording::{debits, instant, money, plain, span, token};

use crate::story::narrator::{Action, Narrator, NearMiss};
use crate::story::plot::noun;

/// The time that a failed request took is mentioned only if it is longer than this.
const SLOW_FAILURE_NS: u64 = 1_000_000_000;

impl Narrator<'_> {
    /// Reports an accepted write or charge that is stale, is delayed or causes an anomaly.
    pub(super) fn on_unusual_apply(&mut self, entry: &Entry, apply: &Apply, booking: &Booking) {
        let newer = self.state.successor(apply.hold);
        let what = format!("{}'s {}", self.plot.cast.worker(apply.worker), noun(apply.f));
        let reason = self.reason_to_accept(apply, newer);
        let record = match &apply.value {
            Some(Value::Write(write)) => {
                format!(
                    ". The record is now: balance {}, {}",
                    money(booking.balance),
                    self.plot.listed(&write.debits)
                )
            }
            Some(Value::Charge(_)) => format!(". The balance is now {}", money(booking.balance)),
            _ => String::new(),
        };
        let text = format!("ACCEPTS {what}{reason}{record}");
        let blind_spot = self.blind_spot(apply, newer);
        let anomalies = self.anomalies(entry, apply, booking);
        let debit = match &apply.value {
            Some(Value::Write(write)) => Some(write.debit.id),
            Some(Value::Charge(charge)) => Some(charge.debit.id),
            _ => None,
        };
        if !booking.back.is_empty() {
            self.repairs.push(self.lines.len());
        }
        let line =
            self.push_line(entry, self.plot.cast.resource(Some(apply.resource)), text).about(apply.hold);
        line.emphasis(Emphasis::TurningPoint);
        if let Some(debit) = debit {
            line.action(Action::Booked { worker: apply.worker, debit });
        }
        line.turn(blind_spot);
        for (emphasis, anomaly) in anomalies {
            line.note(emphasis, anomaly);
        }
    }

    /// Explains why the fence let the request through. `newer` is the grant that has superseded the request's, if any.
    fn reason_to_accept(&self, apply: &Apply, newer: Option<Hold>) -> String {
        let newest = self.state.of(newer).token;
        let sent_token = apply.token.map(token);
        let Words { job, act, .. } = self.plot.words();
        let fence = self.plot.cast.fence(Some(apply.resource)).promise();
        if fence.has_bar() {
            return match (sent_token, apply.bar_before) {
                (Some(sent_token), Some(highest)) if apply.token > Some(highest) => {
                    format!(": {sent_token} is above the highest it has seen, {highest}")
                }
                (Some(sent_token), Some(_)) => format!(": {sent_token} is the highest it has seen"),
                (Some(sent_token), None) => format!(": {sent_token} is the first it has seen"),
                (None, _) => ", although it carries no token".to_owned(),
            };
        }
        match (sent_token, newest, apply.version_read) {
            (_, _, Some(version)) if fence.versions => {
                format!(": the record was still at version\u{a0}{version}, the one that was read")
            }
            _ if fence.versions => ", although it specifies no version".to_owned(),
            _ if fence.keys => format!(": it is the first {act} with this {job}'s idempotency key"),
            (Some(sent_token), Some(newest), _) if apply.token >= Some(newest) => format!(
                " with {sent_token}. Tokens are not checked (fence off), and the later grant has {}, which is no higher",
                token(newest)
            ),
            (Some(sent_token), Some(newest), _) => format!(
                " with {sent_token}, although {} has since been granted. Tokens are not checked (fence off)",
                token(newest)
            ),
            _ => ": it accepts everything (fence off)".to_owned(),
        }
    }

    /// Explains why a token fence could not detect that the write is stale.
    fn blind_spot(&self, apply: &Apply, newer: Option<Hold>) -> Option<String> {
        let newer = self.state.of(newer);
        let (worker, newest) = (newer.worker?, newer.token?);
        let name = self.plot.cast.worker(worker);
        if apply.token >= Some(newest) {
            let why = if apply.token == Some(newest) {
                format!("{name} also has {}: the fence cannot distinguish them", token(newest))
            } else {
                format!("{name} was granted the lock later, but has {}", token(newest))
            };
            return self.plot.cast.fence(Some(apply.resource)).promise().has_bar().then_some(why);
        }
        match self.plot.cast.fence(Some(apply.resource)).promise().tokens {
            Compared::Writes if newer.work.read_ns.is_some() => Some(format!(
                "{name} has {} but has only read so far. Reads carry no token, so the {} has not seen it",
                token(newest),
                self.plot.cast.resource(Some(apply.resource)),
            )),
            Compared::ReadsAndWrites if newer.work.read_ns.is_some() && apply.bar_before < Some(newest) => {
                Some(format!(
                    "{name} already sent {}, but the {} has forgotten it",
                    token(newest),
                    self.plot.cast.resource(Some(apply.resource)),
                ))
            }
            Compared::Writes | Compared::ReadsAndWrites => {
                Some(format!("{name} has {} but has not read yet, so it will see this write", token(newest)))
            }
            Compared::Nothing => None,
        }
    }

    /// Returns notes for the debits that the request duplicates, overwrites or restores.
    fn anomalies(&self, entry: &Entry, apply: &Apply, booking: &Booking) -> Vec<(Emphasis, String)> {
        let mut anomalies = Vec::new();
        if let Some(first) = booking.settled_by {
            let invoice = match &apply.value {
                Some(Value::Write(write)) => write.debit.invoice,
                Some(Value::Charge(charge)) => charge.debit.invoice,
                _ => Default::default(),
            };
            let (Words { job, done, .. }, first) = (self.plot.words(), debits(&[first]));
            let note = format!("{job}\u{a0}{invoice} is {done} a SECOND time, after {first}");
            anomalies.push((Emphasis::Anomaly, note));
        }
        // A debit counts as lost only if it is never restored, and was acknowledged or read.
        let (permanent, temporary): (Vec<DebitId>, Vec<DebitId>) =
            booking.gone.iter().partition(|&&id| self.is_permanently_lost(entry, id));
        let (lost, unobserved): (Vec<DebitId>, Vec<DebitId>) =
            permanent.into_iter().partition(|&id| self.plot.is_observed(id));
        let debits_of = &self.plot.chronicle.debits;
        let name = self.plot.cast.worker(apply.worker);
        if !lost.is_empty() {
            let (ids, is, them) = named(&lost);
            let is_seen_only = |id: &DebitId| debits_of.get(id).is_none_or(|fate| !fate.is_confirmed);
            let evidence = match self.acknowledged_to(&lost) {
                Some(acknowledged) if lost.iter().any(is_seen_only) => {
                    format!("{acknowledged} or seen by a read")
                }
                Some(acknowledged) => acknowledged,
                None => "seen by a read".to_owned(),
            };
            let why = format!("{name}'s read did not include {them}");
            anomalies.push((Emphasis::Anomaly, format!("{ids} {is} LOST after being {evidence}: {why}")));
        }
        if !temporary.is_empty() {
            let (ids, is, them) = named(&temporary);
            let why = format!("{name}'s read did not include {them}");
            anomalies.push((Emphasis::Anomaly, format!("{ids} {is} overwritten: {why}")));
        }
        if !unobserved.is_empty() {
            let (ids, is, them) = named(&unobserved);
            let note = format!("{ids} {is} overwritten; no client got an acknowledgement for {them}");
            anomalies.push((Emphasis::Anomaly, note));
        }
        if !booking.back.is_empty() {
            let (ids, is, _) = named(&booking.back);
            anomalies.push((Emphasis::TurningPoint, format!("{ids}, which {name} had read, {is} restored")));
        }
        anomalies
    }

    /// Returns `true` if the debit that `entry` overwrites is never restored.
    fn is_permanently_lost(&self, entry: &Entry, debit: DebitId) -> bool {
        self.plot.chronicle.debits.get(&debit).is_none_or(|fate| {
            let is_last = fate.gone.is_some_and(|gone| gone.index == entry.index);
            is_last && !matches!(fate.end, DebitEnd::Booked | DebitEnd::Phantom)
        })
    }

    /// Formats `acknowledged to client-2`, or returns `None` if none of the debits was acknowledged.
    fn acknowledged_to(&self, ids: &[DebitId]) -> Option<String> {
        let fates = ids.iter().filter_map(|id| self.plot.chronicle.debits.get(id));
        let mut workers: Vec<_> =
            fates.filter(|fate| fate.is_confirmed).filter_map(|fate| fate.worker).collect();
        workers.sort_unstable();
        workers.dedup();
        let names = self.plot.cast.workers(&workers);
        (!workers.is_empty()).then(|| format!("acknowledged to {names}"))
    }

    /// Reports a rejected request. That averts an anomaly, unless the fence has turned away the current holder.
    pub(crate) fn on_reject(&mut self, entry: &Entry, refuse: &Refuse) {
        self.refusals.insert(refuse.op, refuse.reason);
        let newer = self.state.successor(refuse.hold);
        let kind = noun(refuse.f);
        let worker = self.plot.cast.worker(refuse.worker);
        let text = format!("REJECTS {worker}'s {kind}: {}", self.reason_to_reject(refuse));
        let ledger = self.plot.cast.resource(Some(refuse.resource));
        let is_write = matches!(refuse.f, F::Write | F::Charge);
        let is_current_holder = refuse.reason == RefuseReason::StaleToken
            && newer.is_none()
            && self.state.of(refuse.hold).is_held();
        let note = match refuse.reason {
            RefuseReason::DuplicateKey => Some(format!("so nothing is {} twice", self.plot.words().done)),
            _ if newer.is_some() && is_write => {
                Some(format!("the fence stops the stale {kind}: nothing is lost"))
            }
            RefuseReason::VersionMismatch | RefuseReason::Overtaken => {
                Some("so it overwrites nothing".to_owned())
            }
            _ if is_current_holder => Some(format!("{worker} is rejected although it holds the lock")),
            _ => None,
        };
        self.note_near_miss(refuse, newer);
        let line = self
            .push_line(entry, ledger, text)
            .about(refuse.hold)
            .action(Action::Refused)
            .emphasis(Emphasis::TurningPoint);
        if let Some(note) = note {
            line.note(if is_current_holder { Emphasis::TurningPoint } else { Emphasis::Prevented }, note);
        }
    }

    fn reason_to_reject(&self, refuse: &Refuse) -> String {
        match refuse.reason {
            RefuseReason::StaleToken => {
                let sent_token = refuse.token.map_or_else(|| "its token".to_owned(), token);
                let raised = self.state.highest_tokens.get(&refuse.resource);
                match (raised.filter(|highest| Some(highest.token) == refuse.bar), refuse.bar) {
                    (Some(highest), _) => {
                        let name = self.plot.cast.worker(highest.worker);
                        let when = instant(highest.time_ns);
                        format!(
                            "{sent_token} is below {}, which {name} sent with its {} at {when}",
                            highest.token,
                            noun(highest.f)
                        )
                    }
                    (None, Some(highest)) => {
                        format!("{sent_token} is below {highest}, the highest it has seen")
                    }
                    (None, None) => format!("{sent_token} is below one that it has seen"),
                }
            }
            RefuseReason::Overtaken => "a newer request with the same token arrived first".to_owned(),
            RefuseReason::NoToken => "it carries no token".to_owned(),
            RefuseReason::VersionMismatch => match refuse.version_read {
                Some(read) => format!(
                    "it is based on version\u{a0}{read}, but the {} is now at version\u{a0}{}",
                    self.plot.cast.resource(Some(refuse.resource)),
                    refuse.version
                ),
                None => "it specifies no expected version".to_owned(),
            },
            RefuseReason::DuplicateKey => {
                let Words { job, act, .. } = self.plot.words();
                let key = self.plot.lifecycle(refuse.op).op.and_then(|op| op.idempotency_key);
                let whose =
                    key.map_or_else(|| "this key".to_owned(), |key| format!("the key of {job}\u{a0}{key}"));
                format!("a {act} with {whose} was already applied")
            }
        }
    }

    /// Records the interval in which a `write` fence would have accepted this stale write.
    fn note_near_miss(&mut self, refuse: &Refuse, newer: Option<Hold>) {
        let fence = self.plot.cast.fence(Some(refuse.resource)).promise();
        if fence.tokens != Compared::Writes || newer.is_none() {
            return;
        }
        let next = self.state.later_grants(refuse.hold).next();
        if let Some(next) = next
            && let (Some(newer), Some(read_ns), Some(wrote_ns)) =
                (next.worker, next.work.read_ns, next.work.wrote_ns)
        {
            self.near_misses.push(NearMiss { late: refuse.worker, newer, read_ns, wrote_ns });
        }
    }

    /// Reports a request that definitely had no effect.
    pub(crate) fn on_request_failed(&mut self, entry: &Entry, op: &Op) {
        let kind = noun(op.f);
        let text = match self.refusals.get(&op.op) {
            // The next line reports the client's conclusion.
            Some(RefuseReason::StaleToken) => return,
            Some(RefuseReason::DuplicateKey) => {
                let Words { job, done, .. } = self.plot.words();
                format!("learns that the {job} is already {done}, and moves on")
            }
            Some(_) => format!("learns that its {kind} was rejected: it will retry the job"),
            None => {
                let why = op.error.as_deref().map(plain).filter(|why| !why.is_empty());
                let why = why.map(|why| format!(": {why}")).unwrap_or_default();
                format!("learns that its {kind} definitely failed{why}")
            }
        };
        let took_ns = self.plot.lifecycle(op.op).elapsed_ns(entry.time_ns);
        let after = took_ns
            .filter(|&took_ns| took_ns > SLOW_FAILURE_NS)
            .map(|took_ns| format!(", after {}", span(took_ns)));
        let text = text + &after.unwrap_or_default();
        self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
    }
}

/// Formats debits, and returns the matching verb and object pronoun.
fn named(ids: &[DebitId]) -> (String, &'static str, &'static str) {
    let (verb, pronoun) = if ids.len() == 1 { ("is", "it") } else { ("are", "them") };
    (debits(ids), verb, pronoun)
}
