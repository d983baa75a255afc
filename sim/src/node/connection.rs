//! A connection, as the code at one of its ends sees it.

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

/// Why no message came in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoMessage {
    /// None came while anybody waited; it may still come.
    TimedOut,
    /// None will come.
    Disconnected(Disconnected),
}

/// One end of a connection, which sends `Out` and receives `In`.
///
/// Dropping it closes it. What was sent still arrives, unless something lies here unread: then the peer gets a
/// reset, and what it has not received by then is lost.
pub struct Connection<Out: Message, In> {
    sender: Sender<Out>,
    incoming: Queue<In>,
    /// Limits how long it waits; set anew for each message.
    timeout: RefCell<Option<Timer>>,
}

impl<Out: Message, In> fmt::Debug for Connection<Out, In> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Connection({:?})", self.sender)
    }
}

impl Node {
    /// Connects to a service of another node.
    ///
    /// # Errors
    /// [`ConnectError`] if no process offers the service there, or nobody answers for 127 s. To give up sooner,
    /// drop this.
    pub async fn connect<Out: Message, In: Message>(
        &self,
        to: NodeId,
        service: &'static str,
    ) -> Result<Connection<Out, In>, ConnectError> {
        self.connect_with(to, service, Activity::Foreground).await
    }

    /// Connects like [`connect`](Node::connect), for heartbeats and other housekeeping: if nothing is left to happen
    /// but on such connections and after such [waits](Node::idle), a run is over.
    ///
    /// # Errors
    /// As for [`connect`](Node::connect).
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

    /// Sends. Whether it arrives, nobody knows. What the kernel has no room for waits in the memory of the
    /// process, which has no limit here.
    pub fn send(&self, message: Out) {
        self.sender.send(message);
    }

    /// Sends, if the kernel takes it now. Whether it arrives, nobody knows.
    ///
    /// # Errors
    /// [`SendError`]: it certainly does not.
    pub fn try_send(&self, message: Out) -> Result<(), SendError<Out>> {
        self.sender.try_send(message)
    }

    /// Waits until the kernel has room for another message, or the connection is over.
    pub async fn writable(&self) {
        self.sender.writable().await;
    }

    /// Says that nothing more will be sent. The peer reads that the connection is closed, and may still send.
    pub fn finish(&self) {
        self.sender.finish();
    }

    /// Whether the kernel knows that the peer has closed the connection, or that it is broken: what a read that does not
    /// wait would tell.
    pub fn has_ended(&self) -> bool {
        self.sender.ending().is_some()
    }

    /// Whether the kernel knows that the connection is broken: what is sent from now on certainly goes nowhere.
    /// After an orderly end it does not: whether its reader is gone too, the sender cannot know.
    pub fn is_reset(&self) -> bool {
        matches!(self.sender.ending(), Some(Disconnected::Reset | Disconnected::TimedOut))
    }
}

/// Receiving.
impl<Out: Message, In: Message> Connection<Out, In> {
    /// Waits for what the peer sends. One task at a time: a second one takes the place of the first.
    ///
    /// # Errors
    /// [`Disconnected`] when everything that arrived was read and nothing more will.
    pub async fn recv(&self) -> Result<In, Disconnected> {
        poll_fn(|cx| self.poll_recv(cx)).await
    }

    /// Waits for what the peer sends, but no longer than `patience` by the monotonic clock. If both are due when the
    /// process gets to run, the message wins. One task at a time, as for [`recv`](Connection::recv).
    ///
    /// # Errors
    /// [`NoMessage`].
    pub async fn recv_within(&self, timeout: Duration) -> Result<In, NoMessage> {
        let node = &self.sender.node;
        let target = node.monotonic_deadline(timeout);
        let mut timer = match self.timeout.take() {
            Some(timer) => {
                timer.set(target);
                timer
            }
            None => Timer::at_reading(&node.core, Basis::Monotonic(node.id), Activity::Foreground, target),
        };
        let result = poll_fn(|cx| match self.poll_recv(cx) {
            Poll::Ready(received) => Poll::Ready(received.map_err(NoMessage::Disconnected)),
            Poll::Pending => Pin::new(&mut timer).poll(cx).map(|()| Err(NoMessage::TimedOut)),
        })
        .await;
        timer.stop();
        self.timeout.replace(Some(timer));
        result
    }

    #[inline(always)]
    fn poll_recv(&self, cx: &mut Context<'_>) -> Poll<Result<In, Disconnected>> {
        let Sender { node, end, .. } = &self.sender;
        let read = node.core.net(|net, agenda| net.poll_read(agenda, *end, node.core.caller(cx)));
        read.map_ok(|()| self.incoming.borrow_mut().pop_front().expect("what arrived was sent"))
    }
}

/// Whether the peer is still there.
impl<Out: Message, In> Connection<Out, In> {
    /// Waits until nothing more can come, without reading what did.
    pub async fn closed(&self) -> Disconnected {
        self.sender.closed().await
    }

    /// Lets the kernel ask whether a silent peer is still there, or not. At first it does not.
    pub fn set_keepalive(&self, keepalive: Option<Keepalive>) {
        self.sender.set_keepalive(keepalive);
    }

    /// Limits how long the kernel waits for the peer's to acknowledge what was sent. At first it does for about a
    /// quarter of an hour.
    pub fn set_user_timeout(&self, timeout: Option<Duration>) {
        self.sender.set_user_timeout(timeout);
    }
}
