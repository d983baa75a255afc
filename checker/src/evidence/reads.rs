//! Tracks each worker's last read of each resource, from which its next write or charge is computed.

use rustc_hash::FxHashMap;

use crate::evidence::acts::Basis;
use crate::evidence::moment::Moment;
use crate::history::{ResourceId, Value, WorkerId};

/// The last completed read for each worker and resource.
#[derive(Debug, Default)]
pub(crate) struct Reads {
    last: FxHashMap<(WorkerId, ResourceId), Read>,
}

/// A completed read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Read {
    pub(crate) invoked: Moment,
    /// The version returned, if recorded.
    pub(crate) version: Option<u64>,
    /// Whether the resource already had a newer version when the read was invoked.
    pub(crate) is_past: bool,
    /// Whether the read used an outdated snapshot of the worker's transaction, and so dates from that.
    pub(crate) is_from_snapshot: bool,
}

impl Reads {
    /// Records a completed read. Among concurrent reads, the last one invoked wins.
    pub(crate) fn record(&mut self, worker: WorkerId, resource: ResourceId, read: Read) {
        let last = self.last.entry((worker, resource)).or_insert(read);
        if last.invoked <= read.invoked {
            *last = read;
        }
    }

    /// Classifies the read behind a write or charge whose base version is `version`. Also returns the moment
    /// at which that read was invoked, if known.
    pub(crate) fn basis(
        &self,
        worker: WorkerId,
        resource: ResourceId,
        believed_from: Option<Moment>,
        version: Option<u64>,
    ) -> (Basis, Option<Moment>) {
        let Some(read) = self.last.get(&(worker, resource)) else {
            // A base version implies a read, even if the history omits it.
            return (if version.is_some() { Basis::Read } else { Basis::Nothing }, None);
        };
        let is_match = version.is_none() || read.version.is_none() || read.version == version;
        let was_before = believed_from.is_some_and(|believed| read.invoked < believed);
        let invoked = Some(read.invoked);
        match version {
            // The request is based on another read than the last one.
            _ if !is_match => (Basis::Read, None),
            // A request that names no version need not have used a read from before the lock.
            None if was_before => (Basis::Nothing, None),
            Some(_) if was_before || read.is_from_snapshot => (Basis::ReadBeforeLock, invoked),
            _ if read.is_past => (Basis::ReadOfThePast, invoked),
            _ => (Basis::Read, invoked),
        }
    }
}

/// Returns the version in a read result, or `None` for a write or charge.
pub(crate) fn version_of(value: &Value) -> Option<u64> {
    match value {
        Value::Record(record) => Some(record.version),
        Value::Charged(charged) => Some(charged.version),
        Value::Write(_) | Value::Charge(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORKER: WorkerId = WorkerId(0);
    const LEDGER: ResourceId = ResourceId(0);

    fn at(ms: u64) -> Moment {
        Moment { time_ns: ms, index: ms }
    }

    fn read(invoked: u64, version: Option<u64>) -> Read {
        Read { invoked: at(invoked), version, is_past: false, is_from_snapshot: false }
    }

    fn reads(all: &[Read]) -> Reads {
        let mut reads = Reads::default();
        all.iter().for_each(|read| reads.record(WORKER, LEDGER, *read));
        reads
    }

    fn basis(reads: &Reads, believed: u64, version: Option<u64>) -> (Basis, Option<Moment>) {
        reads.basis(WORKER, LEDGER, Some(at(believed)), version)
    }

    #[test]
    fn of_several_reads_the_one_that_was_sent_last_counts() {
        for order in [[read(10, Some(1)), read(20, Some(2))], [read(20, Some(2)), read(10, Some(1))]] {
            let reads = reads(&order);
            assert_eq!(basis(&reads, 5, Some(2)), (Basis::Read, Some(at(20))));
            assert_eq!(basis(&reads, 5, Some(1)), (Basis::Read, None), "no longer the last one");
        }
    }

    #[test]
    fn a_read_is_the_basis_if_it_can_have_shown_that_version() {
        for (shown, named, is_match) in [
            (Some(1), Some(1), true),
            (None, Some(1), true),
            (Some(1), None, true),
            (Some(1), Some(2), false),
        ] {
            let basis = basis(&reads(&[read(10, shown)]), 5, named);
            assert_eq!(basis, (Basis::Read, is_match.then_some(at(10))), "{shown:?} and {named:?}");
        }
    }

    #[test]
    fn a_read_from_before_the_lock_is_the_basis_only_of_what_names_its_version() {
        let reads = reads(&[read(10, Some(1))]);
        assert_eq!(basis(&reads, 11, Some(1)), (Basis::ReadBeforeLock, Some(at(10))));
        assert_eq!(basis(&reads, 11, None), (Basis::Nothing, None), "it need not have used it");
        assert_eq!(basis(&reads, 9, Some(1)), (Basis::Read, Some(at(10))));
        assert_eq!(reads.basis(WORKER, LEDGER, None, Some(1)), (Basis::Read, Some(at(10))));
    }

    #[test]
    fn a_base_version_implies_an_unrecorded_read() {
        let reads = Reads::default();
        assert_eq!(basis(&reads, 5, Some(0)), (Basis::Read, None));
        assert_eq!(basis(&reads, 5, None), (Basis::Nothing, None));
    }

    #[test]
    fn a_read_from_an_outdated_snapshot_precedes_the_lock() {
        let reads = reads(&[Read { is_from_snapshot: true, ..read(10, Some(1)) }]);
        assert_eq!(basis(&reads, 5, Some(1)), (Basis::ReadBeforeLock, Some(at(10))));
    }

    #[test]
    fn a_stale_read_is_classified_as_stale() {
        let past = Read { is_past: true, ..read(10, Some(1)) };
        let reads = reads(&[past]);
        assert_eq!(basis(&reads, 5, Some(1)), (Basis::ReadOfThePast, Some(at(10))));
        assert_eq!(basis(&reads, 11, Some(1)), (Basis::ReadBeforeLock, Some(at(10))), "that comes first");
    }
}
