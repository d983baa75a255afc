//! The ways in which lock libraries treat their requests differently, as data.
//!
//! A library declares a [`RequestPolicy`]. `client/driver.rs`, `client/owner.rs` and the session carry it out.

use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_sim::Keepalive;

/// A client's handling of requests to the lock service, including that of the driver underneath it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestPolicy {
    /// The time for which the client waits for a response.
    pub timeout: Timeout,
    /// The requests that the client sends again if they get no response.
    pub resends: Resends,
    /// The reaction to a broken connection.
    pub reconnect: Reconnect,
    /// The effect of a renewal that ends in an error.
    pub(crate) failed_renewal: FailedRenewal,
    /// The fate of an acquire that got no response, which the service may have granted.
    pub(crate) unanswered_acquire: UnansweredAcquire,
    /// The holders that share an owner value.
    pub owner: OwnerScope,
    /// The TCP keepalive of a Redis driver that no timeout makes reconnect. It ends a connection that the server has lost,
    /// unless data is unacknowledged.
    pub keepalive: Option<Keepalive>,
    /// Whether an acquire waits for a connected replica, on a deployment whose replicas the client knows.
    pub(crate) awaits_replica: bool,
    /// The connection of a Redis driver that keeps it after a timeout, or `None` if a timeout closes it.
    pub(crate) multiplexing: Option<Multiplexing>,
    /// The `TCP_USER_TIMEOUT` of a Redis driver, or `None` to retransmit for as long as the kernel does.
    pub(crate) user_timeout: Option<Duration>,
    /// The number of attempts that one acquire call of the library makes, under [`OwnerScope::Call`].
    pub(crate) attempts_per_call: u32,
    /// Whether renewals go on until a release is confirmed, instead of ending when it is requested.
    pub(crate) renews_until_released: bool,
}

/// A connection that carries all requests of a process. A timeout fails the request and leaves the connection open, so the
/// request may still be executed, and later ones wait behind it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Multiplexing {
    /// The limit on a connection attempt, or `None` to use the request timeout.
    pub(crate) connect_timeout: Option<Duration>,
    /// The silence, in request timeouts, after which the driver reconnects. With `None`, only TCP ends the connection.
    pub(crate) silent_timeouts: Option<u32>,
}

/// The source of a client's request timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timeout {
    /// The application chooses it, so a parameter of the scenario applies.
    Application,
    /// The library has this default.
    After(Duration),
    /// The library waits indefinitely. The application gives up after `give_up_after`.
    Never,
    /// The library derives it from its session or lease.
    Session,
}

/// The requests that a client resends, with the greatest number of resends and the delay before each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resends {
    /// No request.
    Never,
    /// Every request.
    All(u32, Backoff),
    /// Renewals, and other requests only if the server cannot have executed them.
    Renewals(u32, Backoff),
    /// Those that the application's retry policy allows. The model retries an acquire until `give_up_after`.
    Application,
}

/// A random delay whose upper bound doubles with each failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Backoff {
    first: Duration,
    cap: Duration,
    /// The lower bound, as a percentage of the upper one.
    floor_percent: u32,
    /// The most that is added to each delay at random.
    extra: Duration,
}

/// A client's reaction to a broken connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reconnect {
    /// The next request fails, and the one after it reconnects.
    AfterFailure,
    /// A pool replaces a connection that the server has closed before it is used.
    BeforeRequest,
    /// Requests wait in order until the client has reconnected.
    Queues(Backoff),
    /// Like [`Queues`](Self::Queues), and the request that was in flight is sent again.
    Replays(Backoff),
    /// The client moves to another server of the cluster.
    NextServer,
}

/// The effect of a renewal that ends in an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FailedRenewal {
    /// The library does not renew on its own. An application that does is assumed to carry on.
    Manual,
    /// The next renewal is sent as scheduled.
    Continues,
    /// The grant is not renewed again, and the holder is not told. Renewal also stops once the lease has expired on
    /// the holder's wall clock, and a release waits for the renewal in flight. This is ShedLock's keep-alive.
    Stops,
}

/// The fate of an acquire that got no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum UnansweredAcquire {
    /// The client sends a release.
    Released,
    /// The client does nothing, so a grant blocks every client until it expires.
    Left,
    /// A later attempt with the same owner value takes the grant over.
    Resumed,
}

/// The holders that share an owner value, and so pass each other's owner checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnerScope {
    /// Each grant has its own value.
    Grant,
    /// The grants of one thread share a value. A simulated process has one worker thread.
    Thread,
    /// The grants of one process share a value.
    Process,
    /// The grants of one session with the service share a value.
    Session,
    /// All processes on a host share a value. Each simulated client has its own host.
    Host,
    /// All clients share a value, or the library never compares it.
    Shared,
    /// The attempts of one call to acquire share a value, so the cleanup of a failed one can delete a later grant.
    Call,
}

impl RequestPolicy {
    /// The policy of the plain locks, which follow a published algorithm.
    pub const DOCUMENTED: RequestPolicy = RequestPolicy {
        timeout: Timeout::Application,
        resends: Resends::Never,
        reconnect: Reconnect::AfterFailure,
        failed_renewal: FailedRenewal::Continues,
        unanswered_acquire: UnansweredAcquire::Released,
        owner: OwnerScope::Grant,
        keepalive: None,
        awaits_replica: false,
        multiplexing: None,
        user_timeout: None,
        attempts_per_call: 1,
        renews_until_released: false,
    };

