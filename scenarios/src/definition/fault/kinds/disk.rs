//! The disk faults in the table of fault kinds: their names, keys and descriptions. `sim` implements them.

use fencepost_input::key::Absent::Refused;
use fencepost_input::key::{Key, number};
use fencepost_sim::fault::FaultKind;

use super::{End, FaultKindInfo, Needs};
use crate::definition::fault::keys::duration;

const SLOWER: Key = number(duration("by", 0), Refused, "the latency added to each `fsync`", "\"2s\"");

pub(super) static KINDS: &[FaultKindInfo] = &[
    FaultKindInfo {
        name: "slow-disk",
        what: FaultKind::SlowDisk { by_ns: SLOWER },
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "adds latency to every `fsync` on the host",
        end: End::IfWanted("disk latency returns to normal"),
        said: "slow-disk of {target} by {by}",
    },
    FaultKindInfo {
        name: "full-disk",
        what: FaultKind::FullDisk,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "fails every write that needs more space",
        end: End::IfWanted("space is available again"),
        said: "full-disk of {target}",
    },
    FaultKindInfo {
        name: "lying-fsync",
        what: FaultKind::LyingFsync,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "makes `fsync` succeed without persisting anything",
        end: End::IfWanted("`fsync` works again; the next one also persists the earlier writes"),
        said: "lying-fsync of {target}",
    },
    FaultKindInfo {
        name: "failing-fsync",
        what: FaultKind::FailingFsync,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "fails the next `fsync`; its writes are dropped, and a later `fsync` does not persist them",
        end: End::ByItself("automatically, after that `fsync`"),
        said: "failing-fsync of {target}",
    },
    FaultKindInfo {
        name: "restore-backup",
        what: FaultKind::RestoreBackup,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "snapshots a host's disk and restores it when the fault ends, losing all later writes",
        end: End::Always("the host powers off and restarts from the snapshot"),
        said: "restored backup of {target}",
    },
];
