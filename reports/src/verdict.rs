//! The three results that any judgement can have.

/// The verdict on one property.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    /// The property held.
    Pass,
    /// The property was violated.
    Fail,
    /// The runs did not test the property.
    Unknown,
}

impl Verdict {
    /// Returns the serialized name.
    pub const fn name(self) -> &'static str {
        match self {
            Verdict::Pass => "pass",
            Verdict::Fail => "fail",
            Verdict::Unknown => "unknown",
        }
    }
}
