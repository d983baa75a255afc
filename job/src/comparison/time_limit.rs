//! Notices a job's own time limit, which runs on while an instance is paused.
//!
//! For example, a worker polls for two seconds and then exits. If A stays paused until B has exited, A's time
//! is up too. It then exits without the work that would have shown a race, so its pass is no evidence. The
//! search repeats such a trial with a shorter pause.

use std::time::Duration;

use super::profile::Profile;
use super::trace::Trace;
use crate::record::{A, Trial};
use crate::settings::Schedule;

/// The least time for which a job must go on after its last write to be suspected of a time limit. It must
/// exceed the time that an ordinary job takes to release its lock and disconnect.
const LINGERING_MIN: Duration = Duration::from_millis(500);

/// The timing of a lone instance that goes on polling after its work.
pub(crate) struct SoloTiming {
    /// The index of its last write.
    last_write: usize,
    /// The time from its first request to its last write.
    pub(crate) working: Duration,
    /// The time from its last write to its last request.
    lingering: Duration,
}

impl SoloTiming {
    /// Returns `None` unless the instance seems to have a time limit: it lingers, sleeps, and then exits by
    /// itself.
    pub(crate) fn of(trace: &Trace, profile: &Profile) -> Option<SoloTiming> {
        let last_write = trace.exchanges.iter().rposition(|sent| profile.has_written(sent))?;
        let written_at = trace.exchanges[last_write].ended?;
        let last_request = trace.exchanges.last()?;
        let working = written_at.saturating_sub(trace.exchanges[0].granted?);
        let lingering = last_request.ended.or(last_request.granted)?.saturating_sub(written_at);
        (!trace.is_worker
            && lingering >= LINGERING_MIN
            && profile.solo_behaviour.longest_sleep > Duration::ZERO)
            .then_some(SoloTiming { last_write, working, lingering })
    }
}

/// Returns `true` if A was paused before the end of its work, resumed when a lone instance is about to end,
/// and then ended at once.
pub(crate) fn is_cut_short(Trial { record, notes }: &Trial, profile: &Profile, schedule: Schedule) -> bool {
    let Some(SoloTiming { last_write, working, lingering }) =
        SoloTiming::of(profile.trace(schedule), profile)
    else {
        return false;
    };
    let time_after_resumption =
        record.of(A).last().and_then(|last| last.ended.or(last.granted)?.checked_sub(record.resumption()?));
    // Both fractions are margins for the variation between runs. A limit that counts from the start has
    // nearly passed by this age. A job whose polling counts from its last work would still linger for the
    // whole time.
    let late_age = (working + lingering) * 3 / 4;
    let early_exit = lingering / 2;
    schedule.stop.is_some_and(|stop| stop <= last_write)
        && notes.age_at_resumption.is_some_and(|age| age > late_age)
        && time_after_resumption.is_some_and(|time| time < early_exit)
}
