//! The process and host faults in the table of fault kinds: their names, keys and descriptions. `sim` implements them.

use fencepost_input::key::{Key, Names, Value};
use fencepost_sim::fault::{FaultKind, PauseCause};

use super::{End, FaultKindInfo, Needs, word};

/// `cause` of a pause.
pub(crate) const CAUSE: Key = word(
    "cause",
    Value::Name(Names::Causes),
    "\"gc\"",
    "the cause of the pause; `vm-steal` pauses the whole host, the others one process",
    "\"vm-steal\"",
);

pub(super) static KINDS: &[FaultKindInfo] = &[
    FaultKindInfo {
        name: "pause",
        what: FaultKind::Pause { cause: PauseCause::Gc },
        words: &[CAUSE],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "pauses a node while its clocks keep running (garbage collection, SIGSTOP, VM steal)",
        end: End::IfWanted("the node resumes and receives its queued messages"),
        said: "pause of {target}",
    },
    FaultKindInfo {
        name: "busy",
        what: FaultKind::Busy,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "blocks a node's event loop with a computation: timers, renewals and responses wait",
        end: End::IfWanted("all pending tasks run at once"),
        said: "busy loop of {target}",
    },
    FaultKindInfo {
        name: "terminate",
        what: FaultKind::Terminate,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "sends SIGTERM: Redis saves its data if it has persistence, a client follows `on_sigterm`, and other processes just exit",
        end: End::IfWanted("the process restarts, after being killed if it is still running"),
        said: "termination of {target}",
    },
    FaultKindInfo {
        name: "kill",
        what: FaultKind::Kill,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "kills a process; with `duration` it restarts from the data on its disk",
        end: End::IfWanted("the process restarts"),
        said: "kill of {target}",
    },
    FaultKindInfo {
        name: "power-off",
        what: FaultKind::PowerOff,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "powers off a host: peers get no response, and unsynced writes are lost",
        end: End::IfWanted("the host restarts"),
        said: "power-off of {target}",
    },
];
