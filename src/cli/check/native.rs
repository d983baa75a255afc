//! The report on a history in Fencepost's own format, which may lack the records of the service or the resource.

use fencepost_checker::analysis::{Line, Promise};
use fencepost_checker::finding::{FindingKind, Party};
use fencepost_checker::history::{Entry, Event, F, Header, Hold, Op};
use fencepost_checker::linearizability::{self, Verdict};
use fencepost_checker::{Analysis, Finding};
use fencepost_logs::report::View;
use fencepost_reports::document::Block;
use fencepost_reports::exit::Exit;
use fencepost_reports::numbers::counted;
use fencepost_reports::signal::Signal;
use fencepost_reports::wording::{harm, instant, span};
use fencepost_scenarios::definition::measurement::is_measured;
use fencepost_scenarios::screen::measured::Certainty;
use fencepost_scenarios::story::blame;
use fencepost_scenarios::verdict::run::exit_of_history;

/// The blame rule for a client whose operation ended or altered another's tenure (see `docs/contract.md`). That does
/// not depend on when the lease would have expired.
const FOREIGN_OPERATION_RULE: u8 = 1;

/// An analysed Fencepost history.
#[derive(Clone, Copy, Debug)]
pub struct Native<'h> {
    analysis: &'h Analysis,
    history: Option<(&'h Header, &'h [Entry])>,
}

impl<'h> Native<'h> {
    /// Creates a report. Without the history, it names no clients and does not check linearizability.
    pub fn new(analysis: &'h Analysis, history: Option<(&'h Header, &'h [Entry])>) -> Self {
        Native { analysis, history }
    }

    /// Returns the party to blame for a finding, or `None` if the records do not decide.
    ///
    /// Without the service's records, the checker counts a lease from the invocation of its acquire. A client that
    /// waited for the lock may really have had a later lease, which the service then cut short.
    pub fn blame(self, finding: &Finding) -> Option<Party> {
        let party = finding.blame.party();
        match self.certainty(finding) {
            Certainty::Undecided => return None,
            Certainty::Known if finding.rule == FOREIGN_OPERATION_RULE => return Some(party),
            Certainty::Known | Certainty::Estimated => {}
        }
        let rests_on_lease =
            self.analysis.contract.tenure == Line::Unknown && matches!(party, Party::Client | Party::Holder);
        let Some((older, newer)) = finding.older.zip(finding.newer).filter(|_| rests_on_lease) else {
            return Some(party);
        };
        self.had_surely_ended(older, newer)?.then_some(party)
    }

    /// Returns whether the `older` hold was released or had expired when the `newer` one was granted, or `None` if the
    /// history lacks the operations that show it.
    fn had_surely_ended(self, older: Hold, newer: Hold) -> Option<bool> {
        let (header, _) = self.history?;
        let (granted_ns, _) = self.acknowledged(newer).next()?;
        let (completed_ns, last_op) =
            self.acknowledged(older).take_while(|(time_ns, _)| *time_ns <= granted_ns).last()?;
        let lock = header.locks.get(last_op.lock?.0 as usize)?;
        // Without `sent_ns`, the lease is counted from the response, which is the latest that it can have begun.
        let start_ns = last_op.sent_ns.unwrap_or(completed_ns);
        let expiry_ns = start_ns.saturating_add(last_op.ttl_ns.unwrap_or(lock.ttl_ns));
        Some(last_op.f == F::Release || expiry_ns <= granted_ns)
    }

    fn certainty(self, finding: &Finding) -> Certainty {
        self.history.map_or(Certainty::Known, |(header, entries)| Certainty::of(header, entries, finding))
    }

    /// Returns the successful lock operations of a hold, with their completion times.
    fn acknowledged(self, hold: Hold) -> impl Iterator<Item = (u64, &'h Op)> {
        self.history.into_iter().flat_map(|(_, entries)| entries).filter_map(move |entry| {
            match &entry.event {
                Event::Ok(op)
                    if op.hold == Some(hold) && matches!(op.f, F::Acquire | F::Renew | F::Release) =>
                {
                    Some((entry.time_ns, op))
                }
                _ => None,
            }
        })
    }

