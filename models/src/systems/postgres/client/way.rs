//! How a holder reaches the ledger.

use std::rc::Rc;

use crate::base::rpc::{NoReply, Traced};
use crate::resources::access::{Door, OwnConnection, Way};
use crate::resources::ledger::{Request, Response};
use crate::systems::postgres::Value;
use crate::systems::postgres::link::Link;

/// What a transaction finds out that must not write for somebody else.
const NOT_OWNER: &str = "the lock is somebody else's";

/// How a holder reaches the ledger.
#[derive(Clone, Debug)]
pub struct PostgresWay(pub(super) Route);

/// By which connection.
#[derive(Clone, Debug)]
pub(super) enum Route {
    /// By one of his own, to something that knows nothing of the database.
    Own,
    /// By the session that has the lock.
    Session {
        /// The session.
        link: Rc<Link>,
        /// Whether the write and the lock are of one transaction.
        is_transaction: bool,
    },
    /// By another session: one from a pool.
    Pool(Rc<Link>),
    /// By another session, in a transaction that first looks whose the lock is, and keeps it as it is until the end.
    WhileMine {
        /// The session.
        link: Rc<Link>,
        /// The number of the lock, and its owner.
        mine: [Value; 2],
    },
}

impl Way for PostgresWay {
    async fn call(&self, own: &Door, request: Traced<Request>) -> Result<Response, NoReply> {
        match &self.0 {
            Route::Own => OwnConnection.call(own, request).await,
            Route::Session { link, .. } => link.call(request).await,
            Route::Pool(link) => {
                link.open(&request.header()).await?;
                link.call(request).await
            }
            Route::WhileMine { link, mine } => {
                link.open(&request.header()).await?;
                let outcome = while_mine(link, mine, request).await;
                outcome.inspect_err(|_| link.close())
            }
        }
    }

    fn counts_at_release(&self) -> bool {
        matches!(self.0, Route::Session { is_transaction: true, .. })
    }
}

async fn while_mine(link: &Link, mine: &[Value], request: Traced<Request>) -> Result<Response, NoReply> {
    let header = request.header();
    link.execute(&header, "BEGIN", &[]).await?;
    let look = "SELECT id FROM lease WHERE id = $1 AND owner = $2 FOR SHARE";
    if link.execute(&header, look, mine).await?.count == 0 {
        return Err(NoReply::Error(NOT_OWNER));
    }
    let response = link.call(request).await?;
    match link.execute(&header, "COMMIT", &[]).await?.count {
        1 => Ok(response),
        _ => Err(NoReply::Error("the transaction was rolled back")),
    }
}
