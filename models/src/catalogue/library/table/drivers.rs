//! The drivers through which libraries reach their servers, with their defaults.

use std::time::Duration;

use fencepost_sim::Keepalive;

use crate::base::policy::{Backoff, Multiplexing, Reconnect, Resends, Timeout};

/// A driver's timeout, resends and reaction to a broken connection.
pub(super) type Driver = (Timeout, Resends, Reconnect);

const fn seconds(seconds: u64) -> Timeout {
    Timeout::After(Duration::from_secs(seconds))
}

/// `timeout`, `retryAttempts` and `retryDelay` in Redisson's `BaseConfig.java`, as `RedisExecutor.java` applies them.
pub(super) const REDISSON_DRIVER: Driver = (
    seconds(3),
    Resends::Renewals(4, Backoff::doubling_ms(1_000, 2_000).jittered_from(50)),
    Reconnect::BeforeRequest,
);

/// `Redis()` of redis-py 8: `_defaults.py`, and `ExponentialWithJitterBackoff` in `backoff.py`.
pub(super) const REDIS_PY_DRIVER: Driver = (
    seconds(5),
    Resends::All(10, Backoff::doubling_ms(20, 1_000).jittered_from(0)),
    Reconnect::BeforeRequest,
);

/// `Redis.from_url()` of redis-py 8, whose connections get no retry policy (`connection.py`).
pub(super) const REDIS_PY_FROM_URL: Driver = (seconds(5), Resends::Never, Reconnect::BeforeRequest);

/// `options.go` of go-redis 9.21. Version 9.22 raises the timeout to 5 s.
pub(super) const GO_REDIS: Driver =
    (seconds(3), Resends::All(3, Backoff::doubling_ms(24, 512).jittered_from(33)), Reconnect::BeforeRequest);

/// `RedisURI`, `ClientOptions` and `DefaultClientResources` of Lettuce b0bcdd814, the default driver of Spring Boot.
pub(super) const LETTUCE: Driver =
    (seconds(60), Resends::Never, Reconnect::Replays(Backoff::doubling_ms(1, 30_000)));

/// Lettuce's `CommandExpiryWriter` fails only the command, and `SocketOptions` leaves `TCP_USER_TIMEOUT` off
/// (redis/lettuce#2082). Neither Sentinel mode nor the adaptive refresh of a cluster reacts to silence.
pub(super) const LETTUCE_CONNECTION: Multiplexing =
    Multiplexing { connect_timeout: Some(Duration::from_secs(10)), silent_timeouts: None };

/// `KeepAliveOptions` in Lettuce's `SocketOptions`, which are on since 7.5.
pub(super) const LETTUCE_KEEPALIVE: Keepalive =
    Keepalive { idle: Duration::from_secs(13), interval: Duration::from_secs(13), count: 3 };

/// `RedisOptions.ts` of ioredis 6.0.0 (dfd5428). Its jitter decides whose queued request a restarted server gets first.
/// Version 5 has none, but its clients all start to reconnect when the connection breaks, so their order is random too.
pub(super) const IOREDIS: Driver =
    (Timeout::Never, Resends::Never, Reconnect::Replays(Backoff::doubling_ms(50, 5_000).plus_up_to_ms(200)));

/// The `commandTimeout` of ioredis rejects only the command.
pub(super) const IOREDIS_CONNECTION: Multiplexing =
    Multiplexing { connect_timeout: None, silent_timeouts: None };

/// `keepAlive` of ioredis 6.0.0, with the interval and count of Node's `socket.setKeepAlive`. Version 5 leaves the idle
/// time to the kernel.
pub(super) const IOREDIS_KEEPALIVE: Keepalive =
    Keepalive { idle: Duration::from_secs(30), interval: Duration::from_secs(1), count: 10 };

/// `SyncTimeout`, `BacklogPolicy` and `ReconnectRetryPolicy` of StackExchange.Redis. A request times out before the
/// delay between connection attempts has grown.
pub(super) const STACK_EXCHANGE: Driver =
    (seconds(5), Resends::Never, Reconnect::Queues(Backoff::doubling_ms(2_500, 2_500)));

/// `PhysicalBridge.OnHeartbeat` of StackExchange.Redis 90bbf1fc reconnects if a request times out and it has read nothing
/// for four timeouts.
pub(super) const STACK_EXCHANGE_CONNECTION: Multiplexing =
    Multiplexing { connect_timeout: None, silent_timeouts: Some(4) };

/// `client.rb` of redis-rb 3.3, whose interface antirez/redlock-rb calls.
pub(super) const REDIS_RB: Driver =
    (seconds(5), Resends::All(1, Backoff::doubling_ms(0, 0)), Reconnect::AfterFailure);

/// A pool of JDBC connections. Neither library sets a socket or query timeout, and pgjdbc's `tcpKeepAlive` is off.
pub(super) const JDBC: Driver = (Timeout::Never, Resends::Never, Reconnect::BeforeRequest);
