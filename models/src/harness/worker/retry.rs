//! Retries of an indeterminate write or charge under the same grant. The policies are:
//!
//! - `never`: abandon the job and let the lock expire.
//! - `identical`: resend the same request.
//! - `recompute`: read again and, unless the job is done, send a new request. Both requests may take effect.
//!
//! The worker performs its lease check before every retried read or write.

use fencepost_checker::history::{JobId, LossReason, RefuseReason, RetryPolicy, Value};

use super::{JobError, Worker};
use crate::client::ledger::Refusal;
use crate::client::retry::RetryBudget;
use crate::client::session::Held;
use crate::harness::erased::AnyLock;

impl Worker {
    /// Returns `true` if the worker should retry under the same grant.
    pub(super) fn should_resend(&self, refusal: Refusal) -> bool {
        let is_unknown = matches!(refusal, Refusal::Unknown(no_reply) if !no_reply.is_definite());
        is_unknown && self.config.retry_writes != RetryPolicy::Never
    }

    /// Retries until the ledger responds, the lease check fails or the retry budget is exhausted.
    pub(super) async fn resend(
        &self,
        held: &Held<AnyLock>,
        job: JobId,
        mut change: Value,
    ) -> Result<(), JobError> {
        let budget = RetryBudget::new(&self.node, self.config.give_up_after);
        while !budget.record_no_response() {
            match self.resend_once(held, job, &mut change).await {
                Some(Ok(()) | Err(Refusal::Rejected(RefuseReason::DuplicateKey))) => return Ok(()),
                Some(Err(Refusal::Unknown(_))) => {}
                Some(Err(Refusal::Rejected(reason))) => {
                    if reason == RefuseReason::StaleToken {
                        held.learn_loss(LossReason::StaleToken);
                    }
                    break;
                }
                None => break,
            }
            let delay = self.node.draw_duration(self.config.retry.clone());
            held.guard(self.node.sleep(budget.backoff(delay))).await.ok_or(JobError::Unknown)?;
        }
        // Even if the retry was rejected, the original request remains indeterminate.
        Err(JobError::Unknown)
    }

    /// Retries once. Returns `None` if the worker must stop.
    async fn resend_once(
        &self,
        held: &Held<AnyLock>,
        job: JobId,
        change: &mut Value,
    ) -> Option<Result<(), Refusal>> {
        if self.config.retry_writes == RetryPolicy::Recompute {
            held.check().await.then_some(())?;
            held.next_serial();
            let steps = self.config.workload.steps;
            let response = match steps.query(false) {
                None => None,
                Some(query) => match self.ledger.read(held, job, query).await {
                    Ok(response) if steps.is_done(&response, &self.journal) => return Some(Ok(())),
                    Ok(response) => Some(response),
                    Err(refusal) => return Some(Err(refusal)),
                },
            };
            *change = self.change(job, response.as_ref());
        }
        self.pass_check(held).await?;
        Some(self.ledger.change(held, job, change.clone(), self.journal.last_pending()).await)
    }
}
