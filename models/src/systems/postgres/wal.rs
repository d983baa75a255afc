//! The write-ahead log: what a server knows after a restart, and what its standbys are sent.
//!
//! Source: PostgreSQL's documentation, 30.3 and 30.5. A place in it is a number of bytes. Departure: there are no checkpoints, the
//! log goes back to the beginning.

use std::cell::Cell;

use fencepost_sim::{Disk, DiskError, Node, NodeId, World};
use serde::{Deserialize, Serialize};

use super::locks::{Lockable, Strength};
use super::value::Value;
use crate::base::signal::Signal;
use crate::resources::ledger::State;

const FILE: &str = "pg_wal";

/// What is written down.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Record {
    /// A transaction was committed, and has left these rows; nothing where it has deleted one.
    Commit(Vec<(usize, u64, Option<Vec<Value>>)>),
    /// One that has changed the ledger.
    Ledger(State),
    /// A sequence may give out numbers up to this one.
    Sequence(String, i64),
    /// A transaction waits for the word to commit, with what it has changed and locked.
    Prepare { name: String, rows: Vec<(usize, u64, Option<Vec<Value>>)>, locks: Vec<(Lockable, Strength)> },
    /// It was committed, or rolled back.
    EndPrepared(String, bool),
    /// A standby was promoted, and its log is the one of this timeline from here on.
    Timeline(u32),
}

#[derive(Debug)]
pub(super) struct Wal {
    disk: Disk,
    /// How much of it is on the disk.
    flushed: Cell<usize>,
    /// Rings when that is more.
    pub(super) grows: Signal,
}

impl Wal {
    /// Prepares the disk of a server that has not run yet.
    pub(super) fn set_up(world: &mut World, node: NodeId) {
        world.put_file(node, FILE, Vec::new());
    }

    pub(super) fn of(node: &Node) -> Self {
        Wal { disk: node.disk(), flushed: Cell::new(0), grows: Signal::default() }
    }

    /// What earlier processes have left, up to the first record that is not whole.
    pub(super) fn load(&self) -> Vec<Record> {
        records(&self.disk.read(FILE)).collect()
    }

    pub(super) fn length(&self) -> usize {
        self.disk.length(FILE).unwrap_or(0)
    }

    /// The last timeline.
    pub(super) fn timeline(&self) -> u32 {
        self.timelines().last().map_or(1, |(timeline, _)| *timeline)
    }

    /// Where a timeline ends: the next one has begun there, or nothing is there yet.
    pub(super) fn end_of(&self, timeline: u32) -> usize {
        let later = self.timelines().into_iter().find(|(other, _)| *other > timeline);
        later.map_or(self.length(), |(_, began)| began)
    }

    /// All timelines but the first, and where they begin.
    fn timelines(&self) -> Vec<(u32, usize)> {
        let (content, mut at) = (self.disk.read(FILE), 0);
        let begins = |line: &[u8]| {
            at += line.len();
            match serde_json::from_slice(line) {
                Ok(Record::Timeline(timeline)) => Some((timeline, at - line.len())),
                _ => None,
            }
        };
        content.split_inclusive(|byte| *byte == b'\n').filter_map(begins).collect()
    }

    /// What of it is on the disk, from a place on.
    pub(super) fn flushed_since(&self, place: usize) -> Option<Vec<u8>> {
        let flushed = self.flushed.get();
        (place < flushed).then(|| self.disk.read(FILE)[place..flushed].to_vec())
    }

    pub(super) fn insert(&self, record: &Record) -> Result<(), DiskError> {
        let mut line = serde_json::to_vec(record).expect("plain data");
        line.push(b'\n');
        self.append(&line)
    }

    /// Adds what another server has written.
    pub(super) fn append(&self, lines: &[u8]) -> Result<(), DiskError> {
        self.disk.append(FILE, lines)
    }

    /// Forgets what comes after a place.
    pub(super) async fn cut_off(&self, place: usize) -> Result<(), DiskError> {
        self.disk.truncate(FILE, place)?;
        self.disk.fsync(FILE).await
    }

    /// Ends when all that was inserted before is on the disk.
    pub(super) async fn flush(&self) -> Result<(), DiskError> {
        let length = self.length();
        if self.flushed.get() < length {
            self.disk.fsync(FILE).await?;
            self.flushed.set(self.flushed.get().max(length));
            self.grows.ring();
        }
        Ok(())
    }
}

/// The records of these lines, up to the first one that is not whole.
pub(super) fn records(lines: &[u8]) -> impl Iterator<Item = Record> {
    let whole = lines.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n"));
    whole.map_while(|line| serde_json::from_slice(line).ok())
}
