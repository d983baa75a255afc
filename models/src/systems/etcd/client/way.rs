//! How the holder of a lock reaches the data.

use std::rc::Rc;

use fencepost_checker::history::FenceMode;

use crate::base::rpc::{NoReply, Traced};
use crate::client::endpoints::Endpoints;
use crate::harness::config::RunConfig;
use crate::resources::access::{Door, OwnConnection, Way};
use crate::resources::ledger::{Request, Response};
use crate::systems::etcd::api;
use crate::systems::etcd::ledger_store::Guarded;
use crate::systems::etcd::store::KeyValue;

/// By a connection of his own to something that knows nothing of etcd; or by etcd, where the data are beside the lock.
#[derive(Clone, Debug)]
pub enum EtcdWay {
    /// The data are elsewhere.
    Own,
    /// `IsOwner` is a condition of each transaction.
    Guarded(Guard),
}

/// What a transaction compares, and what it begins with.
#[derive(Clone, Debug)]
pub struct Guard {
    endpoints: Rc<Endpoints<api::Request, api::Response>>,
    key_value: KeyValue,
    ledger_store: Opening,
}

/// What the ledger is when there is none yet.
#[derive(Clone, Copy, Debug)]
pub(super) struct Opening {
    fence: FenceMode,
    balance: i64,
}

impl Opening {
    pub(super) fn of(config: &RunConfig) -> Self {
        Opening { fence: config.fence, balance: config.balance }
    }

    /// The way of who has the lock by this key.
    pub(super) fn way(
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

impl Way for EtcdWay {
    async fn call(&self, own: &Door, request: Traced<Request>) -> Result<Response, NoReply> {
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
        match endpoints.ask(&header, api::Request::IfOwner(guarded)).await?.reply {
            api::Response::Ledger(response) => Ok(response),
            other => unreachable!("the ledger has answered with {other:?}"),
        }
    }
}
