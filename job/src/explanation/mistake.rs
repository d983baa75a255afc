//! Names the programming mistake that the requests of a failed run show.
//!
//! For example, if B's `SET lock:1 ... NX` is refused and B then sends its `UPDATE` anyway, the job ignores
//! the refusal. Each [`Mistake`] has one such test, on the trial and on the trace of a lone instance. The
//! report chooses its advice by the result. It never changes a verdict, so a test that lacks evidence names
//! nothing.

use fencepost_reports::storage::Storage;
use fencepost_servers::wire::Answer;

use super::access::Verb;
use super::cycle::{History, Race};
use crate::comparison::expiry::Expiry;
use crate::comparison::hold::Hold;
use crate::comparison::participation::committed;
use crate::comparison::profile::Profile;
use crate::comparison::trace::Trace;
use crate::record::exchange::{Exchange, Server, commits, transaction_before};
use crate::record::{A, B, Record};
use crate::result::{Difference, Harm, Mistake};
use crate::settings::{Condition, Schedule};

/// Returns the mistake behind a trial's differences, or `None` if the requests show none. The condition
/// decides which mistakes are possible.
pub(crate) fn find_mistake(
    history: &History<'_>,
    race: Option<Race<'_>>,
    profile: &Profile,
    schedule: Schedule,
    expiry: Option<&Expiry>,
    differences: &[Difference],
) -> Option<Named> {
    let trace = profile.trace(schedule);
    let evidence = Evidence { history, record: history.record, profile, trace, stop: schedule.stop, race };
    let repeats_call = differences
        .iter()
        .any(|difference| difference.storage == Storage::Http && difference.harm == Harm::Doubled);
    let plain = |mistake| Named { mistake, requests: Vec::new() };
    let with_locks = |mistake| Named { mistake, requests: evidence.first_acquires() };
    let unkeyed = || repeats_call.then(|| plain(Mistake::NoIdempotencyKey));
    match schedule.condition {
        Condition::Order | Condition::Wait => {
            // No fault was injected, so the locking itself is wrong. The first match wins: what an instance
            // was seen to do in the trial precedes what is only inferred from the shape of the job.
            (evidence.ignored_refusal().map(with_locks).or_else(|| evidence.ignored_row_count(differences)))
                .or_else(|| ineffective_lock(history, race?))
                .or_else(|| evidence.misplaced_release().map(plain))
                .or_else(|| evidence.mismatched_locks().map(with_locks))
                .or_else(|| evidence.early_read())
                .or_else(|| evidence.bypassed_lock())
                .or_else(|| early_invalidation(history, race?))
                .or_else(|| delete_after_read(race?).map(plain))
                .or_else(|| evidence.lacks_lock().then(|| plain(Mistake::NoLock)))
        }
        Condition::Expiry => {
            // A job that ignores a rejected write already has a fence, and no fence stops a call. So the lack
            // of a fence comes last.
            let unfenced =
                || Some(plain(Mistake::NoFence(expiry.filter(|_| evidence.has_late_write())?.name.clone())));
            evidence.ignored_row_count(differences).or_else(unkeyed).or_else(unfenced)
        }
        // A write on the lock's own connection would have failed with it.
        Condition::Session => unkeyed().or_else(|| {
            let lock = trace.locks().find(|lock| lock.is_of_session());
            let name = lock.map_or("the row lock".to_owned(), |lock| lock.name.clone());
            Some(with_locks(Mistake::OtherConnection(name)))
        }),
        Condition::Kill | Condition::LostResponse | Condition::Errors => unkeyed(),
    }
}

/// A failed trial, and the knowledge of the job that is needed to read it.
struct Evidence<'e> {
    history: &'e History<'e>,
    record: &'e Record,
    profile: &'e Profile,
    /// The requests of A when it runs alone.
    trace: &'e Trace,
    /// The index in that trace of the request before which A was paused.
    stop: Option<usize>,
    race: Option<Race<'e>>,
}

/// A mistake, and the requests that show it.
pub(crate) struct Named {
    pub(crate) mistake: Mistake,
    /// The indices in the record of those that its sentence mentions, and the race's story may not.
    pub(crate) requests: Vec<usize>,
}

