//! The part of a scenario's results that its title is about.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::LockInfo;

use crate::definition::expectation::{Count, Party};

/// The `focus_*` keys of a scenario file. They select the run that the default output narrates (the *story*), and
/// add a column to its table. Each `None` leaves the choice to the worst failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Focus {
    /// The lock of the story.
    pub lock: Option<&'static LockInfo>,
    /// The fence of the story.
    pub fence: Option<FenceMode>,
    /// The count that the run has, and the column shows.
    pub count: Option<Count>,
    /// The party that the run blames, and whose runs the column counts.
    pub blame: Option<Party>,
}
