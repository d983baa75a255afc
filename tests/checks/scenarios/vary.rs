//! `scenario --vary`: one or two parameters over several values.

use crate::support::{fencepost, refused};

const CURVE: [&str; 10] = [
    "scenario",
    "gc-pause",
    "--lock",
    "redis",
    "--fence",
    "off",
    "--workload",
    "ledger",
    "--vary",
    "lease=5s..25s/10s",
];

/// Returns the values of the named CSV column.
fn column<'t>(csv: &'t str, name: &str) -> Vec<&'t str> {
    let mut lines = csv.lines();
    let index = lines.next().unwrap().split(',').position(|heading| heading == name).unwrap();
    lines.map(|line| line.split(',').nth(index).unwrap()).collect()
}

#[test]
fn a_longer_lease_survives_more_of_the_pauses() {
    let output = fencepost(&[&CURVE[..], &["--csv", "-"]].concat());
    assert_eq!(output.code, 0);
    let csv = output.stdout;
    assert_eq!(column(&csv, "lease"), ["5s", "15s", "25s"]);
    assert_eq!(column(&csv, "seeds"), ["300"; 3]);
    let lost: Vec<u64> = column(&csv, "lost_debits_seeds").iter().map(|cell| cell.parse().unwrap()).collect();
    // The pause is drawn from 8 to 20 s, and the holder renews three times in a lease: two thirds of it are
    // always left.
    assert!(lost[0] == 300 && (150..220).contains(&lost[1]) && lost[2] == 0, "{lost:?}");
    let highs: Vec<f64> = column(&csv, "lost_debits_high").iter().map(|cell| cell.parse().unwrap()).collect();
    assert!(highs[2] > 0.0, "a count of zero still has an upper bound: {highs:?}");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_each_value_is_a_line_with_a_bar() {
    let text = fencepost(&CURVE).stdout;
    let bars: Vec<usize> = ["  5s ", "  15s ", "  25s "]
        .iter()
        .map(|start| text.lines().find(|line| line.starts_with(start)).unwrap().matches('█').count())
        .collect();
    assert!(bars[0] > bars[1] && bars[1] > bars[2] && bars[2] == 0, "{text}");
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert_eq!(text.lines().filter(|line| line.contains("redis, fence off, ledger")).count(), 1);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_many_rows_are_summarized_per_lock() {
    let output = fencepost(&["scenario", "gc-pause", "--seeds", "5", "--vary", "lease=5s..40s/5s"]);
    let text = output.stdout;
    insta::assert_snapshot!(text);
    // Each of the 13 locks has a heading and eight values.
    assert!(text.lines().count() < 13 * 9 + 20, "{text}");
    let command = text.lines().find(|line| line.contains(" scenario gc-pause --vary ")).unwrap();
    let pasted: Vec<&str> = command.split_whitespace().skip_while(|word| *word != "scenario").collect();
    let curve = fencepost(&[&pasted[..], &["--seeds", "5"]].concat());
    assert!(curve.stdout.contains("redis, fence off, ledger, 5 seeds each"), "{command}\n{}", curve.stdout);
}

#[test]
fn the_number_of_threads_changes_nothing() {
    let with = |threads| {
        fencepost(&[&CURVE[..], &["--seeds", "20", "--csv", "-", "--threads", threads]].concat()).stdout
    };
    assert_eq!(with("1"), with("3"));
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_requirements_apply_to_every_value() {
    let with = |require| fencepost(&[&CURVE[..], &["--seeds", "60", "--require", require]].concat());
    let broken = with("lost_debits=0");
    assert_eq!(broken.code, 1);
    let text = &broken.stdout;
    assert!(text.contains("NOT AS REQUIRED with lease=5s") && !text.contains("with lease=25s"), "{text}");
    assert!(text.contains("--set lease=5s"), "{text}");
    assert_eq!(with("token_faults=0").code, 5, "the pause is too short for the last lease");
    let resized = |require| {
        fencepost(&[&CURVE[..], &["--seeds", "60", "--set", "pause=40s", "--require", require]].concat())
    };
    assert_eq!(resized("token_faults=0").code, 0);
    assert_eq!(resized("token_faults<0.1%").code, 5, "60 seeds are too few");
}

#[test]
fn a_value_for_which_the_fault_never_fires_is_inconclusive() {
    let vary = ["scenario", "gc-pause", "--lock", "redis", "--seeds", "3", "--vary", "limit=1s,10min"];
    let output = fencepost(&[&vary[..], &["--fence", "off"]].concat());
    assert_eq!(output.code, 5);
    assert!(output.stdout.contains("the fault tested nothing"));
    let output = fencepost(&vary);
    assert_eq!(output.code, 5);
    assert!(output.stdout.contains("\nINCONCLUSIVE with limit=1s: "), "{}", output.stdout);
}

/// The fault fires in some of these runs, just before they end.
#[test]
fn hitting_the_time_limit_during_the_fault_is_inconclusive() {
    let row = ["scenario", "gc-pause", "--lock", "redis", "--fence", "off", "--workload", "ledger"];
    let with = |more: &[&str]| fencepost(&[&row[..], more].concat());
    let output = with(&["--set", "limit=1s", "--verbose", "--require", "lost_debits=0,double_holders=0"]);
    assert_eq!(output.code, 5, "{}", output.stdout);
    assert!(output.stdout.contains("INCONCLUSIVE: every run with a fault hit the time limit of 1s"));
    assert!(!output.stdout.contains("  held here"), "{}", output.stdout);
    let output = with(&["--seeds", "100", "--vary", "limit=10s,10min"]);
    assert_eq!(output.code, 5, "{}", output.stdout);
    assert!(output.stdout.contains("hit the time limit"), "{}", output.stdout);
}

#[test]
fn invalid_sweeps_are_rejected() {
    for (arguments, expected) in [
        (&["--vary", "lease"][..], "expected key=from..to/step"),
        (&["--vary", "leese=1s,2s"], "did you mean `lease`?"),
        (&["--vary", "lease=5s"], "this is one value"),
        (&["--vary", "lease=5s..40s"], "this is one range"),
        (&["--vary", "lease=5s..40s/0s"], "above 0"),
        (&["--vary", "lease=5s/1s"], "a range and one step"),
        (&["--vary", "lease=1ms..40s/1ms"], "exceed the maximum of 200"),
        (&["--vary", "lease=5x,6s"], "not a unit of time"),
        (&["--vary", "lease=0s..5s/1s"], "at least 1ms"),
        (&["--vary", "lease=1s,2s", "--set", "lease=3s"], "leave one of them out"),
        (&["--vary", "lease=1s,2s", "--json", "-"], "cannot be used with"),
        (&["--vary", "lease=1s,2s", "--vary", "lease=3s,4s"], "leave one of them out"),
        (&["--vary", "lease=1s..40s/1s", "--vary", "pause=1s..40s/1s"], "1600 combinations"),
        (&["--vary", "lease=1s,2s", "--vary", "pause=1s,2s", "--vary", "jobs=1,2"], "at most two"),
        (&["--csv", "-"], "--vary"),
    ] {
        refused(&[&["scenario", "gc-pause"], arguments].concat(), &[expected]);
    }
}

#[test]
fn the_heading_omits_a_title_that_quotes_the_varied_parameter() {
    let file = crate::support::scratch("varied-title").join("t.toml");
    std::fs::write(
        &file,
        "format = 1\ntitle = 'Lease {lease}'\ndescription = 'd'\nlocks = 'redis'\nseeds = 1\n",
    )
    .unwrap();
    let sweep = |flag| fencepost(&["scenario", file.to_str().unwrap(), "--vary", flag]).stdout;
    assert!(sweep("lease=5s,6s").starts_with("t, over lease\n"));
    assert!(sweep("jobs=1,2").starts_with("t: Lease 10 s, over jobs\n"));
}

/// On real etcd, overlaps begin between these two pauses. The library renews this lease once a second.
#[test]
fn the_expiry_timer_of_etcd_is_not_in_step_with_the_keepalives() {
    let row = "--lock etcd-unchecked --fence off --workload ledger --seeds 150 --csv -";
    let flags = "--set lease=2s --set jobs=2 --set work=100ms..400ms --vary pause=950ms,1400ms";
    let csv = diagram(&format!("{row} {flags}")).stdout;
    assert_eq!(column(&csv, "exclusion"), ["pass", "fail"]);
}

fn diagram(flags: &str) -> crate::support::Ran {
    fencepost(&format!("scenario gc-pause {flags}").split(' ').collect::<Vec<_>>())
}

/// The lock passes on at a fixed time after the last renewal, and the pause begins at most one renewal interval after
/// it. Shorter pauses never cause a double holder. Longer ones always do, once a waiter has noticed.
#[test]
fn the_boundary_lies_where_theory_puts_it() {
    // Leases until expiry, seconds of lock-delay, renewals per lease, and seconds until a waiter notices: Redis clients
    // poll, etcd expires and renews leases on 500 ms timers, and Consul's client retries every 5 s during a lock-delay.
    for (lock, expiry, delay, renewals, notice, pauses) in [
        ("redis", 1.0, 0.0, 3.0, 0.5, "7500ms,12500ms,15500ms,24500ms"),
        ("etcd", 1.0, 0.0, 3.0, 1.0, "7000ms,13000ms,15000ms,25000ms"),
        ("consul", 2.0, 15.0, 2.0, 5.5, "32500ms,44500ms,50500ms,68500ms"),
    ] {
        let flags = format!(
            "--lock {lock} --vary pause={pauses} --vary lease=12s,24s --set work=1s..12s --set jobs=2 --seeds 12"
        );
        let csv = diagram(&format!("{flags} --csv -")).stdout;
        let numbers = |name| {
            column(&csv, name)
                .into_iter()
                .map(|cell| cell.trim_end_matches(['m', 's']).parse::<f64>().unwrap())
        };
        assert_eq!(numbers("pause").count(), 8);
        for ((pause_ms, lease), found) in
            numbers("pause").zip(numbers("lease")).zip(numbers("double_holders_seeds"))
        {
            let (pause, free_after) = (pause_ms / 1_000.0, lease * expiry + delay);
            let expected = match pause {
                _ if pause < free_after - lease / renewals => 0.0,
                _ if pause >= free_after + notice => 12.0,
                _ => panic!("theory does not decide {lock} with pause {pause} and lease {lease}"),
            };
            assert_eq!(found, expected, "{lock} with pause {pause} and lease {lease}");
        }
    }
}

#[test]
fn a_phase_diagram_separates_lost_data_from_double_holders() {
    let ran = diagram(
        "--lock redis --fence off --fence version --vary pause=2s..24s/2s --vary lease=5s,10s,20s --seeds 5",
    );
    assert_eq!(ran.code, 0);
    let command = ran.stdout.lines().find_map(|line| Some(&line[line.find("replay ")?..])).unwrap();
    assert!(fencepost(&command.split(' ').collect::<Vec<_>>()).stdout.contains("lost"), "{command}");
    insta::assert_snapshot!(ran.stdout);
}

#[test]
fn a_phase_diagram_does_not_pass_untested_cells_or_rows() {
    let ran = diagram("--lock redis --vary pause=1s,2s --vary limit=100ms,10min");
    assert_eq!(ran.code, 5);
    assert!(ran.stdout.contains("INCONCLUSIVE, first with pause=1s, limit=100ms"), "{}", ran.stdout);
    // Only the second workload has double debits.
    let ran =
        diagram("--lock redis --vary pause=20s,30s --vary lease=5s,6s --seeds 20 --require double_debits=0");
    assert!(ran.code == 1 && ran.stdout.contains("not met in 1 more cell"), "{}", ran.stdout);
}

#[test]
fn the_report_has_a_cell_for_each_point() {
    let file = crate::support::scratch("sweep-page").join("sweep.html");
    let flags = "scenario gc-pause --lock redis --fence off --fence version --vary pause=1s,15s --vary lease=5s,10s,60s --seeds 3 --report";
    assert_eq!(fencepost(&flags.split(' ').chain(file.to_str()).collect::<Vec<_>>()).code, 0);
    let page = std::fs::read_to_string(file).unwrap();
    assert_eq!(
        ["<td class=\"fail\">", "<td class=\"warn\">", "<td>"].map(|tag| page.matches(tag).count()),
        [2, 2, 8]
    );
    assert!(page.contains(
        "redis failed with pause=15s, lease=5s (not with pause=1s), and with pause=15s, lease=10s"
    ));
}
