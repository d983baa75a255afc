//! Fencepost shows when a distributed lock admits two holders, and what that costs.
//!
//! It simulates a lock service, its clients and a ledger that the lock protects, injects faults, and checks
//! the recorded history. This page is a tour of the library. For the command line, run `fencepost --help`.
//!
//! # Running a scenario
//!
//! A [`Scenario`](scenarios::Scenario) names locks, workloads, fences and faults. A *fence* is the check by
//! which the ledger rejects a stale holder. Each combination of lock, workload and fence is a
//! [`Row`](scenarios::Row), and a row and a seed determine one run.
//!
//! Below, a holder checks its 10-second lease and then pauses for 15 seconds, just before it writes.
//!
//! ```
//! use fencepost::checker::finding::Blame;
//! use fencepost::scenarios::{Scenario, runner::run_seed};
//!
//! let text = r#"
//!     format = 1
//!     title = "A paused holder"
//!     description = "The holder pauses between its lease check and its write."
//!     locks = ["redis"]
//!     workloads = ["ledger"]
//!     fences = ["off", "token"]
//!     parameters = { clients = 2, jobs = 1, lease = "10s", work = "1s" }
//!
//!     [[faults]]
//!     kind = "pause"
//!     target = "holder"
//!     at = { point = "before-write", occurrence = 1 }
//!     duration = "15s"
//! "#;
//! let scenario = Scenario::parse("pause", "pause.toml", text)?;
//! let (rows, seed) = (scenario.rows(), 0);
//!
//! // The lease expires and the second client writes a debit. The first one resumes and overwrites it.
//! let unfenced = run_seed(&scenario.run_config(rows[0], seed))?.analysis;
//! assert_eq!((unfenced.counts.double_holders, unfenced.counts.lost_debits), (1, 1));
//!
//! // Neither Redis nor the client has a bug: the checker blames the holder's pause.
//! assert!(unfenced.contract.broken().is_empty());
//! assert_eq!(unfenced.findings[0].blame, Blame::Holder);
//!
//! // With a fence there are still two holders, but the ledger rejects the stale write.
//! let fenced = run_seed(&scenario.run_config(rows[1], seed))?.analysis.counts;
//! assert_eq!((fenced.double_holders, fenced.stale_rejected, fenced.lost_debits), (1, 1, 0));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`run_scenario`](scenarios::runner::run_scenario) runs many rows and seeds in parallel and sums the results.
//!
//! # Histories
//!
//! A run records a *history* of what the service granted, what the clients believed and what the ledger
//! accepted. The [`checker`] derives every count from that history alone. Runs are deterministic, so the same
//! scenario, row and seed reproduce a failure.
//!
//! ```
//! use fencepost::{checker::analyse, models::harness::run::run, scenarios::builtin};
//!
//! let scenario = builtin::load("gc-pause")?;
//! let config = scenario.run_config(scenario.rows()[0], 7);
//! let history = run(&config);
//! assert_eq!(history.entries, run(&config).entries);
//!
//! let analysis = analyse(&history.header, &history.entries)?;
//! assert_eq!(analysis.counts.jobs, config.planned_jobs());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Testing your own lock
//!
//! Implement [`KvLock`](prelude::KvLock) against a simulated key-value server. Fencepost supplies the clients,
//! the faults and the checker. [`assert_safe`] panics unless the ledger stays correct in every run of a
//! scenario.
//!
//! ```
//! use fencepost::prelude::*;
//!
//! #[derive(Default)]
//! struct MyLock;
//!
//! impl KvLock for MyLock {
//!     const NAME: &str = "my-lock";
//!     const SUMMARY: &str = "a lease on conditional writes";
//!     type Value = ();
//!
//!     async fn acquire(&self, kv: &Kv) -> Result<bool, NoReply> {
//!         let Some(item) = kv.get().await? else { return Ok(kv.put_if_absent(()).await?.is_some()) };
//!         Ok(kv.age(&item) >= kv.lease() && kv.put_if_version(item.version, ()).await?.is_some())
//!     }
//!
//!     async fn renew(&self, kv: &Kv) -> Result<bool, NoReply> {
//!         let Some(item) = kv.get().await? else { return Ok(false) };
//!         Ok(kv.owns(&item) && kv.put_if_version(item.version, ()).await?.is_some())
//!     }
//!
//!     async fn release(&self, kv: &Kv) -> Result<bool, NoReply> {
//!         // A renewal that is still in progress can change the version.
//!         while let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) {
//!             if kv.delete_if_version(item.version).await? {
//!                 return Ok(true);
//!             }
//!         }
//!         Ok(false)
//!     }
//! }
//!
//! assert_safe(kv_lock::<MyLock>(), "gc-pause", "token");
//! ```
//!
//! To use the command line with your lock, add it to a [`Catalogue`] and pass that to [`cli::run`].
//! `docs/custom-locks.md` and `examples/` have complete programs.
//!
//! # Searching for failures
//!
//! A scenario tests the faults that you list. A [hunt](scenarios::hunt) generates fault schedules itself, and
//! shrinks each failure to a scenario file. It distinguishes *defects* from *inherent* failures, which every
//! correct lock of the same kind shares, such as the pause above. [`assert_no_defects`] runs a hunt from a
//! test and ignores the inherent ones. A search that finds nothing is evidence, not a proof.

