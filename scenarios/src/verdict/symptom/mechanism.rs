//! Distinguishes the findings of one kind that come about in different ways.
//!
//! A run can lose one debit because a paused holder's lease expired, and another because the server forgot a
//! grant. Without the pause, a debit is then still lost. A symptom includes the mechanism, so that an
//! experiment does not take the second loss for the first and call the pause harmless.

use fencepost_checker::history::{EndCause, Entry, Event, Header, Nemesis};
use fencepost_checker::{Chronicle, Finding};

/// The way in which the older of a finding's two holders came to be stale.
#[derive(Clone, Copy, Debug)]
pub struct Mechanism {
    /// Whether its lease expired, as opposed to being released, lost or still in force.
    has_expired: bool,
    /// Whether it was paused while it held the lock, or `None` if that makes no difference.
    pub(super) is_paused: Option<bool>,
}

impl Mechanism {
    /// Returns `true` if `other` agrees with this mechanism, ignoring the pause if that makes no difference.
    pub(super) fn covers(self, other: Mechanism) -> bool {
        self.has_expired == other.has_expired
            && (self.is_paused.is_none() || self.is_paused == other.is_paused)
    }
}

/// A history, with the life cycle of each grant.
pub(super) struct Grants<'a> {
    header: &'a Header,
    entries: &'a [Entry],
    chronicle: Chronicle,
}

impl<'a> Grants<'a> {
    pub(super) fn of(header: &'a Header, entries: &'a [Entry]) -> Self {
        Grants { header, entries, chronicle: Chronicle::of(header, entries) }
    }

    /// Returns the mechanism of a finding in this history.
    pub(super) fn mechanism(&self, finding: &Finding) -> Mechanism {
        let end = finding.older.and_then(|hold| self.chronicle.grant(hold)?.owned_before(finding.index)?.to);
        Mechanism {
            has_expired: matches!(end, Some((_, EndCause::Expired | EndCause::Clock))),
            is_paused: Some(!self.pauses(finding).is_empty()),
        }
    }

    /// Returns the indices of the entries that pause the older holder, from its grant until it stops holding
    /// the lock.
    pub(super) fn pauses(&self, finding: &Finding) -> Vec<u64> {
        let Some(grant) = finding.older.and_then(|hold| self.chronicle.grant(hold)) else {
            return Vec::new();
        };
        let holder = grant.worker.and_then(|worker| Some(self.header.workers.get(worker.0 as usize)?.node));
        let end = grant.believed_before(finding.index).last().and_then(|belief| belief.to);
        let held = grant.began().index..end.map_or(finding.index, |(moment, _)| moment.index);
        let is_pause = |entry: &&Entry| match entry.event {
            Event::Nemesis(Nemesis::Stop { node, .. } | Nemesis::Busy { node }) => Some(node) == holder,
            _ => false,
        };
        self.entries
            .iter()
            .filter(is_pause)
            .map(|entry| entry.index)
            .filter(|index| held.contains(index))
            .collect()
    }
}
