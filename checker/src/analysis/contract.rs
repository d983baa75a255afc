//! The contract between a lock service, its clients and the resource.

use serde::{Deserialize, Serialize};

/// The status of each guarantee: four for the service, one for tokens and one for the resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contract {
    /// 1a: the lock has at most one owner at any instant.
    pub exclusion: Line,
    /// 1b: no tenure ends early, except by its own holder's release.
    pub tenure: Line,
    /// 1c: an acknowledged acquire or renewal was true at some instant between its invocation and its return.
    pub truth: Line,
    /// 1d: the service honours its declared lock-delay.
    pub delay: Line,
    /// 2: tokens are distinct, and larger than every token returned before their acquire was invoked.
    pub tokens: Line,
    /// 3: the resource upholds the guarantees of its fence mode.
    pub resource: Line,
}

/// The status of one guarantee in a [`Contract`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Line {
    /// The guarantee held throughout the history.
    Kept,
    /// The guarantee was violated at least once.
    Broken,
    /// The history lacks the records needed to decide.
    Unknown,
    /// The system does not offer this guarantee.
    #[serde(rename = "n/a")]
    NotApplicable,
}

/// One of the guarantees in a [`Contract`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// 1a: the lock has at most one owner at any instant.
    Exclusion,
    /// 1b: no tenure ends early, except by its own holder's release.
    Tenure,
    /// 1c: an acknowledged acquire or renewal was true.
    Truth,
    /// 1d: the service honours its declared lock-delay.
    Delay,
    /// 2: tokens increase with every grant.
    Tokens,
    /// 3: the resource upholds the guarantees of its fence mode.
    Resource,
}

impl Promise {
    /// All guarantees, in contract order.
    pub const ALL: [Promise; 6] = {
        use Promise::{Delay, Exclusion, Resource, Tenure, Tokens, Truth};
        [Exclusion, Tenure, Truth, Delay, Tokens, Resource]
    };

    /// Returns the name of the guarantee.
    pub fn name(self) -> &'static str {
        match self {
            Promise::Exclusion => "exclusion",
            Promise::Tenure => "tenure",
            Promise::Truth => "truth",
            Promise::Delay => "delay",
            Promise::Tokens => "tokens",
            Promise::Resource => "resource",
        }
    }

    /// Returns a short description of a violation of this guarantee.
    pub fn breach(self) -> &'static str {
        match self {
            Promise::Exclusion => "the lock had two owners at once",
            Promise::Tenure => "a grant ended early",
            Promise::Truth => "an acquire or renewal succeeded without ownership",
            Promise::Delay => "the lock-delay was cut short",
            Promise::Tokens => "a token did not exceed all earlier tokens",
            Promise::Resource => "the resource accepted a request that its fence forbids",
        }
    }
}

impl Contract {
    /// The contract in which no guarantee applies.
    pub const NONE: Contract = {
        let line = Line::NotApplicable;
        Contract { exclusion: line, tenure: line, truth: line, delay: line, tokens: line, resource: line }
    };

    /// Merges the results of two histories by applying [`Line::and`] to each guarantee.
    #[must_use]
    pub fn and(self, other: Contract) -> Contract {
        Contract {
            exclusion: self.exclusion.and(other.exclusion),
            tenure: self.tenure.and(other.tenure),
            truth: self.truth.and(other.truth),
            delay: self.delay.and(other.delay),
            tokens: self.tokens.and(other.tokens),
            resource: self.resource.and(other.resource),
        }
    }

    /// Returns the status of `promise`.
    pub fn line(&self, promise: Promise) -> Line {
        match promise {
            Promise::Exclusion => self.exclusion,
            Promise::Tenure => self.tenure,
            Promise::Truth => self.truth,
            Promise::Delay => self.delay,
            Promise::Tokens => self.tokens,
            Promise::Resource => self.resource,
        }
    }

    /// Returns the violated guarantees.
    pub fn broken(&self) -> Vec<Promise> {
        Promise::ALL.into_iter().filter(|promise| self.line(*promise) == Line::Broken).collect()
    }
}

impl Line {
    /// Merges two statuses. The order of precedence is `Broken`, `Unknown`, `Kept`, `NotApplicable`.
    #[must_use]
    pub fn and(self, other: Line) -> Line {
        use Line::{Broken, Kept, NotApplicable, Unknown};
        match (self, other) {
            (Broken, _) | (_, Broken) => Broken,
            (Unknown, _) | (_, Unknown) => Unknown,
            (Kept, _) | (_, Kept) => Kept,
            (NotApplicable, NotApplicable) => NotApplicable,
        }
    }
}
