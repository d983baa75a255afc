//! The names that libraries give to their settings. The first name for a parameter is the one that advice uses.

use std::time::Duration;

/// A library's name for one of Fencepost's parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OwnName {
    /// The name as the library spells it.
    pub name: &'static str,
    /// The parameter that it sets.
    pub parameter: &'static str,
    /// The form of its value.
    pub notation: Notation,
    /// Another parameter with its value, which the library changes when this one is set.
    pub implies: Option<(&'static str, &'static str)>,
}

/// The form of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notation {
    /// A duration, with the unit of a bare number if the library accepts one.
    Duration(Option<Duration>),
    /// A boolean, with the parameter's values for `true` and for `false`.
    Switch(&'static str, &'static str),
    /// A value that no parameter takes, with what to do instead.
    Unmodelled(&'static str),
}

const fn named(name: &'static str, parameter: &'static str, notation: Notation) -> OwnName {
    OwnName { name, parameter, notation, implies: None }
}

/// Returns a setting that limits how long a client waits for the lock.
const fn wait_limit(name: &'static str) -> OwnName {
    unmodelled(name, "a simulated client waits until it has the lock, so leave it out")
}

/// Returns a setting of the retries that a library's driver makes by itself.
const fn resend(name: &'static str) -> OwnName {
    unmodelled(name, "the model resends requests as the library does by default, so leave it out")
}

const fn unmodelled(name: &'static str, instead: &'static str) -> OwnName {
    named(name, "", Notation::Unmodelled(instead))
}

const TYPED: Notation = Notation::Duration(None);
const MILLISECONDS: Notation = Notation::Duration(Some(Duration::from_millis(1)));
const SECONDS: Notation = Notation::Duration(Some(Duration::from_secs(1)));

pub(super) const SHEDLOCK: &[OwnName] = &[
    named("lockAtMostFor", "lease", MILLISECONDS),
    named("lockAtLeastFor", "lock_at_least", MILLISECONDS),
    named("defaultLockAtMostFor", "lease", MILLISECONDS),
    named("defaultLockAtLeastFor", "lock_at_least", MILLISECONDS),
    // Of Spring's `@Scheduled`.
    named("fixedRate", "tick_every", MILLISECONDS),
    named("fixedDelay", "tick_every", MILLISECONDS),
    unmodelled("cron", "give the time between two runs instead, such as tick_every=1h"),
];

pub(super) const REDISSON: &[OwnName] = &[
    named("lockWatchdogTimeout", "lease", MILLISECONDS),
    // The watchdog does not run for a lock with an explicit lease.
    OwnName { implies: Some(("renew", "off")), ..named("leaseTime", "lease", TYPED) },
    wait_limit("waitTime"),
    resend("retryAttempts"),
    resend("retryInterval"),
];

pub(super) const REDIS_PY: &[OwnName] = &[
    // A plain `timeout` is already the request timeout.
    named("Lock.timeout", "lease", SECONDS),
    named("sleep", "retry", SECONDS),
    named("socket_timeout", "request_timeout", SECONDS),
    wait_limit("blocking_timeout"),
];

pub(super) const SPRING_REDIS: &[OwnName] = &[named("expireAfter", "lease", MILLISECONDS)];

pub(super) const SPRING_JDBC: &[OwnName] =
    &[named("timeToLive", "lease", MILLISECONDS), named("idleBetweenTries", "retry", TYPED)];

pub(super) const DISTRIBUTED_LOCK: &[OwnName] = &[
    named("Expiry", "lease", TYPED),
    named("ExtensionCadence", "renew_every", TYPED),
    named("BusyWaitSleepTime", "retry", TYPED),
];

pub(super) const REDISLOCK: &[OwnName] = &[named("ttl", "lease", TYPED)];

pub(super) const POTTERY: &[OwnName] = &[named("auto_release_time", "lease", SECONDS)];

pub(super) const REDSYNC: &[OwnName] =
    &[named("WithExpiry", "lease", TYPED), named("WithRetryDelay", "retry", TYPED), wait_limit("WithTries")];

pub(super) const NODE_REDLOCK: &[OwnName] = &[
    named("duration", "lease", MILLISECONDS),
    named("retryDelay", "retry", MILLISECONDS),
    wait_limit("retryCount"),
];

pub(super) const REDLOCK_GEM: &[OwnName] = &[
    named("ttl", "lease", MILLISECONDS),
    named("retry_delay", "retry", MILLISECONDS),
    wait_limit("retry_count"),
    named("redis_timeout", "redlock_timeout", SECONDS),
];

pub(super) const REFERENCE_REDLOCK: &[OwnName] = &[named("ttl", "lease", MILLISECONDS)];

pub(super) const ETCD: &[OwnName] = &[named("TTL", "lease", SECONDS)];

pub(super) const CURATOR: &[OwnName] = &[named("sessionTimeoutMs", "lease", MILLISECONDS)];

pub(super) const CONSUL: &[OwnName] = &[
    named("SessionTTL", "lease", TYPED),
    named("LockDelay", "consul_lock_delay", TYPED),
    wait_limit("LockWaitTime"),
];

pub(super) const CLIENT_GO: &[OwnName] = &[
    named("LeaseDuration", "lease", TYPED),
    // Of the Lease object.
    named("leaseDurationSeconds", "lease", SECONDS),
    named("RenewDeadline", "renew_deadline", TYPED),
    named("RetryPeriod", "renew_every", TYPED),
    named("ReleaseOnCancel", "on_sigterm", Notation::Switch("release", "exit")),
];

/// The builder takes the unit of its numbers from `withTimeUnit`.
pub(super) const DYNAMODB: &[OwnName] = &[
    named("leaseDuration", "lease", TYPED),
    named("heartbeatPeriod", "renew_every", TYPED),
    named("refreshPeriod", "retry", TYPED),
    named("additionalTimeToWaitForLock", "dynamodb_additional_wait", TYPED),
    named("shouldSkipBlockingWait", "dynamodb_skip_blocking_wait", Notation::Switch("on", "off")),
];
