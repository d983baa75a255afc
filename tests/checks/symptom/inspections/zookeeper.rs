//! Debian's ZooKeeper, with Curator's recipes.

use super::host::{Process, free_ports};
use super::{Checks, Host, Observation, Store, filled};

/// Debian's archives name their dependencies.
const JAVA: &str =
    "java -XX:TieredStopAtLevel=1 -cp /usr/share/java/curator-recipes.jar:/usr/share/java/slf4j-nop.jar";
const SESSION_TIMEOUT_MS: u32 = 900_000;
/// The path that `Contender.java` locks.
const PATH: &str = "/lock";

struct ZooKeeper {
    host: Host,
    address: String,
}

impl ZooKeeper {
    fn start(name: &str) -> ZooKeeper {
        let (mut host, [port]) = (Host::new(name), free_ports());
        let settings = format!(
            "dataDir=./data\nclientPortAddress=127.0.0.1\nclientPort={port}\nadmin.enableServer=false\n\
             maxSessionTimeout={SESSION_TIMEOUT_MS}"
        );
        host.write("zoo.cfg", &settings);
        host.write("Contender.java", include_str!("../../../live/consensus/Contender.java"));
        let address = format!("127.0.0.1:{port}");
        let line = format!("exec {JAVA} org.apache.zookeeper.server.ZooKeeperServerMain ./zoo.cfg");
        // Version 3.8.0 never responds on a connection that it accepts while it starts.
        host.serve(&line, &format!("timeout 20 {} ls /", client(&address)));
        ZooKeeper { host, address }
    }

    fn run(&self, arguments: &str) -> String {
        self.host.run(&format!("{} {arguments}", client(&self.address)))
    }

    fn holder(&self, recipe: &str) -> Process {
        let line = format!("exec {JAVA} Contender.java {} {recipe} {SESSION_TIMEOUT_MS}", self.address);
        self.host.client(&line, "", "leads")
    }
}

fn client(address: &str) -> String {
    format!("/usr/share/zookeeper/bin/zkCli.sh -server {address}")
}

impl Store for ZooKeeper {
    fn check(&self, commands: &[String]) -> Vec<String> {
        let client = client(&self.address);
        let fill =
            |command, child| filled(command, &[("zkCli.sh", &client), ("PATH", PATH), ("CHILD", child)]);
        let listing = self.host.try_run(&fill(&commands[0], ""));
        if listing.stderr.contains("Node does not exist") {
            return vec![String::new(); 2];
        }
        let children =
            listing.stdout.lines().find_map(|line| line.strip_prefix('[')?.strip_suffix(']')).unwrap();
        let owner = children.split_terminator(", ").min_by_key(|child| child.rsplit('-').next());
        let node = owner.map(|child| self.host.run(&fill(&commands[1], child)));
        vec![children.to_owned(), node.unwrap_or_default()]
    }

    fn shows(&self, reading: &str, checks: &Checks) -> bool {
        let session = checks.second[1].lines().find_map(|line| line.strip_prefix("ephemeralOwner = "));
        match reading {
            "PATH is missing or has no child" => checks.second[0].is_empty(),
            "ephemeralOwner is not 0x0" => session.is_some_and(|session| session != "0x0"),
            "ephemeralOwner is 0x0" => session == Some("0x0"),
            _ => panic!("unknown reading: {reading}"),
        }
    }

    fn free(&self, command: &str, outputs: &[String], is_current: bool) {
        let child = if is_current { &outputs[0] } else { "former-lock-0" };
        self.host.try_run(&filled(
            command,
            &[("zkCli.sh", &client(&self.address)), ("PATH", PATH), ("CHILD", child)],
        ));
    }

    /// `pZxid` is the last transaction that added or removed a child. The list of children is left out, because the
    /// client's watcher can print into the middle of it.
    fn contents(&self) -> String {
        self.run(&format!("ls -s {PATH} | grep Zxid || true"))
    }
}

#[test]
#[ignore = "needs ZooKeeper and Curator: .ci/full runs it"]
fn real_zookeeper_mutex_shows_each_cause() {
    let (zookeeper, observation) = (ZooKeeper::start("mutex"), Observation::of("--library curator"));
    observation.assert_finds(&zookeeper, "stops-competing", "free");

    let holder = zookeeper.holder("mutex");
    // ZooKeeper does not show renewals, so one answer stands for both states.
    observation.assert_finds(&zookeeper, "hang", "falls");
    drop(holder);
    observation.assert_finds(&zookeeper, "host-dies", "falls");
    observation.assert_frees(&zookeeper, "falls");

    zookeeper.run(&format!("deleteall {PATH}"));
    zookeeper.run(&format!("create {PATH}"));
    zookeeper.run(&format!("create -s {PATH}/lock-"));
    observation.assert_finds(&zookeeper, "foreign-lock", "no-expiry");
}

#[test]
#[ignore = "needs ZooKeeper and Curator: .ci/full runs it"]
fn real_zookeeper_latch_shows_a_hung_leader() {
    let zookeeper = ZooKeeper::start("latch");
    let _leader = zookeeper.holder("latch");
    Observation::of("--library curator-leader-latch").assert_finds(&zookeeper, "hang", "falls");
}
