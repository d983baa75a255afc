//! PgBouncer, which multiplexes many clients onto a few server sessions.
//!
//! Source: pgbouncer.org, `config.html` and `features.html`. With `pool_mode = transaction`, a session passes
//! to the next client after each transaction, without a reset. Clients therefore share session state,
//! including advisory locks, which are re-entrant within a session.
//!
//! With `pool_mode = session`, a client keeps its session until it disconnects. The session is then reset
//! (`DISCARD ALL`), or closed if a transaction is open. Deviations: clients wait indefinitely on an exhausted
//! pool, and sessions have an idle timeout but no maximum lifetime.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Keepalive, Node, NodeId};
use futures_channel::oneshot;
use futures_util::future::{Either, select};

use super::{Command, FAULT_TARGETS, Reply, SERVICE};
use crate::base::rpc::Traced;

/// `default_pool_size`
const POOL_SIZE: usize = 20;

/// `server_idle_timeout`
const IDLE: Duration = Duration::from_secs(600);

type Client = Connection<Reply, Traced<Command>>;
type Session = Connection<Traced<Command>, Reply>;

/// The sessions that all clients share.
struct Pool {
    node: Node,
    server: NodeId,
    /// `pool_mode = session`, or else `transaction`.
    by_session: bool,
    /// Whether other traffic, which is not simulated, uses every session before its idle timeout.
    is_busy: bool,
    /// `tcp_keepalive` applies to clients and servers alike.
    keepalive: Keepalive,
    /// Idle sessions, each with the sequence number of its last use. Reused in LIFO order
    /// (`server_round_robin = 0`).
    idle: RefCell<Vec<(u64, Session)>>,
    /// Clients that wait for a slot.
    waiting: RefCell<VecDeque<oneshot::Sender<()>>>,
    /// The number of additional clients that can be given a session.
    free_slots: Cell<usize>,
    uses: Cell<u64>,
}

/// Runs the PgBouncer process.
pub(super) async fn serve(node: Node, server: NodeId, by_session: bool, is_busy: bool, keepidle: Duration) {
    FAULT_TARGETS.join(&node);
    let listener = node.listen::<Traced<Command>, Reply>(SERVICE);
    let pool = Rc::new(Pool {
        node: node.clone(),
        server,
        by_session,
        is_busy,
        keepalive: Keepalive { idle: keepidle, ..Keepalive::default() },
        idle: RefCell::default(),
        waiting: RefCell::default(),
        free_slots: Cell::new(POOL_SIZE),
        uses: Cell::new(0),
    });
    loop {
        let client = listener.accept().await;
        client.set_keepalive(Some(pool.keepalive));
        node.spawn(pool.clone().serve(client));
    }
}

impl Pool {
    async fn serve(self: Rc<Self>, client: Client) {
        while let Ok(command) = client.recv().await {
            self.take_slot().await;
            let session = self.relay(&client, command).await;
            self.free_slot();
            let Some(session) = session else { return };
            self.clone().check_in(session);
        }
    }

    /// Links a client to a session, and returns the session once other clients may use it. Returns `None` if
    /// either side disconnects before that, in which case the other is closed too.
    async fn relay(&self, client: &Client, mut command: Traced<Command>) -> Option<Session> {
        let session = self.check_out().await?;
        let mut in_transaction = false;
        loop {
            let header = command.header();
            in_transaction = is_in_transaction(&command.request, in_transaction);
            session.send(command);
            match select(pin!(session.recv()), pin!(client.closed())).await {
                Either::Left((reply, _)) => client.send(reply.ok()?),
                Either::Right(_) => return None,
            }
            if !in_transaction && !self.by_session {
                return Some(session);
            }
            let next = match select(pin!(client.recv()), pin!(session.recv())).await {
                Either::Left((next, _)) => next,
                // The only unsolicited message is a fatal error.
                Either::Right((error, _)) => {
                    client.send(error.ok()?);
                    return None;
                }
            };
            command = match next {
                Ok(next) => next,
                Err(_) if in_transaction => return None,
                Err(_) => {
                    // `server_reset_query`
                    session.send(
                        header.with_request(Command::Sql { sql: "DISCARD ALL", parameters: Vec::new() }),
                    );
                    return session.recv().await.is_ok().then_some(session);
                }
            };
        }
    }

    async fn take_slot(&self) {
        if let Some(left) = self.free_slots.get().checked_sub(1) {
            return self.free_slots.set(left);
        }
        let (sender, receiver) = oneshot::channel();
        self.waiting.borrow_mut().push_back(sender);
        let _ = receiver.await;
    }

    fn free_slot(&self) {
        match self.waiting.borrow_mut().pop_front() {
            Some(next) => {
                let _ = next.send(());
            }
            None => self.free_slots.set(self.free_slots.get() + 1),
        }
    }

    async fn check_out(&self) -> Option<Session> {
        while let Some((_, session)) = self.idle.borrow_mut().pop() {
            if !session.has_ended() {
                return Some(session);
            }
        }
        let session = self.node.connect(self.server, SERVICE).await.ok()?;
        session.set_keepalive(Some(self.keepalive));
        Some(session)
    }

    fn check_in(self: Rc<Self>, session: Session) {
        self.uses.set(self.uses.get() + 1);
        let use_number = self.uses.get();
        self.idle.borrow_mut().push((use_number, session));
        if self.is_busy {
            return;
        }
        let node = self.node.clone();
        node.spawn(async move {
            self.node.idle(IDLE).await;
            self.idle.borrow_mut().retain(|(number, _)| *number != use_number);
        });
    }
}

/// Returns whether a transaction is open after `command`.
fn is_in_transaction(command: &Command, was_in_transaction: bool) -> bool {
    match command {
        Command::Sql { sql: "BEGIN", .. } => true,
        Command::Sql { sql: "COMMIT" | "ROLLBACK", .. } => false,
        _ => was_in_transaction,
    }
}
