//! What a worker does, while it has the lock, after a write or charge without an answer. Nobody knows whether that was carried
//! out, or still will be.
//!
//! - `never`: it leaves the job alone, and lets the lock run out.
//! - `identical`: it sends the same request again.
//! - `recompute`: it reads again, and unless the job is done by then, it sends a new request. Both may be carried out.
//!
//! Whatever it sends, it first looks whether it still holds the lock.

use fencepost_checker::history::{JobId, LossReason, RefuseReason, RetryPolicy, Value};

use super::{Undone, Worker};
use crate::client::ledger::Refusal;
use crate::client::retry::RetryBudget;
use crate::client::session::Held;
use crate::harness::erased::AnyLock;

impl Worker {
    /// Whether the worker tries once more under the same grant.
    pub(super) fn sends_again(&self, refusal: Refusal) -> bool {
        let is_unknown = matches!(refusal, Refusal::Unknown(no_reply) if !no_reply.is_certain());
        is_unknown && self.config.retry_writes != RetryPolicy::Never
    }

    /// Tries again until there is an answer, the lock is over, or the worker has no patience left.
    pub(super) async fn send_again(
        &self,
        held: &Held<AnyLock>,
        job: JobId,
        mut change: Value,
    ) -> Result<(), Undone> {
        let budget = RetryBudget::new(&self.node, self.config.give_up_after);
        while !budget.record_no_response() {
            match self.send_once_more(held, job, &mut change).await {
                Some(Ok(()) | Err(Refusal::Refused(RefuseReason::DuplicateKey))) => return Ok(()),
                Some(Err(Refusal::Unknown(_))) => {}
                Some(Err(Refusal::Refused(reason))) => {
                    if reason == RefuseReason::StaleToken {
                        held.learn_loss(LossReason::StaleToken);
                    }
                    break;
                }
                None => break,
            }
            let delay = self.node.draw_duration(self.config.retry.clone());
            self.node.sleep(budget.backoff(delay)).await;
        }
        // This one may be refused: of the first one nobody knows.
        Err(Undone::Unknown)
    }

    /// Nothing comes out if the worker must stop.
    async fn send_once_more(
        &self,
        held: &Held<AnyLock>,
        job: JobId,
        change: &mut Value,
    ) -> Option<Result<(), Refusal>> {
        if self.config.retry_writes == RetryPolicy::Recompute {
            held.begin_anew();
            let steps = self.config.workload.steps;
            let answer = match steps.question(false) {
                None => None,
                Some(question) => match self.ledger.read(held, job, question).await {
                    Ok(answer) if steps.is_done(&answer, &self.journal) => return Some(Ok(())),
                    Ok(answer) => Some(answer),
                    Err(refusal) => return Some(Err(refusal)),
                },
            };
            *change = self.change(job, answer.as_ref());
        }
        self.pass_check(held).await?;
        Some(self.ledger.change(held, job, change.clone(), self.journal.unanswered()).await)
    }
}
