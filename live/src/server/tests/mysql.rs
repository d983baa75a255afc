//! The behaviour of a real MySQL that the models predict.

use crate::process::START_TIMEOUT;
use crate::server::{Cluster, system};
use crate::wire::mysql::Client;

/// Opens a session past the proxy.
pub(super) fn connect(cluster: &Cluster) -> Client {
    let client = Client::connect(cluster.nodes[0].port(), system::secret().unwrap()).unwrap();
    client.stream.set_read_timeout(Some(START_TIMEOUT)).unwrap();
    client
}

#[track_caller]
pub(super) fn number(client: &mut Client, query: &str) -> i64 {
    client.query(query).unwrap().rows[0][0].parse().unwrap()
}
