//! The leader election of client-go.
//!
//! Source: `tools/leaderelection/leaderelection.go` of kubernetes/client-go. Everybody who wants to lead
//!
//! 1. reads the Lease object, and notes when he first saw it as it is, by his own clock;
//! 2. waits while it has a holder and he has not seen it unchanged for *LeaseDuration*. The times in the object, written by
//!    others, he never compares with his clock;
//! 3. writes himself into it, if nobody else has changed it meanwhile.
//!
//! The holder writes it anew after each *RetryPeriod*. If that fails he tries again until *RenewDeadline* is over, and stops. By
//! default the three are 15, 2 and 10 s, and here the same shares of the lease (with `renewals = 7`). So a holder stops 12 s
//! after his last success, and 3 s before anybody can take his place; unless he was stopped between two renewals. Then
//! *RenewDeadline* begins when he runs again, and until it is over he leads beside the next one: nothing keeps him from it, as
//! the package says itself.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Decider, Hold, LockId};
use fencepost_sim::{Node, NodeId};

use super::api::{Request, Response};
use super::names::lease_name;
use super::objects::{Lease, Spec, Text, Update};
use super::{SERVICE, UNBOUNDED};
use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::Endpoints;
use crate::client::lock::{Ask, Grant, Lock, NotGranted, Renewed};
use crate::client::retry::Attempts;
use crate::harness::config::RunConfig;
use crate::resources::access::OwnConnection;

const AN_HOUR: Duration = Duration::from_secs(3600);

/// A client's lock.
#[derive(Clone, Debug)]
pub struct LeaseLock {
    node: Node,
    endpoints: Rc<Endpoints<Request, Response>>,
    name: Text,
    lease_duration: Duration,
    retry_period: Duration,
    renew_deadline: Option<Duration>,
    patience: Duration,
    observed: Rc<Observed>,
}

/// What a client has seen of the object.
#[derive(Debug, Default)]
struct Observed {
    /// `observedRecord` and `observedTime`.
    record: RefCell<Option<Lease>>,
    time_ns: Cell<u64>,
    /// The names under which he may have written himself into it, without an answer.
    unanswered: RefCell<Vec<Hold>>,
}

/// An object that the client has written, and what his clock showed when he sent it.
type Written = (Lease, u64);

impl LeaseLock {
    pub(super) fn new(node: &Node, servers: &[NodeId], lock: LockId, config: &RunConfig) -> Self {
        let renew_deadline = config.lease * 2 / 3;
        // Since Kubernetes 1.20. Before, a client waited for as long as the connection stood, and looked at the time afterwards.
        let is_bounded = config.lock.name != UNBOUNDED;
        let timeout = if is_bounded { renew_deadline / 2 } else { AN_HOUR };
        LeaseLock {
            node: node.clone(),
            endpoints: Rc::new(Endpoints::new(node, servers, SERVICE, timeout)),
            name: lease_name(lock),
            lease_duration: config.lease,
            retry_period: config.lease * 2 / 15,
            renew_deadline: is_bounded.then_some(renew_deadline),
            patience: config.give_up_after,
            observed: Rc::default(),
        }
    }

    /// `tryAcquireOrRenew`, of one who does not lead.
    async fn try_lead(&self, ask: &mut Ask) -> Result<Option<Written>, NoReply> {
        let lease = self.get(&ask.header()).await?;
        if let Some(Lease { spec: Spec { holder: Some(holder), duration, .. }, .. }) = lease {
            if self.observed.unanswered.borrow().contains(&holder) {
                // `IsLeader`: he is it, and has not heard of it.
                ask.hold = holder;
            } else if self.node.monotonic_ns() < self.observed.time_ns.get() + duration.as_nanos() as u64 {
                return Ok(None);
            }
        }
        let resource_version = lease.map_or(0, |lease| lease.resource_version);
        let written = self.update(&ask.header(), resource_version, Some(ask.hold), self.lease_duration).await;
        match written {
            Ok(Some(_)) => self.observed.unanswered.borrow_mut().clear(),
            Ok(None) => {}
            Err(_) => self.observed.unanswered.borrow_mut().push(ask.hold),
        }
        written
    }

