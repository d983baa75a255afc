//! The safety properties that hold in every experiment.
//!
//! `outcome` passes in the log of a finished experiment, and gets findings and the checks that were tested. A
//! slow machine cannot violate these properties: each rests on the order of events, or on a lease that
//! certainly has not ended (`Profile::validity`). With a lease of 1 s on Redis, which counts as valid for
//! 0.9 s:
//!
//! ```text
//! A is granted the lock at 0 s, and B at 0.3 s              fails exclusion
//! A is granted the lock at 0 s, and B at 1.1 s              no finding: A's lease has ended
//! ... and A's DEL removes B's key at 1.2 s                  fails release-owner
//! A's SET runs at 0 s, B is granted the lock at 1.1 s,
//!   and A's acquire returns ok at 1.2 s                     raises late-grant, and does not fail exclusion
//! ```
//!
//! A *tenure* is the time during which a client believes that it holds the lock. This file judges overlapping
//! tenures and the order of tokens. `intrusion` judges changes of another holder's lock, `renewal` a hidden
//! loss, and `waiter` a grant that the server never made.

mod intrusion;
mod renewal;
mod waiter;

use std::time::Instant;

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::tap::{Exchange, Interference, RecordChange};

use super::experiment::{Usage, owner_check};
use super::finding::{Finding, Observations, span};
use super::log::{A, B, Log, Mark, Phase, Tenure, name};
use super::profile::Profile;

/// Adds a log's findings, and the checks that it has tested, to `observations`. A defect is reported once,
/// under its cause, and not again under each of its consequences.
pub(super) fn judge(log: &Log, profile: &Profile, observations: &mut Observations) {
    let judge = Judge { log, profile, tenures: log.tenures() };
    let intrusions: Vec<_> =
        log.traffic.changes.iter().filter_map(|change| judge.intrusion(change)).collect();
    // A second holder that follows an intrusion is the same defect.
    let overlap =
        judge.overlap().filter(|overlap| intrusions.iter().all(|intrusion| intrusion.at > overlap.at));
    let retaken = judge.retaken_lock();
    // So is a check that succeeds because the client has taken the lock.
    if retaken.is_some() || overlap.is_some() {
        observations.findings.retain(|finding| finding.check != Check::LossReported);
    }
    let tokens = judge.token_out_of_order(overlap.is_some());
    // A grant that already fails `exclusion` is not also a late grant.
    let late_grant =
        judge.late_grant().filter(|late| overlap.as_ref().is_none_or(|overlap| overlap.at != late.at));
    // An extension that changed B's lock or retook it has its own finding.
    let extension = judge.false_extension().filter(|_| intrusions.is_empty() && retaken.is_none());
    let others = [overlap, retaken, extension, tokens, late_grant];
    observations.findings.extend(intrusions.into_iter().chain(others.into_iter().flatten()));
    observations.passed.extend(judge.tested());
}

/// Judges an experiment with several threads, lock names or waiters. It looks only for two holders, because
/// the server does not show which thread or lock name a request belongs to.
pub(super) fn judge_usage(log: &Log, profile: &Profile, usage: Usage, observations: &mut Observations) {
    let judge = Judge { log, profile, tenures: log.tenures() };
    if let Some(TwoHolders { first, second }) = judge.two_holders() {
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

/// One experiment's log, with the tenures that follow from it.
struct Judge<'a> {
    log: &'a Log,
    profile: &'a Profile,
    tenures: Vec<Tenure>,
}

/// The bounds of the time at which a server granted a tenure.
struct GrantTimes {
    earliest: Instant,
    latest: Instant,
}

/// A violation of mutual exclusion: `second` was granted while `first` was certainly valid.
struct TwoHolders<'a> {
    first: &'a Tenure,
    second: &'a Tenure,
}

/// A tenure with its fencing token.
#[derive(Clone, Copy)]
struct TokenGrant<'a> {
    tenure: &'a Tenure,
    token: u64,
}

