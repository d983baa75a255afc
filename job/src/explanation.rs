//! Turns the verdict on a trial into a finding that a user can act on.
//!
//! The search calls [`outcome_of`] with each verdict of the `comparison` stage. Like that stage, this one is
//! a function of records and starts no process. The anomaly and the mistake that it names never change a
//! verdict.
//!
//! # Example
//!
//! The comparison has found that `accounts.balance` is 990 instead of 980, after these requests:
//!
//! ```text
//! A  SELECT balance FROM accounts WHERE id = 1         1000     [1]
//! B  SELECT balance FROM accounts WHERE id = 1         1000
//! B  UPDATE accounts SET balance = 990 WHERE id = 1             [2]
//! A  UPDATE accounts SET balance = 990 WHERE id = 1             [3]
//! ```
//!
//! 1. `access` parses each request into reads and writes. All four concern `accounts.balance` in row 1.
//! 2. `cycle` finds that A's read missed B's write, and that A then overwrote it: a lost update. It is told
//!    as "A read accounts.balance \[1\], B changed it \[2\], and A wrote a value computed from its old read
//!    \[3\]."
//! 3. `mistake` names the cause in the code. Here the job takes no lock.
//! 4. `timeline` lists the steps of the run, with those numbers.
//!
//! For the failure that decides the audit, `cause` then adds [`Evidence`] from further runs, and the finding is
//! written again: `staleness` compares the answers of its reads, and `source` finds the lines that sent them.
//!
//! `tally` sums up the outcomes of a condition's schedules. `wording` explains an inconclusive trial,
//! `untested` a condition without trials, and `coverage` what the audit has compared.

pub(crate) mod access;
pub(crate) mod coverage;
pub(crate) mod cycle;
pub(crate) mod latent;
pub(crate) mod mistake;
pub(crate) mod source;
pub(crate) mod staleness;
pub(crate) mod tally;
pub(crate) mod timeline;
pub(crate) mod untested;
pub(crate) mod wording;

use std::collections::BTreeSet;

use fencepost_servers::wire::Answer;

use self::cycle::description::Highlights;
use self::cycle::{Basis, History, Race};
use self::mistake::{Named, find_mistake};
use self::source::Locations;
use self::tally::ScheduleOutcome;
use self::timeline::timeline_of;
use self::wording::{explain_ambiguity, flags_for};
use super::comparison::crash::Crash;
use super::comparison::hold::Hold;
use super::comparison::participation::{write_attempts, writes};
use super::comparison::profile::Profile;
use super::comparison::selection::{exact_place, exact_place_of};
use super::comparison::verdict::{Ambiguity, TrialVerdict};
use super::record::exchange::{Exchange, transaction_start};
use super::record::state::{Place, Row};
use super::record::{A, B, Fault, Participant, Record, Trial};
use super::runner::Experiment;
use crate::result::fix::{Anomaly, Cycle};
use crate::result::{Difference, Finding, Harm, Mistake};
use crate::settings::{Allowance, Schedule, Setting};

/// The most requests with the text of the responsible read whose lines are sought.
const SENDERS_MAX: usize = 4;

/// The results of the runs that follow a verdict.
#[derive(Default)]
pub(crate) struct Evidence {
    pub(crate) basis: Basis,
    pub(crate) locations: Locations,
}

