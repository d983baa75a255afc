//! A command tests the deployment that the user meant, or says why it cannot.

use std::fs;

use crate::support::{fencepost, refused, scratch};

fn words(command: &str) -> Vec<&str> {
    command.split(' ').collect()
}

#[test]
fn fencing_tokens_survive_a_failover_only_on_the_durable_service() {
    for (deployment, code) in [("sentinel", 1), ("cluster", 1), ("managed", 1), ("durable", 0)] {
        let ran = fencepost(&words(&format!(
            "scenario failover --library redisson-fenced --set deployment={deployment} --fence token --seeds 10 \
             --require token_faults=0 --lock redis"
        )));
        assert!(ran.stdout.contains(&format!("redisson-fenced@{deployment}")), "{}", ran.stdout);
        assert_eq!(ran.code, code, "{}", ran.stdout);
    }
}

#[test]
fn the_parameter_never_moves_a_lock_whose_name_selects_a_deployment() {
    for command in ["scenario failover", "review"] {
        for lock in ["redisson@cluster", "redis-managed"] {
            let arguments = format!("{command} --lock {lock} --set deployment=durable");
            refused(&words(&arguments), &["its name already selects a deployment"]);
        }
    }
    let path = scratch("deployment-conflict").join("lock.toml");
    let design =
        "format = 'fencepost.design/1'\nlibrary = 'redisson@cluster'\nparameters.deployment = 'durable'\n";
    fs::write(&path, design).unwrap();
    refused(&["review", path.to_str().unwrap()], &["its name already selects a deployment"]);
}

#[test]
fn the_expectations_of_a_file_follow_its_locks_to_their_deployment() {
    let path = scratch("deployment-expectation").join("moved.toml");
    let text = "format = 1\ntitle = 't'\nstory = 's'\nlocks = ['redisson']\nseeds = 2\nparameters.deployment = 'managed'\n\
                expect = [{ lock = 'redisson', double_holders = 7 }]\n";
    fs::write(&path, text).unwrap();
    let ran = fencepost(&["scenario", path.to_str().unwrap()]);
    assert!(ran.code != 0 && ran.stdout.contains("NOT AS EXPECTED: redisson@managed"), "{}", ran.stdout);
}

#[test]
fn a_command_that_would_test_other_servers_is_refused() {
    for (command, reason) in [
        ("scenario cluster-migration --library redisson", "only sets cluster_migration"),
        ("scenario failover --library redisson --vary deployment=cluster,managed", "name them instead"),
        ("scenario failover --lock etcd --set deployment=cluster", "not modelled on that deployment"),
        ("review --library shedlock-jdbc --storage mysql", "set deployment=mysql"),
        ("review --library shedlock-jdbc --set mysql_flush_at_commit=off", "it needs deployment=mysql"),
        ("review --library redisson@elasticache", "use `redisson@managed`"),
        ("review --lock redis-elasticache", "use `redis-managed`"),
    ] {
        refused(&words(command), &[reason]);
    }
}

#[test]
fn advice_to_move_to_the_durable_service_can_be_run_as_printed() {
    let ran = fencepost(&words(
        "replay lost-fsync --seed 0 --library redisson --set deployment=managed --fence version",
    ));
    let advice = ran.stdout.split("What would have helped").nth(1).unwrap();
    let command = advice[advice.find("replay ").unwrap()..].split("\n\n").next().unwrap();
    let ran = fencepost(&Vec::from_iter(command.split_whitespace().filter(|word| *word != "\\")));
    assert!(
        ran.stdout.contains("redisson@durable") && ran.stdout.contains("mutual exclusion held"),
        "{command}"
    );
}

#[test]
fn a_slot_migration_is_not_told_as_a_failover() {
    for (ending, is_stranded) in [("completed", false), ("abandoned", true)] {
        let ran =
            fencepost(&words(&format!("replay cluster-migration --seed 0 --set cluster_migration={ending}")));
        let story = Vec::from_iter(ran.stdout.split_whitespace()).join(" ");
        assert!(story.contains("to which its slot migrates") && !story.contains("is replaced by"), "{story}");
        assert_eq!(story.contains("the migration is abandoned"), is_stranded, "{story}");
    }
}

#[test]
fn a_server_setting_that_changes_no_selected_lock_is_named() {
    for (flags, is_unused) in [
        ("--lock etcd --set redis_persistence=always", true),
        ("--lock etcd --lock redis --set redis_persistence=always", false),
        ("--lock redis --vary cluster_node_timeout=1s,2s", true),
        ("--lock redis-cluster --set cluster_migration_at=2s", true),
        ("--lock mysql-replicated-lease --set mysql_semi_sync_timeout=1s --set mysql_semi_sync=strict", true),
        (
            "--lock mysql-replicated-lease --set mysql_semi_sync_timeout=1s --set mysql_semi_sync=after-sync",
            false,
        ),
    ] {
        let ran = fencepost(&words(&format!("scenario calm --seeds 1 --fence off {flags}")));
        assert_eq!(
            (ran.code, (ran.stdout + &ran.stderr).contains("has no effect here")),
            (0, is_unused),
            "{flags}"
        );
    }
}
