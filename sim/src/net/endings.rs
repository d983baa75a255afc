//! Connection teardown.
//!
//! When a process closes its end or dies, its kernel sends a FIN after all pending data. If there is unread
//! data, it sends a reset instead, which is never retransmitted. Data that reaches a closed end also triggers
//! a reset. The first send after the peer has closed therefore succeeds; the sender sees the reset later and
//! cannot tell whether the message was processed.
//!
//! A powered-off host sends nothing. After it reboots, it resets any old connection on which a packet
//! arrives.

use super::end::{End, Socket, both, is_server, peer};
use super::pipe::SegmentKind;
use super::{Disconnected, Endpoint, MessageInfo, NO_INDEX, Network, ServiceId};
use crate::agenda::Agenda;
use crate::ids::{HostId, NodeId};

impl Network {
    /// Shuts down the sending half. The peer reads end-of-file and can still send.
    pub(crate) fn finish(&mut self, agenda: &Agenda, at: Endpoint) {
        if let Some(end_index) = self.held(at) {
            self.finish_at(agenda, end_index);
        }
    }

    /// Closes an end on behalf of its process.
    pub(crate) fn release(&mut self, agenda: &Agenda, at: Endpoint) {
        if let Some(end_index) = self.held(at) {
            self.release_at(agenda, end_index);
            self.free_if_unused(end_index);
        }
    }

    /// Closes the sockets and services of a dead process, as its kernel would.
    pub(crate) fn end_process(&mut self, agenda: &Agenda, node: NodeId) {
        self.processes[node.index()].sockets.clear();
        for service in self.services.of(node) {
            self.unbind(agenda, service);
        }
        for end_index in self.processes[node.index()].ends.clone() {
            self.release_at(agenda, end_index);
            self.free_if_unused(end_index);
        }
    }

    /// Discards a host's kernel state. The caller need not call `end_process` for its processes.
    pub(crate) fn power_off(&mut self, agenda: &Agenda, host: HostId) {
        for index in 0..self.processes.len() {
            if self.processes[index].host == host {
                self.discard_process(agenda, NodeId(index as u32));
            }
        }
        self.links.set_power(host, false);
        for link in self.links.links_to(host) {
            for end_index in self.links.ends(link).clone() {
                self.arm_keepalive(agenda, end_index);
            }
        }
    }

    pub(crate) fn power_on(&mut self, agenda: &Agenda, host: HostId) {
        self.links.set_power(host, true);
        for link in self.links.links_to(host) {
            self.resume_retries(agenda, link);
        }
    }

    /// Closes a service. An inbox closes all its connections; a listener leaves accepted ones open.
    pub(crate) fn close_service(&mut self, agenda: &Agenda, service: ServiceId) {
        let Some((end_index, _)) = self.services.held(service) else { return };
        self.close_connections(agenda, service);
        self.unbind(agenda, end_index);
    }

    /// Closes all connections of an inbox, which keeps listening.
    pub(crate) fn close_connections(&mut self, agenda: &Agenda, service: ServiceId) {
        let Some((end_index, node)) = self.services.held(service) else { return };
        for end in self.processes[node.index()].ends.clone() {
            if self.end(end).inbox == end_index {
                self.release_at(agenda, end);
                self.free_if_unused(end);
            }
        }
    }

    /// Removes a service and rejects the connections that it has not accepted.
    fn unbind(&mut self, agenda: &Agenda, service: u32) {
        let (node, name, waiting) = self.services.remove(service);
        for endpoint in waiting {
            if let Some(end_index) =
                self.held(endpoint).filter(|end_index| self.end(*end_index).inbox != service)
            {
                self.end_mut(end_index).is_held = false;
                self.reset_connection(agenda, end_index);
                self.free_if_unused(end_index);
            }
        }
        for end_index in self.processes[node.index()].ends.clone() {
            let is_for_service = is_server(end_index) && self.handshake_of(end_index).service == name;
            if is_for_service && self.end(end_index).socket == Socket::Opening {
                self.end_mut(end_index).is_held = false;
                self.forget(end_index);
                self.free_if_unused(end_index);
            }
        }
    }

    /// Discards a process's network state without notifying its peers.
    fn discard_process(&mut self, agenda: &Agenda, node: NodeId) {
        self.processes[node.index()].sockets.clear();
        for service in self.services.of(node) {
            self.services.remove(service);
        }
        for end_index in self.processes[node.index()].ends.clone() {
            self.lose_delayed_ack(agenda, end_index);
            self.forget(end_index);
            self.end_mut(end_index).is_held = false;
            self.free_if_unused(end_index);
        }
    }

    fn finish_at(&mut self, agenda: &Agenda, end_index: u32) {
        let end = self.end_mut(end_index);
        if end.socket == Socket::Open && !std::mem::replace(&mut end.is_finished, true) {
            self.transmit(agenda, end_index, SegmentKind::Finish, MessageInfo::default());
        }
    }

