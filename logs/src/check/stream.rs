//! Checks a long, sorted history of a mutex or a semaphore in one pass, without storing it.
//!
//! `check` starts a [`Stream`] after [`PREFIX_EVENTS`] events. Each later event is paired, tracked and passed
//! to the monitor of `fencepost_linear`, and then dropped. Streaming only saves memory. At anything that
//! needs the whole history, such as a time that goes back or a TTL that changes the model, the stream stops,
//! and `check` reads the history again into memory.

use fencepost_linear::event::{Event, Process, Value};
use fencepost_linear::judge::{CheckOptions, Judgement, Verdict};
use fencepost_linear::models::Locks;
use fencepost_linear::monitor::Monitor;

use super::gaps::{conclude, may_reenter};
use super::plan::{Plan, grants_token, has_ttl};
use super::report::Report;
use super::service;
use super::tracker::Tracker;
use crate::error::Error;
use crate::history::order::Inversions;
use crate::history::pairing::{Pairer, pair};
use crate::history::{clients, is_lock};
use crate::options::Options;
use crate::read::{CONTINUE, Context, Flow, STOP};

/// Number of events from which the model is inferred. A shorter history is checked in memory.
pub(super) const PREFIX_EVENTS: usize = 1_024;

/// Returns `true` if an event is a lock operation that needs no other event to be understood. A list may be a
/// `[key value]` pair, which only the whole history shows.
fn is_plain(event: &Event, context: &Context) -> bool {
    is_lock(&event.f)
        && !matches!(event.value, Value::List(_))
        && !context.has_spans
        && !context.is_hazelcast
        && !context.has_mixed_units
        && context.library.is_none()
}

/// A check in progress.
pub(super) struct Stream<'o> {
    plan: Plan<'o>,
    lock_options: CheckOptions,
    rules: Locks,
    inversions: Inversions,
    pairer: Pairer,
    monitor: Monitor,
    tracker: Tracker,
}

impl<'o> Stream<'o> {
    /// Checks the first events. Returns `None` if the history must be checked in memory, which also reports
    /// any error.
    pub(super) fn start(prefix: &[Event], options: &'o Options, context: &mut Context) -> Option<Self> {
        let mut inversions = Inversions::default();
        for event in clients(prefix) {
            inversions.push(event);
        }
        let needs_sorting = !context.labels.files.is_empty()
            || context.has_writers
            || options.clock_skew_ns.is_some()
            || !inversions.allow_line_order(options, context);
        if needs_sorting
            || options.by_key == Some(true)
            || !clients(prefix).all(|event| is_plain(event, context))
        {
            return None;
        }
        let mut paired = prefix.to_vec();
        pair(&mut paired, context).ok()?;
        let plan = Plan::new(&paired, options).ok()?;
        plan.reject_unused_options().ok()?;
        let rules = plan.rules().filter(|rules| Monitor::knows(*rules))?;
        let mut stream = Stream {
            lock_options: plan.lock_options(),
            plan,
            rules,
            inversions,
            pairer: Pairer::default(),
            monitor: Monitor::new(rules),
            tracker: Tracker::new(rules, options, false),
        };
        if !prefix.iter().all(|event| stream.check(&mut event.clone(), context) == CONTINUE) {
            return None;
        }
        stream.plan.report(&paired, &mut context.assumptions);
        Some(stream)
    }

    /// Adds events. Stops if the history turns out to need a check in memory.
    #[inline]
    pub(super) fn push(&mut self, events: &mut [Event], context: &mut Context) -> Flow {
        for event in events {
            if !self.admits(event, context) || self.check(event, context)?.is_break() {
                return STOP;
            }
        }
        // The tracker has used these, and they would otherwise grow with the history.
        context.candidate_ids.by_line.clear();
        context.release_stages.clear();
        CONTINUE
    }

    /// Returns `true` if an event keeps the order of the times and the model of the prefix.
    #[inline]
    fn admits(&mut self, event: &Event, context: &Context) -> bool {
        if event.process == Process::Nemesis {
            return true;
        }
        let options = self.plan.options;
        self.inversions.push(event);
        let is_inferred = options.model.is_none() && options.permits.is_none();
        let changes_model = is_inferred && (has_ttl(event) || (!self.rules.fenced && grants_token(event)));
        !changes_model && is_plain(event, context) && self.inversions.allow_line_order(options, context)
    }

    /// Checks one event. Stops if an earlier event would have to be rewritten.
    fn check(&mut self, event: &mut Event, context: &mut Context) -> Flow {
        let index = self.monitor.events();
        // The completion has supplied something that its invocation lacked.
        if self.pairer.push(index as usize, event, context)?.is_some() {
            return STOP;
        }
        self.tracker.push(index, event, context);
        // Folding a re-entrant hold rewrites its acquire.
        if self.tracker.has_repeats() && may_reenter(self.plan.options, context) {
            return STOP;
        }
        if self.lock_options.failed_release_ends {
            *event = self.lock_options.normalize(event.clone());
        }
        self.monitor.push(event).map_err(Error::new)?;
        CONTINUE
    }

    /// Returns `None` if the history needs a search, or if a violation must be checked again for missing or
    /// late lines.
    pub(super) fn finish(self, context: &mut Context) -> Option<Report> {
        let options = self.plan.options;
        self.inversions.report(context);
        let lock = Judgement::of_monitor(self.monitor, self.plan.lock?, &self.lock_options)?;
        let holders = conclude(self.tracker.finish(), self.rules, &mut [], options, context);
        let may_be_explained = matches!(lock.verdict, Verdict::Illegal(_))
            && (context.first_request.is_some() || service::may_be_explained(&holders, options, context));
        (!may_be_explained).then(|| Report { lock: Some(lock), holders: Some(holders), ..Report::default() })
    }
}
