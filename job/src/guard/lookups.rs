//! Finds the hosts that a job may have failed to reach because their names do not resolve.
//!
//! Such a job makes no connection that the guard could refuse. If it swallows the error, a part of it is not tested.
//! The watch sees that a name server was contacted, but not the query, which most resolvers send with a plain
//! `write`. The names therefore come from the job's settings, which can never show that every lookup succeeded.

use std::collections::{BTreeMap, BTreeSet};
use std::net::ToSocketAddrs;
use std::path::Path;

use fencepost_servers::intercept::{Address, Attempt, Usage};

use super::targets::Target;
use crate::result::contact::{Access, Actor, Contact, TELEMETRY_PORTS};
use crate::settings::address::AddressPattern;

/// The port of DNS, which uses UDP and TCP.
const DNS_PORT: u16 = 53;
/// The port of multicast DNS. It uses only UDP, so a TCP connection to this port reaches another server.
const MDNS_PORT: u16 = 5353;
/// The ports to which glibc, Go and musl connect a UDP socket in order to sort the addresses of a name. That
/// only makes the kernel choose a route, and sends nothing.
const SORTING_PORTS: [u16; 3] = [0, 9, 65535];
/// The directories of the daemons that look up hosts and users for the C library.
const NAME_SERVICES: [&str; 7] = [
    "/run/nslcd/",
    "/run/avahi-daemon/",
    "/run/samba/winbindd/",
    RESOLVER,
    "/run/systemd/userdb/",
    "/run/systemd/machine/",
    "/var/lib/sss/pipes/",
];
/// The directory of the one such daemon that looks up only hosts.
const RESOLVER: &str = "/run/systemd/resolve/";

/// The job's queries to name servers.
#[derive(Default)]
pub(super) struct Lookups {
    /// The first name server that it has contacted.
    server: Option<Address>,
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

    pub(super) fn server(&self) -> Option<&Address> {
        self.server.as_ref()
    }

    /// Returns the hosts that the job may have failed to resolve. If no setting names one, the name server stands for
    /// the unknown host, unless the lookups `are_settled` in another way.
    pub(super) fn unresolved(&mut self, allowed: &[AddressPattern], are_settled: bool) -> Vec<Contact> {
        let Some(server) = &self.server else { return Vec::new() };
        let unnamed = Contact {
            address: server.to_string(),
            host: None,
            sources: Vec::new(),
            is_udp: false,
            endpoint: None,
            http_variable: None,
            is_telemetry: false,
            actor: Actor::Job,
            access: Access::Unresolved,
        };
        let is_needed = |Target { address, .. }: &&Target| {
            allowed.iter().all(|pattern| pattern.host != address.host)
                && address.port.is_none_or(|port| !TELEMETRY_PORTS.contains(&port))
        };
        let mut seen = BTreeSet::new();
        let is_unresolved = |target: &&Target| {
            let host = &target.address.host;
            let resolve = || (host.as_str(), 0).to_socket_addrs().is_ok();
            target.address.needs_lookup()
                && target.may_be_resolved()
                && seen.insert(host.clone())
                && !*self.resolves.entry(host.clone()).or_insert_with(resolve)
        };
        let contact = |target: &Target| Contact {
            address: target.address.to_string(),
            sources: vec![target.origin()],
            http_variable: (target.is_http && !target.variable.is_empty()).then(|| target.variable.clone()),
            ..unnamed.clone()
        };
        let targets = self.targets.values().flatten().filter(is_needed);
        let named = Vec::from_iter(targets.filter(is_unresolved).map(contact));
        if named.is_empty() && !are_settled { vec![unnamed] } else { named }
    }
}

/// Returns `true` for the socket of nscd, which would query the name server out of the watch's sight. If it refuses a
/// connection, the C library makes the lookup itself.
pub(super) fn is_name_cache(address: &Address) -> bool {
    matches!(address, Address::Unix(path) if path.ends_with("/run/nscd/socket"))
}

/// Returns `true` for a server that the C library asks for a host which `/etc/hosts` lacks.
pub(super) fn is_name_server(address: &Address) -> bool {
    match address {
        Address::Ip(address) => address.port() == DNS_PORT,
        Address::Unix(path) => path.starts_with(RESOLVER) && Path::new(path).exists(),
    }
}

/// Returns `true` if the attempt is part of looking up a host or a user.
pub(super) fn is_name_lookup(attempt: &Attempt) -> bool {
    match &attempt.address {
        Address::Ip(address) => {
            address.port() == DNS_PORT
                || attempt.usage != Usage::Connection && address.port() == MDNS_PORT
                || attempt.usage == Usage::DatagramPeer && SORTING_PORTS.contains(&address.port())
        }
        Address::Unix(path) => NAME_SERVICES.iter().any(|directory| path.starts_with(directory)),
    }
}
