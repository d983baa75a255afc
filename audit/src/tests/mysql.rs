//! The behaviour of a real MySQL that the models predict.

use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_servers::process::{START_TIMEOUT, eventually};
use fencepost_servers::server::{Cluster, Config, Kind, system};
use fencepost_servers::wire::mysql::Client;

use super::scenario;

/// Opens a session past the proxy.
pub(super) fn connect(cluster: &Cluster) -> Client {
    let client = Client::connect(cluster.nodes[0].port(), system::secret().unwrap()).unwrap();
    client.stream.set_read_timeout(Some(START_TIMEOUT)).unwrap();
    client
}

#[track_caller]
pub(super) fn number(client: &mut Client, query: &str) -> i64 {
    client.query(query).unwrap().rows[0][0].parse().unwrap()
}

/// Lets one client wait for the lock while another holds it, and each take a debit. Returns `true` if one is lost.
fn loses_a_debit(cluster: &Cluster, isolation: &str, [before, acquire, release]: [&str; 3]) -> bool {
    let [mut first, mut second, mut observer] = [(); 3].map(|()| connect(cluster));
    observer.query("UPDATE accounts SET balance = 100").unwrap();
    let debit = |client: &mut Client, amount: i64| {
        let balance = number(client, "SELECT balance FROM accounts WHERE id = 1");
        client
            .query(&format!("UPDATE accounts SET balance = {} WHERE id = 1; {release}", balance - amount))
            .unwrap();
    };
    for client in [&mut first, &mut second] {
        client.query(&format!("SET transaction_isolation = '{isolation}'; {before}")).unwrap();
    }
    assert_eq!(number(&mut first, acquire), 1);
    second.send(acquire).unwrap();
    let waiters = "SELECT COUNT(*) + (SELECT COUNT(*) FROM performance_schema.data_lock_waits) \
                   FROM performance_schema.metadata_locks WHERE lock_status = 'PENDING'";
    eventually("a waiting client", || number(&mut observer, waiters) == 1);
    debit(&mut first, 1);
    assert_eq!(second.receive().unwrap().rows, [["1"]]);
    debit(&mut second, 10);
    match number(&mut observer, "SELECT balance FROM accounts") {
        89 => false,
        90 => true,
        other => panic!("a balance of {other}"),
    }
}

/// Returns `true` if the model loses a debit without a fault. The lock itself must hold.
fn is_loss_predicted(lock: &str, isolation: &str) -> bool {
    let scenario =
        scenario(lock, &format!("clients = 2, jobs = 1, work = '1s', mysql_isolation = '{isolation}'"), "");
    let selection = Selection { rows: vec![(scenario.rows()[0], 10)], first_seed: 0 };
    let row = &run_scenario(&scenario, &selection, &Options::default(), &|| {}).unwrap().rows[0];
    let [holders, debits] = row.compared_with(row).map(|comparison| comparison.model.hits);
    assert_eq!(holders, 0, "{lock}");
    debits > 0
}

#[test]
#[ignore = "needs MySQL: .ci/full runs it"]
fn real_mysql_loses_an_update_to_a_snapshot_from_before_the_lock_as_the_model_predicts() {
    const EARLY_READ: &str = "BEGIN; SELECT id FROM locks";
    let cluster = Cluster::start(&Config::new(Kind::Mysql, 0)).unwrap();
    let schema = "CREATE TABLE accounts (id INT PRIMARY KEY, balance INT); INSERT accounts VALUES (1, 0); \
                  CREATE TABLE locks (id INT PRIMARY KEY); INSERT locks VALUES (1)";
    connect(&cluster).query(schema).unwrap();
    for (lock, acquire, release) in [
        ("mysql-get-lock", "SELECT GET_LOCK('job', -1)", "COMMIT; DO RELEASE_LOCK('job')"),
        ("mysql-for-update", "SELECT id FROM locks WHERE id = 1 FOR UPDATE", "COMMIT"),
    ] {
        for (variant, before, isolation, is_lost) in [
            ("-early-snapshot", EARLY_READ, "repeatable-read", true),
            ("-early-snapshot", EARLY_READ, "read-committed", false),
            ("", "BEGIN", "repeatable-read", false),
        ] {
            let lock = format!("{lock}{variant}");
            let real = loses_a_debit(&cluster, isolation, [before, acquire, release]);
            assert_eq!([real, is_loss_predicted(&lock, isolation)], [is_lost; 2], "{lock} under {isolation}");
        }
    }
}
