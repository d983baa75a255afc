//! When a kernel tries again.
//!
//! Source: Linux' defaults (`tcp_syn_retries` 6, `tcp_retries2` 15, `tcp_orphan_retries` 0, which means 8), a
//! smallest time-out of 200 ms and a largest of 120 s; measured on Linux 6.18, where the last of what was sent is
//! given up after 939 s, for its clock ticks are coarse. Not modelled: that time-outs grow with the measured round
//! trip; fast retransmission, which mends a single loss sooner if other packets follow; that since 6.5 requests to
//! connect are repeated every second at first.

/// Waits that double from one try to the next, up to a limit.
pub(super) struct Backoff {
    /// When a first question is asked, after which the waits begin.
    probe_ns: u64,
    first_ns: u64,
    longest_ns: u64,
    /// How long it goes on.
    pub(super) limit_ns: u64,
}

const SECOND: u64 = 1_000_000_000;

/// Of a request to connect: after 1, 3, 7, 15, 31 and 63 s; after 127 s it has failed.
pub(super) const CONNECTING: Backoff =
    Backoff { probe_ns: 0, first_ns: SECOND, longest_ns: 120 * SECOND, limit_ns: 127 * SECOND };

/// Of what was not acknowledged: after 0.2, 0.4, 0.8 s and so on; after the sixteenth it has failed.
pub(super) const SENDING: Backoff = Backoff {
    probe_ns: SECOND / 5,
    first_ns: SECOND / 5,
    longest_ns: 120 * SECOND,
    limit_ns: 924_800_000_000,
};

/// How long a kernel goes on with what a process left behind that is gone: eight times.
pub(super) const ORPHAN_LIMIT_NS: u64 = 102_400_000_000;

impl Backoff {
    /// The first try after `now` of what was first tried at `since`.
    pub(super) fn next(&self, since: u64, now: u64) -> u64 {
        let (mut at, mut wait) = (since + self.probe_ns, self.first_ns);
        while at <= now {
            at += wait;
            wait = (2 * wait).min(self.longest_ns);
        }
        at
    }

    /// When a sender without an acknowledgement stops sending anything new: at its second try.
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
        assert_eq!(sending.len(), 16 + 1, "a question, fifteen tries more, and the end");
    }
}