/// Returns the outcome of a trial, given its verdict. A failure has a full finding, and an inconclusive
/// result has the reason and an uncertain finding.
pub(crate) fn outcome_of(
    verdict: TrialVerdict,
    trial: Trial,
    profile: &Profile,
    experiment: &Experiment,
) -> ScheduleOutcome {
    let schedule = experiment.schedule;
    let Trial { record, notes } = &trial;
    let finding = |differences: Vec<Difference>| {
        finding_of(record, profile, experiment, &differences, &Evidence::default())
    };
    // Without a cause, the lock may have a lease that the audit has not found.
    let stuck = |cause: Option<String>, differences| Finding {
        harm: Harm::Stuck,
        defect: cause.as_ref().map(|_| Allowance::StuckLock),
        message: cause.unwrap_or_default(),
        ..finding(differences)
    };
    let failed = |finding: Finding| ScheduleOutcome::Failed(Box::new(finding));
    match verdict {
        // An instance that never gets the lock is a failure even if the data is right, so this comes first.
        _ if notes.is_stuck => {
            let extended = "The lock outlives its lease, because each of B's attempts to take it extends it.";
            let cause = experiment.has_waiter.then(|| extended.to_owned());
            failed(stuck(cause.or_else(|| permanent_lock(record, profile, schedule)), Vec::new()))
        }
        // These conditions test a retry, which a real API would refuse again and again.
        TrialVerdict::Serializable(_)
            if schedule.condition.is_caution() && !record.state.reused_keys.is_empty() =>
        {
            let message = latent::reused_key(&record.state).unwrap_or_default();
            failed(Finding {
                harm: Harm::Error,
                message,
                mistake: None,
                is_certain: false,
                ..finding(Vec::new())
            })
        }
        TrialVerdict::Serializable(caveat) => ScheduleOutcome::Passed(Box::new(trial), caveat),
        // The schedule has no expiry, so it is not to blame for damage that an accidental one may have
        // caused.
        _ if notes.has_overrun => ScheduleOutcome::Inconclusive(
            "The data was wrong, but the run took so long that the lease may have expired.".to_owned(),
            None,
        ),
        TrialVerdict::Violation(differences) => failed(match permanent_lock(record, profile, schedule) {
            // The missing work is only the consequence.
            cause @ Some(_) => stuck(cause, differences),
            None => finding(differences),
        }),
        TrialVerdict::CheckFailed(differences) => {
            let message = record.state.failed_check.clone().unwrap_or_default();
            failed(Finding { harm: Harm::FailedCheck, message, ..finding(differences) })
        }
        TrialVerdict::Inconclusive(ambiguity, differences) => {
            let mut reason = explain_ambiguity(&ambiguity, &differences);
            if let Some(place) = place_in_doubt(&ambiguity, record, profile, &differences) {
                let flag = flags_for(Setting::Ignore, [&place].into_iter());
                reason += &format!(
                    " The doubt concerns only {place}. If that holds no data that matters, add {flag}."
                );
            }
            let finding = finding(differences);
            // The run may be correct, so it gets no mistake, except the one that is the very reason for the
            // doubt.
            let mistake = finding.mistake.clone().filter(|mistake| {
                matches!(mistake, Mistake::IgnoredRowCount(_)) && ambiguity == Ambiguity::SkippedWork
            });
            ScheduleOutcome::Inconclusive(reason, Some(Box::new(as_uncertain(finding, mistake))))
        }
    }
}

/// Returns the exact name of the one table or key in which work was skipped or repeated, unless the job changes
/// nothing else.
fn place_in_doubt(
    ambiguity: &Ambiguity,
    record: &Record,
    profile: &Profile,
    differences: &[Difference],
) -> Option<String> {
    let changed: BTreeSet<&Place> = profile.traces.iter().flat_map(|trace| trace.changes.places()).collect();
    let mut names: BTreeSet<String> = differences.iter().map(exact_place_of).collect();
    match ambiguity {
        Ambiguity::SkippedWork => {
            let successful = (0..record.instances.len()).filter(|instance| record.has_succeeded(*instance));
            let rejected: Vec<_> = successful
                .flat_map(|instance| write_attempts(&record.of(instance), profile).rejected)
                .collect();
            let places = changed.iter().filter(|place| rejected.iter().any(|write| write.mentions(place)));
            names.extend(places.map(|place| exact_place(place)));
        }
        Ambiguity::RepeatedWork
            if differences.iter().all(|difference| difference.harm != Harm::Unrefused) => {}
        _ => return None,
    }
    names.first().cloned().filter(|_| names.len() == 1 && changed.len() > 1)
}

/// Returns a sentence on a lock that A has left behind and that has kept B out, if time cannot end it.
fn permanent_lock(record: &Record, profile: &Profile, schedule: Schedule) -> Option<String> {
    let (state, trace, rival) = (&record.state, profile.trace(schedule), record.of(B));
    let mask = &profile.normaliser.mask;
    let remains = |lock: &&Hold| {
        let Some(taken) = &lock.row else { return false };
        let is_lock = |row: &&Row| match row.place.server.is_database() {
            true => (&row.place, &row.key) == (&taken.place, &taken.key),
            // A key that a clean run also leaves is data, even if its name has the pattern of the lock's.
            false => {
                row.place.generalised() == taken.place.generalised()
                    && trace.changes.added().all(|clean| (&clean.place, &clean.key) != (&row.place, &row.key))
            }
        };
        let never_expires = |row: &Row| row.lifetime_names().all(|name| !state.lifetimes.contains_key(&name));
        state.rows.added().filter(is_lock).any(never_expires)
            && !lock.has_unread_date(mask)
            && !rival.iter().any(|sent| lock.has_time_read_by(sent, mask))
    };
    // B never got the lock, or as far as its work, although A had ended.
    let is_shut_out = schedule.condition.is_caution()
        && writes(&rival, profile).is_empty()
        && !rival
            .iter()
            .any(|sent| profile.acquires.has_succeeded(sent) && sent.summary.answer == Answer::Yes);
    let Hold { name, .. } = trace.locks().find(remains).filter(|_| is_shut_out)?;
    Some(format!("The lock ({name}) is left without an expiry, so later runs are refused for ever."))
}

