//! Chooses the fixes that could prevent a failure, from the narrowest to the broadest. It starts no process.
//!
//! The input is the finding, and the cycle of reads and writes that `explanation` sees in the failed run.
//! [`super::FixSearch`] tests the candidates. These are, as far as they fit:
//!
//! 1. Release a Redis lock only after the commit.
//! 2. Send an idempotency key with a repeated call.
//! 3. Add `FOR UPDATE` to the stale reads.
//! 4. Add a unique or exclusion constraint.
//! 5. Take an advisory lock.
//! 6. Raise the isolation level.
//!
//! For example, if both instances run `SELECT balance FROM accounts` and then overwrite the balance on the
//! same connection, the candidates are 3, 5 and 6.

use std::collections::BTreeMap;

use fencepost_scenarios::internal::job::{Anomaly, Condition, Difference, Finding, Fix, Harm, Mistake};
use fencepost_scenarios::storage::Storage;

use super::constraint::constraint_for;
use crate::job::comparison::profile::Profile;
use crate::job::explanation::access::Verb;
use crate::job::explanation::cycle::{History, Operation, Race, StaleRead};
use crate::job::record::exchange::{Exchange, Server, words_of};
use crate::job::record::patch::Patch;
use crate::job::search::SearchResult;
use crate::wire::sql::condense;

/// The most statements with one signature that a fix shows. A loop can send one many times.
const REPEATS_SHOWN: usize = 3;

/// A fix as the report words it, and the patch that has the same effect.
pub(crate) struct Candidate {
    pub(crate) fix: Fix,
    pub(crate) patch: Patch,
    /// Whether calls get an idempotency key too.
    pub(crate) has_key: bool,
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
            has_key: matches!(patch, Patch::IdempotencyKey),
            patch,
        }
    }
}

/// Returns the fixes to try for a finding, in order. There are none if the search has kept no failed run.
pub(crate) fn candidates_for(
    finding: &Finding,
    SearchResult { profile, failed, .. }: &SearchResult,
) -> Vec<Candidate> {
    let Some(record) = failed else { return Vec::new() };
    let history = History::of(record, profile, &finding.differences);
    let mut candidates: Vec<Candidate> =
        late_release(finding, profile).into_iter().chain(idempotency_key(finding)).collect();
    // The other fixes change SQL, so they need a cycle that begins with a read of a table.
    let Some(race) =
        history.race().filter(|race| finding.cycle.is_some() && !race.read.access.table.is_empty())
    else {
        return candidates;
    };
    let section = CriticalSection::of(&history, race);
    // The relay ends a transaction or a lock of its own when the instance exits, which a worker never does.
    let instances_exit = profile.traces.iter().all(|trace| !trace.is_worker);
    let can_use_transaction =
        section.fits_one_transaction() && (instances_exit || section.is_in_transaction());
    // A deadlock comes from the order of row locks, which neither more of them nor an isolation level
    // changes.
    let is_deadlock = race.anomaly == Anomaly::Deadlock;
    candidates.extend(section.row_locks().into_iter().filter(|_| can_use_transaction && !is_deadlock));
    // A constraint can only help by refusing a row that was really inserted.
    if race.act.access.verb == Verb::Insert && race.act.committed.is_some() {
        candidates.extend(constraint_for(race.read, race.anomaly, &record.state));
    }
    // Only PostgreSQL has advisory locks that end with the transaction. They do not help a transaction that
    // keeps one snapshot, because the lock is granted only after the snapshot is taken.
    if can_use_transaction && section.is_postgres() && !race.read.sent.reads_snapshot() {
        candidates.push(section.transaction_lock());
    } else if instances_exit && finding.schedule.condition != Condition::Session {
        // The `session` condition is not tested with this lock, so it cannot be shown to fix such a failure.
        candidates.push(section.session_lock());
    }
    // A higher isolation level works by rolling the loser back, which takes back no call or message.
    let can_roll_back = finding.differences.iter().all(Difference::is_stored);
    candidates.extend((can_use_transaction && !is_deadlock && can_roll_back).then(|| section.isolation()));
    // A call takes effect even if its sender has lost the lock, so a lock alone never prevents a repeated
    // call. Every other fix therefore includes the key.
    if let Some(Candidate { fix: key, .. }) = idempotency_key(finding) {
        for Candidate { fix, has_key, .. } in candidates.iter_mut().filter(|candidate| !candidate.has_key) {
            *has_key = true;
            fix.change += &format!(" {}", key.change);
            fix.consequence += &format!(" {}", key.consequence);
        }
    }
    candidates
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
        "Send {} with an Idempotency-Key that is the same in every attempt at this piece of work.",
        call.place
    );
    let consequence = "The audit derived the key from the body. Use the ID of the work instead, and check that your API honours such a key.";
    Some(Candidate::new(&change, Vec::new(), consequence, Patch::IdempotencyKey))
}

