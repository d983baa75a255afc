//! Reseeding a run to explore other continuations.

use std::time::Duration;

use fencepost_checker::history::{Entry, Event, FenceMode, Nemesis};
use fencepost_models::catalogue;
use fencepost_models::harness::config::{Reseed, RunConfig};
use fencepost_models::harness::run::run;
use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Target, Trigger};

const SECOND: i64 = 1_000_000_000;

/// The holder is paused at its second write.
fn config(turn: Option<Reseed>) -> RunConfig {
    let (lock, workload) = (catalogue::lock("redis").unwrap(), catalogue::workload("ledger").unwrap());
    let fault = Fault {
        what: FaultKind::Pause { cause: PauseCause::Gc },
        target: Target::Role("holder".to_owned()),
        when: Trigger::Point { name: "before-write".to_owned(), passing: 2 },
        lasts_ns: Some(12 * SECOND),
    };
    RunConfig { turn, faults: vec![fault], ..RunConfig::new(3, lock, workload, FenceMode::Off) }
}

fn stops(entries: &[Entry]) -> impl Iterator<Item = u64> {
    let stops = entries.iter().filter(|it| matches!(it.event, Event::Nemesis(Nemesis::Stop { .. })));
    stops.map(|it| it.time_ns)
}

#[test]
fn a_run_is_unchanged_until_it_is_reseeded() {
    let own = run(&config(None)).entries;
    let stopped_ns = stops(&own).next().unwrap();
    for (at_ns, is_stopped) in [(stopped_ns - 1, false), (stopped_ns + 1, true)] {
        let turned = |luck| run(&config(Some(Reseed { at: Duration::from_nanos(at_ns), luck }))).entries;
        let (one, other) = (turned(1), turned(2));
        let before = own.iter().take_while(|it| it.time_ns <= at_ns).count();
        assert!(before > 10 && one[..before] == own[..before] && other[..before] == own[..before]);
        assert!(one != own && one != other && one == turned(1), "and then another one");
        assert_eq!(stops(&one).count() > 0, is_stopped, "no other fault begins");
    }
}
