//! The keys that say something about particular locks: setups, explanations and controls.

use fencepost_input::key::Absent::{Means, Required};
use fencepost_input::key::{Key, Names, Value, key};

pub(crate) const INJECTS: Key = key(
    "injects",
    Value::Line,
    Means("the summary lists the faults"),
    "the faults and the settings that matter, in one sentence for the summary",
    "\"the holder is killed under a lease of {lease}\"",
);
pub(crate) const CONTROLS: Key = key(
    "controls",
    Value::Names(Names::LocksAndFamilies),
    Means("a row in which no fault fires is inconclusive"),
    "the locks that are deliberate controls: their rows are judged even if no fault fires",
    "[\"none\"]",
);
pub(crate) const SETUPS: Key = key(
    "setups",
    Value::Expectations,
    Means("all locks share the faults and parameters"),
    "other faults and parameters for some locks",
    "[{ lock = \"redis*\", parameters = { lease = \"30s\" } }]",
);
pub(crate) const EXPLAIN: Key = key(
    "explain",
    Value::Expectations,
    Means("a clean row is reported as unexplained"),
    "why some locks show no anomaly",
    "[{ lock = \"redis\", weak_spot = \"no holder is paused\", fails_in = \"gc-pause\" }]",
);

pub(crate) const FOR_LOCK: Key = key(
    "lock",
    Value::Names(Names::LocksAndFamilies),
    Required,
    "the locks that this table applies to; they need not be listed in `locks`",
    "\"redis*\"",
);
pub(crate) const SETUP_PARAMETERS: Key = key(
    "parameters",
    Value::Parameters,
    Means("the scenario's parameters"),
    "values that take precedence over `[parameters]`; `--set` overrides both",
    "{ lease = \"30s\" }",
);
pub(crate) const SETUP_FAULTS: Key = key(
    "faults",
    Value::Faults,
    Means("the scenario's faults"),
    "faults that replace the scenario's `[[faults]]`",
    "[{ kind = \"kill\", target = \"server\", at = \"first-grant\" }]",
);
/// The keys of a `[[setups]]` table.
pub const SETUP: &[Key] = &[FOR_LOCK, INJECTS, SETUP_PARAMETERS, SETUP_FAULTS];

pub(crate) const WITHSTANDS: Key = key(
    "withstands",
    Value::Line,
    Means("`weak_spot` is required"),
    "why the design withstands this kind of fault, in one clause",
    "\"its leases use a monotonic clock\"",
);
pub(crate) const WEAK_SPOT: Key = key(
    "weak_spot",
    Value::Line,
    Means("`withstands` is required"),
    "why these parameters miss the lock's weak spot; requires `fails_in` or `fails_with`",
    "\"the lease outlasts the pause\"",
);
pub(crate) const FAILS_IN: Key = key(
    "fails_in",
    Value::Line,
    Means("this scenario"),
    "the scenario in which the lock fails",
    "\"gc-pause\"",
);
pub(crate) const FAILS_WITH: Key = key(
    "fails_with",
    Value::Settings,
    Means("that scenario's own parameters"),
    "the `--set` values with which the lock fails",
    "\"lease=1s\"",
);
/// The keys of an `[[explain]]` table.
pub const EXPLANATION: &[Key] = &[FOR_LOCK, WITHSTANDS, WEAK_SPOT, FAILS_IN, FAILS_WITH];
