//! Swarm testing with generated scenario files. Every run must terminate, be deterministic, and produce a
//! consistent history in which every finding is explained.

use std::fmt;

use fencepost_models::catalogue::{FENCES, LOCKS, RETRIES};
use fencepost_reports::exit::Exit;
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::fault::kinds::{self, End};
use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::verdict::judge;
use proptest::prelude::*;
use proptest::sample::{select, subsequence};

/// Sets the number of files. Use `FENCEPOST_CASES=10000` for an occasional long run.
fn cases() -> ProptestConfig {
    let cases = std::env::var("FENCEPOST_CASES").ok().and_then(|cases| cases.parse().ok());
    ProptestConfig {
        cases: cases.unwrap_or(120),
        max_shrink_iters: 200,
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

/// A generated scenario file.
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
    /// A flawed fence to run in addition to the sound ones.
    flawed_fence: &'static str,
    faults: Vec<Fault>,
    locks: Vec<&'static str>,
    /// The index of the row that is run twice.
    repeated_row: usize,
}

/// One `[[faults]]`.
#[derive(Clone, Debug)]
struct Fault {
    kind: &'static str,
    /// The kind-specific keys, as TOML lines.
    own: String,
    target: &'static str,
    at: String,
    /// `None` for a permanent fault.
    duration_ms: Option<u64>,
}

impl Fault {
    fn concerns(&self, node: &str) -> bool {
        self.target == node || self.own.contains(&format!("to = \"{node}\""))
    }
}

impl fmt::Display for File {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let locks: Vec<String> = self.locks.iter().map(|lock| format!("\"{lock}\"")).collect();
        writeln!(out, "format = 1\ntitle = \"One of a swarm\"\ndescription = \"Anything may go wrong.\"")?;
        writeln!(out, "locks = [{}]", locks.join(", "))?;
        let fences = FENCES.iter().filter(|fence| !fence.is_flawed || fence.name == self.flawed_fence);
        let fences: Vec<String> = fences.map(|fence| format!("\"{}\"", fence.name)).collect();
        // Fences that check tokens need a lock that issues them.
        if LOCKS.iter().any(|lock| lock.tokens && self.locks.contains(&lock.name)) {
            writeln!(out, "fences = [{}]", fences.join(", "))?;
        }
        // The parser rejects a workload in which no fault can fire.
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
        let Fault { kind, own, target, at, duration_ms } = self;
        writeln!(out, "\n[[faults]]\nkind = \"{kind}\"\n{own}target = \"{target}\"\nat = {at}")?;
        duration_ms.map_or(Ok(()), |duration_ms| writeln!(out, "duration = \"{duration_ms}ms\""))
    }
}

/// The number of seeds per row.
const SEEDS: u64 = 2;

/// The number of locks per file. A lock with tokens has eleven rows.
const LOCKS_OF_FILE: usize = 5;

const SERVERS: [&str; 3] = ["redis", "ledger", "downstream"];
const CLIENTS: [&str; 3] = ["holder", "waiter", "client-1"];
/// The targets that reach the client-side points.
const HOLDERS: [&str; 2] = ["holder", "client-1"];
/// Subsets of roles.
const PARTS: [&str; 3] = ["minority of clients", "all clients", "majority of nodes"];

fn targets() -> impl Strategy<Value = &'static str> {
    select([CLIENTS, SERVERS, PARTS].concat())
}

fn times(to_ms: u64) -> impl Strategy<Value = u64> {
    prop_oneof![0..to_ms, select(vec![0, 1, 1_000, to_ms])]
}

/// Generates a fault kind, its specific keys and a target.
fn kinds_and_targets() -> impl Strategy<Value = (&'static str, String, &'static str)> {
    let cause = select(vec!["gc", "sigstop", "page-fault", "vm-steal"]);
    let by = select(vec![-31_000, -2_000, -1, 1, 500, 2_000, 31_000]);
    let ppm = select(vec![-500_000, -20_000, 0, 200, 20_000, 500_000]);
    let link = (select(CLIENTS.to_vec()), select(SERVERS.to_vec()), any::<bool>());
    let ends = link.clone().prop_map(
        |(client, server, there)| {
            if there { (client, server) } else { (server, client) }
        },
    );
    let none = |kind| targets().prop_map(move |target| (kind, String::new(), target));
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
        (ends, any::<bool>()).prop_map(|((from, to), bidirectional)| {
            ("cut", format!("to = \"{to}\"\nbidirectional = {bidirectional}\n"), from)
        }),
        (clock_and_link_faults(), targets()).prop_map(|((kind, own), target)| (kind, own.to_owned(), target)),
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
        .prop_map(|(kind, own)| (kind, own.to_owned(), "ledger")),
    ]
}

fn clock_and_link_faults() -> impl Strategy<Value = (&'static str, &'static str)> {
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

/// Generates a time, an event, or a point that the target reaches.
fn triggers(target: &'static str) -> impl Strategy<Value = String> {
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
        .prop_map(|(point, occurrence)| format!("{{ point = \"{point}\", occurrence = {occurrence} }}"));
    prop_oneof![at, event, point].boxed()
}

fn faults() -> impl Strategy<Value = Fault> {
    let duration = prop_oneof![4 => times(30_000).prop_map(Some), 1 => Just(None)];
    (kinds_and_targets(), duration).prop_flat_map(|((kind, own, target), duration_ms)| {
        let duration_ms = match kinds::named(kind).expect("there is such a kind").end {
            End::Optional(_) => duration_ms,
            End::Required(_) => duration_ms.or(Some(5_000)),
            End::Automatic(_) => None,
        };
        triggers(target).prop_map(move |at| Fault { kind, own: own.clone(), target, at, duration_ms })
    })
}

fn files() -> impl Strategy<Value = File> {
    let numbers = (2..5_u32, 2_000..10_001_u64, (0..2_000_u64, 0..4_000_u64), 0..501_u64);
    let network =
        (select(vec![100, 300, 20_000]), select(vec![1_000, 100, 3_000]), select(vec![0, 200, 50_000]));
    let retry_writes = select(RETRIES.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    let flawed = FENCES.iter().filter(|fence| fence.is_flawed).map(|fence| fence.name);
    let policies = (select(vec!["forget", "ask", "redo"]), retry_writes, select(flawed.collect::<Vec<_>>()));
    let redis = LOCKS.iter().filter(|lock| lock.family.name == "redis").map(|lock| lock.name);
    let locks = subsequence(redis.collect::<Vec<_>>(), LOCKS_OF_FILE);
    (numbers, network, policies, prop::collection::vec(faults(), 1..4), (locks, 0..55_usize)).prop_map(
        |(numbers, (latency_us, timeout_ms, drift_ppm), policies, faults, (locks, repeated_row))| {
            let (restart, retry_writes, flawed_fence) = policies;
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
        (Exit::InternalError, None) => Err("internal error".to_owned()),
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
    #[ignore = "slow: cargo test-slow runs it"]
    fn slow_no_file_causes_an_internal_error(file in files()) {
        if let Err(error) = survives(&file) {
            return Err(TestCaseError::fail(format!("{error}\n{file}")));
        }
    }
}
