//! Measures a client's settings from the logs of its experiments.
//!
//! The settings include its retry delay, its request timeout, and the way in which it notices a lost lock.
//! For example, a waiter that sends `SET NX` 50 ms after each refusal has a retry delay of 50 ms. The report
//! shows the resulting [`Behaviour`], and `--print-design` turns it into a design to review.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use fencepost_reports::status::Status;
use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::tap::{Exchange, Interference};
use fencepost_servers::wire::{Access, Role};

use super::experiment::{Experiment, Outage};
use super::log::{A, B, Log, Mark, Phase};
use super::outcome::ExperimentOutcome;
use super::profile::{Profile, RETRY, has_second_attempt, median, trace};
use super::timing::Ratio;
use crate::library::result::{Behaviour, CheckResult, LossDetection};

/// The number of intervals that show a period beside a subscription. Fewer can be waits for the end of a
/// lease.
const POLLS_OF_SUBSCRIBER: usize = 5;
/// The number of intervals that show a period without a subscription. A single interval is no period.
const POLLS_MIN: usize = 2;
/// The part of an acquire's duration beyond which a request counts as having blocked on the server. A busy
/// machine also makes a statement slow, but not for so large a part of the wait.
const BLOCKED_SHARE: Ratio = Ratio::new(1, 4);
/// The part of the longest gap between requests above which a gap counts as a sleep. Much shorter gaps
/// separate requests that were sent back to back.
const SLEEP_SHARE: Ratio = Ratio::new(1, 10);
/// The gap above which the client counts as having slept, however long the longest gap is.
const CERTAIN_SLEEP: Duration = Duration::from_millis(5);
/// The time, in leases, within which a further request is not taken for a resend. A pipelining client sends
/// its next request without waiting.
const PIPELINE_WINDOW: Ratio = Ratio::new(1, 10);
/// The shortest request timeout that is measured, in leases. A release that returns sooner has not waited for
/// its last request at all.
const TIMEOUT_MIN: Ratio = Ratio::new(1, 25);

/// Returns the client's settings, as far as the conclusive experiments show them.
pub(super) fn measure(
    profile: &Profile,
    outcomes: &[ExperimentOutcome],
    results: &[CheckResult],
) -> Behaviour {
    let logs = |is_selected: fn(&Experiment) -> bool| {
        outcomes
            .iter()
            .filter(move |outcome| {
                is_selected(&outcome.experiment) && outcome.observations.inconclusive.is_empty()
            })
            .map(|outcome| &outcome.log)
    };
    let has_passed =
        |check| results.iter().any(|result| result.check == check && result.status == Status::Passed);
    // An acquire repeats its request in any case, so only a release shows what the driver does.
    let lost = logs(
        |experiment| matches!(experiment, Experiment::Lose(target, _) if target.phase == Phase::Release),
    );
    let held = logs(|experiment| match experiment {
        Experiment::Outage(Outage::Hold(target, Interference::HoldRequest), _) => {
            target.phase == Phase::Release
        }
        _ => false,
    });
    Behaviour {
        requested_lease: profile.requested,
        requested_retry: RETRY,
        lease: profile.granted,
        renews: profile.renews,
        renewal_period: profile.renewal_period,
        retry_delay: logs(|experiment| *experiment == Experiment::Overstay).find_map(retry_delay),
        subscribes: logs(|experiment| *experiment == Experiment::Overstay).any(subscribes),
        resends: lost.filter_map(resends).max(),
        request_timeout: held.filter_map(|log| request_timeout(log, profile)).min(),
        has_tokens: profile.has_tokens,
        // A `check` that sends a request reads the server. One that sends none and still fails during a partition
        // must watch a local deadline. Otherwise, it learns of the loss from a renewal, if there are any.
        loss_detection: match () {
            () if !profile.adapter.can_check || !has_passed(Check::LossReported) => LossDetection::None,
            () if profile.targets.iter().any(|target| target.phase == Phase::Check) => LossDetection::Server,
            () if has_passed(Check::LocalDeadline) => LossDetection::Deadline,
            () if profile.renews => LossDetection::Renewal,
            () => LossDetection::Server,
        },
    }
}

