//! Consul lock bugs that no scenario reproduces.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[(
    5,
    "A lock stays held but unused after a leader restart",
    "hashicorp/consul#2371",
    "A model client that abandons a lock lets its session expire. Bug 3 shows why it abandons it.",
)];
