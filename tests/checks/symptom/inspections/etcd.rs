//! etcd, with the `concurrency.Mutex` of `etcdctl lock`.

use super::host::{Process, free_ports};
use super::{Checks, Host, Observation, Store, filled, number_after};

struct Etcd {
    host: Host,
    /// `etcdctl` with its connection options.
    client: String,
}

/// Starts a server on two free ports, and returns the URL for its clients.
pub(super) fn serve(host: &mut Host, ports: [u16; 2]) -> String {
    let [url, peer_url] = ports.map(|port| format!("http://127.0.0.1:{port}"));
    let line = format!(
        "exec etcd --listen-client-urls={url} --advertise-client-urls={url} --listen-peer-urls={peer_url} \
         --initial-advertise-peer-urls={peer_url} --initial-cluster=default={peer_url}"
    );
    host.serve(&line, &format!("etcdctl --endpoints={url} get job"));
    url
}

impl Etcd {
    fn start(name: &str) -> Etcd {
        let mut host = Host::new(name);
        let url = serve(&mut host, free_ports());
        Etcd { host, client: format!("etcdctl --endpoints={url} --command-timeout=60s") }
    }

    fn run(&self, arguments: &str) -> String {
        self.host.run(&format!("{} {arguments}", self.client))
    }

    fn holder(&self, ttl_s: u32) -> Process {
        self.run("del --prefix job/");
        self.host.client(&format!("exec {} lock --ttl={ttl_s} job", self.client), "", "job/")
    }
}

impl Store for Etcd {
    fn check(&self, commands: &[String]) -> Vec<String> {
        let run = |command: &str, lease: &str| {
            let values = [("etcdctl", &*self.client), ("NAME", "job"), ("LEASE", lease)];
            let ran = self.host.try_run(&filled(command, &values));
            // `grep` exits with 1 if there is no key.
            assert_eq!(ran.stderr, "");
            ran.stdout
        };
        let key = run(&commands[0], "");
        let lease = lease_of(&key).map(|lease| run(&commands[1], &lease.to_string()));
        vec![key, lease.unwrap_or_default()]
    }

    fn shows(&self, reading: &str, checks: &Checks) -> bool {
        let [before, after] =
            [&checks.first[1], &checks.second[1]].map(|lease| number_after("remaining(", lease));
        let waited_s = i64::try_from(checks.waited.as_secs()).unwrap();
        let fall_s = before.zip(after).map(|(before, after)| before - after);
        let [had_key, has_key] = [&checks.first[0], &checks.second[0]].map(|key| !key.is_empty());
        match reading {
            "there is no key either time" => !had_key && !has_key,
            "remaining falls by the time that you waited, or the key goes" => {
                fall_s.map_or(had_key && !has_key, |fall_s| fall_s >= waited_s)
            }
            "remaining rises, or falls by less" => fall_s.is_some_and(|fall_s| fall_s < waited_s),
            "Lease is 0" => lease_of(&checks.second[0]) == Some(0),
            _ => panic!("unknown reading: {reading}"),
        }
    }

    fn free(&self, command: &str, outputs: &[String], is_current: bool) {
        // An earlier grant of the same session had the same key.
        let key = outputs[0].split('"').nth(3).unwrap();
        let revision = (number_after("\"CreateRevision\" : ", &outputs[0]).unwrap() - i64::from(!is_current))
            .to_string();
        self.host.run(&filled(command, &[("etcdctl", &self.client), ("KEY", key), ("REVISION", &revision)]));
    }

    /// The header has the revision, which every write increases.
    fn contents(&self) -> String {
        self.run("get --prefix '' -w json") + &self.run("lease list | sort")
    }
}

fn lease_of(fields: &str) -> Option<i64> {
    number_after("\"Lease\" : ", fields)
}

#[test]
#[ignore = "needs etcd: .ci/full runs it"]
fn real_etcd_shows_each_cause() {
    let (etcd, observation) = (Etcd::start("etcd"), Observation::of("--library etcd-concurrency"));
    observation.assert_finds(&etcd, "stops-competing", "free");

    etcd.run("put job/settings 1");
    assert!(observation.assert_finds(&etcd, "foreign-lock", "no-expiry").contains("job/settings"));

    drop(etcd.holder(600));
    // A younger key that sorts first must not pass for the owner's.
    etcd.run("put job/0 waiter");
    observation.assert_finds(&etcd, "host-dies", "falls");

    // The first renewal follows after a third of the lease.
    let _holder = etcd.holder(60);
    observation.assert_finds(&etcd, "hang", "resets");
    observation.assert_frees(&etcd, "resets");
}

#[test]
#[ignore = "needs etcd: .ci/full runs it"]
fn real_etcd_frees_the_owner_among_three_sessions_that_are_older_than_the_lock() {
    let (etcd, observation) = (Etcd::start("etcd-three"), Observation::of("--library etcd-concurrency"));
    let mut leases = [(); 3].map(|()| etcd.run("lease grant 600").split(' ').nth(1).unwrap().to_owned());
    // The owner's key has the last name.
    leases.sort();
    leases.reverse();
    for lease in &leases {
        etcd.run(&format!("put --lease={lease} job/{lease} ''"));
    }
    for (index, owner) in leases.iter().enumerate() {
        let outputs = etcd.check(&observation.commands);
        assert!(outputs[0].contains(owner), "{owner}: {outputs:?}");
        etcd.free(&observation.recovery("falls").command, &outputs, true);
        let keys = etcd.run("get --prefix job/ --keys-only");
        assert_eq!(
            Vec::from_iter(leases.iter().filter(|lease| keys.contains(*lease))),
            Vec::from_iter(&leases[index + 1..])
        );
    }
}
