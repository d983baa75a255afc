//! Learns a job's normal behaviour before the search begins, or finds out why it cannot be tested.
//!
//! The serial runs are the specification: a concurrent run is correct if it ends as one of them does. They
//! must therefore succeed, change some data, and agree with each other once times and random values are
//! masked. A job that fails any of those tests gets an [`Obstacle`], with advice for the user.
//!
//! A few concurrent runs then show which records are locks. A key that A sets and deletes again could be a
//! lock or a heartbeat, and is a lock only if it makes B wait or give up.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_input::shell::quoted;
use fencepost_servers::process::Error as ProcessError;

use super::later_runs::unraced_place;
use super::plan::{Stage, stages};
use crate::comparison::footprint::Footprint;
use crate::comparison::hold::Hold;
use crate::comparison::leftovers::LeftoverMasks;
use crate::comparison::normaliser::Normaliser;
use crate::comparison::profile::Profile;
use crate::comparison::selection::exact_name_of;
use crate::comparison::trace::Trace;
use crate::error::Error;
use crate::explanation::wording::flags_for;
use crate::record::exchange::{Exchange, Server};
use crate::record::mask::Mask;
use crate::record::serial::{Order, SerialRun, SerialRuns};
use crate::record::state::{Place, Rows};
use crate::record::{Ending, JOB, ServerInfo, Trial};
use crate::result::Obstacle;
use crate::runner::{Abort, Experiment, Purpose, Runner};
use crate::settings::{Job, Schedule, Setting};

/// The exit codes of a shell for a command that it cannot run.
const NOT_A_COMMAND: [i32; 2] = [126, 127];
/// The most places that are listed when `--only` matches none of them.
const LISTED_PLACES_MAX: usize = 10;
const NO_CONNECTION: &str = "It must take the addresses of its servers from REDIS_URL and DATABASE_URL, or from variables such as PGHOST and REDIS_PORT.";

/// The knowledge about a job with which a search begins.
pub(crate) struct Calibration {
    pub(crate) profile: Profile,
    pub(crate) serial_runs: SerialRuns,
    pub(crate) server_info: ServerInfo,
    /// The trials that have been run but not yet judged, by the key of their experiment.
    pub(crate) unjudged: BTreeMap<String, Trial>,
    /// The place of a record that the prepared data lacks, and for which the instances therefore cannot race.
    pub(crate) unraced: Option<Place>,
}

/// The reason why there is no calibration.
pub(crate) enum Untestable {
    /// The job is unsuitable. The audit still reports that, as inconclusive.
    Obstacle(Box<Obstacle>),
    /// The audit ends with an error.
    Fatal(Error),
}

fn obstacle(problem: &str, advice: &str, output: &[String]) -> Untestable {
    let (problem, advice) = (problem.to_owned(), advice.to_owned());
    Untestable::Obstacle(Box::new(Obstacle {
        problem,
        advice,
        output: output.to_vec(),
        differences: Vec::new(),
    }))
}

impl From<Abort> for Untestable {
    fn from(abort: Abort) -> Untestable {
        match abort {
            Abort::Fatal(error) => Untestable::Fatal(error),
            Abort::Limit(problem, output) => obstacle(
                &format!("Without a rival, an instance {problem}."),
                "It must do a small piece of work, and then exit, respond, or poll without changing the data. If it is slow, \
                 raise --timeout. A service needs --request, and a client of MySQL needs --server mysql.",
                &output,
            ),
        }
    }
}

impl Calibration {
    /// Runs each order of two instances at least twice, because only a repetition shows which values vary.
    pub(crate) fn run(runner: &mut dyn Runner, job: &Job) -> Result<Calibration, Untestable> {
        let rival = usize::from(job.has_rival());
        let orders = BTreeSet::from([[JOB, rival], [rival, JOB]].map(|programs| Order::of(&programs)));
        let (mut control_runs, mut serial_runs) = (SerialRuns::new(), SerialRuns::new());
        for order in &orders {
            runner.run_into(&mut control_runs, order, Purpose::WarmUp)?;
        }
        for order in &orders {
            runner.run_into(&mut serial_runs, order, Purpose::Observe)?;
        }
        let server_info = runner.server_info()?;
        check_endings(&serial_runs, &server_info)?;
        // The IDs that the warm-up has skipped may have changed what the job does. If so, it is no fair
        // control, and ordinary runs replace it.
        let outline = |serial: &SerialRun| {
            (serial.ending.clone(), serial.state.rows.growth(), serial.state.rows.iter().count())
        };
        if control_runs.values().map(outline).ne(serial_runs.values().map(outline)) {
            for order in &orders {
                runner.run_into(&mut control_runs, order, Purpose::Compare)?;
            }
        }
        let mask = Mask { origin: server_info.origin, ..Mask::default() };
        let learn = |traces: Vec<Trace>| {
            let mut normaliser = Normaliser::new(mask, job, &traces, &serial_runs, &server_info);
            let unstable = normaliser.reconcile([&control_runs, &serial_runs]);
            normaliser.learn_links([&control_runs, &serial_runs]);
            normaliser.leftovers = LeftoverMasks::learn(mask, [&control_runs, &serial_runs]);
            (Profile::new(traces, normaliser, &serial_runs), unstable)
        };
        // Finding the locks takes a profile, and locks are left out of the comparison, which changes that
        // profile. It is therefore learnt twice.
        let turns = orders.iter().flat_map(|order| [order.prefix(1), order.clone()]);
        let (mut draft, _) = learn(turns.map(|order| Trace::new(&order, &serial_runs, &mask)).collect());
        let unjudged = find_locks(runner, &mut draft, job.has_rival())?;
        let (profile, mut differences) = learn(draft.traces);
        if !differences.is_empty() {
            differences.dedup();
            let problem =
                "Two serial runs leave different rows, so there is nothing to compare a concurrent run with."
                    .to_owned();
            let advice = format!(
                "If that data may differ, add {}, or name the data that matters with --only.",
                flags_for(Setting::Ignore, differences.iter().map(exact_name_of))
            );
            return Err(Untestable::Obstacle(Box::new(Obstacle {
                problem,
                advice,
                differences,
                output: Vec::new(),
            })));
        }
        check_data(job, &profile, &serial_runs)?;
        let unraced = unraced_place(runner, &profile)?;
        Ok(Calibration { profile, serial_runs, server_info, unjudged, unraced })
    }
}

