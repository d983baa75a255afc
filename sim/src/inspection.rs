//! A side channel for pictures of a run: the state that processes expose, and a log of their messages.
//!
//! It is off until [`World::inspect`](crate::World::inspect) is called, and never affects the run.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::rc::Rc;

use crate::ids::NodeId;
use crate::{Node, Probe};

/// The number of messages after which the log only counts.
const LOGGED_MAX: usize = 1 << 21;

/// A short description of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Label {
    /// A message that is worth showing.
    Named(&'static str),
    /// A periodic message that usually changes nothing.
    Heartbeat(&'static str),
    /// A response, which matters as much as its request.
    Reply(&'static str),
}

/// A message that a kernel accepted for sending.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoggedMessage {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The connection's number, or `None` for a datagram.
    pub connection: Option<u32>,
    /// The message's [operation ID](crate::Message::operation), if any.
    pub operation: Option<u64>,
    /// The message's [label](crate::Message::label), if any.
    pub label: Option<Label>,
    /// The true time of sending, in nanoseconds.
    pub sent_ns: u64,
    /// The true time at which the receiver's kernel first accepted it, or `None` if it never did.
    pub arrived_ns: Option<u64>,
}

/// The position of a message in the log, counting from 1. The default stands for a message that is not logged.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct LogId(u32);

/// A reader of one process's state. It writes into a value of the type that it was made for.
type View = Box<dyn Fn(&mut dyn Any)>;

#[derive(Default)]
pub(crate) struct Inspection {
    pub(crate) is_on: Cell<bool>,
    messages: RefCell<Vec<LoggedMessage>>,
    unlogged: Cell<u64>,
    /// The views of the latest incarnation of each node.
    views: RefCell<Vec<(NodeId, u32, View)>>,
}

impl Inspection {
    pub(crate) fn log(&self, message: LoggedMessage) -> LogId {
        let mut messages = self.messages.borrow_mut();
        if messages.len() == LOGGED_MAX {
            self.unlogged.set(self.unlogged.get() + 1);
            return LogId::default();
        }
        messages.push(message);
        LogId(messages.len() as u32)
    }

    #[inline]
    pub(crate) fn record_arrival(&self, id: LogId, now_ns: u64) {
        if let Some(index) = id.0.checked_sub(1) {
            self.messages.borrow_mut()[index as usize].arrived_ns.get_or_insert(now_ns);
        }
    }
}

impl Node {
    /// Lets [`Probe::read_state`] read `source` through `view`, for as long as this process and `source` live. Does
    /// nothing unless the world is [inspected](crate::World::inspect). `view` must not change the simulation.
    pub fn expose<T: 'static, S: 'static>(&self, source: &Rc<T>, view: impl Fn(&T, &mut S) + 'static) {
        let inspection = &self.core.agenda.inspection;
        if !inspection.is_on.get() || !self.is_alive() {
            return;
        }
        // A strong reference would delay destructors, which close connections.
        let source = Rc::downgrade(source);
        let view = move |state: &mut dyn Any| {
            if let (Some(source), Some(state)) = (source.upgrade(), state.downcast_mut()) {
                view(&source, state);
            }
        };
        let mut views = inspection.views.borrow_mut();
        views.retain(|(node, incarnation, _)| *node != self.id || *incarnation == self.incarnation);
        views.push((self.id, self.incarnation, Box::new(view)));
    }
}

impl Probe {
    /// Passes `state` to each view that the running process of `node` has [exposed](Node::expose) for its type, in the
    /// order of exposure. Call it between steps.
    pub fn read_state<S: 'static>(&self, node: NodeId, state: &mut S) {
        for (id, incarnation, view) in &*self.core.agenda.inspection.views.borrow() {
            if *id == node && self.core.is_live(node, *incarnation) {
                view(state);
            }
        }
    }

    /// Removes the logged messages, in send order, once the run is over. Also returns the number of later messages
    /// that exceeded the log's capacity of two million.
    pub fn take_messages(&self) -> (Vec<LoggedMessage>, u64) {
        let inspection = &self.core.agenda.inspection;
        inspection.is_on.set(false);
        (inspection.messages.take(), inspection.unlogged.take())
    }
}