    fn release_at(&mut self, agenda: &Agenda, end_index: u32) {
        let end = self.end_mut(end_index);
        if !std::mem::replace(&mut end.is_held, false) {
            return;
        }
        (end.reader, end.writer, end.close_waiter) = (None, None, None);
        match end.socket {
            Socket::Open if end.incoming.is_readable() => self.reset_connection(agenda, end_index),
            Socket::Open => {
                self.finish_at(agenda, end_index);
                self.end_mut(end_index).socket = Socket::Orphaned;
            }
            Socket::Opening => self.forget(end_index),
            Socket::Orphaned | Socket::Closed => {}
        }
    }

    /// Discards the socket and sends a reset, unless the peer is closed or a reset is already in flight.
    pub(super) fn reset_connection(&mut self, agenda: &Agenda, end_index: u32) {
        self.forget(end_index);
        if self.end(peer(end_index)).socket != Socket::Closed
            && !self.end(peer(end_index)).incoming.ends_in_reset()
        {
            self.transmit(agenda, end_index, SegmentKind::Reset, MessageInfo::default());
        }
    }

    pub(super) fn on_fin(&mut self, agenda: &Agenda, end_index: u32) {
        if self.end(end_index).socket == Socket::Open {
            self.report_disconnect(agenda, end_index, Disconnected::Closed);
        }
    }

    pub(super) fn on_reset(&mut self, agenda: &Agenda, end_index: u32) {
        if self.end(end_index).socket != Socket::Closed {
            self.close_locally(agenda, end_index, Disconnected::Reset);
        }
    }

    /// Ends the connection at this end, regardless of the peer's state.
    pub(super) fn close_locally(&mut self, agenda: &Agenda, end_index: u32, ending: Disconnected) {
        self.forget(end_index);
        self.report_disconnect(agenda, end_index, ending);
    }

    fn forget(&mut self, end_index: u32) {
        self.end_mut(end_index).socket = Socket::Closed;
        self.end_mut(peer(end_index)).incoming.forget();
        self.abandon(peer(end_index));
    }

    /// Drops a half-open server socket if the client's final ACK is not in flight. The server process never
    /// sees the connection.
    pub(super) fn abandon(&mut self, server: u32) {
        let end = self.end_mut(server);
        if is_server(server) && end.socket == Socket::Opening && end.incoming.next().is_none() {
            (end.socket, end.is_held) = (Socket::Closed, false);
        }
    }

    /// Records the disconnect and wakes every waiter on this end.
    fn report_disconnect(&mut self, agenda: &Agenda, end_index: u32, ending: Disconnected) {
        let end = self.end_mut(end_index);
        let is_first = end.ending.replace(ending).is_none();
        agenda.wake(end.writer.take());
        agenda.wake(end.close_waiter.take());
        if is_first && end.is_held {
            self.notify_readable(agenda, end_index);
        }
    }

    pub(super) fn register_with_process(&mut self, end_index: u32) {
        let (end, _) = both(&mut self.ends, end_index);
        let ends = &mut self.processes[end.node.index()].ends;
        if end.process_index == NO_INDEX {
            end.process_index = ends.len() as u32;
            ends.push(end_index);
        }
    }

    pub(super) fn register_with_link(&mut self, end_index: u32) {
        let (end, _) = both(&mut self.ends, end_index);
        let ends = self.links.ends(end.link);
        end.link_index = ends.len() as u32;
        ends.push(end_index);
    }

    fn unregister(&mut self, end_index: u32) {
        let End { node, link, process_index, link_index, .. } = *self.end(end_index);
        if process_index != NO_INDEX {
            let ends = &mut self.processes[node.index()].ends;
            ends.swap_remove(process_index as usize);
            if let Some(&moved) = ends.get(process_index as usize) {
                self.end_mut(moved).process_index = process_index;
            }
        }
        let ends = self.links.ends(link);
        ends.swap_remove(link_index as usize);
        if let Some(&moved) = ends.get(link_index as usize) {
            self.end_mut(moved).link_index = link_index;
        }
    }

    /// Frees the connection's slot if neither end is held, since no process can observe it any more.
    pub(super) fn free_if_unused(&mut self, end_index: u32) {
        let ends = [end_index, peer(end_index)];
        if ends
            .iter()
            .any(|end_index| self.end(*end_index).is_held || self.end(*end_index).serial == NO_INDEX)
        {
            return;
        }
        for end_index in ends {
            self.unregister(end_index);
            self.end_mut(end_index).serial = NO_INDEX;
        }
        self.handshake_of(end_index).offer = None;
        self.free.push(end_index / 2);
    }
}
