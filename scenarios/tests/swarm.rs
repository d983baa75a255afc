//! A swarm of scenario files that nobody wrote: whatever goes wrong in them, a run ends, is the same a second
//! time, and leaves a history that is true and that some rule explains.

use std::fmt;

use fencepost_models::catalogue::{FENCES, LOCKS, RETRIES};
use fencepost_scenarios::fault::kinds::{self, End};
use fencepost_scenarios::runner::{Options, run_scenario};
use fencepost_scenarios::selection::Selection;
use fencepost_scenarios::{Exit, Scenario, fence_name, judge};
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

/// How many files: ten thousand now and then, with `FENCEPOST_CASES=10000`.
fn cases() -> ProptestConfig {
    let cases = std::env::var("FENCEPOST_CASES").ok().and_then(|cases| cases.parse().ok());
    ProptestConfig {
        cases: cases.unwrap_or(120),
        max_shrink_iters: 200,
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// What a file says.
#[derive(Clone, Debug)]
struct File {
    clients: u32,
    lease_ms: u64,
    work_ms: (u64, u64),
    fsync_ms: u64,
    latency_us: u64,
    timeout_ms: u64,
    drift_ppm: i64,
    restart: &'static str,
    retry_writes: &'static str,
    /// Beside those that have no bug.
    flawed_fence: &'static str,
    faults: Vec<Fault>,
    /// Its locks.
    locks: Vec<&'static str>,
    /// Which row of its table is run twice.
    repeated_row: usize,
}

/// One `[[faults]]`.
#[derive(Clone, Debug)]
struct Fault {
    what: &'static str,
    /// The keys that only its kind has, as they stand in a file.
    own: String,
    target: &'static str,
    at: String,
    /// For ever if absent.
    lasts_ms: Option<u64>,
}

impl Fault {
    fn concerns(&self, node: &str) -> bool {
        self.target == node || self.own.contains(&format!("to = \"{node}\""))
    }
}

impl fmt::Display for File {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let locks: Vec<String> = self.locks.iter().map(|lock| format!("\"{lock}\"")).collect();
        writeln!(out, "format = 1\ntitle = \"One of a swarm\"\nstory = \"Anything may go wrong.\"")?;
        writeln!(out, "locks = [{}]", locks.join(", "))?;
        let fences = FENCES.iter().filter(|fence| !fence.is_flawed || fence.name == self.flawed_fence);
        let fences: Vec<String> = fences.map(|fence| format!("\"{}\"", fence.name)).collect();
        // Those that compare tokens need a lock that has them.
        if LOCKS.iter().any(|lock| lock.tokens && self.locks.contains(&lock.name)) {
            writeln!(out, "fences = [{}]", fences.join(", "))?;
        }
        // A row in which nothing can go wrong is refused.
        if self.faults.iter().all(|fault| fault.concerns("downstream")) {
            writeln!(out, "workloads = [\"invoice\"]")?;
        }
        writeln!(out, "seeds = {SEEDS}\n\n[parameters]\nclients = {}", self.clients)?;
        writeln!(out, "lease = \"{}ms\"", self.lease_ms)?;
        writeln!(out, "work = \"{}ms..{}ms\"", self.work_ms.0, self.work_ms.1)?;
        writeln!(out, "fsync = \"{}ms\"\nlatency = \"100us..{}us\"", self.fsync_ms, self.latency_us)?;
        writeln!(out, "timeout = \"{}ms\"\nrestart = \"{}\"", self.timeout_ms, self.restart)?;
        writeln!(out, "retry_writes = \"{}\"", self.retry_writes)?;
        writeln!(out, "drift_ppm = \"-{0}..{0}\"", self.drift_ppm)?;
        self.faults.iter().try_for_each(|fault| write!(out, "{fault}"))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Fault { what, own, target, at, lasts_ms } = self;
        writeln!(out, "\n[[faults]]\nwhat = \"{what}\"\n{own}target = \"{target}\"\nat = {at}")?;
        lasts_ms.map_or(Ok(()), |lasts_ms| writeln!(out, "lasts = \"{lasts_ms}ms\""))
    }
}

/// How many seeds each row of a file is run with.
const SEEDS: u64 = 2;

/// How many locks a file has, with eleven guarded workloads each if they have tokens.
const LOCKS_OF_FILE: usize = 5;

const SERVERS: [&str; 3] = ["redis", "ledger", "downstream"];
const CLIENTS: [&str; 3] = ["holder", "waiter", "client-1"];
/// Who passes the points of a client.
const HOLDERS: [&str; 2] = ["holder", "client-1"];
/// Some of a role.
const PARTS: [&str; 3] = ["minority of clients", "all clients", "majority of nodes"];

fn targets() -> impl Strategy<Value = &'static str> {
    select([CLIENTS, SERVERS, PARTS].concat())
}

