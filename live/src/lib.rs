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
mod audit;
mod control;
mod error;
mod expiry;
mod intercept;
pub mod job;
mod measure;
mod notes;
mod plan;
mod predict;
mod process;
mod proxy;
mod run;
mod server;
mod subject;
mod tap;
mod testbed;
mod wire;

pub use audit::Auditor;
pub use control::Control;
pub use error::Error;
pub use measure::{Batch, UNOBSERVED};
pub use plan::Plan;
pub use process::Error as ProcessError;
pub use subject::Subject;
