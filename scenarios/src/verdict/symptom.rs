//! Decides whether a changed run has the same failure as the original.

mod mechanism;

use std::cell::LazyCell;

use fencepost_checker::Finding;
use fencepost_checker::finding::FindingKind;
use fencepost_models::harness::config::RunConfig;
use fencepost_reports::verdict::Verdict;

use super::Case;
use crate::definition::expectation::Count;
use crate::execution::rerun::Rerun;
use crate::execution::row::Recovery;
use mechanism::{Grants, Mechanism};

/// The property by which another run has the same failure.
#[derive(Clone, Copy, Debug)]
pub enum Symptom {
    /// Any of these counts is above zero. It stands for a failure that the original did not have.
    Any(&'static [Count]),
    /// A finding of one of these kinds, which comes about by this mechanism.
    Finding(&'static [FindingKind], Mechanism),
    /// An outage of at least `least_ns`, or a stuck lock if the original was one.
    Outage {
        /// In nanoseconds.
        least_ns: u64,
        /// Whether the original stayed stuck.
        was_stuck: bool,
    },
    /// A liveness failure without an outage.
    NoProgress,
}

impl Symptom {
    /// Returns the symptom of `finding`, or of the lack of progress if there is none. Returns `None` if
    /// nothing went wrong.
    pub fn of(case: &Case<'_>, finding: Option<&Finding>) -> Option<Symptom> {
        let recovery = case.liveness?.recovery;
        Some(match finding {
            Some(finding) => Symptom::of_finding(case, finding)?,
            None if matches!(recovery, Recovery::Livelock | Recovery::Leaked) => Symptom::NoProgress,
            None => match case.long_outage() {
                // Outages vary with the seed, so half of the original length counts as the same failure.
                Some(outage) => Symptom::Outage {
                    least_ns: outage.duration_ns() / 2,
                    was_stuck: recovery == Recovery::Stuck,
                },
                None => case.fails_liveness().then_some(Symptom::NoProgress)?,
            },
        })
    }

    fn of_finding(case: &Case<'_>, finding: &Finding) -> Option<Symptom> {
        use FindingKind::{DestroyedUpdate, DoubleDebit, LostDebit, Overlap, PhantomDebit, SumMismatch};
        // Kinds that describe the same damage count alike. An overwritten update, for example, becomes a lost
        // debit unless a later write happens to restore it.
        let kinds: &[FindingKind] = match finding.kind {
            Overlap => &[Overlap],
            LostDebit | DestroyedUpdate => &[LostDebit, DestroyedUpdate],
            DoubleDebit => &[DoubleDebit],
            PhantomDebit | SumMismatch => &[PhantomDebit, SumMismatch],
        };
        let grants = Grants::of(case.header, case.entries);
        let (mut mechanism, pauses) = (grants.mechanism(finding), grants.pauses(finding));
        if !pauses.is_empty() {
            // The same seed is unchanged until the pause, so it shows whether that very grant would have
            // failed anyway.
            let (config, effects) = (case.run?.config, case.notes().effects);
            let is_pause = |position| pauses.iter().any(|entry| effects.contains(&(*entry, position)));
            let others = (0..config.faults.len()).filter(|position| !is_pause(*position));
            let faults = others.map(|position| config.faults[position].clone()).collect();
            let result = Rerun::of(RunConfig { faults, ..config.clone() })?.result;
            let is_same = |other: &Finding| kinds.contains(&other.kind) && other.older == finding.older;
            if result.analysis.findings.iter().any(is_same) {
                mechanism.is_paused = None;
            }
        }
        Some(Symptom::Finding(kinds, mechanism))
    }

    /// Returns `true` if a run has this symptom.
    pub fn shows_in(self, run: &Rerun) -> bool {
        let Rerun { output, result, .. } = run;
        match self {
            Symptom::Any(counts) => counts.iter().any(|count| count.of(&result.analysis) > 0),
            Symptom::Finding(kinds, mechanism) => {
                let grants = LazyCell::new(|| Grants::of(&output.header, &output.entries));
                let is_alike = |other: &Finding| {
                    kinds.contains(&other.kind) && mechanism.covers(grants.mechanism(other))
                };
                result.analysis.findings.iter().any(is_alike)
            }
            Symptom::Outage { least_ns, was_stuck } => {
                let liveness = run.liveness();
                liveness.longest_outage_ns() >= least_ns || was_stuck && liveness.recovery == Recovery::Stuck
            }
            Symptom::NoProgress => run.liveness().verdict() == Verdict::Fail,
        }
    }
}
