//! Lists the possible reasons why a run left jobs unfinished, such as a node that never restarted or the time
//! limit.
//!
//! They are read from the run's parameters and history, without an experiment. A row counts them only for its
//! failed or unfinished runs, and a report quotes them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use fencepost_checker::history::{
    CeaseReason, CheckDepth, Event, F, GiveUp, GiveUpReason, Nemesis, NodeId, Op, RestartPolicy,
};
use fencepost_input::quantity::Kind;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_sim::RunEnd;
use fencepost_sim::fault::FaultKind;

use crate::definition::fault::kinds::is_in_network;
use crate::execution::events::{is_held_message, last, last_ns};
use crate::execution::liveness::allowance::longest_hold_ns;
use crate::execution::liveness::ending::end_of_work;

/// A possible cause of unfinished jobs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// The work outlasts a lease that is not renewed, so the holder's lease check fails.
    WorkOutlivesLease {
        /// The formatted duration of the work.
        work: String,
        /// The formatted duration of the lease.
        lease: String,
    },
    /// A node died and did not restart.
    Dead(String),
    /// A node was paused and never resumed.
    Paused(String),
    /// A node stayed blocked by a computation.
    Busy(String),
    /// A node stayed partitioned.
    Partitioned(String),
    /// The link from the first node to the second never healed.
    Link(String, String),
    /// A client abandoned a job after this many attempts.
    Attempts(u32),
    /// A client abandoned a job because a service did not respond.
    NoResponse,
    /// A client abandoned a job because a service rejected its request.
    Rejected,
    /// The run hit this time limit.
    Limit(String),
}

impl Obstacle {
    /// Collects the obstacles of a run.
    pub fn all(config: &RunConfig, output: &RunOutput) -> BTreeSet<Obstacle> {
        let mut obstacles: BTreeSet<Obstacle> = work_outlives_lease(config, output).into_iter().collect();
        obstacles.extend(unhealed(output));
        obstacles.extend(output.entries.iter().filter_map(|entry| match &entry.event {
            Event::GiveUp(GiveUp { reason: GiveUpReason::Attempts, .. }) => {
                Some(Obstacle::Attempts(config.attempts))
            }
            Event::GiveUp(GiveUp { reason: GiveUpReason::NoAnswer, .. }) => Some(Obstacle::NoResponse),
            Event::GiveUp(GiveUp { reason: GiveUpReason::Refused, .. }) => Some(Obstacle::Rejected),
            _ => None,
        }));
        if end_of_work(config, output) == RunEnd::TimeLimit || holds_back_client(config, output) {
            obstacles.insert(Obstacle::Limit(format_duration(config.deadline(&output.entries))));
        }
        obstacles
    }

    pub(crate) fn is_limit(&self) -> bool {
        matches!(self, Obstacle::Limit(_))
    }
}

/// Returns `true` if the time limit ended a run while a temporary fault held back a client or its request. That client
/// may yet write, even if the others have done all of its jobs.
pub(crate) fn holds_back_client(config: &RunConfig, output: &RunOutput) -> bool {
    if output.end != RunEnd::TimeLimit {
        return false;
    }
    let has_temporary = |is_kind: fn(&FaultKind) -> bool| {
        config.faults.iter().any(|fault| fault.duration_ns.is_some() && is_kind(&fault.kind))
    };
    let is_client = |name: &String| {
        output
            .header
            .workers
            .iter()
            .any(|worker| output.header.nodes.get(worker.node.0 as usize) == Some(name))
    };
    let has_indeterminate_write = || {
        last(&output.entries, |event| matches!(event, Event::Info(Op { f: F::Write | F::Charge, .. })))
            .is_some()
    };
    let may_write_later = |obstacle: &Obstacle| match obstacle {
        Obstacle::Paused(node) | Obstacle::Busy(node) if is_client(node) => {
            has_temporary(|kind| matches!(kind, FaultKind::Pause { .. } | FaultKind::Busy))
        }
        // A restarted client writes only if it redoes its job.
        Obstacle::Dead(node) if is_client(node) && config.restart == RestartPolicy::Redo => {
            has_temporary(|kind| matches!(kind, FaultKind::Kill | FaultKind::PowerOff | FaultKind::Terminate))
        }
        // A write that got no response may still arrive once the link heals.
        Obstacle::Partitioned(node) | Obstacle::Link(node, _) if is_client(node) => {
            has_temporary(is_in_network) && has_indeterminate_write()
        }
        _ => false,
    };
    // The sum overflows for a message that is held for good, which is never delivered.
    let held_ns = last_ns(&output.entries, is_held_message);
    let delivery = held_ns.and_then(|ns| ns.checked_add(longest_hold_ns(config))).map(Duration::from_nanos);
    unhealed(output).iter().any(may_write_later)
        || delivery.is_some_and(|time| time > config.deadline(&output.entries)) && has_indeterminate_write()
}

