//! Deprecated names, re-exported at their original paths.
#![allow(deprecated)]

#[doc(hidden)]
#[deprecated(note = "moved to `fault`")]
pub mod fault_template {
    pub type Number = crate::fault::Number;
    pub type FaultTemplate = crate::fault::Template;
    pub type WhatTemplate = fencepost_sim::fault::What<Number>;
    pub type WhenTemplate = fencepost_sim::fault::When<Number>;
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
