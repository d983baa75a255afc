//! Items for the other crates of Fencepost. They are not offered to users, and change without notice.

/// The exhaustive search of a small model.
pub mod proof {
    pub use crate::proof::{
        Anomaly, CLIENTS, Counterexample, Facts, Job, RETRIES, Reaction, Response, Step, Verdict,
    };
}
