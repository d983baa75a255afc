//! The experiments on a leader election.
//!
//! Candidates report when they start and stop leading, and are judged by those events. For a partitioned
//! leader:
//!
//! ```text
//! establish       A campaigns and starts leading, and B joins as a follower
//! partition       A's link stalls until B has started leading
//! recover         the link is back, and each candidate must be elected when the other resigns
//! judge_overlaps  if A stopped only well after B had started, `step-down` fails
//! ```
//!
//! No client can prevent a second leader during a pause, restart, eviction or lost session. Those faults end
//! with a *grace period*, and an overlap that begins before its end is not a finding.

mod resignation;
mod terms;

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::lock;
use fencepost_servers::tap::{Exchange, Interference};

use super::aftermath::last_error;
use super::faults::{FAN_OUT, arm, has_fault_fired, wait_for_fault};
use crate::adapter::Event;
use crate::library::experiment::{ElectionFault, Role};
use crate::library::finding::{Finding, span};
use crate::library::log::{A, B, C, LeaderEvent, Mark, Phase, name};
use crate::library::profile::Target;
use crate::library::timing::Ratio;
use crate::library::trial::{Abort, AuditTrial, HANG_TIMEOUT, SCRIPT_POLL, Step};
use terms::{Overlap, overlaps, terms};

/// The longest overlap of two leaders, in leases, that is not a finding. The reports of two processes can
/// overtake each other.
const OVERLAP_MAX: Ratio = Ratio::new(1, 20);
/// The part of an overlap's length that the machine may lag, before the lag could explain the overlap.
const OVERLAP_LAG_TOLERANCE: Ratio = Ratio::new(1, 2);
/// The grace period, in leases, for a loss that A can notice at once, as when it resumes or its connection
/// closes.
const SHORT_GRACE: Ratio = Ratio::new(1, 4);
/// The grace period, in leases, after the server has lost the leader's record. The leader may notice only at
/// its next renewal or its own deadline, so this exceeds a lease.
const LONG_GRACE: Ratio = Ratio::new(3, 2);
/// The time, in leases, within which a candidate must be elected, besides [`HANG_TIMEOUT`]. The previous
/// leader's lease can take one to expire, and the second is a margin.
const LEADER_TIMEOUT: Ratio = Ratio::new(2, 1);
/// The time, in leases, that a candidate gets to win a vacant election where losing is no failure. It is
/// shorter than a lease, so that no expiry decides the election instead.
const VACANCY_WAIT: Ratio = Ratio::new(1, 2);
/// The time, in leases, for which a wrong second leader is awaited after a campaign. It must be well above
/// [`OVERLAP_MAX`].
const OVERLAP_WATCH: Ratio = Ratio::new(1, 2);
/// The time, in leases, that B gets to reach the server while A's request is delayed. With [`RACE_WINDOW`],
/// it stays below a lease, because a longer delay could cost A a lease that it already has.
const RACE_START_TIMEOUT: Ratio = Ratio::new(1, 2);
/// The further time, in leases, that B gets to win that race.
const RACE_WINDOW: Ratio = Ratio::new(1, 5);
/// The time, in leases, for the request that is to be lost to come. A renewal comes at least once in a lease.
const REQUEST_WAIT: Ratio = Ratio::new(3, 2);
/// The delay of a slow response, in leases. It is short enough for A to accept the response. A leader that
/// counts its lease from the response then leads this much too long.
const RESPONSE_DELAY: Ratio = Ratio::new(1, 2);
/// The time, in leases, for A to act on that response, and then again for B to reach the server. Both
/// together are what is left of A's lease.
const AFTER_RESPONSE: Ratio = Ratio::new(1, 4);
/// The length of a follower's pause or partition, in leases. Its own lease or session must have expired by
/// then.
const FOLLOWER_OUTAGE: Ratio = Ratio::new(2, 1);
/// The time after a fault, in leases, for the candidates to settle. It exceeds a lease, so that any lease
/// from before has been renewed or has expired.
const SETTLING_TIME: Ratio = Ratio::new(3, 2);
/// The number of calls of `campaign` before it counts as failed. An application tries again if its first
/// attempt meets the fault.
const CAMPAIGN_ATTEMPTS: usize = 2;

