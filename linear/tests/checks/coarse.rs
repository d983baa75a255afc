//! Lease histories with whole-second timestamps, in which clients take many turns within one second.
//!
//! A budget of no time ends a search after about a thousand steps without progress, and every dead end takes memory, so
//! these tests bound the work without a clock.

use std::time::Duration;

use fencepost_linear::engine::Budget;
use fencepost_linear::event::{Event, F, Kind, Lock, Name, Process, Value};
use fencepost_linear::judge::{
    CheckOptions, Judgement, Settings, Verdict, Why, judge_leases, judge_operations,
};
use fencepost_linear::lease::LeaseStart;

use crate::oracle::PATIENT;
use crate::random::operations;

const SECOND: i64 = 1_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    /// A hold lasts three seconds longer, while the others continue.
    LateRelease,
    /// A client renews three seconds after its release.
    LateRenewal,
    /// A grant has a token from three seconds later.
    EarlyToken,
}

#[derive(Clone, Copy, Debug)]
struct Log {
    holds: i64,
    clients: i64,
    /// Consecutive processes that share an owner.
    threads: i64,
    holds_per_second: i64,
    /// Whether calls take time: clients wait for the lock, and responses arrive after the next grant.
    has_latency: bool,
    has_tokens: bool,
    has_renewals: bool,
    /// Whether some holders pause or crash until their lease has expired, and some releases time out.
    has_failures: bool,
    /// The faulty hold. Its client takes no further turns for five seconds.
    fault: Option<(i64, Fault)>,
}

impl Log {
    fn events(self) -> Vec<Event> {
        let turn_ns = SECOND / self.holds_per_second;
        let (mut events, mut idle_ns) = (Vec::new(), vec![0; self.clients as usize]);
        let mut seed = 88_172_645_463_325_252_u64;
        let mut below = |limit: i64| {
            seed ^= seed << 13;
            seed ^= seed >> 7;
            seed ^= seed << 17;
            (seed >> 8) as i64 % limit
        };
        let mut expired = 0;
        for hold in 0..self.holds {
            let granted_ns = hold * turn_ns + turn_ns / 2 + expired * 30 * SECOND;
            let first = below(self.clients);
            let idle = (0..self.clients).map(|offset| (first + offset) % self.clients);
            let Some(client) = { idle }.find(|client| idle_ns[*client as usize] < granted_ns) else {
                continue;
            };
            let fault = self.fault.filter(|(faulty_hold, _)| *faulty_hold == hold).map(|(_, fault)| fault);
            let delay = |cause| if fault == Some(cause) { 3 * SECOND } else { 0 };
            let token = 2 * hold + delay(Fault::EarlyToken) / turn_ns * 2 + i64::from(fault.is_some());
            let mut call = |f: F, kind, process, [from_ns, to_ns]: [i64; 2], token: Option<i64>| {
                let owner = Some(Name::Int(client / self.threads));
                let value =
                    Value::Lock(Lock { owner, token: token.filter(|_| self.has_tokens), ..Lock::default() });
                let (process, key, error) = (Process::Client(process), None, None);
                let event = Event { process, kind, f, key, value, error, time_ns: Some(to_ns), line: 0 };
                events.extend([Event { kind: Kind::Invoke, time_ns: Some(from_ns), ..event.clone() }, event]);
            };
            let (since_ns, latency) = (idle_ns[client as usize], i64::from(self.has_latency));
            if hold % 3 == 0 {
                call(F::Acquire, Kind::Fail, client, [since_ns; 2], None);
            }
            let wait_ns = latency * below(granted_ns - since_ns);
            call(F::Acquire, Kind::Ok, client, [granted_ns - wait_ns, granted_ns], Some(token));
            let mut released_ns = granted_ns + turn_ns * 3 / 4;
            for renewal in 0..below(3) * i64::from(self.has_renewals) {
                let renewed_ns = granted_ns + turn_ns / 2;
                // A background thread renews.
                let (process, answered_ns) =
                    (self.clients + 2 * hold + renewal, renewed_ns + latency * below(2 * turn_ns));
                call(F::Renew, Kind::Ok, process, [renewed_ns, answered_ns], None);
            }
            released_ns += delay(Fault::LateRelease);
            let failure = if self.has_failures && hold % 311 == 0 { 1 + below(3) } else { 0 };
            if failure > 1 {
                (expired, released_ns) = (expired + 1, released_ns + 30 * SECOND + below(2 * SECOND));
            }
            let answered_ns = released_ns + latency * below(2 * turn_ns);
            let (span, named) = ([released_ns, answered_ns], Some(token).filter(|_| hold % 2 == 0));
            match failure {
                0 | 2 => call(F::Release, Kind::Ok, client, span, named),
                1 => call(F::Release, Kind::Info, -1 - hold, span, named),
                _ => {}
            }
            if fault == Some(Fault::LateRenewal) {
                call(F::Renew, Kind::Ok, client, [answered_ns + 3 * SECOND; 2], None);
            }
            idle_ns[client as usize] = answered_ns + 5 * SECOND * i64::from(fault.is_some());
        }
        events.sort_by_key(|event| event.time_ns);
        let coarse = |(line, event): (u64, Event)| Event {
            line,
            time_ns: event.time_ns.map(|ns| ns - ns % SECOND),
            ..event
        };
        (1..).zip(events).map(coarse).collect()
    }
}

