//! What a Sentinel knows of a server.
//!
//! Source: `sentinelRefreshInstanceInfo`, `sentinelSendPeriodicCommands`.

use fencepost_sim::NodeId;

use super::Config;
use super::contact::Contact;
use super::messages::{Info, Request};

/// `sentinel_info_period`: how often a server is asked who it is.
pub(super) const INFO_MS: i64 = 10_000;
/// The same for a replica while its primary is replaced, or out of its reach.
const URGENT_INFO_MS: i64 = 1_000;

/// A server, as a Sentinel sees it.
#[derive(Debug)]
pub(super) struct Server {
    pub(super) contact: Contact,
    /// What it said last of itself, and when.
    pub(super) info: Option<(i64, Info)>,
    /// Since when it has said that it is a primary, or that it is a replica.
    pub(super) role_since_ms: i64,
    /// Since when it has followed the same primary.
    pub(super) follows_since_ms: i64,
    /// `S_DOWN`: since when this Sentinel has found it down.
    down_since_ms: Option<i64>,
    /// When it was last found down, whether it is up again or not.
    last_down_ms: i64,
}

impl Server {
    pub(super) fn new(contact: Contact, now_ms: i64) -> Self {
        Server {
            contact,
            info: None,
            role_since_ms: now_ms,
            follows_since_ms: now_ms,
            down_since_ms: None,
            last_down_ms: i64::MIN / 2,
        }
    }

    pub(super) fn keep_in_touch(&mut self, now_ms: i64, terms: &Config, is_urgent: bool) {
        self.contact.keep_in_touch(now_ms, terms.down_after_ms);
        let is_due = self.info.is_none_or(|(told_ms, info)| {
            let is_cut_off = info.follows.is_some_and(|link| link.down_ms.is_some());
            now_ms - told_ms > if is_urgent || is_cut_off { URGENT_INFO_MS } else { INFO_MS }
        });
        if is_due {
            self.contact.ask(Request::Info);
        }
    }

    /// It says who it is.
    pub(super) fn report(&mut self, info: Info, now_ms: i64) {
        let before = self.info.map(|(_, before)| before.follows.map(|link| link.primary));
        let follows = info.follows.map(|link| link.primary);
        if before.is_none_or(|before| before.is_some() != follows.is_some()) {
            self.role_since_ms = now_ms;
        }
        if before != Some(follows) {
            self.follows_since_ms = now_ms;
        }
        self.info = Some((now_ms, info));
    }

    /// Whom it follows, as far as it has told.
    pub(super) fn follows(&self) -> Option<NodeId> {
        self.info.and_then(|(_, info)| info.follows).map(|link| link.primary)
    }

    /// It was found down, or not.
    pub(super) fn is_found(&mut self, is_down: bool, now_ms: i64) {
        if !is_down {
            self.down_since_ms = None;
        } else if self.down_since_ms.is_none() {
            (self.down_since_ms, self.last_down_ms) = (Some(now_ms), now_ms);
        }
    }

    pub(super) fn is_down(&self) -> bool {
        self.down_since_ms.is_some()
    }

    /// For how long this Sentinel has found it down.
    pub(super) fn down_ms(&self, now_ms: i64) -> i64 {
        self.down_since_ms.map_or(0, |since_ms| now_ms - since_ms)
    }

    /// Whether it was not found down within the last `ms`.
    pub(super) fn was_up_for(&self, ms: i64, now_ms: i64) -> bool {
        now_ms - self.last_down_ms > ms
    }
}
