//! Qualifies the results of a run on real servers: how certain a finding's blame is, and which errors the adapter
//! reported.
//!
//! Unlike a simulation, such a run records neither the service's view nor the client's deadlines.

use fencepost_checker::Finding;
use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_checker::history::{Entry, Event, Header, Nemesis, NodeId};
use fencepost_reports::numbers::counted;

use crate::definition::measurement::{Measurement, is_measured};

/// The number of adapter errors that a summary lists.
const ERRORS_MAX: usize = 5;

/// The strength of the evidence for a finding's blame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Certainty {
    /// The history shows it: the run is simulated, or the blame needs neither of the missing records.
    Known,
    /// It rests on an estimated deadline.
    Estimated,
    /// A lease ended early while the servers had no fault. A client that removed the lock unseen looks the same.
    Undecided,
}

impl Certainty {
    /// Rates the blame of a finding in this history.
    pub fn of(header: &Header, entries: &[Entry], finding: &Finding) -> Certainty {
        let is_server = |node: &NodeId| header.workers.iter().all(|worker| worker.node != *node);
        let upsets_service = |entry: &Entry| match &entry.event {
            Event::Nemesis(Nemesis::Cut { from, to }) => is_server(from) && is_server(to),
            Event::Nemesis(
                Nemesis::Kill { node }
                | Nemesis::PowerOff { node }
                | Nemesis::Stop { node, .. }
                | Nemesis::ClockStep { node, .. },
            ) => is_server(node),
            _ => false,
        };
        let had_server_fault =
            || entries.iter().take_while(|entry| entry.index <= finding.index).any(upsets_service);
        match finding.blame {
            _ if !is_measured(header) => Certainty::Known,
            Blame::Service(_) if !had_server_fault() => Certainty::Undecided,
            Blame::ClientBug {
                bug: ClientBug::EndedAnothersTenure | ClientBug::ExtendedAnothersTenure,
                ..
            } => Certainty::Known,
            Blame::Service(_) | Blame::ClientBug { .. } | Blame::Holder => Certainty::Estimated,
            Blame::Token(_) | Blame::Resource(_) | Blame::Unexplained => Certainty::Known,
        }
    }
}

/// Returns a sentence for each of the most important errors that the adapter reported.
pub(crate) fn adapter_errors(measurement: &Measurement) -> Vec<String> {
    let (shown, others) =
        measurement.adapter_errors.split_at(measurement.adapter_errors.len().min(ERRORS_MAX));
    let lines = shown.iter().map(|error| {
        // `info` is a history's word for an operation whose effect is unknown.
        let what = if error.outcome == "info" { "ended in an error" } else { "failed" };
        let message = if error.message.is_empty() { "(no message)" } else { &error.message };
        format!(
            "Adapter: `{}` {what} {} in {}: {message}",
            error.op,
            counted(error.count, "time"),
            counted(error.runs, "run")
        )
    });
    let more = counted(others.iter().map(|error| error.count).sum(), "more error");
    lines.chain((!others.is_empty()).then(|| format!("Adapter: {more}, which --json lists."))).collect()
}
