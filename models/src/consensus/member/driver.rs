//! The task that ticks, persists and applies.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;

use fencepost_sim::DiskError;
use futures_util::future::{Either, select};

use super::{Member, restore};
use crate::consensus::raft::{Entry, HardState, MemberId, Raft, Ready, Snapshot};
use crate::consensus::{Applied, DiskWait, Machine};

/// Delay before the first member of a new group campaigns.
const BOOTSTRAP_DELAY: Duration = Duration::from_millis(20);

impl<M: Machine> Member<M> {
    /// Ticks and handles each `Ready`.
    pub(super) async fn drive(&self) -> DiskError {
        if self.raft.borrow().term() == 0 && self.me == MemberId(0) {
            // Elect a leader early, because the run models a cluster that is already up.
            self.node.idle(BOOTSTRAP_DELAY).await;
            self.step(Raft::campaign);
        }
        let mut ticker_ns = self.node.monotonic_ns();
        self.next_tick_ns.set(ticker_ns);
        let mut was_steady = true;
        let mut ticker = pin!(self.node.idle(Duration::ZERO));
        loop {
            let is_due = self.take_tick();
            if ticker_ns != self.next_tick_ns.get() {
                ticker_ns = self.next_tick_ns.get();
                ticker.set(self.node.idle(self.until_tick()));
            }
            if is_due {
                self.step(Raft::tick);
                // A write that meets a slow disk can start an election long after the fault began.
                let is_steady = self.raft.borrow().is_steady();
                if std::mem::replace(&mut was_steady, is_steady) && !is_steady {
                    self.lull.await_detection();
                }
            }
            self.update_leader_status();
            if self.raft.borrow().is_settled() {
                self.send(self.raft.borrow_mut().drain_messages());
            } else if let Some(ready) = self.ready() {
                let begun_ns = self.node.monotonic_ns();
                if let Err(error) = self.handle_ready(ready).await {
                    return error;
                }
                // The end of a stalled write is no event, but it may be what an election has waited for.
                if Duration::from_nanos(self.node.monotonic_ns() - begun_ns) > self.group.rules.tick {
                    self.lull.end();
                    self.lull.await_detection();
                }
                continue;
            }
            match self.lull.is_still() {
                true => self.rest().await,
                false => self.await_step_or(ticker.as_mut()).await,
            }
        }
    }

    /// Waits for a step or the end of a lull, and postpones the ticks by the time for which heartbeats were stopped.
    async fn rest(&self) {
        let (left_ns, since_ns) = (self.until_tick().as_nanos() as u64, self.lull.awake_ns());
        self.resting_since_ns.set(Some(since_ns));
        self.await_step_or(pin!(self.lull.next_event())).await;
        self.resting_since_ns.set(None);
        // A process that was paused notices the end of the lull late.
        let (now_ns, late_ns) = (self.node.monotonic_ns(), self.lull.awake_ns() - since_ns);
        self.next_tick_ns.set(now_ns + left_ns.saturating_sub(late_ns));
        self.ticked_ns.set(now_ns.saturating_sub(late_ns));
    }

    /// Returns `true` if a tick is due, and schedules the next one.
    fn take_tick(&self) -> bool {
        let (now_ns, due_ns) = (self.node.monotonic_ns(), self.next_tick_ns.get());
        if now_ns >= due_ns {
            self.ticked_ns.set(now_ns);
            self.next_tick_ns.set(now_ns.max(due_ns + self.group.rules.tick.as_nanos() as u64));
        }
        now_ns >= due_ns
    }

    fn until_tick(&self) -> Duration {
        Duration::from_nanos(self.next_tick_ns.get().saturating_sub(self.node.monotonic_ns()))
    }

    async fn await_step_or(&self, mut ticker: Pin<&mut impl Future<Output = ()>>) {
        self.is_driver_idle.set(!self.until_tick().is_zero());
        poll_fn(|cx| if self.is_driver_idle.get() { ticker.as_mut().poll(cx) } else { Poll::Ready(()) })
            .await;
        self.is_driver_idle.set(false);
    }

    fn ready(&self) -> Option<Ready<M::Command>> {
        self.raft.borrow_mut().ready()
    }

