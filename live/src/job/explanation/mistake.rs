//! Names the mistake that the requests of a failed run show. It never changes a verdict.

use fencepost_scenarios::internal::job::{Condition, Difference, Harm, Mistake, Schedule};
use fencepost_scenarios::storage::Storage;

use crate::job::comparison::expiry::Expiry;
use crate::job::comparison::participation::committed;
use crate::job::comparison::profile::Profile;
use crate::job::comparison::trace::Trace;
use crate::job::record::exchange::{Exchange, Server, commits};
use crate::job::record::{A, B, Record};
use crate::wire::Answer;

pub(crate) fn find_mistake(
    record: &Record,
    profile: &Profile,
    schedule: Schedule,
    expiry: Option<&Expiry>,
    differences: &[Difference],
) -> Option<Mistake> {
    let trace = profile.trace(schedule);
    let evidence = Evidence { record, profile, trace, stop: schedule.stop };
    let repeats_call = differences.iter().any(|it| it.storage == Storage::Http && it.harm == Harm::Doubled);
    let unkeyed = repeats_call.then_some(Mistake::NoIdempotencyKey);
    match schedule.condition {
        Condition::Order | Condition::Wait => {
            (evidence.ignored_refusal().or_else(|| evidence.ignored_row_count(differences)))
                .or_else(|| evidence.misplaced_release())
                .or_else(|| evidence.mismatched_locks())
                .or_else(|| evidence.early_read(differences))
                .or_else(|| evidence.lacks_lock().then_some(Mistake::NoLock))
        }
        Condition::Expiry => {
            let unfenced =
                || Some(Mistake::NoFence(expiry.filter(|_| evidence.has_late_write())?.name.clone()));
            evidence.ignored_row_count(differences).or(unkeyed).or_else(unfenced)
        }
        Condition::Session => unkeyed.or_else(|| {
            let lock = trace.locks().find(|it| it.is_of_session());
            Some(Mistake::OtherConnection(lock.map_or("the row lock".to_owned(), |it| it.name.clone())))
        }),
        Condition::Kill | Condition::LostResponse | Condition::Errors => unkeyed,
    }
}

struct Evidence<'e> {
    record: &'e Record,
    profile: &'e Profile,
    /// The requests of A when it runs alone.
    trace: &'e Trace,
    stop: Option<usize>,
}

/// Returns the key of a Redis lock, or else the statement that takes a lock.
fn lock_of(acquire: &Exchange) -> String {
    let key = acquire.text.split([' ', ';']).skip(1).find(|it| !["<script>", ""].contains(it));
    key.filter(|_| acquire.server == Server::Redis).unwrap_or(&acquire.masked_text).to_owned()
}

