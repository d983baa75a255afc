//! Tells instances that have divided a batch between them from instances that have both done the same work.

use std::collections::BTreeMap;

use super::participation::{WriteAttempts, write_attempts};
use super::profile::Profile;
use crate::job::record::Record;
use crate::job::record::serial::SerialRun;

/// The way in which a trial's instances have shared the writes of a serial run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WorkSplit {
    /// Some write has taken effect more often.
    Repeated,
    /// None has, and one instance has made as many as it does alone.
    Undivided,
    /// Each has made only some of them.
    Divided,
    /// Each has made only some, and one had a write rejected that a successful serial run has not. It may have missed that.
    Contested,
}

impl WorkSplit {
    pub(crate) fn of(record: &Record, turns: &[&SerialRun], profile: &Profile) -> WorkSplit {
        let (mut unmatched, mut usual_rejections, mut whole) = (BTreeMap::<_, i64>::new(), Vec::new(), 0);
        for turn in turns {
            let WriteAttempts { written, rejected } =
                write_attempts(&Vec::from_iter(&turn.exchanges), profile);
            written.iter().for_each(|it| *unmatched.entry(&it.id.fingerprint).or_default() += 1);
            usual_rejections
                .extend(rejected.iter().filter(|_| turn.has_succeeded()).map(|it| &it.id.fingerprint));
            whole = whole.max(written.len());
        }
        let (mut largest, mut is_contested) = (0, false);
        for instance in 0..record.instances.len() {
            let WriteAttempts { written, rejected } = write_attempts(&record.of(instance), profile);
            written.iter().for_each(|it| *unmatched.entry(&it.id.fingerprint).or_default() -= 1);
            is_contested |= rejected.iter().any(|it| !usual_rejections.contains(&&it.id.fingerprint));
            largest = largest.max(written.len());
        }
        if unmatched.values().any(|it| *it < 0) {
            WorkSplit::Repeated
        } else if largest >= whole {
            WorkSplit::Undivided
        } else if is_contested {
            WorkSplit::Contested
        } else {
            WorkSplit::Divided
        }
    }
}
