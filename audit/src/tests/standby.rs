//! The behaviour of a real PostgreSQL standby that the Patroni model and its documentation rely on.

use std::thread;

use fencepost_servers::process::{eventually, find, run, search_path};
use fencepost_servers::server::{Cluster, Config, Kind, Peer, system};

const PRIMARY: usize = 0;
const STANDBY: usize = 1;

/// Runs the statements in a new session, and returns their output.
fn psql(cluster: &Cluster, node: usize, sql: &str) -> String {
    let mut psql = system::isolated(&find("psql", &search_path(), "apt install postgresql").unwrap());
    psql.args(["-XAqtw", "-c", sql, &cluster.system.url(cluster.nodes[node].port())]);
    run(psql).unwrap().trim().to_owned()
}

/// Starts a primary and a standby that both have a lease row.
fn start() -> Cluster {
    let cluster = Cluster::start(&Config::new(Kind::PostgresStandby, 0)).unwrap();
    psql(&cluster, PRIMARY, "CREATE TABLE lease AS SELECT 1 AS id, 0::bigint AS token");
    eventually("replication", || psql(&cluster, STANDBY, "SELECT to_regclass('lease')") == "lease");
    cluster
}

fn documented_assignment() -> String {
    let page =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/which-lock.md")).unwrap();
    let mut blocks = page.split("```sql\n").skip(1).filter_map(|rest| rest.split("```").next());
    blocks.find(|block| block.starts_with("token =")).unwrap().to_owned()
}

/// Returns the token of a grant that the failover loses, and that of the first grant after the promotion.
fn tokens_across_a_failover(assignment: &str) -> [u64; 2] {
    let cluster = start();
    let acquire = format!("UPDATE lease SET {assignment} RETURNING token");
    let first = psql(&cluster, PRIMARY, &acquire);
    eventually("replication", || psql(&cluster, STANDBY, "SELECT token FROM lease") == first);
    // The checkpoint after a promotion is spread over minutes if it has buffers to write, as on a server in use.
    psql(&cluster, PRIMARY, "CREATE TABLE filler AS SELECT generate_series(1, 50000)");
    eventually("replication", || psql(&cluster, STANDBY, "SELECT to_regclass('filler')") == "filler");
    cluster.cut(Peer::Node(PRIMARY), Peer::Node(STANDBY));
    let lost = psql(&cluster, PRIMARY, &acquire);
    cluster.promote(STANDBY).unwrap();
    [lost, psql(&cluster, STANDBY, &acquire)].map(|token| token.parse().unwrap())
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_documented_token_increases_across_a_promotion() {
    assert_eq!(tokens_across_a_failover(&documented_assignment()), [1_000_000_000_002, 2_000_000_000_001]);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_token_from_the_last_checkpoint_repeats_after_a_promotion() {
    let assignment =
        "token = 1 + greatest(token, 1000000 * (SELECT timeline_id FROM pg_control_checkpoint()))";
    assert_eq!(tokens_across_a_failover(assignment), [1_000_002, 1_000_002]);
}

#[test]
#[ignore = "needs PostgreSQL: .ci/full runs it"]
fn real_commit_waits_for_the_standby_after_a_row_lock_but_not_after_an_advisory_lock() {
    let cluster = start();
    let on_primary = |sql: &str| psql(&cluster, PRIMARY, sql);
    on_primary("ALTER SYSTEM SET synchronous_standby_names = '*'");
    on_primary("SELECT pg_reload_conf()");
    eventually("a synchronous standby", || {
        on_primary("SELECT sync_state FROM pg_stat_replication") == "sync"
    });
    let commit_waits = |lock: &str| {
        let mut waits = false;
        cluster.cut(Peer::Node(PRIMARY), Peer::Node(STANDBY));
        thread::scope(|scope| {
            let commit = scope.spawn(|| on_primary(&format!("BEGIN; {lock}; COMMIT")));
            eventually("a commit or a wait", || {
                waits =
                    on_primary("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'") != "0";
                waits || commit.is_finished()
            });
            cluster.heal(Peer::Node(PRIMARY), Peer::Node(STANDBY));
        });
        waits
    };
    assert!(commit_waits("SELECT token FROM lease FOR UPDATE"));
    assert!(!commit_waits("SELECT pg_advisory_xact_lock(1)"));
    assert!(!commit_waits("SELECT token FROM lease"));
}
