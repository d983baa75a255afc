//! Decides whether an application's log is evidence enough against the lock service.
//!
//! A test harness records every request and response. An application logs some operations, each a little
//! after it took effect. A violation stands only if it remains in the reading that is kindest to the service.
//!
//! If `a` logs its release 20 ms after `b` has logged its grant, `a` may simply have logged late. If `a` logs
//! no release at all, that line may be missing. `evaluate` uses these functions to check such a history
//! again, and reports unknown if the violation disappears.

use fencepost_linear::event::{Event, F, Kind};

use super::holders::Holders;
use crate::assumptions::Reach;
use crate::options::{Gap, Options};
use crate::read::{Context, LAG_NS};

/// Returns `true` if the history is an application's log or a table of holds, either of which may lack
/// operations. A user who names the model declares the history complete.
pub(super) fn may_be_incomplete(options: &Options, context: &Context) -> bool {
    (context.has_instants || context.has_holds) && options.model.is_none()
}

/// Returns `true` if an overlap violates a lock without leases, whichever lines are late or missing.
fn has_plain_overlap(holders: &Holders, context: &Context) -> bool {
    holders.overlaps.iter().any(|overlap| overlap.is_definite && overlap.duration_ns >= lag_ns(context))
}

/// Returns `true` if missing or late lines may explain a violation of a lock without leases.
pub(super) fn may_be_explained(holders: &Holders, options: &Options, context: &Context) -> bool {
    may_be_incomplete(options, context)
        && (!has_plain_overlap(holders, context) || dropped_operations(options, context).is_some())
}

/// Returns how late a line may be, unless the times are plain numbers, whose unit may be a guess.
pub(super) fn lag_ns(context: &Context) -> Option<i64> {
    context.has_real_times().then_some(LAG_NS)
}

/// Returns why the log cannot accuse the service, if an operation that was dropped could explain a violation.
pub(super) fn dropped_operations(options: &Options, context: &Context) -> Option<String> {
    let blind_spots = context.assumptions.blind_spots.iter().filter(|spot| spot.reach == Reach::Verdict);
    // An empty file has had no line dropped.
    let gap = blind_spots
        .filter_map(|spot| spot.gap)
        .find(|gap| *gap != Gap::EmptyFiles && !options.allows(*gap))?;
    Some(format!("the lines show a violation, but a gap in the log may explain it (--allow {gap})"))
}

/// Returns the index of the last event of each hold that was never released, in order.
pub(super) fn unreleased(holders: &Holders) -> Vec<usize> {
    let mut last_events: Vec<usize> =
        holders.holds.iter().filter(|hold| !hold.is_released).map(|hold| hold.until.index as usize).collect();
    last_events.sort_unstable();
    last_events
}

/// Copies the events, and adds a release after the operation of each of the `last_events`, as if its line
/// were missing.
pub(super) fn with_releases(events: &[Event], last_events: &[usize]) -> Vec<Event> {
    let mut all = Vec::with_capacity(events.len() + 2 * last_events.len());
    // The processes that release once their current operation completes. A hold may end at an invocation.
    let mut due = Vec::new();
    for (index, event) in events.iter().enumerate() {
        all.push(event.clone());
        due.extend(last_events.binary_search(&index).ok().map(|_| event.process));
        if event.kind != Kind::Invoke
            && let Some(position) = due.iter().position(|process| *process == event.process)
        {
            due.swap_remove(position);
            if event.kind == Kind::Ok && matches!(event.f, F::Acquire | F::Renew) {
                all.extend([Kind::Invoke, Kind::Ok].map(|kind| Event {
                    kind,
                    f: F::Release,
                    ..event.clone()
                }));
            }
        }
    }
    all
}
