//! Tracks the owner of each lock at each server, and records changes at the instant they occur.
//!
//! A tenure expires when the server's clock passes its deadline, even if no request touches the lock or the
//! server is paused.

mod majority;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{Authority, By, End, EndCause, Event, Hold, LockId, NodeId, Tenure};
use fencepost_sim::{EPOCH_NS, Probe};

use majority::Majority;

use crate::recording::recorder::Recorder;

/// An observer of the grants, renewals, ends and revivals at individual servers.
pub(crate) trait TenureObserver: fmt::Debug {
    /// Handles an event as it occurs. `deadline_ms` is the new deadline, if any, in Unix milliseconds on the
    /// server's wall clock.
    fn observe(&self, event: Event, deadline_ms: Option<i64>);
}

/// Records each event directly, for services in which a single server decides.
impl TenureObserver for Recorder {
    fn observe(&self, event: Event, _: Option<i64>) {
        self.push(event);
    }
}

/// The tenures of a lock service, at all of its servers.
#[derive(Debug)]
pub(crate) struct Tenures {
    probe: Probe,
    pub(crate) recorder: Rc<Recorder>,
    observer: Rc<dyn TenureObserver>,
    /// Whether true time stands in for the servers' clocks.
    is_in_true_time: bool,
    /// The latest tenure of each lock at each server.
    last: RefCell<BTreeMap<(NodeId, LockId), TenureState>>,
}

#[derive(Clone, Copy, Debug)]
struct TenureState {
    hold: Hold,
    ttl_ns: Option<u64>,
    deadline_ms: Option<i64>,
    has_ended: bool,
}

impl Tenures {
    /// Creates a tracker for a service in which a single server can grant a lock.
    pub fn new(recorder: &Rc<Recorder>) -> Rc<Self> {
        Tenures::with_observer(recorder.clone(), recorder, false)
    }

    /// Like [`new`](Self::new), for deadlines that only clients set and compare. The server's clock has no bearing
    /// on these, so they pass in true time.
    pub(crate) fn in_true_time(recorder: &Rc<Recorder>) -> Rc<Self> {
        Tenures::with_observer(recorder.clone(), recorder, true)
    }

    /// Creates a tracker for a service in which a grant requires a majority of `servers`.
    pub fn of_majority(servers: usize, recorder: &Rc<Recorder>) -> Rc<Self> {
        Tenures::with_observer(Majority::of(servers, recorder), recorder, false)
    }

    fn with_observer(
        observer: Rc<dyn TenureObserver>,
        recorder: &Rc<Recorder>,
        is_in_true_time: bool,
    ) -> Rc<Self> {
        Rc::new(Tenures {
            probe: recorder.probe().clone(),
            recorder: recorder.clone(),
            observer,
            is_in_true_time,
            last: RefCell::default(),
        })
    }

    /// Records a grant. It expires once the server's wall clock exceeds `deadline_ms`, in Unix milliseconds,
    /// or never if that is `None`.
    pub fn grant(self: &Rc<Self>, tenure: Tenure, deadline_ms: Option<i64>) {
        self.track(&tenure, deadline_ms);
        self.observer.observe(Event::Grant(tenure), deadline_ms);
    }

    /// Records a renewal with a new deadline.
    pub fn renew(self: &Rc<Self>, tenure: Tenure, deadline_ms: Option<i64>) {
        self.track(&tenure, deadline_ms);
        self.observer.observe(Event::Renew(tenure), deadline_ms);
    }

    fn track(self: &Rc<Self>, tenure: &Tenure, deadline_ms: Option<i64>) {
        let Tenure { server, lock, hold, ttl_ns, .. } = *tenure;
        assert!(
            self.owner(server, lock).is_none_or(|owner| owner == hold),
            "tenures overlap at the same server"
        );
        self.last
            .borrow_mut()
            .insert((server, lock), TenureState { hold, ttl_ns, deadline_ms, has_ended: false });
        if let Some(deadline_ms) = deadline_ms {
            let this = self.clone();
            self.probe.spawn(async move {
                this.wall_reaches(server, (deadline_ms + 1).saturating_mul(1_000_000)).await;
                // The tenure may have been renewed or replaced in the meantime.
                let last = this.last.borrow().get(&(server, lock)).copied();
                if last.is_some_and(|last| last.hold == hold && last.deadline_ms == Some(deadline_ms)) {
                    this.end(server, lock, hold, EndCause::Expired, By::default());
                }
            });
        }
    }

