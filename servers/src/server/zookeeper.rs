//! Locates, configures and starts a standalone ZooKeeper server.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use super::system::{System, isolated, with_version};
use super::{Cluster, Node};
use crate::process::{Context, Error, Result, java, run};
use crate::wire::{self, Wire};

/// Debian's archives name their dependencies, so the class path needs only these two.
const DEBIAN_JAR: &str = "/usr/share/java/zookeeper.jar";
const DEBIAN_LOGGER: &str = "/usr/share/java/slf4j-simple.jar";

/// The settings in `zoo.cfg`. Sessions expire only at a tick, so that must be much shorter than the audit's lease.
/// Nothing is synced, because a killed server loses no unsynced data.
const SETTINGS: &str = "tickTime=100
maxSessionTimeout=60000
forceSync=no
preAllocSize=64
dataDir=./data
admin.enableServer=false
jmx.log4j.disable=true
metricsProvider.className=org.apache.zookeeper.metrics.impl.NullMetricsProvider
clientPortAddress=127.0.0.1";

pub(super) struct ZooKeeper {
    java: PathBuf,
    class_path: OsString,
}

impl ZooKeeper {
    pub(super) fn find() -> Result<Self> {
        let class_path = match env::var_os("ZOOKEEPER_HOME").and_then(|home| std::path::absolute(home).ok()) {
            Some(home) if home.join("lib").is_dir() => home.join("lib/*").into(),
            Some(home) => {
                let install = "export ZOOKEEPER_HOME=DIR   # an unpacked binary release".to_owned();
                return Err(Error::Missing { name: home.join("lib").display().to_string(), install });
            }
            None if Path::new(DEBIAN_JAR).is_file() => format!("{DEBIAN_LOGGER}:{DEBIAN_JAR}").into(),
            None => {
                let install = "apt install zookeeper   # or set ZOOKEEPER_HOME to an unpacked release";
                return Err(Error::Missing { name: "zookeeper".to_owned(), install: install.to_owned() });
            }
        };
        Ok(Self { java: java::find()?, class_path })
    }

    /// Adds the arguments that make `java` run a class of ZooKeeper.
    fn with_class(&self, mut command: Command, class: &str) -> Command {
        command
            .args(java::QUICK_START)
            .arg("-cp")
            .arg(&self.class_path)
            .arg(format!("org.apache.zookeeper.{class}"));
        command
    }
}

impl System for ZooKeeper {
    fn version(&self) -> Result<String> {
        let banner = run(self.with_class(isolated(&self.java), "version.VersionInfoMain"))?;
        Ok(with_version("ZooKeeper", &banner))
    }

    fn url(&self, port: u16) -> String {
        format!("zookeeper://127.0.0.1:{port}")
    }

    fn handshake(&self, _: &Node) -> String {
        String::new()
    }

    fn initialise(&self, _: &Cluster, node: &Node) -> Result<()> {
        let settings = format!("{SETTINGS}\nclientPort={}\n", node.port());
        fs::write(node.path("zoo.cfg"), settings).context("configure ZooKeeper")
    }

    fn command(&self, _: &Cluster, node: &Node) -> Command {
        let mut command = self.with_class(node.command(&self.java), "server.ZooKeeperServerMain");
        command.arg("./zoo.cfg");
        command
    }

    /// Returns the message of the last step of the start. Version 3.8.0 never responds on a connection that it accepts
    /// earlier.
    fn listening_message(&self, _: &Node) -> &'static str {
        "Using checkIntervalMs"
    }

    /// Reads the state as a warm-up: the first requests load classes, which must not count as a client's delay.
    fn has_joined(&self, _: &Cluster, node: &Node) -> bool {
        wire::ZooKeeper::new(node.port()).read(0).is_some()
    }

    fn wire(&self, cluster: &Cluster, _: Option<&str>) -> Option<Box<dyn Wire>> {
        Some(Box::new(wire::ZooKeeper::new(cluster.port(0))))
    }

    fn leader(&self, _: &Cluster) -> Option<usize> {
        Some(0)
    }
}
