//! Initialises and starts PostgreSQL, with an optional streaming standby, and promotes that standby.

use std::cmp::Reverse;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::system::{System, banner, secret, with_version};
use super::template::{Cache, give_directory};
use super::{Cluster, Node};
use crate::process::{Context, Result, entries, find, os, run, search_path};
use crate::wire::{self, Wire};

/// The file that exists until a standby is promoted.
const STANDBY_SIGNAL: &str = "data/standby.signal";

/// The directories in which Debian and Homebrew install each major version, with the prefix of its name. Neither
/// puts `postgres` on the `PATH`.
const INSTALLATIONS: [(&str, &str); 4] = [
    ("/usr/lib/postgresql", ""),
    ("/opt/homebrew/opt", "postgresql@"),
    ("/usr/local/opt", "postgresql@"),
    ("/home/linuxbrew/.linuxbrew/opt", "postgresql@"),
];

pub(super) struct Postgres {
    server: PathBuf,
    password: &'static str,
}

impl Postgres {
    pub(super) fn find() -> Result<Self> {
        let mut directories = search_path();
        directories.extend(INSTALLATIONS.iter().flat_map(|(root, prefix)| versions(Path::new(root), prefix)));
        let server =
            find("postgres", &directories, "apt install postgresql   # or: brew install postgresql@18")?;
        Ok(Self { server: server.canonicalize().context("locate PostgreSQL")?, password: secret()? })
    }

    /// Returns a command for one of PostgreSQL's programs, most of which refuse to run as root.
    fn tool(&self, name: &str, node: &Node) -> Command {
        let mut command = node.command(&self.server.with_file_name(name));
        command.env("PGDATA", node.path("data")).env("HOME", node.path(""));
        command.envs([("PGHOST", "127.0.0.1"), ("PGUSER", "postgres"), ("PGPASSWORD", self.password)]);
        os::drop_root(&mut command);
        command
    }

    fn query(&self, node: &Node, sql: &str) -> Option<String> {
        let mut psql = self.tool("psql", node);
        psql.args(["-XAtw", "-p", &node.port().to_string(), "-c", sql]);
        Some(run(psql).ok()?.trim().to_owned())
    }

    fn run_initdb(&self, node: &Node) -> Result<()> {
        let file = node.path("password");
        fs::write(&file, self.password).and_then(|()| os::disown(&file)).context("configure PostgreSQL")?;
        let mut initdb = self.tool("initdb", node);
        initdb.args(["--username=postgres", "--pwfile=password", "--auth=password"]);
        initdb.args(["--encoding=UTF8", "--no-sync", "--wal-segsize=1"]);
        run(initdb).map(drop)
    }

    fn create_standby(&self, node: &Node, primary: &Node) -> Result<()> {
        give_directory(node)?;
        let mut backup = self.tool("pg_basebackup", node);
        backup.args(["--pgdata=data", "--write-recovery-conf", "--checkpoint=fast", "--no-sync"]);
        backup.arg(format!(
            "--dbname=port={} application_name={}",
            primary.advertised_port,
            self.handshake(node)
        ));
        run(backup).map(drop)
    }
}

impl System for Postgres {
    fn version(&self) -> Result<String> {
        Ok(with_version("PostgreSQL", &banner(&self.server)?))
    }

    fn url(&self, port: u16) -> String {
        format!("postgresql://postgres:{}@127.0.0.1:{port}/postgres", self.password)
    }

    fn handshake(&self, node: &Node) -> String {
        format!("postgres-{}", node.index + 1)
    }

    fn initialise(&self, cluster: &Cluster, node: &Node) -> Result<()> {
        static PRIMARY: Cache = Cache::new();
        match node.index {
            0 => PRIMARY.create_data(node, || self.run_initdb(node)),
            _ => self.create_standby(node, &cluster.nodes[0]),
        }
    }

    fn command(&self, cluster: &Cluster, node: &Node) -> Command {
        let mut command = self.tool("postgres", node);
        command.args([
            "--listen_addresses=127.0.0.1",
            "--unix_socket_directories=",
            "--logging_collector=off",
        ]);
        // With `mmap`, shared memory is in the data directory and is removed with it.
        command.args(["--dynamic_shared_memory_type=mmap", "--shared_buffers=16MB"]);
        command.arg(format!("--port={}", node.port()));
        command.arg(format!("--synchronous_commit={}", cluster.config.synchronous_commit));
        command
    }

    fn listening_message(&self, _: &Node) -> &'static str {
        "database system is ready to accept"
    }

    /// Marks the server's System V segment for removal when the server exits. SIGKILL would otherwise leak it.
    fn after_start(&self, node: &Node) {
        let lock_file = fs::read_to_string(node.path("data/postmaster.pid")).unwrap_or_default();
        // The seventh line has the segment's key and ID.
        if let Some(segment) = lock_file.lines().nth(6).and_then(|line| line.split_whitespace().nth(1)) {
            let mut ipcrm = Command::new("ipcrm");
            os::drop_root(ipcrm.args(["-m", segment]));
            let _ = run(ipcrm);
        }
    }

    fn has_joined(&self, _: &Cluster, node: &Node) -> bool {
        node.index == 0
            || self.query(node, "SELECT status FROM pg_stat_wal_receiver").as_deref() == Some("streaming")
    }

    /// A promoted standby takes precedence over the old primary.
    fn leader(&self, cluster: &Cluster) -> Option<usize> {
        cluster.nodes.iter().rposition(|node| !node.path(STANDBY_SIGNAL).exists())
    }

    fn wire(&self, cluster: &Cluster, lock: Option<&str>) -> Option<Box<dyn Wire>> {
        Some(Box::new(wire::Postgres::new(cluster.nodes.iter().map(Node::port), self.password, lock)))
    }

    fn time(&self, node: &Node) -> Option<f64> {
        self.query(node, "SELECT extract(epoch FROM clock_timestamp())")?.parse().ok()
    }
}

/// Returns the program directory of each major version in `root`, newest first.
fn versions(root: &Path, prefix: &str) -> Vec<PathBuf> {
    let major = |path: &Path| path.file_name()?.to_str()?.strip_prefix(prefix)?.parse::<u32>().ok();
    let mut found: Vec<_> = entries(root).filter_map(|path| Some((Reverse(major(&path)?), path))).collect();
    found.sort();
    found.into_iter().map(|(_, path)| path.join("bin")).collect()
}

/// Returns a command that runs `psql` on the first node of a cluster.
pub fn psql(cluster: &Cluster) -> Result<Command> {
    let mut psql = Postgres::find()?.tool("psql", &cluster.nodes[0]);
    psql.env("PGCLIENTENCODING", "UTF8").args(["-Xqw", "-p", &cluster.port(0).to_string()]);
    Ok(psql)
}

/// Promotes a standby and waits until it accepts writes.
pub(super) fn promote(node: &Node) -> Result<()> {
    let mut pg_ctl = Postgres::find()?.tool("pg_ctl", node);
    pg_ctl.args(["promote", "--wait"]);
    run(pg_ctl).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn homebrews_versions_are_found_newest_first() {
        let root = tempfile::tempdir().unwrap();
        for name in ["postgresql@9", "postgresql@18", "python@3", "postgresql@17"] {
            fs::create_dir(root.path().join(name)).unwrap();
        }
        let expected = [18, 17, 9].map(|major| root.path().join(format!("postgresql@{major}/bin")));
        assert_eq!(versions(root.path(), "postgresql@"), expected);
    }
}
