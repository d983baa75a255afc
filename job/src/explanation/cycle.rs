//! Finds the cycle of dependencies between the instances of a failed run, after Adya's "Weak Consistency"
//! (1999).
//!
//! An instance that reads data without seeing the other's write must come first in any serial order. If it
//! must also come second, there is no such order. For example:
//!
//! ```text
//! read     A reads the balance
//! write    B changes it             A has missed this, so A precedes B
//! act      A overwrites it          this follows B's write, so B precedes A
//! ```
//!
//! [`History`] takes the reads and writes of a trial from `access`. A run usually has several cycles, and
//! [`History::race`] picks one that begins with the read of its [`Basis`]. The report tells it, and `fix`
//! derives its candidates from it. The cycle explains a verdict, and never changes it.

pub(crate) mod description;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use fencepost_servers::wire::Answer;

use super::access::{DataAccess, Term, Verb, accesses_of};
use super::staleness::StaleAnswer;
use crate::comparison::profile::Profile;
use crate::record::exchange::{Exchange, Server, commits, transaction_before, words_of};
use crate::record::state::Place;
use crate::record::{A, Record, Timestamp};
use crate::result::fix::Anomaly;
use crate::result::{Difference, NoLine};

/// The most requests of one fingerprint that are examined at each end of an instance's run. The search for
/// cycles compares operations with each other, which would take too long for a loop over a large batch.
const PASSES_MAX: usize = 20;

/// The knowledge of which read has caused a failure.
#[derive(Default)]
pub(crate) enum Basis {
    /// None has been sought, so the names of the tables and columns decide.
    #[default]
    Names,
    /// An experiment has shown this read to be responsible.
    Read(StaleAnswer),
    /// No read has been shown to be, for this reason.
    Nothing(NoLine),
    /// The failure is of a kind that needs no stale read.
    NoRace,
}

/// A read or a write in a run.
pub(crate) struct Operation<'r> {
    /// The index of its exchange in the record.
    pub(crate) index: usize,
    pub(crate) sent: &'r Exchange,
    pub(crate) access: DataAccess,
    /// The time from which a write was visible. It is `None` for a read, and for a write without effect.
    pub(crate) committed: Option<Timestamp>,
    /// The pattern of its place, as in [`History::patterns`].
    pattern: String,
}

/// A read that has missed a write of the other instance.
#[derive(Clone, Copy)]
pub(crate) struct StaleRead<'h> {
    pub(crate) read: &'h Operation<'h>,
    pub(crate) write: &'h Operation<'h>,
}

/// A stale read, and the later operation of its instance that closes the cycle. In a deadlock, `read` and
/// `write` are the requests that wait.
#[derive(Clone, Copy)]
pub(crate) struct Race<'h> {
    pub(crate) anomaly: Anomaly,
    pub(crate) read: &'h Operation<'h>,
    pub(crate) write: &'h Operation<'h>,
    /// The operation that the reader performs after its stale read.
    pub(crate) act: &'h Operation<'h>,
}

/// The operations of a run, other than those on locks.
pub(crate) struct History<'r> {
    pub(crate) record: &'r Record,
    pub(crate) operations: Vec<Operation<'r>>,
    differences: Vec<Difference>,
    basis: &'r Basis,
    /// Whether no instance has written to the damaged data, although serial runs do.
    lacks_write: bool,
    /// The pattern of the place of each difference. A large batch compares those millions of times.
    patterns: BTreeMap<String, String>,
}

/// The fitness of a race to explain the differences. The greatest is best, and earlier fields count for more.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Higher for an anomaly that is more specific, and that concerns the damaged data.
    weight: u8,
    /// Whether the act follows the missed write, so that the cycle is told from the instance that acted last.
    acts_last: bool,
    /// Whether the read ended before the write was committed, which needs no snapshot to explain it.
    reads_before_commit: bool,
    /// Whether the instance did not read that data again before it acted.
    is_last_read: bool,
    /// Whether the act is on the damaged data, or has failed.
    is_harmful: bool,
    /// Whether that data is also what the read has missed a write of.
    is_guarded: bool,
    /// The first act that relies on the read is preferred.
    act_index: Reverse<usize>,
}

