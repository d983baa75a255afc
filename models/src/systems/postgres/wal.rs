//! The write-ahead log (WAL), used for crash recovery and replication.
//!
//! Source: PostgreSQL's documentation, 30.3 and 30.5. A log sequence number (LSN) is a byte offset.
//! Deviation: there are no checkpoints, so the whole log is retained.

use std::cell::{Cell, RefCell};

use fencepost_sim::{Disk, DiskError, Node, NodeId, World};
use serde::{Deserialize, Serialize};

use super::dialect::Dialect;
use super::locks::{Lockable, Strength};
use super::settings::Settings;
use super::value::Value;
use crate::base::signal::Signal;
use crate::resources::ledger::LedgerChange;

/// A WAL record.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Record {
    /// A committed transaction's changes as (table, row, new value). `None` is a deletion.
    Commit(Vec<(usize, u64, Option<Vec<Value>>)>),
    /// A committed transaction's changes to the ledger.
    Ledger(Vec<LedgerChange>),
    /// The highest value reserved for a sequence.
    Sequence(String, i64),
    /// A prepared transaction, with its changes and locks.
    Prepare { name: String, rows: Vec<(usize, u64, Option<Vec<Value>>)>, locks: Vec<(Lockable, Strength)> },
    /// The commit (`true`) or rollback of a prepared transaction.
    EndPrepared(String, bool),
    /// The start of a new timeline, after a promotion.
    Timeline(u32),
}

#[derive(Debug)]
pub(super) struct Wal {
    disk: Disk,
    file: &'static str,
    /// Records that stay in memory until the next flush, or `None` if each is written at once.
    buffer: Option<RefCell<Vec<u8>>>,
    /// The LSN up to which the log is durable.
    flushed: Cell<usize>,
    /// Signalled when `flushed` advances.
    pub(super) grows: Signal,
}

impl Wal {
    /// Prepares the disk of a server that has not run yet.
    pub(super) fn set_up(world: &mut World, node: NodeId, dialect: &Dialect) {
        world.put_file(node, dialect.log_file, Vec::new());
    }

    pub(super) fn of(node: &Node, settings: &Settings) -> Self {
        let (file, buffer) = (settings.dialect.log_file, settings.buffers_log.then(RefCell::default));
        Wal { disk: node.disk(), file, buffer, flushed: Cell::new(0), grows: Signal::default() }
    }

    /// Reads the log up to the first torn record and discards the rest, which would hide later records.
    pub(super) fn load(&self) -> Vec<Record> {
        let content = self.disk.read(self.file);
        let records: Vec<Record> = records(&content).collect();
        let end = content.split_inclusive(|byte| *byte == b'\n').take(records.len()).map(<[u8]>::len).sum();
        if end < content.len() {
            self.disk.truncate(self.file, end).expect("shortening a file needs no space");
        }
        records
    }

    pub(super) fn length(&self) -> usize {
        self.disk.length(self.file).unwrap_or(0)
            + self.buffer.as_ref().map_or(0, |buffer| buffer.borrow().len())
    }

    pub(super) fn flushed(&self) -> usize {
        self.flushed.get()
    }

    /// Returns the current timeline.
    pub(super) fn timeline(&self) -> u32 {
        self.timelines().last().map_or(1, |(timeline, _)| *timeline)
    }

    /// Returns the LSN at which the next timeline forks from `timeline`, or else the end of the log.
    pub(super) fn end_of(&self, timeline: u32) -> usize {
        let later = self.timelines().into_iter().find(|(other, _)| *other > timeline);
        later.map_or(self.length(), |(_, began)| began)
    }

    /// Returns each timeline after the first, with its start LSN.
    fn timelines(&self) -> Vec<(u32, usize)> {
        let (content, mut at) = (self.disk.read(self.file), 0);
        let begins = |line: &[u8]| {
            at += line.len();
            // Patroni asks for the timeline in every cycle, so decoding all commits would dominate a long run.
            match line.starts_with(br#"{"Timeline""#).then(|| serde_json::from_slice(line))? {
                Ok(Record::Timeline(timeline)) => Some((timeline, at - line.len())),
                _ => None,
            }
        };
        content.split_inclusive(|byte| *byte == b'\n').filter_map(begins).collect()
    }

    /// Returns the durable bytes from `lsn` on, or `None` if there are none.
    pub(super) fn flushed_since(&self, lsn: usize) -> Option<Vec<u8>> {
        let flushed = self.flushed.get();
        (lsn < flushed).then(|| self.disk.read_range(self.file, lsn..flushed).expect("flushed bytes exist"))
    }

    pub(super) fn insert(&self, record: &Record) -> Result<(), DiskError> {
        let mut line = serde_json::to_vec(record).expect("a WAL record serializes to JSON");
        line.push(b'\n');
        let Some(buffer) = &self.buffer else { return self.append(&line) };
        buffer.borrow_mut().extend(line);
        Ok(())
    }

    /// Appends encoded records.
    pub(super) fn append(&self, lines: &[u8]) -> Result<(), DiskError> {
        self.disk.append(self.file, lines)
    }

    /// Durably discards the log from `lsn` on.
    pub(super) async fn truncate(&self, lsn: usize) -> Result<(), DiskError> {
        self.disk.truncate(self.file, lsn)?;
        self.disk.fsync(self.file).await
    }

    /// Waits until all records inserted so far are durable.
    pub(super) async fn flush(&self) -> Result<(), DiskError> {
        if let Some(buffered) = self.buffer.as_ref().map(RefCell::take).filter(|bytes| !bytes.is_empty()) {
            self.append(&buffered)?;
        }
        let length = self.length();
        if self.flushed.get() < length {
            self.disk.fsync(self.file).await?;
            self.flushed.set(self.flushed.get().max(length));
            self.grows.notify_all();
        }
        Ok(())
    }
}

/// Decodes records up to the first torn one.
pub(super) fn records(lines: &[u8]) -> impl Iterator<Item = Record> {
    let whole = lines.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n"));
    whole.map_while(|line| serde_json::from_slice(line).ok())
}
