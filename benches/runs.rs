//! Scenario throughput. `cargo bench-runs` rewrites its files in `docs/data/` and `docs/charts/`.
//!
//! A run simulates one seed of one row and checks the resulting history.

#![allow(clippy::print_stdout, reason = "the figures are read by people")]

#[path = "support/chart.rs"]
mod chart;
#[path = "support/timing.rs"]
mod timing;

use std::collections::BTreeMap;
use std::error::Error;

use chart::Growth;
use fencepost_checker::linearizability;
use fencepost_models::harness::run;
use fencepost_review::review::{Failure, Review};
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::runner::{Options, judge, run_scenario};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::{Row, Scenario};

const ROUNDS: usize = 5;

/// Runs a row with a seed; says how long that took, and how long the check of its history.
fn run_one(scenario: &Scenario, row: Row, seed: u64) -> [f64; 2] {
    let config = scenario.run_config(row, seed);
    let mut output = None;
    let running = timing::seconds(|| output = Some(run::run_compact(&config)));
    let checking = timing::seconds(|| {
        let output = output.take().expect("it has just run");
        judge(&config, &output).expect("a history of ours contradicts nothing");
    });
    [running, checking]
}

/// All rows of a scenario that a family of locks has, with so many seeds.
fn family(scenario: &Scenario, rows: &[Row], seeds: u64) -> [f64; 2] {
    let runs = (0..seeds).flat_map(|seed| rows.iter().map(move |row| run_one(scenario, *row, seed)));
    runs.fold([0.0; 2], |[running, checking], [run, check]| [running + run, checking + check])
}

