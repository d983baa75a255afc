//! A Sentinel's link to a server or a peer, with liveness tracking.
//!
//! Source: `sentinelReconnectInstance`, `sentinelSendPing` and the first half of `sentinelCheckSubjectivelyDown`.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use fencepost_sim::{Connection, Node, NodeId, Task};

use super::messages::{Request, Response};

/// `SENTINEL_PING_PERIOD`, which is also the reconnect interval.
pub(super) const PING_MS: i64 = 1_000;
/// `SENTINEL_MIN_LINK_RECONNECT_PERIOD`: the minimum age at which an unresponsive link is reopened.
const RECONNECT_MS: i64 = 15_000;

/// A callback that receives a response and its sender.
pub(super) type ReplyHandler = Rc<dyn Fn(NodeId, Response)>;

/// A monitored link to one node.
pub(super) struct Contact {
    node: Node,
    with: NodeId,
    service: &'static str,
    on_reply: ReplyHandler,
    link: Rc<RefCell<LinkState>>,
    /// The task that connects and receives responses.
    listener: Option<Task>,
    /// The start of the latest connection attempt.
    opened_ms: i64,
    last_ping_ms: i64,
    last_pong_ms: i64,
    /// The send time of the oldest outstanding ping. Initially, the time at which monitoring began.
    silent_since_ms: Option<i64>,
}

#[derive(Default)]
struct LinkState {
    connection: Option<Rc<Connection<Request, Response>>>,
    /// Outstanding requests, including those queued while connecting. Responses arrive in this order.
    open: Vec<Request>,
    is_closed: bool,
}

impl fmt::Debug for Contact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Contact({:?} with {:?})", self.node, self.with)
    }
}

impl Contact {
    pub(super) fn new(
        node: &Node,
        with: NodeId,
        service: &'static str,
        on_reply: &ReplyHandler,
        now_ms: i64,
    ) -> Self {
        Contact {
            node: node.clone(),
            with,
            service,
            on_reply: on_reply.clone(),
            link: Rc::default(),
            listener: None,
            opened_ms: i64::MIN / 2,
            last_ping_ms: i64::MIN / 2,
            last_pong_ms: now_ms,
            silent_since_ms: Some(now_ms),
        }
    }

    /// Reconnects and pings when due.
    pub(super) fn send_periodic(&mut self, now_ms: i64, down_after_ms: i64) {
        let is_unresponsive = self.silent_since_ms.is_some_and(|since_ms| {
            now_ms - since_ms > down_after_ms / 2
                && now_ms - self.last_pong_ms > down_after_ms / 2
                && now_ms - self.opened_ms > RECONNECT_MS
        });
        if self.listener.is_none() || self.link.borrow().is_closed || is_unresponsive {
            if now_ms - self.opened_ms >= PING_MS {
                self.open(now_ms);
                self.ping(now_ms);
            }
            return;
        }
        let period_ms = PING_MS.min(down_after_ms);
        if now_ms - self.last_pong_ms > period_ms && now_ms - self.last_ping_ms > period_ms / 2 {
            self.ping(now_ms);
        }
    }

    fn open(&mut self, now_ms: i64) {
        self.close();
        self.opened_ms = now_ms;
        let (node, with, service) = (self.node.clone(), self.with, self.service);
        let (link, on_reply) = (self.link.clone(), self.on_reply.clone());
        self.listener = Some(self.node.spawn(async move {
            if let Ok(connection) = node.connect_idly(with, service).await {
                let connection = Rc::new(connection);
                link.borrow().open.iter().for_each(|request| connection.send(*request));
                link.borrow_mut().connection = Some(connection.clone());
                while let Ok(response) = connection.recv().await {
                    link.borrow_mut().open.remove(0);
                    on_reply(with, response);
                }
            }
            link.borrow_mut().is_closed = true;
        }));
    }

    fn close(&mut self) {
        if let Some(listener) = self.listener.take() {
            listener.abort();
        }
        self.link = Rc::default();
    }

    fn ping(&mut self, now_ms: i64) {
        self.send(Request::Ping);
        self.last_ping_ms = now_ms;
        self.silent_since_ms.get_or_insert(now_ms);
    }

    /// Sends a request unless an identical one is outstanding. The response goes to `on_reply`.
    pub(super) fn send(&self, request: Request) {
        let mut link = self.link.borrow_mut();
        if self.listener.is_some() && !link.is_closed && !link.open.contains(&request) {
            link.open.push(request);
            if let Some(connection) = &link.connection {
                connection.send(request);
            }
        }
    }

    pub(super) fn on_response(&mut self, response: &Response, now_ms: i64) {
        if *response == Response::Pong {
            (self.last_pong_ms, self.silent_since_ms) = (now_ms, None);
        }
    }

    pub(super) fn is_connected(&self) -> bool {
        let link = self.link.borrow();
        link.connection.is_some() && !link.is_closed
    }

    pub(super) fn last_pong_ms(&self) -> i64 {
        self.last_pong_ms
    }

    /// Returns how long the node has been unresponsive.
    pub(super) fn silent_ms(&self, now_ms: i64) -> i64 {
        match self.silent_since_ms {
            Some(since_ms) => now_ms - since_ms,
            None if self.link.borrow().is_closed => now_ms - self.last_pong_ms,
            None => 0,
        }
    }
}

impl Drop for Contact {
    fn drop(&mut self) {
        self.close();
    }
}
