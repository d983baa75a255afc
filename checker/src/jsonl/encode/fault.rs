//! Encodes the fields of nemesis events.

use super::Object;
use crate::history::{Nemesis, NodeId, StopKind};

pub(super) fn fault(line: &mut Object<'_>, fault: &Nemesis) {
    line.field("f", kind(fault));
    match *fault {
        Nemesis::Stop { node, kind } => {
            line.field("node", node);
            line.field("kind", stop_kind(kind));
        }
        Nemesis::Resume { node }
        | Nemesis::Busy { node }
        | Nemesis::Yield { node }
        | Nemesis::Terminate { node }
        | Nemesis::Exit { node }
        | Nemesis::Kill { node }
        | Nemesis::PowerOff { node }
        | Nemesis::Restart { node }
        | Nemesis::FsyncFailed { node } => line.field("node", node),
        Nemesis::ClockStep { node, by_ns } => {
            line.field("node", node);
            line.field("by_ns", by_ns);
        }
        Nemesis::ClockRate { node, wall_ppm, monotonic_ppm } => {
            line.field("node", node);
            line.field("wall_ppm", wall_ppm);
            line.field("monotonic_ppm", monotonic_ppm);
        }
        Nemesis::HoldMessage { from, to, op } | Nemesis::DeliverMessage { from, to, op } => {
            link(line, from, to);
            line.optional("op", op);
        }
        Nemesis::Cut { from, to } | Nemesis::Heal { from, to } => link(line, from, to),
        Nemesis::Links { node, slower_by_ns, lost_percent, duplicated_percent, reordered_percent } => {
            line.field("node", node);
            line.field("slower_by_ns", slower_by_ns);
            line.field("lost_percent", lost_percent);
            line.field("duplicated_percent", duplicated_percent);
            line.field("reordered_percent", reordered_percent);
        }
        Nemesis::Disk { node, slower_by_ns, full, lies } => {
            line.field("node", node);
            line.field("slower_by_ns", slower_by_ns);
            line.field("full", full);
            line.field("lies", lies);
        }
        Nemesis::Restore { node, age_ns } => {
            line.field("node", node);
            line.field("age_ns", age_ns);
        }
    }
}

fn link(line: &mut Object<'_>, from: NodeId, to: NodeId) {
    line.field("from", from);
    line.field("to", to);
}

fn stop_kind(kind: StopKind) -> &'static str {
    match kind {
        StopKind::Gc => "gc",
        StopKind::Sigstop => "sigstop",
        StopKind::PageFault => "page-fault",
        StopKind::VmSteal => "vm-steal",
    }
}

fn kind(fault: &Nemesis) -> &'static str {
    match fault {
        Nemesis::Stop { .. } => "stop",
        Nemesis::Resume { .. } => "resume",
        Nemesis::Busy { .. } => "busy",
        Nemesis::Yield { .. } => "yield",
        Nemesis::Terminate { .. } => "terminate",
        Nemesis::Exit { .. } => "exit",
        Nemesis::Kill { .. } => "kill",
        Nemesis::PowerOff { .. } => "power-off",
        Nemesis::Restart { .. } => "restart",
        Nemesis::ClockStep { .. } => "clock-step",
        Nemesis::ClockRate { .. } => "clock-rate",
        Nemesis::HoldMessage { .. } => "hold-message",
        Nemesis::DeliverMessage { .. } => "deliver-message",
        Nemesis::Cut { .. } => "cut",
        Nemesis::Heal { .. } => "heal",
        Nemesis::Links { .. } => "links",
        Nemesis::Disk { .. } => "disk",
        Nemesis::FsyncFailed { .. } => "fsync-failed",
        Nemesis::Restore { .. } => "restore",
    }
}
