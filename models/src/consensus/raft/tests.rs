//! Scripted message schedules that expose Raft bugs.

use std::time::Duration;

use fencepost_sim::World;

use super::*;
use crate::consensus::Invariant;
use crate::consensus::invariants::InvariantChecker;

/// A group whose message delivery is controlled by the test.
struct Network {
    invariants: InvariantChecker,
    members: Vec<Raft<&'static str>>,
    in_flight: Vec<(MemberId, MemberId, Message<&'static str>)>,
}

impl Network {
    fn new(members: usize, flaw: Option<Flaw>) -> Self {
        let rules = Config {
            tick: Duration::from_millis(100),
            heartbeat_tick: 1,
            election_tick: 10,
            election_jitter: 9,
            check_quorum: None,
            pre_vote: false,
            lease_reads: false,
            watch_leader: false,
            batch: 1,
            snapshot_every: u64::MAX,
            flaw,
        };
        let member = |me| start(MemberId(me as u8), members, rules, HardState::default(), Vec::new());
        let invariants = InvariantChecker::new(&World::new(0).probe(), members, false);
        Network { invariants, members: (0..members).map(member).collect(), in_flight: Vec::new() }
    }

    /// Completes all pending writes and queues all outgoing messages.
    fn settle(&mut self) {
        for (from, member) in self.members.iter_mut().enumerate() {
            let from = MemberId(from as u8);
            self.invariants.watch(from, member);
            while let Some(ready) = member.ready() {
                self.in_flight.extend(ready.messages.into_iter().map(|(to, message)| (from, to, message)));
                if let Some(last) = ready.entries.last() {
                    self.invariants.written(from, ready.hard_state, Some(last.position.index));
                    member.saved(last.position);
                    self.invariants.watch(from, member);
                }
            }
        }
    }

    /// Delivers messages between the members in `among` until none remain. Drops all other messages, and
    /// those that `may_pass` rejects.
    fn deliver(&mut self, among: &[u8], may_pass: impl Fn(MemberId, &Message<&'static str>) -> bool) {
        self.settle();
        while !self.in_flight.is_empty() {
            for (from, to, message) in std::mem::take(&mut self.in_flight) {
                if among.contains(&from.0) && among.contains(&to.0) && may_pass(to, &message) {
                    self.members[to.index()].receive(from, message);
                }
            }
            self.settle();
        }
    }

    /// Makes `candidate` campaign until `voters` elect it. Only election messages are delivered.
    fn elect(&mut self, candidate: u8, voters: &[u8]) {
        let is_vote =
            |_, message: &Message<_>| matches!(message.rpc, Rpc::RequestVote { .. } | Rpc::Vote { .. });
        let mut attempts = 0;
        while !self.members[usize::from(candidate)].is_leader() || attempts == 0 {
            self.members[usize::from(candidate)].campaign();
            self.deliver(&[&[candidate], voters].concat(), is_vote);
            attempts += 1;
            assert!(attempts < 5, "the candidate was not elected");
        }
    }

    fn propose(&mut self, member: u8, serial: u64, command: &'static str) {
        let proposal = Proposal { session: member.into(), serial };
        assert!(self.members[usize::from(member)].propose(proposal, command));
    }

    fn committed(&self, member: u8) -> Vec<&'static str> {
        let member = &self.members[usize::from(member)];
        let committed = &member.log().after(0)[..member.commit_index() as usize];
        committed.iter().filter_map(|entry| entry.command).collect()
    }
}

fn start(
    me: MemberId,
    members: usize,
    rules: Config,
    hard_state: HardState,
    entries: Vec<Entry<&'static str>>,
) -> Raft<&'static str> {
    let saved = Saved { hard_state, snapshot: None, log: Log::new(LogPosition::default(), entries) };
    Raft::new(me, members, rules, saved, Box::new(|range| *range.start()))
}

/// Figure 8: "a time sequence showing why a leader cannot determine commitment using log entries from older terms".
fn figure_8(flaw: Option<Flaw>) -> Network {
    let mut network = Network::new(5, flaw);
    // (a) S1 leads, and replicates its entry to S2 only.
    network.elect(0, &[1, 2]);
    network.propose(0, 1, "two");
    network.deliver(&[0, 1], |_, _| true);
    // (b) S1 crashes. S5 is elected by S3 and S4, and appends a different entry at the same index.
    network.elect(4, &[2, 3]);
    network.propose(4, 1, "three");
    network.settle();
    // (c) S5 crashes. S1 is re-elected and replicates its old entry to S3, but no entry of the new term.
    network.elect(0, &[1, 2, 3]);
    network.propose(0, 2, "four");
    let old = network.members[1].log().last().index;
    let is_old_for_s3 = |to, message: &Message<_>| match &message.rpc {
        Rpc::AppendEntries { entries, .. } if to == MemberId(2) => {
            entries.iter().all(|entry| entry.position.index <= old)
        }
        _ => true,
    };
    for _ in 0..6 {
        network.members[0].tick();
        network.deliver(&[0, 1, 2], is_old_for_s3);
    }
    network
}

