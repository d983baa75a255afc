//! The cause that a diagnosis finds. `failure::views` gives it its wording.

use fencepost_checker::finding::Blame;
use fencepost_models::catalogue::behaviour::Mistake;
use fencepost_models::client::advice::KnownDefect;
use fencepost_models::client::lock::ClientMisuse;

use crate::failure::Failure;
use crate::failure::entries::{held, unobtained};

/// The cause of a finding or a stall, in as much detail as its remedy needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// An entry of the catalogue that needs no parameter.
    Entry(&'static Failure),
    /// The checker's blame, to which the diagnosis adds nothing.
    Blamed(Blame),
    /// A defect that the lock itself explains.
    Known(&'static KnownDefect),

    /// A lease that is not renewed expired during the work.
    NotRenewed {
        /// Whether the work may take longer than the lease even without a delay.
        may_outlast_lease: bool,
    },
    /// The application misuses its library in a way that concerns the deadline.
    Misuse(ClientMisuse),
    /// The application calls its library wrongly, and the same seed is sound without that mistake.
    Mistake(Mistake),
    /// A client found the lock free, and ran a tick that had already run.
    RepeatedTick {
        /// The longest interval between the first and the last acquire request for one tick, in nanoseconds.
        spread_ns: u64,
    },

    /// The timeout of this name is shorter than a round trip, so no request succeeds.
    ShortTimeout(&'static str),
}

impl Cause {
    /// Returns `true` if the diagnosis found this entry.
    pub fn is(self, entry: &'static Failure) -> bool {
        self == Cause::Entry(entry)
    }

    /// Returns `true` for the wait that every lock has: for a lease to expire, or for its service to return.
    pub fn is_wait(self) -> bool {
        self.is(&held::AWAITED_EXPIRY) || self.is(&unobtained::UNAVAILABLE)
    }
}
