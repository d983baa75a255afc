//! The connection API for node code.

use std::cell::RefCell;
use std::fmt;
use std::future::{Future, pending, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use super::sender::{Offer, Queue, SendError, Sender};
use super::{Node, Timer};
use crate::engine::Activity;
use crate::ids::NodeId;
use crate::net::{ConnectError, Disconnected, Keepalive, Message};
use crate::timers::Basis;

/// The error returned by [`Connection::recv_within`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoMessage {
    /// The timeout expired. A message may still arrive later.
    TimedOut,
    /// The connection has ended, so no message will arrive.
    Disconnected(Disconnected),
}

/// One end of a connection, which sends `Out` and receives `In`.
///
/// Dropping it closes the connection. Sent messages are still delivered, unless this end has unread data:
/// then the peer gets a reset and loses whatever it has not received by that time.
pub struct Connection<Out: Message, In> {
    sender: Sender<Out>,
    incoming: Queue<In>,
    /// The timer for `recv_within`, reused across calls.
    timeout: RefCell<Option<Timer>>,
}

impl<Out: Message, In> fmt::Debug for Connection<Out, In> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Connection({:?})", self.sender)
    }
}

impl Node {
    /// Connects to a service on another node. Drop the future to cancel the attempt.
    ///
    /// # Errors
    /// Returns [`ConnectError`] if the node is not listening on the service or does not respond within 127 s.
    pub async fn connect<Out: Message, In: Message>(
        &self,
        to: NodeId,
        service: &'static str,
    ) -> Result<Connection<Out, In>, ConnectError> {
        self.connect_with(to, service, Activity::Foreground).await
    }

    /// Connects like [`connect`](Node::connect), but traffic on the connection does not keep the run alive.
    /// Use it with [`idle`](Node::idle) for heartbeats and other housekeeping.
    ///
    /// # Errors
    /// See [`connect`](Node::connect).
    pub async fn connect_idly<Out: Message, In: Message>(
        &self,
        to: NodeId,
        service: &'static str,
    ) -> Result<Connection<Out, In>, ConnectError> {
        self.connect_with(to, service, Activity::Idle).await
    }

    async fn connect_with<Out: Message, In: Message>(
        &self,
        to: NodeId,
        service: &'static str,
        activity: Activity,
    ) -> Result<Connection<Out, In>, ConnectError> {
        if !self.is_alive() {
            return pending().await;
        }
        let (outgoing, incoming) = (Queue::<Out>::default(), Queue::<In>::default());
        let offer = Offer { incoming: outgoing.clone(), outgoing: incoming.clone() };
        let end = self
            .core
            .net(|net, agenda| net.connect(agenda, (self.id, to), service, activity, Box::new(offer)));
        let connection = Connection::new(Sender { node: self.clone(), end, peer: to, outgoing }, incoming);
        poll_fn(|cx| self.core.net(|net, _| net.poll_connected(end, self.core.caller(cx)))).await?;
        Ok(connection)
    }
}

/// Sending.
impl<Out: Message, In> Connection<Out, In> {
    pub(super) fn new(sender: Sender<Out>, incoming: Queue<In>) -> Self {
        Connection { sender, incoming, timeout: RefCell::new(None) }
    }

    /// Sends a message, with no guarantee of delivery. If the send buffer is full, the message waits in an
    /// unbounded queue in the process.
    pub fn send(&self, message: Out) {
        self.sender.send(message);
    }

    /// Sends a message if the kernel can accept it now. Success does not imply delivery.
    ///
    /// # Errors
    /// Returns [`SendError`] if the buffer is full or the connection has ended. The message was definitely
    /// not sent.
    pub fn try_send(&self, message: Out) -> Result<(), SendError<Out>> {
        self.sender.try_send(message)
    }

    /// Waits until the send buffer has space or the connection has ended.
    pub async fn writable(&self) {
        self.sender.writable().await;
    }

    /// Shuts down the sending half. The peer reads end-of-file and can still send.
    pub fn finish(&self) {
        self.sender.finish();
    }

    /// Returns `true` if the kernel knows that the connection is broken or closed by the peer, as a
    /// non-blocking read would reveal.
    pub fn has_ended(&self) -> bool {
        self.sender.ending().is_some()
    }

    /// Returns `true` if the connection was reset or timed out, so that further sends definitely fail.
    /// Returns `false` after an orderly close, because the peer may still be reading.
    pub fn is_reset(&self) -> bool {
        matches!(self.sender.ending(), Some(Disconnected::Reset | Disconnected::TimedOut))
    }
}

/// Receiving.
impl<Out: Message, In: Message> Connection<Out, In> {
    /// Receives the next message. Only one task can wait at a time; a second replaces the first.
    ///
    /// # Errors
    /// Returns [`Disconnected`] once the connection has ended and all delivered messages have been read.
    pub async fn recv(&self) -> Result<In, Disconnected> {
        poll_fn(|cx| self.poll_read(cx)).await.map(|()| self.pop())
    }

    /// Receives the next message, waiting at most `timeout` on the monotonic clock. If both are ready when
    /// the process runs, the message wins. As with [`recv`](Connection::recv), only one task can wait at a
    /// time.
    ///
    /// # Errors
    /// Returns [`NoMessage`] on timeout or disconnect.
    pub async fn recv_within(&self, timeout: Duration) -> Result<In, NoMessage> {
        let node = &self.sender.node;
        let mut timer = match self.timeout.take() {
            Some(timer) => {
                timer.restart(node, timeout);
                timer
            }
            None => Timer::at_reading(
                &node.core,
                Basis::Monotonic(node.id),
                Activity::Foreground,
                node.monotonic_deadline(timeout),
            ),
        };
        let read = poll_fn(|cx| match self.poll_read(cx) {
            Poll::Ready(read) => Poll::Ready(read.map_err(NoMessage::Disconnected)),
            Poll::Pending => Pin::new(&mut timer).poll(cx).map(|()| Err(NoMessage::TimedOut)),
        })
        .await;
        timer.stop();
        self.timeout.replace(Some(timer));
        read.map(|()| self.pop())
    }

    #[inline(always)]
    fn poll_read(&self, cx: &mut Context<'_>) -> Poll<Result<(), Disconnected>> {
        let Sender { node, end, .. } = &self.sender;
        node.core.net(
            #[inline(always)]
            |net, agenda| net.poll_read(agenda, *end, node.core.caller(cx)),
        )
    }

    #[inline(always)]
    fn pop(&self) -> In {
        self.incoming.borrow_mut().pop_front().expect("a delivered message is queued")
    }
}

/// Failure detection.
impl<Out: Message, In> Connection<Out, In> {
    /// Waits for a disconnect without consuming messages.
    pub async fn closed(&self) -> Disconnected {
        self.sender.closed().await
    }

    /// Configures TCP keepalive. `None`, the default, disables it.
    pub fn set_keepalive(&self, keepalive: Option<Keepalive>) {
        self.sender.set_keepalive(keepalive);
    }

    /// Limits how long sent data may stay unacknowledged (`TCP_USER_TIMEOUT`). With `None`, the default, the
    /// kernel gives up after about 15 minutes.
    pub fn set_user_timeout(&self, timeout: Option<Duration>) {
        self.sender.set_user_timeout(timeout);
    }
}
