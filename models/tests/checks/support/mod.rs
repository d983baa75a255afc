//! Shared test support: faults, runs, the number of random cases, and an independent reconstruction of the ledger's
//! states.

pub mod faults;
pub mod runs;

use std::collections::BTreeMap;

use fencepost_checker::history::{Event, F, Nemesis, NodeId, OpId, Record, Recover, Value};
use fencepost_models::harness::run::RunOutput;
use proptest::prelude::ProptestConfig;

/// The number of random cases, which `FENCEPOST_CASES` overrides for longer runs.
pub fn cases(usually: u32) -> ProptestConfig {
    let cases = std::env::var("FENCEPOST_CASES").ok().and_then(|cases| cases.parse().ok());
    ProptestConfig { cases: cases.unwrap_or(usually), failure_persistence: None, ..ProptestConfig::default() }
}

/// The ledger's state after each entry, according to the history.
#[derive(Default)]
pub struct Witness {
    states: Vec<(Option<u64>, Record)>,
    /// The state after which each operation was applied.
    applied: BTreeMap<OpId, usize>,
    /// The state that a client has read or had acknowledged.
    confirmed: usize,
    pub restarts: u64,
    pub recoveries: u64,
}

impl Witness {
    pub fn follow(&mut self, output: &RunOutput) {
        let ledger = output.header.nodes.iter().position(|name| name == "ledger").unwrap();
        let balance = output.header.resources[0].balance;
        self.states.push((None, Record { version: 0, balance, debits: Vec::new() }));
        for entry in &output.entries {
            match &entry.event {
                Event::Apply(apply) => {
                    let (_, mut record) = self.states.last().unwrap().clone();
                    match &apply.value {
                        Some(Value::Write(write)) => {
                            (record.balance, record.debits) = (write.balance, write.debits.clone());
                        }
                        Some(Value::Charge(charge)) => {
                            record.balance -= charge.debit.amount;
                            record.debits.push(charge.debit.id);
                        }
                        _ => {}
                    }
                    record.version = apply.version;
                    self.states.push((apply.bar_after, record));
                    self.applied.insert(apply.op, self.states.len() - 1);
                }
                Event::Ok(op) if matches!(op.f, F::Read | F::Write | F::Charge) => {
                    let state =
                        self.applied.get(&op.op).expect("what is confirmed was applied and is not lost");
                    self.confirmed = self.confirmed.max(*state);
                }
                Event::Nemesis(Nemesis::Restart { node }) if *node == NodeId(ledger as u32) => {
                    self.restarts += 1;
                }
                Event::Recover(recover) => self.recover(recover),
                _ => {}
            }
        }
    }

    fn recover(&mut self, recover: &Recover) {
        self.recoveries += 1;
        let back = (recover.bar, (*recover.record).clone());
        let state = self.states.iter().rposition(|state| *state == back);
        let state = state.expect("a recovery brings back what was there once");
        assert!(state >= self.confirmed, "what was confirmed is gone: {back:?}");
        self.states.truncate(state + 1);
        self.applied.retain(|_, applied_in| *applied_in <= state);
    }
}
