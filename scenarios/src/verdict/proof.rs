//! Says what the exhaustive search of a small model shows about a design, and on what that rests.
//!
//! The premises are found by experiment. Each favourable fact is withdrawn in turn, and stays withdrawn if the design is
//! still safe:
//!
//! ```text
//! a version check   -> safe with the worst lock, so it needs nothing from the lock
//! a token check     -> safe if the lease ends, but not if a token repeats, so it needs unique tokens
//! ```

mod narration;

use fencepost_checker::history::{FenceMode, RestartPolicy, RetryPolicy};
use fencepost_checker::internal::proof::{CLIENTS, Facts, Job, Verdict};
use fencepost_models::internal::{DATA, ServerFaults, facts};
use serde::Serialize;

use crate::definition::design::Design;
use crate::definition::storage::Storage;

pub use narration::{Gap, Narration};

/// A design whose model has no reachable state with an anomaly.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Theorem {
    /// The weakest facts under which it is safe.
    pub facts: Facts,
    /// The number of states that those facts allow.
    pub states: usize,
    /// What it needs besides a storage that keeps its writes.
    pub premises: Vec<Premise>,
}

/// A fact without which a design would not be safe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Premise {
    /// Only its holder's release ends a grant.
    GrantKept,
    /// No two grants have the same token.
    UniqueTokens,
    /// The storage executes a request only while its sender has the lock.
    SharedTransaction,
    /// A holder charges only if it finds no charge in the storage.
    DoneCheck,
    /// A client that retries first looks for its own write in the data.
    RetryCheck,
    /// The storage also orders the attempts that one holder makes under the same token.
    NumberedAttempts,
}

impl Premise {
    const ALL: [Premise; 6] = [
        Premise::GrantKept,
        Premise::UniqueTokens,
        Premise::SharedTransaction,
        Premise::DoneCheck,
        Premise::RetryCheck,
        Premise::NumberedAttempts,
    ];

    fn withdrawn_from(self, facts: Facts) -> Facts {
        let retries = facts.retry_writes != RetryPolicy::Never || facts.restart == RestartPolicy::Ask;
        match self {
            Premise::GrantKept => Facts { lease_can_end: true, ..facts },
            Premise::UniqueTokens => Facts { token_can_repeat: true, ..facts },
            Premise::SharedTransaction => Facts { shares_transaction: false, ..facts },
            Premise::DoneCheck if facts.job == Job::CheckedCharge => {
                Facts { job: Job::UncheckedCharge, ..facts }
            }
            Premise::RetryCheck if facts.job == Job::Update && retries => {
                Facts { restart: RestartPolicy::Redo, ..facts }
            }
            Premise::NumberedAttempts if facts.fence == FenceMode::ReadWrite => {
                Facts { fence: FenceMode::ReadWriteUnnumbered, ..facts }
            }
            Premise::DoneCheck | Premise::RetryCheck | Premise::NumberedAttempts => facts,
        }
    }

    /// Returns a phrase that follows "This needs".
    fn need(self) -> &'static str {
        match self {
            Premise::GrantKept => "the lock never to expire or be removed by anyone but its holder",
            Premise::UniqueTokens => "the lock never to issue a token twice",
            Premise::SharedTransaction => "each read and write to fail once its client has lost the lock",
            Premise::DoneCheck => "each holder to look for the charge there before it makes one",
            Premise::RetryCheck => "each retry to look for its write's ID first",
            Premise::NumberedAttempts => "the attempts under one token to be numbered and checked too",
        }
    }
}

impl Theorem {
    /// Returns `None` unless the facts make a design safe.
    pub fn of(given: Facts) -> Option<Theorem> {
        let useless_lock = Facts {
            waits_for_lock: false,
            lease_can_end: true,
            grant_can_be_lost: true,
            token_can_repeat: true,
            shares_transaction: false,
            ..given
        };
        let mut facts = [useless_lock, given].into_iter().find(Facts::is_safe)?;
        let mut premises = Vec::new();
        for premise in Premise::ALL {
            match premise.withdrawn_from(facts) {
                weaker if weaker.is_safe() => facts = weaker,
                _ => premises.push(premise),
            }
        }
        let Verdict::Safe { states } = facts.verdict() else { return None };
        Some(Theorem { facts, states, premises })
    }

    /// Returns `true` if the design is safe whatever its lock does.
    pub fn holds_for_any_lock(&self) -> bool {
        self.premises.iter().all(|premise| matches!(premise, Premise::DoneCheck | Premise::RetryCheck))
    }

