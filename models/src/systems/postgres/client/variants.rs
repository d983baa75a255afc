//! The clients of PostgreSQL, one row each: how they lock, and where the data are.

use fencepost_checker::history::CheckDepth;

use super::kept::What;
use super::lease::Habit;
use crate::client::lock::{Data, LockInfo, Slip};
use crate::systems::postgres::{FAMILY, replicated};

/// How a client locks.
#[derive(Clone, Copy, Debug)]
pub(super) enum Algorithm {
    Kept(What),
    /// The same, through a pooler.
    Pooled(What),
    Lease(Habit),
}

use Algorithm::{Kept, Lease, Pooled};
use Data::{Beside, Elsewhere, WithLock};
use What::{Row, Session, SessionAroundTransaction, Transaction};

const VARIANTS: &[(LockInfo, Algorithm)] = &[
    kept("postgres-for-update", "SELECT … FOR UPDATE, and the write in the same transaction", Row, WithLock),
    kept("postgres-for-update-pool", "the same, but the write comes by another connection", Row, Beside),
    kept("postgres-for-update-elsewhere", "the same, but the data are not in the database", Row, Elsewhere),
    kept(
        "postgres-advisory-xact",
        "an advisory lock for a transaction, and the write in it",
        Transaction,
        WithLock,
    ),
    kept(
        "postgres-advisory-xact-pool",
        "the same, but the write comes by another connection",
        Transaction,
        Beside,
    ),
    kept(
        "postgres-advisory-xact-elsewhere",
        "the same, but the data are not in the database",
        Transaction,
        Elsewhere,
    ),
    kept("postgres-advisory", "an advisory lock for a session, and the write in that", Session, WithLock),
    kept("postgres-advisory-pool", "the same, but the write comes by another connection", Session, Beside),
    kept("postgres-advisory-elsewhere", "the same, but the data are not in the database", Session, Elsewhere),
    unchecked(
        "postgres-advisory-unchecked",
        "the same as that, but never looks whether its session is still there",
    ),
    kept(
        "postgres-advisory-early-unlock",
        "gives the lock of its session back before it commits the write",
        SessionAroundTransaction,
        Beside,
    ),
    pooled(
        "postgres-advisory-pgbouncer",
        "an advisory lock for a session, through a pooler that gives sessions to transactions",
        Session,
        Beside,
    ),
    pooled(
        "postgres-advisory-xact-pgbouncer",
        "an advisory lock for a transaction, and the write in it, through the same pooler",
        Transaction,
        WithLock,
    ),
    lease("postgres-lease", "a row says whose the lock is, and until when", Habit::Careful, Elsewhere),
    lease(
        "postgres-lease-here",
        "the same, and the data are in the database: each write looks at that row first",
        Habit::Careful,
        WithLock,
    ),
    never_renews("postgres-lease-no-renewal", "the same, but nobody extends the lease, or looks at it again"),
    lease("postgres-lease-now", "counts its lease from when it began to wait: now()", Habit::Now, Elsewhere),
    lease(
        "postgres-lease-client-clock",
        "counts its lease by the clocks of the clients",
        Habit::ClientClock,
        Elsewhere,
    ),
    lease(
        "postgres-lease-renews-any",
        "extends whatever lease there is, whose it may be",
        Habit::RenewsAny,
        Elsewhere,
    ),
    lease(
        "postgres-lease-releases-any",
        "gives the lock back, whoever has it by then",
        Habit::ReleasesAny,
        Elsewhere,
    ),
    lease(
        "postgres-lease-hostname",
        "writes the name of its host for the owner, and all of them run on one",
        Habit::HostName,
        Elsewhere,
    ),
    replicated(kept(
        "postgres-patroni-for-update",
        "SELECT … FOR UPDATE, and the write in the same transaction, on two servers of which one copies the other",
        Row,
        WithLock,
    )),
    replicated(kept(
        "postgres-patroni-advisory",
        "an advisory lock for a session there; the data are elsewhere",
        Session,
        Elsewhere,
    )),
    replicated(lease("postgres-patroni-lease", "a lease in a row there", Habit::Careful, Elsewhere)),
    replicated(lease(
        "postgres-patroni-lease-timeline",
        "the same, but its tokens begin with the timeline of the server",
        Habit::CarefulWithTimeline,
        Elsewhere,
    )),
    lease(
        "postgres-lease-by-id",
        "looks for a lease that is over, and then writes into that row, whatever it says by then",
        Habit::TakesById,
        Elsewhere,
    ),
    reads_first("postgres-lease-reads-first", "reads the data before it takes the lease, and not again"),
    never_ends("postgres-flag", "a row says whose the lock is, and nothing ends that but a release"),
];

