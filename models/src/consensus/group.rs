//! Raft groups and the state machines that they replicate.

use std::cell::RefCell;
use std::fmt::{self, Debug};
use std::rc::Rc;

use fencepost_sim::{Label, Message, Node, NodeId, Probe, World};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::DiskWait;
use super::invariants::{Breach, InvariantChecker};
use super::raft::{self, Config, LogPosition, Rpc};
use super::storage::Storage;

/// A deterministic state machine: the next state depends only on the current state and the log entry.
pub trait Machine: Clone + Default + Serialize + DeserializeOwned + 'static {
    /// The payload of a log entry.
    type Command: Clone + Debug + Send + Serialize + DeserializeOwned + 'static;
    /// The result of applying a command.
    type Output: Clone + Debug + 'static;

    /// Applies the command of the committed entry at `place`.
    fn apply(&mut self, place: LogPosition, command: &Self::Command) -> Self::Output;
}

/// A notification that a member applied an entry.
#[derive(Debug)]
pub struct Applied<'a, M: Machine> {
    /// The member that applied the entry.
    pub member: NodeId,
    /// The leader that created the entry.
    pub leader: NodeId,
    /// Whether this member is the first to apply the entry, which is when the entry takes effect.
    pub is_first: bool,
    /// The command and its output, or `None` for a leader's no-op entry or a duplicate proposal.
    pub result: Option<(&'a M::Command, &'a M::Output)>,
    /// The member's state after applying the entry.
    pub state: &'a M,
}

type Observer<M> = Box<dyn Fn(&Applied<'_, M>)>;

/// The membership, configuration and observers of a Raft group. Members do not communicate through it.
pub struct Group<M: Machine> {
    names: Vec<String>,
    pub(super) rules: Config,
    pub(super) disk_wait: DiskWait,
    pub(super) invariants: RefCell<InvariantChecker>,
    observer: RefCell<Option<Observer<M>>>,
}

impl<M: Machine> Debug for Group<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Group({:?})", self.names)
    }
}

impl<C: Clone + Debug + Send + 'static> Message for raft::Message<C> {
    fn label(&self) -> Option<Label> {
        Some(match &self.rpc {
            Rpc::RequestVote { pre: true, .. } => Label::Named("pre-vote"),
            Rpc::RequestVote { .. } => Label::Named("request vote"),
            Rpc::Vote { granted: false, .. } => Label::Reply("no"),
            Rpc::Vote { pre: true, .. } => Label::Reply("yes"),
            Rpc::Vote { .. } => Label::Reply("vote"),
            Rpc::AppendEntries { entries, .. } if entries.is_empty() => Label::Heartbeat("heartbeat"),
            Rpc::AppendEntries { .. } => Label::Named("append"),
            Rpc::InstallSnapshot { .. } => Label::Named("snapshot"),
            Rpc::Appended { outcome: Ok(_), .. } => Label::Reply("ack"),
            Rpc::Appended { .. } => Label::Reply("mismatch"),
            Rpc::Propose { .. } => Label::Named("propose"),
            Rpc::ReadIndex { .. } | Rpc::ReadIndexResponse { .. } => Label::Heartbeat("read index"),
        })
    }
}

impl<M: Machine> Group<M> {
    /// Creates a group of the named nodes.
    ///
    /// If `trusts_disks` is set, an invariant violation is an internal error and panics. Otherwise it is
    /// recorded as a [`Breach`].
    pub fn new(probe: &Probe, names: Vec<String>, rules: Config, trusts_disks: bool) -> Rc<Self> {
        Self::with_disk_wait(probe, names, rules, trusts_disks, DiskWait::Everything)
    }

    pub(crate) fn with_disk_wait(
        probe: &Probe,
        names: Vec<String>,
        rules: Config,
        trusts_disks: bool,
        disk_wait: DiskWait,
    ) -> Rc<Self> {
        let invariants = RefCell::new(InvariantChecker::new(probe, names.len(), trusts_disks));
        Rc::new(Group { names, rules, disk_wait, invariants, observer: RefCell::default() })
    }

    /// Prepares the disk of a member that has not run yet.
    pub fn set_up(world: &mut World, node: NodeId) {
        Storage::set_up(world, node);
    }

    /// Sets the observer, which is called synchronously whenever a member applies an entry.
    pub(crate) fn observe(&self, observer: impl Fn(&Applied<'_, M>) + 'static) {
        self.observer.replace(Some(Box::new(observer)));
    }

    /// Returns the first violation of each invariant, in order of detection.
    pub fn violations(&self) -> Vec<Breach> {
        self.invariants.borrow().breaches().to_vec()
    }

    pub(super) fn nodes(&self, node: &Node) -> Vec<NodeId> {
        self.names.iter().map(|name| node.lookup(name)).collect()
    }

    pub(super) fn notify_observer(&self, applied: &Applied<'_, M>) {
        if let Some(observer) = &*self.observer.borrow() {
            observer(applied);
        }
    }
}
