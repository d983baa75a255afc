//! Runs instances one after the other, which gives the results with which concurrent runs are compared.
//!
//! The search supplies an [`Order`], and gets a [`SerialRun`] for each instance in it. Two purposes add to
//! that. A warm-up measures how long a service goes on working after its response. An observed run reads the
//! data after each request, from which the search learns which requests write and which take locks.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

use super::run::{Halt, QUIET, Run, Until};
use super::testbed::Testbed;
use crate::comparison::normaliser::Normaliser;
use crate::record::exchange::Exchange;
use crate::record::serial::{ClockAdvance, Order, SerialRun};
use crate::record::state::{Row, State};
use crate::record::{Ending, Program};
use crate::runner::{Abort, Purpose};

/// The number of requests after each of which the state is read. Each reading queries every server, so beyond
/// this only a request with a new fingerprint is observed.
const OBSERVED_MAX: usize = 100;

/// The number of requests, or of changed rows, after which repeated runs end. One more run as large as all
/// before it must still be within the limits on both.
const REPEATED_SIZE_MAX: usize = 4_000;
/// The time for which the data is watched after the responses of a service.
const LATE_WORK_MAX: Duration = Duration::from_secs(3);
/// The interval at which the data is read during that time.
const LATE_WORK_SAMPLING: Duration = Duration::from_millis(100);

/// Runs an order, and learns the secrets in its data.
pub(crate) fn run_serially(
    testbed: &mut Testbed<'_>,
    order: &Order,
    purpose: Purpose,
) -> Result<Vec<SerialRun>, Abort> {
    testbed.may_work_late = false;
    let turns = run_once(testbed, order, purpose)?;
    // The wait takes real time, and a fix or a second search on the same data changes nothing about it.
    let is_new =
        purpose == Purpose::WarmUp && testbed.watched_orders.insert((order.clone(), testbed.is_equal));
    let last = turns.last().filter(|_| is_new);
    let Some(delay) = last.map(|turn| late_work(testbed, &turn.state)).transpose()?.flatten() else {
        return Ok(turns);
    };
    // The run was ended before the service had finished. This run and all later ones must wait longer.
    testbed.pace.quiet += delay + QUIET;
    run_once(testbed, order, purpose)
}

/// Runs programs one after the other until `is_enough` says so of the results so far, or until the data or
/// the number of requests nears the limits of a run. The user's checks are not run.
///
/// A run that breaks a limit, as by hanging, is the last, and counts as killed.
pub(crate) fn run_repeatedly(
    testbed: &mut Testbed<'_>,
    programs: &[Program],
    starts_early: bool,
    is_enough: impl Fn(&[SerialRun]) -> bool,
) -> Result<Vec<SerialRun>, Abort> {
    let (mut run, mut turns) = (Run::new(testbed, None, false)?, Vec::<SerialRun>::new());
    let mut next = programs.first().map(|program| run.add(*program, 0));
    while let Some(index) = next {
        next = programs.get(index + 1).map(|program| run.add(*program, (index + 1) % 2));
        // The next process gets as far as its first request meanwhile, which saves most of its time.
        if let Some(early) = next.filter(|next| starts_early && !run.is_service(*next)) {
            run.start(index)?;
            run.start(early)?;
        }
        let is_killed = match run.complete(&[index]) {
            Err(Abort::Limit(..)) => true,
            result => result.map(|()| false)?,
        };
        if is_killed {
            run.kill(index);
        }
        let state = run.settled_state()?;
        state.rows.learn_secrets(run.testbed.secrets);
        turns.push(SerialRun {
            state,
            exchanges: sent(&run, index),
            ending: run.ending(index).cloned(),
            ..SerialRun::default()
        });

        let requests: usize = turns.iter().map(|turn| turn.exchanges.len()).sum();
        if is_killed
            || is_enough(&turns)
            || requests.max(turns[index].state.rows.iter().count()) > REPEATED_SIZE_MAX
        {
            break;
        }
    }
    run.finish(0)?;
    Ok(turns)
}

