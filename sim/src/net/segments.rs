//! What is sent: on its way, arriving, lost, and sent again.

use super::backoff::{ORPHAN_LIMIT_NS, SENDING};
use super::end::{End, Socket, both, peer};
use super::links::LinkId;
use super::pipe::{Segment, SegmentKind};
use super::{Delivered, Disconnected, Endpoint, Event, NEVER, NO_INDEX, Network, Step};
use crate::agenda::Agenda;
use crate::engine::Activity;
use crate::trace::{PacketStep, Trace};

/// How long a kernel waits for an answer that an acknowledgement can go with.
const DELAYED_ACK_NS: u64 = 40_000_000;

/// What the network needs to know of a message.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MessageInfo {
    pub(crate) size: u32,
    /// The operation that it carries.
    pub(crate) operation: Option<u64>,
    /// The fault that holds it, and for how long.
    pub(crate) held: Option<(u32, u64)>,
    /// Whether the process keeps what the kernel has no room for, and gives it to the kernel later.
    pub(crate) may_buffer: bool,
}

/// Why the kernel did not take a message. It certainly goes nowhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotSent {
    /// There is no room for more until the peer has taken some: it may be tried again.
    Full,
    /// The connection is over, at least this way.
    Disconnected(Disconnected),
}

impl End {
    /// Lets the next arrival here be at `due`. What is held for ever is no event that anybody need wait for.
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
    /// Gives a message to the kernel. What becomes of it, nobody knows.
    #[inline(always)]
    pub(crate) fn send(&mut self, agenda: &Agenda, from: Endpoint, info: MessageInfo) -> Result<(), NotSent> {
        self.check_send(from, info.may_buffer)?;
        let kind = info.held.map_or(SegmentKind::Message, |(fault, _)| SegmentKind::Held(fault));
        self.transmit(agenda, from.end_index, kind, info);
        Ok(())
    }

    /// Whether the kernel would take a message now.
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

    /// Puts something on its way to the peer.
    #[inline(always)]
    pub(super) fn transmit(&mut self, agenda: &Agenda, from: u32, kind: SegmentKind, info: MessageInfo) {
        self.trace_packet(agenda, peer(from), PacketStep::Sent, info.operation);
        let now = agenda.now_ns();
        let (sender, receiver) = both(&mut self.ends, from);
        sender.has_replied |= sender.ack_pending_since < NEVER;
        sender.ack_pending_since = NEVER;
        let MessageInfo { size, operation, held, .. } = info;
        let held_ns = held.map_or(0, |(_, held_ns)| held_ns);
        let at = now.saturating_add(self.links.draw_latency(sender.link)).saturating_add(held_ns);
        if let Some(due) = receiver.incoming.push(Segment { kind, size, operation, sent_at: now, at }) {
            receiver.expect(agenda, peer(from), due);
        }
    }

    fn expect(&mut self, agenda: &Agenda, to: u32, due: u64) {
        self.end_mut(to).expect(agenda, to, due);
    }

    /// What is due arrives where nothing is wrong, if it is one message and there is room for it. That is what almost
    /// always happens, and the same as in [`arrive`](Network::arrive) without a look at what else might be. Tells whether it
    /// was so.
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

    /// Everything that is due at an end arrives, up to the first that does not get through.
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
            // Observers are told of each held message by itself.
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

    /// Something arrives once more, because its acknowledgement did not; tells whether this one's does.
    fn on_duplicate(&mut self, agenda: &Agenda, to: u32) -> bool {
        if !self.links.lets_through(self.end(peer(to)).link) {
            self.record_missing_ack(agenda, to, agenda.now_ns(), true);
            return false;
        }
        if self.end(to).socket == Socket::Closed {
            self.reset_connection(agenda, to);
        }
        self.acknowledge(agenda, to, agenda.now_ns())
    }

