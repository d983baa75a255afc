//! What goes wrong from outside.

use fencepost_checker::history::{CheckDepth, Entry, Nemesis, NodeId, StopKind, WorkerId};

use super::condition::condition;
use crate::story::Emphasis;
use crate::story::telling::{Deed, Telling};
use crate::story::wording::span;

/// What is said when a fault begins or ends.
pub(super) struct FaultText {
    pub actor: String,
    pub text: String,
    /// Whether something is over by it.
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

impl Telling<'_> {
    pub(in crate::story) fn suffers(&mut self, position: usize, entry: &Entry, fault: &Nemesis) {
        let now_ns = entry.time_ns;
        let described = match *fault {
            Nemesis::Stop { node, kind } => self.is_stopped(node, kind, now_ns),
            Nemesis::Resume { node } => {
                let since = self.scene.stopped.remove(&node).map(|(since_ns, _)| since_ns);
                self.runs_again(node, "RUNS AGAIN", since, now_ns)
            }
            Nemesis::Busy { node } => {
                self.scene.busy.insert(node, now_ns);
                let text = format!(
                    "COMPUTES, and lets nothing else of its code run{}: its timers and renewals wait",
                    self.whereabouts(node)
                );
                self.is_hit(node, text)
            }
            Nemesis::Yield { node } => {
                let since = self.scene.busy.remove(&node);
                self.runs_again(node, "IS THROUGH with its computation", since, now_ns)
            }
            Nemesis::Terminate { node } => self.is_hit(node, "IS ASKED TO END (SIGTERM)".to_owned()),
            Nemesis::Exit { node } => self.dies(node, "ENDS its process"),
            Nemesis::Kill { node } => self.dies(node, "IS KILLED: its process ends here"),
            Nemesis::PowerOff { node } => self.dies(node, "LOSES POWER: what was not on its disk is gone"),
            Nemesis::Restart { node } => {
                self.scene.stopped.remove(&node);
                let text = "STARTS AGAIN, with what its disk has".to_owned();
                FaultText::ends(self.plot.cast.machine(node), text)
            }
            Nemesis::Restore { node, age_ns } => {
                self.is_hit(node, format!("its disk IS PUT BACK to a backup of {} ago", span(age_ns)))
            }
            Nemesis::ClockStep { node, by_ns } => {
                let way = if by_ns < 0 { "BACK" } else { "FORWARD" };
                self.is_hit(node, format!("its clock JUMPS {way} by {}", span(by_ns.unsigned_abs())))
            }
            Nemesis::ClockRate { node, wall_ppm, monotonic_ppm } => {
                let (wall, timers) = (rate(wall_ppm), rate(monotonic_ppm));
                let text = format!(
                    "its clocks run {wall} from here on (wall clock), and {timers} (the one for timers)"
                );
                self.is_hit(node, text)
            }
            Nemesis::Links { node, .. } | Nemesis::Disk { node, .. } | Nemesis::FsyncFailed { node } => {
                let condition = condition(fault);
                FaultText { is_end: condition.is_usual, ..self.is_hit(node, condition.text) }
            }
            Nemesis::HoldMessage { from, to, op } => self.is_kept(position, entry, (from, to), op),
            Nemesis::DeliverMessage { from, to, op } => self.is_delivered(entry, (from, to), op),
            Nemesis::Cut { .. } | Nemesis::Heal { .. } => {
                let Some(described) = self.changes_links(position, fault) else { return };
                described
            }
        };
        let line = self.say(entry, described.actor, described.text).emphasis(Emphasis::Fault);
        if !described.is_end {
            line.deed(Deed::Struck);
        }
        if let Some(note) = described.note {
            line.note(Emphasis::Fault, note);
        }
    }

    fn is_stopped(&mut self, node: NodeId, kind: StopKind, now_ns: u64) -> FaultText {
        let text = format!("IS STOPPED {}{}", cause(kind), self.whereabouts(node));
        self.scene.stopped.insert(node, (now_ns, kind));
        self.is_hit(node, text)
    }

    fn runs_again(&self, node: NodeId, how: &str, since_ns: Option<u64>, now_ns: u64) -> FaultText {
        let after = since_ns.map(|since_ns| format!(" after {}", span(now_ns.saturating_sub(since_ns))));
        let text = format!("{how}{}{}", after.unwrap_or_default(), self.awakening(node, now_ns));
        let in_time = "in time: nobody else could get the lock meanwhile";
        let note = self.is_in_time(node, now_ns).then_some(in_time);
        FaultText { note, ..FaultText::ends(self.plot.cast.machine(node), text) }
    }

    fn dies(&mut self, node: NodeId, how: &str) -> FaultText {
        let text = format!("{how}{}", self.legacy(node));
        FaultText::begins(self.plot.cast.machine(node), text)
    }

    /// A fault of a machine that its workers may feel.
    fn is_hit(&mut self, node: NodeId, text: String) -> FaultText {
        self.touch(node);
        FaultText::begins(self.plot.cast.machine(node), text)
    }

