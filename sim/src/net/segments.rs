//! Segment transmission, delivery, loss and retransmission.

use super::backoff::{ORPHAN_LIMIT_NS, SENDING};
use super::end::{End, Socket, both, peer};
use super::links::LinkId;
use super::pipe::{Segment, SegmentKind};
use super::{Delivered, Disconnected, Endpoint, Event, NEVER, NO_INDEX, Network, Step};
use crate::agenda::Agenda;
use crate::engine::Activity;
use crate::inspection::LogId;
use crate::trace::{PacketStep, Trace};

/// Maximum time for which a kernel delays an ACK to piggyback it on a reply.
const DELAYED_ACK_NS: u64 = 40_000_000;

/// The metadata of an outgoing message.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MessageInfo {
    pub(crate) size: u32,
    /// The message's operation ID, for traces.
    pub(crate) operation: Option<u64>,
    pub(crate) logged: LogId,
    /// The index of the fault that holds the message, if any, and the delay in nanoseconds.
    pub(crate) held: Option<(u32, u64)>,
    /// Whether the process queues the message in its own memory when the send buffer is full.
    pub(crate) may_buffer: bool,
}

/// The reason the kernel rejected a message. The message was definitely not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotSent {
    /// The send buffer is full. The caller may retry once the peer has drained it.
    Full,
    /// The connection is closed, at least in this direction.
    Disconnected(Disconnected),
}

impl End {
    /// Schedules the next arrival at this end. A segment that is held forever gets no event, so it does not
    /// keep the run alive.
    #[inline]
    fn expect(&mut self, agenda: &Agenda, end_index: u32, due: u64) {
        self.incoming.due = due;
        if due < NEVER {
            let end = Endpoint { end_index, serial: self.serial };
            agenda.schedule(due, self.activity, Event::Connection(end, Step::Arrive));
        }
    }
}

impl Network {
    /// Passes a message to the kernel. Success does not imply delivery.
    #[inline(always)]
    pub(crate) fn send(&mut self, agenda: &Agenda, from: Endpoint, info: MessageInfo) -> Result<(), NotSent> {
        self.check_send(from, info.may_buffer)?;
        let kind = info.held.map_or(SegmentKind::Message, |(fault, _)| SegmentKind::Held(fault));
        self.transmit(agenda, from.end_index, kind, info);
        Ok(())
    }

    /// Checks whether the kernel would accept a message now.
    #[inline(always)]
    pub(crate) fn check_send(&self, from: Endpoint, may_buffer: bool) -> Result<(), NotSent> {
        let end_index = self.held(from).ok_or(NotSent::Disconnected(Disconnected::Closed))?;
        let end = self.end(end_index);
        if end.socket == Socket::Closed || end.is_finished {
            return Err(NotSent::Disconnected(end.ending.unwrap_or(Disconnected::Closed)));
        }
        if may_buffer || self.end(peer(end_index)).incoming.has_room(self.buffers.send) {
            return Ok(());
        }
        Err(NotSent::Full)
    }

    /// Sends a segment to the peer of `from`.
    #[inline(always)]
    pub(super) fn transmit(&mut self, agenda: &Agenda, from: u32, kind: SegmentKind, info: MessageInfo) {
        self.trace_packet(agenda, peer(from), PacketStep::Sent, info.operation);
        let now = agenda.now_ns();
        let (sender, receiver) = both(&mut self.ends, from);
        sender.has_replied |= sender.ack_pending_since < NEVER;
        sender.ack_pending_since = NEVER;
        let MessageInfo { size, operation, logged, held, .. } = info;
        let held_ns = held.map_or(0, |(_, held_ns)| held_ns);
        let at = now.saturating_add(self.links.draw_latency(sender.link)).saturating_add(held_ns);
        if let Some(due) = receiver.incoming.push(Segment { kind, size, operation, logged, sent_at: now, at })
        {
            receiver.expect(agenda, peer(from), due);
        }
    }

    fn expect(&mut self, agenda: &Agenda, to: u32, due: u64) {
        self.end_mut(to).expect(agenda, to, due);
    }

