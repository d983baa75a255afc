//! Dispatches a history to the checker for the named model.

use std::collections::BTreeMap;

use super::{BadHistory, CheckOptions, Impossible, Settings, Verdict, Why, lock_model};
use crate::cycle::{OrderingEdge, find};
use crate::data::{self, Account, Elements};
use crate::engine::{CheckResult, ExhaustedLimit, Stuck, check, explain};
use crate::event::{Event, F, Kind, Value};
use crate::lease::{Evidence, Findings};
use crate::model::Model;
use crate::models::{KeyValue, MultiRegister, ObservedKeyValue, Register, Set, StrictNil};
use crate::operation::Operation;
use crate::shrink::shrink;

impl CheckOptions {
    /// Applies the `by_key` and `failed_release_ends` options to an event.
    pub fn normalize(&self, mut event: Event) -> Event {
        if self.by_key
            && let Value::List(pair) = &event.value
            && let [key, value] = &pair[..]
        {
            (event.key, event.value) = (Some(Box::new(key.clone())), value.clone());
        }
        let is_failed = event.f == F::Release && event.kind == Kind::Fail && self.failed_release_ends;
        if is_failed && event.error.as_deref() != Some(&Value::text("not-held")) {
            event.kind = Kind::Ok;
        }
        event
    }

    pub(super) fn label(&self, model: &str) -> String {
        if self.failed_release_ends {
            format!("{model}, failed releases end a tenure")
        } else {
            model.to_owned()
        }
    }
}

/// The inputs of one check.
pub(super) struct Decider<'a> {
    pub(super) options: &'a CheckOptions,
    pub(super) settings: Settings,
    pub(super) operations: &'a [Operation],
}

impl Decider<'_> {
    pub(super) fn decide(&self, model: &str) -> Result<Verdict, BadHistory> {
        if let Some(rules) = lock_model(model, self.options.permits) {
            return self.search(&rules, |witness| find(&rules, witness));
        }
        let register = Register { initial: self.options.initial.clone() };
        let is_strict = self.settings.strict_nil_reads;
        match model {
            "register" if self.operations.iter().any(|operation| operation.f == F::Cas) => {
                Err(BadHistory::Other("the history contains a cas: is it a cas-register?".to_owned()))
            }
            "register" | "cas-register" if is_strict => self.search(&StrictNil(register), |_| Vec::new()),
            "register" | "cas-register" => self.search(&register, |witness| find(&register, witness)),
            "multi-register" if is_strict => self.search(&StrictNil(self.multi_register()?), |_| Vec::new()),
            "multi-register" => self.search(&self.multi_register()?, |_| Vec::new()),
            "kv" => self.search_with(&ObservedKeyValue::new(self.operations), &KeyValue, |_| Vec::new()),
            "set" => self.search(&Set, |_| Vec::new()),
            "set-full" => {
                let set =
                    self.per_key(|set| Ok(Account { debits: data::set_full(set)?, wrong_sums: Vec::new() }))?;
                Ok(set.debits.verdict(Why::Elements))
            }
            "ledger" => self.ledger(),
            other => Err(BadHistory::Other(format!("unknown model {other:?}"))),
        }
    }

    fn multi_register(&self) -> Result<MultiRegister, BadHistory> {
        let initial = match &self.options.initial {
            Value::Nil => Vec::new(),
            Value::Map(pairs) => pairs.clone(),
            Value::Lock(lock) => lock.pairs(),
            other => return Err(BadHistory::initial("a multi-register", "a map such as {:x 0 :y 0}", other)),
        };
        Ok(MultiRegister { initial })
    }

    /// Checks the set or ledger of each key, and adds up the results.
    fn per_key(
        &self,
        check: impl Fn(&[Operation]) -> Result<Account, String>,
    ) -> Result<Account, BadHistory> {
        if self.operations.iter().all(|operation| operation.key == Value::Nil) {
            return check(self.operations).map_err(BadHistory::Other);
        }
        let mut keys: BTreeMap<&Value, Vec<Operation>> = BTreeMap::new();
        for operation in self.operations {
            keys.entry(&operation.key).or_default().push(operation.clone());
        }
        let mut total = Account::default();
        for operations in keys.values() {
            total.absorb(check(operations).map_err(BadHistory::Other)?);
        }
        total.debits.latencies_ns.sort_unstable();
        Ok(total)
    }

    fn ledger(&self) -> Result<Verdict, BadHistory> {
        let initial = match &self.options.initial {
            Value::Nil => None,
            Value::Int(initial) => Some(*initial),
            other => return Err(BadHistory::initial("a ledger", "an integer", other)),
        };
        let account = self.per_key(|ledger| {
            data::ledger(ledger, initial.or_else(|| data::opening_balance(ledger)).unwrap_or(0))
        })?;
        Ok(if account.wrong_sums.is_empty() {
            account.debits.verdict(|debits| Why::Account(Account { debits, wrong_sums: Vec::new() }))
        } else {
            Verdict::Illegal(Box::new(Why::Account(account)))
        })
    }

    fn search<M: Model>(
        &self,
        model: &M,
        find_cycle: impl Fn(&[Operation]) -> Vec<OrderingEdge>,
    ) -> Result<Verdict, BadHistory> {
        self.search_with(model, model, find_cycle)
    }

    /// Searches with `model`, and describes a counterexample with the equivalent model `detailed`.
    fn search_with(
        &self,
        model: &impl Model,
        detailed: &impl Model,
        find_cycle: impl Fn(&[Operation]) -> Vec<OrderingEdge>,
    ) -> Result<Verdict, BadHistory> {
        let (operations, budget) = (self.operations, self.options.budget);
        let stuck = match check(model, operations, budget)? {
            CheckResult::Linearizable => return Ok(Verdict::Legal),
            CheckResult::Unknown(reached) => {
                let why = describe_exhaustion(reached.why, &operations[reached.operation]);
                return Ok(Verdict::Unknown(format!("{why} with {} configurations", reached.configurations)));
            }
            CheckResult::Illegal(stuck) => stuck,
        };
        if self.settings.verdict_only {
            return Ok(without_witness(&operations[stuck.operation], stuck.states));
        }
        let witness = shrink(model, operations, stuck.operation, budget);
        let Stuck { states, order, .. } = match explain(detailed, &witness.operations, budget)? {
            CheckResult::Illegal(stuck) => stuck,
            _ => stuck.clone(),
        };
        // A cycle is no help in a counterexample that is too long to read.
        let is_short = witness.operations.len() <= 60;
        Ok(Verdict::Illegal(Box::new(Why::Impossible(Impossible {
            operation: operations[stuck.operation].clone(),
            states,
            circle: if is_short { find_cycle(&witness.operations) } else { Vec::new() },
            order,
            is_minimal: witness.is_minimal,
            witness: witness.operations,
        }))))
    }
}

