//! The experiments on a leader election.

mod resignation;
mod terms;

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use super::aftermath::last_error;
use super::faults::{FAN_OUT, arm, has_struck, wait_for_fault};
use crate::adapter::Event;
use crate::audit::experiment::{ElectionFault, Role};
use crate::audit::finding::{Finding, span};
use crate::audit::log::{A, B, C, Mark, Phase, name};
use crate::audit::profile::Target;
use crate::audit::trial::{Abort, HANG, Step, Trial};
use crate::process::lock;
use crate::tap::{Exchange, Interference};
use crate::testbed::POLL;
use terms::{overlaps, terms};

pub(super) fn run(trial: &mut Trial<'_>, role: Role, fault: &ElectionFault) -> Step {
    let mut election = Election { lease: trial.profile.lease(), trial, excused_until: None };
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
    for client in [A, B, C].into_iter().filter(|it| trial.pool.is_running(*it)) {
        if let Err(error) = trial.adapter(client)?.ping() {
            trial.observations.findings.clear();
            return Err(Abort::Crashed(error));
        }
    }
    Ok(())
}

struct Election<'a, 'b> {
    trial: &'a mut Trial<'b>,
    lease: Duration,
    /// The end of a fault during which no client can prevent a second leader, such as a pause.
    excused_until: Option<Instant>,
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
                    self.excuse(self.lease / 4);
                }
                self.trial.resume()?;
            }
            ElectionFault::Partition(tenths) => self.partition(role, *tenths)?,
            ElectionFault::Restart => {
                self.trial.restart_servers()?;
                self.excuse(self.lease * 3 / 2);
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
        if !self.wait_for(self.patience(), |leads| leads[leader])? {
            self.trial.adapter(leader)?.ping().map_err(Abort::Crashed)?;
            let waited = span(self.patience());
            return Err(Abort::NoLeader(format!(
                "the only candidate sent no \"started\" event for {waited}"
            )));
        }
        self.follow(other(leader))
    }

    /// Lets a new candidate campaign, and waits until it has taken its place. Its first request can take a while.
    fn follow(&mut self, client: usize) -> Step {
        let since = Instant::now();
        self.campaign(client)?;
        self.must_be_heard(client, since, self.patience())?;
        self.watch(self.lease / 2)
    }

    /// A candidate that has not reached the server has had no chance to become a second leader.
    fn must_be_heard(&self, client: usize, since: Instant, timeout: Duration) -> Step {
        let is_own = |it: &Exchange| it.client == client && it.is_significant() && it.delivered > Some(since);
        if self.trial.tap.is_none()
            || self.wait_for(timeout, |leads| {
                leads[client] || self.trial.has_seen(|it| it.exchanges.iter().any(is_own))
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

    fn race(&mut self, target: &Target) -> Step {
        arm(self.trial, target, Interference::DelayRequest);
        self.trial.begin(A, Phase::Campaign, Duration::ZERO)?;
        self.wait_for(self.patience(), |leads| leads[A] || self.trial.has_seen(has_struck))?;
        // A later request is a renewal.
        if !self.leaders()?[A] {
            wait_for_fault(self.trial)?;
            let since = Instant::now();
            self.trial.begin(B, Phase::Campaign, Duration::ZERO)?;
            // A longer delay could cost A a lease that it already has.
            self.must_be_heard(B, since, self.lease / 2)?;
            self.wait_for(self.lease / 5, |leads| leads[B])?;
        }
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        self.watch(self.lease)?;
        [A, B].into_iter().try_for_each(|client| self.trial.finish(client))
    }

    fn lose(&mut self, role: Role, target: &Target, loss: Interference) -> Step {
        arm(self.trial, target, loss);
        if role == Role::Leader {
            self.campaign(A)?;
            self.wait_for(self.lease / 2, |leads| leads[A])?;
            self.campaign(B)?;
        } else {
            self.establish(role)?;
        }
        // Some requests of a follower come only when it takes over.
        if self.trial.wait_for(self.lease * 3 / 2, has_struck)? {
            // A session's lock ends with its connection, before the leader can know.
            self.excuse(self.lease / 4);
        }
        self.recover()?;
        wait_for_fault(self.trial)
    }

    fn slow_response(&mut self, target: &Target) -> Step {
        arm(self.trial, target, Interference::HoldResponse);
        self.trial.begin(A, Phase::Campaign, Duration::ZERO)?;
        wait_for_fault(self.trial)?;
        let since = Instant::now();
        self.trial.begin(B, Phase::Campaign, Duration::ZERO)?;
        self.watch((self.lease / 2).saturating_sub(FAN_OUT))?;
        self.trial.partition_requests();
        self.watch(self.lease / 4)?;
        self.must_be_heard(B, since, self.lease / 4)?;
        self.wait_for(self.trial.profile.patience(), |leads| !leads[A])?;
        self.trial.heal();
        [A, B].into_iter().try_for_each(|client| self.trial.finish(client))
    }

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
            self.excuse(self.lease / 4);
        }
        if resets {
            self.trial.reset_connections();
        }
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        Ok(())
    }

    /// Unlike a restart, this is over before A's own deadline, so only a renewal can tell A that B has replaced it.
    fn evict(&mut self) -> Step {
        self.wait_for_renewal(A)?;
        self.trial.partition(0);
        self.trial.mark(Mark::Partition);
        self.trial.expire_all()?;
        self.trial.observations.is_fault_futile = !self.wait_for(self.lease / 2, |leads| leads[B])?;
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        self.excuse(self.lease * 3 / 2);
        Ok(())
    }

    /// Waits for a leader's next renewal, after which it takes longest to notice a loss. A session may have none.
    fn wait_for_renewal(&self, leader: usize) -> Step {
        self.trial.is_served_within(leader, Instant::now(), self.lease).map(drop)
    }

    /// Waits until A's lease has ended, and B has begun a new term if it can.
    fn outlast_lease(&mut self, role: Role) -> Step {
        if role == Role::Leader {
            return self.wait_for(self.trial.profile.patience(), |leads| leads[B]).map(drop);
        }
        self.watch(self.lease * 2)?;
        // A follower may take the end of the term that it watches for its own turn.
        self.trial.call(B, Phase::Resign, Duration::ZERO)?;
        self.campaign(B)?;
        if !self.wait_for(self.lease / 2, |leads| leads[B])? {
            // The server may have elected A, which hears of it late.
            self.excuse(self.lease);
        }
        Ok(())
    }

    /// Requires a single leader soon after a fault, and that each candidate can still be elected.
    fn recover(&mut self) -> Step {
        let healed = Instant::now();
        self.watch(self.lease * 3 / 2)?;
        if !self.wait_for(self.trial.profile.patience(), |leads| !(leads[A] && leads[B]))? {
            let explanation = format!(
                "both candidates still lead {} later, with the server in reach.",
                span(healed.elapsed())
            );
            self.trial.fail_after_waiting(Check::StepDown, explanation);
        } else if !self.wait_for(self.patience(), |leads| leads.contains(&true))? {
            let explanation = format!(
                "neither candidate leads {} later, with the server in reach.",
                span(healed.elapsed())
            );
            self.trial.fail_after_waiting(Check::Rejoin, explanation);
        } else {
            let leader = if self.leaders()?[A] { A } else { B };
            // The first handover needs the follower's old campaign, and the others a new one of each candidate.
            for leader in [leader, other(leader), leader] {
                if !self.hand_over(leader, Check::Rejoin)? {
                    break;
                }
                self.campaign(leader)?;
            }
        }
        Ok(())
    }

    fn hand_over(&mut self, leader: usize, check: Check) -> Step<bool> {
        self.trial.call(leader, Phase::Resign, Duration::ZERO)?;
        self.must_lead(other(leader), check, &format!("{}'s resignation", name(leader)))
    }

    fn must_lead(&mut self, client: usize, check: Check, occasion: &str) -> Step<bool> {
        let leads = self.wait_for(self.patience(), |leads| leads[client])?;
        if !leads {
            let explanation =
                format!("{} does not lead {} after {occasion}.", name(client), span(self.patience()));
            self.trial.fail_after_waiting(check, explanation);
        }
        self.trial.pass(check);
        Ok(leads)
    }

    /// Records the first time of two leaders that the fault does not excuse.
    fn judge_overlaps(&mut self, was_cut_off: bool) {
        let terms = terms(&lock(&self.trial.log));
        // The reports of two processes can overtake each other.
        let mut overlaps = overlaps(&terms, Instant::now()).filter(|it| it.1 > self.lease / 20);
        let Some((term, length, earlier)) = overlaps.find(|it| Some(it.0.started) > self.excused_until)
        else {
            return;
        };
        let [later, earlier] = [term.client, earlier].map(name);
        let has_stopped = lock(&self.trial.log).events.iter().any(|it| it.2 == Event::Stopped);
        let silence = if has_stopped { "" } else { " No \"stopped\" event came in this experiment." };
        let finding = Finding {
            check: if was_cut_off && term.client == B { Check::StepDown } else { Check::OneLeader },
            explanation: format!(
                "{later} starts to lead before {earlier} has stopped. Both lead for {}.{silence}",
                span(length)
            ),
            at: term.started + length,
            tolerance: Some(length.min(self.lease) / 2),
        };
        self.trial.observations.findings.retain(|it| it.check != Check::StepDown);
        self.trial.observations.findings.push(finding);
    }

    fn campaign(&mut self, client: usize) -> Step {
        // An application tries again if its first attempt meets the fault.
        for _ in 0..2 {
            if self.trial.call(client, Phase::Campaign, Duration::ZERO)? {
                return Ok(());
            }
        }
        Err(Abort::NoLeader(format!("`campaign` failed{}", last_error(self.trial, client))))
    }

    fn excuse(&mut self, further: Duration) {
        self.excused_until = Some(Instant::now() + further);
    }

    /// Returns the time within which a candidate must be elected. A driver may back off for seconds.
    fn patience(&self) -> Duration {
        self.lease * 2 + HANG
    }

    fn watch(&self, duration: Duration) -> Step {
        self.wait_for(duration, |_| false).map(drop)
    }

    fn wait_for(&self, timeout: Duration, is_met: impl Fn([bool; 3]) -> bool) -> Step<bool> {
        let end = Instant::now() + timeout;
        while !is_met(self.leaders()?) {
            if Instant::now() > end {
                return Ok(false);
            }
            self.trial.sleep(POLL / 2)?;
        }
        Ok(true)
    }

    /// Logs the new events, and returns whether each candidate leads.
    fn leaders(&self) -> Step<[bool; 3]> {
        for client in [A, B, C].into_iter().filter(|it| self.trial.pool.is_running(*it)) {
            let events = self.trial.adapter(client)?.take_events();
            lock(&self.trial.log)
                .events
                .extend(events.into_iter().map(|(time, event)| (time, client, event)));
        }
        let terms = terms(&lock(&self.trial.log));
        Ok([A, B, C].map(|client| terms.iter().any(|it| it.client == client && it.ended.is_none())))
    }
}

fn other(client: usize) -> usize {
    if client == A { B } else { A }
}
