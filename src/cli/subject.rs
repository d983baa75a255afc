//! The flags that select a real client and its servers.

use anyhow::bail;
use clap::Args;
use fencepost_audit::Subject;

#[derive(Debug, Args)]
pub(super) struct SubjectArguments {
    /// Test a library with a shipped adapter, such as redis-py or node-redlock (see docs/adapters.md)
    #[arg(long, value_name = "LIBRARY", conflicts_with = "client")]
    library: Option<String>,
    /// Test your own client: a shell command that starts its adapter (see docs/adapters.md)
    #[arg(long, value_name = "COMMAND", requires = "server")]
    client: Option<String>,
    /// The servers to start: redis, valkey, redis-cluster, redlock, etcd, postgres, mysql, or none if the adapter brings
    /// its own service. `audit` also takes zookeeper, and `live` sentinel and postgres-standby [default: the library's usual one]
    #[arg(long, value_name = "KIND")]
    pub(super) server: Option<String>,
}

impl SubjectArguments {
    pub(super) fn subject(&self) -> anyhow::Result<Subject> {
        Ok(match (&self.library, &self.client, self.server.as_deref()) {
            (Some(library), _, server) => Subject::library(library, server)?,
            (None, Some(command), Some(server)) => Subject::command(command, server)?,
            _ => bail!(
                "no client is selected\nadd --library redis-py, or --server KIND --client 'COMMAND' for your own"
            ),
        })
    }
}
