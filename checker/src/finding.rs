//! Safety violations, the parties to blame for them, and the assumptions that failed.

pub(crate) mod findings;

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::history::{DebitId, EndCause, Hold, LockId, ResourceId, TokenOrigin, WorkerId};

/// A safety violation and its root cause.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The kind of anomaly.
    pub kind: FindingKind,
    /// True time of the anomaly, in nanoseconds.
    pub time_ns: u64,
    /// The index of the entry that caused the anomaly.
    pub index: u64,
    /// The lock that should have prevented the anomaly, if any.
    pub lock: Option<LockId>,
    /// The affected resource, or `None` for an overlap.
    pub resource: Option<ResourceId>,
    /// The earlier of the two grants in true grant order, or `None` if that side had no grant.
    pub older: Option<Hold>,
    /// The later grant, or `None` if only one grant is involved.
    pub newer: Option<Hold>,
    /// The lost, double or phantom debit, or the debit of the destroyed version.
    pub debit: Option<DebitId>,
    /// The number of the root-cause rule, as listed in `docs/contract.md`.
    pub rule: u8,
    /// The blame that the root-cause rule assigns.
    pub blame: Blame,
    /// The other rules whose violation the history records, each with the blame it assigns.
    pub also: Vec<(u8, Blame)>,
    /// The violated assumption, if the root cause names one.
    pub assumption: Option<Assumption>,
    /// Whether the older holder was inactive throughout an overlap, and checked its lease before any later
    /// request.
    pub dormant: bool,
}

/// A kind of anomaly.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FindingKind {
    /// Two workers believed they held the same lock.
    Overlap,
    /// A debit that was definitely applied is missing.
    LostDebit,
    /// A committed version was overwritten by a write computed from an older one.
    DestroyedUpdate,
    /// An invoice was charged more than once.
    DoubleDebit,
    /// A debit is in the ledger although it was never invoked or definitely failed.
    PhantomDebit,
    /// The balance does not match the debits in the ledger.
    SumMismatch,
}

/// The party responsible for a finding, and its error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "party", content = "fault", rename_all = "kebab-case")]
pub enum Blame {
    /// A client has a bug.
    ClientBug {
        /// The worker that exhibited the bug.
        of: WorkerId,
        /// The kind of bug.
        bug: ClientBug,
    },
    /// The lock service violated a guarantee.
    Service(ServiceFault),
    /// The service's fencing tokens do not order its grants.
    Token(TokenFault),
    /// The resource violated a guarantee.
    Resource(ResourceFault),
    /// All code is correct, but a holder suffered a pause, a clock fault or a message delay.
    Holder,
    /// No rule explains the finding.
    Unexplained,
}

/// A client's violation of the locking protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ClientBug {
    /// The client ended a tenure that it did not own.
    EndedAnothersTenure,
    /// The client extended a tenure that it did not own.
    ExtendedAnothersTenure,
    /// The client or its library concluded that it held a lock that it never held.
    WrongConclusion,
    /// The client library assumed a longer lease than the service granted.
    OverstatedLease,
    /// The client's tokens are not minted with the grant, so they do not order the grants.
    Token(TokenOrigin),
    /// The client worked without a lock.
    NoLock,
    /// The client sent a request after releasing the lock.
    ActedAfterRelease,
    /// The client sent a request after learning that it had lost the lock.
    ActedAfterLoss,
    /// The client sent a request after abandoning the lock.
    ActedAfterGivingUp,
    /// The client stayed in its critical section after learning that it had lost the lock.
    StayedAfterLoss,
    /// The client wrote after its deadline, with no lease check since its read.
    NoCheck,
    /// The client wrote although its lease check had failed.
    IgnoredCheck,
    /// The client's lease check passed after the deadline, and no clock fault explains it.
    WrongCheck,
    /// The client checked its lease, did other work, and then wrote after the deadline.
    CheckedTooEarly,
    /// The client kept running past its deadline.
    Overstayed,
    /// The client released the lock while one of its writes was in flight.
    ReleasedWithOpenWrite,
    /// The client retried an indeterminate request that the resource could not deduplicate.
    RetriedWithoutIdempotence,
    /// The client read the data before acquiring the lock.
    ReadBeforeLock,
    /// The client wrote or charged without reading the data under the lock.
    DidNotRead,
    /// The client computed a write from a read that predates one of its own writes.
    OldRead,
    /// The client charged an invoice that its own read showed as charged.
    ChargedAgain,
    /// The client's idempotency key is missing or does not identify the invoice.
    WrongKey,
    /// The client sent a request under a grant before its acquire was acknowledged.
    ActedBeforeLock,
    /// The client guards the data with a different lock from the other clients.
    AnotherLock,
    /// The client wrote a record that does not follow from the one it read.
    WrongRecord,
}

/// A lock service's violation of a guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ServiceFault {
    /// Two grants owned the lock at the same time.
    DoubleGrant,
    /// The service ended a tenure early, or lost it.
    EarlyEnd(EndCause),
    /// The service granted the lock again within the lock-delay.
    BrokenDelay,
    /// The service acknowledged an acquire or renewal for a grant that did not own the lock.
    FalseOk,
}

