//! Consul, with the `api.Lock` of `consul lock`.

use super::host::free_ports;
use super::{Checks, Host, Observation, Store, filled};

/// The key that `consul lock job` takes.
const KEY: &str = "job/.lock";

struct Consul {
    host: Host,
    address: String,
}

impl Consul {
    fn start(name: &str) -> Consul {
        let (mut host, [http, server, serf]) = (Host::new(name), free_ports());
        let line = format!(
            "exec consul agent -dev -bind 127.0.0.1 -http-port {http} -server-port {server} -serf-lan-port {serf} \
             -serf-wan-port -1 -dns-port -1 -grpc-port -1 -hcl disable_update_check=true"
        );
        let address = format!("127.0.0.1:{http}");
        host.serve(&line, &format!("CONSUL_HTTP_ADDR={address} consul lock ready true"));
        Consul { host, address }
    }

    fn run(&self, command: &str, session: &str) -> String {
        let command = filled(command, &[("KEY", KEY), ("ADDRESS", &self.address), ("SESSION", session)]);
        self.host.try_run(&format!("export CONSUL_HTTP_ADDR={}; {command}", self.address)).stdout
    }
}

fn session_of(entry: &str) -> Option<&str> {
    entry
        .lines()
        .find_map(|line| line.strip_prefix("Session"))
        .map(str::trim)
        .filter(|session| *session != "-")
}

impl Store for Consul {
    fn check(&self, commands: &[String]) -> Vec<String> {
        let entry = self.run(&commands[0], "");
        let session = session_of(&entry).map(|session| self.run(&commands[1], session));
        vec![entry, session.unwrap_or_default()]
    }

    fn shows(&self, reading: &str, checks: &Checks) -> bool {
        let session = checks.second[1].replace(' ', "");
        match reading {
            "there is no key, or its Session is -" => session.is_empty(),
            "the session has a TTL" => session.contains(r#""TTL":"1"#),
            "the session's TTL is empty" => session.contains(r#""TTL":"""#),
            _ => panic!("unknown reading: {reading}"),
        }
    }

    fn contents(&self) -> String {
        self.run("consul kv get -detailed KEY", "")
    }

    fn free(&self, command: &str, outputs: &[String], is_current: bool) {
        let former = "00000000-0000-0000-0000-000000000001";
        self.run(command, session_of(&outputs[0]).filter(|_| is_current).unwrap_or(former));
    }
}

#[test]
#[ignore = "needs Consul: .ci/full runs it"]
fn real_consul_shows_each_cause_and_refuses_a_short_ttl() {
    let (consul, observation) = (Consul::start("consul"), Observation::of("--library consul-api"));
    observation.assert_finds(&consul, "stops-competing", "free");

    let create =
        |settings: &str| consul.run(&format!("curl -s -X PUT ADDRESS/v1/session/create -d '{settings}'"), "");
    assert!(create(r#"{"TTL":"7500ms"}"#).contains("Invalid Session TTL"));
    let created = create(r#"{"LockDelay":"1ms"}"#);
    consul.run("consul kv put -acquire -session SESSION KEY", created.split('"').nth(3).unwrap());
    observation.assert_finds(&consul, "foreign-lock", "no-expiry");
    observation.assert_frees(&consul, "no-expiry");
    consul.run("consul kv delete KEY", "");

    let line =
        format!("CONSUL_HTTP_ADDR={} exec consul lock job 'echo leads; exec sleep 600'", consul.address);
    let _holder = consul.host.client(&line, "", "leads");
    // Consul does not show renewals, so one answer stands for both states.
    observation.assert_finds(&consul, "hang", "falls");
    observation.assert_frees(&consul, "falls");
}

#[test]
#[ignore = "needs Consul: .ci/full runs it"]
fn real_consul_frees_one_lock_of_three_clients_and_keeps_all_values() {
    let (consul, observation) = (Consul::start("consul-three"), Observation::of("--library consul-api"));
    let create = r#"curl -s -X PUT ADDRESS/v1/session/create -d '{"Behavior":"delete"}'"#;
    let [owner, next, last] = [(); 3].map(|()| consul.run(create, "").split('"').nth(3).unwrap().to_owned());
    let acquire = |key: &str, session: &str| {
        let url = format!("'ADDRESS/v1/kv/{key}?acquire=SESSION&flags=3304740253564472344'");
        consul
            .run(&format!(r"printf '@a  b\nValue c\n' | curl -s -X PUT --data-binary @- {url}"), session)
            .contains("true")
    };
    assert!(acquire(KEY, &owner) && acquire("other", &owner) && !acquire(KEY, &next) && !acquire(KEY, &last));
    let data = || consul.run("consul kv export; consul kv get -detailed other", "");
    let before = data();
    let command = &observation.recovery("no-expiry").command;
    consul.run(command, &next);
    assert_eq!(session_of(&consul.contents()), Some(&*owner));
    observation.assert_frees(&consul, "no-expiry");
    assert_eq!(data(), before);

    assert!(acquire(KEY, &next));
    consul.run(command, &owner);
    assert!(!acquire(KEY, &last));
}