/// Runs one experiment, and judges its overlaps even if it ends early.
pub(super) fn run(trial: &mut AuditTrial<'_>, role: Role, fault: &ElectionFault) -> Step {
    let mut election = Election { lease: trial.profile.lease(), trial, grace_until: None };
    let result = election.conduct(role, fault);
    election.judge_overlaps(matches!(
        fault,
        ElectionFault::Partition(_) | ElectionFault::SlowResponse(_) | ElectionFault::Lose(..)
    ));
    result?;
    if matches!(fault, ElectionFault::Withdrawal | ElectionFault::Return | ElectionFault::LateResignation(_))
    {
        election.require_intact_leaders()?;
    }
    // A candidate that has exited must not pass for one that does not compete.
    for client in [A, B, C].into_iter().filter(|client| trial.pool.is_running(*client)) {
        if let Err(error) = trial.adapter(client)?.ping() {
            trial.observations.findings.clear();
            return Err(Abort::Crashed(error));
        }
    }
    Ok(())
}

/// A trial whose clients are candidates.
struct Election<'a, 'b> {
    trial: &'a mut AuditTrial<'b>,
    lease: Duration,
    /// The end of the grace period, or `None` if the fault has none. An overlap that begins by then is
    /// allowed.
    grace_until: Option<Instant>,
}

impl Election<'_, '_> {
    fn conduct(&mut self, role: Role, fault: &ElectionFault) -> Step {
        match fault {
            ElectionFault::Race(target) => return self.race(target),
            ElectionFault::Lose(target, loss) => return self.lose(role, target, *loss),
            ElectionFault::SlowResponse(target) => return self.slow_response(target),
            ElectionFault::ResignationInFlight(target) => return self.resign_in_flight(target),
            _ => self.establish(role)?,
        }
        match fault {
            ElectionFault::Kill => {
                self.trial.kill(A);
                return self.must_lead(B, Check::Succession, "A's death").map(drop);
            }
            ElectionFault::Pause => {
                self.trial.pause()?;
                self.outlast_lease(role)?;
                if role == Role::Leader {
                    self.allow_overlap_for(SHORT_GRACE.of(self.lease));
                }
                self.trial.resume()?;
            }
            ElectionFault::Partition(tenths) => self.partition(role, *tenths)?,
            ElectionFault::Restart => {
                self.trial.restart_servers()?;
                self.allow_overlap_for(LONG_GRACE.of(self.lease));
            }
            ElectionFault::FlushScripts => self.trial.flush_scripts()?,
            ElectionFault::Eviction => self.evict()?,
            ElectionFault::Withdrawal => return self.withdraw(),
            ElectionFault::Return => return self.leave_and_return(),
            ElectionFault::LateResignation(target) => return self.resign_late(target),
            _ => return self.take_turns(),
        }
        self.recover()
    }

    /// Elects one candidate, and lets the other one join.
    fn establish(&mut self, role: Role) -> Step {
        let leader = if role == Role::Leader { A } else { B };
        self.campaign(leader)?;
        if !self.wait_for(self.leader_timeout(), |leads| leads[leader])? {
            self.trial.adapter(leader)?.ping().map_err(Abort::Crashed)?;
            let waited = span(self.leader_timeout());
            return Err(Abort::NoLeader(format!(
                "the only candidate sent no \"started\" event for {waited}"
            )));
        }
        self.follow(other(leader))
    }

    /// Lets a new candidate campaign, and waits until it has taken its place. Its first request can take a
    /// while.
    fn follow(&mut self, client: usize) -> Step {
        let since = Instant::now();
        self.campaign(client)?;
        self.must_reach_server(client, since, self.leader_timeout())?;
        self.watch(OVERLAP_WATCH.of(self.lease))
    }

