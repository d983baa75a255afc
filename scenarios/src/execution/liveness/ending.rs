//! Decides whether the clients of a run had finished when it ended, and whether they left work undone.
//!
//! The simulator's own reason for ending is not enough, because a server's timers can keep a run going until its time
//! limit when no client has anything left to do.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_checker::Analysis;
use fencepost_checker::history::{Event, F, Nemesis, NodeId, Op, WorkerId};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_models::workload::Pace;
use fencepost_sim::RunEnd;

use super::allowance::{longest_retry_delay, nanos};

/// Returns how the run ended for its clients. A server that keeps probing one that has died or given up reaches the
/// time limit long after the others have finished.
pub(crate) fn end_of_work(config: &RunConfig, output: &RunOutput) -> RunEnd {
    if output.end != RunEnd::TimeLimit {
        return output.end;
    }
    // A client that still has work sends a request at least this often.
    let between_jobs = *config.work.end() + config.tick_every + longest_retry_delay(config);
    let silent_from_ns = nanos(config.deadline(&output.entries).saturating_sub(2 * between_jobs));
    let live: Vec<WorkerId> = (output.header.workers.iter().zip(0..))
        .filter(|(worker, _)| !is_dead_at_end(output, worker.node))
        .map(|(_, id)| WorkerId(id))
        .collect();
    let has_died = live.len() < output.header.workers.len();
    let has_given_up = output.entries.iter().any(|entry| matches!(entry.event, Event::GiveUp(_)));
    let is_over = live.iter().all(|&worker| is_silent_from(output, worker, silent_from_ns))
        && (has_died || has_given_up && live.iter().all(|&worker| has_no_job_left(config, output, worker)));
    if is_over { RunEnd::Quiescent } else { output.end }
}

/// Returns `true` if a client's last request completed before `from_ns`. One that still awaits a response is not
/// silent.
fn is_silent_from(output: &RunOutput, worker: WorkerId, from_ns: u64) -> bool {
    let is_silent = output.entries.iter().rev().find_map(|entry| match &entry.event {
        Event::Invoke(op) if op.worker == worker => Some(false),
        Event::Ok(op) | Event::Fail(op) | Event::Info(op) if op.worker == worker => {
            Some(entry.time_ns < from_ns)
        }
        _ => None,
    });
    is_silent == Some(true)
}

/// Returns `true` if a client's process died and was not restarted.
fn is_dead_at_end(output: &RunOutput, client: NodeId) -> bool {
    let is_dead = output.entries.iter().rev().find_map(|entry| match entry.event {
        Event::Nemesis(Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node }) => {
            (node == client).then_some(true)
        }
        Event::Nemesis(Nemesis::Restart { node }) => (node == client).then_some(false),
        _ => None,
    });
    is_dead == Some(true)
}

/// Returns `true` if each job of a client was written, may have been, or was given up by that client.
fn has_no_job_left(config: &RunConfig, output: &RunOutput, worker: WorkerId) -> bool {
    let (mut written, mut given_up) = (BTreeMap::new(), BTreeSet::new());
    for entry in &output.entries {
        match &entry.event {
            Event::Invoke(op @ Op { f: F::Write | F::Charge, job: Some(job), .. })
                if config.workload.shares_jobs || op.worker == worker =>
            {
                written.insert(op.op, *job);
            }
            Event::Fail(op) => _ = written.remove(&op.op),
            Event::GiveUp(give_up) if give_up.worker == worker => _ = given_up.insert(give_up.job),
            _ => {}
        }
    }
    // A client that gives up on a list leaves all of it to the others.
    let has_left = config.workload.pace == Pace::Batch && !given_up.is_empty();
    let mut settled = given_up;
    settled.extend(written.into_values());
    has_left || settled.len() >= config.jobs as usize
}

/// Returns the number of unfinished jobs, without the ticks that were skipped by design.
pub(super) fn jobs_outstanding(config: &RunConfig, analysis: &Analysis) -> u64 {
    let skipped = if config.workload.pace == Pace::Scheduled { analysis.counts.jobs_missed } else { 0 };
    analysis.counts.jobs_unfinished.saturating_sub(skipped)
}

/// Returns `true` if work was left undone. `end` is the result of [`end_of_work`].
pub(super) fn is_unfinished(
    config: &RunConfig,
    output: &RunOutput,
    analysis: &Analysis,
    end: RunEnd,
) -> bool {
    let counts = &analysis.counts;
    // A job whose write is indeterminate may have been done, although its client gave it up.
    let has_abandoned_job = counts.jobs_given_up > counts.jobs_unknown;
    // If the others finished before the limit, the remaining jobs are taken to be those of the dead client.
    let has_dead_client = || output.header.workers.iter().any(|worker| is_dead_at_end(output, worker.node));
    has_abandoned_job
        || analysis.waiting_at_end > 0
        || jobs_outstanding(config, analysis) > 0 && (end == RunEnd::TimeLimit || !has_dead_client())
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::{Entry, FenceMode, GiveUp, GiveUpReason, JobId};
    use fencepost_models::catalogue;
    use fencepost_models::harness::run::run;

    use super::*;

    #[test]
    fn a_silent_client_with_a_job_left_has_not_finished_because_another_gave_up() {
        for workload in ["ledger", "invoice", "batch"] {
            let (lock, info) = (catalogue::lock("redis").unwrap(), catalogue::workload(workload).unwrap());
            let config = RunConfig { clients: 2, jobs: 4, ..RunConfig::new(0, lock, info, FenceMode::Off) };
            let whole = run(&config);
            let is_write =
                |entry: &Entry| matches!(entry.event, Event::Invoke(Op { f: F::Write | F::Charge, .. }));
            let end = |entries: &[Entry]| {
                let (mut entries, last) = (entries.to_vec(), entries.last().unwrap());
                let give_up =
                    |job| GiveUp { worker: WorkerId(0), job: JobId(job), reason: GiveUpReason::NoAnswer };
                entries
                    .extend((1..=4).map(|job| Entry { event: Event::GiveUp(give_up(job)), ..last.clone() }));
                // No request is pending, so both clients are silent.
                entries.retain(|entry| is_write(entry) || !matches!(entry.event, Event::Invoke(_)));
                end_of_work(&config, &RunOutput { entries, end: RunEnd::TimeLimit, ..whole.clone() })
            };
            assert_eq!(end(&whole.entries), RunEnd::Quiescent, "{workload}");
            let is_second =
                |entry: &Entry| matches!(&entry.event, Event::Invoke(op) if op.worker == WorkerId(1));
            let is_its_job = |entry: &Entry| is_write(entry) && (info.shares_jobs || is_second(entry));
            let cut = whole.entries.iter().rposition(is_its_job).unwrap();
            assert_eq!(end(&whole.entries[..cut]), RunEnd::TimeLimit, "{workload}");
        }
    }
}
