//! A worker and the lock: it asks, gets, renews and gives back.

use fencepost_checker::history::{Decider, EndCause, Entry, F, Hold, LockId, Op, WorkerId};
use fencepost_models::base::rpc::NoReply;

use crate::story::Emphasis;
use crate::story::plot::{AT_ONCE_NS, Outcome, noun};
use crate::story::telling::{Deed, Repeat, Telling};
use crate::story::wording::{enumeration, in_words, instant, is_or_are, plain, span, token};

/// Who waits longer than this is said to have waited.
const A_WAIT_NS: u64 = 1_000_000_000;
/// Whose clock leaves more than this of its lease unused means to.
const A_MARGIN_NS: u64 = 1_000_000_000;

impl Telling<'_> {
    pub(in crate::story) fn asks_for_the_lock(&mut self, entry: &Entry, op: &Op) {
        let lock = op.lock.unwrap_or_default();
        self.scene.waiting.insert(op.worker, entry.time_ns);
        let course = self.plot.course(op.op);
        let waits = course.completed_ns.is_none_or(|got| got.saturating_sub(entry.time_ns) > A_WAIT_NS);
        let owner = self.scene.owner(lock);
        let holder = self.scene.of(owner).worker;
        if !waits || !self.plot.cast.has_service(op.lock) {
            return;
        }
        let name = self.plot.cast.lock_name(op.lock);
        let text = match holder {
            Some(holder) if holder == op.worker => {
                format!("asks for {name}. Its own old grant still has it, so it must wait")
            }
            Some(holder) => {
                format!("asks for {name}. {} has it, so it must wait", self.plot.cast.worker(holder))
            }
            None => format!("asks for {name}, and asks again until it gets it"),
        };
        self.say(entry, self.plot.cast.worker(op.worker), text).about(op.hold).beside(owner);
    }

    pub(in crate::story) fn takes_the_lock(&mut self, entry: &Entry, op: &Op) {
        let cast = &self.plot.cast;
        let lock = op.lock.unwrap_or_default();
        let asked_ns = self.scene.waiting.remove(&op.worker);
        let deadline_ns = op.deadline_ns.or(op.ttl_ns.map(|ttl_ns| entry.time_ns.saturating_add(ttl_ns)));
        if let Some(hold) = op.hold {
            self.scene.work(hold).deadline_ns = deadline_ns;
        }
        let tale = self.scene.of(op.hold);
        let number = tale.token.or(op.token);

        let waited_ns = asked_ns.map_or(0, |asked_ns| entry.time_ns.saturating_sub(asked_ns));
        let (name, from) = (cast.lock_name(op.lock), self.of_whom(op));
        let text = if !cast.has_service(op.lock) {
            "goes ahead: there is no lock that could make it wait".to_owned()
        } else {
            let mut text = match op.decided_by {
                Some(Decider::Client) => format!("concludes from the answers that it holds {name}"),
                _ if waited_ns >= A_WAIT_NS => {
                    format!("gets {name}{from}, for which it waited {}", span(waited_ns))
                }
                _ => format!("takes {name}{from}"),
            };
            let lease = deadline_ns.filter(|_| op.ttl_ns.is_some() && cast.is_lease(op.lock));
            let lease = lease.map(|until_ns| match self.stops_early(op.hold, until_ns) {
                true => format!("it may go on until {}", instant(until_ns)),
                false => format!("lease until {}", instant(until_ns)),
            });
            let terms: Vec<String> = number.map(token).into_iter().chain(lease).collect();
            if !terms.is_empty() {
                text += &format!(": {}", terms.join(", "));
            }
            text
        };
        let crowd = self.crowd(op.worker, lock);
        let disorder = self.disorder(op.hold);
        let over = tale.over_for_ns(entry.time_ns);
        let deed = Deed::Took { worker: op.worker, token: number };
        let line = self.say(entry, self.plot.cast.worker(op.worker), text).about(op.hold).deed(deed);
        if let Some(over_ns) = over {
            line.note(
                Emphasis::Turn,
                format!("it does not know that this lease ended {} ago", span(over_ns)),
            );
        }
        if let Some(crowd) = crowd {
            line.note(Emphasis::Turn, crowd);
        }
        if let Some(disorder) = disorder {
            line.note(Emphasis::Turn, disorder);
        }
    }

    /// Whether a worker means to stop long before its lease ends at the service.
    fn stops_early(&self, hold: Option<Hold>, until_ns: u64) -> bool {
        let owed_ns = self.scene.of(hold).work.owed_until_ns;
        owed_ns.is_some_and(|owed_ns| owed_ns.saturating_sub(until_ns) > A_MARGIN_NS)
    }

    /// Which server has granted the lock, where another one could have.
    fn of_whom(&self, op: &Op) -> String {
        let cast = &self.plot.cast;
        let server = self
            .plot
            .course(op.op)
            .granted_by
            .filter(|_| op.decided_by != Some(Decider::Client) && cast.has_several_servers(op.lock));
        server.map(|server| format!(" from {}", cast.machine(server))).unwrap_or_default()
    }

    /// Who believes at the same time, now that this worker does, too.
    pub(in crate::story) fn crowd(&mut self, worker: WorkerId, lock: LockId) -> Option<String> {
        let mut believers = self.scene.other_believers(worker, lock);
        if believers.is_empty() {
            return None;
        }
        if !self.plot.cast.has_service(Some(lock)) {
            let names: Vec<String> = believers.iter().map(|&worker| self.with_sleep(worker)).collect();
            let are = is_or_are(names.len());
            return Some(format!("{} {are} at work at the same time", enumeration(&names)));
        }
        believers.push(worker);
        let number = believers.len();
        let is_new = number > self.scene.most_believers;
        self.scene.most_believers = self.scene.most_believers.max(number);
        let names: Vec<String> = believers.iter().map(|&worker| self.with_sleep(worker)).collect();
        let (number, names) = (in_words(number), enumeration(&names));
        let when = if is_new { "from here on" } else { "again" };
        Some(format!("{when} {number} workers believe that the lock is theirs: {names}"))
    }

    /// A worker's name, and whether it sleeps.
    fn with_sleep(&self, worker: WorkerId) -> String {
        let name = self.plot.cast.worker(worker);
        if self.sleeps(worker) { format!("{name} (asleep)") } else { name }
    }

    /// Whether a worker's machine is stopped.
    pub(in crate::story) fn sleeps(&self, worker: WorkerId) -> bool {
        self.plot.cast.machine_of(worker).is_some_and(|node| self.scene.stopped.contains_key(&node))
    }

    /// Whether a fence would take this grant for older than an earlier one, or for newer than a later one.
    fn disorder(&self, hold: Option<Hold>) -> Option<String> {
        let number = self.scene.of(hold).token?;
        let tokens = |are_later| self.scene.others(hold, are_later).filter_map(|other| other.token);
        let (highest, is_latest) = (tokens(false).max(), self.scene.successor(hold).is_none());
        let lowest = if is_latest { None } else { tokens(true).min() };
        match (highest, lowest) {
            (Some(before), _) if before == number => {
                Some(format!("an earlier grant had {}, too: no fence can tell which is newer", token(before)))
            }
            (Some(before), _) if before > number => {
                Some(format!("an earlier grant had {}: a fence takes that one for the newer", token(before)))
            }
            (_, Some(after)) if after <= number => {
                Some(format!("a later grant has {}: a fence takes this one for the newer", token(after)))
            }
            _ => None,
        }
    }

    pub(in crate::story) fn has_renewed(&mut self, entry: &Entry, op: &Op) {
        let Some(hold) = op.hold else { return };
        let until_ns = op.deadline_ns.or(op.ttl_ns.map(|ttl_ns| entry.time_ns.saturating_add(ttl_ns)));
        if until_ns.is_some() {
            self.scene.work(hold).deadline_ns = until_ns;
        }
        let tale = self.scene.of(op.hold);
        let over = tale.over_for_ns(entry.time_ns);
        if tale.lock.is_some() && !tale.believes {
            // It has given the lock back, or up, while the answer was on its way.
            return;
        }
        let until = until_ns.map(|until_ns| match self.stops_early(op.hold, until_ns) {
            true => format!(": it may now go on until {}", instant(until_ns)),
            false => format!(": it now lasts until {}", instant(until_ns)),
        });
        let (before, after) = ("renews its lease".to_owned(), until.unwrap_or_default());
        let text = format!("{before}{after}");
        let line = self.say(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        line.repeat = Some(Repeat { before, after });
        if let Some(over_ns) = over {
            line.note(Emphasis::Turn, format!("but it ended {} ago", span(over_ns)));
        }
    }

    pub(in crate::story) fn gives_back(&mut self, entry: &Entry, op: &Op) {
        let cast = &self.plot.cast;
        let course = self.plot.course(op.op);
        let is_prompt =
            course.completed_ns.is_some_and(|done_ns| done_ns.saturating_sub(entry.time_ns) < AT_ONCE_NS);
        let commits = course.handled_ns.is_some_and(|ns| self.plot.commits_at(op.hold, ns));
        if commits && course.was_prompt() {
            // Told with the write.
            return;
        }
        let name = cast.lock_name(op.lock);
        let mut note = None;
        let text = match course.outcome.filter(|_| is_prompt) {
            _ if !cast.has_service(op.lock) => "is done with this job".to_owned(),
            _ if commits => "sends COMMIT: with that its write counts, and the lock is free".to_owned(),
            Some(Outcome::Done) => format!("gives {name} back"),
            Some(Outcome::NotDone) => {
                note = self.first_sign(entry, op);
                format!(
                    "wants to give {name} back, and {} answers that it is no longer its own",
                    cast.service(op.lock)
                )
            }
            Some(Outcome::Unknown) | None => format!("wants to give {name} back"),
        };
        let line = self.say(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        if let Some(note) = note {
            line.note(Emphasis::Turn, note);
        }
    }

    pub(in crate::story) fn has_given_back(&mut self, entry: &Entry, op: &Op) {
        let course = self.plot.course(op.op);
        let took_ns = course.invoked_ns.map_or(0, |asked_ns| entry.time_ns.saturating_sub(asked_ns));
        if took_ns >= AT_ONCE_NS && self.plot.cast.has_service(op.lock) {
            let text = format!("is told that it has given {} back", self.plot.cast.lock_name(op.lock));
            self.say(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        }
    }

    pub(in crate::story) fn does_not_get_the_lock(&mut self, entry: &Entry, op: &Op) {
        self.scene.waiting.remove(&op.worker);
        let text = format!("does not get {}", self.plot.cast.lock_name(op.lock));
        self.say(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
    }

    /// A renewal or release was answered: you are not the owner.
    pub(in crate::story) fn is_told_of_the_loss(&mut self, entry: &Entry, op: &Op) {
        let course = self.plot.course(op.op);
        let was_prompt =
            course.invoked_ns.is_some_and(|at_ns| entry.time_ns.saturating_sub(at_ns) < AT_ONCE_NS);
        if op.f == F::Release && was_prompt {
            return;
        }
        let service = self.plot.cast.service(op.lock);
        let what =
            if op.f == F::Release { "there is nothing to give back" } else { "its renewal is refused" };
        let text = format!("is told by {service} that {what}: the lock is no longer its own");
        let note = self.first_sign(entry, op);
        let line = self.say(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        if let Some(note) = note {
            line.note(Emphasis::Turn, note);
        }
    }

    /// A worker learns from an answer that it lost the lock, unless it knows.
    fn first_sign(&self, entry: &Entry, op: &Op) -> Option<String> {
        let tale = self.scene.of(Some(op.hold?));
        let is_given_back = matches!(tale.ended, Some((_, EndCause::Released)));
        // Who has given the lock back by now hears the same from the answer to that.
        let is_past = op.f == F::Renew && !tale.believes;
        if tale.knew_before(entry) || is_given_back || is_past {
            return None;
        }
        let (over_ns, sent_ns) = (tale.over_for_ns(entry.time_ns), tale.work.sent_ns);
        let noun = self.plot.words().act;
        let out_ns = sent_ns.map(|sent_ns| entry.time_ns.saturating_sub(sent_ns));
        let out_ns = out_ns.filter(|&out_ns| over_ns.is_some_and(|over_ns| over_ns >= out_ns));
        let late = out_ns.map(|out_ns| format!(", {} after its {noun} went out", span(out_ns)));
        let sign = match tale.work.is_warned {
            true => "only now does the code that writes hear that the lock is lost",
            false => "the first sign that it lost the lock",
        };
        Some(format!("{sign}{}", late.unwrap_or_default()))
    }

    /// Whether a worker has lost the lock between its last look at the clock and its write.
    fn is_about_to_write(&self, hold: Option<Hold>) -> bool {
        let tale = self.scene.of(hold);
        let has_looked = tale.work.checked.is_some_and(|(_, passed)| passed);
        tale.believes && tale.ended.is_some() && has_looked && tale.work.sent_ns.is_none()
    }

    pub(in crate::story) fn gets_no_answer(&mut self, entry: &Entry, op: &Op) {
        let course = self.plot.course(op.op);
        let waited_ns = course.invoked_ns.map_or(0, |asked_ns| entry.time_ns.saturating_sub(asked_ns));
        if op.f == F::Acquire {
            self.scene.waiting.remove(&op.worker);
        }
        let noun = noun(op.f);
        let silences = [NoReply::TimedOut, NoReply::Disconnected, NoReply::NotSent].map(NoReply::message);
        let text = match op.error.as_deref().map(plain).filter(|why| !why.is_empty()) {
            Some(why) if op.f == F::Renew && !silences.contains(&why.as_str()) => {
                format!("cannot renew its lease: {why}")
            }
            Some(why) if waited_ns < AT_ONCE_NS => format!("gets no answer to its {noun}: {why}"),
            None if waited_ns < AT_ONCE_NS => format!("gets no answer to its {noun}"),
            _ => format!("gets no answer to its {noun} within {}, and waits no longer", span(waited_ns)),
        };
        let repeat = Repeat { before: format!("{text}:"), after: String::new() };
        let is_too_late = op.f == F::Renew && self.is_about_to_write(op.hold);
        if let Some(hold) = op.hold.filter(|_| is_too_late) {
            self.scene.work(hold).is_warned = true;
        }
        let line = self.say(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        line.repeat = Some(repeat);
        if matches!(op.f, F::Write | F::Charge) {
            line.note(Emphasis::Turn, "it cannot know whether it was carried out, or still will be");
        }
        if is_too_late {
            line.note(
                Emphasis::Turn,
                "too late: the code that writes has looked at its clock before, and does not look again",
            );
        }
    }
}
