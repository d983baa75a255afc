//! The verdict on one trial: serializable, inconclusive or a violation.

use super::rules::Rule;
use crate::record::exchange::words_of;
use crate::record::state::Place;
use crate::result::{Difference, Harm};
use crate::settings::is_query;

/// The result of comparing one trial with serial runs.
pub(crate) enum TrialVerdict {
    /// The trial is equivalent to a serial order.
    Serializable(Option<Caveat>),
    /// The trial may be wrong, but a correct job could cause the same evidence.
    Inconclusive(Ambiguity, Vec<Difference>),
    /// No serial order explains the trial. The most important difference comes first.
    Violation(Vec<Difference>),
    /// One of the user's checks fails.
    CheckFailed(Vec<Difference>),
}

/// A way in which a run that passes differs from its serial order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Caveat {
    /// The order leaves out an instance that reported success.
    Skip,
    /// Two instances did a piece of work that the serial order does once, with the same result.
    Repeat,
    /// The data differs in this place, but this rule shows that to be harmless.
    Benign(Rule, String),
    /// The comparison was inconclusive, and the user's checks hold.
    Checked,
    /// The data was right only after further runs.
    Repaired,
    /// The data was right once the program that consumes the other's records had run again.
    Drained,
}

/// The reason why a trial is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ambiguity {
    /// An instance reported success although it did not do its work. That can be a deliberate skip.
    SkippedWork,
    /// Two instances did the same piece of work, and left the data of one. That is right if the work is
    /// idempotent.
    RepeatedWork,
    /// The data differs, but this rule gives a harmless reason for that.
    PossiblyBenign(Rule),
    /// One of the user's checks fails, and does so after a serial run with as many instances too.
    UnfitCheck,
    /// Repeated work has left a second random value where a serial run shares one. For example, each instance
    /// creates a code, and the endpoint gets one while the job stores the other.
    SecondRandomValue,
    /// One program has run between two writes of the other, which may be independent items.
    PendingWork,
    /// An instance has overwritten a masked number, an encoded value or a key's lifetime after a stale read of it.
    MaskedOverwrite { place: Place, exact_name: String, is_lifetime: bool },
    /// This file has a line more often than any serial run writes it.
    RepeatedInFile(String),
    /// This file lacks a change that the serial run makes.
    MissingFromFile(String),
    /// Two instances have attempted the same work, and each has answered as only one does in a serial run.
    RepeatedAnswer,
}

impl Ambiguity {
    /// Returns `true` if the user's checks can settle the ambiguity. They see only the stored data, so they
    /// cannot if it may concern a call, a message, a file or a response.
    pub(crate) fn can_be_checked(&self, differences: &[Difference]) -> bool {
        use Ambiguity::{MissingFromFile, RepeatedAnswer, RepeatedInFile, SecondRandomValue};
        !matches!(self, SecondRandomValue | RepeatedInFile(_) | MissingFromFile(_) | RepeatedAnswer)
            && differences
                .iter()
                .all(|difference| difference.is_stored() || difference.harm == Harm::Unrefused)
    }

    /// Returns `true` if one of the user's `checks`, which all hold, settles the ambiguity.
    ///
    /// No comparison sees a masked value, so a query about other data is no evidence for it. What a command reads is
    /// unknown.
    pub(crate) fn is_settled_by(&self, checks: &[String], differences: &[Difference]) -> bool {
        let is_relevant = |check: &String| match self {
            Ambiguity::MaskedOverwrite { place, .. } if is_query(check) => {
                place.server.is_database()
                    && words_of(&check.to_lowercase()).any(|word| word == place.bare_name())
            }
            _ => true,
        };
        self.can_be_checked(differences) && checks.iter().any(is_relevant)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::exchange::Server;

    #[test]
    fn only_a_check_that_may_read_a_masked_value_settles_its_overwrite() {
        for (server, check, is_settled) in [
            (Server::Postgres, "SELECT total = 2 FROM Carts", true),
            (Server::Postgres, "SELECT min(balance) >= 0 FROM accounts", false),
            (Server::Redis, "SELECT total = 2 FROM carts", false),
            (Server::Redis, "./has-both-items", true),
        ] {
            let place = Place { server, name: "carts".to_owned() };
            let overwrite =
                Ambiguity::MaskedOverwrite { place, exact_name: String::new(), is_lifetime: false };
            assert_eq!(overwrite.is_settled_by(&[check.to_owned()], &[]), is_settled, "{check}");
        }
    }
}
