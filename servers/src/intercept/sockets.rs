//! Finds the sockets and programs behind an address of this machine, from Linux's `/proc`.

use std::fs;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};

use super::Address;
use crate::process::entries;

/// The state of a listening TCP socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// A socket that receives what is sent to an address.
pub struct Receiver {
    pub inode: u64,
    pub address: SocketAddr,
    user: u32,
}

/// Returns the listening TCP sockets, or the UDP sockets, that have an address. Another machine's address has none.
pub fn receivers(address: SocketAddr, is_udp: bool) -> Vec<Receiver> {
    // Only an address of this machine can be bound.
    if UdpSocket::bind((address.ip(), 0)).is_err() {
        return Vec::new();
    }
    let has_address = |receiver: &Receiver| {
        // `localhost` has two addresses, and a client tries both.
        let ips = [receiver.address.ip(), address.ip()];
        let is_same_host = ips[0] == ips[1] || ips[0].is_unspecified() || ips.into_iter().all(is_localhost);
        is_same_host && receiver.address.port() == address.port()
    };
    all_receivers(is_udp).into_iter().filter(has_address).collect()
}

/// Returns the listening TCP sockets, or the UDP sockets, of this machine.
pub fn all_receivers(is_udp: bool) -> Vec<Receiver> {
    let read = |table| fs::read_to_string(format!("/proc/net/{table}")).unwrap_or_default();
    let tables = if is_udp { ["udp", "udp6"] } else { ["tcp", "tcp6"] }.map(read);
    let receiver = |line: &str| {
        let [_, local, _, state, _, _, _, user, _, inode, ..] = Vec::from_iter(line.split_whitespace())[..]
        else {
            return None;
        };
        let address = parse_address(local).filter(|_| is_udp || state == LISTEN)?;
        Some(Receiver { inode: inode.parse().ok()?, address, user: user.parse().ok()? })
    };
    tables.iter().flat_map(|table| table.lines()).filter_map(receiver).collect()
}

/// Returns `true` for the addresses that lead to what listens on `localhost`.
pub fn is_localhost(ip: IpAddr) -> bool {
    ip.is_unspecified() || ip == IpAddr::from([127, 0, 0, 1]) || ip.is_ipv6() && ip.is_loopback()
}

