//! Chooses the fixes that could prevent a failure, from the narrowest to the broadest. It starts no process.
//!
//! The input is the finding, and the cycle of reads and writes that `explanation` sees in the failed run.
//! [`super::FixSearch`] tests the candidates. These are, as far as they fit:
//!
//! 1. Mend the job's own lock: release it after the commit, or take it in a transaction.
//! 2. Add `FOR UPDATE` to the responsible read.
//! 3. Add a unique or exclusion constraint.
//! 4. Take an advisory lock for the transaction.
//! 5. Take an advisory lock for the session.
//! 6. Raise the isolation level, which needs a retry around the transaction.
//! 7. Send an idempotency key with a repeated call.
//!
//! For example, if both instances run `SELECT balance FROM accounts` and then overwrite the balance on the
//! same connection, the candidates are 2, 4, 5 and 6.

use fencepost_reports::storage::Storage;

use super::constraint::constraint_for;
use super::section::CriticalSection;
use crate::comparison::profile::Profile;
use crate::explanation::Evidence;
use crate::explanation::access::Verb;
use crate::explanation::cycle::{Basis, History};
use crate::explanation::mistake::ineffective_lock;
use crate::record::exchange::Server;
use crate::record::patch::Patch;
use crate::result::fix::{Anomaly, Fix};
use crate::result::{Difference, Finding, Harm, Mistake};
use crate::search::SearchResult;
use crate::settings::{Condition, Job};

/// A fix as the report words it, and the patch that has the same effect.
pub(crate) struct Candidate {
    pub(crate) fix: Fix,
    pub(crate) patch: Patch,
    /// Whether it rests on something that the audit cannot test.
    pub(crate) is_conditional: bool,
}

impl Candidate {
    /// Creates an untested fix from the change to make, the SQL to show, and what follows for the job's
    /// callers.
    pub(crate) fn new(change: &str, sql: Vec<String>, consequence: &str, patch: Patch) -> Candidate {
        Candidate {
            fix: Fix {
                change: change.to_owned(),
                sql,
                consequence: consequence.to_owned(),
                ..Fix::default()
            },
            is_conditional: matches!(patch, Patch::IdempotencyKey),
            patch,
        }
    }
}