/// Pauses A just after it has taken each kind of hold, and marks the holds that deter B as locks.
///
/// Returns the trials by the key of their experiment, so that the search need not run them again.
fn find_locks(
    runner: &mut dyn Runner,
    profile: &mut Profile,
    has_rival: bool,
) -> Result<BTreeMap<String, Trial>, Abort> {
    // One trial stands for all holds that the same request takes in one table or family of keys.
    let kind = |hold: &Hold, trace: &Trace| {
        (trace.acquire(hold).id.fingerprint.clone(), hold.row.as_ref().map(|row| row.place.generalised()))
    };
    let (mut trials, mut tried, mut locks) = (BTreeMap::new(), BTreeSet::new(), BTreeSet::new());
    for Stage { base, trace } in stages(profile, has_rival) {
        let may_be_lock =
            |hold: &&Hold| !hold.blocks_rival && (hold.is_released || profile.is_short_lived(hold));
        for hold in trace.holds.iter().filter(may_be_lock) {
            let experiment = Experiment::new(Schedule { stop: Some(hold.from + 1), ..base }, None);
            if hold.from + 1 == trace.exchanges.len() || !tried.insert(kind(hold, trace)) {
                continue;
            }
            // One request can take several holds, which then share a trial.
            let result = match trials.remove(&experiment.key()) {
                Some(trial) => Ok(Some(trial)),
                None => runner.trial(profile, &experiment),
            };
            let trial = match result {
                Ok(Some(trial)) => trial,
                // The search runs this schedule again, and reports that.
                Ok(None) | Err(Abort::Limit(..)) => continue,
                Err(fatal) => return Err(fatal),
            };
            if Footprint::of(&trial).is_blocked_by((hold, trace), profile.rival_trace(base)) {
                locks.insert(kind(hold, trace));
            }
            trials.insert(experiment.key(), trial);
        }
    }
    for trace in &mut profile.traces {
        for index in 0..trace.holds.len() {
            trace.holds[index].blocks_rival |= locks.contains(&kind(&trace.holds[index], trace));
        }
    }
    Ok(trials)
}

fn advice_after_failure(server_info: &ServerInfo, exchanges: &[Exchange]) -> &'static str {
    // A job that ends on the response to a call has not missed a table.
    match server_info.has_tables || exchanges.last().is_some_and(|sent| sent.server == Server::Http) {
        true => "It must succeed once on the prepared data, and finish its work before it ends.",
        false => "The database is empty. If it needs tables, add --schema or --setup.",
    }
}

/// Returns the `advice` for a run that has failed or done nothing, and names `--http-response` if the run has
/// called an endpoint, whose body it may have been unable to use. A server's error is the likelier cause.
fn with_advice_on_calls(advice: &str, exchanges: &[Exchange]) -> String {
    let call = exchanges.iter().rfind(|sent| sent.server == Server::Http);
    let Some(call) = call.filter(|_| !exchanges.iter().any(Exchange::is_error)) else {
        return advice.to_owned();
    };
    let target = call.text.split([' ', '?']).take(2).collect::<Vec<_>>().join(" ");
    let on_call = format!(
        "Its last call to an endpoint of --http was {target}. If it needs other fields in the response, add --http-response {}.",
        quoted(&format!("{target} {{\"field\": \"value\"}}"))
    );
    format!("{on_call} {advice}")
}

