//! Revises the outcome of a race between two different programs, where the data alone cannot tell lost work
//! from work that is still pending.
//!
//! Take a producer that adds events, and a consumer that processes them. The search passes each outcome of
//! `order` through two rules:
//!
//! - A pass can hide damage. If the consumer's `last_id` has moved past an event that it never saw, the
//!   comparison misses that, because new IDs are masked. One more run of the consumer shows the skipped
//!   event.
//! - A failure can be harmless. If the consumer runs between two events, the second waits for its next run,
//!   although no serial order has that result. Only the user knows whether the two events belong together, so
//!   the failure becomes inconclusive, or a pass if the user's checks hold.

use std::collections::BTreeSet;

use fencepost_scenarios::internal::job::{Condition, Finding, Harm, Schedule};

use super::Search;
use super::decision::JudgedTrial;
use crate::job::comparison::noise::VARIES;
use crate::job::comparison::profile::Profile;
use crate::job::comparison::trace::Trace;
use crate::job::comparison::verdict::{Ambiguity, Caveat};
use crate::job::explanation::as_uncertain;
use crate::job::explanation::tally::Outcome;
use crate::job::explanation::wording::explain_ambiguity;
use crate::job::record::exchange::Exchange;
use crate::job::record::serial::{ClockAdvance, Order};
use crate::job::record::state::{Cell, Rows};
use crate::job::record::{Program, Trial};
use crate::job::runner::{Abort, Experiment};
use crate::wire::Access;

/// Returns `true` if a run replaces a stored integer with a masked one, such as the last ID that it has
/// processed.
fn moves_masked_position(trace: &Trace, profile: &Profile) -> bool {
    let is_integer = |text: Option<&str>| text.is_some_and(|text| text.parse::<i64>().is_ok());
    trace.changes.added().any(|new| {
        let old = trace.changes.removed().find(|old| (&old.place, &old.key) == (&new.place, &new.key));
        let mut masked = new.clone();
        profile.normaliser.noise.apply(&mut masked);
        masked.cells.iter().any(|Cell { column, value: text }| {
            text == VARIES
                && is_integer(new.value(column))
                && is_integer(old.and_then(|old| old.value(column)))
        })
    })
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
    /// Returns the revised outcome of an interleaving of two programs, and any other outcome unchanged.
    pub(super) fn revise_after_next_run(
        &mut self,
        experiment: &Experiment,
        outcome: Outcome,
    ) -> Result<Outcome, Abort> {
        if !self.job.has_rival() || experiment.schedule.condition != Condition::Order {
            return Ok(outcome);
        }
        let revised = match &outcome {
            Outcome::Passed(..) => self.hidden_damage(experiment)?,
            Outcome::Failed(finding) if finding.harm != Harm::FailedCheck => {
                self.pending_work(experiment, finding)?
            }
            _ => None,
        };
        Ok(revised.unwrap_or(outcome))
    }

    fn programs_where(&self, is_chosen: impl Fn(&Trace) -> bool) -> BTreeSet<Program> {
        self.profile.traces.iter().filter(|trace| is_chosen(trace)).map(|trace| trace.program).collect()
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

    /// Repeats a passed experiment with one more run of each program that moves a masked position. Returns
    /// the first outcome that is no pass, or `None` if the pass stands.
    fn hidden_damage(&mut self, experiment: &Experiment) -> Result<Option<Outcome>, Abort> {
        for program in self.programs_where(|trace| moves_masked_position(trace, &self.profile)) {
            let outcome = self.decide(&Experiment { next_run: Some(program), ..experiment.clone() })?;
            if !matches!(outcome, Outcome::Passed(..)) {
                return Ok(Some(outcome));
            }
        }
        Ok(None)
    }

    /// Returns a milder outcome if the failure may only be an item that awaits the consumer's next run, or
    /// `None` if the failure stands.
    fn pending_work(&mut self, experiment: &Experiment, finding: &Finding) -> Result<Option<Outcome>, Abort> {
        // A finding does not keep its trial, which a pass needs.
        let trial = match self.splits_items(experiment.schedule) {
            true => self.runner.trial(&self.profile, experiment)?.map(Box::new),
            false => self.healed_trial(experiment)?,
        };
        let ambiguity = Ambiguity::PendingWork;
        let is_checked = ambiguity.can_be_checked(&finding.differences) && !self.job.checks.is_empty();
        Ok(trial.map(|trial| {
            if is_checked && trial.record.state.failed_check.is_none() {
                return Outcome::Passed(trial, Some(Caveat::Checked));
            }
            let reason = explain_ambiguity(&ambiguity, &finding.differences);
            Outcome::Inconclusive(reason, Some(Box::new(as_uncertain(finding.clone(), None))))
        }))
    }

    /// Returns `true` if a schedule lets one program run between two items of the other.
    fn splits_items(&self, schedule: Schedule) -> bool {
        let (of_a, of_b) = (self.profile.trace(schedule), self.profile.rival_trace(schedule));
        let has_items = |trace: &Trace| (1..trace.exchanges.len()).any(|stop| is_between_items(trace, stop));
        match schedule.stop {
            Some(stop) => self.only_produces(of_a) && is_between_items(of_a, stop),
            // In lockstep, each instance interrupts the other at every request.
            None => [of_a, of_b].iter().any(|trace| self.only_produces(trace) && has_items(trace)),
        }
    }

    /// Returns a trial in which the consumer's next run has removed the difference, or `None` if it does not.
    fn healed_trial(&mut self, experiment: &Experiment) -> Result<Option<Box<Trial>>, Abort> {
        for producer in self.programs_where(|trace| self.only_produces(trace)) {
            let consumer = 1 - producer;
            if self.overwrites(consumer, producer)? {
                continue;
            }
            // A failure that stands must be explained, and fixed, from its own run instead of this one.
            let suspects = self.suspects.clone();
            let result = self.attempt(&Experiment { next_run: Some(consumer), ..experiment.clone() });
            self.suspects = suspects;
            match result {
                Ok(JudgedTrial { outcome: Outcome::Passed(trial, _), .. }) => return Ok(Some(trial)),
                Ok(_) | Err(Abort::Limit(..)) => {}
                Err(fatal) => return Err(fatal),
            }
        }
        Ok(None)
    }

    /// Returns `true` if a program leaves no trace of an earlier one, so that its next run would hide any
    /// damage.
    fn overwrites(&mut self, last: Program, earlier: Program) -> Result<bool, Abort> {
        let orders = [Order::of(&[last]), Order::of(&[earlier, last])];
        for order in &orders {
            if !self.serial_runs.contains_key(order) {
                self.add_order(order)?;
            }
        }
        let [alone, after] = orders.map(|order| {
            self.profile.normaliser.normalise(&self.serial_runs[&order].state, &ClockAdvance::default())
        });
        Ok(alone == after)
    }
}
