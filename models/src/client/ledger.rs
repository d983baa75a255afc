//! What a worker does with the ledger, recorded.

use std::rc::Rc;

use fencepost_checker::history::{Event, F, FenceMode, JobId, Op, OpId, RefuseReason, ResourceId, Value};
use fencepost_sim::Node;

use crate::base::rpc::{NoReply, Rpc, Traced};
use crate::client::journal::Journal;
use crate::client::lock::Lock;
use crate::client::session::Held;
use crate::harness::config::RunConfig;
use crate::recording::recorder::Scribe;
use crate::resources::access::{Door, OwnConnection, Way};
use crate::resources::ledger::{Request, Response, SERVICE};

/// A worker's connection to the ledger.
#[derive(Debug)]
pub struct LedgerClient {
    door: Door,
    scribe: Scribe,
    journal: Rc<Journal>,
    fence: FenceMode,
}

/// What a worker wants to know of the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// All of it: the answer is a [`Value::Record`].
    Record,
    /// Whether the job is an invoice that was charged: the answer is a [`Value::Charged`].
    IsCharged,
}

impl Question {
    fn asked(self, job: JobId, token: Option<u64>, serial: u64) -> Request {
        match self {
            Question::Record => Request::Read { token, serial },
            Question::IsCharged => Request::Charged { token, serial, invoice: job },
        }
    }
}

/// Why a request to the ledger did not do what it should.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The ledger refused it: certainly not done.
    Refused(RefuseReason),
    /// Nobody knows whether it was done, or will be.
    Unknown(NoReply),
}

impl LedgerClient {
    /// A connection of a worker that runs on `node`.
    pub(crate) fn with_journal(
        node: &Node,
        scribe: &Scribe,
        config: &RunConfig,
        journal: &Rc<Journal>,
    ) -> Self {
        LedgerClient {
            door: Rpc::new(node, node.lookup("ledger"), SERVICE, config.timeout),
            scribe: scribe.clone(),
            journal: journal.clone(),
            fence: config.fence,
        }
    }

    /// Reads what a job needs.
    ///
    /// # Errors
    /// [`Refusal`].
    pub async fn read<L: Lock>(
        &self,
        held: &Held<L>,
        job: JobId,
        question: Question,
    ) -> Result<Value, Refusal> {
        // Reads show the token only to a fence that looks at it there.
        let token = held.token().filter(|_| self.fence.promise().compares_tokens(true));
        let op = Op { token, ..self.operation(F::Read, held, job) };
        let answer = self.call(held.way(), &op, question.asked(job, token, held.serial())).await?;
        Ok(self.record_answer(&op, answer))
    }

    /// The same without a lock.
    ///
    /// # Errors
    /// [`Refusal`].
    pub async fn read_unlocked(&self, job: JobId, question: Question) -> Result<Value, Refusal> {
        let op = Op { resource: Some(ResourceId(0)), job: Some(job), ..self.scribe.operation(F::Read) };
        let answer = self.call(&OwnConnection, &op, question.asked(job, None, 0)).await?;
        Ok(self.record_answer(&op, answer))
    }

    fn record_answer(&self, op: &Op, answer: Response) -> Value {
        let answer = match answer {
            Response::Record(record) => Value::Record(record),
            Response::Charged(charged) => Value::Charged(charged),
            other => unreachable!("the ledger answered a question with {other:?}"),
        };
        self.complete(op, Some(answer.clone()));
        answer
    }

    /// Writes or charges; `retry_of` is the operation of unknown outcome that this repeats. The journal knows
    /// of it before anybody else does.
    ///
    /// # Errors
    /// [`Refusal`].
    pub async fn change<L: Lock>(
        &self,
        held: &Held<L>,
        job: JobId,
        change: Value,
        retry_of: Option<OpId>,
    ) -> Result<(), Refusal> {
        let (token, serial) = (held.token(), held.serial());
        let value = Some(change.clone());
        let (f, debit, key, request) = match change {
            Value::Write(write) => {
                let debit = write.debit.id;
                (F::Write, debit, None, Request::Write { token, serial, write, only_if_unchanged: false })
            }
            Value::Charge(charge) => {
                let key = self.fence.promise().keys.then_some(job.0);
                (F::Charge, charge.debit.id, key, Request::Charge { token, serial, charge, key })
            }
            Value::Record(_) | Value::Charged(_) => unreachable!("an answer changes nothing"),
        };
        let op = Op { token, value, idempotency_key: key, retry_of, ..self.operation(f, held, job) };
        self.journal.sending(&op, debit);
        let outcome = self.call(held.way(), &op, request).await;
        if let Err(Refusal::Refused(_) | Refusal::Unknown(NoReply::NotSent)) = outcome {
            self.journal.was_refused(op.op);
        }
        outcome?;
        if held.way().counts_at_release() {
            let no_reply = match held.release().await {
                Ok(true) => None,
                Ok(false) => Some(NoReply::Error("the transaction was rolled back")),
                Err(no_reply) => Some(no_reply),
            };
            if let Some(no_reply) = no_reply {
                if no_reply.is_certain() {
                    self.journal.was_refused(op.op);
                }
                self.scribe.record_no_reply(&op, no_reply);
                return Err(Refusal::Unknown(no_reply));
            }
        }
        self.complete(&op, None);
        Ok(())
    }

    fn operation<L: Lock>(&self, f: F, held: &Held<L>, job: JobId) -> Op {
        Op {
            resource: Some(ResourceId(0)),
            hold: Some(held.hold()),
            job: Some(job),
            ..self.scribe.operation(f)
        }
    }

    /// Sends a request; records its invocation, and its completion unless it succeeded.
    async fn call(&self, way: &impl Way, op: &Op, request: Request) -> Result<Response, Refusal> {
        self.scribe.record(Event::Invoke(op.clone()));
        let traced = Traced { op: op.op, worker: self.scribe.worker(), hold: op.hold, request };
        match way.call(&self.door, traced).await {
            Ok(Response::Refused(reason)) => {
                let error = Some(message(reason).to_owned());
                self.scribe.record(Event::Fail(Op { error, ..self.scribe.completion(op) }));
                Err(Refusal::Refused(reason))
            }
            Ok(response) => Ok(response),
            Err(no_reply) => {
                self.scribe.record_no_reply(op, no_reply);
                Err(Refusal::Unknown(no_reply))
            }
        }
    }

    fn complete(&self, op: &Op, value: Option<Value>) {
        self.scribe.record(Event::Ok(Op { value, ..self.scribe.completion(op) }));
    }
}

/// What a client would log.
fn message(reason: RefuseReason) -> &'static str {
    match reason {
        RefuseReason::StaleToken => "stale token",
        RefuseReason::Overtaken => "overtaken by a newer request",
        RefuseReason::NoToken => "no token",
        RefuseReason::VersionMismatch => "the version has changed",
        RefuseReason::DuplicateKey => "already charged",
    }
}
