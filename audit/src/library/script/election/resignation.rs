//! The experiments in which a candidate resigns.
//!
//! A resignation must free only the candidate's own place. If it is a plain `DEL` of the leader's key, a
//! follower that resigns unseats the leader, and the next campaign makes a second one. The leader's next
//! renewal can restore the key and hide that, so these scripts also read the tap's changes, and do not pass
//! if they see such an [`Intrusion`].

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::process::lock;
use fencepost_servers::tap::{Effect, Interference, RecordChange, Traffic};

use super::terms::{LateStop, late_stops, terms};
use super::{Election, OVERLAP_LAG_TOLERANCE, OVERLAP_WATCH};
use crate::library::finding::{Finding, span};
use crate::library::log::{A, B, C, Mark, Phase, name};
use crate::library::profile::Target;
use crate::library::script::faults::{FAN_OUT, arm, wait_for_fault};
use crate::library::timing::Ratio;
use crate::library::trial::{Abort, Step};

/// The length of A's term without a fault, in leases. It takes renewals to last that long, and the trace
/// lists them.
const FIRST_TERM: Ratio = Ratio::new(2, 1);
/// The length of B's term after it, in leases. It also outlasts a lease, with A as a follower.
const SECOND_TERM: Ratio = Ratio::new(3, 2);
/// The longest time, in leases, by which a resigning leader's stop may follow its successor's start. An
/// adapter may report the stop only once its call of the library has returned.
const STOP_DELAY_MAX: Ratio = Ratio::new(1, 5);
/// The time, in leases, that each call of A gets while a response is delayed. It is short, so that neither
/// the lease nor a usual timeout ends.
const IN_FLIGHT_WAIT: Ratio = Ratio::new(1, 10);
/// The time, in leases, for which B's requests are delayed while A campaigns. It must end within B's lease.
const RENEWAL_DELAY: Ratio = Ratio::new(1, 2);
/// The number of times that A resigns and returns. If A frees B's place, its new campaign wins unless B
/// renews in between, so one try could miss the defect.
const RETURNS: usize = 3;

/// A candidate's change to a record that the current leader has written.
struct Intrusion {
    change: RecordChange,
    intruder: usize,
    leader: usize,
    is_resignation: bool,
}

impl Election<'_, '_> {
    /// Passes the leadership from A to B and back, without a fault. The profile's targets come from this log.
    pub(super) fn take_turns(&mut self) -> Step {
        self.watch(FIRST_TERM.of(self.lease))?;
        self.trial.pass(Check::OneLeader);
        if self.hand_over(A, Check::Succession)? {
            self.campaign(A)?;
            self.watch(SECOND_TERM.of(self.lease))?;
            self.hand_over(B, Check::Succession)?;
            self.watch(self.lease)?;
        }
        let late = late_stops(&lock(&self.trial.log)).find(|stop| stop.delay > STOP_DELAY_MAX.of(self.lease));
        self.trial.observations.findings.extend(late.map(|LateStop { client, stopped, delay }| Finding {
            check: Check::OneLeader,
            explanation: format!(
                "{} resigns, but reports that it has stopped only {} after its successor has started.",
                name(client),
                span(delay)
            ),
            at: stopped,
            tolerance: Some(OVERLAP_LAG_TOLERANCE.of(delay)),
        }));
        Ok(())
    }

    /// Lets B resign while it waits between the leader A and C. C must not take that for its turn, and must
    /// be elected once A resigns.
    pub(super) fn withdraw(&mut self) -> Step {
        self.follow(C)?;
        self.trial.call(B, Phase::Resign, Duration::ZERO)?;
        self.watch(self.lease)?;
        self.trial.call(A, Phase::Resign, Duration::ZERO)?;
        self.must_lead(C, Check::Succession, "A's resignation").map(drop)
    }

    /// Lets the follower A resign and campaign again, each time just after a renewal of the leader B.
    pub(super) fn leave_and_return(&mut self) -> Step {
        for _ in 0..RETURNS {
            self.wait_for_renewal(B)?;
            self.trial.call(A, Phase::Resign, Duration::ZERO)?;
            self.follow(A)?;
        }
        Ok(())
    }

    /// Lets A resign while the response to its renewal is delayed. The late response must not make A a leader
    /// again.
    pub(super) fn resign_in_flight(&mut self, target: &Target) -> Step {
        arm(self.trial, target, Interference::DelayResponse);
        self.trial.begin(A, Phase::Campaign, Duration::ZERO)?;
        wait_for_fault(self.trial)?;
        // An application cannot resign while its campaign waits for that response.
        if !self.trial.is_done_within(A, IN_FLIGHT_WAIT.of(self.lease))? {
            self.trial.heal();
        }
        self.trial.begin(A, Phase::Resign, Duration::ZERO)?;
        self.trial.is_done_within(A, IN_FLIGHT_WAIT.of(self.lease))?;
        self.trial.mark(Mark::Heal);
        self.trial.heal();
        self.trial.finish(A)?;
        self.campaign(B)?;
        self.must_lead(B, Check::Succession, "A's resignation")?;
        self.watch(OVERLAP_WATCH.of(self.lease))
    }

    /// Delays A's resignation until B has been elected, and then lets A campaign again. If the late request
    /// has freed B's place, both lead.
    pub(super) fn resign_late(&mut self, target: &Target) -> Step {
        arm(self.trial, target, Interference::HoldRequest);
        self.trial.begin(A, Phase::Resign, Duration::ZERO)?;
        wait_for_fault(self.trial)?;
        self.trial.partition(0);
        self.trial.observations.is_fault_ineffective =
            !self.wait_for(self.trial.profile.acquire_timeout(), |leads| leads[B])?;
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
        let result = self
            .trial
            .begin(A, Phase::Campaign, Duration::ZERO)
            .and_then(|()| self.watch(RENEWAL_DELAY.of(self.lease)));
        self.trial.delay_requests(B, false);
        result?;
        self.trial.finish(A)?;
        self.must_reach_server(A, since, self.leader_timeout())?;
        self.watch(OVERLAP_WATCH.of(self.lease))
    }

    /// Returns the changes that have deleted, overwritten or shortened a record of another candidate while it
    /// led.
    fn intrusions(&self) -> Vec<Intrusion> {
        let foreign = |traffic: &Traffic| {
            let is_harmful = |change: &&RecordChange| {
                matches!(change.effect, Effect::Deleted | Effect::Overwritten | Effect::Shortened)
            };
            traffic
                .changes
                .iter()
                .filter(is_harmful)
                .filter_map(|change| {
                    let (request, owner) = (&traffic.exchanges[change.by?], change.owner?);
                    (request.client != owner).then(|| (change.clone(), request.clone(), owner))
                })
                .collect::<Vec<_>>()
        };
        let changes = self.trial.tap.as_ref().map(|tap| tap.with_traffic(foreign)).unwrap_or_default();
        let log = lock(&self.trial.log);
        let terms = terms(&log);
        changes
            .into_iter()
            .filter_map(|(change, request, leader)| {
                let was_leading = terms.iter().any(|term| {
                    term.client == leader
                        && term.started < change.seen
                        && term.ended.is_none_or(|end| end > change.seen)
                });
                let is_resignation = log.phase(&request) == Some(Phase::Resign);
                was_leading.then_some(Intrusion { change, intruder: request.client, leader, is_resignation })
            })
            .collect()
    }

    /// Makes the experiment inconclusive if a resignation has damaged the leader's record and no finding
    /// followed. Whether a second leader follows an intrusion depends on timing, so its absence is no pass.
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