/// Returns `true` if the waiter B subscribes to notifications.
fn subscribes(log: &Log) -> bool {
    let exchanges = log.traffic.exchanges.iter().filter(|exchange| exchange.client == B);
    exchanges.flat_map(|exchange| &exchange.requests).any(|request| request.access == Access::Subscribe)
}

/// Returns the median sleep between the attempts of B's first acquire, or `None` if B does not poll.
fn retry_delay(log: &Log) -> Option<Duration> {
    let call = log.calls_of(B).next()?;
    let end = call.ended().unwrap_or_else(Instant::now);
    let attempts = trace(log, B, Phase::Acquire, end);
    let has_waited = |exchange: &&Exchange| {
        let took = exchange.ended.unwrap_or(end).saturating_duration_since(exchange.sent);
        took > BLOCKED_SHARE.of(end - call.invoked)
            && exchange.requests.iter().any(|request| request.role == Role::MayBlock)
    };
    // The first attempt may differ, for example by creating the row. A subscriber's later requests can be
    // renewals.
    let polls = has_second_attempt(&attempts)
        || !subscribes(log) && has_second_attempt(&attempts[attempts.len() / 2..]);
    if attempts.iter().any(has_waited) || !polls {
        return None;
    }
    // An attempt may take several requests. A busy machine delays them all, but the client sleeps before only
    // one.
    let mut gaps_before = BTreeMap::<_, Vec<_>>::new();
    for pair in attempts.windows(2) {
        let gap = pair[1].sent.saturating_duration_since(pair[0].ended.unwrap_or(end));
        gaps_before
            .entry(pair[1].significant().next().map(|request| &request.signature))
            .or_default()
            .push(gap);
    }
    // The client sleeps before the kind of request whose gaps add up to the most.
    let mut gaps = gaps_before.into_values().max_by_key(|gaps| gaps.iter().sum::<Duration>())?;
    let longest = gaps.iter().copied().max()?;
    gaps.retain(|gap| *gap > SLEEP_SHARE.of(longest).min(CERTAIN_SLEEP));
    let least = if subscribes(log) { POLLS_OF_SUBSCRIBER } else { POLLS_MIN };
    median(gaps.iter().copied()).filter(|_| gaps.len() >= least)
}

/// Returns A's faulted exchange, and the later ones that A sent to the same server.
fn after_fault(log: &Log) -> Option<(&Exchange, impl Iterator<Item = &Exchange>)> {
    let mut exchanges = log
        .traffic
        .exchanges
        .iter()
        .filter(|exchange| exchange.client == A)
        .skip_while(|exchange| exchange.fault.is_none());
    let faulted = exchanges.next()?;
    Some((faulted, exchanges.filter(|exchange| exchange.store == faulted.store)))
}

/// Returns whether A sent a lost request again before its next call, or `None` if no request was lost.
fn resends(log: &Log) -> Option<bool> {
    let (lost, mut later) = after_fault(log)?;
    let next_call =
        log.calls_of(A).find(|call| call.invoked > lost.sent).map_or_else(Instant::now, |call| call.invoked);
    let signature = &lost.significant().next()?.signature;
    Some(later.any(|exchange| {
        exchange.sent < next_call && exchange.significant().any(|request| request.signature == *signature)
    }))
}

/// Returns the time after which the client hung up, tried again or returned, if that was before the link
/// recovered.
fn request_timeout(log: &Log, profile: &Profile) -> Option<Duration> {
    let (held, later) = after_fault(log)?;
    let mut later = later.filter(|exchange| exchange.sent > held.sent + PIPELINE_WINDOW.of(profile.lease()));
    let resent = later
        .find(|exchange| exchange.is_significant() && profile.phase(log, exchange) == Some(Phase::Release))
        .map(|exchange| exchange.sent);
    let returned = log.calls_of(A).find(|call| call.phase == Phase::Release)?.ended();
    if returned.is_some_and(|time| time < held.sent + TIMEOUT_MIN.of(profile.lease())) {
        return None;
    }
    let gave_up = [held.abandoned, resent, returned]
        .into_iter()
        .flatten()
        .min()
        .filter(|time| Some(*time) < log.marked(Mark::Heal))?;
    gave_up.checked_duration_since(held.sent)
}
