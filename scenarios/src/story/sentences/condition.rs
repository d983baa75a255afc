//! Describes, for a story, a node's network links or disk when they degrade or return to normal.
//!
//! Such a fault carries the complete new condition, so one without any impairment is the return to normal.

use fencepost_checker::history::Nemesis;
use fencepost_reports::wording::{enumeration, span};

/// The new condition of a node's links or disk.
pub(super) struct Condition {
    /// The description that follows the node's name.
    pub text: String,
    /// Whether the condition is back to normal.
    pub is_usual: bool,
}

/// Describes a link or disk fault.
pub(super) fn condition(fault: &Nemesis) -> Condition {
    let (parts, usual): (Vec<String>, _) = match *fault {
        Nemesis::Links { slower_by_ns, lost_percent, duplicated_percent, reordered_percent, .. } => {
            let slower = (slower_by_ns > 0)
                .then(|| format!("its messages take {} LONGER, each way", span(slower_by_ns)));
            let packets = [
                (lost_percent, "of its packets are LOST"),
                (duplicated_percent, "of its datagrams are DUPLICATED"),
                (reordered_percent, "of its datagrams are REORDERED"),
            ];
            let packets = packets.into_iter().filter(|(percent, _)| *percent > 0);
            let packets = packets.map(|(percent, what)| format!("{percent}\u{a0}% {what}"));
            (slower.into_iter().chain(packets).collect(), "its network is BACK TO NORMAL")
        }
        Nemesis::Disk { slower_by_ns, full, lies, .. } => {
            let slow = (slower_by_ns > 0)
                .then(|| format!("its disk is SLOW, with {} of extra latency", span(slower_by_ns)));
            let full = full.then(|| "its disk is FULL".to_owned());
            let lies = lies.then(|| "its disk LIES: it acknowledges fsync without persisting".to_owned());
            ([slow, full, lies].into_iter().flatten().collect(), "its disk is BACK TO NORMAL")
        }
        Nemesis::FsyncFailed { .. } => {
            (vec!["an fsync FAILS, and the unsynced data is dropped".to_owned()], "")
        }
        _ => (Vec::new(), ""),
    };
    match parts.is_empty() {
        true => Condition { text: usual.to_owned(), is_usual: true },
        false => Condition { text: enumeration(&parts), is_usual: false },
    }
}
