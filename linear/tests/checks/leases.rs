//! Compares the lease checker with an oracle that tries every order and every instant.

use std::collections::HashSet;
use std::io::Cursor;

use fencepost_linear::event::{F, Lock, Name, Process, Value};
use fencepost_linear::formats::Reader;
use fencepost_linear::judge::{self, CheckOptions, Judgement, Settings, judge, judge_operations};
use fencepost_linear::lease::{LeaseStart, Verdict, check};
use fencepost_linear::operation::{Moment, Operation, Outcome};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;

#[derive(Clone, Debug)]
struct Call {
    f: F,
    client: i64,
    ttl: i64,
    token: Option<i64>,
    from: i64,
    /// `None` for `info`.
    to: Option<i64>,
}

/// Up to four holds by three clients. Each has an acquire, up to two renewals and perhaps a release.
fn calls(has_tokens: bool) -> impl Strategy<Value = Vec<Call>> {
    let step = || (0..3_i64, option::weighted(0.75, 0..6_i64), 1..9_i64);
    let hold = (0..3_i64, 0..14_i64, step(), vec(step(), 0..3), option::of(step()), any::<bool>());
    vec(hold, 1..5).prop_map(move |holds| {
        let mut calls = Vec::new();
        for (client, mut from, acquire, renewals, release, names_token) in holds {
            let token = (has_tokens && acquire.1.is_some()).then_some(3 * from + client);
            let renewals = renewals.into_iter().map(|step| (F::Renew, None, step));
            let release = release.map(|step| (F::Release, token.filter(|_| names_token), step));
            for (f, token, (gap, latency, ttl)) in
                [(F::Acquire, token, acquire)].into_iter().chain(renewals).chain(release)
            {
                from += gap;
                calls.push(Call { f, client, ttl, token, from, to: latency.map(|latency| from + latency) });
            }
        }
        calls.sort_by_key(|call| call.from);
        calls
    })
}

/// Up to seven holds within five seconds, most of whose calls take no time. Some releases have no acquire.
fn tied_calls(has_tokens: bool) -> impl Strategy<Value = Vec<Call>> {
    let brief = || prop_oneof![5 => Just(0_i64), 1 => 1..3_i64];
    let step =
        move || (brief(), option::weighted(0.93, brief()), prop_oneof![3 => Just(9_i64), 1 => 1..4_i64]);
    let (acquire, release) = (option::weighted(0.9, step()), option::weighted(0.85, step()));
    let renewals = prop_oneof![Just(Vec::new()), vec(step(), 0..3)];
    let hold = (0..3_i64, 0..3_i64, acquire, renewals, release, any::<bool>());
    (vec(hold, 2..8), 1..4_i64, 1..4_i64).prop_map(move |(holds, clients, seconds)| {
        let mut calls = Vec::new();
        for (number, (client, from, acquire, renewals, release, names_token)) in (0..).zip(holds) {
            let (client, mut from) = (client % clients, from % seconds);
            let is_granted = acquire.is_some_and(|(_, latency, _)| latency.is_some());
            let token = (has_tokens && is_granted && number != 6).then_some(8 * from + number);
            let renewals = renewals.into_iter().map(|step| (F::Renew, None, step));
            let release = release.map(|step| (F::Release, token.filter(|_| names_token), step));
            let acquire = acquire.map(|step| (F::Acquire, token, step));
            for (f, token, (gap, latency, ttl)) in acquire.into_iter().chain(renewals).chain(release) {
                from += gap;
                calls.push(Call { f, client, ttl, token, from, to: latency.map(|latency| from + latency) });
            }
        }
        calls.truncate(14);
        calls.sort_by_key(|call| call.from);
        calls
    })
}

fn operations(calls: &[Call]) -> Vec<Operation> {
    let at = |time: i64| Moment { index: time as u64, line: 0, time_ns: Some(time) };
    let operation = |(process, call): (i64, &Call)| {
        let owner = Some(Name::Int(call.client));
        let value = Value::Lock(Lock { owner, ttl_ns: Some(call.ttl), token: call.token, ..Lock::default() });
        let outcome = call.to.map(|to| Outcome { value: value.clone(), at: at(to) });
        Operation {
            process: Process::Client(process),
            f: call.f.clone(),
            key: Value::Nil,
            input: value,
            invoked: at(call.from),
            outcome,
        }
    };
    (0..).zip(calls).map(operation).collect()
}

