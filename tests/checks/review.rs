//! `fencepost review`: verdicts, fixes and the commands that it prints.
//!
//! A design whose exit code, wording and JSON say it all is a row of `review/designs.toml`.
//!
//! Each test that only `.ci/full` runs has a fast form, beside it or in `review/src/review/tests.rs`.

mod agreement;
mod causes;
mod coverage;
mod designs;
mod files;
mod library_settings;
mod matrix;
mod options;
mod page;
mod parts;
mod proof;
mod reasoning;
mod sizing;

use fencepost_input::shell::Program;
use fencepost_reports::exit::Exit;
use fencepost_review::review::report::{Summary, advice, text};
use fencepost_review::review::{Assessment, Outcome, Review};
use fencepost_scenarios::definition::selection::RowFilter;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::runner::Options;
use serde_json::Value;

use crate::support::review::{Stage, shared_review};
use crate::support::schema::{assert_described, published};
use crate::support::{Ran, fencepost, refused};

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// Checks what holds for every review: it fits a screen, avoids jargon and follows its schema.
fn check_screen(ran: &Ran, json: Value) -> Result<(), String> {
    assert_described(&published("review.schema.json"), json, "/reviews/0/original/baseline");
    let prose = || {
        ran.stdout.lines().filter(|line| !line.starts_with("  cargo run -- ") && !line.contains("fencepost "))
    };
    if ran.stdout.lines().count() > 40 || prose().any(|line| line.chars().count() > 80) {
        return Err("does not fit a screen".to_owned());
    }
    let jargon = ["Rule ", "judged", "single faults", " cas ", " cas."];
    match jargon.iter().find(|jargon| prose().any(|line| line.contains(*jargon))) {
        Some(jargon) => Err(format!("has the jargon {jargon:?}")),
        None => Ok(()),
    }
}

/// Runs a review up to `stage`, and returns its text and its JSON.
fn run_to(stage: Stage, flags: &[&str]) -> (Ran, Value) {
    let (ran, json) = shared_review(stage, flags);
    assert_eq!(check_screen(&ran, json.clone()), Ok(()), "{}", ran.stdout);
    (ran, json)
}

fn run(flags: &[&str]) -> (Ran, Value) {
    run_to(Stage::Whole, flags)
}

/// Returns the text on one line.
fn text(ran: &Ran) -> String {
    words(&ran.stdout).join(" ")
}

fn design(lock: &str, fence: &str, settings: &str) -> Design {
    let mut scenario = Design::defaults();
    words(settings).iter().for_each(|setting| scenario.set(setting).unwrap());
    let filter =
        RowFilter { locks: vec![lock.to_owned()], fences: vec![fence.to_owned()], ..RowFilter::default() };
    Design::select(&scenario, &filter).unwrap().remove(0)
}

/// Words the scripted tests of a design on one line. That skips the searches, so it suits no assertion on the verdict.
fn wording(lock: &str, fence: &str, settings: &str) -> String {
    let reviews = [Review::scripted(&design(lock, fence, settings), &Options::default()).unwrap()];
    let program = Program::named("fencepost");
    words(&text::text(&Summary::new(&reviews, None, &program).unwrap(), 80, false)).join(" ")
}

fn review_to(stage: Stage, design: &Design) -> Review {
    Review::up_to(stage, design, advice, &Options::default()).unwrap()
}

/// Reviews a design until it has a fix.
fn review(lock: &str, fence: &str, settings: &str) -> Review {
    review_to(Stage::Fix, &design(lock, fence, settings))
}

