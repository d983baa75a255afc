//! Why jobs of a run were not finished, as far as its parameters and its history tell.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use fencepost_checker::history::{CeaseReason, CheckDepth, Event, GiveUp, GiveUpReason, Nemesis, NodeId};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_sim::RunEnd;

use crate::syntax::quantity::Kind;

/// Something that stood in the way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Obstacle {
    /// The work takes longer than the lease, nothing renews it, and whoever looks at its clock gives up.
    WorkOutlivesLease {
        /// How long the work takes, as one writes it.
        work: String,
        /// How long the lease lasts, as one writes it.
        lease: String,
    },
    /// A node died, and did not come back.
    Dead(String),
    /// A node was stopped, and did not run again.
    Stopped(String),
    /// A node computed to the end, and did nothing else.
    Busy(String),
    /// No message got to or from a node any more.
    CutOff(String),
    /// No message got from the one to the other any more.
    Link(String, String),
    /// A client tried a job this often, and then no more.
    Attempts(u32),
    /// A service did not answer for as long as a client waits, and it gave its job up.
    NoAnswer,
    /// A service refused what a client asked for, and the client gave its job up.
    Refused,
    /// The run was cut off at the limit of its simulated time, as one writes it.
    Limit(String),
}

impl Obstacle {
    /// What stood in the way of a run.
    pub fn all(config: &RunConfig, output: &RunOutput) -> BTreeSet<Obstacle> {
        let mut obstacles: BTreeSet<Obstacle> = work_outlives_lease(config, output).into_iter().collect();
        obstacles.extend(gone(output));
        obstacles.extend(output.entries.iter().filter_map(|entry| match &entry.event {
            Event::GiveUp(GiveUp { reason: GiveUpReason::Attempts, .. }) => {
                Some(Obstacle::Attempts(config.attempts))
            }
            Event::GiveUp(GiveUp { reason: GiveUpReason::NoAnswer, .. }) => Some(Obstacle::NoAnswer),
            Event::GiveUp(GiveUp { reason: GiveUpReason::Refused, .. }) => Some(Obstacle::Refused),
            _ => None,
        }));
        if output.end == RunEnd::TimeLimit {
            obstacles.insert(Obstacle::Limit(written(config.limit)));
        }
        obstacles
    }
}

/// `3 s`, with a space that no line breaks at: this is prose.
fn written(duration: Duration) -> String {
    let text = Kind::Duration.written(i64::try_from(duration.as_nanos()).unwrap_or(i64::MAX));
    let unit = text.find(|c: char| c.is_ascii_alphabetic()).unwrap_or(text.len());
    format!("{}\u{a0}{}", &text[..unit], &text[unit..])
}

fn work_outlives_lease(config: &RunConfig, output: &RunOutput) -> Option<Obstacle> {
    let gives_up =
        |event: &Event| matches!(event, Event::Cease(it) if it.reason == CeaseReason::DeadlinePassed);
    let looks = config.lock.check != CheckDepth::None;
    let is_longer = *config.work.end() >= config.lease;
    if config.lock.renews || !looks || !is_longer || !output.entries.iter().any(|it| gives_up(&it.event)) {
        return None;
    }
    let (least, most) = (*config.work.start(), *config.work.end());
    let work = match least == most {
        true => written(most),
        false => format!("{} to {}", written(least), written(most)),
    };
    Some(Obstacle::WorkOutlivesLease { work, lease: written(config.lease) })
}

