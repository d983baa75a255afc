//! Builds the fixes that change a job's SQL, around the part of its run that must not overlap with another's.
//!
//! Each fix prints the statements that its patch sends, in the same order and before the same query. Where the
//! job has no transaction, both add one:
//!
//! ```text
//! BEGIN;
//! SELECT pg_advisory_xact_lock(hashtext('seats:' || 7));      opening
//! SELECT count(*) FROM seats WHERE team_id = 7;               the job's own query
//! -- the rest of the work
//! COMMIT;                                                     closing
//! ```

use std::collections::{BTreeMap, BTreeSet};

use fencepost_input::pattern::pattern;
use fencepost_input::secrets::Secrets;
use fencepost_servers::wire::sql::condense;

use super::candidates::Candidate;
use crate::explanation::access::{Term, Verb};
use crate::explanation::cycle::{History, Operation, Race};
use crate::explanation::source::Locations;
use crate::record::exchange::{Exchange, Server, words_of};
use crate::record::patch::Patch;
use crate::result::Location;
use crate::result::fix::Anomaly;

/// The seconds for which `GET_LOCK` waits. MariaDB takes no lock if that is negative.
const LOCK_WAIT: u32 = 60;
/// The most statements with one signature that a fix shows. A loop can send one many times.
const REPEATS_SHOWN: usize = 2;
/// The longest key in a lock's name. MySQL allows 64 characters for all of it.
const KEY_MAX: usize = 40;

/// One statement of an exchange, at which a patch acts.
#[derive(Clone, Copy)]
struct Anchor<'h> {
    sent: &'h Exchange,
    statement: usize,
}

impl<'h> Anchor<'h> {
    fn of(operation: &Operation<'h>) -> Anchor<'h> {
        Anchor { sent: operation.sent, statement: operation.access.statement }
    }

    /// Returns the first query of an exchange.
    fn first_in(sent: &'h Exchange) -> Anchor<'h> {
        let is_query = |part: &str| !matches!(words_of(part).next(), Some("begin" | "start" | "set"));
        Anchor { sent, statement: sent.id.fingerprint.split("; ").position(is_query).unwrap_or(0) }
    }

    /// Returns its text without the values, by which the relay recognises it.
    fn signature(self) -> String {
        self.sent.id.fingerprint.split("; ").nth(self.statement).unwrap_or_default().to_owned()
    }

    fn text(self) -> String {
        self.sent.statements.get(self.statement).map(|sql| condense(sql)).unwrap_or_default()
    }
}

/// The operations of one program from its read to its last operation in the race.
struct Span<'h> {
    first: &'h Operation<'h>,
    last: &'h Operation<'h>,
}

/// The part of each program that must not overlap with the other instance.
pub(super) struct CriticalSection<'h> {
    history: &'h History<'h>,
    race: Race<'h>,
    locations: &'h Locations,
    /// The span of the reader, and then that of the other instance if it runs another program.
    spans: Vec<Span<'h>>,
}

