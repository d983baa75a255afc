//! Reads Jepsen histories and production logs, and checks them for linearizability and double holders.
//!
//! Every input passes through the same stages, each of which records its [`Assumption`]s:
//!
//! 1. `read` decompresses and decodes bytes, splits them into records or matches lines of text, and maps their fields to events.
//! 2. `history` orders the events and pairs invocations with completions.
//! 3. `check` selects the models and runs them. It repeats this for every other plausible reading of the input, and
//!    fails if the verdicts differ.
//!
//! ```
//! use fencepost_input::source::Source;
//! use fencepost_logs::{Options, check};
//!
//! let log = "owner,start,end\n\
//!            a,2025-03-04T09:00:01Z,2025-03-04T09:00:09Z\n\
//!            b,2025-03-04T09:00:03Z,2025-03-04T09:00:06Z\n";
//! let report = check(&[Source::bytes("holds.csv", log.as_bytes())], &Options::default())?;
//! assert_eq!(report.count("double_holders"), Some(1..=1));
//! # Ok::<(), fencepost_logs::Error>(())
//! ```

mod assumptions;
pub mod check;
mod error;
mod history;
mod labels;
mod names;
mod options;
pub mod pauses;
mod read;
pub mod report;
pub mod skipped;

pub use assumptions::{Assumption, Records};
pub use check::holders::{Hold, Holders, Overlap};
pub use check::report::{Report, Status};
pub use check::writes::{Debits, Write};
pub use check::{check, events};
pub use error::Error;
pub use labels::Labels;
pub use options::{DecimalMark, Field, Gap, LockNames, Options, Order, TimeSource, Unit};
