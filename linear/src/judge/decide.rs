//! Dispatches a history to the checker for the named model.

use super::{BadHistory, CheckOptions, Impossible, Verdict, Why, lock_model};
use crate::cycle::{OrderingEdge, find};
use crate::data::{self, Account, Elements};
use crate::engine::{CheckResult, ExhaustedLimit, Reached, Stuck, check, explain};
use crate::event::{Event, F, Kind, Value};
use crate::lease;
use crate::model::Model;
use crate::models::{KeyValue, MultiRegister, Register, Set};
use crate::operation::Operation;
use crate::shrink::shrink;

impl CheckOptions {
    /// Applies the `by_key` and `failed_release_ends` options to an event.
    pub(super) fn normalize(&self, mut event: Event) -> Event {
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

    pub(super) fn decide(&self, model: &str, operations: &[Operation]) -> Result<Verdict, BadHistory> {
        if let Some(rules) = lock_model(model, self.permits) {
            return self.search(&rules, operations, |witness| find(&rules, witness));
        }
        let initial = self.initial.clone();
        match model {
            "register" if operations.iter().any(|it| it.f == F::Cas) => {
                Err(BadHistory::Other("the history contains a cas: is it a cas-register?".to_owned()))
            }
            "register" | "cas-register" => {
                let register = Register { initial };
                self.search(&register, operations, |witness| find(&register, witness))
            }
            "multi-register" => {
                let initial = match initial {
                    Value::Nil => Vec::new(),
                    Value::Map(pairs) => pairs,
                    Value::Lock(lock) => lock.pairs(),
                    other => {
                        return Err(BadHistory::initial(
                            "a multi-register",
                            "a map such as {:x 0 :y 0}",
                            &other,
                        ));
                    }
                };
                self.search(&MultiRegister { initial }, operations, |_| Vec::new())
            }
            "kv" => self.search(&KeyValue, operations, |_| Vec::new()),
            "set" => self.search(&Set, operations, |_| Vec::new()),
            "set-full" => {
                let elements = data::set_full(operations).map_err(BadHistory::Other)?;
                Ok(elements.verdict(Why::Elements))
            }
            "ledger" => {
                let initial = match initial {
                    Value::Nil => 0,
                    Value::Int(initial) => initial,
                    other => return Err(BadHistory::initial("a ledger", "an integer", &other)),
                };
                let account = data::ledger(operations, initial).map_err(BadHistory::Other)?;
                let evidence =
                    |debits| Why::Account(Account { debits, wrong_sums: account.wrong_sums.clone() });
                Ok(if account.wrong_sums.is_empty() {
                    account.debits.clone().verdict(evidence)
                } else {
                    Verdict::Illegal(Box::new(evidence(account.debits.clone())))
                })
            }
            "lease-lock" => Ok(match lease::check(operations, self.ttl_ns).map_err(BadHistory::Other)? {
                lease::Verdict::Legal if lease::are_over_at_once(operations, self.ttl_ns) => Verdict::Unknown(
                    "vacuous: every lease expired before its acquire completed; is the ttl in nanoseconds?"
                        .to_owned(),
                ),
                lease::Verdict::Legal => Verdict::Legal,
                lease::Verdict::Illegal(pair) => Verdict::Illegal(Box::new(Why::Lease(*pair))),
                lease::Verdict::Unknown(pair) => Verdict::Unknown(format!(
                    "without tokens, the leases of client {} (line {}) and client {} (line {}) cannot be \
                     ordered",
                    pair[0].client, pair[0].granted.line, pair[1].client, pair[1].granted.line
                )),
            }),
            other => Err(BadHistory::Other(format!("unknown model {other:?}"))),
        }
    }

    fn search<M: Model>(
        &self,
        model: &M,
        operations: &[Operation],
        find_cycle: impl Fn(&[Operation]) -> Vec<OrderingEdge>,
    ) -> Result<Verdict, BadHistory> {
        let stuck = match check(model, operations, self.budget)? {
            CheckResult::Linearizable => return Ok(Verdict::Legal),
            CheckResult::Unknown(reached) => {
                return Ok(Verdict::Unknown(describe_exhaustion(&reached, operations)));
            }
            CheckResult::Illegal(stuck) => stuck,
        };
        let witness = shrink(model, operations, stuck.operation, self.budget);
        let Stuck { states, order, .. } = match explain(model, &witness.operations, self.budget)? {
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

fn describe_exhaustion(reached: &Reached, operations: &[Operation]) -> String {
    let line = operations.get(reached.operation).map_or(0, |it| it.invoked.line);
    let spent = match reached.why {
        ExhaustedLimit::Time => "time limit reached (--timeout)",
        ExhaustedLimit::Memory => "memory limit reached (--memory)",
    };
    format!("{spent}: the search stopped at line {line} with {} configurations", reached.configurations)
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
