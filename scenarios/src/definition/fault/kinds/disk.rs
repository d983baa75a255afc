//! The disk faults in the table of fault kinds: their names, keys and descriptions. `sim` implements them.

use fencepost_input::key::Absent::Required;
use fencepost_input::key::{Key, number};
use fencepost_sim::fault::FaultKind;

use super::{End, FaultKindInfo, Needs};
use crate::definition::fault::keys::duration;

const SLOWER: Key = number(duration("by", 0), Required, "the latency added to each `fsync`", "\"2s\"");

pub(super) static KINDS: &[FaultKindInfo] = &[
    FaultKindInfo {
        name: "slow-disk",
        kind: FaultKind::SlowDisk { by_ns: SLOWER },
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "adds latency to every `fsync` on the host",
        end: End::Optional("disk latency returns to normal"),
        template: "slow-disk of {target} by {by}",
    },
    FaultKindInfo {
        name: "full-disk",
        kind: FaultKind::FullDisk,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "fails every write that needs more space",
        end: End::Optional("space is available again"),
        template: "full-disk of {target}",
    },
    FaultKindInfo {
        name: "lying-fsync",
        kind: FaultKind::LyingFsync,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "makes `fsync` succeed without persisting anything",
        end: End::Optional("`fsync` works again; the next one also persists the earlier writes"),
        template: "lying-fsync of {target}",
    },
    FaultKindInfo {
        name: "failing-fsync",
        kind: FaultKind::FailingFsync,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "fails the next `fsync`; its writes are dropped, and a later `fsync` does not persist them",
        end: End::Automatic("automatically, after that `fsync`"),
        template: "failing-fsync of {target}",
    },
    FaultKindInfo {
        name: "restore-backup",
        kind: FaultKind::RestoreBackup,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "snapshots a host's disk and restores it when the fault ends, losing all later writes",
        end: End::Required("the host powers off and restarts from the snapshot"),
        template: "restored backup of {target}",
    },
];
