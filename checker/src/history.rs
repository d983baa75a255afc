//! The recorded history of a run: a [`Header`] followed by [`Entry`]s in true time.
//!
//! Entries are totally ordered by `(time_ns, index)`. Intervals derived from them are half-open, and the
//! index breaks ties. A history contains only observable events, each recorded by its observer: workers
//! record operations, the lock service records the start and end of tenures, resources record applied and
//! refused requests, and the nemesis records faults.

mod client;
pub mod compact;
pub(crate) mod debit_lists;
mod fence;
mod header;
mod id;
mod nemesis;
mod op;
mod resource;
mod service;

use serde::{Deserialize, Serialize};

pub use client::{Begin, Belief, Cease, CeaseReason, Check, GiveUp, GiveUpReason, LossReason, Lost};
pub use fence::{Compared, FenceMode, FencePromise};
pub use header::{
    CheckDepth, Header, Lock, Resource, RestartPolicy, RetryPolicy, SCHEMA, TokenOrigin, Worker,
};
pub use id::{DebitId, Hold, JobId, LockId, NodeId, OpId, ResourceId, WorkerId};
pub use nemesis::{Nemesis, StopKind};
pub use op::{Charge, Charged, Debit, Decider, F, Op, Record, Value, Write};
pub use resource::{Apply, Recover, Refuse, RefuseReason};
pub use service::{Authority, Block, By, End, EndCause, Tenure};

/// One line of a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Zero-based position in the history. Breaks ties in `time_ns`.
    pub index: u64,
    /// True time since the start of the run, in nanoseconds.
    pub time_ns: u64,
    /// The recorded event.
    #[serde(flatten)]
    pub event: Event,
}

/// An event, as recorded by the component that observed it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Event {
    /// A worker invoked an operation.
    Invoke(Op),
    /// The operation took effect.
    Ok(Op),
    /// The operation definitely did not take effect.
    Fail(Op),
    /// The outcome is indeterminate: the operation may have taken effect, or may do so later.
    Info(Op),

    /// A server granted the lock.
    Grant(Tenure),
    /// A server extended a tenure.
    Renew(Tenure),
    /// A tenure ended at a server.
    End(End),
    /// An ended tenure resumed under the same hold, because the server's clock was stepped back.
    Revive(Tenure),
    /// A server started or stopped being willing to acknowledge renewals of a hold.
    Authority(Authority),
    /// A server started or stopped refusing to grant a free lock, as during a lock-delay.
    Block(Block),

    /// A worker concluded that it holds the lock, other than by completing an acquire.
    Believe(Belief),
    /// A worker checked whether it still holds the lock.
    Check(Check),
    /// A worker learnt that it lost the lock. Recorded when its own task is polled with the notification.
    Lost(Lost),
    /// A worker stopped acting on the lock without releasing it.
    Cease(Cease),
    /// A worker started a job. Work done from here on has a cost.
    Begin(Begin),
    /// A worker abandoned a job.
    GiveUp(GiveUp),

    /// A resource accepted a request.
    Apply(Apply),
    /// A resource refused a request.
    Refuse(Refuse),
    /// A resource recovered its durable state after a crash.
    Recover(Recover),

    /// The nemesis injected or ended a fault.
    Nemesis(Nemesis),
}
