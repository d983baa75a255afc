//! Proposal deduplication (thesis, §6.3).
//!
//! The network can duplicate a forwarded proposal, and both copies then enter the log. The replicated state
//! keeps a window of recently applied serial numbers for each proposing process, so every member skips the
//! same duplicates. Proposals older than the window are also skipped, on the assumption that their callers
//! have timed out.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Machine;
use super::raft::{Entry, Proposal};

/// A state machine with its deduplication table.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Sessions<M> {
    pub(super) state: M,
    done: BTreeMap<u64, SerialWindow>,
}

/// The applied serial numbers of one session, in a sliding window of 64.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
struct SerialWindow {
    last: u64,
    /// Bit `n` is set if serial `last - n` was applied.
    latest: u64,
}

impl SerialWindow {
    /// Records `serial`. Returns `false` if it is a duplicate or older than the window.
    fn insert(&mut self, serial: u64) -> bool {
        if serial > self.last {
            self.latest = self.latest.checked_shl((serial - self.last) as u32).unwrap_or(0) | 1;
            self.last = serial;
            return true;
        }
        let bit = 1_u64.checked_shl((self.last - serial) as u32).unwrap_or(0);
        let is_new = bit != 0 && self.latest & bit == 0;
        self.latest |= bit;
        is_new
    }
}

impl<M: Machine> Sessions<M> {
    /// Applies an entry. Returns `None` for a no-op or a skipped proposal.
    pub(super) fn apply(&mut self, entry: &Entry<M::Command>) -> Option<M::Output> {
        let (Proposal { session, serial }, command) = (entry.proposal?, entry.command.as_ref()?);
        let is_new = self.done.entry(session).or_default().insert(serial);
        is_new.then(|| self.state.apply(entry.position, command))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_serial_is_accepted_once_in_any_order() {
        let mut done = SerialWindow::default();
        let serials = [1, 3, 2, 3, 1, 70, 69, 6, 7, 70, 200, 70];
        let expected = [true, true, true, false, false, true, true, false, true, false, true, false];
        assert_eq!(
            serials.map(|serial| done.insert(serial)),
            expected,
            "a serial 64 below the highest is outside the window"
        );
    }
}
