//! Turns each significant history entry into a line, in one pass.
//!
//! [`Narrator::narrate`] passes each entry to an `on_…` method in `sentences`, which updates the state and may append
//! a [`Line`]. The result covers the whole run. `focus` then selects the lines to show.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_checker::history::{
    DebitId, Entry, Event, F, Hold, LockId, NodeId, OpId, RefuseReason, WorkerId,
};
use fencepost_reports::document::step::{Emphasis, Step};

use super::plot::Plot;
use super::state::RunState;

/// The lines of a run, and the state needed to produce them.
pub(super) struct Narrator<'a> {
    pub(super) plot: &'a Plot<'a>,
    pub(super) state: RunState<'a>,
    pub(super) lines: Vec<Line>,
    /// Grants that a fault affected.
    pub(super) affected: BTreeSet<Hold>,
    pub(super) near_misses: Vec<NearMiss>,
    /// Indices of the lines that restore overwritten debits.
    pub(super) repairs: Vec<usize>,
    /// The index of each request's "sends" line, which is dropped if the request is accepted promptly.
    pub(super) sent: BTreeMap<OpId, usize>,
    /// The reason for which a resource rejected each request.
    pub(super) refusals: BTreeMap<OpId, RefuseReason>,
    /// Locks that a server cannot currently grant, and whether a lock-delay is the reason.
    pub(super) blocked: BTreeMap<(NodeId, LockId), bool>,
    /// Nodes whose disk is degraded.
    pub(super) faulty_disks: BTreeSet<NodeId>,
    /// Nodes that have died and not restarted.
    pub(super) down: BTreeSet<NodeId>,
    /// Grants whose holder will ignore its deadline, until that passes.
    pub(super) unwatched: BTreeSet<Hold>,
    /// The last worker to start each job.
    pub(super) begun: BTreeMap<u64, WorkerId>,
}

/// A step, with the metadata used to select and summarise it.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pub(super) step: Step,
    /// The grant that the line describes.
    pub(super) hold: Option<Hold>,
    /// A second grant that must be in focus for the line to be relevant.
    pub(super) beside: Option<Hold>,
    pub(super) action: Option<Action>,
    /// The text to use when folded, or `None` if the line cannot be folded.
    pub(super) repeat: Option<Repeat>,
    /// Whether a double holder appears here.
    pub(super) is_overlap: bool,
    /// Whether it reports an election or a promotion.
    pub(super) is_takeover: bool,
    /// The part of the note without which even an outline would not explain the run.
    pub(super) key_note: Option<String>,
    /// Whether another line makes this one redundant.
    pub(super) is_merged: bool,
}

/// The text before and after the repetition count in a folded line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Repeat {
    pub(super) before: String,
    pub(super) after: String,
}

/// A line's contribution to a summary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The service granted the lock, but the client did not learn of it promptly.
    Granted,
    /// A client learnt that it holds the lock.
    Acquired {
        worker: WorkerId,
        token: Option<u64>,
    },
    /// The resource accepted a write or charge.
    Booked {
        worker: WorkerId,
        debit: DebitId,
    },
    /// A client skipped a job that was already done.
    FoundCharged {
        worker: WorkerId,
    },
    /// A holder stopped, because it lost the lock or reached its deadline.
    GaveUp,
    /// The resource rejected a request.
    Refused,
    FaultFired,
}

/// A stale write that a `write` fence rejected only because the newer holder had already written.
#[derive(Clone, Copy, Debug)]
pub(super) struct NearMiss {
    /// The sender of the stale write.
    pub(super) late: WorkerId,
    pub(super) newer: WorkerId,
    /// The time of the newer holder's read. From then until `wrote_ns`, the stale write would have succeeded.
    pub(super) read_ns: u64,
    pub(super) wrote_ns: u64,
}

impl Line {
    /// Returns `true` if the line reports that the lock is granted or acquired.
    pub(super) fn is_grant(&self) -> bool {
        matches!(self.action, Some(Action::Granted | Action::Acquired { .. }))
    }

    /// Sets the grant that the line describes.
    pub(super) fn about(&mut self, hold: Option<Hold>) -> &mut Self {
        self.hold = hold;
        self
    }

    /// Sets a second grant that must be in focus for the line to be shown.
    pub(super) fn beside(&mut self, hold: Option<Hold>) -> &mut Self {
        self.beside = hold;
        self
    }

    pub(super) fn action(&mut self, action: Action) -> &mut Self {
        self.action = Some(action);
        self
    }

    /// Raises the line's emphasis to at least `emphasis`.
    pub(super) fn emphasis(&mut self, emphasis: Emphasis) -> &mut Self {
        if priority(emphasis) > priority(self.step.emphasis) {
            self.step.emphasis = emphasis;
        }
        self
    }

    /// Appends a note, and raises the line's emphasis to at least `emphasis`.
    pub(super) fn note(&mut self, emphasis: Emphasis, note: impl Into<String>) -> &mut Self {
        let note = note.into();
        self.step.note = Some(match self.step.note.take() {
            None => note,
            Some(before) => format!("{before}; {note}"),
        });
        self.emphasis(emphasis)
    }

    /// Like [`turn`](Self::turn), for a note that an outline keeps.
    pub(super) fn key_turn(&mut self, note: Option<impl Into<String>>) {
        self.key_note = note.map(Into::into);
        self.turn(self.key_note.clone());
    }

    /// Appends a note, if there is one, that makes the line a turning point.
    pub(super) fn turn(&mut self, note: Option<impl Into<String>>) {
        if let Some(note) = note {
            self.note(Emphasis::TurningPoint, note);
        }
    }
}