/// `gc-pause`, for each family of locks.
fn families() -> Result<(), Box<dyn Error>> {
    const SEEDS: u64 = 20;
    let scenario = builtin::find("gc-pause").ok_or("it is built in")?.scenario()?;
    let mut families: BTreeMap<&str, Vec<Row>> = BTreeMap::new();
    for row in scenario.rows() {
        families.entry(row.lock.family.name).or_default().push(row);
    }
    let runs = families
        .values()
        .map(|rows| Box::new(|| family(&scenario, rows, SEEDS)) as Box<dyn Fn() -> [f64; 2] + '_>);
    let times = timing::rounds(ROUNDS, &runs.collect::<Vec<_>>());
    let mut lines = Vec::new();
    for ((name, rows), times) in families.iter().zip(times) {
        let all = timing::median(times.iter().map(|[running, checking]| running + checking).collect());
        let share = times.iter().map(|[running, checking]| checking / (running + checking)).collect();
        let runs = rows.len() as f64 * SEEDS as f64;
        lines.push((all / runs, name, rows.len(), SEEDS as f64 / all, timing::median(share)));
    }
    lines.sort_by(|one, other| one.0.total_cmp(&other.0));
    let mut table = "family,rows,seeds_per_second,runs_per_second,ms_per_run,checking_percent\n".to_owned();
    for (run, name, rows, seeds, checking) in lines {
        let (runs, ms, percent) = (1.0 / run, run * 1e3, checking * 100.0);
        table += &format!("{name},{rows},{seeds:.0},{runs:.0},{ms:.2},{percent:.0}\n");
    }
    println!("gc-pause, 1 thread\n\n{table}");
    chart::write_table("families", &table)
}

/// Measures the time that the linearizability check adds to each headline scenario, as a ratio within one run.
fn linearizability_overhead() -> Result<(), Box<dyn Error>> {
    let mut table = "scenario,added_time_percent\n".to_owned();
    for builtin in &builtin::all()[..4] {
        let scenario = builtin.scenario()?;
        let (mut base, mut added) = (0.0, 0.0);
        for row in scenario.rows() {
            for seed in 0..scenario.seeds.of(row.lock) {
                base += run_one(&scenario, row, seed).iter().sum::<f64>();
                let output = run::run(&scenario.run_config(row, seed));
                added += timing::seconds(|| {
                    std::hint::black_box(linearizability::check(&output.header, &output.entries));
                });
            }
        }
        table += &format!("{},{:.1}\n", builtin.name, 100.0 * added / base);
    }
    println!("linearizability check\n\n{table}");
    chart::write_table("linearizability", &table)
}

/// How large a run of a lock on etcd is.
#[derive(Clone, Copy)]
struct Size {
    servers: u32,
    clients: u32,
    /// How much simulated time it takes.
    seconds: u32,
}

impl Size {
    const USUAL: Size = Size { servers: 3, clients: 3, seconds: 60 };

    /// Clients that take the lock again and again until the time is over.
    fn scenario(self) -> Scenario {
        let Size { servers, clients, seconds } = self;
        let text = format!(
            "format = 1\ntitle = \"a lock on etcd\"\nstory = \"Nothing goes wrong.\"\nlocks = [\"etcd\"]\n\
             workloads = [\"ledger\"]\nfences = [\"off\"]\n[parameters]\netcd_servers = {servers}\nclients = {clients}\n\
             jobs = 1000\nwork = \"500ms\"\nlimit = \"{seconds}s\"\n"
        );
        Scenario::parse("bench", "bench.toml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    /// How many milliseconds a run takes, in the mean of some seeds.
    fn cost_ms(self) -> f64 {
        const SEEDS: u64 = 5;
        let scenario = self.scenario();
        family(&scenario, &scenario.rows(), SEEDS).iter().sum::<f64>() * 1e3 / SEEDS as f64
    }
}

/// A minute of it, with three servers and with five.
fn etcd() -> Result<(), Box<dyn Error>> {
    let runs = [3, 5]
        .map(|servers| Box::new(move || Size { servers, ..Size::USUAL }.cost_ms()) as Box<dyn Fn() -> f64>);
    let costs = timing::medians(ROUNDS, &runs);
    let [three, five] = [costs[0], costs[1]].map(|cost| 1e3 / cost);
    let table = format!("servers,runs_per_second\n3,{three:.0}\n5,{five:.0}\n");
    println!("60 s of a lock on etcd\n\n{table}");
    chart::write_table("etcd", &table)
}

const fn growth(what: &'static str, values: &'static [u32], cost: fn(u32) -> f64) -> Growth {
    Growth { what, values, cost, unit: "ms a run", is_even: false }
}

const GROWTHS: [Growth; 3] = [
    growth("servers", &[1, 2, 3, 4, 5], |servers| Size { servers, ..Size::USUAL }.cost_ms()),
    growth("clients", &[1, 3, 5, 10, 20], |clients| Size { clients, ..Size::USUAL }.cost_ms()),
    growth("simulated seconds", &[15, 30, 60, 120, 240], |seconds| Size { seconds, ..Size::USUAL }.cost_ms()),
];

/// A parameter that grows, and the largest acceptable ratio of the two run times.
struct Scale {
    parameter: &'static str,
    values: [u32; 2],
    limit: f64,
    fixed: &'static [&'static str],
}

const JOBS: Scale =
    Scale { parameter: "jobs", values: [1_000, 10_000], limit: 15.0, fixed: &["work=1ms", "retry=1ms"] };
/// Twice the clients do twice the jobs, in a queue that is twice as long.
const CLIENTS: Scale = Scale { parameter: "clients", values: [75, 150], limit: 4.0, fixed: &[] };

const SCALED: &[(&str, &str, Scale)] = &[
    ("redis", "ledger", JOBS),
    ("none", "ledger", JOBS),
    ("etcd-is-owner", "ledger", JOBS),
    ("postgres-for-update", "ledger", JOBS),
    ("redis", "batch", JOBS),
    ("consul", "batch", JOBS),
    ("postgres-for-update", "batch", JOBS),
    ("postgres-for-update", "ledger", CLIENTS),
];

/// Returns a function that times one fault-free run, with its digest and both checks, in seconds.
fn timed_run(lock: &str, workload: &str, scale: &Scale, value: u32) -> Box<dyn Fn() -> f64> {
    let mut scenario = builtin::find("calm").expect("it is built in").scenario().expect("it is valid");
    let size = format!("{}={value}", scale.parameter);
    for setting in scale.fixed.iter().chain(&["limit=10h", size.as_str()]) {
        scenario.set(setting).expect("the parameter exists");
    }
    let [locks, fences, workloads] = [lock, "off", workload].map(|name| vec![name.to_owned()]);
    let filter = RowFilter { locks, fences, workloads, seeds: Some(1), seed: None };
    let selection = Selection::of(&scenario, &filter).expect("the row exists");
    Box::new(move || {
        timing::seconds(|| {
            run_scenario(&scenario, &selection, &Options::default(), &|| {}).expect("the history is valid");
        })
    })
}

/// Measures how the time of a run grows with its work, and fails if a ratio exceeds its limit.
fn scaling() -> Result<(), Box<dyn Error>> {
    let mut table = "lock,workload,parameter,from,to,from_ms,to_ms,ratio,limit\n".to_owned();
    let mut is_within_limits = true;
    for (lock, workload, scale) in SCALED {
        let times =
            timing::medians(ROUNDS, &scale.values.map(|value| timed_run(lock, workload, scale, value)));
        let Scale { parameter, values: [few, many], limit, .. } = scale;
        let (short, long) = (times[0] * 1e3, times[1] * 1e3);
        let ratio = long / short;
        is_within_limits &= ratio <= *limit;
        table +=
            &format!("{lock},{workload},{parameter},{few},{many},{short:.0},{long:.0},{ratio:.1},{limit}\n");
    }
    println!("{table}");
    chart::write_table("scaling", &table)?;
    if is_within_limits { Ok(()) } else { Err("a ratio exceeds its limit".into()) }
}

/// Measures how the time of a review grows with the lease, and fails if an hour takes more than twice as long as 30 s.
fn leases() -> Result<(), Box<dyn Error>> {
    let mut table = "design,seconds_at_30s,seconds_at_1h,seconds_at_24h,ratio_1h_to_30s\n".to_owned();
    let mut is_within_limit = true;
    for (key, name) in [
        ("library", "redisson"),
        ("library", "shedlock-jdbc@mysql"),
        ("lock", "redis-sentinel"),
        ("lock", "postgres-lease"),
        ("lock", "etcd"),
        ("library", "client-go"),
    ] {
        let review = |lease: &str| {
            let text =
                format!("format = 'fencepost.design/1'\n{key} = '{name}'\n[parameters]\nlease = '{lease}'");
            let design = Design::parse("bench.toml", &text).unwrap_or_else(|error| panic!("{error}"));
            let options = Options { threads: 1, ..Options::default() };
            let run =
                move || drop(Review::run(&design, Failure::fixes, &options, &|_| {}).expect("it is valid"));
            Box::new(move || timing::seconds(&run)) as Box<dyn Fn() -> f64>
        };
        let [short, long, day] = timing::medians(1, &["30s", "1h", "24h"].map(review))[..] else {
            unreachable!()
        };
        is_within_limit &= long <= 2.0 * short;
        table += &format!("{name},{short:.1},{long:.1},{day:.1},{:.1}\n", long / short);
    }
    println!("{table}");
    chart::write_table("leases", &table)?;
    if is_within_limit { Ok(()) } else { Err("a ratio exceeds its limit".into()) }
}

fn main() -> Result<(), Box<dyn Error>> {
    if std::env::args().any(|argument| argument == "scaling") {
        return scaling();
    }
    if std::env::args().any(|argument| argument == "leases") {
        return leases();
    }
    families()?;
    linearizability_overhead()?;
    etcd()?;
    println!("3 servers, 3 clients, 60 simulated seconds, unless it says otherwise\n");
    chart::draw_growths("etcd-growth.svg", ROUNDS, &GROWTHS)
}