/// What was still dead, stopped or cut off at the end.
fn gone(output: &RunOutput) -> Vec<Obstacle> {
    let mut nodes: BTreeMap<NodeId, fn(String) -> Obstacle> = BTreeMap::new();
    let mut links: BTreeMap<(NodeId, NodeId), i64> = BTreeMap::new();
    for entry in &output.entries {
        let Event::Nemesis(fault) = &entry.event else { continue };
        match fault {
            Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node } => {
                nodes.insert(*node, Obstacle::Dead);
            }
            Nemesis::Stop { node, .. } => {
                nodes.insert(*node, Obstacle::Stopped);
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
    let mut obstacles: Vec<Obstacle> = nodes.into_iter().map(|(node, what)| what(name(node))).collect();
    let links: Vec<(NodeId, NodeId)> =
        links.into_iter().filter(|(_, open)| *open > 0).map(|(link, _)| link).collect();
    // All links of one node: it is that node that is cut off.
    let is_end = |node: NodeId| links.iter().all(|&(from, to)| from == node || to == node);
    let alone = links.first().and_then(|&(from, to)| [from, to].into_iter().find(|&node| is_end(node)));
    match alone.filter(|_| links.len() > 2) {
        Some(node) => obstacles.push(Obstacle::CutOff(name(node))),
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
            Obstacle::Dead(node) => write!(f, "{node} died and did not start again"),
            Obstacle::Stopped(node) => write!(f, "{node} was stopped and did not run again"),
            Obstacle::Busy(node) => write!(f, "{node} was busy with one computation to the end"),
            Obstacle::CutOff(node) => write!(f, "{node} was cut off to the end"),
            Obstacle::Link(from, to) => write!(f, "nothing got from {from} to {to} to the end"),
            Obstacle::Attempts(number) => write!(f, "a client gave its job up after {number}\u{a0}attempts"),
            Obstacle::NoAnswer => write!(f, "a client gave its job up, since it got no answer for so long"),
            Obstacle::Refused => write!(f, "a client gave its job up, since a service refused to serve it"),
            Obstacle::Limit(limit) => write!(f, "the run was cut off at its limit of {limit}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::FenceMode;
    use fencepost_models::catalogue;
    use fencepost_models::harness::run::run;
    use fencepost_sim::fault::{Fault, Target, What, When};

    use super::*;

    fn config(lock: &str) -> RunConfig {
        let lock = catalogue::lock(lock).expect("it is listed");
        let workload = catalogue::workload("invoice").expect("it is listed");
        RunConfig::new(0, lock, workload, FenceMode::Off)
    }

    fn said(config: &RunConfig) -> Vec<String> {
        Obstacle::all(config, &run(config)).iter().map(|it| it.to_string().replace('\u{a0}', " ")).collect()
    }

    #[test]
    fn nothing_stands_in_the_way_of_a_calm_run() {
        assert_eq!(said(&config("redis")), [""; 0]);
    }

    #[test]
    fn work_that_outlives_a_lease_that_nothing_renews() {
        let second = Duration::from_secs(1);
        let short = RunConfig { lease: second, work: 3 * second..=3 * second, ..config("redis-no-renewal") };
        let lease = "the work takes 3 s, the lease is 1 s, and nothing renews it";
        let tried = "a client gave its job up after 100 attempts";
        assert_eq!(said(&short), [lease, tried, "the run was cut off at its limit of 10 min"]);
        let renewed = RunConfig { lock: config("redis").lock, ..short };
        assert_eq!(said(&renewed), [""; 0]);
    }

    #[test]
    fn nodes_that_are_gone_for_good() {
        let with = |what: What, lasts_ns: Option<i64>| {
            let target = Target::Node("client-2".to_owned());
            let fault = Fault { what, target, when: When::Time { ns: 1_000_000_000 }, lasts_ns };
            said(&RunConfig { faults: vec![fault], ..config("redis") })
        };
        let has = |what: What, expected: &str| {
            let said = with(what, None);
            assert!(said.iter().any(|it| it == expected), "{said:?}");
        };
        has(What::Kill, "client-2 died and did not start again");
        has(What::Isolate, "client-2 was cut off to the end");
        let to = Target::Node("redis".to_owned());
        has(What::Cut { to, both_ways: false }, "nothing got from client-2 to redis to the end");
        assert_eq!(with(What::Kill, Some(1_000_000_000)), [""; 0]);
    }
}
