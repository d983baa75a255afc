//! Turns judged records into findings and sentences. Like the comparison, it starts no process.

pub(crate) mod access;
pub(crate) mod coverage;
pub(crate) mod cycle;
pub(crate) mod mistake;
pub(crate) mod tally;
pub(crate) mod timeline;
pub(crate) mod untested;
pub(crate) mod wording;

use fencepost_scenarios::internal::job::{Anomaly, Difference, Finding, Harm, Mistake, Schedule};

use self::cycle::History;
use self::mistake::find_mistake;
use self::tally::Outcome;
use self::timeline::timeline_of;
use self::wording::explain_ambiguity;
use super::comparison::crash::Crash;
use super::comparison::profile::Profile;
use super::comparison::verdict::{Ambiguity, Verdict};
use super::record::{A, Fault, Participant, Record, Trial};
use super::runner::Experiment;

/// Explains a verdict.
pub(crate) fn outcome_of(
    verdict: Verdict,
    trial: Trial,
    profile: &Profile,
    experiment: &Experiment,
) -> Outcome {
    let (schedule, expiry) = (experiment.schedule, experiment.expiry.as_ref());
    let Trial { record, notes } = &trial;
    let finding = |differences: Vec<Difference>| {
        let mistake = find_mistake(record, profile, schedule, expiry, &differences);
        let plain = plain_finding(record, profile, schedule, &differences);
        let is_lost = plain.cycle.as_ref().is_some_and(|cycle| cycle.anomaly == Anomaly::LostUpdate);
        let harm = plain.differences.first().map_or(Harm::Different, |first| {
            if is_lost && first.is_stored() { Harm::Lost } else { first.harm }
        });
        Finding { harm, mistake, is_certain: true, ..plain }
    };
    let failed = |finding: Finding| Outcome::Failed(Box::new(finding));
    match verdict {
        _ if notes.is_stuck => {
            let cause = "The lock outlives its lease, because each of B's attempts to take it extends it.";
            let message = if experiment.has_waiter { cause } else { "" }.to_owned();
            failed(Finding { harm: Harm::Stuck, message, ..finding(Vec::new()) })
        }
        Verdict::Serializable(caveat) => Outcome::Passed(Box::new(trial), caveat),
        _ if notes.has_overrun => Outcome::Inconclusive(
            "The data was wrong, but the run took so long that the lease may have expired.".to_owned(),
            None,
        ),
        Verdict::Violation(differences) => failed(finding(differences)),
        Verdict::CheckFailed(differences) => {
            let message = record.state.failed_check.clone().unwrap_or_default();
            failed(Finding { harm: Harm::FailedCheck, message, ..finding(differences) })
        }
        Verdict::Inconclusive(ambiguity, differences) => {
            let (reason, finding) = (explain_ambiguity(&ambiguity, &differences), finding(differences));
            let mistake = finding.mistake.clone().filter(|mistake| {
                *mistake == Mistake::IgnoredRowCount && ambiguity == Ambiguity::SkippedWork
            });
            Outcome::Inconclusive(reason, Some(Box::new(as_uncertain(finding, mistake))))
        }
    }
}

/// Returns a finding that names no anomaly, because its run may be correct.
pub(crate) fn as_uncertain(mut finding: Finding, mistake: Option<Mistake>) -> Finding {
    finding.events.iter_mut().for_each(|event| event.cycle_step = None);
    Finding { mistake, cycle: None, is_certain: false, ..finding }
}

/// States a crash in the server's own words, or else in the job's.
pub(crate) fn explain_crash(
    crash: &Crash<'_>,
    record: &Record,
    profile: &Profile,
    schedule: Schedule,
) -> Finding {
    let Participant { ending, output, refusal, .. } = &record.instances[crash.instance];
    let (actor, ending) = (
        if crash.instance == A { "A" } else { "B" },
        String::from_iter(ending.iter().map(|(ending, _)| ending.describe())),
    );
    // Most runtimes print a stack or a version after the error itself.
    let own_words = output.iter().rfind(|line| line.contains("Error: ")).or(output.last());
    let message = match (crash.error, own_words) {
        (Some(request), _) => format!("{actor} {ending} after the server reports \"{}\".", request.response),
        (None, Some(line)) => format!("{actor} {ending} after it prints \"{}\".", line.trim()),
        (None, None) => refusal
            .as_ref()
            .map_or(format!("{actor} {ending}."), |text| format!("{actor} responds with \"{text}\".")),
    };
    Finding { message, ..plain_finding(record, profile, schedule, &[]) }
}

fn plain_finding(
    record: &Record,
    profile: &Profile,
    schedule: Schedule,
    differences: &[Difference],
) -> Finding {
    let history = History::of(record, profile, differences);
    // After a crash, the instances run one after the other.
    let race = history.race().filter(|_| !schedule.condition.is_caution());
    let differences = history.ranked_differences(race);
    let (cycle, steps) = race.map(|race| history.describe(race)).unzip();
    let causes = differences.first().map(|first| history.causes_of(first));
    Finding {
        schedule,
        harm: Harm::Error,
        differences,
        cycle,
        message: String::new(),
        events: timeline_of(record, profile, &causes.into_iter().chain(steps).flatten().collect()),
        mistake: None,
        is_certain: false,
        skips_time: record.faults.iter().any(|timed| matches!(timed.fault, Fault::Expiry(_))),
    }
}
