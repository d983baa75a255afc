//! The network: ordered connections between processes as Linux' TCP keeps them, and datagrams.
//!
//! A connection is a pair of ends. What is sent arrives in order and at most once; two connections have no mutual
//! order. Payloads lie in typed queues with whoever holds the ends; this part knows only that something of some
//! size is on its way, or has arrived, and keeps count.
//!
//! Fault model, by file: what lies between two hosts (`links`), retransmission and everything that follows from it
//! (`segments`, `way`, `backoff`), ends of connections, processes and hosts (`endings`), silent peers
//! (`keepalive`), making connections (`connecting`), datagrams (`datagrams`).
//!
//! Source: the behaviour of Linux 6, as measured with PostgreSQL and Redis. Not modelled: anything that only bytes
//! show, such as half a message; throughput; addresses and ports.

mod backoff;
mod connecting;
mod datagrams;
mod end;
mod endings;
mod keepalive;
mod latency;
mod links;
mod lognormal;
mod pipe;
mod reading;
mod segments;
mod services;

#[cfg(test)]
mod tests;

use crate::agenda::Agenda;
use crate::event::{Net as Event, Step};
pub(crate) use crate::ids::Endpoint;
use crate::ids::{HostId, NodeId};
use crate::rng::{SeedSource, Stream};

pub use connecting::ConnectError;
pub use keepalive::Keepalive;
pub use latency::Latency;

pub(crate) use datagrams::SocketId;
pub(crate) use links::LinkFault;
pub(crate) use segments::{MessageInfo, NotSent};
pub(crate) use services::ServiceId;

use connecting::Handshake;
use datagrams::Datagrams;
use end::End;
use links::Links;
use services::Services;

/// What can be sent. It crosses from one machine to another, so it shares no memory with anything:
///
/// ```compile_fail,E0277
/// struct Shared(std::rc::Rc<std::cell::RefCell<u64>>);
/// impl fencepost_sim::Message for Shared {}
/// ```
pub trait Message: Send + 'static {
    /// The operation that this message carries, for the records of who held or lost it.
    fn operation(&self) -> Option<u64> {
        None
    }

    /// How many bytes it takes on its way.
    fn size(&self) -> u32 {
        100
    }
}

/// Why nothing more comes from a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disconnected {
    /// The other end closed it, or will send nothing more.
    Closed,
    /// The other end's kernel knows nothing of it: the process is gone, or did not read what it got.
    Reset,
    /// The other end was silent for too long.
    TimedOut,
}

/// How long a message is held that never arrives, and an instant that is later than all others.
pub(crate) const NEVER: u64 = u64::MAX / 2;

/// The number of nothing.
const NO_INDEX: u32 = u32::MAX;

/// A message that a fault had held arrived: for observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Delivered {
    /// Its place in the schedule: who heals it names it.
    pub(crate) fault: u32,
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
}

pub(crate) struct Network {
    links: Links,
    buffers: Buffers,
    processes: Vec<Process>,
    /// The two of each connection: the client's and the server's.
    ends: Vec<[End; 2]>,
    /// How each pair came to be.
    handshakes: Vec<Handshake>,
    /// Pairs that are free.
    free: Vec<u32>,
    connections: u32,
    services: Services,
    datagrams: Datagrams,
}

/// How many bytes the kernels keep for each end of a connection.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Buffers {
    /// Sent, and not acknowledged.
    pub(crate) send: u64,
    /// Arrived, and not read.
    pub(crate) receive: u64,
}

impl Default for Buffers {
    /// What Linux 6.18 took for a peer that reads nothing.
    fn default() -> Self {
        Buffers { send: 900 << 10, receive: 100 << 10 }
    }
}

struct Process {
    host: HostId,
    /// Ends that belong to it, also those that it has closed and that are not over yet.
    ends: Vec<u32>,
    /// Where it receives datagrams.
    sockets: Vec<datagrams::Socket>,
}

impl Network {
    pub(crate) fn new(seeds: SeedSource) -> Self {
        Network {
            links: Links::new(seeds),
            buffers: Buffers::default(),
            processes: Vec::new(),
            ends: Vec::new(),
            handshakes: Vec::new(),
            free: Vec::new(),
            connections: 0,
            services: Services::default(),
            datagrams: Datagrams::default(),
        }
    }

    /// Hosts are added in the order of their numbers.
    pub(crate) fn add_host(&mut self) {
        self.links.add_host();
    }

    /// Processes are added in the order of their numbers, once; their restarts are the same process.
    pub(crate) fn add_process(&mut self, host: HostId) {
        self.processes.push(Process { host, ends: Vec::new(), sockets: Vec::new() });
    }

