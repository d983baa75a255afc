//! Redlock libraries.

use super::drivers::{
    GO_REDIS, IOREDIS, IOREDIS_CONNECTION, IOREDIS_KEEPALIVE, REDIS_PY_DRIVER, REDIS_PY_FROM_URL, REDIS_RB,
};
use super::{Library, names, on};
use crate::base::policy::{FailedRenewal, Variation};

const LIVE: &str = "fencepost live, on five Redis 7.0.15 servers with a 500 ms timeout";

pub(super) fn all() -> Vec<Library> {
    vec![
        on("redlock", ("https://github.com/brainix/pottery", "3.0.1"))
            .calls_settings(names::POTTERY)
            .named("pottery", "pottery Redlock on Redis() clients (Python)")
            .lease_s(10)
            .default_ms("retry", 1, 200)
            .driver(REDIS_PY_DRIVER)
            .varies(Variation::StopsAtMajority)
            .measured(LIVE)
            .omits("the limit of 3 manual extensions"),
        redsync(false)
            .named("redsync", "redsync Mutex on go-redis 9.21, whose reads ignore redlock_timeout (Go)")
            .corrected_by("redsync-context-timeout")
            .measured("Lock takes 3.00 s with one of five servers stopped"),
        redsync(true)
            .named(
                "redsync-context-timeout",
                "redsync Mutex on go-redis 9.21 with ContextTimeoutEnabled (Go)",
            )
            .measured("Lock takes 0.40 s with one of five servers stopped"),
        on("redlock-node-quorum", ("https://github.com/mike-marcacci/node-redlock", "5.0.0-beta.2"))
            .calls_settings(names::NODE_REDLOCK)
            .named("node-redlock", "node-redlock acquire() on ioredis (Node.js)")
            .driver(IOREDIS)
            .multiplexes(IOREDIS_CONNECTION)
            .keepalive(IOREDIS_KEEPALIVE)
            .failed_renewal(FailedRenewal::Continues)
            .measured(LIVE)
            .omits("using(), which renews, and giving up after 10 retries or 20 reconnections"),
        // `redis-client` neither checks a connection nor resends.
        on("redlock", ("https://github.com/leandromoreira/redlock-rb", "f176e57, 2023-10-30"))
            .calls_settings(names::REDLOCK_GEM)
            .named("redlock-gem", "leandromoreira/redlock-rb (Ruby)")
            .default_ms("retry", 200, 250)
            .default_ms("redlock_timeout", 100, 100)
            .omits("sequential requests, and giving up after 3 retries"),
        on("redlock-rb", ("https://github.com/antirez/redlock-rb", "2af803d, 2021-04-30"))
            .calls_settings(names::REFERENCE_REDLOCK)
            .driver(REDIS_RB)
            .reuses_value(3)
            .omits("giving up after 3 attempts"),
        on("redlock-py", ("https://github.com/SPSCommerce/redlock-py", "42ef491, 2016-03-08"))
            .calls_settings(names::REFERENCE_REDLOCK)
            .driver(REDIS_PY_FROM_URL)
            .reuses_value(3)
            .omits("giving up after 3 attempts"),
    ]
}

/// redsync puts its timeout in a context, which go-redis applies to a socket only with `ContextTimeoutEnabled`.
fn redsync(interrupts: bool) -> Library {
    on("redlock", ("https://github.com/go-redsync/redsync", "5560bd2, 2026-07-23"))
        .calls_settings(names::REDSYNC)
        .lease_s(8)
        .default_ms("retry", 50, 250)
        .default_ms("redlock_timeout", 400, 400)
        .driver(GO_REDIS)
        .reuses_value(32)
        .varies(Variation::Deadline { interrupts })
        .omits("giving up after 32 attempts, and scaling redlock_timeout with the lease")
}
