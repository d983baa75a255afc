//! Finds the hosts that a job may have failed to reach because their names do not resolve.
//!
//! Such a job makes no connection that the guard could refuse. If it swallows the error, a part of it is not tested.
//! The watch sees that a name server was contacted, but not the query, which most resolvers send with a plain
//! `write`. The names therefore come from the job's settings.

use std::collections::{BTreeMap, BTreeSet};
use std::net::ToSocketAddrs;

use fencepost_servers::intercept::Address;

use super::targets::Target;

/// The job's queries to name servers.
#[derive(Default)]
pub(super) struct Lookups {
    /// The first name server that it has contacted.
    pub(super) server: Option<Address>,
    /// The hosts in the settings of each program that has sent a query.
    targets: BTreeMap<String, Vec<Target>>,
    /// Whether each host resolves. A failure can take seconds, so it is tested once, and not while the job waits.
    resolves: BTreeMap<String, bool>,
}

impl Lookups {
    /// Records a query of a program. `targets` returns the addresses in that program's settings.
    pub(super) fn record(
        &mut self,
        server: &Address,
        program: String,
        targets: impl FnOnce() -> Vec<Target>,
    ) {
        self.server.get_or_insert_with(|| server.clone());
        self.targets.entry(program).or_insert_with(targets);
    }

    /// Returns one setting for each host that does not resolve.
    pub(super) fn unresolved(&mut self) -> Vec<Target> {
        let mut seen = BTreeSet::new();
        let mut is_unresolved = |target: &&Target| {
            let host = &target.address.host;
            let resolve = || (host.as_str(), 0).to_socket_addrs().is_ok();
            seen.insert(host.clone()) && !*self.resolves.entry(host.clone()).or_insert_with(resolve)
        };
        let hosts = self.targets.values().flatten();
        hosts
            .filter(|target| !target.address.is_socket() && target.may_be_resolved() && is_unresolved(target))
            .cloned()
            .collect()
    }
}
