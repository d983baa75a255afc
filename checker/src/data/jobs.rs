//! Tracks job outcomes, so that a lock that prevents all progress does not pass as correct.
//!
//! Outcomes are derived from the history alone. A job that no entry mentions is not counted.

use rustc_hash::FxHashMap;

use super::debit_of;
use crate::analysis::Counts;
use crate::history::debit_lists::{DebitLists, IndexedList, ListId};
use crate::history::{DebitId, Event, F, JobId, Op, OpId, RefuseReason, Value};

/// The jobs that workers started or invoked an operation for.
#[derive(Debug, Default)]
pub(crate) struct Jobs {
    jobs: FxHashMap<JobId, Job>,
    /// In-flight writes and charges.
    open: FxHashMap<OpId, Request>,
    /// Indeterminate debits. A read that observes one proves that its job finished.
    unknown: FxHashMap<DebitId, JobId>,
    /// The latest read that was searched for indeterminate debits.
    searched: IndexedList,
    /// The debits that have become indeterminate since that read.
    newly_unknown: Vec<DebitId>,
    counts: Tally,
}

#[derive(Clone, Copy, Debug)]
struct Request {
    job: JobId,
    debit: Option<DebitId>,
}

#[derive(Clone, Copy, Debug, Default)]
struct Job {
    was_begun: bool,
    is_finished: bool,
    was_given_up: bool,
    /// Number of pending or indeterminate writes and charges. Irrelevant once the job has finished.
    unknown: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct Tally {
    begun: u64,
    begun_again: u64,
    /// Jobs that were started. A write or charge implies a start even if none is recorded.
    touched: u64,
    finished: u64,
    /// Unfinished jobs with a pending or indeterminate write or charge.
    unknown: u64,
    /// Unfinished jobs that were abandoned or are counted in `unknown`.
    given_up: u64,
}

impl Jobs {
    /// Processes an event. `debits` is the list in its record or write, if it has one.
    pub(crate) fn push(&mut self, event: &Event, debits: ListId, lists: &DebitLists) {
        match event {
            Event::Begin(begin) => self.begin(begin.job),
            Event::GiveUp(give_up) => self.change(give_up.job, |job| job.was_given_up = true),
            Event::Invoke(op) => self.invoke(op),
            Event::Ok(op) => self.acknowledge(op, debits, lists),
            Event::Fail(op) => {
                if let Some(request) = self.open.remove(&op.op) {
                    self.change(request.job, |job| job.unknown -= 1);
                }
            }
            // The worker stopped waiting, so the outcome remains unknown.
            Event::Info(op) => {
                if let Some(Request { job, debit: Some(debit) }) = self.open.remove(&op.op) {
                    self.unknown.insert(debit, job);
                    self.newly_unknown.push(debit);
                }
            }
            // The resource knows the key, so an earlier request has done the job.
            Event::Refuse(refuse) if refuse.reason == RefuseReason::DuplicateKey => {
                if let Some(&request) = self.open.get(&refuse.op) {
                    self.finish(request.job);
                }
            }
            _ => {}
        }
    }

    /// Writes the job totals into `counts`.
    pub(crate) fn add_to(&self, counts: &mut Counts) {
        let Tally { begun, begun_again, touched, finished, unknown, given_up } = self.counts;
        counts.jobs = begun;
        counts.jobs_missed = self.jobs.len() as u64 - touched;
        counts.duplicate_runs = begun_again;
        counts.jobs_finished = finished;
        counts.jobs_given_up = given_up;
        counts.jobs_unknown = unknown;
        counts.jobs_unfinished = self.jobs.len() as u64 - finished - given_up;
    }

    fn begin(&mut self, job: JobId) {
        let is_again = self.jobs.get(&job).is_some_and(|job| job.was_begun);
        self.counts.begun += u64::from(!is_again);
        self.counts.begun_again += u64::from(is_again);
        self.change(job, |job| job.was_begun = true);
    }

    fn invoke(&mut self, op: &Op) {
        let debit = op.value.as_ref().and_then(debit_of);
        let Some(job) = op.job.or(debit.map(|debit| debit.invoice)) else { return };
        self.jobs.entry(job).or_default();
        let request = Request { job, debit: debit.map(|debit| debit.id) };
        if matches!(op.f, F::Write | F::Charge) && self.open.insert(op.op, request).is_none() {
            self.change(job, |job| job.unknown += 1);
        }
    }

    fn acknowledge(&mut self, op: &Op, debits: ListId, lists: &DebitLists) {
        match (op.f, &op.value) {
            (F::Write | F::Charge, _) => {
                if let Some(Request { job, .. }) = self.open.remove(&op.op) {
                    self.finish(job);
                }
            }
            (F::Read, Some(Value::Charged(charged))) if !charged.debits.is_empty() => {
                self.finish(charged.invoice);
            }
            (F::Read, Some(Value::Record(_))) if !self.unknown.is_empty() => {
                // A scan of the whole ledger at each read would be quadratic. A match is new only if the debit is
                // new to the ledger, or newly indeterminate.
                let mut candidates = self.searched.change_to(debits, lists).added;
                candidates.append(&mut self.newly_unknown);
                for debit in candidates {
                    if self.searched.contains(debit)
                        && let Some(job) = self.unknown.remove(&debit)
                    {
                        self.finish(job);
                    }
                }
            }
            _ => {}
        }
    }

    fn finish(&mut self, job: JobId) {
        self.change(job, |job| job.is_finished = true);
    }

    /// Changes a job, and keeps the tally in step with it.
    fn change(&mut self, job: JobId, change: impl FnOnce(&mut Job)) {
        let job = self.jobs.entry(job).or_default();
        self.counts.forget(*job);
        change(job);
        self.counts.count(*job);
    }
}

impl Job {
    fn is_unknown(self) -> bool {
        !self.is_finished && self.unknown > 0
    }

    fn is_touched(self) -> bool {
        self.was_begun || self.is_finished || self.unknown > 0
    }

    fn is_given_up(self) -> bool {
        self.is_unknown() || (!self.is_finished && self.was_given_up)
    }
}

impl Tally {
    fn count(&mut self, job: Job) {
        self.touched += u64::from(job.is_touched());
        self.finished += u64::from(job.is_finished);
        self.unknown += u64::from(job.is_unknown());
        self.given_up += u64::from(job.is_given_up());
    }

    fn forget(&mut self, job: Job) {
        self.touched -= u64::from(job.is_touched());
        self.finished -= u64::from(job.is_finished);
        self.unknown -= u64::from(job.is_unknown());
        self.given_up -= u64::from(job.is_given_up());
    }
}