/// Returns the last locking query up to the read of a race, if its lock has ended with it or covers no row.
pub(crate) fn ineffective_lock(history: &History<'_>, Race { read, .. }: Race<'_>) -> Option<Named> {
    let exchanges = &history.record.exchanges;
    let earlier = (0..=read.index).rev().map(|index| (index, &exchanges[index]));
    // A lock before an earlier write or commit belongs to other work, such as a middleware's.
    let mut same_work = earlier
        .filter(|(_, sent)| sent.instance == read.sent.instance && sent.server.is_database())
        .take_while(|(_, sent)| sent.id.fingerprint.starts_with("select"));
    let (index, lock) = same_work
        .find(|(_, sent)| sent.locks_rows() || sent.id.fingerprint.contains("advisory_xact_lock"))?;
    let table = history
        .operations
        .iter()
        .find(|operation| operation.index == index)
        .map(|operation| &operation.access.place);
    // `SKIP LOCKED` is meant to find nothing at times.
    let matches_no_row =
        lock.returned.as_ref().is_some_and(|returned| returned.count == 0) && !lock.names.contains("skip");
    let mistake = match table {
        Some(table) if matches_no_row && lock.locks_rows() => Mistake::LockOfNoRow(table.clone()),
        _ if lock.summary.is_in_transaction || lock.is_error() => return None,
        Some(table) if lock.locks_rows() => Mistake::LockWithoutTransaction(format!("FOR UPDATE on {table}")),
        _ => {
            Mistake::LockWithoutTransaction(lock.names.iter().find(|name| name.contains("advisory"))?.clone())
        }
    };
    Some(Named { mistake, requests: vec![index] })
}

/// Detects a key that one instance deletes before its commit, and that the other then fills from the old data.
fn early_invalidation(history: &History<'_>, Race { read, write, act, .. }: Race<'_>) -> Option<Named> {
    let deletes_key = |sent: &Exchange| {
        sent.instance == write.sent.instance
            && sent.granted < write.committed
            && deletes(sent, &act.access.place)
    };
    let fills_cache =
        read.sent.server.is_database() && (act.sent.server, act.access.verb) == (Server::Redis, Verb::Change);
    let offset =
        history.record.exchanges[write.index..].iter().position(deletes_key).filter(|_| fills_cache)?;
    Some(Named {
        mistake: Mistake::EarlyInvalidation(act.access.place.clone()),
        requests: vec![write.index + offset],
    })
}

/// Detects a key to which one instance adds, between the other's read of it and its deletion.
fn delete_after_read(Race { read, write, act, .. }: Race<'_>) -> Option<Mistake> {
    let key = &read.access.place;
    (deletes(act.sent, key) && !deletes(write.sent, key) && write.index < act.index)
        .then(|| Mistake::DeleteAfterRead(key.clone()))
}

fn deletes(sent: &Exchange, key: &str) -> bool {
    let mut words = sent.text.split(' ');
    words.next().is_some_and(|command| ["DEL", "UNLINK"].contains(&&*command.to_uppercase()))
        && words.any(|word| word == key)
}

/// Returns the key of a Redis lock, or else the statement that takes a lock.
fn lock_of(acquire: &Exchange) -> String {
    let key = acquire.text.split([' ', ';']).skip(1).find(|word| !["<script>", ""].contains(word));
    key.filter(|_| acquire.server == Server::Redis).unwrap_or(&acquire.masked_text).to_owned()
}

