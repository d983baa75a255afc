//! What a lock protects, and how its holder gets there.

use std::future::Future;

use crate::base::rpc::{NoReply, Rpc, Traced};
use crate::resources::ledger::{Request, Response};

/// A worker's own connection to the resource.
pub type Door = Rpc<Traced<Request>, Response>;

/// How the holder of a lock reaches what the lock protects.
///
/// Most locks know nothing of the resource: whoever holds them uses a connection of its own. Where lock and data
/// are in one database, the grant *is* the way to the data: the same connection, the same transaction.
pub trait Way: 'static {
    /// Sends a request to the resource. `own` is the worker's own connection.
    ///
    /// # Errors
    /// [`NoReply`]: whether it was carried out is unknown, unless it could not even be sent.
    fn call(&self, own: &Door, request: Traced<Request>) -> impl Future<Output = Result<Response, NoReply>>;

    /// Whether a change counts only when the lock is given back, since both are of one transaction.
    fn counts_at_release(&self) -> bool {
        false
    }
}

/// The worker's own connection, which knows nothing of the lock. It is from a pool, which looks whether a connection is still
/// open before it hands it out (go-sql-driver/mysql#882), and replaces one that a restart of the server has closed. On one
/// that breaks later, nobody knows what became of the request.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OwnConnection;

impl Way for OwnConnection {
    async fn call(&self, own: &Door, request: Traced<Request>) -> Result<Response, NoReply> {
        own.replace_ended();
        Ok(own.call(request).await?.reply)
    }
}
