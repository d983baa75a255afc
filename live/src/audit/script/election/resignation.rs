//! The experiments in which a candidate resigns.

use std::time::Duration;

use fencepost_scenarios::audit::Check;

use super::Election;
use super::terms::late_stops;
use crate::audit::finding::{Finding, span};
use crate::audit::log::{A, B, C, Mark, Phase, name};
use crate::audit::profile::Target;
use crate::audit::script::faults::{FAN_OUT, arm, wait_for_fault};
use crate::audit::trial::Step;
use crate::process::lock;
use crate::tap::Interference;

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
        // A call that has timed out does not wait for its request to arrive.
        self.trial.sleep(FAN_OUT)?;
        self.follow(A)
    }
}
