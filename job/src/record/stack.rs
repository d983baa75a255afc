//! The stacks that a job's process has while one of its requests is held.

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::exchange::RequestId;

/// A call in progress.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Frame {
    /// Its source file. Only an absolute path names a real one.
    pub(crate) file: PathBuf,
    pub(crate) line: usize,
    pub(crate) function: String,
}

/// The frames of one thread, task or goroutine, from the innermost.
pub(crate) type Stack = Vec<Frame>;

/// All stacks of the process that has sent each request, by the request's instance and identity.
pub(crate) type Samples = BTreeMap<(usize, RequestId), Vec<Stack>>;
