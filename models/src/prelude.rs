//! The types needed to define and register a lock, under their standard names.

pub use fencepost_checker::history::{CheckDepth, Decider, FenceMode, Hold, LockId};
pub use fencepost_sim::{FaultEvent, Node, World};

pub use crate::base::aims::FaultTargets;
pub use crate::base::rpc::{NoReply, Rpc, Traced};
pub use crate::base::setting::{Setting, Settings};
pub use crate::catalogue::{Catalogue, CatalogueError};
pub use crate::client::lock::{
    ClientMisuse, DataPlacement, Family, Grant, Lock, LockInfo, NotGranted, Renewed, RequestContext, Service,
    lease_declaration,
};
pub use crate::client::profile::{Lifetime, Profile};
pub use crate::client::retry::{Attempts, RetryBudget};
pub use crate::harness::config::{Reseed, RunConfig};
pub use crate::harness::run::run_with;
pub use crate::recording::availability::Availability;
pub use crate::recording::recorder::{Recorder, WorkerRecorder};
pub use crate::recording::tenures::{TenureObserver, Tenures};
pub use crate::resources::access::{OwnConnection, ResourceAccess, ResourceConnection};
pub use crate::systems::kv::{Item, Kv, KvLock, Version, kv_lock};
