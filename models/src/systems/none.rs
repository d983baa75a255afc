//! The unlocked baseline: every acquire succeeds immediately.

use std::rc::Rc;

use fencepost_checker::history::{self, CheckDepth, Decider, LockId, TokenOrigin};
use fencepost_sim::{FaultEvent, Node, World};

use crate::base::fault_targets::FaultTargets;
use crate::base::rpc::NoReply;
use crate::client::lock::{
    DataPlacement, Family, Grant, Lock, LockInfo, NotGranted, Renewed, RequestContext, Service,
};
use crate::client::profile::{Lifetime, Profile};
use crate::harness::config::RunConfig;
use crate::harness::run::run_with;
use crate::recording::recorder::Recorder;
use crate::resources::access::OwnConnection;

/// A family without servers, settings or fault targets.
const FAMILY: Family = Family {
    name: "none",
    fault_targets: &FaultTargets::NOTHING,
    settings: &[],
    profile,
    run: run_with::<NoService>,
};

/// The baseline.
pub const LOCKS: &[LockInfo] = &[LockInfo {
    name: "none",
    family: &FAMILY,
    summary: "no lock at all: the baseline",
    tokens: false,
    check: CheckDepth::None,
    renews: false,
    profile: None,
    misuse: None,
    data: DataPlacement::Separate,
}];

/// Returns the profile of one of the [`LOCKS`].
pub(crate) fn profile(_: &LockInfo) -> Profile {
    Profile::new(Lifetime::Unlimited)
}

/// A lock service without servers.
#[derive(Debug)]
pub struct NoService;

/// A client that does not lock.
#[derive(Clone, Debug)]
pub struct NoLock {
    node: Node,
}

impl Service for NoService {
    type Client = NoLock;

    fn start(_: &mut World, _: &Rc<Recorder>, _: &RunConfig) -> Self {
        NoService
    }

    fn client(&self, node: &Node, _: LockId, _: &RunConfig) -> NoLock {
        NoLock { node: node.clone() }
    }

    fn declaration(&self, _: LockId, config: &RunConfig) -> history::Lock {
        history::Lock {
            name: config.lock.name.to_owned(),
            service: false,
            ttl_ns: 0,
            clock_rate_bound_ppm: 0,
            granularity_ns: 0,
            lock_delay_ns: 0,
            by_session: false,
            tokens: TokenOrigin::None,
        }
    }

    fn on_fault(&self, _: &FaultEvent) {}
}

impl Lock for NoLock {
    type Access = OwnConnection;

    fn for_lock(&self, _: LockId) -> Self {
        self.clone()
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        self.acquire(context).await.map(Some)
    }

    async fn acquire(&self, _: &mut RequestContext) -> Result<Grant<OwnConnection>, NotGranted> {
        Ok(Grant {
            token: None,
            sent_ns: self.node.monotonic_ns(),
            attempts: 0,
            decided_by: Decider::Client,
            access: OwnConnection,
        })
    }

    async fn renew(&self, _: &RequestContext) -> Result<Renewed, NoReply> {
        Ok(Renewed::Extended { sent_ns: self.node.monotonic_ns() })
    }

    async fn release(&self, _: &RequestContext) -> Result<bool, NoReply> {
        Ok(true)
    }
}
