//! `scenario --set` shows the failing runs before and after the setting, under the scenario's fault and under others.

use std::fs;

use crate::support::{fencepost, scratch};

/// The output of one command.
struct Screen(String);

impl Screen {
    fn of(flags: &str) -> Screen {
        let ran = fencepost(&Vec::from_iter(["scenario"].into_iter().chain(flags.split(' '))));
        assert!([0, 5].contains(&ran.code), "{flags}: {}{}", ran.stdout, ran.stderr);
        let is_command = |line: &&str| line.contains(" replay ");
        let is_narrow =
            ran.stdout.lines().filter(|line| !is_command(line)).all(|line| line.chars().count() <= 80);
        assert!(ran.stdout.lines().count() <= 40 && is_narrow, "{}", ran.stdout);
        Screen(ran.stdout)
    }

    /// Returns the first two cells of a line of the table.
    #[track_caller]
    fn cells(&self, fault: &str) -> [&str; 2] {
        let cells = self.0.lines().find_map(|line| line.strip_prefix(fault)?.strip_prefix("  "));
        let mut cells =
            cells.unwrap_or_else(|| panic!("no line for {fault}:\n{}", self.0)).split_whitespace();
        [cells.next().unwrap(), cells.next().unwrap()]
    }

    #[track_caller]
    fn stops(&self, fault: &str) -> &Screen {
        let [before, after] = self.cells(fault);
        assert!(before != "0" && after == "0", "{fault}:\n{}", self.0);
        self
    }

    #[track_caller]
    fn still_fails(&self, fault: &str) -> &Screen {
        assert!(self.cells(fault)[1].parse::<u64>().is_ok_and(|runs| runs > 0), "{fault}:\n{}", self.0);
        self
    }

    #[track_caller]
    fn says(&self, words: &str) -> &Screen {
        assert!(Vec::from_iter(self.0.split_whitespace()).join(" ").contains(words), "{words}:\n{}", self.0);
        self
    }
}

const OWN: &str = "this scenario";
const LONG_PAUSE: &str = "a long pause (gc-pause)";

#[test]
fn the_column_before_a_setting_is_the_result_without_it() {
    let flags = "lost-fsync --lock redis --fence off --seeds 12";
    let json =
        fencepost(&Vec::from_iter(format!("scenario {flags} --workload ledger --json -").split(' '))).stdout;
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    let failing = json["rows"][0]["seeds_with"]["lost_debits"].as_u64().unwrap_or_else(|| panic!("{json}"));
    let screen = Screen::of(&format!("{flags} --workload ledger --set redis_persistence=always"));
    assert_eq!(screen.cells(OWN), [&failing.to_string(), "0"]);
    screen.still_fails(LONG_PAUSE);
}

#[test]
fn a_longer_lease_fails_under_a_longer_pause() {
    Screen::of("gc-pause --lock redis --fence off --seeds 12 --set lease=60s")
        .stops(OWN)
        .still_fails("a pause of 130 s")
        .says("Runs no longer corrupt the data under this scenario.");
}

#[test]
fn an_improvement_names_its_lock_if_the_table_has_another() {
    let locks = "--lock redis --lock redis-sentinel";
    Screen::of(&format!("lost-fsync {locks} --fence off --seeds 12 --set redis_persistence=always"))
        .says("this scenario with redis 4 0")
        .says("Runs of redis-sentinel no longer corrupt the data under this scenario");
}

#[test]
fn a_periodic_fsync_stops_a_kill_but_not_an_early_power_loss() {
    Screen::of("redlock-restart --fence off --seeds 20 --set redis_persistence=everysec")
        .stops(OWN)
        .still_fails("an earlier power loss");
}

#[test]
fn a_check_does_not_stop_a_pause_that_follows_it() {
    let screen =
        Screen::of("pause-before-check --lock redis --fence off --seeds 12 --set deadline_check=off");
    assert_eq!(screen.cells(OWN)[0], "0");
    assert_ne!(screen.cells("a pause after the last check")[0], "0");
    screen.says("More runs corrupt the data under this scenario");
}