/// Returns a finding that names no anomaly, because its run may be correct.
pub(crate) fn as_uncertain(mut finding: Finding, mistake: Option<Mistake>) -> Finding {
    finding.events.iter_mut().for_each(|event| (event.cycle_step, event.is_key) = (None, false));
    Finding { mistake, cycle: None, defect: None, is_certain: false, ..finding }
}

/// Returns the finding for a crash. It quotes the server's error, or else the job's own output or response.
pub(crate) fn explain_crash(
    crash: &Crash<'_>,
    record: &Record,
    profile: &Profile,
    schedule: Schedule,
) -> Finding {
    let Participant { ending, output, refusal, .. } = &record.instances[crash.instance];
    let actor = if crash.instance == A { "A" } else { "B" };
    let phrase =
        |refusal| ending.as_ref().map(|(ending, _)| ending.describe_with(refusal)).unwrap_or_default();
    let ending = phrase(None);
    // Most runtimes print a stack or a version after the error itself.
    let error_line = output.iter().rfind(|line| line.contains("Error: ")).or(output.last());
    let message = match (crash.error, error_line) {
        (Some(request), _) => format!("{actor} {ending} after the server reports \"{}\".", request.response),
        (None, Some(line)) => format!("{actor} {ending} after it prints \"{}\".", line.trim()),
        (None, None) => format!("{actor} {}.", phrase(refusal.as_ref())),
    };
    let finding = finding_of(record, profile, &Experiment::new(schedule, None), &[], &Evidence::default());
    let defect = crash.is_deadlock.then_some(Allowance::Deadlock);
    Finding { message, harm: Harm::Error, defect, mistake: None, is_certain: false, ..finding }
}

/// Writes the explanation of a finding again, from the evidence of further runs. Its damage stays as it is.
pub(crate) fn explain_again(
    finding: &mut Finding,
    record: &Record,
    profile: &Profile,
    experiment: &Experiment,
    evidence: &Evidence,
) {
    let Finding { harm, differences, events, cycle, mistake, no_line, .. } =
        finding_of(record, profile, experiment, &finding.differences, evidence);
    // These kinds of damage do not come from the differences.
    if ![Harm::Stuck, Harm::FailedCheck, Harm::Error].contains(&finding.harm) {
        finding.harm = harm;
    }
    (finding.mistake, finding.no_line) = (mistake.filter(|_| finding.is_certain), no_line);
    (finding.differences, finding.events, finding.cycle) = (differences, events, cycle);
}

/// Returns the indices of the requests whose lines the explanation or a fix names.
pub(crate) fn essential_requests(
    record: &Record,
    profile: &Profile,
    experiment: &Experiment,
    differences: &[Difference],
    evidence: &Evidence,
) -> BTreeSet<usize> {
    let history = History::of(record, profile, differences, &evidence.basis);
    let Story { race, mut key, .. } = Story::of(&history, profile, experiment, differences, &evidence.basis);
    if let Some(Race { read, .. }) = race {
        let is_alike = |sent: &Exchange| {
            sent.instance == read.sent.instance && sent.id.fingerprint == read.sent.id.fingerprint
        };
        let indexed = record.exchanges.iter().enumerate();
        key.extend(indexed.filter(|(_, sent)| is_alike(sent)).take(SENDERS_MAX).map(|(index, _)| index));
        key.insert(transaction_start(&record.exchanges, read.index));
    }
    key
}

