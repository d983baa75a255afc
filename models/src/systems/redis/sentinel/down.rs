//! Who is down.
//!
//! Source: `sentinelCheckSubjectivelyDown`, `sentinelCheckObjectivelyDown`. One Sentinel may be wrong, because it is cut
//! off itself. So nothing follows from what it finds alone: only of the primary, and only if enough others find the same.

use super::Sentinel;
use super::messages::Request;
use super::server::INFO_MS;

impl Sentinel {
    pub(super) fn find_who_is_down(&mut self, now_ms: i64) {
        let (down_after_ms, primary) = (self.terms.down_after_ms, self.conf.primary);
        for (id, server) in &mut self.servers {
            // Somebody has made a replica of it.
            let is_no_primary = *id == primary
                && server.follows().is_some()
                && now_ms - server.role_since_ms > down_after_ms + 2 * INFO_MS;
            let is_silent = server.contact.silent_ms(now_ms) > down_after_ms;
            server.is_found(is_silent || is_no_primary, now_ms);
        }
        let agreeing = self.others.values().filter(|other| other.says_down(now_ms)).count();
        self.is_agreed_down = self.primary().is_down() && 1 + agreeing >= self.terms.quorum;
    }

    /// Asks the others whether they find the primary down, too, and for their votes if it wants to replace it.
    pub(super) fn ask_the_others(&self, is_forced: bool, now_ms: i64) {
        if self.primary().is_down() {
            let (primary, epoch) = (self.conf.primary, self.conf.epoch);
            let candidate = self.failover.as_ref().map(|_| self.node.id());
            let question = Request::IsPrimaryDown { primary, epoch, candidate };
            self.others.values().for_each(|other| other.ask_for_opinion(question, is_forced, now_ms));
        }
    }
}
