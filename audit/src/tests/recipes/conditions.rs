//! Starts the servers for `tests/recipes`, which tests every recipe under one list of conditions through real drivers.

use std::fs;
use std::path::Path;

use fencepost_servers::process::{Process, entries, find, search_path};
use fencepost_servers::server::{Cluster, Config, Kind, system};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

/// Tests each recipe of a storage on a new primary and standby, or on a mock if `start` returns no server.
fn check(storage: &str, start: impl Fn() -> Vec<Cluster>) {
    // The files name the recipes, so that a new one cannot go untested. Only the key has no read.
    let files = entries(&Path::new(ROOT).join("reports/recipes").join(storage));
    let reads = files.filter_map(|path| {
        let (recipe, _) = path.file_name()?.to_str()?.split_once("-read.")?;
        Some(recipe.to_owned())
    });
    for recipe in reads.chain(["key".to_owned()]) {
        let clusters = start();
        let urls = clusters
            .iter()
            .flat_map(|cluster| cluster.nodes.iter().map(|node| cluster.system.url(node.port())));
        let mut python = system::isolated(&find("python3", &search_path(), "apt install python3").unwrap());
        python
            .current_dir(ROOT)
            .args(["-Bu", "tests/recipes/run_conditions.py", storage, &recipe])
            .args(urls);
        assert!(python.status().unwrap().success(), "{storage} {recipe}");
    }
}

fn start(kind: Kind) -> Cluster {
    Cluster::start(&Config::new(kind, 0)).unwrap()
}

/// Starts a MySQL server that can replicate another, or be replicated.
fn start_mysql(id: u8) -> Cluster {
    let cluster = start(Kind::Mysql);
    let node = &cluster.nodes[0];
    cluster.kill(0);
    // All servers are copies of one template, and this file has its UUID.
    fs::remove_file(node.path("data/auto.cnf")).unwrap();
    let mut command = cluster.system.command(&cluster, node);
    command.args(["--log-bin=binlog", "--sync-binlog=0", &format!("--server-id={id}")]);
    node.replace_process(Some(Process::spawn("mysql", command, None).unwrap()));
    cluster.wait_until_joined().unwrap();
    cluster
}

#[test]
#[ignore = "needs PostgreSQL and psycopg: .ci/full runs it"]
fn real_recipes_for_postgres() {
    check("postgres", || vec![start(Kind::PostgresStandby)]);
}

#[test]
#[ignore = "needs MySQL and PyMySQL: .ci/full runs it"]
fn real_recipes_for_mysql() {
    check("mysql", || vec![start_mysql(1), start_mysql(2)]);
}

#[test]
#[ignore = "needs Redis, Valkey and redis-py: .ci/full runs it"]
fn real_recipes_for_redis() {
    for kind in [Kind::Redis, Kind::Valkey] {
        check("redis", || vec![start(kind), start(kind)]);
    }
}

#[test]
#[ignore = "needs boto3, moto and requests: .ci/full runs it"]
fn real_recipes_for_hosted_services() {
    for storage in ["dynamodb", "s3", "http"] {
        check(storage, Vec::new);
    }
}
