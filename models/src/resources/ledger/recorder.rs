//! Records ledger events, regardless of which process or server currently hosts the ledger.

use std::cell::Cell;
use std::fmt;
use std::rc::Rc;

use fencepost_checker::history::Event;

use crate::recording::recorder::Recorder;

/// A recorder that numbers ledger events consecutively across restarts.
pub(crate) struct LedgerRecorder {
    recorder: Rc<Recorder>,
    seq: Cell<u64>,
    /// The latest version and highest token, or `None` before the ledger first starts.
    position: Cell<Option<(u64, Option<u64>)>>,
}

impl fmt::Debug for LedgerRecorder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LedgerRecorder({})", self.seq.get())
    }
}

impl LedgerRecorder {
    pub(crate) fn new(recorder: &Rc<Recorder>) -> Self {
        LedgerRecorder { recorder: recorder.clone(), seq: Cell::new(0), position: Cell::new(None) }
    }

    /// Returns `true` if the ledger has started before.
    pub(crate) fn has_begun(&self) -> bool {
        self.position.get().is_some()
    }

    /// Handles a start of the ledger. Records the recovery unless this is the first start.
    pub(crate) fn begin(&self, recovered: Event) {
        if self.position.replace(position_after(&recovered)).is_some() {
            self.recorder.push(recovered);
        }
    }

    /// Records a recovery only if the version or highest token differs from the last one recorded.
    pub(crate) fn record_recovery_if_changed(&self, recovered: Event) {
        if self.position.get() != position_after(&recovered) {
            self.begin(recovered);
        }
    }

    /// Records an applied or rejected request.
    pub(crate) fn record(&self, mut event: Event) {
        self.seq.set(self.seq.get() + 1);
        match &mut event {
            Event::Apply(apply) => apply.seq = self.seq.get(),
            Event::Refuse(refuse) => refuse.seq = self.seq.get(),
            _ => {}
        }
        self.position.set(position_after(&event));
        self.recorder.push(event);
    }
}

fn position_after(event: &Event) -> Option<(u64, Option<u64>)> {
    match event {
        Event::Apply(apply) => Some((apply.version, apply.bar_after)),
        Event::Refuse(refuse) => Some((refuse.version, refuse.bar)),
        Event::Recover(recover) => Some((recover.record.version, recover.bar)),
        _ => None,
    }
}
