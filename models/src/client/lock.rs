//! What a lock service offers and what its client library does.
//!
//! A model implements [`Service`] and [`Lock`]; what a careful or careless *user* of the library does with
//! it – checks, renewals, giving up – is in [`crate::client::session`] and the same for all.

use std::future::{Future, Pending};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{self, CheckDepth, Decider, Hold, LockId, OpId, TokenOrigin, WorkerId};
use fencepost_sim::{Message, Node, Notice, World};

use crate::base::aims::Aims;
use crate::base::rpc::{NoReply, Replied, Rpc, Traced};
use crate::base::setting::Setting;
use crate::harness::config::RunConfig;
use crate::harness::run::{RunOutput, Watcher};
use crate::recording::recorder::{Recorder, Scribe};
use crate::resources::access::Way;

/// A lock as users name it: `family[-variant]`. A client variant is a lock of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LockInfo {
    /// What users call it.
    pub name: &'static str,
    /// The service behind it, which it may share with other variants.
    pub family: &'static Family,
    /// What it is, in one line.
    pub summary: &'static str,
    /// Whether a grant comes with a fencing token.
    pub tokens: bool,
    /// How its client looks whether it still holds the lock before it writes.
    pub check: CheckDepth,
    /// Whether its client renews the lease.
    pub renews: bool,
    /// What its client gets wrong, though the library is right.
    pub slip: Option<Slip>,
    /// Where the data are that it protects.
    pub data: Data,
}

/// Where the data are that a lock protects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Data {
    /// On a server of their own, which knows nothing of the lock.
    Elsewhere,
    /// In the lock's own service; but the way to them is not that of the lock.
    Beside,
    /// The same, and nobody can change them once somebody else has the lock.
    WithLock,
}

/// What users of any lock library get wrong. [`session`](crate::client::session) does it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Slip {
    /// A renewal that fails is the last one under its grant: nobody sends the next (redisson/redisson#775).
    ErrorEndsRenewal,
    /// It is the last one of this client: what was noted down of the old grant keeps the next ones from being renewed
    /// (redisson/redisson#2515).
    ErrorEndsAllRenewals,
    /// The deadline is a time of the wall clock, which can be set.
    WallClock,
    /// The first client takes a lock of another name: during a deployment that renames it, or after a typing error.
    AnotherName,
    /// It reads what its job needs before it takes the lock, and not again (liquibase/liquibase#2816).
    ReadsFirst,
    /// It stops when somebody tells it that the lock is lost, and never looks at the time itself (hashicorp/consul#18271).
    OnlyListens,
    /// Told to stop, it finishes the job first (hashicorp/consul#9788, cilium/cilium#42920).
    FinishesFirst,
    /// While it waits for the answer to a renewal, it does not look at the time (kubernetes/kubernetes#44887).
    WaitsForRenewal,
}

/// A lock service, with all the clients that are written for it.
#[derive(Clone, Copy, Debug)]
pub struct Family {
    /// What `--lock` accepts for all of its locks at once.
    pub name: &'static str,
    /// What a fault can aim at in the service.
    pub aims: &'static Aims,
    /// What only its locks have to set.
    pub settings: &'static [Setting],
    /// Runs one of its locks: [`run_with`](crate::harness::run::run_with) its [`Service`].
    pub run: fn(&RunConfig, Option<Watcher>) -> RunOutput,
}

impl PartialEq for Family {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl Eq for Family {}

/// What a worker wants of its lock: one acquire, renewal or release. Its requests go out through it, so that
/// the records know whose they are.
#[derive(Clone, Debug)]
pub struct Ask {
    recorder: Rc<Recorder>,
    worker: WorkerId,
    op: OpId,
    /// The client's name for the grant: the random value of a Redis lock.
    pub hold: Hold,
    /// How long the grant shall last.
    pub lease: Duration,
}

impl Ask {
    /// What `scribe` has recorded as the operation `op`.
    pub fn new(scribe: &Scribe, op: OpId, hold: Hold, lease: Duration) -> Self {
        Ask { recorder: scribe.recorder().clone(), worker: scribe.worker(), op, hold, lease }
    }

    /// Sends a request to a server of the lock, and waits for the reply.
    ///
    /// # Errors
    /// [`NoReply`].
    pub async fn call<T, In>(&self, server: &Rpc<Traced<T>, In>, request: T) -> Result<Replied<In>, NoReply>
    where
        T: Send + 'static,
        In: Message,
    {
        server.call(self.header().before(request)).await
    }

    /// What a trace header of its requests says.
    pub fn header(&self) -> Traced<()> {
        Traced { op: self.op, worker: self.worker, hold: Some(self.hold), request: () }
    }

