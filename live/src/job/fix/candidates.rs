//! Chooses the fixes that could break the cycle of a failed run, from the narrowest. It starts no process.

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

/// The most statements of one form that a fix shows.
const REPEATS_SHOWN: usize = 3;

/// A fix as the report words it, and the patch that has the same effect.
pub(crate) struct Candidate {
    pub(crate) fix: Fix,
    pub(crate) patch: Patch,
    /// Whether calls get an idempotency key too.
    pub(crate) has_key: bool,
}

impl Candidate {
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

pub(crate) fn candidates_for(
    finding: &Finding,
    SearchResult { profile, failed, .. }: &SearchResult,
) -> Vec<Candidate> {
    let Some(record) = failed else { return Vec::new() };
    let history = History::of(record, profile, &finding.differences);
    let mut candidates =
        Vec::from_iter(late_release(finding, profile).into_iter().chain(idempotency_key(finding)));
    let Some(race) =
        history.race().filter(|race| finding.cycle.is_some() && !race.read.access.table.is_empty())
    else {
        return candidates;
    };
    let section = Section::of(&history, race);
    // The audit ends a transaction or a lock of its own when the instance ends, which a worker never does.
    let has_end = profile.traces.iter().all(|trace| !trace.is_worker);
    let is_atomic = section.fits_one_transaction() && (has_end || section.is_in_transaction());
    let is_deadlock = race.anomaly == Anomaly::Deadlock;
    candidates.extend(section.row_locks().into_iter().filter(|_| is_atomic && !is_deadlock));
    if race.act.access.verb == Verb::Insert && race.act.committed.is_some() {
        candidates.extend(constraint_for(race.read, race.anomaly, &record.state));
    }
    // Within a transaction, the lock would be granted only after the snapshot is taken.
    if is_atomic && section.is_postgres() && !race.read.sent.reads_snapshot() {
        candidates.push(section.transaction_lock());
    } else if has_end && finding.schedule.condition != Condition::Session {
        candidates.push(section.session_lock());
    }
    // A rollback takes back no call or message.
    let can_roll_back = finding.differences.iter().all(Difference::is_stored);
    candidates.extend((is_atomic && !is_deadlock && can_roll_back).then(|| section.isolation()));
    // A call outlives any lock that is lost, so a lock alone is never enough for it.
    if let Some(Candidate { fix: key, .. }) = idempotency_key(finding) {
        for Candidate { fix, has_key, .. } in candidates.iter_mut().filter(|candidate| !candidate.has_key) {
            *has_key = true;
            fix.change += &format!(" {}", key.change);
            fix.consequence += &format!(" {}", key.consequence);
        }
    }
    candidates
}

fn late_release(finding: &Finding, profile: &Profile) -> Option<Candidate> {
    let (Mistake::ReleaseBeforeCommit(name) | Mistake::WriteAfterRelease(name)) = finding.mistake.as_ref()?
    else {
        return None;
    };
    let trace = profile.trace(finding.schedule);
    let lock = trace.locks().find(|lock| lock.name == *name)?;
    let release =
        Some(&trace.exchanges[lock.to?]).filter(|sent| sent.server == Server::Redis && !trace.is_worker)?;
    let (acquire, response) = (trace.acquire(lock).id.fingerprint.clone(), release.response.parse().ok()?);
    let patch = Patch::LateRelease { acquire, release: release.id.fingerprint.clone(), response };
    Some(Candidate::new(
        &format!("Release the lock ({name}) only after the last write is committed."),
        Vec::new(),
        "",
        patch,
    ))
}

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

fn signature(sent: &Exchange, statement: usize) -> String {
    sent.id.fingerprint.split("; ").nth(statement).unwrap_or_default().to_owned()
}

/// The part of each instance that must not overlap with the other's.
struct Section<'h> {
    history: &'h History<'h>,
    race: Race<'h>,
    /// The reads that have missed a write, and after which their instance has written.
    reads: Vec<StaleRead<'h>>,
    /// The first and the last operation of each instance.
    spans: Vec<[&'h Operation<'h>; 2]>,
}

impl<'h> Section<'h> {
    fn of(history: &'h History<'h>, race: Race<'h>) -> Section<'h> {
        let (all, mut reads, mut spans) = (history.stale_reads(), Vec::new(), Vec::new());
        for last in [race.act, if race.anomaly == Anomaly::Deadlock { race.read } else { race.write }] {
            let is_earlier = |own: &Operation<'_>| {
                own.sent.instance == last.sent.instance
                    && own.index <= last.index
                    && !own.access.table.is_empty()
            };
            let own = Vec::from_iter(all.iter().copied().filter(|stale| is_earlier(stale.read)));
            spans.push([own.first().map_or(last, |stale| stale.read), last]);
            reads.extend(own);
        }
        Section { history, race, reads, spans }
    }

    fn is_postgres(&self) -> bool {
        self.race.read.sent.server == Server::Postgres
    }

