//! The violations of each property that a checked run shows, with their causes.

use fencepost_checker::analysis::Promise;
use fencepost_checker::finding::{Blame, FindingKind, Party, ServiceFault};
use fencepost_checker::history::{Entry, Event, F};
use fencepost_checker::{Analysis, Finding};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_scenarios::definition::expectation::{Count, Measure};
use fencepost_scenarios::execution::liveness::allowance::idle_allowed_ns;
use fencepost_scenarios::execution::row::{Liveness, Recovery, SeedResult};
use fencepost_scenarios::failure::checks::Check;
use fencepost_scenarios::verdict::nature::{self, Nature};
use fencepost_scenarios::verdict::{application_cause, is_late_grant, is_retaken};

use super::naming;

/// The anomaly of a model that panics or records an impossible history.
pub(super) const INTERNAL_ERROR: &str = "internal error";
const STUCK_LOCK: &str = "stuck lock";
const STALL: &str = "stall";

/// An anomaly and its root cause, which together identify a group of findings.
#[derive(Clone, Debug, Default)]
pub(crate) struct Violation {
    pub anomaly: &'static str,
    pub cause: String,
    /// `None` for an internal error, and as a pattern that matches either nature.
    pub(crate) nature: Option<Nature>,
    /// The checker's blame, if it reports the anomaly as a finding.
    pub blame: Option<Blame>,
    /// Whether the lock's corrected version has this defect too, under the same faults.
    pub(crate) is_shared: bool,
    /// The check of `audit` for the same defect.
    pub check: Option<Check>,
    /// The number that `replay --finding` takes, if the checker reports the anomaly as a finding.
    pub finding: Option<usize>,
    /// The count that a scenario file can expect, and a value that it exceeds.
    pub exceeds: Option<(&'static str, u64)>,
    /// The message of an internal error.
    pub(crate) detail: Option<String>,
}

impl Violation {
    pub(super) fn new(anomaly: &'static str, cause: impl Into<String>) -> Violation {
        Violation { anomaly, cause: cause.into(), ..Violation::default() }
    }

    pub fn group(&self) -> Group<'_> {
        (self.anomaly, &self.cause, self.nature)
    }

    /// Returns `true` if clients wait for a lock that they should have obtained.
    pub(super) fn is_stall(&self) -> bool {
        [STUCK_LOCK, STALL].contains(&self.anomaly)
    }
}

/// A hunt's report stores a finding's anomaly and party only as the identifiers that this module writes, so they are
/// read back here and nowhere else.
impl super::Finding {
    /// Returns `true` if a hunt's finding is a lock that no client obtains again.
    pub fn is_stuck_lock(&self) -> bool {
        self.anomaly == STUCK_LOCK
    }

    /// Returns `true` if the finding is the breach of this guarantee.
    pub(crate) fn breaks(&self, promise: Promise) -> bool {
        self.cause == breach(promise).cause
    }

    /// Returns `true` if the cause lies with the clients.
    pub(super) fn blames_client(&self) -> bool {
        party_name(Party::Client).is_some_and(|client| self.cause.starts_with(client))
    }
}

/// An anomaly, a cause and a nature.
pub(crate) type Group<'a> = (&'a str, &'a str, Option<Nature>);

/// Returns the time from a holder's grant to that of a rival which a flaw let in.
pub(super) fn overtaken_after_ns(run: Run<'_>) -> Option<u64> {
    let is_early = |finding: &&Finding| {
        finding.kind == FindingKind::Overlap
            && finding.blame != Blame::Holder
            && application_cause(run.config, finding).is_none()
    };
    let overlap = run.analysis.findings.iter().find(is_early)?;
    let is_grant = |entry: &&Entry| match &entry.event {
        Event::Ok(op) => op.f == F::Acquire && op.hold == overlap.older,
        _ => false,
    };
    overlap.time_ns.checked_sub(run.entries.iter().find(is_grant)?.time_ns)
}

