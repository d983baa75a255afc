//! Reseeding a run to explore other continuations.

use std::time::Duration;

use fencepost_checker::history::{Entry, Event, Nemesis};
use fencepost_models::harness::config::{Reseed, RunConfig};
use fencepost_models::harness::run::run;

use crate::support::faults::{GC_PAUSE, SECOND, at_point, role, temporary};
use crate::support::runs::unfenced_ledger;

/// The holder is paused at its second write.
fn config(reseed: Option<Reseed>) -> RunConfig {
    let pause = temporary(GC_PAUSE, role("holder"), at_point("before-write", 2), 12 * SECOND);
    RunConfig { reseed, faults: vec![pause], ..unfenced_ledger(3, "redis") }
}

fn stops(entries: &[Entry]) -> impl Iterator<Item = u64> {
    let stops = entries.iter().filter(|entry| matches!(entry.event, Event::Nemesis(Nemesis::Stop { .. })));
    stops.map(|entry| entry.time_ns)
}

#[test]
fn a_run_is_unchanged_until_it_is_reseeded() {
    let own = run(&config(None)).entries;
    let stopped_ns = stops(&own).next().unwrap();
    for (at_ns, is_stopped) in [(stopped_ns - 1, false), (stopped_ns + 1, true)] {
        let turned = |seed| run(&config(Some(Reseed { at: Duration::from_nanos(at_ns), seed }))).entries;
        let (one, other) = (turned(1), turned(2));
        let before = own.iter().take_while(|entry| entry.time_ns <= at_ns).count();
        assert!(before > 10 && one[..before] == own[..before] && other[..before] == own[..before]);
        assert!(one != own && one != other && one == turned(1), "and then another one");
        assert_eq!(stops(&one).count() > 0, is_stopped, "no other fault begins");
    }
}