fn times(to_ms: u64) -> impl Strategy<Value = u64> {
    prop_oneof![0..to_ms, select(vec![0, 1, 1_000, to_ms])]
}

/// What of whom, with the keys of its own.
fn whats() -> impl Strategy<Value = (&'static str, String, &'static str)> {
    let cause = select(vec!["gc", "sigstop", "page-fault", "vm-steal"]);
    let by = select(vec![-31_000, -2_000, -1, 1, 500, 2_000, 31_000]);
    let ppm = select(vec![-500_000, -20_000, 0, 200, 20_000, 500_000]);
    let link = (select(CLIENTS.to_vec()), select(SERVERS.to_vec()), any::<bool>());
    let ends = link.clone().prop_map(
        |(client, server, there)| {
            if there { (client, server) } else { (server, client) }
        },
    );
    let none = |what| targets().prop_map(move |target| (what, String::new(), target));
    prop_oneof![
        (cause, targets()).prop_map(|(cause, target)| ("pause", format!("cause = \"{cause}\"\n"), target)),
        none("terminate"),
        none("kill"),
        none("power-off"),
        none("isolate"),
        (by, targets()).prop_map(|(by, target)| ("clock-step", format!("by = \"{by}ms\"\n"), target)),
        (ppm.clone(), ppm, targets()).prop_map(|(wall, monotonic, target)| {
            ("clock-rate", format!("wall_ppm = {wall}\nmonotonic_ppm = {monotonic}\n"), target)
        }),
        ends.clone().prop_map(|(from, to)| ("hold-message", format!("to = \"{to}\"\n"), from)),
        (ends, any::<bool>()).prop_map(|((from, to), both_ways)| {
            ("cut", format!("to = \"{to}\"\nboth_ways = {both_ways}\n"), from)
        }),
        (shaky(), targets()).prop_map(|((what, own), target)| (what, own.to_owned(), target)),
        select(vec!["one", "halves", "bridge", "ring"]).prop_map(|shape| (
            "partition",
            format!("shape = \"{shape}\"\n"),
            "all nodes"
        )),
        select(vec![
            ("slow-disk", "by = \"2s\"\n"),
            ("full-disk", ""),
            ("lying-fsync", ""),
            ("failing-fsync", "")
        ])
        .prop_map(|(what, own)| (what, own.to_owned(), "ledger")),
    ]
}

/// Clocks and links that are not as they should be.
fn shaky() -> impl Strategy<Value = (&'static str, &'static str)> {
    select(vec![
        ("clock-ramp", "to_ppm = 300000\nover = \"20s\"\n"),
        ("clock-ramp", "to_ppm = -300000\nover = \"1s\"\n"),
        ("clock-slew", "by = \"-1s\"\nat_ppm = 83333\n"),
        ("clock-strobe", "by = \"9s\"\nevery = \"400ms\"\n"),
        ("flap", "every = \"700ms\"\n"),
        ("slow-link", "by = \"600ms\"\n"),
        ("lose-packets", "percent = 40\n"),
        ("duplicate-packets", "percent = 40\n"),
        ("reorder-packets", "percent = 40\n"),
    ])
}

/// When it begins: at a time, after an event, or at a point that its target passes.
fn begins(target: &'static str) -> impl Strategy<Value = String> {
    let event =
        (select(vec!["grant", "release"]), 1..6_u32, times(12_000)).prop_map(|(event, nth, after_ms)| {
            format!("{{ event = \"{event}\", occurrence = {nth}, after = \"{after_ms}ms\" }}")
        });
    let at = times(40_000).prop_map(|at_ms| format!("\"{at_ms}ms\""));
    let points = match target {
        "redis" => vec!["command"],
        holder if HOLDERS.contains(&holder) => vec!["work", "before-check", "before-write"],
        _ => return prop_oneof![at, event].boxed(),
    };
    let point = (select(points), 1..8_u32)
        .prop_map(|(point, passing)| format!("{{ point = \"{point}\", passing = {passing} }}"));
    prop_oneof![at, event, point].boxed()
}