/// Returns the priority of an emphasis. A line takes the highest that applies.
fn priority(emphasis: Emphasis) -> u8 {
    match emphasis {
        Emphasis::Plain => 0,
        Emphasis::Summary => 1,
        Emphasis::TurningPoint => 2,
        Emphasis::Fault => 3,
        Emphasis::Prevented => 4,
        Emphasis::Anomaly => 5,
    }
}

impl<'a> Narrator<'a> {
    /// Narrates the whole run.
    pub(super) fn of(plot: &'a Plot<'a>) -> Self {
        let mut narrator = Narrator {
            plot,
            state: RunState::new(&plot.chronicle),
            lines: Vec::new(),
            affected: BTreeSet::new(),
            blocked: BTreeMap::new(),
            near_misses: Vec::new(),
            repairs: Vec::new(),
            sent: BTreeMap::new(),
            refusals: BTreeMap::new(),
            faulty_disks: BTreeSet::new(),
            down: BTreeSet::new(),
            unwatched: BTreeSet::new(),
            begun: BTreeMap::new(),
        };
        let mut takeovers = plot.servers.iter().flat_map(|servers| &servers.takeovers).peekable();
        for (position, entry) in plot.entries.iter().enumerate() {
            narrator.state.advance(entry.index);
            // Ignored deadlines and takeovers have no entries, so their lines go before the next entry's, by time.
            let earlier = narrator.lines.len();
            narrator.on_ignored_deadlines(entry);
            while let Some(servers) = &plot.servers
                && let Some(takeover) = takeovers.next_if(|takeover| takeover.time_ns <= entry.time_ns)
            {
                narrator.on_takeover(servers, takeover, entry);
            }
            narrator.lines[earlier..].sort_by_key(|line| line.step.time_ns);
            // Describe a fault's target in its state before the fault.
            let is_fault = matches!(entry.event, Event::Nemesis(_));
            narrator.state.advance(if is_fault { entry.index } else { entry.index.saturating_add(1) });
            narrator.narrate(position, entry);
        }
        narrator.state.advance(u64::MAX);
        narrator.drop_merged();
        if let Some(servers) = &plot.servers {
            narrator.name_majorities(servers);
        }
        narrator
    }

    /// Removes redundant lines and adjusts the indices in `repairs`.
    fn drop_merged(&mut self) {
        let merged: Vec<usize> =
            (0..).zip(&self.lines).filter(|(_, line)| line.is_merged).map(|(at, _)| at).collect();
        for repair in &mut self.repairs {
            *repair -= merged.partition_point(|at| at < repair);
        }
        self.lines.retain(|line| !line.is_merged);
    }

    /// Appends a line for `entry` and returns it for annotation.
    pub(super) fn push_line(&mut self, entry: &Entry, actor: String, text: String) -> &mut Line {
        let (time_ns, index) = (entry.time_ns, entry.index);
        let step = Step { time_ns, index, actor, text, note: None, emphasis: Emphasis::Plain };
        self.lines.push(Line {
            step,
            hold: None,
            beside: None,
            action: None,
            repeat: None,
            is_overlap: false,
            is_takeover: false,
            key_note: None,
            is_merged: false,
        });
        let last = self.lines.len() - 1;
        &mut self.lines[last]
    }

    /// Reports the entry at `position` in the history.
    fn narrate(&mut self, position: usize, entry: &Entry) {
        match &entry.event {
            Event::Invoke(op) => match op.f {
                F::Acquire => self.on_acquire(entry, op),
                F::Release => self.on_release(entry, op),
                F::Write | F::Charge => self.on_write(entry, op),
                F::Call => self.on_call(entry, op),
                F::Renew | F::Read => {}
            },
            Event::Ok(op) => match op.f {
                F::Acquire => self.on_acquire_ok(entry, op),
                F::Renew => self.on_renew_ok(entry, op),
                F::Release => self.on_release_ok(entry, op),
                F::Read => self.on_read_ok(entry, op),
                F::Write | F::Charge => self.on_write_ok(entry, op),
                F::Call => self.on_call_ok(entry, op),
            },
            Event::Fail(op) => match op.f {
                F::Acquire => self.on_acquire_failed(entry, op),
                F::Renew | F::Release => self.on_not_owner(entry, op),
                F::Read | F::Write | F::Charge | F::Call => self.on_request_failed(entry, op),
            },
            Event::Info(op) => self.on_indeterminate(entry, op),

            Event::Grant(tenure) => self.on_grant(entry, tenure),
            Event::Renew(tenure) => self.on_extend(entry, tenure),
            Event::End(end) => self.on_end(entry, end),
            Event::Revive(tenure) => self.on_revive(entry, tenure),
            Event::Authority(authority) => self.on_authority(entry, authority),
            Event::Block(block) => self.on_block(entry, block),

            Event::Believe(belief) => self.on_believe(entry, belief),
            Event::Check(check) => self.on_check(entry, check),
            Event::Lost(lost) => self.on_lost(entry, lost),
            Event::Cease(cease) => self.on_cease(entry, cease),
            Event::Begin(begin) => self.on_begin(entry, begin),
            Event::GiveUp(give_up) => self.on_give_up(entry, give_up),

            Event::Apply(apply) => self.on_apply(entry, apply),
            Event::Refuse(refuse) => self.on_reject(entry, refuse),
            Event::Recover(recover) => self.on_recover(entry, recover),

            Event::Nemesis(fault) => self.on_fault(position, entry, fault),
        }
    }
}
