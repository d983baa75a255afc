//! Runs the search on the recordings of the known jobs, and checks the verdicts against
//! `tests/jobs/VERDICTS.tsv`. `CONTRIBUTING.md` says how to record them again.

use std::error::Error;
use std::fs::{self, File};
use std::io::Read;

use fencepost_reports::exit::Exit;
use fencepost_reports::status::Status;
use flate2::read::GzDecoder;

use super::Recording;
use crate::fix::candidates::candidates_for;
use crate::result::{ConditionResult, JobAudit};
use crate::search::{Scope, run_search};
use crate::settings::{Schedule, Setting};

const JOBS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/jobs");

/// A row of the table.
struct KnownJob {
    name: String,
    /// The exit code, and each decisive condition with its mistake, as in `1 order no-lock`.
    verdict: String,
    /// The job's flags, each as `name=value`.
    flags: Vec<String>,
}

fn known_jobs() -> Vec<KnownJob> {
    let table = fs::read_to_string(format!("{JOBS}/VERDICTS.tsv")).unwrap();
    let parse = |line: &str| {
        let mut columns = line.split('\t').map(str::to_owned);
        KnownJob { name: columns.next().unwrap(), verdict: columns.next().unwrap(), flags: columns.collect() }
    };
    table.lines().skip(1).map(parse).collect()
}

fn known_job(name: &str) -> KnownJob {
    known_jobs().into_iter().find(|job| job.name == name).unwrap()
}

/// Replays a job's recording. Returns the audit, with the candidates for a fix as if none had been tried.
fn judged(job: &KnownJob, prunes: bool, only: Option<Schedule>) -> JobAudit {
    replayed(job, prunes, only).unwrap_or_else(|error| panic!("{}: {error}", job.name))
}

/// Like [`judged`], but fails if the recording is missing or lacks a run.
fn replayed(job: &KnownJob, prunes: bool, only: Option<Schedule>) -> Result<JobAudit, Box<dyn Error>> {
    use Setting::{Allow, Check, Ignore, Only, Require, Rival};
    let (mut audit, mut json) = (JobAudit::untested(&Default::default(), only), String::new());
    for (name, value) in job.flags.iter().filter_map(|flag| flag.split_once('=')) {
        // Only these settings affect the search. The others have had their effect on the recording.
        for setting in [Allow, Check, Ignore, Only, Require, Rival]
            .into_iter()
            .filter(|setting| setting.flag()[2..] == *name)
        {
            audit.job.set(setting, value).unwrap();
        }
    }
    GzDecoder::new(File::open(format!("{JOBS}/recordings/{}.json.gz", job.name))?)
        .read_to_string(&mut json)?;
    let mut recording: Recording<'_> = serde_json::from_str(&json).unwrap();
    let scope = if prunes { Scope::Pruned } else { Scope::Exhaustive };
    let search_result = run_search(&mut recording, &mut audit, scope, &|_, _| {})?;
    if let Some((finding, search_result)) =
        audit.failure().and_then(|result| result.finding.as_ref()).zip(search_result)
    {
        audit.fixes = candidates_for(&audit.job, finding, &search_result, Default::default())
            .into_iter()
            .map(|candidate| candidate.fix)
            .collect();
    }
    Ok(audit)
}

/// Returns an audit's verdict in the form of [`KnownJob::verdict`], without its hyphens.
fn verdict(audit: &JobAudit) -> String {
    let mut words = vec![audit.exit().code().to_string()];
    for result @ ConditionResult { condition, status, finding, .. } in &audit.results {
        if matches!(status, Status::Failed | Status::Inconclusive)
            && (!condition.is_caution() || audit.exit_of(result) != Exit::AsExpected)
        {
            words.push(condition.name().replace('-', ""));
            let mistakes = finding.iter().flat_map(|finding| &finding.mistake);
            words.extend(
                mistakes.map(|mistake| format!("{mistake:?}").split('(').next().unwrap().to_lowercase()),
            );
        }
    }
    words.join(" ")
}