const fn kept(name: &'static str, summary: &'static str, what: What, data: Data) -> (LockInfo, Algorithm) {
    let (tokens, check, renews, slip) = (false, CheckDepth::BeforeWrite, false, None);
    (LockInfo { name, family: &FAMILY, summary, tokens, check, renews, slip, data }, Kept(what))
}

const fn lease(name: &'static str, summary: &'static str, habit: Habit, data: Data) -> (LockInfo, Algorithm) {
    let (tokens, check, renews, slip) = (true, CheckDepth::BeforeWrite, true, None);
    (LockInfo { name, family: &FAMILY, summary, tokens, check, renews, slip, data }, Lease(habit))
}

/// The same on servers that copy each other.
const fn replicated((info, algorithm): (LockInfo, Algorithm)) -> (LockInfo, Algorithm) {
    (LockInfo { family: &replicated::FAMILY, ..info }, algorithm)
}

const fn pooled(name: &'static str, summary: &'static str, what: What, data: Data) -> (LockInfo, Algorithm) {
    let (info, _) = kept(name, summary, what, data);
    (info, Pooled(what))
}

const fn unchecked(name: &'static str, summary: &'static str) -> (LockInfo, Algorithm) {
    let (info, algorithm) = kept(name, summary, Session, Elsewhere);
    (LockInfo { check: CheckDepth::None, ..info }, algorithm)
}

const fn never_renews(name: &'static str, summary: &'static str) -> (LockInfo, Algorithm) {
    let (info, algorithm) = lease(name, summary, Habit::Careful, Elsewhere);
    (LockInfo { check: CheckDepth::None, renews: false, ..info }, algorithm)
}

const fn reads_first(name: &'static str, summary: &'static str) -> (LockInfo, Algorithm) {
    let (info, algorithm) = lease(name, summary, Habit::Careful, Elsewhere);
    (LockInfo { slip: Some(Slip::ReadsFirst), ..info }, algorithm)
}

const fn never_ends(name: &'static str, summary: &'static str) -> (LockInfo, Algorithm) {
    let (info, algorithm) = lease(name, summary, Habit::NeverEnds, Elsewhere);
    (LockInfo { check: CheckDepth::None, renews: false, ..info }, algorithm)
}

/// What the catalogue lists.
pub(in crate::systems::postgres) const fn infos() -> [LockInfo; VARIANTS.len()] {
    let mut infos = [VARIANTS[0].0; VARIANTS.len()];
    let mut row = 1;
    while row < VARIANTS.len() {
        infos[row] = VARIANTS[row].0;
        row += 1;
    }
    infos
}

pub(super) fn algorithm(lock: &LockInfo) -> Algorithm {
    VARIANTS.iter().find(|(info, _)| info.name == lock.name).expect("a lock of this family").1
}

/// Whether there is a pooler between the clients of a lock and the server.
pub(in crate::systems::postgres) fn has_pooler(lock: &LockInfo) -> bool {
    matches!(algorithm(lock), Pooled(_))
}

/// Whether a lock is a row that says until when it is taken.
pub(in crate::systems::postgres) fn is_lease(lock: &LockInfo) -> bool {
    matches!(algorithm(lock), Lease(_))
}
