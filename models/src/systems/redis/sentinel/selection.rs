//! Selection of the replica to promote.
//!
//! Source: `sentinelSelectSlave`. The highest offset wins among reachable replicas that have not been
//! disconnected from the primary for too long. `WAIT` acknowledgements play no part, so a write is lost if
//! the replica that has it is unreachable.

use std::cmp::Reverse;

use fencepost_sim::NodeId;

use super::Sentinel;
use super::contact::PING_MS;
use super::server::{INFO_MS, Server};

impl Sentinel {
    pub(super) fn choose_replica(&self, now_ms: i64) -> Option<NodeId> {
        // Every replica loses its link when the primary fails, so the outage itself does not count against
        // it.
        let cut_off_max_ms = self.primary().down_ms(now_ms) + 10 * self.config.down_after_ms;
        // Replicas are polled more often during an outage, so their reports must then be more recent.
        let info_max_ms = if self.primary().is_down() { 5 * PING_MS } else { 3 * INFO_MS };
        let is_there = |server: &Server| {
            !server.is_down()
                && server.contact.is_connected()
                && now_ms - server.contact.last_pong_ms() <= 5 * PING_MS
        };
        let replicas =
            self.servers.iter().filter(|(id, server)| **id != self.conf.primary && is_there(server));
        let candidates = replicas.filter_map(|(id, server)| {
            let (received_ms, info) = server.info?;
            let cut_off_ms = info.follows.and_then(|link| link.down_ms).unwrap_or(0);
            let is_fit = now_ms - received_ms <= info_max_ms && cut_off_ms <= cut_off_max_ms;
            is_fit.then_some((Reverse(info.offset), info.run_id, *id))
        });
        candidates.min().map(|(.., id)| id)
    }
}
