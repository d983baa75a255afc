//! Decides whether one connection of the job may proceed, and records outside addresses for the report.
//!
//! The interceptor supplies each attempt, and `targets` the addresses that the job's settings name. In order:
//!
//! - The audit's own ports, name lookups and the job's own sockets are admitted, because a job needs them to
//!   run.
//! - A Redis, PostgreSQL or MySQL server, such as `10.0.3.7:5432`, is refused and stops the audit, because it
//!   may hold real data.
//! - Any other address, such as `203.0.113.9:443`, is refused, unless the user has allowed it or has turned
//!   isolation off.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use fencepost_servers::intercept::sockets::{self, is_localhost};
use fencepost_servers::intercept::{Address, Attempt, Usage};

use super::lookups::{Lookups, is_name_cache, is_name_lookup, is_name_server};
use super::obstacles;
use super::settings::{Settings, Source, lacks_variable};
use super::targets::{self, Database, Target};
use crate::result::Obstacle;
use crate::result::contact::{Access, Actor, Contact, TELEMETRY_PORTS};
use crate::servers::variables::is_always_set;
use crate::settings::Job;
use crate::settings::address::AddressPattern;

/// The starts of the paths of the system log's sockets.
const SYSTEM_LOGS: [&str; 2] = ["/dev/log", "/run/systemd/journal/"];
/// The most addresses that are recorded. The audit stops at the next one, because the verdict must name every
/// outside address.
pub(super) const CONTACTS_MAX: usize = 200;
/// The most variables that the report names for one address, which keeps its sentence short.
const VARIABLES_SHOWN: usize = 3;

/// Whether a call may proceed, or the reason why it may not and the audit must stop.
type Decision = Result<bool, Box<Obstacle>>;

/// An outside address that the job has tried.
struct Entry {
    address: Address,
    usage: Usage,
    /// The address as the report shows it, with the decision about it.
    contact: Contact,
}

/// The guard's knowledge of the job, and its decisions so far.
pub(super) struct Rules {
    settings: Settings,
    /// The job's directory, from which the relative path of a socket is resolved.
    directory: PathBuf,
    /// The variables of `--http`.
    endpoints: Vec<String>,
    is_isolated: bool,
    /// The addresses of `--allow-address`.
    allowed: Vec<AddressPattern>,
    /// The ports on `localhost` that the audit has opened or reserved.
    pub(super) own_ports: BTreeSet<u16>,
    /// The sockets that the job has bound, by inode.
    pub(super) own_sockets: BTreeMap<u64, Address>,
    entries: Vec<Entry>,
    lookups: Lookups,
}

impl Rules {
    pub(super) fn new(job: &Job, settings: Settings) -> Rules {
        Rules {
            settings,
            directory: job.directory(),
            endpoints: job.endpoints.clone(),
            is_isolated: job.is_isolated(),
            allowed: job.allowed_addresses.clone(),
            own_ports: BTreeSet::new(),
            own_sockets: BTreeMap::new(),
            entries: Vec::new(),
            lookups: Lookups::default(),
        }
    }

    pub(super) fn is_own_port(&self, address: &Address) -> bool {
        matches!(address, Address::Ip(ip) if is_localhost(ip.ip()) && self.own_ports.contains(&ip.port()))
    }

    /// Decides about any address other than the audit's own ports.
    pub(super) fn admits(&mut self, attempt: &Attempt, actor: Actor) -> Decision {
        let Attempt { address, usage, .. } = attempt;
        // An address has one entry for UDP and one for connections.
        let earlier = self.entries.iter().position(|entry| {
            entry.address == *address && entry.contact.is_udp == (*usage != Usage::Connection)
        });
        // A peer to which a datagram is sent was no mere name lookup, so `contacts` must not hide it.
        if let Some(index) = earlier.filter(|_| *usage == Usage::Datagram) {
            self.entries[index].usage = Usage::Datagram;
        }
        if earlier.is_some_and(|index| self.entries[index].contact.access != Access::Refused) {
            return Ok(true);
        }
        if is_name_cache(address) {
            return Ok(false);
        }
        if actor == Actor::Job && is_name_server(address) {
            self.record_lookup(attempt);
        }
        if is_name_lookup(attempt) || self.is_own(attempt) {
            // An earlier refusal means only that the job was waiting for its own server to start.
            self.entries.retain(|entry| entry.address != *address);
            return Ok(true);
        }
        // An address that was refused before stays refused.
        Ok(earlier.is_none() && self.admits_new(attempt, actor)?)
    }

    fn record_lookup(&mut self, Attempt { caller, address, .. }: &Attempt) {
        let program = program_of(*caller);
        let targets = || {
            let mut targets = targets::of(&self.settings.with_process(*caller));
            targets.retain(|target| !target.is_replaced && !self.endpoints.contains(&target.variable));
            targets
        };
        // The audit's own databases look up their clients.
        if Database::of_server(&program).is_none() {
            self.lookups.record(address, program, targets);
        }
    }

