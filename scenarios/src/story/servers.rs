//! Adds elections, promotions and majorities to the story of a lock service with several servers.
//!
//! A history records none of these. They come from the *reports* (samples) that each server makes of its own state
//! when a run is observed. A *takeover* is the report in which a follower or replica has become the leader or primary.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_checker::history::{Entry, Hold, NodeId};
use fencepost_models::recording::inspection::{Sample, ServerState};
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::wording::enumeration;

use super::cast::Cast;
use super::narrator::{Action, Narrator};
use crate::story::cluster::Cluster;

/// The way in which several servers share a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Design {
    /// The servers elect a leader with Raft.
    Consensus,
    /// A primary grants the lock, and replicates its data.
    Replicated,
    /// No server leads, and a client needs a majority of them, as in Redlock.
    Independent,
    /// Every server is a primary.
    Unshared,
}

/// The reports of a lock service with several servers.
pub(super) struct Servers<'a> {
    pub(super) design: Design,
    /// The reports of each server, in chronological order.
    reports: BTreeMap<NodeId, Vec<&'a Sample>>,
    /// The first report of each grant.
    granted: BTreeMap<Hold, &'a Sample>,
    /// The reports in which a server takes over from another, in chronological order.
    pub(super) takeovers: Vec<&'a Sample>,
}

impl<'a> Servers<'a> {
    /// Returns `None` unless several servers report their state.
    pub(super) fn of(cluster: &'a Cluster) -> Option<Self> {
        let mut servers = Servers {
            design: Design::Independent,
            reports: BTreeMap::new(),
            granted: BTreeMap::new(),
            takeovers: Vec::new(),
        };
        // The servers whose last known role is not to lead. A primary that merely restarts is not among them.
        let (mut following, mut has_led) = (BTreeSet::new(), false);
        for sample in cluster.samples.iter().filter(|sample| cluster.is_server(sample.node.0)) {
            let state = &sample.state;
            if state.leads {
                servers.design = if state.raft.is_some() { Design::Consensus } else { Design::Replicated };
                if following.remove(&sample.node) && has_led {
                    servers.takeovers.push(sample);
                }
                has_led = true;
            } else if state.role.is_some() {
                following.insert(sample.node);
            }
            if state.raft.is_some() {
                servers.design = Design::Consensus;
            }
            if let Some(hold) = state.owner {
                servers.granted.entry(hold).or_insert(sample);
            }
            servers.reports.entry(NodeId(sample.node.0)).or_default().push(sample);
        }
        let begins_as_primary = |reports: &Vec<&Sample>| {
            let first_with_role = reports.iter().find(|report| report.state.role.is_some());
            first_with_role.is_some_and(|report| report.state.leads)
        };
        if servers.design == Design::Replicated && servers.reports.values().all(begins_as_primary) {
            servers.design = Design::Unshared;
        }
        (servers.reports.len() > 1).then_some(servers)
    }

    pub(super) fn nodes(&self) -> Vec<NodeId> {
        self.reports.keys().copied().collect()
    }

    /// Names the servers, and says how they cooperate.
    pub(super) fn introduction(&self, cast: &Cast<'_>) -> String {
        let names: Vec<String> = self.reports.keys().map(|&server| cast.machine(server)).collect();
        let how = match self.design {
            Design::Consensus => {
                "These servers elect a leader, and a grant counts once a majority has stored it."
            }
            Design::Replicated => "One server is the primary. It grants the lock, and replicates its data.",
            Design::Unshared => "Each of these servers grants the lock without asking the others.",
            Design::Independent => "These servers are independent, and a client needs a majority of them.",
        };
        format!("the lock service ({}). {how}", enumeration(&names))
    }

    /// Returns the servers whose state at `time_ns` satisfies `test`.
    fn matching(&self, time_ns: u64, test: impl Fn(&ServerState) -> bool) -> Vec<NodeId> {
        let passes = |reports: &[&Sample]| {
            let so_far = &reports[..reports.partition_point(|report| report.time_ns <= time_ns)];
            so_far.last().is_some_and(|latest| test(&latest.state))
        };
        self.reports.iter().filter(|(_, reports)| passes(reports)).map(|(&server, _)| server).collect()
    }

    /// Lists `servers` and counts them. Returns `None` unless they are a majority.
    fn majority(&self, servers: &[NodeId], cast: &Cast<'_>) -> Option<String> {
        let names: Vec<String> = servers.iter().map(|&server| cast.machine(server)).collect();
        let (count, all) = (names.len(), self.reports.len());
        (2 * count > all).then(|| format!("{} ({count}\u{a0}of\u{a0}{all})", enumeration(&names)))
    }