    /// Renders the verdict and, unless `view.is_short`, the guarantees and findings.
    pub fn render(self, name: &str, view: View) -> String {
        view.render(self.document(name, view.is_short))
    }

    pub(crate) fn document(self, name: &str, is_short: bool) -> Block {
        let analysis = self.analysis;
        let (word, signal) = match exit_of_history(analysis) {
            Exit::AsExpected => ("ok", Signal::Pass),
            Exit::Inconclusive => ("unknown", Signal::Unknown),
            _ => ("ILLEGAL", Signal::Fail),
        };
        let (operations, findings) = (
            counted(analysis.counts.operations, "completed operation"),
            counted(analysis.findings_total, "finding"),
        );
        let mut headline = format!("  {name}: {operations}, {findings}");
        for (status, label) in [(Line::Broken, "violated"), (Line::Unknown, "unknown"), (Line::Kept, "kept")]
        {
            let names: Vec<&str> = Promise::ALL
                .into_iter()
                .filter(|promise| analysis.contract.line(*promise) == status)
                .map(Promise::name)
                .collect();
            headline.extend((!names.is_empty()).then(|| format!("; {label}: {}", names.join(", "))));
        }
        Block::result(
            word,
            signal,
            headline,
            if is_short { Vec::new() } else { Block::lines(self.details()) },
        )
    }

    /// Returns the lines under the verdict: the lock's linearizability, the double holders, and each finding with its
    /// blame.
    fn details(self) -> Vec<String> {
        let (analysis, mut lines) = (self.analysis, Vec::new());
        if let Some((header, entries)) = self.history {
            let verdict = match linearizability::check(header, entries).lock {
                Verdict::Ok => "linearizable",
                Verdict::Illegal => "not linearizable",
                _ => "unknown",
            };
            let basis = if is_measured(header) { "going by the estimates" } else { "as its clients saw it" };
            lines.push(format!("Lock service, {basis}: {verdict}"));
            if is_measured(header) {
                lines.push(
                    "Measured on real servers: `sent_ns`, deadlines and renewals are estimates".to_owned(),
                );
            }
        }
        lines.push(match analysis.counts.double_holders {
            0 => "Double holders: 0".to_owned(),
            count => format!("Double holders: {count}, for {} in all", span(analysis.times.double_holder_ns)),
        });
        if !analysis.data_known {
            lines.push("Lost debits and stale writes: unknown without `apply` entries".to_owned());
        }
        for (number, finding) in (1..).zip(&analysis.findings) {
            let (when, what) = (instant(finding.time_ns), harm(finding.kind));
            let who = self.holders(finding).unwrap_or_default();
            let party = match (self.blame(finding).map(blame::name), self.certainty(finding)) {
                (_, Certainty::Undecided) => "the lock service or a client".to_owned(),
                (None, Certainty::Known) => "unknown without the service's records or `sent_ns`".to_owned(),
                (None, Certainty::Estimated) => "unknown without the service's records".to_owned(),
                (Some(party), Certainty::Known) => party.to_owned(),
                (Some(party), Certainty::Estimated) => format!("probably {party}"),
            };
            lines.push(format!("{number}  at {when}: {what}{who} (blame:\u{a0}{party})"));
        }
        lines
    }

    /// Names the two clients of an overlap, after a comma. Returns `None` for any other finding, or without the
    /// history.
    fn holders(self, finding: &Finding) -> Option<String> {
        let (header, _) = self.history.filter(|_| finding.kind == FindingKind::Overlap)?;
        let name = |hold| {
            let (_, first_op) = self.acknowledged(hold).next()?;
            let worker = header.workers.get(first_op.worker.0 as usize)?;
            Some(worker.name.escape_debug())
        };
        Some(format!(", {} and {}", name(finding.older?)?, name(finding.newer?)?))
    }
}