/// Formats a duration for prose, with a non-breaking space: `3 s`.
fn format_duration(duration: Duration) -> String {
    let text = Kind::Duration.written(i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX));
    let unit = text.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(text.len());
    format!("{}\u{a0}{}", &text[..unit], &text[unit..])
}

/// Returns the obstacle if a job can outlast a lease that is not renewed, and a holder did stop at its deadline.
fn work_outlives_lease(config: &RunConfig, output: &RunOutput) -> Option<Obstacle> {
    let stops_at_deadline =
        |event: &Event| matches!(event, Event::Cease(cease) if cease.reason == CeaseReason::DeadlinePassed);
    let checks_lease = config.check() != CheckDepth::None;
    let is_longer = *config.work.end() >= config.lease;
    if config.renew_every().is_some()
        || !checks_lease
        || !is_longer
        || !output.entries.iter().any(|entry| stops_at_deadline(&entry.event))
    {
        return None;
    }
    let (least, most) = (*config.work.start(), *config.work.end());
    let work = match least == most {
        true => format_duration(most),
        false => format!("{} to {}", format_duration(least), format_duration(most)),
    };
    Some(Obstacle::WorkOutlivesLease { work, lease: format_duration(config.lease) })
}

/// Returns the node and link faults that were still active at the end of the run.
fn unhealed(output: &RunOutput) -> Vec<Obstacle> {
    let mut nodes: BTreeMap<NodeId, fn(String) -> Obstacle> = BTreeMap::new();
    // Faults can overlap, so each directed link counts its cuts that have not healed.
    let mut links: BTreeMap<(NodeId, NodeId), i64> = BTreeMap::new();
    for entry in &output.entries {
        let Event::Nemesis(fault) = &entry.event else { continue };
        match fault {
            Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node } => {
                nodes.insert(*node, Obstacle::Dead);
            }
            Nemesis::Stop { node, .. } => {
                nodes.insert(*node, Obstacle::Paused);
            }
            Nemesis::Busy { node } => {
                nodes.insert(*node, Obstacle::Busy);
            }
            Nemesis::Restart { node } | Nemesis::Resume { node } | Nemesis::Yield { node } => {
                nodes.remove(node);
            }
            Nemesis::Cut { from, to } => *links.entry((*from, *to)).or_default() += 1,
            Nemesis::Heal { from, to } => *links.entry((*from, *to)).or_default() -= 1,
            _ => {}
        }
    }
    let name = |node: NodeId| output.header.nodes.get(node.0 as usize).cloned().unwrap_or_default();
    let mut obstacles: Vec<Obstacle> =
        nodes.into_iter().map(|(node, obstacle)| obstacle(name(node))).collect();
    let links: Vec<(NodeId, NodeId)> =
        links.into_iter().filter(|(_, open)| *open > 0).map(|(link, _)| link).collect();
    // If every cut link touches one node, report that node as partitioned. Up to two links can be the two directions
    // between one pair of nodes, of which neither is isolated.
    let touches_all = |node: NodeId| links.iter().all(|&(from, to)| from == node || to == node);
    let isolated =
        links.first().and_then(|&(from, to)| [from, to].into_iter().find(|&node| touches_all(node)));
    match isolated.filter(|_| links.len() > 2) {
        Some(node) => obstacles.push(Obstacle::Partitioned(name(node))),
        None => obstacles.extend(links.iter().map(|&(from, to)| Obstacle::Link(name(from), name(to)))),
    }
    obstacles
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::WorkOutlivesLease { work, lease } => {
                write!(f, "the work takes {work}, the lease is {lease}, and nothing renews it")
            }
            Obstacle::Dead(node) => write!(f, "{node} died and did not restart"),
            Obstacle::Paused(node) => write!(f, "{node} was paused and never resumed"),
            Obstacle::Busy(node) => write!(f, "{node} stayed blocked by a computation"),
            Obstacle::Partitioned(node) => write!(f, "{node} stayed partitioned"),
            Obstacle::Link(from, to) => write!(f, "the link from {from} to {to} never healed"),
            Obstacle::Attempts(number) => {
                write!(f, "a client abandoned its job after {number}\u{a0}attempts")
            }
            Obstacle::NoResponse => write!(f, "a client abandoned its job because a service did not respond"),
            Obstacle::Rejected => {
                write!(f, "a client abandoned its job because a service rejected its request")
            }
            Obstacle::Limit(limit) => write!(f, "the run hit the time limit of {limit}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::FenceMode;
    use fencepost_models::catalogue;
    use fencepost_models::harness::run::run;
    use fencepost_sim::fault::{Fault, FaultKind, Target, Trigger};

    use super::*;

    fn config(lock: &str) -> RunConfig {
        let lock = catalogue::lock(lock).expect("it is listed");
        let workload = catalogue::workload("invoice").expect("it is listed");
        RunConfig::new(0, lock, workload, FenceMode::Off)
    }

    fn messages(config: &RunConfig) -> Vec<String> {
        Obstacle::all(config, &run(config))
            .iter()
            .map(|obstacle| obstacle.to_string().replace('\u{a0}', " "))
            .collect()
    }

    #[test]
    fn a_run_without_faults_has_no_obstacles() {
        assert_eq!(messages(&config("redis")), [""; 0]);
    }

    #[test]
    fn work_that_outlives_a_lease_that_nothing_renews() {
        let second = Duration::from_secs(1);
        let short = RunConfig { lease: second, work: 3 * second..=3 * second, ..config("redis-no-renewal") };
        let lease = "the work takes 3 s, the lease is 1 s, and nothing renews it";
        let tried = "a client abandoned its job after 100 attempts";
        assert_eq!(messages(&short), [lease, tried, "the run hit the time limit of 10 min"]);
        let renewed = RunConfig { lock: config("redis").lock, ..short };
        assert_eq!(messages(&renewed), [""; 0]);
    }

    #[test]
    fn permanent_faults_are_obstacles() {
        let with = |kind: FaultKind, duration_ns: Option<i64>| {
            let target = Target::Node("client-2".to_owned());
            let fault = Fault { kind, target, trigger: Trigger::Time { ns: 1_000_000_000 }, duration_ns };
            messages(&RunConfig { faults: vec![fault], ..config("redis") })
        };
        let has = |kind: FaultKind, expected: &str| {
            let messages = with(kind, None);
            assert!(messages.iter().any(|message| message == expected), "{messages:?}");
        };
        has(FaultKind::Kill, "client-2 died and did not restart");
        has(FaultKind::Isolate, "client-2 stayed partitioned");
        let to = Target::Node("redis".to_owned());
        has(FaultKind::Cut { to, both_ways: false }, "the link from client-2 to redis never healed");
        assert_eq!(with(FaultKind::Kill, Some(1_000_000_000)), [""; 0]);
    }
}
