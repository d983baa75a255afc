//! Facts collected from the history: grants, resource requests, operations and faults.
//!
//! These modules only store facts and answer queries. `lock` and `data` derive anomalies from them, and
//! `blame` finds the root cause.

pub(crate) mod acts;
pub(crate) mod excuse;
pub(crate) mod faults;
pub(crate) mod grants;
pub(crate) mod guards;
pub(crate) mod holder;
pub(crate) mod holding;
pub(crate) mod meter;
pub(crate) mod moment;
pub(crate) mod operations;
pub(crate) mod reads;
pub(crate) mod round_trip;
