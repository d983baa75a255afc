//! Lets a holder's renewals follow the heartbeat schedule of its library.
//!
//! etcd and ZooKeeper clients keep a session alive whether or not it holds a lock. While it does, the holder sends
//! each heartbeat as a renewal, so that the history shows it and the holder learns its deadline.

use std::cell::Cell;

use crate::base::signal::Signal;

#[derive(Debug, Default)]
pub(crate) struct Heartbeats {
    /// The number of the grant that the session holds, if any.
    held: Cell<Option<u64>>,
    grants: Cell<u64>,
    is_due: Cell<bool>,
    changed: Signal,
}

impl Heartbeats {
    /// Hands the heartbeats to a new holder.
    pub(crate) fn hold(&self) {
        self.grants.set(self.grants.get() + 1);
        self.held.set(Some(self.grants.get()));
        self.is_due.set(false);
    }

    /// Returns the heartbeats to the library.
    pub(crate) fn release(&self) {
        self.held.set(None);
        self.changed.notify_all();
    }

    /// Asks the holder to send a heartbeat. Returns `false` if there is no holder, so that the library must send it.
    pub(crate) fn delegate(&self) -> bool {
        self.is_due.set(true);
        self.changed.notify_all();
        self.held.get().is_some()
    }

    /// Waits until the holder must send a heartbeat, or its grant has ended.
    pub(crate) async fn due(&self) {
        let held = self.held.get();
        while held.is_some() && self.held.get() == held && !self.is_due.take() {
            self.changed.next().await;
        }
    }
}
