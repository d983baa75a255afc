//! Decodes etcd's gRPC API and its JSON gateway, and reads and removes its keys.

mod gateway;
mod grpc;
mod message;
mod method;
mod state;
#[cfg(test)]
#[cfg(unix)]
mod tests;

use std::sync::Mutex;

use super::{Decoder, Request, Response, Snapshot, Wire};
use crate::process::lock;
use state::Reader;

/// The members of one etcd cluster.
pub struct Etcd {
    readers: Vec<Mutex<Reader>>,
}

impl Etcd {
    /// Takes each member's client port. With a `lock`, it reads only the keys that mention it.
    pub(crate) fn new(ports: impl Iterator<Item = u16>, lock: Option<&str>) -> Self {
        Self { readers: ports.map(|port| Mutex::new(Reader::new(port, lock))).collect() }
    }
}

impl Wire for Etcd {
    fn decoder(&self, _: usize) -> Box<dyn Decoder> {
        Box::<Connection>::default()
    }

    fn read(&self, node: usize) -> Option<Snapshot> {
        lock(&self.readers[node]).read()
    }

    fn remove(&self, node: usize, name: &str) {
        lock(&self.readers[node]).remove(name);
    }

    fn has_one_store(&self) -> bool {
        true
    }
}

/// A connection whose first bytes decide its protocol, as they do on the server.
#[derive(Default)]
struct Connection {
    /// The client's first bytes, until they show the protocol.
    opening: Vec<u8>,
    protocol: Option<Box<dyn Decoder>>,
}

impl Decoder for Connection {
    fn requests(&mut self, chunk: &[u8]) -> Vec<Request> {
        if let Some(protocol) = &mut self.protocol {
            return protocol.requests(chunk);
        }
        self.opening.extend(chunk);
        match self.opening.strip_prefix(grpc::PREFACE) {
            Some(frames) => self.protocol.insert(Box::<grpc::Connection>::default()).requests(frames),
            None if grpc::PREFACE.starts_with(&self.opening) => Vec::new(),
            None => self.protocol.insert(Box::<gateway::Connection>::default()).requests(&self.opening),
        }
    }

    fn responses(&mut self, chunk: &[u8]) -> Vec<Response> {
        self.protocol.as_mut().map(|protocol| protocol.responses(chunk)).unwrap_or_default()
    }
}
