//! Decodes and edits PostgreSQL's protocol, version 3, and reads a server's locks and rows.

mod client;
mod decoder;
mod editor;
mod message;
mod result;
mod state;
#[cfg(test)]
mod tests;

use std::sync::Mutex;

use super::{Decoder, Snapshot, Wire};
use crate::process::lock;
pub use client::{Client, Failure};
pub use decoder::Connection;
pub use editor::Messages;
use state::Reader;

/// The servers of one PostgreSQL cluster.
pub struct Postgres {
    readers: Vec<Mutex<Reader>>,
}

impl Postgres {
    /// Takes each node's port and the superuser's password. With a `lock`, it reads only the rows that mention it.
    pub(crate) fn new(ports: impl Iterator<Item = u16>, password: &str, lock: Option<&str>) -> Self {
        Self { readers: ports.map(|port| Mutex::new(Reader::new(port, password, lock))).collect() }
    }
}

impl Wire for Postgres {
    fn decoder(&self, _: usize) -> Box<dyn Decoder> {
        Box::<decoder::Connection>::default()
    }

    fn read(&self, node: usize) -> Option<Snapshot> {
        lock(&self.readers[node]).read()
    }

    fn remove(&self, node: usize, name: &str) {
        lock(&self.readers[node]).remove(name);
    }
}