/// A defect in a service's fencing tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TokenFault {
    /// Two grants have the same token.
    Repeated,
    /// The later grant has the smaller token.
    Falling,
    /// A grant has no token.
    Absent,
}

/// A resource's violation of a guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ResourceFault {
    /// The resource accepted a request that its fence forbids.
    BrokenFence,
    /// The resource lost an acknowledged write.
    LostWrite,
    /// The resource served a stale read: a version older than one it had acknowledged.
    ShowedThePast,
    /// The resource contains data that was never requested, or that it had refused.
    MadeUp,
}

impl Blame {
    /// Returns a short description of the cause.
    pub fn phrase(self) -> &'static str {
        match self {
            Blame::ClientBug { bug, .. } => bug.phrase(),
            Blame::Service(fault) => fault.phrase(),
            Blame::Token(fault) => fault.phrase(),
            Blame::Resource(fault) => fault.phrase(),
            Blame::Holder => "it outlived its lease",
            Blame::Unexplained => "unexplained",
        }
    }

    /// Returns the responsible party.
    pub fn party(self) -> Party {
        match self {
            Blame::ClientBug { .. } => Party::Client,
            Blame::Service(_) => Party::Service,
            Blame::Token(_) => Party::Token,
            Blame::Resource(_) => Party::Resource,
            Blame::Holder => Party::Holder,
            Blame::Unexplained => Party::Unexplained,
        }
    }
}

impl ClientBug {
    /// Returns a short description of the bug.
    pub(crate) fn phrase(self) -> &'static str {
        match self {
            ClientBug::EndedAnothersTenure => "ended another holder's tenure",
            ClientBug::ExtendedAnothersTenure => "extended or took over another holder's tenure",
            ClientBug::OverstatedLease => "its library assumes a longer lease than it acquired",
            ClientBug::WrongConclusion => "wrongly concluded that it holds the lock",
            ClientBug::Token(TokenOrigin::Clock) => "takes its tokens from a clock",
            ClientBug::Token(TokenOrigin::Shared) => "shares one token between several grants",
            ClientBug::Token(TokenOrigin::None) => "sends no fencing token",
            ClientBug::Token(_) => "obtains its token separately from the grant",
            ClientBug::NoLock => "no lock",
            ClientBug::ActedAfterRelease => "acted after it had released the lock",
            ClientBug::ActedAfterLoss => "acted after it had learnt of the loss",
            ClientBug::ActedAfterGivingUp => "acted after it had abandoned the lock",
            ClientBug::StayedAfterLoss => "continued after it had learnt of the loss",
            ClientBug::NoCheck => "wrote after its deadline without a check",
            ClientBug::IgnoredCheck => "wrote though its check had failed",
            ClientBug::WrongCheck => "its check passed after its deadline",
            ClientBug::CheckedTooEarly => "wrote long after its check",
            ClientBug::Overstayed => "kept running past its deadline",
            ClientBug::ReleasedWithOpenWrite => "released the lock with a write still in flight",
            ClientBug::RetriedWithoutIdempotence => "retried without idempotence",
            ClientBug::ReadBeforeLock => "read the data before acquiring the lock",
            ClientBug::DidNotRead => "wrote or charged without having read under the lock",
            ClientBug::OldRead => "based a write on a read older than its own previous write",
            ClientBug::ChargedAgain => "charged an invoice that it had read as already charged",
            ClientBug::WrongKey => "sends no idempotency key that identifies the invoice",
            ClientBug::ActedBeforeLock => "acted before its acquire had completed",
            ClientBug::AnotherLock => "guards the data with a different lock than other clients",
            ClientBug::WrongRecord => "wrote a record that does not follow from what it read",
        }
    }
}

impl ServiceFault {
    /// Returns a short description of the violation.
    pub(crate) fn phrase(self) -> &'static str {
        match self {
            ServiceFault::DoubleGrant => "granted the lock twice",
            ServiceFault::EarlyEnd(EndCause::Forgotten) => "lost a grant",
            ServiceFault::EarlyEnd(EndCause::Clock) => "its clock jumped past the end of a lease",
            ServiceFault::EarlyEnd(EndCause::Evicted) => "evicted a grant or killed its session",
            ServiceFault::EarlyEnd(_) => "ended a tenure early",
            ServiceFault::BrokenDelay => "granted the lock within the declared lock-delay",
            ServiceFault::FalseOk => "acknowledged a lock that the client never owned",
        }
    }
}

impl TokenFault {
    /// Returns a short description of the defect.
    pub(crate) fn phrase(self) -> &'static str {
        match self {
            TokenFault::Repeated => "gave two grants the same token",
            TokenFault::Falling => "gave a later grant a smaller token",
            TokenFault::Absent => "issued a grant without a token",
        }
    }
}

