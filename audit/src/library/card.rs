//! Sums the outcomes of all experiments into one result for each check.
//!
//! The queue adds each outcome, and `Auditor::run` turns the card into the report. A check fails only if the
//! same experiment has failed it twice, the second time with new processes. A finding that does not recur is
//! inconclusive. A check passes only if at least one experiment has tested it, and none has left it
//! undecided.

use std::collections::BTreeMap;
use std::time::Instant;

use fencepost_input::secrets::Secrets;
use fencepost_reports::status::Status;
use fencepost_scenarios::failure::checks::Check;

use super::experiment::{ElectionFault, Experiment, Usage};
use super::log::{A, B, Phase};
use super::outcome::ExperimentOutcome;
use super::profile::{Profile, trace};
use super::{coverage, evidence};
use crate::library::result::{Audit, CheckResult, Step};

/// The outcomes so far.
#[derive(Default)]
pub(super) struct Card {
    /// The first run of each experiment, and the retries of the inconclusive ones.
    pub(super) outcomes: Vec<ExperimentOutcome>,
    /// The runs, with new processes, of experiments that had a finding.
    pub(super) repetitions: Vec<ExperimentOutcome>,
}

impl Card {
    pub(super) fn all(&self) -> impl DoubleEndedIterator<Item = &ExperimentOutcome> {
        self.outcomes.iter().chain(&self.repetitions)
    }

    /// Returns the last run of an experiment, apart from repetitions.
    pub(super) fn last(&self, experiment: &Experiment) -> Option<&ExperimentOutcome> {
        self.outcomes.iter().rfind(|outcome| outcome.experiment == *experiment)
    }

    /// Returns the runs that can decide a check. A client that recovers from no lost lock also fails after a
    /// restart that takes its lock, so only a restart while the lock is free can show a second defect.
    fn witnesses(&self, check: Check) -> impl Iterator<Item = &ExperimentOutcome> {
        let is_confounded = check == Check::Restart
            && self.all().any(|outcome| outcome.observations.finding(Check::Recovery).is_some());
        self.all().filter(move |outcome| !(is_confounded && outcome.experiment == Experiment::HELD_RESTART))
    }

    pub(super) fn failing(&self, check: Check) -> impl Iterator<Item = &ExperimentOutcome> {
        self.witnesses(check).filter(move |outcome| outcome.observations.finding(check).is_some())
    }

    /// Returns `true` if a client failed after a restart, but only in runs that cannot decide `restart`.
    pub(super) fn has_confounded_restart(&self) -> bool {
        self.all().any(|outcome| outcome.observations.finding(Check::Restart).is_some())
            && self.failing(Check::Restart).next().is_none()
    }

    /// Returns `true` if a holder has lost its lock although it seemed to renew it.
    pub(super) fn has_ineffective_renewal(&self) -> bool {
        self.last(&Experiment::Overstay).is_some_and(|ExperimentOutcome { observations, .. }| {
            observations.finding(Check::Renewal).is_some()
                || observations.inconclusive.iter().any(|entry| entry.check == Check::Renewal)
        })
    }

    /// Returns `true` if several threads have waited at once. An adapter that handles one call at a time
    /// prevents that.
    fn has_waiting_threads(&self) -> bool {
        let outcome = self.last(&Experiment::Usage(Usage::WaitingThreads));
        outcome.is_some_and(|outcome| outcome.observations.passed.contains(&Check::Waiters))
    }

    /// Returns `true` if a client exited or broke the protocol after an error response.
    pub(super) fn has_crashed_at_error(&self) -> bool {
        self.all().any(|outcome| matches!(outcome.experiment, Experiment::Refusal(_)) && outcome.has_crashed)
    }

    /// Returns `true` if there was such an experiment, and each one put the client to the test.
    fn has_tried(&self, is_selected: fn(&Experiment) -> bool) -> bool {
        let runs = self.all().filter(|outcome| is_selected(&outcome.experiment));
        // The minimum of booleans is `true` only if all of them are.
        runs.map(|outcome| !outcome.has_crashed && !outcome.observations.is_fault_ineffective)
            .min()
            .unwrap_or(false)
    }

