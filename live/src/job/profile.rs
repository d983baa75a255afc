//! What serial runs show about a job: whether it can be tested, which data counts, and what each request does.

use std::collections::{BTreeMap, BTreeSet};
use std::thread;
use std::time::{Duration, Instant};

use fencepost_scenarios::internal::job::{Difference, Obstacle, Setting, arguments};
use fencepost_scenarios::internal::quoted;

use super::bench::{Bench, Program};
use super::compare::differences;
use super::exchange::Exchange;
use super::instance::Ending;
use super::lens::Lens;
use super::mask::Mask;
use super::run::{Abort, QUIET};
use super::serial::{self, Order, Serial, States, Turn};
use super::state::{Row, Rows, State};
use super::trace::{Lifetime, Trace};
use super::watch::Habits;
use crate::wire::Answer;
use crate::{Error, ProcessError};

/// The exit codes of a shell for a command that it cannot run.
const NOT_A_COMMAND: [i32; 2] = [126, 127];
/// The time for which the data is watched after the responses of a service.
const LATE_WORK_MAX: Duration = Duration::from_secs(3);

/// The shapes of some requests, each with the responses that it got when it had an effect.
#[derive(Default)]
pub(super) struct Shapes(BTreeMap<String, BTreeSet<Answer>>);

impl Shapes {
    fn add(&mut self, exchange: &Exchange) {
        self.0.entry(exchange.stop.shape.clone()).or_default().insert(exchange.summary.answer);
    }

    pub(super) fn contains(&self, exchange: &Exchange) -> bool {
        self.0.contains_key(&exchange.stop.shape)
    }

    /// Returns `true` if an exchange is one of them, and has got such a response.
    pub(super) fn has_succeeded(&self, exchange: &Exchange) -> bool {
        self.0.get(&exchange.stop.shape).is_some_and(|it| it.contains(&exchange.summary.answer))
    }
}

pub(super) struct Profile {
    /// The job alone, the instance that follows it, and with a rival the same in the other order.
    pub(super) traces: Vec<Trace>,
    pub(super) lens: Lens,
    pub(super) habits: Habits,
    /// Whether a service responds with a redirect, which counts as a success.
    pub(super) is_redirected: bool,
    pub(super) acquires: Shapes,
    pub(super) releases: Shapes,
    /// The requests that change the data, and those of each trace that has any.
    pub(super) writes: Shapes,
    pub(super) work: Vec<(Program, BTreeSet<String>)>,
    /// The place and the name of each difference between the prepared data and that after a serial run.
    pub(super) touched: BTreeSet<(String, String)>,
    /// The names of the values that each run increases by one, as it would a fencing token, or sets to 0 or 1.
    pub(super) counters: BTreeSet<String>,
    /// The amount by which a second run changes each number that it changes.
    pub(super) steps: BTreeMap<String, f64>,
}

/// The reason why there is no profile.
pub(super) enum Refusal {
    Obstacle(Box<Obstacle>),
    Fatal(Error),
}

fn obstacle(problem: &str, advice: &str, output: &[String]) -> Refusal {
    let (problem, advice) = (problem.to_owned(), advice.to_owned());
    Refusal::Obstacle(Box::new(Obstacle {
        problem,
        advice,
        output: output.to_vec(),
        differences: Vec::new(),
    }))
}

impl From<Abort> for Refusal {
    fn from(abort: Abort) -> Refusal {
        match abort {
            Abort::Fatal(error) => Refusal::Fatal(error),
            Abort::Limit(problem, output) => obstacle(
                &format!("Without a rival, an instance {problem}."),
                "It must do a small piece of work, and then exit or respond. If it is slow, raise --timeout. A service needs \
                 --request, and a client of MySQL needs --server mysql.",
                &output,
            ),
        }
    }
}

