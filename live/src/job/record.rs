//! What has happened in a run.

use std::time::{Duration, Instant};

use super::bench::Program;
use super::exchange::Exchange;
use super::instance::Ending;
use super::state::State;

/// Something that the audit does to the first instance.
#[derive(Clone, Debug)]
pub(super) enum Fault {
    /// It is paused before the request with this text.
    Pause(String),
    /// Its lease, of this length if that is known, expires.
    Expiry(Option<Duration>),
    SessionEnd,
    Resume,
}

pub(super) struct Record {
    /// The exchanges that were granted, in that order.
    pub(super) exchanges: Vec<Exchange>,
    /// The program of each instance that has taken part, its ending, and the time of that.
    pub(super) instances: Vec<(Program, Option<(Ending, Instant)>)>,
    pub(super) faults: Vec<(Instant, Fault)>,
    pub(super) state: State,
}

impl Record {
    pub(super) fn of(&self, instance: usize) -> Vec<&Exchange> {
        self.exchanges.iter().filter(|it| it.instance == instance).collect()
    }

    /// Returns the time at which the first instance went on after its pause.
    pub(super) fn resumption(&self) -> Option<Instant> {
        self.faults.iter().find(|it| matches!(it.1, Fault::Resume)).map(|it| it.0)
    }

    pub(super) fn has_succeeded(&self, instance: usize) -> bool {
        self.instances[instance].1.as_ref().is_some_and(|it| it.0.is_success())
    }
}
