//! Parser and linearizability checker throughput: `cargo bench-checking`.
//!
//! The Jepsen etcd logs are not in this repository. They are read from `FENCEPOST_DATA`, if it is set.

#![allow(missing_docs, reason = "criterion's macros make functions without")]
#![allow(clippy::unwrap_used, reason = "a bench that cannot go on fails")]

mod locks;

use std::hint::black_box;
use std::io::Cursor;
use std::time::Duration;

use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use fencepost_linear::engine::{Budget, CheckResult, check};
use fencepost_linear::event::{Event, F, Kind, Process, Value};
use fencepost_linear::formats::{Reader, write_edn, write_jsonl};
use fencepost_linear::models::{Locks, Register};
use fencepost_linear::monitor::{Monitor, Verdict};
use fencepost_linear::operation::{Operation, Pairing};
use stateright::semantics::register::{Register as Theirs, RegisterOp, RegisterRet};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester};
use todc_utils::WGLChecker;
use todc_utils::specifications::etcd::{EtcdSpecification, history_from_log};

use locks::Plan;

fn operations(events: &[Event]) -> Vec<Operation> {
    let mut pairing = Pairing::default();
    events.iter().for_each(|event| pairing.push(event.clone()).unwrap());
    pairing.finish()
}

fn verdict(events: &[Event]) -> Verdict {
    let mut monitor = Monitor::new(Locks::FENCED);
    events.iter().for_each(|event| monitor.push(event).unwrap());
    monitor.finish()
}

/// One lock, 50 clients.
fn monitors(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("monitor, one lock, 50 clients");
    group.measurement_time(Duration::from_secs(2)).warm_up_time(Duration::from_millis(500)).sample_size(10);
    for operations in [1_000, 10_000, 100_000, 1_000_000] {
        let events = Plan { operations, ..Plan::default() }.events();
        group.throughput(Throughput::Elements(operations as u64));
        group.bench_with_input(BenchmarkId::from_parameter(operations), &events, |bencher, events| {
            bencher.iter(|| assert_eq!(verdict(black_box(events)), Verdict::Linearizable));
        });
    }
    group.finish();
}

fn parsers(criterion: &mut Criterion) {
    let events = Plan { operations: 100_000, ..Plan::default() }.events();
    let mut group = criterion.benchmark_group("reading, lines");
    group.measurement_time(Duration::from_secs(2)).warm_up_time(Duration::from_millis(500)).sample_size(10);
    group.throughput(Throughput::Elements(events.len() as u64));
    let (mut jsonl, mut edn) = (Vec::new(), Vec::new());
    write_jsonl(&events, &mut jsonl).unwrap();
    write_edn(&events, &mut edn).unwrap();
    for (name, text) in [("jsonl", jsonl), ("edn", edn)] {
        group.bench_function(name, |bencher| {
            bencher.iter(|| Reader::new(Cursor::new(&text)).unwrap().map(|event| event.unwrap().line).max());
        });
    }
    group.finish();
}

/// The whole of `fencepost check` on sorted JSON Lines, beside the reader and the monitor alone.
fn streaming(criterion: &mut Criterion) {
    let mut text = Vec::new();
    write_jsonl(&Plan { operations: 100_000, ..Plan::default() }.events(), &mut text).unwrap();
    let mut group = criterion.benchmark_group("streaming, 100,000 operations");
    group.measurement_time(Duration::from_secs(2)).warm_up_time(Duration::from_millis(500)).sample_size(10);
    group.bench_function("reader and monitor", |bencher| {
        bencher
            .iter(|| fencepost_linear::judge::judge(|| Reader::new(&text[..]), &Default::default()).unwrap());
    });
    group.bench_function("whole check", |bencher| {
        let sources = [fencepost_input::source::Source::bytes("history", &text)];
        bencher.iter(|| fencepost_logs::check(&sources, &Default::default()).unwrap());
    });
    group.finish();
}

fn search(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("search, one mutex, 100,000 operations");
    group.measurement_time(Duration::from_secs(3)).warm_up_time(Duration::from_millis(500)).sample_size(10);
    for clients in [5, 50] {
        let plan = Plan { operations: 100_000, clients, ..Plan::default() };
        let operations = operations(&plan.events());
        group.bench_function(format!("{clients} clients"), |bencher| {
            let answer = || check(&Locks::OWNER, &operations, Budget::default()).unwrap();
            bencher.iter(|| assert_eq!(answer(), CheckResult::Linearizable));
        });
    }
    group.finish();
    let mut group =
        criterion.benchmark_group("30 releases of unknown outcome and one violation in 1,000 operations");
    let events = Plan { operations: 1_000, clients: 5, unknown: 30, is_bad: true }.events();
    let operations = operations(&events);
    group.bench_function("search", |bencher| {
        let answer = || check(&Locks::OWNER, &operations, Budget::default()).unwrap();
        bencher.iter(|| assert!(matches!(answer(), CheckResult::Illegal(_))));
    });
    group.bench_function("monitor", |bencher| {
        bencher.iter(|| assert!(matches!(verdict(&events), Verdict::Illegal(_))));
    });
    group.finish();
}

