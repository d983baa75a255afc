//! Schedules of the paper, message by message.

use std::time::Duration;

use fencepost_sim::World;

use super::*;
use crate::consensus::Invariant;
use crate::consensus::invariants::InvariantChecker;

/// Members who only hear each other when they are told to.
struct Table {
    invariants: InvariantChecker,
    members: Vec<Raft<&'static str>>,
    on_their_way: Vec<(MemberId, MemberId, Message<&'static str>)>,
}

impl Table {
    fn of(members: usize, flaw: Option<Flaw>) -> Self {
        let rules = Rules {
            tick: Duration::from_millis(100),
            heartbeat: 1,
            election: 10,
            spread: 9,
            quorum: None,
            pre_vote: false,
            lease_reads: false,
            keeps_links: false,
            batch: 1,
            snapshot_every: u64::MAX,
            flaw,
        };
        let member = |me| start(MemberId(me as u8), members, rules, HardState::default(), Vec::new());
        let invariants = InvariantChecker::new(&World::new(0).probe(), members, false);
        Table { invariants, members: (0..members).map(member).collect(), on_their_way: Vec::new() }
    }

    /// Everybody writes, and sends.
    fn settle(&mut self) {
        for (from, member) in self.members.iter_mut().enumerate() {
            let from = MemberId(from as u8);
            self.invariants.watch(from, member);
            while let Some(ready) = member.ready() {
                self.on_their_way.extend(ready.messages.into_iter().map(|(to, message)| (from, to, message)));
                if let Some(last) = ready.entries.last() {
                    self.invariants.written(from, ready.hard_state, Some(last.place.index));
                    member.saved(last.place);
                    self.invariants.watch(from, member);
                }
            }
        }
    }

    /// Lets some of them talk until nothing is left to say, but for what `may_pass` does not let through. All other
    /// messages are lost.
    fn talk(&mut self, among: &[u8], may_pass: impl Fn(MemberId, &Message<&'static str>) -> bool) {
        self.settle();
        while !self.on_their_way.is_empty() {
            for (from, to, message) in std::mem::take(&mut self.on_their_way) {
                if among.contains(&from.0) && among.contains(&to.0) && may_pass(to, &message) {
                    self.members[to.index()].receive(from, message);
                }
            }
            self.settle();
        }
    }

    /// A member stands until it is elected by these others. Nobody hears anything else from it.
    fn elect(&mut self, candidate: u8, voters: &[u8]) {
        let is_of_election =
            |_, message: &Message<_>| matches!(message.rpc, Rpc::RequestVote { .. } | Rpc::Vote { .. });
        let mut attempts = 0;
        while !self.members[usize::from(candidate)].is_leader() || attempts == 0 {
            self.members[usize::from(candidate)].stand();
            self.talk(&[&[candidate], voters].concat(), is_of_election);
            attempts += 1;
            assert!(attempts < 5, "nobody elects it");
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
    rules: Rules,
    hard_state: HardState,
    entries: Vec<Entry<&'static str>>,
) -> Raft<&'static str> {
    let saved = Saved { hard_state, snapshot: None, log: Log::new(Place::default(), entries) };
    Raft::new(me, members, rules, saved, Box::new(|range| *range.start()))
}

/// Figure 8: "a time sequence showing why a leader cannot determine commitment using log entries from older terms".
fn figure_8(flaw: Option<Flaw>) -> Table {
    let mut table = Table::of(5, flaw);
    // (a) S1 leads, and replicates its entry to S2 only.
    table.elect(0, &[1, 2]);
    table.propose(0, 1, "two");
    table.talk(&[0, 1], |_, _| true);
    // (b) S1 crashes. S5 is elected by S3 and S4, and takes another entry at the same index.
    table.elect(4, &[2, 3]);
    table.propose(4, 1, "three");
    table.settle();
    // (c) S5 crashes. S1 is elected again and goes on with its old entry: S3 gets it, but nothing of the new term.
    table.elect(0, &[1, 2, 3]);
    table.propose(0, 2, "four");
    let old = table.members[1].log().last().index;
    let is_old_for_s3 = |to, message: &Message<_>| match &message.rpc {
        Rpc::AppendEntries { entries, .. } if to == MemberId(2) => {
            entries.iter().all(|it| it.place.index <= old)
        }
        _ => true,
    };
    for _ in 0..6 {
        table.members[0].tick();
        table.talk(&[0, 1, 2], is_old_for_s3);
    }
    table
}

#[test]
fn the_entry_of_an_old_term_is_not_committed_by_counting_copies() {
    let table = figure_8(None);
    assert!(
        table.members[2].log().after(0).iter().any(|entry| entry.command == Some("two")),
        "a majority has it"
    );
    assert_eq!(table.committed(0), Vec::<&str>::new());
}

#[test]
fn whoever_counts_them_commits_what_is_overwritten() {
    let mut table = figure_8(Some(Flaw::CommitsOldTerms));
    assert_eq!(table.committed(0), ["two"]);
    // (d) S1 crashes. S5 can be elected without it.
    table.elect(4, &[1, 2, 3]);
    let first = table.invariants.breaches()[0];
    assert_eq!((first.invariant, first.member), (Invariant::LeaderCompleteness, MemberId(4)));
    for _ in 0..6 {
        table.members[4].tick();
        table.talk(&[1, 2, 3, 4], |_, _| true);
    }
    assert_eq!(table.committed(4), ["three"], "and what was committed is gone");
}

#[test]
fn a_vote_that_is_stored_apart_from_its_term_can_elect_an_old_log() {
    let elects = |flaw| {
        let mut table = Table::of(3, flaw);
        // S1 gets the vote of S2 in term 1, but not to keep anything: S3 leads term 2, and S2 has its entry.
        table.elect(0, &[1]);
        table.elect(2, &[1]);
        table.propose(2, 1, "one");
        table.talk(&[1, 2], |_, _| true);
        // Somebody stands in term 3. S2 writes the new term, and dies before it writes its vote.
        let torn = HardState { current_term: 3, voted_for: Some(MemberId(0)) };
        let (rules, entries) = (table.members[1].rules, table.members[1].log().after(0).to_vec());
        table.members[1] = start(MemberId(1), 3, rules, torn, entries);
        table.invariants.started(MemberId(1), torn, table.members[1].log());
        // S1 stands, too, without that entry: in term 2, in which nobody hears it, and in term 3.
        for hearers in [&[0][..], &[0, 1]] {
            table.members[0].stand();
            table.talk(hearers, |_, message| !matches!(message.rpc, Rpc::AppendEntries { .. }));
        }
        table.invariants.breaches().first().map(|breach| breach.invariant)
    };
    assert_eq!(elects(Some(Flaw::StoresVoteApart)), Some(Invariant::LeaderCompleteness));
    assert_eq!(elects(None), None);
}
