//! The headline scenarios, and the systems that each one compares on its first screen.

use crate::Scenario;
use crate::file::builtin;

/// What a headline scenario shows of its results.
pub(super) struct Lineup {
    pub(super) scenario: &'static str,
    /// The locks, unless the user selects others. The first one provides the story.
    pub(super) locks: [&'static str; 5],
    /// The settings without which a row would accuse its system unfairly.
    pub(super) conditions: &'static str,
    /// What a database needs so as not to lose commits to this fault: in words, and as the setting that a test tries.
    pub(super) durability: Option<(&'static str, &'static str)>,
}

const LOCKS: [&str; 5] = ["redis", "redlock", "etcd", "postgres-lease", "postgres-for-update"];

pub(super) const LINEUPS: [Lineup; 4] = [
    Lineup {
        scenario: "gc-pause",
        locks: LOCKS,
        conditions: "etcd uses Raft. A paused holder cannot renew its lease, and each client that then takes the lock is a double holder.",
        durability: None,
    },
    Lineup {
        scenario: "clock-step",
        locks: LOCKS,
        conditions: "etcd uses Raft. Redlock's holder has locked only 3 of its 5 servers.",
        durability: None,
    },
    Lineup {
        scenario: "failover",
        locks: ["redis-sentinel", "redlock", "etcd", "postgres-patroni-lease", "postgres-patroni-for-update"],
        conditions: "Redis and PostgreSQL replicate asynchronously. Redlock's holder has locked 3 of 5 servers, and one \
                     of those restarts empty.",
        durability: Some(("synchronous replication", "patroni_synchronous_mode=on")),
    },
    Lineup {
        scenario: "lost-fsync",
        locks: LOCKS,
        conditions: "Redis syncs once a second. Redlock's holder has locked 3 of 5 servers. PostgreSQL has \
                     synchronous_commit=off, which is not its default.",
        durability: Some(("synchronous_commit=on", "postgres_synchronous_commit=on")),
    },
];

impl Lineup {
    /// Returns `None` for any other scenario, including an edited copy, for which the conditions may not hold.
    pub(super) fn of(scenario: &Scenario) -> Option<&'static Lineup> {
        let is_same = |lineup: &&Lineup| {
            builtin::find(lineup.scenario).is_some_and(|original| original.source == scenario.source)
        };
        LINEUPS.iter().find(is_same)
    }
}

#[cfg(test)]
mod tests {
    use fencepost_reports::verdict::Verdict;

    use super::*;
    use crate::definition::selection::{RowFilter, Selection};
    use crate::execution::runner::{Options, run_scenario};

    #[test]
    fn the_advised_durability_saves_the_commits() {
        for lineup in &LINEUPS {
            let Some((_, setting)) = lineup.durability else { continue };
            let (locks, fences) = (vec![lineup.locks[4].to_owned()], vec!["off".to_owned()]);
            let filter = RowFilter { locks, fences, ..RowFilter::default() };
            let data = |scenario: &Scenario| {
                let selection = Selection::of(scenario, &filter).unwrap();
                run_scenario(scenario, &selection, &Options::default(), &|| {}).unwrap().rows[0].data()
            };
            let mut scenario = builtin::find(lineup.scenario).unwrap().scenario().unwrap();
            assert_eq!(data(&scenario), Verdict::Fail);
            scenario.set(setting).unwrap();
            assert_eq!(data(&scenario), Verdict::Pass, "{setting}");
        }
    }
}
