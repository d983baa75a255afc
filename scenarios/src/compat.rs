//! Deprecated names, re-exported at their original paths.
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
    pub use crate::execution::judge::ExpectationSource as Expecter;
}

pub(crate) mod second {
    #[doc(hidden)]
    #[deprecated = "renamed to `EngineComparison`"]
    pub use crate::execution::second::EngineComparison as Opinion;
}
