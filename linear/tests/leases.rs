//! Compares the lease checker with an exhaustive search over all start times.

use std::io::Cursor;

use fencepost_linear::event::{F, Lock, Name, Process, Value};
use fencepost_linear::formats::Reader;
use fencepost_linear::judge::{self, CheckOptions, Judgement, judge};
use fencepost_linear::lease::{Verdict, check};
use fencepost_linear::operation::{Moment, Operation, Outcome};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;

const TTL: i64 = 4;

/// The times of a lease's acquire invocation and completion, and of its renewal and release invocations.
#[derive(Clone, Copy, Debug)]
struct Draft {
    asked: i64,
    answered: i64,
    renewed: Option<i64>,
    released: Option<i64>,
}

fn draft() -> impl Strategy<Value = Draft> {
    (0..20_i64, 0..5_i64, option::of(0..5_i64), option::of(0..8_i64)).prop_map(
        |(asked, lasts, renewed, released)| {
            let answered = asked + lasts;
            let renewed = renewed.map(|after| answered + after);
            Draft {
                asked,
                answered,
                renewed,
                released: released.map(|after| renewed.unwrap_or(answered) + after),
            }
        },
    )
}

fn operations(drafts: &[Draft], have_tokens: bool) -> Vec<Operation> {
    let mut all = Vec::new();
    for (number, draft) in drafts.iter().enumerate() {
        let owner = Some(Name::Int(number as i64));
        let lock =
            Lock { owner, ttl_ns: Some(TTL), token: have_tokens.then_some(number as i64), ..Lock::default() };
        // At equal times, invocations come first.
        let at = |time: i64, is_answer: bool| Moment {
            index: time as u64 * 2 + u64::from(is_answer),
            line: 0,
            time_ns: Some(time),
        };
        let operation = |f, asked: i64, answered: i64| Operation {
            process: Process::Client(number as i64),
            f,
            key: Value::Nil,
            input: Value::Lock(lock.clone()),
            invoked: at(asked, false),
            outcome: Some(Outcome { value: Value::Lock(lock.clone()), at: at(answered, true) }),
        };
        all.push(operation(F::Acquire, draft.asked, draft.answered));
        all.extend(draft.renewed.map(|asked| operation(F::Renew, asked, asked)));
        all.extend(draft.released.map(|asked| operation(F::Release, asked, asked)));
    }
    all.sort_by_key(|it| it.invoked);
    all
}

/// Returns `true` if some choice of start times permits this order.
fn fits(order: &[Draft], from: i64) -> bool {
    let Some((first, rest)) = order.split_first() else { return true };
    (first.asked.max(from)..=first.answered).any(|began| {
        let expires = first.renewed.unwrap_or(began).max(began) + TTL;
        fits(rest, first.released.map_or(expires, |released| released.max(began).min(expires)))
    })
}

fn some_order_fits(left: &[Draft], order: &mut Vec<Draft>) -> bool {
    if left.is_empty() {
        return fits(order, i64::MIN);
    }
    (0..left.len()).any(|place| {
        let mut rest = left.to_vec();
        order.push(rest.remove(place));
        let does = some_order_fits(&rest, order);
        order.pop();
        does
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 5_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn with_tokens_a_single_pass_is_exact(drafts in vec(draft(), 0..5)) {
        let verdict = check(&operations(&drafts, true), None).unwrap();
        prop_assert_eq!(verdict == Verdict::Legal, fits(&drafts, i64::MIN), "{:?}", verdict);
    }

    #[test]
    fn without_tokens_every_definite_verdict_is_correct(drafts in vec(draft(), 0..5)) {
        let could = some_order_fits(&drafts, &mut Vec::new());
        match check(&operations(&drafts, false), None).unwrap() {
            Verdict::Legal => prop_assert!(could),
            Verdict::Illegal(pair) => prop_assert!(!could, "{:?}", pair),
            Verdict::Unknown(_) => {}
        }
    }
}

/// A lease that is granted to one client from 1 s on, and to another one from 2 s on.
fn two_leases(ttl: &str) -> Result<Judgement, String> {
    let line = |process: u8, kind: &str, ms: u32| {
        format!(
            "{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"acquire\",\"value\":{{{ttl}}},\"time\":{ms}000000}}\n"
        )
    };
    let text =
        line(1, "invoke", 1_000) + &line(1, "ok", 1_001) + &line(2, "invoke", 2_000) + &line(2, "ok", 2_001);
    judge(|| Reader::new(Cursor::new(text.clone())), &CheckOptions::default())
        .map_err(|error| error.to_string())
}

#[test]
fn a_ttl_has_a_unit() {
    for ttl in ["\"ttl\":10000000000", "\"ttl\":\"10s\"", "\"ttl\":\"10000 ms\"", "\"ttl_ms\":10000"] {
        let judgement = two_leases(ttl).unwrap();
        assert_eq!(judgement.ttl_ns, Some([10_000_000_000; 2]), "{ttl}");
        assert!(matches!(judgement.verdict, judge::Verdict::Illegal(_)), "{ttl}");
    }
    let Ok(Judgement { verdict: judge::Verdict::Unknown(why), .. }) = two_leases("\"ttl\":10000") else {
        panic!("expected a vacuous verdict")
    };
    assert!(why.contains("nanoseconds"), "{why}");
    for (ttl, why) in
        [("\"ttl\":0", "not 0 ns"), ("\"ttl\":-5", "not -5 ns"), ("\"ttl\":\"10 sec\"", "not \"10 sec\"")]
    {
        let error = two_leases(ttl).unwrap_err();
        assert!(error.starts_with("line 1: ") && error.contains(why), "{error}");
    }
}
