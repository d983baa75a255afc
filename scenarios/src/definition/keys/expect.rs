//! The keys of an expectation.

#![expect(missing_docs, reason = "each key says itself what it is for")]

use super::Absent::Means;
use super::{Key, Names, Value, key};
use crate::definition::expectation::Count;

pub const EXPECT_LOCK: Key = key(
    "lock",
    Value::Names(Names::LocksAndFamilies),
    Means("all locks of the scenario"),
    "the rows of which locks; a family such as `redis*` means each of its locks",
    "\"redis*\"",
);
pub const EXPECT_FENCE: Key = key(
    "fence",
    Value::Names(Names::Fences),
    Means("all fences"),
    "the rows with which fences",
    "[\"off\", \"write\"]",
);
pub const EXPECT_WORKLOAD: Key = key(
    "workload",
    Value::Names(Names::Workloads),
    Means("all workloads of the scenario"),
    "the rows with which workloads",
    "\"ledger\"",
);
/// The keys that select rows.
pub const SELECTING: &[Key] = &[EXPECT_LOCK, EXPECT_FENCE, EXPECT_WORKLOAD];

pub const BLAME: Key = key(
    "blame",
    Value::Parties,
    Means("anybody may be blamed"),
    "who may be at fault, and nobody else; `[]` is nobody",
    "[\"holder\"]",
);
pub const CONTRACT: Key = key(
    "contract",
    Value::Name(Names::Contracts),
    Means("it may be kept or broken"),
    "what became of the contract between lock, clients and resource",
    "\"kept\"",
);

const COUNTS: usize = Count::ALL.len();

/// The keys that judge rows.
pub const JUDGED: &[Key] = &{
    let mut keys = [BLAME; COUNTS + 2];
    let mut place = 0;
    while place < COUNTS {
        keys[place] = count(Count::ALL[place]);
        place += 1;
    }
    keys[COUNTS + 1] = CONTRACT;
    keys
};

/// The key of a count.
pub const fn count(count: Count) -> Key {
    key(count.name(), Value::Comparison, Means("it may be any number"), count.meaning(), "\">0\"")
}
