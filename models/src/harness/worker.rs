//! The program of a worker: its jobs one after the other, each under the lock.
//!
//! 1. Take the lock.
//! 2. Read what the job needs, and look whether somebody has done it.
//! 3. Work.
//! 4. Look whether the lock is still held.
//! 5. Write.
//! 6. Give the lock back.
//!
//! A job that is certainly not done is tried again; one of which nobody knows is left alone, and so is the lock, unless
//! the worker knows better (`worker/retry.rs`).
//! Scheduled tasks and batches go another way to the lock: `worker/schedule.rs`, `worker/batch.rs`.

mod batch;
mod retry;
mod schedule;

use std::rc::Rc;
use std::time::Duration;

use fencepost_checker::history::{
    Begin, CeaseReason, Debit, Event, F, GiveUp, GiveUpReason, JobId, LossReason, Op, OpId, RefuseReason,
    RestartPolicy, Value,
};
use fencepost_sim::Node;

pub(crate) use batch::Backlog;

use crate::base::rpc::{NoReply, Rpc, Traced};
use crate::client::journal::Journal;
use crate::client::ledger::{LedgerClient, Refusal};
use crate::client::lock::{NotGranted, Slip};
use crate::client::retry::RetryBudget;
use crate::client::session::{Held, Session};
use crate::harness::config::RunConfig;
use crate::harness::erased::AnyLock;
use crate::recording::recorder::Scribe;
use crate::resources::downstream::{self, Finished, Task};
use crate::workload::Pace;

/// How long a few lines of code take: the least time at a work point.
const A_FEW_LINES: Duration = Duration::from_micros(20);

/// Why a job is not done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Undone {
    /// It may be tried again under another grant.
    Again,
    /// The same, because a service did not answer.
    NoAnswer,
    /// Nobody knows whether it is done after all, so it is not tried again.
    Unknown,
}

/// One start of a worker: what it knows until its process dies, and what outlives that.
pub(crate) struct Worker {
    node: Node,
    scribe: Scribe,
    config: Rc<RunConfig>,
    /// Kept outside of the process: a restarted worker goes on where it was.
    journal: Rc<Journal>,
    /// What all workers have to do together, if they share a list.
    backlog: Rc<Backlog>,
    // Connections are closed in this order when the worker is done.
    ledger: LedgerClient,
    downstream: Rpc<Traced<Task>, Finished>,
    session: Rc<Session<AnyLock>>,
}

impl Worker {
    pub(crate) fn new(
        node: Node,
        scribe: Scribe,
        session: Rc<Session<AnyLock>>,
        config: Rc<RunConfig>,
        (journal, backlog): (Rc<Journal>, Rc<Backlog>),
    ) -> Self {
        let ledger = LedgerClient::with_journal(&node, &scribe, &config, &journal);
        let (server, timeout) = (node.lookup("downstream"), config.call_timeout());
        let downstream = Rpc::new(&node, server, downstream::SERVICE, timeout);
        Worker { node, scribe, config, journal, backlog, session, ledger, downstream }
    }

    /// Works until it has been through all jobs.
    pub(crate) async fn run(self) {
        match self.config.workload.pace {
            Pace::OneAfterTheOther => self.work_through().await,
            Pace::AtEachTick => self.keep_schedule().await,
            Pace::FromAList => self.work_off_list().await,
        }
    }

    async fn work_through(&self) {
        if self.config.restart == RestartPolicy::Forget && self.journal.unanswered().is_some() {
            self.journal.close();
        }
        while let Some(job) = self.journal.job() {
            if let Err(reason) = self.see_through(job).await {
                self.scribe.record(Event::GiveUp(GiveUp { worker: self.scribe.worker(), job, reason }));
                self.journal.close();
            }
        }
    }

    /// Tries a job, each time under another grant, until it is done, nobody can know whether it is, or the
    /// worker gives it up.
    async fn see_through(&self, job: JobId) -> Result<(), GiveUpReason> {
        let budget = RetryBudget::new(&self.node, self.config.give_up_after);
        for _ in 0..self.config.attempts {
            // Between jobs, as between attempts: others get their turn.
            let delay = self.node.draw_duration(self.config.retry.clone());
            self.node.sleep(budget.backoff(delay)).await;
            let early = self.read_first(job).await;
            let held = self.session.acquire(job).await.map_err(|not_granted| match not_granted {
                NotGranted::NoReply(_) => GiveUpReason::NoAnswer,
                NotGranted::Refused(_) => GiveUpReason::Refused,
            })?;
            let outcome = self.perform(&held, job, early).await;
            // First of all: a process that dies while it gives the lock back is through with the job all the same.
            if matches!(outcome, Ok(()) | Err(Undone::Unknown)) {
                self.journal.close();
            }
            self.leave(&held, outcome).await;
            match outcome {
                Ok(()) | Err(Undone::Unknown) => return Ok(()),
                Err(Undone::Again) => budget.record_response(),
                Err(Undone::NoAnswer) if budget.record_no_response() => return Err(GiveUpReason::NoAnswer),
                Err(Undone::NoAnswer) => {}
            }
        }
        Err(GiveUpReason::Attempts)
    }

    /// Gives the lock back, unless the worker has stopped acting on it already.
    async fn leave(&self, held: &Held<AnyLock>, outcome: Result<(), Undone>) {
        match outcome {
            // The lock must run out: what was sent under it may still arrive.
            Err(Undone::Unknown) => held.cease(CeaseReason::UnknownOutcome),
            _ if held.is_over() => {}
            // What came of it is in the records.
            _ => drop(held.release().await),
        }
    }