    /// Handles the common case of [`arrive`](Network::arrive): a single message on a healthy, untraced
    /// network, with buffer space available. Returns `false`, having changed nothing, if the general path is
    /// needed.
    #[inline(always)]
    pub(crate) fn try_fast_arrival(&mut self, agenda: &Agenda, to: Endpoint) -> bool {
        let (now, buffers) = (agenda.now_ns(), self.buffers);
        let (receiver, sender) = both(&mut self.ends, to.end_index);
        let is_open = receiver.serial == to.serial && receiver.socket == Socket::Open;
        if !is_open || !self.links.are_healthy() || agenda.is_traced() {
            return false;
        }
        let Some(due) = receiver.incoming.arrive_alone(now, buffers.receive) else { return false };
        (receiver.last_received_at, receiver.ack_pending_since, sender.last_received_at) = (now, now, now);
        if sender.writer.is_some() && receiver.incoming.is_writable(buffers.send) {
            agenda.wake(sender.writer.take());
        }
        match receiver.inbox {
            NO_INDEX => agenda.wake(receiver.reader.take()),
            inbox => self.services.notify_readable(agenda, inbox, to),
        }
        receiver.expect(agenda, to.end_index, due);
        true
    }

    /// Delivers the segments due at `to`, stopping at the first that is lost or blocked. Returns the held
    /// message among them, if any.
    pub(super) fn arrive(&mut self, agenda: &Agenda, to: u32) -> Option<Delivered> {
        let (now, link) = (agenda.now_ns(), self.end(peer(to)).link);
        let pipe = &mut self.end_mut(to).incoming;
        if pipe.due != now {
            return None;
        }
        pipe.due = NEVER;
        if pipe.is_duplicate(now) && !self.on_duplicate(agenda, to) {
            return None;
        }
        let mut delivered = None;
        while let Some(next) = self.end(to).incoming.next().copied() {
            // Deliver at most one held message per event, so that each is reported.
            if next.at > now || delivered.is_some() {
                self.expect(agenda, to, next.at.max(now));
                break;
            }
            if !self.links.lets_through(link) {
                self.lose(agenda, to, next);
                break;
            }
            if self.end(to).socket == Socket::Open && self.end(to).incoming.is_full(self.buffers.receive) {
                self.close_window(agenda, to, next.sent_at);
                break;
            }
            delivered = self.deliver(agenda, to, next);
            if !self.acknowledge(agenda, to, next.sent_at) && self.end(to).incoming.is_stalled(now) {
                break;
            }
        }
        delivered
    }

    /// Handles a segment that was retransmitted because its ACK was lost. Returns `true` if the new ACK gets
    /// through.
    fn on_duplicate(&mut self, agenda: &Agenda, to: u32) -> bool {
        if !self.links.lets_through(self.end(peer(to)).link) {
            self.record_missing_ack(agenda, to, agenda.now_ns(), true);
            return false;
        }
        if self.end(to).socket == Socket::Closed {
            self.end_mut(to).incoming.is_refused = true;
            self.reset_connection(agenda, to);
        }
        self.acknowledge(agenda, to, agenda.now_ns())
    }

    /// Delivers one segment. Returns `Some` if a fault had held it.
    fn deliver(&mut self, agenda: &Agenda, to: u32, segment: Segment) -> Option<Delivered> {
        self.end_mut(to).last_received_at = agenda.now_ns();
        let socket = self.end(to).socket;
        let is_message = matches!(segment.kind, SegmentKind::Message | SegmentKind::Held(_));
        let is_accepted = match segment.kind {
            SegmentKind::Message | SegmentKind::Held(_) => socket == Socket::Open,
            SegmentKind::Opening => socket == Socket::Opening,
            SegmentKind::Finish => socket != Socket::Closed,
            SegmentKind::Reset => true,
        };
        let step = if is_accepted { PacketStep::Arrived } else { PacketStep::Refused };
        self.trace_packet(agenda, to, step, segment.operation);
        if is_message && is_accepted {
            agenda.inspection.record_arrival(segment.logged, agenda.now_ns());
            self.end_mut(to).incoming.arrive();
            self.end_mut(to).ack_pending_since = agenda.now_ns();
            self.notify_readable(agenda, to);
        } else {
            self.end_mut(to).incoming.drop_next();
            match segment.kind {
                _ if !is_accepted => {
                    self.end_mut(to).incoming.is_refused = true;
                    self.reset_connection(agenda, to);
                }
                SegmentKind::Opening => self.open(agenda, to),
                SegmentKind::Finish => self.on_fin(agenda, to),
                _ => self.on_reset(agenda, to),
            }
        }
        let SegmentKind::Held(fault) = segment.kind else { return None };
        Some(Delivered { fault, from: self.end(peer(to)).node, to: self.end(to).node })
    }

