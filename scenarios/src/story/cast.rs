//! Looks up the display names and properties of a run's workers, nodes, locks and resources in its history's header.
//!
//! A lock or resource ID of `None` selects the first one.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_checker::history::{
    Entry, Event, FenceMode, FencePromise, Header, Lock, LockId, NodeId, Resource, ResourceId, TokenOrigin,
    Worker, WorkerId,
};
use fencepost_reports::wording::enumeration;

/// Longer names are truncated to fit the actor column.
const NAME_LENGTH_MAX: usize = 24;

/// The participants of a run. IDs that are missing from the header get fallback names.
pub(super) struct Cast<'a> {
    header: &'a Header,
    /// The servers of each lock that appear in the history.
    servers: BTreeMap<LockId, BTreeSet<NodeId>>,
    /// Whether the service has several servers, even if the history names only one.
    is_cluster: bool,
}

impl<'a> Cast<'a> {
    pub(super) fn new(header: &'a Header, entries: &[Entry], is_cluster: bool) -> Self {
        let mut servers = BTreeMap::<_, BTreeSet<_>>::new();
        for entry in entries {
            let (lock, server) = match &entry.event {
                Event::Grant(tenure) | Event::Renew(tenure) => (tenure.lock, tenure.server),
                Event::Authority(authority) => (authority.lock, authority.server),
                _ => continue,
            };
            servers.entry(lock).or_default().insert(server);
        }
        Cast { header, servers, is_cluster }
    }

    pub(super) fn worker(&self, worker: WorkerId) -> String {
        let known = self.header.workers.get(worker.0 as usize);
        known.map_or_else(|| format!("worker\u{a0}{worker}"), |worker| clean(&worker.name))
    }

    pub(super) fn workers(&self, workers: &[WorkerId]) -> String {
        let names: Vec<String> = workers.iter().map(|&worker| self.worker(worker)).collect();
        enumeration(&names)
    }

    /// Returns a worker's declaration in the header, which says how it renews and checks its lease.
    pub(super) fn policy(&self, worker: WorkerId) -> Option<&'a Worker> {
        self.header.workers.get(worker.0 as usize)
    }

    pub(super) fn machine_of(&self, worker: WorkerId) -> Option<NodeId> {
        self.policy(worker).map(|worker| worker.node)
    }

    /// Returns the workers that run on `node`.
    pub(super) fn workers_on(&self, node: NodeId) -> Vec<WorkerId> {
        let workers = (0..).zip(&self.header.workers);
        workers.filter(|(_, worker)| worker.node == node).map(|(id, _)| WorkerId(id)).collect()
    }

    /// Returns the name of a node, or of its worker if it has exactly one.
    pub(super) fn machine(&self, node: NodeId) -> String {
        match (self.workers_on(node).as_slice(), self.header.nodes.get(node.0 as usize)) {
            (&[worker], _) => self.worker(worker),
            (_, Some(name)) => clean(name),
            (_, None) => format!("node\u{a0}{node}"),
        }
    }

    pub(super) fn lock(&self, lock: Option<LockId>) -> Option<&'a Lock> {
        self.header.locks.get(lock.unwrap_or_default().0 as usize)
    }

    /// Returns `false` for the unlocked baseline, in which acquiring is a no-op.
    pub(super) fn has_service(&self, lock: Option<LockId>) -> bool {
        self.lock(lock).is_none_or(|lock| lock.service)
    }

    /// Returns `true` if the lock expires a fixed time after each grant or renewal.
    pub(super) fn is_lease(&self, lock: Option<LockId>) -> bool {
        self.lock(lock).is_none_or(|lock| lock.ttl_ns > 0 && !lock.by_session)
    }

    /// Returns `true` if the lock lasts as long as its holder's session.
    pub(super) fn is_session(&self, lock: Option<LockId>) -> bool {
        self.lock(lock).is_some_and(|lock| lock.by_session)
    }

    /// Names what limits a tenure: `lease` or `session`.
    pub(super) fn term(&self, lock: Option<LockId>) -> &'static str {
        if self.is_session(lock) { "session" } else { "lease" }
    }

    /// Returns `true` if grants carry fencing tokens.
    pub(super) fn has_tokens(&self, lock: Option<LockId>) -> bool {
        self.lock(lock).is_none_or(|lock| lock.tokens != TokenOrigin::None)
    }

    /// Returns the names of the lock's servers.
    pub(super) fn servers(&self, lock: Option<LockId>) -> Vec<String> {
        let servers = self.servers.get(&lock.unwrap_or_default());
        servers.into_iter().flatten().map(|&server| self.machine(server)).collect()
    }

    pub(super) fn has_several_servers(&self, lock: Option<LockId>) -> bool {
        self.servers.get(&lock.unwrap_or_default()).is_some_and(|servers| servers.len() > 1)
    }

    /// Returns the server's name if there is exactly one, otherwise `the lock service`.
    pub(super) fn service(&self, lock: Option<LockId>) -> String {
        self.only_server(lock).unwrap_or_else(|| "the lock service".to_owned())
    }

    /// Returns the name of the lock's server, unless the service has several.
    pub(super) fn only_server(&self, lock: Option<LockId>) -> Option<String> {
        match self.servers(lock).as_slice() {
            [server] if !self.is_cluster => Some(server.clone()),
            _ => None,
        }
    }

    /// Returns `the lock`, or `lock NAME` if the run has several.
    pub(super) fn lock_name(&self, lock: Option<LockId>) -> String {
        match (self.header.locks.as_slice(), self.lock(lock)) {
            ([_, _, ..], Some(lock)) => format!("lock {}", clean(&lock.name)),
            _ => "the lock".to_owned(),
        }
    }

    pub(super) fn resource(&self, resource: Option<ResourceId>) -> String {
        let id = resource.unwrap_or_default();
        let known = self.header.resources.get(id.0 as usize);
        match known {
            Some(resource) => clean(&resource.name),
            None if id == ResourceId(0) => "ledger".to_owned(),
            None => format!("resource\u{a0}{id}"),
        }
    }

    pub(super) fn resource_info(&self, resource: Option<ResourceId>) -> Option<&'a Resource> {
        self.header.resources.get(resource.unwrap_or_default().0 as usize)
    }

    pub(super) fn fence(&self, resource: Option<ResourceId>) -> FenceMode {
        self.resource_info(resource).map_or(FenceMode::Off, |resource| resource.fence)
    }

    /// Returns the guarantees of the first resource.
    pub(super) fn promise(&self) -> FencePromise {
        self.resource_info(None).map_or(FencePromise::NOTHING, Resource::promise)
    }

    /// Returns `true` for a run on real servers, whose deadlines and renewals are estimates.
    pub(super) fn is_measured(&self) -> bool {
        crate::definition::measurement::is_measured(self.header)
    }

    pub(super) fn header(&self) -> &'a Header {
        self.header
    }
}

/// Strips control characters from an untrusted name and truncates it.
fn clean(name: &str) -> String {
    let name: String = name.chars().filter(|letter| !letter.is_control()).take(NAME_LENGTH_MAX).collect();
    if name.trim().is_empty() { "unnamed".to_owned() } else { name }
}
