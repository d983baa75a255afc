//! The interface of a lock service and its client library.
//!
//! A model implements [`Service`] and [`Lock`]. The application code that *uses* the library (lease checks,
//! renewals, giving up) is shared by all locks and lives in [`crate::client::session`].

use std::future::{Future, Pending};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, CheckDepth, Decider, Hold, LockId, OpId, TokenOrigin, WorkerId};
use fencepost_sim::{FaultEvent, Message, Node, World};

use crate::base::fault_targets::FaultTargets;
use crate::base::rpc::{NoReply, Replied, Rpc, Traced};
use crate::base::setting::Setting;
use crate::client::profile::Profile;
use crate::harness::config::RunConfig;
use crate::harness::run::{Hooks, RunOutput};
use crate::recording::lull::{Lull, Poll};
use crate::recording::recorder::{Recorder, WorkerRecorder};
use crate::resources::access::{AnyAccess, ResourceAccess};

/// A catalogue entry for a lock. Each client variant is a separate lock.
#[derive(Clone, Copy, Debug)]
pub struct LockInfo {
    /// The name, of the form `family[-variant]`.
    pub name: &'static str,
    /// The lock service, which other variants may share.
    pub family: &'static Family,
    /// A one-line description.
    pub summary: &'static str,
    /// Whether a grant comes with a fencing token.
    pub tokens: bool,
    /// The lease check that the client performs before it writes.
    pub check: CheckDepth,
    /// Whether the client renews the lease.
    pub renews: bool,
    /// The application's misuse of a correct library, if any.
    pub misuse: Option<ClientMisuse>,
    /// The location of the protected data.
    pub data: DataPlacement,
    /// The lock's own profile, or `None` for the one that its family derives.
    pub profile: Option<&'static Profile>,
}

/// Leaves out the profile, so that a lock equals its entry in the catalogue.
impl PartialEq for LockInfo {
    fn eq(&self, other: &Self) -> bool {
        let fields = |lock: &Self| {
            (
                lock.name,
                lock.family,
                lock.summary,
                lock.tokens,
                lock.check,
                lock.renews,
                lock.misuse,
                lock.data,
            )
        };
        fields(self) == fields(other)
    }
}

impl Eq for LockInfo {}

impl LockInfo {
    /// Returns the entry of a lock with tokens, whose client renews its lease and checks its deadline before each write.
    pub(crate) const fn new(family: &'static Family, name: &'static str, summary: &'static str) -> LockInfo {
        let (check, data) = (CheckDepth::BeforeWrite, DataPlacement::Separate);
        LockInfo {
            name,
            family,
            summary,
            tokens: true,
            check,
            renews: true,
            misuse: None,
            data,
            profile: None,
        }
    }

    /// Returns the properties that the lock declares.
    pub fn profile(&self) -> Profile {
        self.profile.copied().unwrap_or_else(|| (self.family.profile)(self))
    }

    /// Gives the lock a profile of its own, which lives as long as the process.
    #[must_use]
    pub fn with_profile(self, profile: Profile) -> LockInfo {
        LockInfo { profile: Some(Box::leak(Box::new(profile))), ..self }
    }
}

/// The location of the data that a lock protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DataPlacement {
    /// On a separate server that is unaware of the lock.
    Separate,
    /// In the lock service's own store, but accessed independently of the lock.
    Colocated,
    /// In the lock service's own store, which rejects a holder's changes once another client has the lock.
    WithLock,
}

/// An application bug that is possible with any lock library. The shared client runtime implements these.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientMisuse {
    /// A failed renewal stops all further renewals of that grant (redisson/redisson#775).
    ErrorEndsRenewal,
    /// A failed renewal leaves stale state behind, so the client does not renew later grants either
    /// (redisson/redisson#2515).
    ErrorEndsAllRenewals,
    /// The client tracks its deadline on the wall clock, which can be stepped.
    WallClock,
    /// The first client uses a different lock name, as after a typo or during a deployment that renames the
    /// lock.
    AnotherName,
    /// The client reads before it acquires the lock, and does not read again (liquibase/liquibase#2816).
    ReadsFirst,
    /// The client relies on a loss notification and never checks its deadline (hashicorp/consul#18271).
    OnlyListens,
    /// The client finishes its job after being notified to stop (hashicorp/consul#9788, cilium/cilium#42920).
    FinishesFirst,
    /// The client does not check its deadline while a renewal is in flight (kubernetes/kubernetes#44887).
    WaitsForRenewal,
}

