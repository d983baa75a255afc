//! Deprecated names, re-exported at their original paths so that existing code keeps compiling.

/// The former name of [`Nemesis`](crate::history::Nemesis).
#[doc(hidden)]
#[deprecated(note = "renamed to `history::Nemesis`")]
pub type Fault = crate::history::Nemesis;