/// A lock server with a clock that ticks.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Server {
    clock: i64,
    executed: u32,
    holder: Option<(i64, Option<i64>)>,
    remaining: i64,
    highest: Option<i64>,
}

impl Server {
    fn execute(self, call: &Call, start: LeaseStart) -> Option<Server> {
        let holds = self.holder.is_some_and(|(client, token)| {
            client == call.client && call.token.is_none_or(|named| Some(named) == token)
        });
        let waited = if start == LeaseStart::Grant { 0 } else { self.clock - call.from };
        match call.f {
            F::Acquire if self.remaining > 0 || (call.token.is_some() && call.token <= self.highest) => None,
            F::Acquire => Some(Server {
                holder: Some((call.client, call.token)),
                remaining: (call.ttl - waited).max(0),
                highest: self.highest.max(call.token),
                ..self
            }),
            F::Renew => holds.then_some(Server { remaining: call.ttl, ..self }),
            _ => Some(if holds { Server { holder: None, remaining: 0, ..self } } else { self }),
        }
    }
}

fn oracle(calls: &[Call], start: LeaseStart) -> bool {
    let (mut stack, mut seen) = (vec![Server::default()], HashSet::new());
    while let Some(server) = stack.pop() {
        let left = || calls.iter().enumerate().filter(|(index, _)| server.executed & (1 << index) == 0);
        let Some(deadline) = left().filter_map(|(_, call)| call.to).min() else { return true };
        if server.clock > deadline || !seen.insert(server) {
            continue;
        }
        stack.push(Server { clock: server.clock + 1, remaining: (server.remaining - 1).max(0), ..server });
        for (index, call) in left().filter(|(_, call)| call.from <= server.clock) {
            stack.extend(Server { executed: server.executed | (1 << index), ..server }.execute(call, start));
        }
    }
    false
}

/// Set `PROPTEST_CASES` to run more cases.
fn compare_with_the_oracle<S: Strategy<Value = Vec<Call>>>(calls: fn(bool) -> S, default_cases: usize) {
    let cases = std::env::var("PROPTEST_CASES").map_or(default_cases, |cases| cases.parse().unwrap());
    let mut runner = TestRunner::default();
    for has_tokens in [false, true] {
        for start in [LeaseStart::Invocation, LeaseStart::Grant] {
            let (mut settings, mut illegal) = (Settings::default(), 0);
            settings.lease_start = start;
            for _ in 0..cases {
                let calls = calls(has_tokens).new_tree(&mut runner).unwrap().current();
                let judged = judge_operations(
                    &operations(&calls),
                    0,
                    "lease-lock",
                    &CheckOptions::default(),
                    settings,
                );
                let is_illegal = matches!(judged.unwrap().verdict, judge::Verdict::Illegal(_));
                assert_eq!(is_illegal, !oracle(&calls, start), "{start:?} {calls:?}");
                illegal += usize::from(is_illegal);
            }
            assert!((cases / 10..cases * 9 / 10).contains(&illegal), "both verdicts are common: {illegal}");
        }
    }
}

#[test]
fn verdicts_match_the_oracle() {
    compare_with_the_oracle(calls, 2_000);
}

#[test]
fn verdicts_match_the_oracle_when_timestamps_are_tied() {
    compare_with_the_oracle(tied_calls, 500);
}

/// Forty waiters could each have held the lock for an instant, in any order.
#[test]
fn a_violation_among_many_waiters_is_found_without_tokens() {
    let acquire = |client, from, to| Call { f: F::Acquire, client, ttl: 10, token: None, from, to: Some(to) };
    let mut calls: Vec<Call> = (0..40).map(|client| acquire(client, 0, 1_000 + client)).collect();
    calls.push(acquire(40, 100, 101));
    assert_eq!(check(&operations(&calls), None), Ok(Verdict::Legal));
    calls.push(acquire(41, 102, 103));
    let Ok(Verdict::Illegal(pair)) = check(&operations(&calls), None) else { panic!("expected a violation") };
    assert_eq!(pair.map(|grant| grant.client), [Name::Int(40), Name::Int(41)]);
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