    /// Acknowledges delivered segments. Returns `false` if the sender needs the ACK but the reverse link is
    /// down.
    fn acknowledge(&mut self, agenda: &Agenda, to: u32, sent_at: u64) -> bool {
        let (from, buffer) = (peer(to), self.buffers.send);
        if self.end(to).incoming.is_abandoned {
            return true;
        }
        if self.links.is_open(self.end(to).link) {
            let pipe = &mut self.end_mut(to).incoming;
            pipe.acknowledge();
            let is_writable = pipe.is_writable(buffer);
            let sender = self.end_mut(from);
            sender.last_received_at = agenda.now_ns();
            if is_writable {
                agenda.wake(sender.writer.take());
            }
            return true;
        }
        self.record_missing_ack(agenda, to, sent_at, true);
        false
    }

    /// Drops this end's delayed ACK, if any, when it can no longer reach its peer.
    pub(super) fn lose_delayed_ack(&mut self, agenda: &Agenda, end_index: u32) {
        let End { has_replied, ack_pending_since, .. } = *self.end(end_index);
        if has_replied
            && agenda.now_ns() < ack_pending_since.saturating_add(DELAYED_ACK_NS)
            && ack_pending_since < NEVER
        {
            self.record_missing_ack(agenda, end_index, ack_pending_since, true);
        }
    }

    /// Handles the loss of the next segment bound for `to`.
    fn lose(&mut self, agenda: &Agenda, to: u32, segment: Segment) {
        self.trace_packet(agenda, to, PacketStep::Lost, segment.operation);
        if !self.end(to).incoming.is_abandoned {
            return self.record_missing_ack(agenda, to, segment.sent_at, false);
        }
        let outgoing = &self.end(peer(to)).incoming;
        let is_awaited = outgoing.is_refused && !outgoing.is_abandoned;
        let pipe = &mut self.end_mut(to).incoming;
        pipe.drop_next();
        pipe.drop_rest();
        match pipe.next().copied() {
            Some(reset) => self.expect(agenda, to, reset.at.max(agenda.now_ns())),
            // The reset was the only answer to a segment, so its sender still waits for an ACK.
            None if is_awaited => self.record_missing_ack(agenda, peer(to), segment.sent_at, true),
            // Nothing more will arrive, so leave it to keepalive to detect that the peer is gone.
            None => self.arm_keepalive(agenda, to),
        }
        self.abandon(to);
    }

    /// Records that the sender lacks an ACK, and schedules a retransmission unless one is pending.
    fn record_missing_ack(&mut self, agenda: &Agenda, to: u32, sent_at: u64, is_ack_lost: bool) {
        let pipe = &mut self.end_mut(to).incoming;
        if pipe.missing_since >= NEVER {
            (pipe.missing_since, pipe.is_ack_lost) = (sent_at, is_ack_lost);
        }
        pipe.is_ack_lost |= is_ack_lost;
        if pipe.retransmit_at >= NEVER {
            self.schedule_retransmit(agenda, to);
        }
    }

    fn schedule_retransmit(&mut self, agenda: &Agenda, to: u32) {
        let since = self.end(to).incoming.missing_since;
        let at = SENDING.next(since, agenda.now_ns()).min(self.retransmit_deadline(to)).max(agenda.now_ns());
        self.end_mut(to).incoming.retransmit_at = at;
        agenda.schedule(at, self.retry_activity(to), Event::Connection(self.endpoint(to), Step::Retransmit));
    }

    /// Returns `Idle` for a retry that cannot succeed and whose timeout the sender would ignore, and
    /// otherwise the connection's activity.
    fn retry_activity(&mut self, to: u32) -> Activity {
        let links = [self.end(to).link, self.end(peer(to)).link];
        let is_unreachable = !links.iter().all(|link| self.links.is_open(*link));
        let sender = self.end(peer(to));
        let observes_disconnect = match sender.socket {
            Socket::Orphaned => false,
            _ => sender.inbox == NO_INDEX || !self.services.ignores_endings(sender.inbox),
        };
        if is_unreachable && !observes_disconnect { Activity::Idle } else { self.end(to).activity }
    }

