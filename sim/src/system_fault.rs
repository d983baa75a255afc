//! Faults that only one simulated system understands, such as the migration of a slot in Redis Cluster.
//!
//! The simulator triggers such a fault and resolves its target like any other, then calls the system's handler.
//!
//! [`FaultKind`] is a released, exhaustive enum, and programs read and edit schedules through public fields. A system
//! fault therefore travels in it, as a value that was never valid: a message held on its way to a reserved role. Only
//! this module knows that. Other code must call [`name_of`] before it interprets a held message.

use std::cell::Cell;
use std::rc::Rc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use crate::World;
use crate::fault::{FaultKind, Target};
use crate::ids::NodeId;

/// The start of the reserved roles. A scenario file cannot name one.
const RESERVED: &str = "\0system:";

pub(crate) type Handler = Rc<dyn Fn(NodeId, Firing)>;

/// The evidence that a fault had something to act on. A fault counts as fired only once this is recorded.
#[derive(Clone, Debug, Default)]
pub struct Firing(pub(crate) Rc<Cell<bool>>);

impl Firing {
    /// Records that the fault has taken effect.
    pub fn record(&self) {
        self.0.set(true);
    }
}

/// Returns the kind of the system fault with this name.
pub fn kind<N>(name: &str) -> FaultKind<N> {
    FaultKind::HoldMessage { to: Target::Role(format!("{RESERVED}{name}")) }
}

/// Returns the name of a system fault, or `None` for a kind that the simulator applies by itself.
pub fn name_of<N>(kind: &FaultKind<N>) -> Option<&str> {
    match kind {
        FaultKind::HoldMessage { to: Target::Role(role) } => role.strip_prefix(RESERVED),
        _ => None,
    }
}

/// Returns `true` if a fault holds a message.
pub fn is_hold<N>(kind: &FaultKind<N>) -> bool {
    matches!(kind, FaultKind::HoldMessage { .. }) && name_of(kind).is_none()
}

/// Calls `handler` with each victim of the faults of this name. A fault without a handler never counts as fired.
///
/// The handler runs between two steps of the simulation, even if the victim is paused or down. It may wake a task.
pub fn handle(world: &mut World, name: &'static str, handler: impl Fn(NodeId, Firing) + 'static) {
    world.core.system_handlers.borrow_mut().push((name, Rc::new(handler)));
}

/// The stored form of a system fault: `{"kind": "system", "name": "slot-migration"}`.
#[derive(Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
enum Stored {
    System { name: String },
}

pub(crate) fn serialize<N: Serialize, S: Serializer>(kind: &FaultKind<N>, to: S) -> Result<S::Ok, S::Error> {
    match name_of(kind) {
        Some(name) => Stored::System { name: name.to_owned() }.serialize(to),
        None => kind.serialize(to),
    }
}

pub(crate) fn deserialize<'de, N: Deserialize<'de>, D: Deserializer<'de>>(
    from: D,
) -> Result<FaultKind<N>, D::Error> {
    /// Both readings of one object. An untagged enum would hide why a misspelt fault is invalid.
    #[derive(Deserialize)]
    #[serde(bound = "N: Deserialize<'de>", expecting = "a kind of fault")]
    struct Readings<N> {
        #[serde(flatten, deserialize_with = "attempt")]
        system: Result<Stored, String>,
        #[serde(flatten, deserialize_with = "attempt")]
        simulator: Result<FaultKind<N>, String>,
    }

    fn attempt<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Result<T, String>, D::Error> {
        Ok(T::deserialize(from).map_err(|error| error.to_string()))
    }

    match Readings::deserialize(from)? {
        Readings { system: Ok(Stored::System { name }), .. } => Ok(kind(&name)),
        Readings { simulator, .. } => simulator.map_err(de::Error::custom),
    }
}
