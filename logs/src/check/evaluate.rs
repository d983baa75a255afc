//! Runs the checks on a history that is in memory.

use fencepost_linear::data::opening_balance;
use fencepost_linear::event::{Event, F, Process, Value};
use fencepost_linear::judge::{CheckOptions, Judgement, Settings, Verdict, judge_operations};
use fencepost_linear::lease::LeaseStart;
use fencepost_linear::models::Locks;
use fencepost_linear::monitor::Monitor;
use fencepost_linear::operation::{Moment, Operation, Pairing};

use super::holders::Tracker;
use super::plan::{LEASE, Plan};
use super::report::Report;
use super::writes::{self, Debits};
use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::history::is_data;
use crate::options::Options;
use crate::read::Context;

pub(super) fn evaluate(mut events: Vec<Event>, options: &Options, context: &mut Context) -> Result<Report> {
    let plan = Plan::new(&events, options)?;
    if !events.is_empty() {
        plan.reject_unused_options()?;
    }
    let mut report = Report::default();
    plan.report(&events, &mut context.assumptions);
    if let Some(model) = plan.lock {
        let mut tracker = Tracker::new(plan.rules().unwrap_or(Locks::OWNER), true);
        (0..).zip(&events).for_each(|(index, event)| tracker.push(index, event, context));
        let holders = report.holders.insert(tracker.finish(options.clock_skew_ns, &mut context.assumptions));
        if plan.data.is_some() && holders.permits == 1 {
            report.writes = writes::attribute(&events, holders, &context.labels);
        }
        let is_other =
            |it: &mut Event| plan.data.is_some() && it.process != Process::Nemesis && is_data(&it.f);
        let others = events.extract_if(.., is_other).collect();
        report.lock =
            Some(check_lock(std::mem::replace(&mut events, others), model, &plan, &mut report.notes)?);
    }
    if let Some(model) = plan.data {
        let mut part = Part::new(events, model, plan.data_options(), &plan)?;
        let judgement = part.judge()?;
        report_initial(&part, &plan, &mut context.assumptions);
        if plan.is_register() && options.strict_nil_reads.is_none() && part.operations.iter().any(reads_nil) {
            context.assumptions.add("nil", "a read of nil matches any value (--nil-reads)");
            part.settings.strict_nil_reads = true;
            report.notes.extend(part.stricter(
                &judgement,
                "a read of nil matches any value",
                "--nil-reads strict",
            ));
        }
        report.debits = (model == "ledger").then(|| Debits::of(&part.operations, &judgement.verdict));
        report.data = Some(judgement);
    }
    Ok(report)
}

fn check_lock(
    events: Vec<Event>,
    model: &str,
    plan: &Plan<'_>,
    notes: &mut Vec<String>,
) -> Result<Judgement> {
    let options = plan.lock_options();
    let events: Vec<Event> = events.into_iter().map(|event| options.normalize(event)).collect();
    if let Some(mut monitor) = plan.rules().filter(|rules| Monitor::knows(*rules)).map(Monitor::new) {
        events.iter().try_for_each(|event| monitor.push(event)).map_err(Error::new)?;
        let is_final = |it: &Judgement| it.verdict == Verdict::Legal || plan.options.clock_skew_ns.is_none();
        if let Some(judgement) = Judgement::of_monitor(monitor, model, &options).filter(is_final) {
            return Ok(judgement);
        }
    }
    let mut part = Part::new(events, model, options, plan)?;
    let judgement = part.judge()?;
    if model == LEASE && plan.options.lease_start.is_none() {
        part.settings.lease_start = LeaseStart::Grant;
        let reason = "a lease may run while its client waits for the lock, as in etcd but not in Redis";
        notes.extend(part.stricter(&judgement, reason, "--lease-start grant"));
    }
    Ok(judgement)
}

/// The operations that one model checks.
struct Part<'a> {
    operations: Vec<Operation>,
    events: u64,
    model: &'a str,
    options: CheckOptions,
    settings: Settings,
    skew_ns: Option<i64>,
}

