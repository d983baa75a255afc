//! Exercises, whose goals are judged from the checker's counts.

use fencepost_checker::analysis::Counts;
use fencepost_models::catalogue::roles::is_client_name;
use fencepost_models::catalogue::targets::LEDGER;
use fencepost_reports::numbers::counted;
use serde::Serialize;

use crate::play::Run;
use crate::setup::{Fault, Setup, unknown};

/// An exercise: reach `goal` with this lock and fence, and at most `faults_max` faults.
pub(crate) struct Challenge {
    pub name: &'static str,
    pub title: &'static str,
    hint: &'static str,
    /// The point of the exercise, shown once it is solved.
    lesson: &'static str,
    lock: &'static str,
    fence: &'static str,
    faults_max: usize,
    /// Whether faults may affect clients and their links.
    has_client_faults: bool,
    goal: Goal,
}

struct Goal {
    text: &'static str,
    is_met: fn(&Counts) -> bool,
}

const TWO_HOLDERS: Goal =
    Goal { text: "Two clients believe that they hold the lock", is_met: |counts| counts.double_holders > 0 };
const LOST_DEBIT: Goal = Goal { text: "A debit is lost", is_met: |counts| counts.lost_debits > 0 };
const REJECTED: Goal = Goal {
    text: "The ledger rejects a stale write, and no debit is lost",
    is_met: |counts| counts.stale_rejected > 0 && counts.lost_debits + counts.destroyed_updates == 0,
};

pub(crate) const CHALLENGES: &[Challenge] = &[
    Challenge {
        name: "two-holders",
        title: "Get two holders on Redis",
        hint: "A lease expires whether or not its holder is running.",
        lesson: "A client cannot know that it still holds a lease. It only knows that it did a moment ago.",
        lock: "redis",
        fence: "off",
        faults_max: 1,
        has_client_faults: true,
        goal: TWO_HOLDERS,
    },
    Challenge {
        name: "redis-server",
        title: "Lose a debit on Redis, touching only the server",
        hint: "Redis keeps the lock in memory, and measures the lease on its wall clock. A renewal warns the holder.",
        lesson: "A server that forgets a grant, or ends it early, admits a second holder while the first is healthy.",
        lock: "redis",
        fence: "off",
        faults_max: 1,
        has_client_faults: false,
        goal: LOST_DEBIT,
    },
    Challenge {
        name: "etcd",
        title: "Lose a debit on etcd with one fault",
        hint: "The holder checks its lease before it writes. What can happen after the check?",
        lesson: "Raft keeps the servers in agreement. It cannot recall a write from a holder that is late.",
        lock: "etcd",
        fence: "off",
        faults_max: 1,
        has_client_faults: true,
        goal: LOST_DEBIT,
    },
    Challenge {
        name: "etcd-write-fence",
        title: "Now do it with the write fence",
        hint: "The ledger learns of a new token only from a write. Pause the holder, and change how long the pause lasts.",
        lesson: "The stale write landed between the new holder's read and its write. A fence must check reads too.",
        lock: "etcd",
        fence: "write",
        faults_max: 1,
        has_client_faults: true,
        goal: LOST_DEBIT,
    },
    Challenge {
        name: "etcd-read-write-fence",
        title: "Make the token fence reject a write",
        hint: "Repeat the attack that beat the write fence.",
        lesson: "The new holder's read raised the ledger's highest token, so the stale write was rejected.",
        lock: "etcd",
        fence: "token",
        faults_max: 1,
        has_client_faults: true,
        goal: REJECTED,
    },
    Challenge {
        name: "redlock",
        title: "Get two holders on Redlock, touching only servers",
        hint: "The second client needs three of the five servers at the same time.",
        lesson: "A majority helps only while its servers remember their grants and keep time.",
        lock: "redlock",
        fence: "off",
        faults_max: 3,
        has_client_faults: false,
        goal: TWO_HOLDERS,
    },
];

/// The state of a challenge in one run.
#[derive(Debug, Serialize)]
pub(crate) struct Progress {
    hint: &'static str,
    /// The goal and the rules, each with whether the run meets it.
    pub conditions: Vec<(String, bool)>,
    /// The lesson, or `None` until every condition is met.
    pub solved: Option<&'static str>,
}

impl Challenge {
    pub fn named(name: &str) -> Result<&'static Challenge, String> {
        let found = CHALLENGES.iter().find(|challenge| challenge.name == name);
        found.ok_or_else(|| unknown("challenge", name, CHALLENGES.iter().map(|challenge| challenge.name)))
    }

    /// Returns the setup with which the exercise begins.
    pub fn start(&self) -> Setup {
        Setup { challenge: Some(self.name.to_owned()), ..Setup::new(self.lock, self.fence) }
    }

    /// Judges a run. The setup comes from the user, so the rules are checked as well as the goal.
    pub fn progress(&self, run: &Run) -> Progress {
        let Challenge { lock, fence, goal, .. } = self;
        let setup = &run.setup;
        let is_allowed = |fault: &Fault| match fault.nodes() {
            (LEDGER, None) => false,
            _ if self.has_client_faults => true,
            (node, to) => !is_client_name(node) && !to.is_some_and(is_client_name),
        };
        let spared =
            if self.has_client_faults { "the ledger itself" } else { "the ledger, a client or its links" };
        let conditions = vec![
            (goal.text.to_owned(), (goal.is_met)(&run.result.analysis.counts)),
            (
                format!("Lock {lock}, fence {fence}, default lease"),
                setup.lock == *lock && setup.fence == *fence && setup.lease.is_none(),
            ),
            (
                format!("At most {}", counted(self.faults_max as u64, "fault")),
                setup.faults.len() <= self.faults_max,
            ),
            (format!("No fault of {spared}"), setup.faults.iter().all(is_allowed)),
        ];
        let solved = conditions.iter().all(|(_, is_met)| *is_met).then_some(self.lesson);
        Progress { hint: self.hint, conditions, solved }
    }
}
