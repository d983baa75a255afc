//! The members of a group, and what they keep the same.

use std::cell::RefCell;
use std::fmt::{self, Debug};
use std::rc::Rc;

use fencepost_sim::{Message, Node, NodeId, Probe, World};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::invariants::{Breach, InvariantChecker};
use super::raft::{self, Place, Rules};
use super::storage::Storage;

/// The state that every member has, and how a command changes it: by nothing else than the command and itself.
pub trait Machine: Clone + Default + Serialize + DeserializeOwned + 'static {
    /// What can be asked of it.
    type Command: Clone + Debug + Send + Serialize + DeserializeOwned + 'static;
    /// What it answers.
    type Output: Clone + Debug + 'static;

    /// Carries out the entry at this place.
    fn apply(&mut self, place: Place, command: &Self::Command) -> Self::Output;
}

/// A member has applied an entry.
#[derive(Debug)]
pub struct Applied<'a, M: Machine> {
    /// Who.
    pub member: NodeId,
    /// Who has made the entry, as the leader of its term.
    pub leader: NodeId,
    /// Whether it takes effect with that: nobody has applied it before.
    pub is_first: bool,
    /// The command, and what came out; none if it is the entry with which a leader begins, or came for the second time.
    pub done: Option<(&'a M::Command, &'a M::Output)>,
    /// The state of this member now.
    pub state: &'a M,
}

type Observer<M> = Box<dyn Fn(&Applied<'_, M>)>;

/// What the members of a group share: who they are, by what rules they play, and who watches them. They do not talk
/// through it.
pub struct Group<M: Machine> {
    names: Vec<String>,
    pub(super) rules: Rules,
    pub(super) invariants: RefCell<InvariantChecker>,
    observer: RefCell<Option<Observer<M>>>,
}

impl<M: Machine> Debug for Group<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Group({:?})", self.names)
    }
}

impl<C: Clone + Debug + Send + 'static> Message for raft::Message<C> {}

impl<M: Machine> Group<M> {
    /// A group of the nodes with these names. If all disks can be trusted, an invariant that breaks is a mistake of ours, and
    /// the run ends with a panic; if not, it is a [`Breach`].
    pub fn new(probe: &Probe, names: Vec<String>, rules: Rules, trusts_disks: bool) -> Rc<Self> {
        let invariants = RefCell::new(InvariantChecker::new(probe, names.len(), trusts_disks));
        Rc::new(Group { names, rules, invariants, observer: RefCell::default() })
    }

    /// Prepares the disk of a member that has not run yet.
    pub fn set_up(world: &mut World, node: NodeId) {
        Storage::set_up(world, node);
    }

    /// Is told of each entry that a member applies, at that instant.
    pub fn observe(&self, observer: impl Fn(&Applied<'_, M>) + 'static) {
        self.observer.replace(Some(Box::new(observer)));
    }

    /// What has gone wrong, in its order; each invariant once.
    pub fn breaches(&self) -> Vec<Breach> {
        self.invariants.borrow().breaches().to_vec()
    }

    pub(super) fn nodes(&self, node: &Node) -> Vec<NodeId> {
        self.names.iter().map(|name| node.lookup(name)).collect()
    }

    pub(super) fn tell(&self, applied: &Applied<'_, M>) {
        if let Some(observer) = &*self.observer.borrow() {
            observer(applied);
        }
    }
}
