//! Names from earlier versions of the API, kept so that existing code still compiles.

/// The value of the former unit struct `ConnectError`, which meant that the connection was refused.
///
/// Prefer `ConnectError::Refused`. This is not `#[deprecated]` because importing the enum also imports this
/// constant, so up-to-date code would get the warning too.
#[doc(hidden)]
#[expect(non_upper_case_globals, reason = "stands in for a unit struct")]
pub const ConnectError: crate::net::ConnectError = crate::net::ConnectError::Refused;