impl<'h> CriticalSection<'h> {
    pub(super) fn of(
        history: &'h History<'h>,
        race: Race<'h>,
        locations: &'h Locations,
        has_two_programs: bool,
    ) -> CriticalSection<'h> {
        let Race { read, write, act, anomaly } = race;
        let of_instance = |sent: &'h Exchange| {
            history.operations.iter().filter(move |other| other.sent.instance == sent.instance)
        };
        // The reader must also keep the other out until it has made the write that it has missed itself.
        let own_write = of_instance(read.sent)
            .find(|own| own.index > act.index && own.sent.id.fingerprint == write.sent.id.fingerprint);
        let is_act_that_write = act.sent.id.fingerprint == write.sent.id.fingerprint;
        let last = if anomaly == Anomaly::Deadlock {
            read
        } else {
            own_write.filter(|_| !is_act_that_write).unwrap_or(act)
        };
        let mut spans = vec![Span { first: read, last }];
        if has_two_programs && write.sent.instance != read.sent.instance {
            let stale_reads = history.stale_reads().into_iter().map(|stale| stale.read);
            let mut earlier = stale_reads
                .filter(|other| other.sent.instance == write.sent.instance && other.index <= write.index);
            let first =
                earlier.rfind(|other| [read, act].iter().any(|part| part.access.place == other.access.place));
            spans.push(Span {
                first: first.filter(|first| first.sent.server.is_database()).unwrap_or(write),
                last: write,
            });
        }
        CriticalSection { history, race, locations, spans }
    }

    pub(super) fn is_postgres(&self) -> bool {
        self.race.read.sent.server == Server::Postgres
    }

    /// Returns `true` if the job itself has a transaction open at the start of each span.
    pub(super) fn is_in_transaction(&self) -> bool {
        self.spans.iter().all(|span| span.first.sent.summary.is_in_transaction)
    }

    /// Returns the requests to the database within each span, each after the first of that span.
    fn requests(&self) -> impl Iterator<Item = (&Exchange, &Exchange)> {
        self.spans.iter().flat_map(|Span { first, last }| {
            let between = self.history.record.exchanges[first.index..=last.index].iter();
            let is_own =
                |sent: &&Exchange| (sent.instance, sent.server) == (first.sent.instance, first.sent.server);
            between.filter(is_own).map(|sent| (first.sent, sent))
        })
    }

    /// Returns `true` if each program writes on the connection of its read.
    pub(super) fn uses_one_connection(&self) -> bool {
        self.requests().all(|(first, sent)| sent.session == first.session)
    }

    /// Returns `true` if it also commits nothing in between.
    pub(super) fn fits_one_transaction(&self) -> bool {
        self.uses_one_connection()
            && self.requests().all(|(_, sent)| !["commit", "rollback"].contains(&&*sent.id.fingerprint))
    }

    /// Returns the query of each program before which a lock must be taken.
    ///
    /// That is the read, unless an earlier query of its transaction takes the snapshot or one of the locks of a
    /// deadlock.
    fn starts(&self) -> Vec<Anchor<'h>> {
        let is_early = self.race.anomaly == Anomaly::Deadlock || self.race.read.sent.reads_snapshot();
        if is_early {
            self.transaction_starts()
        } else {
            self.spans.iter().map(|span| Anchor::of(span.first)).collect()
        }
    }

    fn transaction_starts(&self) -> Vec<Anchor<'h>> {
        self.spans.iter().map(|span| Anchor::first_in(self.history.transaction_start(span.first))).collect()
    }

    /// Returns the requests of an instance that a patch at a query changes, each with its line.
    fn senders(&self, anchor: Anchor<'h>) -> impl Iterator<Item = Option<&'h Location>> {
        let exchanges = self.history.record.exchanges.iter().enumerate();
        let alike = exchanges.filter(move |(_, sent)| {
            sent.instance == anchor.sent.instance && sent.id.fingerprint == anchor.sent.id.fingerprint
        });
        alike.map(|(index, _)| self.locations.get(&index))
    }

    /// Completes a fix that acts at some queries. `change` has `{}` for them, and `around` returns the statements
    /// that replace the text of one.
    fn fix(
        &self,
        change: &str,
        anchors: &[Anchor<'h>],
        around: impl Fn(Anchor<'h>) -> Vec<String>,
        consequence: &str,
        patch: Patch,
    ) -> Candidate {
        let (mut sql, mut texts, mut locations) = (Vec::new(), BTreeSet::new(), Vec::<Location>::new());
        let mut is_repeated = false;
        let mut instance = anchors[0].sent.instance;
        for anchor in anchors.iter().filter(|anchor| texts.insert(anchor.text())) {
            sql.extend(
                (std::mem::replace(&mut instance, anchor.sent.instance) != instance)
                    .then(|| "-- and in the other program".to_owned()),
            );
            sql.extend(around(*anchor));
            is_repeated |= self.senders(*anchor).nth(1).is_some();
            for location in self.senders(*anchor).flatten() {
                locations.extend((!locations.contains(location)).then(|| location.clone()));
            }
        }
        // The patch changes every statement with that text, so a user who changed only one would not have what
        // was tested.
        let queries = match (texts.len(), is_repeated) {
            (1, false) => "this query",
            (_, false) => "these queries",
            (_, true) => "every query like this",
        };
        let lines = Vec::from_iter(locations.iter().map(Location::to_string)).join(", ");
        let place = if lines.is_empty() { queries.to_owned() } else { format!("{queries} ({lines})") };
        let mut candidate = Candidate::new(&change.replacen("{}", &place, 1), sql, consequence, patch);
        candidate.fix.locations = locations;
        candidate
    }

    /// Returns a fix that runs `opening` before some queries, and appends `suffixes` to them, in a transaction.
    fn in_transaction(
        &self,
        change: &str,
        anchors: &[Anchor<'h>],
        opening: &[String],
        suffixes: BTreeMap<String, String>,
        consequence: &str,
    ) -> Candidate {
        let around = |anchor: Anchor<'h>| {
            let suffix =
                suffixes.get(&anchor.signature()).map(|suffix| format!(" {suffix}")).unwrap_or_default();
            let own = || anchors.iter().filter(|other| other.sent.instance == anchor.sent.instance);
            let is_at = |end: Option<&Anchor<'h>>| {
                !anchor.sent.summary.is_in_transaction && end.is_some_and(|end| end.text() == anchor.text())
            };
            let begin = is_at(own().next()).then_some("BEGIN").into_iter();
            let end = is_at(own().next_back())
                .then_some(["-- the rest of the work", "COMMIT"])
                .into_iter()
                .flatten();
            let statements = opening.iter().cloned().chain([anchor.text() + &suffix]);
            begin.map(str::to_owned).chain(statements).chain(end.map(str::to_owned)).collect()
        };
        let lacks_transaction = anchors.iter().any(|anchor| !anchor.sent.summary.is_in_transaction);
        let ending = if lacks_transaction {
            ", on the connection and in the transaction that do the rest of the work."
        } else {
            "."
        };
        let starts = anchors.iter().map(|anchor| anchor.signature()).collect();
        let patch = Patch::Transaction { starts, opening: opening.to_vec(), suffixes: suffixes.clone() };
        self.fix(&format!("{change}{ending}"), anchors, around, consequence, patch)
    }

    /// Returns the fix for a lock that the job takes outside a transaction.
    pub(super) fn transaction_around(&self, lock: usize) -> Candidate {
        let anchor = Anchor::first_in(&self.history.record.exchanges[lock]);
        self.in_transaction("Take the lock with {}", &[anchor], &[], BTreeMap::new(), "")
    }

    /// Returns up to two fixes with `FOR UPDATE`. The narrower one locks the read of each program. The broader one,
    /// if it differs, also locks the reader's earlier stale reads of the damaged data.
    ///
    /// There is none if the read cannot take a locking clause, already has one, or has found no row to lock.
    pub(super) fn row_locks(&self) -> Vec<Candidate> {
        let read = self.race.read;
        if read.access.lock_clause.is_none()
            || read.sent.returned.as_ref().is_some_and(|returned| returned.count == 0)
        {
            return Vec::new();
        }
        let narrow: Vec<&Operation<'h>> = self.spans.iter().map(|span| span.first).collect();
        let stale_reads = self.history.stale_reads().into_iter().map(|stale| stale.read);
        let others = stale_reads.filter(|other| {
            (other.sent.instance, other.sent.session) == (read.sent.instance, read.sent.session)
                && other.index <= self.spans[0].last.index
                && self.history.is_damaged(other)
        });
        let mut broad: Vec<_> = others.chain(narrow.iter().copied()).collect();
        broad.sort_by_key(|other| (other.sent.instance != read.sent.instance, other.index));

        let clauses = |reads: &[&Operation<'h>]| -> BTreeMap<String, String> {
            reads
                .iter()
                .filter_map(|read| Some((Anchor::of(read).signature(), read.access.lock_clause.clone()?)))
                .collect()
        };
        let mut choices = vec![narrow, broad];
        choices.dedup_by_key(|reads| clauses(reads));
        let locking = |reads: Vec<&Operation<'h>>| {
            let mut anchors: Vec<Anchor<'h>> = Vec::new();
            // The patch changes such a read with any values, such as those of both accounts of a transfer.
            for read in reads.iter().filter(|read| read.access.lock_clause.is_some()) {
                let is_alike = |other: &Anchor<'h>| {
                    other.sent.instance == read.sent.instance
                        && other.signature() == Anchor::of(read).signature()
                };
                anchors.extend(
                    self.history.operations.iter().map(Anchor::of).filter(is_alike).take(REPEATS_SHOWN),
                );
            }
            let mut texts = BTreeSet::new();
            anchors.retain(|anchor| texts.insert(anchor.text()));
            // An upsert shows that the row can be missing in other data.
            let act = self.race.act;
            let is_conditional = act.access.place == read.access.place
                && act.sent.id.fingerprint.starts_with("insert")
                && act.access.verb == Verb::Change;
            let proviso = if is_conditional {
                "It locks nothing while the row is missing, so create the row first."
            } else {
                ""
            };
            Candidate {
                is_conditional,
                ..self.in_transaction("Add FOR UPDATE to {}", &anchors, &[], clauses(&reads), proviso)
            }
        };
        choices.into_iter().map(locking).collect()
    }

    /// Returns the SQL for the name of an advisory lock, and what the user must know about it.
    ///
    /// The name is the table's. It includes the value by which the read selects its rows, if both instances send
    /// that one read with that value, so that other work need not wait.
    fn lock_name(&self) -> (String, String) {
        let read = self.race.read;
        let table = read.access.place.replace('\'', "''");
        let alike = || {
            self.history.operations.iter().filter(|other| {
                other.sent.id.fingerprint == read.sent.id.fingerprint
                    && other.access.place == read.access.place
            })
        };
        let is_shared = |term: &&Term| {
            alike().all(|other| other.access.terms.contains(term))
                && alike().any(|other| other.sent.instance != read.sent.instance)
        };
        // A word is more likely to be a status than a key, and a writer with another status would take another lock.
        let key =
            read.access.terms.iter().filter(is_shared).filter(|term| !term.is_word()).find_map(|term| {
                match term {
                    Term::Equal(column, value)
                        if pattern!(r"^(\d+|'[^'…]*')$").is_match(value)
                            && table.len() + value.len() <= KEY_MAX
                            && !Secrets::is_secret_field(column) =>
                    {
                        Some((column, value))
                    }
                    _ => None,
                }
            });
        let everyone = "Every writer of this data must take the lock";
        // Before an earlier query, the job may not know the value yet.
        let is_at_read = matches!(&self.starts()[..], [start] if start.sent.id == read.sent.id);
        match key.filter(|_| is_at_read && self.race.anomaly != Anomaly::Deadlock) {
            Some((column, value)) => {
                let name = if self.is_postgres() {
                    format!("'{table}:' || {value}")
                } else {
                    format!("CONCAT('{table}:', {value})")
                };
                (
                    name,
                    format!(
                        "{everyone}, with its own {} in place of {value}.",
                        column.replace(['"', '`'], "")
                    ),
                )
            }
            None => (format!("'{table}'"), format!("{everyone}, and they then run one at a time.")),
        }
    }

    /// Returns the fix that takes a PostgreSQL advisory lock until the commit.
    pub(super) fn transaction_lock(&self) -> Candidate {
        let (name, remark) = self.lock_name();
        let lock = format!("SELECT pg_advisory_xact_lock(hashtext({name}))");
        self.in_transaction(
            "Take an advisory lock before {}",
            &self.starts(),
            &[lock],
            BTreeMap::new(),
            &remark,
        )
    }

    /// Returns the fix that holds an advisory or named lock for the session, and so across transactions. It is on
    /// the job's connection, unless that changes within the section.
    pub(super) fn session_lock(&self) -> Candidate {
        let ((name, remark), anchors) = (self.lock_name(), self.starts());
        let (lock, unlock, result) = match self.is_postgres() {
            true => (
                format!("SELECT pg_advisory_lock(hashtext({name}))"),
                format!("SELECT pg_advisory_unlock(hashtext({name}))"),
                "",
            ),
            false => (
                format!("SELECT GET_LOCK({name}, {LOCK_WAIT})"),
                format!("SELECT RELEASE_LOCK({name})"),
                " Go on only if GET_LOCK returns 1.",
            ),
        };
        let starts = anchors.iter().map(|anchor| anchor.signature()).collect();
        let (change, opening, patch) = if !self.uses_one_connection() {
            let change = "Before {}, take a lock on a connection that stays open until the work is done.";
            (change, vec![lock.clone()], Patch::SideLock { starts, sql: lock })
        } else if self.is_postgres() && self.race.read.sent.reads_snapshot() {
            // A driver that begins transactions by itself would take the snapshot with the lock's own statement.
            let change = "Before the transaction of {}, take a session's lock on the same connection, and commit, so that the snapshot follows it.";
            let opening = vec![lock, "COMMIT".to_owned()];
            (change, opening.clone(), Patch::SessionLock { starts, opening, closing: unlock.clone() })
        } else {
            let change = "Before {}, take a session's lock on the connection that does the work.";
            (
                change,
                vec![lock.clone()],
                Patch::SessionLock { starts, opening: vec![lock], closing: unlock.clone() },
            )
        };
        let around = |anchor: Anchor<'h>| {
            [
                &opening[..],
                &[anchor.text(), "-- the rest of the work, and its last commit".to_owned(), unlock.clone()],
            ]
            .concat()
        };
        self.fix(change, &anchors, around, &format!("{remark}{result} Release it after an error too. With a pool, keep one connection for all of this."), patch)
    }

    /// Returns the fix that raises the isolation level as far as the anomaly requires.
    pub(super) fn isolation(&self) -> Candidate {
        // A snapshot is enough where PostgreSQL refuses the second write to one row. MySQL does not.
        let is_snapshot_enough =
            self.is_postgres() && matches!(self.race.anomaly, Anomaly::LostUpdate | Anomaly::ReadSkew);
        let level = if is_snapshot_enough { "REPEATABLE READ" } else { "SERIALIZABLE" };
        let set = format!("SET TRANSACTION ISOLATION LEVEL {level}");
        // MySQL sets the level only between transactions, so the one that is still empty begins again.
        let opening =
            if self.is_postgres() { vec![set] } else { vec!["COMMIT".to_owned(), set, "BEGIN".to_owned()] };
        self.in_transaction(
            &format!("Raise the isolation level to {level} before {{}}"),
            &self.transaction_starts(),
            &opening,
            BTreeMap::new(),
            "Retry the whole transaction after SQLSTATE 40001, which any statement or the commit can get.",
        )
    }
}
