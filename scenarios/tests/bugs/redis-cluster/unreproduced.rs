//! Redis Cluster lock bugs that no scenario reproduces.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[
    (
        3,
        "A release fails with TRYAGAIN during a resharding",
        "redisson/redisson#612",
        "The model's release names one key, and its clients retry that error.",
    ),
    (
        4,
        "After a manual failover, only one process can acquire the lock",
        "redisson/redisson#4822",
        "Manual failover is not modelled, nor are the retries of Redisson 3.19.",
    ),
];
