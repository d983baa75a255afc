//! Kubernetes leader election bugs that no scenario reproduces.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[(
    4,
    "Two leaders after a clock steps forward by an hour",
    "kubernetes/kubernetes#125761",
    "Clients use the monotonic clock, as in Go, so a step has no effect. The report gives no cause.",
)];
