//! Writes a story's `Blame` section: the party that caused the finding, and how. For a run without findings, it
//! explains any outage and violated guarantee instead.
//!
//! The checker decides the blame, by the numbered rules in `docs/contract.md`. This module words it, more precisely
//! where the run's configuration or notes show the mechanism.

use fencepost_checker::finding::{Assumption, Blame, ClientBug, Party, ServiceFault};
use fencepost_checker::history::{EndCause, Nemesis, WorkerId};
use fencepost_checker::{Analysis, Finding};
use fencepost_models::recording::notes::Note;
use fencepost_reports::wording::{enumeration, in_words};

use super::focus::Focus;
use super::narrator::Narrator;
use super::plot::Plot;
use super::{Section, outcome, stall};
use crate::advice::remedy::Cause;
use crate::failure::entries::ownership;
use crate::screen::measured::Certainty;
use crate::verdict::stall::disabled_node;

/// The heading of the section.
pub(crate) const TITLE: &str = "Blame";

/// The verdict for a session that a pooler shares.
const POOLED: &str = "The clients' use of a session lock through a connection pooler. The pooler passed the session that \
                      held the lock to another client, and a session can always take its own lock again.";

/// The paragraph for a token that did not increase.
const MISORDERED: &str = "The tokens are out of order: a grant's token did not exceed that of an earlier grant. A fence \
                          would reject the current holder, or accept the earlier one.";

/// Returns the section. `cause` is the diagnosis of the story's remedy, if it has one.
pub(super) fn section(
    plot: &Plot<'_>,
    narrator: &Narrator<'_>,
    focus: &Focus<'_>,
    analysis: &Analysis,
    cause: Option<Cause>,
) -> Section {
    let mut paragraphs = Vec::new();
    match focus.finding {
        None => {
            paragraphs.extend(breaches(analysis));
            match cause.and_then(stall::root_cause) {
                Some(text) => paragraphs.push(text.to_owned()),
                None => paragraphs.extend(plot.stall.iter().flat_map(|stall| stall::paragraphs(plot, stall))),
            }
            paragraphs.push(no_findings(plot, narrator, analysis));
            paragraphs.extend(misordered_token(analysis));
        }
        Some(finding) => {
            paragraphs.push(match cause {
                Some(cause) if cause.is(&ownership::POOLER) => POOLED.to_owned(),
                Some(cause) if cause.is(&ownership::SHARED_IDENTITY) => {
                    ownership::SHARED_IDENTITY.description.to_owned()
                }
                _ => qualified_verdict(plot, finding),
            });
            paragraphs.extend(also(finding, plot.cast.is_measured()));
            // A holder's blame says that no code is at fault, which must not hide a defect of the tokens.
            let has_token_fault = finding.blame == Blame::Holder && analysis.counts.token_faults > 0;
            paragraphs.extend(has_token_fault.then(|| MISORDERED.to_owned()));
            let stall = plot.stall.as_ref().filter(|_| plot.case.fails_liveness());
            paragraphs.extend(
                stall.map(|stall| {
                    format!("The lock also stalled. {}", stall::paragraphs(plot, stall).join(" "))
                }),
            );
        }
    }
    Section { title: TITLE.to_owned(), paragraphs }
}

/// Describes a run without findings.
fn no_findings(plot: &Plot<'_>, narrator: &Narrator<'_>, analysis: &Analysis) -> String {
    let exclusion = match plot.cast.header().locks.iter().any(|lock| lock.service) {
        true if analysis.counts.grants == 0 && analysis.acquire_ns.is_empty() => {
            ", but the lock was never granted"
        }
        // Mutual exclusion is trivial with one client.
        true if plot.cast.header().workers.len() < 2 => "",
        true => ", and mutual exclusion held",
        false => "",
    };
    let rejected = match usize::try_from(analysis.counts.stale_rejected).unwrap_or(usize::MAX) {
        0 => String::new(),
        1 => format!(" The {} rejected one stale request.", plot.cast.resource(None)),
        number => {
            format!(" The {} rejected {}\u{a0}stale requests.", plot.cast.resource(None), in_words(number))
        }
    };
    let has_fault = !analysis.contract.broken().is_empty() || analysis.counts.token_faults > 0;
    match outcome::unfinished(plot, narrator, analysis) {
        _ if plot.stall.is_some() || plot.case.fails_liveness() || has_fault => {
            format!("The data is intact{exclusion}.{rejected}")
        }
        None => format!("No blame: no anomaly occurred{exclusion}.{rejected}"),
        Some(_) => {
            format!("The data is intact{exclusion}.{rejected} But some work is unfinished (see above).")
        }
    }
}

