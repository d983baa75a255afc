//! Failure detection.
//!
//! Source: `sentinelCheckSubjectivelyDown`, `sentinelCheckObjectivelyDown`. A single Sentinel may itself be
//! partitioned, so a failover requires a quorum to report the primary as down.

use super::Sentinel;
use super::messages::Request;
use super::server::INFO_MS;

impl Sentinel {
    pub(super) fn detect_failures(&mut self, now_ms: i64) {
        let (down_after_ms, primary) = (self.config.down_after_ms, self.conf.primary);
        for (id, server) in &mut self.servers {
            // A primary that keeps reporting the replica role also counts as down.
            let is_no_primary = *id == primary
                && server.follows().is_some()
                && now_ms - server.role_since_ms > down_after_ms + 2 * INFO_MS;
            let is_silent = server.contact.silent_ms(now_ms) > down_after_ms;
            server.set_down(is_silent || is_no_primary, now_ms);
        }
        let agreeing = self.others.values().filter(|other| other.says_down(now_ms)).count();
        self.is_objectively_down = self.primary().is_down() && 1 + agreeing >= self.config.quorum;
    }

    /// Queries peers on whether the primary is down. During a failover, also requests their votes.
    pub(super) fn poll_peers(&self, is_forced: bool, now_ms: i64) {
        if self.primary().is_down() {
            let (primary, epoch) = (self.conf.primary, self.conf.epoch);
            let candidate = self.failover.as_ref().map(|_| self.node.id());
            let request = Request::IsPrimaryDown { primary, epoch, candidate };
            self.others.values().for_each(|other| other.request_down_report(request, is_forced, now_ms));
        }
    }
}
