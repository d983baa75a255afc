//! The limits of a run on real servers, which records neither the service's view nor the client's deadlines.

use fencepost_checker::Finding;
use fencepost_checker::finding::{Blame, ClientBug};
use fencepost_checker::history::{Entry, Event, Header, Nemesis, NodeId};
use fencepost_scenarios::measurement::{Measurement, is_measured};

use crate::numbers::counted;

/// The number of adapter errors that a summary lists.
const ERRORS_MAX: usize = 5;

/// The strength of the evidence for a finding's blame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Certainty {
    Known,
    /// It rests on an estimated deadline.
    Estimated,
    /// A lease ended early while the servers had no fault. A client that removed the lock unseen looks the same.
    Undecided,
}

impl Certainty {
    pub(crate) fn of(header: &Header, entries: &[Entry], finding: &Finding) -> Certainty {
        let is_server = |node: &NodeId| header.workers.iter().all(|it| it.node != *node);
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
        match finding.blame {
            _ if !is_measured(header) => Certainty::Known,
            Blame::Service(_)
                if !entries.iter().take_while(|it| it.index <= finding.index).any(upsets_service) =>
            {
                Certainty::Undecided
            }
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
    let lines = shown.iter().map(|it| {
        let what = if it.outcome == "info" { "ended in an error" } else { "failed" };
        let message = if it.message.is_empty() { "(no message)" } else { &it.message };
        format!(
            "Adapter: `{}` {what} {} in {}: {message}",
            it.op,
            counted(it.count, "time"),
            counted(it.runs, "run")
        )
    });
    let more = counted(others.iter().map(|it| it.count).sum(), "more error");
    lines.chain((!others.is_empty()).then(|| format!("Adapter: {more}, which --json lists."))).collect()
}