/// Returns the fixes to try for a finding, in order. There are none if the search has kept no failed run.
pub(crate) fn candidates_for(
    job: &Job,
    finding: &Finding,
    SearchResult { profile, failed, .. }: &SearchResult,
    Evidence { basis, locations }: Evidence,
) -> Vec<Candidate> {
    let Some(record) = failed.as_ref().map(|run| &run.record) else { return Vec::new() };
    // A guess at the read costs nothing but time here, since each fix is tested.
    let basis = if matches!(basis, Basis::Nothing(_) | Basis::NoRace) { Basis::Names } else { basis };
    let history = History::of(record, profile, &finding.differences, &basis);
    let mut candidates = Vec::from_iter(late_release(finding, profile));
    let condition = finding.schedule.condition;
    // No lock prevents a call that its holder makes after a fault has taken the lock away.
    let is_lock_futile =
        condition.is_caution() || condition == Condition::Session && repeats_only(&finding.differences);
    // The other fixes change SQL, so they need a cycle that begins with a read of a table.
    if let Some(race) = history.race().filter(|race| !is_lock_futile && !race.read.access.table.is_empty()) {
        let section = CriticalSection::of(&history, race, &locations, job.has_rival());
        // The relay ends a transaction or a lock of its own when the instance exits, which a worker never does.
        let instances_exit = profile.traces.iter().all(|trace| !trace.is_worker);
        let can_use_transaction =
            section.fits_one_transaction() && (instances_exit || section.is_in_transaction());
        let brief_lock = ineffective_lock(&history, race)
            .filter(|lock| matches!(lock.mistake, Mistake::LockWithoutTransaction(_)));
        candidates.extend(
            brief_lock
                .filter(|_| can_use_transaction)
                .map(|lock| section.transaction_around(lock.requests[0])),
        );
        // A deadlock comes from the order of row locks, which neither more of them nor an isolation level changes.
        let is_deadlock = race.anomaly == Anomaly::Deadlock;
        candidates.extend(section.row_locks().into_iter().filter(|_| can_use_transaction && !is_deadlock));
        // A constraint can only help by refusing a row that was really inserted.
        if race.act.access.verb == Verb::Insert && race.act.committed.is_some() {
            candidates.extend(constraint_for(race, &history, job));
        }
        // The job holds a lock at this read already. With a rival, the new one would also cover its write.
        let needs_lock = job.has_rival() || !matches!(finding.mistake, Some(Mistake::ChangeOutsideLock(_)));
        // Only PostgreSQL has advisory locks that end with the transaction. They do not help a transaction that
        // keeps one snapshot, because the lock is granted only after the snapshot is taken.
        if needs_lock && can_use_transaction && section.is_postgres() && !race.read.sent.reads_snapshot() {
            candidates.push(section.transaction_lock());
        }
        // A lock on a connection of its own is the very thing that fails under `session`.
        if needs_lock && instances_exit && (section.uses_one_connection() || condition != Condition::Session)
        {
            candidates.push(section.session_lock());
        }
        // A higher isolation level works by rolling the loser back, which takes back no call or message.
        let can_roll_back = finding.differences.iter().all(|difference| {
            difference.is_stored() && difference.storage == race.read.sent.server.storage()
        });
        // It protects only the transactions that ask for it, and so is no substitute for a unique index.
        let fits_anomaly = !matches!(race.anomaly, Anomaly::Deadlock | Anomaly::DuplicateInsert);
        candidates
            .extend((can_use_transaction && fits_anomaly && can_roll_back).then(|| section.isolation()));
    }
    candidates.extend(idempotency_key(finding));
    candidates
}

/// Returns `true` if all the damage is calls or messages that were sent twice.
pub(super) fn repeats_only(differences: &[Difference]) -> bool {
    !differences.is_empty()
        && differences.iter().all(|difference| !difference.is_stored() && difference.harm == Harm::Doubled)
}

/// Returns the fix for a Redis lock that is released before the work is committed, if that was the mistake.
fn late_release(finding: &Finding, profile: &Profile) -> Option<Candidate> {
    let (Mistake::ReleaseBeforeCommit(name) | Mistake::WriteAfterRelease(name)) = finding.mistake.as_ref()?
    else {
        return None;
    };
    let trace = profile.trace(finding.schedule);
    let lock = trace.locks().find(|lock| lock.name == *name)?;
    // The relay sends the release when the instance exits, which a worker never does.
    let release =
        Some(&trace.exchanges[lock.to?]).filter(|sent| sent.server == Server::Redis && !trace.is_worker)?;
    let acquire = trace.acquire(lock).id.fingerprint.clone();
    // The relay responds in Redis's place, and can imitate only an integer.
    let response = release.response.parse().ok()?;
    let patch = Patch::LateRelease { acquire, release: release.id.fingerprint.clone(), response };
    Some(Candidate::new(
        &format!("Release the lock ({name}) only after the last write is committed."),
        Vec::new(),
        "",
        patch,
    ))
}

/// Returns the fix for an HTTP call that was made twice, if there was one.
fn idempotency_key(finding: &Finding) -> Option<Candidate> {
    let call = finding
        .differences
        .iter()
        .find(|call| call.storage == Storage::Http && call.harm == Harm::Doubled)?;
    let change = format!(
        "If your API honours an Idempotency-Key, send one with {}, the same in every attempt at this work.",
        call.place
    );
    let consequence = "That shows only that the calls are equal: the audit's own endpoint dropped the repeated one, and many APIs do not.";
    Some(Candidate::new(&change, Vec::new(), consequence, Patch::IdempotencyKey))
}
