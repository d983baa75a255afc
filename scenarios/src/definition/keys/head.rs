//! The keys above the tables, and the tables themselves.

#![expect(missing_docs, reason = "each key says itself what it is for")]

use super::Absent::{Default, Means, Refused};
use super::per_lock::{CONTROLS, EXPLAIN, INJECTS, SETUPS};
use super::{Key, Names, Value, key};
use crate::definition::scenario::FORMAT;

pub const FORMAT_KEY: Key =
    key("format", Value::Exactly(FORMAT), Refused, "the format of the file; this version reads 1 only", "1");
pub const TITLE: Key =
    key("title", Value::Line, Refused, "what the scenario is, in one line", "\"A pause of the holder\"");
pub const STORY: Key = key(
    "story",
    Value::Text,
    Refused,
    "what happens, for somebody who has never heard of it",
    "\"\"\"what happens, in two or three sentences\"\"\"",
);
pub const PUBLISHED: Key = key(
    "published",
    Value::Text,
    Means("there is nothing to compare with"),
    "what was published of the same experiment, and where: it is shown beside the share of jobs that were harmed here",
    "\"about 18 % of the updates were lost (https://example.org/report)\"",
);
pub const ALSO_WITH: Key = key(
    "also_with",
    Value::Settings,
    Means("only the numbers of the file"),
    "other parameter values that `--verbose` also runs, for comparison with `published`",
    "[\"lease=5s\", \"lease=5s work=1s\"]",
);
pub const LOCKS: Key = key(
    "locks",
    Value::Names(Names::Locks),
    Refused,
    "which locks are tried: each has its rows in the table",
    "[\"redis\", \"none\"]",
);
pub const WORKLOADS: Key = key(
    "workloads",
    Value::Names(Names::Workloads),
    Means("`ledger` and `invoice`, whose clients wait for the lock"),
    "what the clients do under the lock",
    "[\"ledger\"]",
);
pub const FENCES: Key = key(
    "fences",
    Value::Names(Names::Fences),
    Means("every fence without a bug that the workload and the lock can have"),
    "what the resource checks before it takes a write",
    "[\"off\", \"read-write\"]",
);
pub const SEEDS: Key = key(
    "seeds",
    Value::Seeds,
    Default("300"),
    "with how many seeds each row is run, counted from 0; each seed is another schedule",
    "{ default = 100, redis = 300 }",
);
/// `default` in a table of seeds.
pub const SEEDS_OF_OTHERS: Key =
    key("default", Value::SeedCount, Refused, "the seeds of each lock that the table does not name", "300");
pub const PARAMETERS: Key = key(
    "parameters",
    Value::Parameters,
    Means("every parameter has its default"),
    "the numbers of the scenario",
    "{ lease = \"10s\" }",
);
pub const FAULTS: Key = key(
    "faults",
    Value::Faults,
    Means("nothing goes wrong"),
    "what goes wrong",
    "[{ what = \"kill\", target = \"holder\", at = \"first-grant\" }]",
);
pub const EXPECT: Key = key(
    "expect",
    Value::Expectations,
    Means("nothing is expected, so nothing can fail"),
    "what the rows must show",
    "[{ lock = \"redis\", double_grants = 0 }]",
);

/// The keys of a scenario file.
pub const HEAD: &[Key] = &[
    FORMAT_KEY, TITLE, STORY, INJECTS, PUBLISHED, ALSO_WITH, LOCKS, CONTROLS, WORKLOADS, FENCES, SEEDS,
    PARAMETERS, FAULTS, SETUPS, EXPLAIN, EXPECT,
];
