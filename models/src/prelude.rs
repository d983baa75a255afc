//! The types needed to define and register a lock, under their standard names.

pub use fencepost_checker::history::{CheckDepth, Decider, FenceMode, Hold, LockId};
pub use fencepost_sim::{Node, Notice as FaultEvent, World};

pub use crate::base::aims::Aims as FaultTargets;
pub use crate::base::rpc::{NoReply, Rpc, Traced};
pub use crate::base::setting::{Setting, Settings};
pub use crate::catalogue::{Catalogue, CatalogueError};
pub use crate::client::lock::{
    Ask as RequestContext, Data as DataPlacement, Family, Grant, Lock, LockInfo, NotGranted, Renewed,
    Service, Slip as ClientMisuse, lease_declaration,
};
pub use crate::client::retry::{Attempts, RetryBudget};
pub use crate::harness::config::{RunConfig, Turn as Reseed};
pub use crate::harness::run::run_with;
pub use crate::recording::availability::Availability;
pub use crate::recording::recorder::{Recorder, Scribe as WorkerRecorder};
pub use crate::recording::tenures::{Hears as TenureObserver, Tenures};
pub use crate::resources::access::{Door as ResourceConnection, OwnConnection, Way as ResourceAccess};
pub use crate::systems::kv::{Item, Kv, KvLock, Version, kv_lock};
