//! Inputs from bug reports against other checkers: wrong verdicts, non-termination and missing explanations.

use std::io::Cursor;

use fencepost_linear::formats::Reader;
use fencepost_linear::judge::{BadHistory, CheckOptions, Judgement, Verdict, Why, judge};

fn judged(text: &str, model: &str) -> Result<Judgement, BadHistory> {
    let question = CheckOptions { model: Some(model.to_owned()), ..CheckOptions::default() };
    judge(|| Reader::new(Cursor::new(text.to_owned())), &question)
}

fn verdict(text: &str, model: &str) -> Verdict {
    judged(text, model).unwrap_or_else(|error| panic!("{error}")).verdict
}

fn lines(lines: &[(u32, &str, &str, &str)]) -> String {
    let line = |(process, kind, f, value): &(u32, &str, &str, &str)| {
        format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
    };
    lines.iter().map(line).collect()
}

/// knossos#8, knossos#36, maelstrom#92: the renderer failed.
#[test]
fn the_first_operation_can_be_nonlinearizable() {
    let text = lines(&[
        (1, "invoke", "read", "nil"),
        (101, "invoke", "write", "3"),
        (101, "fail", "write", "3"),
        (1, "ok", "read", "3"),
    ]);
    let Verdict::Illegal(why) = verdict(&text, "cas-register") else { panic!("3 was never written") };
    let Why::Impossible(impossible) = *why else { panic!("it is a register") };
    assert_eq!((impossible.witness.len(), impossible.is_minimal), (1, true));
}

/// knossos#10: "validates a bad history". The verdict is correct: an indeterminate write may take effect
/// late.
#[test]
fn a_write_that_timed_out_may_land_long_after() {
    let mut all = vec![(0, "invoke", "write", "0"), (0, "ok", "write", "0")];
    for process in [1, 2] {
        all.extend([(process, "invoke", "write", "4"), (process, "info", "write", "4")]);
    }
    all.extend([(6, "invoke", "write", "0"), (6, "info", "write", "0")]);
    for (process, value) in [(11, "0"), (12, "4"), (13, "0"), (14, "4")] {
        all.extend([(process, "invoke", "read", "nil"), (process, "ok", "read", value)]);
    }
    assert_eq!(verdict(&lines(&all), "cas-register"), Verdict::Legal);
    all.extend([(15, "invoke", "read", "nil"), (15, "ok", "read", "0")]);
    assert!(matches!(verdict(&lines(&all), "cas-register"), Verdict::Illegal(_)), "only one of them wrote 0");
}

/// knossos#31: "already running".
#[test]
fn a_process_cannot_continue_after_an_indeterminate_operation() {
    let text =
        lines(&[(1, "invoke", "cas", "[1 2]"), (1, "info", "cas", "[1 2]"), (1, "invoke", "read", "nil")]);
    let error = judged(&text, "cas-register").unwrap_err().to_string();
    assert!(
        error.contains("line 3") && error.contains("line 1") && error.contains("new process number"),
        "{error}"
    );
}

/// ekv#13, nucleus#2942: an empty run must not pass, and neither must one in which nothing has succeeded.
#[test]
fn a_history_without_successes_is_vacuous() {
    let failed = lines(&[(1, "invoke", "write", "1"), (1, "fail", "write", "1")]);
    for text in ["", "[]", &failed] {
        let Verdict::Unknown(why) = verdict(text, "cas-register") else { panic!("{text:?}") };
        assert!(why.starts_with("vacuous"), "{why}");
    }
}

/// maelstrom#36: an ad hoc interval check mistakes the order of responses for the order of grants.
#[test]
fn a_lock_may_be_granted_before_its_release_completes() {
    let text = lines(&[
        (1, "invoke", "acquire", "nil"),
        (1, "ok", "acquire", "{:token 1}"),
        (2, "invoke", "acquire", "nil"),
        (1, "invoke", "release", "nil"),
        (2, "ok", "acquire", "{:token 2}"),
        (1, "ok", "release", "nil"),
    ]);
    for model in ["mutex", "owner-mutex", "semaphore", "fenced-mutex", "reentrant-mutex"] {
        assert_eq!(verdict(&text, model), Verdict::Legal, "{model}");
    }
}

/// knossos#25, knossos#26: a lock with unbounded reentrancy has infinitely many states.
#[test]
fn the_search_terminates_on_a_reentrant_lock() {
    let mut all = Vec::new();
    for _ in 0..500 {
        for f in ["acquire", "acquire", "release", "release"] {
            all.extend([(1, "invoke", f, "nil"), (1, "ok", f, "nil")]);
        }
    }
    assert_eq!(verdict(&lines(&all), "reentrant-mutex"), Verdict::Legal);
}

/// elle#28, vitess#20470: the initial value must be specified.
#[test]
fn the_initial_value_is_not_inferred() {
    let text = lines(&[(1, "invoke", "read", "nil"), (1, "ok", "read", "2")]);
    assert!(matches!(verdict(&text, "register"), Verdict::Illegal(_)));
    let initial = fencepost_linear::formats::value("2").unwrap();
    let question = CheckOptions { model: Some("register".to_owned()), initial, ..CheckOptions::default() };
    assert_eq!(judge(|| Reader::new(Cursor::new(text.clone())), &question).unwrap().verdict, Verdict::Legal);
}

/// porcupine#35: all operations are concurrent, so any order is allowed.
#[test]
fn concurrent_operations_are_linearized_in_a_valid_order() {
    let mut all: Vec<_> =
        [(1, "1"), (2, "2"), (3, "3")].map(|(process, value)| (process, "invoke", "write", value)).to_vec();
    all.extend([
        (4, "invoke", "read", "nil"),
        (1, "ok", "write", "1"),
        (2, "ok", "write", "2"),
        (3, "ok", "write", "3"),
    ]);
    all.push((4, "ok", "read", "2"));
    assert_eq!(verdict(&lines(&all), "register"), Verdict::Legal);
}