#[test]
fn a_deployment_is_also_tested_under_the_fault_of_the_old_one() {
    let screen = Screen::of("failover --library redisson --fence off --seeds 10 --set deployment=sentinel");
    assert_eq!(screen.cells(OWN), ["-", "0"]);
    screen.still_fails("the earlier fault").says("also selects another fault");
}

#[test]
fn a_setting_of_the_fault_is_named_as_one() {
    Screen::of("redlock-restart --fence off --seeds 12 --set down=11s")
        .stops(OWN)
        .says("down=11s changes the fault itself")
        .says("A zero is no proof");
}

#[test]
fn a_change_that_chance_can_explain_is_not_called_a_gain() {
    Screen::of("lost-fsync --lock redis --fence off --seeds 3 --set redis_persistence=always")
        .says("may be chance");
    Screen::of("gc-pause --lock redis --fence off --seeds 12 --set clients=4").says("with no clear change");
}

#[test]
fn a_proof_follows_the_table_only_where_one_applies() {
    let flags = "lost-fsync --lock postgres-for-update --fence off --seeds 12";
    Screen::of(&format!("{flags} --set postgres_synchronous_commit=on"))
        .stops(OWN)
        .says("Proved for 3 clients");
    assert!(!Screen::of(&format!("{flags} --set clients=4")).0.contains("Proved"));
}

#[test]
fn locks_without_the_setting_share_one_line() {
    Screen::of("lost-fsync --fence off --seeds 4 --set postgres_synchronous_commit=on")
        .says("--set changes nothing for redis, redlock and etcd.");
}

#[test]
fn a_shorter_outage_is_stated_although_no_run_fails() {
    Screen::of("silent-client --lock postgres-advisory --seeds 4 --set postgres_idle_timeout=30s")
        .says("The longest outage in this scenario goes from 2.2 h to");
}

#[test]
fn redlock_tolerates_the_drift_that_it_allows_for() {
    Screen::of("redlock-drift --fence off --seeds 40 --set fast=10000").stops(OWN);
    Screen::of("redlock-drift --fence off --seeds 40 --set fast=20000").still_fails(OWN);
}

#[test]
fn a_users_own_fault_has_neighbours_too() {
    let file = scratch("comparison").join("late.toml");
    let source = "format = 1\ntitle = 'Late'\ndescription = 'The fault follows an fsync.'\nlocks = ['redis']\n\
                  parameters = { lease = '30s', work = '4s..6s' }\n\
                  faults = [{ kind = 'power-off', target = 'redis', at = 'first-grant + 2s', duration = '100ms' }]";
    fs::write(&file, source).unwrap();
    let flags = "--fence off --workload ledger --seeds 20 --set redis_persistence=everysec";
    let ran =
        fencepost(&Vec::from_iter(["scenario", file.to_str().unwrap()].into_iter().chain(flags.split(' '))));
    Screen(ran.stdout).stops(OWN).still_fails("an earlier power loss");
}

#[test]
fn a_setting_that_skips_work_is_not_shown_as_a_clean_fix() {
    Screen::of("tick-skew --lock redis --fence off --seeds 10 --set lock_at_least=25s")
        .stops(OWN)
        .says("Jobs that are missed or left undone in this scenario go from 0 to");
}

#[test]
fn a_timer_that_only_outlasts_the_fault_meets_a_larger_one() {
    for (flags, larger) in [
        ("tick-skew --set lock_at_least=500ms", "a clock offset of 70 s"),
        ("mysql-lock-wait-timeout --set mysql_lock_wait_timeout=2min", "a pause of 250 s"),
    ] {
        Screen::of(&format!("{flags} --fence off --seeds 10")).stops(OWN).still_fails(larger);
    }
}

#[test]
fn a_shorter_lease_meets_jobs_that_end_before_their_renewal() {
    Screen::of("lost-fsync --lock redis --fence off --seeds 30 --set lease=1s")
        .stops(OWN)
        .still_fails("this scenario with jobs of up to 1 s");
}

#[test]
fn a_job_that_died_with_its_holder_is_no_stall() {
    let screen = Screen::of("tick-crash --fence off --seeds 10 --set lease=5s");
    assert!(!screen.says("Jobs that are missed or left undone in this scenario go from").0.contains("stall"));
}