impl ResourceFault {
    /// Returns a short description of the violation.
    pub(crate) fn phrase(self) -> &'static str {
        match self {
            ResourceFault::BrokenFence => "accepted a request that its fence forbids",
            ResourceFault::LostWrite => "lost a write that it had acknowledged",
            ResourceFault::ShowedThePast => "served a version older than one it had confirmed",
            ResourceFault::MadeUp => "contains data that no client wrote",
        }
    }
}

/// A property that a system relies on but cannot enforce.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Assumption {
    /// Process pauses are bounded.
    BoundedPause,
    /// Message delays are bounded.
    BoundedDelay,
    /// Clocks do not jump, and run at about the right rate.
    ClockDoesNotJump,
    /// The service does not lose grants.
    DurableGrant,
    /// The failure of a peer is detected.
    DeadPeersNoticed,
    /// The resource validates the requests it receives.
    ResourceCooperates,
}

impl Assumption {
    /// All assumptions, in the iteration order of [`Assumptions`].
    pub const ALL: [Assumption; 6] = [
        Assumption::BoundedPause,
        Assumption::BoundedDelay,
        Assumption::ClockDoesNotJump,
        Assumption::DurableGrant,
        Assumption::DeadPeersNoticed,
        Assumption::ResourceCooperates,
    ];

    /// Returns a short description of the assumption.
    pub fn phrase(self) -> &'static str {
        match self {
            Assumption::BoundedPause => "bounded pause",
            Assumption::BoundedDelay => "bounded network delay",
            Assumption::ClockDoesNotJump => "clock that does not jump",
            Assumption::DurableGrant => "durable grant",
            Assumption::DeadPeersNoticed => "dead peers are noticed",
            Assumption::ResourceCooperates => "resource cooperates",
        }
    }

    fn bit(self) -> u8 {
        1 << self as u8
    }
}

/// A set of violated [`Assumption`]s, serialised as a list.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "Vec<Assumption>", from = "Vec<Assumption>")]
pub struct Assumptions(u8);

impl Assumptions {
    /// Adds an assumption.
    pub fn insert(&mut self, assumption: Assumption) {
        self.0 |= assumption.bit();
    }

    /// Adds all assumptions of another set.
    pub fn extend(&mut self, others: Assumptions) {
        self.0 |= others.0;
    }

    /// Returns `true` if the set contains `assumption`.
    pub fn contains(self, assumption: Assumption) -> bool {
        self.0 & assumption.bit() != 0
    }

    /// Returns `true` if the set is empty.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Iterates over the set in the order of [`Assumption::ALL`].
    pub fn iter(self) -> impl Iterator<Item = Assumption> {
        Assumption::ALL.into_iter().filter(move |&assumption| self.contains(assumption))
    }
}

impl From<Assumptions> for Vec<Assumption> {
    fn from(set: Assumptions) -> Self {
        set.iter().collect()
    }
}

impl From<Vec<Assumption>> for Assumptions {
    fn from(list: Vec<Assumption>) -> Self {
        list.into_iter().collect()
    }
}

impl FromIterator<Assumption> for Assumptions {
    fn from_iter<I: IntoIterator<Item = Assumption>>(list: I) -> Self {
        let mut set = Assumptions::default();
        for assumption in list {
            set.insert(assumption);
        }
        set
    }
}

impl fmt::Debug for Assumptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.iter()).finish()
    }
}

/// A party that can be blamed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Party {
    /// The lock service.
    Service,
    /// The service's fencing tokens.
    Token,
    /// The resource.
    Resource,
    /// A client's code.
    Client,
    /// A correct holder that suffered a pause, a clock fault or a message delay.
    Holder,
    /// No known party: no rule explains the finding.
    Unexplained,
}

/// The set of parties blamed by at least one finding.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BlameSet {
    /// The lock service.
    pub service: bool,
    /// The service's fencing tokens.
    pub token: bool,
    /// The resource.
    pub resource: bool,
    /// A client's code.
    pub client: bool,
    /// A correct holder whose timing assumptions failed.
    pub holder: bool,
    /// Whether some finding is explained by no rule, which is an internal error.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unexplained: bool,
}

impl BlameSet {
    /// Adds the party that a finding blames.
    pub fn insert(&mut self, blame: Blame) {
        match blame.party() {
            Party::Service => self.service = true,
            Party::Token => self.token = true,
            Party::Resource => self.resource = true,
            Party::Client => self.client = true,
            Party::Holder => self.holder = true,
            Party::Unexplained => self.unexplained = true,
        }
    }

    /// Iterates over the set in the declaration order of [`Party`].
    pub fn iter(self) -> impl Iterator<Item = Party> {
        let blamed = [
            (self.service, Party::Service),
            (self.token, Party::Token),
            (self.resource, Party::Resource),
            (self.client, Party::Client),
            (self.holder, Party::Holder),
            (self.unexplained, Party::Unexplained),
        ];
        blamed.into_iter().filter(|(is_blamed, _)| *is_blamed).map(|(_, party)| party)
    }

    /// Returns `true` if no party is blamed.
    pub fn is_empty(self) -> bool {
        self == BlameSet::default()
    }
}