/// Lists the guarantees that were violated without causing an anomaly.
pub(super) fn breaches(analysis: &Analysis) -> Option<String> {
    let broken = analysis.contract.broken();
    let breaches: Vec<String> = broken.into_iter().map(|promise| promise.breach().to_owned()).collect();
    let what = enumeration(&breaches);
    (!breaches.is_empty()).then(|| format!("No two clients overlapped and no debit is wrong, but {what}."))
}

fn misordered_token(analysis: &Analysis) -> Option<String> {
    analysis.has_misordered_tokens().then(|| MISORDERED.to_owned())
}

/// Returns the verdict, and says so if it rests on an estimate.
fn qualified_verdict(plot: &Plot<'_>, finding: &Finding) -> String {
    const EARLY: &str = "a second client acquired the lock before the estimated end of the first one's lease";
    match (Certainty::of(plot.cast.header(), plot.entries, finding), finding.blame) {
        (Certainty::Known, _) => verdict(plot, finding),
        (Certainty::Undecided, _) => format!(
            "Unknown: {EARLY}. Either the lock service lost the grant, or a client removed it unseen. \
             `fencepost\u{a0}audit` tests the client for that."
        ),
        (Certainty::Estimated, Blame::Service(_)) => {
            format!("Probably the lock service: after a fault of a server, {EARLY}.")
        }
        (Certainty::Estimated, _) => {
            let verdict = verdict(plot, finding);
            let (initial, rest) = verdict.split_at(1);
            format!("Probably {}{rest} This rests on the estimated end of the lease.", initial.to_lowercase())
        }
    }
}

/// Names the blamed party and what it did. A known defect of the lock comes first, and specific cases precede the
/// checker's general phrase.
fn verdict(plot: &Plot<'_>, finding: &Finding) -> String {
    let service = plot.cast.service(finding.lock);
    let ledger = plot.cast.resource(finding.resource);
    let defect = plot.case.run.and_then(|run| run.config.lock.profile().defect);
    if let Some(defect) = defect.filter(|defect| defect.explains(finding.blame)) {
        return match finding.blame {
            Blame::ClientBug { of, .. } => format!("The code of {}. {}", plot.cast.worker(of), defect.cause),
            _ => format!("The lock service. {}", defect.cause),
        };
    }
    match finding.blame {
        Blame::Holder => holder(plot, finding),
        Blame::ClientBug { of, .. } if plot.case.is_due_to_application(finding) => {
            format!("The application on {}, not its lock: {}.", plot.cast.worker(of), clause(finding.blame))
        }
        Blame::ClientBug { of, .. } if plot.case.is_retaken(finding) => {
            format!(
                "The code of {}: its renewal took a lost lock again, so it relied on an old read.",
                plot.cast.worker(of)
            )
        }
        Blame::ClientBug { of, .. } if plot.case.is_late_grant(finding) => {
            format!(
                "The code of {}: it accepted a grant that had already expired, because the request took longer than \
                 the lease.",
                plot.cast.worker(of)
            )
        }
        Blame::ClientBug { of, bug: ClientBug::NoLock } => {
            format!(
                "The code of {} and the other clients: they access shared data without a lock.",
                plot.cast.worker(of)
            )
        }
        Blame::ClientBug { of, bug: ClientBug::ExtendedAnothersTenure } if plot.case.is_takeover(finding) => {
            let is_ahead = plot.case.suspects_until(finding.time_ns).any(|fault| {
                matches!(*fault, Nemesis::ClockStep { node, by_ns: 1.. } if Some(node) == plot.cast.machine_of(of))
            });
            let clock = if is_ahead { ", while its own clock was ahead" } else { "" };
            format!("The code of {}: it took over a lock that had not expired{clock}.", plot.cast.worker(of))
        }
        Blame::ClientBug { of, bug: ClientBug::NoCheck | ClientBug::Overstayed }
            if plot.cast.is_session(finding.lock) =>
        {
            format!(
                "The code of {}: it kept working without noticing that its session had ended.",
                plot.cast.worker(of)
            )
        }
        Blame::Service(ServiceFault::EarlyEnd(EndCause::Evicted))
            if plot.notes().has(Note::FailedHealthCheck, ..=finding.time_ns) =>
        {
            "The lock service: it ended a session within its TTL, because a health check failed.".to_owned()
        }
        Blame::Service(ServiceFault::EarlyEnd(EndCause::Evicted))
            if plot.notes().has(Note::Flush, ..=finding.time_ns) =>
        {
            "The lock service: it was flushed, which deleted the lock while it was held.".to_owned()
        }
        Blame::ClientBug { of, .. } => {
            format!("The code of {}: {}.", plot.cast.worker(of), clause(finding.blame))
        }
        Blame::Service(_) if plot.cast.only_server(finding.lock).is_some() => {
            format!("The lock service, {service}: {}.", clause(finding.blame))
        }
        Blame::Service(_) => format!("The lock service: {}.", clause(finding.blame)),
        Blame::Token(_) => format!("The tokens of {service}: {}.", clause(finding.blame)),
        Blame::Resource(_) => format!("The {ledger}: {}.", clause(finding.blame)),
        Blame::Unexplained => {
            "No rule explains this finding. This is an internal error: please report it.".to_owned()
        }
    }
}

