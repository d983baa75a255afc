//! Runs scenarios on real servers and real lock libraries.
//!
//! A [`Plan`] scales a scenario for one [`Subject`]. [`Plan::control`] tests the client without faults, and
//! a [`Batch`] records the runs and checks their histories like those of a simulation.

// The layers, from the bottom:
//   1. process, intercept, wire, tap, proxy, server and adapter
//   2. subject and plan
//   3. testbed
//   4. control and run
//   5. measure, audit and job
pub mod adapter;
mod error;
pub mod library;
pub mod live;
mod subject;
mod testbed;
#[cfg(test)]
#[cfg(unix)]
pub(crate) mod tests;

pub use error::Error;
pub use library::Auditor;
pub use live::control::Control;
pub use live::measure::{Batch, UNOBSERVED};
pub use live::plan::Plan;
pub use subject::Subject;