/// A lock service together with all of its client variants.
#[derive(Clone, Copy, Debug)]
pub struct Family {
    /// The name by which `--lock` selects all locks of the family.
    pub name: &'static str,
    /// The fault targets of the service.
    pub fault_targets: &'static FaultTargets,
    /// The settings specific to this family.
    pub settings: &'static [Setting],
    /// Derives the profile of one of its locks.
    pub profile: fn(&LockInfo) -> Profile,
    /// The entry point: [`run_with`](crate::harness::run::run_with), instantiated for the family's
    /// [`Service`].
    pub run: fn(&RunConfig, Hooks) -> RunOutput,
}

impl PartialEq for Family {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Family {}

/// The context of one acquire, renewal or release. Requests sent through it are attributed to that operation
/// in the history.
#[derive(Clone, Debug)]
pub struct RequestContext {
    recorder: Rc<Recorder>,
    worker: WorkerId,
    op: OpId,
    /// The monotonic time at which a timer of the client changes what the next poll does.
    due_ns: Option<u64>,
    /// The client's ID for the grant, like the random value of a Redis lock.
    pub hold: Hold,
    /// The requested lease duration.
    pub lease: Duration,
}

impl RequestContext {
    /// Creates the context of the operation `op`, whose invocation `recorder` has recorded.
    pub fn new(recorder: &WorkerRecorder, op: OpId, hold: Hold, lease: Duration) -> Self {
        let (recorder, worker) = (recorder.recorder().clone(), recorder.worker());
        RequestContext { recorder, worker, op, due_ns: None, hold, lease }
    }

    /// Notes that a poll at this monotonic time can have another result, although nothing else happens until then.
    pub(crate) fn poll_again_at(&mut self, due_ns: u64) {
        self.due_ns = Some(self.due_ns.map_or(due_ns, |earlier_ns| earlier_ns.min(due_ns)));
    }

    /// Notes the state of the run before a poll.
    pub(crate) fn begin_poll(&self) -> Poll {
        self.lull().poll(self.op)
    }

    pub(crate) fn lull(&self) -> &Lull {
        &self.recorder.lull
    }

    /// Skips the polls, at most `interval` apart, that would be refused like the last one because nothing happens.
    pub(crate) async fn skip_idle_polls(&mut self, node: &Node, interval: Duration) {
        let due = self.due_ns.take().map(|ns| Duration::from_nanos(ns.saturating_sub(node.monotonic_ns())));
        let lull = self.lull();
        let spare = lull.spare_time(interval, self.lease).map(|spare| spare.min(due.unwrap_or(spare)));
        let Some(spare) = spare.filter(|spare| *spare > interval) else { return };
        // Boxed, because its state would enlarge the future of every acquire.
        _ = Box::pin(node.timeout(spare, lull.next_event())).await;
        // The next poll would have been anywhere in its interval.
        node.sleep(node.draw_duration(Duration::ZERO..=interval)).await;
    }

    /// Sends a request to a lock server and waits for the response.
    ///
    /// # Errors
    /// Fails if the connection cannot be established, breaks or times out.
    pub fn call<T, In>(
        &self,
        server: &Rpc<Traced<T>, In>,
        request: T,
    ) -> impl Future<Output = Result<Replied<In>, NoReply>>
    where
        T: Send + 'static,
        In: Message,
    {
        server.call(self.header().with_request(request))
    }

    /// Returns the tracing header for this operation's requests.
    pub fn header(&self) -> Traced<()> {
        Traced { op: self.op, worker: self.worker, hold: Some(self.hold), request: () }
    }

    /// Switches to a new grant ID. Use this when a request with the previous ID may still be granted.
    pub fn use_another_hold(&mut self) {
        self.hold = self.recorder.next_hold();
    }
}

/// A successful acquire, identified by the latest [`RequestContext::hold`]. `W` provides access to the resource.
#[derive(Clone, Debug)]
pub struct Grant<W> {
    /// The fencing token, or `None` if the service issues none.
    pub token: Option<u64>,
    /// The client's monotonic time when it sent the successful request.
    pub sent_ns: u64,
    /// The number of acquire requests and polls that the client made.
    pub attempts: u32,
    /// The party that decided that the lock was granted.
    pub decided_by: Decider,
    /// The holder's access to the resource.
    pub access: W,
}

/// The reason why an acquire failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotGranted {
    /// The service did not respond within the client's retry budget. The lock may have been granted, unless
    /// [`NoReply::is_definite`] holds.
    NoReply(NoReply),
    /// The service returned this non-retryable error and did not grant the lock.
    Rejected(&'static str),
}

impl From<NoReply> for NotGranted {
    fn from(no_reply: NoReply) -> Self {
        match no_reply {
            NoReply::Error(message) => NotGranted::Rejected(message),
            _ => NotGranted::NoReply(no_reply),
        }
    }
}

/// The result of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewed {
    /// The lease was extended.
    Extended {
        /// The client's monotonic time when it sent the request.
        sent_ns: u64,
    },
    /// The client does not own the lock.
    NotOwner,
}

