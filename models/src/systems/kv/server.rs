//! The server process. It handles one request at a time, so a write is invisible until it is durable.

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{By, LockId};
use fencepost_sim::{Incoming, Node, NodeId, World};

use super::api::{Record, Records, Request, Response, SERVICE, Write};
use super::observer::Observer;
use crate::base::fault_targets::{FaultTargets, NodeCount, NodeInfo, PRIMARY, SERVERS};
use crate::base::rpc::Traced;
use crate::systems::cluster::REQUEST;

/// The write-ahead log: one `(key, record)` per line, with `null` for a deletion.
const LOG: &str = "kv.wal";
const DISK_RETRY_DELAY: Duration = Duration::from_millis(100);

pub(super) const FAULT_TARGETS: FaultTargets = FaultTargets {
    nodes: &[NodeInfo {
        name: SERVICE,
        count: NodeCount::One,
        description: "the key-value server",
        has_disk: true,
    }],
    all: Some(SERVERS),
    roles: &[PRIMARY],
    points: &[REQUEST],
    events: &[],
};

pub(super) fn start(world: &mut World, observer: Rc<Observer>) -> NodeId {
    let server = world.add_node(SERVICE, move |node| {
        Server { node, observer: observer.clone(), records: Records::new(), log: Vec::new() }.run()
    });
    world.put_file(server, LOG, Vec::new());
    world.set_fsync(server, Duration::from_micros(500)..=Duration::from_millis(2));
    server
}

struct Server {
    node: Node,
    observer: Rc<Observer>,
    records: Records,
    /// The lines of the log, from which it is rewritten after a disk error.
    log: Vec<Vec<u8>>,
}

impl Server {
    async fn run(mut self) {
        FAULT_TARGETS.join(&self.node);
        self.node.enter_role(PRIMARY.name);
        let inbox = self.node.bind::<Traced<Request>, Response>(SERVICE).ignoring_endings();
        self.recover().await;
        loop {
            let (client, Incoming::Message(traced)) = inbox.recv().await else { continue };
            self.node.point(REQUEST.name).await;
            let (by, Request { key, write }) = (traced.header().by(), traced.request);
            let written = match write {
                Some(write) => self.write(key, write, by).await,
                None => false,
            };
            client.send(Response {
                written,
                record: self.records.get(&key).cloned(),
                now_ns: self.node.wall_ns(),
            });
        }
    }

    /// Applies a write durably. Returns `false` if its condition does not hold.
    async fn write(&mut self, key: LockId, write: Write, by: By) -> bool {
        let old = self.records.get(&key);
        if !write.applies_to(old) {
            return false;
        }
        let record = write.record(&self.node, old, by.hold, self.log.len() as u64 + 1);
        self.observer.prepare(key, record.clone(), &write, by);
        let mut line = serde_json::to_vec(&(key, &record)).expect("a record is plain data");
        line.push(b'\n');
        self.apply(key, record, &line);
        let disk = self.node.disk();
        if disk.append(LOG, &line).is_err() || disk.fsync(LOG).await.is_err() {
            self.rewrite_log().await;
        }
        self.observer.commit();
        true
    }

    fn apply(&mut self, key: LockId, record: Option<Record>, line: &[u8]) {
        match record {
            Some(record) => self.records.insert(key, record),
            None => self.records.remove(&key),
        };
        self.log.push(line.to_vec());
    }

    /// Replays the log up to the first torn line.
    async fn recover(&mut self) {
        let content = self.node.disk().read(LOG);
        for line in content.split_inclusive(|byte| *byte == b'\n').filter(|line| line.ends_with(b"\n")) {
            let Ok((key, record)) = serde_json::from_slice(line) else { break };
            self.apply(key, record, line);
        }
        // The tail may exist only in the page cache.
        self.rewrite_log().await;
        self.observer.recover(&self.records);
    }

    /// Replaces the log, retrying until that succeeds. Repeating a failed fsync would not make it durable.
    async fn rewrite_log(&self) {
        while self.node.disk().replace(LOG, self.log.concat()).await.is_err() {
            self.node.idle(DISK_RETRY_DELAY).await;
        }
    }
}