    /// Names the majority behind a grant that its client learns of at `time_ns`.
    fn support(&self, hold: Hold, time_ns: u64, cast: &Cast<'_>) -> Option<String> {
        if self.design == Design::Independent {
            let servers = self.matching(time_ns, |state| state.owner == Some(hold));
            return Some(format!("a majority has its key: {}", self.majority(&servers, cast)?));
        }
        // Take the last committed entry of the server that first reported the grant. A Raft log that has this entry
        // has all earlier ones, and so the grant.
        let first = self.granted.get(&hold)?;
        let last = first.state.raft.as_ref()?.log.iter().rfind(|entry| entry.is_committed)?;
        let servers = self.matching(first.time_ns, |state| {
            let mut log = state.raft.iter().flat_map(|raft| &raft.log);
            log.any(|entry| entry.is_durable && (entry.index, entry.term) == (last.index, last.term))
        });
        Some(format!("a majority synced the grant first: {}", self.majority(&servers, cast)?))
    }

    /// Returns the servers that had voted for the leader in `elected`.
    fn voters(&self, elected: &Sample, term: u64) -> Vec<NodeId> {
        let is_vote = |report: &&Sample| {
            let vote = report.state.raft.as_ref().map(|raft| (raft.term, raft.voted_for));
            report.time_ns <= elected.time_ns && vote == Some((term, Some(elected.node)))
        };
        self.reports.iter().filter(|(_, reports)| reports.iter().any(is_vote)).map(|(&id, _)| id).collect()
    }

    /// Returns `true` if a server that has taken over by `time_ns` lacks `hold`.
    pub(super) fn has_lost(&self, hold: Hold, time_ns: u64) -> bool {
        let period = self.granted.get(&hold).map_or(0, |first| first.time_ns)..=time_ns;
        self.takeovers
            .iter()
            .any(|takeover| period.contains(&takeover.time_ns) && !self.honours(takeover, hold))
    }

    /// Returns `true` if the servers elect a leader, and have none at `time_ns`.
    pub(super) fn lacks_leader(&self, time_ns: u64) -> bool {
        self.design == Design::Consensus && self.matching(time_ns, |state| state.leads).is_empty()
    }

    /// Returns `true` if a new leader or primary honours `hold`. A leader may have yet to apply it from its log.
    fn honours(&self, takeover: &Sample, hold: Hold) -> bool {
        let reports = &self.reports[&NodeId(takeover.node.0)];
        let later = &reports[reports.partition_point(|report| report.time_ns < takeover.time_ns)..];
        let mut while_leading =
            later.iter().skip_while(|report| !report.state.leads).take_while(|report| report.state.leads);
        while_leading.any(|report| report.state.owner == Some(hold))
    }
}

impl Narrator<'_> {
    /// Reports an election or a promotion that precedes `next`.
    pub(super) fn on_takeover(&mut self, servers: &Servers<'_>, takeover: &Sample, next: &Entry) {
        let cast = &self.plot.cast;
        let mut text = match &takeover.state.raft {
            Some(raft) => {
                let voters = servers.majority(&servers.voters(takeover, raft.term), cast);
                let voters = voters.map(|voters| format!(" by {voters}")).unwrap_or_default();
                format!("IS ELECTED leader for term\u{a0}{}{voters}", raft.term)
            }
            None => "IS PROMOTED to primary".to_owned(),
        };
        if let Some(hold) = self.state.owner(takeover.state.lock) {
            let whose = self.owner_name(&self.state.of(Some(hold)));
            if servers.honours(takeover, hold) {
                text += &format!(", and has {whose}'s grant");
            } else if takeover.state.raft.is_none() {
                text += &format!(", without {whose}'s grant");
            }
        }
        let line = self
            .push_line(next, cast.machine(NodeId(takeover.node.0)), text)
            .emphasis(Emphasis::TurningPoint);
        (line.step.time_ns, line.is_takeover) = (takeover.time_ns, true);
    }

    /// Adds the majority to each line in which a client acquires the lock.
    pub(super) fn name_majorities(&mut self, servers: &Servers<'_>) {
        for line in &mut self.lines {
            if let Some(Action::Acquired { .. }) = line.action
                && let Some(hold) = line.hold
                && let Some(note) = servers.support(hold, line.step.time_ns, &self.plot.cast)
            {
                line.note(Emphasis::Plain, note);
            }
        }
    }
}
