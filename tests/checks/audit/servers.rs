//! The shipped adapters on real servers.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::process::Command;

use serde_json::Value;

use crate::support::sandbox::{Sandbox, assert_says, nonzero};

const PAUSE: &str =
    "live gc-pause --workload ledger --fence off --fence version --set jobs=2 --set pause=25s --seeds 2";

fn assert_only_cas_survives(document: &Value) {
    assert_eq!(nonzero(document, "/double_holders"), [true, true], "{document}");
    assert_eq!(nonzero(document, "/lost_debits"), [true, false], "{document}");
    assert_eq!(nonzero(document, "/blame/service"), [false, false], "{document}");
}

#[test]
#[ignore = "needs Redis: .ci/run runs it"]
fn real_redis_pause_loses_debits_but_none_with_cas() {
    let sandbox = Sandbox::new("redis");
    let ran = sandbox.run(sandbox.command(&format!("{PAUSE} --library redis-py --json out.json")), 0);
    assert_says(
        &ran.stdout,
        &[
            "Measured on real servers: Redis",
            "no renewal",
            "prevented by version",
            "a check is no fix",
            "real model",
        ],
    );
    assert_only_cas_survives(&serde_json::from_str(&sandbox.read("out.json")).unwrap());
}

#[test]
#[ignore = "needs all servers: .ci/full runs it"]
fn real_pauses_break_every_shipped_library_without_root() {
    const NOBODY: u32 = 65534;
    const RENEWING: [&str; 6] = [
        "etcd-concurrency",
        "etcdctl",
        "python-redis-lock",
        "sesamecare-redlock",
        "redis-semaphore",
        "node-etcd3",
    ];
    let sandbox = Sandbox::new("unprivileged");
    fs::copy(env!("CARGO_BIN_EXE_fencepost"), sandbox.path("fencepost")).unwrap();
    for library in fencepost_audit::adapter::SHIPPED.iter().map(|adapter| adapter.name) {
        let mut command = Command::new(sandbox.path("fencepost"));
        command.args(PAUSE.split(' ')).args(["--library", library]).current_dir(&sandbox.0);
        command.env("TMPDIR", sandbox.path("tmp")).env("HOME", &sandbox.0);
        if sandbox.0.metadata().unwrap().uid() == 0 {
            command.uid(NOBODY).gid(NOBODY);
        }
        let document = sandbox.json(command, 0);
        assert_only_cas_survives(&document);
        assert_eq!(document["rows"][0]["client"]["renew"], RENEWING.contains(&library), "{library}");
    }
}

#[test]
#[ignore = "needs all servers: .ci/full runs it"]
fn real_sentinel_loses_a_grant_while_etcd_keeps_its_lock_through_a_leader_kill() {
    let sandbox = Sandbox::new("failover");
    let line = "live failover --fence off --set clients=2 --set work=20s --seeds 3 --require double_holders=0 --library";
    let sentinel = sandbox.json(sandbox.command(&format!("{line} redis-py --server sentinel")), 1);
    assert_eq!(nonzero(&sentinel, "/blame/service"), [true]);
    let etcd = sandbox.json(sandbox.command(&format!("{line} etcd-concurrency")), 0);
    assert_eq!(etcd["rows"][0]["faults"][0]["runs_struck"], 3);
    assert_eq!(etcd["rows"][0]["jobs_finished"], 6);
}

#[test]
#[ignore = "needs all servers: .ci/full runs it"]
fn real_servers_lose_grants_to_clocks_power_loss_and_promotion() {
    let sandbox = Sandbox::new("server-faults");
    for (line, emulated, is_lost) in [
        ("clock-step --library redis-py --set jobs=1 --set work=10s", "libfaketime", true),
        ("lost-fsync --library redis-py --set work=6s", "truncating", true),
        ("lost-fsync --library redis-py --set work=6s --set redis_persistence=always", "SIGKILL", false),
        (
            "failover --library psycopg --server postgres-standby --set patroni_ttl=1s --set work=55s",
            "Patroni",
            true,
        ),
    ] {
        let document = sandbox.json(sandbox.command(&format!("live {line} --fence off --seeds 8")), 0);
        assert_eq!(nonzero(&document, "/blame/service"), [is_lost], "{line}");
        assert_says(&document["live"]["notes"].to_string(), &["Emulated", emulated]);
    }
}

