//! Experiments on simulated locks, the verdicts on their results, and tested advice.
//!
//! This crate decides what to run and what the results mean, and words them. `fencepost-models` simulates each run,
//! and `fencepost-checker` analyses its history.
//!
//! - [`definition`] and [`file`](mod@file) define and parse a scenario, and [`design`] a team's own setup.
//! - [`execution`] runs its rows and seeds, and [`verdict`] decides what the counts mean.
//! - [`advice`] finds the cause of a failing seed and tests a fix, and [`failure`] is the catalogue of causes.
//! - [`screen`] and [`page`](mod@page) are the output of `scenario`, and [`sweep`] that of `--vary`.
//! - [`story`] is `replay`, and [`lesson`] is `teach`.
//! - [`output`] writes results and runs for other programs and for replays.
//!
//! A [`Scenario`] lists locks, workloads, faults and expected results:
//!
//! ```
//! use fencepost_scenarios::Scenario;
//!
//! let text = r#"
//!     format = 1
//!     title = "A pause of the holder"
//!     description = "The holder is paused between its check and its write."
//!     locks = ["redis", "none"]
//!     workloads = ["ledger"]             # default: ledger and invoice
//!     fences = ["off", "token"]     # default: all that apply
//!     seeds = 300
//!
//!     [parameters]                       # see `parameters::KNOWN` for those that every scenario has
//!     clients = 3
//!     lease = "10s"
//!     pause = "8s..20s"                  # custom parameter, drawn for each run
//!
//!     [[faults]]
//!     kind = "pause"
//!     target = "holder"
//!     at = { point = "before-write", occurrence = "1..3" }
//!     duration = "$pause"
//!
//!     [[expect]]                         # a row selector and assertions
//!     lock = "redis"
//!     fence = "token"
//!     double_holders = ">0"
//!     lost_debits = 0
//!     blame = ["holder"]
//! "#;
//! let mut scenario = Scenario::parse("pause", "pause.toml", text)?;
//! assert_eq!(scenario.rows().len(), 3, "a fence that compares tokens cannot be used without a lock");
//!
//! scenario.set("pause=6.3s")?;
//! assert!(scenario.is_modified());
//! assert!(scenario.source_with_overrides().contains("pause = \"6.3s\""));
//!
//! let error = Scenario::parse("pause", "pause.toml", &text.replace("holder", "holdr")).unwrap_err();
//! assert!(error.to_string().contains("did you mean `holder`?"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod advice;
pub mod definition;
pub mod design;
pub mod example;
pub mod execution;
pub mod experiment;
pub mod failure;
pub mod file;
pub mod lesson;
pub mod output;
pub mod page;
pub mod screen;
pub mod story;
pub mod sweep;
pub mod verdict;

pub use definition::expectation::{Check, Expectation};
pub use definition::explanation::{Counterexample, Explanation};
pub use definition::fault::Number;
pub use definition::fault::strike::Strikes;
pub use definition::parameters::Parameters;
pub use definition::scenario::{FORMAT, Row, SEEDS_DEFAULT, SEEDS_MAX, Scenario, Seeds, applies};
pub use execution::row::{
    Example, LinearizabilityCounts, LinearizabilityTally, Liveness, Reading, Recovery, RowResult, SeedResult,
    Share, Tally,
};
pub use execution::runner::Results;
pub use file::narrow::NarrowError;
pub use file::overrides::SetError;
