//! Selects the messages of a run at which faults are worth placing.
//!
//! A run has many operations, but they take few distinct *paths* through the client's code. Clients are
//! interchangeable, and so are the polls of a waiter and the servers of a quorum. Only the first operation on each path
//! therefore counts, and only some of its messages.

use fencepost_checker::history::{EndCause, Entry, Event, F, OpId};
use fencepost_models::harness::run::{run_compact, run_listing_messages};
use fencepost_scenarios::execution::panic;
use fencepost_scenarios::experiment::messages::by_operation;
use fencepost_sim::fault::{Fault, Trigger};

use super::space::Space;
use super::trial::{HuntTrial, Knob};

/// The exchanges that count at each end of an operation. Those in between are polls.
const FIRST_EXCHANGES: usize = 2;
const LAST_EXCHANGES: usize = 4;

/// A message at which a fault can fire.
#[derive(Clone, Debug)]
pub(super) struct Site {
    pub when: Trigger,
    pub is_request: bool,
    /// The name of the node that the client talks to.
    pub server: String,
    pub f: F,
    /// Whether the operation completed no later than the first release.
    pub is_in_first_tenure: bool,
    /// Whether the trial's fault fired at an earlier message of the same operation.
    pub is_retry: bool,
    /// Whether the operation commits a change to a service that has had the time to settle.
    pub is_settled_commit: bool,
}

/// What distinguishes the paths of two operations.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Path {
    f: F,
    /// Whether it succeeded, or `None` if its outcome is unknown.
    outcome: Option<bool>,
    /// The way in which the latest tenure had ended, which separates a takeover from a handover.
    previous_end: Option<EndCause>,
    follows_commit: bool,
    /// Whether it is a write or a release, which may be a commit, and the service has had the time to settle, as by
    /// choosing a synchronous replica.
    is_settled_commit: bool,
    /// Whether it is a renewal of a job that outlasts the lease, and so depends on it.
    is_needed_renewal: bool,
    /// The number of requests, up to one more than the number that counts.
    requests: usize,
    /// The fault's trigger, if it fired at one of this operation's messages.
    interrupted_at: Option<Trigger>,
    /// The fault, if the operation is the renewal after one that it interrupted. A delay and a cut can look alike to
    /// the client, but differ in whether the lease was extended.
    resumes_after: Option<Fault>,
}

/// The paths that earlier runs took.
#[derive(Default)]
pub(super) struct Paths {
    seen: Vec<Path>,
}

impl Paths {
    /// Runs a trial, and returns the messages of the operations that took a new path. If the trial has a fault, only
    /// later messages count.
    pub fn explore(&mut self, space: &Space, trial: &HuntTrial) -> Vec<Site> {
        // The search reports a panic when it meets it.
        let Ok((output, messages)) = panic::caught(|| run_listing_messages(&space.beginning(trial))) else {
            return Vec::new();
        };
        let fault = trial.faults.first();
        let fired = output.entries.iter().find(|entry| matches!(entry.event, Event::Nemesis(_)));
        let fired_ns = fired.map(|entry| entry.time_ns);
        let mut operations = by_operation(&messages);
        let mut sites = Vec::new();
        // The fault, if it interrupted the latest renewal.
        let mut interrupted_renewal = None;
        let mut has_released = false;
        for (op, mut path) in completed(&output.entries, space.longest_timer_ns().unsigned_abs()) {
            let is_in_first_tenure = !has_released;
            has_released |= path.f == F::Release;
            let mut own = operations.remove(&op).unwrap_or_default();
            let interruption = fault.filter(|fault| own.iter().any(|(trigger, _)| *trigger == fault.trigger));
            path.interrupted_at = interruption.map(|fault| fault.trigger.clone());
            if path.f == F::Renew {
                path.is_needed_renewal = trial[Knob::Work].low > trial[Knob::Lease].low;
                path.resumes_after = std::mem::replace(&mut interrupted_renewal, interruption.cloned());
            }
            // The first and the last server stand for all servers of a quorum.
            let outer_servers = [own.first(), own.last()].map(|end| end.map(|(_, message)| message.server));
            own.retain(|(_, message)| {
                fired_ns.is_none_or(|ns| message.time_ns > ns)
                    && outer_servers.contains(&Some(message.server))
            });
            let requests = own.iter().filter(|(_, message)| message.is_request).count();
            path.requests = requests.min(FIRST_EXCHANGES + LAST_EXCHANGES + 1);
            if own.is_empty() || self.seen.contains(&path) {
                continue;
            }
            let mut sent = 0;
            for (when, message) in own {
                sent += usize::from(message.is_request);
                if sent <= FIRST_EXCHANGES || sent + LAST_EXCHANGES > requests {
                    let server = output.header.nodes[message.server.0 as usize].clone();
                    sites.push(Site {
                        when,
                        is_request: message.is_request,
                        server,
                        f: path.f,
                        is_in_first_tenure,
                        is_retry: path.interrupted_at.is_some(),
                        is_settled_commit: path.is_settled_commit,
                    });
                }
            }
            self.seen.push(path);
        }
        sites
    }
}

/// Returns the duration of a job whose release begins as its first renewal does, judging by a run of longer jobs.
pub(super) fn work_until_renewal_ns(space: &Space, long: &HuntTrial) -> Option<i64> {
    let entries = panic::caught(|| run_compact(&space.beginning(long)).entries).ok()?;
    let first = |f| entries.iter().find(|entry| matches!(&entry.event, Event::Invoke(op) if op.f == f));
    let early_ns = first(F::Release)?.time_ns.checked_sub(first(F::Renew)?.time_ns)?;
    Some(long[Knob::Work].low - i64::try_from(early_ns).ok()?).filter(|ns| *ns > 0)
}

/// Returns the operations in order of completion, with what the history shows of their paths. The service counts as
/// settled from `settled_ns` on.
fn completed(entries: &[Entry], settled_ns: u64) -> Vec<(OpId, Path)> {
    let (mut previous_end, mut follows_commit, mut paths) = (None, false, Vec::new());
    for entry in entries {
        let (op, outcome) = match &entry.event {
            Event::End(end) => {
                previous_end = Some(end.cause);
                continue;
            }
            Event::Ok(op) => (op, Some(true)),
            Event::Fail(op) => (op, Some(false)),
            Event::Info(op) => (op, None),
            _ => continue,
        };
        let previous_end = previous_end.filter(|_| op.f == F::Acquire);
        let is_write = matches!(op.f, F::Write | F::Charge);
        let is_settled_commit = (is_write || op.f == F::Release) && entry.time_ns >= settled_ns;
        let path = Path {
            f: op.f,
            outcome,
            previous_end,
            follows_commit,
            is_settled_commit,
            is_needed_renewal: false,
            requests: 0,
            interrupted_at: None,
            resumes_after: None,
        };
        paths.push((op.op, path));
        follows_commit |= outcome == Some(true) && is_write;
    }
    paths
}
