//! Writes a story's lines for the start and end of each injected fault, with the progress and the lease of the client
//! that it hits.
//!
//! It also tracks which nodes are paused or down, and marks the grants that a fault affects. The story of a run without
//! findings focuses on those grants.

use fencepost_checker::history::{CheckDepth, Entry, Nemesis, NodeId, StopKind, WorkerId};
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::wording::span;

use super::condition::condition;
use crate::story::narrator::{Action, Narrator};

/// The description of the start or end of a fault.
pub(super) struct FaultText {
    pub actor: String,
    pub text: String,
    /// Whether the fault ends here.
    pub is_end: bool,
    pub note: Option<&'static str>,
}

impl FaultText {
    pub(super) fn begins(actor: String, text: String) -> Self {
        FaultText { actor, text, is_end: false, note: None }
    }

    pub(super) fn ends(actor: String, text: String) -> Self {
        FaultText { actor, text, is_end: true, note: None }
    }
}

impl Narrator<'_> {
    /// Reports the fault at `position` in the history, unless it has no effect on the run.
    pub(crate) fn on_fault(&mut self, position: usize, entry: &Entry, fault: &Nemesis) {
        // The cuts of one instant share a line, so they are judged together.
        let is_link = matches!(fault, Nemesis::Cut { .. } | Nemesis::Heal { .. });
        if !is_link && self.plot.case.has_no_effect(fault) {
            return;
        }
        let now_ns = entry.time_ns;
        if let Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node } = *fault {
            self.down.insert(node);
        }
        let described = match *fault {
            Nemesis::Stop { node, kind } => self.on_pause(node, kind, now_ns),
            Nemesis::Resume { node } => {
                let since = self.state.paused.remove(&node).map(|(since_ns, _)| since_ns);
                self.on_resume(node, "RESUMES", since, now_ns)
            }
            Nemesis::Busy { node } => {
                self.state.busy.insert(node, now_ns);
                let text = format!(
                    "BLOCKS on a long computation{}: its timers and renewals cannot run",
                    self.progress(node)
                );
                self.node_fault(node, text)
            }
            Nemesis::Yield { node } => {
                let since = self.state.busy.remove(&node);
                self.on_resume(node, "FINISHES its computation", since, now_ns)
            }
            Nemesis::Terminate { node } => self.node_fault(node, "RECEIVES SIGTERM".to_owned()),
            Nemesis::Exit { node } => self.on_death(node, "EXITS"),
            Nemesis::Kill { node } => self.on_death(node, "IS KILLED"),
            Nemesis::PowerOff { node } => {
                self.on_death(node, "LOSES POWER: all data not synced to disk is lost")
            }
            Nemesis::Restart { node } => {
                self.down.remove(&node);
                self.state.paused.remove(&node);
                let text = "RESTARTS from the state on its disk".to_owned();
                FaultText::ends(self.plot.cast.machine(node), text)
            }
            Nemesis::Restore { node, age_ns } => self
                .node_fault(node, format!("its disk IS RESTORED from a backup taken {} ago", span(age_ns))),
            Nemesis::ClockStep { node, by_ns } => {
                let direction = if by_ns < 0 { "BACK" } else { "FORWARD" };
                self.node_fault(
                    node,
                    format!("its clock JUMPS {direction} by {}", span(by_ns.unsigned_abs())),
                )
            }
            Nemesis::ClockRate { node, wall_ppm, monotonic_ppm } => {
                let (wall, timers) = (rate(wall_ppm), rate(monotonic_ppm));
                let text =
                    format!("its wall clock now runs {wall}, and its monotonic clock (for timers) {timers}");
                self.node_fault(node, text)
            }
            Nemesis::Links { node, .. } | Nemesis::Disk { node, .. } | Nemesis::FsyncFailed { node } => {
                let condition = condition(fault);
                if matches!(fault, Nemesis::Disk { .. }) {
                    if !condition.is_usual {
                        self.faulty_disks.insert(node);
                    } else if !self.faulty_disks.remove(&node) {
                        // A disk whose next fsync will fail looks normal until then.
                        return;
                    }
                }
                FaultText { is_end: condition.is_usual, ..self.node_fault(node, condition.text) }
            }
            Nemesis::HoldMessage { from, to, op } => self.on_message_held(position, entry, (from, to), op),
            Nemesis::DeliverMessage { from, to, op } => self.on_message_delivered(entry, (from, to), op),
            Nemesis::Cut { .. } | Nemesis::Heal { .. } => {
                let Some(described) = self.on_link_change(position, fault) else { return };
                described
            }
        };
        let line = self.push_line(entry, described.actor, described.text).emphasis(Emphasis::Fault);
        if !described.is_end {
            line.action(Action::FaultFired);
        }
        if let Some(note) = described.note {
            line.note(Emphasis::Fault, note);
        }
    }

    fn on_pause(&mut self, node: NodeId, kind: StopKind, now_ns: u64) -> FaultText {
        let text = format!("IS PAUSED {}{}", pause_cause(kind), self.progress(node));
        self.state.paused.insert(node, (now_ns, kind));
        self.node_fault(node, text)
    }

    fn on_resume(&self, node: NodeId, how: &str, since_ns: Option<u64>, now_ns: u64) -> FaultText {
        let after = since_ns.map(|since_ns| format!(" after {}", span(now_ns.saturating_sub(since_ns))));
        let text = format!("{how}{}{}", after.unwrap_or_default(), self.lease_on_resume(node, now_ns));
        let in_time = "in time: no other client could acquire the lock";
        let note = self.is_in_time(node, now_ns).then_some(in_time);
        FaultText { note, ..FaultText::ends(self.plot.cast.machine(node), text) }
    }

    fn on_death(&mut self, node: NodeId, how: &str) -> FaultText {
        let text = format!("{how}{}", self.clear_process(node));
        FaultText::begins(self.plot.cast.machine(node), text)
    }

    /// Marks the grants that a fault on `node` affects, and returns the fault's description.
    fn node_fault(&mut self, node: NodeId, text: String) -> FaultText {
        self.mark_affected(node);
        FaultText::begins(self.plot.cast.machine(node), text)
    }

    /// Returns `true` if a worker on `node` still has a valid lease.
    fn is_in_time(&self, node: NodeId, now_ns: u64) -> bool {
        let workers = self.plot.cast.workers_on(node);
        workers.iter().flat_map(|&worker| self.state.beliefs(worker)).any(|hold| {
            let status = self.state.of(Some(hold));
            status.ended.is_none()
                && status.ends_ns().is_some_and(|until_ns| until_ns > now_ns)
                && self.plot.cast.has_service(status.lock)
                && !self.plot.servers.as_ref().is_some_and(|servers| servers.has_lost(hold, now_ns))
        })
    }

    /// Marks the grants of the workers on `node` as affected. A node without workers, such as a server, serves
    /// every client, so all current owners are marked.
    pub(super) fn mark_affected(&mut self, node: NodeId) {
        let workers = self.plot.cast.workers_on(node);
        let mut holds: Vec<_> = workers.iter().flat_map(|&worker| self.state.beliefs(worker)).collect();
        holds.extend(workers.iter().filter_map(|&worker| self.state.unacknowledged(worker)));
        if workers.is_empty() {
            holds.extend(self.state.locks().into_iter().filter_map(|lock| self.state.owner(lock)));
        }
        self.affected.extend(holds);
    }

    /// Describes how far the node's worker had progressed. Empty unless the node has exactly one worker.
    fn progress(&self, node: NodeId) -> String {
        let &[worker] = self.plot.cast.workers_on(node).as_slice() else { return String::new() };
        let noun = self.plot.words().act;
        let Some(status) = self.state.beliefs(worker).last().map(|&hold| self.state.of(Some(hold))) else {
            let what = match self.state.waiting.contains_key(&worker) {
                true if self.state.unacknowledged(worker).is_some() => ", before it learns of its grant",
                true => ", while it waits for the lock",
                false => ", between two jobs",
            };
            return what.to_owned();
        };
        let checks_lease =
            self.plot.cast.policy(worker).is_some_and(|policy| policy.check == CheckDepth::BeforeWrite);
        let work = status.work;
        if work.wrote_ns.is_some() {
            format!(", after its {noun}")
        } else if work.sent_ns.is_some() {
            format!(", with its {noun} in flight")
        } else if work.checked.is_some_and(|(_, passed)| passed) {
            format!(", after its check and before it sends its {noun}")
        } else if work.read_ns.is_some() && checks_lease {
            ", in the middle of its work, before its check".to_owned()
        } else if work.read_ns.is_some() {
            format!(", before it sends its {noun}")
        } else {
            ", just after acquiring the lock".to_owned()
        }
    }

    /// Describes the state of a resuming node's lease.
    fn lease_on_resume(&self, node: NodeId, now_ns: u64) -> String {
        let workers = self.plot.cast.workers_on(node);
        let holds = workers.iter().flat_map(|&worker| self.state.beliefs(worker));
        let Some(status) = holds.last().map(|hold| self.state.of(Some(hold))) else { return String::new() };
        match (status.over_for_ns(now_ns), status.ends_ns()) {
            (Some(over_ns), _) => format!(
                ". It does not know that its {} ended {} ago",
                self.plot.cast.term(status.lock),
                span(over_ns)
            ),
            (None, Some(until_ns)) if until_ns > now_ns && self.plot.cast.is_lease(status.lock) => {
                format!(", {} before its lease expires", span(until_ns - now_ns))
            }
            (None, _) => String::new(),
        }
    }

    /// Clears the state of a dead process and describes any lock that it leaves held.
    fn clear_process(&mut self, node: NodeId) -> String {
        self.mark_affected(node);
        self.state.paused.remove(&node);
        self.state.busy.remove(&node);
        let workers: Vec<WorkerId> = self.plot.cast.workers_on(node);
        let (mut leaves_lock, mut is_endless) = (false, false);
        for &worker in &workers {
            let unacknowledged = self.state.unacknowledged(worker);
            self.state.waiting.remove(&worker);
            for hold in self.state.beliefs(worker).into_iter().chain(unacknowledged) {
                let status = self.state.of(Some(hold));
                leaves_lock |= status.ended.is_none();
                is_endless |= status.ended.is_none() && status.work.is_endless;
            }
        }
        match (leaves_lock, is_endless) {
            (false, _) => "",
            (true, _) if self.plot.cast.is_session(None) => {
                ". The lock is released when the server notices that the connection is gone"
            }
            (true, false) => ". The lock is not released: it must expire",
            (true, true) => ". The lock is not released and has no expiry: it stays held",
        }
        .to_owned()
    }
}

/// Returns the phrase that follows `IS PAUSED`.
pub(crate) fn pause_cause(kind: StopKind) -> &'static str {
    match kind {
        StopKind::Gc => "by garbage collection",
        StopKind::Sigstop => "by a signal (SIGSTOP)",
        StopKind::PageFault => "by a page fault: its memory was swapped out",
        StopKind::VmSteal => "by the hypervisor (CPU steal)",
    }
}

/// Formats a clock rate, such as `500 ppm fast`.
fn rate(ppm: i64) -> String {
    match ppm {
        0 => "at the correct rate".to_owned(),
        ppm if ppm > 0 => format!("{}\u{a0}ppm fast", ppm.unsigned_abs()),
        ppm => format!("{}\u{a0}ppm slow", ppm.unsigned_abs()),
    }
}