/// Returns the signature of the statement with this index in an exchange: its text without the values.
fn signature(sent: &Exchange, statement: usize) -> String {
    sent.id.fingerprint.split("; ").nth(statement).unwrap_or_default().to_owned()
}

/// The operations of one instance from its first stale read to its last operation in the race.
struct Span<'h> {
    first: &'h Operation<'h>,
    last: &'h Operation<'h>,
}

/// A read with its locking clause, as a fix shows it.
struct LockedRead {
    signature: String,
    /// The number of earlier requests of its instance with the same fingerprint.
    occurrence: usize,
    sql: String,
}

/// The part of each instance that must not overlap with the other's. Its methods build the SQL fixes.
struct CriticalSection<'h> {
    history: &'h History<'h>,
    race: Race<'h>,
    /// The reads that have missed a write, and after which their instance has written.
    reads: Vec<StaleRead<'h>>,
    /// One span for each instance, beginning with the instance that closes the cycle.
    spans: Vec<Span<'h>>,
}

impl<'h> CriticalSection<'h> {
    fn of(history: &'h History<'h>, race: Race<'h>) -> CriticalSection<'h> {
        let stale_reads = history.stale_reads();
        let (mut reads, mut spans) = (Vec::new(), Vec::new());
        let last_of_other = if race.anomaly == Anomaly::Deadlock { race.read } else { race.write };
        for last in [race.act, last_of_other] {
            let leads_to_last = |read: &Operation<'_>| {
                read.sent.instance == last.sent.instance
                    && read.index <= last.index
                    && !read.access.table.is_empty()
            };
            let earlier: Vec<StaleRead<'h>> =
                stale_reads.iter().copied().filter(|stale| leads_to_last(stale.read)).collect();
            spans.push(Span { first: earlier.first().map_or(last, |stale| stale.read), last });
            reads.extend(earlier);
        }
        CriticalSection { history, race, reads, spans }
    }

    fn is_postgres(&self) -> bool {
        self.race.read.sent.server == Server::Postgres
    }

    /// Returns `true` if the job itself has a transaction open at the start of each span.
    fn is_in_transaction(&self) -> bool {
        self.spans.iter().all(|span| span.first.sent.summary.is_in_transaction)
    }

    /// Returns `true` if each instance writes on the connection of its read, and commits nothing in between.
    fn fits_one_transaction(&self) -> bool {
        self.spans.iter().all(|Span { first, last }| {
            let is_own =
                |sent: &&Exchange| (sent.instance, sent.server) == (first.sent.instance, first.sent.server);
            let is_commit = |sent: &Exchange| ["commit", "rollback"].contains(&sent.id.fingerprint.as_str());
            let mut between = self.history.record.exchanges[first.index..=last.index].iter().filter(is_own);
            between.all(|sent| sent.session == first.sent.session && !is_commit(sent))
        })
    }

