//! Writes a story's lines for the lock service: its grants, renewals, ends of tenures and changes of availability.
//!
//! A routine grant, renewal or release gets no line here, because the client's line covers it. The service appears
//! where it acts on its own, or where its view and the client's differ.

use fencepost_checker::history::{Authority, Block, By, End, EndCause, Entry, Event, Hold, NodeId, Tenure};
use fencepost_models::recording::notes::Note;
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::wording::{instant, span, token};

use crate::story::narrator::{Action, Narrator, Repeat};
use crate::story::plot::{AT_ONCE_NS, Plot};
use crate::story::servers::Design;
use crate::story::state::GrantState;
use crate::verdict::{Blocker, Keeper, Lapse};

impl Narrator<'_> {
    /// Reports a delayed, double or restored grant. The client's line covers an ordinary one.
    pub(crate) fn on_grant(&mut self, entry: &Entry, tenure: &Tenure) {
        let other_owner = self.state.owner_besides(tenure.lock, Some(tenure.hold));
        let lifecycle = tenure.by.op.map(|op| self.plot.lifecycle(op)).unwrap_or_default();
        let worker = lifecycle.op.map(|op| op.worker);
        self.state.set_authority(tenure.server, tenure.hold, true);
        let is_reissued = self.state.record_grant(tenure.hold, entry);
        self.state.record_expiry(entry.time_ns, tenure);
        let acknowledged = lifecycle.is_acknowledged_at(entry.time_ns);
        // The acquire completed earlier, so the service has reverted to an old state.
        let is_restored =
            is_reissued && lifecycle.completed_ns.is_some_and(|completed_ns| completed_ns < entry.time_ns);
        if acknowledged && other_owner.is_none() && !is_restored {
            return;
        }
        let whom =
            worker.map_or_else(|| "an unknown client".to_owned(), |worker| self.plot.cast.worker(worker));
        let number = tenure.token.map(|number| format!(" with {}", token(number))).unwrap_or_default();
        let wait = match self.blocker(tenure.hold) {
            Some(blocker) if blocker.lapse == Lapse::Unclaimed => "; the client never learns of this grant",
            _ if acknowledged => "",
            _ => "; the response is in flight",
        };
        let name = self.plot.cast.lock_name(Some(tenure.lock));
        let text = match is_restored {
            true => format!("reverts to an old state in which {whom} holds {name}{number}"),
            false => format!("grants {name} to {whom}{number}{wait}"),
        };
        let owner = other_owner.map(|owner| self.owner_name(&self.state.of(Some(owner))));
        let is_endless = tenure.ttl_ns.is_none() && self.plot.cast.is_lease(Some(tenure.lock));
        // A restored grant affects later holders, so show it whichever grants are in focus.
        let about = Some(tenure.hold).filter(|_| !is_restored);
        let line = self.push_line(entry, self.plot.cast.machine(tenure.server), text).about(about);
        if !acknowledged {
            line.action(Action::Granted);
        }
        line.key_turn(owner.map(|owner| format!("{owner} also owns it: a double grant (split brain)")));
        if !acknowledged && is_endless {
            line.note(Emphasis::TurningPoint, "the lock has no expiry until a client sets one");
        }
    }

    /// Reports a renewal, unless the holder requested it and gets a prompt acknowledgement.
    pub(crate) fn on_extend(&mut self, entry: &Entry, tenure: &Tenure) {
        self.state.record_expiry(entry.time_ns, tenure);
        let lifecycle = tenure.by.op.map(|op| self.plot.lifecycle(op)).unwrap_or_default();
        let is_own = tenure.by.hold.is_none_or(|by| by == tenure.hold);
        let acknowledged = lifecycle.is_acknowledged_at(entry.time_ns);
        // Renewals that keep an unused grant alive explain the outage, so they are shown even if routine.
        let is_unused = self
            .blocker(tenure.hold)
            .is_some_and(|blocker| blocker.keeper == Keeper::Renewals && blocker.since_ns < entry.time_ns);
        if acknowledged && is_own && !is_unused {
            return;
        }
        let status = self.state.of(Some(tenure.hold));
        let whose = self.owner_name(&status);
        let before = format!("extends {whose}'s {}", self.plot.cast.term(Some(tenure.lock)));
        let after = match self.requester(tenure.by, tenure.hold) {
            Some(requester) => format!(", although the request came from {requester}"),
            None if !status.is_known => format!(", although {whose} does not know that it holds the lock"),
            None if !status.believes => format!(", although {whose} no longer uses the lock"),
            None => "; the response is in flight".to_owned(),
        };
        let line = self
            .push_line(entry, self.plot.cast.machine(tenure.server), format!("{before}{after}"))
            .about(Some(tenure.hold));
        if is_own {
            line.repeat = Some(Repeat { before, after });
        } else {
            line.emphasis(Emphasis::TurningPoint);
        }
    }

    /// Reports the end of a tenure at one server, unless it is the holder's own prompt release or a re-entry.
    pub(crate) fn on_end(&mut self, entry: &Entry, end: &End) {
        self.state.set_authority(end.server, end.hold, false);
        let status = self.state.of(Some(end.hold));
        let lifecycle = end.by.op.map(|op| self.plot.lifecycle(op)).unwrap_or_default();
        let is_own = end.by.hold == Some(end.hold);
        let is_noted = |note| self.is_noted(entry, end, note);
        // A rollback is routine as a release, but not before the job has begun.
        let is_rolled_back =
            end.cause == EndCause::Released && self.plot.is_acquire(end.by.op) && is_noted(Note::Rollback);
        if end.cause == EndCause::Released && is_own && lifecycle.was_prompt() && !is_rolled_back {
            return;
        }
        if end.cause == EndCause::Released && end.by.op.is_none() && self.is_reentered(entry, &status) {
            return;
        }
        let whose = self.owner_name(&status);
        let requester = self.requester(end.by, end.hold);
        let requested_by =
            requester.as_ref().map(|requester| format!(" at {requester}'s request")).unwrap_or_default();
        // The eviction of a holder that no longer believes, such as a dead one, is not called early.
        let is_due = end.cause == EndCause::Evicted && status.is_known && !status.believes;
        let lease_left_ns = status.work.expires_ns.and_then(|until_ns| until_ns.checked_sub(entry.time_ns));
        let early_ns = lease_left_ns.filter(|&ns| ns > AT_ONCE_NS && !is_due);
        let early = early_ns.map(|ns| format!(", {} too early", span(ns))).unwrap_or_default();
        let queue = self.plot.cast.workers(&self.state.queue());
        let waiting = match self.state.queue().len() {
            0 => String::new(),
            1 => format!("; {queue} is waiting"),
            _ => format!("; {queue} are waiting"),
        };
        let text = match end.cause {
            EndCause::Expired if status.lock.is_some() && status.ended.is_none() => {
                format!("expires its copy of {whose}'s grant, but another server still has it")
            }
            EndCause::Expired if self.down.contains(&end.server) => {
                format!(
                    "is still down when {whose}'s {} runs out{waiting}",
                    self.plot.cast.term(Some(end.lock))
                )
            }
            EndCause::Expired if !self.plot.cast.is_lease(Some(end.lock)) => {
                format!("ends {whose}'s session{early}: the lock is free{waiting}")
            }
            EndCause::Expired => {
                format!("{whose}'s lease expires{early}: the lock is free{waiting}")
            }
            EndCause::Released if is_rolled_back => {
                format!("rolls back the transaction in which {whose} got the lock, which frees it")
            }
            EndCause::Released => format!("releases {whose}'s lock{requested_by}: it is free{waiting}"),
            EndCause::Deleted if self.plot.cast.is_measured() => {
                format!("deletes {whose}'s lock{requested_by}")
            }
            EndCause::Deleted => format!("deletes {whose}'s lock{requested_by}, without checking the owner"),
            EndCause::Extended => match requester.filter(|_| self.plot.is_acquire(end.by.op)) {
                Some(requester) if requester == whose => {
                    format!("lets {whose} replace its own earlier grant")
                }
                Some(requester) => format!("lets {requester} take over {whose}'s lock{early}"),
                None => format!("replaces {whose}'s lock{requested_by}"),
            },
            EndCause::Evicted if self.plot.notes().has(Note::FailedHealthCheck, ..=entry.time_ns) => {
                format!("ends {whose}'s session{early}: its health check has failed")
            }
            EndCause::Evicted if is_noted(Note::Flush) => {
                format!("is flushed, which deletes {whose}'s lock{early}")
            }
            EndCause::Evicted => format!("evicts {whose}'s lock{early}"),
            EndCause::Forgotten => self.forgotten_grant(entry, end, &status, &whose),
            EndCause::Clock => {
                format!("the clock jump expires {whose}'s lease{early}: the lock is free{waiting}")
            }
        };
        let note = self.unnoticed(&status, &whose, entry.time_ns).filter(|_| status.ended.is_some());
        let is_unusual = !matches!(end.cause, EndCause::Expired | EndCause::Released);
        // A lease that ends on time, and yet before its holder expects, began earlier than the holder assumes.
        let is_shorter_than_believed = end.cause == EndCause::Expired
            && early.is_empty()
            && self.plot.cast.is_lease(status.lock)
            && status.believes
            && status
                .work
                .deadline_ns
                .is_some_and(|until_ns| until_ns > entry.time_ns.saturating_add(AT_ONCE_NS));
        let line = self.push_line(entry, self.plot.cast.machine(end.server), text).about(Some(end.hold));
        if is_unusual {
            line.emphasis(Emphasis::TurningPoint);
        }
        if is_shorter_than_believed { line.key_turn(note) } else { line.turn(note) }
    }

    /// Returns `true` if the server's model recorded `note` at this end, as a cause that a history cannot hold.
    ///
    /// The first call costs a simulation, so it comes last in a condition.
    fn is_noted(&self, entry: &Entry, end: &End, note: Note) -> bool {
        self.plot.notes().at(entry.time_ns, end.server) == Some(note)
    }

    /// Describes a grant that a server no longer has or serves: because the key's Redis Cluster slot migrates, another
    /// server takes over, or the grant is lost.
    fn forgotten_grant(&self, entry: &Entry, end: &End, status: &GrantState, whose: &str) -> String {
        let is_noted = |note| self.is_noted(entry, end, note);
        if status.ended.is_none() && is_noted(Note::SlotMove) {
            format!("moves {whose}'s lock to the shard to which its slot migrates")
        } else if is_noted(Note::SlotMove) {
            format!("loses {whose}'s lock in the migration of its slot")
        } else if is_noted(Note::InterruptedSlotMove) {
            format!(
                "has received {whose}'s lock, but the new primary knows nothing of the migration, and redirects no \
                 request here"
            )
        } else if is_noted(Note::AbandonedSlotMove) {
            format!(
                "keeps {whose}'s lock, but the migration is abandoned: requests go to the slot's old owner, \
                 which no longer has that key"
            )
        } else if status.lock.is_some() && status.ended.is_none() {
            format!("no longer serves the lock, but another server knows that {whose} holds it")
        } else {
            self.lost_grant(entry, end, whose)
        }
    }

    /// Describes a grant that was lost in a crash or failover.
    fn lost_grant(&self, entry: &Entry, end: &End, whose: &str) -> String {
        let Plot { cast, .. } = self.plot;
        let is_one_of_several = cast.has_several_servers(Some(end.lock));
        if !is_one_of_several || self.plot.loses_memory_at(end.server, entry.time_ns) {
            let why =
                if cast.is_session(Some(end.lock)) { "its session is gone" } else { "it was not on disk" };
            return format!("loses {whose}'s grant: {why}");
        }
        // With consensus, the history ends a lost grant at the new leader.
        let is_handover = |earlier: &Entry| match &earlier.event {
            Event::Authority(authority) => {
                authority.acknowledges && authority.server == end.server && authority.hold == end.hold
            }
            _ => false,
        };
        let latest_first = self.plot.entries_before(entry).iter().rev();
        let has_taken_over =
            latest_first.take_while(|earlier| earlier.time_ns == entry.time_ns).any(is_handover);
        if has_taken_over || self.plot.design() == Some(Design::Consensus) {
            return format!("now leads, and does not know that {whose} holds the lock");
        }
        let successor = self.plot.replacement(end.server, end.lock, entry);
        let successor =
            successor.map_or_else(|| "another server".to_owned(), |successor| cast.machine(successor));
        format!("is replaced by {successor}, which does not know that {whose} holds the lock")
    }

    /// Returns a note if the client is unaware that its tenure has ended, or that it ever began.
    fn unnoticed(&self, status: &GrantState, whose: &str, now_ns: u64) -> Option<String> {
        let worker = status.worker?;
        let is_released = status.ended.is_some_and(|(_, cause)| cause == EndCause::Released);
        if !status.is_known && !is_released && self.state.waiting.contains_key(&worker) {
            return Some(format!("{whose} never learnt that it held the lock"));
        }
        if !status.believes {
            return None;
        }
        Some(match status.work.deadline_ns {
            _ if self.is_paused(worker) => format!("{whose} is paused and cannot know"),
            Some(until_ns)
                if self.plot.cast.is_lease(status.lock) && until_ns > now_ns.saturating_add(AT_ONCE_NS) =>
            {
                format!("{whose} believes that it holds the lock until {}", instant(until_ns))
            }
            _ => format!("{whose} is still working as if it held the lock"),
        })
    }

    pub(crate) fn on_revive(&mut self, entry: &Entry, tenure: &Tenure) {
        self.state.set_authority(tenure.server, tenure.hold, true);
        let status = self.state.of(Some(tenure.hold));
        let text = format!("its clock went back, so {}'s lease is valid again", self.owner_name(&status));
        self.push_line(entry, self.plot.cast.machine(tenure.server), text)
            .about(Some(tenure.hold))
            .emphasis(Emphasis::TurningPoint);
    }

    /// Reports a change of authority, unless another server also acknowledges the grant.
    pub(crate) fn on_authority(&mut self, entry: &Entry, authority: &Authority) {
        if self.state.set_authority(authority.server, authority.hold, authority.acknowledges) {
            return;
        }
        let whose = self.owner_name(&self.state.of(Some(authority.hold)));
        let text = if authority.acknowledges {
            format!("now recognises {whose} as the holder")
        } else {
            format!("no longer recognises {whose} as the holder")
        };
        self.push_line(entry, self.plot.cast.machine(authority.server), text)
            .about(Some(authority.hold))
            .emphasis(Emphasis::TurningPoint);
    }

    /// Reports that the service stops or resumes granting the lock, because of an outage or a lock-delay.
    pub(crate) fn on_block(&mut self, entry: &Entry, block: &Block) {
        // A new leader ends the outage that began under its predecessor.
        let is_shared = self.plot.design() == Some(Design::Consensus);
        let key = (if is_shared { NodeId::default() } else { block.server }, block.lock);
        let begins_delay = self.plot.begins_delay_at(block.lock, entry.time_ns);
        let before =
            if block.blocked { self.blocked.insert(key, begins_delay) } else { self.blocked.remove(&key) };
        let was_blocked = before.is_some();
        if block.blocked == was_blocked {
            return;
        }
        let has_delay = before.unwrap_or(begins_delay);
        let Plot { cast, .. } = self.plot;
        let is_one_of_several = self.plot.design().is_some() || cast.has_several_servers(Some(block.lock));
        let outage = self.remaining_outage(entry, block).filter(|_| !has_delay);
        let is_loading = !block.blocked && !has_delay && self.plot.case.starts_loading_at(entry.time_ns);
        let text = match (block.blocked, has_delay) {
            _ if outage.is_some() => "is back in service",
            _ if is_loading && is_one_of_several => "is available once the server has loaded its data",
            _ if is_loading => "can grant the lock once it has loaded its data",
            (true, true) => "starts the lock-delay: the lock has no holder, but cannot be acquired yet",
            (false, true) => "ends the lock-delay: the lock is available again",
            (true, false)
                if self.plot.design() == Some(Design::Independent) && !self.plot.follows_fault(entry) =>
            {
                "is split: several clients each have some of its servers, and none has a majority"
            }
            (true, false) if self.plot.design() == Some(Design::Independent) => {
                "becomes unavailable: no client can reach a majority of its servers"
            }
            (false, false)
                if self.plot.servers.as_ref().is_some_and(|servers| servers.lacks_leader(entry.time_ns)) =>
            {
                "can be granted again once the servers have elected a leader"
            }
            (true, false) if is_one_of_several => "becomes unavailable: no server can grant it",
            (false, false) if is_one_of_several => "is available again",
            (true, false) => "stops granting the lock",
            (false, false) => "can grant the lock again",
        };
        // With several servers, availability is a property of the cluster.
        let actor = if is_one_of_several && !has_delay {
            cast.lock_name(Some(block.lock))
        } else {
            cast.machine(block.server)
        };
        let line = self.push_line(entry, actor, text.to_owned());
        line.turn(outage);
    }

    /// Returns a note if the service has recovered, but waiting clients still do not get the unused lock within
    /// two leases.
    fn remaining_outage(&self, entry: &Entry, block: &Block) -> Option<String> {
        if block.blocked
            || self.state.waiting.is_empty()
            || self.state.of(self.state.owner(block.lock)).believes
        {
            return None;
        }
        let Some(next_ns) = self.plot.next_acquire_ns(entry) else {
            return Some("but no client acquires the lock in the rest of the run".to_owned());
        };
        let is_late =
            next_ns.saturating_sub(entry.time_ns) / 2 > self.plot.cast.lock(Some(block.lock))?.ttl_ns;
        is_late.then(|| format!("but no client acquires the lock until {}", instant(next_ns)))
    }

    /// Returns the explanation of the run's long outage, if this grant caused it.
    fn blocker(&self, hold: Hold) -> Option<Blocker> {
        self.plot.stall.as_ref()?.blocker.filter(|blocker| blocker.hold == hold)
    }

    /// Returns `true` if an end only passes the lock to the same client's next grant, as in a re-entrant session.
    fn is_reentered(&self, end: &Entry, status: &GrantState) -> bool {
        let Some(next) = self.plot.case.entries.get(end.index as usize + 1) else { return false };
        let Event::Grant(tenure) = &next.event else { return false };
        next.time_ns == end.time_ns && self.plot.worker_of(tenure.hold) == status.worker
    }

    pub(crate) fn owner_name(&self, status: &GrantState) -> String {
        status.worker.map_or_else(|| "an unknown client".to_owned(), |worker| self.plot.cast.worker(worker))
    }

    /// Names the client that acted on `hold` under a different grant, if any.
    fn requester(&self, by: By, hold: Hold) -> Option<String> {
        let under = by.hold.filter(|&under| under != hold)?;
        let sender = by.op.and_then(|op| self.plot.lifecycle(op).op).map(|op| op.worker);
        let worker = sender.or_else(|| self.plot.worker_of(under));
        Some(worker.map_or_else(|| "another client".to_owned(), |worker| self.plot.cast.worker(worker)))
    }
}
