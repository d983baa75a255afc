//! What a lock declares for the advice of reviews and replays, so that these need not know the lock.

use fencepost_checker::finding::{Blame, ClientBug};

use crate::base::setting::{Setting, Settings};

/// A defect of a lock that the checker's blame describes only in general terms.
#[derive(Debug, PartialEq, Eq)]
pub struct KnownDefect {
    /// The blame that it earns, or `None` if it only makes the lock stay stuck. A client's worker is ignored.
    pub(crate) blame: Option<Blame>,
    /// The cause, in full sentences.
    pub cause: &'static str,
    /// The instruction that corrects it, in full sentences.
    pub correction: &'static str,
    /// A server setting that also removes it, with its value.
    pub setting: Option<(&'static str, &'static str)>,
}

impl KnownDefect {
    /// Returns `true` if a finding with this blame is due to the defect.
    pub fn explains(&self, blame: Blame) -> bool {
        match (self.blame, blame) {
            (Some(Blame::ClientBug { bug: own, .. }), Blame::ClientBug { bug, .. }) => own == bug,
            (own, blame) => own == Some(blame),
        }
    }

    /// Returns `true` if the defect keeps a dead holder's lock from passing on, and does not affect safety.
    pub fn prevents_takeover(&self) -> bool {
        self.blame.is_none()
    }

    pub(crate) fn needs_read(&self) -> bool {
        matches!(self.blame, Some(Blame::ClientBug { bug: ClientBug::ReadBeforeLock, .. }))
    }
}

/// A value that a server setting needs so that acknowledged commits survive.
#[derive(Debug, PartialEq, Eq)]
pub struct Safeguard {
    /// The setting.
    pub setting: &'static Setting,
    /// The index of the safe option.
    pub value: i64,
    /// Whether it guards against a failover, rather than against a crash of the server.
    pub is_for_failover: bool,
}

impl Safeguard {
    /// Returns `true` if `settings` have the safe value.
    pub fn is_met(&self, settings: &Settings) -> bool {
        settings.count(self.setting) as i64 == self.value
    }
}

/// A setting that takes effect only under some options of another.
#[derive(Debug, PartialEq, Eq)]
pub struct Prerequisite {
    /// The name of the dependent setting.
    pub of: &'static str,
    /// The setting on which it depends.
    pub setting: &'static Setting,
    /// The options under which it takes effect.
    pub options: &'static [&'static str],
}
