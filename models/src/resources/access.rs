//! A holder's access to the protected resource.

use std::fmt;
use std::future::Future;

use futures_util::future::LocalBoxFuture;

use crate::base::rpc::{NoReply, Rpc, Traced};
use crate::resources::ledger::{Request, Response};

/// A worker's own connection to the resource.
pub(crate) type ResourceConnection = Rpc<Traced<Request>, Response>;

/// The transport for a holder's requests to the protected resource.
///
/// Most locks are independent of the resource, so the holder uses a separate connection. If the lock and the
/// data share a database, requests can use the connection and transaction of the grant.
pub trait ResourceAccess: 'static {
    /// Sends a request to the resource. `own` is the worker's own connection.
    ///
    /// # Errors
    /// Fails if there is no result. The request may still take effect, unless [`NoReply::is_definite`] holds.
    fn call(
        &self,
        own: &ResourceConnection,
        request: Traced<Request>,
    ) -> impl Future<Output = Result<Response, NoReply>>;

    /// Returns `true` if changes commit only on release, because they share the lock's transaction.
    fn commits_on_release(&self) -> bool {
        false
    }
}

/// Access through a pooled connection that is independent of the lock.
///
/// The pool checks liveness on checkout (go-sql-driver/mysql#882) and replaces a connection that a server
/// restart has closed. If the connection breaks after that, the request is indeterminate.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OwnConnection;

impl ResourceAccess for OwnConnection {
    async fn call(&self, own: &ResourceConnection, request: Traced<Request>) -> Result<Response, NoReply> {
        own.replace_ended();
        Ok(own.call(request).await?.reply)
    }
}

/// A [`ResourceAccess`] of any type.
pub struct AnyAccess(Box<dyn DynAccess>);

impl AnyAccess {
    pub(crate) fn new(access: impl ResourceAccess) -> AnyAccess {
        AnyAccess(Box::new(access))
    }
}

impl fmt::Debug for AnyAccess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("AnyAccess")
    }
}

trait DynAccess {
    fn call<'a>(
        &'a self,
        own: &'a ResourceConnection,
        request: Traced<Request>,
    ) -> LocalBoxFuture<'a, Result<Response, NoReply>>;
    fn commits_on_release(&self) -> bool;
}

impl<W: ResourceAccess> DynAccess for W {
    fn call<'a>(
        &'a self,
        own: &'a ResourceConnection,
        request: Traced<Request>,
    ) -> LocalBoxFuture<'a, Result<Response, NoReply>> {
        Box::pin(ResourceAccess::call(self, own, request))
    }

    fn commits_on_release(&self) -> bool {
        ResourceAccess::commits_on_release(self)
    }
}

#[deny(clippy::missing_trait_methods)]
impl ResourceAccess for AnyAccess {
    async fn call(&self, own: &ResourceConnection, request: Traced<Request>) -> Result<Response, NoReply> {
        self.0.call(own, request).await
    }

    fn commits_on_release(&self) -> bool {
        self.0.commits_on_release()
    }
}