#[test]
fn known_jobs_get_their_verdicts_with_and_without_pruning() {
    let (mut wrong, mut saved_runs) = (Vec::new(), 0);
    for job in known_jobs() {
        let [pruned, full] = match [true, false].map(|prunes| replayed(&job, prunes, None)) {
            [Ok(pruned), Ok(full)] => [pruned, full],
            [Err(error), _] | [_, Err(error)] => {
                wrong.push(format!("{}: {error}", job.name));
                continue;
            }
        };
        let statuses =
            |audit: &JobAudit| audit.results.iter().map(|result| result.status).collect::<Vec<_>>();
        if [&pruned, &full].iter().any(|audit| verdict(audit) != job.verdict.replace('-', ""))
            || statuses(&pruned) != statuses(&full)
        {
            wrong.push(format!("{}: {}, and without pruning {}", job.name, verdict(&pruned), verdict(&full)));
        }
        saved_runs += full.results[0].schedules - pruned.results[0].schedules;
    }
    assert!(wrong.is_empty() && saved_runs > 0, "{wrong:#?}");
}

#[test]
fn a_result_says_what_it_rests_on() {
    for (name, expected) in [
        ("claim_one", "NotTested, explanation: \"No instance took over"),
        ("code_correct", "masked: [\"entries.reference\"]"),
        ("deadlock", "deadlock detected"),
        ("next_position", "duplicate key"),
        ("redeem_code", "harm: Unrefused"),
        ("run_log", "other shares of the same total"),
        ("sweep_last", "later runs finished the work"),
        ("token", "a fencing token skipped a number"),
        ("logged_skip", "logged that it was refused"),
        ("claim_counted", "counted as another attempt"),
        ("claim_logged", "a takeover left records of its own"),
        ("early_snapshot", "B read it from the older snapshot"),
        ("session_level", "B read it from the older snapshot"),
        ("last_row", "took its snapshot before it waited"),
        ("timed_poller", "pauses before GET paused"),
        ("row_lock_before_lease", "The rival waits for a row lock"),
        ("first_run_reference", "creates a record in wallets"),
        ("first_run_only", "The rival fails in every schedule"),
        ("first_run_one_sided", "not every race for an existing record"),
        ("events_pending", "after one more run of the consumer"),
        ("events_billed", "between two writes of the other"),
        ("events_marked_late", "A runs once more"),
        ("events_pair_closed", "before A had changed events"),
        ("events_split", "after one more run of the consumer"),
        ("brief_damage", "expires too soon to show"),
        ("crashing_rival", "The rival fails in every schedule"),
        ("masked_total", "overwrote it after the other had changed it"),
        ("encoded_cart", "overwrote it after the other had changed it"),
        ("lifetime_lost", "actual: \"permanent\", expected: \"set to expire\""),
        ("lifetime_extended", "changes the lifetime of key pass"),
        ("leftover_reveal", "the output that only one gives"),
        ("leftover_append", "payouts.csv gets a line more often"),
        ("leftover_count", "count.txt lacks a change"),
        ("leftover_admit", "the output that only one gives"),
        ("lease_of_weeks", "moved back by eight days"),
        ("host_lock", "Errors, status: NotTested"),
        ("follow_up", "after one more run of the consumer"),
        ("wrong_link", "linked to orders.id (customer = ben)"),
        ("late_expiry", "harm: Stuck"),
        ("probe", "switches: Turns"),
        ("postponed_bill", "spread over the rows"),
        ("follow_up", "Only one of the two programs uses the lock"),
        ("own_secret", "a random value of its own"),
        ("digest_checked", "spread over the rows or calls"),
        ("cache_metrics", "may be metrics"),
        ("all_masked", "Nothing is left to compare"),
        ("check_unfit", "`exit 3` exits with 3"),
        ("get_or_create", "switches: Turns([1, 2, 0])"),
        ("futile_unlock", "frees nothing, because another connection holds the lock"),
        ("wrong_owner", "leaves the lock (lock) in place"),
        ("traced_call_retried", "repeats an idempotency key with a different body"),
        ("status_hash", "not that of the last run (status)"),
        ("fleeting_key", "--ignore 'key quota'"),
    ] {
        let audit = format!("{:?}", judged(&known_job(name), true, None));
        assert!(audit.contains(expected), "{name}: {audit}");
    }
}

