//! Guesses the next experiments of the search, so that a runner with several sets of servers can start them early.
//!
//! The search itself stays sequential, and takes a result only for exactly the experiment that it needs. A wrong
//! guess therefore wastes a run, and cannot change the verdict.

use fencepost_scenarios::internal::job::{Condition, Schedule};

use super::{Search, preceding};
use crate::job::comparison::footprint::Footprint;
use crate::job::runner::Experiment;

/// The most schedules that are guessed at a time. The guess is made again after each one, with what that has shown.
const SCHEDULES_MAX: usize = 16;

impl Search<'_> {
    /// Returns the likely experiments of the pending schedules, in order.
    pub(super) fn forecast(&self) -> Vec<Experiment> {
        let mut experiments = Vec::new();
        // The last schedule that is expected to be pruned or to run, with the expected behaviour of B in it.
        let mut latest = None::<(Schedule, Footprint)>;
        // If `order` fails, no other condition is tried. After that, the slow trials of `wait` should start first.
        let has_order = self.pending.front().is_some_and(|next| next.condition == Condition::Order);
        let mut schedules: Vec<Schedule> = self.pending.iter().copied().collect();
        schedules.retain(|schedule| !has_order || schedule.condition == Condition::Order);
        schedules.sort_by_key(|schedule| schedule.condition != Condition::Wait);
        for schedule in schedules {
            if let Some(earlier) = preceding(schedule) {
                let guess =
                    latest.take().filter(|(guessed, _)| *guessed == earlier).map(|(_, footprint)| footprint);
                latest = self.footprint(earlier).or(guess).map(|footprint| (schedule, footprint));
                if latest.as_ref().is_some_and(|(_, footprint)| self.commutes(schedule, footprint)) {
                    continue;
                }
            }
            if let Some(experiment) = self.likely_experiment(schedule) {
                let drains = self.drains_of(&experiment);
                experiments.extend([experiment].into_iter().chain(drains));
            }
            if experiments.len() >= SCHEDULES_MAX {
                break;
            }
        }
        experiments.retain(|experiment| !self.unjudged.contains_key(&experiment.key()));
        experiments
    }

    /// Returns the first experiment of a schedule, if the leases that are known or likely so far suggest one.
    fn likely_experiment(&self, schedule: Schedule) -> Option<Experiment> {
        let expiry = match schedule.condition {
            Condition::Expiry => Some(self.known_lease(schedule, schedule.stop?)?),
            Condition::Kill | Condition::LostResponse => {
                self.known_lease(schedule, self.stop_of_crash(schedule)?)
            }
            _ => None,
        };
        Some(Experiment::new(schedule, expiry))
    }
}
