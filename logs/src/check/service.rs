//! Decides whether an application's log is evidence enough against the lock service.
//!
//! A test harness records every request and response. An application logs some operations, each a little after it took
//! effect. A violation stands only if it remains in the reading that is kindest to the service.

use fencepost_linear::event::{Event, F, Kind};

use super::holders::Holders;
use crate::assumptions::Reach;
use crate::options::{Gap, Options};
use crate::read::{Context, LAG_NS};

/// Returns `true` if a violation needs a second look. A user who names the model declares the history complete.
pub(super) fn may_be_incomplete(options: &Options, context: &Context) -> bool {
    (context.has_instants || context.has_holds) && options.model.is_none()
}

/// Returns `true` if an overlap violates a lock without leases, whichever lines are late or missing.
fn has_plain_overlap(holders: &Holders, context: &Context) -> bool {
    holders.overlaps.iter().any(|it| it.is_definite && it.duration_ns >= lag_ns(context))
}

/// Returns `true` if missing or late lines may explain a violation of a lock without leases.
pub(super) fn may_be_excused(holders: &Holders, options: &Options, context: &Context) -> bool {
    may_be_incomplete(options, context)
        && (!has_plain_overlap(holders, context) || dropped_operations(options, context).is_some())
}

/// Returns the lag, unless the times are plain numbers, whose unit may be a guess.
pub(super) fn lag_ns(context: &Context) -> Option<i64> {
    context.has_real_times().then_some(LAG_NS)
}

/// Returns why the log cannot accuse the service, if an operation that was dropped could explain a violation.
pub(super) fn dropped_operations(options: &Options, context: &Context) -> Option<String> {
    let mut gaps = context.assumptions.blind_spots.iter().filter(|it| it.reach == Reach::Verdict);
    let gap = gaps.find_map(|it| it.gap.filter(|it| *it != Gap::EmptyFiles && !options.allows(*it)))?;
    Some(format!("the lines show a violation, but a gap in the log may explain it (--allow {gap})"))
}

/// Returns the indices of the last signs of the holds that were never released, in order.
pub(super) fn unreleased(holders: &Holders) -> Vec<usize> {
    let mut signs: Vec<usize> =
        holders.holds.iter().filter(|it| !it.is_released).map(|it| it.until.index as usize).collect();
    signs.sort_unstable();
    signs
}

/// Copies the events, and adds a release after each of the given signs, as if its line were missing.
pub(super) fn with_releases(events: &[Event], signs: &[usize]) -> Vec<Event> {
    let (mut all, mut due) = (Vec::with_capacity(events.len() + 2 * signs.len()), Vec::new());
    for (index, event) in events.iter().enumerate() {
        all.push(event.clone());
        due.extend(signs.binary_search(&index).ok().map(|_| event.process));
        if event.kind != Kind::Invoke
            && let Some(position) = due.iter().position(|it| *it == event.process)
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
