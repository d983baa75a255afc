//! TCP keepalive.
//!
//! The kernel sends a probe after `idle` of silence and then every `interval`. It gives up after `count`
//! unanswered probes or, if a user timeout is set, at the first probe after that timeout. It does not probe
//! while data is unacknowledged; the retransmission limit applies instead.
//!
//! Probes to a reachable, live peer are unobservable, so they are simulated only once a path breaks.
//!
//! Source: Linux's `tcp_keepalive_timer`, and timings measured with PostgreSQL.

use std::time::Duration;

use super::end::{Socket, peer};
use super::{Disconnected, Endpoint, NEVER, Network, Step};
use crate::agenda::Agenda;
use crate::clock::nanos;

/// TCP keepalive settings. The default values are those that Linux uses once keepalive is enabled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keepalive {
    /// Idle time before the first probe.
    pub idle: Duration,
    /// Time between probes.
    pub interval: Duration,
    /// Number of unanswered probes after which the connection times out.
    pub count: u32,
}

impl Default for Keepalive {
    /// Returns 2 h, 75 s and 9 probes, which detect a dead peer after 2 h 11 min 15 s.
    fn default() -> Self {
        Keepalive { idle: Duration::from_secs(7200), interval: Duration::from_secs(75), count: 9 }
    }
}

pub(super) struct KeepaliveState {
    keepalive: Option<Keepalive>,
    /// Time at which keepalive was enabled.
    since: u64,
    /// Number of consecutive unanswered probes.
    probes_sent: u32,
    /// Time of the next probe, or `NEVER`.
    probe_at: u64,
}

impl Default for KeepaliveState {
    fn default() -> Self {
        KeepaliveState { keepalive: None, since: 0, probes_sent: 0, probe_at: NEVER }
    }
}

impl Network {
    /// Enables keepalive at one end, or disables it if `keepalive` is `None`.
    pub(crate) fn set_keepalive(&mut self, agenda: &Agenda, at: Endpoint, keepalive: Option<Keepalive>) {
        let Some(end_index) = self.held(at) else { return };
        self.end_mut(end_index).probing =
            KeepaliveState { keepalive, since: agenda.now_ns(), ..KeepaliveState::default() };
        if !self.is_round_trip(end_index) || self.end(peer(end_index)).socket == Socket::Closed {
            self.arm_keepalive(agenda, end_index);
        }
    }

    /// Sets `TCP_USER_TIMEOUT`, which limits both retransmission and keepalive probing.
    pub(crate) fn set_user_timeout(&mut self, at: Endpoint, timeout: Option<Duration>) {
        if let Some(end_index) = self.held(at) {
            self.end_mut(end_index).user_timeout_ns = timeout.map(nanos);
        }
    }

    /// Starts simulating probes, because the peer may now be dead or unreachable.
    pub(super) fn arm_keepalive(&mut self, agenda: &Agenda, end_index: u32) {
        let end = self.end_mut(end_index);
        let Some(keepalive) = end.probing.keepalive else { return };
        if end.socket != Socket::Open || end.probing.probe_at < NEVER {
            return;
        }
        // Account for the earlier probes, which would all have been answered.
        let (idle, quiet_since) = (nanos(keepalive.idle).max(1), end.last_received_at.max(end.probing.since));
        let answered = (agenda.now_ns() - quiet_since) / idle * idle;
        if answered > 0 {
            end.last_received_at = quiet_since + answered;
        }
        let at = (quiet_since + answered).saturating_add(idle);
        (end.probing.probe_at, end.probing.probes_sent) = (at, 0);
        self.schedule_step(agenda, at, end_index, Step::KeepaliveProbe);
    }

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
            // Send a reset, in case the peer is alive and only its replies were lost.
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

    /// Stops probing. If the peer's socket no longer exists, its kernel replies with a reset.
    fn on_probe_delivered(&mut self, agenda: &Agenda, end_index: u32) {
        let end = self.end_mut(end_index);
        (end.probing.probe_at, end.probing.probes_sent, end.last_received_at) = (NEVER, 0, agenda.now_ns());
        if self.end(peer(end_index)).socket == Socket::Closed {
            self.reset_connection(agenda, peer(end_index));
        }
    }

    /// Returns `true` if the links in both directions are open.
    pub(super) fn is_round_trip(&self, end_index: u32) -> bool {
        self.links.is_open(self.end(end_index).link) && self.links.is_open(self.end(peer(end_index)).link)
    }
}
