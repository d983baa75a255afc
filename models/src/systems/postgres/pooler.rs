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
use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::{Connection, Node, NodeId};
use futures_channel::oneshot;

use super::{AIMS, Command, Reply, SERVICE};
use crate::base::rpc::Traced;

/// `default_pool_size`
const POOL_SIZE: usize = 20;

/// `server_idle_timeout`
const IDLE: Duration = Duration::from_secs(600);

type Session = Connection<Traced<Command>, Reply>;

/// The sessions that all clients share.
struct Pool {
    node: Node,
    server: NodeId,
    /// `pool_mode = session`, or else `transaction`.
    by_session: bool,
    /// Idle sessions, each with the sequence number of its last use. Reused in LIFO order
    /// (`server_round_robin = 0`).
    idle: RefCell<Vec<(u64, Session)>>,
    waiting: RefCell<VecDeque<oneshot::Sender<Session>>>,
    open: Cell<usize>,
    uses: Cell<u64>,
}

/// Runs the PgBouncer process.
pub(super) async fn serve(node: Node, server: NodeId, by_session: bool) {
    AIMS.join(&node);
    let listener = node.listen::<Traced<Command>, Reply>(SERVICE);
    let pool = Rc::new(Pool {
        node: node.clone(),
        server,
        by_session,
        idle: RefCell::default(),
        waiting: RefCell::default(),
        open: Cell::new(0),
        uses: Cell::new(0),
    });
    loop {
        let client = listener.accept().await;
        node.spawn(pool.clone().serve(client));
    }
}

impl Pool {
    async fn serve(self: Rc<Self>, client: Connection<Reply, Traced<Command>>) {
        let mut kept = None;
        let mut last = None;
        while let Ok(command) = client.recv().await {
            last = Some(command.header());
            let was_in_transaction = kept.as_ref().is_some_and(|(_, in_transaction)| *in_transaction);
            let is_in_transaction = is_in_transaction(&command.request, was_in_transaction);
            let session = match kept.take() {
                Some((session, _)) => session,
                None => match self.take().await {
                    Some(session) => session,
                    None => return,
                },
            };
            session.send(command);
            let Ok(reply) = session.recv().await else { break };
            client.send(reply);
            if is_in_transaction || self.by_session {
                kept = Some((session, is_in_transaction));
            } else {
                self.clone().check_in(session);
            }
        }
        match (kept, last) {
            (Some((session, false)), Some(header)) => {
                // `server_reset_query`
                session.send(header.before(Command::Sql { sql: "DISCARD ALL", parameters: Vec::new() }));
                if session.recv().await.is_ok() {
                    self.check_in(session);
                }
            }
            (Some(_), _) => self.open.set(self.open.get() - 1),
            (None, _) => {}
        }
    }

    async fn take(&self) -> Option<Session> {
        let is_open = |(_, session): &(u64, Session)| !session.has_ended();
        while let Some(last) = self.idle.borrow_mut().pop() {
            if is_open(&last) {
                return Some(last.1);
            }
            self.open.set(self.open.get() - 1);
        }
        if self.open.get() < POOL_SIZE {
            self.open.set(self.open.get() + 1);
            let opened = self.node.connect(self.server, SERVICE).await.ok();
            if opened.is_none() {
                self.open.set(self.open.get() - 1);
            }
            return opened;
        }
        let (sender, receiver) = oneshot::channel();
        self.waiting.borrow_mut().push_back(sender);
        receiver.await.ok()
    }

    fn check_in(self: Rc<Self>, mut session: Session) {
        while let Some(next) = self.waiting.borrow_mut().pop_front() {
            match next.send(session) {
                Ok(()) => return,
                Err(back) => session = back,
            }
        }
        self.uses.set(self.uses.get() + 1);
        let use_number = self.uses.get();
        self.idle.borrow_mut().push((use_number, session));
        let node = self.node.clone();
        node.spawn(async move {
            self.node.idle(IDLE).await;
            let before = self.idle.borrow().len();
            self.idle.borrow_mut().retain(|(number, _)| *number != use_number);
            self.open.set(self.open.get() - (before - self.idle.borrow().len()));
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