    async fn handle_ready(&self, ready: Ready<M::Command>) -> Result<(), DiskError> {
        let Ready { mut messages, snapshot, committed, hard_state, entries, reads } = ready;
        self.send(messages.extract_if(.., |(_, message)| message.rpc.can_send_before_persist()));
        if let Some(snapshot) = snapshot {
            self.install(&snapshot).await?;
        }
        committed.iter().for_each(|entry| self.apply(entry));
        let last = entries.last().map(|entry| entry.position);
        if hard_state.is_some() || last.is_some() {
            self.save(hard_state, entries).await?;
            self.record_durable(hard_state, last.map(|place| place.index));
        }
        self.send(messages);
        if let Some(last) = last {
            self.step(|raft| raft.saved(last));
        }
        for (read, index) in reads {
            if let Some(reader) = self.reads.borrow_mut().remove(&read) {
                let _ = reader.send(index);
            }
        }
        self.compact().await
    }

    /// Appends to the log and waits for the fsync.
    async fn save(
        &self,
        hard_state: Option<HardState>,
        entries: Vec<Entry<M::Command>>,
    ) -> Result<(), DiskError> {
        let save = self.storage.save(hard_state, entries);
        if self.group.disk_wait == DiskWait::Everything {
            return save.await;
        }
        self.is_saving.set(true);
        let (Either::Left((saved, _)) | Either::Right((saved, _))) =
            select(pin!(save), pin!(self.work_while_saving())).await;
        self.is_saving.set(false);
        self.is_driver_idle.set(false);
        saved
    }

    /// Does the work that the service's other threads do during an fsync. Never returns.
    async fn work_while_saving(&self) -> Result<(), DiskError> {
        loop {
            let is_due = self.take_tick();
            if self.group.disk_wait == DiskWait::Acknowledgements {
                if is_due {
                    self.step(Raft::tick);
                }
                self.send(self.raft.borrow_mut().drain_early_messages());
                self.step(Raft::take_committed).iter().for_each(|entry| self.apply(entry));
            } else if is_due {
                self.send(self.step(Raft::tick_heartbeat));
            }
            self.update_leader_status();
            self.await_step_or(pin!(self.node.idle(self.until_tick()))).await;
        }
    }

    fn apply(&self, entry: &Entry<M::Command>) {
        let is_first = self.group.invariants.borrow_mut().record_apply(self.me, entry);
        let output = self.state.borrow_mut().apply(entry);
        self.notify_observer(entry, is_first, output.as_ref());
        if let (Some(proposal), Some(output)) = (entry.proposal, output)
            && let Some(proposer) = self.proposals.borrow_mut().remove(&proposal)
        {
            let _ = proposer.send(output);
        }
        self.applied.set(entry.position.index);
        self.update_leader_status();
        self.changed.notify_all();
    }

    fn notify_observer(&self, entry: &Entry<M::Command>, is_first: bool, output: Option<&M::Output>) {
        let leader = self.group.invariants.borrow().leader_of(entry.position.term).unwrap_or(self.me);
        self.group.notify_observer(&Applied {
            member: self.node.id(),
            leader: self.nodes[usize::from(leader.0)],
            is_first,
            result: entry.command.as_ref().zip(output),
            state: &self.state.borrow().state,
        });
    }

    /// Persists a snapshot from the leader and restores the state machine from it.
    async fn install(&self, snapshot: &Snapshot) -> Result<(), DiskError> {
        let hard_state = self.raft.borrow().hard_state();
        self.storage.compact::<M::Command>(snapshot, hard_state, &[]).await?;
        self.record_durable(Some(hard_state), Some(snapshot.last.index));
        self.group.invariants.borrow_mut().installed(self.me, snapshot.last.index);
        self.state.replace(restore(snapshot));
        self.applied.set(snapshot.last.index);
        self.changed.notify_all();
        Ok(())
    }

    /// Compacts the log if enough entries have been applied since the last snapshot.
    async fn compact(&self) -> Result<(), DiskError> {
        let applied = self.applied.get();
        let uncompacted = applied.saturating_sub(self.raft.borrow().log().start().index);
        if uncompacted < self.group.rules.snapshot_every || !self.raft.borrow().is_written(applied) {
            return Ok(());
        }
        let state = || serde_json::to_vec(&*self.state.borrow()).expect("serializable as JSON");
        let Some(snapshot) = self.raft.borrow_mut().compact(applied, state) else { return Ok(()) };
        let (hard_state, log) = {
            let raft = self.raft.borrow();
            (raft.hard_state(), raft.log().after(applied).to_vec())
        };
        self.storage.compact(&snapshot, hard_state, &log).await
    }

    fn record_durable(&self, hard_state: Option<HardState>, last_index: Option<u64>) {
        self.group.invariants.borrow_mut().written(self.me, hard_state, last_index);
    }
}