    /// Describes each field but the keepalive in a phrase, in the order of their declaration.
    pub fn phrases(&self) -> [String; 6] {
        let timeout = match self.timeout {
            Timeout::Application => "the application sets the timeout".to_owned(),
            Timeout::After(time) => {
                let connection = match self.multiplexing.map(|multiplexing| multiplexing.silent_timeouts) {
                    None => String::new(),
                    Some(None) => " but keeps its connection".to_owned(),
                    Some(Some(count)) => format!(" but reconnects only after {}", in_prose(time * count)),
                };
                format!("times out after {}{connection}", in_prose(time))
            }
            Timeout::Never => "never times out".to_owned(),
            Timeout::Session => "the timeout follows the lease".to_owned(),
        };
        let times = |count, backoff: Backoff| match count {
            1 => "once".to_owned(),
            _ => format!("{count} times, up to {} apart", in_prose(*backoff.delay(count - 1).end())),
        };
        let resends = match self.resends {
            Resends::Never => "does not resend after a timeout".to_owned(),
            Resends::Application => "resends by the application's retry policy".to_owned(),
            Resends::All(count, backoff) => format!("resends a request {}", times(count, backoff)),
            Resends::Renewals(count, backoff) => format!("resends a renewal {}", times(count, backoff)),
        };
        let reconnect = match self.reconnect {
            Reconnect::AfterFailure => "reconnects after a failed request",
            Reconnect::BeforeRequest => "reconnects before a request",
            Reconnect::Queues(_) => "queues requests until it has reconnected",
            Reconnect::Replays(_) => "queues and replays requests until it has reconnected",
            Reconnect::NextServer => "moves to another server",
        };
        let failed_renewal = match self.failed_renewal {
            FailedRenewal::Manual => "renewal is left to the application",
            FailedRenewal::Continues if self.renews_until_released => {
                "renewal survives an error and a failed release"
            }
            FailedRenewal::Continues => "renewal survives an error",
            FailedRenewal::Stops => "an error ends renewal",
        };
        let unanswered_acquire = match self.unanswered_acquire {
            UnansweredAcquire::Released => "releases an unanswered acquire",
            UnansweredAcquire::Left => "leaves an unanswered acquire in place",
            UnansweredAcquire::Resumed => "takes over its own unanswered acquire",
        };
        let owner = match self.owner {
            OwnerScope::Grant => "one owner value per grant",
            OwnerScope::Thread => "one owner value per thread",
            OwnerScope::Process => "one owner value per process",
            OwnerScope::Session => "one owner value per session",
            OwnerScope::Host => "one owner value per host",
            OwnerScope::Shared => "no effective owner check",
            OwnerScope::Call => "one owner value for all attempts of a call",
        };
        [timeout, resends, reconnect.into(), failed_renewal.into(), unanswered_acquire.into(), owner.into()]
    }
}

impl Backoff {
    /// Creates a delay of `first_ms` that doubles up to `cap_ms`.
    pub const fn doubling_ms(first_ms: u64, cap_ms: u64) -> Backoff {
        Backoff {
            first: Duration::from_millis(first_ms),
            cap: Duration::from_millis(cap_ms),
            floor_percent: 100,
            extra: Duration::ZERO,
        }
    }

    /// Draws each delay from `percent` of its value upwards.
    #[must_use]
    pub const fn jittered_from(self, percent: u32) -> Backoff {
        Backoff { floor_percent: percent, ..self }
    }

    /// Adds up to `extra_ms` to each delay at random.
    pub(crate) const fn plus_up_to_ms(self, extra_ms: u64) -> Backoff {
        Backoff { extra: Duration::from_millis(extra_ms), ..self }
    }

    /// Returns the range of the delay that follows `earlier` other delays.
    pub(crate) fn delay(self, earlier: u32) -> RangeInclusive<Duration> {
        let longest = self.first.saturating_mul(1 << earlier.min(31)).min(self.cap);
        longest * self.floor_percent / 100..=longest + self.extra
    }
}

fn in_prose(time: Duration) -> String {
    match time.as_millis() {
        ms if ms.is_multiple_of(1_000) => format!("{} s", ms / 1_000),
        ms => format!("{ms} ms"),
    }
}

/// A step in which a library departs from the lock that models it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Variation {
    /// Reads the token counter with a `GET` after the acquire has incremented it.
    ReadsToken,
    /// Proceeds as soon as a majority of servers succeeds, but waits for all of them before it reports a failure.
    StopsAtMajority,
    /// Limits each round of an acquire to `redlock_timeout`.
    Deadline {
        /// Whether the limit interrupts the wait for a response. It always ends connection attempts and resends.
        interrupts: bool,
    },
    /// Claims a lease row with one `UPDATE`, without locking it first.
    SingleUpdate,
    /// Like `SingleUpdate`, but releases by writing the current time, and renews only an unexpired lease.
    LockUntil,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backoff_doubles_up_to_its_cap() {
        let ms = Duration::from_millis;
        let delays =
            [0, 1, 2, 99].map(|earlier| Backoff::doubling_ms(1_000, 2_000).jittered_from(50).delay(earlier));
        assert_eq!(
            delays,
            [ms(500)..=ms(1_000), ms(1_000)..=ms(2_000), ms(1_000)..=ms(2_000), ms(1_000)..=ms(2_000)]
        );
    }
}
