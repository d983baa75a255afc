//! Retries with exponential backoff, and polling for a lock.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_sim::Node;

use crate::base::rpc::NoReply;
use crate::client::lock::{Grant, Lock, NotGranted, RequestContext};
use crate::recording::lull::Lull;

const MAX_DOUBLINGS: u32 = 5;
/// Caps the backoff, so that a client notices a recovered service soon, even if it must try each server in turn.
const MAX_BACKOFF: Duration = Duration::from_secs(10);

/// Limits how long a client retries an unresponsive service.
#[derive(Debug)]
pub(crate) struct RetryBudget {
    node: Node,
    limit: Duration,
    /// The monotonic time of the first failure since the last response.
    since_ns: Cell<Option<u64>>,
    failures: Cell<u32>,
}

impl RetryBudget {
    /// Creates a budget that is exhausted after `limit` without a response.
    pub fn new(node: &Node, limit: Duration) -> Self {
        RetryBudget { node: node.clone(), limit, since_ns: Cell::new(None), failures: Cell::new(0) }
    }

    /// Records a response, which resets the budget and the backoff.
    pub fn record_response(&self) {
        self.since_ns.set(None);
        self.failures.set(0);
    }

    /// Records a missing response. Returns `true` if the budget is exhausted.
    pub fn record_no_response(&self) -> bool {
        let now_ns = self.node.monotonic_ns();
        let since_ns = self.since_ns.get().unwrap_or(now_ns);
        self.since_ns.set(Some(since_ns));
        self.failures.set(self.failures.get().saturating_add(1));
        Duration::from_nanos(now_ns - since_ns) >= self.limit
    }

    /// Returns the time for which the client can skip its retries, in an outage that has outlasted every timer of TCP.
    fn rest(&self, lull: &Lull) -> Option<Duration> {
        let failing = Duration::from_nanos(self.node.monotonic_ns() - self.since_ns.get()?);
        Some(
            lull.rest_after_failures(failing, lull.unaided_recovery())?
                .min(self.limit.saturating_sub(failing)),
        )
    }

    /// Returns `delay`, doubled for each consecutive missing response, up to a factor of 32 and to 10 s.
    pub fn backoff(&self, delay: Duration) -> Duration {
        delay.saturating_mul(1 << self.failures.get().min(MAX_DOUBLINGS)).min(MAX_BACKOFF.max(delay))
    }
}

/// Polls for a lock until it is granted.
#[derive(Debug)]
pub(crate) struct Attempts {
    budget: RetryBudget,
    delay: RangeInclusive<Duration>,
    /// The current attempt, counted from 1.
    number: u32,
    backs_off: bool,
    /// The error to report on giving up. Indeterminate failures take precedence over definite ones.
    error: NoReply,
}

impl Attempts {
    /// Creates a poller that waits for `delay` between attempts and gives up after `budget` without a response.
    pub fn new(node: &Node, delay: RangeInclusive<Duration>, budget: Duration) -> Self {
        Attempts {
            budget: RetryBudget::new(node, budget),
            delay,
            number: 1,
            backs_off: true,
            error: NoReply::NotSent,
        }
    }

    /// Keeps the same delay after a missing response.
    pub(crate) fn without_backoff(self) -> Self {
        Attempts { backs_off: false, ..self }
    }

    /// Calls [`Lock::try_acquire`] until it succeeds. Switches to a new hold after a missing response, because
    /// the previous one may still be granted.
    ///
    /// # Errors
    /// Fails if the service refuses or the retry budget is exhausted.
    pub async fn until_granted<L: Lock>(
        self,
        lock: &L,
        context: &mut RequestContext,
    ) -> Result<Grant<L::Access>, NotGranted> {
        self.until(context, async |context| lock.try_acquire(context).await).await
    }

    /// Calls `attempt` until it returns a grant, like [`until_granted`](Self::until_granted).
    ///
    /// # Errors
    /// Fails if the service refuses or the retry budget is exhausted.
    pub async fn until<W>(
        mut self,
        context: &mut RequestContext,
        attempt: impl AsyncFn(&mut RequestContext) -> Result<Option<Grant<W>>, NotGranted>,
    ) -> Result<Grant<W>, NotGranted> {
        loop {
            let poll = context.begin_poll();
            match attempt(context).await {
                Ok(Some(grant)) => {
                    let attempts = (self.number - 1).saturating_add(grant.attempts);
                    return Ok(Grant { attempts, ..grant });
                }
                Ok(None) => {
                    self.budget.record_response();
                    let took = context.lull().record_refusal(poll, &self.delay);
                    self.random_delay().await;
                    let node = &self.budget.node;
                    if let Some(took) = took {
                        let sleep = context.lull().skip_while_occupied(
                            node,
                            (poll, took),
                            &self.delay,
                            context.lease,
                        );
                        // Boxed, because its state would enlarge the future of every acquire.
                        let skipped = Box::pin(sleep).await;
                        self.number = self.number.saturating_add(skipped);
                        if skipped > 0 {
                            continue;
                        }
                    }
                    context.skip_idle_polls(node, *self.delay.end()).await;
                    continue;
                }
                Err(NotGranted::NoReply(no_reply)) => {
                    self.record_no_response(no_reply)?;
                    if no_reply.is_silence() {
                        context.use_another_hold();
                    }
                }
                Err(refused) => return Err(refused),
            }
            if let Some(rest) = self.budget.rest(context.lull()) {
                Box::pin(context.lull().rest_until_change(self.budget.node.sleep(rest))).await;
            }
            self.random_delay().await;
        }
    }

    fn record_no_response(&mut self, no_reply: NoReply) -> Result<(), NoReply> {
        if self.error.is_definite() || !no_reply.is_definite() {
            self.error = no_reply;
        }
        if self.budget.record_no_response() { Err(self.error) } else { Ok(()) }
    }

    fn random_delay(&mut self) -> impl Future<Output = ()> + use<> {
        self.number = self.number.saturating_add(1);
        let delay = self.budget.node.draw_duration(self.delay.clone());
        self.budget.node.sleep(if self.backs_off { self.budget.backoff(delay) } else { delay })
    }
}
