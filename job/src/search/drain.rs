//! Runs a program once more after its race with another, to tell postponed work from lost work.
//!
//! Take a producer that adds events, and a consumer that processes them. Right after a race, the data can
//! mislead in both directions:
//!
//! - It looks right, but the consumer's watermark has moved past an event that it never saw. Times and new IDs are
//!   masked, so only the consumer's next run shows that the event is skipped.
//! - It looks wrong, because the consumer ran between two events, and the second waits for its next run.
//!
//! So the trial and the serial orders are each followed by that run, and compared again.

use std::collections::BTreeSet;

use fencepost_servers::wire::Access;

use super::Search;
use crate::comparison::trace::Trace;
use crate::comparison::verdict::{Ambiguity, Caveat};
use crate::explanation::as_uncertain;
use crate::explanation::tally::ScheduleOutcome;
use crate::explanation::wording::explain_ambiguity;
use crate::record::exchange::Exchange;
use crate::record::serial::{ClockAdvance, Order};
use crate::record::state::Rows;
use crate::record::{JOB, Program, RIVAL};
use crate::result::{Finding, Harm};
use crate::runner::{Abort, Experiment};
use crate::settings::{Condition, Schedule, Switches};

/// A program that catches up with the other: it has work after a run of the other, and less after a run of
/// its own.
#[derive(Clone, Copy)]
pub(super) struct Follower {
    program: Program,
    /// Whether it takes the other's records and turns them into something new. Only such a run can finish
    /// postponed work. Any other may merely overwrite damage, as a report or the invalidation of a cache
    /// does.
    consumes: bool,
    /// Whether it may skip an item without a sign in the data. A program that only marks or deletes the items
    /// cannot.
    may_skip: bool,
}

/// Returns `true` if a run that only adds records has committed some at a stop, and will add more of the same
/// kinds.
fn is_between_items(trace: &Trace, stop: usize) -> bool {
    let commits = trace.commits();
    let [done, left] = [0..stop, stop..commits.len()].map(|part| {
        let writes =
            part.filter(|index| trace.has_effect(*index)).flat_map(|index| trace.authors(index, &commits));
        writes.map(|index| &trace.exchanges[index].id.fingerprint).collect::<BTreeSet<_>>()
    });
    trace.changes.removed().next().is_none() && done == left
}

