//! Short histories with several partitions, which the engine first tries on the calling thread.

use std::time::Duration;

use fencepost_linear::engine::{Budget, CheckResult, check};
use fencepost_linear::event::{F, Process, Value};
use fencepost_linear::models::KeyValue;
use fencepost_linear::operation::{Moment, Operation, Outcome};

use crate::oracle::PATIENT;

fn operation(key: &str, f: F, text: &str, span: [u64; 2]) -> Operation {
    let [invoked, at] = span.map(|index| Moment { index, line: index + 1, time_ns: None });
    Operation {
        process: Process::Client(invoked.index as i64),
        f,
        key: Value::text(key),
        input: Value::text(text),
        invoked,
        outcome: Some(Outcome { value: Value::text(text), at }),
    }
}

fn failing_operation(history: &[Operation]) -> usize {
    match check(&KeyValue, history, PATIENT).unwrap() {
        CheckResult::Illegal(stuck) => stuck.operation,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_earliest_violation_is_reported() {
    let history = [operation("a", F::Get, "x", [0, 3]), operation("b", F::Get, "x", [1, 2])];
    assert_eq!(failing_operation(&history), 1);
}

#[test]
fn a_hard_partition_gets_the_full_budget() {
    // The read is refuted only after all 7! orders of the appends have been tried.
    let mut history: Vec<_> = (0..7).map(|n| operation("a", F::Append, &n.to_string(), [n, 7 + n])).collect();
    history.extend([operation("a", F::Get, "x", [14, 15]), operation("b", F::Put, "x", [16, 17])]);
    let no_time = Budget { time: Duration::ZERO, ..PATIENT };
    assert!(matches!(check(&KeyValue, &history, no_time), Ok(CheckResult::Unknown(_))));
    assert_eq!(failing_operation(&history), 7);
}