#[test]
#[ignore = "needs all servers: .ci/full runs it"]
fn real_partitions_and_delays_stop_renewals() {
    let sandbox = Sandbox::new("links");
    for (fault, expires) in [
        ("'cut', to = 'all servers'", true),
        ("'isolate'", true),
        ("'slow-link', by = '2s'", true),
        ("'slow-link', by = '5ms'", false),
    ] {
        let fault = format!(
            "{{ kind = {fault}, target = 'holder', at = {{ point = 'work' }}, duration = '1900ms' }}"
        );
        sandbox.write_scenario("etcd", "2s", &fault);
        let document = sandbox.json(sandbox.command("live own.toml --library etcd-concurrency --seeds 1"), 0);
        assert_eq!(nonzero(&document, "/double_holders"), [expires], "{fault}");
        assert_eq!(nonzero(&document, "/blame/service"), [false], "{fault}");
    }
}

#[test]
#[ignore = "needs all servers: .ci/full runs it"]
fn real_servers_are_removed_after_a_signal_or_an_error() {
    let sandbox = Sandbox::new("clean-up");
    for (library, signal) in [("redis-py", "INT"), ("psycopg", "TERM")] {
        let document =
            sandbox.interrupt(sandbox.command(&format!("{PAUSE} --library {library} --parallel 1")), signal);
        assert_eq!(document["rows"][0]["seeds"], 1);
    }
    sandbox.run(sandbox.command("live gc-pause --server sentinel --client false"), 2);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_restart_that_outlasts_the_job_suggests_longer_jobs() {
    let sandbox = Sandbox::new("short-jobs");
    let line = "live failover --library redis-py --fence off --set work=1s --set down=6s --seeds 1";
    assert_says(&sandbox.run(sandbox.command(line), 0).stdout, &["may have missed", "--set work=21s"]);
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_client_command_runs_a_printed_adapter() {
    let sandbox = Sandbox::new("printed");
    let source = sandbox.run(sandbox.command("live --print-adapter redis-py"), 0).stdout;
    fs::write(sandbox.path("adapter.py"), source).unwrap();
    let mut command = sandbox.command(&format!("{PAUSE} --server redis"));
    command.args(["--client", "python3 adapter.py"]);
    assert_only_cas_survives(&sandbox.json(command, 0));
}

#[test]
#[ignore = "needs Redis: .ci/full runs it"]
fn real_cluster_loses_a_grant_in_a_failover_as_the_model_predicts() {
    let sandbox = Sandbox::new("cluster");
    let line = "live failover --library redis-py --server redis-cluster --fence off --fence version --set clients=2 \
                --set work=20s --seeds 2 --require double_holders=0";
    let document = sandbox.json(sandbox.command(line), 1);
    assert_says(document["live"]["server"].as_str().unwrap(), &["3 shards"]);
    assert_eq!(nonzero(&document, "/blame/service"), [true, true], "{document}");
    assert_eq!(nonzero(&document, "/lost_debits"), [true, false], "{document}");
    // Double holders and lost debits, without a fence and with one.
    let comparisons = document["live"]["comparisons"].as_array().unwrap();
    let predicted = Vec::from_iter(comparisons.iter().map(|comparison| comparison["model"]["hits"] != 0));
    assert_eq!(predicted, [true, true, true, false], "{document}");
    assert!(comparisons.iter().all(|comparison| comparison["agrees"] == true), "{document}");
}