    /// Ends a tenure. Does nothing if it has already ended.
    pub fn end(&self, server: NodeId, lock: LockId, hold: Hold, cause: EndCause, by: By) {
        let mut last = self.last.borrow_mut();
        let Some(last) = last.get_mut(&(server, lock)).filter(|last| last.hold == hold) else { return };
        if !std::mem::replace(&mut last.has_ended, true) {
            self.observer.observe(Event::End(End { server, lock, hold, cause, by }), None);
        }
    }

    /// Ends all tenures at a server that has lost its state.
    pub fn forget(self: &Rc<Self>, server: NodeId) {
        self.replace_grants(server, &[]);
    }

    /// Replaces a server's grants and their deadlines with `held`, after a restart or a failover.
    pub fn replace_grants(self: &Rc<Self>, server: NodeId, held: &[(LockId, Hold, Option<i64>)]) {
        let before: Vec<(LockId, Hold)> = {
            let last = self.last.borrow();
            let of_server = last.iter().filter(|((at, _), _)| *at == server);
            of_server.map(|((_, lock), last)| (*lock, last.hold)).collect()
        };
        for (lock, hold) in before {
            if !held.iter().any(|&(kept_lock, kept_hold, _)| (kept_lock, kept_hold) == (lock, hold)) {
                self.end(server, lock, hold, EndCause::Forgotten, By::default());
            }
        }
        for &(lock, hold, deadline_ms) in held {
            let last = self.last.borrow().get(&(server, lock)).copied().filter(|last| last.hold == hold);
            let ttl_ns = last.and_then(|last| last.ttl_ns);
            // The deadline may move backwards, because a renewal can be lost too.
            self.track(&Tenure { server, lock, hold, token: None, ttl_ns, by: By::default() }, deadline_ms);
            if last.is_none_or(|last| last.has_ended) {
                let event = Event::Authority(Authority { server, lock, hold, acknowledges: true });
                self.observer.observe(event, deadline_ms);
            }
        }
    }

    /// Handles a step of a server's wall clock. A step past a deadline ends the tenure. A step back revives
    /// it if `in_memory` reports that the server still stores the grant.
    pub fn clock_stepped(self: &Rc<Self>, server: NodeId, in_memory: impl Fn(LockId) -> Option<Hold>) {
        let now_ms = self.wall_ms(server);
        let of_server: Vec<(LockId, TenureState)> = {
            let last = self.last.borrow();
            last.iter().filter(|((at, _), _)| *at == server).map(|((_, lock), last)| (*lock, *last)).collect()
        };
        for (lock, last) in of_server {
            let Some(deadline_ms) = last.deadline_ms else { continue };
            let has_passed = now_ms > deadline_ms;
            if has_passed && !last.has_ended {
                self.end(server, lock, last.hold, EndCause::Clock, By::default());
            }
            if !has_passed && last.has_ended && in_memory(lock) == Some(last.hold) {
                let (hold, ttl_ns) = (last.hold, last.ttl_ns);
                let revived = Tenure { server, lock, hold, token: None, ttl_ns, by: By::default() };
                self.track(&revived, Some(deadline_ms));
                self.observer.observe(Event::Revive(revived), Some(deadline_ms));
            }
        }
    }

    /// Returns a server's wall clock time in Unix milliseconds.
    pub fn wall_ms(&self, server: NodeId) -> i64 {
        self.wall_ns(server).div_euclid(1_000_000)
    }

    /// Returns a server's wall clock time in Unix nanoseconds.
    pub fn wall_ns(&self, server: NodeId) -> i64 {
        if self.is_in_true_time {
            return EPOCH_NS.saturating_add_unsigned(self.probe.now_ns());
        }
        self.probe.wall_ns(fencepost_sim::NodeId(server.0))
    }

    async fn wall_reaches(&self, server: NodeId, wall_ns: i64) {
        if self.is_in_true_time {
            let left_ns = u64::try_from(wall_ns.saturating_sub(self.wall_ns(server))).unwrap_or(0);
            return self.probe.sleep(Duration::from_nanos(left_ns)).await;
        }
        self.probe.wall_reaches(fencepost_sim::NodeId(server.0), wall_ns).await;
    }

    /// Returns the grant that currently owns `lock` at `server`, or `None` if the lock is free.
    pub fn owner(&self, server: NodeId, lock: LockId) -> Option<Hold> {
        self.last.borrow().get(&(server, lock)).filter(|last| !last.has_ended).map(|last| last.hold)
    }
}
