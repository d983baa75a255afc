//! What other checkers got wrong, could not end, or did not explain: the inputs that people have reported.

use std::io::Cursor;

use fencepost_linear::formats::Reader;
use fencepost_linear::judge::{BadHistory, Judgement, Question, Verdict, Why, judge};

fn judged(text: &str, model: &str) -> Result<Judgement, BadHistory> {
    let question = Question { model: Some(model.to_owned()), ..Question::default() };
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
fn the_very_first_operation_can_be_the_one_that_is_impossible() {
    let text = lines(&[
        (1, "invoke", "read", "nil"),
        (101, "invoke", "write", "3"),
        (101, "fail", "write", "3"),
        (1, "ok", "read", "3"),
    ]);
    let Verdict::Illegal(why) = verdict(&text, "cas-register") else { panic!("nobody has written 3") };
    let Why::Impossible(impossible) = *why else { panic!("it is a register") };
    assert_eq!((impossible.witness.len(), impossible.is_minimal), (1, true));
}

/// knossos#10: "validates a bad history". It is right: a write of unknown outcome may land late.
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
fn a_process_of_which_nobody_knows_what_it_does_cannot_go_on() {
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
fn where_nothing_was_done_nothing_is_shown() {
    let failed = lines(&[(1, "invoke", "write", "1"), (1, "fail", "write", "1")]);
    for text in ["", "[]", &failed] {
        let Verdict::Unknown(why) = verdict(text, "cas-register") else { panic!("{text:?}") };
        assert!(why.starts_with("vacuous"), "{why}");
    }
}

/// maelstrom#36: a home-made look at intervals takes the order of the answers for the order of the grants.
#[test]
fn a_lock_may_be_granted_before_the_answer_to_its_release() {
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

/// knossos#25, knossos#26: a lock that can be taken again and again has no end of states.
#[test]
fn a_lock_that_is_taken_twice_is_no_endless_search() {
    let mut all = Vec::new();
    for _ in 0..500 {
        for f in ["acquire", "acquire", "release", "release"] {
            all.extend([(1, "invoke", f, "nil"), (1, "ok", f, "nil")]);
        }
    }
    assert_eq!(verdict(&lines(&all), "reentrant-mutex"), Verdict::Legal);
}

/// elle#28, vitess#20470: what was there in the beginning must be said, and is not guessed.
#[test]
fn the_beginning_is_told_and_not_guessed() {
    let text = lines(&[(1, "invoke", "read", "nil"), (1, "ok", "read", "2")]);
    assert!(matches!(verdict(&text, "register"), Verdict::Illegal(_)));
    let initial = fencepost_linear::formats::value("2").unwrap();
    let question = Question { model: Some("register".to_owned()), initial, ..Question::default() };
    assert_eq!(judge(|| Reader::new(Cursor::new(text.clone())), &question).unwrap().verdict, Verdict::Legal);
}

/// porcupine#35: all of them at once, in any order.
#[test]
fn what_overlaps_is_put_into_the_order_that_fits() {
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
