//! Runs the checks on a history that is in memory, ordered and paired.
//!
//! The lock operations give the holds and a verdict on the service, and any other operations a verdict on the
//! data. The searches are those of `fencepost_linear`. This module adds two rules to them:
//!
//! - A violation is reported as unknown if it may come from the log or from our own assumption: a missing
//!   release, a late line, clock skew, or a register that did not start as `nil`.
//! - A pass that depends on a lenient default gets a note that names the stricter flag.

use fencepost_linear::data::opening_balance;
use fencepost_linear::event::{Event, F, Kind, Process, Value};
use fencepost_linear::judge::{CheckOptions, Judgement, Settings, Verdict, judge_leases, judge_operations};
use fencepost_linear::lease::LeaseStart;
use fencepost_linear::models::Locks;
use fencepost_linear::monitor::Monitor;
use fencepost_linear::operation::{Moment, Operation, Pairing};

use super::plan::{LEASE, Plan};
use super::report::Report;
use super::service;
use super::tracker::Tracker;
use super::writes::{self, Debits};
use super::{gaps, initial};
use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::history::{clients, is_data};
use crate::options::Options;
use crate::read::Context;

/// Checks the events against the models that `plan` selects, and finds the double holders if they include a
/// lock.
pub(super) fn evaluate(mut events: Vec<Event>, options: &Options, context: &mut Context) -> Result<Report> {
    let plan = Plan::new(&events, options)?;
    if !events.is_empty() {
        plan.reject_unused_options()?;
    }
    let mut report = Report::default();
    // A library's messages show when clients held the lock, but too little of the service to judge it.
    let judges_service = context.library.is_none() || options.model.is_some();
    if judges_service {
        plan.report(&events, &mut context.assumptions);
    } else if options.ttl_ns.is_some() {
        context.assumptions.add("ignored", "--ttl for the lock service, which is not checked");
    }
    if plan.data.is_some_and(|model| model.starts_with("set")) {
        reject_counter(&events)?;
    }
    if let Some(model) = plan.lock {
        // Leases have no rules of this kind. Their holds are tracked like those of a mutex with owners.
        let rules = plan.rules().unwrap_or(Locks::OWNER);
        let mut tracker = Tracker::new(rules, options, true);
        for (index, event) in (0..).zip(&mut events) {
            tracker.push(index, event, context);
        }
        let holders =
            report.holders.insert(gaps::conclude(tracker.finish(), rules, &mut events, options, context));
        if plan.data.is_some() && holders.permits == 1 {
            report.writes = writes::attribute(&events, holders, &context.labels);
        }
        let is_data_event =
            |event: &mut Event| plan.data.is_some() && event.process != Process::Nemesis && is_data(&event.f);
        let may_be_explained = judges_service
            && match plan.rules() {
                Some(_) => service::may_be_explained(holders, options, context),
                // A table of leases lacks the end of a hold only if it has expired.
                None => context.has_instants && service::may_be_incomplete(options, context),
            };
        // The holds refer to the events by their positions, so the releases are added before the data is
        // taken out.
        let unreleased = service::unreleased(holders);
        let mut completed = (may_be_explained && !unreleased.is_empty())
            .then(|| service::with_releases(&events, &unreleased));
        if let Some(completed) = &mut completed {
            completed.retain_mut(|event| !is_data_event(event));
        }
        let data_events = events.extract_if(.., is_data_event).collect();
        let lock_events = std::mem::replace(&mut events, data_events);
        if judges_service {
            let mut lock = check_lock(&lock_events, model, &plan, &mut report.notes)?;
            if context.first_request.is_some() && matches!(lock.verdict, Verdict::Illegal(_)) {
                lock.verdict = Verdict::Unknown("the log may show requests instead of grants".to_owned());
            } else if may_be_explained && matches!(lock.verdict, Verdict::Illegal(_)) {
                let explanation =
                    explain_violation(&lock_events, completed.as_deref(), model, &plan, context)?;
                lock.verdict = explanation.map_or(lock.verdict, Verdict::Unknown);
            }
            report.lock = Some(lock);
        }
    }
    if let Some(model) = plan.data {
        let mut part = Part::new(events.into_iter(), model, plan.data_options(), &plan)?;
        let mut judgement = part.judge()?;
        // A user who names the model of a set or a store declares the history complete.
        let is_initial_assumed = if plan.is_register() {
            options.initial.is_none()
        } else {
            model != "ledger" && options.model.is_none()
        };
        if is_initial_assumed && matches!(judgement.verdict, Verdict::Illegal(_)) {
            judgement.verdict = part.explain_by_initial_state().map_or(judgement.verdict, Verdict::Unknown);
        }
        report_initial(&part, &plan, &mut context.assumptions);
        if plan.is_register() && options.strict_nil_reads.is_none() && part.operations.iter().any(reads_nil) {
            context.assumptions.add("nil", "a read of nil matches any value (--nil-reads)");
            (part.settings.strict_nil_reads, part.settings.verdict_only) = (true, true);
            report.notes.extend(stricter_note(
                &judgement,
                || part.judge(),
                "a read of nil matches any value",
                "--nil-reads strict",
            ));
        }
        report.debits = (model == "ledger").then(|| Debits::of(&part.operations, &judgement.verdict));
        report.data = Some(judgement);
    }
    Ok(report)
}

