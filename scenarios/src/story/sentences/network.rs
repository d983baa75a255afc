//! Describes network faults for a story: a message that is held back or delivered, and a partition or its healing.

use fencepost_checker::history::{Entry, Event, Nemesis, NodeId, OpId};
use fencepost_reports::wording::{debits, enumeration, span};

use super::fault::FaultText;
use crate::story::narrator::Narrator;
use crate::story::plot::noun;

impl Narrator<'_> {
    /// Describes a held message and marks its grant as affected.
    pub(super) fn on_message_held(
        &mut self,
        position: usize,
        entry: &Entry,
        (from, to): (NodeId, NodeId),
        op: Option<OpId>,
    ) -> FaultText {
        self.mark_message_affected(from, op);
        let arrival_ns = self.plot.arrival_ns(position, from, to, op);
        let when = match arrival_ns {
            Some(arrival_ns) => {
                format!("will not arrive for {}", span(arrival_ns.saturating_sub(entry.time_ns)))
            }
            None => "does not arrive in this run".to_owned(),
        };
        let text = format!("DELAYS {}: it {when}", self.message(from, to, op));
        FaultText::begins("network".to_owned(), text)
    }

    /// Describes the delivery of a held message.
    pub(super) fn on_message_delivered(
        &self,
        entry: &Entry,
        (from, to): (NodeId, NodeId),
        op: Option<OpId>,
    ) -> FaultText {
        // An operation can have sent many messages before this one, so take the latest that was held.
        let held = Event::Nemesis(Nemesis::HoldMessage { from, to, op });
        let is_held = |earlier: &&Entry| earlier.time_ns <= entry.time_ns && earlier.event == held;
        let sent_ns =
            self.plot.entries.iter().rfind(is_held).filter(|_| op.is_some()).map(|sent| sent.time_ns);
        let after = sent_ns
            .map(|sent_ns| format!(", {} after it was sent", span(entry.time_ns.saturating_sub(sent_ns))));
        let text = format!("DELIVERS {}{}", self.message(from, to, op), after.unwrap_or_default());
        FaultText::ends("network".to_owned(), text)
    }

    /// Describes all links that are cut or healed at one instant. Returns `None` for all but the first entry,
    /// and if only links to idle nodes change.
    pub(super) fn on_link_change(&mut self, position: usize, fault: &Nemesis) -> Option<FaultText> {
        let is_cut = matches!(fault, Nemesis::Cut { .. });
        let links = self.plot.simultaneous_links(position, if is_cut { cut } else { healed });
        if let Nemesis::Cut { from, to } = *fault
            && self.plot.case.idle_target(fault).is_none()
        {
            self.mark_affected(from);
            self.mark_affected(to);
        }
        if links.iter().all(|&(from, to)| self.plot.case.idle_target(&Nemesis::Cut { from, to }).is_some()) {
            return None;
        }
        Some(if is_cut {
            let text = format!("IS PARTITIONED: no messages pass {}", self.links(&links, "to or from"));
            FaultText::begins("network".to_owned(), text)
        } else {
            let text = format!("HEALS: messages pass again {}", self.links(&links, "to and from"));
            FaultText::ends("network".to_owned(), text)
        })
    }

    /// Marks the grant under which a message was sent as affected or, if that is unknown, those of its sender.
    fn mark_message_affected(&mut self, from: NodeId, op: Option<OpId>) {
        match op.and_then(|op| self.plot.lifecycle(op).op).and_then(|op| op.hold) {
            Some(hold) => {
                self.affected.insert(hold);
            }
            None => self.mark_affected(from),
        }
    }

    /// Names a message by its operation if known, otherwise by its endpoints.
    fn message(&self, from: NodeId, to: NodeId, op: Option<OpId>) -> String {
        let (sender, receiver) = (self.plot.cast.machine(from), self.plot.cast.machine(to));
        let Some(invocation) = op.and_then(|op| self.plot.lifecycle(op).op) else {
            return format!("a message from {sender} to {receiver}");
        };
        let debit = self.plot.debit(invocation.op).map(|debit| format!(" ({})", debits(&[debit])));
        format!("{sender}'s {}{}", noun(invocation.f), debit.unwrap_or_default())
    }

    /// Describes directed links as briefly as possible: `from client-1 to redis`, `between client-1 and redis`,
    /// `to or from client-1`. `to_and_from` is the wording for a node that has lost or regained all its links.
    fn links(&self, links: &[(NodeId, NodeId)], to_and_from: &str) -> String {
        let name = |node| self.plot.cast.machine(node);
        let is_on_every_link = |node: NodeId| links.iter().all(|&(from, to)| from == node || to == node);
        // More than two links that all share one node are described from that node.
        if let [(from, to), _, _, ..] = *links
            && let Some(hub) = [from, to].into_iter().find(|&node| is_on_every_link(node))
        {
            let other_nodes = self.plot.cast.header().nodes.len().saturating_sub(1);
            if links.len() == 2 * other_nodes {
                return format!("{to_and_from} {}", name(hub));
            }
            if links.iter().all(|&(from, to)| links.contains(&(to, from))) {
                let peers: Vec<String> =
                    links.iter().filter(|&&(from, _)| from == hub).map(|&(_, to)| name(to)).collect();
                return format!("between {} and each of {}", name(hub), enumeration(&peers));
            }
        }
        let mut ways: Vec<String> = links
            .iter()
            .map(|&(from, to)| match links.contains(&(to, from)) {
                true => format!("between {} and {}", name(from.min(to)), name(from.max(to))),
                false => format!("from {} to {}", name(from), name(to)),
            })
            .collect();
        ways.sort();
        ways.dedup();
        enumeration(&ways)
    }
}

fn cut(fault: &Nemesis) -> Option<(NodeId, NodeId)> {
    if let Nemesis::Cut { from, to } = fault { Some((*from, *to)) } else { None }
}

fn healed(fault: &Nemesis) -> Option<(NodeId, NodeId)> {
    if let Nemesis::Heal { from, to } = fault { Some((*from, *to)) } else { None }
}
