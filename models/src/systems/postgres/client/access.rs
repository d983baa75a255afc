//! Ledger access for holders of PostgreSQL locks.

use std::rc::Rc;

use fencepost_sim::Node;

use crate::base::rpc::{NoReply, Traced};
use crate::harness::config::RunConfig;
use crate::resources::access::{AnyAccess, OwnConnection, ResourceAccess, ResourceConnection};
use crate::resources::ledger::{Request, Response};
use crate::systems::postgres::Value;
use crate::systems::postgres::link::{Endpoint, Link};

/// The error for a failed owner check.
const NOT_OWNER: &str = "the lock is somebody else's";

/// A holder's route to the ledger.
#[derive(Clone, Debug)]
pub struct PostgresWay(pub(super) Route);

/// The connection that carries ledger requests.
#[derive(Clone, Debug)]
pub(super) enum Route {
    /// The client's own connection to an external ledger.
    Own,
    /// The session that holds the lock.
    Session {
        link: Rc<Link>,
        /// Whether writes are in a transaction that commits on release.
        is_transaction: bool,
    },
    /// Another session from a connection pool.
    Pool(Rc<Link>),
    /// Another session, in a transaction that first checks the owner and locks the lease row `FOR SHARE`.
    OwnerChecked {
        link: Rc<Link>,
        /// The row ID, and the lowest and highest value of the expected owner.
        mine: [Value; 3],
    },
}

impl Endpoint {
    /// Creates a pooled connection to the ledger in this database, on which each request commits by itself.
    pub(crate) fn connect_to_data(&self, node: &Node, config: &RunConfig) -> AnyAccess {
        AnyAccess::new(PostgresWay(Route::Pool(Rc::new(Link::new(node, self, config.timeout)))))
    }
}

impl ResourceAccess for PostgresWay {
    async fn call(&self, own: &ResourceConnection, request: Traced<Request>) -> Result<Response, NoReply> {
        match &self.0 {
            Route::Own => OwnConnection.call(own, request).await,
            Route::Session { link, .. } => link.call(request).await,
            Route::Pool(link) => {
                link.open(&request.header()).await?;
                link.call(request).await
            }
            Route::OwnerChecked { link, mine } => {
                link.open(&request.header()).await?;
                let outcome = call_if_owner(link, mine, request).await;
                outcome.inspect_err(|_| link.close())
            }
        }
    }

    fn commits_on_release(&self) -> bool {
        matches!(self.0, Route::Session { is_transaction: true, .. })
    }
}

async fn call_if_owner(link: &Link, mine: &[Value], request: Traced<Request>) -> Result<Response, NoReply> {
    let header = request.header();
    link.execute(&header, "BEGIN", &[]).await?;
    let check = "SELECT id FROM lease WHERE id = $1 AND owner >= $2 AND owner <= $3 FOR SHARE";
    if link.execute(&header, check, mine).await?.count == 0 {
        return Err(NoReply::Error(NOT_OWNER));
    }
    let response = link.call(request).await?;
    match link.execute(&header, "COMMIT", &[]).await?.count {
        1 => Ok(response),
        _ => Err(NoReply::Error("the transaction was rolled back")),
    }
}