/// Parses `0100007F:1F90`. The kernel prints the address as words in its own byte order.
fn parse_address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let word = |start: usize| u32::from_str_radix(ip.get(start..start + 8)?, 16).ok().map(u32::to_ne_bytes);
    let bytes = (0..ip.len()).step_by(8).map(word).collect::<Option<Vec<_>>>()?.concat();
    let ip = match <[u8; 16]>::try_from(&bytes[..]) {
        Ok(long) => IpAddr::from(long),
        Err(_) => IpAddr::from(*bytes.first_chunk::<4>()?),
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

/// Returns the inode of each Unix socket that has an address, with that address as its owner wrote it.
fn unix_sockets() -> Vec<(u64, String)> {
    let table = fs::read("/proc/net/unix").unwrap_or_default();
    let socket = |line: &str| {
        let mut fields = line.split_whitespace().skip(6);
        let (inode, path) = (fields.next()?.parse().ok()?, Vec::from_iter(fields).join(" "));
        (!path.is_empty()).then_some((inode, path))
    };
    String::from_utf8_lossy(&table).lines().filter_map(socket).collect()
}

/// Returns `true` if the Unix socket with this inode sends datagrams.
pub fn is_unix_datagram(inode: u64) -> bool {
    let table = fs::read("/proc/net/unix").unwrap_or_default();
    String::from_utf8_lossy(&table).lines().any(|line| {
        matches!(Vec::from_iter(line.split_whitespace())[..], [_, _, _, _, "0002", _, found, ..] if found == inode.to_string())
    })
}

/// Returns `true` if the Unix socket with this inode is open and has an address.
pub fn is_bound(inode: u64) -> bool {
    unix_sockets().iter().any(|(bound, _)| *bound == inode)
}

/// A process that may be listening at an address.
pub struct Candidate {
    pub program: String,
    /// Whether it has the socket open or, if that cannot be seen, has the address in its arguments.
    pub has_address: bool,
}

/// Returns the processes that may be listening at an address. If another user's process is, these are all of
/// that user's, because their descriptors cannot be read.
pub fn candidates_at(address: &Address) -> Vec<Candidate> {
    let processes = || entries(Path::new("/proc")).filter(|process| process.join("comm").exists());
    let has_socket = |process: &Path, inode: u64| {
        let link = PathBuf::from(format!("socket:[{inode}]"));
        entries(&process.join("fd"))
            .any(|descriptor| fs::read_link(descriptor).is_ok_and(|target| target == link))
    };
    let owner = |process: PathBuf| Candidate { program: program(&process), has_address: true };
    let mut candidates = Vec::new();
    match address {
        Address::Unix(path) => {
            // A bound path can be relative to its owner's directory, so sockets are first selected by file name.
            let is_alike = |bound: &str| Path::new(bound).file_name() == Path::new(path).file_name();
            for (inode, bound) in unix_sockets().into_iter().filter(|(_, bound)| is_alike(bound)) {
                let is_owner = |process: &PathBuf| {
                    canonical(&process.join("cwd").join(&bound)) == *path && has_socket(process, inode)
                };
                candidates.extend(processes().filter(is_owner).map(owner));
            }
            // The file of a socket belongs to the user who has bound it.
            if let Some(user) = owner_of(Path::new(path)).filter(|_| candidates.is_empty()) {
                let name = Path::new(path).file_name().unwrap_or_default().to_string_lossy();
                candidates = hidden_candidates(processes(), user, &name);
            }
        }
        Address::Ip(address) => {
            for Receiver { inode, user, .. } in receivers(*address, false) {
                let visible =
                    Vec::from_iter(processes().filter(|process| has_socket(process, inode)).map(owner));
                candidates.extend(if visible.is_empty() {
                    hidden_candidates(processes(), user, &address.port().to_string())
                } else {
                    visible
                });
            }
        }
    }
    candidates
}

/// Returns the processes of another user. `name` is the port, or the name of the socket's file.
fn hidden_candidates(processes: impl Iterator<Item = PathBuf>, user: u32, name: &str) -> Vec<Candidate> {
    let is_hidden =
        |process: &PathBuf| fs::read_link(process.join("cwd")).is_err() && user_of(process) == Some(user);
    let candidate = |process: PathBuf| {
        let arguments = fs::read(process.join("cmdline")).unwrap_or_default();
        let mut words = arguments.split(|byte| b"\0 =:/,".contains(byte));
        Candidate { program: program(&process), has_address: words.any(|word| word == name.as_bytes()) }
    };
    processes.filter(is_hidden).map(candidate).collect()
}

#[cfg(unix)]
fn owner_of(file: &Path) -> Option<u32> {
    file.metadata().ok().as_ref().map(std::os::unix::fs::MetadataExt::uid)
}

#[cfg(not(unix))]
fn owner_of(_: &Path) -> Option<u32> {
    None
}

/// Returns the name of the program of a process's directory in `/proc`.
pub fn program(process: &Path) -> String {
    fs::read_to_string(process.join("comm")).unwrap_or_default().trim_end().to_owned()
}

/// Resolves the links in the path of a socket, which need not exist yet.
pub fn canonical(path: &Path) -> String {
    let in_parent = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    path.canonicalize().ok().or_else(in_parent).as_deref().unwrap_or(path).display().to_string()
}

/// Returns the real user ID of a process's directory in `/proc`.
fn user_of(process: &Path) -> Option<u32> {
    let status = fs::read_to_string(process.join("status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("Uid:"))?.split_whitespace().next()?.parse().ok()
}
