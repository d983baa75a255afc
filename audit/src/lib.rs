//! Tests real lock libraries on real servers.
//!
//! - [`library`] is `fencepost audit`, which injects a fault at each of a library's requests.
//! - [`live`] is `fencepost live`, which runs a scenario and checks its histories like those of a simulation.
//!
//! Both drive the library through an [`adapter`], and connect it to the servers of a [`Subject`].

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
