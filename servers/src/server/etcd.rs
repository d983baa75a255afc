//! Starts the members of an etcd cluster, and finds their leader.

use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use super::system::{System, banner, with_version};
use super::{Cluster, Node};
use crate::process::{Result, find, search_path};
use crate::wire::{self, Wire};

pub(super) struct Etcd {
    program: PathBuf,
}

impl Etcd {
    pub(super) fn find() -> Result<Self> {
        Ok(Self {
            program: find("etcd", &search_path(), "apt install etcd-server   # or: brew install etcd")?,
        })
    }
}

impl System for Etcd {
    fn version(&self) -> Result<String> {
        Ok(with_version("etcd", &banner(&self.program)?))
    }

    fn url(&self, port: u16) -> String {
        format!("http://127.0.0.1:{port}")
    }

    /// Raft traffic carries the sender's URL in `X-PeerURLs`. A lease renewal that a follower forwards does not, so it
    /// can cross a partition until the follower's election timeout.
    fn handshake(&self, node: &Node) -> String {
        format!(": {}\r\n", self.url(node.advertised_port))
    }

    fn command(&self, cluster: &Cluster, node: &Node) -> Command {
        let member = |node: &Node| format!("etcd-{}={}", node.index + 1, self.url(node.advertised_port));
        let members: Vec<_> = cluster.nodes.iter().map(member).collect();
        let mut command = node.command(&self.program);
        command.args(["--logger=zap", "--data-dir=data"]).args([
            format!("--name=etcd-{}", node.index + 1),
            format!("--listen-client-urls={}", self.url(node.port())),
            format!("--advertise-client-urls={}", self.url(node.port())),
            format!("--listen-peer-urls={}", self.url(node.peer_port())),
            format!("--initial-advertise-peer-urls={}", self.url(node.advertised_port)),
            format!("--initial-cluster={}", members.join(",")),
        ]);
        command
    }

    fn listening_message(&self, _: &Node) -> &'static str {
        "serving peer traffic"
    }

    fn has_joined(&self, _: &Cluster, node: &Node) -> bool {
        status(node).is_some_and(|status| status["leader"].is_string())
    }

    fn wire(&self, cluster: &Cluster, lock: Option<&str>) -> Option<Box<dyn Wire>> {
        Some(Box::new(wire::Etcd::new(cluster.nodes.iter().map(Node::port), lock)))
    }

    /// A deposed leader may not know of its successor, so the claim with the highest term wins.
    fn leader(&self, cluster: &Cluster) -> Option<usize> {
        let claim = |node: &Node| {
            let status = status(node).filter(|status| status["leader"] == status["header"]["member_id"])?;
            Some((status["raftTerm"].as_str()?.parse::<u64>().ok()?, node.index))
        };
        cluster.nodes.iter().filter_map(claim).max().map(|(_, index)| index)
    }
}

fn status(node: &Node) -> Option<Value> {
    let response = node.request("POST /v3/maintenance/status HTTP/1.0\r\nContent-Length: 2\r\n\r\n{}")?;
    // An empty line ends the headers.
    let body: String = response.skip_while(|line| !line.is_empty()).collect();
    serde_json::from_str(&body).ok()
}