/// Returns what explains a violation by the service, if anything does: dropped operations, the missing
/// releases that `completed` adds to `events`, or late lines.
fn explain_violation(
    events: &[Event],
    completed: Option<&[Event]>,
    model: &str,
    plan: &Plan<'_>,
    context: &Context,
) -> Result<Option<String>> {
    if let Some(explanation) = service::dropped_operations(plan.options, context) {
        return Ok(Some(explanation));
    }
    let is_illegal = |events, options| {
        let judgement = check_lock(events, model, &Plan { options, ..*plan }, &mut Vec::new())?;
        Ok::<_, Error>(matches!(judgement.verdict, Verdict::Illegal(_)))
    };
    if let Some(completed) = completed
        && !is_illegal(completed, plan.options)?
    {
        return Ok(Some(format!(
            "a holder may have released without logging it; read its release with --pattern, or pass --model {model} if the log is complete"
        )));
    }
    // Late lines have the effect of clock skew, so the check is repeated with the usual lag for the skew.
    let late = Options {
        clock_skew_ns: plan
            .options
            .clock_skew_ns
            .or(service::lag_ns(context).filter(|_| context.has_instants)),
        ..plan.options.clone()
    };
    let is_explained =
        late.clock_skew_ns != plan.options.clock_skew_ns && !is_illegal(completed.unwrap_or(events), &late)?;
    Ok(is_explained.then(|| {
        "the times show a violation, but lines written up to 100 ms late explain it; pass --clock-skew 0 if they are exact".to_owned()
    }))
}

/// Fails if a read of a set returns a scalar. A counter has the operations of a set, and would seem to have
/// lost every element.
fn reject_counter(events: &[Event]) -> Result<()> {
    let is_scalar = |event: &&Event| {
        event.f == F::Read && event.kind == Kind::Ok && !matches!(event.value, Value::List(_) | Value::Nil)
    };
    let Some(read) = clients(events).find(is_scalar) else { return Ok(()) };
    let cause = format!(
        "this read returns {:.60}, but a read of a set returns a list; if this is a counter, no model covers it",
        read.value.to_string()
    );
    Err(Error::at(read.line, cause))
}

/// Checks the lock operations against their model.
fn check_lock(events: &[Event], model: &str, plan: &Plan<'_>, notes: &mut Vec<String>) -> Result<Judgement> {
    let options = plan.lock_options();
    let normalized = || events.iter().map(|event| options.normalize(event.clone()));
    // The monitor decides most histories without a search. It knows no clock skew, so with one only its pass
    // is final.
    if let Some(mut monitor) = plan.rules().filter(|rules| Monitor::knows(*rules)).map(Monitor::new) {
        normalized().try_for_each(|event| monitor.push(&event)).map_err(Error::new)?;
        let is_final = |judgement: &Judgement| {
            judgement.verdict == Verdict::Legal || plan.options.clock_skew_ns.is_none()
        };
        if let Some(judgement) = Judgement::of_monitor(monitor, model, &options).filter(is_final) {
            return Ok(judgement);
        }
    }
    if model != LEASE {
        return Part::new(normalized(), model, options.clone(), plan)?.judge();
    }
    let judge = |settings| {
        with_skew(plan.options.clock_skew_ns, |skew_ns| {
            let delayed = |event: Event| {
                let delay_ns = if event.kind == Kind::Ok { skew_ns } else { 0 };
                Event { time_ns: event.time_ns.map(|ns| ns.saturating_add(delay_ns)), ..event }
            };
            judge_leases(|| normalized().map(delayed), &options, settings).map_err(Error::new)
        })
    };
    let mut settings = plan.settings();
    let judgement = judge(settings)?;
    if plan.options.lease_start.is_none() {
        (settings.lease_start, settings.verdict_only) = (LeaseStart::Grant, true);
        let reason = "a lease may run while its client waits for the lock, as in etcd but not in Redis";
        notes.extend(stricter_note(&judgement, || judge(settings), reason, "--lease-start grant"));
    }
    Ok(judgement)
}

