//! Range checks for the numeric keys of a scenario file.

use crate::quantity::{Kind, Span};

/// The type and allowed range of a numeric key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The key name.
    pub key: &'static str,
    /// The type of the value.
    pub kind: Kind,
    /// The allowed range.
    pub allowed: Span,
}

impl Bound {
    /// Checks that all of `span` is within the allowed range.
    ///
    /// # Errors
    /// Returns a message that names the violated bound.
    pub fn check(self, span: Span) -> Result<(), String> {
        let Bound { key, kind, allowed } = self;
        if span.low < allowed.low {
            let (found, least) = (kind.written(span.low), kind.written(allowed.low));
            return Err(format!("`{found}` is too small: `{key}` is at least {least}"));
        }
        if span.high > allowed.high {
            let (found, most) = (kind.written(span.high), kind.written(allowed.high));
            return Err(format!("`{found}` is too large: `{key}` is at most {most}"));
        }
        Ok(())
    }
}
