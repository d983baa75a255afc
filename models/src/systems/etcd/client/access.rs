//! Resource access for the holder of an etcd lock.

use std::rc::Rc;

use fencepost_checker::history::FenceMode;

use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::Endpoints;
use crate::harness::config::RunConfig;
use crate::resources::access::{OwnConnection, ResourceAccess, ResourceConnection};
use crate::resources::ledger::{Request, Response};
use crate::systems::etcd::api;
use crate::systems::etcd::ledger_store::Guarded;
use crate::systems::etcd::store::KeyValue;

/// The holder's route to the ledger: a separate connection, or etcd transactions.
#[derive(Clone, Debug)]
pub enum EtcdWay {
    /// The ledger is outside etcd.
    External,
    /// `IsOwner` is a condition of each transaction.
    Guarded(Guard),
}

/// The lock key and ledger configuration that each guarded transaction carries.
#[derive(Clone, Debug)]
pub struct Guard {
    endpoints: Rc<Endpoints<api::Request, api::Response>>,
    key_value: KeyValue,
    ledger_store: LedgerConfig,
}

/// The ledger's fence and opening balance.
#[derive(Clone, Copy, Debug)]
pub(super) struct LedgerConfig {
    fence: FenceMode,
    balance: i64,
}

impl LedgerConfig {
    pub(super) fn of(config: &RunConfig) -> Self {
        LedgerConfig { fence: config.fence, balance: config.balance }
    }

    /// Returns ledger access guarded by the lock key `key_value`.
    pub(super) fn access(
        self,
        endpoints: &Rc<Endpoints<api::Request, api::Response>>,
        key_value: &KeyValue,
    ) -> EtcdWay {
        EtcdWay::Guarded(Guard {
            endpoints: endpoints.clone(),
            key_value: key_value.clone(),
            ledger_store: self,
        })
    }
}

impl ResourceAccess for EtcdWay {
    async fn call(&self, own: &ResourceConnection, request: Traced<Request>) -> Result<Response, NoReply> {
        let EtcdWay::Guarded(Guard { endpoints, key_value, ledger_store }) = self else {
            return OwnConnection.call(own, request).await;
        };
        let header = request.header();
        let guarded = Guarded {
            key: key_value.key.clone(),
            create_revision: key_value.create_revision,
            request,
            fence: ledger_store.fence,
            balance: ledger_store.balance,
        };
        match endpoints.call(&header, api::Request::IfOwner(guarded)).await?.reply {
            api::Response::Ledger(response) => Ok(response),
            other => unreachable!("unexpected ledger response: {other:?}"),
        }
    }
}
