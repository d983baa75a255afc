//! Unsupported input is rejected with its line number, so a partly understood history gets no verdict.

use std::io::Cursor;

use fencepost_linear::event::Value;
use fencepost_linear::formats::Reader;
use fencepost_linear::judge::{CheckOptions, Judgement, Verdict, judge};

/// Each line has a process, an event type, a function and a value.
fn check_lines(lines: &str, question: &CheckOptions) -> Result<Judgement, String> {
    let line = |line: &str| {
        let [process, kind, f, value] = line.trim().splitn(4, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n")
    };
    let text: String = lines.lines().map(line).collect();
    judge(|| Reader::new(Cursor::new(text.clone())), question).map_err(|error| error.to_string())
}

fn of(model: &str) -> CheckOptions {
    CheckOptions { model: Some(model.to_owned()), ..CheckOptions::default() }
}

#[track_caller]
fn assert_rejected(lines: &str, question: &CheckOptions, words: &str) {
    let error = check_lines(lines, question).unwrap_err();
    assert!(error.contains(words), "{error}");
}

const LOCKS: [&str; 6] =
    ["mutex", "owner-mutex", "reentrant-mutex", "fenced-mutex", "reentrant-fenced", "semaphore"];

#[test]
fn a_renewal_is_not_a_release() {
    let renewed = "1 invoke acquire {\"owner\":\"a\"}\n1 ok acquire {\"token\":1}\n1 invoke renew {\"owner\":\"a\"}\n1 ok renew null";
    let both = format!("{renewed}\n2 invoke acquire {{\"owner\":\"b\"}}\n2 ok acquire {{\"token\":2}}");
    let no_longer = format!(
        "{renewed}\n1 invoke release {{\"owner\":\"a\"}}\n1 ok release null\n1 invoke renew {{\"owner\":\"a\"}}\n1 ok renew null"
    );
    for model in LOCKS {
        let question = CheckOptions { permits: 1, ..of(model) };
        let verdict = |lines: &str| check_lines(lines, &question).unwrap().verdict;
        assert_eq!(verdict(renewed), Verdict::Legal, "{model}");
        assert!(matches!(verdict(&both), Verdict::Illegal(_)), "{model}: two have it");
        assert!(
            matches!(verdict(&no_longer), Verdict::Illegal(_)),
            "{model}: a released lock cannot be renewed"
        );
    }
}

#[test]
fn unsupported_lock_operations_are_rejected() {
    for model in [&LOCKS[..], &["lease-lock"]].concat() {
        for f in ["aquire", "is-locked", "extend", "read"] {
            let lines = format!("1 invoke {f} {{\"owner\":\"a\"}}\n1 ok {f} null");
            assert_rejected(
                &lines,
                &of(model),
                &format!("line 1: a lock supports acquire, renew and release, not {f}"),
            );
        }
        let wrong = |value: &str, words: &str| {
            assert_rejected(&format!("1 invoke acquire null\n1 ok acquire {value}"), &of(model), words);
        };
        wrong("{\"lock\":\"orders\",\"tokn\":17}", ", not \"tokn\"");
        wrong(
            "{\"lock\":\"orders\",\"token\":\"17\"}",
            "the \"token\" of a lock must be an integer, not \"17\"",
        );
    }
}

#[test]
fn tokens_are_checked_if_present() {
    let falls = "1 invoke acquire {\"lock\":\"orders\"}\n1 ok acquire {\"token\":17}\n1 invoke release null\n1 ok release null\n\
                 2 invoke acquire {\"lock\":\"orders\"}\n2 ok acquire {\"token\":5}";
    let falls = falls.replace("release null", "release {\"lock\":\"orders\"}");
    let judgement = check_lines(&falls, &CheckOptions::default()).unwrap();
    assert_eq!(judgement.model, "fenced-mutex");
    assert!(matches!(judgement.verdict, Verdict::Illegal(_)));
    let bare = falls.replace("{\"token\":17}", "17").replace("{\"token\":5}", "5");
    assert!(matches!(check_lines(&bare, &of("fenced-mutex")).unwrap().verdict, Verdict::Illegal(_)));
    for model in ["fenced-mutex", "reentrant-fenced"] {
        assert_rejected(&falls.replace("{\"token\":5}", "null"), &of(model), "this grant has no token");
    }
}

#[test]
fn ledger_arithmetic_does_not_overflow() {
    for amount in [i64::MIN, i64::MAX] {
        let lines = format!(
            "1 invoke debit {{\"id\":7,\"amount\":{amount}}}\n1 ok debit null\n1 invoke read null\n1 ok read {{\"balance\":880,\"debits\":[7]}}"
        );
        for initial in [i64::MIN, i64::MAX] {
            let question = CheckOptions { initial: Value::Int(initial), ..of("ledger") };
            assert!(matches!(check_lines(&lines, &question).unwrap().verdict, Verdict::Illegal(_)));
        }
    }
}

#[test]
fn other_models_reject_unsupported_input() {
    let lock = "1 invoke acquire {\"lock\":1}\n1 ok acquire {\"lock\":1}";
    assert_rejected(lock, &of("multi-register"), "line 1: a multi-register supports txn");
    assert_rejected(
        "1 invoke txn {\"a\":1}\n1 ok txn {\"a\":1}",
        &of("multi-register"),
        "expected a transaction",
    );
    assert_rejected(
        "1 invoke credit {\"id\":7,\"amount\":1}\n1 ok credit null",
        &of("ledger"),
        ", not credit",
    );
    let initial = Value::text("foo");
    for (model, lines) in [("ledger", "1 invoke read null"), ("multi-register", "1 invoke txn []")] {
        assert_rejected(lines, &CheckOptions { initial: initial.clone(), ..of(model) }, ", not \"foo\"");
    }
    assert_rejected(lock, &CheckOptions { permits: 0, ..of("semaphore") }, "--permits");
}
