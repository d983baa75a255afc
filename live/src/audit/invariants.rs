//! The safety properties that hold in every experiment. A late machine cannot violate them: each rests on the order
//! of events, or on a lease that certainly has not ended.

mod intrusion;
mod renewal;
mod waiter;

use std::time::Instant;

use fencepost_scenarios::audit::Check;

use super::experiment::{Usage, owner_check};
use super::finding::{Finding, Observations, span};
use super::log::{A, B, Log, Mark, Phase, Tenure, name};
use super::profile::Profile;
use crate::tap::{Change, Exchange, Interference};

pub(super) fn judge(log: &Log, profile: &Profile, observations: &mut Observations) {
    let judge = Judge { log, profile, tenures: log.tenures() };
    let intrusions: Vec<_> =
        log.traffic.changes.iter().filter_map(|change| judge.intrusion(change)).collect();
    // A second holder that follows an intrusion is the same defect.
    let overlap = judge.overlap().filter(|overlap| intrusions.iter().all(|it| it.at > overlap.at));
    let retaken = judge.retaken_lock();
    // So is a check that succeeds because the client has taken the lock.
    if retaken.is_some() || overlap.is_some() {
        observations.findings.retain(|finding| finding.check != Check::LossReported);
    }
    let tokens = judge.token_out_of_order(overlap.is_some());
    let late_grant = judge.late_grant().filter(|late| overlap.as_ref().is_none_or(|it| it.at != late.at));
    let extension = judge.false_extension().filter(|_| intrusions.is_empty() && retaken.is_none());
    let others = [overlap, retaken, extension, tokens, late_grant];
    observations.findings.extend(intrusions.into_iter().chain(others.into_iter().flatten()));
    observations.passed.extend(judge.tested());
}

/// Looks only for two holders. The server does not show which thread or lock name a request belongs to.
pub(super) fn judge_usage(log: &Log, profile: &Profile, usage: Usage, observations: &mut Observations) {
    let judge = Judge { log, profile, tenures: log.tenures() };
    if let Some((first, second)) = judge.two_holders() {
        // Waiters can hit by chance the race that a delayed request shows for certain.
        let is_race = judge.overwrites_grant(first, second) || judge.overwrites_grant(second, first);
        let check = if is_race { Check::AcquireOwner } else { usage.exclusion_check() };
        let finding = Finding::proven(check, second.granted, judge.describe(first, second));
        // Whatever else has failed follows from it.
        observations.findings = vec![finding];
    }
}

pub(super) fn has_two_holders(log: &Log, profile: &Profile) -> bool {
    Judge { log, profile, tenures: log.tenures() }.two_holders().is_some()
}

struct Judge<'a> {
    log: &'a Log,
    profile: &'a Profile,
    tenures: Vec<Tenure>,
}

