//! Whether a silent peer is still there.
//!
//! A kernel that keeps a connection alive asks after `idle` of silence, then every `interval`, and gives up after
//! `count` questions without an answer, or, if there is a user time-out, at the first question after it. It does
//! not ask while something is unacknowledged: then retransmission decides. As long as the path is whole and the
//! peer there, nothing of this can be seen, so nothing of it happens: questions begin when a path breaks.
//!
//! Source: `tcp_keepalive_timer` of Linux, and the times that were measured with PostgreSQL.

use std::time::Duration;

use super::end::{Socket, peer};
use super::{Disconnected, Endpoint, NEVER, Network, Step};
use crate::agenda::Agenda;
use crate::clock::nanos;

/// How a kernel finds out that a silent peer is gone. The default is that of Linux, once it is switched on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keepalive {
    /// The silence before the first question.
    pub idle: Duration,
    /// The time from one question to the next.
    pub interval: Duration,
    /// How many questions go unanswered before the connection is given up.
    pub count: u32,
}

impl Default for Keepalive {
    /// 2 h, 75 s, 9 times: 2 h 11 min 15 s.
    fn default() -> Self {
        Keepalive { idle: Duration::from_secs(7200), interval: Duration::from_secs(75), count: 9 }
    }
}

/// Keepalive at one end.
pub(super) struct KeepaliveState {
    keepalive: Option<Keepalive>,
    /// When it was switched on.
    since: u64,
    /// Questions without an answer.
    probes_sent: u32,
    /// When the next one is due, if any.
    probe_at: u64,
}

impl Default for KeepaliveState {
    fn default() -> Self {
        KeepaliveState { keepalive: None, since: 0, probes_sent: 0, probe_at: NEVER }
    }
}

impl Network {
    /// Switches keepalive on or off at one end.
    pub(crate) fn set_keepalive(&mut self, agenda: &Agenda, at: Endpoint, keepalive: Option<Keepalive>) {
        let Some(end_index) = self.held(at) else { return };
        self.end_mut(end_index).probing =
            KeepaliveState { keepalive, since: agenda.now_ns(), ..KeepaliveState::default() };
        if !self.is_round_trip(end_index) || self.end(peer(end_index)).socket == Socket::Closed {
            self.arm_keepalive(agenda, end_index);
        }
    }

    /// Limits how long what is sent may stay unacknowledged, and how long a silent peer is asked.
    pub(crate) fn set_user_timeout(&mut self, at: Endpoint, timeout: Option<Duration>) {
        if let Some(end_index) = self.held(at) {
            self.end_mut(end_index).user_timeout_ns = timeout.map(nanos);
        }
    }

    /// The peer may be gone, or out of reach: from now on there is something to find out.
    pub(super) fn arm_keepalive(&mut self, agenda: &Agenda, end_index: u32) {
        let end = self.end_mut(end_index);
        let Some(keepalive) = end.probing.keepalive else { return };
        if end.socket != Socket::Open || end.probing.probe_at < NEVER {
            return;
        }
        // Up to now every question was answered.
        let (idle, quiet_since) = (nanos(keepalive.idle).max(1), end.last_received_at.max(end.probing.since));
        let answered = (agenda.now_ns() - quiet_since) / idle * idle;
        if answered > 0 {
            end.last_received_at = quiet_since + answered;
        }
        let at = (quiet_since + answered).saturating_add(idle);
        (end.probing.probe_at, end.probing.probes_sent) = (at, 0);
        self.schedule_step(agenda, at, end_index, Step::KeepaliveProbe);
    }

    /// A question is due.
    pub(super) fn on_keepalive_timer(&mut self, agenda: &Agenda, end_index: u32) {
        let now = agenda.now_ns();
        let is_waiting = self.end(peer(end_index)).incoming.missing_since < NEVER;
        let end = self.end(end_index);
        let Some(keepalive) = end.probing.keepalive.filter(|_| end.probing.probe_at == now) else { return };
        if end.socket != Socket::Open {
            return;
        }
        let first = end.last_received_at.max(end.probing.since).saturating_add(nanos(keepalive.idle));
        let gives_up = match end.user_timeout_ns {
            Some(limit) => end.probing.probes_sent > 0 && now - end.last_received_at >= limit,
            None => end.probing.probes_sent >= keepalive.count,
        };
        let (next, probes_sent) = if is_waiting {
            (now.saturating_add(nanos(keepalive.idle)), 0)
        } else if first > now {
            (first, 0)
        } else if gives_up {
            // It says so, in case that somebody is there who was not heard.
            self.reset_connection(agenda, end_index);
            return self.close_locally(agenda, end_index, Disconnected::TimedOut);
        } else if self.is_round_trip(end_index) {
            return self.on_probe_delivered(agenda, end_index);
        } else {
            (now.saturating_add(nanos(keepalive.interval)), end.probing.probes_sent + 1)
        };
        let probing = &mut self.end_mut(end_index).probing;
        (probing.probe_at, probing.probes_sent) = (next, probes_sent);
        self.schedule_step(agenda, next, end_index, Step::KeepaliveProbe);
    }

    /// The question gets through. A peer that is there ends all doubt; the kernel of one that is not says so.
    fn on_probe_delivered(&mut self, agenda: &Agenda, end_index: u32) {
        let end = self.end_mut(end_index);
        (end.probing.probe_at, end.probing.probes_sent, end.last_received_at) = (NEVER, 0, agenda.now_ns());
        if self.end(peer(end_index)).socket == Socket::Closed {
            self.reset_connection(agenda, peer(end_index));
        }
    }

    /// Whether something gets from one end to the other and back.
    pub(super) fn is_round_trip(&self, end_index: u32) -> bool {
        self.links.is_open(self.end(end_index).link) && self.links.is_open(self.end(peer(end_index)).link)
    }
}
