//! Redis, alone and as a cluster.

use super::host::{Process, free_ports};
use super::{Checks, Host, Observation, Store, filled, wait_until};

/// The key under which pottery stores the lock `job`. The other clients take it as their lock's name.
const KEY: &str = "redlock:job";

const REDIS_PY: &str = "lock = server.lock(key, timeout=600); assert lock.acquire()";
const RENEW_FOREVER: &str = "while True: lock.reacquire(); time.sleep(0.1)";

/// The writes of Redisson's acquire script.
const REDISSON: &str = "server.hincrby(key, 'client-id:1', 1); server.pexpire(key, 600_000)";
const WATCHDOG: &str = "while True: server.pexpire(key, 600_000); time.sleep(0.1)";

struct Redis {
    host: Host,
    /// The server that has the key.
    port: u16,
    /// The server to which the user connects.
    entry_port: u16,
}

impl Redis {
    fn start(name: &str) -> Redis {
        let (mut host, [port]) = (Host::new(name), free_ports());
        serve(&mut host, port, "");
        Redis { host, port, entry_port: port }
    }

    /// Starts two nodes, of which the user's has no slots.
    fn start_cluster() -> Redis {
        let (mut host, [port, bus_port, entry_port, entry_bus_port]) = (Host::new("cluster"), free_ports());
        for (port, bus_port) in [(port, bus_port), (entry_port, entry_bus_port)] {
            let options =
                format!("--cluster-enabled yes --cluster-port {bus_port} --cluster-config-file {port}");
            serve(&mut host, port, &options);
        }
        host.run(&format!("redis-cli -e -p {port} CLUSTER ADDSLOTSRANGE 0 16383"));
        host.run(&format!("redis-cli -e -p {port} CLUSTER MEET 127.0.0.1 {entry_port} {entry_bus_port}"));
        for port in [port, entry_port] {
            let status = format!("redis-cli -p {port} CLUSTER INFO");
            assert!(wait_until(|| host.run(&status).contains("cluster_state:ok")));
        }
        Redis { host, port, entry_port }
    }

    /// Removes the lock, and starts a Python client that runs `acquire`, then `job`, and then idles.
    fn client(&self, acquire: &str, job: &str) -> Process {
        let script = format!(
            "import time, pottery, redis\nserver, key = redis.Redis('127.0.0.1', {}), '{KEY}'\nserver.delete(key)\n\
             {acquire}\nprint('ready', flush=True)\n{job}\ntime.sleep(3600)",
            self.port
        );
        self.host.write("client.py", &script);
        self.host.client("exec python3 client.py", "", "ready")
    }
}

fn serve(host: &mut Host, port: u16, options: &str) {
    let reader = "--user reader on nopass '~*' +@read -@dangerous";
    let line = format!("exec redis-server --bind 127.0.0.1 --port {port} --save '' {reader} {options}");
    host.serve(&line, &format!("redis-cli -e -p {port} PING"));
}

impl Store for Redis {
    fn check(&self, commands: &[String]) -> Vec<String> {
        // The server refuses this user's writes, and `KEYS`.
        let client = format!("REDISCLI_AUTH=any redis-cli -p {} --user reader", self.entry_port);
        let run = |command: &String| self.host.run(&filled(command, &[("KEY", KEY), ("redis-cli", &client)]));
        commands.iter().map(run).collect()
    }

    fn shows(&self, reading: &str, checks: &Checks) -> bool {
        let outputs = [&checks.first[0], &checks.second[0]];
        let last_number = |output: &String| output.lines().last().unwrap().parse::<i64>().unwrap();
        let [ttl_before, ttl] = outputs.map(last_number);
        // Both ends are rounded to a millisecond.
        let has_fallen = ttl_before - ttl + 2 >= i64::try_from(checks.waited.as_millis()).unwrap();
        let [deadline_before, deadline] = outputs.map(|output| output.lines().next()?.parse::<i64>().ok());
        let was_ahead = deadline_before > Some(last_number(outputs[0]));
        match reading {
            "PTTL prints -2 both times" => [ttl_before, ttl] == [-2, -2],
            "PTTL prints -1" => ttl == -1,
            "PTTL falls by the time that you waited, or to -2" => {
                ttl_before >= 0 && (has_fallen || ttl == -2)
            }
            "PTTL rises, or falls by less" => ttl >= 0 && !has_fallen,
            "GET prints nil or a past time from the start" => !was_ahead,
            "GET prints a time that was ahead and stays the same" => was_ahead && deadline == deadline_before,
            "GET prints a later time" => was_ahead && deadline > deadline_before,
            _ => panic!("unknown reading: {reading}"),
        }
    }

