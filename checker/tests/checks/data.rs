//! Analysis of the data that a lock protects.

mod charges;
mod fences;
mod jobs;
mod ledger;
mod requests;