impl Judge<'_> {
    fn exchange(&self, change: &Change) -> Option<&Exchange> {
        Some(&self.log.traffic.exchanges[change.by?])
    }

    fn lock_changes(&self) -> impl DoubleEndedIterator<Item = &Change> {
        self.log.traffic.changes.iter().filter(|change| self.profile.is_lock(self.log, change))
    }

    /// Returns the earliest and the latest time at which a server can have granted a tenure.
    fn grant_times(&self, tenure: &Tenure) -> (Instant, Instant) {
        let is_own = |it: &&Exchange| it.client == tenure.client && it.is_significant();
        let delivered =
            |it: &Exchange| it.delivered.filter(|time| (tenure.invoked..tenure.granted).contains(time));
        let writes = self.lock_changes().filter(|it| it.effect.is_write());
        let writes: Vec<_> =
            writes.filter_map(|it| Some((delivered(self.exchange(it).filter(is_own)?)?, it.seen))).collect();
        match (writes.first(), writes.last()) {
            (Some(first), Some(last)) => (first.0, last.1),
            _ => {
                let last = self.log.traffic.exchanges.iter().filter(is_own).filter_map(delivered).max();
                (last.unwrap_or(tenure.invoked), last.unwrap_or(tenure.granted))
            }
        }
    }

    /// Returns the tenure of another client that is certainly valid at `time`, if that client wrote its lock by `since`.
    fn rival(&self, client: usize, time: Instant, since: Option<Instant>) -> Option<&Tenure> {
        let mut rivals = self.tenures.iter().filter(|it| it.client != client && it.covers(time));
        rivals.find(|it| self.profile.is_valid(since.map_or(it.granted, |since| since.max(it.granted)), time))
    }

    /// Returns `true` if nothing but a defect can have ended a tenure by `time`.
    fn is_intact(&self, tenure: &Tenure, time: Instant) -> bool {
        let since = self.grant_times(tenure).0;
        let is_meanwhile = |moment: Instant| (tenure.invoked..time).contains(&moment);
        // The lock of a session ends with its connection.
        let has_lost_session = self.log.traffic.exchanges.iter().any(|it| {
            let is_lost = matches!(it.fault, Some(Interference::LoseRequest | Interference::LoseResponse));
            is_lost && it.client == tenure.client && (tenure.granted..time).contains(&it.sent)
        });
        let is_marked = |mark| self.log.marked(mark).is_some_and(is_meanwhile);
        let has_restarted = is_marked(Mark::Restart);
        let has_lost_session = has_lost_session || tenure.client == A && is_marked(Mark::Reset);
        tenure.covers(time) && self.profile.is_valid(since, time) && !has_restarted && !has_lost_session
    }

    fn two_holders(&self) -> Option<(&Tenure, &Tenure)> {
        let mut pairs =
            self.tenures.iter().flat_map(|second| self.tenures.iter().map(move |first| (first, second)));
        pairs.find(|(first, second)| {
            first.caller() != second.caller()
                && first.scope.lock == second.scope.lock
                && self.is_intact(first, second.granted)
                && (!self.is_overtaken(second) || self.never_had_turn(second, first))
        })
    }

    fn describe(&self, first: &Tenure, second: &Tenure) -> String {
        let [holder, other] = [first, second].map(|it| self.log.name_of(it.caller()));
        let after = span(second.granted - first.granted);
        format!("{other} acquires the lock {after} after {holder}, whose lease has not ended.")
    }

    fn overlap(&self) -> Option<Finding> {
        let (first, second) = self.two_holders()?;
        let [holder, other] = [first.client, second.client].map(name);
        let mut calls = self.log.calls_of(second.client).filter(|call| call.phase == Phase::Release);
        if self.log.traffic.exchanges.is_empty()
            && calls.any(|it| first.covers(it.invoked) && it.invoked < second.invoked)
        {
            let explanation = format!("{other}'s late release frees the lock that {holder} holds.");
            return Some(Finding::proven(Check::ReleaseOwner, second.granted, explanation));
        }
        let mut explanation = self.describe(first, second);
        if self.is_overtaken(second) {
            explanation += &format!(
                " This is no late response: the server ran each request of {other}'s acquire while {holder} held the lock."
            );
        }
        Some(Finding::proven(Check::Exclusion, second.granted, explanation))
    }

    /// Returns `true` if a tenure's lease can have ended before its acquire returned, and another client had the lock.
    fn is_overtaken(&self, tenure: &Tenure) -> bool {
        let (earliest, latest) = self.grant_times(tenure);
        let mut others = self.tenures.iter().filter(|other| other.client != tenure.client);
        !self.profile.is_valid(earliest, tenure.granted)
            && others.any(|it| (latest..tenure.granted).contains(&it.granted))
    }

    fn late_grant(&self) -> Option<Finding> {
        let late = self.tenures.iter().find(|tenure| self.is_overtaken(tenure))?;
        let explanation = "A's acquire succeeds although its lease has ended and B has acquired the lock.";
        Some(Finding::proven(Check::LateGrant, late.granted, explanation.to_owned()))
    }

    /// Returns the pairs of tokens that must increase. A server without persistence forgets its counter in a restart.
    fn token_pairs(&self) -> Vec<[(&Tenure, u64); 2]> {
        let mut grants: Vec<_> = self.tenures.iter().filter_map(|it| Some((it, it.grant.token?))).collect();
        grants.sort_by_key(|(tenure, _)| self.grant_times(tenure).1);
        let restart = self.log.marked(Mark::Restart);
        let is_before = |tenure: &Tenure| restart.is_some_and(|restart| tenure.granted < restart);
        let pairs = grants.windows(2).map(|pair| [pair[0], pair[1]]);
        pairs.filter(|[earlier, later]| is_before(earlier.0) == is_before(later.0)).collect()
    }

    /// Holders that overlap have no order, but a fence still needs their tokens to differ.
    fn token_out_of_order(&self, has_overlap: bool) -> Option<Finding> {
        let is_wrong = |earlier: u64, later: u64| earlier == later || earlier > later && !has_overlap;
        let [(earlier, high), (later, low)] =
            self.token_pairs().into_iter().find(|pair| is_wrong(pair[0].1, pair[1].1))?;
        let explanation = format!(
            "{} gets the token {high} and the next holder, {}, gets {low}. A fence would not reject the earlier holder.",
            name(earlier.client),
            name(later.client)
        );
        Some(Finding::proven(Check::TokenOrder, earlier.granted.max(later.granted), explanation))
    }

    fn has_written_lock(&self, client: usize, before: Instant) -> bool {
        self.lock_changes().any(|change| {
            change.effect.is_write()
                && change.seen < before
                && self.exchange(change).is_some_and(|exchange| exchange.client == client)
        })
    }

    /// Returns the checks whose premises the experiment has met.
    fn tested(&self) -> Vec<Check> {
        let (exchanges, mut tested) = (&self.log.traffic.exchanges, Vec::new());
        // A library that knows of its loss may send nothing, so its calls count as well as its requests.
        for call in &self.log.calls {
            if let Some(rival) =
                self.tenures.iter().find(|it| it.client != call.client && it.covers(call.invoked))
            {
                let is_contested = call.phase == Phase::Acquire && self.is_intact(rival, call.invoked);
                let is_in_time = self.profile.renews
                    || call.ended().is_some_and(|it| self.profile.is_valid(rival.granted, it));
                tested.extend(is_contested.then_some(Check::Exclusion));
                tested.extend((call.phase == Phase::Release && is_in_time).then_some(Check::ReleaseOwner));
            }
        }
        for exchange in exchanges.iter().filter(|it| it.fault == Some(Interference::HoldRequest)) {
            let (Some(time), Some(phase)) = (exchange.delivered, self.profile.phase(self.log, exchange))
            else {
                continue;
            };
            tested.extend(self.rival(exchange.client, time, None).map(|_| owner_check(phase)));
            let is_after_rival = self.interruption().is_some_and(|(_, since)| since < time);
            tested.extend((is_after_rival && self.is_renewal(exchange)).then_some(Check::RenewLost));
        }
        let is_late_response = |it: &Exchange| {
            it.fault == Some(Interference::HoldResponse) && self.log.phase(it) == Some(Phase::Acquire)
        };
        // A delay before A has written the lock leaves no grant to refuse.
        let has_takeover = self.log.marked(Mark::Heal).is_some_and(|healed| {
            self.log.tenure_at(B, healed).is_some() && self.has_written_lock(A, healed)
        });
        tested.extend((has_takeover && exchanges.iter().any(is_late_response)).then_some(Check::LateGrant));
        // Without a record on the server, no change of the lock could have been seen.
        if !exchanges.is_empty() && self.lock_changes().next().is_none() {
            tested.retain(|check| *check == Check::Exclusion);
        }
        tested.extend(self.token_pairs().first().map(|_| Check::TokenOrder));
        tested
    }
}
