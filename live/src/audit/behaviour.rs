//! Measures a client's settings from the logs of its experiments.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use fencepost_scenarios::audit::{Behaviour, Check, CheckResult, LossDetection, Status};

use super::experiment::{Experiment, Outage};
use super::log::{A, B, Log, Mark, Phase};
use super::outcome::ExperimentOutcome;
use super::profile::{Profile, RETRY, has_second_attempt, median, trace};
use crate::tap::{Exchange, Interference};
use crate::wire::{Access, Role};

/// The number of intervals that show a period beside a subscription. Fewer can be waits for the end of a lease.
const POLLS_OF_SUBSCRIBER: usize = 5;

pub(super) fn measure(
    profile: &Profile,
    outcomes: &[ExperimentOutcome],
    results: &[CheckResult],
) -> Behaviour {
    let logs = |is_selected: fn(&Experiment) -> bool| {
        outcomes
            .iter()
            .filter(move |it| is_selected(&it.experiment) && it.observations.doubts.is_empty())
            .map(|it| &it.log)
    };
    let has_passed = |check| results.iter().any(|it| it.check == check && it.status == Status::Passed);
    // An acquire repeats its request in any case, so only a release shows what the driver does.
    let lost = logs(|it| matches!(it, Experiment::Lose(target, _) if target.phase == Phase::Release));
    let held = logs(
        |it| matches!(it, Experiment::Outage(Outage::Hold(target, Interference::HoldRequest), _) if target.phase == Phase::Release),
    );
    let mut behaviour = Behaviour::default();
    behaviour.requested_lease = profile.requested;
    behaviour.requested_retry = RETRY;
    behaviour.lease = profile.granted;
    behaviour.renews = profile.renews;
    behaviour.renewal_period = profile.renewal_period;
    behaviour.retry_delay = logs(|it| *it == Experiment::Overstay).find_map(retry_delay);
    behaviour.subscribes = logs(|it| *it == Experiment::Overstay).any(subscribes);
    behaviour.resends = lost.filter_map(resends).max();
    behaviour.request_timeout = held.filter_map(|log| request_timeout(log, profile)).min();
    behaviour.has_tokens = profile.has_tokens;
    behaviour.loss_detection = match () {
        () if !profile.adapter.can_check || !has_passed(Check::LossReported) => LossDetection::None,
        () if profile.targets.iter().any(|target| target.phase == Phase::Check) => LossDetection::Server,
        () if has_passed(Check::LocalDeadline) => LossDetection::Deadline,
        () if profile.renews => LossDetection::Renewal,
        () => LossDetection::Server,
    };
    behaviour
}

fn subscribes(log: &Log) -> bool {
    let exchanges = log.traffic.exchanges.iter().filter(|it| it.client == B);
    exchanges.flat_map(|it| &it.requests).any(|it| it.access == Access::Subscribe)
}

fn retry_delay(log: &Log) -> Option<Duration> {
    let call = log.calls_of(B).next()?;
    let end = call.ended().unwrap_or_else(Instant::now);
    let attempts = trace(log, B, Phase::Acquire, end);
    let has_waited = |it: &&Exchange| {
        let took = it.ended.unwrap_or(end).saturating_duration_since(it.sent);
        // A busy machine also makes a statement slow, but not for a large part of the wait.
        took > (end - call.invoked) / 4 && it.requests.iter().any(|request| request.role == Role::MayBlock)
    };
    // The first attempt may differ, for example by creating the row. A subscriber's later requests can be renewals.
    let polls = has_second_attempt(&attempts)
        || !subscribes(log) && has_second_attempt(&attempts[attempts.len() / 2..]);
    if attempts.iter().any(has_waited) || !polls {
        return None;
    }
    // An attempt may take several requests. A busy machine delays them all, but the client sleeps before only one.
    let mut gaps_before = BTreeMap::<_, Vec<_>>::new();
    for pair in attempts.windows(2) {
        let gap = pair[1].sent.saturating_duration_since(pair[0].ended.unwrap_or(end));
        gaps_before.entry(pair[1].significant().next().map(|it| &it.signature)).or_default().push(gap);
    }
    let mut gaps = gaps_before.into_values().max_by_key(|gaps| gaps.iter().sum::<Duration>())?;
    let longest = gaps.iter().copied().max()?;
    gaps.retain(|gap| *gap > (longest / 10).min(Duration::from_millis(5)));
    // A single interval is no period.
    let least = if subscribes(log) { POLLS_OF_SUBSCRIBER } else { 2 };
    median(gaps.iter().copied()).filter(|_| gaps.len() >= least)
}

/// Returns the faulted exchange, and the next one that A sent to the same server.
fn after_fault(log: &Log) -> Option<(&Exchange, impl Iterator<Item = &Exchange>)> {
    let mut exchanges =
        log.traffic.exchanges.iter().filter(|it| it.client == A).skip_while(|it| it.fault.is_none());
    let faulted = exchanges.next()?;
    Some((faulted, exchanges.filter(|it| it.store == faulted.store)))
}

fn resends(log: &Log) -> Option<bool> {
    let (lost, mut later) = after_fault(log)?;
    let next_call =
        log.calls_of(A).find(|call| call.invoked > lost.sent).map_or_else(Instant::now, |it| it.invoked);
    let signature = &lost.significant().next()?.signature;
    Some(
        later
            .any(|it| it.sent < next_call && it.significant().any(|request| request.signature == *signature)),
    )
}

/// Returns the time after which the client hung up, tried again or returned, if that was before the link recovered.
fn request_timeout(log: &Log, profile: &Profile) -> Option<Duration> {
    let (held, later) = after_fault(log)?;
    // A pipelining client sends its next request without waiting.
    let mut later = later.filter(|it| it.sent > held.sent + profile.lease() / 10);
    let resent = later
        .find(|it| it.is_significant() && profile.phase(log, it) == Some(Phase::Release))
        .map(|it| it.sent);
    let returned = log.calls_of(A).find(|call| call.phase == Phase::Release)?.ended();
    // A release need not wait for its last request.
    if returned.is_some_and(|time| time < held.sent + profile.lease() / 25) {
        return None;
    }
    let gave_up = [held.abandoned, resent, returned]
        .into_iter()
        .flatten()
        .min()
        .filter(|time| Some(*time) < log.marked(Mark::Heal))?;
    gave_up.checked_duration_since(held.sent)
}