/// Resets the data, and runs an order.
fn run_once(testbed: &mut Testbed<'_>, order: &Order, purpose: Purpose) -> Result<Vec<SerialRun>, Abort> {
    let (mut run, mut turns) = (Run::new(testbed, None, purpose == Purpose::WarmUp)?, Vec::new());
    for (index, &program) in order.programs.iter().enumerate() {
        if let Some((_, clock_advance)) = order.clock_advance.as_ref().filter(|(at, _)| *at == index) {
            run.age(clock_advance)?;
        }
        // An observed run swaps the copies of a service, so that a value that depends on the process differs
        // between serial runs, and is masked.
        let side = (index + usize::from(purpose != Purpose::Observe)) % 2;
        run.add(program, side);
        let observations =
            if purpose == Purpose::Observe { observe(&mut run, index)? } else { BTreeMap::new() };
        run.complete(&[index])?;
        if index == 0 && run.is_service(index) {
            let has_succeeded = run.ending(index).is_some_and(Ending::is_success);
            run.testbed.first_responses.insert((program, has_succeeded));
        }
        let state = run.checked_state()?;
        state.rows.learn_secrets(run.testbed.secrets);
        let (ending, output, exchanges) = (run.ending(index).cloned(), run.output(index), sent(&run, index));
        turns.push(SerialRun {
            state,
            exchanges,
            observations,
            ending,
            output,
            refusal: run.refusal(index),
            longest_sleep: run.longest_sleep,
        });
    }
    if order.next_run.is_some() || order.recovery.is_some() {
        if let Some(program) = order.next_run {
            run.run_again(program)?;
        }
        if let Some(clock_advance) = &order.recovery {
            run.recovery(clock_advance)?;
        }
        turns.push(SerialRun { state: run.checked_state()?, ..SerialRun::default() });
    }
    run.finish(0)?;
    Ok(turns)
}

/// Returns the time for which a service goes on changing the data after a run has ended in `state`, or `None`
/// if it does not.
fn late_work(testbed: &mut Testbed<'_>, state: &State) -> Result<Option<Duration>, Abort> {
    if testbed.job.request.is_none() && testbed.job.rival_request.is_none() {
        return Ok(None);
    }
    let normaliser = Normaliser::plain(testbed.mask, testbed.job);
    let started = Instant::now();
    let mut data = normaliser.normalise(state, &ClockAdvance::default());
    let (lifetimes, mut delay) = (&state.lifetimes, None);
    // The amount of traffic at the last reading. The data cannot change without any.
    let mut seen = None;
    // A request that is already under way shows at once.
    let limit = if testbed.may_work_late { LATE_WORK_MAX } else { 2 * LATE_WORK_SAMPLING };
    while started.elapsed() < if delay.is_some() { LATE_WORK_MAX } else { limit } {
        thread::sleep(LATE_WORK_SAMPLING);
        let traffic = Some(testbed.servers.gate.log().traffic);
        if traffic == seen {
            continue;
        }
        let Ok(state) = testbed.servers.read()? else { continue };
        seen = traffic;
        let current = normaliser.normalise(&state, &ClockAdvance::default());
        // A key that expires is no work of the service.
        let has_expired = |(row, count): (&Row, i64)| {
            count < 0 && row.lifetime_names().any(|name| lifetimes.contains_key(&name))
        };
        if !current.minus(&data).iter().all(has_expired) {
            delay = Some(started.elapsed());
        }
        data = current;
    }
    Ok(delay)
}

/// Returns the requests of an instance that were granted, except those that the server wanted in another
/// form.
fn sent(run: &Run<'_, '_>, index: usize) -> Vec<Exchange> {
    run.exchanges(index)
        .into_iter()
        .filter(|exchange| !exchange.is_preliminary && exchange.granted.is_some())
        .collect()
}

/// Runs an instance one request at a time. Returns the state before and after each observed request, by its
/// index among those that were [`sent`].
fn observe(run: &mut Run<'_, '_>, index: usize) -> Result<BTreeMap<usize, [State; 2]>, Abort> {
    let (mut observations, mut fingerprints) = (BTreeMap::new(), BTreeSet::new());
    // The state after one request serves as that before the next. It is `None` after an unobserved request.
    let mut state = Some(run.settled_state()?);
    let hang_time = run.hang_time();
    while run.advance(index, Until::Next)? == Halt::Arrived {
        let Some(Exchange { id, .. }) = run.next_request(index) else { continue };
        // The request repeats an earlier one, so the instance is polling and not merely slow.
        if hang_time.is_some_and(|time| Instant::now() > time) && fingerprints.contains(&id.fingerprint) {
            run.kill(index);
            break;
        }
        let is_observed = fingerprints.insert(id.fingerprint.clone()) || observations.len() < OBSERVED_MAX;
        let before = match state.take() {
            None if is_observed => run.state()?,
            known => known.filter(|_| is_observed),
        };
        if run.advance(index, Until::Step)? == Halt::Idle {
            break;
        }
        if let Some(before) = before {
            // While a table is locked, its changes are not committed either.
            let after = run.state()?.unwrap_or_else(|| before.clone());
            state = Some(after.clone());
            // The last is kept if the server expects the request in another form.
            observations.insert(id, [before, after]);
        }
    }
    run.retire(index);
    let exchanges = sent(run, index);
    let numbered = exchanges
        .iter()
        .enumerate()
        .filter_map(|(index, exchange)| Some((index, observations.remove(&exchange.id)?)));
    Ok(numbered.collect())
}
