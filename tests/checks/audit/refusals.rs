//! Requests that end before any process starts.

use fencepost_audit::{Plan, Subject};
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::file::builtin;

use crate::support::sandbox::{Sandbox, assert_says};

#[test]
fn what_cannot_run_is_refused_with_the_reason() {
    let sandbox = Sandbox::new("refusals");
    for (line, reason) in [
        ("gc-pause", "add --library redis-py"),
        ("gc-pause --library redis-pi", "did you mean `redis-py`?"),
        ("gc-pause --library pottery --server etcd", "runs only with --server redlock"),
        ("gc-pause --library redis-py", "install redis"),
        ("gc-pause --library redis-py --set clients=1", "clients that contend"),
        ("gc-pause --library redis-py --set renew=on", "the real client decides"),
        ("gc-pause --library redis-py --set latency=5ms", "only to a simulation"),
        ("gc-pause --library redis-py --workload tick", "workload tick cannot run live"),
        ("gc-pause --library redis-py --require double_grants=0", "cannot see this count"),
        ("gc-pause --library etcd-concurrency --lease 2500ms", "whole seconds"),
        ("gc-pause --library pymysql --lease 1500ms", "whole seconds"),
        ("gc-pause --library pymysql", "mysql-server"),
        ("gc-pause --library curator", "do not run on --server zookeeper"),
        ("gc-pause --library redisson-sentinel", "with an adapter is --library redisson"),
        ("gc-pause --library redisson", "install maven"),
        ("gc-pause --library redsync", "go was not found"),
        ("clock-step --library etcd-concurrency", "libfaketime"),
        ("lying-disk --library redis-py", "`lying-fsync` needs"),
        ("lock-in-a-cache --library redis-py", "redis_maxmemory"),
        ("two-keys --library redis-py", "one client uses another lock name"),
        ("pooled-sessions --library psycopg", "through a pooler"),
        ("etcd-is-owner --library etcd-concurrency", "stores and guards the data"),
        ("returning-primary --library redis-py --server sentinel", "the primary's address"),
        ("lock-in-a-cache --library psycopg", "it is about redis"),
        ("chubby-lock-delay --server none --client true", "it is about chubby"),
        ("failover --server none --client true", "controls neither the service"),
    ] {
        let mut command = sandbox.command(&format!("live {line}"));
        command.env("PATH", sandbox.path("tmp")).env("XDG_CACHE_HOME", sandbox.path("cache"));
        assert_says(&sandbox.run(command, 2).stderr, &[reason]);
    }
}

#[test]
fn a_failed_build_says_what_it_needs_and_is_not_cached() {
    let sandbox = Sandbox::new("failed-build");
    // The shell refuses Maven's arguments.
    std::os::unix::fs::symlink("/bin/sh", sandbox.path("mvn")).unwrap();
    let mut command = sandbox.command("live gc-pause --library redisson");
    command.env("PATH", &sandbox.0).env("XDG_CACHE_HOME", sandbox.path("cache"));
    assert_says(&sandbox.run(command, 2).stderr, &["the adapter for redisson failed", "Maven Central"]);
    assert_eq!(sandbox.path("cache/fencepost").read_dir().unwrap().count(), 0);
}

#[test]
fn every_builtin_scenario_is_planned_or_refused_on_every_server() {
    for builtin in builtin::all() {
        let scenario = builtin.scenario().unwrap();
        for (server, _) in Plan::servers_for(&scenario).into_iter().filter(|(server, _)| *server != "none") {
            let subject = Subject::command("true", server).unwrap();
            if let Err(error) = Plan::new(&scenario, subject, &RowFilter::default(), None) {
                assert!(!["gc-pause", "failover"].contains(&&*scenario.name), "{server}: {error}");
                assert!(error.to_string().lines().count() > 1, "no reason or remedy: {error}");
            }
        }
    }
}

#[test]
fn a_copy_of_a_scenario_is_refused_for_the_same_premise() {
    let sandbox = Sandbox::new("premise");
    sandbox.write_scenario("redis-other-name", "10ms", "");
    let ran = sandbox.run(sandbox.command("live own.toml --server none --client true"), 2);
    assert_says(&ran.stderr, &["another lock name", "remove redis-other-name from `locks`"]);
}
