//! The times during which each candidate acts as the leader.

use std::time::{Duration, Instant};

use crate::adapter::Event;
use crate::audit::log::{A, B, Log, Mark, Phase};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Term {
    pub(super) client: usize,
    pub(super) started: Instant,
    /// The time at which the candidate stopped, was asked to resign or was killed.
    pub(super) ended: Option<Instant>,
}

/// Returns the terms in the order of their starts.
pub(super) fn terms(log: &Log) -> Vec<Term> {
    let resignations =
        log.calls.iter().filter(|it| it.phase == Phase::Resign).map(|it| (it.invoked, it.client));
    let kills = [A, B].into_iter().filter_map(|client| Some((log.marked(Mark::Kill(client))?, client)));
    let mut events = log.events.clone();
    events.extend(resignations.chain(kills).map(|(time, client)| (time, client, Event::Stopped)));
    events.sort_by_key(|it| it.0);
    let mut terms = Vec::<Term>::new();
    for (time, client, event) in events {
        match (event, terms.iter_mut().find(|it| it.client == client && it.ended.is_none())) {
            (Event::Started, None) => terms.push(Term { client, started: time, ended: None }),
            (Event::Stopped, Some(open)) => open.ended = Some(time),
            _ => {}
        }
    }
    terms
}

/// Returns each term that starts during another, the time for which both have lasted by `now`, and the other leader.
pub(super) fn overlaps(terms: &[Term], now: Instant) -> impl Iterator<Item = (Term, Duration, usize)> {
    terms.iter().enumerate().filter_map(move |(index, later)| {
        let earlier = terms[..index].iter().max_by_key(|it| it.ended.unwrap_or(now))?;
        let end = earlier.ended.unwrap_or(now).min(later.ended.unwrap_or(now));
        Some((*later, end.checked_duration_since(later.started)?, earlier.client))
    })
}

/// Returns each resigning leader that reported its stop after another had started, when it did, and how much later.
pub(super) fn late_stops(log: &Log) -> impl Iterator<Item = (usize, Instant, Duration)> {
    log.calls.iter().filter(|it| it.phase == Phase::Resign).filter_map(|call| {
        let later = || log.events.iter().filter(|it| it.0 > call.invoked);
        let stopped = later().find(|it| it.1 == call.client).filter(|it| it.2 == Event::Stopped)?.0;
        let started = later().find(|it| it.1 != call.client && it.2 == Event::Started)?.0;
        // A new campaign may begin by reporting that it does not lead.
        let is_own = log.calls_of(call.client).all(|it| it.invoked <= call.invoked || it.invoked > stopped);
        Some((call.client, stopped, stopped.checked_duration_since(started).filter(|_| is_own)?))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_terms_that_share_a_moment_overlap() {
        use Event::{Started, Stopped};
        let mut log = Log::new(String::new());
        let at = |s| log.started + Duration::from_secs(s);
        let events = [(0, A, Started), (1, A, Started), (2, A, Stopped), (5, A, Started), (3, B, Started)];
        log.events = events.map(|(s, client, event)| (at(s), client, event)).into();
        log.marks.push((at(7), Mark::Kill(B)));
        let second = Term { client: A, started: at(5), ended: None };
        assert_eq!(Vec::from_iter(overlaps(&terms(&log), at(20))), [(second, Duration::from_secs(2), B)]);
    }
}