/// Reviews a design without looking for a fix.
fn assessed(lock: &str, fence: &str, settings: &str) -> Assessment {
    review_to(Stage::Original, &design(lock, fence, settings)).original
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_library_keeps_its_lease_and_the_printed_commands_reproduce_the_claims() {
    let (ran, json) = run(&words("--library spring-redis"));
    let (original, fix) = (&json["reviews"][0]["original"], &json["reviews"][0]["fix"]);
    assert_eq!((ran.code, original["lease_ns"].as_u64()), (1, Some(60_000_000_000)));
    // Unscaled, neither the pause nor the clock step would outlast this lease.
    assert!(original["faults"].as_array().unwrap().iter().all(|fault| fault["outcome"] == "fails"));
    assert_eq!(fix["flags"], "--library spring-redis --fence version");
    let rejected = [0, 1].map(|index| &json["reviews"][0]["rejected"][index]["changes"][0]);
    assert_eq!(rejected, ["--set deadline_check=before-write", "--set lease=2min"]);
    assert!(text(&ran).contains("An email or API call in a job can happen twice"));

    let command = |name| words(ran.stdout[ran.stdout.rfind(name).unwrap()..].lines().next().unwrap());
    let replay = fencepost(&command(" replay gc-pause "));
    assert!(replay.stdout.contains("lost debit"), "{}{}", replay.stdout, replay.stderr);
    let flags = design("spring-redis", "version", "").hunt_flags();
    // The fix is proved whatever its lock does, so its hunt is the shortest.
    let hunt = fencepost(&words(&format!("hunt {flags} --seeds 64 --threads 1 --json -")));
    assert_eq!(serde_json::from_str::<Value>(&hunt.stdout).unwrap(), fix["hunt"]);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_change_that_fixes_only_the_pause_is_rejected() {
    let review = review("redis", "off", "");
    let tokens =
        review.rejected.iter().find(|rejected| rejected.changes[0].to_string() == "--fence token").unwrap();
    assert_eq!(
        (&tokens.assessment.faults[0].outcome, tokens.assessment.exit()),
        (&Outcome::Overlapped, Exit::Safety)
    );
    assert_eq!(review.best().design.flags(), "--lock redis --fence version");
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_setting_is_preferred_to_another_fence() {
    let flags = review("redis", "token", "").best().design.flags();
    assert_eq!(flags, "--lock redis --fence token --set redis_persistence=always");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn the_pause_outlasts_a_lock_delay() {
    let original = assessed("consul", "token", "consul_lock_delay=60s");
    assert_eq!((&original.faults[0].outcome, original.exit()), (&Outcome::Overlapped, Exit::AsExpected));
    // Consul waits for two leases and then the lock-delay.
    assert_eq!(original.outage.unwrap().ns / 1_000_000_000, 80);
}

#[test]
fn faults_that_never_fire_are_not_a_pass() {
    let (ran, json) = run(&words("--lock redis --fence version --set limit=50ms"));
    assert_eq!((ran.code, &json["recommended"]), (5, &Value::Null));
    assert!(
        json["reviews"][0]["original"]["faults"]
            .as_array()
            .unwrap()
            .iter()
            .all(|fault| fault["outcome"] == "not-tested")
    );
}

#[test]
fn a_pause_that_no_other_client_meets_is_not_a_pass() {
    let flags = "--lock redis --workload tick --fence idempotency --set lease=5min --set tick_every=10s \
                 --set jobs=12";
    let (ran, json) = run(&words(flags));
    assert_eq!(
        (ran.code, json["reviews"][0]["original"]["faults"][0]["outcome"].as_str()),
        (5, Some("not-tested"))
    );
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_design_that_is_known_to_break_never_passes() {
    for (lock, fence, sound) in [
        ("redlock", "off", "version"),
        ("consul", "off", "token"),
        ("chubby", "off", "token"),
        ("etcd", "write", "token"),
        ("redis-sentinel", "token", "version"),
        ("postgres-patroni-lease", "token", "version"),
    ] {
        for settings in ["", "work=100ms", "lease=60s"] {
            let review = review(lock, fence, settings);
            assert_ne!(review.original.exit(), Exit::AsExpected, "{lock} {settings}");
            let (best, flags) = (review.best(), review.best().design.flags());
            let is_sound =
                flags.contains(&format!("--fence {sound}")) || flags.contains("patroni_synchronous_mode=");
            assert!(is_sound || best.exit() != Exit::AsExpected, "{flags}");
        }
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_bad_token_that_only_the_hunt_finds_is_not_a_pass() {
    let original = assessed("zookeeper-sequence", "token", "work=1s");
    assert_eq!((original.hunt_broke_tokens, original.exit()), (true, Exit::Inconclusive));
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn redoing_a_job_after_a_restart_never_passes() {
    for (lock, fence) in [("etcd", "token"), ("postgres-for-update", "off")] {
        let review = review(lock, fence, "restart=redo work=300ms");
        assert_ne!(review.original.exit(), Exit::AsExpected, "{lock}");
        assert_eq!(review.best().design.settings(), ["restart=ask", "work=300ms"], "{lock}");
    }
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_missed_weak_spot_is_named_and_does_not_hold() {
    let failover =
        &assessed("redis-sentinel-wait", "version", "lease=5s work=1s sentinel_down_after=2s").faults[2];
    assert_eq!(
        (&failover.outcome, failover.weak_spot().unwrap().1),
        (&Outcome::NoneSeen, "wait-loses-election")
    );
}

#[test]
fn a_setting_applies_to_the_locks_that_have_it() {
    let mut scenario = Design::defaults();
    words("lease=5s redis_persistence=always").iter().for_each(|setting| scenario.set(setting).unwrap());
    let locks = ["redis", "etcd", "postgres-advisory"].map(str::to_owned).to_vec();
    let designs = Design::select(&scenario, &RowFilter { locks, ..RowFilter::default() }).unwrap();
    let settings = Vec::from_iter(designs.iter().map(|design| design.settings().join(" ")));
    assert_eq!(settings, ["lease=5s redis_persistence=always", "lease=5s", ""]);
}

#[test]
fn flags_without_effect_are_refused() {
    for (flags, expected) in [
        ("", "--lock"),
        ("redisson", "--library redisson"),
        ("--lock redis --storage postgress", "did you mean `postgres`?"),
        ("--lock etcd --fence token --storage s3", "cannot compare fencing tokens"),
        ("--lock redis --storage s3 --set data=shared", "on the servers of redis"),
        ("--lock redis --storage redis --separate-storage --set data=shared", "omit one of the two"),
        ("--lock mysql-galera --set data=shared", "cannot hold the data"),
        ("--lock postgres-for-update --set data=separate", "in its own store"),
        ("--lock postgres-for-update --storage redis", "in the lock's own store"),
        ("--lock redis --max-outage 30", "with a unit"),
        ("--lock redis --accept-server-loss", "no effect without an outage limit"),
        ("--lock etcd --set redis_persistence=always", "does not apply to etcd"),
        ("--lock postgres-advisory --set lease=5s", "has no lease"),
        ("--lock redis --lock redlock --fence write", "need a lock with tokens"),
        ("--lock redis --set lease=1000h", "at most 24h"),
        ("--lock redis --set lease=30ms", "check the unit"),
        ("--lock redis --set clients=1", "never contended"),
        ("--library shedlock-jdbc --fence version", "cannot protect a scheduled job"),
        ("--library shedlock-jdbc --lock redis --fence version", "cannot protect a scheduled job"),
        ("--lock etcd --fence token --set tick_every=1h", "cannot protect a scheduled job"),
        ("--lock etcd* --fence version --set schedule=fixed-rate", "cannot protect a scheduled job"),
        ("--lock redis --workload ledger --set tick_every=1h", "needs the tick workload"),
        ("--lock redis --workload tick --set restart=redo", "waits for the next tick"),
        ("--lock redis --workload leader --set attempts=2", "ledger, atomic or invoice"),
        ("--lock redis --storage http --fence version", "cannot stop a call"),
        ("--lock etcd --storage http --fence token --workload leader", "cannot stop a call"),
        ("--lock redis --workload invoice --fence version --set restart=redo", "redone without looking"),
        ("--lock postgres-for-update --set owner_scope=shared", "without an owner value"),
        ("--lock postgres-advisory --set pgbouncer_pool_mode=transaction", "postgres-advisory-pgbouncer"),
        (
            "--lock postgres-advisory --lock postgres-advisory-xact-pgbouncer --set pgbouncer_pool_mode=transaction",
            "postgres-advisory-pgbouncer",
        ),
        ("--lock redis --set redis_loading=1min", "needs redis_persistence"),
        ("--library redis-py --set renewals=2", "does not renew"),
        ("--lock redis --lock postgres-for-update --set mistake=read-before-lock", "postgres-for-update"),
        ("--lock consul --lock redis --set lease=5s", "at least 10s"),
        ("--lock chubby --set chubby_lock_delay=10min", "1min"),
        ("--lock consul --set consul_lock_delay=61s", "1min"),
    ] {
        refused(&[vec!["review"], words(flags)].concat(), &[expected]);
    }
}

/// Compares the row lock with these locks, which need a fix, on one thread and on two.
fn assert_row_lock_wins(others: &str) {
    let [one, two] = [1, 2]
        .map(|threads| run(&words(&format!("{others} --lock postgres-for-update --threads {threads}"))));
    assert_eq!(one.1["recommended"], "--lock postgres-for-update", "it alone passes unchanged");
    assert_eq!((one.0.stdout, one.1), (two.0.stdout, two.1));
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_comparison_is_the_same_on_any_number_of_threads() {
    assert_row_lock_wins("--lock none");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn a_comparison_of_clusters_is_the_same_on_any_number_of_threads() {
    assert_row_lock_wins("--lock consul --lock etcd");
}

fn assert_has_fix(library: &str) {
    let (ran, json) = run(&["--library", library]);
    assert_eq!((ran.code, &json["reviews"][0]["fix"]["passed"]), (1, &Value::Bool(true)), "{}", ran.stdout);
}

#[test]
fn a_library_fits_a_screen_and_has_a_fix() {
    assert_has_fix("shedlock-jdbc");
}

#[test]
#[ignore = "exhaustive: .ci/full runs it"]
fn every_library_fits_a_screen_and_has_a_fix() {
    for library in fencepost_models::catalogue::libraries() {
        assert_has_fix(library.lock.name);
    }
}
