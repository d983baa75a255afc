//! Redis lock bugs that no scenario reproduces.

use super::Unreproduced;

pub const UNREPRODUCED: &[Unreproduced] = &[
    (
        11,
        "RedLock succeeds although another client holds one of its keys",
        "redisson/redisson#656",
        "Model clients acquire one lock at a time, not several keys on one server.",
    ),
    (
        16,
        "The TTL is longer on a replica than on its primary",
        "redis/redis#8433",
        "The model replicates absolute expiry times, as Redis has since 7.0.",
    ),
    (
        22,
        "The last second of writes is never fsynced",
        "redis/redis#5985",
        "The model includes the fix: it fsyncs even if no further writes arrive.",
    ),
    (
        36,
        "A failed release cannot be retried",
        "redis/redis-py#4258",
        "The effect is that of any client that does not retry: the lock is held until it expires.",
    ),
    (
        45,
        "A thread waits forever for an in-process lock",
        "spring-projects/spring-integration#1888, #2660",
        "Each model client has one worker, so there are no in-process locks.",
    ),
    (
        47,
        "A waiter misses the release notification",
        "miintto/redis-lock-py#3, redisson/redisson#5761",
        "The model's Redis clients poll. Pub/sub is not modelled.",
    ),
];
