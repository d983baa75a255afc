//! Who owns which lock at which server, recorded at the very instant at which it changes.
//!
//! Who owns a lock is a matter of the server's clock: a tenure with a deadline ends when that clock passes it,
//! whether anybody touches the lock or not, and even while the server is stopped.

mod majority;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;
use std::rc::Rc;

use fencepost_checker::history::{Authority, By, End, EndCause, Event, Hold, LockId, NodeId, Tenure};
use fencepost_sim::Probe;

use majority::Majority;

use crate::recording::recorder::Recorder;

/// Hears of every grant, renewal and end at a server, and of what it has again, with the new deadline there.
pub trait Hears: fmt::Debug {
    /// It happens now. The deadline is in milliseconds of the server's wall clock, since 1970.
    fn hear(&self, event: Event, deadline_ms: Option<i64>);
}

/// What one server grants is granted.
impl Hears for Recorder {
    fn hear(&self, event: Event, _: Option<i64>) {
        self.push(event);
    }
}

/// The tenures of a lock service, at all of its servers.
#[derive(Debug)]
pub struct Tenures {
    probe: Probe,
    hears: Rc<dyn Hears>,
    /// The last one of each lock at each server.
    last: RefCell<BTreeMap<(NodeId, LockId), Last>>,
}

#[derive(Clone, Copy, Debug)]
struct Last {
    hold: Hold,
    ttl_ns: Option<u64>,
    deadline_ms: Option<i64>,
    has_ended: bool,
}

impl Tenures {
    /// Nobody owns anything yet. Each server grants by itself.
    pub fn new(recorder: &Rc<Recorder>) -> Rc<Self> {
        Tenures::told_to(recorder.clone(), recorder)
    }

    /// Nobody owns anything yet. It takes a majority of so many servers to grant.
    pub fn of_majority(servers: usize, recorder: &Rc<Recorder>) -> Rc<Self> {
        Tenures::told_to(Majority::of(servers, recorder), recorder)
    }

    fn told_to(hears: Rc<dyn Hears>, recorder: &Recorder) -> Rc<Self> {
        Rc::new(Tenures { probe: recorder.probe().clone(), hears, last: RefCell::default() })
    }

    /// A server grants a lock. It ends by itself once the server's wall clock shows more than `deadline_ms`,
    /// in milliseconds since 1970.
    pub fn grant(self: &Rc<Self>, tenure: Tenure, deadline_ms: Option<i64>) {
        self.run(&tenure, deadline_ms);
        self.hears.hear(Event::Grant(tenure), deadline_ms);
    }

    /// A server extends a tenure, to another deadline.
    pub fn renew(self: &Rc<Self>, tenure: Tenure, deadline_ms: Option<i64>) {
        self.run(&tenure, deadline_ms);
        self.hears.hear(Event::Renew(tenure), deadline_ms);
    }

    fn run(self: &Rc<Self>, tenure: &Tenure, deadline_ms: Option<i64>) {
        let Tenure { server, lock, hold, ttl_ns, .. } = *tenure;
        assert!(
            self.owner(server, lock).is_none_or(|owner| owner == hold),
            "a tenure begins within another one at the same server"
        );
        self.last.borrow_mut().insert((server, lock), Last { hold, ttl_ns, deadline_ms, has_ended: false });
        if let Some(deadline_ms) = deadline_ms {
            let (this, probe) = (self.clone(), self.probe.clone());
            self.probe.spawn(async move {
                let node = fencepost_sim::NodeId(server.0);
                probe.wall_reaches(node, (deadline_ms + 1).saturating_mul(1_000_000)).await;
                // It may have been renewed since, or be another one.
                let last = this.last.borrow().get(&(server, lock)).copied();
                if last.is_some_and(|last| last.hold == hold && last.deadline_ms == Some(deadline_ms)) {
                    this.end(server, lock, hold, EndCause::Expired, By::default());
                }
            });
        }
    }

    /// A tenure ends, if it has not ended.
    pub fn end(&self, server: NodeId, lock: LockId, hold: Hold, cause: EndCause, by: By) {
        let mut last = self.last.borrow_mut();
        let Some(last) = last.get_mut(&(server, lock)).filter(|last| last.hold == hold) else { return };
        if !std::mem::replace(&mut last.has_ended, true) {
            self.hears.hear(Event::End(End { server, lock, hold, cause, by }), None);
        }
    }

    /// A server has lost its memory: all of its tenures end.
    pub fn forget(self: &Rc<Self>, server: NodeId) {
        self.has_only(server, &[]);
    }

    /// A server has these grants now, with their deadlines, and no others: it was restarted, or has taken the place of
    /// another one.
    pub fn has_only(self: &Rc<Self>, server: NodeId, held: &[(LockId, Hold, Option<i64>)]) {
        let before: Vec<(LockId, Hold)> = {
            let last = self.last.borrow();
            let of_server = last.iter().filter(|((at, _), _)| *at == server);
            of_server.map(|((_, lock), last)| (*lock, last.hold)).collect()
        };
        for (lock, hold) in before {
            if !held.iter().any(|it| (it.0, it.1) == (lock, hold)) {
                self.end(server, lock, hold, EndCause::Forgotten, By::default());
            }
        }
        for &(lock, hold, deadline_ms) in held {
            let last = self.last.borrow().get(&(server, lock)).copied().filter(|last| last.hold == hold);
            let ttl_ns = last.and_then(|last| last.ttl_ns);
            // Its deadline may be an earlier one: a renewal can be lost, too.
            self.run(&Tenure { server, lock, hold, token: None, ttl_ns, by: By::default() }, deadline_ms);
            if last.is_none_or(|last| last.has_ended) {
                let event = Event::Authority(Authority { server, lock, hold, acknowledges: true });
                self.hears.hear(event, deadline_ms);
            }
        }
    }

    /// The wall clock of a server was stepped. A step over a deadline ends the tenure; a step back brings back
    /// what is still in the server's memory, as `in_memory` tells of a lock.
    pub fn clock_stepped(self: &Rc<Self>, server: NodeId, in_memory: impl Fn(LockId) -> Option<Hold>) {
        let now_ms = self.wall_ms(server);
        let of_server: Vec<(LockId, Last)> = {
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
                self.run(&revived, Some(deadline_ms));
                self.hears.hear(Event::Revive(revived), Some(deadline_ms));
            }
        }
    }

    /// What the wall clock of a server shows, in milliseconds since 1970.
    pub fn wall_ms(&self, server: NodeId) -> i64 {
        self.wall_ns(server).div_euclid(1_000_000)
    }

    /// The same in nanoseconds.
    pub fn wall_ns(&self, server: NodeId) -> i64 {
        self.probe.wall_ns(fencepost_sim::NodeId(server.0))
    }

    /// Who owns a lock at a server now.
    pub fn owner(&self, server: NodeId, lock: LockId) -> Option<Hold> {
        self.last.borrow().get(&(server, lock)).filter(|last| !last.has_ended).map(|last| last.hold)
    }
}
