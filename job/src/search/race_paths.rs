//! Chooses stops at the requests that A sends only in a race, which no serial run can suggest.
//!
//! A get-or-create or a retry has a path that runs only once another instance has interfered. A trial that
//! has led A down such a path is repeated with both instances paused, so that B can interfere a second time:
//!
//! ```text
//! order:2                                  order:2+turns-2-2
//! A  SELECT profile   no row               A  SELECT profile   no row
//! B  SELECT, INSERT                        B  SELECT, INSERT
//! B  UPDATE logins                         A  INSERT           duplicate key
//! A  INSERT           duplicate key        A  SELECT profile
//! A  SELECT profile                        B  UPDATE logins
//! A  UPDATE profile                        A  UPDATE profile   overwrites logins
//! ```
//!
//! That needs a write after each pause, in both instances. Most jobs therefore get no such schedule.

use std::collections::BTreeSet;

use fencepost_servers::wire::{Access, Answer};

use super::switches::SharedData;
use crate::comparison::profile::Profile;
use crate::record::exchange::{Exchange, RequestId, commits};
use crate::record::{A, B, Record};
use crate::settings::{Schedule, Switches};

/// The most schedules that pause A on a path of a race.
const SCHEDULES_MAX: usize = 8;

/// A schedule that pauses A on a path of a race.
struct Candidate {
    schedule: Schedule,
    /// Whether A has just read something, which B can then make stale.
    follows_read: bool,
    /// The requests that A, and then B, have sent when A is paused again. Different stops can lead to the same.
    history: [Vec<(RequestId, Answer)>; 2],
}

/// The candidates from the trials since they were last taken.
#[derive(Default)]
pub(super) struct RacePaths(Vec<Candidate>);

impl RacePaths {
    /// Adds the candidates from a trial of `order` that has passed.
    pub(super) fn learn(&mut self, profile: &Profile, schedule: Schedule, record: &Record) {
        self.0.extend(candidates(profile, schedule, record).unwrap_or_default());
    }

    /// Returns the schedules to try. A search that `is_repeated` on other data gets half as many.
    ///
    /// Of equivalent candidates, that with the earliest stop is kept, because pruning may have skipped the
    /// others.
    pub(super) fn take(&mut self, is_repeated: bool) -> Vec<Schedule> {
        let (mut candidates, mut seen) = (std::mem::take(&mut self.0), BTreeSet::new());
        candidates.sort_by_cached_key(|Candidate { schedule, follows_read, .. }| {
            (!follows_read, schedule.stop, schedule.to_string())
        });
        let distinct = candidates.into_iter().filter_map(|Candidate { schedule, history, .. }| {
            seen.insert((schedule.is_swapped, schedule.is_later_run, history)).then_some(schedule)
        });
        distinct.take(if is_repeated { SCHEDULES_MAX / 2 } else { SCHEDULES_MAX }).collect()
    }
}

/// Returns the candidates from one trial, or `None` if A has stayed on the path of a serial run.
fn candidates(profile: &Profile, schedule: Schedule, record: &Record) -> Option<Vec<Candidate>> {
    let rival_pause = match schedule.switches {
        Switches::None => None,
        Switches::Turns([count, 0, 0]) => Some(usize::from(count)),
        // A schedule has no room for another turn.
        _ => return None,
    };
    let (own, rival) = (record.of(A), record.of(B));
    let stop = &profile.trace(schedule).exchanges[schedule.stop?].id;
    let resumed = own.iter().position(|sent| sent.id == *stop)?;
    let rival_sent = rival.iter().take_while(|sent| sent.granted < own[resumed].granted).count();
    // A's turn ends when B goes on.
    let turn_end = rival.get(rival_sent).and_then(|next| next.granted);
    let own = &own[..own.iter().take_while(|sent| turn_end.is_none() || sent.granted < turn_end).count()];
    let departure = (resumed..own.len()).find(|index| is_only_in_race(profile, schedule, own[*index]))?;

    let shared = SharedData::of(profile);
    let has_write = |rest: &[&Exchange]| rest.iter().any(|sent| may_write(profile, sent));
    let own_pauses = (departure + 1..own.len())
        .filter(|&sent| shared.is_touched_by(own[sent - 1]) && has_write(&own[sent..]));
    // B must have committed whatever has sent A down that path.
    let after_commits = commits(&rival).into_iter().zip(&rival).filter_map(|(commit, sent)| {
        commit.filter(|commit| *commit < rival_sent && shared.is_changed_by(sent)).map(|commit| commit + 1)
    });
    let mut rival_pauses: BTreeSet<usize> = match rival_pause {
        Some(count) => [count].into(),
        None => after_commits.collect(),
    };
    rival_pauses.retain(|&sent| rival.get(sent..).is_some_and(has_write));

    let outline =
        |sent: &[&Exchange]| sent.iter().map(|sent| (sent.id.clone(), sent.summary.answer)).collect();
    let candidate = |own_sent: usize, rival_sent: usize| {
        let turns = [rival_sent.try_into().ok()?, (own_sent - resumed).try_into().ok()?, 0];
        Some(Candidate {
            schedule: Schedule { switches: Switches::Turns(turns), ..schedule },
            follows_read: own[own_sent - 1].access == Access::Read,
            history: [outline(&own[..own_sent]), outline(&rival[..rival_sent])],
        })
    };
    let pairs = own_pauses.flat_map(|own_sent| rival_pauses.iter().map(move |sent| (own_sent, *sent)));
    // A long loop has any number of these, and each has a copy of its history.
    Some(pairs.filter_map(|(own, rival)| candidate(own, rival)).take(SCHEDULES_MAX.pow(2)).collect())
}

/// Returns `true` if no serial run of A's program has a request with that class of response, or has it that
/// often.
fn is_only_in_race(profile: &Profile, schedule: Schedule, sent: &Exchange) -> bool {
    let program = profile.trace(schedule).program;
    !profile.traces.iter().filter(|trace| trace.program == program).any(|trace| {
        trace.exchanges.iter().any(|usual| {
            // The number of a worker's polls depends on timing.
            (usual.id == sent.id || trace.is_worker && usual.id.fingerprint == sent.id.fingerprint)
                && usual.summary.answer == sent.summary.answer
        })
    })
}

/// Returns `true` for a write of the compared data, and for one that no serial run shows the effect of.
fn may_write(profile: &Profile, sent: &Exchange) -> bool {
    let is_unknown_write = !profile.knows(sent)
        && (sent.summary.is_row_count || matches!(sent.access, Access::Store | Access::Script));
    profile.has_written(sent) || is_unknown_write && !sent.is_error()
}
