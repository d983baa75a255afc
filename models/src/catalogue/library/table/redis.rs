//! Libraries for one Redis server or a Sentinel deployment.

use super::{Library, REDIS_PY, REDISSON, SHEDLOCK, SPRING, on};

pub(super) fn all() -> Vec<Library> {
    vec![
        on("redis", REDISSON)
            .named("redisson", "Redisson RLock.lock() on one server (Java)")
            .reentrant()
            .replicated_as("redisson-sentinel")
            .renews()
            .lease_s(30)
            .omits("re-entrance, waiting by pub/sub, and replicas (see redisson-sentinel)"),
        on("redis", REDISSON)
            .named("redisson-fenced", "Redisson RFencedLock on one server (Java)")
            .reentrant()
            .renews()
            .has_tokens()
            .lease_s(30)
            .omits("re-entrance, waiting by pub/sub, and replicas"),
        on("redis-sentinel-wait-connected", REDISSON)
            .named("redisson-sentinel", "Redisson RLock.lock() with Sentinel (Java)")
            .reentrant()
            .renews()
            .lease_s(30)
            .omits("re-entrance, waiting by pub/sub, WAITAOF, and WAIT after a renewal or release"),
        on("redis-command-retry", REDIS_PY)
            .named("redis-py", "redis-py Lock with a timeout (Python)")
            .default_ms("retry", 100, 100)
            .omits(
                "the default of no expiry (see redis-py-no-timeout), and more than 3 resends of a \
                 command",
            ),
        on("redis-no-ttl", REDIS_PY)
            .named(
                "redis-py-no-timeout",
                "redis-py Lock with the default timeout=None, which never expires (Python)",
            )
            .default_ms("retry", 100, 100)
            .corrected_by("redis-py")
            .omits("resent commands"),
        on("redis-plain-del", SHEDLOCK)
            .named("shedlock-redis", "ShedLock on Redis, which releases with a plain DEL (Java)")
            .omits(
                "skipping a locked task, except in workload tick; the model also sends DEL after an \
                 unanswered acquire",
            ),
        on("redis", SPRING)
            .named("spring-redis", "Spring Integration RedisLockRegistry (Java)")
            .lease_s(60)
            .default_ms("retry", 100, 100)
            .omits("the in-process mutex, and the owner value that a registry shares"),
        on("redis", ("https://github.com/madelson/DistributedLock", "3da3eaf, 2026-02-14"))
            .named("distributedlock-redis", "DistributedLock.Redis on one database (.NET)")
            .renews_after(3, 10)
            .lease_s(30)
            .default_ms("retry", 10, 800)
            .omits("several databases, and loss notification"),
        on("redis", ("https://github.com/bsm/redislock", "76760bd, 2026-05-20"))
            .named("redislock", "bsm/redislock (Go)")
            .omits("giving up after one attempt"),
    ]
}