    /// Returns `true` if the user has accepted the job's lookups, or a connection already makes the audit inconclusive.
    fn are_lookups_settled(&self, server: &Address) -> bool {
        let is_remote = |entry: &&Entry| matches!(entry.address, Address::Ip(ip) if !is_localhost(ip.ip()));
        let settles =
            |Entry { contact, .. }: &Entry| contact.access == Access::Unchecked || contact.limits_the_test();
        self.entries.iter().filter(is_remote).any(settles)
            || self.allowed.iter().any(|pattern| pattern.needs_lookup() || self.matches(pattern, server))
    }

    /// Returns `true` if every socket that can receive the attempt is one that the job has bound itself.
    fn is_own(&self, attempt: &Attempt) -> bool {
        match &attempt.address {
            _ if self.own_sockets.is_empty() => false,
            Address::Ip(address) => {
                let mut receivers = sockets::receivers(*address, attempt.usage != Usage::Connection);
                // The C library also sets a UDP peer when it sorts the addresses of a TCP server's name.
                if receivers.is_empty() && attempt.usage == Usage::DatagramPeer {
                    receivers = sockets::receivers(*address, false);
                }
                !receivers.is_empty()
                    && receivers.iter().all(|socket| self.own_sockets.contains_key(&socket.inode))
            }
            path => self.own_sockets.iter().any(|(inode, own)| own == path && sockets::is_bound(*inode)),
        }
    }

    /// Decides about an address that has no entry yet, and records it.
    fn admits_new(&mut self, attempt: &Attempt, actor: Actor) -> Decision {
        let Attempt { address, usage, .. } = attempt;
        // Libraries try optional sockets, and the call fails in any case if the file is missing. A database's
        // socket is no such exception: it shows that the job is looking for another server.
        let is_missing =
            |path: &str| path.starts_with('/') && matches!(Path::new(path).try_exists(), Ok(false));
        if matches!(address, Address::Unix(path) if is_missing(path))
            && Database::usually_at(address).is_none()
        {
            return Ok(true);
        }
        let access = match self.allowed.iter().any(|pattern| self.matches(pattern, address)) {
            true => Access::Allowed,
            false if self.is_isolated => Access::Refused,
            false => Access::Unchecked,
        };
        let targets = self.targets(attempt);
        let contact = self.contact(attempt, &targets, actor, access);
        if let Some(database) = database(attempt, &targets, access) {
            // The obstacle names the address, so its name lookup is not reported again.
            self.entries.retain(|entry| {
                entry.usage != Usage::DatagramPeer || port_of(&entry.address) != port_of(address)
            });
            let program = program_of(attempt.caller);
            if let Some(own) = Database::of_server(&program) {
                return Err(obstacles::foreign_server(own, &contact).into());
            }
            // The `psql` that loads a schema does not get the job's variables.
            let withheld = Rules::withheld_variable(attempt.caller, database, &targets);
            let withheld = withheld.filter(|_| actor != Actor::Schema).map(|variable| (program, variable));
            return Err(obstacles::foreign_database(&contact, database, &targets, withheld).into());
        }
        if self.entries.len() == CONTACTS_MAX {
            return Err(obstacles::too_many_addresses(CONTACTS_MAX).into());
        }
        self.entries.push(Entry { address: address.clone(), usage: *usage, contact });
        Ok(access != Access::Refused)
    }

    /// Returns a variable that would have led the caller to the audit's server, but has not reached it.
    fn withheld_variable(caller: u32, database: Database, targets: &[Target]) -> Option<&str> {
        let environ = fs::read(format!("/proc/{caller}/environ")).ok()?;
        let used = targets.iter().map(|target| target.variable.as_str()).filter(|name| is_always_set(name));
        used.chain([database.audit_variable()]).find(|name| lacks_variable(&environ, name))
    }

    /// Returns the settings that name the attempt's address or, if there are none, those that name only its
    /// host.
    fn targets(&self, Attempt { caller, address, .. }: &Attempt) -> Vec<Target> {
        let mut targets = targets::of(&self.settings.with_process(*caller));
        targets.retain(|target| target.may_be_resolved() && self.matches(&target.address, address));
        // Many unrelated servers share `localhost`, so `DB_HOST=localhost` says nothing about a port that no
        // database usually has.
        let is_shared_host = matches!(address, Address::Ip(ip) if is_localhost(ip.ip()));
        if targets.iter().any(Target::is_exact) || is_shared_host && Database::usually_at(address).is_none() {
            targets.retain(Target::is_exact);
        }
        targets
    }

    /// Describes an attempt for the report, with the host name and the variables that led to it.
    fn contact(&self, attempt: &Attempt, targets: &[Target], actor: Actor, access: Access) -> Contact {
        let mut seen = BTreeSet::new();
        let distinct = targets.iter().filter(|target| seen.insert(&target.variable));
        let named_host = targets.iter().map(|target| &target.address).find(|pattern| pattern.needs_lookup());
        // The job has used the real address in a variable that `--http` was meant to replace.
        let is_bypassed = |endpoint: &&String| targets.iter().any(|target| target.variable == **endpoint);
        Contact {
            address: attempt.address.to_string(),
            host: named_host.map(|pattern| pattern.host.clone()),
            sources: distinct.take(VARIABLES_SHOWN).map(Target::origin).collect(),
            is_udp: attempt.usage != Usage::Connection,
            endpoint: self.endpoints.iter().find(is_bypassed).cloned(),
            http_variable: targets
                .iter()
                .find(|target| target.is_http && !target.variable.is_empty())
                .map(|target| target.variable.clone()),
            is_telemetry: is_telemetry(attempt),
            actor,
            access,
        }
    }

