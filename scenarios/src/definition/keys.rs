//! The key tables of a scenario file, which drive the parser, the reference and the editor schema. The keys of
//! faults are in [`crate::definition::fault`].

mod expect;
mod head;
pub mod per_lock;

pub use expect::{
    BLAME, CONTRACT, EXPECT_FENCE, EXPECT_LOCK, EXPECT_WORKLOAD, FIXED, JUDGED, SELECTING, count, measure,
};
pub use head::{
    DESCRIPTION, EXPECT, FAULTS, FENCES, FORMAT_KEY, HEAD, LOCKS, PARAMETERS, PUBLISHED, SEEDS,
    SEEDS_OF_OTHERS, TITLE, VARIANTS, WORKLOADS,
};
pub(crate) use head::{FOCUS_BLAME, FOCUS_COUNT, FOCUS_FENCE, FOCUS_LOCK};
