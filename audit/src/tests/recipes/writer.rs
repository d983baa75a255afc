//! A client that follows a recipe's prose: what to do after a response, a rejection or a timeout.

use std::collections::VecDeque;

use super::{Procedure, Reply, Values, values};

/// The end of a transaction. A server does the same when it finds the connection closed.
const ROLLBACK: &str = "ROLLBACK;";

pub(super) struct Writer<'a> {
    procedure: &'a Procedure,
    pub(super) connection: usize,
    pub(super) values: Values,
    /// The amounts of the unacknowledged debits, which are also their IDs.
    debits: VecDeque<i64>,
    requests: VecDeque<&'a str>,
    state: State,
    pub(super) is_waiting: bool,
    /// Whether the writer was rejected, and so has to wait for the lock until the others are done.
    pub(super) is_queued: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum State {
    Working,
    Rejected,
    /// Only requests in transit remain, and their responses are lost.
    Abandoned,
}

impl<'a> Writer<'a> {
    pub(super) fn new(procedure: &'a Procedure, connection: usize, token: i64, debits: &[i64]) -> Self {
        let mut writer = Writer {
            procedure,
            connection,
            values: values([("account", 42), ("token", token), ("attempt", 0)]),
            debits: debits.iter().copied().collect(),
            requests: VecDeque::new(),
            state: State::Working,
            is_waiting: false,
            is_queued: false,
        };
        writer.start_debit();
        writer
    }

    /// Returns the request to send next, or `None` while the writer waits or once it is done.
    pub(super) fn next_request(&self) -> Option<&'a str> {
        self.requests.front().copied().filter(|_| !self.is_waiting)
    }

    /// Returns `true` if the next request is the one with this index in the writer's first attempt.
    pub(super) fn is_at(&self, index: usize) -> bool {
        let is_first_attempt = self.values["attempt"] == 1 && !self.is_queued;
        // A recipe with two transactions has two equal requests.
        let is_in_place = self.requests.len() + index == self.procedure.requests.len();
        is_first_attempt && is_in_place && self.next_request() == Some(&self.procedure.requests[index])
    }

    /// Gives up on the next request, and starts again on another connection. Returns what remains of the old one.
    pub(super) fn time_out(&mut self, is_delivered: bool, connection: usize) -> Self {
        let in_transit = self.next_request().filter(|_| is_delivered);
        let abandoned = Writer {
            values: self.values.clone(),
            debits: VecDeque::new(),
            requests: in_transit.into_iter().chain(self.rollback()).collect(),
            state: State::Abandoned,
            ..*self
        };
        self.connection = connection;
        self.start_debit();
        abandoned
    }

    /// Handles a response. `grant` acquires the lock again, and returns its token.
    pub(super) fn handle(&mut self, reply: Reply, grant: impl FnOnce() -> i64) {
        self.is_waiting = false;
        self.requests.pop_front();
        match reply {
            _ if self.state == State::Abandoned => return,
            Reply::Values(values) => self.read(&values),
            Reply::Nothing if self.procedure.is_idempotent => {}
            Reply::Duplicate => {
                assert!(self.procedure.is_idempotent, "the recipe does not expect a duplicate key");
                self.requests = self.rollback().into_iter().collect();
            }
            Reply::Nothing | Reply::Conflict => {
                self.requests = self.rollback().into_iter().collect();
                self.state = State::Rejected;
            }
        }
        if !self.requests.is_empty() {
            return;
        }
        if self.state == State::Rejected {
            self.set("token", grant());
            self.set("attempt", 0);
            self.is_queued = true;
        } else {
            self.debits.pop_front();
        }
        self.start_debit();
    }

    pub(super) fn is_done(&self) -> bool {
        self.requests.is_empty() && self.debits.is_empty()
    }

    fn read(&mut self, values: &Values) {
        if let Some(balance) = values.get("balance") {
            self.set("balance", balance - self.values["amount"]);
        }
        if let Some(&version) = values.get("version") {
            self.set("version", version);
        }
        if self.procedure.checks_debit && values.get("applied") == Some(&1) {
            self.requests = self.rollback().into_iter().collect();
        }
    }

    fn start_debit(&mut self) {
        let Some(&amount) = self.debits.front() else { return };
        let attempt = self.values["attempt"] + 1;
        for (name, value) in
            [("debit", amount), ("amount", amount), ("change", -amount), ("attempt", attempt)]
        {
            self.set(name, value);
        }
        self.requests = self.procedure.requests.iter().map(String::as_str).collect();
        self.state = State::Working;
    }

    fn rollback(&self) -> Option<&'a str> {
        self.procedure.has_transactions().then_some(ROLLBACK)
    }

    fn set(&mut self, name: &str, value: i64) {
        self.values.insert(name.to_owned(), value);
    }
}
