//! Collects the crashes of instances in the schedules without a fault, and concludes the condition `errors`.
//!
//! A crash also limits what `order` has shown: if B fails in every schedule before it reaches its work, no race
//! was tested.

use fencepost_reports::status::Status;

use super::{FailedRun, Search};
use crate::comparison::crash::crash_of;
use crate::comparison::participation::writes;
use crate::explanation::explain_crash;
use crate::explanation::untested::{inconclusive, unaccounted};
use crate::record::exchange::Exchange;
use crate::record::state::Place;
use crate::record::{A, B, Trial};
use crate::result::{ConditionResult, Finding, JobAudit};
use crate::runner::Experiment;
use crate::settings::{Condition, Schedule, Switches};

/// The crashes in the schedules without a fault whose data was correct.
#[derive(Default)]
pub(super) struct Crashes {
    /// The number of such schedules, with or without a crash.
    schedules: u64,
    /// Whether B has competed for the job's work in any of them. A crash at a lock, or as the loser of a
    /// race, counts as competing.
    has_competed: bool,
    /// The first crash of a deadlock or else of any kind, which is reported under `errors`.
    first: Option<Finding>,
    /// Whether the database has reported a deadlock, even if no instance crashed.
    pub(super) has_deadlock: bool,
}

impl Search<'_> {
    /// Records the crashes of an `order` trial whose data was correct.
    pub(super) fn note_crashes(&mut self, trial: &Trial, schedule: Schedule) {
        self.crashes.has_deadlock |= trial.record.exchanges.iter().any(Exchange::is_deadlock_victim);
        self.crashes.schedules += 1;
        // A later run says nothing about work that only the first one does.
        let [first_run_writes, own_writes] =
            [Schedule { is_later_run: false, ..schedule }, schedule].map(|stage| {
                let exchanges: Vec<_> = self.profile.trace(stage).exchanges.iter().collect();
                writes(&exchanges, &self.profile)
            });
        let mut has_competed = first_run_writes.is_subset(&own_writes);
        for crash in [A, B]
            .into_iter()
            .filter_map(|instance| crash_of(&trial.record, instance, &self.profile, &self.serial_runs))
        {
            let run = FailedRun { experiment: Experiment::new(schedule, None), record: trial.record.clone() };
            self.suspects.insert(schedule.to_string(), run);
            // B has lost a race if, for example, it waited for A's commit and then got a duplicate key or a
            // serialization failure. One that is refused while it creates its tables has not reached its
            // work.
            let has_lost_race =
                crash.error.is_some_and(|sent| !sent.is_ddl()) && trial.notes.rival_wait.is_some();
            has_competed &= crash.instance == A || crash.is_at_lock || has_lost_race;
            if self.crashes.first.as_ref().is_none_or(|first| crash.is_deadlock && first.defect.is_none()) {
                self.crashes.first = Some(explain_crash(&crash, &trial.record, &self.profile, schedule));
            }
        }
        // After a further switch, B may only have run once A had finished.
        self.crashes.has_competed |= has_competed && schedule.switches == Switches::None;
    }

    /// Completes `order`, and `errors`, which shares its runs.
    pub(super) fn conclude_interleavings(&mut self, audit: &mut JobAudit) {
        let mut results = audit.results.iter_mut();
        let [Some(order), Some(errors)] = [Condition::Order, Condition::Errors]
            .map(|condition| results.find(|result| result.condition == condition))
        else {
            return;
        };
        let has_passed = order.status == Status::Passed;
        if let Some(reason) = self.gap_in_evidence().filter(|_| has_passed && audit.only.is_none()) {
            *order = inconclusive(Condition::Order, &reason);
        }
        let (schedules, finding) = (self.crashes.schedules, self.crashes.first.take());
        if has_passed || finding.is_some() {
            let status = if finding.is_some() { Status::Failed } else { Status::Passed };
            *errors = ConditionResult {
                condition: Condition::Errors,
                status,
                explanation: String::new(),
                schedules,
                finding,
                is_moot: false,
                is_absent: false,
            };
        }
    }

    /// Returns the reason why `order` is inconclusive although every interleaving left correct data, if any.
    fn gap_in_evidence(&self) -> Option<String> {
        let Crashes { has_competed, first, .. } = &self.crashes;
        let crash = first.as_ref().filter(|_| !has_competed);
        let reason = crash.map(|Finding { message, .. }| {
            format!("The rival fails in every schedule, so no race was tested. {message}")
        });
        let unraced = self.unraced.as_ref().map(|Place { name, .. }| {
            format!(
                "The first instance creates a record in {name}, and the second changes it. A race for an existing record was \
                 not tested, because a repeated instance leaves it alone. Create it with --schema, --setup or --prepare."
            )
        });
        reason.or(unraced).or_else(|| unaccounted(self.job, &self.profile, &self.server_info))
    }
}