/// All logs of etcd that Jepsen has left, with and without a violation; and the same with another checker.
fn logs(criterion: &mut Criterion) {
    let Some(folder) = std::env::var_os("FENCEPOST_DATA") else { return };
    let mut files: Vec<_> = std::fs::read_dir(std::path::Path::new(&folder).join("porcupine-jepsen-etcd"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.sort();
    // One is empty, and the other checker ends with it.
    files.retain(|path| path.metadata().unwrap().len() > 0);
    let read = |path: &std::path::PathBuf| {
        let text = std::fs::read(path).unwrap();
        operations(&Reader::new(Cursor::new(text)).unwrap().map(Result::unwrap).collect::<Vec<_>>())
    };
    let all: Vec<_> = files.iter().map(read).collect();
    let register = Register::default();
    let mut group = criterion.benchmark_group("all logs of etcd");
    group.sample_size(10);
    group.bench_function("fencepost", |bencher| {
        bencher.iter(|| {
            let is_legal = |log: &&Vec<Operation>| {
                check(&register, log, Budget::default()).unwrap() == CheckResult::Linearizable
            };
            all.iter().filter(is_legal).count()
        });
    });
    let histories =
        || files.iter().map(|path| history_from_log(path.display().to_string())).collect::<Vec<_>>();
    group.bench_function("todc-utils", |bencher| {
        let count = |all: Vec<_>| {
            all.into_iter().map(WGLChecker::<EtcdSpecification>::is_linearizable).filter(|is| *is).count()
        };
        bencher.iter_batched(histories, count, BatchSize::PerIteration);
    });
    group.finish();
}

/// A register that five clients write and read: a hundred operations.
fn register(criterion: &mut Criterion) {
    let (mut value, mut open, mut random) = (0_i64, [None; 5], 88_172_645_463_325_252_u64);
    let (mut ours, mut theirs) = (Vec::new(), LinearizabilityTester::new(Theirs(0_i64)));
    while ours.len() < 200 {
        random ^= random << 13;
        random ^= random >> 7;
        random ^= random << 17;
        let client = (random >> 20) as usize % 5;
        let line = ours.len() as u64 + 1;
        let event = |kind, f, value| Event {
            process: Process::Client(client as i64),
            kind,
            f,
            key: None,
            value,
            error: None,
            time_ns: None,
            line,
        };
        // What is answered has happened just before.
        match open[client].take() {
            None if random & 1024 == 0 => {
                open[client] = Some(Some(line as i64));
                ours.push(event(Kind::Invoke, F::Write, Value::Int(line as i64)));
                theirs.on_invoke(client, RegisterOp::Write(line as i64)).unwrap();
            }
            None => {
                open[client] = Some(None);
                ours.push(event(Kind::Invoke, F::Read, Value::Nil));
                theirs.on_invoke(client, RegisterOp::Read).unwrap();
            }
            Some(Some(written)) => {
                value = written;
                ours.push(event(Kind::Ok, F::Write, Value::Int(written)));
                theirs.on_return(client, RegisterRet::WriteOk).unwrap();
            }
            Some(None) => {
                ours.push(event(Kind::Ok, F::Read, Value::Int(value)));
                theirs.on_return(client, RegisterRet::ReadOk(value)).unwrap();
            }
        }
    }
    let ours = operations(&ours);
    let model = Register { initial: Value::Int(0) };
    let mut group = criterion.benchmark_group("a register, 100 operations, 5 clients");
    group.bench_function("fencepost", |bencher| {
        bencher
            .iter(|| assert_eq!(check(&model, &ours, Budget::default()).unwrap(), CheckResult::Linearizable));
    });
    group.bench_function("stateright", |bencher| bencher.iter(|| assert!(theirs.is_consistent())));
    group.finish();
}

/// A text log in which one line in a hundred concerns a lock. With `clock` in each other line, none can be skipped unparsed.
fn text_logs(criterion: &mut Criterion) {
    let patterns = vec![r"(?:(?<acquire>Obtained)|(?<release>Released)) lock (?<lock>\S+)".to_owned()];
    let options = fencepost_logs::Options { patterns, ..Default::default() };
    let mut group = criterion.benchmark_group("a text log, 50,000 lines");
    group.sample_size(10);
    for (name, word) in [("skipped", "table"), ("parsed", "clock")] {
        let line = |index: u32| {
            let message = match index % 200 {
                0 => "Obtained lock orders".to_owned(),
                100 => "Released lock orders".to_owned(),
                _ => format!("Processed payment {index} for a {word} in 35 ms"),
            };
            format!(
                "2026-03-04T09:00:{:02}.{:03}Z INFO [worker-1] c.e.shop.Orders - {message}\n",
                index / 1000,
                index % 1000
            )
        };
        let log: String = (0..50_000).map(line).collect();
        group.throughput(Throughput::Bytes(log.len() as u64));
        group.bench_function(name, |bencher| {
            bencher.iter(|| {
                fencepost_logs::check(&[fencepost_input::source::Source::bytes("log", &log)], &options)
                    .unwrap()
            });
        });
    }
    group.finish();
}

criterion_group!(benches, logs, text_logs, register, monitors, parsers, streaming, search);
criterion_main!(benches);
