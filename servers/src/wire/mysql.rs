//! Decodes and edits MySQL's classic protocol, and reads a server's locks and rows.

mod client;
mod decoder;
mod editor;
mod packet;
mod reply;
mod state;
#[cfg(test)]
mod tests;

use std::sync::Mutex;

use super::{Decoder, Snapshot, Wire};
use crate::process::lock;
pub use client::{Client, Failure};
pub use decoder::Connection;
pub use editor::Messages;
pub use packet::capability::{COMPRESSION, TLS};
use state::Reader;

/// The database that clients use.
pub const DATABASE: &str = "fencepost";

/// One MySQL server.
pub struct Mysql(Mutex<Reader>);

impl Mysql {
    /// Takes the superuser's name. With a `lock`, it reads only the rows that mention it.
    pub(crate) fn new(port: u16, user: &str, lock: Option<&str>) -> Self {
        Self(Mutex::new(Reader::new(port, user, lock)))
    }
}

impl Wire for Mysql {
    fn decoder(&self, _: usize) -> Box<dyn Decoder> {
        Box::<decoder::Connection>::default()
    }

    fn read(&self, _: usize) -> Option<Snapshot> {
        lock(&self.0).read()
    }

    fn remove(&self, _: usize, name: &str) {
        lock(&self.0).remove(name);
    }
}
