//! A file's expectations are judged as far as other seeds, settings and rows allow.

use std::fs;

use crate::support::{Ran, program, scratch};

/// Every run without a fence loses a debit or two, for which the holder is blamed.
const PAUSED: &str = "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = ['redis']\nworkloads = ['ledger']\n\
                      fences = ['off']\nseeds = 4\nparameters = { lease = '10s' }\nfaults = [{ kind = 'pause', \
                      target = 'holder', at = { point = 'before-write', occurrence = 1 }, duration = '15s' }]";

/// Checks the exit code and a part of the output of each command, on a file with the case's expectation.
#[track_caller]
fn assert_cases(test: &str, cases: &[(&str, &str, i32, &str)]) {
    let dir = scratch(test);
    for (expectation, command, code, words) in cases {
        fs::write(dir.join("own.toml"), format!("{PAUSED}\n[[expect]]\n{expectation}\n")).unwrap();
        let mut program = program(&Vec::from_iter(command.split(' ')));
        let ran = Ran::of(program.arg("own.toml").current_dir(&dir).output().unwrap());
        let text = Vec::from_iter(ran.stdout.split_whitespace()).join(" ") + &ran.stderr;
        assert!(ran.code == *code && text.contains(words), "{expectation}, {command}: {}: {text}", ran.code);
    }
}

#[test]
fn fewer_seeds_fail_only_what_more_could_not_undo() {
    const MISSED: &str = "NOT AS EXPECTED";
    const OPEN: &str = "not judged";
    assert_cases(
        "expect-fewer",
        &[
            ("lost_debits = 0", "scenario --seeds 2", 1, MISSED),
            ("lost_debits = 0", "scenario --seeds 2 --quiet", 1, MISSED),
            ("lost_debits = 0", "scenario --seed 3", 1, MISSED),
            ("lost_debits = 0", "scenario --seed 77", 1, MISSED),
            ("lost_debits = 0", "suite --seeds 2", 1, "1 failed"),
            ("lost_debits = '<2'", "scenario --seeds 2", 1, MISSED),
            ("blame = ['service']", "scenario --seeds 2", 1, MISSED),
            ("outage_max_ms = '<1000'", "scenario --seeds 2", 3, MISSED),
            ("outage_p50_ms = '<1000'", "scenario --seeds 1", 0, OPEN),
            ("lost_debits = '<=60'", "scenario --seeds 2", 0, OPEN),
            ("lost_debits = 60", "scenario --seeds 2", 0, OPEN),
            ("phantom_debits = '>0'", "scenario --seeds 2", 0, OPEN),
            ("phantom_debits = '>0'", "suite --seeds 2", 5, OPEN),
            // That run is not among those whose total the file limits.
            ("double_holders = '<2'", "scenario --seed 77", 0, OPEN),
        ],
    );
}

#[test]
fn a_total_is_judged_on_the_files_own_seeds() {
    assert_cases(
        "expect-more",
        &[
            ("lost_debits = '<=12'", "scenario", 0, "match the scenario file"),
            ("lost_debits = '<=12'", "scenario --seeds 20", 0, "match the scenario file"),
            ("lost_debits = '<=12'", "suite --seeds 20", 0, "1 passed"),
            ("lost_debits = '<=12'", "scenario --seeds 20 --set clients=3", 0, ""),
            ("lost_debits = '<=2'", "scenario --seeds 20", 1, "in the file's 4 seeds"),
            ("lost_debits = '>12'", "scenario --seeds 20", 1, "in the file's 4 seeds"),
            ("lost_debits = 0", "scenario --seeds 20", 1, "lost_debits 0, found 2"),
        ],
    );
}

#[test]
fn other_settings_and_rows_do_not_pass_beyond_the_files_limits() {
    const EXCEEDED: &str = "INCONCLUSIVE (the file's limit is for its own settings)";
    assert_cases(
        "expect-changed",
        &[
            ("lost_debits = 0", "scenario --set lease=9s", 5, EXCEEDED),
            ("lost_debits = 0", "scenario --set lease=9s --seeds 1 --quiet", 5, EXCEEDED),
            ("lost_debits = 0", "scenario --lock redis-naive", 5, EXCEEDED),
            ("lost_debits = 0", "scenario --lock redis --lock redis-naive", 1, "NOT AS EXPECTED: redis,"),
            ("jobs_finished = '>=20'", "scenario --set jobs=1 --quiet", 5, EXCEEDED),
            // The setting has removed the failure that the file expects.
            ("lost_debits = '>0'", "scenario --set lease=60s --all", 0, "not judged"),
            ("lost_debits = 0", "scenario --fence version", 0, "not judged"),
        ],
    );
}