/// A client library, bound to one lock.
pub trait Lock: 'static {
    /// The holder's access to the resource. Use [`OwnConnection`](crate::resources::access::OwnConnection)
    /// unless the lock and the data share a connection.
    type Access: ResourceAccess;

    /// Returns a client for another lock of the service, sharing this client's connections.
    fn for_lock(&self, lock: LockId) -> Self;

    /// Tries to acquire the lock once, without waiting for it. Returns `None` if another client holds it.
    ///
    /// # Errors
    /// Fails if the service rejects the request or does not respond. If the library releases a possible grant
    /// in that case, it does so before returning.
    fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> impl Future<Output = Result<Option<Grant<Self::Access>>, NotGranted>>;

    /// Waits until the lock is granted. A client that polls can delegate to
    /// `Attempts::until_granted`.
    ///
    /// # Errors
    /// Fails if the service rejects the request or the retry budget is exhausted.
    fn acquire(
        &self,
        context: &mut RequestContext,
    ) -> impl Future<Output = Result<Grant<Self::Access>, NotGranted>>;

    /// Extends the lease.
    ///
    /// # Errors
    /// Fails if the client cannot determine whether the lease was extended.
    fn renew(&self, context: &RequestContext) -> impl Future<Output = Result<Renewed, NoReply>>;

    /// Releases the lock. Returns `true` if the client still owned it.
    ///
    /// # Errors
    /// Fails if the client cannot determine whether the lock was released.
    fn release(&self, context: &RequestContext) -> impl Future<Output = Result<bool, NoReply>>;

    /// Returns a future that completes when the lock is lost, or `None` if the library has no loss
    /// notification. The session calls this after each grant and spawns the future.
    fn monitor(&self, _context: &RequestContext) -> Option<impl Future<Output = ()> + 'static> {
        None::<Pending<()>>
    }

    /// Lets the lock expire. The session calls this when the holder stops using the lock without releasing
    /// it.
    fn abandon(&self) {}

    /// Cleans up after a holder that stops because it has lost the lock, or may have. By default, the lock is
    /// [abandoned](Lock::abandon).
    fn step_down(&self) {
        self.abandon();
    }

    /// Returns a future that completes when the library's own schedule calls for a renewal, or `None` to renew after
    /// the configured interval.
    fn renewal_due(&self) -> Option<impl Future<Output = ()>> {
        None::<Pending<()>>
    }

    /// Returns `true` if [`renew`](Lock::renew) can succeed after the lease has expired on the client's
    /// clock. A holder that checks before writing then renews once more before it gives up.
    fn has_grace(&self) -> bool {
        false
    }

    /// Returns `true` if the library knows from local state that the lock is lost.
    fn is_lost(&self) -> bool {
        false
    }

    /// Returns the effective lease duration. Override this if the application cannot choose it.
    fn lease(&self, requested: Duration) -> Duration {
        requested
    }

    /// Returns how long the holder retries each renewal before it stops working, or `None` if it stops when
    /// the lease expires.
    fn renew_deadline(&self) -> Option<Duration> {
        None
    }

    /// Returns `true` if the holder continues the renewal schedule of the session in which it waited. Otherwise
    /// the schedule starts at the grant.
    fn continues_renewals(&self) -> bool {
        false
    }

    /// Returns the clock drift allowance that the library subtracts from the validity time it reports. `None`
    /// means that it reports no validity time, so the full lease applies.
    fn margin(&self, _lease: Duration) -> Option<Duration> {
        None
    }
}

/// A lock service in a simulated world.
pub trait Service: 'static {
    /// The client library.
    type Client: Lock;

    /// Adds the servers to the world. The harness calls this once per run.
    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self;

    /// Creates a client for `lock` on `node`. The harness calls this each time a worker starts.
    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> Self::Client;

    /// Returns the guarantees that the service declares for `lock`.
    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock;

    /// Records the effect of a fault on grants. The harness calls this as soon as a fault begins or ends,
    /// even if no server is running.
    fn on_fault(&self, notice: &FaultEvent);

    /// Creates a worker's connection to data on these servers, or returns `None` if they cannot hold any.
    fn connect_to_data(&self, _node: &Node, _config: &RunConfig) -> Option<AnyAccess> {
        None
    }
}

/// Returns the usual [`Service::declaration`]: a lease of `ttl`, a token with each grant, and no lock-delay.
pub(crate) fn lease_declaration(name: &str, ttl: Duration) -> history::Lock {
    history::Lock {
        name: name.to_owned(),
        service: true,
        ttl_ns: ttl.as_nanos() as u64,
        // The maximum slew rate of an NTP daemon.
        clock_rate_bound_ppm: 500,
        granularity_ns: 0,
        lock_delay_ns: 0,
        by_session: false,
        tokens: TokenOrigin::WithGrant,
    }
}
