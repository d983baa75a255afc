//! Writes a story's lines for a client's acquire, renew and release operations, as the client sees them.
//!
//! An operation that completes promptly gets one line, and a slow one a line at each end. Notes point out where the
//! client's view differs from the service's, such as a double holder or a lease that has already ended.

use fencepost_checker::history::{Decider, EndCause, Entry, Event, F, Hold, LockId, Op, WorkerId};
use fencepost_models::base::rpc::NoReply;
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_models::client::lock::ClientMisuse;
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::wording::{enumeration, in_words, instant, is_or_are, plain, span, token};

use crate::story::narrator::{Action, Narrator, Repeat};
use crate::story::plot::{AT_ONCE_NS, OpOutcome, noun};

/// Shorter waits for the lock are not mentioned.
const WAIT_MIN_NS: u64 = 1_000_000_000;
/// A deadline more than this far ahead of the lease's expiry is treated as a deliberate safety margin.
const MARGIN_MIN_NS: u64 = 1_000_000_000;

impl Narrator<'_> {
    /// Reports a request for the lock, if the client will have to wait.
    pub(crate) fn on_acquire(&mut self, entry: &Entry, op: &Op) {
        let lock = op.lock.unwrap_or_default();
        self.state.waiting.insert(op.worker, entry.time_ns);
        let lifecycle = self.plot.lifecycle(op.op);
        let waits = lifecycle
            .completed_ns
            .is_none_or(|completed_ns| completed_ns.saturating_sub(entry.time_ns) > WAIT_MIN_NS);
        let owner = self.state.owner(lock);
        let holder = self.state.of(owner).worker;
        if !waits || !self.plot.cast.has_service(op.lock) {
            return;
        }
        let name = self.plot.cast.lock_name(op.lock);
        let text = match holder {
            Some(holder) if holder == op.worker => {
                format!("requests {name} and waits: its own earlier grant still holds it")
            }
            Some(holder) => {
                format!("requests {name} and waits: {} holds it", self.plot.cast.worker(holder))
            }
            None => format!("requests {name} and keeps trying"),
        };
        self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold).beside(owner);
    }

    /// Reports that a client holds the lock, with its token and deadline.
    pub(crate) fn on_acquire_ok(&mut self, entry: &Entry, op: &Op) {
        let cast = &self.plot.cast;
        let lock = op.lock.unwrap_or_default();
        let invoked_ns = self.state.waiting.remove(&op.worker);
        let deadline_ns = op.deadline_ns.or(op.ttl_ns.map(|ttl_ns| entry.time_ns.saturating_add(ttl_ns)));
        if let Some(hold) = op.hold {
            self.state.work(hold).deadline_ns = deadline_ns;
            if self.plot.case.misuse() == Some(ClientMisuse::OnlyListens) {
                self.unwatched.insert(hold);
            }
        }
        let status = self.state.of(op.hold);
        let granted_token = status.token.or(op.token);

        let waited_ns = invoked_ns.map_or(0, |invoked_ns| entry.time_ns.saturating_sub(invoked_ns));
        let (name, from) = (cast.lock_name(op.lock), self.granting_server(op));
        let text = if !cast.has_service(op.lock) {
            "starts work without a lock".to_owned()
        } else if self.ignored_refusal(op) {
            format!("tries {name} and is refused, but ignores that and starts work")
        } else {
            let mut text = match op.decided_by {
                Some(Decider::Client) => format!("concludes from the responses that it holds {name}"),
                _ if waited_ns >= WAIT_MIN_NS => {
                    format!("acquires {name}{from} after waiting {}", span(waited_ns))
                }
                _ => format!("acquires {name}{from}"),
            };
            let lease = deadline_ns
                .filter(|_| op.ttl_ns.is_some() && cast.is_lease(op.lock) && !status.work.is_endless);
            let lease = lease.map(|until_ns| match self.stops_early(op.hold, until_ns) {
                _ if cast.is_measured() => format!("lease estimated to end at {}", instant(until_ns)),
                true => format!("may work until {}", instant(until_ns)),
                false => format!("lease until {}", instant(until_ns)),
            });
            let terms: Vec<String> = granted_token.map(token).into_iter().chain(lease).collect();
            if !terms.is_empty() {
                text += &format!(": {}", terms.join(", "));
            }
            text
        };
        let overlap = self.note_overlap(entry, op.worker, lock);
        let token_disorder = self.token_disorder(op.hold);
        let over = status.over_for_ns(entry.time_ns);
        let term = status.ended_term(self.plot.cast.term(op.lock));
        let action = Action::Acquired { worker: op.worker, token: granted_token };
        let line =
            self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold).action(action);
        if let Some(over_ns) = over {
            line.note(
                Emphasis::TurningPoint,
                format!("it does not know that this {term} ended {} ago", span(over_ns)),
            );
        }
        if let Some(overlap) = overlap {
            line.note(Emphasis::TurningPoint, overlap).is_overlap = true;
        }
        line.key_turn(token_disorder);
    }

    /// Returns `true` if `op` belongs to a hold that the application assumed after a failed `tryLock`.
    fn ignored_refusal(&self, op: &Op) -> bool {
        let grant = op.hold.and_then(|hold| self.plot.chronicle.grant(hold));
        self.plot.case.mistake() == Some(Mistake::IgnoreFailedTry)
            && grant.is_none_or(|grant| grant.owned.is_empty())
    }

    /// Returns `true` if the client's deadline is well before the expiry at the service.
    fn stops_early(&self, hold: Option<Hold>, until_ns: u64) -> bool {
        let expires_ns = self.state.of(hold).work.expires_ns;
        expires_ns.is_some_and(|expires_ns| expires_ns.saturating_sub(until_ns) > MARGIN_MIN_NS)
    }

    /// Names the granting server, if it is one of several and decided alone.
    fn granting_server(&self, op: &Op) -> String {
        let cast = &self.plot.cast;
        let server = self
            .plot
            .lifecycle(op.op)
            .granted_by
            .filter(|_| op.decided_by != Some(Decider::Client) && cast.has_several_servers(op.lock));
        server.map(|server| format!(" from {}", cast.machine(server))).unwrap_or_default()
    }

    /// Returns a note if other clients also believe that they hold the lock, and updates the peak count.
    pub(super) fn note_overlap(&mut self, entry: &Entry, worker: WorkerId, lock: LockId) -> Option<String> {
        let mut believers = self.state.other_believers(worker, lock);
        // As in the checker, an overlap must last for some time.
        believers.retain(|other| !self.plot.stops_holding_at(entry, *other, lock));
        if believers.is_empty() || self.plot.stops_holding_at(entry, worker, lock) {
            return None;
        }
        if !self.plot.cast.has_service(Some(lock)) {
            let names: Vec<String> = believers.iter().map(|&worker| self.name_with_status(worker)).collect();
            let are = is_or_are(names.len());
            return Some(format!("{} {are} working at the same time", enumeration(&names)));
        }
        believers.push(worker);
        let number = believers.len();
        let is_new = number > self.state.most_believers;
        self.state.most_believers = self.state.most_believers.max(number);
        let names: Vec<String> = believers.iter().map(|&worker| self.name_with_status(worker)).collect();
        let (number, names) = (in_words(number), enumeration(&names));
        let when = if is_new { "double holder" } else { "double holder again" };
        Some(format!("{when}: {number} clients believe that they hold the lock, {names}"))
    }

    /// Returns a worker's name, marked if it is paused.
    fn name_with_status(&self, worker: WorkerId) -> String {
        let name = self.plot.cast.worker(worker);
        if self.is_paused(worker) { format!("{name} (paused)") } else { name }
    }

    pub(super) fn is_paused(&self, worker: WorkerId) -> bool {
        self.plot.cast.machine_of(worker).is_some_and(|node| self.state.paused.contains_key(&node))
    }

    /// Returns a note if the grant's token is duplicated or out of grant order.
    fn token_disorder(&self, hold: Option<Hold>) -> Option<String> {
        let number = self.state.of(hold).token?;
        let highest_earlier = self.state.highest_token_before(hold);
        let lowest_later = match self.state.successor(hold) {
            Some(_) => self.state.later_grants(hold).filter_map(|later| later.token).min(),
            None => None,
        };
        match (highest_earlier, lowest_later) {
            (Some(before), _) if before == number => {
                Some(format!("an earlier grant also had {}: a fence cannot order them", token(before)))
            }
            (Some(before), _) if before > number => {
                Some(format!("an earlier grant had {}: a fence treats that one as newer", token(before)))
            }
            (_, Some(after)) if after <= number => {
                Some(format!("a later grant has {}: a fence treats this one as newer", token(after)))
            }
            _ => None,
        }
    }

    pub(crate) fn on_renew_ok(&mut self, entry: &Entry, op: &Op) {
        let Some(hold) = op.hold else { return };
        let until_ns = op.deadline_ns.or(op.ttl_ns.map(|ttl_ns| entry.time_ns.saturating_add(ttl_ns)));
        if until_ns.is_some() {
            self.state.work(hold).deadline_ns = until_ns;
        }
        let status = self.state.of(op.hold);
        let over = status.over_for_ns(entry.time_ns);
        if status.lock.is_some() && !status.believes {
            // The client released or abandoned the lock while the response was in flight.
            return;
        }
        let until = until_ns.map(|until_ns| match self.stops_early(op.hold, until_ns) {
            true => format!(": it may now work until {}", instant(until_ns)),
            false => format!(": it now expires at {}", instant(until_ns)),
        });
        let (before, after) = ("renews its lease".to_owned(), until.unwrap_or_default());
        let text = format!("{before}{after}");
        let line = self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        line.repeat = Some(Repeat { before, after });
        line.turn(over.map(|over_ns| format!("but the lease ended {} ago", span(over_ns))));
    }

    /// Reports a release at its invocation, together with its outcome if that is prompt.
    pub(crate) fn on_release(&mut self, entry: &Entry, op: &Op) {
        let cast = &self.plot.cast;
        let lifecycle = self.plot.lifecycle(op.op);
        let is_prompt =
            lifecycle.completed_ns.is_some_and(|done_ns| done_ns.saturating_sub(entry.time_ns) < AT_ONCE_NS);
        let commits = lifecycle.handled_ns.is_some_and(|ns| self.plot.commits_at(op.hold, ns));
        if commits && lifecycle.was_prompt() {
            // The line for the write reports the release too.
            return;
        }
        let name = cast.lock_name(op.lock);
        let (mut note, mistake) = (None, self.plot.case.mistake());
        let text = match lifecycle.outcome.filter(|_| is_prompt) {
            _ if !cast.has_service(op.lock) => "finishes this job".to_owned(),
            _ if commits => "sends COMMIT to apply its write and release the lock".to_owned(),
            Some(OpOutcome::Done) => format!("releases {name}"),
            _ if self.ignored_refusal(op) => format!("finishes this job, without ever having held {name}"),
            Some(OpOutcome::Failed) if mistake == Some(Mistake::ReleaseOnOtherConnection) => {
                format!("sends its unlock on another connection, whose session does not hold {name}")
            }
            Some(OpOutcome::Failed) if mistake == Some(Mistake::UnbalancedReentry) => {
                format!("finishes its work, but has released {name} less often than it acquired it")
            }
            Some(OpOutcome::Failed) if cast.is_measured() => {
                format!("tries to release {name}, but its library reports a failure")
            }
            Some(OpOutcome::Failed) if self.outlives(op, lifecycle.completed_ns) => {
                format!("tries to release {name}, but the release fails and the grant remains")
            }
            Some(OpOutcome::Failed) => {
                note = self.first_sign_of_loss(entry, op);
                format!(
                    "tries to release {name}, but {} responds that it is no longer the holder",
                    cast.service(op.lock)
                )
            }
            Some(OpOutcome::Unknown) | None => format!("tries to release {name}"),
        };
        let line = self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        line.turn(note);
    }

    /// Reports a successful release, unless it was so prompt that [`Self::on_release`] has done so.
    pub(crate) fn on_release_ok(&mut self, entry: &Entry, op: &Op) {
        let took_ns = self.plot.lifecycle(op.op).elapsed_ns(entry.time_ns).unwrap_or(0);
        if took_ns >= AT_ONCE_NS && self.plot.cast.has_service(op.lock) {
            let text = format!("learns that its release of {} succeeded", self.plot.cast.lock_name(op.lock));
            self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        }
    }

    pub(crate) fn on_acquire_failed(&mut self, entry: &Entry, op: &Op) {
        self.state.waiting.remove(&op.worker);
        let text = format!("fails to acquire {}", self.plot.cast.lock_name(op.lock));
        self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
    }

    /// Reports a renewal or release that failed because the client is not the owner.
    pub(crate) fn on_not_owner(&mut self, entry: &Entry, op: &Op) {
        let took_ns = self.plot.lifecycle(op.op).elapsed_ns(entry.time_ns);
        if op.f == F::Release && took_ns.is_some_and(|took_ns| took_ns < AT_ONCE_NS) {
            // The line for the invocation reports a prompt outcome.
            return;
        }
        let service = self.plot.cast.service(op.lock);
        let what =
            if op.f == F::Release { "there is nothing to release" } else { "its renewal was rejected" };
        if self.plot.cast.is_measured() {
            let text = "learns from its library that the release failed".to_owned();
            self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
            return;
        }
        if op.f == F::Release && self.outlives(op, Some(entry.time_ns)) {
            let text = "learns that its release failed, although the grant remains".to_owned();
            self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
            return;
        }
        let text = format!("learns from {service} that {what}: it no longer holds the lock");
        let note = self.first_sign_of_loss(entry, op);
        let line = self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        line.turn(note);
    }

    /// Returns a note if this response is the client's first sign that it lost the lock.
    fn first_sign_of_loss(&self, entry: &Entry, op: &Op) -> Option<String> {
        let status = self.state.of(Some(op.hold?));
        let is_released = matches!(status.ended, Some((_, EndCause::Released)));
        // A client that has already sent its release learns of the loss from that response.
        let is_past = op.f == F::Renew && !status.believes;
        // A lease that ends during its release was not lost.
        let times = self.plot.lifecycle(op.op).invoked_ns.zip(status.ended);
        let was_done =
            op.f == F::Release && times.is_some_and(|(invoked_ns, (ended_ns, _))| invoked_ns < ended_ns);
        if status.knew_before(entry) || is_released || is_past || was_done {
            return None;
        }
        // Mention the client's write only if it was sent after the tenure had ended.
        let over_ns = status.over_for_ns(entry.time_ns);
        let since_write_ns = status.work.sent_ns.map(|sent_ns| entry.time_ns.saturating_sub(sent_ns));
        let late = since_write_ns
            .filter(|&since_ns| over_ns.is_some_and(|over_ns| over_ns >= since_ns))
            .map(|since_ns| format!(", {} after it sent its {}", span(since_ns), self.plot.words().act));
        let is_since_end =
            |earlier: &&Entry| status.ended.is_some_and(|(ended_ns, _)| earlier.time_ns >= ended_ns);
        let is_failed_renewal = |earlier: &Entry| match &earlier.event {
            Event::Fail(failed) | Event::Info(failed) => failed.f == F::Renew && failed.hold == op.hold,
            _ => false,
        };
        let has_failed_renewal =
            self.plot.entries_before(entry).iter().rev().take_while(is_since_end).any(is_failed_renewal);
        let sign = match status.work.is_warned {
            true => "only now does the writing task learn that the lock is lost",
            false if has_failed_renewal => "this confirms that it lost the lock",
            false => "the first sign that it lost the lock",
        };
        Some(format!("{sign}{}", late.unwrap_or_default()))
    }

    /// Returns `true` if the operation's grant is known to end after `time_ns`.
    fn outlives(&self, op: &Op, time_ns: Option<u64>) -> bool {
        op.hold.and_then(|hold| self.plot.end_ns(hold)).zip(time_ns).is_some_and(|(end_ns, ns)| end_ns > ns)
    }

    /// Returns `true` if the client has lost the lock, but passed its check and has yet to write.
    fn is_about_to_write(&self, hold: Option<Hold>) -> bool {
        let status = self.state.of(hold);
        let has_checked = status.work.checked.is_some_and(|(_, passed)| passed);
        status.believes && status.ended.is_some() && has_checked && status.work.sent_ns.is_none()
    }

    /// Reports an operation of any kind whose outcome the client does not know.
    pub(crate) fn on_indeterminate(&mut self, entry: &Entry, op: &Op) {
        let waited_ns = self.plot.lifecycle(op.op).elapsed_ns(entry.time_ns).unwrap_or(0);
        if op.f == F::Acquire {
            self.state.waiting.remove(&op.worker);
        }
        let noun = noun(op.f);
        // The errors that only say that no response came. Any other is the service's reason for not renewing.
        let no_response_errors =
            [NoReply::TimedOut, NoReply::Disconnected, NoReply::NotSent].map(NoReply::message);
        let text = match op.error.as_deref().map(plain).filter(|why| !why.is_empty()) {
            Some(why) if op.lock.is_some() && self.plot.cast.is_measured() => {
                format!("gets an error from its library for its {noun}: {why}")
            }
            Some(why) if op.f == F::Renew && !no_response_errors.contains(&why.as_str()) => {
                format!("cannot renew its lease: {why}")
            }
            Some(why) if waited_ns < AT_ONCE_NS => format!("gets no response to its {noun}: {why}"),
            None if waited_ns < AT_ONCE_NS => format!("gets no response to its {noun}"),
            _ => format!("gets no response to its {noun} within {}", span(waited_ns)),
        };
        let repeat = Repeat { before: format!("{text}:"), after: String::new() };
        let is_too_late = op.f == F::Renew && self.is_about_to_write(op.hold);
        if let Some(hold) = op.hold.filter(|_| is_too_late) {
            self.state.work(hold).is_warned = true;
        }
        let line = self.push_line(entry, self.plot.cast.worker(op.worker), text).about(op.hold);
        line.repeat = Some(repeat);
        if matches!(op.f, F::Write | F::Charge) {
            line.note(
                Emphasis::TurningPoint,
                "the outcome is unknown: the request may have been applied, or still may be",
            );
        }
        if is_too_late {
            line.note(
                Emphasis::TurningPoint,
                "too late: the writing task has already passed its lease check",
            );
        }
    }
}