mod assertion;
pub mod cli;

pub use assertion::{assert_no_defects, assert_safe};
pub use fencepost_models::catalogue::Catalogue;

/// Everything needed to model and test a custom lock.
pub mod prelude {
    pub use fencepost_checker::history::CheckDepth;
    pub use fencepost_models::base::rpc::NoReply;
    pub use fencepost_models::base::setting::{Setting, Settings};
    pub use fencepost_models::catalogue::{Catalogue, CatalogueError};
    pub use fencepost_models::client::lock::LockInfo;
    pub use fencepost_models::client::profile::{Lifetime, Profile};
    pub use fencepost_models::systems::kv::{Item, Kv, KvLock, Version, kv_lock};
    pub use fencepost_sim::Node;

    pub use crate::{assert_no_defects, assert_safe, cli};
}

/// Derives counts and blame from a history.
pub mod checker {
    pub use fencepost_checker::{Analysis, analyse};

    /// The anomalies of a history, and the party that each is blamed on.
    pub mod finding {
        pub use fencepost_checker::finding::{Blame, Finding};
    }
}

/// The simulated locks.
pub mod models {
    /// The built-in locks, by name.
    pub mod catalogue {
        pub use fencepost_models::catalogue::lock;
    }

    /// The workers, ledger and faults around a lock.
    pub mod harness {
        /// Simulates one run.
        pub mod run {
            pub use fencepost_models::harness::config::RunConfig;
            pub use fencepost_models::harness::run::{RunOutput, run};
        }
    }
}

/// Scenario files, and the means to run them.
pub mod scenarios {
    pub use fencepost_scenarios::{Row, Scenario};

    /// The scenarios that ship with Fencepost.
    pub mod builtin {
        pub use fencepost_scenarios::file::builtin::load;
    }

    /// Runs one seed, or many rows and seeds.
    pub mod runner {
        pub use fencepost_scenarios::definition::selection::Selection;
        pub use fencepost_scenarios::execution::runner::{Options, Results, run_scenario, run_seed};
    }

    /// Searches for a fault schedule that breaks a lock.
    ///
    /// ```
    /// use fencepost::scenarios::hunt::{self, Budget, Hunt, Request, Shard};
    /// use fencepost::scenarios::runner::Options;
    ///
    /// let mut request = Request::new("redis");
    /// request.faults = vec!["pause".to_owned()];
    /// let hunt = Hunt::new(&hunt::defaults(), &request)?;
    /// let mut report = hunt.start(Budget::Trials(200), Shard::WHOLE);
    /// hunt.run(&mut report, &Options::default(), &mut |_| {})?;
    /// assert_eq!(report.findings[0].anomaly, "lost debit");
    /// assert_eq!(report.findings[0].counterexample.faults.len(), 1);
    /// # Ok::<(), hunt::HuntError>(())
    /// ```
    pub mod hunt {
        pub use fencepost_review::hunt::{Budget, Hunt, HuntError, Report, Request};
        pub use fencepost_review::shard::Shard;
        pub use fencepost_scenarios::experiment::defaults;
    }
}
