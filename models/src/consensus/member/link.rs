//! Failure detection by a connection to the leader, as in ZooKeeper.

use std::pin::pin;

use fencepost_sim::{Disconnected, Inbox};
use futures_util::future::{Either, select};

use super::Member;
use crate::consensus::Machine;
use crate::consensus::raft::Raft;

const LINK: &str = "raft-link";
/// The least time that a connection-based member waits for a leader to appear before it campaigns.
const LOOKING_TICKS: u32 = 2;

/// The message type of a connection that only detects leader failure. It is never sent.
#[derive(Debug)]
struct Link;

impl fencepost_sim::Message for Link {}

impl<M: Machine> Member<M> {
    /// Keeps a connection to the leader and campaigns early if it closes, as connection-based servers do.
    pub(super) async fn watch_leader(&self) {
        let _links: Inbox<Link, Link> = self.node.bind(LINK).ignoring_endings();
        loop {
            self.look_for_leader().await;
            let change = self.changed.next();
            let Some(leader) = self.standing.get().leader.filter(|leader| *leader != self.node.id()) else {
                change.await;
                continue;
            };
            if let Ok(link) = self.node.connect_idly::<Link, Link>(leader, LINK).await {
                let leader_changed = async {
                    while self.standing.get().leader == Some(leader) {
                        self.changed.next().await;
                    }
                };
                if let Either::Left((ended, _)) = select(pin!(link.closed()), pin!(leader_changed)).await
                    && ended != Disconnected::TimedOut
                {
                    self.step(|raft| raft.lose_leader(self.campaign_delay_ticks()));
                }
            }
            self.node.idle(self.group.rules.tick).await;
        }
    }

    /// Campaigns until there is a leader, without waiting for the election timeout. Like ZooKeeper's
    /// `FastLeaderElection`, it doubles the interval after each attempt.
    async fn look_for_leader(&self) {
        let rules = self.group.rules;
        let mut ticks = LOOKING_TICKS + self.campaign_delay_ticks();
        let mut found = pin!(async {
            while self.standing.get().leader.is_none() {
                self.changed.next().await;
            }
        });
        while ticks < rules.election_tick {
            if let Either::Left(_) = select(found.as_mut(), pin!(self.node.idle(rules.tick * ticks))).await {
                return;
            }
            // The status lags behind Raft while the driver waits for the disk.
            if self.raft.borrow().leader().is_none() && self.is_on_time() {
                self.step(Raft::campaign);
            }
            ticks *= 2;
        }
        found.await;
    }

    /// Staggers campaigns, so that the member with the highest ID goes first and wins.
    fn campaign_delay_ticks(&self) -> u32 {
        (self.nodes.len() - 1) as u32 - u32::from(self.me.0)
    }
}