#[test]
fn old_term_entry_is_not_committed_by_counting_replicas() {
    let network = figure_8(None);
    assert!(
        network.members[2].log().after(0).iter().any(|entry| entry.command == Some("two")),
        "a majority has it"
    );
    assert_eq!(network.committed(0), Vec::<&str>::new());
}

#[test]
fn counting_old_term_replicas_loses_a_committed_entry() {
    let mut network = figure_8(Some(Flaw::CommitsOldTerms));
    assert_eq!(network.committed(0), ["two"]);
    // (d) S1 crashes. S5 can be elected without it.
    network.elect(4, &[1, 2, 3]);
    let first = network.invariants.breaches()[0];
    assert_eq!((first.invariant, first.member), (Invariant::LeaderCompleteness, MemberId(4)));
    for _ in 0..6 {
        network.members[4].tick();
        network.deliver(&[1, 2, 3, 4], |_, _| true);
    }
    assert_eq!(network.committed(4), ["three"], "the committed entry was overwritten");
}

#[test]
fn torn_term_and_vote_can_elect_a_stale_candidate() {
    let elects = |flaw| {
        let mut network = Network::new(3, flaw);
        // S2 votes for S1 in term 1, but S1 replicates nothing. S3 wins term 2 and replicates an entry to S2.
        network.elect(0, &[1]);
        network.elect(2, &[1]);
        network.propose(2, 1, "one");
        network.deliver(&[1, 2], |_, _| true);
        // An election starts in term 3. S2 persists the new term and crashes before persisting its vote.
        let torn = HardState { current_term: 3, voted_for: Some(MemberId(0)) };
        let (rules, entries) = (network.members[1].rules, network.members[1].log().after(0).to_vec());
        network.members[1] = start(MemberId(1), 3, rules, torn, entries);
        network.invariants.started(MemberId(1), torn, network.members[1].log());
        // S1, which lacks the entry, campaigns in term 2 while partitioned, and then in term 3.
        for reachable in [&[0][..], &[0, 1]] {
            network.members[0].campaign();
            network.deliver(reachable, |_, message| !matches!(message.rpc, Rpc::AppendEntries { .. }));
        }
        network.invariants.breaches().first().map(|breach| breach.invariant)
    };
    assert_eq!(elects(Some(Flaw::StoresVoteApart)), Some(Invariant::LeaderCompleteness));
    assert_eq!(elects(None), None);
}

#[test]
fn a_response_to_an_earlier_term_does_not_confirm_a_read() {
    let mut network = Network::new(3, None);
    let lead = |network: &mut Network, leader: u8, follower: u8| {
        network.elect(leader, &[follower]);
        network.members[usize::from(leader)].tick();
        network.deliver(&[leader, follower], |_, _| true);
    };
    // S1 starts a round of heartbeats for a read. The one to S2 is delayed until S1 leads in a later term.
    lead(&mut network, 0, 1);
    assert!(network.members[0].read(1));
    network.settle();
    let delayed = network.in_flight.remove(0);
    assert!(matches!(delayed, (_, MemberId(1), Message { rpc: Rpc::AppendEntries { round: 1, .. }, .. })));
    lead(&mut network, 0, 1);
    network.in_flight.push(delayed);
    network.deliver(&[0, 1], |_, _| true);
    // S2 takes over and commits an entry without S1.
    lead(&mut network, 1, 2);
    network.propose(1, 1, "new");
    network.deliver(&[1, 2], |_, _| true);
    assert_eq!((network.committed(0), network.committed(1)), (vec![], vec!["new"]));

    let deposed = &mut network.members[0];
    assert!(deposed.is_leader() && deposed.read(2));
    assert_eq!(deposed.ready().expect("it sends heartbeats").reads, [], "the read would miss the entry");
}

#[test]
fn a_member_whose_disk_stalls_queues_a_bounded_number_of_messages() {
    let mut network = Network::new(3, None);
    network.elect(0, &[1, 2]);
    let leader = &mut network.members[0];
    (0..3 * QUEUE_MAX).for_each(|_| leader.tick());
    assert_eq!(leader.ready().unwrap().messages.len(), QUEUE_MAX);
}