impl Evidence<'_> {
    /// Returns the locks of a trace, except those that it releases before the read of the race. Those protect
    /// something else, such as a rate limiter.
    fn locks<'t>(&self, trace: &'t Trace) -> impl Iterator<Item = &'t Hold> {
        let read =
            self.race.and_then(|race| trace.exchanges.iter().position(|sent| sent.id == race.read.sent.id));
        trace.locks().filter(move |lock| lock.to.is_none_or(|end| Some(end) >= read))
    }

    /// Returns the name of the job's first lock, if it has one.
    fn lock_name(&self) -> Option<String> {
        self.profile.traces.iter().flat_map(|trace| self.locks(trace)).next().map(|lock| lock.name.clone())
    }

    /// Returns the first request with which an instance has got a lock.
    fn grant(&self, instance: usize) -> Option<&Exchange> {
        let takes_lock = |sent: &Exchange| {
            let mut traces = self.profile.traces.iter();
            traces.any(|trace| {
                self.locks(trace).any(|lock| trace.acquire(lock).id.fingerprint == sent.id.fingerprint)
            })
        };
        self.record
            .of(instance)
            .into_iter()
            .find(|sent| self.profile.acquires.has_succeeded(sent) && takes_lock(sent))
    }

    /// Returns the index of each instance's first attempt at a lock.
    fn first_acquires(&self) -> Vec<usize> {
        let first = |instance| {
            let is_attempt =
                |sent: &Exchange| sent.instance == instance && self.profile.acquires.contains(sent);
            let is_it = |sent: &Exchange| {
                self.grant(instance).map_or(is_attempt(sent), |grant| std::ptr::eq(grant, sent))
            };
            self.record.exchanges.iter().position(is_it)
        };
        [A, B].into_iter().filter_map(first).collect()
    }

    /// Returns `true` if a write of A has taken effect after its pause.
    fn has_late_write(&self) -> bool {
        let exchanges = self.record.of(A);
        let is_late = |commit: Option<usize>| {
            commit.is_some_and(|index| exchanges[index].granted > self.record.resumption())
        };
        exchanges
            .iter()
            .zip(commits(&exchanges))
            .any(|(sent, commit)| self.profile.has_written(sent) && is_late(commit))
    }

    /// Detects an instance that has asked for a lock, has not got it, and has written anyway.
    fn ignored_refusal(&self) -> Option<Mistake> {
        let writes_unlocked = |instance| {
            let exchanges = self.record.of(instance);
            let first_write = exchanges
                .iter()
                .position(|sent| self.profile.has_written(sent) && !self.profile.acquires.contains(sent));
            self.profile.is_locked_out(&exchanges[..first_write.unwrap_or(0)])
        };
        self.lock_name().filter(|_| [A, B].into_iter().any(writes_unlocked)).map(Mistake::IgnoredRefusal)
    }

    /// Detects an instance whose write has matched no row, and that has gone on as if it had matched one.
    fn ignored_row_count(&self, differences: &[Difference]) -> Option<Named> {
        // No rollback takes back a call or a message that came before the write.
        let can_roll_back = differences.iter().all(Difference::is_stored);
        // Even without a rival, a loop can end with such a write, or an insert can find that its row exists.
        let is_routine = |sent: &Exchange| {
            let working =
                self.profile.traces.iter().filter(|trace| trace.effective_requests().next().is_some());
            let mut serial = working.flat_map(|trace| &trace.exchanges);
            serial.any(|own| own.id.fingerprint == sent.id.fingerprint && own.summary == sent.summary)
        };
        let is_rejected = |sent: &Exchange| {
            self.profile.writes.contains(sent)
                && sent.summary.is_row_count
                && sent.summary.answer == Answer::Nothing
                && !is_routine(sent)
        };
        let goes_on = |instance| {
            let exchanges = self.record.of(instance);
            let committed: Vec<_> = committed(&exchanges).collect();
            let index = committed.iter().rposition(|sent| is_rejected(sent))?;
            let rejected = &committed[index].id.fingerprint;
            let later = &committed[index + 1..];
            // A job that reacts sends a request that no serial run has, tries again, or makes a write that
            // belongs to another path than the rejected one.
            let is_on_path = |sent: &Exchange| {
                let mut paths = self
                    .profile
                    .write_sets
                    .iter()
                    .map(|write_set| &write_set.fingerprints)
                    .filter(|path| path.contains(rejected));
                !self.profile.writes.contains(sent) || paths.any(|path| path.contains(&sent.id.fingerprint))
            };
            let shows_no_reaction = later
                .iter()
                .all(|sent| self.profile.knows(sent) && sent.id.fingerprint != *rejected && is_on_path(sent));
            let wrongly_succeeds =
                can_roll_back && self.record.has_succeeded(instance) && !self.guards_write(rejected);
            let writes_again = later.iter().any(|sent| self.profile.has_written(sent));
            (shows_no_reaction && (wrongly_succeeds || writes_again)).then_some(committed[index])
        };
        let write = [A, B].into_iter().find_map(goes_on)?;
        let index = self.record.exchanges.iter().position(|sent| std::ptr::eq(sent, write))?;
        let mut accesses =
            self.history.operations.iter().filter(|own| own.index == index && own.access.verb != Verb::Read);
        let table = accesses.next().map_or("a table", |own| &own.access.place);
        Some(Named { mistake: Mistake::IgnoredRowCount(table.to_owned()), requests: vec![index] })
    }

    /// Returns `true` if another write follows the last one with this fingerprint when the job runs alone. An
    /// instance that leaves that other write out has seen the row count.
    fn guards_write(&self, fingerprint: &str) -> bool {
        let writes: Vec<_> =
            self.trace.exchanges.iter().filter(|sent| self.profile.has_written(sent)).collect();
        writes
            .iter()
            .rposition(|write| write.id.fingerprint == fingerprint)
            .is_some_and(|index| index + 1 < writes.len())
    }

    /// Detects a lock that A had released before its pause, although one of its writes was not yet committed.
    fn misplaced_release(&self) -> Option<Mistake> {
        let (release, lock) = self
            .locks(self.trace)
            .filter_map(|lock| Some((lock.to?, lock)))
            .filter(|(release, _)| self.stop.is_some_and(|stop| *release < stop))
            .max_by_key(|(release, _)| *release)?;
        // Keeping a lock for longer would not stop a rival that never takes it. And if A still held another
        // lock, the release did not leave it unprotected.
        if self.grant(B).is_none()
            || self.trace.locks().any(|held| self.stop.is_some_and(|stop| held.covers(stop)))
        {
            return None;
        }
        let commits = self.trace.commits();
        let is_late = |index: &usize| {
            commits[*index] > Some(release) && self.profile.has_written(&self.trace.exchanges[*index])
        };
        // The first write that takes effect after the release was sent either before it, in a transaction, or
        // after it.
        let mistake = if (0..commits.len()).find(is_late)? < release {
            Mistake::ReleaseBeforeCommit
        } else {
            Mistake::WriteAfterRelease
        };
        Some(mistake(lock.name.clone()))
    }

    /// Detects locks that do not exclude each other: two different ones, one that both hold at once, or one
    /// that only one instance asks for.
    fn mismatched_locks(&self) -> Option<Mistake> {
        match [A, B].map(|instance| self.grant(instance)) {
            [Some(a), Some(b)] if lock_of(a) != lock_of(b) => {
                Some(Mistake::DifferentLocks(lock_of(a), lock_of(b)))
            }
            // One statement can claim different rows, and its answer then says which.
            [Some(a), Some(b)] if a.server.is_database() && a.response != b.response => None,
            [Some(a), Some(b)] => {
                // The second got the lock before the first had released it, as with a lock made of `GET` and
                // `SET`.
                let (first, second) = if a.ended < b.ended { (a, b) } else { (b, a) };
                let release = self
                    .record
                    .of(first.instance)
                    .into_iter()
                    .find(|sent| self.profile.releases.contains(sent))?;
                (release.granted > second.ended)
                    .then(|| Mistake::SharedLock(self.lock_name().unwrap_or_default()))
            }
            [None, None] => None,
            _ => {
                let never_tries = |instance| {
                    let sent = self.record.of(instance);
                    !sent.iter().any(|request| self.profile.acquires.contains(request))
                        && sent.iter().any(|request| self.profile.has_written(request))
                };
                self.lock_name().filter(|_| [A, B].into_iter().any(never_tries)).map(Mistake::OneSidedLock)
            }
        }
    }

    /// Returns the index of the other instance's request for the same lock, if the request at `index` has taken one
    /// that still holds at the request `until`.
    fn shared_lock(&self, index: usize, until: usize) -> Option<usize> {
        let (exchanges, lock) = (&self.record.exchanges, &self.record.exchanges[index]);
        let is_lock = |sent: &Exchange| {
            // With `SKIP LOCKED`, the same statement locks another row for each instance.
            let locks_a_row =
                sent.locks_rows() && sent.summary.answer != Answer::Nothing && !sent.names.contains("skip");
            self.profile.acquires.has_succeeded(sent) || locks_a_row && sent.summary.is_in_transaction
        };
        // A row lock ends with its transaction.
        let lasts = !lock.locks_rows()
            || !exchanges[until].server.is_database()
            || transaction_before(exchanges, until).any(|sent| std::ptr::eq(sent, lock));
        let is_same = |other: &Exchange| {
            other.instance != lock.instance && lock_of(other) == lock_of(lock) && is_lock(other)
        };
        exchanges
            .iter()
            .position(is_same)
            .filter(|_| lock.instance == exchanges[until].instance && is_lock(lock) && lasts)
    }

    /// Detects a lock that both instances take, and that the reader of the race takes only between its read and
    /// the write that relies on it.
    fn early_read(&self) -> Option<Named> {
        let Race { read, act, .. } = self.race?;
        let lock = (read.index + 1..act.index).find(|index| self.shared_lock(*index, act.index).is_some())?;
        Some(Named { mistake: Mistake::ReadBeforeLock(read.access.place.clone()), requests: vec![lock] })
    }

    /// Detects a read that is stale although its instance holds a lock that both take.
    fn bypassed_lock(&self) -> Option<Named> {
        let Race { read, write, .. } =
            self.race.filter(|race| race.read.sent.instance != race.write.sent.instance)?;
        let is_released =
            |sent: &Exchange| sent.instance == read.sent.instance && self.profile.releases.contains(sent);
        let mut earlier =
            (0..read.index).rev().take_while(|index| !is_released(&self.record.exchanges[*index]));
        let (lock, other) = earlier.find_map(|index| Some((index, self.shared_lock(index, read.index)?)))?;
        let data = read.access.place.clone();
        let (mistake, requests) = if write.index < other {
            (Mistake::ChangeOutsideLock(data), vec![lock, other])
        } else if read.sent.reads_snapshot() && write.committed < read.sent.granted {
            (Mistake::EarlySnapshot(data), vec![lock])
        } else {
            return None;
        };
        Some(Named { mistake, requests })
    }

    /// Returns `true` if no serial run takes anything that keeps a rival out, not even a row lock.
    fn lacks_lock(&self) -> bool {
        let is_unlocked = |trace: &Trace| {
            trace.holds.iter().all(|hold| !hold.blocks_rival)
                && !trace.exchanges.iter().any(Exchange::locks_rows)
        };
        self.profile.traces.iter().all(is_unlocked)
    }
}
