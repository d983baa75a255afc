//! The conditions that an audit tests, which `allow` and `require` name.

use fencepost_input::nearest::{after_colon, did_you_mean};

/// A circumstance under which two instances run, from the weakest to the strongest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// Their requests interleave, without any fault.
    Order,
    /// One holds the lock until the other stops waiting for it.
    Wait,
    /// One is paused until its lease expires.
    Expiry,
    /// The database session that holds one's lock ends.
    Session,
    /// One is killed, and the other runs afterwards.
    Kill,
    /// One loses the response to a request that took effect, and the other runs afterwards.
    LostResponse,
    /// One fails with an error that no serial run has. The schedules are those of [`Condition::Order`].
    Errors,
}

impl Condition {
    /// Every condition, in order.
    pub const ALL: [Condition; 7] =
        [Self::Order, Self::Wait, Self::Expiry, Self::Session, Self::Kill, Self::LostResponse, Self::Errors];

    /// Returns its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Order => "order",
            Self::Wait => "wait",
            Self::Expiry => "expiry",
            Self::Session => "session",
            Self::Kill => "kill",
            Self::LostResponse => "lost-response",
            Self::Errors => "errors",
        }
    }

    /// Returns a clause that says when it arises.
    pub(crate) fn circumstance(self) -> &'static str {
        match self {
            Self::Order | Self::Errors => "when two instances run at once, with no fault",
            Self::Wait => "when an instance stops waiting for the lock",
            Self::Expiry => "when an instance is paused until its lease expires",
            Self::Session => "when the session that holds its lock ends",
            Self::Kill => "when an instance is killed",
            Self::LostResponse => "when a response is lost",
        }
    }

    /// Returns `true` if the audit injects a fault, and does not only delay requests.
    pub(crate) fn has_fault(self) -> bool {
        !matches!(self, Self::Order | Self::Wait | Self::Errors)
    }

    /// Returns `true` if a failure is by default only a caution, because many jobs accept repeated, dropped or refused work.
    pub(crate) fn is_caution(self) -> bool {
        matches!(self, Self::Kill | Self::LostResponse | Self::Errors)
    }

    /// Looks up a condition among the cautions if `is_caution`, and among the others if not. The error also lists
    /// `other_values`, which the setting accepts besides conditions.
    pub(super) fn among(
        name: &str,
        is_caution: bool,
        other_values: &[&'static str],
    ) -> Result<Condition, String> {
        let all = || Condition::ALL.into_iter().filter(|condition| condition.is_caution() == is_caution);
        all().find(|condition| condition.name() == name.trim()).ok_or_else(|| {
            let names = Vec::from_iter(all().map(Condition::name).chain(other_values.iter().copied()));
            let nearest = after_colon(&did_you_mean(name, names.iter().copied()));
            format!("that is not one of its values{nearest}\navailable: {}", names.join(", "))
        })
    }
}