impl Judge<'_> {
    /// Returns the exchange that made a change, or `None` if the server did.
    fn exchange(&self, change: &RecordChange) -> Option<&Exchange> {
        Some(&self.log.traffic.exchanges[change.by?])
    }

    fn lock_changes(&self) -> impl DoubleEndedIterator<Item = &RecordChange> {
        self.log.traffic.changes.iter().filter(|change| self.profile.is_lock(self.log, change))
    }

    /// Returns the earliest and the latest time at which a server can have granted a tenure.
    ///
    /// They span the writes of its acquire. If it wrote nothing, its last request decided. If no request was
    /// seen, they span the whole call.
    fn grant_times(&self, tenure: &Tenure) -> GrantTimes {
        let is_own = |exchange: &&Exchange| exchange.client == tenure.client && exchange.is_significant();
        let delivered_in_call = |exchange: &Exchange| {
            exchange.delivered.filter(|time| (tenure.invoked..tenure.granted).contains(time))
        };
        let times_of_write = |write: &RecordChange| {
            let exchange = self.exchange(write).filter(is_own)?;
            Some(GrantTimes { earliest: delivered_in_call(exchange)?, latest: write.seen })
        };
        let writes: Vec<_> = self
            .lock_changes()
            .filter(|change| change.effect.is_write())
            .filter_map(times_of_write)
            .collect();
        match (writes.first(), writes.last()) {
            (Some(first), Some(last)) => GrantTimes { earliest: first.earliest, latest: last.latest },
            _ => {
                let last =
                    self.log.traffic.exchanges.iter().filter(is_own).filter_map(delivered_in_call).max();
                GrantTimes {
                    earliest: last.unwrap_or(tenure.invoked),
                    latest: last.unwrap_or(tenure.granted),
                }
            }
        }
    }

    /// Returns the tenure of another client that is valid at `time`. Its lease counts from its grant or, if
    /// that is later, from `since`, the time at which that client last wrote or renewed its lock.
    fn rival(&self, client: usize, time: Instant, since: Option<Instant>) -> Option<&Tenure> {
        let mut rivals = self.tenures.iter().filter(|tenure| tenure.client != client && tenure.covers(time));
        rivals.find(|rival| {
            let lease_start = since.map_or(rival.granted, |since| since.max(rival.granted));
            self.profile.is_valid(lease_start, time)
        })
    }

    /// Returns `true` if nothing but a defect can have ended a tenure by `time`.
    fn is_intact(&self, tenure: &Tenure, time: Instant) -> bool {
        let since = self.grant_times(tenure).earliest;
        let is_meanwhile = |moment: Instant| (tenure.invoked..time).contains(&moment);
        // The lock of a session ends with its connection.
        let has_lost_connection = self.log.traffic.exchanges.iter().any(|exchange| {
            let is_lost =
                matches!(exchange.fault, Some(Interference::LoseRequest | Interference::LoseResponse));
            is_lost && exchange.client == tenure.client && (tenure.granted..time).contains(&exchange.sent)
        });
        let is_marked = |mark| self.log.marked(mark).is_some_and(is_meanwhile);
        let has_restarted = is_marked(Mark::Restart);
        let has_lost_session = has_lost_connection || tenure.client == A && is_marked(Mark::Reset);
        tenure.covers(time) && self.profile.is_valid(since, time) && !has_restarted && !has_lost_session
    }

    /// Returns the first grant of a lock that another caller certainly still held.
    ///
    /// A grant whose response merely came late does not count, since the server made it before the other. It
    /// does count if the server cannot have made it at all.
    fn two_holders(&self) -> Option<TwoHolders<'_>> {
        let mut pairs = self
            .tenures
            .iter()
            .flat_map(|second| self.tenures.iter().map(move |first| TwoHolders { first, second }));
        pairs.find(|TwoHolders { first, second }| {
            first.caller() != second.caller()
                && first.scope.lock == second.scope.lock
                && self.is_intact(first, second.granted)
                && (!self.is_overtaken(second) || self.never_had_turn(second, first))
        })
    }

    fn describe(&self, first: &Tenure, second: &Tenure) -> String {
        let [holder, other] = [first, second].map(|tenure| self.log.name_of(tenure.caller()));
        let after = span(second.granted - first.granted);
        format!("{other} acquires the lock {after} after {holder}, whose lease has not ended.")
    }

    /// Returns a finding if two clients held the lock at once.
    fn overlap(&self) -> Option<Finding> {
        let TwoHolders { first, second } = self.two_holders()?;
        let [holder, other] = [first.client, second.client].map(name);
        // Without a tap, a release that frees another client's lock shows only by the grant that follows it.
        let mut releases = self.log.calls_of(second.client).filter(|call| call.phase == Phase::Release);
        if self.log.traffic.exchanges.is_empty()
            && releases.any(|release| first.covers(release.invoked) && release.invoked < second.invoked)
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

    /// Returns `true` if a tenure's lease can have ended before its acquire returned, and another client had
    /// the lock.
    fn is_overtaken(&self, tenure: &Tenure) -> bool {
        self.overtaker(tenure).is_some()
    }

    /// Returns that other client's tenure, if this one [is overtaken](Self::is_overtaken).
    fn overtaker(&self, tenure: &Tenure) -> Option<&Tenure> {
        let GrantTimes { earliest, latest } = self.grant_times(tenure);
        let mut others = self.tenures.iter().filter(|other| other.client != tenure.client);
        others
            .find(|other| (latest..tenure.granted).contains(&other.granted))
            .filter(|_| !self.profile.is_valid(earliest, tenure.granted))
    }

    /// Returns a finding if a client accepted a grant that it heard of only after another had taken over.
    fn late_grant(&self) -> Option<Finding> {
        let (late, successor) =
            self.tenures.iter().find_map(|tenure| Some((tenure, self.overtaker(tenure)?)))?;
        let explanation = format!(
            "{}'s acquire succeeds although its lease has ended and {} has acquired the lock.",
            name(late.client),
            name(successor.client)
        );
        Some(Finding::proven(Check::LateGrant, late.granted, explanation))
    }

    /// Returns the pairs of successive grants, whose tokens must increase. They are in the server's order,
    /// because a response can be late. A pair across a restart is left out: a server without persistence
    /// forgets its counter.
    fn token_pairs(&self) -> Vec<[TokenGrant<'_>; 2]> {
        let mut grants: Vec<_> = self
            .tenures
            .iter()
            .filter_map(|tenure| Some(TokenGrant { tenure, token: tenure.grant.token? }))
            .collect();
        grants.sort_by_key(|grant| self.grant_times(grant.tenure).latest);
        let restart = self.log.marked(Mark::Restart);
        let is_before = |tenure: &Tenure| restart.is_some_and(|restart| tenure.granted < restart);
        let pairs = grants.windows(2).map(|pair| [pair[0], pair[1]]);
        pairs.filter(|[earlier, later]| is_before(earlier.tenure) == is_before(later.tenure)).collect()
    }

    /// Returns a finding if a later holder's token is not higher. Holders that overlap have no order, but a
    /// fence still needs their tokens to differ.
    fn token_out_of_order(&self, has_overlap: bool) -> Option<Finding> {
        let is_wrong = |earlier: u64, later: u64| earlier == later || earlier > later && !has_overlap;
        let [TokenGrant { tenure: earlier, token: high }, TokenGrant { tenure: later, token: low }] =
            self.token_pairs().into_iter().find(|[earlier, later]| is_wrong(earlier.token, later.token))?;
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

    /// Returns the checks that the experiment could have failed. A check passes only if some experiment has
    /// tested it: `release-owner`, for example, needs a release while another client holds the lock.
    fn tested(&self) -> Vec<Check> {
        let (exchanges, mut tested) = (&self.log.traffic.exchanges, Vec::new());
        // A library that knows of its loss may send nothing, so its calls count as well as its requests.
        for call in &self.log.calls {
            if let Some(rival) =
                self.tenures.iter().find(|tenure| tenure.client != call.client && tenure.covers(call.invoked))
            {
                let is_contested = call.phase == Phase::Acquire && self.is_intact(rival, call.invoked);
                let is_in_time = self.profile.renews
                    || call.ended().is_some_and(|ended| self.profile.is_valid(rival.granted, ended));
                tested.extend(is_contested.then_some(Check::Exclusion));
                tested.extend((call.phase == Phase::Release && is_in_time).then_some(Check::ReleaseOwner));
            }
        }
        // A delayed request tests its owner check if it arrives during a rival's lease. A delayed renewal
        // tests `renew-lost` if it arrives after the rival's release.
        for exchange in exchanges.iter().filter(|exchange| exchange.fault == Some(Interference::HoldRequest))
        {
            let (Some(time), Some(phase)) = (exchange.delivered, self.profile.phase(self.log, exchange))
            else {
                continue;
            };
            tested.extend(self.rival(exchange.client, time, None).map(|_| owner_check(phase)));
            let is_after_rival = self.interruption().is_some_and(|interruption| interruption.ended < time);
            tested.extend((is_after_rival && self.is_renewal(exchange)).then_some(Check::RenewLost));
        }
        let is_late_response = |exchange: &Exchange| {
            exchange.fault == Some(Interference::HoldResponse)
                && self.log.phase(exchange) == Some(Phase::Acquire)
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