impl Findings {
    pub(super) fn verdict(self) -> Verdict {
        let Some(Evidence { grants, is_held, blocked, exhausted }) = self.evidence else {
            let why = "vacuous: every lease expired before its acquire completed; is the ttl in nanoseconds?";
            let is_vacuous = self.summary.are_over_at_once == Some(true);
            return if is_vacuous { Verdict::Unknown(why.to_owned()) } else { Verdict::Legal };
        };
        if let Some(limit) = exhausted {
            return Verdict::Unknown(describe_exhaustion(limit, &blocked));
        }
        if blocked.f == F::Acquire {
            return Verdict::Illegal(Box::new(Why::Lease(grants)));
        }
        let held = format!("held by client {} since line {}", grants[0].client, grants[0].granted.line);
        without_witness(&blocked, vec![if is_held { held } else { "free".to_owned() }])
    }
}

fn without_witness(operation: &Operation, states: Vec<String>) -> Verdict {
    let (operation, (witness, order, circle)) = (operation.clone(), Default::default());
    let impossible = Impossible { operation, states, witness, order, is_minimal: false, circle };
    Verdict::Illegal(Box::new(Why::Impossible(impossible)))
}

fn describe_exhaustion(limit: ExhaustedLimit, at: &Operation) -> String {
    let spent = match limit {
        ExhaustedLimit::Time => "time limit reached (--timeout)",
        ExhaustedLimit::Memory => "memory limit reached (--memory)",
    };
    format!("{spent}: the search stopped at line {}", at.invoked.line)
}

impl Elements {
    /// Derives the verdict. A history with no read or no stable element is inconclusive.
    fn verdict(self, why: impl Fn(Elements) -> Why) -> Verdict {
        let has_anomaly = [&self.lost, &self.duplicated, &self.unexpected].iter().any(|all| !all.is_empty());
        match (has_anomaly, self.reads, self.stable) {
            (true, ..) => Verdict::Illegal(Box::new(why(self))),
            (false, 0, _) => Verdict::Unknown("the history has no successful read".to_owned()),
            (false, _, 0) => Verdict::Unknown("no added element is stable".to_owned()),
            _ => Verdict::Legal,
        }
    }
}
