//! Validates a fault that did not come from a scenario file, such as a built one or that of a saved run.
//!
//! It reads the same tables as the parser, so a valid fault can be written to a file and read back.

use fencepost_input::bound::Bound;
use fencepost_input::nearest::did_you_mean;
use fencepost_sim::fault::{Target, Trigger};

use super::fit::fits;
use super::keys::{AFTER, DURATION, OCCURRENCE, PASSING, TIME};
use super::kinds::{self, End};
use super::scene::{Scene, written};
use super::strike::targets;
use super::{Number, Template};

/// Returns the first reason why a fault cannot be scheduled in `scene`.
pub(crate) fn check(fault: &Template, scene: &Scene) -> Result<(), String> {
    let kind = kinds::of(&fault.kind);
    targets(fault).try_for_each(|target| check_target(target, scene))?;
    check_trigger(&fault.trigger, scene)?;
    match (kind.end, &fault.duration_ns) {
        (End::Required(_), None) => return Err(format!("{} needs a duration", kind.with_article())),
        (End::Automatic(how), Some(_)) => {
            return Err(format!("{} takes no duration: it ends {how}", kind.with_article()));
        }
        _ => check_numbers(fault)?,
    }
    fits(fault, scene).map_err(|misfit| message(misfit.message, Some(misfit.why), misfit.help))
}

/// Checks every number of a fault against the bounds of its key.
pub(crate) fn check_numbers(fault: &Template) -> Result<(), String> {
    let mut numbers = Vec::new();
    fault.kind.map(&mut |number| numbers.push(number.clone()));
    let keys = kinds::of(&fault.kind).numbers();
    keys.iter().zip(&numbers).try_for_each(|(key, number)| within(key.bound(), number))?;
    match &fault.trigger {
        Trigger::Time { ns } => within(TIME, ns),
        Trigger::Point { passing, .. } => within(PASSING.bound(), passing),
        Trigger::Event { occurrence, after_ns, .. } => {
            within(OCCURRENCE.bound(), occurrence).and(within(AFTER.bound(), after_ns))
        }
    }?;
    fault.duration_ns.iter().try_for_each(|lasts_ns| within(DURATION.bound(), lasts_ns))
}

fn check_target(target: &Target, scene: &Scene) -> Result<(), String> {
    let name = written(target);
    let resolved = scene.target(&name).map_err(|error| message(error.message, error.label, error.help))?;
    // For example `{"node": "holder"}`, which a file would read as a role.
    if resolved == *target {
        Ok(())
    } else {
        Err(format!("`{name}` has the wrong target type (node or role)"))
    }
}

fn check_trigger(when: &Trigger<Number>, scene: &Scene) -> Result<(), String> {
    match when {
        Trigger::Time { .. } => Ok(()),
        Trigger::Point { name, .. } => {
            among("point", name, &Vec::from_iter(scene.points().iter().map(|point| point.name)))
        }
        Trigger::Event { name, .. } => {
            among("event", name, &Vec::from_iter(scene.events().iter().map(|(event, _)| *event)))
        }
    }
}

/// Checks that `name` is one of the `known` points or events.
fn among(noun: &str, name: &str, known: &[&str]) -> Result<(), String> {
    if known.contains(&name) {
        return Ok(());
    }
    let (nearest, all) = (did_you_mean(name, known.iter().copied()), known.join(", "));
    Err(message(format!("unknown {noun} `{name}`"), nearest, Some(format!("known names: {all}"))))
}

fn within(bound: Bound, number: &Number) -> Result<(), String> {
    number.spans.iter().try_for_each(|span| bound.check(*span))
}

fn message(problem: String, reason: Option<String>, help: Option<String>) -> String {
    let reason = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    let help = help.map(|help| format!("\n{help}")).unwrap_or_default();
    format!("{problem}{reason}{help}")
}
