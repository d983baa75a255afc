//! Safety and liveness checks for histories of distributed locks and the ledgers they protect.
//!
//! A [history] records, in true time, the operations of workers, the grants of the lock service, the writes
//! that reached each resource and the faults that the nemesis injected. A [`Checker`] reads it in a single
//! pass and maintains three separate views:
//!
//! - *owner*: who holds the lock according to the service;
//! - *belief*: who acts as if it held the lock;
//! - *data*: what the resource accepted.
//!
//! From the differences between these views, the checker counts and times anomalies, reports which guarantees
//! of the [contract](analysis::Contract) were violated, and assigns blame for each
//! [finding](finding::Finding). A [`Chronicle`] adds the life cycle of every grant and debit. [`jsonl`] reads
//! and writes histories, and [`digest()`] hashes them for comparison.
//!
//! ```
//! use fencepost_checker::analyse;
//! use fencepost_checker::finding::{Assumption, Party};
//! use fencepost_checker::history::Hold;
//! use fencepost_checker::jsonl;
//!
//! // A holds a lock for ten seconds, and is paused for twelve. Meanwhile B acquires it.
//! let text = r#"
//! {"schema":"fencepost.history/1","nodes":["server","a","b"],"workers":[{"name":"A","node":1,"check":"before-write","retry":"never"},{"name":"B","node":2,"check":"before-write","retry":"never"}],"locks":[{"name":"lock","service":true,"ttl_ns":10000000000,"tokens":"with-grant"}],"resources":[]}
//! {"index":0,"time_ns":0,"type":"invoke","op":1,"worker":0,"f":"acquire","lock":0,"hold":1}
//! {"index":1,"time_ns":1000000,"type":"grant","server":0,"lock":0,"hold":1,"token":1,"ttl_ns":10000000000,"by_op":1,"by_hold":1}
//! {"index":2,"time_ns":2000000,"type":"ok","op":1,"worker":0,"f":"acquire","lock":0,"hold":1,"token":1,"deadline_ns":10000000000}
//! {"index":3,"time_ns":5000000,"type":"nemesis","f":"stop","node":1,"kind":"gc"}
//! {"index":4,"time_ns":10001000000,"type":"end","server":0,"lock":0,"hold":1,"cause":"expired"}
//! {"index":5,"time_ns":11000000000,"type":"invoke","op":2,"worker":1,"f":"acquire","lock":0,"hold":2}
//! {"index":6,"time_ns":11001000000,"type":"grant","server":0,"lock":0,"hold":2,"token":2,"ttl_ns":10000000000,"by_op":2,"by_hold":2}
//! {"index":7,"time_ns":11002000000,"type":"ok","op":2,"worker":1,"f":"acquire","lock":0,"hold":2,"token":2,"deadline_ns":21000000000}
//! {"index":8,"time_ns":12005000000,"type":"nemesis","f":"resume","node":1}
//! {"index":9,"time_ns":12006000000,"type":"check","worker":0,"lock":0,"hold":1,"passed":false}
//! {"index":10,"time_ns":12006000000,"type":"cease","worker":0,"lock":0,"hold":1,"reason":"deadline-passed"}
//! "#;
//! let (header, entries) = jsonl::read(text.trim_start().as_bytes())?;
//!
//! let analysis = analyse(&header, &entries)?;
//! assert_eq!(analysis.counts.double_holders, 1);
//! assert_eq!(analysis.counts.double_grants, 0);
//! assert_eq!(analysis.pairs, [(Hold(1), Hold(2))]);
//! assert_eq!(analysis.times.double_holder_ns, 1_004_000_000);
//! // The service upheld its guarantees, and A checked its lease before writing.
//! assert_eq!(analysis.blame.iter().collect::<Vec<_>>(), [Party::Holder]);
//! assert!(analysis.assumptions.contains(Assumption::BoundedPause));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

pub mod analysis;
mod blame;
mod checker;
pub mod chronicle;
pub mod contradiction;
mod data;
pub mod digest;
mod evidence;
pub mod finding;
pub mod history;
pub mod jsonl;
pub mod linearizability;
mod lock;
pub mod proof;

pub use analysis::Analysis;
pub use checker::{Checker, analyse};
pub use chronicle::Chronicle;
pub use contradiction::Contradiction;
pub use digest::{Digest, NotADigest, digest};
pub use finding::Finding;
