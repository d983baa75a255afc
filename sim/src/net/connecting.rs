//! The three-way handshake.
//!
//! The server process sees a connection only after the client's final ACK. Kernels perform the whole
//! handshake, so connecting to a paused process succeeds. A lost SYN or reply is retried with backoff until
//! the client's kernel or process gives up.
//!
//! Not modelled: dropping requests when the accept queue is full.

use std::any::Any;
use std::task::Poll;

use super::backoff::CONNECTING;
use super::end::{End, Socket, peer};
use super::pipe::SegmentKind;
use super::{Disconnected, Endpoint, MessageInfo, Network, Step};
use crate::agenda::Agenda;
use crate::engine::Activity;
use crate::ids::NodeId;
use crate::trace::PacketStep;
use crate::waiting::Caller;

/// An error from a connection attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConnectError {
    /// The host is reachable, but the node is not listening on the service.
    Refused,
    /// The host did not respond within 127 s.
    TimedOut,
}

/// The state of a connection attempt.
pub(super) struct Handshake {
    pub(super) service: &'static str,
    /// The server's payload queues, type-erased. Only the service knows the type to downcast to.
    pub(super) offer: Option<Box<dyn Any>>,
    since: u64,
    /// Whether the server's latest reply was a refusal.
    is_refused: bool,
    failure: Option<ConnectError>,
}

impl Network {
    /// Starts a handshake and returns the client's end. The accepting service receives `offer`, and
    /// `activity` applies to all events on the connection.
    pub(crate) fn connect(
        &mut self,
        agenda: &Agenda,
        (from, to): (NodeId, NodeId),
        service: &'static str,
        activity: Activity,
        offer: Box<dyn Any>,
    ) -> Endpoint {
        let since = agenda.now_ns();
        let handshake = Handshake { service, offer: Some(offer), since, is_refused: false, failure: None };
        let client = self.new_pair((from, to), activity, handshake);
        (self.end_mut(client).socket, self.end_mut(client).is_held) = (Socket::Opening, true);
        self.register_with_process(client);
        self.send_syn(agenda, client, PacketStep::Sent);
        self.endpoint(client)
    }

    /// Polls for the result of the handshake.
    pub(crate) fn poll_connected(
        &mut self,
        client: Endpoint,
        caller: Caller<'_>,
    ) -> Poll<Result<(), ConnectError>> {
        let Some(end_index) = self.held(client) else { return Poll::Pending };
        if let Some(failure) = self.handshake_of(end_index).failure {
            return Poll::Ready(Err(failure));
        }
        let end = self.end_mut(end_index);
        if end.socket != Socket::Opening {
            return Poll::Ready(Ok(()));
        }
        end.reader = Some(caller.waiter());
        Poll::Pending
    }

    fn new_pair(&mut self, (from, to): (NodeId, NodeId), activity: Activity, handshake: Handshake) -> u32 {
        let [here, there] = [from, to].map(|node| self.processes[node.index()].host);
        let links = [self.links.between(here, there), self.links.between(there, here)];
        let serial = self.connections;
        self.connections = serial.checked_add(1).expect("connection counter overflow");
        let client = match self.free.pop() {
            Some(pair) => {
                self.handshakes[pair as usize] = handshake;
                self.end_mut(2 * pair).reuse(serial, from, activity, links[0]);
                self.end_mut(2 * pair + 1).reuse(serial, to, activity, links[1]);
                2 * pair
            }
            None => {
                self.handshakes.push(handshake);
                let ends =
                    [End::new(serial, from, activity, links[0]), End::new(serial, to, activity, links[1])];
                self.ends.push(ends);
                2 * (self.ends.len() as u32 - 1)
            }
        };
        self.register_with_link(client);
        self.register_with_link(peer(client));
        client
    }

    fn send_syn(&mut self, agenda: &Agenda, client: u32, step: PacketStep) {
        self.trace_packet(agenda, peer(client), step, None);
        let at = agenda.now_ns().saturating_add(self.links.draw_latency(self.end(client).link));
        self.schedule_step(agenda, at, peer(client), Step::Syn);
    }

    /// Schedules a retry after a SYN or its reply was lost on the way to `to`.
    fn schedule_syn_retry(&mut self, agenda: &Agenda, to: u32) {
        self.trace_packet(agenda, to, PacketStep::Lost, None);
        let client = to & !1;
        let since = self.handshake_of(client).since;
        let at = CONNECTING.next(since, agenda.now_ns());
        self.schedule_step(agenda, at, client, Step::RetransmitSyn);
    }

    pub(super) fn retransmit_syn(&mut self, agenda: &Agenda, client: u32) {
        if self.end(client).socket != Socket::Opening {
            return;
        }
        if agenda.now_ns() - self.handshake_of(client).since >= CONNECTING.limit_ns {
            return self.fail(agenda, client, ConnectError::TimedOut);
        }
        self.send_syn(agenda, client, PacketStep::SentAgain);
    }

    /// Replies to a SYN. The kernel does this even while the server process is halted.
    pub(super) fn on_syn(&mut self, agenda: &Agenda, server: u32) {
        let client = peer(server);
        if !self.links.lets_through(self.end(client).link) {
            return self.schedule_syn_retry(agenda, server);
        }
        let service = self.handshake_of(server).service;
        let is_offered = self.services.find(self.end(server).node, service).is_some();
        self.handshake_of(server).is_refused = !is_offered;
        let step = if is_offered { PacketStep::Arrived } else { PacketStep::Refused };
        self.trace_packet(agenda, server, step, None);
        self.trace_packet(agenda, client, PacketStep::Sent, None);
        if is_offered && self.end(server).socket == Socket::Closed {
            // Discard segments left by an earlier server socket, whose reply may have been lost.
            self.end_mut(client).incoming.clear();
            (self.end_mut(server).socket, self.end_mut(server).is_held) = (Socket::Opening, true);
            self.register_with_process(server);
        }
        let at = agenda.now_ns().saturating_add(self.links.draw_latency(self.end(server).link));
        self.schedule_step(agenda, at, client, Step::SynReply);
    }

    pub(super) fn on_syn_reply(&mut self, agenda: &Agenda, client: u32) {
        if self.end(client).socket != Socket::Opening {
            return;
        }
        if !self.links.lets_through(self.end(peer(client)).link) {
            return self.schedule_syn_retry(agenda, client);
        }
        self.trace_packet(agenda, client, PacketStep::Arrived, None);
        if self.handshake_of(client).is_refused {
            return self.fail(agenda, client, ConnectError::Refused);
        }
        let now = agenda.now_ns();
        let end = self.end_mut(client);
        (end.socket, end.last_received_at) = (Socket::Open, now);
        agenda.wake(end.reader.take());
        self.transmit(agenda, client, SegmentKind::Opening, MessageInfo::default());
    }

    fn fail(&mut self, agenda: &Agenda, client: u32, failure: ConnectError) {
        self.handshake_of(client).failure = Some(failure);
        self.close_locally(agenda, client, Disconnected::Reset);
    }

    /// Hands the connection to the service when the client's final ACK arrives.
    pub(super) fn open(&mut self, agenda: &Agenda, server: u32) {
        let (node, name) = (self.end(server).node, self.handshake_of(server).service);
        let service = self.services.find(node, name).expect("unbinding refuses pending connections");
        let endpoint = self.endpoint(server);
        self.end_mut(server).socket = Socket::Open;
        if self.services.accept(agenda, service, endpoint) {
            self.end_mut(server).inbox = service;
        }
    }
}