    fn free(&self, command: &str, outputs: &[String], is_current: bool) {
        let owner = if is_current { outputs[0].lines().next().unwrap() } else { "former" };
        let client = format!("redis-cli -p {}", self.entry_port);
        self.host.run(&filled(
            command,
            &[("KEY", KEY), ("redis-cli", &client), ("VALUE", owner), ("OWNER", owner)],
        ));
    }

    fn contents(&self) -> String {
        self.host.run(&format!("printf 'DBSIZE\\nDUMP {KEY}\\n' | redis-cli --no-raw -p {}", self.port))
    }
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_redis_string_shows_each_cause() {
    let redis = Redis::start("redis-string");
    let renewing = Observation::of("--library redis-py --set renew=on");
    let holder = redis.client(REDIS_PY, RENEW_FOREVER);
    renewing.assert_finds(&redis, "hang", "resets");
    drop(holder);
    renewing.assert_finds(&redis, "host-dies", "falls");

    let observation = Observation::of("--library redis-py");
    let holder = redis.client(&format!("{REDIS_PY}; lock.release()"), "");
    observation.assert_finds(&redis, "stops-competing", "free");
    drop((holder, redis.client("server.set(key, 'cached page')", "")));
    assert!(observation.assert_finds(&redis, "foreign-lock", "no-expiry").contains("cached page"));
    let _holder = redis.client(REDIS_PY, "");
    observation.assert_finds(&redis, "skipped-release", "falls");
    observation.assert_frees(&redis, "falls");
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_redis_key_without_a_ttl_outlives_its_holder() {
    let redis = Redis::start("redis-no-ttl");
    drop(redis.client("assert server.lock(key).acquire()", ""));
    Observation::of("--library redis-py-no-timeout").assert_finds(&redis, "host-dies", "no-expiry");
    // The client is killed before its PEXPIRE.
    drop(redis.client("assert server.setnx(key, 'token')", ""));
    let observation = Observation::of("--lock redis-setnx");
    observation.assert_finds(&redis, "no-expiry", "no-expiry");
    observation.assert_frees(&redis, "no-expiry");
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_redis_hash_shows_each_cause() {
    let cluster = "--library redisson --set deployment=cluster";
    for (redis, design) in
        [(Redis::start("redis-hash"), "--library redisson"), (Redis::start_cluster(), cluster)]
    {
        let observation = Observation::of(design);
        observation.assert_finds(&redis, "stops-competing", "free");
        let holder = redis.client(REDISSON, WATCHDOG);
        assert!(observation.assert_finds(&redis, "skipped-release", "resets").contains("client-id:1\n1\n"));
        drop(holder);
        observation.assert_finds(&redis, "host-dies", "falls");
        observation.assert_frees(&redis, "falls");
    }
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_redis_read_write_lock_is_free_only_without_its_last_owner() {
    let (redis, observation) = (Redis::start("redis-read-write"), Observation::of("--library redisson"));
    let run = |command: &str| redis.host.run(&format!("redis-cli -p {} {command}", redis.port));
    let remove = |field: &str| redis.free(&observation.recovery("falls").command, &[field.to_owned()], true);
    // Redisson's scripts write these fields, and admit a writer if there is no `mode`.
    for (mode, owners) in [("read", &["a:1", "b:1", "c:1"][..]), ("write", &["a:1:write", "a:1"])] {
        run(&format!("HSET {KEY} mode {mode} {} 1", owners.join(" 1 ")));
        for owner in owners {
            let contents = redis.contents();
            ["mode", "d:1:write"].into_iter().for_each(remove);
            assert_eq!(redis.contents(), contents);
            assert_eq!(run(&format!("HGET {KEY} mode")).trim(), mode);
            remove(owner);
        }
        assert_eq!(run(&format!("EXISTS {KEY}")).trim(), "0");
    }
}

#[test]
#[ignore = "needs Redis and redis-py: .ci/full runs it"]
fn real_redis_deadline_in_the_value_shows_each_cause() {
    let (redis, observation) = (Redis::start("redis-getset"), Observation::of("--lock redis-getset"));
    drop(redis.client("assert server.setnx(key, int(time.time()) + 600)", ""));
    observation.assert_finds(&redis, "host-dies", "falls");
    observation.assert_frees(&redis, "falls");
    drop(redis.client("assert server.setnx(key, int(time.time()) - 1)", ""));
    observation.assert_finds(&redis, "stops-competing", "free");
}

#[test]
#[ignore = "needs Redis and pottery: .ci/full runs it"]
fn real_redlock_server_shows_the_key_of_a_dead_holder() {
    let redis = Redis::start("redlock");
    drop(
        redis.client(
            "assert pottery.Redlock(key='job', masters={server}, auto_release_time=600).acquire()",
            "",
        ),
    );
    Observation::of("--library pottery").assert_finds(&redis, "host-dies", "falls");
}
