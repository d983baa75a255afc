//! Words what the runs of one row (a lock, fence and workload) say about the data, for the terminal and the HTML page.
//!
//! The [`Claim`] is that the design fails, withstands the fault, was not tested, or merely showed no failure. The
//! [`Basis`] is the reason for that claim.

use fencepost_reports::signal::{Label, Signal};

use crate::verdict::{Basis, Claim};

/// Returns the claim in one or two words.
pub(crate) fn label(basis: Basis) -> Label {
    match (basis.claim(), basis) {
        (Claim::Fails, _) => Label::new("FAILED HERE", Signal::Fail),
        (Claim::Withstands, _) => Label::new("withstands", Signal::Pass),
        (Claim::NotTested, _) => Label::new("not tested", Signal::Unknown),
        (_, Basis::NoAnomaly | Basis::WeakFence) => Label::new("none seen", Signal::Unknown),
        _ => Label::new("by chance", Signal::Warn),
    }
}

/// Explains why the runs fall short of showing either a failure or a guarantee. Returns `None` if they do not.
pub(crate) fn caveat(basis: Basis) -> Option<&'static str> {
    Some(match basis {
        Basis::Untested => "The runs could not have shown a failure. See INCONCLUSIVE below.",
        Basis::Unfenced => "The data is correct, but the lock failed and the storage checked nothing.",
        Basis::Restored => "A confirmed update was overwritten, and a later write happened to restore it.",
        Basis::BadTokens => {
            "The data is correct, but this fence relies on tokens, and a token failed to increase."
        }
        Basis::LossyStore => {
            "The data is correct, but the store lost writes in other runs, which no fence prevents."
        }
        Basis::WeakFence => {
            "The data is correct, but the lock failed and this fence has a gap, which more seeds may show. A fence \
             for a ledger must also check reads, and only an idempotency key stops a second charge."
        }
        Basis::NoAnomaly => "The lock did not fail in these runs, but nothing rules out that it can.",
        _ => return None,
    })
}
