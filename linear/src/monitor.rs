//! A single-pass checker for locks. It needs no search and does not store the history.
//!
//! # Correctness
//!
//! A client definitely holds a lock from the completion of its acquire to the invocation of its release. Call
//! this interval the *core* of the hold. In every linearization a hold covers its core, so overlapping cores
//! of one mutex are a violation. Conversely, if no cores overlap, a linearization exists: place each acquire
//! just before its completion and each release just after its invocation, so that the holds equal the cores.
//! No hold can be shorter, so no other choice needs to be tried.
//!
//! # Indeterminate operations
//!
//! An indeterminate operation is a credit, consumed only when nothing else explains an event:
//!
//! - An indeterminate release can end a hold of its client at any time after its invocation. It is consumed
//!   when another client acquires the lock despite that hold.
//! - An indeterminate acquire can give its client the lock for an instant. It is consumed when the client
//!   releases a lock that it was not known to hold. The lock must have been free at some point during that
//!   release.
//!
//! A client's credits of one type are interchangeable, and none is consumed early. If an event has two
//! explanations, such as either of two semaphore holders having left, the monitor returns
//! [`Verdict::Undecided`] and the [search](crate::engine) must decide.
//!
//! # Renewals
//!
//! A renewal needs an instant at which its client holds the lock. One exists if the client holds it at the
//! invocation or at the completion. Otherwise the monitor is undecided.
//!
//! # Fencing
//!
//! The cores of a mutex are disjoint and therefore totally ordered. Tokens must increase in that order.

mod lock_state;

use std::fmt;

use rustc_hash::FxHashMap;

use crate::event::{Event, Kind, Lock, Name, Process, Value};
use crate::models::{LockOp, Locks, lock_op, require_token, token_of, validate_value};
use crate::operation::{Contradiction, Moment};
use lock_state::{LockState, Problem};

/// The result of monitoring a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The history is linearizable.
    Linearizable,
    /// The history is not linearizable.
    Illegal(Violation),
    /// The monitor cannot decide these locks; they need a search.
    Undecided(Vec<Name>),
}

/// A violation of a lock's specification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The affected lock.
    pub lock: Name,
    /// The kind of violation, with the operations involved.
    pub wrong: ViolationKind,
}

/// An acknowledged acquisition of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The holder.
    pub client: Name,
    /// The invocation of the acquire.
    pub invoked: Moment,
    /// The completion of the acquire.
    pub granted: Moment,
    /// The fencing token, if any.
    pub token: Option<i64>,
}

/// The kind of a [`Violation`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ViolationKind {
    /// A client acquired the lock while no permit was free.
    Overlap {
        /// The existing hold.
        had: Hold,
        /// The conflicting new hold.
        got: Hold,
    },
    /// A client released a lock that it did not hold.
    NotHeld {
        /// The releasing client.
        client: Name,
        /// The invocation and completion of the release.
        released: [Moment; 2],
    },
    /// A fencing token did not increase.
    Token {
        /// The earlier hold, with the highest token so far.
        before: Hold,
        /// The later hold, whose token should have been higher.
        after: Hold,
    },
}

/// A streaming checker for lock histories.
#[derive(Debug)]
pub struct Monitor {
    rules: Locks,
    locks: Vec<LockState>,
    ids: FxHashMap<Name, u32>,
    processes: FxHashMap<i64, ProcessState>,
    events: u64,
    answered: u64,
    violation: Option<Violation>,
}

/// The state of a process with an unresolved operation.
#[derive(Clone, Copy, Debug)]
enum ProcessState {
    Pending {
        deed: LockOp,
        lock: u32,
        owner: u32,
        at: Moment,
        /// Whether the client held the lock at the invocation.
        was_holder: bool,
    },
    /// The operation invoked on `line` is indeterminate, so the process must not be reused.
    Indeterminate { line: u64 },
}

impl Monitor {
    /// Creates a monitor for an owner-aware, non-re-entrant mutex or a semaphore.
    ///
    /// # Panics
    ///
    /// Panics if [`Monitor::knows`] returns `false` for `rules`.
    pub fn new(rules: Locks) -> Self {
        assert!(rules.by_owner && rules.depth == rules.permits, "the monitor requires an owner-aware lock");
        Monitor {
            rules,
            locks: Vec::new(),
            ids: FxHashMap::default(),
            processes: FxHashMap::default(),
            events: 0,
            answered: 0,
            violation: None,
        }
    }

    /// Returns `true` if the monitor supports this lock model.
    pub fn knows(rules: Locks) -> bool {
        rules.by_owner && rules.depth == rules.permits
    }

    /// Returns the number of operations that completed with `ok`.
    pub fn answered(&self) -> u64 {
        self.answered
    }

