//! How connections end.
//!
//! A process that closes its end, or that dies, leaves its kernel behind, which says so: with an end of file after
//! everything that was sent, or, if something lies there unread, with a reset, which is sent once and repeated by
//! nobody. Whatever arrives at a closed end is refused with a reset. So the first message into a connection that
//! the peer has closed is sent, its sender learns of the reset later, and what became of it nobody knows.
//!
//! A host without power says nothing. Once it is back it knows nothing of old connections, and refuses what comes.

use super::end::{End, Socket, both, is_server, peer};
use super::pipe::SegmentKind;
use super::{Disconnected, Endpoint, MessageInfo, NO_INDEX, Network, ServiceId};
use crate::agenda::Agenda;
use crate::ids::{HostId, NodeId};

impl Network {
    /// Says that nothing more will be sent. The peer reads an end of file, and may still send.
    pub(crate) fn finish(&mut self, agenda: &Agenda, at: Endpoint) {
        if let Some(end_index) = self.held(at) {
            self.finish_at(agenda, end_index);
        }
    }

    /// The process closes its end, or is dead.
    pub(crate) fn release(&mut self, agenda: &Agenda, at: Endpoint) {
        if let Some(end_index) = self.held(at) {
            self.release_at(agenda, end_index);
            self.free_if_unused(end_index);
        }
    }

    /// A process has ended; its host is there to close what it had.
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

    /// A host loses power, and with it everything that its kernel knew. Its processes need no end of their own.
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

    /// A host has power again.
    pub(crate) fn power_on(&mut self, agenda: &Agenda, host: HostId) {
        self.links.set_power(host, true);
        for link in self.links.links_to(host) {
            self.resume_retries(agenda, link);
        }
    }

    /// A service is offered no longer. Its inbox is gone, and with it all its connections; a listener leaves alone
    /// those that it gave away.
    pub(crate) fn close_service(&mut self, agenda: &Agenda, service: ServiceId) {
        let Some((end_index, _)) = self.services.held(service) else { return };
        self.close_connections(agenda, service);
        self.unbind(agenda, end_index);
    }

    /// An inbox closes all its connections, and goes on offering its service.
    pub(crate) fn close_connections(&mut self, agenda: &Agenda, service: ServiceId) {
        let Some((end_index, node)) = self.services.held(service) else { return };
        for end in self.processes[node.index()].ends.clone() {
            if self.end(end).inbox == end_index {
                self.release_at(agenda, end);
                self.free_if_unused(end);
            }
        }
    }

    /// What nobody has accepted yet is refused.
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

    /// Nothing is left of a process, and nobody says so.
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

    /// The kernel says that it knows of no such connection, and knows of none from now on.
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

    /// For the kernel at this end the connection is over, whatever the other one thinks.
    pub(super) fn close_locally(&mut self, agenda: &Agenda, end_index: u32, ending: Disconnected) {
        self.forget(end_index);
        self.report_disconnect(agenda, end_index, ending);
    }

    fn forget(&mut self, end_index: u32) {
        self.end_mut(end_index).socket = Socket::Closed;
        self.end_mut(peer(end_index)).incoming.forget();
        self.abandon(peer(end_index));
    }

    /// A server's kernel that waits for the client to confirm a connection waits in vain if nothing is on its way.
    /// Its process never hears of it.
    pub(super) fn abandon(&mut self, server: u32) {
        let end = self.end_mut(server);
        if is_server(server) && end.socket == Socket::Opening && end.incoming.next().is_none() {
            (end.socket, end.is_held) = (Socket::Closed, false);
        }
    }

    /// Whoever waits for anything at this end goes on.
    fn report_disconnect(&mut self, agenda: &Agenda, end_index: u32, ending: Disconnected) {
        let end = self.end_mut(end_index);
        let is_first = end.ending.replace(ending).is_none();
        agenda.wake(end.writer.take());
        agenda.wake(end.close_waiter.take());
        if is_first && end.is_held {
            self.notify_readable(agenda, end_index);
        }
    }

    /// Keeps an end among those of its process.
    pub(super) fn register_with_process(&mut self, end_index: u32) {
        let (end, _) = both(&mut self.ends, end_index);
        let ends = &mut self.processes[end.node.index()].ends;
        if end.process_index == NO_INDEX {
            end.process_index = ends.len() as u32;
            ends.push(end_index);
        }
    }

    /// Keeps an end among those that send through its link.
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

    /// If no process holds either end, nobody can ever see anything of the connection: its place is free.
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
