//! One direction of a connection: what is on its way, what arrived and was not read, and what the sender's
//! kernel knows of it.
//!
//! Fault-free, a way has one event on the heap, and only while something is on its way: the arrival of the first.
//! Acknowledgements are no events; the sender learns of an arrival at once if the way back is open then. Only if
//! it is not, or if something got lost, does a clock of retransmission tick.
//!
//! Not modelled: bytes (a message is one segment, whole or not at all), the congestion window but for its
//! strongest effect: that nothing new is sent while the oldest segment is unacknowledged for longer than its
//! time-out; the half round trip that an acknowledgement takes.

use std::collections::VecDeque;

use super::NEVER;
use super::backoff::SENDING;

/// Something on its way to one end of a connection, or there and not read yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Segment {
    pub(super) kind: SegmentKind,
    pub(super) size: u32,
    /// The operation that it carries, for whoever traces the run.
    pub(super) operation: Option<u64>,
    /// When it was sent, and when it arrives unless it is lost.
    pub(super) sent_at: u64,
    pub(super) at: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SegmentKind {
    /// The client has heard that it is connected.
    Opening,
    /// A message.
    Message,
    /// A message that the fault of this number held.
    Held(u32),
    /// The sender sends nothing more.
    Finish,
    /// The sender's kernel knows of no such connection, or none any more.
    Reset,
}

pub(super) struct Pipe {
    /// Messages that arrived come first.
    segments: VecDeque<Segment>,
    arrived: usize,
    arrived_bytes: u64,
    /// What the sender's kernel keeps until it is acknowledged, and how much of it arrived without that.
    unacknowledged_bytes: u64,
    delivered_unacked_bytes: u64,
    last_at: u64,
    /// When the event of the next arrival fires; later than all times if there is none.
    pub(super) due: u64,
    /// When the oldest segment was sent whose acknowledgement is missing, as far as it is known to be.
    pub(super) missing_since: u64,
    /// Whether that segment arrived, and only its acknowledgement did not.
    pub(super) is_ack_lost: bool,
    /// When the sender's kernel tries again.
    pub(super) retransmit_at: u64,
    /// The reader's buffer is full, and the next message waits for room.
    pub(super) is_window_closed: bool,
    /// Nobody sends again what gets lost: the sender's kernel has forgotten the connection.
    pub(super) is_abandoned: bool,
}

impl Default for Pipe {
    fn default() -> Self {
        Pipe {
            segments: VecDeque::new(),
            arrived: 0,
            arrived_bytes: 0,
            unacknowledged_bytes: 0,
            delivered_unacked_bytes: 0,
            last_at: 0,
            due: NEVER,
            missing_since: NEVER,
            is_ack_lost: false,
            retransmit_at: NEVER,
            is_window_closed: false,
            is_abandoned: false,
        }
    }
}

impl Pipe {
    /// Makes it as new, and keeps its memory.
    pub(super) fn clear(&mut self) {
        let mut segments = std::mem::take(&mut self.segments);
        segments.clear();
        *self = Pipe { segments, ..Pipe::default() };
    }

    /// Puts something behind everything that was sent before; tells when it arrives if its arrival is the next.
    #[inline(always)]
    pub(super) fn push(&mut self, mut segment: Segment) -> Option<u64> {
        self.last_at = self.last_at.max(segment.at);
        segment.at = self.last_at;
        self.unacknowledged_bytes += u64::from(segment.size);
        let is_first = self.segments.len() == self.arrived;
        self.segments.push_back(segment);
        (is_first && !self.is_stalled(segment.sent_at)).then_some(segment.at)
    }

    /// What arrives next.
    #[inline(always)]
    pub(super) fn next(&self) -> Option<&Segment> {
        self.segments.get(self.arrived)
    }

