//! What every server of Kubernetes has: objects, each of which can only be replaced by whoever knows its latest version.
//!
//! Source: the Kubernetes API conventions, "Concurrency Control and Consistency".

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fencepost_checker::history::{By, EndCause, Hold, LockId};
use serde::{Deserialize, Serialize};

use super::names::{lease_name, lock_of};
use crate::consensus::Machine;
use crate::consensus::raft::Place;
use crate::systems::cluster::registry::{Deed, Deeds};

/// The name of an object.
pub(super) type Text = Arc<str>;

/// The state of a server.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Objects {
    leases: BTreeMap<Text, Lease>,
}

/// A Lease object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// `metadata.resourceVersion`: greater with each change of whatever object.
    pub resource_version: u64,
    /// `spec`.
    pub spec: Spec,
    /// The version with which its holder became holder: the fencing token that one could make of it.
    pub since_version: u64,
}

/// The part of a Lease object that its users write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spec {
    /// `holderIdentity`: the grant under which it was written.
    pub holder: Option<Hold>,
    /// `leaseDurationSeconds`.
    pub duration: Duration,
    /// What has written it, for the records.
    pub by: By,
}

/// `PUT`: replaces a Lease object that has this version; 0 if there is none.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Update {
    /// Which.
    pub name: Text,
    /// Its version.
    pub resource_version: u64,
    /// What it shall be.
    pub spec: Spec,
}

impl Machine for Objects {
    type Command = Update;
    /// The object as it is now; none if it had another version.
    type Output = Option<Lease>;

    fn apply(&mut self, place: Place, update: &Update) -> Option<Lease> {
        let before = self.leases.get(&update.name);
        if before.map_or(0, |lease| lease.resource_version) != update.resource_version {
            return None;
        }
        let is_same_holder = before.is_some_and(|lease| lease.spec.holder == update.spec.holder);
        let since_version =
            before.filter(|_| is_same_holder).map_or(place.index, |lease| lease.since_version);
        // A renewal is written by another request than the one that has made him holder.
        let by = before.filter(|_| is_same_holder).map_or(update.spec.by, |lease| lease.spec.by);
        let spec = Spec { by, ..update.spec.clone() };
        let lease = Lease { resource_version: place.index, spec, since_version };
        self.leases.insert(update.name.clone(), lease.clone());
        Some(lease)
    }
}

impl Objects {
    /// An object.
    pub(super) fn get(&self, name: &str) -> Option<&Lease> {
        self.leases.get(name)
    }
}

/// Whoever is the holder of the Lease object has the lock, until somebody takes his place.
impl Deeds for Objects {
    fn locks(&self) -> impl Iterator<Item = LockId> {
        self.leases.keys().filter_map(|name| lock_of(name))
    }

    fn deed(&self, lock: LockId) -> Option<Deed> {
        let lease = self.get(&lease_name(lock))?;
        lease.spec.holder?;
        Some(Deed { token: Some(lease.since_version), lease: lock.0.into(), by: lease.spec.by })
    }

    fn runs(update: &Update) -> Option<(u64, Duration)> {
        lock_of(&update.name).map(|lock| (lock.0.into(), update.spec.duration))
    }

    fn why(update: &Update, hold: Hold) -> (EndCause, By) {
        let by = update.spec.by;
        (if by.hold == Some(hold) { EndCause::Released } else { EndCause::Extended }, by)
    }
}
