//! Interception of outgoing messages: as events that trigger faults, and by `HoldMessage` faults.

use super::Core;
use crate::ids::NodeId;
use crate::inspection::{Label, LogId, LoggedMessage};
use crate::nemesis::FaultEvent;
use crate::net::{Message, MessageInfo, NEVER};

/// A message that is about to be sent on a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Outgoing {
    /// The sender.
    pub from: NodeId,
    /// The receiver.
    pub to: NodeId,
    /// The connection's number, which is the same at both ends and unique within a world.
    pub connection: u32,
    /// The message's [operation ID](Message::operation), if any.
    pub operation: Option<u64>,
}

/// A callback that returns the event that a message marks, if any.
pub(crate) type MessageMarker = Box<dyn FnMut(&Outgoing) -> Option<&'static str>>;

impl Core {
    /// Marks the event of a message, provided that `is_accepted` confirms that the kernel will take it.
    #[inline]
    pub(crate) fn mark_message(
        &self,
        message: impl FnOnce() -> Outgoing,
        is_accepted: impl FnOnce() -> bool,
    ) {
        if self.message_marker.borrow().is_some() && is_accepted() {
            self.mark_accepted(&message());
        }
    }

    #[cold]
    fn mark_accepted(&self, message: &Outgoing) {
        let event = self.message_marker.borrow_mut().as_mut().and_then(|marker| marker(message));
        if let Some(event) = event {
            self.nemesis(|nemesis, agenda| nemesis.mark_message(agenda, (message.from, message.to), event));
        }
    }

    /// Builds the network's metadata for an outgoing message. A pending hold applies only if `is_accepted`
    /// confirms that the kernel will take the message.
    #[inline]
    pub(crate) fn message_info(
        &self,
        (from, to): (NodeId, NodeId),
        connection: Option<u32>,
        message: &impl Message,
        is_accepted: impl Fn() -> bool,
    ) -> MessageInfo {
        let mut info =
            MessageInfo { size: message.size(), operation: message.operation(), ..MessageInfo::default() };
        if self.agenda.inspection.is_on.get() && is_accepted() {
            info.logged = self.log_message((from, to), connection, info.operation, message.label());
        }
        if !self.nemesis.borrow().has_pending_hold() || !is_accepted() {
            return info;
        }
        self.hold((from, to), info)
    }

    #[cold]
    fn log_message(
        &self,
        (from, to): (NodeId, NodeId),
        connection: Option<u32>,
        operation: Option<u64>,
        label: Option<Label>,
    ) -> LogId {
        let (sent_ns, arrived_ns) = (self.agenda.now_ns(), None);
        self.agenda.inspection.log(LoggedMessage {
            from,
            to,
            connection,
            operation,
            label,
            sent_ns,
            arrived_ns,
        })
    }

    #[cold]
    fn hold(&self, (from, to): (NodeId, NodeId), info: MessageInfo) -> MessageInfo {
        let operation = info.operation;
        let held = self.nemesis(|nemesis, _| nemesis.take_hold(from, to, operation));
        if let Some(held) = held {
            self.acting_for(held.fault, || self.notify(FaultEvent::HoldMessage { from, to, operation }));
        }
        MessageInfo { held: held.map(|held| (held.fault, held.lasts_ns.unwrap_or(NEVER))), ..info }
    }
}
