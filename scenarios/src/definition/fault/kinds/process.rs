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
        kind: FaultKind::Pause { cause: PauseCause::Gc },
        words: &[CAUSE],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "pauses a node while its clocks keep running (garbage collection, SIGSTOP, VM steal)",
        end: End::Optional("the node resumes and receives its queued messages"),
        template: "pause of {target}",
    },
    FaultKindInfo {
        name: "busy",
        kind: FaultKind::Busy,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "blocks a node's event loop with a computation: timers, renewals and responses wait",
        end: End::Optional("all pending tasks run at once"),
        template: "busy loop of {target}",
    },
    FaultKindInfo {
        name: "terminate",
        kind: FaultKind::Terminate,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "sends SIGTERM: Redis saves its data if it has persistence, a client follows `on_sigterm`, and other processes just exit",
        end: End::Optional("the process restarts, after being killed if it is still running"),
        template: "termination of {target}",
    },
    FaultKindInfo {
        name: "kill",
        kind: FaultKind::Kill,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "kills a process; with `duration` it restarts from the data on its disk",
        end: End::Optional("the process restarts"),
        template: "kill of {target}",
    },
    FaultKindInfo {
        name: "power-off",
        kind: FaultKind::PowerOff,
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "powers off a host: peers get no response, and unsynced writes are lost",
        end: End::Optional("the host restarts"),
        template: "power-off of {target}",
    },
];