impl Profile {
    /// Runs each order of two instances twice, and leaves the states of the second time in `states`.
    pub(super) fn learn(bench: &mut Bench<'_>, states: &mut States) -> Result<Profile, Refusal> {
        let rival = bench.rival();
        let orders = BTreeSet::from([[0, rival], [rival, 0]].map(|it| Order::of(&it)));
        // The first time also warms caches up, which changes the requests.
        let (mut first, mut turns) = (States::new(), Vec::new());
        for order in &orders {
            let mut run = serial::run(bench, order, false, &mut first)?;
            if let Some(delay) = late_work(bench, &first[order].state)? {
                bench.quiet += delay + QUIET;
                run = serial::run(bench, order, false, &mut first)?;
            }
            turns.extend(order.programs.iter().copied().zip(run));
        }
        check_endings(bench, &turns)?;
        let (traces, habits) = observe(bench, &orders, states)?;
        if traces.iter().all(|it| it.program != rival || it.exchanges.is_empty()) && rival != 0 {
            let advice = "Like the job, it must take their addresses from its environment.";
            return Err(obstacle(
                "The rival reads and writes no data on the audit's servers.",
                advice,
                &turns[1].1.output,
            ));
        }
        fit_mask(&mut bench.mask, &traces, states);
        let mut lens = Lens::new(bench.mask, &bench.job.ignored, &traces, states);
        lens.learn_exact([&first, states]);
        let is_redirected =
            turns.iter().any(|it| matches!(it.1.ending, Some(Ending::Responded(Some(300..400)))));
        let (acquires, releases, writes, work, touched, counters, steps) = Default::default();
        let mut profile = Profile {
            traces,
            lens,
            habits,
            is_redirected,
            acquires,
            releases,
            writes,
            work,
            touched,
            counters,
            steps,
        };
        profile.reconcile(&first, states)?;
        profile.learn_data(states);
        profile.learn_requests();
        if !profile.has_data(states) {
            let advice = "Prepare work for it with --schema or --setup, and pass the variable of each HTTP service that it \
                          calls to --http. Locks, keys that expire within 30 s, and what --ignore names do not count as data.";
            return Err(obstacle(
                "The job changes no row or key and makes no call.",
                advice,
                &turns[0].1.output,
            ));
        }
        Ok(profile)
    }

    /// Returns the differences between the two results of the first order that has any.
    pub(super) fn disagreement(&self, first: &States, second: &States) -> Vec<Difference> {
        let differ = |(order, serial): (&Order, &Serial)| {
            let gap = order.gap.as_ref().map(|it| &it.1);
            Some(differences(
                &self.lens.view(&second.get(order)?.state, gap),
                &self.lens.view(&serial.state, gap),
            ))
        };
        first.iter().filter_map(differ).find(|it| !it.is_empty()).unwrap_or_default()
    }

    /// Widens the lens until the serial runs agree.
    fn reconcile(&mut self, first: &States, second: &States) -> Result<(), Refusal> {
        let locks =
            self.traces.iter().flat_map(Trace::locks).filter_map(|it| Some((&it.claimed, it.row.as_ref()?)));
        let claimed =
            BTreeSet::from_iter(locks.flat_map(|(columns, row)| columns.iter().map(|it| row.name_of(it))));
        // An owner's name has a process ID or a random part.
        let owners =
            self.disagreement(first, second).into_iter().map(|it| it.name).filter(|it| claimed.contains(it));
        self.lens.lock_columns.extend(owners);
        while !self.disagreement(first, second).is_empty() && self.lens.relax([first, second]) {}
        self.lens.mask.is_wide = !self.disagreement(first, second).is_empty();
        let differences = self.disagreement(first, second);
        if differences.is_empty() {
            return Ok(());
        }
        Err(Refusal::Obstacle(Box::new(Obstacle {
            problem:
                "Two serial runs leave different data, so there is nothing to compare a concurrent run with."
                    .to_owned(),
            advice: format!(
                "If that data may differ, add {}. Otherwise make the job depend only on its servers.",
                ignore_flags(&differences)
            ),
            differences,
            output: Vec::new(),
        })))
    }

