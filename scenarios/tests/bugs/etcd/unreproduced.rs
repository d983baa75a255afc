//! etcd lock bugs that no scenario reproduces.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[
    (
        3,
        "Two of three waiters acquire the lock",
        "etcd-io/etcd#664",
        "It affects the lock module of etcd 0.4, which version 2 removed.",
    ),
    (
        4,
        "A reader overlaps a writer whose lease was revoked",
        "etcd-io/etcd#16221",
        "It affects the experimental `RWMutex`. Shared locks are not modelled.",
    ),
    (
        6,
        "A lease is revoked just after a renewal",
        "etcd-io/etcd@0f0c048e2",
        "The model's leader applies entries of earlier terms before it renews, as etcd has since 2016.",
    ),
    (
        7,
        "A renewal succeeds for a revoked lease",
        "etcd-io/etcd#14758",
        "The renewal must block on a lease checkpoint. Checkpoints are not modelled.",
    ),
    (
        9,
        "The third leader change loses a long lease's remaining TTL",
        "etcd-io/etcd#17132",
        "It needs a checkpoint, which etcd makes only for leases longer than five minutes.",
    ),
    (
        10,
        "A waiter keeps waiting for a minute after its session ends",
        "etcd-io/etcd#19597",
        "Model waiters do so too, including in bug 1, but this admits no holder and affects no count.",
    ),
];
