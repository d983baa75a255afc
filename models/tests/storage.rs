//! What storage systems of the real world do with a request that comes too late, beside the fence that does the same. So a result for a
//! fence is one for them; `docs/storage.md` says where each is used.
//!
//! Holders get the tokens 1, 2 and 3. Each claims the resource (reads it, with its token) before it writes; but who is late does not
//! know it.

use fencepost_checker::history::{
    Debit, DebitId, FenceMode, Hold, JobId, OpId, RefuseReason, WorkerId, Write,
};
use fencepost_models::base::rpc::Traced;
use fencepost_models::resources::fence::fence;
use fencepost_models::resources::ledger::{Ledger, Request, Response};
use proptest::collection::vec;
use proptest::prelude::*;

/// A storage system, as far as it keeps somebody out.
trait Storage: Default {
    /// A holder claims it, or reads it if there is nothing to claim.
    fn read(&mut self, token: u64) -> bool;
    /// A holder writes, the so many-th time since it has read this version.
    fn write(&mut self, token: u64, serial: u64, read: u64) -> bool;
}

/// A row with the highest token: `UPDATE … SET f = $1 WHERE f <= $1`. DynamoDB: `attribute_not_exists(tok) OR tok <= :t`.
#[derive(Default)]
struct Row {
    highest: u64,
}

impl Storage for Row {
    fn read(&mut self, _: u64) -> bool {
        true
    }

    fn write(&mut self, token: u64, _: u64, _: u64) -> bool {
        let is_accepted = token >= self.highest;
        self.highest = self.highest.max(token);
        is_accepted
    }
}

/// A JournalNode of HDFS (`Journal.java`): `newEpoch` wants a larger epoch than the one promised, a write that of the last writer, and
/// a larger serial number than the last one.
#[derive(Default)]
struct JournalNode {
    promised: u64,
    serial: u64,
}

impl Storage for JournalNode {
    fn read(&mut self, epoch: u64) -> bool {
        let is_new = epoch > self.promised;
        if is_new {
            (self.promised, self.serial) = (epoch, 0);
        }
        is_new
    }

    fn write(&mut self, epoch: u64, serial: u64, _: u64) -> bool {
        let is_next = epoch == self.promised && serial > self.serial;
        if is_next {
            self.serial = serial;
        }
        is_next
    }
}

/// A partition of Kafka (`ProducerAppendInfo.java`). It hears of a new epoch only with the first batch of that producer, whose numbers
/// begin at 0.
#[derive(Default)]
struct Partition {
    epoch: u64,
    sequence: u64,
}

impl Storage for Partition {
    fn read(&mut self, _: u64) -> bool {
        true
    }

    fn write(&mut self, epoch: u64, serial: u64, _: u64) -> bool {
        let is_next =
            if epoch > self.epoch { serial == 1 } else { epoch == self.epoch && serial == self.sequence + 1 };
        if is_next {
            (self.epoch, self.sequence) = (epoch, serial);
        }
        is_next
    }
}

/// Ledgers of BookKeeper: who takes over fences the last one before he reads it, and that is never undone. Then he writes to a new one.
#[derive(Default)]
struct Ledgers {
    /// Whose ledger is open.
    writer: u64,
}

impl Storage for Ledgers {
    /// He finds the last ledger by its number in the metadata, which only grows.
    fn read(&mut self, writer: u64) -> bool {
        let is_next = writer > self.writer;
        self.writer = self.writer.max(writer);
        is_next
    }

    fn write(&mut self, writer: u64, _: u64, _: u64) -> bool {
        writer == self.writer
    }
}

/// An object of Google Cloud Storage: `ifGenerationMatch`.
#[derive(Default)]
struct Generations {
    generation: u64,
}

impl Storage for Generations {
    fn read(&mut self, _: u64) -> bool {
        true
    }

    fn write(&mut self, _: u64, _: u64, read: u64) -> bool {
        let is_current = read == self.generation;
        self.generation += u64::from(is_current);
        is_current
    }
}

