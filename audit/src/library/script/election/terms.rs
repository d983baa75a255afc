//! The times during which each candidate acts as the leader.
//!
//! They follow from the events in the log, and `election` judges them. If B leads from 3 s until it is killed
//! at 7 s, and A starts at 5 s, then A's term overlaps B's for 2 s.

use std::time::{Duration, Instant};

use crate::adapter::Event;
use crate::library::log::{A, B, LeaderEvent, Log, Mark, Phase};

/// The time during which one candidate leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Term {
    pub(super) client: usize,
    pub(super) started: Instant,
    /// The time at which the candidate stopped, was asked to resign or was killed.
    pub(super) ended: Option<Instant>,
}

/// A term that starts during another.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Overlap {
    pub(super) term: Term,
    /// The time for which both have led.
    pub(super) length: Duration,
    pub(super) earlier_leader: usize,
}

/// A resigning leader's report that it has stopped, which came after another candidate had started.
pub(super) struct LateStop {
    pub(super) client: usize,
    pub(super) stopped: Instant,
    /// The time between the successor's start and the report.
    pub(super) delay: Duration,
}

/// Returns the terms in the order of their starts. An event that changes nothing, such as a second start, is
/// ignored.
pub(super) fn terms(log: &Log) -> Vec<Term> {
    let stop = |time, client| LeaderEvent { time, client, event: Event::Stopped };
    let resignations = log
        .calls
        .iter()
        .filter(|call| call.phase == Phase::Resign)
        .map(|call| stop(call.invoked, call.client));
    let kills = [A, B].into_iter().filter_map(|client| Some(stop(log.marked(Mark::Kill(client))?, client)));
    let mut events = log.events.clone();
    events.extend(resignations.chain(kills));
    events.sort_by_key(|report| report.time);
    let mut terms = Vec::<Term>::new();
    for LeaderEvent { time, client, event } in events {
        match (event, terms.iter_mut().find(|term| term.client == client && term.ended.is_none())) {
            (Event::Started, None) => terms.push(Term { client, started: time, ended: None }),
            (Event::Stopped, Some(open)) => open.ended = Some(time),
            _ => {}
        }
    }
    terms
}

/// Returns an overlap for each term that starts during another. A term that has not ended counts until `now`.
pub(super) fn overlaps(terms: &[Term], now: Instant) -> impl Iterator<Item = Overlap> {
    terms.iter().enumerate().filter_map(move |(index, later)| {
        let earlier = terms[..index].iter().max_by_key(|term| term.ended.unwrap_or(now))?;
        let end = earlier.ended.unwrap_or(now).min(later.ended.unwrap_or(now));
        let length = end.checked_duration_since(later.started)?;
        Some(Overlap { term: *later, length, earlier_leader: earlier.client })
    })
}

/// Returns the late stops of resigning leaders. [`overlaps`] misses them, because a term ends with the call
/// of `resign`.
pub(super) fn late_stops(log: &Log) -> impl Iterator<Item = LateStop> {
    log.calls.iter().filter(|call| call.phase == Phase::Resign).filter_map(|resignation| {
        let client = resignation.client;
        let later = || log.events.iter().filter(|report| report.time > resignation.invoked);
        let next_report = later().find(|report| report.client == client);
        let stopped = next_report.filter(|report| report.event == Event::Stopped)?.time;
        let started = later().find(|report| report.client != client && report.event == Event::Started)?.time;
        // A new campaign may begin by reporting that it does not lead, so no other call may lie in between.
        let is_of_resignation =
            log.calls_of(client).all(|call| call.invoked <= resignation.invoked || call.invoked > stopped);
        let delay = stopped.checked_duration_since(started).filter(|_| is_of_resignation)?;
        Some(LateStop { client, stopped, delay })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::library::log::TimedMark;

    #[test]
    fn only_terms_that_share_a_moment_overlap() {
        use crate::library::script::election::terms::Event::{Started, Stopped};
        let mut log = Log::new(String::new());
        let at = |s| log.started + Duration::from_secs(s);
        let events = [(0, A, Started), (1, A, Started), (2, A, Stopped), (5, A, Started), (3, B, Started)];
        log.events = events.map(|(s, client, event)| LeaderEvent { time: at(s), client, event }).into();
        log.marks.push(TimedMark { time: at(7), mark: Mark::Kill(B) });
        let second = Term { client: A, started: at(5), ended: None };
        let expected = Overlap { term: second, length: Duration::from_secs(2), earlier_leader: B };
        assert_eq!(overlaps(&terms(&log), at(20)).collect::<Vec<_>>(), [expected]);
    }
}