impl Operation<'_> {
    fn may_overlap(&self, other: &Operation<'_>) -> bool {
        self.sent.server == other.sent.server && self.access.may_overlap(&other.access)
    }

    /// Returns `true` if one operation is A's and the other is not. B and its second run count as one side.
    fn is_rival_of(&self, other: &Operation<'_>) -> bool {
        (self.sent.instance == A) != (other.sent.instance == A)
    }

    /// Returns `true` if this read was waiting when an insert was committed. After a wait for a row lock,
    /// PostgreSQL reads that row again, but sees no new ones.
    fn waits_past(&self, write: &Operation<'_>) -> bool {
        (self.sent.server, write.access.verb) == (Server::Postgres, Verb::Insert)
            && (self.sent.granted..self.sent.ended).contains(&write.committed)
    }

    /// Returns `true` if it is a read whose response says that no row matches.
    pub(crate) fn finds_nothing(&self) -> bool {
        // The summary cannot read a zero in binary form.
        let is_zero = self.sent.returned.as_ref().is_some_and(|returned| returned.rows == [["0"]]);
        (is_zero || matches!(self.sent.summary.answer, Answer::Nothing | Answer::No))
            != self.access.is_negated
    }
}

impl<'r> History<'r> {
    /// Collects the operations of a run. `differences` is the damage that a cycle should explain.
    pub(crate) fn of(
        record: &'r Record,
        profile: &Profile,
        differences: &[Difference],
        basis: &'r Basis,
    ) -> History<'r> {
        let all: Vec<_> = record.exchanges.iter().collect();
        let last_occurrences: BTreeMap<_, _> =
            all.iter().map(|sent| ((sent.instance, &sent.id.fingerprint), sent.id.occurrence)).collect();
        let mut operations = Vec::new();
        for (index, (&sent, commit)) in all.iter().zip(commits(&all)).enumerate() {
            // Instances always contend for a lock, so its requests would form cycles that explain nothing.
            let is_of_lock = (profile.acquires.contains(sent) || profile.releases.contains(sent))
                && !profile.writes.contains(sent);
            let later_passes =
                last_occurrences[&(sent.instance, &sent.id.fingerprint)].saturating_sub(sent.id.occurrence);
            if is_of_lock || sent.id.occurrence.min(later_passes) >= PASSES_MAX {
                continue;
            }
            let committed_at = commit
                .filter(|_| profile.has_written(sent) || sent.is_ddl())
                .and_then(|commit| all[commit].granted);
            let operation = |access: DataAccess| Operation {
                index,
                sent,
                committed: committed_at.filter(|_| access.verb != Verb::Read),
                pattern: Place { server: sent.server, name: profile.normaliser.mask.text(&access.place) }
                    .bare_name(),
                access,
            };
            operations.extend(accesses_of(sent, profile).into_iter().map(operation));
        }
        let pattern_of = |difference: &Difference| {
            let server =
                all.iter().map(|sent| sent.server).find(|server| server.storage() == difference.storage)?;
            let name = difference.place.split(" at ").next()?.to_owned();
            Some((difference.place.clone(), Place { server, name }.bare_name()))
        };
        let mut history = History {
            record,
            lacks_write: false,
            operations,
            differences: differences.to_vec(),
            basis,
            patterns: differences.iter().filter_map(pattern_of).collect(),
        };
        let mut serial = profile.traces.iter().flat_map(|trace| &trace.exchanges);
        let names_damage = |sent: &Exchange| history.patterns.values().any(|name| sent.names.contains(name));
        history.lacks_write = serial.any(|sent| profile.has_written(sent) && names_damage(sent))
            && !history.writes().any(|write| history.is_damaged(write));
        history
    }

    /// Returns the writes that have taken effect.
    fn writes(&self) -> impl Iterator<Item = &Operation<'r>> {
        self.operations.iter().filter(|operation| operation.committed.is_some())
    }

    /// Returns the first request of the transaction to which a request belongs.
    pub(crate) fn transaction_start(&self, operation: &Operation<'r>) -> &'r Exchange {
        transaction_before(&self.record.exchanges, operation.index).last().unwrap_or(operation.sent)
    }

    /// Returns each read that has missed a write of the other instance, with one such write.
    pub(crate) fn stale_reads(&self) -> Vec<StaleRead<'_>> {
        let reads =
            self.operations.iter().filter(|read| read.access.verb == Verb::Read && read.sent.ended.is_some());
        let stale_reads = reads.filter_map(|read| {
            let start = self.transaction_start(read);
            // A read from a snapshot sees the data as of its transaction's start, even if it then waits for a
            // lock.
            let seen_at = if read.sent.reads_snapshot() { start.granted } else { read.sent.ended };
            let missed = self.writes().filter(|write| {
                write.is_rival_of(read)
                    && write.may_overlap(read)
                    && (seen_at < write.committed || read.waits_past(write))
            });
            // Where a read names no key, the write of the same pass through the code is the likeliest to have
            // its row.
            let write = missed.min_by_key(|write| write.sent.id.occurrence != read.sent.id.occurrence)?;
            Some(StaleRead { read, write })
        });
        stale_reads.collect()
    }

    /// Returns `true` if an operation is on the table, key or endpoint of a difference.
    pub(crate) fn concerns(&self, operation: &Operation<'_>, difference: &Difference) -> bool {
        operation.sent.server.storage() == difference.storage
            && self.patterns.get(&difference.place) == Some(&operation.pattern)
    }

    /// Returns `true` if an operation is on the place of any difference.
    pub(crate) fn is_damaged(&self, operation: &Operation<'_>) -> bool {
        self.differences.iter().any(|difference| self.concerns(operation, difference))
    }

    /// Returns the difference that `act` has caused by overwriting the missed write, or `None` if it has
    /// caused none.
    ///
    /// The difference must be a value in a row that `act` can have written. Its column must be one that `act`
    /// sets without regard to the stored value, and that the read and the missed write both concern.
    fn lost_value(
        &self,
        StaleRead { read, write }: StaleRead<'_>,
        act: &Operation<'_>,
    ) -> Option<&Difference> {
        let is_lost = |difference: &&Difference| {
            // The value of a Redis key is a column without a name.
            let column = words_of(&difference.name)
                .next_back()
                .filter(|_| act.sent.server.is_database())
                .unwrap_or_default()
                .to_lowercase();
            let mut key = difference.row.split(", ").filter_map(|cell| cell.split_once(" = "));
            // Only an integer key rules a row out. Any other may be masked, or spelt differently in the
            // statement.
            !difference.is_count
                && key.all(|(column, value)| {
                    act.access
                        .values
                        .get(column)
                        .is_none_or(|own| own.eq_ignore_ascii_case(value) || value.parse::<i64>().is_err())
                })
                && self.concerns(act, difference)
                && act.access.overwritten.contains(&column)
                && [read, write].iter().all(|operation| operation.access.has_column(&column))
        };
        (act.may_overlap(write) && act.committed > write.committed)
            .then(|| self.differences.iter().find(is_lost))?
    }

    /// Returns the cycles that begin with one stale read: at most one for each later operation of the reader.
    /// `all` has every stale read of the run.
    fn races_of<'h>(&'h self, stale: StaleRead<'h>, all: &[StaleRead<'h>]) -> impl Iterator<Item = Race<'h>> {
        let StaleRead { read, write } = stale;
        let later = move || {
            self.operations
                .iter()
                .filter(move |act| act.sent.instance == read.sent.instance && act.index >= read.index)
        };
        let rival_writes = move || self.writes().filter(move |other| other.is_rival_of(read));
        let changes_same_row = later().any(|act| act.access.verb == Verb::Change && act.may_overlap(write));
        later().filter_map(move |act| {
            // The second edge of a cycle: the rival has missed the act in turn. An act that the server
            // refuses, as with a duplicate key, counts too.
            let is_missed = act.sent.is_error()
                || all.iter().any(|other| other.read.is_rival_of(read) && other.write.index == act.index);
            let both_insert = [write, act].iter().all(|operation| operation.access.verb == Verb::Insert)
                && act.may_overlap(read);
            // The anomalies go from the most specific to the least.
            let anomaly = if act.access.verb == Verb::Read {
                // The reader saw some data from before the rival's changes, and now sees other data from
                // after them.
                let sees_rival =
                    rival_writes().any(|other| other.may_overlap(act) && other.committed < act.sent.granted);
                (sees_rival && !act.may_overlap(write)).then_some(Anomaly::ReadSkew)?
            } else if act.committed.is_none() && !act.sent.is_error() {
                // A write without effect has done no harm.
                return None;
            } else if self.lost_value(stale, act).is_some() {
                Anomaly::LostUpdate
            } else if both_insert && is_missed && is_test_for_absence(read) {
                // Both found that a row was missing, and both inserted it.
                Anomaly::DuplicateInsert
            } else if is_missed && !changes_same_row && act.committed.is_some() {
                // Each missed the other's write, and they wrote different rows.
                Anomaly::WriteSkew
            } else {
                // Without a missed act, the second edge is an earlier write of the rival to the same place.
                let precedes =
                    |other: &Operation<'_>| other.access.place == act.access.place && other.index < act.index;
                (is_missed || rival_writes().any(precedes)).then_some(Anomaly::CheckThenAct)?
            };
            Some(Race { anomaly, read, write, act })
        })
    }

    /// Returns the cycle that best accounts for the differences. If the data is right, a deadlock is
    /// preferred.
    pub(crate) fn race(&self) -> Option<Race<'_>> {
        self.deadlock().filter(|_| self.differences.is_empty()).or_else(|| match self.basis {
            Basis::Names => self.best_race(|_| true),
            Basis::Read(StaleAnswer { index, .. }) => {
                self.best_race(|read| read == *index && !self.lacks_write).or_else(|| self.plain_race(*index))
            }
            Basis::Nothing(_) | Basis::NoRace => None,
        })
    }

    /// Returns the one among some reads, by their indices, whose cycle best accounts for the differences.
    pub(crate) fn best_of(&self, reads: impl Iterator<Item = usize>) -> Option<usize> {
        let reads: Vec<usize> = reads.collect();
        self.best_race(|read| reads.contains(&read)).map(|race| race.read.index)
    }

    fn best_race(&self, is_eligible: impl Fn(usize) -> bool) -> Option<Race<'_>> {
        let stale = self.stale_reads();
        let eligible = stale.iter().filter(|stale| is_eligible(stale.read.index));
        eligible.flat_map(|read| self.races_of(*read, &stale)).max_by_key(|race| self.rank(*race))
    }

    /// Returns the race of a responsible read whose cycle the names do not show, as when it reads a view. Its
    /// `write` is the `act` if even the missed write is unknown, and its `act` is the read if the damage is work that
    /// the reader has left out.
    fn plain_race(&self, index: usize) -> Option<Race<'_>> {
        let stale = self.stale_reads().into_iter().find(|stale| stale.read.index == index);
        let first = self.operations.iter().find(|read| read.index == index && read.access.verb == Verb::Read);
        let read = stale.map(|stale| stale.read).or(first)?;
        let later = self.writes().filter(|act| act.sent.instance == read.sent.instance && act.index >= index);
        let act = later.min_by_key(|act| !self.is_damaged(act)).filter(|_| !self.lacks_write);
        let anomaly = if act.is_some() { Anomaly::IndirectCheckThenAct } else { Anomaly::LostWork };
        let act = act.unwrap_or(read);
        Some(Race { anomaly, read, write: stale.map_or(act, |stale| stale.write), act })
    }

    fn rank(&self, Race { anomaly, read, write, act }: Race<'_>) -> Rank {
        let is_refreshed = self.operations.iter().any(|again| {
            (again.access.verb, again.sent.instance) == (Verb::Read, read.sent.instance)
                && (read.index + 1..act.index).contains(&again.index)
                && again.may_overlap(write)
        });
        let is_harmful = self.is_damaged(act) || act.sent.is_error();
        // Only the order of the weights matters. A lost update is tied to a wrong value by definition. Nearly
        // any write after a stale read is a check-then-act race, so that ranks lower, and within it a call
        // ranks highest, because it cannot be taken back.
        let weight = match anomaly {
            Anomaly::LostUpdate => 5,
            Anomaly::DuplicateInsert | Anomaly::WriteSkew if is_harmful => 4,
            Anomaly::CheckThenAct if is_harmful && act.sent.server == Server::Http => 3,
            Anomaly::CheckThenAct => 1 + u8::from(act.may_overlap(write) || is_harmful),
            _ => 0,
        };
        Rank {
            weight,
            acts_last: write.index < act.index,
            reads_before_commit: read.sent.ended < write.committed,
            is_last_read: !is_refreshed,
            is_harmful,
            is_guarded: is_harmful && act.may_overlap(write),
            act_index: Reverse(act.index),
        }
    }

    /// Returns a deadlock: two requests of different instances that were in flight together, one of which
    /// failed.
    ///
    /// The audit lets a second request start only while the first is blocked, so each waited for the other.
    fn deadlock(&self) -> Option<Race<'_>> {
        // Only a request that is not the first of its transaction can already hold locks.
        let holds_locks =
            |operation: &&Operation<'r>| !std::ptr::eq(self.transaction_start(operation), operation.sent);
        self.operations.iter().filter(|victim| victim.sent.is_error()).filter(holds_locks).find_map(
            |victim| {
                let overlaps = |other: &&Operation<'_>| {
                    other.sent.granted < victim.sent.ended && victim.sent.granted < other.sent.ended
                };
                let other = self
                    .operations
                    .iter()
                    .filter(overlaps)
                    .filter(holds_locks)
                    .find(|other| other.is_rival_of(victim))?;
                // The server must have said so too, because a lock's timeout looks the same.
                victim.sent.is_deadlock_victim().then_some(Race {
                    anomaly: Anomaly::Deadlock,
                    read: other,
                    write: victim,
                    act: victim,
                })
            },
        )
    }
}

/// Returns `true` for a read that finds no row with some values, or that finds the highest number in use.
fn is_test_for_absence(read: &Operation<'_>) -> bool {
    let DataAccess { terms, aggregates, .. } = &read.access;
    let is_exact = |term: &Term| matches!(term, Term::Equal(..) | Term::Filter(_));
    match aggregates.contains_key("max") {
        true => terms.iter().all(is_exact),
        false => {
            terms.iter().all(|term| is_exact(term) || *term == Term::Other)
                && read.finds_nothing()
                && aggregates.keys().all(|name| name == "count")
        }
    }
}