/// What a holder does next.
#[derive(Clone, Copy, Debug)]
enum Step {
    Read,
    Write,
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    vec((0..3_usize, prop_oneof![Just(Step::Read), Just(Step::Write)]), 1..40)
}

/// Both are asked the same, and give the same answers.
fn agree<S: Storage>(mode: FenceMode, steps: &[(usize, Step)]) -> Result<(), TestCaseError> {
    let (mut real, mut ledger) = (S::default(), Ledger::new(fence(mode), 100));
    // The version that each has read, and how often it has written since.
    let mut holders = [None; 3];
    for (number, (holder, step)) in steps.iter().enumerate() {
        let token = *holder as u64 + 1;
        let mut ask = |request| {
            let (op, hold) = (OpId(number as u64), Some(Hold(token)));
            ledger.handle(&Traced { op, worker: WorkerId(0), hold, request }).1
        };
        match (step, holders[*holder]) {
            (Step::Read, None) => {
                let answer = ask(Request::Read { token: Some(token), serial: 0 });
                prop_assert_eq!(real.read(token), matches!(answer, Response::Record(_)));
                if let Response::Record(record) = answer {
                    holders[*holder] = Some((record.version, 0));
                }
            }
            (Step::Write, Some((version, written))) => {
                let debit = Debit { id: DebitId(number as u64), invoice: JobId(0), amount: 1 };
                let write = Write { base_version: Some(version), debit, balance: 0, debits: Vec::new() };
                let answer =
                    ask(Request::Write { token: Some(token), serial: 0, write, only_if_unchanged: false });
                let is_accepted = answer == Response::Done;
                prop_assert_eq!(real.write(token, written + 1, version), is_accepted);
                // It knows the version that it has made.
                holders[*holder] =
                    Some(if is_accepted { (version + 1, written + 1) } else { (version, written) });
            }
            // Nobody claims twice, or writes to what he has not read.
            (Step::Read, Some(_)) | (Step::Write, None) => {}
        }
    }
    Ok(())
}

proptest! {
    #[test]
    fn a_row_with_the_highest_token_is_the_fence_write(steps in steps()) {
        agree::<Row>(FenceMode::Write, &steps)?;
    }

    #[test]
    fn a_partition_of_kafka_is_the_fence_write(steps in steps()) {
        agree::<Partition>(FenceMode::Write, &steps)?;
    }

    #[test]
    fn a_journal_of_hdfs_is_the_fence_read_write(steps in steps()) {
        agree::<JournalNode>(FenceMode::ReadWrite, &steps)?;
    }

    #[test]
    fn ledgers_of_bookkeeper_are_the_fence_read_write(steps in steps()) {
        agree::<Ledgers>(FenceMode::ReadWrite, &steps)?;
    }

    #[test]
    fn generations_are_the_fence_cas(steps in steps()) {
        agree::<Generations>(FenceMode::Cas, &steps)?;
    }
}

/// An object of S3 has a checksum of its content for a version (`If-Match`). So who has slept while it was changed and changed back does
/// not notice; a version that grows shows it.
#[test]
fn an_etag_does_not_tell_what_was_changed_back() {
    let mut ledger = Ledger::new(fence(FenceMode::Cas), 100);
    let mut ask =
        |request| ledger.handle(&Traced { op: OpId(0), worker: WorkerId(0), hold: Some(Hold(1)), request }).1;
    let read = || Request::Read { token: None, serial: 0 };
    let write = |base_version, balance| {
        let debit = Debit { id: DebitId(0), invoice: JobId(0), amount: 0 };
        let write = Write { base_version: Some(base_version), debit, balance, debits: Vec::new() };
        Request::Write { token: None, serial: 0, write, only_if_unchanged: false }
    };
    let before = ask(read());
    assert_eq!([ask(write(0, 50)), ask(write(1, 100))], [Response::Done, Response::Done]);
    let (Response::Record(before), Response::Record(after)) = (before, ask(read())) else {
        panic!("a record")
    };
    assert_eq!((before.balance, &before.debits), (after.balance, &after.debits), "it has the same checksum");
    assert_eq!(ask(write(before.version, 70)), Response::Refused(RefuseReason::VersionMismatch));
}
