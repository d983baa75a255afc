//! The single gRPC stream that carries the keepalives of all of a client's leases.
//!
//! Sources: `LeaseImpl.java` of etcd-io/jetcd; `leaseKeepAlive` in `v3rpc/lease.go` of etcd-io/etcd. The server
//! handles one request at a time. A keepalive that it forwarded to a paused leader therefore holds up those of
//! later leases, even after another leader is elected.

use std::cell::RefCell;
use std::rc::Rc;

use fencepost_sim::Node;
use futures_channel::oneshot;

use crate::base::rpc::{NoReply, Replied, Traced};
use crate::client::endpoints::Endpoints;
use crate::systems::etcd::api::{Request, Response};

#[derive(Debug)]
pub(super) struct Stream {
    node: Node,
    server: Rc<Endpoints<Request, Response>>,
    /// Completes when the latest request has been handled.
    tail: RefCell<Option<oneshot::Receiver<()>>>,
}

impl Stream {
    pub(super) fn new(node: &Node, server: Endpoints<Request, Response>) -> Self {
        Stream { node: node.clone(), server: Rc::new(server), tail: RefCell::default() }
    }

    /// Queues a request and waits for its response. The request stays queued if the caller stops waiting.
    pub(super) async fn call(
        &self,
        header: &Traced<()>,
        request: Request,
    ) -> Result<Replied<Response>, NoReply> {
        let ((done, tail), (respond, response)) = (oneshot::channel(), oneshot::channel());
        let (previous, server, header) = (self.tail.replace(Some(tail)), self.server.clone(), header.clone());
        self.node.spawn(async move {
            if let Some(previous) = previous {
                let _ = previous.await;
            }
            let _ = respond.send(server.call(&header, request).await);
            let _ = done.send(());
        });
        response.await.unwrap_or(Err(NoReply::Disconnected))
    }
}
