//! Finds the sockets and programs behind an address of this machine, from Linux's `/proc`.

use std::fs;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::{Path, PathBuf};

use crate::process::entries;

/// The state of a listening TCP socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// A socket that receives what is sent to an address.
pub(crate) struct Receiver {
    pub(crate) inode: u64,
    user: u32,
}

/// Returns the listening TCP sockets, or the UDP sockets, that have an address. Another machine's address has none.
pub(crate) fn receivers(address: SocketAddr, is_udp: bool) -> Vec<Receiver> {
    // Only an address of this machine can be bound.
    if UdpSocket::bind((address.ip(), 0)).is_err() {
        return Vec::new();
    }
    let read = |table| fs::read_to_string(format!("/proc/net/{table}")).unwrap_or_default();
    let tables = if is_udp { ["udp", "udp6"] } else { ["tcp", "tcp6"] }.map(read);
    let receiver = |line: &str| {
        let [_, local, _, state, _, _, _, user, _, inode, ..] = Vec::from_iter(line.split_whitespace())[..]
        else {
            return None;
        };
        let local = parse_address(local).filter(|local| local.port() == address.port())?;
        // `localhost` has two addresses, and a client tries both.
        let ips = [local.ip(), address.ip()];
        let is_same_host = ips[0] == ips[1] || ips[0].is_unspecified() || ips.into_iter().all(is_localhost);
        (is_same_host && (is_udp || state == LISTEN))
            .then_some(Receiver { inode: inode.parse().ok()?, user: user.parse().ok()? })
    };
    tables.iter().flat_map(|table| table.lines()).filter_map(receiver).collect()
}

/// Returns `true` for the addresses that lead to what listens on `localhost`.
pub(crate) fn is_localhost(ip: IpAddr) -> bool {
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

/// Returns `true` if the Unix socket with this inode is open and has an address.
pub(crate) fn is_bound(inode: u64) -> bool {
    let table = fs::read("/proc/net/unix").unwrap_or_default();
    String::from_utf8_lossy(&table).lines().any(|line| {
        matches!(Vec::from_iter(line.split_whitespace())[..], [_, _, _, _, _, _, own, _, ..] if own.parse() == Ok(inode))
    })
}

/// Returns the names of the programs that may own a socket: those that have it open, or else all those of its user whose
/// descriptors are hidden.
pub(crate) fn programs(receiver: &Receiver) -> Vec<String> {
    let link = PathBuf::from(format!("socket:[{}]", receiver.inode));
    let processes =
        Vec::from_iter(entries(Path::new("/proc")).filter(|process| process.join("comm").exists()));
    let has_socket = |process: &&PathBuf| {
        entries(&process.join("fd")).any(|descriptor| fs::read_link(descriptor).is_ok_and(|it| it == link))
    };
    let is_hidden = |process: &&PathBuf| {
        fs::read_link(process.join("cwd")).is_err() && user_of(process) == Some(receiver.user)
    };
    let mut owners = Vec::from_iter(processes.iter().filter(has_socket));
    if owners.is_empty() {
        owners.extend(processes.iter().filter(is_hidden));
    }
    owners.into_iter().map(|process| program(process)).collect()
}

/// Returns the name of the program of a process's directory in `/proc`.
pub(crate) fn program(process: &Path) -> String {
    fs::read_to_string(process.join("comm")).unwrap_or_default().trim_end().to_owned()
}

/// Resolves the links in the path of a socket, which need not exist yet.
pub(crate) fn canonical(path: &Path) -> String {
    let in_parent = || Some(path.parent()?.canonicalize().ok()?.join(path.file_name()?));
    path.canonicalize().ok().or_else(in_parent).as_deref().unwrap_or(path).display().to_string()
}

fn user_of(process: &Path) -> Option<u32> {
    let status = fs::read_to_string(process.join("status")).ok()?;
    status.lines().find_map(|line| line.strip_prefix("Uid:"))?.split_whitespace().next()?.parse().ok()
}
