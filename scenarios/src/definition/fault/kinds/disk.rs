//! What disks do.

use fencepost_sim::fault::What;

use super::{End, FaultKind, Needs};
use crate::definition::fault::keys::duration;
use crate::definition::keys::Absent::Refused;
use crate::definition::keys::{Key, number};

const SLOWER: Key = number(duration("by", 0), Refused, "by how much each `fsync` takes longer", "\"2s\"");

pub(super) static KINDS: &[FaultKind] = &[
    FaultKind {
        name: "slow-disk",
        what: What::SlowDisk { by_ns: SLOWER },
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "lets each `fsync` of the host take longer",
        end: End::IfWanted("the disk is as fast as before"),
        said: "slow-disk of {target} by {by}",
    },
    FaultKind {
        name: "full-disk",
        what: What::FullDisk,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "lets every write that needs room fail",
        end: End::IfWanted("there is room again"),
        said: "full-disk of {target}",
    },
    FaultKind {
        name: "lying-fsync",
        what: What::LyingFsync,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "lets `fsync` report success at once while nothing becomes durable",
        end: End::IfWanted("`fsync` is honest again; the next one makes durable what was written meanwhile"),
        said: "lying-fsync of {target}",
    },
    FaultKind {
        name: "failing-fsync",
        what: What::FailingFsync,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "lets the next `fsync` fail; what it should have written is forgotten, and a later one does \
                  not cover it",
        end: End::ByItself("by itself, after that `fsync`"),
        said: "failing-fsync of {target}",
    },
    FaultKind {
        name: "restore-backup",
        what: What::RestoreBackup,
        words: &[],
        needs_one: false,
        needs: Needs::ADisk,
        meaning: "copies the disk of a host, and puts the copy back when the fault ends: all that came after is undone",
        end: End::Always("the host is switched off, has the copy on its disk, and starts again"),
        said: "restored backup of {target}",
    },
];
