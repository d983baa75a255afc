//! Runs instances one after the other.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

use super::run::{Halt, QUIET, Run, Until};
use super::testbed::Testbed;
use crate::job::comparison::normaliser::Normaliser;
use crate::job::record::exchange::Exchange;
use crate::job::record::serial::{ClockAdvance, Order, SerialRun};
use crate::job::record::state::State;
use crate::job::runner::{Abort, Purpose};

/// The requests after each of which the state is read. Of later ones, that is done only for those of a new fingerprint.
const OBSERVED_MAX: usize = 100;

/// The time for which the data is watched after the responses of a service.
const LATE_WORK_MAX: Duration = Duration::from_secs(3);

/// Runs an order, and learns the secrets in its data.
pub(crate) fn run_serially(
    testbed: &mut Testbed<'_>,
    order: &Order,
    purpose: Purpose,
) -> Result<Vec<SerialRun>, Abort> {
    let turns = run_once(testbed, order, purpose)?;
    let last = turns.last().filter(|_| purpose == Purpose::WarmUp);
    let Some(delay) = last.map(|turn| late_work(testbed, &turn.state)).transpose()?.flatten() else {
        return Ok(turns);
    };
    testbed.quiet += delay + QUIET;
    run_once(testbed, order, purpose)
}

/// An observed run swaps the copies of a service, so that what depends on the process shows as a difference.
fn run_once(testbed: &mut Testbed<'_>, order: &Order, purpose: Purpose) -> Result<Vec<SerialRun>, Abort> {
    let (mut run, mut turns) = (Run::new(testbed, None, purpose == Purpose::WarmUp)?, Vec::new());
    for (index, &program) in order.programs.iter().enumerate() {
        if let Some((_, clock_advance)) = order.clock_advance.as_ref().filter(|(at, _)| *at == index) {
            run.age(clock_advance)?;
        }
        run.add(program, (index + usize::from(purpose != Purpose::Observe)) % 2);
        let observations =
            if purpose == Purpose::Observe { observe(&mut run, index)? } else { BTreeMap::new() };
        run.complete(&[index])?;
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
        order.next_run.into_iter().try_for_each(|program| run.run_again(program))?;
        order.recovery.iter().try_for_each(|clock_advance| run.recovery(clock_advance))?;
        turns.push(SerialRun { state: run.checked_state()?, ..SerialRun::default() });
    }
    run.finish(0)?;
    Ok(turns)
}

/// Returns the time for which a service goes on changing the data after a run has ended in `state`.
fn late_work(testbed: &mut Testbed<'_>, state: &State) -> Result<Option<Duration>, Abort> {
    if testbed.job.request.is_none() && testbed.job.rival_request.is_none() {
        return Ok(None);
    }
    let normaliser = Normaliser::plain(testbed.mask, testbed.job);
    let (started, mut data, mut delay) =
        (Instant::now(), normaliser.normalise(state, &ClockAdvance::default()), None);
    while started.elapsed() < LATE_WORK_MAX {
        thread::sleep(Duration::from_millis(100));
        let Ok(state) = testbed.servers.read()? else { continue };
        let now = normaliser.normalise(&state, &ClockAdvance::default());
        if now != data {
            (data, delay) = (now, Some(started.elapsed()));
        }
    }
    Ok(delay)
}

fn sent(run: &Run<'_, '_>, index: usize) -> Vec<Exchange> {
    run.exchanges(index).into_iter().filter(|it| !it.is_preliminary && it.granted.is_some()).collect()
}

fn observe(run: &mut Run<'_, '_>, index: usize) -> Result<BTreeMap<usize, [State; 2]>, Abort> {
    let (mut observations, mut fingerprints) = (BTreeMap::new(), BTreeSet::new());
    let mut state = Some(run.settled_state()?);
    while run.advance(index, Until::Next)? == Halt::Arrived {
        let Some(Exchange { id, .. }) = run.next_request(index) else { continue };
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
    let numbered =
        exchanges.iter().enumerate().filter_map(|(index, it)| Some((index, observations.remove(&it.id)?)));
    Ok(numbered.collect())
}
