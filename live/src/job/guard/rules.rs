//! Decides whether one connection of the job may proceed, and records outside addresses for the report.
//!
//! The interceptor supplies each attempt, and `targets` the addresses that the job's settings name. In order:
//!
//! - The audit's own ports, name lookups and the job's own sockets are admitted, because a job needs them to
//!   run.
//! - A Redis, PostgreSQL or MySQL server, such as `10.0.3.7:5432`, is refused and stops the audit, because it
//!   may hold real data.
//! - Any other address, such as `203.0.113.9:443`, is admitted if the user has allowed it. Otherwise
//!   [`Unlisted`] decides.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::{IpAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use fencepost_scenarios::internal::job::{Access, Actor, AddressPattern, Contact, Job, Obstacle};

use super::obstacles;
use super::settings::{Settings, Source, lacks_variable};
use super::targets::{self, Database, Target};
use crate::intercept::sockets::{self, is_localhost};
use crate::intercept::{Address, Attempt, Usage};
use crate::job::servers::variables::is_always_set;

/// The port of DNS, which uses UDP and TCP.
const DNS_PORT: u16 = 53;
/// The port of multicast DNS. It uses only UDP, so a TCP connection to this port reaches another server.
const MDNS_PORT: u16 = 5353;
/// The ports to which glibc, Go and musl connect a UDP socket in order to sort the addresses of a name. That
/// only makes the kernel choose a route, and sends nothing.
const SORTING_PORTS: [u16; 3] = [0, 9, 65535];
/// The directories of the daemons that look up hosts and users for the C library.
const NAME_SERVICES: [&str; 8] = [
    "/run/nscd/",
    "/run/nslcd/",
    "/run/avahi-daemon/",
    "/run/samba/winbindd/",
    "/run/systemd/resolve/",
    "/run/systemd/userdb/",
    "/run/systemd/machine/",
    "/var/lib/sss/pipes/",
];
/// The most addresses that are recorded. The audit stops at the next one, because the verdict must name every
/// outside address.
pub(super) const CONTACTS_MAX: usize = 200;
/// The most variables that the report names for one address, which keeps its sentence short.
const VARIABLES_SHOWN: usize = 3;

/// The treatment of an address that no rule covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unlisted {
    /// Admits it. This is for a script, which has no user to ask.
    Admit,
    /// Refuses it until the user decides. This is for a terminal.
    Ask,
    /// Refuses it, as `--isolate` demands.
    Refuse,
}

/// An outside address that the job has tried.
struct Entry {
    address: Address,
    usage: Usage,
    /// The address as the report shows it, with the decision about it.
    contact: Contact,
    /// Whether the user has yet to be asked about it.
    is_undecided: bool,
}

/// The guard's knowledge of the job, and its decisions so far.
pub(super) struct Rules {
    settings: Settings,
    /// The job's directory, from which the relative path of a socket is resolved.
    directory: PathBuf,
    /// The variables of `--http`.
    endpoints: Vec<String>,
    unlisted: Unlisted,
    /// The addresses of `--allow-address`, and those that the user has allowed when asked.
    allowed: Vec<AddressPattern>,
    /// The addresses that the user has refused when asked.
    declined: Vec<AddressPattern>,
    /// The ports on `localhost` that the audit has opened or reserved.
    pub(super) own_ports: BTreeSet<u16>,
    /// The sockets that the job has bound, by inode.
    pub(super) own_sockets: BTreeMap<u64, Address>,
    /// The program to which new connections are attributed.
    pub(super) actor: Actor,
    /// The reason why the audit must stop. Once it is set, no outside address is admitted.
    pub(super) obstacle: Option<Obstacle>,
    entries: Vec<Entry>,
}

impl Rules {
    pub(super) fn new(job: &Job, settings: Settings, unlisted: Unlisted) -> Rules {
        Rules {
            settings,
            directory: job.directory(),
            endpoints: job.endpoints.clone(),
            unlisted,
            allowed: job.allowed_addresses.clone(),
            declined: Vec::new(),
            own_ports: BTreeSet::new(),
            own_sockets: BTreeMap::new(),
            actor: Actor::Job,
            obstacle: None,
            entries: Vec::new(),
        }
    }

    /// Returns `true` if the current run must end, because of an obstacle or a question for the user.
    ///
    /// A question about a UDP peer waits for the end of the run, which shows whether that was only a name
    /// lookup.
    pub(super) fn is_halted(&self) -> bool {
        self.obstacle.is_some()
            || self.entries.iter().any(|entry| entry.is_undecided && entry.usage != Usage::DatagramPeer)
    }

