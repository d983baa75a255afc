//! Notices a job's own time limit, which runs on while an instance is paused.
//!
//! For example, a worker polls for two seconds and then exits. If A stays paused until B has exited, A's time is up too.
//! It then exits without the work that would have shown a race, so that trial is no evidence.

use std::time::Duration;

use fencepost_scenarios::internal::job::Schedule;

use super::profile::Profile;
use super::trace::Trace;
use crate::job::record::{A, Trial};

/// The least time after its last write for which a job must go on before it can be suspected of a time limit.
const LINGERING: Duration = Duration::from_millis(500);

/// The course of a lone instance that goes on after its work.
pub(crate) struct SoloTiming {
    last_write: usize,
    /// The time from its first request to its last write, and from that to its last request.
    pub(crate) working: Duration,
    lingering: Duration,
}

impl SoloTiming {
    pub(crate) fn of(trace: &Trace, profile: &Profile) -> Option<SoloTiming> {
        let last_write = trace.exchanges.iter().rposition(|sent| profile.has_written(sent))?;
        let (written, last) = (trace.exchanges[last_write].ended?, trace.exchanges.last()?);
        let (working, lingering) = (
            written.saturating_sub(trace.exchanges[0].granted?),
            last.ended.or(last.granted)?.saturating_sub(written),
        );
        (!trace.is_worker && lingering >= LINGERING && profile.solo_behaviour.longest_sleep > Duration::ZERO)
            .then_some(SoloTiming { last_write, working, lingering })
    }
}

/// Returns `true` if A was paused before the end of its work, resumed when a lone instance is about to end, and ended at once.
pub(crate) fn is_cut_short(Trial { record, notes }: &Trial, profile: &Profile, schedule: Schedule) -> bool {
    let Some(SoloTiming { last_write, working, lingering }) =
        SoloTiming::of(profile.trace(schedule), profile)
    else {
        return false;
    };
    let rest =
        record.of(A).last().and_then(|last| last.ended.or(last.granted)?.checked_sub(record.resumption()?));
    schedule.stop.is_some_and(|stop| stop <= last_write)
        && notes.age_at_resumption.is_some_and(|age| age > (working + lingering) * 3 / 4)
        && rest.is_some_and(|rest| rest < lingering / 2)
}
