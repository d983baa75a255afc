//! The table of MySQL clients, with the statements and the data placement of each.

use fencepost_checker::history::CheckDepth;

use super::{FAMILY, defects, galera, replicated};
use crate::client::advice::KnownDefect;
use crate::client::lock::DataPlacement::{self, Colocated, Separate, WithLock};
use crate::client::lock::{Family, LockInfo};
use crate::systems::postgres::engine::{KeptSteps, LeaseVariant, Step};

#[derive(Clone, Copy, Debug)]
pub(super) enum Algorithm {
    /// `GET_LOCK`, which belongs to the session.
    Named(&'static KeptSteps),
    /// `SELECT … FOR UPDATE`, which belongs to the transaction.
    Row(&'static KeptSteps),
    Lease(LeaseVariant),
}

use Algorithm::{Lease, Named, Row};

const RELEASE_LOCK: Step = Step::Unlock("SELECT RELEASE_LOCK($1)");

/// Any plain read of a table fixes the snapshot of all tables.
const BEGIN_AND_READ: &[&str] = &["BEGIN", "SELECT id FROM account WHERE id = $1"];

const GET_LOCK: KeptSteps = KeptSteps {
    before: &[],
    wait: "SELECT GET_LOCK($1, -1), SYSDATE() - NOW()",
    attempt: "SELECT GET_LOCK($1, 0)",
    after: &[],
    release: &[RELEASE_LOCK],
    ignores_timeout: false,
};

const FOR_UPDATE: KeptSteps = KeptSteps {
    before: &["BEGIN"],
    wait: "SELECT id, SYSDATE() - NOW() FROM account WHERE id = $1 FOR UPDATE",
    attempt: "SELECT id FROM account WHERE id = $1 FOR UPDATE SKIP LOCKED",
    release: &[Step::Commit],
    ..GET_LOCK
};

/// `NOW()` is the start of the statement, so unlike in PostgreSQL it is safe once the row is locked.
const SERVER_CLOCK: Algorithm = Lease(LeaseVariant::Now);
const CLIENT_CLOCK: Algorithm = Lease(LeaseVariant::ClientClock);

#[derive(Clone, Copy, Debug)]
pub(super) struct Variant {
    info: LockInfo,
    pub(super) algorithm: Algorithm,
    pub(super) corrected: Option<&'static str>,
    pub(super) defect: Option<&'static KnownDefect>,
}

const VARIANTS: &[Variant] = &[
    lock("mysql-get-lock", "GET_LOCK; writes in the same session", Named(&GET_LOCK), WithLock),
    lock("mysql-get-lock-elsewhere", "GET_LOCK; data outside the database", Named(&GET_LOCK), Separate),
    lock(
        "mysql-get-lock-early-snapshot",
        "GET_LOCK in a transaction that has already read a table",
        Named(&KeptSteps { before: BEGIN_AND_READ, release: &[Step::Commit, RELEASE_LOCK], ..GET_LOCK }),
        WithLock,
    )
    .with(&defects::EARLY_SNAPSHOT)
    .corrected_by("mysql-get-lock"),
    lock(
        "mysql-get-lock-early-release",
        "GET_LOCK, released before the write commits",
        Named(&KeptSteps { after: &["BEGIN"], release: &[RELEASE_LOCK, Step::Commit], ..GET_LOCK }),
        Colocated,
    )
    .with(&defects::EARLY_RELEASE)
    .corrected_by("mysql-get-lock"),
    lock(
        "mysql-for-update",
        "SELECT … FOR UPDATE; writes in the same transaction",
        Row(&FOR_UPDATE),
        WithLock,
    ),
    lock(
        "mysql-for-update-elsewhere",
        "SELECT … FOR UPDATE; data outside the database",
        Row(&FOR_UPDATE),
        Separate,
    ),
    lock(
        "mysql-for-update-early-snapshot",
        "SELECT … FOR UPDATE on a lock row, in a transaction that has already read a table",
        Row(&KeptSteps { before: BEGIN_AND_READ, ..FOR_UPDATE }),
        WithLock,
    )
    .with(&defects::EARLY_SNAPSHOT)
    .corrected_by("mysql-for-update"),
    lock(
        "mysql-for-update-ignores-timeout",
        "SELECT … FOR UPDATE; carries on after a lock wait timeout (error 1205)",
        Row(&KeptSteps { ignores_timeout: true, ..FOR_UPDATE }),
        Colocated,
    )
    .with(&defects::IGNORED_TIMEOUT)
    .corrected_by("mysql-for-update"),
    lock("mysql-lease", "lease row with an owner and an expiry time", SERVER_CLOCK, Separate),
    lock("mysql-lease-client-clock", "lease row timed on the clients' clocks", CLIENT_CLOCK, Separate)
        .corrected_by("mysql-lease"),
    lock(
        "mysql-replicated-get-lock",
        "GET_LOCK with failover; writes in the same session",
        Named(&GET_LOCK),
        WithLock,
    )
    .on(&replicated::FAMILY),
    lock(
        "mysql-replicated-get-lock-elsewhere",
        "GET_LOCK with failover; data outside the database",
        Named(&GET_LOCK),
        Separate,
    )
    .on(&replicated::FAMILY),
    lock(
        "mysql-replicated-for-update",
        "SELECT … FOR UPDATE with failover; writes in the same transaction",
        Row(&FOR_UPDATE),
        WithLock,
    )
    .on(&replicated::FAMILY),
    lock("mysql-replicated-lease", "lease row with failover", SERVER_CLOCK, Separate).on(&replicated::FAMILY),
    lock(
        "mysql-replicated-lease-client-clock",
        "lease row with failover, timed on the clients' clocks",
        CLIENT_CLOCK,
        Separate,
    )
    .on(&replicated::FAMILY)
    .corrected_by("mysql-replicated-lease"),
    lock("mysql-galera", "GET_LOCK on any of three nodes; external data", Named(&GET_LOCK), Separate)
        .on(&galera::FAMILY)
        .with(&defects::ANY_NODE)
        .corrected_by(galera::ONE_NODE),
    lock(
        galera::ONE_NODE,
        "GET_LOCK on the first node that responds, as behind a single-writer proxy",
        Named(&GET_LOCK),
        Separate,
    )
    .on(&galera::FAMILY)
    .with(&defects::CHANGED_NODE),
];

const fn lock(
    name: &'static str,
    summary: &'static str,
    algorithm: Algorithm,
    data: DataPlacement,
) -> Variant {
    let (is_lease, check) = (matches!(algorithm, Lease(_)), CheckDepth::BeforeWrite);
    let info = LockInfo {
        name,
        family: &FAMILY,
        summary,
        tokens: is_lease,
        check,
        renews: is_lease,
        profile: None,
        misuse: None,
        data,
    };
    Variant { info, algorithm, corrected: None, defect: None }
}

impl Variant {
    const fn on(self, family: &'static Family) -> Variant {
        Variant { info: LockInfo { family, ..self.info }, ..self }
    }

    const fn with(self, defect: &'static KnownDefect) -> Variant {
        Variant { defect: Some(defect), ..self }
    }

    const fn corrected_by(self, lock: &'static str) -> Variant {
        Variant { corrected: Some(lock), ..self }
    }
}

/// The MySQL locks.
pub(crate) const LOCKS: &[LockInfo] = &{
    let mut infos = [VARIANTS[0].info; VARIANTS.len()];
    let mut row = 1;
    while row < VARIANTS.len() {
        infos[row] = VARIANTS[row].info;
        row += 1;
    }
    infos
};

pub(super) fn variant(lock: &LockInfo) -> &'static Variant {
    VARIANTS.iter().find(|variant| variant.info.name == lock.name).expect("a lock of this family")
}

pub(super) fn algorithm(lock: &LockInfo) -> Algorithm {
    variant(lock).algorithm
}
