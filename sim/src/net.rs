//! The simulated network: connections modelled on Linux TCP, and datagrams.
//!
//! A connection is a pair of ends. It delivers messages in order and at most once, with no ordering across
//! connections. Payloads stay in typed queues owned by the connection's handles; this module tracks only
//! sizes and delivery state. All times are nanoseconds of true time.
//!
//! The submodules describe the fault model: links between hosts (`links`), retransmission (`segments`,
//! `pipe`, `backoff`), teardown of connections, processes and hosts (`endings`), unresponsive peers
//! (`keepalive`), the handshake (`connecting`) and datagrams (`datagrams`).
//!
//! Source: the behaviour of Linux 6, measured with PostgreSQL and Redis. Not modelled: byte-level effects
//! such as partial messages, throughput, and addresses and ports.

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
use crate::inspection::Label;
use crate::rng::{RngStream, SeedSource};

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

/// A value that can be sent between nodes. It crosses machines, so it must not share memory:
///
/// ```compile_fail,E0277
/// struct Shared(std::rc::Rc<std::cell::RefCell<u64>>);
/// impl fencepost_sim::Message for Shared {}
/// ```
pub trait Message: Send + 'static {
    /// Returns the ID of the operation that this message carries, for traces and fault notices. The default,
    /// `None`, means that it belongs to no operation.
    fn operation(&self) -> Option<u64> {
        None
    }

    /// Returns a description for pictures of the run. With the default, `None`, a message is described by its operation,
    /// or as a reply.
    fn label(&self) -> Option<Label> {
        None
    }

    /// Returns the size on the wire, in bytes. Defaults to 100.
    fn size(&self) -> u32 {
        100
    }
}

/// The reason a connection will deliver no more messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disconnected {
    /// The peer closed the connection or shut down its sending half.
    Closed,
    /// The peer's kernel reset the connection, because the process is gone or closed it with unread data.
    Reset,
    /// The peer was unresponsive for too long.
    TimedOut,
}

/// Sentinel for an infinite delay, or for a time later than any event.
pub(crate) const NEVER: u64 = u64::MAX / 2;

/// Sentinel for an absent index or serial number.
const NO_INDEX: u32 = u32::MAX;

/// The arrival of a held message, to be reported to observers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Delivered {
    /// Schedule index of the fault that held the message.
    pub(crate) fault: u32,
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
}

pub(crate) struct Network {
    links: Links,
    buffers: Buffers,
    processes: Vec<Process>,
    /// The client and server ends of each connection. An end's index is `2 * slot`, plus 1 for the server.
    ends: Vec<[End; 2]>,
    /// Handshake state, indexed by connection slot.
    handshakes: Vec<Handshake>,
    /// Connection slots available for reuse.
    free: Vec<u32>,
    connections: u32,
    services: Services,
    datagrams: Datagrams,
}

/// Kernel buffer sizes for each end of a connection, in bytes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Buffers {
    /// Limit on unacknowledged data.
    pub(crate) send: u64,
    /// Limit on unread data.
    pub(crate) receive: u64,
}

impl Default for Buffers {
    /// Returns the sizes measured on Linux 6.18 with a peer that never reads.
    fn default() -> Self {
        Buffers { send: 900 << 10, receive: 100 << 10 }
    }
}

struct Process {
    host: HostId,
    /// The process's connection ends, including closed ones that have not been freed yet.
    ends: Vec<u32>,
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

    /// Registers the next host, in ID order.
    pub(crate) fn add_host(&mut self) {
        self.links.add_host();
    }

    /// Registers the next process, in ID order. Restarts reuse the registration.
    pub(crate) fn add_process(&mut self, host: HostId) {
        self.processes.push(Process { host, ends: Vec::new(), sockets: Vec::new() });
    }

    #[cfg(test)]
    pub(crate) fn set_buffers(&mut self, buffers: Buffers) {
        self.buffers = buffers;
    }

    /// Sets the default latency of links between hosts.
    pub(crate) fn set_latency(&mut self, latency: &Latency) {
        self.links.set_latency(latency);
    }

    /// Overrides the latency of one directed link.
    pub(crate) fn set_link_latency(&mut self, from: HostId, to: HostId, latency: &Latency) {
        self.links.set_link_latency(from, to, latency);
    }

    /// Applies `fault` to all links of `host`.
    pub(crate) fn add_fault(&mut self, host: HostId, fault: LinkFault) {
        self.links.add_fault(host, fault);
    }

    /// Reverts one call to [`add_fault`](Network::add_fault).
    pub(crate) fn remove_fault(&mut self, host: HostId, fault: LinkFault) {
        self.links.remove_fault(host, fault);
    }

    /// Returns the sum of the active link faults on `host`.
    pub(crate) fn total_fault(&self, host: HostId) -> LinkFault {
        self.links.host_fault(host)
    }

    /// Adds a cut to a directed link. Returns `true` if the link was intact.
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

    /// Returns the ends on `from` whose peers are on `to`.
    fn ends_between(&mut self, from: HostId, to: HostId) -> Vec<u32> {
        let link = self.links.between(from, to);
        self.links.ends(link).clone()
    }

    /// Removes one cut, and returns `true` if it was the last. Lost segments arrive with the next
    /// retransmission.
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

    /// Handles an event. Returns the held message that it delivered, if any.
    pub(crate) fn fire(&mut self, agenda: &Agenda, event: Event) -> Option<Delivered> {
        let (end, step) = match event {
            Event::Connection(end, step) => (end, step),
            Event::Datagram(number) => return self.on_datagram(agenda, number),
        };
        // The connection may have ended and its slot been reused.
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

    /// Shuffles the order in which a resuming process reads its connections, which have no mutual ordering.
    pub(crate) fn shuffle(&mut self, node: NodeId, stream: &mut RngStream) {
        self.services.shuffle(node, stream);
    }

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

    fn handshake_of(&mut self, end_index: u32) -> &mut Handshake {
        &mut self.handshakes[end_index as usize / 2]
    }

    fn endpoint(&self, end_index: u32) -> Endpoint {
        Endpoint { end_index, serial: self.end(end_index).serial }
    }

    /// Returns the end's index, or `None` if its process no longer holds it.
    fn held(&self, endpoint: Endpoint) -> Option<u32> {
        let end = self.end(endpoint.end_index);
        (end.serial == endpoint.serial && end.is_held).then_some(endpoint.end_index)
    }
}
