//! What a message costs when a world grows.

use std::error::Error;
use std::thread;
use std::time::Duration;

use super::chart::{self, Growth};
use super::native::{Extras, Job};
use super::{native, timing};

const ROUNDS: usize = 7;
const QUESTIONS: u32 = 50_000;

const fn message(what: &'static str, values: &'static [u32], cost: fn(u32) -> f64) -> Growth {
    Growth { what, values, cost, unit: "ns a message", is_even: true }
}

const MESSAGES: [Growth; 5] = [
    message("clients", &[1, 2, 5, 10, 20, 49], |clients| {
        cost(Job { clients, questions: QUESTIONS / clients, ..Job::default() })
    }),
    message("nodes that do nothing", &[1, 2, 5, 10, 20, 50], |idle_nodes| {
        cost(with(Extras { idle_nodes, ..Extras::default() }))
    }),
    message("connections, used in turns", &[1, 10, 100, 1_000, 10_000], |connections| {
        cost(with(Extras { connections, ..Extras::default() }))
    }),
    message("timers that are not due", &[10, 100, 1_000, 10_000, 100_000], |idle_timers| {
        cost(with(Extras { idle_timers, ..Extras::default() }))
    }),
    message("hours of 5 lease holders", &[1, 3, 10, 30, 100], |hours| {
        let extras = Extras { has_history: false, ..Extras::default() };
        let rest = Some(Duration::from_secs(1));
        cost(Job { clients: 5, questions: 3_600 * hours, rest, extras, ..Job::default() })
    }),
];

fn with(extras: Extras) -> Job {
    Job { questions: QUESTIONS, extras, ..Job::default() }
}

/// Nanoseconds for each message beyond the first so many: what it takes to build the world does not count.
fn cost(job: Job) -> f64 {
    let twice = Job { questions: 2 * job.questions, ..job };
    let more = timing::seconds(|| native::run(twice, 1)) - timing::seconds(|| native::run(job, 1));
    more * 1e9 / job.messages()
}

/// How many thousand small worlds a second so many threads run.
fn worlds(threads: u32) -> f64 {
    const WORLDS: u64 = 4_000;
    let tiny = Job { clients: 5, questions: 20, ..Job::default() };
    let run = || (0..WORLDS).for_each(|seed| native::run(tiny, seed));
    let seconds = timing::seconds(|| {
        thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(run))));
    });
    f64::from(threads) * WORLDS as f64 / seconds / 1e3
}

/// Draws it, and prints the same.
pub fn measure() -> Result<(), Box<dyn Error>> {
    const THREADS: &[u32] = &[1, 2, 4, 8, 16];
    let processors = thread::available_parallelism()?.get();
    let values = &THREADS[..THREADS.partition_point(|threads| *threads as usize <= processors)];
    let unit = "thousand worlds a second";
    let threads = Growth { what: "threads", values, cost: worlds, unit, is_even: true };
    let growths: Vec<Growth> = MESSAGES.into_iter().chain([threads]).collect();
    chart::draw_growths("engine-growth.svg", ROUNDS, &growths)
}
