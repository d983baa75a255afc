//! Debian's ZooKeeper, standalone, under two Curator clients.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread::sleep;
use std::time::{Duration, Instant};

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::run;

use super::relay::Relay;
use super::{Line, Process, Recovery, assert_agrees, free_ports, simulate};
use crate::support::sandbox::{Sandbox, eventually};

/// Debian's archives name their dependencies.
const CLASS_PATH: &str = "/usr/share/java/curator-recipes.jar:/usr/share/java/slf4j-nop.jar:.";

/// A server, and two clients of which the first leads.
struct Election {
    _clients: [Process; 2],
    server: Option<Process>,
    /// ZooKeeper 3.8.0 never responds on a connection that it accepts while it starts. The model lacks that defect.
    relay: Relay,
    lines: Receiver<Line>,
    negotiated: Duration,
    port: u16,
    sandbox: Sandbox,
}

impl Election {
    fn start(recipe: &str, requested: Duration) -> Election {
        let (sandbox, [port]) = (Sandbox::new(&format!("{recipe}-{requested:?}")), free_ports());
        fs::write(sandbox.path("Contender.java"), include_str!("../../../live/consensus/Contender.java"))
            .unwrap();
        let mut javac = Command::new("javac");
        // `-path` concerns optional archives that Debian's manifests name.
        javac.args(["-Xlint:all,-path", "-Werror", "-cp", CLASS_PATH, "Contender.java"]);
        assert!(javac.current_dir(&sandbox.0).status().unwrap().success());
        let config = format!(
            "tickTime=2000\ndataDir=./data\nclientPortAddress=127.0.0.1\nclientPort={port}\nadmin.enableServer=false"
        );
        fs::write(sandbox.path("zoo.cfg"), config).unwrap();

        let (server, (sender, lines)) = (Some(start_server(&sandbox, port)), channel::<Line>());
        let relay = Relay::to(port);
        let next = || lines.recv_timeout(Duration::from_secs(60)).unwrap().2;
        let arguments = ["Contender", &relay.address.to_string(), recipe, &requested.as_millis().to_string()];
        let client = |number| Process::client(java(&sandbox).args(arguments), number, sender.clone());
        let first = client(0);
        let timeout_ms = next();
        assert_eq!(next(), "leads");
        let second = client(1);
        assert_eq!(next(), timeout_ms);
        // The second client joins the queue.
        sleep(Duration::from_secs(3));
        let negotiated = Duration::from_millis(timeout_ms.parse().unwrap());
        Election { _clients: [first, second], server, relay, lines, negotiated, port, sandbox }
    }

    /// Kills the server and starts it again after 3 s. Also returns the time until it served requests.
    fn restart(&mut self) -> (Recovery, Duration) {
        let killed = Instant::now();
        self.relay.admit(false);
        self.server = None;
        sleep(Duration::from_secs(3));
        self.server = Some(start_server(&self.sandbox, self.port));
        self.relay.admit(true);
        let down = killed.elapsed();
        let [(stopped, stopper, stops), (led, successor, leads)] =
            [(); 2].map(|()| self.lines.recv_timeout(Duration::from_secs(60)).unwrap());
        assert_eq!((stopper, &*stops, &*leads), (0, "stops", "leads"));
        self.assert_stable_for(Duration::from_secs(3));
        (
            Recovery { stops_after: stopped - killed, outage: led - stopped, is_same_leader: successor == 0 },
            down,
        )
    }

    fn assert_stable_for(&self, time: Duration) {
        assert_eq!(self.lines.recv_timeout(time), Err(RecvTimeoutError::Timeout));
    }
}

fn java(sandbox: &Sandbox) -> Command {
    let mut command = Command::new("java");
    command.args(["-XX:TieredStopAtLevel=1", "-cp", CLASS_PATH]).current_dir(&sandbox.0);
    command
}

fn start_server(sandbox: &Sandbox, port: u16) -> Process {
    let server =
        Process::start(java(sandbox).args(["org.apache.zookeeper.server.ZooKeeperServerMain", "./zoo.cfg"]));
    let status = || {
        let (mut stream, mut status) = (TcpStream::connect(("127.0.0.1", port))?, String::new());
        stream.set_read_timeout(Some(Duration::from_millis(500)))?;
        stream.write_all(b"srvr")?;
        stream.read_to_string(&mut status).map(|_| status)
    };
    assert!(eventually(60, || status().is_ok_and(|response| response.contains("Mode: standalone"))));
    server
}

#[test]
#[ignore = "needs ZooKeeper and Curator: .ci/full runs it"]
fn real_zookeeper_restart_keeps_the_leader_of_a_latch_and_hands_a_mutex_on() {
    for (recipe, lock, keeps_leader) in
        [("latch", "curator-leader-latch", true), ("mutex", "zookeeper", false)]
    {
        let (real, down) = Election::start(recipe, Duration::from_secs(30)).restart();
        println!("{recipe}: the server was down for {down:.2?}");
        let model = simulate(lock, "lease = '30s', zookeeper_servers = 1", "all servers", down);
        assert_agrees(real, &model, Duration::from_secs(3));
        assert!(
            model.iter().chain([&real]).all(|recovery| recovery.is_same_leader == keeps_leader),
            "{model:?}"
        );
    }
}

#[test]
#[ignore = "needs ZooKeeper and Curator: .ci/full runs it"]
fn real_zookeeper_caps_a_session_timeout_and_the_client_pings_in_time() {
    let (lock, workload) = (catalogue::lock("curator").unwrap(), catalogue::workload("ledger").unwrap());
    let config =
        RunConfig { lease: Duration::from_secs(180), ..RunConfig::new(0, lock, workload, FenceMode::Off) };
    let election = Election::start("latch", config.lease);
    assert_eq!(election.negotiated, Duration::from_nanos(run(&config).header.locks[0].ttl_ns));
    election.assert_stable_for(election.negotiated + Duration::from_secs(5));
}
