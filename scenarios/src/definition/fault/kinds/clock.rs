//! The clock faults in the table of fault kinds: their names, keys and descriptions. `sim` implements them.

use fencepost_input::bound::Bound;
use fencepost_input::key::Absent::{Default, Required};
use fencepost_input::key::{Key, number};
use fencepost_input::quantity::{DURATION_MAX, Kind, MS, Span};
use fencepost_sim::fault::FaultKind;

use super::{End, FaultKindInfo, Needs};
use crate::definition::fault::keys::{duration, integer};

const HOUR: i64 = 3_600_000 * MS;

const fn signed_duration(key: &'static str, most_ns: i64) -> Bound {
    Bound { key, kind: Kind::Duration, allowed: Span { low: -most_ns, high: most_ns } }
}

/// Returns the bounds of a drift rate. A clock can neither stop nor run backwards.
const fn rate(key: &'static str) -> Bound {
    integer(key, -999_999, 1_000_000)
}

const STEP: Key = number(
    signed_duration("by", DURATION_MAX),
    Required,
    "the step size; negative steps go back",
    "\"-31s\"",
);
const WALL_PPM: Key = number(
    rate("wall_ppm"),
    Default("0"),
    "wall clock drift, in parts per million; set this, `monotonic_ppm` or both",
    "20000",
);
const MONOTONIC_PPM: Key =
    number(rate("monotonic_ppm"), Default("0"), "monotonic clock drift, in parts per million", "-20000");
const TO_PPM: Key =
    number(rate("to_ppm"), Required, "the final drift of both clocks, in parts per million", "50000");
const OVER: Key = number(duration("over", MS), Required, "the time to reach the final drift", "\"1min\"");
// At the lowest rate, slewing by an hour already outlasts any run.
const SLEW: Key = number(
    signed_duration("by", HOUR),
    Required,
    "the total correction; a negative one slows the clock",
    "\"-300ms\"",
);
const AT_PPM: Key = number(
    integer("at_ppm", 1, 500_000),
    Default("500"),
    "the slew rate, in parts per million: 500 is 0.5 ms per second",
    "80000",
);
const FLICKER: Key = number(
    signed_duration("by", DURATION_MAX),
    Required,
    "the step size; every second step reverts the previous one",
    "\"5s\"",
);
const EVERY: Key = number(duration("every", MS), Required, "the interval between steps", "\"100ms\"");

pub(super) static KINDS: &[FaultKindInfo] = &[
    FaultKindInfo {
        name: "clock-step",
        kind: FaultKind::ClockStep { by_ns: STEP },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "steps a wall clock by `by`, forward or back",
        end: End::Optional("the step is reverted"),
        template: "clock-step of {target} by {by}",
    },
    FaultKindInfo {
        name: "clock-rate",
        kind: FaultKind::ClockRate { wall_ppm: WALL_PPM, monotonic_ppm: MONOTONIC_PPM },
        words: &[],
        needs_one: true,
        needs: Needs::ANode,
        meaning: "makes a node's clocks drift by `wall_ppm` and `monotonic_ppm`",
        end: End::Optional("the rates are restored; the accumulated offset remains"),
        template: "clock-rate of {target} by {wall_ppm} ppm (wall) and {monotonic_ppm} ppm (monotonic)",
    },
    FaultKindInfo {
        name: "clock-ramp",
        kind: FaultKind::ClockRamp { to_ppm: TO_PPM, over_ns: OVER },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "raises a node's clock drift to `to_ppm` in ten equal steps",
        end: End::Optional("the rates are restored; the accumulated offset remains"),
        template: "clock-ramp of {target} to {to_ppm} ppm over {over}",
    },
    FaultKindInfo {
        name: "clock-slew",
        kind: FaultKind::ClockSlew { by_ns: SLEW, at_ppm: AT_PPM },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "corrects a wall clock gradually: it runs fast or slow until it has moved by `by`",
        end: End::Automatic("automatically, once the correction is complete"),
        template: "clock-slew of {target} by {by}",
    },
    FaultKindInfo {
        name: "clock-strobe",
        kind: FaultKind::ClockStrobe { by_ns: FLICKER, every_ns: EVERY },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "repeatedly steps a wall clock by `by` and back",
        end: End::Required("the clock returns to its original offset"),
        template: "clock-strobe of {target} by {by} every {every}",
    },
];
