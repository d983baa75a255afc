//! What happens to processes and to whole hosts.

use fencepost_sim::fault::{PauseCause, What};

use super::{End, FaultKind, Needs, word};
use crate::definition::keys::{Key, Names, Value};

/// `cause` of a pause.
pub const CAUSE: Key = word(
    "cause",
    Value::Name(Names::Causes),
    "\"gc\"",
    "what people call the pause; a `vm-steal` stops everything on the host, the others one process",
    "\"vm-steal\"",
);

pub(super) static KINDS: &[FaultKind] = &[
    FaultKind {
        name: "pause",
        what: What::Pause { cause: PauseCause::Gc },
        words: &[CAUSE],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "stops all code of a node; its clocks go on (a garbage collection, SIGSTOP, a VM steal)",
        end: End::IfWanted("the code goes on where it was, and gets what has arrived meanwhile"),
        said: "pause of {target}",
    },
    FaultKind {
        name: "busy",
        what: What::Busy,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "keeps a node busy with one computation of its own: timers, renewals and replies wait (a blocked \
                  event loop)",
        end: End::IfWanted("what has waited runs, all at once"),
        said: "busy loop of {target}",
    },
    FaultKind {
        name: "terminate",
        what: What::Terminate,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "asks a process to end (SIGTERM): a Redis server saves its data, all others just end",
        end: End::IfWanted("the process starts again, and is killed before if it has not ended"),
        said: "termination of {target}",
    },
    FaultKind {
        name: "kill",
        what: What::Kill,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "ends a process; with `lasts` it restarts after that, with what its disk has",
        end: End::IfWanted("the process starts again"),
        said: "kill of {target}",
    },
    FaultKind {
        name: "power-off",
        what: What::PowerOff,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "ends a host: peers get silence, and what was not synced is gone",
        end: End::IfWanted("the host starts again"),
        said: "power-off of {target}",
    },
];
