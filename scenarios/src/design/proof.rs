//! Says what the exhaustive search of a small model shows about a design, and on what that rests.
//!
//! `theorem` finds the premises of a design that is safe, and `narration` words the counterexample of one that is not.

mod narration;
mod theorem;

use fencepost_checker::proof::Facts;
use fencepost_models::catalogue::facts::{LockTerms, ServerFaults, facts};
use fencepost_models::harness::behaviour::DATA;
use fencepost_models::harness::config::RunConfig;

use crate::design::Design;

pub use narration::{Gap, Narration};
pub use theorem::{Premise, Theorem};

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
    pub fn of(design: &Design, corrupts_data: bool, has_bad_tokens: bool) -> Proof {
        let facts = match design.facts() {
            Ok(facts) => facts,
            Err(reason) => return Proof::NotApplicable(reason),
        };
        match Theorem::of(facts, LockTerms::of(&design.modelled_config())) {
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
    pub fn has_counterexample(&self) -> bool {
        self.facts().is_ok_and(|facts| facts.counterexample().is_some())
    }

    /// Returns what can happen in this design, or a sentence on why the model does not apply to it.
    pub fn facts(&self) -> Result<Facts, &'static str> {
        if self.omitted_pooler().is_some() {
            return Err("The model has no pooler that passes a session from one client to another.");
        }
        if self.may_share_servers() && !self.shares_servers() {
            return Err("The data may be on the lock's servers, whose replication of data is not modelled.");
        }
        Ok(facts(&self.modelled_config(), ServerFaults::CRASHES))
    }

    fn modelled_config(&self) -> RunConfig {
        let mut config = self.scenario.run_config(self.row, 0);
        if self.shares_servers() {
            config.settings.choose(&DATA, "shared");
        }
        config
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::definition::selection::RowFilter;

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
    fn a_bad_token_withdraws_only_a_proof_that_rests_on_tokens() {
        assert!(matches!(Proof::of(&design("etcd", "token"), false, true), Proof::Withdrawn(_)));
        assert!(matches!(Proof::of(&design("etcd", "version"), false, true), Proof::Proved(_)));
    }
}