    /// Reschedules retries over a reopened link with their connection's activity, since they can now succeed.
    pub(super) fn resume_retries(&mut self, agenda: &Agenda, link: LinkId) {
        for index in 0..self.links.ends(link).len() {
            let to = peer(self.links.ends(link)[index]);
            let retransmit_at = self.end(to).incoming.retransmit_at;
            if retransmit_at < NEVER {
                self.schedule_step(agenda, retransmit_at.max(agenda.now_ns()), to, Step::Retransmit);
            }
        }
    }

    /// Returns the time at which the sender's kernel stops retransmitting to `to`.
    fn retransmit_deadline(&self, to: u32) -> u64 {
        let sender = self.end(peer(to));
        let limit = match sender.socket {
            Socket::Orphaned => ORPHAN_LIMIT_NS,
            _ => sender.user_timeout_ns.unwrap_or(SENDING.limit_ns),
        };
        self.end(to).incoming.missing_since.saturating_add(limit)
    }

    /// Retransmits the oldest unacknowledged segment unless it is still in flight. Past the deadline, times
    /// the connection out instead.
    pub(super) fn retransmit(&mut self, agenda: &Agenda, to: u32) {
        let now = agenda.now_ns();
        if self.end(to).incoming.retransmit_at != now {
            return;
        }
        self.end_mut(to).incoming.retransmit_at = NEVER;
        let pipe = &self.end(to).incoming;
        let waits_for_room = pipe.is_window_closed && pipe.missing_since >= NEVER;
        if waits_for_room || now >= self.retransmit_deadline(to) {
            self.close_locally(agenda, peer(to), Disconnected::TimedOut);
            // The sender gives up silently, perhaps after the path has healed. Only a probe tells its peer.
            return self.arm_keepalive(agenda, to);
        }
        if self.end(to).incoming.due >= NEVER {
            self.trace_packet(agenda, to, PacketStep::SentAgain, None);
            let latency = self.links.draw_retry_latency(self.end(peer(to)).link);
            self.expect(agenda, to, now.saturating_add(latency));
        }
    }

    /// Advertises a zero window because the receive buffer is full, and arms the sender's user timeout, if
    /// any.
    fn close_window(&mut self, agenda: &Agenda, to: u32, sent_at: u64) {
        self.end_mut(to).incoming.is_window_closed = true;
        let is_acknowledged = self.acknowledge(agenda, to, sent_at);
        if let (true, Some(limit)) = (is_acknowledged, self.end(peer(to)).user_timeout_ns) {
            let at = sent_at.saturating_add(limit).max(agenda.now_ns());
            self.end_mut(to).incoming.retransmit_at = at;
            self.schedule_step(agenda, at, to, Step::Retransmit);
        }
    }

    /// Sends a window update if the reader has freed buffer space.
    pub(super) fn reopen_window(&mut self, agenda: &Agenda, to: u32) {
        if self.end(to).incoming.is_full(self.buffers.receive) {
            return;
        }
        (self.end_mut(to).incoming.is_window_closed, self.end_mut(to).incoming.retransmit_at) =
            (false, NEVER);
        let links = [self.end(to).link, self.end(peer(to)).link];
        if self.links.is_open(links[0]) {
            let round_trip: u64 = links.map(|link| self.links.draw_retry_latency(link)).iter().sum();
            self.expect(agenda, to, agenda.now_ns().saturating_add(round_trip));
        } else {
            self.record_missing_ack(agenda, to, agenda.now_ns(), false);
        }
    }

    pub(super) fn trace_packet(&self, agenda: &Agenda, to: u32, step: PacketStep, operation: Option<u64>) {
        if agenda.is_traced() {
            self.trace_packet_slow(agenda, to, step, operation);
        }
    }

    /// Kept out of line so that untraced runs do not pay for it.
    #[cold]
    #[inline(never)]
    fn trace_packet_slow(&self, agenda: &Agenda, to: u32, step: PacketStep, operation: Option<u64>) {
        let (from, to) = (self.end(peer(to)).node, self.end(to).node);
        agenda.trace(|| Trace::Packet { from, to, step, operation });
    }
}
