//! The keys of an expectation.

#![expect(missing_docs, reason = "each key carries its own description")]

use fencepost_input::key::Absent::{Default, Means};
use fencepost_input::key::{Key, Names, Value, key};

use crate::definition::expectation::{Count, Measure};

pub const EXPECT_LOCK: Key = key(
    "lock",
    Value::Names(Names::LocksAndFamilies),
    Means("all locks of the scenario"),
    "the locks to select; a family such as `redis*` selects all of its locks",
    "\"redis*\"",
);
pub const EXPECT_FENCE: Key = key(
    "fence",
    Value::Names(Names::Fences),
    Means("all fences"),
    "the fences to select",
    "[\"off\", \"write\"]",
);
pub const EXPECT_WORKLOAD: Key = key(
    "workload",
    Value::Names(Names::Workloads),
    Means("all workloads of the scenario"),
    "the workloads to select",
    "\"ledger\"",
);
/// The keys that select rows.
pub const SELECTING: &[Key] = &[EXPECT_LOCK, EXPECT_FENCE, EXPECT_WORKLOAD];

pub const BLAME: Key = key(
    "blame",
    Value::Parties,
    Means("any party"),
    "the only parties that may be blamed; `[]` allows none",
    "[\"holder\"]",
);
pub const CONTRACT: Key = key(
    "contract",
    Value::Name(Names::Contracts),
    Means("not checked"),
    "the outcome of the contract between lock, clients and resource",
    "\"kept\"",
);

pub const FIXED: Key = key(
    "fixed",
    Value::Flag,
    Default("false"),
    "whether the failures that this table expects must now be absent",
    "true",
);

const COUNTS: usize = Count::ALL.len();

/// The keys that make assertions about rows: every count, `blame`, `contract`, and every measure.
pub const JUDGED: &[Key] = &{
    // A constant cannot use iterators. The slot after the counts keeps the initial `BLAME`.
    let mut keys = [BLAME; COUNTS + 2 + Measure::ALL.len()];
    let mut index = 0;
    while index < COUNTS {
        keys[index] = count(Count::ALL[index]);
        index += 1;
    }
    keys[COUNTS + 1] = CONTRACT;
    index = 0;
    while index < Measure::ALL.len() {
        keys[COUNTS + 2 + index] = measure(Measure::ALL[index]);
        index += 1;
    }
    keys
};

/// Returns the key for a count.
pub const fn count(count: Count) -> Key {
    key(count.name(), Value::Comparison, Means("not checked"), count.meaning(), "\">0\"")
}

/// Returns the key for a measure of availability.
pub const fn measure(measure: Measure) -> Key {
    key(measure.name(), Value::Comparison, Means("not checked"), measure.meaning(), "\">0\"")
}
