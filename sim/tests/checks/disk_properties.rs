//! A careful program keeps its log under random faults, provided that fsync is honest.
//!
//! It appends records, syncs periodically and tracks acknowledgements. It rewrites the log on startup and
//! after a failed fsync, because readable data is not necessarily durable.

use std::cell::Cell;
use std::rc::Rc;

use crate::support::*;
use fencepost_sim::fault::{Fault, FaultKind, PauseCause};
use fencepost_sim::{FaultEvent, Node, RunEnd};
use proptest::prelude::*;

const RECORD: usize = 8;

/// Observations kept outside the simulated world.
#[derive(Debug, Default, PartialEq)]
struct Witness {
    written: Cell<u64>,
    acknowledged: Cell<u64>,
    lost_power: Cell<bool>,
    /// The number of recoveries that found a non-empty log, and of those that lacked acknowledged records.
    found: Cell<u32>,
    broken_promises: Cell<u32>,
    /// The number of recoveries that found more than the program had written since its last read. A lying
    /// disk can cause this by keeping a file's new name with older contents.
    revivals: Cell<u32>,
    most: Cell<u64>,
}

/// The log holds the numbers from 1 on.
struct Program {
    node: Node,
    records: u64,
    witness: Rc<Witness>,
}

impl Program {
    /// Reads the valid prefix of the log, whose tail may be torn.
    fn start(node: Node, witness: Rc<Witness>) -> Self {
        let log = node.disk().read("log");
        let makes_sense = |(record, number): &(&[u8], u64)| *record == number.to_be_bytes();
        let records = log.chunks(RECORD).zip(1..).take_while(makes_sense).count() as u64;
        let (written, acknowledged) = (witness.written.get(), witness.acknowledged.get());
        if witness.lost_power.replace(false) {
            assert!(records <= witness.most.get(), "{records} found, and there were never so many");
            witness.revivals.set(witness.revivals.get() + u32::from(records > written));
            witness.broken_promises.set(witness.broken_promises.get() + u32::from(records < acknowledged));
        } else {
            assert_eq!(records, written, "the page cache survives a kill");
        }
        witness.found.set(witness.found.get() + u32::from(records > 0));
        witness.written.set(records);
        Program { node, records, witness }
    }

    async fn run(mut self) {
        self.write_anew().await;
        loop {
            let next = self.records + 1;
            if self.node.disk().append("log", &next.to_be_bytes()).is_ok() {
                self.records = next;
                self.witness.written.set(next);
                self.witness.most.set(next.max(self.witness.most.get()));
            }
            if self.node.draw(0..=3) == 0 {
                match self.node.disk().fsync("log").await {
                    Ok(()) => self.witness.acknowledged.set(self.records),
                    Err(_) => self.write_anew().await,
                }
            }
            self.node.sleep(self.node.draw_duration(ms(0)..=ms(20))).await;
        }
    }

    async fn write_anew(&self) {
        let log: Vec<u8> = (1..=self.records).flat_map(u64::to_be_bytes).collect();
        while self.node.disk().replace("log", log.clone()).await.is_err() {
            self.node.sleep(ms(5)).await;
        }
        self.witness.acknowledged.set(self.records);
    }
}

/// Runs the program for five seconds.
fn run(seed: u64, faults: &[Fault]) -> (u64, Rc<Witness>) {
    let witness = Rc::new(Witness::default());
    let seen = witness.clone();
    let mut stage = Stage::new(seed).node("a", move |node, _| {
        let program = Program::start(node, seen.clone());
        program.run()
    });
    let seen = witness.clone();
    stage.world.observe_faults(move |notice| {
        seen.lost_power.set(seen.lost_power.get() || matches!(notice, FaultEvent::PowerOff { .. }));
    });
    stage.world.add_faults(faults);
    assert_eq!(stage.world.run(secs(5)), RunEnd::TimeLimit);
    (stage.world.digest(), witness)
}

fn faults(lies: bool) -> impl Strategy<Value = Vec<Fault>> {
    let what = prop_oneof![
        3 => Just(FaultKind::Kill),
        4 => Just(FaultKind::PowerOff),
        1 => Just(FaultKind::Pause { cause: PauseCause::Gc }),
        1 => Just(FaultKind::FullDisk),
        1 => (0..100_000_000i64).prop_map(|by_ns| FaultKind::SlowDisk { by_ns }),
        3 => Just(if lies { FaultKind::LyingFsync } else { FaultKind::FailingFsync }),
    ];
    let fault = (what, 0..5_000u64, 0..500u64)
        .prop_map(|(what, begins, lasts)| fault(what, node("a"), at(ms(begins)), for_ms(lasts)));
    proptest::collection::vec(fault, 0..20)
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn an_honest_sync_never_loses_what_it_acknowledged(seed: u64, faults in faults(false)) {
        let (digest, witness) = run(seed, &faults);
        prop_assert_eq!((witness.broken_promises.get(), witness.revivals.get()), (0, 0));
        prop_assert_eq!((digest, witness), run(seed, &faults));
    }

    #[test]
    fn a_lying_sync_loses_only_the_end(seed: u64, faults in faults(true)) {
        prop_assert_eq!(run(seed, &faults), run(seed, &faults));
    }
}

#[test]
fn a_lying_sync_does_lose_what_it_acknowledged() {
    let faults = [
        fault(FaultKind::LyingFsync, node("a"), at(ms(500)), None),
        fault(FaultKind::PowerOff, node("a"), at(ms(1500)), for_ms(1)),
    ];
    let broken = (0..100).filter(|seed| run(*seed, &faults).1.broken_promises.get() == 1).count();
    assert!(broken > 80, "only {broken} of 100 runs lose something");
}

#[test]
fn the_log_grows_and_is_recovered() {
    let (_, witness) = run(1, &[fault(FaultKind::Kill, node("a"), at(secs(1)), for_ms(1))]);
    assert!(witness.written.get() > 300 && witness.found.get() == 1, "{witness:?}");
}