    /// Writes the object anew for as long as it is the client's. If another request of his was faster, he begins again.
    async fn rewrite(
        &self,
        ask: &Ask,
        holder: Option<Hold>,
        lasts: Duration,
    ) -> Result<Option<Written>, NoReply> {
        let header = ask.header();
        while let Some(lease) = self.get(&header).await?.filter(|lease| lease.spec.holder == header.hold) {
            let written = self.update(&header, lease.resource_version, holder, lasts).await?;
            if written.is_some() {
                return Ok(written);
            }
        }
        Ok(None)
    }

    async fn get(&self, header: &Traced<()>) -> Result<Option<Lease>, NoReply> {
        let found = self.endpoints.ask(header, Request::Get(self.name.clone())).await?;
        let Response::Found(lease) = found.reply else { return Err(NoReply::TimedOut) };
        self.observe(&lease);
        Ok(lease)
    }

    /// Replaces the object, if nobody has changed it since it had this version.
    async fn update(
        &self,
        header: &Traced<()>,
        resource_version: u64,
        holder: Option<Hold>,
        duration: Duration,
    ) -> Result<Option<Written>, NoReply> {
        let spec = Spec { holder, duration, by: header.by() };
        let update = Update { name: self.name.clone(), resource_version, spec };
        let replied = self.endpoints.ask(header, Request::Update(update)).await?;
        let Response::Updated(Some(lease)) = replied.reply else { return Ok(None) };
        self.observe(&Some(lease.clone()));
        Ok(Some((lease, replied.sent_ns)))
    }

    fn observe(&self, lease: &Option<Lease>) {
        if *self.observed.record.borrow() != *lease {
            self.observed.record.replace(lease.clone());
            self.observed.time_ns.set(self.node.monotonic_ns());
        }
    }
}

impl Lock for LeaseLock {
    type Way = OwnConnection;

    fn for_lock(&self, lock: LockId) -> Self {
        LeaseLock { name: lease_name(lock), observed: Rc::default(), ..self.clone() }
    }

    async fn try_acquire(&self, ask: &mut Ask) -> Result<Option<Grant<OwnConnection>>, NotGranted> {
        let written = self.try_lead(ask).await?;
        Ok(written.map(|(lease, sent_ns)| {
            let (token, decided_by, way) = (Some(lease.since_version), Decider::Server, OwnConnection);
            Grant { token, sent_ns, attempts: 1, decided_by, way }
        }))
    }

    /// `wait.JitterUntil(…, RetryPeriod, JitterFactor)`: up to 2.2 times the period.
    async fn acquire(&self, ask: &mut Ask) -> Result<Grant<OwnConnection>, NotGranted> {
        let retry = self.retry_period..=self.retry_period * 11 / 5;
        Attempts::new(&self.node, retry, self.patience).until_granted(self, ask).await
    }

    /// `tryAcquireOrRenew`, of one who leads. That somebody else does is to him an error like any other.
    async fn renew(&self, ask: &Ask) -> Result<Renewed, NoReply> {
        let written = self.rewrite(ask, Some(ask.hold), self.lease_duration).await?;
        let (_, sent_ns) = written.ok_or(NoReply::Error("somebody else is its holder"))?;
        Ok(Renewed::Extended { sent_ns })
    }

    fn renew_deadline(&self) -> Option<Duration> {
        self.renew_deadline
    }

    /// `tryRelease`: an object without a holder, which lasts a second.
    async fn release(&self, ask: &Ask) -> Result<bool, NoReply> {
        Ok(self.rewrite(ask, None, Duration::from_secs(1)).await?.is_some())
    }

    /// What *RetryPeriod* and *RenewDeadline* leave of it.
    fn margin(&self, lease: Duration) -> Option<Duration> {
        Some(lease / 5)
    }
}
