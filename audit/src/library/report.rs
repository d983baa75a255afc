//! The report card of a lock library's audit. `Card` words it once, so that the formats cannot disagree.

mod conclusion;
mod design;
mod document;
pub mod json;
pub mod junit;
mod known;
mod measured;
mod outcome;
pub mod page;
pub mod text;

use fencepost_input::server::AuditServer;
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::{counted, grouped};
use fencepost_scenarios::failure::checks::{Check, Severity, is_election_check};

use crate::library::result::{Audit, CheckResult, Step};
pub(crate) use conclusion::Conclusion;
pub use design::DesignFile;
pub use document::markdown;
pub(crate) use document::{Cautions, ERRORS_TITLE};
use fencepost_reports::outcome::CheckOutcome;
use fencepost_reports::wording::one_line;
pub use json::json;
use known::{Classification, Kind};
use outcome::outcome_of;

/// An audit in words. Each string is one line without control characters, which a format still has to escape.
pub(crate) struct Card {
    /// The library and the server.
    pub(crate) subject: String,
    pub(crate) conclusion: Conclusion,
    pub(crate) groups: Vec<Group>,
    /// The requests of a run without a fault, as cells like those of [`Line::evidence`].
    pub(crate) trace: Vec<[String; 4]>,
    /// The sentences on the client's measured settings.
    pub(crate) behaviour: String,
    /// Each adapter error after its count, most frequent first.
    errors: Vec<(u64, String)>,
    pub(crate) notes: Vec<String>,
}

/// The checks of one severity.
pub(crate) struct Group {
    pub(crate) title: &'static str,
    pub(crate) lines: Vec<Line>,
}

/// The result of one check.
pub(crate) struct Line {
    pub(crate) check: Check,
    pub(crate) outcome: CheckOutcome,
    pub(crate) explanation: String,
    /// The cells under [`STEP_HEADER`](fencepost_reports::document::STEP_HEADER).
    pub(crate) evidence: Vec<[String; 4]>,
    /// The sentence that introduces the actors of the evidence.
    pub(crate) cast: &'static str,
    /// `None` unless the failure is known in this version of the library.
    kind: Option<Kind>,
    /// The label and the text of a failure that is known in any version.
    pub(crate) known_failure: Option<(String, String)>,
}

impl Card {
    pub(crate) fn new(audit: &Audit) -> Card {
        let group = |severity, title| {
            let results = relevant(audit).filter(|result| result.check.severity() == severity);
            Group { title, lines: results.map(|result| Line::new(result, audit)).collect() }
        };
        Card {
            subject: subject(audit),
            conclusion: Conclusion::new(audit),
            groups: [
                group(Severity::Safety, "Safety (a failure exits with 1)"),
                group(Severity::Availability, "Availability (a failure exits with 3)"),
                group(Severity::Caution, "Cautions (common weaknesses and limits of every lease; exit 0)"),
            ]
            .into_iter()
            .filter(|group| !group.lines.is_empty())
            .collect(),
            trace: audit.trace.iter().map(cells).collect(),
            behaviour: measured::sentences(audit),
            errors: audit.adapter_errors.iter().map(|(text, count)| (*count, one_line(text))).collect(),
            notes: audit.notes.iter().map(|note| one_line(note)).collect(),
        }
    }

    pub(crate) fn title(&self) -> String {
        format!("Audit of {}", self.subject)
    }

    pub(crate) fn lines(&self) -> impl Iterator<Item = &Line> {
        self.groups.iter().flat_map(|group| &group.lines)
    }

    /// Returns the `most` frequent adapter errors with their counts, and then the number of the others.
    pub(crate) fn errors(&self, most: usize) -> Vec<String> {
        let shown =
            self.errors.iter().take(most).map(|(count, text)| format!("{} × {text}", grouped(*count)));
        let others = self.errors.len().saturating_sub(most) as u64;
        shown.chain((others > 0).then(|| format!("and {}", counted(others, "other message")))).collect()
    }
}

impl Line {
    fn new(result: &CheckResult, audit: &Audit) -> Line {
        Line {
            check: result.check,
            outcome: outcome_of(result, audit),
            explanation: one_line(outcome::explanation(result, audit)),
            evidence: result.evidence.iter().map(cells).collect(),
            cast: if audit.is_election {
                "Each letter stands for a candidate."
            } else if result.evidence.iter().any(|step| step.actor == "fault") {
                "Client A suffers the fault, and client B competes for the lock."
            } else {
                "Each letter stands for a client."
            },
            kind: Classification::kind_of(result, audit),
            known_failure: Classification::of(result, audit).map(Classification::note),
        }
    }

    /// Returns the text beside the check's name: the property if that was decided, and otherwise the reason.
    pub(crate) fn summary(&self) -> String {
        match self.outcome {
            CheckOutcome::Passed => self.check.claim().to_owned(),
            _ if self.outcome.is_finding() || self.explanation.is_empty() => self.expectation(),
            _ => self.explanation.clone(),
        }
    }

    /// Words the property so that it cannot be read as a fact about this client.
    fn expectation(&self) -> String {
        let (first, rest) = self.check.claim().split_at(1);
        format!("Not met: {}{rest}", first.to_lowercase())
    }

    /// Returns the heading of a finding, such as `Safety defect: release-owner`.
    pub(crate) fn heading(&self) -> String {
        let noun = known::noun(self.kind);
        let kind = match self.check.severity() {
            Severity::Safety => format!("Safety {noun}"),
            Severity::Availability => format!("Availability {noun}"),
            _ => "Caution".to_owned(),
        };
        let allowed = if self.outcome == CheckOutcome::Allowed { " (allowed)" } else { "" };
        format!("{kind}: {}{allowed}", self.check.name())
    }

    pub(crate) fn is_caution(&self) -> bool {
        self.check.severity() == Severity::Caution
    }

    /// Returns the label of the check's repair.
    pub(crate) fn repair_label(&self) -> &'static str {
        if self.is_caution() { "Advice" } else { "Usual repair" }
    }
}

/// Returns the results without those of an election if the client is a lock, and the other way round. A result that
/// affects the exit status is never left out.
fn relevant(audit: &Audit) -> impl Iterator<Item = &CheckResult> {
    let is_own = |result: &CheckResult| is_election_check(result.check) == audit.is_election;
    audit.results.iter().filter(move |result| is_own(result) || result.exit() != Exit::AsExpected)
}

fn subject(audit: &Audit) -> String {
    let library = [&audit.library].into_iter().chain(&audit.adapter).find(|name| !name.trim().is_empty());
    let server = audit.server.as_deref().unwrap_or("its own service");
    let count = match AuditServer::named(&audit.server_kind) {
        Some(AuditServer::Redlock) => ", five servers",
        Some(AuditServer::RedisCluster) => ", three shards",
        _ => "",
    };
    one_line(&format!("{} on {server}{count}", library.map_or("your client", String::as_str)))
}

fn cells(step: &Step) -> [String; 4] {
    let time = format!("{:.3} s", step.time.as_secs_f64());
    [time, one_line(&step.actor), one_line(&step.action), one_line(&step.result)]
}