    /// Returns the text of the first query in the transaction of each instance, by its signature. A patch
    /// acts before these queries. There is only one if both instances run the same code.
    fn starts(&self) -> BTreeMap<String, String> {
        let start = |span: &Span<'h>| {
            let sent = self.history.transaction_start(span.first);
            let is_query =
                |fingerprint: &str| !matches!(words_of(fingerprint).next(), Some("begin" | "start" | "set"));
            let index = sent.id.fingerprint.split("; ").position(is_query)?;
            Some((signature(sent, index), condense(sent.statements.get(index)?)))
        };
        self.spans.iter().rev().filter_map(start).collect()
    }

    /// Returns the SQL for each place in the code that the patch changes.
    fn at_each_start(&self, sql: impl Fn(String) -> Vec<String>) -> Vec<String> {
        let snippets: Vec<Vec<String>> = self.starts().into_values().map(sql).collect();
        snippets.join(&"-- and in the code of the other instance".to_owned())
    }

    /// Returns the SQL to show for a transaction that begins with some statements. It has `BEGIN` and
    /// `COMMIT` only if the job lacks them.
    fn transaction(&self, statements: impl IntoIterator<Item = String>) -> Vec<String> {
        let end = ["-- the rest of the work".to_owned(), "COMMIT".to_owned()];
        match self.is_in_transaction() {
            true => statements.into_iter().collect(),
            false => ["BEGIN".to_owned()].into_iter().chain(statements).chain(end).collect(),
        }
    }

    /// Completes the sentence for a change to a transaction that the job may not have.
    fn within_transaction(&self, change: &str) -> String {
        let table = &self.race.read.access.place;
        match self.is_in_transaction() {
            true => format!("In the transaction that uses {table}, {change}."),
            false => format!(
                "Read {table} and make the writes in one transaction on one connection, and {change}."
            ),
        }
    }

    /// Like [`CriticalSection::within_transaction`], for a change that the patch makes at each start.
    fn within_each_transaction(&self, change: &str) -> String {
        self.within_transaction(change)
            + if self.starts().len() > 1 { " Do so in the code of both instances." } else { "" }
    }

    /// Returns up to two fixes with `FOR UPDATE`. The narrower one locks one read of each instance. The
    /// broader one, if it differs, locks every stale read.
    ///
    /// There is none if the read of the race cannot take a locking clause, or already has one.
    fn row_locks(&self) -> Vec<Candidate> {
        let Race { read, write, act, .. } = self.race;
        let all_reads: Vec<&Operation<'_>> = self.reads.iter().map(|stale| stale.read).collect();
        // The other instance must lock too, at its last stale read of a table in the race.
        let read_of_other = all_reads.iter().copied().rfind(|stale| {
            stale.sent.instance == write.sent.instance
                && [read, act].iter().any(|part| stale.access.place == part.access.place)
        });
        let lock_clauses = |reads: Vec<&Operation<'_>>| -> BTreeMap<String, String> {
            reads
                .iter()
                .filter_map(|stale| {
                    Some((signature(stale.sent, stale.access.statement), stale.access.lock_clause.clone()?))
                })
                .collect()
        };
        let mut choices =
            vec![lock_clauses(read_of_other.into_iter().chain([read]).collect()), lock_clauses(all_reads)];
        choices.dedup();
        choices
            .into_iter()
            .filter(|_| read.access.lock_clause.is_some())
            .map(|suffixes| self.locking(suffixes))
            .collect()
    }

    /// Returns the fix that appends locking clauses to reads. `suffixes` has the clause for each signature.
    ///
    /// The patch changes every statement with such a signature, wherever the code sends it. The fix therefore
    /// shows each of them: a user who changed only the first would not have what was tested.
    fn locking(&self, suffixes: BTreeMap<String, String>) -> Candidate {
        let mut statements: Vec<LockedRead> = Vec::new();
        let mut operations: Vec<&Operation<'_>> = self.history.operations.iter().collect();
        operations.sort_by_key(|operation| operation.sent.instance);
        for Operation { sent, access, .. } in operations {
            let signature = signature(sent, access.statement);
            let occurrence = sent.id.occurrence;
            let Some(clause) = suffixes.get(&signature).filter(|_| occurrence < REPEATS_SHOWN) else {
                continue;
            };
            // Two instances of the same code send the same statements, which are shown once.
            if !statements.iter().any(|shown| shown.signature == signature && shown.occurrence == occurrence)
            {
                let sql = format!("{} {clause}", condense(&sent.statements[access.statement]));
                statements.push(LockedRead { signature, occurrence, sql });
            }
        }
        let change = self.within_transaction(if statements.len() > 1 {
            "add FOR UPDATE to every read like these"
        } else {
            "add FOR UPDATE to the read"
        });
        // MySQL's default level is REPEATABLE READ, at which only a locking read is sure to see the latest
        // rows.
        let snapshot = if self.is_postgres() {
            ""
        } else {
            " Its reads without FOR UPDATE can still see an older snapshot."
        };
        Candidate::new(
            &change,
            self.transaction(statements.into_iter().map(|locked| locked.sql)),
            &format!("A second caller waits there until the first commits.{snapshot}"),
            Patch::Transaction { starts: suffixes.keys().cloned().collect(), opening: Vec::new(), suffixes },
        )
    }

    /// Returns the patch that runs the `opening` statements in each instance's transaction, before its first
    /// query.
    fn opened_with(&self, opening: Vec<String>) -> Patch {
        Patch::Transaction { starts: self.starts().into_keys().collect(), opening, suffixes: BTreeMap::new() }
    }

    /// Returns the fix that takes a PostgreSQL advisory lock until the commit. The lock is named after the
    /// table, because the audit does not know which ID the instances share.
    fn transaction_lock(&self) -> Candidate {
        let lock = format!("SELECT pg_advisory_xact_lock(hashtext('{}'))", self.race.read.access.place);
        Candidate::new(
            &self.within_each_transaction("take an advisory lock before the first query"),
            self.at_each_start(|start| self.transaction([lock.clone(), start])),
            "Every writer of this data must take the lock, and they then run one at a time. To let unrelated work overlap, \
             add the ID of what they share to its name.",
            self.opened_with(vec![lock]),
        )
    }

    /// Returns the fix that holds an advisory or named lock for the session, and so across transactions.
    fn session_lock(&self) -> Candidate {
        let table = &self.race.read.access.place;
        let [lock, unlock] = match self.is_postgres() {
            true => ["lock", "unlock"].map(|verb| format!("SELECT pg_advisory_{verb}(hashtext('{table}'))")),
            false => [format!("SELECT GET_LOCK('{table}', -1)"), format!("SELECT RELEASE_LOCK('{table}')")],
        };
        let rest = ["-- the rest of the work, and its commit".to_owned(), unlock];
        Candidate::new(
            "Do the work on one connection, and hold an advisory lock on it from before any BEGIN until the last write is committed.",
            self.at_each_start(|start| [[lock.clone(), start], rest.clone()].concat()),
            "Every writer of this data must take the lock, and release it after an error too. The audit held it on a second \
             connection, and so did not test the loss of its session.",
            Patch::SessionLock { starts: self.starts().into_keys().collect(), sql: lock },
        )
    }

    /// Returns the fix that raises the isolation level as far as the anomaly requires.
    fn isolation(&self) -> Candidate {
        // A snapshot is enough where PostgreSQL refuses the second write to one row. MySQL does not.
        let is_snapshot_enough =
            self.is_postgres() && matches!(self.race.anomaly, Anomaly::LostUpdate | Anomaly::ReadSkew);
        let level = if is_snapshot_enough { "REPEATABLE READ" } else { "SERIALIZABLE" };
        let set = format!("SET TRANSACTION ISOLATION LEVEL {level}");
        let (opening, sql) = match self.is_postgres() {
            true => (vec![set], vec![format!("BEGIN ISOLATION LEVEL {level}")]),
            // MySQL sets the level only between transactions, so the one that is still empty begins again.
            false => {
                (vec!["COMMIT".to_owned(), set.clone(), "BEGIN".to_owned()], vec![set, "BEGIN".to_owned()])
            }
        };
        Candidate::new(
            &self.within_each_transaction(&format!("raise the isolation level to {level}")),
            sql,
            "One of two callers can then get SQLSTATE 40001, from any statement or from the commit. Retry its whole transaction.",
            self.opened_with(opening),
        )
    }
}
