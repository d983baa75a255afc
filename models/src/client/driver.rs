//! The layer between a lock library and its connection, which resends and queues requests as the
//! [`RequestPolicy`] says.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use fencepost_sim::Node;
use futures_channel::oneshot;

use crate::base::policy::{Backoff, Reconnect, RequestPolicy, Resends};
use crate::base::rpc::NoReply;
use crate::harness::config::RunConfig;
use crate::recording::notes::{Note, note};

/// The requests that a connection carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Traffic {
    /// Acquires and releases.
    Foreground,
    /// Renewals.
    Renewals,
}

/// The state of one connection's driver.
#[derive(Debug)]
pub(crate) struct Driver {
    node: Node,
    policy: RequestPolicy,
    traffic: Traffic,
    timeout: Duration,
    /// Recognises the errors with which a server asks to be tried again later.
    is_transient: fn(&str) -> bool,
    /// The number of consecutive attempts without a response.
    failures: Cell<u32>,
    /// Completes when the last request in the queue is done.
    tail: RefCell<Option<oneshot::Receiver<()>>>,
}

/// The response to the last attempt at a request.
#[derive(Debug)]
pub(crate) struct Answered<T> {
    pub(crate) response: T,
    /// Whether an earlier attempt may have been executed too.
    pub(crate) may_be_repeat: bool,
}

impl Driver {
    pub(crate) fn new(
        node: &Node,
        config: &RunConfig,
        traffic: Traffic,
        is_transient: fn(&str) -> bool,
    ) -> Self {
        Driver {
            node: node.clone(),
            policy: config.request_policy(),
            traffic,
            timeout: config.request_timeout(),
            is_transient,
            failures: Cell::new(0),
            tail: RefCell::new(None),
        }
    }

    /// Returns `true` if the client notices a closed connection before it sends a request.
    pub(crate) fn checks_connection(&self) -> bool {
        self.policy.reconnect != Reconnect::AfterFailure
    }

    /// Returns `true` if the real driver writes a request without waiting for earlier responses. The model sends it
    /// after them.
    pub(crate) fn pipelines(&self) -> bool {
        matches!(self.policy.reconnect, Reconnect::Queues(_) | Reconnect::Replays(_))
    }

    /// Returns `true` if the last attempt got no response, which cost the client its connection.
    pub(crate) fn has_failed(&self) -> bool {
        self.failures.get() > 0
    }

    /// Calls `attempt` until it gets a response or the policy allows no further resend. No resend starts after the
    /// monotonic time `until_ns`.
    ///
    /// # Errors
    /// Returns the last failure, or an earlier one if that leaves the outcome indeterminate.
    pub(crate) async fn send<T>(
        &self,
        until_ns: u64,
        attempt: impl AsyncFn() -> Result<T, NoReply>,
    ) -> Result<Answered<T>, NoReply> {
        let indeterminate = Cell::new(None);
        let observed = async || {
            let outcome = attempt().await;
            let silence = outcome.as_ref().err().copied().filter(|failure| failure.is_silence());
            self.failures.set(silence.map_or(0, |_| self.failures.get().saturating_add(1)));
            indeterminate.set(silence.filter(|failure| !failure.is_definite()).or(indeterminate.get()));
            outcome
        };
        let mut resent = 0;
        loop {
            let outcome = match self.policy.reconnect {
                // Few libraries queue, and the state of a queue would enlarge the future of every request.
                Reconnect::Queues(backoff) | Reconnect::Replays(backoff) => {
                    Box::pin(self.queue(backoff, &observed)).await
                }
                _ => observed().await,
            };
            let no_reply = match outcome {
                Ok(response) => {
                    return Ok(Answered { response, may_be_repeat: indeterminate.get().is_some() });
                }
                Err(no_reply) => no_reply,
            };
            match self.resend_delay(no_reply, resent) {
                Some(delay) if self.node.monotonic_ns() + (delay.as_nanos() as u64) < until_ns => {
                    self.node.sleep(delay).await;
                }
                _ => return Err(indeterminate.get().unwrap_or(no_reply)),
            }
            if no_reply.is_silence() {
                note(&self.node, Note::Resend);
            }
            resent += 1;
        }
    }

    /// Draws the delay before a request that has been `resent` times is sent again. Returns `None` if it is not.
    fn resend_delay(&self, no_reply: NoReply, resent: u32) -> Option<Duration> {
        let (count, backoff) = match self.policy.resends {
            _ if matches!(no_reply, NoReply::Error(error) if !(self.is_transient)(error)) => return None,
            Resends::Never | Resends::Application => return None,
            Resends::Renewals(..) if self.traffic != Traffic::Renewals && !no_reply.is_definite() => {
                return None;
            }
            Resends::All(count, backoff) | Resends::Renewals(count, backoff) => (count, backoff),
        };
        (resent < count).then(|| self.node.draw_duration(backoff.delay(resent)))
    }

    /// Waits for the earlier requests, then reconnects until `attempt` gets through or the request times out.
    async fn queue<T>(
        &self,
        backoff: Backoff,
        attempt: &impl AsyncFn() -> Result<T, NoReply>,
    ) -> Result<T, NoReply> {
        let (_done, next) = oneshot::channel();
        let previous = self.tail.replace(Some(next));
        let replays = matches!(self.policy.reconnect, Reconnect::Replays(_));
        let in_turn = async {
            if let Some(previous) = previous {
                // Dropping the sender is the signal.
                let _ = previous.await;
            }
            loop {
                match attempt().await {
                    Err(NoReply::NotSent) => {}
                    Err(NoReply::Disconnected) if replays => {}
                    outcome => return outcome,
                }
                self.node.sleep(self.node.draw_duration(backoff.delay(self.failures.get() - 1))).await;
            }
        };
        self.node.timeout(self.timeout, in_turn).await.unwrap_or(Err(NoReply::TimedOut))
    }
}
