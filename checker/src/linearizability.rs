//! Checks the client-visible operations of a history for linearizability.
//!
//! [`analyse`](crate::analyse) also reads what the lock service and the resource recorded. This module passes only
//! what clients did and saw to `fencepost-linear`. The two results constrain each other: see
//! [`disagreement`].

mod export;
mod ledger;
mod lock;

use rustc_hash::FxHashSet;

use crate::analysis::{Analysis, Line};
use crate::finding::{Assumption, Party};
use crate::history::{EndCause, Entry, Event, F, Header, TokenOrigin};

pub use export::lock_events;

/// The result of one linearizability check, ordered from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// The operations are linearizable.
    Ok,
    /// No operation succeeded, or the search reached its limit.
    #[default]
    Unknown,
    /// The operations are not linearizable.
    Illegal,
}

/// The verdicts on the two objects of a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Linearizability {
    /// The lock, as a mutex whose grants may expire and whose tokens increase.
    pub lock: Verdict,
    /// The ledger, as a register on which each debit is an atomic read-modify-write.
    pub ledger: Verdict,
    /// Whether every write and charge has a known outcome.
    all_writes_determinate: bool,
    /// Whether a renewal re-created a grant that had ended. The verdicts do not depend on this.
    renewal_reacquired: bool,
    /// Whether the lock is not linearizable, but would be apart from its tokens.
    is_only_token_order: bool,
    /// Whether the lock is not linearizable, and the service granted a shorter lease than the lock declares, as it does
    /// if a client whose clock is behind sets the expiry time.
    lease_shortened: bool,
    /// Whether a client was told that it holds a lease which had already expired.
    expired_lease_reported: bool,
    /// Whether the ledger went back to an older version. A deposed primary does so when it serves a read, which is not
    /// linearizable but loses no data.
    ledger_rolled_back: bool,
}

impl Linearizability {
    /// Returns the verdict on the whole history: the worse of the two, since linearizability is compositional.
    pub fn overall(self) -> Verdict {
        self.lock.max(self.ledger)
    }
}

/// Checks the lock and ledger operations of a history.
pub fn check(header: &Header, entries: &[Entry]) -> Linearizability {
    let registers = ledger::Registers::of(header, entries);
    let has_tokens = header.locks.iter().all(|lock| lock.tokens == TokenOrigin::WithGrant);
    let (lock, renewal_reacquired) = (lock::check(header, entries, has_tokens), renewal_reacquired(entries));
    Linearizability {
        lock,
        ledger: registers.check(),
        all_writes_determinate: registers.all_writes_determinate(),
        renewal_reacquired,
        is_only_token_order: lock == Verdict::Illegal && lock::check(header, entries, false) == Verdict::Ok,
        lease_shortened: lock == Verdict::Illegal && lock::lease_shortened(header, entries),
        expired_lease_reported: lock == Verdict::Illegal && expired_lease_reported(entries),
        ledger_rolled_back: ledger_rolled_back(entries),
    }
}

fn expired_lease_reported(entries: &[Entry]) -> bool {
    let mut expired = FxHashSet::default();
    entries.iter().any(|entry| match &entry.event {
        Event::End(end) if end.cause == EndCause::Expired => {
            expired.insert(end.hold);
            false
        }
        Event::Ok(op) if op.f == F::Acquire && op.deadline_ns > Some(entry.time_ns) => {
            op.hold.is_some_and(|hold| expired.contains(&hold))
        }
        _ => false,
    })
}

fn ledger_rolled_back(entries: &[Entry]) -> bool {
    let mut latest = 0;
    entries.iter().any(|entry| match &entry.event {
        Event::Apply(apply) => {
            latest = apply.version;
            false
        }
        Event::Recover(recover) => recover.record.version < latest,
        _ => false,
    })
}

fn renewal_reacquired(entries: &[Entry]) -> bool {
    let mut renewals = FxHashSet::default();
    entries.iter().any(|entry| match &entry.event {
        Event::Invoke(op) if op.f == F::Renew => {
            renewals.insert(op.op);
            false
        }
        Event::Grant(tenure) | Event::Revive(tenure) => tenure.by.op.is_some_and(|op| renewals.contains(&op)),
        _ => false,
    })
}

/// Returns the cross-check invariant that the two results violate, if any. A violation
/// indicates a bug in a checker or in what a model records.
pub fn disagreement(result: Linearizability, analysis: &Analysis) -> Option<&'static str> {
    let Analysis { counts, contract, .. } = analysis;
    let bad_tokens = counts.token_faults > 0 || contract.tokens == Line::Broken;
    let service_kept = [contract.exclusion, contract.tenure, contract.truth] == [Line::Kept; 3];
    let is_blamed = |party| analysis.blame.iter().any(|blamed| blamed == party);
    // A faulty library can report a lease that the service never granted.
    let library_faulty = is_blamed(Party::Client) || result.renewal_reacquired;
    // So can a correct one whose clock is wrong.
    let library_misled =
        result.lease_shortened && analysis.assumptions.contains(Assumption::ClockDoesNotJump);
    let resource_broken = contract.resource == Line::Broken || is_blamed(Party::Resource);
    let wrong_debits = counts.lost_debits + counts.double_debits;
    let anomalies = wrong_debits + counts.destroyed_updates + counts.phantom_debits;
    // A library that overstates a short lease can return its token after the next holder has come and gone. That breaks no
    // guarantee of the service, and leaves no finding to blame on the library.
    let is_overstated = result.is_only_token_order && result.lease_shortened && result.expired_lease_reported;
    let lock_illegal = result.lock == Verdict::Illegal && !bad_tokens && !is_overstated;
    // A client can hold an old token after a newer holder has come and gone: a renewal has re-created its grant, or the
    // grant ended early and its response was slow.
    let has_old_token =
        result.is_only_token_order && (result.renewal_reacquired || contract.tenure == Line::Broken);
    if lock_illegal && counts.double_holders == 0 && contract.truth != Line::Broken && !has_old_token {
        Some("a non-linearizable lock implies a double holder, a token fault or a false acknowledgement")
    } else if lock_illegal && service_kept && !library_faulty && !library_misled {
        Some("a non-linearizable lock implies a broken contract or a faulty client")
    } else if result.ledger == Verdict::Illegal
        && anomalies == 0
        && !resource_broken
        && !result.ledger_rolled_back
    {
        Some("a non-linearizable ledger implies a data anomaly or a faulty resource")
    } else if result.ledger == Verdict::Ok
        && wrong_debits > 0
        && result.all_writes_determinate
        && !resource_broken
    {
        Some("a lost or double debit among determinate writes implies a non-linearizable ledger")
    } else {
        None
    }
}
