//! Access to a ledger in the Redis that holds the lock.

use fencepost_sim::Node;

use crate::base::rpc::{NoReply, Traced};
use crate::client::driver::Traffic;
use crate::harness::config::RunConfig;
use crate::resources::access::{AnyAccess, ResourceAccess, ResourceConnection};
use crate::resources::ledger::{Request, Response};
use crate::systems::redis::command::{Command, Reply};
use crate::systems::redis::names::LEDGER_KEY;
use crate::systems::redis::primary::{Primary, PrimaryLocator};

/// A pooled connection, which neither resends a request nor waits for a replica.
struct LedgerConnection(Primary);

impl PrimaryLocator {
    pub(in crate::systems::redis) fn connect_to_data(&self, node: &Node, config: &RunConfig) -> AnyAccess {
        let primary = Primary::new(node, self, config, Traffic::Foreground, config.timeout);
        AnyAccess::new(LedgerConnection(primary.pooled()))
    }
}

impl ResourceAccess for LedgerConnection {
    async fn call(&self, _: &ResourceConnection, request: Traced<Request>) -> Result<Response, NoReply> {
        let LedgerConnection(primary) = self;
        let header = request.header();
        let script = Command::Ledger { key: LEDGER_KEY.into(), request: request.request.into() };
        primary.replace_ended();
        match primary.execute_once(&header, script).await?.reply {
            Reply::Ledger(response) => Ok(*response),
            other => unreachable!("unexpected response to a ledger request: {other:?}"),
        }
    }
}