    /// Whether a machine runs again before a lease of its workers ends.
    fn is_in_time(&self, node: NodeId, now_ns: u64) -> bool {
        let crew = self.plot.cast.crew(node);
        crew.iter().flat_map(|&worker| self.scene.beliefs(worker)).any(|hold| {
            let tale = self.scene.of(Some(hold));
            tale.ended.is_none()
                && tale.ends_ns().is_some_and(|until_ns| until_ns > now_ns)
                && self.plot.cast.has_service(tale.lock)
        })
    }

    /// The grants that matter to whoever is hit.
    pub(super) fn touch(&mut self, node: NodeId) {
        let crew = self.plot.cast.crew(node);
        let mut hit: Vec<_> = crew.iter().flat_map(|&worker| self.scene.beliefs(worker)).collect();
        hit.extend(crew.iter().filter_map(|&worker| self.scene.unheard(worker)));
        if crew.is_empty() {
            hit.extend(self.scene.locks().into_iter().filter_map(|lock| self.scene.owner(lock)));
        }
        self.touched.extend(hit);
    }

    /// In the middle of what a stopped machine was.
    fn whereabouts(&self, node: NodeId) -> String {
        let &[worker] = self.plot.cast.crew(node).as_slice() else { return String::new() };
        let noun = self.plot.words().act;
        let Some(tale) = self.scene.beliefs(worker).last().map(|&hold| self.scene.of(Some(hold))) else {
            let what = match self.scene.waiting.contains_key(&worker) {
                true if self.scene.unheard(worker).is_some() => ", before it hears that it has the lock",
                true => ", while it waits for the lock",
                false => ", between two jobs",
            };
            return what.to_owned();
        };
        let looks =
            self.plot.cast.habits(worker).is_some_and(|habits| habits.check == CheckDepth::BeforeWrite);
        match tale {
            _ if tale.work.wrote_ns.is_some() => format!(", after its {noun}"),
            _ if tale.work.sent_ns.is_some() => format!(", with its {noun} on its way"),
            _ if tale.work.checked.is_some_and(|(_, passed)| passed) => {
                format!(", after this look at its clock and before it sends its {noun}")
            }
            _ if tale.work.read_ns.is_some() && looks => {
                ", in the middle of its work, before it looks at its clock".to_owned()
            }
            _ if tale.work.read_ns.is_some() => format!(", before it sends its {noun}"),
            _ => ", right after it got the lock".to_owned(),
        }
    }

    /// What a machine that runs again does not know.
    fn awakening(&self, node: NodeId, now_ns: u64) -> String {
        let crew = self.plot.cast.crew(node);
        let holds = crew.iter().flat_map(|&worker| self.scene.beliefs(worker));
        let Some(tale) = holds.last().map(|hold| self.scene.of(Some(hold))) else { return String::new() };
        match (tale.over_for_ns(now_ns), tale.ends_ns()) {
            (Some(over_ns), _) => format!(". It does not know that its lease ended {} ago", span(over_ns)),
            (None, Some(until_ns)) if until_ns > now_ns && self.plot.cast.is_lease(tale.lock) => {
                format!(": {} before its lease ends", span(until_ns - now_ns))
            }
            (None, _) => String::new(),
        }
    }

    /// What a dead process leaves.
    fn legacy(&mut self, node: NodeId) -> String {
        self.touch(node);
        self.scene.stopped.remove(&node);
        self.scene.busy.remove(&node);
        let crew: Vec<WorkerId> = self.plot.cast.crew(node);
        let (mut leaves_lock, mut is_endless) = (false, false);
        for &worker in &crew {
            let unheard = self.scene.unheard(worker);
            self.scene.waiting.remove(&worker);
            for hold in self.scene.beliefs(worker).into_iter().chain(unheard) {
                let tale = self.scene.of(Some(hold));
                leaves_lock |= tale.ended.is_none();
                is_endless |= tale.ended.is_none() && tale.work.is_endless;
            }
        }
        match (leaves_lock, is_endless) {
            (false, _) => "",
            (true, false) => ". The lock is not given back: it must run out",
            (true, true) => ". The lock is not given back, and has no deadline: it stays taken",
        }
        .to_owned()
    }
}

fn cause(kind: StopKind) -> &'static str {
    match kind {
        StopKind::Gc => "by its garbage collection",
        StopKind::Sigstop => "by a signal (SIGSTOP)",
        StopKind::PageFault => "by a page fault: its memory was swapped out",
        StopKind::VmSteal => "because the hypervisor gives its processor to somebody else",
    }
}

/// `at their rate`, `500 ppm fast`.
fn rate(ppm: i64) -> String {
    match ppm {
        0 => "at the right rate".to_owned(),
        ppm if ppm > 0 => format!("{}\u{a0}ppm fast", ppm.unsigned_abs()),
        ppm => format!("{}\u{a0}ppm slow", ppm.unsigned_abs()),
    }
}
