//! The top-level keys of a scenario file. Their descriptions appear in the reference and the editor schema.

#![expect(missing_docs, reason = "each key carries its own description")]

use fencepost_input::key::Absent::{Default, Means, Required};
use fencepost_input::key::{Key, Names, Value, key};

use super::per_lock::{CONTROLS, EXPLAIN, INJECTS, SETUPS};
use crate::definition::scenario::FORMAT;

pub const FORMAT_KEY: Key =
    key("format", Value::Exactly(FORMAT), Required, "the version of the file format", "1");
pub const TITLE: Key = key("title", Value::Line, Required, "a one-line summary", "\"A pause of the holder\"");
pub const DESCRIPTION: Key = key(
    "description",
    Value::Text,
    Required,
    "what happens, for a reader who is new to the scenario",
    "\"\"\"what happens, in two or three sentences\"\"\"",
)
.with_alias();
pub const PUBLISHED: Key = key(
    "published",
    Value::Text,
    Means("none"),
    "a published result and its source, shown beside the simulated share of jobs with an anomaly",
    "\"about 18 % of the updates were lost (https://example.org/report)\"",
);
pub const VARIANTS: Key = key(
    "variants",
    Value::Settings,
    Means("none"),
    "other parameter values that `--verbose` also runs, for comparison with `published`",
    "[\"lease=5s\", \"lease=5s work=1s\"]",
)
.with_alias();
pub const LOCKS: Key =
    key("locks", Value::Names(Names::Locks), Required, "the locks to test", "[\"redis\", \"none\"]");
pub const WORKLOADS: Key = key(
    "workloads",
    Value::Names(Names::Workloads),
    Means("`ledger` and `invoice`, whose clients wait for the lock"),
    "the work that clients do under the lock",
    "[\"ledger\"]",
);
pub const FENCES: Key = key(
    "fences",
    Value::Names(Names::Fences),
    Means("every sound fence that the workload and the lock support"),
    "the checks that the resource makes before it accepts a request",
    "[\"off\", \"token\"]",
);
pub const SEEDS: Key = key(
    "seeds",
    Value::Seeds,
    Default("300"),
    "the number of seeds per row, starting at 0; each seed is a different schedule",
    "{ default = 100, redis = 300 }",
);
/// `default` in a table of seeds.
pub const SEEDS_OF_OTHERS: Key =
    key("default", Value::SeedCount, Required, "the number of seeds for unlisted locks", "300");
pub const PARAMETERS: Key = key(
    "parameters",
    Value::Parameters,
    Means("every parameter has its default"),
    "the parameter values",
    "{ lease = \"10s\" }",
);
pub const FAULTS: Key = key(
    "faults",
    Value::Faults,
    Means("no faults"),
    "the faults to inject",
    "[{ kind = \"kill\", target = \"holder\", at = \"first-grant\" }]",
);
pub const EXPECT: Key = key(
    "expect",
    Value::Expectations,
    Means("no expectations"),
    "assertions on the result rows",
    "[{ lock = \"redis\", double_grants = 0 }]",
);

pub(crate) const FOCUS_LOCK: Key = key(
    "focus_lock",
    Value::Name(Names::Locks),
    Means("the lock with the worst result"),
    "the lock whose run the story tells",
    "\"redis\"",
);
pub(crate) const FOCUS_FENCE: Key = key(
    "focus_fence",
    Value::Name(Names::Fences),
    Means("the weakest fence that fails"),
    "the fence of the run that the story tells",
    "\"token\"",
);
pub(crate) const FOCUS_COUNT: Key = key(
    "focus_count",
    Value::Line,
    Means("double holders and wrong debits"),
    "a count of `[[expect]]` that the story's run has, and for which the table gets a column",
    "\"stuck_ms\"",
);
pub(crate) const FOCUS_BLAME: Key = key(
    "focus_blame",
    Value::Line,
    Means("the story follows the worst finding"),
    "a party of `blame` whose finding the story follows, and whose runs the table counts",
    "\"client\"",
);

/// The keys of a scenario file.
pub const HEAD: &[Key] = &[
    FORMAT_KEY,
    TITLE,
    DESCRIPTION,
    INJECTS,
    PUBLISHED,
    VARIANTS,
    LOCKS,
    CONTROLS,
    WORKLOADS,
    FENCES,
    SEEDS,
    FOCUS_LOCK,
    FOCUS_FENCE,
    FOCUS_COUNT,
    FOCUS_BLAME,
    PARAMETERS,
    FAULTS,
    SETUPS,
    EXPLAIN,
    EXPECT,
];