    /// Gives the grant another name: what was asked for under the last one may still be granted.
    pub fn use_another_hold(&mut self) {
        self.hold = self.recorder.next_hold();
    }
}

/// A grant under the name that the client has asked for last. `W` is the way to the resource that comes with it.
#[derive(Clone, Debug)]
pub struct Grant<W> {
    /// Its fencing token; absent if the service mints none.
    pub token: Option<u64>,
    /// What the client's monotonic clock showed when the granted request was sent.
    pub sent_ns: u64,
    /// How often the client asked for the lock, or looked whether it is its own.
    pub attempts: u32,
    /// Who decided that the lock is granted.
    pub decided_by: Decider,
    /// How its holder reaches the resource.
    pub way: W,
}

/// Why a client did not get a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotGranted {
    /// For as long as the client has patience, the service did not answer. Whether the lock was granted is
    /// unknown, unless nothing could even be sent.
    NoReply(NoReply),
    /// The service refuses, and will go on refusing: certainly not granted. This is what it says.
    Refused(&'static str),
}

impl From<NoReply> for NotGranted {
    fn from(no_reply: NoReply) -> Self {
        match no_reply {
            NoReply::Error(message) => NotGranted::Refused(message),
            _ => NotGranted::NoReply(no_reply),
        }
    }
}

/// A renewal was answered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Renewed {
    /// The lease runs anew.
    Extended {
        /// What the client's monotonic clock showed when the request was sent.
        sent_ns: u64,
    },
    /// The lock is not the client's.
    NotOwner,
}

/// A client's library for one lock.
pub trait Lock: 'static {
    /// How its holders reach what it protects: [`OwnConnection`](crate::resources::access::OwnConnection), unless the
    /// lock and the data are behind one connection.
    type Way: Way;

    /// The same client, on the same connections, for another lock of the service.
    fn for_lock(&self, lock: LockId) -> Self;

    /// Asks for the lock once, without waiting for anybody. `None`: somebody else has it.
    ///
    /// # Errors
    /// [`NotGranted`]. Whatever may have been granted all the same was given back, as far as the library does that.
    fn try_acquire(
        &self,
        ask: &mut Ask,
    ) -> impl Future<Output = Result<Option<Grant<Self::Way>>, NotGranted>>;

    /// Waits until the lock is granted. A client that polls can delegate to
    /// [`Attempts::until_granted`](super::retry::Attempts::until_granted).
    ///
    /// # Errors
    /// [`NotGranted`].
    fn acquire(&self, ask: &mut Ask) -> impl Future<Output = Result<Grant<Self::Way>, NotGranted>>;

    /// Extends the lease.
    ///
    /// # Errors
    /// [`NoReply`]: whether it was extended is unknown.
    fn renew(&self, ask: &Ask) -> impl Future<Output = Result<Renewed, NoReply>>;

    /// Gives the lock back; says whether it was still the client's.
    ///
    /// # Errors
    /// [`NoReply`]: whether it was given back is unknown.
    fn release(&self, ask: &Ask) -> impl Future<Output = Result<bool, NoReply>>;

    /// What listens on behalf of a holder, if the library has that: it ends when the lock is lost.
    fn monitor(&self, _ask: &Ask) -> Option<impl Future<Output = ()> + 'static> {
        None::<Pending<()>>
    }

    /// Whoever held the lock has stopped to act on it, and does not give it back: from now on it must run out.
    fn abandon(&self) {}

    /// Whether [`renew`](Lock::renew) can still bring something when the lease is over by the client's own clock: then a
    /// holder asks once more before he gives up.
    fn has_grace(&self) -> bool {
        false
    }

    /// Whether the library knows, without asking anybody, that the lock is lost.
    fn is_lost(&self) -> bool {
        false
    }

    /// How long a grant lasts, if its user has no say in that.
    fn lease(&self, asked: Duration) -> Duration {
        asked
    }

    /// For how long a holder tries to renew his lease before he stops, each time that he begins to; absent if he goes by when
    /// the lease ends.
    fn renew_deadline(&self) -> Option<Duration> {
        None
    }

    /// How much of a lease the library keeps back for clocks that do not run alike, if it is the library that tells its
    /// user how long the lock is valid. If it does not, the whole lease counts, as the service has promised it.
    fn margin(&self, _lease: Duration) -> Option<Duration> {
        None
    }
}

/// A lock service in a simulated world.
pub trait Service: 'static {
    /// What its clients use.
    type Client: Lock;

    /// Adds its servers to the world.
    fn start(world: &mut World, recorder: &Rc<Recorder>, config: &RunConfig) -> Self;

    /// The library of a worker that runs on `node`, for one of the service's locks.
    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> Self::Client;

    /// What the service promises of a lock.
    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock;

    /// A fault began or ended: what it did to grants is recorded at once, even if no code of a server runs.
    fn on_fault(&self, notice: &Notice);
}

/// Returns the usual [`Service::declaration`]: a lease of `ttl`, a token with each grant, and no lock-delay.
pub fn lease_declaration(name: &str, ttl: Duration) -> history::Lock {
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
