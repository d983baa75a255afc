//! Faults that only one simulated system understands, such as the migration of a slot in Redis Cluster.
//!
//! The simulator triggers such a fault and resolves its target like any other, then calls the system's handler.

use std::cell::Cell;
use std::rc::Rc;

use serde::{Deserialize, Serialize};

use crate::World;
use crate::ids::NodeId;

/// Declares [`SystemKind`], so that no variant can lack a name or be missing from the list.
macro_rules! system_kinds {
    ($($variant:ident = $name:literal,)+) => {
        /// The identity of a system's fault. The model of that system declares what it does.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(try_from = "String")]
        pub enum SystemKind {
            $(#[doc = $name] #[serde(rename = $name)] $variant,)+
        }

        impl SystemKind {
            /// Every kind, in display order.
            pub const ALL: [SystemKind; [$($name),+].len()] = [$(SystemKind::$variant),+];

            /// Returns the name in a scenario file and in a saved run.
            pub fn name(self) -> &'static str {
                match self { $(SystemKind::$variant => $name,)+ }
            }
        }
    };
}

system_kinds! {
    SlotMigration = "slot-migration",
    AbandonedMigration = "abandoned-migration",
    Flush = "flush",
}

impl TryFrom<String> for SystemKind {
    type Error = String;

    fn try_from(name: String) -> Result<SystemKind, String> {
        let unknown =
            || format!("there is no system fault `{name}` (`fencepost list faults` shows all kinds)");
        SystemKind::ALL.into_iter().find(|kind| kind.name() == name).ok_or_else(unknown)
    }
}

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

/// Calls `handler` with each victim of the faults of this kind. A fault without a handler never counts as fired.
///
/// The handler runs between two steps of the simulation, even if the victim is paused or down. It may wake a task.
pub fn handle(world: &mut World, kind: SystemKind, handler: impl Fn(NodeId, Firing) + 'static) {
    world.core.system_handlers.borrow_mut().push((kind, Rc::new(handler)));
}
