//! The same job on other simulators, and on a heap alone.

use std::error::Error;
use std::time::Duration;

use super::native::Job;
use super::{chart, heap, native, timing, turmoil};

const ROUNDS: usize = 9;

/// A simulator under test, and its amount of work per round.
struct Entry {
    job: &'static str,
    by: &'static str,
    /// What is counted, and how many of them a round has.
    unit: &'static str,
    number: f64,
}

#[derive(Default)]
struct Entries {
    entries: Vec<Entry>,
    runs: Vec<Box<dyn Fn() -> f64>>,
}

impl Entries {
    fn add(
        &mut self,
        (job, by): (&'static str, &'static str),
        (number, unit): (f64, &'static str),
        run: impl Fn() + 'static,
    ) {
        self.entries.push(Entry { job, by, unit, number });
        self.runs.push(Box::new(move || timing::seconds(&run)));
    }
}

/// One workload for all simulators. Slower ones run fewer iterations.
fn entries() -> Entries {
    let patient = |job| Job { patience: Some(Duration::from_millis(50)), ..job };
    let tiny = Job { clients: 5, questions: 20, ..Job::default() };
    let renewing = Job { clients: 5, rest: Some(Duration::from_secs(1)), ..patient(Job::default()) };
    let mut entries = Entries::default();
    entries.add(("5 events on a heap, no world", "heap"), (1e6, "messages"), || heap::run(5, 1_000_000));
    for (name, clients, is_patient) in [
        ("1 client", 1, false),
        ("5 clients", 5, false),
        ("1 client, time-outs", 1, true),
        ("5 clients, time-outs", 5, true),
    ] {
        let job = |questions: u32| {
            let job = Job { clients, questions: questions / clients, ..Job::default() };
            if is_patient { patient(job) } else { job }
        };
        let (all, few) = (job(500_000), job(1_000));
        entries.add((name, "fencepost"), (all.messages(), "messages"), move || native::run(all, 1));
        #[cfg(madsim)]
        {
            let some = job(20_000);
            entries.add((name, "madsim"), (some.messages(), "messages"), move || super::madsim::run(some, 1));
        }
        entries.add((name, "turmoil"), (few.messages(), "messages"), move || turmoil::run(few, 1));
    }
    let worlds = "6 nodes, 100 requests";
    let seeds = move |number: u64, run: fn(Job, u64)| move || (0..number).for_each(|seed| run(tiny, seed));
    entries.add((worlds, "fencepost"), (1_000.0, "worlds"), seeds(1_000, native::run));
    #[cfg(madsim)]
    entries.add((worlds, "madsim"), (30.0, "worlds"), seeds(30, super::madsim::run));
    entries.add((worlds, "turmoil"), (10.0, "worlds"), seeds(10, turmoil::run));
    let holders = "5 lease holders";
    let hours = move |hours: u32| Job { questions: 3_600 * hours, ..renewing };
    entries.add((holders, "fencepost"), (24.0, "hours"), move || native::run(hours(24), 1));
    #[cfg(madsim)]
    entries.add((holders, "madsim"), (1.0, "hours"), move || super::madsim::run(hours(1), 1));
    let minute = Job { questions: 60, ..renewing };
    entries.add((holders, "turmoil"), (1.0 / 60.0, "hours"), move || turmoil::run(minute, 1));
    entries
}

/// Prints the table, and writes it down if madsim is in it.
pub fn measure() -> Result<(), Box<dyn Error>> {
    let Entries { entries, runs } = entries();
    let seconds = timing::medians(ROUNDS, &runs);
    let rates: Vec<f64> =
        entries.iter().zip(seconds).map(|(entry, seconds)| entry.number / seconds).collect();
    let mut table = "workload,engine,per_second,time_each,fencepost_speedup\n".to_owned();
    for (Entry { job, by, unit, .. }, rate) in entries.iter().zip(&rates) {
        let ours = entries.iter().position(|ours| ours.job == *job && ours.by == "fencepost");
        let times = match ours {
            Some(ours) if *by != "fencepost" => format!("{:.1}", rates[ours] / rate),
            _ => String::new(),
        };
        table += &format!("\"{job}\",{by},{} {unit},{},{times}\n", thousands(*rate), time(1.0 / rate));
    }
    print!("{table}");
    if cfg!(madsim) { chart::write_table("peers", &table) } else { Ok(()) }
}

fn time(seconds: f64) -> String {
    match seconds {
        0.0..1e-6 => format!("{:.0} ns", seconds * 1e9),
        1e-6..1e-3 => format!("{:.1} µs", seconds * 1e6),
        1e-3..1.0 => format!("{:.1} ms", seconds * 1e3),
        _ => format!("{seconds:.1} s"),
    }
}

fn thousands(number: f64) -> String {
    match number {
        0.0..1.0 => format!("{number:.3}"),
        1.0..1e3 => format!("{number:.1}"),
        1e3..1e6 => format!("{:.1} thousand", number / 1e3),
        _ => format!("{:.1} million", number / 1e6),
    }
}
