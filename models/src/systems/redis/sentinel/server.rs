//! A Sentinel's view of a Redis server.
//!
//! Source: `sentinelRefreshInstanceInfo`, `sentinelSendPeriodicCommands`.

use fencepost_sim::NodeId;

use super::Config;
use super::contact::Contact;
use super::messages::{Info, Request};

/// `sentinel_info_period`: the interval between `INFO` requests.
pub(super) const INFO_MS: i64 = 10_000;
/// The `INFO` interval for a replica during a failover, or while its link is down.
const URGENT_INFO_MS: i64 = 1_000;

/// A monitored server.
#[derive(Debug)]
pub(super) struct Server {
    pub(super) contact: Contact,
    /// The last `INFO` response and its arrival time.
    pub(super) info: Option<(i64, Info)>,
    /// The time at which the reported role last changed.
    pub(super) role_since_ms: i64,
    /// The time at which the reported primary last changed.
    pub(super) follows_since_ms: i64,
    /// The time at which the server entered `S_DOWN`, or `None` if it is up.
    down_since_ms: Option<i64>,
    /// The time at which it last entered `S_DOWN`, even if it has since recovered.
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

    pub(super) fn send_periodic(&mut self, now_ms: i64, config: &Config, is_urgent: bool) {
        self.contact.send_periodic(now_ms, config.down_after_ms);
        let is_due = self.info.is_none_or(|(received_ms, info)| {
            let is_cut_off = info.follows.is_some_and(|link| link.down_ms.is_some());
            now_ms - received_ms > if is_urgent || is_cut_off { URGENT_INFO_MS } else { INFO_MS }
        });
        if is_due {
            self.contact.send(Request::Info);
        }
    }

    /// Records an `INFO` response.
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

    /// Returns the primary that the server last reported, if any.
    pub(super) fn follows(&self) -> Option<NodeId> {
        self.info.and_then(|(_, info)| info.follows).map(|link| link.primary)
    }

    pub(super) fn set_down(&mut self, is_down: bool, now_ms: i64) {
        if !is_down {
            self.down_since_ms = None;
        } else if self.down_since_ms.is_none() {
            (self.down_since_ms, self.last_down_ms) = (Some(now_ms), now_ms);
        }
    }

    pub(super) fn is_down(&self) -> bool {
        self.down_since_ms.is_some()
    }

    /// Returns how long the server has been subjectively down.
    pub(super) fn down_ms(&self, now_ms: i64) -> i64 {
        self.down_since_ms.map_or(0, |since_ms| now_ms - since_ms)
    }

    /// Returns `true` if the server has not entered `S_DOWN` in the last `ms`.
    pub(super) fn was_up_for(&self, ms: i64, now_ms: i64) -> bool {
        now_ms - self.last_down_ms > ms
    }
}
