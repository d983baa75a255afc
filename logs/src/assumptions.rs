//! The choices that a verdict rests on.

/// One choice made in reading or checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Assumption {
    /// The subject, such as `format`, `model`, `time`, `order`, `initial` or `ignored`.
    pub topic: &'static str,
    /// The choice, with the flag that changes it.
    pub text: String,
}

/// A list of distinct assumptions.
#[derive(Debug, Default)]
pub(crate) struct Assumptions {
    pub(crate) list: Vec<Assumption>,
    /// Signs that the input is not what its author meant, and may hide an overlap.
    pub(crate) blind_spots: Vec<String>,
}

impl Assumptions {
    pub(crate) fn add(&mut self, topic: &'static str, text: impl AsRef<str>) {
        let text = text.as_ref();
        if !self.list.iter().any(|it| it.topic == topic && it.text == text) {
            self.list.push(Assumption { topic, text: text.to_owned() });
        }
    }
}
