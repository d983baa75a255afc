//! Tells instances that have divided a batch between them from instances that have both done the same work.
//!
//! In both cases, two instances succeed and write where a second serial run would find nothing to do. The
//! number of effective writes shows the difference. With three tasks, a serial run makes three. Two workers
//! that make 2 + 1 have divided the batch, while 3 + 1 means that one task was done twice. The `classifier`
//! uses this to decide whether an extra success is a violation.

use std::collections::BTreeMap;

use super::participation::{WriteAttempts, write_attempts};
use super::profile::Profile;
use crate::record::Record;
use crate::record::exchange::Exchange;
use crate::record::serial::SerialRun;

/// The way in which a trial's instances have shared the writes of a serial run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WorkSplit {
    /// Some write has taken effect more often than in the serial run.
    Repeated,
    /// No write is repeated, and one instance has made as many as the busiest instance of the serial run.
    Undivided,
    /// Each instance has made only some of the writes.
    Divided,
    /// Each has made only some, and one had a write rejected that is not rejected in a successful serial run.
    /// It may have missed that its rival took an item.
    Contested,
}

/// Returns the effective writes of a trial beyond those of `turns`, the instances of a serial order.
pub(crate) fn repeated_writes<'r>(
    record: &'r Record,
    turns: &[&SerialRun],
    profile: &Profile,
) -> Vec<&'r Exchange> {
    let mut allowances = BTreeMap::<&String, i64>::new();
    for turn in turns {
        for write in write_attempts(&turn.exchanges.iter().collect::<Vec<_>>(), profile).written {
            *allowances.entry(&write.id.fingerprint).or_default() += 1;
        }
    }
    let writes = (0..record.instances.len())
        .flat_map(|instance| write_attempts(&record.of(instance), profile).written);
    let is_beyond = |write: &&'r Exchange| {
        let allowance = allowances.entry(&write.id.fingerprint).or_default();
        *allowance -= 1;
        *allowance < 0
    };
    writes.filter(is_beyond).collect()
}

/// Returns `true` if an instance has attempted a write in vain that another has made, as when both delete one key.
pub(crate) fn has_lost_write(record: &Record, profile: &Profile) -> bool {
    let attempts = Vec::from_iter(
        (0..record.instances.len()).map(|instance| write_attempts(&record.of(instance), profile)),
    );
    let written = || attempts.iter().flat_map(|own| &own.written);
    attempts.iter().flat_map(|own| &own.rejected).any(|lost| {
        written().any(|won| won.instance != lost.instance && won.id.fingerprint == lost.id.fingerprint)
    })
}

impl WorkSplit {
    /// Compares the writes of a trial with those of `turns`, the instances of a serial order.
    pub(crate) fn of(record: &Record, turns: &[&SerialRun], profile: &Profile) -> WorkSplit {
        // A successful run can have rejected writes too, as when a loop ends with an `UPDATE` that matches no
        // row.
        let mut usual_rejections = Vec::new();
        let mut most_serial_writes = 0;
        for turn in turns {
            let exchanges: Vec<_> = turn.exchanges.iter().collect();
            let WriteAttempts { written, rejected } = write_attempts(&exchanges, profile);

            if turn.has_succeeded() {
                usual_rejections.extend(rejected.iter().map(|write| &write.id.fingerprint));
            }
            most_serial_writes = most_serial_writes.max(written.len());
        }
        let (mut most_trial_writes, mut is_contested) = (0, false);
        for instance in 0..record.instances.len() {
            let WriteAttempts { written, rejected } = write_attempts(&record.of(instance), profile);

            is_contested |= rejected.iter().any(|write| !usual_rejections.contains(&&write.id.fingerprint));
            most_trial_writes = most_trial_writes.max(written.len());
        }
        if !repeated_writes(record, turns, profile).is_empty() {
            WorkSplit::Repeated
        } else if most_trial_writes >= most_serial_writes {
            WorkSplit::Undivided
        } else if is_contested {
            WorkSplit::Contested
        } else {
            WorkSplit::Divided
        }
    }
}
