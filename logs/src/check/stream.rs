//! Checks a long, sorted history of a mutex or a semaphore in one pass, without storing it.

use fencepost_linear::event::{Event, Process, Value};
use fencepost_linear::judge::{CheckOptions, Judgement};
use fencepost_linear::monitor::Monitor;

use super::holders::Tracker;
use super::plan::{Plan, grants_token, has_ttl};
use super::report::Report;
use crate::error::{Error, Result};
use crate::history::is_lock;
use crate::history::order::Inversions;
use crate::history::pairing::{Pairer, pair};
use crate::options::Options;
use crate::read::source::Source;
use crate::read::{CONTINUE, Context, Flow, STOP, scan};

/// Number of events from which the model is inferred. A shorter history is checked in memory.
const PREFIX_EVENTS: usize = 1_024;

/// Returns `None` if the history must be checked in memory instead.
pub(super) fn check(
    sources: &[Source<'_>],
    options: &Options,
    context: &mut Context,
) -> Result<Option<Report>> {
    if sources.len() > 1 || options.clock_skew_ns.is_some() || options.by_key == Some(true) {
        return Ok(None);
    }
    let (mut prefix, mut stream) = (Vec::new(), None::<Stream<'_>>);
    let flow = scan(sources, options, context, &mut |event, context| {
        let is_plain = event.process == Process::Nemesis
            || (is_lock(&event.f) && !matches!(event.value, Value::List(_)));
        if !is_plain || context.has_spans || context.is_hazelcast {
            return STOP;
        }
        if let Some(stream) = &mut stream {
            return stream.push(event, context);
        }
        prefix.push(event);
        if prefix.len() < PREFIX_EVENTS {
            return CONTINUE;
        }
        stream = Stream::start(std::mem::take(&mut prefix), options, context);
        if stream.is_some() { CONTINUE } else { STOP }
    })?;
    Ok(stream.filter(|_| flow.is_continue()).and_then(|stream| stream.finish(context)))
}

struct Stream<'o> {
    plan: Plan<'o>,
    lock_options: CheckOptions,
    is_fenced: bool,
    inversions: Inversions,
    pairer: Pairer,
    monitor: Monitor,
    tracker: Tracker,
}

impl<'o> Stream<'o> {
    /// Checks the first events. Any problem with them is left to the check in memory, which may sort them.
    fn start(prefix: Vec<Event>, options: &'o Options, context: &mut Context) -> Option<Self> {
        let mut paired = prefix.clone();
        pair(&mut paired, context).ok()?;
        let plan = Plan::new(&paired, options).ok()?;
        plan.reject_unused_options().ok()?;
        let rules = plan.rules().filter(|rules| Monitor::knows(*rules))?;
        plan.report(&paired, &mut context.assumptions);
        let mut stream = Stream {
            lock_options: plan.lock_options(),
            plan,
            is_fenced: rules.fenced,
            inversions: Inversions::default(),
            pairer: Pairer::default(),
            monitor: Monitor::new(rules),
            tracker: Tracker::new(rules, false),
        };
        prefix.into_iter().all(|event| stream.push(event, context) == CONTINUE).then_some(stream)
    }

    fn push(&mut self, mut event: Event, context: &mut Context) -> Flow {
        let (options, index) = (self.plan.options, self.monitor.events());
        if event.process != Process::Nemesis {
            self.inversions.push(&event);
            let is_inferred = options.model.is_none() && options.permits.is_none();
            let changes_model = is_inferred && (has_ttl(&event) || (!self.is_fenced && grants_token(&event)));
            if changes_model
                || !self.inversions.allow_line_order(options, context)
                || self.pairer.push(index as usize, &mut event, context)?.is_some()
            {
                return STOP;
            }
            self.tracker.push(index, &event, &context.labels);
        }
        if self.lock_options.failed_release_ends {
            event = self.lock_options.normalize(event);
        }
        self.monitor.push(&event).map_err(Error::new)?;
        CONTINUE
    }

    fn finish(self, context: &mut Context) -> Option<Report> {
        self.inversions.report(context);
        let lock = Judgement::of_monitor(self.monitor, self.plan.lock?, &self.lock_options)?;
        let holders = self.tracker.finish(None, &mut context.assumptions);
        Some(Report { lock: Some(lock), holders: Some(holders), ..Report::default() })
    }
}
