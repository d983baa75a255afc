//! Names from earlier versions of the API, kept so that existing code still compiles.

/// The value of the former unit struct `ConnectError`, which meant that the connection was refused.
///
/// Prefer `ConnectError::Refused`. This is not `#[deprecated]` because importing the enum also imports this
/// constant, so up-to-date code would get the warning too.
#[doc(hidden)]
#[expect(non_upper_case_globals, reason = "stands in for a unit struct")]
pub const ConnectError: crate::net::ConnectError = crate::net::ConnectError::Refused;

pub(crate) mod root {
    #[doc(hidden)]
    #[deprecated = "renamed to `FaultEvent`"]
    pub use crate::FaultEvent as Notice;
    #[doc(hidden)]
    #[deprecated = "renamed to `RngDomain`"]
    pub use crate::RngDomain as Concern;
    #[doc(hidden)]
    #[deprecated = "renamed to `RngStream`"]
    pub use crate::RngStream as Stream;
}

pub(crate) mod fault {
    #[doc(hidden)]
    #[deprecated = "renamed to `FaultKind`"]
    pub use crate::fault::FaultKind as What;
    #[doc(hidden)]
    #[deprecated = "renamed to `Trigger`"]
    pub use crate::fault::Trigger as When;
}

impl crate::World {
    #[doc(hidden)]
    #[deprecated = "renamed to `reseed`"]
    pub fn turn_luck(&mut self, to: u64) {
        self.reseed(to);
    }

    #[doc(hidden)]
    #[deprecated = "renamed to `faults_fired`"]
    pub fn struck(&self) -> Vec<bool> {
        self.faults_fired()
    }
}
