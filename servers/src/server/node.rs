//! One server's process, ports and directory.

use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::aof::Aof;
use super::clock::Clock;
use super::{Config, Kind, Persistence, system};
use crate::process::{Directory, Process, Result, lock};
use crate::proxy::connect;

/// One server of a cluster. Its ports and files outlast its process, so that it can restart with them.
pub struct Node {
    pub(super) index: usize,
    pub(super) is_sentinel: bool,
    /// The port of the proxy through which other nodes connect.
    pub advertised_port: u16,
    /// The port of the proxy for the bus of a Redis Cluster. The bus itself listens on the peer port.
    pub(super) advertised_bus_port: Option<u16>,
    pub(super) clock: Option<Clock>,
    /// Present only if the server syncs every second, so that a power loss can lose writes.
    pub(super) aof: Option<Aof>,
    /// Held during a start, so that concurrent restarts spawn one process.
    pub(super) starting: Mutex<()>,
    // Declared before the ports and the directory, so that it is dropped first.
    process: Mutex<Option<Arc<Process>>>,
    port: Port,
    peer_port: Option<Port>,
    directory: Directory,
}

impl Node {
    pub(super) fn new(config: &Config, index: usize, advertised_port: u16) -> io::Result<Self> {
        let directory = Directory::new()?;
        let syncs_late = config.persistence == Persistence::EverySec;
        Ok(Self {
            index,
            is_sentinel: index >= config.kind.servers(),
            advertised_port,
            advertised_bus_port: None,
            clock: config.clock_steps.then(|| Clock::new(directory.path())).transpose()?,
            aof: syncs_late.then(|| Aof::watch(directory.path())).transpose()?,
            starting: Mutex::default(),
            process: Mutex::default(),
            port: Port::reserve()?,
            peer_port: (config.kind == Kind::Etcd || config.kind.is_sharded())
                .then(Port::reserve)
                .transpose()?,
            directory,
        })
    }

    pub fn port(&self) -> u16 {
        self.port.number
    }

    /// Returns the port for other nodes: a second one for etcd and Redis Cluster, or else the clients' port.
    pub(super) fn peer_port(&self) -> u16 {
        self.peer_port.as_ref().unwrap_or(&self.port).number
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.directory.path().join(file)
    }

    /// Returns a command that runs in the node's directory.
    pub(super) fn command(&self, program: &Path) -> Command {
        let mut command = system::isolated(program);
        command.current_dir(self.directory.path());
        command
    }

    pub(super) fn process(&self) -> Option<Arc<Process>> {
        lock(&self.process).clone()
    }

    /// Kills the current process, if any, and stores its successor.
    pub fn replace_process(&self, next: Option<Process>) {
        let mut process = lock(&self.process);
        if let Some(previous) = std::mem::replace(&mut *process, next.map(Arc::new)) {
            previous.kill();
        }
    }

    /// Returns `true` if the server is running and not paused.
    pub(super) fn is_responsive(&self) -> bool {
        self.process().is_some_and(|process| !process.is_paused() && process.reap().is_none())
    }

    /// Calls [`Process::wait_until`]. A node that is killed, before or meanwhile, need not reach the goal.
    pub(super) fn wait_until(&self, goal: &str, is_reached: impl FnMut() -> bool) -> Result<()> {
        let Some(process) = self.process() else { return Ok(()) };
        let result = process.wait_until(goal, is_reached);
        if self.process().is_some_and(|current| Arc::ptr_eq(&current, &process)) { result } else { Ok(()) }
    }

    /// Sends a request past the proxies and returns the lines of the response, or `None` if the node is unreachable.
    pub(super) fn request(&self, request: &str) -> Option<impl Iterator<Item = String> + use<>> {
        if !self.is_responsive() {
            return None;
        }
        let mut stream = connect(self.port()).ok()?;
        stream.set_read_timeout(Some(Duration::from_secs(1))).ok()?;
        stream.write_all(request.as_bytes()).ok()?;
        Some(BufReader::new(stream).lines().map_while(io::Result::ok))
    }
}

/// A TCP port that stays reserved while its server is down.
pub struct Port {
    pub number: u16,
    /// The UDP port with the same number, which acts as a lock among all Fencepost processes.
    _lock: UdpSocket,
}

impl Port {
    /// Below the ephemeral ports, which any outgoing connection can take.
    const RANGE: Range<u16> = 20_000..26_000;

    pub fn reserve() -> io::Result<Self> {
        // A random start avoids ports whose previous connections are still closing.
        let offset = getrandom::u32().unwrap_or(0) as usize % Self::RANGE.len();
        for number in Self::RANGE.skip(offset).chain(Self::RANGE.take(offset)) {
            match Self::try_reserve(number) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                result => return result,
            }
        }
        Err(io::Error::other(format!("no port in {:?} is free", Self::RANGE)))
    }

    fn try_reserve(number: u16) -> io::Result<Self> {
        let port = Self { number, _lock: UdpSocket::bind((Ipv4Addr::LOCALHOST, number))? };
        // This only tests that the TCP port is free. It is closed again for the server to bind.
        TcpListener::bind((Ipv4Addr::LOCALHOST, number))?;
        Ok(port)
    }
}
