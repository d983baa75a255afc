//! On random histories, the engine agrees with an exhaustive search, and the monitors agree with the engine.

use fencepost_linear::engine::{CheckResult, check};
use fencepost_linear::event::{Event, F, Kind, Lock, Name, Process, Value};
use fencepost_linear::judge::{self, CheckOptions, Settings, Why, judge_operations};
use fencepost_linear::model::Model;
use fencepost_linear::models::{KeyValue, Locks, MultiRegister, Register, Set};
use fencepost_linear::monitor::{Monitor, Verdict};
use fencepost_linear::operation::{Operation, Pairing};
use proptest::collection::vec;
use proptest::prelude::*;

use crate::oracle::{PATIENT, is_linearizable};

/// A client operation: its interval, outcome and arguments.
#[derive(Clone, Copy, Debug)]
pub struct Draft {
    client: usize,
    /// Out of how many equal times.
    begins: u8,
    lasts: u8,
    end: Kind,
    f: u8,
    one: i64,
    other: i64,
}

pub fn drafts(most: usize) -> impl Strategy<Value = Vec<Draft>> {
    let end = prop_oneof![6 => Just(Kind::Ok), 2 => Just(Kind::Info), 1 => Just(Kind::Fail)];
    let draft = (0..4_usize, 0..24_u8, 0..8_u8, end, 0..3_u8, 0..3_i64, 0..3_i64);
    let draft = draft.prop_map(|(client, begins, lasts, end, f, one, other)| Draft {
        client,
        begins,
        lasts,
        end,
        f,
        one,
        other,
    });
    vec(draft, 0..=most)
}

/// Set `PROPTEST_CASES` to run more cases.
fn cases() -> u32 {
    std::env::var("PROPTEST_CASES").ok().and_then(|cases| cases.parse().ok()).unwrap_or(5_000)
}

/// The inputs and outputs of a model's operations.
pub type Say = fn(&Draft) -> (F, Value, Value);

/// Returns the events in order. At equal times, invocations come first, so the operations overlap.
pub fn events(drafts: &[Draft], say: Say) -> Vec<Event> {
    let mut all = Vec::new();
    let (mut free_at, mut process) = ([0; 4], [0, 1, 2, 3]);
    let mut ordered: Vec<&Draft> = drafts.iter().collect();
    ordered.sort_by_key(|draft| draft.begins);
    for draft in ordered {
        let begins = draft.begins.max(free_at[draft.client]);
        let ends = begins + draft.lasts;
        free_at[draft.client] = ends + 1;
        let (f, asked, told) = say(draft);
        let number = process[draft.client];
        let event = |kind, value, time: u8| Event {
            process: Process::Client(number),
            kind,
            f: f.clone(),
            key: None,
            value,
            error: None,
            time_ns: Some(time.into()),
            line: 0,
        };
        all.push((begins, false, event(Kind::Invoke, asked.clone(), begins)));
        let told = if draft.end == Kind::Ok { told } else { asked };
        all.push((ends, true, event(draft.end, told, ends)));
        // After an indeterminate operation, the client continues with a new process number.
        process[draft.client] += if draft.end == Kind::Info { 4 } else { 0 };
    }
    all.sort_by_key(|(time, ends, _)| (*time, *ends));
    all.into_iter().zip(1..).map(|((.., event), line)| Event { line, ..event }).collect()
}

pub fn operations(events: &[Event]) -> Vec<Operation> {
    let mut pairing = Pairing::default();
    events.iter().for_each(|event| pairing.push(event.clone()).unwrap());
    pairing.finish()
}

fn agrees<M: Model>(model: &M, drafts: &[Draft], say: Say) -> Result<(), TestCaseError> {
    let operations = operations(&events(drafts, say));
    let answer = check(model, &operations, PATIENT).unwrap();
    prop_assert_eq!(answer == CheckResult::Linearizable, is_linearizable(model, &operations), "{:?}", answer);
    Ok(())
}

pub fn register(draft: &Draft) -> (F, Value, Value) {
    let [one, other] = [draft.one, draft.other].map(Value::Int);
    match draft.f {
        0 => (F::Read, Value::Nil, one),
        1 => (F::Write, one, Value::Nil),
        _ => {
            let cas = Value::List(vec![one, other]);
            (F::Cas, cas.clone(), cas)
        }
    }
}

fn registers(draft: &Draft) -> (F, Value, Value) {
    let part = |f: &str, key: &str, value| Value::List(vec![Value::text(f), Value::text(key), value]);
    let (one, other) = (Value::Int(draft.one), Value::Int(draft.other));
    let (reads, writes) = (part("read", "x", one.clone()), part("write", "y", other.clone()));
    match draft.f {
        0 => (F::Txn, Value::List(vec![part("read", "x", Value::Nil)]), Value::List(vec![reads])),
        1 => {
            let both = Value::List(vec![part("write", "x", one), part("write", "y", other)]);
            (F::Txn, both.clone(), both)
        }
        _ => {
            let asked = Value::List(vec![part("read", "x", Value::Nil), writes.clone()]);
            (F::Txn, asked, Value::List(vec![reads, writes]))
        }
    }
}

fn map(draft: &Draft) -> (F, Value, Value) {
    let text = |number: i64| Value::text(["", "a", "b"][number as usize]);
    match draft.f {
        0 => (F::Get, Value::Nil, text(draft.one)),
        1 => (F::Put, text(draft.one), Value::Nil),
        _ => (F::Append, text(draft.one), Value::Nil),
    }
}

