//! Words the result of one run. It is never a pass: one history does not show that a design is safe.

use fencepost_reports::numbers::counted;
use fencepost_scenarios::Liveness;
use fencepost_scenarios::story::{Story, describe_finding};
use fencepost_scenarios::verdict::Phase;
use fencepost_scenarios::verdict::run::{RunVerdict, has_data};
use serde::Serialize;

use crate::play::Run;

#[derive(Debug, Serialize)]
pub(crate) struct Summary {
    /// The class of the style sheet: `fail`, `warn` or `unknown`.
    pub signal: &'static str,
    pub headline: &'static str,
    /// Whether a fault fired, and a write reached the ledger.
    pub is_tested: bool,
    /// The worst finding with the party that the checker blames, or else the broken guarantees.
    pub blame: String,
    /// The limits of what the run shows.
    pub caveats: Vec<String>,
    /// The model's assumptions about this lock or library.
    pub notes: Vec<String>,
}

pub(crate) fn of(run: &Run, story: &Story) -> Summary {
    let analysis = &run.result.analysis;
    let (phase, fired) = (Phase::of_run(analysis), run.fired());
    let liveness = Liveness::of(&run.config, &run.output, analysis);
    let has_data = has_data(analysis);
    let (signal, headline) = match RunVerdict::of(analysis, liveness.verdict(), &fired) {
        RunVerdict::LostDebit => ("fail", "A debit was lost"),
        RunVerdict::OverwrittenDebit => ("fail", "A debit was overwritten"),
        RunVerdict::WrongData => ("fail", "The ledger is wrong"),
        RunVerdict::BrokenGuarantee => ("warn", "A guarantee was broken"),
        RunVerdict::Contained => ("warn", "Two holders, but a write was rejected and the data is correct"),
        RunVerdict::Spared => ("warn", "Two holders, but no debit was lost this time"),
        RunVerdict::DoubleHolder => ("warn", "Two holders"),
        RunVerdict::MisorderedTokens => ("warn", "The fencing tokens are out of order"),
        RunVerdict::Stalled => ("warn", "The clients stalled"),
        RunVerdict::NothingWritten => ("unknown", "Not tested: nothing was written"),
        RunVerdict::NoFault => ("unknown", "Not tested: there is no fault yet"),
        RunVerdict::NoFaultFired => ("unknown", "Not tested: no fault fired"),
        RunVerdict::StaleRejected => ("unknown", "No anomaly: the fence rejected a stale request"),
        RunVerdict::NoAnomaly => ("unknown", "No anomaly in this run"),
    };

    let unfired = (1..).zip(&fired).filter(|(_, fired)| !**fired);
    let mut caveats: Vec<String> = unfired
        .map(|(number, _)| format!("Fault {number} did not fire while there was work to disturb."))
        .collect();
    if !has_data {
        caveats.push("No write is known to have reached the ledger, so the data was not tested.".to_owned());
    }
    if analysis.counts.token_faults > 0 {
        caveats.push("A token did not exceed an earlier one, so a fence cannot rely on them.".to_owned());
    }
    let undone = run.result.planned_jobs.saturating_sub(analysis.counts.jobs_finished);
    if run.result.is_cut_off() {
        caveats.push("The run hit its time limit, so its outcome is unknown.".to_owned());
    } else if undone > 0 {
        caveats.push(format!("The clients did not see {} through to the end.", counted(undone, "job")));
    }
    if phase != Phase::DataLoss {
        caveats.push("One run cannot show that a lock is safe.".to_owned());
    }

    let blame = match story.subject() {
        Some(worst) => {
            let finding = describe_finding(analysis, &analysis.findings[worst.number - 1]);
            format!("Finding {} of {}, {finding}.", worst.number, worst.total)
        }
        None => Vec::from_iter(analysis.contract.broken().into_iter().map(|guarantee| guarantee.breach()))
            .join("; "),
    };
    Summary {
        signal,
        headline,
        is_tested: has_data && fired.contains(&true),
        blame,
        caveats,
        notes: run.scenario.client_notes(&[run.row.lock]),
    }
}
