//! The ledger's log on its disk: the first line is a state, and each line after it a change.

use std::time::Duration;

use fencepost_checker::history::{Event, Value};
use fencepost_sim::{Disk, DiskError, Node, NodeId, World};
use serde::{Deserialize, Serialize};

use super::State;
use crate::resources::fence::Memory;

const FILE: &str = "ledger.jsonl";
/// How long it waits before it asks a disk again that has failed or has no room.
const PAUSE: Duration = Duration::from_millis(100);

pub(super) struct Log {
    node: Node,
    disk: Disk,
}

/// What a request has changed.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Change {
    /// What was written or charged, if anything.
    value: Option<Value>,
    /// What the fence remembers after it, but for the keys of earlier requests.
    bar: Option<u64>,
    serial: u64,
    key: Option<u64>,
}

impl Change {
    /// The change by the request that the ledger has just recorded.
    pub(super) fn by(event: &Event, memory: &Memory) -> Self {
        let (value, key) = match event {
            Event::Apply(apply) => (apply.value.clone(), apply.idempotency_key),
            _ => (None, None),
        };
        let key = key.filter(|key| memory.keys.contains(key));
        Change { value, bar: memory.bar, serial: memory.serial, key }
    }

    fn redo(self, state: &mut State) {
        match &self.value {
            Some(Value::Write(write)) => state.write(write),
            Some(Value::Charge(charge)) => state.charge(charge),
            Some(Value::Record(_) | Value::Charged(_)) | None => {}
        }
        (state.memory.bar, state.memory.serial) = (self.bar, self.serial);
        state.memory.keys.extend(self.key);
    }
}

impl Log {
    /// Puts a log on the disk of a node that has not run yet.
    pub(super) fn set_up(world: &mut World, node: NodeId, state: &State) {
        world.put_file(node, FILE, line(state));
    }

    pub(super) fn of(node: &Node) -> Self {
        Log { node: node.clone(), disk: node.disk() }
    }

    /// What an earlier process left. It may lie in the page cache only, and an fsync may have failed to write it:
    /// it is written anew before anybody can read it, or a power loss would take back what was read.
    pub(super) async fn recover(&self) -> State {
        let content = self.disk.read(FILE);
        // The last line may be torn.
        let mut lines = content.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n"));
        let first = lines.next().expect("a log is never empty");
        let mut state = serde_json::from_slice(first).expect("a line is written whole");
        for line in lines {
            let change: Change = serde_json::from_slice(line).expect("a line is written whole");
            change.redo(&mut state);
        }
        self.begin_anew(&state).await;
        state
    }

    /// Writes a change, and returns once it is durable; `state` is what it has led to.
    pub(super) async fn store(&self, change: &Change, state: &State) {
        if self.add(&line(change)).await.is_err() {
            self.begin_anew(state).await;
        }
    }

    async fn add(&self, line: &[u8]) -> Result<(), DiskError> {
        self.disk.append(FILE, line)?;
        self.disk.fsync(FILE).await
    }

    /// Begins a new log with this state, for as long as it takes: what an fsync has failed to write once, only
    /// writing it again makes durable.
    async fn begin_anew(&self, state: &State) {
        let line = line(state);
        while self.disk.replace(FILE, line.clone()).await.is_err() {
            self.node.idle(PAUSE).await;
        }
    }
}

fn line(content: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(content).expect("plain data");
    line.push(b'\n');
    line
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::{Charge, Debit, DebitId, Hold, JobId, OpId, WorkerId, Write};

    use super::super::{Ledger, Request};
    use super::*;
    use crate::base::rpc::Traced;
    use crate::resources::fence::FENCES;

    #[test]
    fn the_changes_lead_to_the_state_whatever_the_fence() {
        for fence in FENCES {
            let mut ledger = Ledger::new((fence.make)(), 1_000);
            let mut redone = ledger.state.clone();
            for step in 0..40 {
                let (token, serial, number) = (Some(step / 5), step % 3, step % 7);
                let debit = Debit { id: DebitId(step), invoice: JobId(number), amount: 5 };
                let base_version = Some(ledger.state.record.version - number / 6);
                let request = match step % 4 {
                    0 => Request::Read { token, serial },
                    1 => {
                        let write = Write { base_version, debit, balance: 7, debits: vec![debit.id] };
                        Request::Write { token, serial, write, only_if_unchanged: false }
                    }
                    _ => {
                        let charge = Charge { base_version, debit };
                        Request::Charge { token, serial, charge, key: Some(number) }
                    }
                };
                let (hold, worker) = (Some(Hold(1)), WorkerId(0));
                let (event, _) = ledger.handle(&Traced { op: OpId(step), worker, hold, request });
                let change = line(&Change::by(&event, &ledger.state.memory));
                serde_json::from_slice::<Change>(&change).unwrap().redo(&mut redone);
                assert_eq!(redone, ledger.state, "{} after step {step}", fence.name);
            }
            assert!(redone.record.version > 0, "{}", fence.name);
        }
    }
}
