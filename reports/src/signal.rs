//! The four kinds of result that reports distinguish, and text that is labelled with one.
//!
//! Each kind has one colour and one sign, which are the same in every output format.

/// The kind of a result, from worst to best.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signal {
    /// The data is wrong, or the checked property is violated.
    Fail,
    /// The lock admitted two holders or stalled.
    Warn,
    /// The runs show nothing either way.
    #[default]
    Unknown,
    /// The design was put to the test, and held.
    Pass,
}

impl Signal {
    /// Returns the CSS class.
    pub fn class(self) -> &'static str {
        match self {
            Signal::Fail => "fail",
            Signal::Warn => "warn",
            Signal::Unknown => "unknown",
            Signal::Pass => "pass",
        }
    }

    /// Returns the character that shows the result without colour.
    pub(crate) fn sign(self) -> &'static str {
        match self {
            Signal::Fail => "✗",
            Signal::Warn => "!",
            Signal::Unknown => "?",
            Signal::Pass => "✓",
        }
    }
}

/// A text, and the signal that colours it. Text without a signal stays plain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Label {
    pub text: String,
    pub signal: Option<Signal>,
}

impl Label {
    pub fn new(text: impl Into<String>, signal: impl Into<Option<Signal>>) -> Label {
        Label { text: text.into(), signal: signal.into() }
    }
}

impl<T: Into<String>> From<T> for Label {
    fn from(text: T) -> Label {
        Label::new(text, None)
    }
}
