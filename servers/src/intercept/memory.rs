//! Reads the arguments of a suspended call from its caller's memory.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::mem::offset_of;
use std::net::{IpAddr, SocketAddr};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;

use libc::{mmsghdr, msghdr, seccomp_notif};

use super::calls::{Operand, operands_of};
use super::change::{Change, Effect};
use super::supervisor::as_owner;
use super::{Address, sockets};

/// The most messages that the kernel sends in one call, `UIO_MAXIOV`.
const MESSAGES_MAX: u64 = 1024;

/// The memory of another process.
pub(super) struct Memory(File);

impl Memory {
    pub(super) fn of(process: u32) -> io::Result<Memory> {
        as_owner(process, || File::open(format!("/proc/{process}/mem")).map(Memory))
    }

    /// Returns the changes that a call would make to files.
    pub(super) fn changes(&self, call: &seccomp_notif) -> io::Result<Vec<Change>> {
        let (caller, arguments) = (call.pid, call.data.args);
        let mut changes = Vec::new();
        if i64::from(call.data.nr) == libc::SYS_bind {
            let address = self.address(arguments[1], arguments[2] as u32)?;
            let created = |path| Change { caller, path, follows_link: false, effect: Effect::Create };
            changes.extend(socket_file(&address, caller).map(created));
        }
        for Operand { descriptor, path, usage } in operands_of(call.data.nr).unwrap_or_default() {
            let Some((effect, follows_link)) = usage.with(&arguments) else { continue };
            let start = match descriptor.map(|index| arguments[index] as i32) {
                None | Some(libc::AT_FDCWD) => PathBuf::from(format!("/proc/{caller}/cwd")),
                Some(descriptor) => PathBuf::from(format!("/proc/{caller}/fd/{descriptor}")),
            };
            changes.push(match self.path(path.map_or(0, |index| arguments[index]))? {
                Some(path) => Change { caller, path: start.join(path), follows_link, effect },
                None => Change { caller, path: start, follows_link: true, effect },
            });
        }
        Ok(changes)
    }

    /// Returns `None` for a null pointer or an empty path, with which a call acts on its descriptor.
    fn path(&self, pointer: u64) -> io::Result<Option<PathBuf>> {
        if pointer == 0 {
            return Ok(None);
        }
        // The read ends early at a page that is not mapped.
        let mut bytes = [0; libc::PATH_MAX as usize];
        self.0.read_at(&mut bytes, pointer)?;
        Ok(until_nul(&bytes))
    }

    /// Returns each address that a call names.
    pub(super) fn addresses(&self, call: &seccomp_notif) -> io::Result<Vec<Address>> {
        let arguments = call.data.args;
        let of_message = |index: u64| {
            let header = arguments[1].wrapping_add(index * size_of::<mmsghdr>() as u64);
            let pointer = u64::from_ne_bytes(self.field(header, offset_of!(msghdr, msg_name))?);
            self.address(pointer, u32::from_ne_bytes(self.field(header, offset_of!(msghdr, msg_namelen))?))
        };
        let encoded = match i64::from(call.data.nr) {
            libc::SYS_sendmsg => vec![of_message(0)?],
            libc::SYS_sendmmsg => {
                let count = u64::from(arguments[2] as u32).min(MESSAGES_MAX);
                (0..count).map(of_message).collect::<io::Result<_>>()?
            }
            libc::SYS_sendto => vec![self.address(arguments[4], arguments[5] as u32)?],
            _ => vec![self.address(arguments[1], arguments[2] as u32)?],
        };
        Ok(encoded.iter().filter_map(|bytes| decode(bytes, call.pid)).collect())
    }

    fn field<const SIZE: usize>(&self, structure: u64, offset: usize) -> io::Result<[u8; SIZE]> {
        let mut bytes = [0; SIZE];
        self.0.read_exact_at(&mut bytes, structure.wrapping_add(offset as u64)).map(|()| bytes)
    }

    fn address(&self, pointer: u64, length: u32) -> io::Result<Vec<u8>> {
        let length = if pointer == 0 { 0 } else { size_of::<libc::sockaddr_storage>().min(length as usize) };
        let mut bytes = vec![0; length];
        self.0.read_exact_at(&mut bytes, pointer).map(|()| bytes)
    }
}

/// Returns the path before the first zero byte, or `None` if it is empty.
fn until_nul(bytes: &[u8]) -> Option<PathBuf> {
    bytes
        .split(|byte| *byte == 0)
        .next()
        .filter(|path| !path.is_empty())
        .map(|path| OsStr::from_bytes(path).into())
}

/// Returns the path in the `sockaddr` of a Unix socket, from the caller's directory and not from this process's.
fn socket_file(bytes: &[u8], caller: u32) -> Option<PathBuf> {
    let (family, rest) = bytes.split_first_chunk()?;
    let path = until_nul(rest).filter(|_| i32::from(u16::from_ne_bytes(*family)) == libc::AF_UNIX)?;
    Some(match path.strip_prefix("/proc/self") {
        Ok(rest) => PathBuf::from(format!("/proc/{caller}")).join(rest),
        Err(_) => PathBuf::from(format!("/proc/{caller}/cwd")).join(path),
    })
}

/// Decodes a `sockaddr`. Returns `None` for other families, such as netlink, which leads only to the kernel.
fn decode(bytes: &[u8], caller: u32) -> Option<Address> {
    let (family, rest) = bytes.split_first_chunk()?;
    let with_port = |ip: IpAddr| {
        Some(Address::Ip(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(*rest.first_chunk()?))))
    };
    match (i32::from(u16::from_ne_bytes(*family)), rest) {
        (libc::AF_INET, _) => with_port(IpAddr::from(*rest.get(2..)?.first_chunk::<4>()?)),
        // The flow label precedes the address.
        (libc::AF_INET6, _) => with_port(IpAddr::from(*rest.get(6..)?.first_chunk::<16>()?)),
        (libc::AF_UNIX, [0, name @ ..]) => {
            Some(Address::Unix(format!("@{}", String::from_utf8_lossy(name).trim_end_matches('\0'))))
        }
        _ => socket_file(bytes, caller).map(|path| Address::Unix(sockets::canonical(&path))),
    }
}