fn faults() -> impl Strategy<Value = Fault> {
    let lasts = prop_oneof![4 => times(30_000).prop_map(Some), 1 => Just(None)];
    (whats(), lasts).prop_flat_map(|((what, own, target), lasts_ms)| {
        let lasts_ms = match kinds::named(what).expect("there is such a kind").end {
            End::IfWanted(_) => lasts_ms,
            End::Always(_) => lasts_ms.or(Some(5_000)),
            End::ByItself(_) => None,
        };
        begins(target).prop_map(move |at| Fault { what, own: own.clone(), target, at, lasts_ms })
    })
}

fn files() -> impl Strategy<Value = File> {
    let numbers = (2..5_u32, 2_000..10_001_u64, (0..2_000_u64, 0..4_000_u64), 0..501_u64);
    let network =
        (select(vec![100, 300, 20_000]), select(vec![1_000, 100, 3_000]), select(vec![0, 200, 50_000]));
    let retry_writes = select(RETRIES.iter().map(|it| it.0).collect::<Vec<_>>());
    let flawed = FENCES.iter().filter(|fence| fence.is_flawed).map(|fence| fence.name);
    let habits = (select(vec!["forget", "ask", "redo"]), retry_writes, select(flawed.collect::<Vec<_>>()));
    let redis = LOCKS.iter().filter(|lock| lock.family.name == "redis").map(|lock| lock.name);
    let locks = subsequence(redis.collect::<Vec<_>>(), LOCKS_OF_FILE);
    (numbers, network, habits, prop::collection::vec(faults(), 1..4), (locks, 0..55_usize)).prop_map(
        |(numbers, (latency_us, timeout_ms, drift_ppm), habits, faults, (locks, repeated_row))| {
            let (restart, retry_writes, flawed_fence) = habits;
            let (clients, lease_ms, (work_ms, more_ms), fsync_ms) = numbers;
            let work_ms = (work_ms, work_ms + more_ms);
            File {
                clients,
                lease_ms,
                work_ms,
                fsync_ms,
                latency_us,
                timeout_ms,
                drift_ppm,
                restart,
                retry_writes,
                flawed_fence,
                faults,
                locks,
                repeated_row,
            }
        },
    )
}

/// Runs a file, and one of its rows once more, alone and in another order.
fn survives(file: &File) -> Result<(), String> {
    let text = file.to_string();
    let scenario = Scenario::parse("swarm", "swarm.toml", &text).map_err(|error| error.to_string())?;
    let all = Selection::all(&scenario);
    let run = |selection: &Selection, threads, shuffle| {
        let options = Options { threads, shuffle, ..Options::default() };
        run_scenario(&scenario, selection, &options, &|| {}).map_err(|error| error.to_string())
    };
    let results = run(&all, 0, None)?;
    let repeated = file.repeated_row % all.rows.len();
    let again = run(&Selection { rows: vec![all.rows[repeated]], ..all }, 1, Some(1))?;
    if again.rows[0].digest() != results.rows[repeated].digest() {
        return Err(format!("two runs of row {repeated} differ"));
    }
    if let Some(row) = results.rows.iter().find(|row| row.linearizability.first_disagreement.is_some()) {
        let (lock, fence, workload) = (row.row.lock.name, fence_name(row.row.fence), row.row.workload.name);
        return Err(format!("{lock}, {fence}, {workload}: {:?}", row.linearizability.first_disagreement));
    }
    let unexplained = results.rows.iter().find_map(|row| Some((row.row, row.first_unexplained?.seed)));
    match (judge::exit(&results, &[]), unexplained) {
        (Exit::OurFault, None) => Err("it is our fault".to_owned()),
        (_, Some((row, seed))) => {
            let (lock, fence, workload) = (row.lock.name, fence_name(row.fence), row.workload.name);
            Err(format!("no rule explains seed {seed} of {lock}, {fence}, {workload}"))
        }
        _ => Ok(()),
    }
}

proptest! {
    #![proptest_config(cases())]

    #[test]
    fn nothing_is_our_fault(file in files()) {
        if let Err(what) = survives(&file) {
            return Err(TestCaseError::fail(format!("{what}\n{file}")));
        }
    }
}