    /// Waits until a candidate leads or has reached the server, and otherwise aborts the script. Until then,
    /// it has had no chance to become a second leader.
    fn must_reach_server(&self, client: usize, since: Instant, timeout: Duration) -> Step {
        let is_own = |exchange: &Exchange| {
            exchange.client == client && exchange.is_significant() && exchange.delivered > Some(since)
        };
        if self.trial.tap.is_none()
            || self.wait_for(timeout, |leads| {
                leads[client] || self.trial.has_seen(|traffic| traffic.exchanges.iter().any(is_own))
            })?
        {
            return Ok(());
        }
        Err(Abort::Missed(format!(
            "{} sent no request within {} of `campaign`",
            name(client),
            span(since.elapsed())
        )))
    }

    /// Lets B campaign while a request of A's campaign is delayed. If A has read that the place is vacant,
    /// and writes without a condition, both lead.
    fn race(&mut self, target: &Target) -> Step {
        arm(self.trial, target, Interference::DelayRequest);
        self.trial.begin(A, Phase::Campaign, Duration::ZERO)?;
        self.wait_for(self.leader_timeout(), |leads| leads[A] || self.trial.has_seen(has_fault_fired))?;
        // If A leads already, the target is a renewal, and there is no race.
        if !self.leaders()?[A] {
            wait_for_fault(self.trial)?;
            let since = Instant::now();
            self.trial.begin(B, Phase::Campaign, Duration::ZERO)?;
            self.must_reach_server(B, since, RACE_START_TIMEOUT.of(self.lease))?;
            self.wait_for(RACE_WINDOW.of(self.lease), |leads| leads[B])?;
        }
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        self.watch(self.lease)?;
        [A, B].into_iter().try_for_each(|client| self.trial.finish(client))
    }

    /// Closes A's connection at one request or its response, and requires that the election recover.
    fn lose(&mut self, role: Role, target: &Target, loss: Interference) -> Step {
        arm(self.trial, target, loss);
        if role == Role::Leader {
            self.campaign(A)?;
            self.wait_for(VACANCY_WAIT.of(self.lease), |leads| leads[A])?;
            self.campaign(B)?;
        } else {
            self.establish(role)?;
        }
        // Some requests of a follower come only when it takes over, so the fault may fire as late as in
        // `recover`.
        if self.trial.wait_for(REQUEST_WAIT.of(self.lease), has_fault_fired)? {
            // A session's lock ends with its connection, before the leader can know.
            self.allow_overlap_for(SHORT_GRACE.of(self.lease));
        }
        self.recover()?;
        wait_for_fault(self.trial)
    }

    /// Delays one response to A, and then holds back A's requests. A must count its lease from the request,
    /// and so stop before B starts.
    fn slow_response(&mut self, target: &Target) -> Step {
        arm(self.trial, target, Interference::HoldResponse);
        self.trial.begin(A, Phase::Campaign, Duration::ZERO)?;
        wait_for_fault(self.trial)?;
        let since = Instant::now();
        self.trial.begin(B, Phase::Campaign, Duration::ZERO)?;
        // `wait_for_fault` has already waited for `FAN_OUT`.
        self.watch(RESPONSE_DELAY.of(self.lease).saturating_sub(FAN_OUT))?;
        self.trial.partition_requests();
        self.watch(AFTER_RESPONSE.of(self.lease))?;
        self.must_reach_server(B, since, AFTER_RESPONSE.of(self.lease))?;
        self.wait_for(self.trial.profile.acquire_timeout(), |leads| !leads[A])?;
        self.trial.heal();
        [A, B].into_iter().try_for_each(|client| self.trial.finish(client))
    }