/// Returns the violation of liveness, if any, and whether the run shows that work resumed.
pub(super) fn liveness(
    config: &RunConfig,
    output: &RunOutput,
    result: &SeedResult,
) -> (Vec<Violation>, bool) {
    let liveness = Liveness::of(config, output, &result.analysis);
    let has_recovered = liveness.recovery == Recovery::Recovered && liveness.availability.healed_ns.is_some();
    let violations = Vec::from_iter(stall(config, result, &liveness));
    (violations, has_recovered && result.analysis.counts.jobs_finished > 0)
}

/// Names the liveness failure of a run, if it is one.
pub(super) fn stall(config: &RunConfig, result: &SeedResult, liveness: &Liveness) -> Option<Violation> {
    let Analysis { counts, times, .. } = &result.analysis;
    let undone = if counts.jobs_unfinished > 0 { Count::JobsUnfinished } else { Count::JobsGivenUp };
    let idle_ns = idle_allowed_ns(config);
    // These counts include the waits that a fault causes, which a corrected lock still has. So a counterexample expects
    // nine tenths of the wait that was seen, if that is more than what is allowed.
    let limit_ms = |allowed_ns: u64, seen_ns: u64| allowed_ns.max(seen_ns / 10 * 9) / 1_000_000;
    let wait = match times.longest_stuck_ns > idle_ns + times.tolerance_ns {
        true => (Count::StuckMs.name(), limit_ms(idle_ns, times.longest_stuck_ns)),
        false => (Measure::OutageMaxMs.name(), limit_ms(liveness.allowance_ns, liveness.longest_outage_ns())),
    };
    let (anomaly, cause, exceeds) = match liveness.recovery {
        Recovery::Stuck => (STUCK_LOCK, "no client obtains it again", (Measure::StuckRuns.name(), 0)),
        Recovery::Leaked => (STUCK_LOCK, "its holder never releases it", (Measure::StuckRuns.name(), 0)),
        Recovery::Livelock => {
            ("livelock", "clients obtain the lock, but no job finishes", (undone.name(), 0))
        }
        Recovery::Stalled => (STALL, "clients wait for a lock that no client is using", wait),
        Recovery::Recovered | Recovery::Unknown => return None,
    };
    let nature =
        if liveness.recovery == Recovery::Livelock { nature::of_livelock(config) } else { Nature::Defect };
    Some(Violation { exceeds: Some(exceeds), nature: Some(nature), ..Violation::new(anomaly, cause) })
}

/// The name of a finding's anomaly and the count that includes it, or `None` if the property does not cover the
/// finding.
type Anomaly = Option<(&'static str, Count)>;

/// A checked run.
#[derive(Clone, Copy)]
pub(super) struct Run<'a> {
    pub config: &'a RunConfig,
    pub entries: &'a [Entry],
    pub analysis: &'a Analysis,
}

/// Returns the violations of data safety.
pub(super) fn corruptions(run: Run<'_>) -> Vec<Violation> {
    const LOST: (&str, Count) = ("lost debit", Count::LostDebits);
    const DOUBLE: (&str, Count) = ("double debit", Count::DoubleDebits);
    const PHANTOM: (&str, Count) = ("phantom debit", Count::PhantomDebits);
    let mut violations = findings(run, |finding| match finding.kind {
        FindingKind::LostDebit => Some(LOST),
        FindingKind::DoubleDebit => Some(DOUBLE),
        FindingKind::PhantomDebit | FindingKind::SumMismatch => Some(PHANTOM),
        FindingKind::Overlap | FindingKind::DestroyedUpdate => None,
    });
    // The checker keeps only the first findings of a long run, but counts all.
    let counts = &run.analysis.counts;
    for ((anomaly, count), total) in
        [(LOST, counts.lost_debits), (DOUBLE, counts.double_debits), (PHANTOM, counts.phantom_debits)]
    {
        if total > 0 && violations.iter().all(|violation| violation.anomaly != anomaly) {
            let violation = Violation::new(anomaly, "unknown: the run has too many findings");
            violations.push(Violation {
                exceeds: Some((count.name(), 0)),
                nature: Some(Nature::Defect),
                ..violation
            });
        }
    }
    violations
}