/// Returns the blame's phrase, prefixed with "it" if it lacks a subject.
fn clause(blame: Blame) -> String {
    match blame {
        Blame::ClientBug { bug: ClientBug::NoLock, .. } => "it took no lock".to_owned(),
        Blame::ClientBug { bug: ClientBug::OverstatedLease | ClientBug::WrongCheck, .. }
        | Blame::Service(ServiceFault::EarlyEnd(EndCause::Clock))
        | Blame::Holder => blame.phrase().to_owned(),
        _ => format!("it {}", blame.phrase()),
    }
}

/// Names the assumption that failed when all code is correct.
fn holder(plot: &Plot<'_>, finding: &Finding) -> String {
    let who =
        late_holder(plot, finding).map_or_else(|| "the holder".to_owned(), |worker| plot.cast.worker(worker));
    let term = plot.cast.term(finding.lock);
    let (what, assumption) = match finding.assumption {
        Some(Assumption::BoundedPause) => (
            format!("{who} was paused in the middle of its work and overran its {term}"),
            "no pause is that long",
        ),
        Some(Assumption::BoundedDelay) => match disruption(plot, finding) {
            Some(cause) => (
                format!("{cause}, and a request of {who} did not complete before its {term} ended"),
                "requests complete in time",
            ),
            None => (
                format!("a message to or from {who} did not arrive before its {term} ended"),
                "no message takes that long",
            ),
        },
        Some(Assumption::ClockDoesNotJump) => {
            (format!("the clocks of {who} and the lock service disagreed"), "both clocks advance together")
        }
        Some(Assumption::DurableGrant) => ("a grant was lost".to_owned(), "grants survive failures"),
        Some(Assumption::DeadPeersNoticed) => {
            (format!("the failure of {who} went undetected"), "failures are detected")
        }
        Some(Assumption::ResourceCooperates) => {
            (format!("{who} was delayed by an external cause"), "no holder is late")
        }
        None => (
            format!(
                "the lock service was unavailable, and refused to renew the {term} of {who} before that ended"
            ),
            "its server stays available",
        ),
    };
    let name = finding.assumption.map(|assumption| format!(" ({})", assumption.phrase())).unwrap_or_default();
    format!("No code is at fault: {what}. A {term} assumes, but cannot enforce, that {assumption}{name}.")
}