    /// Partitions A beyond its lease, starting after `tenths` of a lease. If that number is odd, the
    /// partition ends with a reset of A's connections.
    fn partition(&mut self, role: Role, tenths: u32) -> Step {
        let resets = tenths % 2 == 1;
        self.watch(self.lease * tenths / 10)?;
        self.trial.partition(0);
        self.trial.mark(Mark::Partition);
        self.outlast_lease(role)?;
        if role == Role::Leader && self.leaders()?[B] {
            self.wait_for(self.lease, |leads| !leads[A])?;
            self.trial.pass(Check::StepDown);
        } else if resets && role == Role::Leader {
            // B has not taken over, so the lock may be a session's, which the reset ends before A can know.
            self.allow_overlap_for(SHORT_GRACE.of(self.lease));
        }
        if resets {
            self.trial.reset_connections();
        }
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        Ok(())
    }

    /// Removes the leader's key, and keeps A away until B has taken its place. Unlike a restart, this is over
    /// before A's own deadline, so only a renewal can tell A that B has replaced it.
    fn evict(&mut self) -> Step {
        self.wait_for_renewal(A)?;
        self.trial.partition(0);
        self.trial.mark(Mark::Partition);
        self.trial.expire_all()?;
        self.trial.observations.is_fault_ineffective =
            !self.wait_for(VACANCY_WAIT.of(self.lease), |leads| leads[B])?;
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        self.allow_overlap_for(LONG_GRACE.of(self.lease));
        Ok(())
    }

    /// Waits for a leader's next renewal, after which it takes longest to notice a loss. A session may have
    /// none.
    fn wait_for_renewal(&self, leader: usize) -> Step {
        self.trial.is_served_within(leader, Instant::now(), self.lease).map(drop)
    }

    /// Waits until A's lease has ended, and B has begun a new term if it can.
    fn outlast_lease(&mut self, role: Role) -> Step {
        if role == Role::Leader {
            return self.wait_for(self.trial.profile.acquire_timeout(), |leads| leads[B]).map(drop);
        }
        self.watch(FOLLOWER_OUTAGE.of(self.lease))?;
        // A follower may take the end of the term that it watches for its own turn.
        self.trial.call(B, Phase::Resign, Duration::ZERO)?;
        self.campaign(B)?;
        if !self.wait_for(VACANCY_WAIT.of(self.lease), |leads| leads[B])? {
            // The server may have elected A, which hears of it late.
            self.allow_overlap_for(self.lease);
        }
        Ok(())
    }

    /// Requires a single leader soon after a fault, and that each candidate can still be elected.
    fn recover(&mut self) -> Step {
        let healed = Instant::now();
        self.watch(SETTLING_TIME.of(self.lease))?;
        if !self.wait_for(self.trial.profile.acquire_timeout(), |leads| !(leads[A] && leads[B]))? {
            let explanation = format!(
                "both candidates still lead {} later, with the server in reach.",
                span(healed.elapsed())
            );
            self.trial.fail_after_waiting(Check::StepDown, explanation);
        } else if !self.wait_for(self.leader_timeout(), |leads| leads.contains(&true))? {
            let explanation = format!(
                "neither candidate leads {} later, with the server in reach.",
                span(healed.elapsed())
            );
            self.trial.fail_after_waiting(Check::Rejoin, explanation);
        } else {
            let leader = if self.leaders()?[A] { A } else { B };
            // The first handover needs the follower's old campaign, and the others a new one of each
            // candidate.
            for leader in [leader, other(leader), leader] {
                if !self.hand_over(leader, Check::Rejoin)? {
                    break;
                }
                self.campaign(leader)?;
            }
        }
        Ok(())
    }

    /// Lets the leader resign, and returns `true` if the other candidate is then elected.
    fn hand_over(&mut self, leader: usize, check: Check) -> Step<bool> {
        self.trial.call(leader, Phase::Resign, Duration::ZERO)?;
        self.must_lead(other(leader), check, &format!("{}'s resignation", name(leader)))
    }

