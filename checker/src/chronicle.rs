//! The life cycle of every grant and debit, for reports that narrate a run.
//!
//! [`Chronicle::of`] makes the same pass as [`analyse`](crate::analyse), and records the owners, believers
//! and ledger contents after each entry. A plain analysis does not incur this cost.

use std::collections::BTreeMap;

use crate::history::{CeaseReason, Debit, DebitId, EndCause, Hold, LockId, ResourceId, WorkerId};

pub use crate::evidence::moment::Moment;

/// A history organised by grant, debit and ledger.
#[derive(Clone, Debug, Default)]
pub struct Chronicle {
    /// All grants that ever had ownership or a believer, in start order.
    pub grants: Vec<GrantFate>,
    /// All debits, by ID.
    pub debits: BTreeMap<DebitId, DebitFate>,
    /// The final ledgers, in header order.
    pub accounts: Vec<Account>,
    /// The effect of each accepted write or charge, by entry index.
    pub bookings: BTreeMap<u64, Booking>,
    /// The index of each grant in [`Chronicle::grants`].
    places: BTreeMap<Hold, usize>,
}

/// The life cycle of one grant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct GrantFate {
    /// The grant's ID.
    pub hold: Hold,
    /// The granted lock.
    pub lock: LockId,
    /// The requesting worker, or `None` if the history does not record it.
    pub worker: Option<WorkerId>,
    /// The fencing tokens, each with the moment it first appeared. There are several only if the same hold
    /// was granted again.
    pub tokens: Vec<(Moment, u64)>,
    /// The periods of ownership at the service. There are several only if the grant was revived after being
    /// lost or expiring.
    pub owned: Vec<Owned>,
    /// The periods in which workers believed they held the lock under this grant.
    pub believed: Vec<Believed>,
}

/// A period in which a grant owned the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owned {
    /// The moment at which the first server became an authority for the grant.
    pub from: Moment,
    /// The moment and cause of losing the last authority, or `None` if ownership lasted to the end of the
    /// history.
    pub to: Option<(Moment, EndCause)>,
}

/// A period in which a worker believed it held the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Believed {
    /// The believing worker.
    pub worker: WorkerId,
    /// The moment at which the worker was notified, or concluded, that it held the lock.
    pub from: Moment,
    /// Whether the belief began with the worker's own conclusion rather than an acknowledged acquire.
    pub(crate) is_concluded: bool,
    /// The moment at which a notification or failed check showed the worker that it had lost the lock. `None`
    /// if that never happened, or if a later acknowledged renewal disproved it.
    pub learnt: Option<Moment>,
    /// The moment and cause of the end, or `None` if the belief lasted to the end of the history.
    pub to: Option<(Moment, BeliefEnd)>,
}

/// The event that ended a belief.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BeliefEnd {
    /// The worker invoked a release.
    GivesBack,
    /// The worker stopped acting on the lock.
    Ceases(CeaseReason),
    /// The worker's node died.
    Dies,
}

/// The life cycle of one debit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DebitFate {
    /// The requested debit.
    pub debit: Debit,
    /// The target ledger.
    pub resource: ResourceId,
    /// The last worker to request the debit, or `None` if none did.
    pub worker: Option<WorkerId>,
    /// Whether the worker received an acknowledgement.
    pub is_confirmed: bool,
    /// Whether any read observed the debit.
    pub was_read: bool,
    /// The moment at which the debit was last removed from the ledger, if ever.
    pub gone: Option<Moment>,
    /// The debit's state at the end of the history.
    pub end: DebitEnd,
}

/// The final state of a debit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DebitEnd {
    /// In the ledger.
    Booked,
    /// In the ledger, although it was never requested or definitely failed.
    Phantom,
    /// Missing from the ledger, although it was definitely applied.
    Lost,
    /// Missing from the ledger, and no worker learnt its outcome.
    Unknown,
    /// Correctly absent from the ledger.
    Refused,
}

/// The final state of a ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Account {
    /// The initial balance.
    pub start: i128,
    /// The final balance.
    pub balance: i128,
    /// The debits, in ledger order.
    pub debits: Vec<DebitId>,
    /// Whether the resource recorded any event. If not, its final balance and debits are unknown.
    pub is_recorded: bool,
}

/// The effect of an accepted write or charge on its ledger.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Booking {
    /// The resulting balance.
    pub balance: i128,
    /// The debits that the request removed.
    pub gone: Vec<DebitId>,
    /// Previously removed debits that the request restored.
    pub back: Vec<DebitId>,
    /// The debit that had already settled the same invoice, if any.
    pub settled_by: Option<DebitId>,
}

impl Chronicle {
    pub(crate) fn set_grants(&mut self, mut grants: Vec<GrantFate>) {
        grants.sort_by_key(|grant| (grant.began(), grant.hold));
        self.places = grants.iter().map(|grant| grant.hold).zip(0..).collect();
        self.grants = grants;
    }

    /// Returns the life cycle of `hold`, or `None` if it never had ownership or a believer.
    pub fn grant(&self, hold: Hold) -> Option<&GrantFate> {
        self.place(hold).map(|place| &self.grants[place])
    }

    /// Returns the index of `hold` in [`Chronicle::grants`], or `None` if it is not listed.
    pub fn place(&self, hold: Hold) -> Option<usize> {
        self.places.get(&hold).copied()
    }
}

impl GrantFate {
    pub(crate) fn last_belief(&mut self, worker: WorkerId) -> Option<&mut Believed> {
        self.believed.iter_mut().rfind(|believed| believed.worker == worker)
    }

    /// Returns the first moment of ownership or belief.
    pub fn began(&self) -> Moment {
        let owned = self.owned.first().map(|owned| owned.from);
        let believed = self.believed.first().map(|believed| believed.from);
        owned.into_iter().chain(believed).min().unwrap_or_default()
    }

    /// Returns the latest fencing token recorded before entry `index`, if any.
    pub fn token_before(&self, index: u64) -> Option<u64> {
        self.tokens.iter().rfind(|(appeared, _)| appeared.index < index).map(|&(_, token)| token)
    }

    /// Returns the latest period of ownership, as known before entry `index`.
    pub fn owned_before(&self, index: u64) -> Option<Owned> {
        let owned = self.owned.iter().rfind(|owned| owned.from.index < index)?;
        Some(Owned { to: owned.to.filter(|(to, _)| to.index < index), ..*owned })
    }

    /// Returns the periods of belief, as known before entry `index`.
    pub fn believed_before(&self, index: u64) -> impl Iterator<Item = Believed> {
        let begun = self.believed.iter().filter(move |believed| believed.from.index < index);
        begun.map(move |believed| Believed {
            learnt: believed.learnt.filter(|learnt| learnt.index < index),
            to: believed.to.filter(|(to, _)| to.index < index),
            ..*believed
        })
    }
}
