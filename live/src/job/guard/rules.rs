//! Classifies one address as the job's own, a name service, a database or something else.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, ToSocketAddrs};
use std::path::{Path, PathBuf};

use fencepost_scenarios::internal::job::{AddressPattern, Contact, Job, Obstacle};

use super::settings::{Settings, Source};
use super::targets::{self, Database, Target};
use crate::intercept::sockets::{self, is_localhost};
use crate::intercept::{Address, Attempt, Usage};
use crate::job::variables::is_replaced;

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
const CONTACTS_MAX: usize = 200;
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
    unlisted: Unlisted,
    allowed: Vec<AddressPattern>,
    /// The addresses that the user has refused when asked.
    declined: Vec<AddressPattern>,
    pub(super) own_ports: BTreeSet<u16>,
    /// The sockets that the job has bound, by inode.
    pub(super) own_sockets: BTreeMap<u64, Address>,
    pub(super) is_in_setup: bool,
    pub(super) obstacle: Option<Obstacle>,
    entries: Vec<Entry>,
}

impl Rules {
    pub(super) fn new(job: &Job, settings: Settings, unlisted: Unlisted) -> Rules {
        Rules {
            settings,
            directory: job.directory(),
            unlisted,
            allowed: job.allowed_addresses.clone(),
            declined: Vec::new(),
            own_ports: BTreeSet::new(),
            own_sockets: BTreeMap::new(),
            is_in_setup: false,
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
        if earlier.is_some_and(|index| !self.entries[index].contact.is_refused) {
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
        let Attempt { caller, address, usage } = attempt;
        let usual = Database::usually_at(address).filter(|_| *usage == Usage::Connection);
        // Libraries try optional sockets, and the call fails in any case.
        let is_missing =
            |path: &str| path.starts_with('/') && matches!(Path::new(path).try_exists(), Ok(false));
        if usual.is_none() && matches!(address, Address::Unix(path) if is_missing(path)) {
            return true;
        }
        let mut targets = targets::of(&self.settings.with_process(*caller));
        targets.retain(|target| self.matches(&target.address, address));
        // A setting without a port is weaker evidence.
        let is_exact = |target: &Target| target.address.port.is_some() || target.address.is_socket();
        if targets.iter().any(is_exact) {
            targets.retain(is_exact);
        } else if usual.is_none() && matches!(address, Address::Ip(ip) if is_localhost(ip.ip())) {
            targets.clear();
        }
        let mut contact = self.contact(address.to_string(), &targets);
        contact.is_udp = *usage != Usage::Connection;
        let is_allowed = self.allowed.iter().any(|pattern| self.matches(pattern, address));
        let named = targets
            .iter()
            .filter(|target| is_exact(target) || !is_allowed)
            .find_map(|target| target.database);
        let database = (*usage == Usage::Connection)
            .then(|| named.or(usual).or_else(|| Database::listening_at(address)));
        if let Some(database) = database.flatten() {
            self.obstacle = Some(foreign_database(&contact, database, &targets, is_allowed));
            // The obstacle names the address, so its name lookup is not reported again.
            self.entries.retain(|entry| {
                entry.usage != Usage::DatagramPeer || port_of(&entry.address) != port_of(address)
            });
            return false;
        }
        if self.entries.len() == CONTACTS_MAX {
            self.stop(
                format!("The job opens more than {CONTACTS_MAX} addresses outside the audit."),
                "Give it a smaller piece of work.",
            );
            return false;
        }
        contact.is_refused = !is_allowed && self.unlisted != Unlisted::Admit;
        let is_undecided = contact.is_refused
            && self.unlisted == Unlisted::Ask
            && !self.declined.iter().any(|pattern| self.matches(pattern, address));
        let is_admitted = !contact.is_refused;
        self.entries.push(Entry { address: address.clone(), usage: *usage, contact, is_undecided });
        is_admitted
    }

    fn contact(&self, address: String, targets: &[Target]) -> Contact {
        let mut variables = Vec::<&Target>::new();
        for target in targets {
            if variables.iter().all(|earlier| earlier.variable != target.variable) {
                variables.push(target);
            }
        }
        let is_name = |pattern: &&AddressPattern| {
            !pattern.is_socket() && pattern.host != "localhost" && pattern.host.parse::<IpAddr>().is_err()
        };
        Contact {
            host: targets
                .iter()
                .map(|target| &target.address)
                .find(is_name)
                .map(|pattern| pattern.host.clone()),
            address,
            sources: variables.into_iter().take(VARIABLES_SHOWN).map(Target::origin).collect(),
            is_udp: false,
            is_from_setup: self.is_in_setup,
            is_refused: false,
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
        let program = sockets::program(Path::new(&format!("/proc/{caller}")));
        self.stop(
            format!(
                "The audit cannot see which addresses {program} opens, because {reason}. It refused the call."
            ),
            "Run the job as the same user as Fencepost, and as a 64-bit program.",
        );
    }

    /// Stops at a database that a setting names, since nothing else would keep the job from it.
    pub(super) fn check_settings(&mut self) {
        let mut targets = targets::of(&self.settings);
        // A file can override the audit's variables, whereas the inherited values are gone.
        targets.retain(|target| {
            target.database.is_some()
                && !(target.source == Source::Environment && is_replaced(&target.variable))
        });
        let named = targets.iter().map(|target| format!("{} names {}", target.origin(), target.address));
        if !targets.is_empty() {
            self.stop(
                format!("The job could reach a server that the audit did not start: {}.", Vec::from_iter(named).join("; ")),
                "Unset each variable or comment it out during the audit, and let the job read DATABASE_URL or REDIS_URL.",
            );
        }
    }

    fn stop(&mut self, problem: String, advice: &str) {
        self.obstacle.get_or_insert(Obstacle { problem, advice: advice.to_owned(), ..Obstacle::default() });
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
        let is_covered = |entry: &Entry| patterns.iter().any(|pattern| self.matches(pattern, &entry.address));
        let covered =
            Vec::from_iter(self.entries.iter().map(|entry| entry.contact == *question || is_covered(entry)));
        for (entry, _) in self
            .entries
            .iter_mut()
            .zip(covered)
            .filter(|(entry, is_covered)| entry.is_undecided && *is_covered)
        {
            (entry.is_undecided, entry.contact.is_refused) = (false, !is_allowed);
        }
        let list = if is_allowed { &mut self.allowed } else { &mut self.declined };
        list.extend(patterns);
    }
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

fn foreign_database(contact: &Contact, database: Database, targets: &[Target], is_allowed: bool) -> Obstacle {
    let actor = if contact.is_from_setup { "--setup command" } else { "job" };
    let own = if database == Database::Redis { "REDIS_URL" } else { "DATABASE_URL" };
    let advice = match targets.iter().find(|target| !target.variable.is_empty()) {
        Some(Target { variable, source: Source::File(file), .. }) if is_replaced(variable) => {
            format!(
                "The audit sets {variable}, so load {file} in a way that does not override the environment."
            )
        }
        Some(Target { variable, source, is_url: true, .. }) if !is_replaced(variable) => {
            let proviso = if let Source::File(file) = source {
                format!(" {file} must not override it.")
            } else {
                String::new()
            };
            format!(
                "To point that variable at the audit's server, start the command with `export {variable}=${own};`.{proviso}"
            )
        }
        _ => format!(
            "Make the {actor} take that address from {own}, or from another variable in docs/jobs.md."
        ),
    };
    let exception = if is_allowed { " --allow-address does not apply to such a server." } else { "" };
    Obstacle {
        problem: format!(
            "The {actor} tried to connect to a {database} server that the audit did not start: {contact}. \
             The audit refused the connection and stopped."
        ),
        advice: advice + exception,
        ..Obstacle::default()
    }
}
