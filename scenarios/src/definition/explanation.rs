//! Explanations for locks that show no anomaly in a scenario.

/// One `[[explain]]` table. It is the claim of the scenario's author, not a result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Explanation {
    /// `true` if the design withstands the fault, `false` if the parameters merely miss its weak spot.
    pub withstands: bool,
    /// The reason, in one clause.
    pub reason: String,
    /// An experiment in which the lock fails. Always present unless the design withstands the fault.
    pub counterexample: Option<Counterexample>,
}

/// An experiment in which a lock fails.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counterexample {
    /// The scenario to run, or `None` for the one being explained.
    pub scenario: Option<String>,
    /// `key=value` overrides for it.
    pub settings: Vec<String>,
}