    /// One message arrives and is acknowledged, if it is alone, nothing is wrong with the way, and the reader's kernel has
    /// room. Tells when what follows it arrives.
    #[inline(always)]
    pub(super) fn arrive_alone(&mut self, now: u64, buffer: u64) -> Option<u64> {
        let is_healthy = self.due == now && !self.is_abandoned && !self.is_ack_lost && !self.is_full(buffer);
        self.next().filter(|next| is_healthy && next.at <= now && next.kind == SegmentKind::Message)?;
        let follows = self.segments.get(self.arrived + 1).map_or(NEVER, |next| next.at);
        if follows <= now {
            return None;
        }
        self.arrive();
        self.acknowledge();
        Some(follows)
    }

    /// Whether something waits to be read.
    pub(super) fn is_readable(&self) -> bool {
        self.arrived > 0
    }

    /// Whether the reader's kernel has no room for more.
    #[inline]
    pub(super) fn is_full(&self, buffer: u64) -> bool {
        self.arrived_bytes >= buffer
    }

    /// Whether the sender's kernel has room for more.
    pub(super) fn has_room(&self, buffer: u64) -> bool {
        self.unacknowledged_bytes < buffer
    }

    /// Whether there is so much room that it is worth waking a process: a third, as Linux has it.
    #[inline]
    pub(super) fn is_writable(&self, buffer: u64) -> bool {
        3 * self.unacknowledged_bytes <= 2 * buffer
    }

    /// The next message arrives, and waits to be read.
    #[inline(always)]
    pub(super) fn arrive(&mut self) {
        let segment = self.segments[self.arrived];
        assert!(
            matches!(segment.kind, SegmentKind::Message | SegmentKind::Held(_)),
            "only messages are read"
        );
        self.arrived += 1;
        self.arrived_bytes += u64::from(segment.size);
        self.delivered_unacked_bytes += u64::from(segment.size);
    }

    /// What is next is gone: it was no message, or nobody takes it.
    pub(super) fn drop_next(&mut self) {
        let segment = self.segments.remove(self.arrived).expect("there is a next one");
        self.delivered_unacked_bytes += u64::from(segment.size);
    }

    /// Takes out the first message that arrived.
    #[inline(always)]
    pub(super) fn read(&mut self) -> Segment {
        assert!(self.arrived > 0, "only what arrived is read");
        let segment = self.segments.pop_front().expect("what arrived is here");
        self.arrived -= 1;
        self.arrived_bytes -= u64::from(segment.size);
        segment
    }

    /// The sender's kernel hears that everything which arrived did so.
    #[inline(always)]
    pub(super) fn acknowledge(&mut self) {
        self.unacknowledged_bytes -= std::mem::take(&mut self.delivered_unacked_bytes);
        (self.missing_since, self.retransmit_at, self.is_ack_lost) = (NEVER, NEVER, false);
    }

    /// Whether an acknowledgement is missing for so long that nothing new is sent.
    pub(super) fn is_stalled(&self, now: u64) -> bool {
        now >= SENDING.stall(self.missing_since)
    }

    /// Whether what arrives now is only what had arrived before: whatever else there is was not sent yet.
    pub(super) fn is_duplicate(&self, now: u64) -> bool {
        self.is_ack_lost && (self.is_stalled(now) || self.next().is_none_or(|next| next.at > now))
    }

    /// The sender's kernel forgets the connection: what is under way may arrive, nothing is sent again.
    pub(super) fn forget(&mut self) {
        // What is held for ever is not lost, and holds up whatever follows.
        if self.due >= NEVER && self.next().is_some_and(|segment| segment.at < NEVER) {
            self.drop_rest();
        }
        (self.missing_since, self.retransmit_at, self.is_ack_lost) = (NEVER, NEVER, false);
        (self.is_abandoned, self.is_window_closed) = (true, false);
    }

    /// Drops what did not arrive, but for a last word that is sent without the connection.
    pub(super) fn drop_rest(&mut self) {
        let last = self.segments.back().copied().filter(|segment| segment.kind == SegmentKind::Reset);
        self.segments.truncate(self.arrived);
        self.segments.extend(last);
        self.due = NEVER;
    }

    /// Whether a reset is on its way.
    pub(super) fn ends_in_reset(&self) -> bool {
        self.segments.back().is_some_and(|segment| segment.kind == SegmentKind::Reset)
    }
}
