//! Initialises and starts one MySQL server.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use super::system::{System, banner, secret, with_version};
use super::template::Cache;
use super::{Cluster, Node};
use crate::process::{Context, Error, Result, find, os, run, search_path};
use crate::wire::mysql::{Client, DATABASE};
use crate::wire::{self, Wire};

const INSTALL: &str = "micromamba install -c conda-forge mysql-server   # or: brew install mysql";

/// Makes a server small, since several run at once. No fault loses the page cache, so nothing waits for the disk.
const OPTIONS: [&str; 12] = [
    "--mysqlx=OFF",
    "--skip-log-bin",
    "--innodb-buffer-pool-size=16M",
    "--innodb-log-buffer-size=1M",
    "--loose-innodb-redo-log-capacity=16M",
    "--innodb-doublewrite=OFF",
    "--innodb-flush-method=nosync",
    "--innodb-use-native-aio=OFF",
    "--innodb-log-writer-threads=OFF",
    "--table-open-cache=400",
    "--performance-schema-digests-size=0",
    "--performance-schema-error-size=0",
];

pub(super) struct Mysql {
    server: PathBuf,
    /// The superuser, whose name is the secret. Without TLS, a password would need RSA, which many drivers lack.
    user: &'static str,
}

impl Mysql {
    pub(super) fn find() -> Result<Self> {
        let server = find("mysqld", &search_path(), INSTALL)?.canonicalize().context("locate MySQL")?;
        Ok(Self { server, user: secret()? })
    }

    fn mysqld(&self, node: &Node) -> Command {
        let mut command = node.command(&self.server);
        // `--no-defaults` must be the first option.
        command.arg("--no-defaults").args(OPTIONS).env("HOME", node.path(""));
        for (option, file) in [("datadir", "data"), ("tmpdir", "")] {
            command.arg(format!("--{option}={}", node.path(file).display()));
        }
        os::drop_root(&mut command);
        command
    }

    /// Initialises the data directory, with the clients' database and a superuser whose name is the secret.
    fn create_data(&self, node: &Node) -> Result<()> {
        let (file, user) = (node.path("init.sql"), self.user);
        let sql =
            format!("CREATE DATABASE {DATABASE};\nRENAME USER root@localhost TO '{user}'@'127.0.0.1';\n");
        fs::write(&file, sql).and_then(|()| os::disown(&file)).context("configure MySQL")?;
        let mut command = self.mysqld(node);
        command.arg("--initialize-insecure").arg(format!("--init-file={}", file.display()));
        run(command).map(drop)
    }
}

impl System for Mysql {
    fn version(&self) -> Result<String> {
        let banner = banner(&self.server)?;
        if banner.contains("MariaDB") {
            let problem = "the mysqld on the PATH is MariaDB's, which cannot stand in for MySQL";
            return Err(Error::Unsupported(format!("{problem}\nput MySQL's before it: {INSTALL}")));
        }
        // The banner starts with the program's path.
        Ok(with_version("MySQL", banner.split_once(" Ver ").map_or(&banner, |(_, rest)| rest)))
    }

    fn url(&self, port: u16) -> String {
        format!("mysql://{}@127.0.0.1:{port}/{DATABASE}", self.user)
    }

    fn handshake(&self, node: &Node) -> String {
        format!("mysql-{}", node.index + 1)
    }

    fn initialise(&self, _: &Cluster, node: &Node) -> Result<()> {
        static DATA: Cache = Cache::new();
        DATA.create_data(node, || self.create_data(node))
    }

    fn command(&self, _: &Cluster, node: &Node) -> Command {
        let mut command = self.mysqld(node);
        command.args([
            "--bind-address=127.0.0.1",
            "--socket=",
            "--skip-name-resolve",
            "--secure-file-priv=NULL",
        ]);
        // Most drivers use TLS if the server offers it, which would hide their requests.
        command.arg("--tls-version=");
        command.arg(format!("--port={}", node.port()));
        command
    }

    fn listening_message(&self, _: &Node) -> &'static str {
        "ready for connections"
    }

    fn has_joined(&self, _: &Cluster, node: &Node) -> bool {
        Client::connect(node.port(), self.user).is_some()
    }

    fn leader(&self, _: &Cluster) -> Option<usize> {
        Some(0)
    }

    fn wire(&self, cluster: &Cluster, lock: Option<&str>) -> Option<Box<dyn Wire>> {
        Some(Box::new(wire::Mysql::new(cluster.nodes[0].port(), self.user, lock)))
    }

    fn time(&self, node: &Node) -> Option<f64> {
        let table = Client::connect(node.port(), self.user)?.query("SELECT UNIX_TIMESTAMP(NOW(6))").ok()?;
        table.rows.first()?.first()?.parse().ok()
    }
}
