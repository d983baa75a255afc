//! Interception of outgoing messages by `HoldMessage` faults.

use super::Core;
use crate::ids::NodeId;
use crate::nemesis::FaultEvent;
use crate::net::{Message, MessageInfo, NEVER};

impl Core {
    /// Builds the network's metadata for an outgoing message. A pending hold applies only if `is_accepted`
    /// confirms that the kernel will take the message.
    #[inline]
    pub(crate) fn message_info(
        &self,
        (from, to): (NodeId, NodeId),
        message: &impl Message,
        is_accepted: impl FnOnce() -> bool,
    ) -> MessageInfo {
        let info =
            MessageInfo { size: message.size(), operation: message.operation(), ..MessageInfo::default() };
        if !self.nemesis.borrow().has_pending_hold() || !is_accepted() {
            return info;
        }
        self.hold((from, to), info)
    }

    #[cold]
    fn hold(&self, (from, to): (NodeId, NodeId), info: MessageInfo) -> MessageInfo {
        let operation = info.operation;
        let held = self.nemesis(|nemesis, _| nemesis.take_hold(from, to, operation));
        if held.is_some() {
            self.notify(FaultEvent::HoldMessage { from, to, operation });
        }
        MessageInfo { held: held.map(|held| (held.fault, held.lasts_ns.unwrap_or(NEVER))), ..info }
    }
}