/// Describes the last fault that could have held up the late holder's requests. Returns `None` if that was a
/// delayed message, or if there was none.
fn disruption(plot: &Plot<'_>, finding: &Finding) -> Option<String> {
    let holder = plot.cast.machine_of(late_holder(plot, finding)?)?;
    let is_server = |node| plot.cast.workers_on(node).is_empty();
    let is_on_path = |node| node == holder || is_server(node);
    let ended_ns = finding.older.and_then(|hold| plot.end_ns(hold)).unwrap_or(finding.time_ns);
    let is_relevant = |fault: &&Nemesis| match **fault {
        Nemesis::HoldMessage { from, to, .. } | Nemesis::Cut { from, to } => {
            is_on_path(from) && is_on_path(to)
        }
        Nemesis::Links { node, slower_by_ns, lost_percent, .. } => {
            is_on_path(node) && (slower_by_ns > 0 || lost_percent > 0)
        }
        _ => disabled_node(fault).is_some_and(is_server),
    };
    let last = plot.case.suspects_until(ended_ns).find(is_relevant);
    last.filter(|fault| !matches!(fault, Nemesis::HoldMessage { .. }))
        .map(|fault| stall::disruption(plot, fault))
}

/// Returns the older holder, or the newer one if the finding has no older grant.
fn late_holder(plot: &Plot<'_>, finding: &Finding) -> Option<WorkerId> {
    let hold = finding.older.or(finding.newer)?;
    plot.worker_of(hold)
}

/// Lists the other matching rules, omitting those that repeat a party and cause. `is_estimated` is `true` for a run
/// on real servers.
fn also(finding: &Finding, is_estimated: bool) -> Option<String> {
    let mut seen = vec![(finding.blame.party(), clause(finding.blame))];
    let mut clauses = Vec::new();
    // Rule 1 blames a client whose request ended or altered another's tenure. The service only executed that request.
    let is_tampered = finding.rule == 1 || finding.also.iter().any(|&(rule, _)| rule == 1);
    for &(_, blame) in &finding.also {
        let is_requested_end = matches!(
            blame,
            Blame::Service(ServiceFault::EarlyEnd(
                EndCause::Released | EndCause::Deleted | EndCause::Extended
            ))
        );
        if is_tampered && is_requested_end {
            continue;
        }
        let (party, clause) = (blame.party(), clause(blame));
        let is_new = !seen.contains(&(party, clause.clone()));
        if is_new {
            clauses.push(match blame {
                Blame::Holder => "a holder did not learn in time that it had lost the lock".to_owned(),
                _ => format!("some blame falls on {} ({clause})", name(party)),
            });
            seen.push((party, clause));
        }
    }
    let basis = if is_estimated { " going by the estimates," } else { "" };
    (!clauses.is_empty()).then(|| format!("In addition,{basis} {}.", enumeration(&clauses)))
}

/// Names a party for use within a sentence.
pub fn name(party: Party) -> &'static str {
    match party {
        Party::Service => "the lock service",
        Party::Token => "the tokens",
        Party::Resource => "the resource",
        Party::Client => "a client",
        Party::Holder => "the holder",
        Party::Unexplained => "unknown",
    }
}

/// Lists all parties that are blamed in a run.
pub(crate) fn names(analysis: &Analysis) -> String {
    let names: Vec<&str> = analysis.blame.iter().map(name).collect();
    if names.is_empty() { "none".to_owned() } else { names.join(", ") }
}

/// Points to the run's other findings, if any.
pub(super) fn other_findings_hint(analysis: &Analysis) -> Option<String> {
    match usize::try_from(analysis.findings_total.saturating_sub(1)).unwrap_or(usize::MAX) {
        0 => None,
        1 => Some("This run has one more finding: select either with --finding 1 or 2.".to_owned()),
        number => {
            let kept = analysis.findings.len();
            let each = if kept > number { "each" } else { "the earliest" };
            Some(format!(
                "This run has {}\u{a0}more findings: --finding\u{a0}N shows {each}, from 1 to {kept}.",
                in_words(number),
            ))
        }
    }
}
