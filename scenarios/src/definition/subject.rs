//! The quantity that an expectation or a requirement limits.

use super::expectation::{Count, Measure, Property};

/// A count or a measure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Subject {
    Count(Count),
    Measure(Measure),
}

impl Subject {
    pub(crate) fn all() -> impl Iterator<Item = Subject> + Clone {
        let counts = Count::ALL.iter().copied().map(Subject::Count);
        counts.chain(Measure::ALL.iter().copied().map(Subject::Measure))
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Subject::Count(count) => count.name(),
            Subject::Measure(measure) => measure.name(),
        }
    }

    pub(crate) fn property(self) -> Property {
        match self {
            Subject::Count(count) => count.property(),
            Subject::Measure(_) => Property::Liveness,
        }
    }
}