/// Refuses a job that does not work even when it runs alone, or that fails the user's checks without a race.
///
/// One successful run of each program is enough, because a correct job may refuse its second run.
fn check_endings(serial_runs: &SerialRuns, server_info: &ServerInfo) -> Result<(), Untestable> {
    for (program, name) in ["job", "rival"].into_iter().enumerate() {
        let mut runs = serial_runs
            .iter()
            .filter(|(order, _)| order.programs.last() == Some(&program))
            .map(|(_, serial)| serial);
        let Some(SerialRun { ending: Some(ending), output, refusal, exchanges, .. }) = runs.clone().next()
        else {
            continue;
        };
        if matches!(ending, Ending::Exited(Some(code)) if NOT_A_COMMAND.contains(code)) {
            let problem = format!("the shell cannot run the {name}: it {}", ending.describe());
            return Err(Untestable::Fatal(ProcessError::Failed { problem, tail: output.clone() }.into()));
        }
        let error = exchanges.iter().find(|sent| sent.is_error());
        let cause = error
            .map(|sent| format!(" The server reported \"{}\" for: {}", sent.response, sent.shown))
            .unwrap_or_default();
        if let Some(refusal) = refusal.as_ref().filter(|_| !runs.clone().any(SerialRun::has_succeeded)) {
            let advice = match ending {
                Ending::Responded(Some(401 | 403)) => {
                    "Pass credentials with --header, or log in with --prepare."
                }
                Ending::Responded(Some(..500)) => {
                    "Correct the request, or create the data that it needs with --prepare."
                }
                _ if !server_info.has_connected => NO_CONNECTION,
                _ => advice_after_failure(server_info, exchanges),
            };
            let request =
                if let Ending::Raised(_) = ending { name } else { ["request", "second request"][program] };
            return Err(obstacle(
                &format!("The {request} fails even when it runs alone: {refusal}.{cause}"),
                &with_advice_on_calls(advice, exchanges),
                output,
            ));
        }
        if !server_info.has_connected {
            let problem =
                format!("The job {} and connects to none of the audit's servers.", ending.describe());
            // A job that fails this early may not have started at all, as when its script is missing.
            let cause = if ending.is_success() { "" } else { "Its output may say why. " };
            return Err(obstacle(&problem, &format!("{cause}{NO_CONNECTION}"), output));
        }
        if !runs.clone().any(SerialRun::has_succeeded) {
            return Err(obstacle(
                &format!("The {name} {} even when it runs alone.{cause}", ending.describe()),
                &with_advice_on_calls(advice_after_failure(server_info, exchanges), exchanges),
                output,
            ));
        }
        if program > JOB && runs.all(|serial| serial.exchanges.is_empty()) {
            let advice = "Like the job, it must take their addresses from its environment.";
            return Err(obstacle(
                "The rival reads and writes no data on the audit's servers.",
                advice,
                output,
            ));
        }
    }
    let Some((order, failure)) =
        serial_runs.iter().find_map(|(order, serial)| Some((order, serial.state.failed_check.as_ref()?)))
    else {
        return Ok(());
    };
    let runs = if order.programs.len() == 1 { "one run" } else { "two serial runs" };
    let advice = "A check must hold after every serial run. A query holds if it returns only true, as `SELECT NOT EXISTS (...)` \
                  does, and a command if it exits with 0.";
    Err(obstacle(&format!("{failure} That is after {runs}, without any race."), advice, &[]))
}

/// Refuses a job of which nothing would be compared or checked, because it would pass whatever it did.
fn check_data(job: &Job, profile: &Profile, serial_runs: &SerialRuns) -> Result<(), Untestable> {
    let has_changes = serial_runs.values().any(|serial| serial.state.rows != Rows::default());
    let masked = profile.normaliser.noise.names().into_iter().collect::<Vec<_>>().join(", ");
    if let Some(name) = job.selected.iter().find(|name| !profile.normaliser.selection.has_matched(name)) {
        let places: BTreeSet<String> = serial_runs
            .values()
            .flat_map(|serial| serial.state.rows.places())
            .map(|place| place.generalised().name.replace('#', "*"))
            .collect();
        let places = places.into_iter().take(LISTED_PLACES_MAX).collect::<Vec<_>>().join(", ");
        let advice = if has_changes {
            format!("The job changes {places}.")
        } else {
            "The job changes no data at all.".to_owned()
        };
        Err(obstacle(&format!("--only {name} matches nothing that a serial run changes."), &advice, &[]))
    } else if profile.has_data(serial_runs) || has_changes && !job.checks.is_empty() {
        Ok(())
    } else if masked.is_empty() {
        let advice = "Prepare work for it with --schema or --setup, and pass the variable of each HTTP service that it \
                      calls to --http. Locks, times, UUIDs, keys that expire during a run, and what --ignore names do not count as data.";
        let first_run = &serial_runs[&Order::of(&[JOB])];
        Err(obstacle(
            if has_changes {
                "The job changes no data that the audit compares."
            } else {
                "The job changes no row or key and makes no call."
            },
            &with_advice_on_calls(advice, &first_run.exchanges),
            &first_run.output,
        ))
    } else {
        let problem = format!(
            "Nothing is left to compare: the job changes only {masked}, which differs between identical serial runs."
        );
        Err(obstacle(&problem, "State what must hold with --check, or give the job fixed inputs.", &[]))
    }
}