    fn is_in_transaction(&self) -> bool {
        self.spans.iter().all(|[first, _]| first.sent.summary.is_in_transaction)
    }

    /// Returns `true` if each instance writes on the connection of its read, and commits nothing in between.
    fn fits_one_transaction(&self) -> bool {
        self.spans.iter().all(|[first, last]| {
            let is_own =
                |sent: &&Exchange| (sent.instance, sent.server) == (first.sent.instance, first.sent.server);
            let is_commit = |sent: &Exchange| ["commit", "rollback"].contains(&sent.id.fingerprint.as_str());
            let mut between = self.history.record.exchanges[first.index..=last.index].iter().filter(is_own);
            between.all(|sent| sent.session == first.sent.session && !is_commit(sent))
        })
    }

    /// Returns the signature and the text of the first query in the transaction of each instance.
    fn starts(&self) -> BTreeMap<String, String> {
        let start = |[first, _]: &[&'h Operation<'h>; 2]| {
            let sent = self.history.transaction_start(first);
            let is_query =
                |fingerprint: &str| !matches!(words_of(fingerprint).next(), Some("begin" | "start" | "set"));
            let index = sent.id.fingerprint.split("; ").position(is_query)?;
            Some((signature(sent, index), condense(sent.statements.get(index)?)))
        };
        self.spans.iter().rev().filter_map(start).collect()
    }

    /// Returns the SQL for each place in the code that the patch changes.
    fn at_each_start(&self, sql: impl Fn(String) -> Vec<String>) -> Vec<String> {
        Vec::from_iter(self.starts().into_values().map(sql))
            .join(&"-- and in the code of the other instance".to_owned())
    }

    /// Returns the SQL of a transaction that begins with some statements.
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

    /// Like [`Section::within_transaction`], for a change that the patch makes at each start.
    fn within_each_transaction(&self, change: &str) -> String {
        self.within_transaction(change)
            + if self.starts().len() > 1 { " Do so in the code of both instances." } else { "" }
    }

    /// Locks the last read of each instance, and then, if there are more, all that were stale.
    fn row_locks(&self) -> Vec<Candidate> {
        let Race { read, write, act, .. } = self.race;
        let all = Vec::from_iter(self.reads.iter().map(|stale| stale.read));
        let other = all.iter().copied().rfind(|own| {
            own.sent.instance == write.sent.instance
                && [read, act].iter().any(|part| own.access.place == part.access.place)
        });
        let suffixes = |reads: Vec<&Operation<'_>>| {
            BTreeMap::from_iter(reads.iter().filter_map(|own| {
                Some((signature(own.sent, own.access.statement), own.access.lock_clause.clone()?))
            }))
        };
        let mut choices = vec![suffixes(other.into_iter().chain([read]).collect()), suffixes(all)];
        choices.dedup();
        choices
            .into_iter()
            .filter(|_| read.access.lock_clause.is_some())
            .map(|suffixes| self.locking(suffixes))
            .collect()
    }

    /// The patch changes every statement of a form, wherever the code sends it, so the fix shows each of them.
    fn locking(&self, suffixes: BTreeMap<String, String>) -> Candidate {
        let mut statements = Vec::<(String, usize, String)>::new();
        let mut operations = Vec::from_iter(&self.history.operations);
        operations.sort_by_key(|operation| operation.sent.instance);
        for Operation { sent, access, .. } in operations {
            let form = signature(sent, access.statement);
            let Some(clause) = suffixes.get(&form).filter(|_| sent.id.occurrence < REPEATS_SHOWN) else {
                continue;
            };
            if !statements.iter().any(|(known, pass, _)| (known, *pass) == (&form, sent.id.occurrence)) {
                statements.push((
                    form,
                    sent.id.occurrence,
                    format!("{} {clause}", condense(&sent.statements[access.statement])),
                ));
            }
        }
        let change = self.within_transaction(if statements.len() > 1 {
            "add FOR UPDATE to every read like these"
        } else {
            "add FOR UPDATE to the read"
        });
        let snapshot = if self.is_postgres() {
            ""
        } else {
            " Its reads without FOR UPDATE can still see an older snapshot."
        };
        Candidate::new(
            &change,
            self.transaction(statements.into_iter().map(|(_, _, sql)| sql)),
            &format!("A second caller waits there until the first commits.{snapshot}"),
            Patch::Transaction { starts: suffixes.keys().cloned().collect(), opening: Vec::new(), suffixes },
        )
    }

    fn opened_with(&self, opening: Vec<String>) -> Patch {
        Patch::Transaction { starts: self.starts().into_keys().collect(), opening, suffixes: BTreeMap::new() }
    }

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

    fn isolation(&self) -> Candidate {
        // A snapshot is enough where PostgreSQL refuses the second write to one row. MySQL does not.
        let has_snapshot =
            self.is_postgres() && matches!(self.race.anomaly, Anomaly::LostUpdate | Anomaly::ReadSkew);
        let level = if has_snapshot { "REPEATABLE READ" } else { "SERIALIZABLE" };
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
