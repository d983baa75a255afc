//! The keys that every fault takes.

#![expect(missing_docs, reason = "each key says itself what it is for")]

use crate::definition::keys::Absent::{Default, Means, Refused};
use crate::definition::keys::{Key, Names, Value, key, number};
use crate::syntax::bound::Bound;
use crate::syntax::quantity::{DURATION_MAX, INTEGER_MAX, Kind, Span};

pub const WHAT: Key =
    key("what", Value::Name(Names::FaultKinds), Refused, "the kind of the fault", "\"pause\"");
pub const PRESET: Key = key(
    "preset",
    Value::Name(Names::Presets),
    Means("every key is the fault's own"),
    "in the place of `what`: a fault with values of its own; each other key that is there goes before them",
    "\"clock-bump\"",
);
pub const TARGET: Key = key(
    "target",
    Value::Target,
    Refused,
    "whom it hits: a node, a role, or some of those who play a role",
    "\"holder\"",
);
pub const AT: Key = key(
    "at",
    Value::Moment,
    Refused,
    "when it begins: at a time, after an event, or at a point of the target's code",
    "{ point = \"before-write\", passing = 1 }",
);
/// The keys that every fault has.
pub const FAULT: &[Key] = &[WHAT, TARGET, AT];

/// The time at which a fault begins.
pub const TIME: Bound = duration("at", 0);

pub const LASTS: Key = number(
    duration("lasts", 0),
    Means("for ever"),
    "how long it lasts; what its end means is said with each kind",
    "\"8s..20s\"",
);
/// `lasts` of a fault that would keep the world busy for ever.
pub const LASTS_NEEDED: Key = Key { absent: Refused, ..LASTS };

pub const POINT: Key =
    key("point", Value::Name(Names::Points), Refused, "the point of the target's code", "\"before-write\"");
pub const PASSING: Key = number(
    count("passing", INTEGER_MAX),
    Default("1"),
    "at which passing of the point, counted over all whom the target means",
    "\"1..3\"",
);
/// The keys of `at` with a point.
pub const POINT_KEYS: &[Key] = &[POINT, PASSING];

pub const EVENT: Key = key("event", Value::Name(Names::Events), Refused, "the event", "\"grant\"");
pub const OCCURRENCE: Key = number(
    count("occurrence", INTEGER_MAX),
    Default("1"),
    "after which occurrence of the event, counted over all clients",
    "2",
);
pub const AFTER: Key =
    number(duration("after", 0), Default("\"0s\""), "how long after the event", "\"50ms\"");
/// The keys of `at` with an event.
pub const EVENT_KEYS: &[Key] = &[EVENT, OCCURRENCE, AFTER];

/// The names of all keys that a fault of some kind takes.
pub fn names_of_all() -> Vec<&'static str> {
    let mut names = vec![WHAT.name, PRESET.name, TARGET.name, AT.name, LASTS.name];
    for key in super::kinds::all().flat_map(|kind| kind.own_keys()) {
        if !names.contains(&key.name) {
            names.push(key.name);
        }
    }
    names
}

/// What a duration may be that is at least so long.
pub(super) const fn duration(key: &'static str, least_ns: i64) -> Bound {
    Bound { key, kind: Kind::Duration, allowed: Span { low: least_ns, high: DURATION_MAX } }
}

/// What a count may be, from 1.
pub(super) const fn count(key: &'static str, most: i64) -> Bound {
    Bound { key, kind: Kind::Count, allowed: Span { low: 1, high: most } }
}

/// What a whole number may be.
pub(super) const fn integer(key: &'static str, low: i64, high: i64) -> Bound {
    Bound { key, kind: Kind::Integer, allowed: Span { low, high } }
}
