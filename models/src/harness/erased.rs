//! Type erasure for services and locks.
//!
//! The public traits are not dyn-compatible, and the client runtime is generic over them. These adapters let
//! the compiler instantiate that runtime once instead of once per lock family. They cost one allocation per
//! operation and add no suspension points, so they do not affect scheduling.

use std::future::Future;
use std::time::Duration;

use fencepost_checker::history::{self, LockId};
use fencepost_sim::{FaultEvent, Node};
use futures_util::future::LocalBoxFuture;

use super::config::RunConfig;
use crate::base::rpc::NoReply;
use crate::client::lock::{Grant, Lock, NotGranted, Renewed, RequestContext, Service};
use crate::resources::access::{AnyAccess, ResourceAccess};

type Call<'a, T, E> = LocalBoxFuture<'a, Result<T, E>>;

/// The dyn-compatible form of a started [`Service`].
pub(super) trait DynService {
    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> AnyLock;
    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock;
    fn on_fault(&self, notice: &FaultEvent);
    fn connect_to_data(&self, node: &Node, config: &RunConfig) -> Option<AnyAccess>;
}

impl<S: Service> DynService for S {
    fn client(&self, node: &Node, lock: LockId, config: &RunConfig) -> AnyLock {
        AnyLock::new(Service::client(self, node, lock, config))
    }

    fn declaration(&self, lock: LockId, config: &RunConfig) -> history::Lock {
        let declared = Service::declaration(self, lock, config);
        let tokens = if config.discards_tokens() { history::TokenOrigin::None } else { declared.tokens };
        history::Lock { tokens, ..declared }
    }

    fn connect_to_data(&self, node: &Node, config: &RunConfig) -> Option<AnyAccess> {
        Service::connect_to_data(self, node, config)
    }

    fn on_fault(&self, notice: &FaultEvent) {
        Service::on_fault(self, notice);
    }
}

/// A [`Lock`] of any type.
pub(super) struct AnyLock {
    lock: Box<dyn DynLock>,
    /// A second client, through which a mistaken application releases.
    releaser: Option<Box<dyn DynLock>>,
}

impl AnyLock {
    fn new(lock: impl Lock) -> AnyLock {
        AnyLock { lock: Box::new(lock), releaser: None }
    }

    /// Sends each release through `other`, which has its own connection.
    pub(super) fn releasing_through(self, other: AnyLock) -> AnyLock {
        AnyLock { releaser: Some(other.lock), ..self }
    }
}

trait DynLock {
    fn for_lock(&self, lock: LockId) -> AnyLock;
    fn try_acquire<'a>(
        &'a self,
        context: &'a mut RequestContext,
    ) -> Call<'a, Option<Grant<AnyAccess>>, NotGranted>;
    fn acquire<'a>(&'a self, context: &'a mut RequestContext) -> Call<'a, Grant<AnyAccess>, NotGranted>;
    fn renew<'a>(&'a self, context: &'a RequestContext) -> Call<'a, Renewed, NoReply>;
    fn release<'a>(&'a self, context: &'a RequestContext) -> Call<'a, bool, NoReply>;
    fn monitor(&self, context: &RequestContext) -> Option<LocalBoxFuture<'static, ()>>;
    fn abandon(&self);
    fn step_down(&self);
    fn renewal_due(&self) -> Option<LocalBoxFuture<'_, ()>>;
    fn has_grace(&self) -> bool;
    fn is_lost(&self) -> bool;
    fn lease(&self, requested: Duration) -> Duration;
    fn renew_deadline(&self) -> Option<Duration>;
    fn continues_renewals(&self) -> bool;
    fn margin(&self, lease: Duration) -> Option<Duration>;
}

impl<L: Lock> DynLock for L {
    fn for_lock(&self, lock: LockId) -> AnyLock {
        AnyLock::new(Lock::for_lock(self, lock))
    }