fn judge(events: &[Event], lease_start: LeaseStart, budget: Budget) -> Judgement {
    let options = CheckOptions { ttl_ns: Some(30 * SECOND), budget, ..CheckOptions::default() };
    let settings = Settings { lease_start, ..Settings::default() };
    let judgement = judge_leases(|| events.iter().cloned(), &options, settings).unwrap();
    let stored = judge_operations(&operations(events), events.len() as u64, "lease-lock", &options, settings);
    assert_eq!(stored.unwrap(), judgement);
    judgement
}

/// Memory in proportion to the history, and a fixed amount for the dead ends around a violation.
fn linear_budget(events: &[Event]) -> Budget {
    Budget { memory: (32 << 20) + 200 * events.len(), ..PATIENT }
}

fn logs(holds: i64) -> impl Iterator<Item = Log> {
    let sizes = [(4, 1, 20), (4, 1, holds / 12), (200, 1, 20), (200, 1, holds / 12), (40, 4, holds / 12)];
    sizes.into_iter().flat_map(move |(clients, threads, holds_per_second)| {
        (0..16).map(move |bits| {
            let [has_latency, has_tokens, has_renewals, has_failures] =
                [1, 2, 4, 8].map(|bit| bits & bit != 0);
            Log {
                holds,
                clients,
                threads,
                holds_per_second,
                has_latency,
                has_tokens,
                has_renewals,
                has_failures,
                fault: None,
            }
        })
    })
}

/// Set `FENCEPOST_HOLDS` to try longer histories.
fn holds() -> i64 {
    std::env::var("FENCEPOST_HOLDS").map_or(2_400, |holds| holds.parse().unwrap())
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_legal_turns_need_no_search() {
    for log in logs(holds()) {
        let events = log.events();
        for start in [LeaseStart::Invocation, LeaseStart::Grant] {
            let budget = Budget { time: Duration::ZERO, ..linear_budget(&events) };
            assert_eq!(judge(&events, start, budget).verdict, Verdict::Legal, "{log:?}");
        }
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_one_violation_among_the_turns_is_found() {
    for log in logs(holds()).filter(|log| log.threads == 1 && !log.has_failures) {
        let faults = [Fault::LateRelease, Fault::LateRenewal, Fault::EarlyToken];
        for fault in &faults[..2 + usize::from(log.has_tokens)] {
            for hold in [1, log.holds - 5 * log.holds_per_second] {
                let log = Log { fault: Some((hold, *fault)), ..log };
                let events = log.events();
                let verdict = judge(&events, LeaseStart::Grant, linear_budget(&events)).verdict;
                let Verdict::Illegal(why) = verdict else { panic!("{log:?}: {verdict:?}") };
                let blocked = match *why {
                    Why::Lease([_, second]) if *fault != Fault::LateRenewal => second.granted,
                    // A hold that lasts too long also blocks the renewals of others.
                    Why::Impossible(renewal) => renewal.operation.invoked,
                    other => panic!("{log:?}: {other:?}"),
                };
                let seconds = blocked.time_ns.unwrap() / SECOND - hold / log.holds_per_second;
                assert!((0..=4).contains(&seconds), "{log:?}: {seconds} s after the fault");
            }
        }
    }
}

#[test]
fn a_history_that_exceeds_the_memory_is_refused() {
    let events = logs(2_400).next().unwrap().events();
    // The requests, then their index, then the search are too large.
    for bytes_per_operation in [10, 100, 140] {
        let budget = Budget { memory: 4_800 * bytes_per_operation, ..PATIENT };
        let Verdict::Unknown(why) = judge(&events, LeaseStart::Grant, budget).verdict else {
            panic!("no refusal")
        };
        assert!(why.starts_with("memory limit reached (--memory)"), "{why}");
    }
}