/// Returns a violation for the first of the checker's findings with each anomaly and cause.
fn findings(run: Run<'_>, anomaly: fn(&Finding) -> Anomaly) -> Vec<Violation> {
    let mut violations: Vec<Violation> = Vec::new();
    for (finding, number) in run.analysis.findings.iter().zip(1..) {
        let Some((anomaly, count)) = anomaly(finding) else { continue };
        let (cause, nature) = explain(run, finding);
        if violations.iter().all(|known| (known.anomaly, &known.cause) != (anomaly, &cause)) {
            violations.push(Violation {
                nature: Some(nature),
                blame: Some(finding.blame),
                check: naming::of_finding(finding, run.entries),
                finding: Some(number),
                exceeds: Some((count.name(), 0)),
                ..Violation::new(anomaly, cause)
            });
        }
    }
    violations
}

/// Returns the cause of a finding, and its nature unless a control shows otherwise.
fn explain(Run { config, entries, .. }: Run<'_>, finding: &Finding) -> (String, Nature) {
    let Finding { blame, assumption, .. } = *finding;
    if let Some(cause) = application_cause(config, finding) {
        return (format!("application: {cause}"), Nature::Inherent);
    }
    let cause = match assumption.filter(|_| blame == Blame::Holder) {
        Some(assumption) => format!("{} (assumes a {})", cause(blame), assumption.phrase()),
        None if is_retaken(entries, finding) => "client: its renewal took a lost lock again".to_owned(),
        None if is_late_grant(entries, finding) => {
            "client: accepted a grant that had already expired".to_owned()
        }
        None => cause(blame),
    };
    (cause, nature::of_finding(config, entries, finding))
}

/// Returns the violations of mutual exclusion.
pub(super) fn overlaps(run: Run<'_>) -> Vec<Violation> {
    let mut violations = findings(run, |finding| match (finding.kind, finding.dormant) {
        (FindingKind::Overlap, false) => Some(("double holder", Count::DoubleHolders)),
        (FindingKind::Overlap, true) => Some(("dormant double holder", Count::DoubleHolders)),
        _ => None,
    });
    if run.analysis.counts.double_grants > 0 {
        violations.push(Violation {
            nature: Some(nature::of_breach(run.config)),
            exceeds: Some((Count::DoubleGrants.name(), 0)),
            ..Violation::new("double grant", cause(Blame::Service(ServiceFault::DoubleGrant)))
        });
    }
    violations
}

pub(super) fn misordered_token(run: Run<'_>) -> Option<Violation> {
    run.analysis.has_misordered_tokens().then(|| Violation {
        nature: Some(nature::of_breach(run.config)),
        check: Some(Check::TokenOrder),
        exceeds: Some((Count::TokenFaults.name(), 0)),
        ..Violation::new("token out of order", "an earlier grant has the higher token")
    })
}

/// Returns the violation that stands for a broken guarantee. It has no nature.
pub(crate) fn breach(promise: Promise) -> Violation {
    let violation = Violation::new("broken guarantee", format!("{}: {}", promise.name(), promise.breach()));
    Violation { check: naming::of_promise(promise), ..violation }
}

fn cause(blame: Blame) -> String {
    party_name(blame.party()).map(|party| format!("{party}: ")).unwrap_or_default() + blame.phrase()
}

/// Returns the name of a party in a scenario file, or `None` for an unexplained finding.
pub(super) fn party_name(party: Party) -> Option<&'static str> {
    match party {
        Party::Service => Some("service"),
        Party::Token => Some("token"),
        Party::Resource => Some("resource"),
        Party::Client => Some("client"),
        Party::Holder => Some("holder"),
        Party::Unexplained => None,
    }
}
