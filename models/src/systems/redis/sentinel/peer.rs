//! What a Sentinel knows of another one.
//!
//! Source: `sentinelAskMasterStateToOtherSentinels`, `sentinelReceiveIsMasterDownReply`.

use super::Config;
use super::contact::Contact;
use super::messages::{Answer, Hello, Request, Vote};

/// `SENTINEL_PUBLISH_PERIOD`: how often it says hello.
pub(super) const HELLO_MS: i64 = 2_000;
/// `SENTINEL_ASK_PERIOD`: how often it is asked whether the primary is down.
const ASK_MS: i64 = 1_000;

/// Another Sentinel.
#[derive(Debug)]
pub(super) struct PeerSentinel {
    pub(super) contact: Contact,
    /// What it said last of the primary, and when.
    opinion: Option<(i64, bool)>,
    /// For whom it voted last.
    pub(super) vote: Option<Vote>,
    /// When it last got a hello.
    greeted_ms: i64,
}

impl PeerSentinel {
    pub(super) fn new(contact: Contact) -> Self {
        PeerSentinel { contact, opinion: None, vote: None, greeted_ms: i64::MIN / 2 }
    }

    pub(super) fn keep_in_touch(&mut self, now_ms: i64, terms: &Config, hello: Hello) {
        self.contact.keep_in_touch(now_ms, terms.down_after_ms);
        if now_ms - self.greeted_ms > HELLO_MS && self.contact.is_connected() {
            self.greeted_ms = now_ms;
            self.contact.ask(Request::Hello(hello));
        }
    }

    /// It must hear the news with the next hello, and soon.
    pub(super) fn greet_again(&mut self) {
        self.greeted_ms = i64::MIN / 2;
    }

    /// Asks it for its opinion, unless it has just given it.
    pub(super) fn ask_for_opinion(&self, question: Request, is_forced: bool, now_ms: i64) {
        if is_forced || self.opinion.is_none_or(|(told_ms, _)| now_ms - told_ms >= ASK_MS) {
            self.contact.ask(question);
        }
    }

    pub(super) fn hear(&mut self, answer: &Answer, now_ms: i64) {
        self.contact.hear(answer, now_ms);
        if let Answer::PrimaryIsDown { is_down, vote } = *answer {
            self.opinion = Some((now_ms, is_down));
            self.vote = vote.or(self.vote);
        }
    }

    /// Whether it says that the primary is down. What it said five times the usual period ago does not count.
    pub(super) fn says_down(&self, now_ms: i64) -> bool {
        self.opinion.is_some_and(|(told_ms, is_down)| is_down && now_ms - told_ms <= 5 * ASK_MS)
    }

    /// There is another primary: what it said was about the old one.
    pub(super) fn forget_opinion(&mut self) {
        (self.opinion, self.vote) = (None, None);
    }
}
