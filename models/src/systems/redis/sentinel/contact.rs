//! The line from a Sentinel to a server or to another Sentinel: who answers, and who has been silent for how long.
//!
//! Source: `sentinelReconnectInstance`, `sentinelSendPing` and the first half of `sentinelCheckSubjectivelyDown`.

use std::cell::RefCell;
use std::fmt;
use std::rc::Rc;

use fencepost_sim::{Connection, Node, NodeId, Task};

use super::messages::{Answer, Request};

/// `SENTINEL_PING_PERIOD`, which is also how often it tries to connect.
pub(super) const PING_MS: i64 = 1_000;
/// `SENTINEL_MIN_LINK_RECONNECT_PERIOD`: a line that is younger gets a chance.
const RECONNECT_MS: i64 = 15_000;

/// Takes what somebody answers.
pub(super) type ReplyHandler = Rc<dyn Fn(NodeId, Answer)>;

/// A line to somebody, and when it was last heard of.
pub(super) struct Contact {
    node: Node,
    with: NodeId,
    service: &'static str,
    on_reply: ReplyHandler,
    line: Rc<RefCell<Line>>,
    /// Connects and listens.
    listener: Option<Task>,
    /// Since when the present line is there, or is being made.
    opened_ms: i64,
    last_ping_ms: i64,
    last_pong_ms: i64,
    /// Since when a ping has been waiting for its answer: at first, since anybody wanted to know.
    silent_since_ms: Option<i64>,
}

#[derive(Default)]
struct Line {
    connection: Option<Rc<Connection<Request, Answer>>>,
    /// What was asked and not answered, also before there is a connection: answers come in the order of questions.
    open: Vec<Request>,
    is_over: bool,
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
            line: Rc::default(),
            listener: None,
            opened_ms: i64::MIN / 2,
            last_ping_ms: i64::MIN / 2,
            last_pong_ms: now_ms,
            silent_since_ms: Some(now_ms),
        }
    }

    /// Connects and pings, if it is time to.
    pub(super) fn keep_in_touch(&mut self, now_ms: i64, down_after_ms: i64) {
        let is_useless = self.silent_since_ms.is_some_and(|since_ms| {
            now_ms - since_ms > down_after_ms / 2
                && now_ms - self.last_pong_ms > down_after_ms / 2
                && now_ms - self.opened_ms > RECONNECT_MS
        });
        if self.listener.is_none() || self.line.borrow().is_over || is_useless {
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
        let (line, on_reply) = (self.line.clone(), self.on_reply.clone());
        self.listener = Some(self.node.spawn(async move {
            if let Ok(connection) = node.connect_idly(with, service).await {
                let connection = Rc::new(connection);
                line.borrow().open.iter().for_each(|request| connection.send(*request));
                line.borrow_mut().connection = Some(connection.clone());
                while let Ok(answer) = connection.recv().await {
                    line.borrow_mut().open.remove(0);
                    on_reply(with, answer);
                }
            }
            line.borrow_mut().is_over = true;
        }));
    }

    fn close(&mut self) {
        if let Some(listener) = self.listener.take() {
            listener.abort();
        }
        self.line = Rc::default();
    }

    fn ping(&mut self, now_ms: i64) {
        self.ask(Request::Ping);
        self.last_ping_ms = now_ms;
        self.silent_since_ms.get_or_insert(now_ms);
    }

    /// Asks something, unless the same question is still open. The answer comes to the ear.
    pub(super) fn ask(&self, request: Request) {
        let mut line = self.line.borrow_mut();
        if self.listener.is_some() && !line.is_over && !line.open.contains(&request) {
            line.open.push(request);
            if let Some(connection) = &line.connection {
                connection.send(request);
            }
        }
    }

    pub(super) fn hear(&mut self, answer: &Answer, now_ms: i64) {
        if *answer == Answer::Pong {
            (self.last_pong_ms, self.silent_since_ms) = (now_ms, None);
        }
    }

    /// Whether there is a connection.
    pub(super) fn is_connected(&self) -> bool {
        let line = self.line.borrow();
        line.connection.is_some() && !line.is_over
    }

    /// When it last answered a ping.
    pub(super) fn last_pong_ms(&self) -> i64 {
        self.last_pong_ms
    }

    /// For how long it has not answered.
    pub(super) fn silent_ms(&self, now_ms: i64) -> i64 {
        match self.silent_since_ms {
            Some(since_ms) => now_ms - since_ms,
            None if self.line.borrow().is_over => now_ms - self.last_pong_ms,
            None => 0,
        }
    }
}

impl Drop for Contact {
    fn drop(&mut self) {
        self.close();
    }
}