#[test]
fn a_deadlock_or_a_permanent_lock_decides_the_exit_code_unless_it_is_allowed() {
    for (name, allowance, expected) in [
        ("deadlock", "deadlock", Exit::Safety),
        ("late_expiry", "stuck-lock", Exit::Liveness),
        ("waiter_extends", "stuck-lock", Exit::Liveness),
        // A duplicate key and an effect that a kill drops stay cautions.
        ("next_position", "deadlock", Exit::AsExpected),
        ("marker_killed", "stuck-lock", Exit::AsExpected),
    ] {
        let mut audit = judged(&known_job(name), true, None);
        audit.job.required.clear();
        assert_eq!(audit.exit(), expected, "{name}");
        audit.job.set(Setting::Allow, allowance).unwrap();
        assert_eq!(audit.exit(), Exit::AsExpected, "{name}");
    }
}

#[test]
fn only_a_release_that_frees_nothing_is_noted() {
    let has_note = |job: &KnownJob| {
        replayed(job, true, None)
            .is_ok_and(|audit| audit.notes.iter().any(|note| note.starts_with("A release")))
    };
    let noted = Vec::from_iter(known_jobs().into_iter().filter(has_note).map(|job| job.name));
    assert_eq!(noted, ["futile_unlock", "wrong_owner"]);
}

#[test]
fn a_read_of_the_catalogue_does_not_shift_the_number_of_a_schedule() {
    let job = known_job("catalogue");
    let failing = |only| judged(&job, true, only).results[0].finding.as_ref().unwrap().schedule;
    let schedule = failing(None);
    assert_eq!((schedule.to_string().as_str(), failing(Some(schedule))), ("order:2", schedule));
}

#[test]
fn a_failure_has_its_anomaly_its_business_data_and_a_fitting_candidate() {
    for (name, anomaly, place, candidate) in [
        ("code_racy", "LostUpdate", "wallets", "WHERE id = 1 FOR UPDATE"),
        ("early_release", "LostUpdate", "accounts", "Release the lock (lock:1)"),
        ("transfer_from_snapshot", "LostUpdate", "accounts", "WHERE id = 2 FOR UPDATE"),
        ("with_heartbeat", "LostUpdate", "total", "[]"),
        ("sign_up", "DuplicateInsert", "guests", "ON guests ((lower(email)))"),
        ("next_number", "DuplicateInsert", "receipts", "ON receipts (year, number)"),
        (
            "overlap",
            "WriteSkew",
            "bookings",
            "(room WITH =, tstzrange(starts, ends) WITH &&) WHERE (NOT is_cancelled)",
        ),
        ("on_call", "WriteSkew", "staff", "SERIALIZABLE"),
        ("redeem_code", "CheckThenAct", "codes", "pg_advisory_lock"),
        ("unkeyed_call", "CheckThenAct", "POST /calls", "Idempotency-Key"),
        ("statement", "ReadSkew", "job_runs", "REPEATABLE READ"),
        ("statement", "ReadSkew", "job_runs", "in the other program"),
        ("deadlock", "Deadlock", "", "pg_advisory_xact_lock"),
    ] {
        let audit = judged(&known_job(name), true, None);
        let finding = audit.failure().unwrap().finding.as_ref().unwrap();
        let (cycle, fixes) = (finding.cycle.as_ref().expect(name), format!("{:?}", audit.fixes));
        let first = finding.differences.first().map_or("", |first| &first.place);
        assert_eq!((format!("{:?}", cycle.anomaly).as_str(), first), (anomaly, place), "{name}");
        assert!(fixes.contains(candidate), "{name}: {fixes}");
        for step in 1..=4 {
            let is_marked = finding.events.iter().any(|event| event.cycle_step == Some(step));
            assert_eq!(cycle.story.contains(&format!("[{step}]")), is_marked, "{name}");
        }
    }
}
