//! Runs instances one after the other. What they leave behind is the only specification.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::bench::{Bench, Program};
use super::exchange::Exchange;
use super::instance::Ending;
use super::run::{Abort, Halt, Run, Until};
use super::servers::Gap;
use super::state::State;
use super::trace::Trace;

/// The requests after each of which the state is read. Of later ones, that is done only for those of a new shape.
const OBSERVED_MAX: usize = 100;

/// A serial order of instances.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Order {
    pub(super) programs: Vec<Program>,
    /// The time that passes before the instance with this index.
    pub(super) gap: Option<(usize, Gap)>,
}

impl Order {
    pub(super) fn of(programs: &[Program]) -> Order {
        Order { programs: programs.to_vec(), gap: None }
    }

    pub(super) fn prefix(&self, length: usize) -> Order {
        Order { programs: self.programs[..length].to_vec(), gap: self.gap.clone().filter(|it| it.0 < length) }
    }
}

/// The state after an order, and what its last instance has done.
#[derive(Default)]
pub(super) struct Serial {
    pub(super) state: State,
    pub(super) exchanges: Vec<Exchange>,
    pub(super) has_succeeded: bool,
}

/// The result of each of some orders.
pub(super) type States = BTreeMap<Order, Serial>;

/// One instance of a serial run.
pub(super) struct Turn {
    pub(super) ending: Option<Ending>,
    pub(super) output: Vec<String>,
    pub(super) longest_sleep: Duration,
    /// Its requests, if the run was observed.
    pub(super) trace: Option<Trace>,
}

/// Runs an order, and adds the state after each of its instances. An observed run also swaps the copies of a service,
/// so that what depends on the process shows as a difference.
pub(super) fn run(
    bench: &mut Bench<'_>,
    order: &Order,
    is_observed: bool,
    states: &mut States,
) -> Result<Vec<Turn>, Abort> {
    let (mut run, mut turns) = (Run::new(bench, None)?, Vec::new());
    states.insert(Order::default(), Serial::default());
    for (index, &program) in order.programs.iter().enumerate() {
        if let Some((_, gap)) = order.gap.as_ref().filter(|it| it.0 == index) {
            run.age(gap)?;
        }
        run.add(program, (index + usize::from(!is_observed)) % 2);
        let trace = is_observed.then(|| observe(&mut run, index, program)).transpose()?;
        run.complete(&[index])?;
        let (ending, output) = (run.ending(index).cloned(), run.output(index));
        let (exchanges, has_succeeded) = (sent(&run, index), ending.as_ref().is_some_and(Ending::is_success));
        states.insert(
            order.prefix(index + 1),
            Serial { state: run.settled_state()?, exchanges, has_succeeded },
        );
        turns.push(Turn { ending, output, longest_sleep: run.longest_sleep, trace });
    }
    run.finish(0)?;
    Ok(turns)
}

fn sent(run: &Run<'_, '_>, index: usize) -> Vec<Exchange> {
    run.exchanges(index).into_iter().filter(|it| !it.is_preliminary && it.granted.is_some()).collect()
}

fn observe(run: &mut Run<'_, '_>, index: usize, program: Program) -> Result<Trace, Abort> {
    let (mut observations, mut shapes) = (BTreeMap::new(), BTreeSet::new());
    let mut state = Some(run.settled_state()?);
    while run.advance(index, Until::Next)? == Halt::Arrived {
        let Some(Exchange { stop, .. }) = run.next_request(index) else { continue };
        let is_observed = shapes.insert(stop.shape.clone()) || observations.len() < OBSERVED_MAX;
        let before = match state.take() {
            None if is_observed => run.state()?,
            known => known.filter(|_| is_observed),
        };
        run.advance(index, Until::Step)?;
        if let Some(before) = before {
            // While a table is locked, its changes are not committed either.
            let after = run.state()?.unwrap_or_else(|| before.clone());
            state = Some(after.clone());
            // The last is kept if the server expects the request in another form.
            observations.insert(stop, [before, after]);
        }
    }
    let exchanges = sent(run, index);
    let numbered =
        exchanges.iter().enumerate().filter_map(|(index, it)| Some((index, observations.remove(&it.stop)?)));
    let observations = numbered.collect();
    Ok(Trace::new(program, exchanges, observations, &run.bench.mask))
}
