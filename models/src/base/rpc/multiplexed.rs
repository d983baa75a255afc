//! Calls on a connection that outlasts a timeout.
//!
//! The driver fails the request, and discards its response if that arrives after all. If the server's host is gone, every
//! later request goes the same way until the kernel stops retransmitting, after about 15 minutes.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Message};

use super::{NoReply, Replied, Rpc};
use crate::base::policy::Multiplexing;

/// The requests that a connection has carried.
#[derive(Debug)]
pub(super) struct Pipeline {
    rules: Multiplexing,
    /// The number of responses that are outstanding, including those to abandoned requests.
    unanswered: Cell<u32>,
    /// The monotonic time of the last response, or of the handshake.
    heard_ns: Cell<u64>,
}

impl Pipeline {
    pub(super) fn new(rules: Multiplexing) -> Self {
        Pipeline { rules, unanswered: Cell::new(0), heard_ns: Cell::new(0) }
    }
}

impl<Out: Message, In: Message> Rpc<Out, In> {
    /// Sends a request behind the abandoned ones, and waits for its response. Calls must not overlap.
    pub(super) async fn call_multiplexed(
        &self,
        pipeline: &Pipeline,
        request: Out,
    ) -> Result<Replied<In>, NoReply> {
        let sent_ns = self.node.monotonic_ns();
        let connection = self.kept_connection(pipeline).await?;
        connection.send(request);
        self.in_flight.replace(Rc::downgrade(&connection));
        pipeline.unanswered.set(pipeline.unanswered.get() + 1);
        let last_response = async {
            loop {
                let reply = connection.recv().await.map_err(|_| NoReply::Disconnected)?;
                pipeline.heard_ns.set(self.node.monotonic_ns());
                pipeline.unanswered.set(pipeline.unanswered.get() - 1);
                if pipeline.unanswered.get() == 0 {
                    return Ok(reply);
                }
            }
        };
        let reply = self.node.timeout(self.timeout, last_response).await.unwrap_or(Err(NoReply::TimedOut))?;
        self.stop_probing(&connection);
        Ok(Replied { reply, sent_ns })
    }

    /// Returns the connection, after replacing one that has ended or on which the driver gives up.
    async fn kept_connection(&self, pipeline: &Pipeline) -> Result<Rc<Connection<Out, In>>, NoReply> {
        let Pipeline { rules, unanswered, heard_ns } = pipeline;
        let silence = Duration::from_nanos(self.node.monotonic_ns() - heard_ns.get());
        if unanswered.get() > 0 && rules.silent_timeouts.is_some_and(|count| silence > self.timeout * count) {
            self.disconnect();
        }
        self.replace_ended();
        if self.connection.borrow().is_none() {
            self.connect_within(rules.connect_timeout.unwrap_or(self.timeout)).await?;
            unanswered.set(0);
            heard_ns.set(self.node.monotonic_ns());
        }
        self.connection.borrow().clone().ok_or(NoReply::NotSent)
    }
}