    /// Returns `true` if the call may proceed.
    pub(super) fn admits(&mut self, attempt: &Attempt) -> bool {
        let Attempt { address, usage, .. } = attempt;
        if matches!(address, Address::Ip(ip) if is_localhost(ip.ip()) && self.own_ports.contains(&ip.port()))
        {
            return true;
        }
        // An address has one entry for UDP and one for connections.
        let earlier = self.entries.iter().position(|entry| {
            entry.address == *address && entry.contact.is_udp == (*usage != Usage::Connection)
        });
        // A peer to which a datagram is sent was no mere name lookup, so `shown` must not hide it.
        if let Some(index) = earlier.filter(|_| *usage == Usage::Datagram) {
            self.entries[index].usage = Usage::Datagram;
        }
        // An address that was admitted before stays admitted until the audit must stop.
        if earlier.is_some_and(|index| self.entries[index].contact.access != Access::Refused) {
            return self.obstacle.is_none();
        }
        if is_name_lookup(attempt) || self.is_own(attempt) {
            // An earlier refusal means only that the job was waiting for its own server to start.
            self.entries.retain(|entry| entry.address != *address);
            return true;
        }
        // An address that was refused before stays refused.
        earlier.is_none() && self.obstacle.is_none() && self.admits_new(attempt)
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

    /// Decides about an address that has no entry yet, and records it. Returns `true` if the call may
    /// proceed.
    fn admits_new(&mut self, attempt: &Attempt) -> bool {
        let Attempt { address, usage, .. } = attempt;
        // Libraries try optional sockets, and the call fails in any case if the file is missing. A database's
        // socket is no such exception: it shows that the job is looking for another server.
        let is_missing =
            |path: &str| path.starts_with('/') && matches!(Path::new(path).try_exists(), Ok(false));
        if matches!(address, Address::Unix(path) if is_missing(path))
            && Database::usually_at(address).is_none()
        {
            return true;
        }
        let is_listed =
            |patterns: &[AddressPattern]| patterns.iter().any(|pattern| self.matches(pattern, address));
        let access = match self.unlisted {
            _ if is_listed(&self.allowed) => Access::Allowed,
            Unlisted::Admit => Access::Unchecked,
            Unlisted::Ask | Unlisted::Refuse => Access::Refused,
        };
        let is_undecided =
            access == Access::Refused && self.unlisted == Unlisted::Ask && !is_listed(&self.declined);
        let targets = self.targets(attempt);
        let contact = self.contact(attempt, &targets, access);
        if let Some(database) = database(attempt, &targets, access) {
            let withheld = self.withheld_variable(attempt.caller, database, &targets);
            let withheld = withheld.map(|variable| (program_of(attempt.caller), variable));
            self.obstacle = Some(obstacles::foreign_database(&contact, database, &targets, withheld));
            // The obstacle names the address, so its name lookup is not reported again.
            self.entries.retain(|entry| {
                entry.usage != Usage::DatagramPeer || port_of(&entry.address) != port_of(address)
            });
        } else if self.entries.len() == CONTACTS_MAX {
            self.obstacle = Some(obstacles::too_many_addresses(CONTACTS_MAX));
        } else {
            self.entries.push(Entry { address: address.clone(), usage: *usage, contact, is_undecided });
        }
        self.obstacle.is_none() && access != Access::Refused
    }

    /// Returns a variable that would have led the caller to the audit's server, but has not reached it.
    fn withheld_variable<'t>(
        &self,
        caller: u32,
        database: Database,
        targets: &'t [Target],
    ) -> Option<&'t str> {
        // The `psql` that loads a schema does not get the job's variables.
        let environ =
            fs::read(format!("/proc/{caller}/environ")).ok().filter(|_| self.actor != Actor::Schema)?;
        let used = targets.iter().map(|target| target.variable.as_str()).filter(|name| is_always_set(name));
        used.chain([database.audit_variable()]).find(|name| lacks_variable(&environ, name))
    }

    /// Returns the settings that name the attempt's address or, if there are none, those that name only its
    /// host.
    fn targets(&self, Attempt { caller, address, .. }: &Attempt) -> Vec<Target> {
        let mut targets = targets::of(&self.settings.with_process(*caller));
        targets.retain(|target| self.matches(&target.address, address));
        // Many unrelated servers share `localhost`, so `DB_HOST=localhost` says nothing about a port that no
        // database usually has.
        let is_shared_host = matches!(address, Address::Ip(ip) if is_localhost(ip.ip()));
        if targets.iter().any(Target::is_exact) || is_shared_host && Database::usually_at(address).is_none() {
            targets.retain(Target::is_exact);
        }
        targets
    }

    /// Describes an attempt for the report, with the host name and the variables that led to it.
    fn contact(&self, attempt: &Attempt, targets: &[Target], access: Access) -> Contact {
        let mut seen = BTreeSet::new();
        let distinct = targets.iter().filter(|target| seen.insert(&target.variable));
        let mut hosts = targets.iter().map(|target| &target.address).filter(|pattern| !pattern.is_socket());
        let named_host =
            hosts.find(|pattern| pattern.host != "localhost" && pattern.host.parse::<IpAddr>().is_err());
        // The job has used the real address in a variable that `--http` was meant to replace.
        let is_bypassed = |endpoint: &&String| targets.iter().any(|target| target.variable == **endpoint);
        Contact {
            address: attempt.address.to_string(),
            host: named_host.map(|pattern| pattern.host.clone()),
            sources: distinct.take(VARIABLES_SHOWN).map(Target::origin).collect(),
            is_udp: attempt.usage != Usage::Connection,
            endpoint: self.endpoints.iter().find(is_bypassed).cloned(),
            actor: self.actor,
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

    /// Stops the audit, because the address in a process's call could not be read and might be a database.
    pub(super) fn record_unreadable(&mut self, caller: u32, reason: &str) {
        self.obstacle.get_or_insert(obstacles::unreadable(&program_of(caller), reason));
    }

    /// Stops the audit if any setting names a database. This is for systems on which connections cannot be
    /// watched, where nothing else would keep the job from that server.
    pub(super) fn check_settings(&mut self) {
        let mut targets = targets::of(&self.settings);
        // A file can override the audit's variables, whereas the inherited values are gone.
        targets.retain(|target| {
            target.database.is_some() && !(target.source == Source::Environment && target.is_replaced)
        });
        self.obstacle = (!targets.is_empty()).then(|| obstacles::named_databases(&targets));
    }

    /// Returns the entries that the user sees.
    ///
    /// It leaves out a UDP peer with the port of a connection: the C library has only sorted the addresses of
    /// a name.
    fn shown(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |entry| {
            let is_its_connection = |other: &Entry| {
                other.usage == Usage::Connection && port_of(&other.address) == port_of(&entry.address)
            };
            entry.usage != Usage::DatagramPeer || !self.entries.iter().any(is_its_connection)
        })
    }

    pub(super) fn contacts(&self) -> Vec<Contact> {
        self.shown().map(|entry| entry.contact.clone()).collect()
    }

    pub(super) fn questions(&self) -> Vec<Contact> {
        self.shown().filter(|entry| entry.is_undecided).map(|entry| entry.contact.clone()).collect()
    }

    /// Applies the user's decision to every address of the host, if its name is known.
    pub(super) fn decide(&mut self, question: &Contact, is_allowed: bool) {
        let patterns: Vec<AddressPattern> =
            [&question.pattern(), &question.address].into_iter().flat_map(|text| text.parse()).collect();
        let access = if is_allowed { Access::Allowed } else { Access::Refused };
        let mut entries = std::mem::take(&mut self.entries);
        for entry in entries.iter_mut().filter(|entry| entry.is_undecided) {
            if entry.contact == *question
                || patterns.iter().any(|pattern| self.matches(pattern, &entry.address))
            {
                (entry.is_undecided, entry.contact.access) = (false, access);
            }
        }
        self.entries = entries;
        let list = if is_allowed { &mut self.allowed } else { &mut self.declined };
        list.extend(patterns);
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
        // A client can also open a local socket, such as that of the system's log.
        .or_else(|| port_of(&attempt.address).and_then(|_| Database::of_client(&program_of(attempt.caller))))
        .or(likely.then_some(Database::Unknown))
}

/// Returns the name of the program that a thread runs.
fn program_of(caller: u32) -> String {
    sockets::program(Path::new(&format!("/proc/{caller}")))
}

fn port_of(address: &Address) -> Option<u16> {
    if let Address::Ip(address) = address { Some(address.port()) } else { None }
}

/// Returns `true` if the attempt is part of looking up a host or a user.
fn is_name_lookup(attempt: &Attempt) -> bool {
    match &attempt.address {
        Address::Ip(address) => {
            address.port() == DNS_PORT
                || attempt.usage != Usage::Connection && address.port() == MDNS_PORT
                || attempt.usage == Usage::DatagramPeer && SORTING_PORTS.contains(&address.port())
        }
        Address::Unix(path) => NAME_SERVICES.iter().any(|directory| path.starts_with(directory)),
    }
}
