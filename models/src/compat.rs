//! Deprecated names, kept so that code written for earlier versions still compiles.

#![allow(deprecated, reason = "deprecated items refer to each other")]

use std::rc::Rc;

use fencepost_checker::history::{Charge, Charged, Hold, JobId, Value, Write};
use fencepost_sim::Node;

use crate::client::journal::Journal;
use crate::client::ledger::{LedgerClient, LedgerQuery, Refusal};
use crate::client::lock::{Lock, RequestContext};
use crate::client::session::Held;
use crate::harness::config::RunConfig;
use crate::recording::recorder::WorkerRecorder;

/// Former top-level modules, re-exported from the crate root.
pub(crate) mod modules {
    macro_rules! moved {
        ($($old:ident => $group:ident::$new:ident $({ $($renamed:ident as $former:ident),* })?,)*) => {$(
            #[doc(hidden)]
            #[deprecated = concat!("moved to `", stringify!($group), "::", stringify!($new), "`")]
            pub mod $old {
                pub use crate::$group::$new::*;
                $(pub use crate::$group::$new::{$($renamed as $former),*};)?
            }
        )*};
    }

    moved! {
        aims => base::aims { FaultTargets as Aims },
        chubby => systems::chubby,
        config => harness::config { Reseed as Turn },
        consul => systems::consul,
        downstream => resources::downstream,
        etcd => systems::etcd,
        fence => resources::fence,
        kubernetes => systems::kubernetes,
        lock => client::lock { ClientMisuse as Slip, DataPlacement as Data, RequestContext as Ask },
        none => systems::none,
        postgres => systems::postgres,
        recorder => recording::recorder { WorkerRecorder as Scribe },
        redis => systems::redis,
        resource => resources::access { ResourceAccess as Way, ResourceConnection as Door },
        rpc => base::rpc,
        run => harness::run,
        session => client::session,
        setting => base::setting,
        tenures => recording::tenures { TenureObserver as Hears },
        zookeeper => systems::zookeeper,
    }

    #[doc(hidden)]
    #[deprecated = "split into `resources::ledger` and `client::ledger`"]
    pub mod ledger {
        pub use crate::client::ledger::{LedgerQuery as Question, *};
        pub use crate::resources::ledger::*;
    }
}

/// Former items of `catalogue`, re-exported from there.
pub(crate) mod catalogue {
    #[doc(hidden)]
    #[deprecated = "moved to `base::aims`"]
    pub type Named = crate::base::aims::Named;

    #[doc(hidden)]
    #[deprecated = "moved to `client::lock`"]
    pub type LockInfo = crate::client::lock::LockInfo;

    #[doc(hidden)]
    #[deprecated = "moved to `workload`"]
    pub type WorkloadInfo = crate::workload::WorkloadInfo;

    #[doc(hidden)]
    #[deprecated = "incomplete; use `Family::aims` and `harness::run::IN_EVERY_RUN`"]
    pub const NODES: &[Named] = &[
        ("redis", "the lock server"),
        ("ledger", "the resource that the lock protects"),
        ("downstream", "the slow service that the invoice workload calls while it holds the lock"),
    ];

    #[doc(hidden)]
    #[deprecated = "incomplete; use `Family::aims` and `harness::run::IN_EVERY_RUN`"]
    pub const ROLES: &[Named] = &[
        ("holder", "a client that believes it holds the lock"),
        ("waiter", "a client that is trying to acquire the lock"),
    ];

    #[doc(hidden)]
    #[deprecated = "incomplete; use `Family::aims` and `harness::run::IN_EVERY_RUN`"]
    pub const POINTS: &[Named] = &[
        ("work", "in the critical section, after the read"),
        ("before-check", "after the work, before the client checks that it still holds the lock"),
        ("before-write", "after the lease check, before the write is sent"),
        ("command", "in the lock server, before it executes a command"),
    ];

    #[doc(hidden)]
    #[deprecated = "incomplete; use `Family::aims` and `harness::run::IN_EVERY_RUN`"]
    pub const EVENTS: &[Named] =
        &[("grant", "a client learns that it holds the lock"), ("release", "a client releases the lock")];
}

impl RequestContext {
    #[doc(hidden)]
    #[deprecated = "use `use_another_hold`"]
    pub fn another_hold(&self) -> Hold {
        let mut context = self.clone();
        context.use_another_hold();
        context.hold
    }
}

impl LedgerClient {
    #[doc(hidden)]
    #[deprecated = "the harness creates the ledger client of each worker"]
    pub fn new(node: &Node, scribe: &WorkerRecorder, config: &RunConfig) -> Self {
        Self::with_journal(node, scribe, config, &Rc::new(Journal::new(Vec::new(), Rc::default())))
    }

    #[doc(hidden)]
    #[deprecated = "use `read` with `Question::IsCharged`"]
    pub async fn charged<L: Lock>(&self, held: &Held<L>, invoice: JobId) -> Result<Charged, Refusal> {
        match self.read(held, invoice, LedgerQuery::IsCharged).await? {
            Value::Charged(charged) => Ok(charged),
            other => unreachable!("unexpected ledger response: {other:?}"),
        }
    }

    #[doc(hidden)]
    #[deprecated = "use `change` with `Value::Write`"]
    pub async fn write<L: Lock>(&self, held: &Held<L>, job: JobId, write: Write) -> Result<(), Refusal> {
        self.change(held, job, Value::Write(write), None).await
    }

    #[doc(hidden)]
    #[deprecated = "use `change` with `Value::Charge`"]
    pub async fn charge<L: Lock>(&self, held: &Held<L>, charge: Charge) -> Result<(), Refusal> {
        self.change(held, charge.debit.invoice, Value::Charge(charge), None).await
    }
}

pub(crate) mod consensus {
    #[doc(hidden)]
    #[deprecated = "renamed to `LeaderStatus`"]
    pub use crate::consensus::LeaderStatus as Standing;
    #[doc(hidden)]
    #[deprecated = "renamed to `LessorConfig`"]
    pub use crate::consensus::LessorConfig as Terms;
}

pub(crate) mod raft {
    #[doc(hidden)]
    #[deprecated = "renamed to `Config`"]
    pub use crate::consensus::raft::Config as Rules;
    #[doc(hidden)]
    #[deprecated = "renamed to `LogPosition`"]
    pub use crate::consensus::raft::LogPosition as Place;
    #[doc(hidden)]
    #[deprecated = "renamed to `RandomSource`"]
    pub use crate::consensus::raft::RandomSource as Dice;
}
