//! A member's stable storage: a write-ahead log (WAL) with one record per line, and the latest snapshot.
//!
//! Votes and entries are durable before they are acknowledged. Source: `server/storage/wal` of etcd-io/etcd.

use fencepost_sim::{Disk, DiskError, Node, NodeId, World};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Flaw;
use super::raft::{Entry, HardState, Log, LogPosition, Saved, Snapshot};

const LOG: &str = "raft.wal";
const SNAPSHOT: &str = "raft.snap";

/// A WAL record. Later records win, and an entry replaces all entries at or after its index.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Record<C> {
    /// The log begins after this entry.
    Start(LogPosition),
    State(HardState),
    Term(u64),
    Entry(Entry<C>),
}

#[derive(Debug)]
pub(super) struct Storage {
    disk: Disk,
    flaw: Option<Flaw>,
}

impl Storage {
    /// Prepares the disk of a member that has not run yet.
    pub(super) fn set_up(world: &mut World, node: NodeId) {
        world.put_file(node, LOG, Vec::new());
    }

    pub(super) fn of(node: &Node, flaw: Option<Flaw>) -> Self {
        Storage { disk: node.disk(), flaw }
    }

    /// Recovers the saved state, discarding a torn tail. Syncs the WAL, because the previous process may have
    /// crashed before syncing records that this one will rely on.
    pub(super) async fn load<C: DeserializeOwned>(&self) -> Result<Saved<C>, DiskError> {
        let content = self.disk.read(LOG);
        let (mut valid_len, mut records) = (0, Vec::new());
        for line in content.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            let Ok(record) = serde_json::from_slice(line) else { break };
            records.push(record);
            valid_len += line.len();
        }
        self.disk.truncate(LOG, valid_len)?;
        self.disk.fsync(LOG).await?;
        let snapshot = serde_json::from_slice(&self.disk.read(SNAPSHOT)).ok();
        let saved = replay(records, snapshot);
        let is_complete = saved.snapshot.is_some() || saved.log.start() == LogPosition::default();
        is_complete.then_some(saved).ok_or(DiskError::Missing)
    }

    /// Appends the hard state and entries, and waits until they are durable.
    pub(super) async fn save<C: Serialize>(
        &self,
        state: Option<HardState>,
        entries: Vec<Entry<C>>,
    ) -> Result<(), DiskError> {
        let has_state = state.is_some();
        for record in self.records_of(state) {
            self.disk.append(LOG, &line::<C>(&record))?;
        }
        for entry in entries {
            self.disk.append(LOG, &line(&Record::Entry(entry)))?;
        }
        if self.flaw == Some(Flaw::AcknowledgesUnsynced) && !has_state {
            return Ok(());
        }
        self.disk.fsync(LOG).await
    }

    fn records_of<C>(&self, state: Option<HardState>) -> Vec<Record<C>> {
        let Some(state) = state else { return Vec::new() };
        match self.flaw {
            Some(Flaw::ForgetsTerm) => Vec::new(),
            Some(Flaw::ForgetsVote) => vec![Record::Term(state.current_term)],
            _ => vec![Record::State(state)],
        }
    }

    /// Writes a snapshot, then replaces the WAL with one that starts after it.
    pub(super) async fn compact<C: Serialize + Clone>(
        &self,
        snapshot: &Snapshot,
        state: HardState,
        log: &[Entry<C>],
    ) -> Result<(), DiskError> {
        self.disk.replace(SNAPSHOT, serde_json::to_vec(snapshot).expect("serializable as JSON")).await?;
        let mut content = line::<C>(&Record::Start(snapshot.last));
        let state = self.records_of(Some(state));
        let entries = log.iter().cloned().map(Record::Entry);
        state.into_iter().chain(entries).for_each(|record| content.extend(line(&record)));
        self.disk.replace(LOG, content).await
    }
}

fn line<C: Serialize>(record: &Record<C>) -> Vec<u8> {
    let mut line = Vec::with_capacity(512);
    serde_json::to_writer(&mut line, record).expect("serializable as JSON");
    line.push(b'\n');
    line
}

fn replay<C>(records: Vec<Record<C>>, snapshot: Option<Snapshot>) -> Saved<C> {
    let (mut hard_state, mut start, mut entries) = (HardState::default(), LogPosition::default(), Vec::new());
    for record in records {
        match record {
            Record::Start(place) => (start, entries) = (place, Vec::new()),
            Record::State(state) => hard_state = state,
            Record::Term(term) => hard_state.current_term = term,
            Record::Entry(entry) => {
                entries.truncate((entry.position.index - start.index - 1) as usize);
                entries.push(entry);
            }
        }
    }
    let mut log = Log::new(start, entries);
    if let Some(last) = snapshot.as_ref().map(|snapshot: &Snapshot| snapshot.last) {
        // The process may have crashed between writing the snapshot and replacing the WAL.
        if log.term_of(last.index) == Some(last.term) {
            log.compact(last.index);
        } else {
            log = Log::new(last, Vec::new());
        }
    }
    Saved { hard_state, snapshot, log }
}
