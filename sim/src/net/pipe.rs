//! One direction of a connection: in-flight segments, unread messages and the sender's retransmission state.
//!
//! Without faults, a pipe has at most one queued event: the arrival of its first in-flight segment. ACKs are
//! not events; the sender learns of an arrival immediately if the reverse link is open. The retransmission
//! timer runs only after a segment or an ACK is lost.
//!
//! Not modelled: byte streams (a message is one indivisible segment), ACK latency, and the congestion window,
//! apart from its strongest effect: no new data is sent while the oldest segment is unacknowledged past its
//! timeout.

use std::collections::VecDeque;

use super::NEVER;
use super::backoff::SENDING;
use crate::inspection::LogId;

/// A segment that is in flight, or delivered but unread.
#[derive(Clone, Copy, Debug)]
pub(super) struct Segment {
    pub(super) kind: SegmentKind,
    pub(super) size: u32,
    /// The message's operation ID, for traces.
    pub(super) operation: Option<u64>,
    pub(super) logged: LogId,
    /// Send time. The segment arrives at `at` unless it is lost.
    pub(super) sent_at: u64,
    pub(super) at: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SegmentKind {
    /// The client's final ACK of the handshake.
    Opening,
    Message,
    /// A message held by the fault with this schedule index.
    Held(u32),
    /// FIN: the sender has no more data.
    Finish,
    /// RST: the sender's kernel has no such connection.
    Reset,
}

pub(super) struct Pipe {
    /// The `arrived` unread messages, followed by the in-flight segments.
    segments: VecDeque<Segment>,
    arrived: usize,
    arrived_bytes: u64,
    /// Bytes in the send buffer, including `delivered_unacked_bytes`.
    unacknowledged_bytes: u64,
    delivered_unacked_bytes: u64,
    last_at: u64,
    /// Time of the next arrival event, or `NEVER`.
    pub(super) due: u64,
    /// Send time of the oldest segment known to lack an ACK, or `NEVER`.
    pub(super) missing_since: u64,
    /// Whether that segment was delivered and only its ACK was lost.
    pub(super) is_ack_lost: bool,
    /// Time of the next retransmission, or `NEVER`.
    pub(super) retransmit_at: u64,
    /// Whether the next message is blocked on a full receive buffer.
    pub(super) is_window_closed: bool,
    /// Whether the sender's kernel has discarded the connection, so that lost segments are not retransmitted.
    pub(super) is_abandoned: bool,
    /// Whether the receiver's kernel has answered a segment with a reset instead of an ACK.
    pub(super) is_refused: bool,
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
            is_refused: false,
        }
    }
}

impl Pipe {
    /// Resets the pipe, keeping its allocation.
    pub(super) fn clear(&mut self) {
        let mut segments = std::mem::take(&mut self.segments);
        segments.clear();
        *self = Pipe { segments, ..Pipe::default() };
    }

    /// Appends a segment. Returns its arrival time if it is next to arrive, in which case the caller
    /// schedules the event.
    #[inline(always)]
    pub(super) fn push(&mut self, mut segment: Segment) -> Option<u64> {
        self.last_at = self.last_at.max(segment.at);
        segment.at = self.last_at;
        self.unacknowledged_bytes += u64::from(segment.size);
        let is_first = self.segments.len() == self.arrived;
        self.segments.push_back(segment);
        (is_first && !self.is_stalled(segment.sent_at)).then_some(segment.at)
    }

    /// Returns the first in-flight segment.
    #[inline(always)]
    pub(super) fn next(&self) -> Option<&Segment> {
        self.segments.get(self.arrived)
    }

    /// Delivers and acknowledges one message, provided that no other segment is due, the pipe is healthy and
    /// the receive buffer has space. Returns the next arrival time (possibly `NEVER`), or `None` if nothing
    /// was delivered.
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

    pub(super) fn is_readable(&self) -> bool {
        self.arrived > 0
    }

    /// Returns `true` if a receive buffer of `buffer` bytes is full.
    #[inline]
    pub(super) fn is_full(&self, buffer: u64) -> bool {
        self.arrived_bytes >= buffer
    }

    /// Returns `true` if a send buffer of `buffer` bytes has space.
    pub(super) fn has_room(&self, buffer: u64) -> bool {
        self.unacknowledged_bytes < buffer
    }

    /// Returns `true` if a third of the send buffer is free, the threshold at which Linux wakes a writer.
    #[inline]
    pub(super) fn is_writable(&self, buffer: u64) -> bool {
        3 * self.unacknowledged_bytes <= 2 * buffer
    }

    /// Moves the next in-flight message to the receive buffer.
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

    /// Discards the next in-flight segment: a control segment or an undeliverable message.
    pub(super) fn drop_next(&mut self) {
        let segment = self.segments.remove(self.arrived).expect("a segment is in flight");
        self.delivered_unacked_bytes += u64::from(segment.size);
    }

    /// Removes the oldest message from the receive buffer.
    #[inline(always)]
    pub(super) fn read(&mut self) -> Segment {
        assert!(self.arrived > 0, "no segment has arrived");
        let segment = self.segments.pop_front().expect("a delivered segment is queued");
        self.arrived -= 1;
        self.arrived_bytes -= u64::from(segment.size);
        segment
    }

    /// Acknowledges all delivered segments and cancels retransmission.
    #[inline(always)]
    pub(super) fn acknowledge(&mut self) {
        self.unacknowledged_bytes -= std::mem::take(&mut self.delivered_unacked_bytes);
        (self.missing_since, self.retransmit_at, self.is_ack_lost) = (NEVER, NEVER, false);
    }

    /// Returns `true` if an ACK has been missing for so long that the sender transmits no new data.
    pub(super) fn is_stalled(&self, now: u64) -> bool {
        now >= SENDING.stall(self.missing_since)
    }

    /// Returns `true` if the arrival at `now` only repeats a delivered segment and carries no new data.
    pub(super) fn is_duplicate(&self, now: u64) -> bool {
        self.is_ack_lost && (self.is_stalled(now) || self.next().is_none_or(|next| next.at > now))
    }

    /// Discards the sender's state. In-flight segments may still arrive, but none is retransmitted.
    pub(super) fn forget(&mut self) {
        // A segment that is held forever is not lost, and keeps blocking those behind it.
        if self.due >= NEVER && self.next().is_some_and(|segment| segment.at < NEVER) {
            self.drop_rest();
        }
        (self.missing_since, self.retransmit_at, self.is_ack_lost) = (NEVER, NEVER, false);
        (self.is_abandoned, self.is_window_closed) = (true, false);
    }

    /// Drops all undelivered segments except a trailing reset, which needs no connection state.
    pub(super) fn drop_rest(&mut self) {
        let last = self.segments.back().copied().filter(|segment| segment.kind == SegmentKind::Reset);
        self.segments.truncate(self.arrived);
        self.segments.extend(last);
        self.due = NEVER;
    }

    pub(super) fn ends_in_reset(&self) -> bool {
        self.segments.back().is_some_and(|segment| segment.kind == SegmentKind::Reset)
    }
}
