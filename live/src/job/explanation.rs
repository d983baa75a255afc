//! Turns judged records into findings and sentences. Like the comparison, it starts no process.

pub(crate) mod coverage;
pub(crate) mod mistake;
pub(crate) mod story;
pub(crate) mod tally;
pub(crate) mod untested;
pub(crate) mod wording;

use fencepost_scenarios::internal::job::{Condition, Difference, Finding, Harm, Mistake, Schedule};

use self::mistake::find_mistake;
use self::story::story_of;
use self::tally::Outcome;
use self::wording::explain_doubt;
use super::comparison::case::{Doubt, Verdict};
use super::comparison::crash::Crash;
use super::comparison::expiry::Expiry;
use super::comparison::profile::Profile;
use super::record::{A, Participant, Record, Trial};

/// Explains a verdict. `expiry` is the advance of time in the trial.
pub(crate) fn outcome_of(
    verdict: Verdict,
    trial: Trial,
    profile: &Profile,
    schedule: Schedule,
    expiry: Option<&Expiry>,
) -> Outcome {
    let Trial { record, notes } = &trial;
    let finding = |differences: Vec<Difference>| Finding {
        harm: if notes.is_stuck {
            Harm::Stuck
        } else {
            differences.first().map_or(Harm::Different, |first| first.harm)
        },
        mistake: find_mistake(record, profile, schedule, expiry, &differences),
        is_certain: true,
        differences,
        ..plain_finding(record, profile, schedule)
    };
    let failed = |finding: Finding| Outcome::Failed(Box::new(finding));
    match verdict {
        _ if notes.is_stuck => failed(finding(Vec::new())),
        Verdict::Serial(caveat) => Outcome::Passed(Box::new(trial), caveat),
        _ if notes.has_overrun => Outcome::Doubt(
            "The data was wrong, but the run took so long that the lease may have expired.".to_owned(),
            None,
        ),
        Verdict::Broken(differences) => failed(finding(differences)),
        Verdict::Refuted(differences) => {
            let message = record.state.failed_check.clone().unwrap_or_default();
            failed(Finding { harm: Harm::FailedCheck, message, ..finding(differences) })
        }
        Verdict::Doubt(doubt, differences) => {
            let (reason, finding) = (explain_doubt(&doubt, &differences), finding(differences));
            let mistake = finding
                .mistake
                .filter(|mistake| *mistake == Mistake::IgnoredRowCount && doubt == Doubt::SkippedWork);
            Outcome::Doubt(reason, Some(Box::new(Finding { mistake, is_certain: false, ..finding })))
        }
    }
}

/// States a crash in the server's own words, or else in the job's.
pub(crate) fn explain_crash(
    crash: &Crash<'_>,
    record: &Record,
    profile: &Profile,
    schedule: Schedule,
) -> Finding {
    let Participant { ending, output, .. } = &record.instances[crash.instance];
    let (actor, ending) = (
        if crash.instance == A { "A" } else { "B" },
        String::from_iter(ending.iter().map(|(ending, _)| ending.describe())),
    );
    // Most runtimes print a stack or a version after the error itself.
    let own_words = output.iter().rfind(|line| line.contains("Error: ")).or(output.last());
    let message = match (crash.error, own_words) {
        (Some(request), _) => format!("{actor} {ending} after the server reports \"{}\".", request.response),
        (None, Some(line)) => format!("{actor} {ending} after it prints \"{}\".", line.trim()),
        (None, None) => format!("{actor} {ending}."),
    };
    Finding { message, ..plain_finding(record, profile, schedule) }
}

fn plain_finding(record: &Record, profile: &Profile, schedule: Schedule) -> Finding {
    Finding {
        schedule,
        harm: Harm::Error,
        differences: Vec::new(),
        message: String::new(),
        events: story_of(record, profile),
        mistake: None,
        is_certain: false,
        skips_time: schedule.condition == Condition::Expiry,
    }
}
