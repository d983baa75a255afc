//! A Sentinel's view of a peer.
//!
//! Source: `sentinelAskMasterStateToOtherSentinels`, `sentinelReceiveIsMasterDownReply`.

use super::Config;
use super::contact::Contact;
use super::messages::{Hello, Request, Response, Vote};

/// `SENTINEL_PUBLISH_PERIOD`: the interval between hello messages.
pub(super) const HELLO_MS: i64 = 2_000;
/// `SENTINEL_ASK_PERIOD`: the interval between `IS-MASTER-DOWN-BY-ADDR` requests.
const ASK_MS: i64 = 1_000;

#[derive(Debug)]
pub(super) struct PeerSentinel {
    pub(super) contact: Contact,
    /// The time of the peer's last report, and whether it considered the primary down.
    down_report: Option<(i64, bool)>,
    /// The peer's latest vote.
    pub(super) vote: Option<Vote>,
    last_hello_ms: i64,
}

impl PeerSentinel {
    pub(super) fn new(contact: Contact) -> Self {
        PeerSentinel { contact, down_report: None, vote: None, last_hello_ms: i64::MIN / 2 }
    }

    pub(super) fn send_periodic(&mut self, now_ms: i64, config: &Config, hello: Hello) {
        self.contact.send_periodic(now_ms, config.down_after_ms);
        if now_ms - self.last_hello_ms > HELLO_MS && self.contact.is_connected() {
            self.last_hello_ms = now_ms;
            self.contact.send(Request::Hello(hello));
        }
    }

    /// Makes the next hello due immediately.
    pub(super) fn force_hello(&mut self) {
        self.last_hello_ms = i64::MIN / 2;
    }

    /// Sends `request` if it is forced or there is no recent report.
    pub(super) fn request_down_report(&self, request: Request, is_forced: bool, now_ms: i64) {
        if is_forced || self.down_report.is_none_or(|(received_ms, _)| now_ms - received_ms >= ASK_MS) {
            self.contact.send(request);
        }
    }

    pub(super) fn on_response(&mut self, response: &Response, now_ms: i64) {
        self.contact.on_response(response, now_ms);
        if let Response::PrimaryIsDown { is_down, vote } = *response {
            self.down_report = Some((now_ms, is_down));
            // The response to a request without a candidate carries no vote, and does not withdraw one.
            self.vote = vote.or(self.vote);
        }
    }

    /// Returns whether the peer reports the primary as down. A report expires after five periods.
    pub(super) fn says_down(&self, now_ms: i64) -> bool {
        self.down_report.is_some_and(|(received_ms, is_down)| is_down && now_ms - received_ms <= 5 * ASK_MS)
    }

    /// Discards the report and the vote when the primary changes.
    pub(super) fn clear_down_report(&mut self) {
        (self.down_report, self.vote) = (None, None);
    }
}
