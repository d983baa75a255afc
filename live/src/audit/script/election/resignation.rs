//! The experiments in which a candidate resigns.

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use super::Election;
use super::terms::{late_stops, terms};
use crate::audit::finding::{Finding, span};
use crate::audit::log::{A, B, C, Mark, Phase, name};
use crate::audit::profile::Target;
use crate::audit::script::faults::{FAN_OUT, arm, wait_for_fault};
use crate::audit::trial::{Abort, Step};
use crate::process::lock;
use crate::tap::{Change, Effect, Interference, Traffic};

/// A candidate's change to a record that the current leader has written.
struct Intrusion {
    change: Change,
    intruder: usize,
    leader: usize,
    is_resignation: bool,
}

impl Election<'_, '_> {
    pub(super) fn take_turns(&mut self) -> Step {
        self.watch(self.lease * 2)?;
        self.trial.pass(Check::OneLeader);
        if self.hand_over(A, Check::Succession)? {
            self.campaign(A)?;
            self.watch(self.lease * 3 / 2)?;
            self.hand_over(B, Check::Succession)?;
            self.watch(self.lease)?;
        }
        // An adapter may report the stop only once its call of the library has returned.
        let late = late_stops(&lock(&self.trial.log)).find(|it| it.2 > self.lease / 5);
        self.trial.observations.findings.extend(late.map(|(client, at, length)| Finding {
            check: Check::OneLeader,
            explanation: format!(
                "{} resigns, but reports that it has stopped only {} after its successor has started.",
                name(client),
                span(length)
            ),
            at,
            tolerance: Some(length / 2),
        }));
        Ok(())
    }

    pub(super) fn withdraw(&mut self) -> Step {
        self.follow(C)?;
        self.trial.call(B, Phase::Resign, Duration::ZERO)?;
        self.watch(self.lease)?;
        self.trial.call(A, Phase::Resign, Duration::ZERO)?;
        self.must_lead(C, Check::Succession, "A's resignation").map(drop)
    }

    /// If A frees B's place, its new campaign wins unless B renews in between, so A gets several tries.
    pub(super) fn leave_and_return(&mut self) -> Step {
        for _ in 0..3 {
            self.wait_for_renewal(B)?;
            self.trial.call(A, Phase::Resign, Duration::ZERO)?;
            self.follow(A)?;
        }
        Ok(())
    }

    /// The late response must not make A a leader again.
    pub(super) fn resign_in_flight(&mut self, target: &Target) -> Step {
        arm(self.trial, target, Interference::DelayResponse);
        self.trial.begin(A, Phase::Campaign, Duration::ZERO)?;
        wait_for_fault(self.trial)?;
        // An application cannot resign while its campaign waits for that response.
        if !self.trial.is_done_within(A, self.lease / 10)? {
            self.trial.heal();
        }
        self.trial.begin(A, Phase::Resign, Duration::ZERO)?;
        self.trial.is_done_within(A, self.lease / 10)?;
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        self.trial.finish(A)?;
        self.campaign(B)?;
        self.must_lead(B, Check::Succession, "A's resignation")?;
        self.watch(self.lease / 2)
    }

    pub(super) fn resign_late(&mut self, target: &Target) -> Step {
        arm(self.trial, target, Interference::HoldRequest);
        self.trial.begin(A, Phase::Resign, Duration::ZERO)?;
        wait_for_fault(self.trial)?;
        self.trial.partition(0);
        self.trial.observations.is_fault_futile =
            !self.wait_for(self.trial.profile.patience(), |leads| leads[B])?;
        self.wait_for_renewal(B)?;
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        let since = Instant::now();
        // A call that has timed out does not wait for its request to arrive.
        if !self.wait_for(FAN_OUT, |_| self.intrusions().iter().any(|intrusion| intrusion.is_resignation))? {
            return self.follow(A);
        }
        // B's next renewal could put its record back before A competes, and so hide the defect.
        self.trial.delay_requests(B, true);
        let result =
            self.trial.begin(A, Phase::Campaign, Duration::ZERO).and_then(|()| self.watch(self.lease / 2));
        self.trial.delay_requests(B, false);
        result?;
        self.trial.finish(A)?;
        self.must_be_heard(A, since, self.patience())?;
        self.watch(self.lease / 2)
    }

    fn intrusions(&self) -> Vec<Intrusion> {
        let foreign = |traffic: &Traffic| {
            let is_harmful = |change: &&Change| {
                matches!(change.effect, Effect::Deleted | Effect::Overwritten | Effect::Shortened)
            };
            Vec::from_iter(traffic.changes.iter().filter(is_harmful).filter_map(|change| {
                let (request, owner) = (&traffic.exchanges[change.by?], change.owner?);
                (request.client != owner).then(|| (change.clone(), request.clone(), owner))
            }))
        };
        let changes = self.trial.tap.as_ref().map(|tap| tap.with_traffic(foreign)).unwrap_or_default();
        let log = lock(&self.trial.log);
        let terms = terms(&log);
        Vec::from_iter(changes.into_iter().filter_map(|(change, request, leader)| {
            let was_leading = terms.iter().any(|term| {
                term.client == leader
                    && term.started < change.seen
                    && term.ended.is_none_or(|end| end > change.seen)
            });
            let is_resignation = log.phase(&request) == Some(Phase::Resign);
            was_leading.then_some(Intrusion { change, intruder: request.client, leader, is_resignation })
        }))
    }

    /// Whether a second leader follows an intrusion depends on timing, so its absence is no pass.
    pub(super) fn require_intact_leaders(&self) -> Step {
        let (resignations, others): (Vec<_>, Vec<_>) =
            self.intrusions().into_iter().partition(|intrusion| intrusion.is_resignation);
        // A record that followers also write when they campaign, such as a queue, is not the leader's alone.
        let unseating = resignations.iter().find(|Intrusion { change, .. }| {
            change.effect == Effect::Deleted || others.iter().all(|other| other.change.name != change.name)
        });
        let Some(intrusion) = unseating.filter(|_| self.trial.observations.findings.is_empty()) else {
            return Ok(());
        };
        let [intruder, leader] = [intrusion.intruder, intrusion.leader].map(name);
        let verb = if intrusion.change.effect == Effect::Deleted { "deleted" } else { "changed" };
        Err(Abort::Missed(format!(
            "{intruder}'s resignation {verb} a record of the leader {leader}, but no second leader was seen"
        )))
    }
}
