//! A cluster node's process: its state, `clusterCron`, and the consequences of each change.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use super::bus::{BUS, Kind, Peer};
use super::conf::{self, Conf, SlotState};
use super::election::Election;
use super::{Config, Layout, SHARD};
use crate::base::fault_targets::{PRIMARY, SERVERS};
use crate::base::signal::Signal;
use crate::recording::authority::Authority;
use crate::recording::notes::Note;
use crate::systems::redis::replication::{Member, REPLICA, Standing};
use crate::systems::redis::server::Server;

const CRON: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(super) struct Process {
    pub(super) node: Node,
    pub(super) config: Config,
    pub(super) layout: Rc<Layout>,
    /// This node's number.
    pub(super) me: usize,
    pub(super) member: Rc<Member>,
    pub(super) state: RefCell<State>,
    authority: Rc<Authority>,
    /// The standing in the shard. For the lock, it counts only while the shard serves the slot.
    in_shard: Rc<Cell<Standing>>,
    recorded: Cell<Option<Recorded>>,
    has_changed: Signal,
}

/// What a node was last recorded to be to the lock.
#[derive(Clone, Copy, Debug)]
struct Recorded {
    standing: Standing,
    owns_slot: bool,
    /// Whether it owned the slot or imported it.
    serves_slot: bool,
}

#[derive(Debug)]
pub(super) struct State {
    pub(super) conf: Conf,
    /// The view of every node by number. That of this node never changes.
    pub(super) peers: Vec<Peer>,
    pub(super) election: Option<Election>,
    /// The candidates whose votes wait for the configuration to be synced.
    pub(super) unsent_votes: Vec<usize>,
    /// Whether the node rejects commands with `CLUSTERDOWN`.
    pub(super) is_down: bool,
    /// Whether a key is on its way to another node.
    pub(super) is_moving_key: bool,
    /// Whether it imports the slot, and has received a key or a request for it.
    pub(super) has_imported: bool,
    /// The last time at which the node lacked a majority.
    pub(super) minority_ms: Option<i64>,
    pub(super) restarted_ms: Option<i64>,
}

impl Process {
    /// Runs node number `me` of the layout. `is_first` is `false` after a restart.
    pub(super) async fn serve(
        server: Rc<Server>,
        authority: Rc<Authority>,
        config: Config,
        (layout, me): (Rc<Layout>, usize),
        is_first: bool,
    ) {
        let (node, in_shard) = (server.node.clone(), Rc::new(Cell::new(Standing::Replica)));
        let (now_ms, observed) = (server.records.lull().wall_ms(&node), in_shard.clone());
        let member =
            Member::start(&server, move |standing| observed.set(standing), config.replication, is_first);
        let state = RefCell::new(State {
            conf: Conf::load(&node, &layout),
            peers: layout
                .iter()
                .map(|(name, _)| Peer::new(node.lookup(name), layout.len(), now_ms))
                .collect(),
            election: None,
            unsent_votes: Vec::new(),
            is_down: !is_first,
            is_moving_key: false,
            has_imported: false,
            minority_ms: None,
            restarted_ms: (!is_first).then_some(now_ms),
        });
        let (recorded, has_changed) = Default::default();
        let this = Rc::new(Process {
            node: node.clone(),
            config,
            layout,
            me,
            member,
            state,
            authority,
            in_shard,
            recorded,
            has_changed,
        });
        node.spawn(this.clone().save_changes());
        this.update(|_| {});
        this.route_commands();
        node.spawn(this.clone().serve_bus(node.bind(BUS).ignoring_endings()));
        node.spawn(this.clone().serve_operator());
        node.spawn(this.cron());
        server.run().await;
    }

    pub(super) fn shard(&self) -> usize {
        self.layout[self.me].1
    }

    pub(super) fn others(&self) -> impl Iterator<Item = usize> + use<> {
        let me = self.me;
        (0..self.layout.len()).filter(move |other| *other != me)
    }