    pub(crate) fn set_buffers(&mut self, buffers: Buffers) {
        self.buffers = buffers;
    }

    /// Sets the latency of all links that have none of their own.
    pub(crate) fn set_latency(&mut self, latency: &Latency) {
        self.links.set_latency(latency);
    }

    /// Sets the latency of one link, one way.
    pub(crate) fn set_link_latency(&mut self, from: HostId, to: HostId, latency: &Latency) {
        self.links.set_link_latency(from, to, latency);
    }

    /// Lets a fault trouble all links of a host.
    pub(crate) fn add_fault(&mut self, host: HostId, fault: LinkFault) {
        self.links.add_fault(host, fault);
    }

    /// Takes one fault's trouble back.
    pub(crate) fn remove_fault(&mut self, host: HostId, fault: LinkFault) {
        self.links.remove_fault(host, fault);
    }

    /// What faults do to the links of a host now, in sum.
    pub(crate) fn total_fault(&self, host: HostId) -> LinkFault {
        self.links.host_fault(host)
    }

    /// Cuts a link one way; tells whether it was whole before.
    pub(crate) fn cut(&mut self, agenda: &Agenda, from: HostId, to: HostId) -> bool {
        let was_intact = self.links.cut(from, to);
        if was_intact {
            for end_index in self.ends_between(from, to) {
                self.lose_delayed_ack(agenda, end_index);
                self.arm_keepalive(agenda, end_index);
            }
            for end_index in self.ends_between(to, from) {
                self.arm_keepalive(agenda, end_index);
            }
        }
        was_intact
    }

    /// The ends on one host whose peers are on another.
    fn ends_between(&mut self, from: HostId, to: HostId) -> Vec<u32> {
        let link = self.links.between(from, to);
        self.links.ends(link).clone()
    }

    /// Takes a cut back; tells whether the link is whole now. What was lost arrives when it is sent again.
    pub(crate) fn heal(&mut self, agenda: &Agenda, from: HostId, to: HostId) -> bool {
        let is_intact = self.links.heal(from, to);
        if is_intact {
            for (from, to) in [(from, to), (to, from)] {
                let link = self.links.between(from, to);
                self.resume_retries(agenda, link);
            }
        }
        is_intact
    }

    /// Lets an event happen. Tells of a message that a fault had held.
    pub(crate) fn fire(&mut self, agenda: &Agenda, event: Event) -> Option<Delivered> {
        let (end, step) = match event {
            Event::Connection(end, step) => (end, step),
            Event::Datagram(number) => return self.on_datagram(agenda, number),
        };
        // Its connection may be long over, and the place somebody else's.
        if self.end(end.end_index).serial != end.serial {
            return None;
        }
        let mut delivered = None;
        match step {
            Step::Syn => self.on_syn(agenda, end.end_index),
            Step::SynReply => self.on_syn_reply(agenda, end.end_index),
            Step::RetransmitSyn => self.retransmit_syn(agenda, end.end_index),
            Step::Arrive => delivered = self.arrive(agenda, end.end_index),
            Step::Retransmit => self.retransmit(agenda, end.end_index),
            Step::KeepaliveProbe => self.on_keepalive_timer(agenda, end.end_index),
        }
        self.free_if_unused(end.end_index);
        delivered
    }

    /// What arrived at a process on several connections while it was stopped has no mutual order.
    pub(crate) fn shuffle(&mut self, node: NodeId, stream: &mut Stream) {
        self.services.shuffle(node, stream);
    }

    /// Lets a connection go on at `at_ns`, at this end.
    fn schedule_step(&self, agenda: &Agenda, at_ns: u64, end_index: u32, step: Step) {
        agenda.schedule(
            at_ns,
            self.end(end_index).activity,
            Event::Connection(self.endpoint(end_index), step),
        );
    }

    fn end(&self, end_index: u32) -> &End {
        &self.ends[end_index as usize / 2][end_index as usize % 2]
    }

    fn end_mut(&mut self, end_index: u32) -> &mut End {
        &mut self.ends[end_index as usize / 2][end_index as usize % 2]
    }

    /// How the connection of an end came to be.
    fn handshake_of(&mut self, end_index: u32) -> &mut Handshake {
        &mut self.handshakes[end_index as usize / 2]
    }

    fn endpoint(&self, end_index: u32) -> Endpoint {
        Endpoint { end_index, serial: self.end(end_index).serial }
    }

    /// The place of an end, if its process still holds it.
    fn held(&self, endpoint: Endpoint) -> Option<u32> {
        let end = self.end(endpoint.end_index);
        (end.serial == endpoint.serial && end.is_held).then_some(endpoint.end_index)
    }
}
