//! PgBouncer between the clients and the server: many clients share few sessions.
//!
//! Source: pgbouncer.org, `config.html` and `features.html`. With `pool_mode = transaction` a client has a session for as long as
//! its transaction lasts, and the next one gets it as it is. Whatever belongs to the session is then everybody's: advisory locks
//! too, which a session can take twice.
//!
//! With `pool_mode = session` he has it until he goes, and then it is cleaned (`DISCARD ALL`). If a transaction is open when he
//! goes, the session is ended. Departures: a client that finds all
//! sessions taken waits without a limit, and sessions do not grow old, but are closed when nobody has used them for a while.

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
    /// The one that was used last is used first (`server_round_robin = 0`). Each with a number of its last use.
    idle: RefCell<Vec<(u64, Session)>>,
    waiting: RefCell<VecDeque<oneshot::Sender<Session>>>,
    open: Cell<usize>,
    uses: Cell<u64>,
}

/// The process of PgBouncer.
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
            let was_in_one = kept.as_ref().is_some_and(|(_, is_in_one)| *is_in_one);
            let is_in_transaction = is_in_transaction(&command.request, was_in_one);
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
                self.clone().give_back(session);
            }
        }
        match (kept, last) {
            (Some((session, false)), Some(header)) => {
                // `server_reset_query`
                session.send(header.before(Command::Sql { sql: "DISCARD ALL", parameters: Vec::new() }));
                if session.recv().await.is_ok() {
                    self.give_back(session);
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
        let (tell, told) = oneshot::channel();
        self.waiting.borrow_mut().push_back(tell);
        told.await.ok()
    }

    fn give_back(self: Rc<Self>, mut session: Session) {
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

/// Whether a transaction is open once this is done.
fn is_in_transaction(command: &Command, was_in_one: bool) -> bool {
    match command {
        Command::Sql { sql: "BEGIN", .. } => true,
        Command::Sql { sql: "COMMIT" | "ROLLBACK", .. } => false,
        _ => was_in_one,
    }
}
