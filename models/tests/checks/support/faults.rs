//! Constructors of faults and their parts. Times are in nanoseconds, as in a schedule.

use fencepost_sim::fault::{Fault, FaultKind, PauseCause, Share, Target, Trigger};

pub const MS: i64 = 1_000_000;
pub const SECOND: i64 = 1_000_000_000;

pub const GC_PAUSE: FaultKind = FaultKind::Pause { cause: PauseCause::Gc };
pub const SIGSTOP: FaultKind = FaultKind::Pause { cause: PauseCause::Sigstop };

pub fn permanent(kind: FaultKind, target: Target, trigger: Trigger) -> Fault {
    Fault { kind, target, trigger, duration_ns: None }
}

pub fn temporary(kind: FaultKind, target: Target, trigger: Trigger, lasts_ns: i64) -> Fault {
    Fault { kind, target, trigger, duration_ns: Some(lasts_ns) }
}

/// Pauses the client with this role when it first passes the point.
pub fn pause_at(client: &str, point: &str, lasts_ns: i64) -> Fault {
    temporary(GC_PAUSE, role(client), at_point(point, 1), lasts_ns)
}

/// Cuts the link to a node in both directions.
pub fn cut_to(name: &str) -> FaultKind {
    FaultKind::Cut { to: node(name), both_ways: true }
}

pub fn node(name: &str) -> Target {
    Target::Node(name.to_owned())
}

pub fn role(name: &str) -> Target {
    Target::Role(name.to_owned())
}

pub fn every(role: &str) -> Target {
    Target::Some { role: role.to_owned(), share: Share::All }
}

pub fn at_time(ns: i64) -> Trigger {
    Trigger::Time { ns }
}

pub fn at_point(name: &str, passing: i64) -> Trigger {
    Trigger::Point { name: name.to_owned(), passing }
}

pub fn after_event(name: &str, occurrence: i64, after_ns: i64) -> Trigger {
    Trigger::Event { name: name.to_owned(), occurrence, after_ns }
}

pub fn after_first_grant(after_ns: i64) -> Trigger {
    after_event("grant", 1, after_ns)
}