    /// What a worker knows before it has the lock, if it is one that looks too early. A resource that wants to see a token tells it
    /// nothing.
    async fn read_first(&self, job: JobId) -> Option<Value> {
        let question = self.config.workload.steps.question(false);
        let question = question.filter(|_| self.config.lock.slip == Some(Slip::ReadsFirst))?;
        self.ledger.read_unlocked(job, question).await.ok()
    }

    /// The critical section, with what the worker has read before it. Unless the job is done, the worker may have stopped acting on the lock already.
    async fn perform(&self, held: &Held<AnyLock>, job: JobId, early: Option<Value>) -> Result<(), Undone> {
        let steps = self.config.workload.steps;
        let repeats = self.repeats();
        let looks_first = repeats.is_none() && (self.config.workload.shares_jobs || self.must_ask());
        if !looks_first {
            self.begin(held, job);
        }
        let answer = match steps.question(repeats.is_some()) {
            None => None,
            Some(_) if early.is_some() => early,
            Some(question) => match self.ledger.read(held, job, question).await {
                Ok(answer) => Some(answer),
                Err(refusal) => return after_refusal(held, refusal, false),
            },
        };
        if looks_first {
            if answer.as_ref().is_some_and(|answer| steps.is_done(answer, &self.journal)) {
                return Ok(());
            }
            self.begin(held, job);
        }
        self.work(held, job).await?;
        self.pass_check(held).await.ok_or(Undone::Again)?;
        if repeats.is_some() {
            self.journal.forget();
        }
        let change = self.change(job, answer.as_ref());
        match self.ledger.change(held, job, change.clone(), repeats).await {
            Ok(()) => Ok(()),
            Err(refusal) if self.sends_again(refusal) => self.send_again(held, job, change).await,
            Err(refusal) => after_refusal(held, refusal, true),
        }
    }

    /// What the worker writes for a job that it has read this for.
    fn change(&self, job: JobId, answer: Option<&Value>) -> Value {
        let id = self.scribe.recorder().next_debit();
        self.config.workload.steps.change(answer, Debit { id, invoice: job, amount: self.config.amount })
    }

    /// Whether the worker must look first: an earlier process of it may have done the job.
    fn must_ask(&self) -> bool {
        self.config.restart == RestartPolicy::Ask && self.journal.unanswered().is_some()
    }

    /// The operation of unknown outcome that the worker is about to repeat, having not looked what became
    /// of it.
    fn repeats(&self) -> Option<OpId> {
        self.journal.unanswered().filter(|_| self.config.restart == RestartPolicy::Redo)
    }

    fn begin(&self, held: &Held<AnyLock>, job: JobId) {
        let begin = Begin { worker: self.scribe.worker(), job, hold: Some(held.hold()) };
        self.scribe.record(Event::Begin(begin));
    }

    async fn work(&self, held: &Held<AnyLock>, job: JobId) -> Result<(), Undone> {
        let takes = self.node.draw_duration(self.config.work.clone());
        if !self.config.workload.calls_downstream {
            return held.guard(self.node.work("work", takes)).await.ok_or(Undone::Again);
        }
        let call = async {
            self.node.work("work", A_FEW_LINES).await;
            self.call_downstream(held, job, takes).await
        };
        held.guard(call).await.ok_or(Undone::Again)?.map_err(|_| Undone::NoAnswer)
    }

    /// Lets the slow service work for a job.
    async fn call_downstream(
        &self,
        held: &Held<AnyLock>,
        job: JobId,
        takes: Duration,
    ) -> Result<(), NoReply> {
        let (hold, worker) = (Some(held.hold()), self.scribe.worker());
        let op = Op { hold, job: Some(job), ..self.scribe.operation(F::Call) };
        self.scribe.record(Event::Invoke(op.clone()));
        let outcome = self.downstream.call(Traced { op: op.op, worker, hold, request: Task { takes } }).await;
        match outcome {
            Ok(_) => self.scribe.record(Event::Ok(self.scribe.completion(&op))),
            Err(no_reply) => self.scribe.record_no_reply(&op, no_reply),
        }
        outcome.map(|_| ())
    }

    /// Passes the points at which real code could be stopped between its work and its write, with the check
    /// between them. Nothing comes out if the worker must stop.
    async fn pass_check(&self, held: &Held<AnyLock>) -> Option<()> {
        held.guard(self.node.work("before-check", A_FEW_LINES)).await?;
        if !held.check().await {
            return None;
        }
        // No time passes here unless somebody makes it pass: the write is the very next thing.
        held.guard(self.node.point("before-write")).await
    }
}

/// What a refusal means for the job: a stale token is news about the lock, too.
fn after_refusal(held: &Held<AnyLock>, refusal: Refusal, is_write: bool) -> Result<(), Undone> {
    Err(match refusal {
        Refusal::Refused(RefuseReason::StaleToken) => {
            held.learn_loss(LossReason::StaleToken);
            Undone::Again
        }
        Refusal::Refused(RefuseReason::DuplicateKey) => return Ok(()),
        Refusal::Refused(_) => Undone::Again,
        Refusal::Unknown(no_reply) if is_write && !no_reply.is_certain() => Undone::Unknown,
        Refusal::Unknown(no_reply) if no_reply.is_silence() => Undone::NoAnswer,
        Refusal::Unknown(_) => Undone::Again,
    })
}
