//! What a ledger tells the history, whichever process or server it is that speaks for it.

use std::cell::Cell;
use std::fmt;
use std::rc::Rc;

use fencepost_checker::history::Event;

use crate::recording::recorder::Recorder;

/// Numbers the entries of a ledger in their order, through all restarts.
pub(crate) struct LedgerRecorder {
    recorder: Rc<Recorder>,
    seq: Cell<u64>,
    /// Where the ledger stands, once there is one: its version, and the bar of its fence.
    stands: Cell<Option<(u64, Option<u64>)>>,
}

impl fmt::Debug for LedgerRecorder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LedgerRecorder({})", self.seq.get())
    }
}

impl LedgerRecorder {
    pub(crate) fn new(recorder: &Rc<Recorder>) -> Self {
        LedgerRecorder { recorder: recorder.clone(), seq: Cell::new(0), stands: Cell::new(None) }
    }

    /// Whether there was a ledger before.
    pub(crate) fn has_begun(&self) -> bool {
        self.stands.get().is_some()
    }

    /// The ledger begins with what this entry says. That is news if there was one before.
    pub(crate) fn begin(&self, recovered: Event) {
        if self.stands.replace(stand(&recovered)).is_some() {
            self.recorder.push(recovered);
        }
    }

    /// The ledger goes on, and may have forgotten something.
    pub(crate) fn go_on(&self, recovered: Event) {
        if self.stands.get() != stand(&recovered) {
            self.begin(recovered);
        }
    }

    /// A request was carried out or refused.
    pub(crate) fn record(&self, mut event: Event) {
        self.seq.set(self.seq.get() + 1);
        match &mut event {
            Event::Apply(apply) => apply.seq = self.seq.get(),
            Event::Refuse(refuse) => refuse.seq = self.seq.get(),
            _ => {}
        }
        self.stands.set(stand(&event));
        self.recorder.push(event);
    }
}

fn stand(event: &Event) -> Option<(u64, Option<u64>)> {
    match event {
        Event::Apply(apply) => Some((apply.version, apply.bar_after)),
        Event::Refuse(refuse) => Some((refuse.version, refuse.bar)),
        Event::Recover(recover) => Some((recover.record.version, recover.bar)),
        _ => None,
    }
}
