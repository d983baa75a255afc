//! Managed Redis lock bugs that no scenario reproduces.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[(
    3,
    "Writes still go to the old primary in Redisson's replicated mode",
    "redisson/redisson#2720",
    "Model clients use the primary endpoint, and do not poll each node for its role.",
)];
