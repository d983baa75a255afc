//! Libraries for one Redis primary. Each also runs on the deployments that have replicas.

use std::time::Duration;

use super::drivers::{
    GO_REDIS, LETTUCE, LETTUCE_CONNECTION, LETTUCE_KEEPALIVE, REDIS_PY_DRIVER, REDISSON_DRIVER,
    STACK_EXCHANGE, STACK_EXCHANGE_CONNECTION,
};
use super::{AUDITED, Library, REDIS_PY, REDISSON, SPRING, names, on, on_shedlock};
use crate::base::policy::{FailedRenewal, OwnerScope, UnansweredAcquire, Variation};
use crate::harness::config::RunConfig;
use crate::harness::requests::USER_TIMEOUT;

pub(super) fn all() -> Vec<Library> {
    vec![
        redisson("redis")
            .named("redisson", "Redisson RLock.lock() (Java)")
            .measured(AUDITED)
            .replicated_as("redisson-sentinel"),
        redisson("redis")
            .named("redisson-fenced", "Redisson RFencedLock.lockAndGetToken() (Java)")
            .measured(AUDITED)
            .has_tokens(),
        redisson("redis-token-apart")
            .named("redisson-get-token", "Redisson RFencedLock.lock(), then getToken(), which is a separate GET (Java)")
            .has_tokens()
            .can_repeat_tokens()
            .varies(Variation::ReadsToken)
            .corrected_by("redisson-fenced"),
        redisson("redis-sentinel-wait-connected")
            .named("redisson-sentinel", "Redisson RLock.lock() with Sentinel (Java)"),
        redis_py("redis-command-retry")
            .named("redis-py", "redis-py Lock with a timeout, on a Redis() client (Python)")
            .measured("fencepost live, on Redis 7.0.15")
            .omits("the default of no expiry (see redis-py-no-timeout)"),
        redis_py("redis-no-ttl")
            .named(
                "redis-py-no-timeout",
                "redis-py Lock with the default timeout=None, which never expires, on a Redis() client (Python)",
            )
            .corrected_by("redis-py")
            .measured("the key stays without a TTL after a 7 s stall of the server")
            .omits("blocking_timeout"),
        shedlock("redis-plain-del")
            .named("shedlock-redis", "ShedLock on Redis through Lettuce, which releases with a plain DEL (Java)")
            .measured(AUDITED)
            // It renews with `SET XX`, which succeeds whatever the key holds.
            .owner(OwnerScope::Shared)
            .corrected_by("shedlock-redis-safe-update"),
        shedlock("redis")
            .named("shedlock-redis-safe-update", "ShedLock on Redis through Lettuce, with safeUpdate (Java)")
            .measured(AUDITED),
        through_lettuce(on("redis", SPRING)).calls_settings(names::SPRING_REDIS)
            .named("spring-redis", "Spring Integration RedisLockRegistry through Lettuce (Java)")
            .measured(AUDITED)
            .reentrant()
            .lease_s(60)
            .default_ms("retry", 100, 100)
            .failed_renewal(FailedRenewal::Continues)
            // `unlock` cancels the renewal task only once it has deleted the key.
            .renews_until_released()
            .unanswered_acquire(UnansweredAcquire::Resumed)
            .owner(OwnerScope::Process)
            .random_identity()
            .omits("the in-process mutex, and the renewal task that each nested lock() leaves behind"),
        on("redis", ("https://github.com/madelson/DistributedLock", "3da3eaf, 2026-02-14")).calls_settings(names::DISTRIBUTED_LOCK)
            .named("distributedlock-redis", "DistributedLock.Redis on one database (.NET)")
            .renews_after(3, 10)
            .lease_s(30)
            .default_ms("retry", 10, 800)
            .driver(STACK_EXCHANGE)
            .multiplexes(STACK_EXCHANGE_CONNECTION)
            .refuses(distributed_lock_options)
            .omits("several databases, loss notification, and discarding a grant that took more than 3 s"),
        on("redis", ("https://github.com/bsm/redislock", "76760bd, 2026-05-20")).calls_settings(names::REDISLOCK)
            .named("redislock", "bsm/redislock on go-redis 9.21 (Go)")
            .driver(GO_REDIS)
            .unanswered_acquire(UnansweredAcquire::Resumed)
            .omits("giving up after one attempt"),
    ]
}

/// `RedissonLock` sends its acquire and release scripts with `syncedEvalNoRetry`, and `LockTask` its renewal with
/// `syncedEval`. `RenewalTask` schedules the next renewal after an error too. `syncedEval` skips `WAIT` if the client
/// is configured for a single server.
fn redisson(base: &str) -> Library {
    on(base, REDISSON).calls_settings(names::REDISSON)
        .reentrant()
        .renews()
        .lease_s(30)
        .driver(REDISSON_DRIVER)
        .unanswered_acquire(UnansweredAcquire::Left)
        .owner(OwnerScope::Thread)
        .random_identity()
        .awaits_replica()
        .omits(
            "re-entrance other than mistake=unbalanced-reentry, waiting by pub/sub, WAITAOF, WAIT after a renewal or \
             release, and a late response that stops the next grant's renewal",
        )
}

fn redis_py(base: &str) -> Library {
    on(base, REDIS_PY)
        .calls_settings(names::REDIS_PY)
        .default_ms("retry", 100, 100)
        .driver(REDIS_PY_DRIVER)
        .unanswered_acquire(UnansweredAcquire::Left)
}

fn shedlock(base: &str) -> Library {
    through_lettuce(on_shedlock(base)).omits("your own lockAtMostFor, which has no default (set lease), and skipping a locked task, except in workload tick")
}

fn through_lettuce(library: Library) -> Library {
    let library = library.declares(|profile| profile.failover_remedies = &[(USER_TIMEOUT.name, "10s")]);
    library.driver(LETTUCE).multiplexes(LETTUCE_CONNECTION).keepalive(LETTUCE_KEEPALIVE)
}

/// `RedisDistributedSynchronizationOptionsBuilder`. The cadence must be below `MinValidityTime`, which the application can
/// raise to just under the expiry.
fn distributed_lock_options(config: &RunConfig) -> Option<&'static str> {
    if config.lease < Duration::from_millis(100) {
        return Some("DistributedLock itself refuses a lease under 100 ms. Lengthen lease");
    }
    (config.renew_every()? >= config.lease).then_some(
        "DistributedLock itself refuses a renewal interval that is not below the lease. Shorten renew_every",
    )
}
