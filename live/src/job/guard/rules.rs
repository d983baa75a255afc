//! Classifies one address as the job's own, a name service, a database or something else.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use fencepost_scenarios::internal::job::{Access, Actor, AddressPattern, Contact, Job, Obstacle};

use super::obstacles;
use super::settings::{Settings, Source};
use super::targets::{self, Database, Target};
use crate::intercept::sockets::{self, is_localhost};
use crate::intercept::{Address, Attempt, Usage};

/// The ports of DNS and multicast DNS.
const NAME_PORTS: [u16; 2] = [53, 5353];
/// The ports to which glibc, Go and musl connect a UDP socket in order to sort the addresses of a name.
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
/// The most addresses that are recorded. The audit stops at the next, since it could not name it.
pub(super) const CONTACTS_MAX: usize = 200;
/// The most variables that are named for one address.
const VARIABLES_SHOWN: usize = 3;

/// The treatment of an address that no rule covers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unlisted {
    Admit,
    Ask,
    Refuse,
}

struct Entry {
    address: Address,
    usage: Usage,
    contact: Contact,
    is_undecided: bool,
}

pub(super) struct Rules {
    settings: Settings,
    directory: PathBuf,
    /// The variables of `--http`.
    endpoints: Vec<String>,
    unlisted: Unlisted,
    allowed: Vec<AddressPattern>,
    /// The addresses that the user has refused when asked.
    declined: Vec<AddressPattern>,
    pub(super) own_ports: BTreeSet<u16>,
    /// The sockets that the job has bound, by inode.
    pub(super) own_sockets: BTreeMap<u64, Address>,
    pub(super) actor: Actor,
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

    /// A question about a UDP peer waits for the end of the run, which shows whether that was only a name lookup.
    pub(super) fn is_halted(&self) -> bool {
        self.obstacle.is_some()
            || self.entries.iter().any(|entry| entry.is_undecided && entry.usage != Usage::DatagramPeer)
    }

    pub(super) fn admits(&mut self, attempt: &Attempt) -> bool {
        let Attempt { address, usage, .. } = attempt;
        if matches!(address, Address::Ip(ip) if is_localhost(ip.ip()) && self.own_ports.contains(&ip.port()))
        {
            return true;
        }
        let earlier = self.entries.iter().position(|entry| {
            entry.address == *address && entry.contact.is_udp == (*usage != Usage::Connection)
        });
        if let Some(index) = earlier.filter(|_| *usage == Usage::Datagram) {
            self.entries[index].usage = Usage::Datagram;
        }
        if earlier.is_some_and(|index| self.entries[index].contact.access != Access::Refused) {
            return self.obstacle.is_none();
        }
        if is_name_lookup(attempt) || self.is_own(attempt) {
            // The job has been waiting for its own server to start.
            self.entries.retain(|entry| entry.address != *address);
            return true;
        }
        earlier.is_none() && self.obstacle.is_none() && self.admits_new(attempt)
    }

    /// Returns `true` if only a socket that the job has bound itself can be reached.
    fn is_own(&self, attempt: &Attempt) -> bool {
        match &attempt.address {
            _ if self.own_sockets.is_empty() => false,
            Address::Ip(address) => {
                let mut receivers = sockets::receivers(*address, attempt.usage != Usage::Connection);
                if receivers.is_empty() && attempt.usage == Usage::DatagramPeer {
                    receivers = sockets::receivers(*address, false);
                }
                !receivers.is_empty()
                    && receivers.iter().all(|socket| self.own_sockets.contains_key(&socket.inode))
            }
            path => self.own_sockets.iter().any(|(inode, own)| own == path && sockets::is_bound(*inode)),
        }
    }

    fn admits_new(&mut self, attempt: &Attempt) -> bool {
        let Attempt { address, usage, .. } = attempt;
        // Libraries try optional sockets, and the call fails in any case.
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
            self.obstacle = Some(obstacles::foreign_database(&contact, database, &targets));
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

    /// Returns the settings that name an address, or else those that name only its host.
    fn targets(&self, Attempt { caller, address, .. }: &Attempt) -> Vec<Target> {
        let mut targets = targets::of(&self.settings.with_process(*caller));
        targets.retain(|target| self.matches(&target.address, address));
        // Many unrelated servers share `localhost`.
        let is_shared_host = matches!(address, Address::Ip(ip) if is_localhost(ip.ip()));
        if targets.iter().any(Target::is_exact) || is_shared_host && Database::usually_at(address).is_none() {
            targets.retain(Target::is_exact);
        }
        targets
    }

    fn contact(&self, attempt: &Attempt, targets: &[Target], access: Access) -> Contact {
        let mut seen = BTreeSet::new();
        let distinct = targets.iter().filter(|target| seen.insert(&target.variable));
        let mut hosts = targets.iter().map(|target| &target.address).filter(|pattern| !pattern.is_socket());
        let named =
            hosts.find(|pattern| pattern.host != "localhost" && pattern.host.parse::<IpAddr>().is_err());
        let is_bypassed = |endpoint: &&String| targets.iter().any(|target| target.variable == **endpoint);
        Contact {
            address: attempt.address.to_string(),
            host: named.map(|pattern| pattern.host.clone()),
            sources: distinct.take(VARIABLES_SHOWN).map(Target::origin).collect(),
            is_udp: attempt.usage != Usage::Connection,
            endpoint: self.endpoints.iter().find(is_bypassed).cloned(),
            actor: self.actor,
            access,
        }
    }

    fn matches(&self, pattern: &AddressPattern, address: &Address) -> bool {
        match address {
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

    pub(super) fn record_unreadable(&mut self, caller: u32, reason: &str) {
        self.obstacle.get_or_insert(obstacles::unreadable(&program_of(caller), reason));
    }

    /// Stops at a database that a setting names, since nothing else would keep the job from it.
    pub(super) fn check_settings(&mut self) {
        let mut targets = targets::of(&self.settings);
        // A file can override the audit's variables, whereas the inherited values are gone.
        targets.retain(|target| {
            target.database.is_some() && !(target.source == Source::Environment && target.is_replaced)
        });
        self.obstacle = (!targets.is_empty()).then(|| obstacles::named_databases(&targets));
    }

    /// Leaves out a UDP peer with the port of a connection: the C library has only sorted the addresses of a name.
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
        let patterns = Vec::from_iter(
            [&question.pattern(), &question.address].into_iter().flat_map(|text| text.parse()),
        );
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

/// Returns the kind of database at an address. The user can overrule a vague name, or a host without a port.
fn database(attempt: &Attempt, targets: &[Target], access: Access) -> Option<Database> {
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

fn program_of(caller: u32) -> String {
    sockets::program(Path::new(&format!("/proc/{caller}")))
}

fn port_of(address: &Address) -> Option<u16> {
    if let Address::Ip(address) = address { Some(address.port()) } else { None }
}

fn is_name_lookup(attempt: &Attempt) -> bool {
    match &attempt.address {
        Address::Ip(address) => {
            NAME_PORTS.contains(&address.port())
                || attempt.usage == Usage::DatagramPeer && SORTING_PORTS.contains(&address.port())
        }
        Address::Unix(path) => NAME_SERVICES.iter().any(|directory| path.starts_with(directory)),
    }
}