    fn learn_data(&mut self, states: &States) {
        let view = |order: &Order| self.lens.view(&states[order].state, None);
        for order in states.keys() {
            self.touched.extend(
                differences(&view(order), &Rows::default()).into_iter().map(|it| (it.place, it.name)),
            );
        }
        let Some(both) = states.keys().find(|it| it.programs.len() == 2) else { return };
        let [once, twice] = [&Order::of(&both.programs[..1]), both].map(view);
        let number = |text: &str| text.parse::<i64>().ok();
        let mut steps = BTreeSet::new();
        for it in differences(&twice, &once).into_iter().filter(|it| !it.is_count) {
            let step = it
                .actual
                .parse::<f64>()
                .ok()
                .zip(it.expected.parse::<f64>().ok())
                .map(|(new, old)| new - old);
            self.steps.extend(step.map(|step| (it.name.clone(), step)));
            if number(&it.expected).is_some_and(|old| Some(old + 1) == number(&it.actual)) {
                steps.insert((it.expected, it.actual));
                self.counters.insert(it.name);
            }
        }
        // A duration, or a number of attempts, is the same in each run that meets no rival.
        let values = self.lens.values(states.values());
        let is_least =
            |values: &BTreeSet<String>| values.len() == 1 && values.iter().all(|it| it == "0" || it == "1");
        self.counters.extend(values.into_iter().filter(|it| is_least(&it.1)).map(|it| it.0));
        // A new row may hold a copy of a counter.
        for new in twice.minus(&once).added().filter(|it| it.place.server.is_database()) {
            for (column, value) in &new.cells {
                let is_step = |old: &Row| {
                    old.value(column).is_some_and(|it| steps.contains(&(it.to_owned(), value.clone())))
                };
                self.counters.extend(
                    once.added()
                        .any(|old| old.place == new.place && is_step(old))
                        .then(|| new.name_of(column)),
                );
            }
        }
    }

    fn learn_requests(&mut self) {
        for trace in &self.traces {
            let commits = trace.commits();
            let authors =
                |index: usize| trace.authors(index, &commits).into_iter().map(|it| &trace.exchanges[it]);
            let mut work = BTreeSet::new();
            for (&index, states) in trace.observations.iter().filter(|it| trace.has_effect(*it.0)) {
                let [old, new] = states.each_ref().map(|it| self.lens.view(it, None));
                for author in authors(index).filter(|_| old != new) {
                    self.writes.add(author);
                    work.insert(author.stop.shape.clone());
                }
            }
            self.work.extend((!work.is_empty()).then_some((trace.program, work)));
            for lock in trace.locks() {
                if lock.lifetime == Lifetime::Session {
                    // Such a lock can also end with its transaction or its connection.
                    let is_release = |it: &&Exchange| {
                        ["unlock", "release_"].iter().any(|word| it.stop.shape.contains(word))
                    };
                    self.acquires.add(&trace.exchanges[lock.from]);
                    lock.to
                        .map(|it| &trace.exchanges[it])
                        .iter()
                        .copied()
                        .filter(is_release)
                        .for_each(|it| self.releases.add(it));
                } else {
                    authors(lock.from).take(1).for_each(|it| self.acquires.add(it));
                    lock.to
                        .and_then(|it| authors(it).next_back())
                        .into_iter()
                        .for_each(|it| self.releases.add(it));
                }
            }
            let mut counts = BTreeMap::new();
            for it in &trace.exchanges {
                let count = counts.entry((&it.attempt, it.summary.answer)).or_insert(0);
                *count += 1;
                let most = self.habits.repeats.entry((it.stop.shape.clone(), it.summary.answer)).or_default();
                *most = (*most).max(*count);
            }
        }
    }

    /// Returns `true` if the job changes more than the row of its lock, which its first run may have to create.
    fn has_data(&self, states: &States) -> bool {
        let created = self.traces.iter().flat_map(Trace::locks).filter(|it| it.is_created && !it.is_deleted);
        let created = Vec::from_iter(created.filter_map(|it| it.row.as_ref()));
        let is_data = |row: &Row| created.iter().all(|it| (&it.place, &it.key) != (&row.place, &row.key));
        !self.work.is_empty()
            && states.values().any(|it| self.lens.view(&it.state, None).0.keys().any(is_data))
    }

    /// Returns `true` if a write has taken effect, or will with its transaction.
    pub(super) fn has_written(&self, exchange: &Exchange) -> bool {
        self.writes.has_succeeded(exchange)
            || self.writes.contains(exchange) && exchange.summary.answer == Answer::Yes
    }

    /// Returns `true` if a request of this shape occurs in a serial run.
    pub(super) fn knows(&self, exchange: &Exchange) -> bool {
        self.habits.repeats.keys().any(|it| it.0 == exchange.stop.shape)
    }