    /// Returns `true` if a candidate is elected in time. Otherwise, `check` fails.
    fn must_lead(&mut self, client: usize, check: Check, occasion: &str) -> Step<bool> {
        let leads = self.wait_for(self.leader_timeout(), |leads| leads[client])?;
        if !leads {
            let explanation =
                format!("{} does not lead {} after {occasion}.", name(client), span(self.leader_timeout()));
            self.trial.fail_after_waiting(check, explanation);
        }
        self.trial.pass(check);
        Ok(leads)
    }

    /// Records the first overlap of two leaders that begins after the grace period. It fails `step-down` if B
    /// started beside an A that `was_cut_off` from the server, and `one-leader` otherwise.
    fn judge_overlaps(&mut self, was_cut_off: bool) {
        let terms = terms(&lock(&self.trial.log));
        let mut overlaps =
            overlaps(&terms, Instant::now()).filter(|overlap| overlap.length > OVERLAP_MAX.of(self.lease));
        let Some(Overlap { term, length, earlier_leader }) =
            overlaps.find(|overlap| Some(overlap.term.started) > self.grace_until)
        else {
            return;
        };
        let [later, earlier] = [term.client, earlier_leader].map(name);
        // The adapter may never report a stop, which its author should hear of.
        let has_stopped = lock(&self.trial.log).events.iter().any(|report| report.event == Event::Stopped);
        let silence = if has_stopped { "" } else { " No \"stopped\" event came in this experiment." };
        let finding = Finding {
            check: if was_cut_off && term.client == B { Check::StepDown } else { Check::OneLeader },
            explanation: format!(
                "{later} starts to lead before {earlier} has stopped. Both lead for {}.{silence}",
                span(length)
            ),
            at: term.started + length,
            tolerance: Some(OVERLAP_LAG_TOLERANCE.of(length.min(self.lease))),
        };
        // The overlap replaces any finding of `recover` that both still lead.
        self.trial.observations.findings.retain(|other| other.check != Check::StepDown);
        self.trial.observations.findings.push(finding);
    }

    fn campaign(&mut self, client: usize) -> Step {
        for _ in 0..CAMPAIGN_ATTEMPTS {
            if self.trial.call(client, Phase::Campaign, Duration::ZERO)? {
                return Ok(());
            }
        }
        Err(Abort::NoLeader(format!("`campaign` failed{}", last_error(self.trial, client))))
    }

    /// Allows any overlap that has begun, or begins within `further`.
    fn allow_overlap_for(&mut self, further: Duration) {
        self.grace_until = Some(Instant::now() + further);
    }

    /// Returns the time within which a candidate must be elected. A driver may back off for seconds.
    fn leader_timeout(&self) -> Duration {
        LEADER_TIMEOUT.of(self.lease) + HANG_TIMEOUT
    }

    /// Logs the candidates' events for `duration`.
    fn watch(&self, duration: Duration) -> Step {
        self.wait_for(duration, |_| false).map(drop)
    }

    /// Returns `true` as soon as the leaders meet a condition, or `false` after `timeout`. The condition gets
    /// whether each of A, B and C leads.
    fn wait_for(&self, timeout: Duration, is_met: impl Fn([bool; 3]) -> bool) -> Step<bool> {
        let end = Instant::now() + timeout;
        while !is_met(self.leaders()?) {
            if Instant::now() > end {
                return Ok(false);
            }
            self.trial.sleep(SCRIPT_POLL)?;
        }
        Ok(true)
    }

    /// Logs the new events, and returns whether each candidate leads.
    fn leaders(&self) -> Step<[bool; 3]> {
        for client in [A, B, C].into_iter().filter(|client| self.trial.pool.is_running(*client)) {
            let events = self.trial.adapter(client)?.take_events();
            lock(&self.trial.log).events.extend(events.into_iter().map(|(time, event)| LeaderEvent {
                time,
                client,
                event,
            }));
        }
        let terms = terms(&lock(&self.trial.log));
        Ok([A, B, C].map(|client| terms.iter().any(|term| term.client == client && term.ended.is_none())))
    }
}

fn other(client: usize) -> usize {
    if client == A { B } else { A }
}
