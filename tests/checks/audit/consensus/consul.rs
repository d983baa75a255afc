//! Three Consul servers and a client agent. The command `consul lock` runs `api.Lock`.

use std::fs;
use std::process::{Command, Stdio};
use std::sync::mpsc::channel;
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::json;

use super::{Process, Recovery, assert_agrees, free_ports, simulate};
use crate::support::sandbox::{Sandbox, eventually};

const SERVERS: usize = 3;

/// The holder gives up at the first failed query, and cannot release the lock without a leader. The outage therefore
/// lasts for an election, twice the TTL and the lock-delay.
#[test]
#[ignore = "needs Consul: .ci/full runs it"]
fn real_consul_leader_restart_of_a_second_costs_the_lock_for_most_of_a_minute() {
    let (sandbox, ports) = (Sandbox::new("consul"), free_ports::<{ 3 * (SERVERS + 1) }>());
    let [http, rpc, serf] = [0, 1, 2].map(|kind| move |agent: usize| ports[3 * agent + kind]);
    let start = |agent: usize| {
        let config = json!({
            "node_name": format!("agent-{agent}"),
            "data_dir": format!("data-{agent}"),
            "bind_addr": "127.0.0.1",
            "server": agent < SERVERS,
            "bootstrap_expect": if agent < SERVERS { SERVERS } else { 0 },
            "retry_join": Vec::from_iter((0..SERVERS).map(|server| format!("127.0.0.1:{}", serf(server)))),
            "retry_interval": "1s",
            "disable_update_check": true,
            "ports": { "http": http(agent), "server": rpc(agent), "serf_lan": serf(agent), "serf_wan": -1, "dns": -1 },
        });
        let file = format!("agent-{agent}.json");
        fs::write(sandbox.path(&file), config.to_string()).unwrap();
        Some(Process::start(
            Command::new("consul").args(["agent", "-config-file", &file]).current_dir(&sandbox.0),
        ))
    };
    let consul = |arguments: &[&str]| {
        let mut command = Command::new("consul");
        command.args(arguments).env("CONSUL_HTTP_ADDR", format!("127.0.0.1:{}", http(SERVERS)));
        command.stderr(Stdio::null());
        command
    };
    // The library does not retry a failed query by default, but the command does.
    let lock = |script| consul(&["lock", "-monitor-retry=0", "key", script]);
    let leader = || {
        let peers =
            String::from_utf8(consul(&["operator", "raft", "list-peers"]).output().unwrap().stdout).unwrap();
        let line = peers.lines().find(|line| line.contains("leader"))?;
        (0..SERVERS).find(|agent| line.starts_with(&format!("agent-{agent}")))
    };
    let mut agents = Vec::from_iter((0..=SERVERS).map(start));
    assert!(eventually(60, || leader().is_some() && lock("true").status().unwrap().success()));

    let (sender, lines) = channel();
    let mut holder = Process::client(&mut lock("echo leads; exec sleep 20"), 0, sender);
    assert_eq!(lines.recv_timeout(Duration::from_secs(30)).unwrap().2, "leads");
    sleep(Duration::from_secs(3));
    let (leader, killed, down) = (leader().unwrap(), Instant::now(), Duration::from_secs(1));
    agents[leader] = None;
    sleep(down);
    agents[leader] = start(leader);
    holder.0.wait().unwrap();
    let stopped = Instant::now();
    while !lock("true").status().unwrap().success() {
        assert!(killed.elapsed() < Duration::from_secs(120));
        sleep(Duration::from_millis(500));
    }

    let real = Recovery { stops_after: stopped - killed, outage: stopped.elapsed(), is_same_leader: false };
    // An election takes 5 to 10 s, and a waiter polls every 5 s during the lock-delay.
    assert_agrees(real, &simulate("consul-api", "lease = '15s'", "leader", down), Duration::from_secs(12));
}