    /// Returns `true` if a pattern covers an address. This may look up the pattern's host name.
    fn matches(&self, pattern: &AddressPattern, address: &Address) -> bool {
        match address {
            // An abstract socket has a name, but no path.
            Address::Unix(name) if name.starts_with('@') => pattern.host == *name,
            // PostgreSQL's settings name the directory of the socket.
            Address::Unix(path) => {
                let named = sockets::canonical(&self.directory.join(&pattern.host));
                pattern.is_socket() && (*path == named || path.starts_with(&format!("{named}/.s.PGSQL.")))
            }
            Address::Ip(address) => {
                let is_same =
                    |ip: IpAddr| ip == address.ip() || is_localhost(ip) && is_localhost(address.ip());
                let resolved = || (pattern.host.as_str(), 0).to_socket_addrs().into_iter().flatten();
                !pattern.is_socket()
                    && pattern.port.is_none_or(|port| port == address.port())
                    && resolved().any(|candidate| is_same(candidate.ip().to_canonical()))
            }
        }
    }

    /// Returns an obstacle if any setting names a database. This is for systems on which connections cannot be
    /// watched, where nothing else would keep the job from that server.
    pub(super) fn named_databases(&self) -> Option<Obstacle> {
        let mut targets = targets::of(&self.settings);
        // A file can override the audit's variables, whereas the inherited values are gone.
        targets.retain(|target| {
            target.database.is_some() && !(target.source == Source::Environment && target.is_replaced)
        });
        (!targets.is_empty()).then(|| obstacles::named_databases(&targets))
    }

    /// Returns the addresses that the user sees.
    ///
    /// It leaves out a UDP peer with the port of a connection: the C library has only sorted the addresses of
    /// a name.
    pub(super) fn contacts(&mut self) -> Vec<Contact> {
        let are_settled = self.lookups.server().is_none_or(|server| self.are_lookups_settled(server));
        let unresolved = self.lookups.unresolved(&self.allowed, are_settled);
        let is_shown = |entry: &&Entry| {
            let is_its_connection = |other: &Entry| {
                other.usage == Usage::Connection && port_of(&other.address) == port_of(&entry.address)
            };
            entry.usage != Usage::DatagramPeer || !self.entries.iter().any(is_its_connection)
        };
        self.entries.iter().filter(is_shown).map(|entry| entry.contact.clone()).chain(unresolved).collect()
    }
}

/// Returns the kind of database at an address, or `None` if there is no sign of one.
///
/// The evidence is, from the strongest: a setting that names the product and the exact address, a usual port
/// or socket, the program that listens, and the program that connects. Last comes a vague name such as
/// `SEARCH_DB_HOST`, or a host without a port. Only that can be overruled by the user, because it may well
/// mean another kind of server.
fn database(attempt: &Attempt, targets: &[Target], access: Access) -> Option<Database> {
    // None of these databases is reached over UDP.
    if attempt.usage != Usage::Connection {
        return None;
    }
    let is_certain = |target: &&Target| target.is_exact() && target.database != Some(Database::Unknown);
    let certain = targets.iter().filter(is_certain).find_map(|target| target.database);
    let likely = targets.iter().any(|target| target.database.is_some()) && access != Access::Allowed;
    certain
        .or(Database::usually_at(&attempt.address))
        .or_else(|| Database::listening_at(&attempt.address))
        // The audit's own database connects only to another, for a foreign table or a subscription.
        .or_else(|| Database::of_server(&program_of(attempt.caller)))
        // A client can also open a local socket, such as that of the system's log.
        .or_else(|| port_of(&attempt.address).and_then(|_| Database::of_client(&program_of(attempt.caller))))
        .or(likely.then_some(Database::Unknown))
}

/// Returns the name of the program that a thread runs.
pub(super) fn program_of(caller: u32) -> String {
    sockets::program(Path::new(&format!("/proc/{caller}")))
}

fn port_of(address: &Address) -> Option<u16> {
    if let Address::Ip(address) = address { Some(address.port()) } else { None }
}

/// Returns `true` for datagrams, and for the usual addresses of metrics and logs. No job waits for a response there.
fn is_telemetry(attempt: &Attempt) -> bool {
    match &attempt.address {
        Address::Ip(address) => {
            attempt.usage != Usage::Connection || TELEMETRY_PORTS.contains(&address.port())
        }
        Address::Unix(path) => {
            SYSTEM_LOGS.iter().any(|log| path.starts_with(log)) || sockets::is_unix_datagram(attempt.socket)
        }
    }
}
