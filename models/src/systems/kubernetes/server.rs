//! An API server and its etcd member, modelled as one process.

use std::rc::Rc;
use std::time::Duration;

use fencepost_sim::Node;

use super::api::{Request, Response};
use super::objects::Objects;
use crate::base::rpc::Traced;
use crate::consensus::Member;
use crate::consensus::server::RequestHandler;
use crate::systems::cluster::registry::Registry;

/// The default `--request-timeout`.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// The in-memory state of a server process.
#[derive(Debug)]
pub(super) struct Server {
    node: Node,
    member: Rc<Member<Objects>>,
}

impl Server {
    pub(super) fn new(node: &Node, member: &Rc<Member<Objects>>, _: &Rc<Registry>) -> Rc<Self> {
        Rc::new(Server { node: node.clone(), member: member.clone() })
    }
}

impl RequestHandler for Server {
    type State = Objects;
    type Request = Request;
    type Response = Response;

    async fn handle(self: Rc<Self>, _: Traced<()>, request: Request) -> Response {
        let respond = async {
            match request {
                Request::Get(name) => {
                    self.member.read_index().await;
                    Response::Found(self.member.state().get(&name).cloned())
                }
                Request::Update(update) => Response::Updated(self.member.propose(update).await),
            }
        };
        self.node.timeout(REQUEST_TIMEOUT, respond).await.unwrap_or(Response::Timeout)
    }

    async fn run_background(self: Rc<Self>) {}
}
