//! Decodes ZooKeeper's client protocol, and reads and removes its znodes.

mod decoder;
mod packet;
mod state;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use super::{Decoder, Snapshot, Wire};
use crate::process::lock;
use state::Reader;

/// The subtree in which the server keeps its own configuration.
const RESERVED: &str = "/zookeeper";

/// The time before which each session cannot expire. The server does not show it, so the decoders keep track.
type Deadlines = Arc<Mutex<BTreeMap<i64, Instant>>>;

/// One ZooKeeper server.
pub struct ZooKeeper {
    reader: Mutex<Reader>,
    deadlines: Deadlines,
}

impl ZooKeeper {
    pub(crate) fn new(port: u16) -> Self {
        let deadlines = Deadlines::default();
        Self { reader: Mutex::new(Reader::new(port, deadlines.clone())), deadlines }
    }
}

impl Wire for ZooKeeper {
    fn decoder(&self, _: usize) -> Box<dyn Decoder> {
        Box::new(decoder::Connection::new(self.deadlines.clone()))
    }

    fn read(&self, _: usize) -> Option<Snapshot> {
        lock(&self.reader).read()
    }

    fn remove(&self, _: usize, name: &str) {
        lock(&self.reader).remove(name);
    }
}