impl Evidence<'_> {
    fn lock_name(&self) -> Option<String> {
        self.profile.traces.iter().flat_map(Trace::locks).next().map(|it| it.name.clone())
    }

    fn grant(&self, instance: usize) -> Option<&Exchange> {
        self.record.of(instance).into_iter().find(|it| self.profile.acquires.has_succeeded(it))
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

    fn ignored_refusal(&self) -> Option<Mistake> {
        let writes_unlocked = |instance| {
            let exchanges = self.record.of(instance);
            let write = exchanges
                .iter()
                .position(|it| self.profile.has_written(it) && !self.profile.acquires.contains(it));
            let mut earlier = exchanges[..write.unwrap_or(0)]
                .iter()
                .filter(|it| self.profile.acquires.contains(it))
                .peekable();
            earlier.peek().is_some() && !earlier.any(|it| self.profile.acquires.has_succeeded(it))
        };
        self.lock_name().filter(|_| [A, B].into_iter().any(writes_unlocked)).map(Mistake::IgnoredRefusal)
    }

    fn ignored_row_count(&self, differences: &[Difference]) -> Option<Mistake> {
        // No rollback takes back a call or a message that came before the write.
        let can_roll_back = differences.iter().all(Difference::is_stored);
        // Even without a rival, a loop can end with such a write, or an insert can find that its row exists.
        let is_routine = |sent: &Exchange| {
            let working =
                self.profile.traces.iter().filter(|trace| trace.effective_requests().next().is_some());
            let mut serial = working.flat_map(|trace| &trace.exchanges);
            serial.any(|own| own.id.fingerprint == sent.id.fingerprint && own.summary == sent.summary)
        };
        let goes_on = |instance| {
            let exchanges = self.record.of(instance);
            let committed = Vec::from_iter(committed(&exchanges));
            let is_rejected = |it: &Exchange| {
                self.profile.writes.contains(it)
                    && it.summary.is_row_count
                    && it.summary.answer == Answer::Nothing
                    && !is_routine(it)
            };
            committed.iter().rposition(|it| is_rejected(it)).is_some_and(|index| {
                let later = &committed[index + 1..];
                // A job that reacts tries again, or takes another path than the one to which that write belongs.
                let fingerprint = &committed[index].id.fingerprint;
                let is_on_path = |it: &Exchange| {
                    let mut paths = self
                        .profile
                        .write_sets
                        .iter()
                        .map(|write_set| &write_set.fingerprints)
                        .filter(|it| it.contains(fingerprint));
                    !self.profile.writes.contains(it) || paths.any(|path| path.contains(&it.id.fingerprint))
                };
                later
                    .iter()
                    .all(|it| self.profile.knows(it) && it.id.fingerprint != *fingerprint && is_on_path(it))
                    && (can_roll_back
                        && self.record.has_succeeded(instance)
                        && !self.guards_write(fingerprint)
                        || later.iter().any(|it| self.profile.has_written(it)))
            })
        };
        [A, B].into_iter().any(goes_on).then_some(Mistake::IgnoredRowCount)
    }

    /// Returns `true` if another write follows the last one of this fingerprint when the job runs alone. An instance that leaves it
    /// out has seen the row count.
    fn guards_write(&self, fingerprint: &str) -> bool {
        let writes = Vec::from_iter(self.trace.exchanges.iter().filter(|it| self.profile.has_written(it)));
        writes
            .iter()
            .rposition(|it| it.id.fingerprint == fingerprint)
            .is_some_and(|index| index + 1 < writes.len())
    }

    fn misplaced_release(&self) -> Option<Mistake> {
        let released = self.trace.locks().filter_map(|it| Some((it.to?, it)));
        let (release, lock) =
            released.filter(|it| self.stop.is_some_and(|stop| it.0 < stop)).max_by_key(|it| it.0)?;
        // Keeping a lock for longer would not stop a rival that never takes it.
        if self.grant(B).is_none()
            || self.trace.locks().any(|it| self.stop.is_some_and(|stop| it.covers(stop)))
        {
            return None;
        }
        let commits = self.trace.commits();
        let is_late = |index: &usize| {
            commits[*index] > Some(release) && self.profile.has_written(&self.trace.exchanges[*index])
        };
        let mistake = if (0..commits.len()).find(is_late)? < release {
            Mistake::ReleaseBeforeCommit
        } else {
            Mistake::WriteAfterRelease
        };
        Some(mistake(lock.name.clone()))
    }

    fn mismatched_locks(&self) -> Option<Mistake> {
        match [A, B].map(|it| self.grant(it)) {
            [Some(a), Some(b)] if lock_of(a) != lock_of(b) => {
                Some(Mistake::DifferentLocks(lock_of(a), lock_of(b)))
            }
            [Some(a), Some(b)] => {
                let (first, second) = if a.ended < b.ended { (a, b) } else { (b, a) };
                let release = self
                    .record
                    .of(first.instance)
                    .into_iter()
                    .find(|it| self.profile.releases.contains(it))?;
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

    fn early_read(&self, differences: &[Difference]) -> Option<Mistake> {
        let is_lock = |it: &Exchange| self.profile.acquires.contains(it) || it.locks_rows();
        let acquire = self
            .trace
            .exchanges
            .iter()
            .position(is_lock)
            .filter(|it| self.stop.is_none_or(|stop| stop <= *it))?;
        let reads = self.trace.exchanges[..acquire].iter().filter(|it| !self.profile.writes.contains(it));
        let words = Vec::from_iter(reads.flat_map(|it| it.text.split([' ', ',', '"', '`', ';', '(', ')'])));
        differences
            .iter()
            .map(|it| it.place.clone())
            .find(|it| words.contains(&it.as_str()))
            .map(Mistake::ReadBeforeLock)
    }

    fn lacks_lock(&self) -> bool {
        let is_plain = |it: &Trace| {
            it.holds.iter().all(|hold| !hold.blocks_rival) && !it.exchanges.iter().any(Exchange::locks_rows)
        };
        self.profile.traces.iter().all(is_plain)
    }
}
