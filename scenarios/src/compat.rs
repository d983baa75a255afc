//! Deprecated names and methods, kept at their original paths so that code written for a release still compiles.
#![allow(deprecated)]

#[doc(hidden)]
#[deprecated(note = "moved to `fault`")]
pub mod fault_template {
    pub type Number = crate::fault::Number;
    pub type FaultTemplate = crate::fault::Template;
    pub type WhatTemplate = fencepost_sim::fault::FaultKind<Number>;
    pub type WhenTemplate = fencepost_sim::fault::Trigger<Number>;
}

impl crate::Number {
    #[doc(hidden)]
    #[deprecated(note = "use `Number::within(Span::exactly(value))`")]
    pub fn exactly(value: i64) -> Self {
        Self::within(crate::Span::exactly(value))
    }
}

impl crate::SeedResult {
    /// Returns `true` if work was left undone, or the lock stood unused for longer than the allowance.
    #[doc(hidden)]
    #[deprecated(note = "use `Liveness::of`, which also considers the faults and the workload")]
    pub fn is_stuck(&self) -> bool {
        use crate::execution::obstacle::Obstacle;
        let counts = &self.analysis.counts;
        let is_dead_client = |obstacle: &Obstacle| match obstacle {
            Obstacle::Dead(name) => fencepost_models::internal::is_client_name(name),
            _ => false,
        };
        self.is_cut_off()
            || counts.jobs_given_up > counts.jobs_unknown
            || self.analysis.waiting_at_end > 0
            || (counts.jobs_unfinished > 0 && !self.obstacles.iter().any(is_dead_client))
            || self.is_lock_stuck()
    }

    /// Returns `true` if the lock stood unused for longer than the allowance.
    #[doc(hidden)]
    #[deprecated(note = "use `Liveness::of`, which also considers the faults and the workload")]
    pub fn is_lock_stuck(&self) -> bool {
        self.analysis.times.longest_stuck_ns > self.stuck_allowed_ns
    }
}

#[doc(hidden)]
#[deprecated(note = "moved to `folder::is_path`")]
pub fn is_path(name_or_path: &str) -> bool {
    crate::folder::is_path(name_or_path)
}

#[doc(hidden)]
#[deprecated(note = "moved to `fault::telling::in_words`")]
pub fn in_words(fault: &fencepost_sim::fault::Fault) -> String {
    crate::fault::telling::in_words(fault)
}

pub(crate) mod selection {
    #[doc(hidden)]
    #[deprecated = "renamed to `RowFilter`"]
    pub use crate::definition::selection::RowFilter as Wanted;
}

pub(crate) mod scene {
    #[doc(hidden)]
    #[deprecated = "renamed to `UnknownTarget`"]
    pub use crate::definition::fault::scene::UnknownTarget as Nobody;
}

pub(crate) mod kinds {
    #[doc(hidden)]
    #[deprecated = "renamed to `FaultKindInfo`"]
    pub use crate::definition::fault::kinds::FaultKindInfo as FaultKind;
}

pub(crate) mod judge {
    #[doc(hidden)]
    #[deprecated = "renamed to `ExpectationSource`"]
    pub use crate::verdict::judge::ExpectationSource as Expecter;
}

pub(crate) mod second {
    #[doc(hidden)]
    #[deprecated = "renamed to `EngineComparison`"]
    pub use crate::execution::second::EngineComparison as Opinion;
}