    /// States the theorem and its premises. `states` is the number of states as the reader should see it.
    pub fn statement(&self, states: &str, storage: Option<Storage>) -> String {
        let (property, kept) = match self.facts.job {
            Job::Update => ("no update is lost or applied twice", "write"),
            _ if self.facts.fence.promise().keys => ("no charge is lost or made twice", "charge and its key"),
            _ => ("no charge is lost or made twice", "charge"),
        };
        let extent = if self.holds_for_any_lock() { ", whatever the lock does" } else { "" };
        let storage =
            storage.filter(|storage| *storage != Storage::Http).map_or("the storage", Storage::title);
        let mut others = String::new();
        for (index, premise) in self.premises.iter().enumerate() {
            let conjunction = if index + 1 == self.premises.len() { "and " } else { "" };
            others += &format!(", {conjunction}{}", premise.need());
        }
        format!(
            "Proved for {CLIENTS} clients, in all {states} states: {property}{extent}. This needs {storage} to keep \
             every acknowledged {kept}{others}."
        )
    }
}

/// What the model and the runs of a design show together.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Proof {
    /// The model is safe, and no run contradicts it.
    Proved(Theorem),
    /// The model has a counterexample, and a run corrupted the data.
    Fails,
    /// The model has a counterexample, but no run corrupted the data.
    Possible,
    /// The model is safe, but a run did what its facts rule out. The run stands. The sentence says what it did.
    Withdrawn(&'static str),
    /// The model says nothing about this design, for the reason in this sentence.
    NotApplicable(&'static str),
}

impl Proof {
    /// Weighs the model of a design against what its runs have shown.
    pub(crate) fn of(design: &Design, corrupts_data: bool, has_bad_tokens: bool) -> Proof {
        let facts = match design.facts() {
            Ok(facts) => facts,
            Err(reason) => return Proof::NotApplicable(reason),
        };
        match Theorem::of(facts) {
            None if facts.counterexample().is_none() => {
                Proof::NotApplicable("This build cannot search the model.")
            }
            None if corrupts_data => Proof::Fails,
            None => Proof::Possible,
            Some(_) if corrupts_data => {
                Proof::Withdrawn("A run corrupted the data, so the lock does not behave as it declares.")
            }
            Some(theorem) if has_bad_tokens && theorem.premises.contains(&Premise::UniqueTokens) => {
                Proof::Withdrawn(
                    "A proof would rest on the lock's tokens, and one did not increase in a run.",
                )
            }
            Some(theorem) => Proof::Proved(theorem),
        }
    }

    /// Returns the theorem, if the design is proved.
    pub fn theorem(&self) -> Option<&Theorem> {
        match self {
            Proof::Proved(theorem) => Some(theorem),
            _ => None,
        }
    }
}

impl Design {
    /// Returns `true` if the model applies to this design, and can corrupt its data.
    #[doc(hidden)]
    pub fn has_counterexample(&self) -> bool {
        self.facts().is_ok_and(|facts| facts.counterexample().is_some())
    }

    /// Returns what can happen in this design, or a sentence on why the model does not apply to it.
    pub(crate) fn facts(&self) -> Result<Facts, &'static str> {
        if self.omitted_pooler().is_some() {
            return Err("The model has no pooler that passes a session from one client to another.");
        }
        if self.may_share_servers() && !self.shares_servers() {
            return Err("The data may be on the lock's servers, whose replication of data is not modelled.");
        }
        let mut config = self.scenario.run_config(self.row, 0);
        if self.shares_servers() {
            config.settings.choose(&DATA, "shared");
        }
        Ok(facts(&config, ServerFaults::CRASHES))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::selection::RowFilter;

    fn design(lock: &str, fence: &str) -> Design {
        let filter =
            RowFilter { locks: vec![lock.into()], fences: vec![fence.into()], ..RowFilter::default() };
        Design::select(&Design::defaults(), &filter).unwrap().remove(0)
    }

    #[test]
    fn a_run_that_corrupts_the_data_outweighs_a_proof() {
        let design = design("etcd", "version");
        assert!(matches!(Proof::of(&design, false, false), Proof::Proved(_)));
        assert!(matches!(Proof::of(&design, true, false), Proof::Withdrawn(_)));
    }

    #[test]
    fn a_proof_names_what_a_retry_must_do() {
        let premises = |fence, retry_writes| {
            let facts = Facts { retry_writes, ..design("etcd", fence).facts().unwrap() };
            Theorem::of(facts).unwrap().premises
        };
        assert_eq!(premises("version", RetryPolicy::Never), []);
        assert_eq!(premises("version", RetryPolicy::Identical), [Premise::RetryCheck]);
        assert_eq!(premises("token", RetryPolicy::Never), [Premise::UniqueTokens]);
        assert_eq!(
            premises("token", RetryPolicy::Recompute),
            [Premise::UniqueTokens, Premise::RetryCheck, Premise::NumberedAttempts]
        );
    }

    #[test]
    fn a_bad_token_withdraws_only_a_proof_that_rests_on_tokens() {
        assert!(matches!(Proof::of(&design("etcd", "token"), false, true), Proof::Withdrawn(_)));
        assert!(matches!(Proof::of(&design("etcd", "version"), false, true), Proof::Proved(_)));
    }
}