    /// Returns the uses and faults that the audit has left out, and that no check of their own lists as not
    /// tested.
    pub(super) fn not_tried(&self, profile: &Profile) -> Vec<String> {
        use ElectionFault::{Eviction, LateResignation};
        use Experiment::{Election, Refusal};
        let (adapter, is_election) = (&profile.adapter, profile.adapter.is_election);
        let left_out = [
            ("a manual extension", !is_election && !adapter.can_extend && profile.granted.is_some()),
            ("a manual extension without renewals", profile.extends() && profile.renews),
            ("threads that wait at once", !is_election && adapter.has_threads && !self.has_waiting_threads()),
            (
                "a takeover after an eviction",
                is_election && !self.has_tried(|experiment| matches!(experiment, Election(_, Eviction))),
            ),
            (
                "a resignation that arrives after a takeover",
                is_election
                    && !self.has_tried(|experiment| matches!(experiment, Election(_, LateResignation(_)))),
            ),
            ("an error response", !self.has_tried(|experiment| matches!(experiment, Refusal(_)))),
            ("two faults at once", true),
            ("a failover", true),
            ("a clock step", true),
        ];
        left_out
            .into_iter()
            .filter(|(_, is_left_out)| *is_left_out)
            .map(|(text, _)| text.to_owned())
            .collect()
    }

    /// Returns a repetition that has failed a check, if its experiment has failed that check at least twice.
    pub(super) fn confirmation(&self, check: Check) -> Option<&ExperimentOutcome> {
        let failures = |outcome: &ExperimentOutcome| {
            self.failing(check).filter(|other| other.experiment == outcome.experiment).count()
        };
        self.repetitions
            .iter()
            .find(|repetition| repetition.observations.finding(check).is_some() && failures(repetition) > 1)
    }

    /// Returns the result of a check. Unless the audit `is_complete`, none has passed.
    pub(super) fn result(&self, check: Check, profile: &Profile, is_complete: bool) -> CheckResult {
        let tested = self.witnesses(check).filter(|outcome| {
            outcome.observations.passed.contains(&check) || outcome.observations.finding(check).is_some()
        });
        let experiments = tested.count() as u64;
        // A retry supersedes the inconclusive run before it.
        let is_last = |outcome: &&ExperimentOutcome| {
            self.last(&outcome.experiment).is_some_and(|last| std::ptr::eq(last, *outcome))
        };
        let mut undecided = self
            .outcomes
            .iter()
            .filter(is_last)
            // That experiment cannot succeed with a client that fails while two servers are down.
            .filter(|outcome| {
                outcome.experiment != Experiment::RotatingMajority
                    || self.confirmation(Check::MinorityDown).is_none()
            })
            .flat_map(|outcome| outcome.observations.inconclusive.iter().map(move |entry| (outcome, entry)));
        let inconclusive = |explanation| CheckResult::new(check, Status::Inconclusive, explanation);
        let mut result = if let Some(outcome) = self.confirmation(check) {
            failure(check, Status::Failed, outcome, profile)
        } else if let Some(outcome) = self.failing(check).next() {
            let mut result = failure(check, Status::Inconclusive, outcome, profile);
            result
                .explanation
                .insert_str(0, "This happened once, but not when the experiment was repeated. ");
            result
        } else if let Some(reason) = coverage::other_kind(check, profile) {
            return CheckResult::new(check, Status::NotTested, reason.to_owned());
        } else if !is_complete {
            inconclusive("The audit was interrupted.".to_owned())
        } else if check == Check::Fencing {
            fencing(profile)
        } else if let Some((outcome, entry)) = undecided.find(|(_, entry)| entry.check == check) {
            inconclusive(format!("When {}, {}.", outcome.experiment.condition(), entry.reason))
        } else if let Some(reason) =
            coverage::why_not_applicable(check, profile, self.has_ineffective_renewal())
        {
            CheckResult::new(check, Status::NotTested, reason.to_owned())
        } else if experiments == 0 {
            inconclusive("No experiment reached the state that this check needs.".to_owned())
        } else {
            CheckResult::new(check, Status::Passed, String::new())
        };
        // No experiment records `fencing`. It follows from the first grant of the trace.
        result.experiments = if check == Check::Fencing { 1 } else { experiments };
        result
    }

