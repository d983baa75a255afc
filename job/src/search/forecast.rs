//! Guesses the next experiments of the search, so that a runner with several sets of servers can start them
//! early.
//!
//! The search itself stays sequential, and takes a result only for exactly the experiment that it needs. A
//! wrong guess therefore wastes a run, and cannot change the verdict.

use super::Search;
use super::pruning::preceding;
use crate::comparison::footprint::Footprint;
use crate::record::Wait;
use crate::runner::Experiment;
use crate::settings::{Condition, Schedule};

/// The most schedules that are guessed at a time. The guess is made again after each one, with what that has
/// shown.
const SCHEDULES_MAX: usize = 20;

impl Search<'_> {
    /// Returns the likely experiments of the pending schedules, in order.
    pub(super) fn forecast(&self) -> Vec<Experiment> {
        let mut experiments = Vec::new();
        // The last schedule that is expected to be pruned or to run, with the expected behaviour of B in it.
        let mut latest = None::<(Schedule, Footprint)>;
        // If `order` fails, no other condition is tried. After that, the slow trials of `wait` should start
        // first.
        let has_order = self.pending.front().is_some_and(|next| next.condition == Condition::Order);
        let mut schedules: Vec<Schedule> = self.pending.iter().copied().collect();
        schedules.retain(|schedule| !has_order || schedule.condition == Condition::Order);
        schedules.sort_by_key(|schedule| schedule.condition != Condition::Wait);
        for schedule in schedules.into_iter().take(SCHEDULES_MAX) {
            if let Some(earlier) = preceding(schedule) {
                let guess =
                    latest.take().filter(|(guessed, _)| *guessed == earlier).map(|(_, footprint)| footprint);
                latest = self.footprint(earlier).or(guess).map(|footprint| (schedule, footprint));
                if latest.as_ref().is_some_and(|(_, footprint)| self.commutes(schedule, footprint)) {
                    continue;
                }
            }
            for experiment in self.likely_experiments(schedule) {
                let drains = self.drains_of(&experiment);
                experiments.extend([experiment].into_iter().chain(drains));
            }
        }
        experiments.retain(|experiment| !self.unjudged.contains_key(&experiment.key()));
        experiments
    }

    /// Returns the experiments of a schedule, as far as the leases that are known or likely so far suggest
    /// them.
    fn likely_experiments(&self, schedule: Schedule) -> Vec<Experiment> {
        let expiries = match (schedule.condition, schedule.stop) {
            // A stop that is pruned under `order` mostly is under `expiry` too.
            (Condition::Expiry, Some(_)) if self.may_be_pruned(schedule) => Vec::new(),
            (Condition::Expiry, Some(stop)) => {
                let likely = || self.known_lease(schedule, stop).into_iter().collect();
                self.proven_leases(schedule, stop).unwrap_or_else(likely).into_iter().map(Some).collect()
            }
            _ => vec![self.stop_of_crash(schedule).and_then(|stop| self.known_lease(schedule, stop))],
        };
        expiries.into_iter().map(|expiry| self.experiment(schedule, expiry)).collect()
    }

    fn may_be_pruned(&self, expiry: Schedule) -> bool {
        let last_sent =
            expiry.stop.and_then(|stop| self.profile.trace(expiry).exchanges.get(stop.checked_sub(1)?));
        let plain = Schedule { condition: Condition::Order, ..expiry };
        !expiry.overlaps
            && last_sent.is_some_and(|sent| sent.is_plain_read(&self.server_info.indirections))
            && self.equivalent(plain).is_some_and(|footprint| footprint.wait != Some(Wait::Lock))
    }
}
