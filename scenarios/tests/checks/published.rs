//! Reproductions of published experiments: the anomaly appears, and the documented fix works.

use fencepost_scenarios::definition::fence_names::fence_name;
use fencepost_scenarios::definition::selection::Selection;
use fencepost_scenarios::execution::runner::{Options, run_scenario};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::{Scenario, Share};

const SEEDS: u64 = 12;

/// Returns one of the variants that the scenario file lists.
fn jepsen(settings: &str) -> Scenario {
    let scenario = builtin::find("etcd-jepsen-343").unwrap().scenario().unwrap();
    scenario.variants().unwrap().into_iter().find(|(label, _)| label == settings).unwrap().1
}

/// Returns the share of acknowledged updates that were lost.
fn lost(scenario: &Scenario, lock: &str, fence: &str) -> Share {
    let row = scenario.rows().into_iter().find(|row| row.lock.name == lock && fence_name(row.fence) == fence);
    let selection = Selection { rows: vec![(row.unwrap(), SEEDS)], ..Selection::all(scenario) };
    run_scenario(scenario, &selection, &Options::default(), &|| {}).unwrap().rows[0].anomalies
}

fn percent(share: Share) -> f64 {
    share.part as f64 * 100.0 / share.whole as f64
}

/// Jepsen reports about 18 %. The parameters of its released test give about 10 %.
#[test]
fn jepsens_parameters_lose_fewer_updates_than_published() {
    let scenario = builtin::find("etcd-jepsen-343").unwrap().scenario().unwrap();
    let old = lost(&scenario, "etcd-jepsen-3.4.3", "off");
    assert!((7.0..14.0).contains(&percent(old)), "{old:?}");
}

/// When the workload was written (jepsen-io/etcd at c4787f4), pauses targeted only the leader. Whether the published
/// figure dates from then is unknown.
#[test]
fn pausing_only_the_leader_loses_about_as_much_as_published() {
    let text = include_str!("../../files/etcd-jepsen-343.toml").replace("\"all servers\"", "\"leader\"");
    let scenario = Scenario::parse("leader", "leader.toml", &text).unwrap();
    let old = lost(&scenario, "etcd-jepsen-3.4.3", "off");
    assert!((14.0..22.0).contains(&percent(old)), "{old:?}");
}

/// This is a hypothesis, not Jepsen's experiment, in which every client starts keepalives.
#[test]
fn one_client_without_keepalives_loses_updates_without_any_pause() {
    let scenario = jepsen("pause=0s etcd_without_keepalive=1");
    let old = lost(&scenario, "etcd-jepsen-3.4.3", "off");
    assert!(percent(old) > 10.0, "{old:?}");
    let current = lost(&scenario, "etcd-jepsen", "off");
    assert!(current.part > 0 && percent(current) < 5.0, "{current:?}");
}

/// A client whose timeout outlasts the server pause is still queued when the servers resume, but its lease has
/// expired.
#[test]
fn clients_that_outwait_the_pauses_of_servers_lose_more() {
    let scenario = jepsen("timeout=10s");
    let old = lost(&scenario, "etcd-jepsen-3.4.3", "off");
    assert!(percent(old) > 20.0, "{old:?}");
    let current = lost(&scenario, "etcd-jepsen", "off");
    assert!(percent(current) < 5.0, "{current:?}");
}

#[test]
fn nothing_is_lost_while_every_lease_is_kept_alive() {
    let scenario = jepsen("pause=0s");
    let old = lost(&scenario, "etcd-jepsen-3.4.3", "off");
    assert!(old.part == 0 && old.whole > 1_000, "{old:?}");
}

/// This holds even if no client sends keepalives.
#[test]
fn a_fence_on_reads_and_writes_loses_nothing() {
    let scenario = jepsen("pause=0s etcd_without_keepalive=5");
    let fenced = lost(&scenario, "etcd-jepsen-3.4.3", "token");
    assert!(fenced.part == 0 && fenced.whole > 100, "{fenced:?}");
}