fn overlapping_strings(draft: &Draft) -> (F, Value, Value) {
    let texts = ["", "a", "é", "aé", "éa", "aa", "è", "aéa", "aè"];
    let text = Value::text(texts[(draft.one + 3 * draft.other) as usize]);
    match draft.f {
        0 => (F::Get, Value::Nil, text),
        1 => (F::Put, text, Value::Nil),
        _ => (F::Append, Value::text(texts[draft.one as usize]), Value::Nil),
    }
}

fn set(draft: &Draft) -> (F, Value, Value) {
    let seen = (0..3).filter(|bit| ((draft.one + 3 * draft.other) >> bit) & 1 == 1).map(Value::Int).collect();
    if draft.f == 0 {
        (F::Read, Value::Nil, Value::List(seen))
    } else {
        (F::Add, Value::Int(draft.one), Value::Nil)
    }
}

/// Processes 0 and 1 are separate clients, and 2 and 3 belong to the same client.
pub fn lock(draft: &Draft) -> (F, Value, Value) {
    let owner = Some(Name::Int(draft.client as i64));
    let asked = Lock { owner, ..Lock::default() };
    match (draft.f, draft.other) {
        (0, _) => return (F::Release, Value::Lock(asked), Value::Nil),
        (2, 0) => return (F::Renew, Value::Lock(asked), Value::Nil),
        _ => {}
    }
    let told = Lock { token: Some(i64::from(draft.begins / 2) + draft.one), ..asked.clone() };
    (F::Acquire, Value::Lock(asked), Value::Lock(told))
}

/// Each client acquires and releases the lock.
pub fn polite(drafts: &[Draft]) -> Vec<Draft> {
    let mut has_it = [false; 4];
    let mut all: Vec<Draft> = drafts.to_vec();
    all.sort_by_key(|draft| draft.begins);
    for draft in &mut all {
        if has_it[draft.client] && (draft.f, draft.other) == (2, 0) {
            continue;
        }
        draft.f = u8::from(!has_it[draft.client]);
        has_it[draft.client] = match draft.end {
            Kind::Ok => draft.f == 1,
            _ => has_it[draft.client],
        };
    }
    all
}

fn monitors_agree(rules: Locks, drafts: &[Draft]) -> Result<(), TestCaseError> {
    let events = events(drafts, lock);
    let mut monitor = Monitor::new(rules);
    events.iter().for_each(|event| monitor.push(event).unwrap());
    let answer = check(&rules, &operations(&events), PATIENT).unwrap();
    match monitor.finish() {
        Verdict::Undecided(_) => {}
        verdict => {
            let text: Vec<String> = events
                .iter()
                .map(|event| format!("{} {} {:?} {}", event.process, event.f.name(), event.kind, event.value))
                .collect();
            prop_assert_eq!(
                verdict == Verdict::Linearizable,
                answer == CheckResult::Linearizable,
                "{:?} {:?} {:#?}",
                verdict,
                answer,
                text
            );
        }
    }
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(), max_shrink_iters: 20_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn engine_matches_the_oracle_on_registers(drafts in drafts(8)) {
        agrees(&Register { initial: Value::Int(0) }, &drafts, register)?;
    }

    #[test]
    fn engine_matches_the_oracle_on_transactions(drafts in drafts(8)) {
        agrees(&MultiRegister::default(), &drafts, registers)?;
    }

    #[test]
    fn engine_matches_the_oracle_on_strings(drafts in drafts(8)) {
        agrees(&KeyValue, &drafts, map)?;
    }

    /// The judge merges the strings that no read tells apart.
    #[test]
    fn judge_matches_the_engine_on_strings(drafts in drafts(9)) {
        let operations = operations(&events(&drafts, overlapping_strings));
        let judged = judge_operations(&operations, 0, "kv", &CheckOptions::default(), Settings::default());
        let failing = match judged.unwrap().verdict {
            judge::Verdict::Illegal(why) => match *why {
                Why::Impossible(impossible) => Some(impossible.operation),
                other => panic!("{other:?}"),
            },
            _ => None,
        };
        let expected = match check(&KeyValue, &operations, PATIENT).unwrap() {
            CheckResult::Illegal(stuck) => Some(operations[stuck.operation].clone()),
            _ => None,
        };
        prop_assert_eq!(failing, expected);
    }

    #[test]
    fn engine_matches_the_oracle_on_sets(drafts in drafts(8)) {
        agrees(&Set, &drafts, set)?;
    }

    #[test]
    fn engine_matches_the_oracle_on_locks(drafts in drafts(8), rules in 0..6_usize) {
        let rules = [Locks::MUTEX, Locks::OWNER, Locks::REENTRANT, Locks::FENCED, Locks::REENTRANT_FENCED, Locks::semaphore(2)][rules];
        agrees(&rules, &drafts, lock)?;
        agrees(&rules, &polite(&drafts), lock)?;
    }

    #[test]
    fn monitors_match_the_engine(drafts in drafts(9), rules in 0..3_usize) {
        let rules = [Locks::OWNER, Locks::FENCED, Locks::semaphore(2)][rules];
        monitors_agree(rules, &drafts)?;
        monitors_agree(rules, &polite(&drafts))?;
    }
}