impl<'a> Part<'a> {
    fn new(events: Vec<Event>, model: &'a str, options: CheckOptions, plan: &Plan<'_>) -> Result<Self> {
        let (mut pairing, count) = (Pairing::default(), events.len() as u64);
        events.into_iter().try_for_each(|event| pairing.push(event)).map_err(Error::new)?;
        let skew_ns = plan.options.clock_skew_ns.filter(|ns| *ns > 0);
        Ok(Part {
            operations: pairing.finish(),
            events: count,
            model,
            options,
            settings: plan.settings(),
            skew_ns,
        })
    }

    /// Checks the operations. A violation that clock skew could explain gives an unknown verdict.
    fn judge(&self) -> Result<Judgement> {
        let judge = |operations: &[Operation]| {
            judge_operations(operations, self.events, self.model, &self.options, self.settings)
                .map_err(Error::new)
        };
        let recorded = judge(&self.operations)?;
        let (Verdict::Illegal(_), Some(skew_ns)) = (&recorded.verdict, self.skew_ns) else {
            return Ok(recorded);
        };
        let verdict = match judge(&widened(&self.operations, skew_ns))?.verdict {
            illegal @ Verdict::Illegal(_) => illegal,
            _ => Verdict::Unknown(
                "the timestamps show a violation, but --clock-skew may explain it".to_owned(),
            ),
        };
        Ok(Judgement { verdict, ..recorded })
    }

    /// Repeats a check that passed with the current, stricter settings. Returns a note unless it passes again.
    fn stricter(&mut self, lenient: &Judgement, reason: &str, flag: &str) -> Option<String> {
        self.settings.verdict_only = true;
        match (lenient.verdict == Verdict::Legal).then(|| self.judge().ok())??.verdict {
            Verdict::Legal => None,
            Verdict::Illegal(_) => {
                Some(format!("The history is linearizable only because {reason}. It fails with {flag}."))
            }
            Verdict::Unknown(_) => Some(format!("With {flag}, the check is inconclusive.")),
        }
    }
}

/// Delays every completion by the skew, so that one operation precedes another only if it does on any clock.
fn widened(operations: &[Operation], skew_ns: i64) -> Vec<Operation> {
    let mut operations = operations.to_vec();
    let mut moments: Vec<(bool, &mut Moment)> = Vec::new();
    for Operation { invoked, outcome, .. } in &mut operations {
        moments.push((false, invoked));
        if let Some(outcome) = outcome {
            outcome.at.time_ns = outcome.at.time_ns.map(|ns| ns.saturating_add(skew_ns));
            moments.push((true, &mut outcome.at));
        }
    }
    moments.sort_by_key(|(is_completion, at)| (at.time_ns, *is_completion, at.index));
    (0..).zip(moments).for_each(|(index, (_, at))| at.index = index);
    operations
}

fn reads_nil(operation: &Operation) -> bool {
    operation.outcome.as_ref().is_some_and(|outcome| match operation.f {
        F::Read => outcome.value == Value::Nil,
        F::Txn => outcome.value.items().iter().any(|part| part.items().last() == Some(&Value::Nil)),
        _ => false,
    })
}

fn report_initial(part: &Part<'_>, plan: &Plan<'_>, assumptions: &mut Assumptions) {
    let text = match (&part.options.initial, part.model) {
        (Value::Nil, "ledger") => match opening_balance(&part.operations) {
            Some(balance) if part.operations.iter().all(|it| it.key == Value::Nil) => {
                format!("{balance}, as the first read implies (--initial)")
            }
            _ => "the balance that each ledger's first read implies (--initial)".to_owned(),
        },
        (initial, model) if plan.is_register() || model == "ledger" => format!("{initial} (--initial)"),
        _ => "empty".to_owned(),
    };
    assumptions.add("initial", text);
}