/// The parts of an explanation.
struct Story<'h> {
    race: Option<Race<'h>>,
    cycle: Option<Cycle>,
    mistake: Option<Mistake>,
    /// The differences, with the one that heads the report first.
    differences: Vec<Difference>,
    highlights: Highlights,
    /// The indices of the few requests that the short report shows.
    key: BTreeSet<usize>,
}

impl<'h> Story<'h> {
    fn of(
        history: &'h History<'h>,
        profile: &Profile,
        experiment: &Experiment,
        differences: &[Difference],
        basis: &Basis,
    ) -> Story<'h> {
        let Experiment { schedule, expiry, .. } = experiment;
        // After a kill or a lost response, the instances run one after the other, so there is no race to tell.
        let race = history.race().filter(|_| !schedule.condition.is_caution());
        let named = find_mistake(history, race, profile, *schedule, expiry.as_ref(), differences);
        let (mistake, mentioned) = named.map(|Named { mistake, requests }| (mistake, requests)).unzip();
        let differences = history.ranked_differences(race);
        let (cycle, steps) = race.map(|race| history.describe(race)).unzip();
        let causes = differences.first().map(|first| history.causes_of(first)).unwrap_or_default();

        let mut key: BTreeSet<usize> = steps.as_ref().unwrap_or(&causes).keys().copied().collect();
        if matches!(basis, Basis::Nothing(_)) {
            key.extend(around_stop(history.record));
        }
        // The locks between those requests matter only if the mistake is in them.
        let concerns_lock = !matches!(
            mistake,
            None | Some(
                Mistake::NoLock
                    | Mistake::IgnoredRowCount(_)
                    | Mistake::NoIdempotencyKey
                    | Mistake::DeleteAfterRead(_)
            )
        );
        if let Some((first, last)) = key.first().copied().zip(key.last().copied()).filter(|_| concerns_lock) {
            let mut shown = BTreeSet::new();
            // An instance that polls for the lock is shown once with each answer.
            let is_new_lock = |index: &usize| {
                let sent = &history.record.exchanges[*index];
                (profile.acquires.contains(sent) || profile.releases.contains(sent))
                    && shown.insert((sent.instance, &sent.id.fingerprint, sent.summary.answer))
            };
            key.extend((first..last).filter(is_new_lock));
        }
        key.extend(mentioned.into_iter().flatten());
        // The story may say that the read saw the snapshot that an earlier request took.
        let from_snapshot = race.filter(|Race { read, write, .. }| {
            read.sent.reads_snapshot() && read.sent.ended > write.committed
        });
        key.extend(from_snapshot.map(|race| transaction_start(&history.record.exchanges, race.read.index)));
        let highlights = causes.into_iter().chain(steps.into_iter().flatten()).collect();
        Story { race, cycle, mistake, differences, highlights, key }
    }
}

/// Returns the indices of A's requests just before and after its pause, and of B's first and last in between.
fn around_stop(record: &Record) -> Vec<usize> {
    let exchanges = &record.exchanges;
    let Some(first) = exchanges.iter().position(|sent| sent.instance != A) else { return Vec::new() };
    let after = (first..exchanges.len()).find(|index| exchanges[*index].instance == A);
    [first.checked_sub(1), Some(first), after.map(|after| after - 1), after].into_iter().flatten().collect()
}

/// Returns the finding for some differences that are certainly damage.
fn finding_of(
    record: &Record,
    profile: &Profile,
    experiment: &Experiment,
    differences: &[Difference],
    evidence: &Evidence,
) -> Finding {
    let history = History::of(record, profile, differences, &evidence.basis);
    let Story { cycle, mistake, differences, highlights, key, .. } =
        Story::of(&history, profile, experiment, differences, &evidence.basis);
    // The cycle can show that an update was lost where the value alone does not, as with a text.
    let is_lost_update = cycle.as_ref().is_some_and(|cycle| cycle.anomaly == Anomaly::LostUpdate);
    let harm = |first: &Difference| if is_lost_update && first.is_stored() { Harm::Lost } else { first.harm };
    Finding {
        schedule: experiment.schedule,
        harm: differences.first().map_or(Harm::Different, harm),
        differences,
        cycle,
        message: String::new(),
        events: timeline_of(record, profile, &highlights, &key, evidence),
        mistake,
        no_line: if let Basis::Nothing(reason) = evidence.basis { Some(reason) } else { None },
        defect: None,
        is_certain: true,
        skips_time: record.faults.iter().any(|timed| matches!(timed.fault, Fault::Expiry(_))),
    }
}