    async fn cron(self: Rc<Self>) {
        // The nodes of a real cluster did not start together. In step, two replicas would often split the vote.
        let phase = self.node.draw(0..=9);
        let first_period = Duration::from_micros(self.node.draw(1..=CRON.as_micros() as u64));
        let lull = self.member.server.records.lull();
        for tick in phase.. {
            self.update(|state| {
                let now_ms = self.member.wall_ms();
                self.contact_peers(state, now_ms);
                if tick % 10 == 9 {
                    self.ping_random(state);
                }
                self.suspect_silent(state, now_ms);
                self.stand_for_election(state, now_ms);
                if state.is_down || state.election.is_some() {
                    // An election is repeated every 4 T, until the replica's data is too old after 10 T.
                    lull.await_recovery(Duration::from_millis(
                        16 * self.config.node_timeout_ms.unsigned_abs(),
                    ));
                }
            });
            lull.idle(&self.node, if tick == phase { first_period } else { CRON }).await;
        }
    }

    /// Applies a change to the state, and then does what `clusterBeforeSleep` does.
    pub(super) fn update<R>(&self, change: impl FnOnce(&mut State) -> R) -> R {
        let state = &mut *self.state.borrow_mut();
        let before = state.conf;
        let result = change(state);
        self.settle(state, before);
        result
    }

    fn settle(&self, state: &mut State, before: Conf) {
        let primary = state.conf.map.claims[self.shard()].primary;
        let follows = (primary != self.me).then(|| state.peers[primary].id);
        let is_new = self.recorded.get().is_none() || before.map.claims[self.shard()].primary != primary;
        if is_new {
            self.member.assume_role(follows);
            state.election = None;
        }
        if follows.is_some() || state.conf.map.lock_shard != before.map.lock_shard {
            state.conf.slot = SlotState::Stable;
        }
        state.has_imported &= state.conf.slot == SlotState::Importing;
        self.update_cluster_state(state, self.member.wall_ms());
        self.record_standing(state, is_new);
        if state.conf != before {
            self.has_changed.notify_all();
            // Gossip spreads the change.
            self.member.server.records.lull().end();
            self.member.server.records.lull().await_detection();
        }
    }

    /// Tells the history and the faults what this node is to the lock.
    fn record_standing(&self, state: &State, has_new_role: bool) {
        let owns_slot = state.conf.map.lock_shard == self.shard();
        let serves_slot = owns_slot || state.has_imported;
        let standing = match self.in_shard.get() {
            _ if !serves_slot => Standing::Replica,
            Standing::Primary if state.is_down => Standing::RefusesWrites,
            standing => standing,
        };
        let (id, before) =
            (self.node.id(), self.recorded.replace(Some(Recorded { standing, owns_slot, serves_slot })));
        self.authority.set_importing(id, serves_slot && !owns_slot);
        let moved_from = before.filter(|before| !has_new_role && before.serves_slot != serves_slot);
        if let Some(before) = moved_from {
            let is_abandoned = !serves_slot && !before.owns_slot;
            self.authority.note(id, if is_abandoned { Note::AbandonedSlotMove } else { Note::SlotMove });
        }
        match standing {
            _ if before.is_some_and(|before| before.standing == standing) => {}
            // It has been the primary of its own shard all along.
            Standing::Primary if moved_from.is_some() => self.authority.begins(id),
            _ => standing.record(&self.authority, id),
        }
        if has_new_role || before.map(|before| before.owns_slot) != Some(owns_slot) {
            let leads = state.conf.map.is_primary(self.me);
            let roles = [
                (SERVERS, owns_slot),
                (PRIMARY, owns_slot && leads),
                (REPLICA, owns_slot && !leads),
                (SHARD, !owns_slot),
            ];
            for (role, has_it) in roles {
                if has_it { self.node.enter_role(role.name) } else { self.node.leave_role(role.name) }
            }
        }
    }

    /// Syncs each change of the configuration. A vote is sent only afterwards, so that a restart cannot repeat it.
    async fn save_changes(self: Rc<Self>) {
        let mut saved = self.state.borrow().conf;
        loop {
            let conf = self.state.borrow().conf;
            if conf == saved {
                self.has_changed.next().await;
                continue;
            }
            let votes = std::mem::take(&mut self.state.borrow_mut().unsent_votes);
            if self.node.disk().replace(conf::FILE, conf.to_bytes()).await.is_err() {
                // `clusterSaveConfigOrDie`.
                return self.member.server.abort();
            }
            saved = conf;
            votes.into_iter().for_each(|candidate| self.send(&self.state.borrow(), candidate, Kind::Vote));
        }
    }
}
