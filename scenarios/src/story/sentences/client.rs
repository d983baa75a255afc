//! Writes a story's lines for what a client does on its own: it checks its lease, concludes that it holds or has lost
//! the lock, and starts or abandons jobs. Notes point out where the client is wrong about the lock.

use fencepost_checker::history::{
    Begin, Belief, Cease, CeaseReason, Check, CheckDepth, Entry, GiveUp, GiveUpReason, LossReason, Lost,
};
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::wording::span;

use crate::story::narrator::{Action, Narrator};
use crate::story::plot::AT_ONCE_NS;

impl Narrator<'_> {
    pub(crate) fn on_believe(&mut self, entry: &Entry, belief: &Belief) {
        let overlap = self.note_overlap(entry, belief.worker, belief.lock);
        let name = self.plot.cast.lock_name(Some(belief.lock));
        let text = format!("concludes on its own that it holds {name}");
        let line = self.push_line(entry, self.plot.cast.worker(belief.worker), text).about(Some(belief.hold));
        if let Some(overlap) = overlap {
            line.note(Emphasis::TurningPoint, overlap).is_overlap = true;
        }
    }

    /// Reports the deadlines before `entry` that a running holder ignored. They leave no entry of their own.
    pub(crate) fn on_ignored_deadlines(&mut self, entry: &Entry) {
        let passed_deadline = |&hold| {
            let deadline_ns = self.state.of(Some(hold)).work.deadline_ns?;
            (deadline_ns < entry.time_ns).then_some((deadline_ns, hold))
        };
        let mut passed: Vec<_> = self.unwatched.iter().filter_map(passed_deadline).collect();
        passed.sort_unstable();
        for (deadline_ns, hold) in passed {
            self.unwatched.remove(&hold);
            let status = self.state.of(Some(hold));
            let Some(worker) = status.worker.filter(|&worker| status.believes && !self.is_paused(worker))
            else {
                continue;
            };
            let text = match self.plot.reports_suspension() {
                true => {
                    "has had no response for two thirds of its session timeout: the connection is SUSPENDED"
                }
                false => "reaches its deadline without a renewal",
            };
            // The line is dated at the deadline, but not before the previous line, so that the story stays in order.
            let time_ns = self.lines.last().map_or(0, |line| line.step.time_ns).max(deadline_ns);
            let line =
                self.push_line(entry, self.plot.cast.worker(worker), text.to_owned()).about(Some(hold));
            line.key_turn(Some("it should stop here, but keeps working"));
            (line.step.time_ns, line.step.index) = (time_ns, entry.index.saturating_sub(1));
        }
    }

    /// Reports a client's check of its lease, with a note if the check passes although the tenure has ended.
    pub(crate) fn on_check(&mut self, entry: &Entry, check: &Check) {
        self.state.work(check.hold).checked = Some((entry.time_ns, check.passed));
        let status = self.state.of(Some(check.hold));
        let deadline_ns = check.deadline_ns.filter(|_| self.plot.cast.is_lease(Some(check.lock)));
        let left_ns = deadline_ns.map(|deadline_ns| i128::from(deadline_ns) - i128::from(entry.time_ns));
        let amount = |ns: i128| span(u64::try_from(ns.unsigned_abs()).unwrap_or(u64::MAX));
        let check_depth = self.plot.cast.policy(check.worker).map(|worker| worker.check);
        let text = match (check.passed, left_ns) {
            (true, Some(left)) if left > 0 => {
                format!("checks its lease: {} left, so it continues", amount(left))
            }
            (true, _) => "checks the lock: still held, as far as it knows".to_owned(),
            (false, Some(left)) if left <= 0 && check_depth == Some(CheckDepth::Timer) => {
                match left.unsigned_abs() < u128::from(AT_ONCE_NS) {
                    true => "reaches its deadline: its timer fires".to_owned(),
                    false => {
                        format!("its timer fires late: its deadline passed {} ago", amount(left))
                    }
                }
            }
            (false, Some(left)) if left <= 0 => {
                format!("checks its lease: it expired {} ago", amount(left))
            }
            (false, _) => "checks the lock: no longer held".to_owned(),
        };
        let term = status.ended_term(self.plot.cast.term(Some(check.lock)));
        let over = status.over_for_ns(entry.time_ns).filter(|_| check.passed);
        let line = self.push_line(entry, self.plot.cast.worker(check.worker), text).about(Some(check.hold));
        if let Some(over_ns) = over {
            line.note(
                Emphasis::TurningPoint,
                format!("but at the lock service, the {term} ended {} ago", span(over_ns)),
            );
        }
    }

    /// Reports that a client stops because it takes its lock for lost, and whether it is right.
    pub(crate) fn on_lost(&mut self, entry: &Entry, lost: &Lost) {
        let status = self.state.of(Some(lost.hold));
        let (knew, is_wrong) = (status.knew_before(entry), status.ended.is_none());
        let service = self.plot.cast.service(Some(lost.lock));
        let how = match lost.reason {
            LossReason::NotOwner if is_wrong => {
                format!("learns from its library that it can no longer rely on its lock from {service}")
            }
            LossReason::NotOwner => format!("learns from {service} that it no longer holds the lock"),
            LossReason::StaleToken if is_wrong => {
                "concludes from the rejection that it lost the lock".to_owned()
            }
            LossReason::StaleToken => "learns from the rejection that it lost the lock".to_owned(),
            LossReason::SessionLost => {
                format!("learns that its session with {service} has ended, along with the lock")
            }
        };
        let is_measured = self.plot.cast.is_measured();
        let line = self.push_line(entry, self.plot.cast.worker(lost.worker), format!("{how}, and stops"));
        line.about(Some(lost.hold)).action(Action::GaveUp);
        if is_measured {
            // A real run lacks the service's records, which would show whether the client is right.
            return;
        }
        if is_wrong && lost.reason != LossReason::SessionLost {
            line.note(Emphasis::TurningPoint, "in fact it still holds the lock");
        } else if !knew {
            line.note(Emphasis::TurningPoint, "it did not know until now");
        }
    }

    /// Reports that a client stops acting on its lock without releasing it.
    pub(crate) fn on_cease(&mut self, entry: &Entry, cease: &Cease) {
        let status = self.state.of(Some(cease.hold));
        let (knew, wrote) = (status.knew_before(entry), status.work.sent_ns.is_some());
        let has_successor = self.state.successor(Some(cease.hold)).is_some();
        let worker = self.plot.cast.worker(cease.worker);
        let text = match cease.reason {
            // The previous line already reports this.
            CeaseReason::Lost if knew => return,
            CeaseReason::Lost => "stops because it lost the lock",
            CeaseReason::DeadlinePassed if wrote => "stops",
            CeaseReason::DeadlinePassed => "aborts its work without writing",
            CeaseReason::UnknownOutcome if self.plot.cast.is_session(Some(cease.lock)) => {
                "stops without releasing the lock, because its request may still arrive"
            }
            CeaseReason::UnknownOutcome => {
                "leaves the lock to expire instead of releasing it, because its request may still arrive"
            }
        };
        let line = self.push_line(entry, worker, text.to_owned()).about(Some(cease.hold));
        if cease.reason == CeaseReason::DeadlinePassed {
            line.action(Action::GaveUp);
            if has_successor && !wrote {
                line.note(Emphasis::Prevented, "it noticed before it wrote, so nothing is lost");
            }
        }
    }

    pub(crate) fn on_give_up(&mut self, entry: &Entry, give_up: &GiveUp) {
        let what = self.plot.words().job;
        let why = match give_up.reason {
            GiveUpReason::Attempts => "it reached its attempt limit",
            GiveUpReason::NoAnswer if self.plot.cast.is_measured() => "its library kept reporting errors",
            GiveUpReason::NoAnswer => "it timed out waiting for a response",
            GiveUpReason::Refused => "a service rejects its requests",
        };
        let worker = self.plot.cast.worker(give_up.worker);
        self.push_line(entry, worker, format!("abandons {what}\u{a0}{}: {why}", give_up.job));
    }

    /// Reports the start of a shared job, or the restart of any job.
    pub(crate) fn on_begin(&mut self, entry: &Entry, begin: &Begin) {
        let before = self.begun.insert(begin.job.0, begin.worker);
        let (job, is_shared) = (self.plot.words().job, self.plot.workload.shares_jobs);
        if !is_shared && before.is_none() {
            return;
        }
        let name = self.plot.cast.worker(begin.worker);
        let text = match is_shared {
            true => format!("starts {job}\u{a0}{}", begin.job),
            false => format!("retries unfinished {job}\u{a0}{}", begin.job),
        };
        let first = before.filter(|&first| first != begin.worker).map(|first| self.plot.cast.worker(first));
        let line = self.push_line(entry, name, text).about(begin.hold);
        line.turn(first.map(|first| format!("{first} already started it: the work is duplicated")));
    }
}