/// Runs a check, and repeats it with the skew if it finds a violation. `judge` delays every completion by its
/// argument. A violation that clock skew could explain is unknown.
fn with_skew(skew_ns: Option<i64>, judge: impl Fn(i64) -> Result<Judgement>) -> Result<Judgement> {
    let recorded = judge(0)?;
    let (Verdict::Illegal(_), Some(skew_ns @ 1..)) = (&recorded.verdict, skew_ns) else {
        return Ok(recorded);
    };
    let verdict = match judge(skew_ns)?.verdict {
        illegal @ Verdict::Illegal(_) => illegal,
        _ => Verdict::Unknown("the timestamps show a violation, but --clock-skew may explain it".to_owned()),
    };
    Ok(Judgement { verdict, ..recorded })
}

/// Repeats a check that passed with stricter settings. Returns a note unless it passes again.
fn stricter_note(
    lenient: &Judgement,
    judge: impl Fn() -> Result<Judgement>,
    reason: &str,
    flag: &str,
) -> Option<String> {
    if lenient.verdict != Verdict::Legal {
        return None;
    }
    match judge().ok()?.verdict {
        Verdict::Legal => None,
        Verdict::Illegal(_) => {
            Some(format!("The history is linearizable only because {reason}. It fails with {flag}."))
        }
        Verdict::Unknown(_) => Some(format!("With {flag}, the check is inconclusive.")),
    }
}

/// The operations that one model checks.
struct Part<'a> {
    operations: Vec<Operation>,
    /// The number of events behind the operations.
    events: u64,
    model: &'a str,
    options: CheckOptions,
    settings: Settings,
    skew_ns: Option<i64>,
}

impl<'a> Part<'a> {
    fn new(
        mut events: impl ExactSizeIterator<Item = Event>,
        model: &'a str,
        options: CheckOptions,
        plan: &Plan<'_>,
    ) -> Result<Self> {
        let (mut pairing, count) = (Pairing::default(), events.len() as u64);
        events.try_for_each(|event| pairing.push(event)).map_err(Error::new)?;
        Ok(Part {
            operations: pairing.finish(),
            events: count,
            model,
            options,
            settings: plan.settings(),
            skew_ns: plan.options.clock_skew_ns,
        })
    }

    fn judge(&self) -> Result<Judgement> {
        with_skew(self.skew_ns, |skew_ns| {
            let delayed = (skew_ns > 0).then(|| widened(&self.operations, skew_ns));
            let operations = delayed.as_ref().unwrap_or(&self.operations);
            judge_operations(operations, self.events, self.model, &self.options, self.settings)
                .map_err(Error::new)
        })
    }

    /// Returns why a violation is unknown, if it disappears with the initial state that the first reads show.
    fn explain_by_initial_state(&self) -> Option<String> {
        let writes =
            Some(initial::writes(&self.operations, self.model)).filter(|writes| !writes.is_empty())?;
        let mut seeded = Part { operations: self.operations.clone(), options: self.options.clone(), ..*self };
        initial::prepend(&writes, &mut seeded.operations);
        seeded.settings.verdict_only = true;
        let is_explained = !matches!(seeded.judge().ok()?.verdict, Verdict::Illegal(_));
        is_explained.then(|| initial::explanation(&writes, self.model))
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
    // The search orders by index, so the moments are renumbered. At equal times invocations come first, which
    // makes those operations concurrent.
    moments.sort_by_key(|(is_completion, at)| (at.time_ns, *is_completion, at.index));
    for (index, (_, at)) in (0..).zip(moments) {
        at.index = index;
    }
    operations
}

/// Returns `true` if the result of a read, or of any part of a transaction, is `nil`.
fn reads_nil(operation: &Operation) -> bool {
    operation.outcome.as_ref().is_some_and(|outcome| match operation.f {
        F::Read => outcome.value == Value::Nil,
        F::Txn => outcome.value.items().iter().any(|part| part.items().last() == Some(&Value::Nil)),
        _ => false,
    })
}

/// Records the initial state as an assumption.
fn report_initial(part: &Part<'_>, plan: &Plan<'_>, assumptions: &mut Assumptions) {
    let text = match (&part.options.initial, part.model) {
        (Value::Nil, "ledger") => match opening_balance(&part.operations) {
            Some(balance) if part.operations.iter().all(|operation| operation.key == Value::Nil) => {
                format!("{balance}, as the first read implies (--initial)")
            }
            _ => "the balance that each ledger's first read implies (--initial)".to_owned(),
        },
        (initial, model) if plan.is_register() || model == "ledger" => format!("{initial} (--initial)"),
        _ => "empty".to_owned(),
    };
    assumptions.add("initial", text);
}
