//! What clocks do.

use fencepost_sim::fault::What;

use super::{End, FaultKind, Needs};
use crate::definition::fault::keys::{duration, integer};
use crate::definition::keys::Absent::{Default, Refused};
use crate::definition::keys::{Key, number};
use crate::syntax::bound::Bound;
use crate::syntax::quantity::{DURATION_MAX, Kind, Span};

const MS: i64 = 1_000_000;
const HOUR: i64 = 3_600_000 * MS;

/// A duration forward or back.
const fn either_way(key: &'static str, most_ns: i64) -> Bound {
    Bound { key, kind: Kind::Duration, allowed: Span { low: -most_ns, high: most_ns } }
}

/// A clock cannot stand still, let alone run backwards.
const fn rate(key: &'static str) -> Bound {
    integer(key, -999_999, 1_000_000)
}

const STEP: Key =
    number(either_way("by", DURATION_MAX), Refused, "how far the clock steps; back if negative", "\"-31s\"");
const WALL_PPM: Key = number(
    rate("wall_ppm"),
    Default("0"),
    "how much the wall clock gains, in parts per million; give this, `monotonic_ppm` or both",
    "20000",
);
const MONOTONIC_PPM: Key = number(
    rate("monotonic_ppm"),
    Default("0"),
    "how much the monotonic clock gains, in parts per million",
    "-20000",
);
const TO_PPM: Key =
    number(rate("to_ppm"), Refused, "how much both clocks gain in the end, in parts per million", "50000");
const OVER: Key = number(duration("over", MS), Refused, "how long it takes to get there", "\"1min\"");
// At the lowest rate an hour takes longer than anything in a run.
const SLEW: Key = number(
    either_way("by", HOUR),
    Refused,
    "by how much the clock is put right; back if negative",
    "\"-300ms\"",
);
const AT_PPM: Key = number(
    integer("at_ppm", 1, 500_000),
    Default("500"),
    "how fast that goes, in parts per million: 500 are half a millisecond in a second",
    "80000",
);
const FLICKER: Key = number(
    either_way("by", DURATION_MAX),
    Refused,
    "how far the clock steps each second time; the times between it steps back again",
    "\"5s\"",
);
const EVERY: Key = number(duration("every", MS), Refused, "how long it stays on either side", "\"100ms\"");

pub(super) static KINDS: &[FaultKind] = &[
    FaultKind {
        name: "clock-step",
        what: What::ClockStep { by_ns: STEP },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "steps a wall clock by `by`, forward or back",
        end: End::IfWanted("the step is taken back"),
        said: "clock-step of {target} by {by}",
    },
    FaultKind {
        name: "clock-rate",
        what: What::ClockRate { wall_ppm: WALL_PPM, monotonic_ppm: MONOTONIC_PPM },
        words: &[],
        needs_one: true,
        needs: Needs::ANode,
        meaning: "lets the clocks of a node gain `wall_ppm` and `monotonic_ppm`",
        end: End::IfWanted("the clocks run as before; what they have gained stays"),
        said: "clock-rate of {target} by {wall_ppm} ppm (wall) and {monotonic_ppm} ppm (monotonic)",
    },
    FaultKind {
        name: "clock-ramp",
        what: What::ClockRamp { to_ppm: TO_PPM, over_ns: OVER },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "lets the clocks of a node gain more and more, in ten equal steps, up to `to_ppm`",
        end: End::IfWanted("the clocks run as before; what they have gained stays"),
        said: "clock-ramp of {target} to {to_ppm} ppm over {over}",
    },
    FaultKind {
        name: "clock-slew",
        what: What::ClockSlew { by_ns: SLEW, at_ppm: AT_PPM },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "puts a wall clock right without a step: it runs faster or slower until it has moved by `by`",
        end: End::ByItself("by itself, as soon as the clock has moved that far"),
        said: "clock-slew of {target} by {by}",
    },
    FaultKind {
        name: "clock-strobe",
        what: What::ClockStrobe { by_ns: FLICKER, every_ns: EVERY },
        words: &[],
        needs_one: false,
        needs: Needs::ANode,
        meaning: "steps a wall clock by `by` and back again, over and over",
        end: End::Always("the clock is where it was"),
        said: "clock-strobe of {target} by {by} every {every}",
    },
];
