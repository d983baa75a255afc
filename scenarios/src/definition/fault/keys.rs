//! The keys that every `[[faults]]` table of a scenario file takes, and those of its trigger `at`.

#![expect(missing_docs, reason = "each key carries its own description")]

use fencepost_input::bound::Bound;
use fencepost_input::distinct::distinct;
use fencepost_input::key::Absent::{Default, Means, Required};
use fencepost_input::key::{Key, Names, Value, key, number};
use fencepost_input::quantity::{DURATION_MAX, INTEGER_MAX, Kind, Span};

pub const KIND: Key =
    key("kind", Value::Name(Names::FaultKinds), Required, "the kind of fault", "\"pause\"").with_alias();
pub const PRESET: Key = key(
    "preset",
    Value::Name(Names::Presets),
    Means("no preset"),
    "a predefined fault, used instead of `kind`; other keys override its values",
    "\"clock-bump\"",
);
pub const TARGET: Key =
    key("target", Value::Target, Required, "the affected node, role, or subset of a role", "\"holder\"");
pub const AT: Key = key(
    "at",
    Value::Trigger,
    Required,
    "the trigger: a time, an event, or a point in the target's code",
    "{ point = \"before-write\", occurrence = 1 }",
);
/// The keys that every fault has.
pub(crate) const FAULT: &[Key] = &[KIND, TARGET, AT];

/// The allowed range of a time trigger.
pub const TIME: Bound = duration("at", 0);

pub const DURATION: Key = number(
    duration("duration", 0),
    Means("forever"),
    "the time until the fault ends; the effect of ending depends on the kind",
    "\"8s..20s\"",
)
.with_alias();
/// The required `duration` of a fault that must end.
pub(crate) const LASTS_NEEDED: Key = Key { absent: Required, ..DURATION };

pub(crate) const POINT: Key =
    key("point", Value::Name(Names::Points), Required, "the point in the target's code", "\"before-write\"");
pub(crate) const PASSING: Key = number(
    count("occurrence", INTEGER_MAX),
    Default("1"),
    "fires the nth time that the point is reached, counted over all nodes of the target",
    "\"1..3\"",
)
.with_alias();
/// The keys of `at` with a point.
pub const POINT_KEYS: &[Key] = &[POINT, PASSING];

pub(crate) const EVENT: Key = key("event", Value::Name(Names::Events), Required, "the event", "\"grant\"");
pub(crate) const OCCURRENCE: Key = number(
    count("occurrence", INTEGER_MAX),
    Default("1"),
    "fires on the nth occurrence of the event, counted over all nodes",
    "2",
);
pub const AFTER: Key =
    number(duration("after", 0), Default("\"0s\""), "the delay after the event", "\"50ms\"");
/// The keys of `at` with an event.
pub const EVENT_KEYS: &[Key] = &[EVENT, OCCURRENCE, AFTER];

/// Returns the names of the keys of all fault kinds.
pub(crate) fn names_of_all() -> Vec<&'static str> {
    let own = super::kinds::all().flat_map(|kind| kind.own_keys());
    distinct([KIND, PRESET, TARGET, AT, DURATION].into_iter().chain(own).map(|key| key.name))
}

/// Returns the bounds of a duration of at least `least_ns`.
pub(super) const fn duration(key: &'static str, least_ns: i64) -> Bound {
    Bound { key, kind: Kind::Duration, allowed: Span { low: least_ns, high: DURATION_MAX } }
}

/// Returns the bounds of a count from 1 to `most`.
pub(super) const fn count(key: &'static str, most: i64) -> Bound {
    Bound { key, kind: Kind::Count, allowed: Span { low: 1, high: most } }
}

pub(super) const fn integer(key: &'static str, low: i64, high: i64) -> Bound {
    Bound { key, kind: Kind::Integer, allowed: Span { low, high } }
}