    /// Returns the requests that A sends without a fault, phase by phase.
    pub(super) fn trace(&self, profile: &Profile) -> Vec<Step> {
        let mut steps = Vec::new();
        for (phase, experiment) in [
            (Phase::Acquire, Experiment::Cycle),
            (Phase::Check, Experiment::Cycle),
            (Phase::Renew, Experiment::Overstay),
            (Phase::Extend, Experiment::Extension),
            (Phase::Release, Experiment::Cycle),
            (Phase::Campaign, Experiment::CALM_ELECTION),
        ] {
            let Some(ExperimentOutcome { log, .. }) = self.last(&experiment) else { continue };
            let handover = log.calls_of(B).next().filter(|_| experiment == Experiment::Cycle);
            let mut exchanges = trace(log, A, phase, handover.map_or_else(Instant::now, |call| call.invoked));
            exchanges.retain(|exchange| !exchange.is_preliminary());
            let mut unlisted = profile.targets.iter().filter(|target| target.phase == phase).count();
            exchanges.retain(|exchange| {
                // Renewals recur, and one of them is enough.
                let is_needed = experiment == Experiment::Cycle || unlisted > 0;
                unlisted = unlisted.saturating_sub(exchange.significant().count());
                is_needed
            });
            for mut step in evidence::requests(log, profile, &exchanges) {
                step.action.insert_str(0, &format!("{}: ", phase.name()));
                // The phases come from different experiments, but the listed times must not go backwards.
                step.time = step.time.max(steps.last().map_or(step.time, |last: &Step| last.time));
                steps.push(step);
            }
        }
        steps
    }

    /// Returns each error message of the adapters with its count, the most frequent first.
    pub(super) fn adapter_errors(&self) -> Vec<(String, u64)> {
        let mut counts = BTreeMap::new();
        for ExperimentOutcome { log, .. } in self.all() {
            for error in log.calls.iter().filter_map(|call| call.error()) {
                *counts.entry(log.normalise(error)).or_insert(0) += 1;
            }
        }
        let mut counts: Vec<_> = counts.into_iter().collect();
        counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
        counts
    }
}

/// Returns a result that explains an outcome's finding, with its evidence.
fn failure(check: Check, status: Status, outcome: &ExperimentOutcome, profile: &Profile) -> CheckResult {
    let mut result = CheckResult::new(check, status, String::new());
    if let Some(finding) = outcome.observations.finding(check) {
        let condition = match (&outcome.experiment, check) {
            // The usual "there is no fault" would not explain why A has lost the lock.
            (Experiment::Overstay, Check::ReleaseOwner | Check::RenewOwner | Check::LossReported) => {
                "A's job outlasts its lease".to_owned()
            }
            (experiment, _) => experiment.condition(),
        };
        result.explanation = format!("When {condition}, {}", finding.explanation);
        result.evidence = evidence::proof(&outcome.log, profile, finding);
    }
    result
}

/// Returns the result of `fencing`, which depends only on whether grants have a token.
fn fencing(profile: &Profile) -> CheckResult {
    if profile.has_tokens {
        return CheckResult::new(Check::Fencing, Status::Passed, String::new());
    }
    let limit = if profile.granted.is_some() {
        "A pause can outlast any lease"
    } else {
        "Any session can end unnoticed"
    };
    let explanation =
        format!("{limit}, and this client has no token by which a resource could reject the stale holder.");
    CheckResult::new(Check::Fencing, Status::Failed, explanation)
}

/// Redacts the texts of a library's audit that can quote the client or its requests.
pub(crate) fn redact(audit: &mut Audit, secrets: &mut Secrets) {
    let Audit { library, results, trace, adapter_errors, notes, .. } = audit;
    let (mut texts, mut steps) = (vec![library], Vec::from_iter(trace));
    texts.extend(adapter_errors.iter_mut().map(|(message, _)| message).chain(notes));
    for result in results {
        texts.push(&mut result.explanation);
        steps.extend(&mut result.evidence);
    }
    texts.extend(steps.into_iter().flat_map(|Step { action, result, .. }| [action, result]));
    secrets.redact_all(texts);
}