    /// Returns the trace of the instance that suffers the fault.
    pub(super) fn trace(&self, is_swapped: bool, is_later_run: bool) -> Option<&Trace> {
        self.traces.get(2 * usize::from(is_swapped) + usize::from(is_later_run))
    }
}

/// Returns the time for which a service goes on changing the data after a run has ended in `state`.
fn late_work(bench: &mut Bench<'_>, state: &State) -> Result<Option<Duration>, Abort> {
    if bench.job.request.is_none() && bench.job.rival_request.is_none() {
        return Ok(None);
    }
    let lens = Lens::new(bench.mask, &bench.job.ignored, &[], &States::new());
    let (started, mut data, mut delay) = (Instant::now(), lens.view(state, None), None);
    while started.elapsed() < LATE_WORK_MAX {
        thread::sleep(Duration::from_millis(100));
        let Ok(state) = bench.servers.read()? else { continue };
        let now = lens.view(&state, None);
        if now != data {
            (data, delay) = (now, Some(started.elapsed()));
        }
    }
    Ok(delay)
}

/// Runs each order of two instances, and reads the state after each request.
fn observe(
    bench: &mut Bench<'_>,
    orders: &BTreeSet<Order>,
    states: &mut States,
) -> Result<(Vec<Trace>, Habits), Abort> {
    let (mut traces, mut habits) = (Vec::new(), Habits::default());
    for order in orders {
        for turn in serial::run(bench, order, true, states)? {
            habits.longest_sleep = habits.longest_sleep.max(turn.longest_sleep);
            traces.extend(turn.trace);
        }
        if let [.., leader, follower] = &mut traces[..] {
            leader.drop_plain_times(Some(follower));
            follower.drop_plain_times(None);
        }
    }
    Ok((traces, habits))
}

/// Limits the past times and the IDs that are masked to those that a run can produce.
fn fit_mask(mask: &mut Mask, traces: &[Trace], states: &States) {
    let ages = traces.iter().flat_map(|it| (0..=it.exchanges.len()).filter_map(|stop| it.expiry(Some(stop))));
    mask.age = ages.map(|it| it.gap.length).max().unwrap_or_default();
    let inserts = states
        .values()
        .map(|it| it.state.rows.added().count())
        .chain(traces.iter().map(|it| it.exchanges.len()));
    // Each instance may try several times.
    mask.ids = 50 + 8 * inserts.max().unwrap_or_default() as u64;
}

/// Returns the flags that would exclude these differences.
pub(super) fn ignore_flags(differences: &[Difference]) -> String {
    let names = BTreeSet::from_iter(differences.iter().map(|it| it.name.clone()));
    let settings = names.into_iter().take(5).map(|it| (Setting::Ignore, it));
    arguments(None, &Vec::from_iter(settings), quoted)
}

/// Refuses a job that does not work even when it runs alone.
fn check_endings(bench: &Bench<'_>, turns: &[(Program, Turn)]) -> Result<(), Refusal> {
    for (program, name) in [(0, "job"), (bench.rival(), "rival")] {
        let mut own = turns.iter().filter(|it| it.0 == program).map(|it| &it.1);
        let Some(Turn { ending: Some(ending), output, .. }) = own.clone().next() else { continue };
        if matches!(ending, Ending::Exited(Some(code)) if NOT_A_COMMAND.contains(code)) {
            let problem = format!("the shell cannot run the {name}: it {}", ending.describe());
            return Err(Refusal::Fatal(ProcessError::Failed { problem, tail: output.clone() }.into()));
        }
        if bench.servers.gate.log().contacted.is_empty() {
            let advice = "It must take their addresses from REDIS_URL and DATABASE_URL, or from variables such as PGHOST \
                          and REDIS_PORT.";
            let problem =
                format!("The job {} and connects to none of the audit's servers.", ending.describe());
            return Err(obstacle(&problem, advice, output));
        }
        if !own.any(|it| it.ending.as_ref().is_some_and(Ending::is_success)) {
            let advice = if bench.servers.has_tables() {
                "It must succeed once on the prepared data, and finish its work before it ends."
            } else {
                "The database is empty. If it needs tables, add --schema or --setup."
            };
            return Err(obstacle(
                &format!("The {name} {} even when it runs alone.", ending.describe()),
                advice,
                output,
            ));
        }
    }
    Ok(())
}