    /// One thing arrives.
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
            self.end_mut(to).incoming.arrive();
            self.end_mut(to).ack_pending_since = agenda.now_ns();
            self.notify_readable(agenda, to);
        } else {
            self.end_mut(to).incoming.drop_next();
            match segment.kind {
                _ if !is_accepted => self.reset_connection(agenda, to),
                SegmentKind::Opening => self.open(agenda, to),
                SegmentKind::Finish => self.on_fin(agenda, to),
                _ => self.on_reset(agenda, to),
            }
        }
        let SegmentKind::Held(fault) = segment.kind else { return None };
        Some(Delivered { fault, from: self.end(peer(to)).node, to: self.end(to).node })
    }

    /// Lets the sender's kernel know that something arrived, if the way back is open.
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

    /// Nothing gets from an end to its peer any more. If its kernel was waiting with an acknowledgement, the peer's
    /// misses it.
    pub(super) fn lose_delayed_ack(&mut self, agenda: &Agenda, end_index: u32) {
        let End { has_replied, ack_pending_since, .. } = *self.end(end_index);
        if has_replied
            && agenda.now_ns() < ack_pending_since.saturating_add(DELAYED_ACK_NS)
            && ack_pending_since < NEVER
        {
            self.record_missing_ack(agenda, end_index, ack_pending_since, true);
        }
    }

    /// What was next for an end is lost.
    fn lose(&mut self, agenda: &Agenda, to: u32, segment: Segment) {
        self.trace_packet(agenda, to, PacketStep::Lost, segment.operation);
        if !self.end(to).incoming.is_abandoned {
            return self.record_missing_ack(agenda, to, segment.sent_at, false);
        }
        let pipe = &mut self.end_mut(to).incoming;
        pipe.drop_next();
        pipe.drop_rest();
        match pipe.next().copied() {
            Some(reset) => self.expect(agenda, to, reset.at.max(agenda.now_ns())),
            // Nobody will tell this end any more. It may ask.
            None => self.arm_keepalive(agenda, to),
        }
        self.abandon(to);
    }

    /// The sender's kernel misses an acknowledgement, and tries again later.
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

    /// Nobody need wait for retries that get nowhere, if the process does not want to know how they end.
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

    /// A link is open again: what is sent again through it matters, whoever wants to know.
    pub(super) fn resume_retries(&mut self, agenda: &Agenda, link: LinkId) {
        for index in 0..self.links.ends(link).len() {
            let to = peer(self.links.ends(link)[index]);
            let retransmit_at = self.end(to).incoming.retransmit_at;
            if retransmit_at < NEVER {
                self.schedule_step(agenda, retransmit_at.max(agenda.now_ns()), to, Step::Retransmit);
            }
        }
    }

    /// When the sender's kernel gives up what it sends to an end.
    fn retransmit_deadline(&self, to: u32) -> u64 {
        let sender = self.end(peer(to));
        let limit = match sender.socket {
            Socket::Orphaned => ORPHAN_LIMIT_NS,
            _ => sender.user_timeout_ns.unwrap_or(SENDING.limit_ns),
        };
        self.end(to).incoming.missing_since.saturating_add(limit)
    }

    /// The oldest unacknowledged segment is sent again, unless it is still on its way or it is too late.
    pub(super) fn retransmit(&mut self, agenda: &Agenda, to: u32) {
        let now = agenda.now_ns();
        if self.end(to).incoming.retransmit_at != now {
            return;
        }
        self.end_mut(to).incoming.retransmit_at = NEVER;
        let pipe = &self.end(to).incoming;
        let waits_for_room = pipe.is_window_closed && pipe.missing_since >= NEVER;
        if waits_for_room || now >= self.retransmit_deadline(to) {
            return self.close_locally(agenda, peer(to), Disconnected::TimedOut);
        }
        if self.end(to).incoming.due >= NEVER {
            self.trace_packet(agenda, to, PacketStep::SentAgain, None);
            let latency = self.links.draw_retry_latency(self.end(peer(to)).link);
            self.expect(agenda, to, now.saturating_add(latency));
        }
    }

    /// The reader's buffer is full, and its kernel says so. A sender with a user time-out does not wait for ever.
    fn close_window(&mut self, agenda: &Agenda, to: u32, sent_at: u64) {
        self.end_mut(to).incoming.is_window_closed = true;
        let is_acknowledged = self.acknowledge(agenda, to, sent_at);
        if let (true, Some(limit)) = (is_acknowledged, self.end(peer(to)).user_timeout_ns) {
            let at = sent_at.saturating_add(limit).max(agenda.now_ns());
            self.end_mut(to).incoming.retransmit_at = at;
            self.schedule_step(agenda, at, to, Step::Retransmit);
        }
    }

    /// The reader has made room: its kernel asks for what waits.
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

    /// Out of the way of runs that nobody traces.
    #[cold]
    #[inline(never)]
    fn trace_packet_slow(&self, agenda: &Agenda, to: u32, step: PacketStep, operation: Option<u64>) {
        let (from, to) = (self.end(peer(to)).node, self.end(to).node);
        agenda.trace(|| Trace::Packet { from, to, step, operation });
    }
}