    /// Returns the number of events pushed.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Processes the next event.
    ///
    /// # Errors
    /// Fails if the event is out of sequence for its process or is not a valid lock operation.
    pub fn push(&mut self, event: &Event) -> Result<(), Contradiction> {
        let at = Moment { index: self.events, line: event.line, time_ns: event.time_ns };
        self.events += 1;
        let Process::Client(process) = event.process else { return Ok(()) };
        if event.kind == Kind::Invoke {
            return self.invoke(event, process, at);
        }
        let pending = self.processes.remove(&process);
        let (deed, lock, owner, invoked, was_holder) = match pending {
            Some(ProcessState::Pending { deed, lock, owner, at, was_holder }) => {
                (deed, lock, owner, at, was_holder)
            }
            Some(ProcessState::Indeterminate { line }) => {
                return Err(Contradiction::IsGone { process: event.process, line: event.line, before: line });
            }
            None => return Err(Contradiction::NotAsked { process: event.process, line: event.line }),
        };
        if event.kind == Kind::Info {
            self.processes.insert(process, ProcessState::Indeterminate { line: invoked.line });
        }
        self.answered += u64::from(event.kind == Kind::Ok);
        let not_understood = |why| Contradiction::NotUnderstood { line: event.line, why };
        let token = token_of(&event.value);
        if event.kind == Kind::Ok {
            validate_value(&event.value).map_err(not_understood)?;
            if self.rules.fenced && deed == LockOp::Acquire {
                require_token(token).map_err(not_understood)?;
            }
        }
        if self.violation.is_some() {
            return Ok(());
        }
        let state = &mut self.locks[lock as usize];
        if state.is_undecided {
            return Ok(());
        }
        let result = match (deed, event.kind) {
            (LockOp::Acquire, Kind::Ok) => state.record_acquire(owner, [invoked, at], token),
            (LockOp::Acquire, kind) => state.record_unconfirmed_acquire(owner, kind == Kind::Info),
            (LockOp::Renew, Kind::Ok) if !was_holder && !state.is_held_by(owner) => Err(Problem::Undecided),
            (LockOp::Renew, _) => Ok(()),
            (LockOp::Release, Kind::Ok) => state.record_release(owner, [invoked, at]),
            (LockOp::Release, kind) => state.record_unconfirmed_release(owner, kind == Kind::Info),
        };
        match result {
            Ok(()) => {}
            Err(Problem::Violation(wrong)) => {
                self.violation = Some(Violation { lock: state.name.clone(), wrong: *wrong })
            }
            Err(Problem::Undecided) => state.is_undecided = true,
        }
        Ok(())
    }

    fn invoke(&mut self, event: &Event, process: i64, at: Moment) -> Result<(), Contradiction> {
        let before = match self.processes.get(&process) {
            Some(ProcessState::Pending { at, .. }) => {
                return Err(Contradiction::IsBusy {
                    process: event.process,
                    line: event.line,
                    before: at.line,
                });
            }
            Some(ProcessState::Indeterminate { line }) => Some(*line),
            None => None,
        };
        if let Some(before) = before {
            return Err(Contradiction::IsGone { process: event.process, line: event.line, before });
        }
        let deed = lock_op(&event.f).and_then(|deed| validate_value(&event.value).map(|()| deed));
        let deed = deed.map_err(|why| Contradiction::NotUnderstood { line: event.line, why })?;
        const DEFAULT_LOCK: Name = Name::Int(0);
        let (name, owner) = match &event.value {
            Value::Lock(Lock { lock, owner, .. }) => (lock, owner.as_ref()),
            _ => (&DEFAULT_LOCK, None),
        };
        let keyed = event.key.as_ref().map(|key| name.under(key));
        let name = keyed.as_ref().unwrap_or(name);
        let lock = match self.ids.get(name) {
            Some(lock) => *lock,
            None => {
                self.ids.insert(name.clone(), self.locks.len() as u32);
                self.locks.push(LockState::new(name.clone(), self.rules));
                self.locks.len() as u32 - 1
            }
        };
        let state = &mut self.locks[lock as usize];
        let owner = match owner {
            Some(owner) => state.intern_owner(owner),
            None => state.intern_owner(&Name::Int(process)),
        };
        state.is_undecided |= !state.record_invocation(owner, deed);
        let was_holder = state.is_held_by(owner);
        self.processes.insert(process, ProcessState::Pending { deed, lock, owner, at, was_holder });
        Ok(())
    }

    /// Consumes the monitor and returns its verdict.
    pub fn finish(self) -> Verdict {
        if let Some(violation) = self.violation {
            return Verdict::Illegal(violation);
        }
        let undecided: Vec<Name> =
            self.locks.into_iter().filter(|state| state.is_undecided).map(|state| state.name).collect();
        if undecided.is_empty() { Verdict::Linearizable } else { Verdict::Undecided(undecided) }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Violation { lock, wrong } = self;
        match wrong {
            ViolationKind::Overlap { had, got } => write!(
                f,
                "client {} acquired lock {lock} (line {}) while client {} held it (since line {})",
                got.client, got.granted.line, had.client, had.granted.line
            ),
            ViolationKind::NotHeld { client, released } => {
                write!(
                    f,
                    "client {client} released lock {lock} (line {}) without holding it",
                    released[1].line
                )
            }
            ViolationKind::Token { before, after } => write!(
                f,
                "client {} acquired lock {lock} with token {} (line {}), after client {} had acquired it \
                 with token {} (line {})",
                after.client,
                after.token.unwrap_or_default(),
                after.granted.line,
                before.client,
                before.token.unwrap_or_default(),
                before.granted.line
            ),
        }
    }
}