impl Search<'_> {
    /// Finds the followers, from serial runs.
    pub(super) fn find_followers(&mut self) -> Result<Vec<Follower>, Abort> {
        let mut followers = Vec::new();
        for (program, other) in [(JOB, RIVAL), (RIVAL, JOB)] {
            // Nothing can be pending for a program that ends the same way whichever goes first.
            let after_other = self.data_after(&[other, program])?;
            if after_other == self.data_after(&[program, other])? {
                continue;
            }
            let (produced, alone) = (self.data_after(&[other])?, self.data_after(&[program])?);
            let work = after_other.minus(&produced);
            let idle_work = self.data_after(&[other, program, program])?.minus(&after_other);
            if idle_work.places().len() < work.places().len() {
                let takes = work.removed().any(|row| produced.added().any(|added| added == row));
                let joint_effect = work.minus(&alone);
                let creates = joint_effect.added().any(|row| after_other.added().any(|added| added == row));
                let may_skip = !takes || self.keeps_position(program, &produced);
                followers.push(Follower { program, consumes: takes && creates, may_skip });
            }
        }
        Ok(followers)
    }

    /// Returns `true` if a program reads and changes a place apart from those of the items that were
    /// `produced`.
    fn keeps_position(&self, program: Program, produced: &Rows) -> bool {
        let of_items = produced.places();
        self.profile.traces.iter().filter(|trace| trace.program == program).any(|trace| {
            let mut own_places = trace.changes.places().into_iter().filter(|place| !of_items.contains(place));
            own_places.any(|place| trace.exchanges.iter().any(|sent| sent.read_part(place).is_some()))
        })
    }

    /// Returns the normalised data after a serial order, which is run if it is not yet known.
    fn data_after(&mut self, programs: &[Program]) -> Result<Rows, Abort> {
        let order = Order::of(programs);
        if !self.serial_runs.contains_key(&order) {
            self.add_order(&order)?;
        }
        Ok(self.profile.normaliser.normalise(&self.serial_runs[&order].state, &ClockAdvance::default()))
    }

    /// Returns the experiments that check a pass of this one for hidden damage.
    pub(super) fn drains_of(&self, experiment: &Experiment) -> Vec<Experiment> {
        // A worker goes on until it has nothing left to do.
        let is_worker =
            |program| self.profile.traces.iter().any(|trace| trace.program == program && trace.is_worker);
        let programs =
            self.followers.iter().filter(|follower| follower.may_skip).map(|follower| follower.program);
        programs
            .filter(|program| experiment.schedule.condition == Condition::Order && !is_worker(*program))
            .map(|program| Experiment { next_run: Some(program), ..experiment.clone() })
            .collect()
    }

    /// Returns the outcome of an experiment once pending work is taken into account.
    pub(super) fn revise_after_drain(
        &mut self,
        experiment: &Experiment,
        outcome: ScheduleOutcome,
    ) -> Result<ScheduleOutcome, Abort> {
        if !self.job.has_rival() || experiment.schedule.condition != Condition::Order {
            return Ok(outcome);
        }
        let revised = match &outcome {
            ScheduleOutcome::Passed(..) => self.hidden_damage(experiment)?,
            // A watermark that refers to the wrong item says less than the item that the next run then skips.
            ScheduleOutcome::Failed(finding)
                if finding.differences.iter().any(|difference| difference.is_link) =>
            {
                self.hidden_damage(experiment)?
                    .filter(|drained| matches!(drained, ScheduleOutcome::Failed(_)))
            }
            ScheduleOutcome::Failed(finding) if finding.harm != Harm::FailedCheck => match self
                .finished_later(experiment)?
            {
                None if self.splits_items(experiment.schedule) => self.between_items(experiment, finding)?,
                passed => passed,
            },
            ScheduleOutcome::Inconclusive(_, Some(_)) => self.finished_later(experiment)?,
            _ => None,
        };
        Ok(revised.unwrap_or(outcome))
    }

    /// Returns the first outcome after a drain that is no pass, or `None` if the pass stands.
    fn hidden_damage(&mut self, experiment: &Experiment) -> Result<Option<ScheduleOutcome>, Abort> {
        for drain in self.drains_of(experiment) {
            let outcome = self.decide(&drain)?;
            if !matches!(outcome, ScheduleOutcome::Passed(..)) {
                return Ok(Some(outcome));
            }
        }
        Ok(None)
    }

    /// Returns a pass if the next run of a consumer removes the difference, and otherwise `None`.
    fn finished_later(&mut self, experiment: &Experiment) -> Result<Option<ScheduleOutcome>, Abort> {
        for Follower { program, .. } in
            self.followers.clone().into_iter().filter(|follower| follower.consumes)
        {
            // A failure that stands must be explained, and fixed, from its own run instead of this one.
            let suspects = self.suspects.clone();
            let result = self.attempt(&Experiment { next_run: Some(program), ..experiment.clone() });
            self.suspects = suspects;
            match result.map(|judged| judged.outcome) {
                Ok(ScheduleOutcome::Passed(trial, caveat)) => {
                    return Ok(Some(ScheduleOutcome::Passed(trial, caveat.or(Some(Caveat::Drained)))));
                }
                Ok(_) | Err(Abort::Limit(..)) => {}
                Err(fatal) => return Err(fatal),
            }
        }
        Ok(None)
    }

    /// Softens a failure in which one program ran between two items of the other, and may only have grouped
    /// them in another way. Whether the items belong together is for the user, or the user's checks, to say.
    fn between_items(
        &mut self,
        experiment: &Experiment,
        finding: &Finding,
    ) -> Result<Option<ScheduleOutcome>, Abort> {
        let ambiguity = Ambiguity::PendingWork;
        if ambiguity.is_settled_by(&self.job.checks, &finding.differences) {
            // A finding does not keep its trial, which a pass needs.
            let trial = self.runner.trial(&self.profile, experiment)?;
            let checked = trial.filter(|trial| trial.record.state.failed_check.is_none());
            return Ok(checked.map(|trial| ScheduleOutcome::Passed(Box::new(trial), Some(Caveat::Checked))));
        }
        let reason = explain_ambiguity(&ambiguity, &finding.differences);
        Ok(Some(ScheduleOutcome::Inconclusive(reason, Some(Box::new(as_uncertain(finding.clone(), None))))))
    }

    /// Returns `true` if a run commits several times and reads nothing that the other program changes, so
    /// that its writes may be independent items.
    fn only_produces(&self, trace: &Trace) -> bool {
        let others = self.profile.traces.iter().filter(|other| other.program != trace.program);
        let steps = others.flat_map(|other| other.observations.values());
        let changes: Vec<Rows> = steps.map(|[before, after]| after.rows.minus(&before.rows)).collect();
        let mut reads =
            trace.exchanges.iter().filter(|sent| sent.access == Access::Read && !sent.is_of_catalogue);
        let is_unaffected = |read: &Exchange| {
            read.is_plain_read(&self.server_info.indirections)
                && changes.iter().flat_map(Rows::places).all(|place| !read.mentions(place))
        };
        let effects = (0..trace.exchanges.len()).filter(|index| trace.has_effect(*index));
        effects.count() > 1 && reads.all(is_unaffected)
    }

    /// Returns `true` if a schedule lets one program run between two items of the other.
    fn splits_items(&self, schedule: Schedule) -> bool {
        let (of_a, of_b) = (self.profile.trace(schedule), self.profile.rival_trace(schedule));
        let has_items = |trace: &Trace| (1..trace.exchanges.len()).any(|stop| is_between_items(trace, stop));
        match schedule.stop.filter(|_| schedule.switches == Switches::None) {
            Some(stop) => self.only_produces(of_a) && is_between_items(of_a, stop),
            // When they take turns, each instance interrupts the other.
            None => [of_a, of_b].iter().any(|trace| self.only_produces(trace) && has_items(trace)),
        }
    }
}