    fn try_acquire<'a>(
        &'a self,
        context: &'a mut RequestContext,
    ) -> Call<'a, Option<Grant<AnyAccess>>, NotGranted> {
        Box::pin(async { Ok(Lock::try_acquire(self, context).await?.map(erase)) })
    }

    fn acquire<'a>(&'a self, context: &'a mut RequestContext) -> Call<'a, Grant<AnyAccess>, NotGranted> {
        Box::pin(async { Lock::acquire(self, context).await.map(erase) })
    }

    fn renew<'a>(&'a self, context: &'a RequestContext) -> Call<'a, Renewed, NoReply> {
        Box::pin(Lock::renew(self, context))
    }

    fn release<'a>(&'a self, context: &'a RequestContext) -> Call<'a, bool, NoReply> {
        Box::pin(Lock::release(self, context))
    }

    fn monitor(&self, context: &RequestContext) -> Option<LocalBoxFuture<'static, ()>> {
        Some(Box::pin(Lock::monitor(self, context)?))
    }

    fn abandon(&self) {
        Lock::abandon(self);
    }

    fn step_down(&self) {
        Lock::step_down(self);
    }

    fn renewal_due(&self) -> Option<LocalBoxFuture<'_, ()>> {
        Some(Box::pin(Lock::renewal_due(self)?))
    }

    fn has_grace(&self) -> bool {
        Lock::has_grace(self)
    }

    fn is_lost(&self) -> bool {
        Lock::is_lost(self)
    }

    fn lease(&self, requested: Duration) -> Duration {
        Lock::lease(self, requested)
    }

    fn renew_deadline(&self) -> Option<Duration> {
        Lock::renew_deadline(self)
    }

    fn continues_renewals(&self) -> bool {
        Lock::continues_renewals(self)
    }

    fn margin(&self, lease: Duration) -> Option<Duration> {
        Lock::margin(self, lease)
    }
}

// A method left at its default would silently ignore the wrapped lock.
#[deny(clippy::missing_trait_methods)]
impl Lock for AnyLock {
    type Access = AnyAccess;

    fn for_lock(&self, lock: LockId) -> AnyLock {
        self.lock.for_lock(lock)
    }

    async fn try_acquire(
        &self,
        context: &mut RequestContext,
    ) -> Result<Option<Grant<AnyAccess>>, NotGranted> {
        self.lock.try_acquire(context).await
    }

    async fn acquire(&self, context: &mut RequestContext) -> Result<Grant<AnyAccess>, NotGranted> {
        self.lock.acquire(context).await
    }

    async fn renew(&self, context: &RequestContext) -> Result<Renewed, NoReply> {
        self.lock.renew(context).await
    }

    async fn release(&self, context: &RequestContext) -> Result<bool, NoReply> {
        self.releaser.as_ref().unwrap_or(&self.lock).release(context).await
    }

    fn monitor(&self, context: &RequestContext) -> Option<impl Future<Output = ()> + 'static> {
        self.lock.monitor(context)
    }

    fn abandon(&self) {
        self.lock.abandon();
    }

    fn step_down(&self) {
        self.lock.step_down();
    }

    fn renewal_due(&self) -> Option<impl Future<Output = ()>> {
        self.lock.renewal_due()
    }

    fn has_grace(&self) -> bool {
        self.lock.has_grace()
    }

    fn is_lost(&self) -> bool {
        self.lock.is_lost()
    }

    fn lease(&self, requested: Duration) -> Duration {
        self.lock.lease(requested)
    }

    fn renew_deadline(&self) -> Option<Duration> {
        self.lock.renew_deadline()
    }

    fn continues_renewals(&self) -> bool {
        self.lock.continues_renewals()
    }

    fn margin(&self, lease: Duration) -> Option<Duration> {
        self.lock.margin(lease)
    }
}

fn erase(grant: Grant<impl ResourceAccess>) -> Grant<AnyAccess> {
    let Grant { token, sent_ns, attempts, decided_by, access } = grant;
    Grant { token, sent_ns, attempts, decided_by, access: AnyAccess::new(access) }
}
