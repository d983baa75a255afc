//! Unreliable, unordered datagrams.
//!
//! Faults can drop, duplicate or reorder a datagram. It is also dropped silently if the host is off, the link
//! is cut, the port is closed or the receive buffer is full. Each datagram allocates once, so they suit
//! heartbeats and gossip rather than bulk traffic.

use std::any::Any;
use std::collections::{BTreeSet, VecDeque};
use std::rc::Rc;
use std::task::Poll;

use super::links::LinkId;
use super::{Delivered, Event, MessageInfo, NEVER, NO_INDEX, Network};
use crate::agenda::Agenda;
use crate::engine::Activity;
use crate::ids::{HostId, NodeId};
use crate::inspection::LogId;
use crate::trace::{PacketStep, Trace};
use crate::waiting::{Caller, Waiter};

/// Receive buffer size, in bytes (`rmem_default`).
const BUFFER: u64 = 212_992;

/// A datagram's message, with its sender and its size in bytes.
#[derive(Clone)]
pub(crate) struct DatagramPayload {
    pub(crate) from: NodeId,
    pub(crate) message: Rc<dyn Any>,
    size: u32,
}

/// A handle to a datagram socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SocketId {
    node: NodeId,
    serial: u32,
}

impl SocketId {
    /// The inert handle given to a dead process.
    pub(crate) const NONE: SocketId = SocketId { node: NodeId(NO_INDEX), serial: NO_INDEX };
}

#[derive(Default)]
pub(super) struct Datagrams {
    opened: u32,
    /// The hosts that have opened a socket.
    hosts: BTreeSet<HostId>,
    in_flight: Vec<Option<Datagram>>,
    free: Vec<u32>,
}

pub(super) struct Socket {
    port: &'static str,
    serial: u32,
    received: VecDeque<DatagramPayload>,
    bytes: u64,
    waiter: Option<Waiter>,
}

#[derive(Clone)]
struct Datagram {
    link: LinkId,
    to: NodeId,
    port: &'static str,
    operation: Option<u64>,
    logged: LogId,
    /// Schedule index of the fault that holds this datagram, if any.
    fault: Option<u32>,
    payload: DatagramPayload,
}

impl Datagrams {
    #[inline(always)]
    fn keep(&mut self, datagram: Datagram) -> u32 {
        let number = self.free.pop().unwrap_or_else(|| {
            self.in_flight.push(None);
            self.in_flight.len() as u32 - 1
        });
        self.in_flight[number as usize] = Some(datagram);
        number
    }
}

impl Network {
    pub(crate) fn open_port(&mut self, node: NodeId, port: &'static str) -> SocketId {
        let serial = self.datagrams.opened;
        self.datagrams.opened += 1;
        self.datagrams.hosts.insert(self.processes[node.index()].host);
        let sockets = &mut self.processes[node.index()].sockets;
        assert!(sockets.iter().all(|socket| socket.port != port), "port {port:?} is already bound");
        sockets.push(Socket { port, serial, received: VecDeque::new(), bytes: 0, waiter: None });
        SocketId { node, serial }
    }

    pub(crate) fn has_opened_port(&self, host: HostId) -> bool {
        self.datagrams.hosts.contains(&host)
    }

    pub(crate) fn close_port(&mut self, id: SocketId) {
        if let Some(process) = self.processes.get_mut(id.node.index()) {
            process.sockets.retain(|socket| socket.serial != id.serial);
        }
    }

    pub(crate) fn poll_datagram(&mut self, id: SocketId, caller: Caller<'_>) -> Poll<DatagramPayload> {
        let sockets = self.processes.get_mut(id.node.index()).map(|process| &mut process.sockets);
        let socket = sockets.and_then(|sockets| sockets.iter_mut().find(|socket| socket.serial == id.serial));
        let Some(socket) = socket else { return Poll::Pending };
        match socket.received.pop_front() {
            Some(payload) => {
                socket.bytes -= u64::from(payload.size);
                Poll::Ready(payload)
            }
            None => {
                caller.register(&mut socket.waiter);
                Poll::Pending
            }
        }
    }

    pub(crate) fn send_datagram(
        &mut self,
        agenda: &Agenda,
        (from, to): (NodeId, NodeId),
        port: &'static str,
        message: Rc<dyn Any>,
        info: MessageInfo,
    ) {
        let [here, there] = [from, to].map(|node| self.processes[node.index()].host);
        let link = self.links.between(here, there);
        let MessageInfo { operation, size, logged, held, .. } = info;
        agenda.trace(|| Trace::Packet { from, to, step: PacketStep::Sent, operation });
        let held_ns = held.map_or(0, |(_, held_ns)| held_ns);
        let payload = DatagramPayload { from, message, size };
        let datagram =
            Datagram { link, to, port, operation, logged, fault: held.map(|(fault, _)| fault), payload };
        if self.links.duplicates(link) {
            let latency = self.links.draw_retry_latency(link);
            self.schedule_datagram(agenda, Datagram { fault: None, ..datagram.clone() }, latency);
        }
        let latency = self.links.draw_latency(link).saturating_add(held_ns);
        self.schedule_datagram(agenda, datagram, latency);
    }

    #[inline(always)]
    fn schedule_datagram(&mut self, agenda: &Agenda, datagram: Datagram, latency: u64) {
        let late = self.links.delays(datagram.link);
        let at = agenda.now_ns().saturating_add(latency).saturating_add(late);
        // A datagram that is held forever is effectively lost.
        if at < NEVER {
            agenda.schedule(at, Activity::Foreground, Event::Datagram(self.datagrams.keep(datagram)));
        }
    }

    pub(super) fn on_datagram(&mut self, agenda: &Agenda, number: u32) -> Option<Delivered> {
        let datagram = self.datagrams.in_flight[number as usize].take().expect("a datagram arrives once");
        self.datagrams.free.push(number);
        let Datagram { link, to, port, operation, logged, fault, payload } = datagram;
        let (from, is_through) = (payload.from, self.links.lets_through(link));
        let sockets = self.processes[to.index()].sockets.iter_mut();
        let socket = sockets
            .filter(|_| is_through)
            .find(|socket| std::ptr::eq(socket.port, port) || socket.port == port);
        let step = match socket {
            Some(socket) if socket.bytes < BUFFER => {
                socket.bytes += u64::from(payload.size);
                socket.received.push_back(payload);
                agenda.wake(socket.waiter.take());
                agenda.inspection.record_arrival(logged, agenda.now_ns());
                PacketStep::Arrived
            }
            Some(_) => PacketStep::Lost,
            None if is_through => PacketStep::Refused,
            None => PacketStep::Lost,
        };
        agenda.trace(|| Trace::Packet { from, to, step, operation });
        fault.map(|fault| Delivered { fault, from, to })
    }
}
