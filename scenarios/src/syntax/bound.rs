//! What a number may be that stands under a key of a scenario file.

use crate::syntax::quantity::{Kind, Span};

/// What a number may be that stands under a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The key, as files write it.
    pub key: &'static str,
    /// What the number counts.
    pub kind: Kind,
    /// All that it may be.
    pub allowed: Span,
}

impl Bound {
    /// Whether every number of a span may stand there.
    ///
    /// # Errors
    /// Why not.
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
