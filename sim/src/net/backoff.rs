//! TCP retransmission schedules.
//!
//! Source: the Linux defaults (`tcp_syn_retries` 6, `tcp_retries2` 15, `tcp_orphan_retries` 0, which means
//! 8), with timeouts between 200 ms and 120 s. Measured on Linux 6.18, which gives up on unacknowledged data
//! after 939 s because its timer ticks are coarse.
//!
//! Not modelled: timeouts that grow with the measured round-trip time; fast retransmit, which repairs a
//! single loss sooner when more packets follow; the initial one-second SYN retries of Linux 6.5 and later.

/// A capped exponential backoff.
pub(super) struct Backoff {
    /// Delay of the initial probe, after which the backoff starts.
    probe_ns: u64,
    first_ns: u64,
    longest_ns: u64,
    /// Total time before the kernel gives up.
    pub(super) limit_ns: u64,
}

const SECOND: u64 = 1_000_000_000;

/// The SYN schedule: retries after 1, 3, 7, 15, 31 and 63 s, and failure after 127 s.
pub(super) const CONNECTING: Backoff =
    Backoff { probe_ns: 0, first_ns: SECOND, longest_ns: 120 * SECOND, limit_ns: 127 * SECOND };

/// The data schedule: retries after 0.2, 0.4, 0.8 s and so on, and failure once the sixteenth times out.
pub(super) const SENDING: Backoff = Backoff {
    probe_ns: SECOND / 5,
    first_ns: SECOND / 5,
    longest_ns: 120 * SECOND,
    limit_ns: 924_800_000_000,
};

/// Retransmission limit for an orphaned socket (eight retries).
pub(super) const ORPHAN_LIMIT_NS: u64 = 102_400_000_000;

impl Backoff {
    /// Returns the time of the first retry after `now` for a packet first sent at `since`.
    pub(super) fn next(&self, since: u64, now: u64) -> u64 {
        let (mut at, mut wait) = (since + self.probe_ns, self.first_ns);
        while at <= now {
            at += wait;
            wait = (2 * wait).min(self.longest_ns);
        }
        at
    }

    /// Returns the time of the second retry, from which an unacknowledged sender transmits no new data.
    pub(super) fn stall(&self, since: u64) -> u64 {
        since.saturating_add(self.probe_ns + self.first_ns)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tries(backoff: &Backoff) -> Vec<f64> {
        let next = |at: &u64| Some(backoff.next(0, *at)).filter(|at| *at <= backoff.limit_ns);
        std::iter::successors(next(&0), next).map(|at| at as f64 / SECOND as f64).collect()
    }

    #[test]
    fn as_linux_does_it() {
        assert_eq!(tries(&CONNECTING), [1.0, 3.0, 7.0, 15.0, 31.0, 63.0, 127.0]);
        let sending = tries(&SENDING);
        assert_eq!(sending[..9], [0.2, 0.4, 0.8, 1.6, 3.2, 6.4, 12.8, 25.6, 51.2]);
        assert_eq!(sending[9..], [102.4, 204.8, 324.8, 444.8, 564.8, 684.8, 804.8, 924.8]);
        assert_eq!(sending.len(), 16 + 1, "one transmission, 15 retransmissions and the timeout");
    }
}
