//! Narratives of simulated runs. Review each snapshot from a newcomer's point of view.

#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;

use fencepost_checker::{Analysis, analyse};
use fencepost_models::catalogue;
use fencepost_models::harness::run::{RunOutput, run};
use fencepost_reports::document::step::Emphasis;
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::story::Story;
use fencepost_scenarios::story::text::text as printed;
use fencepost_scenarios::{Row, Scenario};

/// Runs a case of the form `gc-pause redis off ledger 0 pause=6.3s`.
fn output(case: &str) -> RunOutput {
    let words: Vec<&str> = case.split_whitespace().collect();
    let [name, lock, fence, workload, seed, ref overrides @ ..] = words[..] else { panic!("{case}") };
    let mut scenario = builtin::find(name).unwrap().scenario().unwrap();
    for flag in overrides {
        scenario.set(flag).unwrap();
    }
    let row = Row {
        lock: catalogue::lock(lock).unwrap(),
        workload: catalogue::workload(workload).unwrap(),
        fence: catalogue::fence(fence).unwrap(),
    };
    run(&scenario.run_config(row, seed.parse().unwrap()))
}

/// Runs the unfenced Redis lock with seed 0 and one fault.
fn output_with_fault(fault: &str) -> RunOutput {
    output_with_lease("10s", fault)
}

fn output_with_lease(lease: &str, fault: &str) -> RunOutput {
    let text = format!(
        "format = 1\ntitle = \"A fault\"\nstory = \"It comes.\"\nlocks = [\"redis\"]\nworkloads = [\"ledger\"]\n\
         fences = [\"off\"]\n[parameters]\nclients = 3\nlease = \"{lease}\"\n[[faults]]\n{fault}\n"
    );
    let scenario = Scenario::parse("fault", "fault.toml", &text).unwrap();
    run(&scenario.run_config(scenario.rows()[0], 0))
}

fn analysis(output: &RunOutput) -> Analysis {
    analyse(&output.header, &output.entries).unwrap()
}

fn narrate(output: &RunOutput) -> Story {
    Story::new(output.workload, &output.header, &output.entries, &analysis(output))
}

fn story(case: &str) -> Story {
    narrate(&output(case))
}

macro_rules! stories {
    ($($test:ident: $case:literal),+ $(,)?) => {
        $(
            #[test]
            fn $test() {
                insta::assert_snapshot!(printed(&story($case), 80, false));
            }
        )+
    };
}

stories! {
    without_a_fence_debits_are_lost: "gc-pause redis off ledger 0",
    write_fence_accepts_a_stale_write_in_the_gap: "gc-pause redis write ledger 2",
    write_fence_rejects_a_stale_write_after_the_gap: "gc-pause redis write ledger 0 pause=15s",
    read_write_fence_rejects_a_stale_write: "gc-pause redis token ledger 0",
    read_write_fence_closes_the_gap: "gc-pause redis token ledger 2",
    cas_rejects_a_stale_write: "gc-pause redis version ledger 0",
    an_invoice_is_charged_twice: "gc-pause redis off invoice 0",
    idempotency_key_rejects_the_second_charge: "gc-pause redis idempotency invoice 0",
    a_client_never_checks_its_lease: "gc-pause redis-unchecked off ledger 0",
    a_pause_shorter_than_the_lease: "gc-pause redis off ledger 0 pause=6.3s",
    the_pause_comes_before_the_check: "pause-before-check redis off ledger 0",
    a_packet_is_late: "delayed-packet redis off ledger 0",
    a_late_packet_is_rejected: "delayed-packet redis token ledger 0",
    a_debit_is_read_but_never_acknowledged: "delayed-packet redis off ledger 24",
    a_timer_stops_the_work: "gc-pause redis-timer off ledger 0",
    the_slow_call: "slow-downstream redis-naive off invoice 0",
    nothing_happens: "calm redis off ledger 0",
    no_lock_at_all: "calm none off ledger 0",
    a_grant_is_never_acknowledged: "retry-sees-own-key redis-command-retry off ledger 0",
    a_token_is_issued_long_after_the_grant: "token-taken-late redis-token-apart token ledger 0",
    a_client_crashes_before_setting_the_expiry: "setnx-expire-crash redis-setnx off ledger 0",
    only_the_renewal_task_detects_the_loss: "gc-pause etcd off ledger 0",
    a_commit_writes_and_releases_the_lock: "gc-pause postgres-for-update off ledger 0",
    a_lock_without_tokens: "gc-pause redlock off ledger 0",
    a_timer_waits_for_a_renewal: "k8s-leader-overlap kubernetes-2017 off ledger 0",
    a_client_stops_before_its_session_ends: "curator-ignores-suspended zookeeper off ledger 0",
}

#[test]
fn notes_get_a_column_on_a_wide_terminal() {
    insta::assert_snapshot!(printed(&story("gc-pause redis off ledger 0"), 120, false));
}

#[test]
fn a_holder_is_killed() {
    let fault = "what = \"kill\"\ntarget = \"holder\"\nat = { point = \"before-write\", passing = 2 }\nlasts = \"3s\"";
    insta::assert_snapshot!(printed(&narrate(&output_with_fault(fault)), 80, false));
}

#[test]
fn the_server_forgets() {
    let fault = "what = \"kill\"\ntarget = \"redis\"\nat = \"5.5s\"\nlasts = \"1s\"";
    insta::assert_snapshot!(printed(&narrate(&output_with_fault(fault)), 80, false));
}

#[test]
fn the_servers_clock_jumps() {
    let fault = "what = \"clock-step\"\ntarget = \"redis\"\nat = \"5.5s\"\nby = \"12s\"\nlasts = \"1s\"";
    insta::assert_snapshot!(printed(&narrate(&output_with_fault(fault)), 80, false));
}

#[test]
fn the_holder_is_partitioned() {
    let fault = "what = \"isolate\"\ntarget = \"holder\"\nat = \"5.5s\"\nlasts = \"15s\"";
    insta::assert_snapshot!(printed(&narrate(&output_with_fault(fault)), 80, false));
}

/// Uninterrupted repetitions become one line with a count and an end time.
#[test]
fn repeated_timeouts_are_folded() {
    let fault = "what = \"isolate\"\ntarget = \"holder\"\nat = \"first-grant + 1s\"\nlasts = \"40s\"\n\
                 [parameters]\nlease = \"10s\"\nrenewals = 20\nwork = \"30s\"\ntimeout = \"400ms\"";
    let text = format!(
        "format = 1\ntitle = \"t\"\nstory = \"s\"\nlocks = [\"redis\"]\nworkloads = [\"ledger\"]\n\
         fences = [\"off\"]\n[[faults]]\n{fault}\n"
    );
    let scenario = Scenario::parse("fault", "fault.toml", &text).unwrap();
    let story = narrate(&run(&scenario.run_config(scenario.rows()[0], 0)));
    let unanswered: Vec<&str> = story
        .steps()
        .iter()
        .map(|step| step.text.as_str())
        .filter(|text| text.contains("its renewal"))
        .collect();
    assert!(unanswered.len() <= 3 && unanswered[0].contains("times until"), "{unanswered:?}");
    insta::assert_snapshot!(printed(&story, 120, false));
}

/// The first partitions are shown, and the rest are only counted.
#[test]
fn many_faults_of_a_kind_are_counted() {
    let one = |at: u32| {
        format!("[[faults]]\nwhat = \"isolate\"\ntarget = \"holder\"\nat = \"{at}s\"\nlasts = \"1s\"\n")
    };
    let faults: String = (1..=25).map(|number| one(3 * number)).collect();
    let text = format!(
        "format = 1\ntitle = \"t\"\nstory = \"s\"\nlocks = [\"redis\"]\nworkloads = [\"ledger\"]\n\
         fences = [\"off\"]\n{faults}"
    );
    let scenario = Scenario::parse("fault", "fault.toml", &text).unwrap();
    let text = printed(&narrate(&run(&scenario.run_config(scenario.rows()[0], 0))), 80, false);
    assert!(text.contains("more faults"), "{text}");
    assert!(text.matches("IS PARTITIONED").count() < 15 && text.lines().count() < 100, "{text}");
}

/// A stall is reported even though the data is intact.
#[test]
fn the_server_never_restarts() {
    let fault = "what = \"kill\"\ntarget = \"redis\"\nat = \"5.5s\"";
    let text = printed(&narrate(&output_with_fault(fault)), 80, false);
    assert!(text.contains("WORK IS UNFINISHED"), "{text}");
    insta::assert_snapshot!(text);
}

#[test]
fn mutual_exclusion_is_not_claimed_without_grants() {
    let gone = "what = \"kill\"\ntarget = \"redis\"\nat = \"0s\"";
    let text = printed(&narrate(&output_with_fault(gone)), 80, false);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("the lock was never granted") && !text.contains("mutual exclusion held"), "{text}");
}

#[test]
fn mutual_exclusion_is_not_claimed_for_one_client() {
    let text = printed(&story("gc-pause redis off ledger 0 clients=1 pause=3h"), 80, false);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains("One client, client-1, records debits"), "{text}");
    assert!(text.contains("The data is intact. But some work"), "{text}");
}

/// An aborted attempt is not an abandoned job, and `--finding` can select only the retained findings.
#[test]
fn counts_are_accurate_with_a_very_short_lease() {
    let text = printed(&story("gc-pause redis off ledger 0 lease=1ms"), 80, false);
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(text.contains(" attempts aborted") && !text.contains(" jobs abandoned"), "{text}");
    assert!(text.contains("Jobs were restarted 775 times."), "twelve jobs: {text}");
    assert!(text.contains("--finding N shows the earliest, from 1 to 1000."), "{text}");
}

/// The lease expires on time at the service, although the holder believes otherwise.
#[test]
fn the_holders_clock_is_slow() {
    let fault = "what = \"clock-rate\"\ntarget = \"holder\"\nat = \"5.5s\"\nwall_ppm = -900000\n\
                 monotonic_ppm = -900000";
    let text = printed(&narrate(&output_with_lease("2s", fault)), 80, false);
    assert!(text.contains("lease expires: the lock is free") && !text.contains("too early"), "{text}");
    insta::assert_snapshot!(text);
}

#[test]
fn colour_changes_no_word() {
    let story = story("gc-pause redis off ledger 0");
    let (plain, coloured) = (printed(&story, 80, false), printed(&story, 80, true));
    let mut stripped = String::new();
    let mut rest = coloured.as_str();
    while let Some(at) = rest.find('\u{1b}') {
        stripped.push_str(&rest[..at]);
        rest = &rest[at + rest[at..].find('m').unwrap() + 1..];
    }
    assert_eq!(stripped + rest, plain);
    assert_ne!(coloured, plain);
}

#[test]
fn lines_fit() {
    for case in
        ["gc-pause redis off ledger 0", "delayed-packet redis write invoice 1", "calm none off ledger 0"]
    {
        let story = story(case);
        for width in [60, 80, 100, 120, 200] {
            let text = printed(&story, width, false);
            let longest = text.lines().map(|line| line.chars().count()).max().unwrap();
            assert!(longest <= width, "{case}: {longest} of {width} columns\n{text}");
        }
        // A terminal that is too narrow gets long lines, not a panic.
        assert!(!printed(&story, 0, false).is_empty());
    }
}

#[test]
fn steps_are_in_order_and_name_their_entries() {
    for case in
        ["gc-pause redis off ledger 0", "delayed-packet redis off invoice 3", "calm none off ledger 0"]
    {
        let output = output(case);
        let story = narrate(&output);
        let steps = story.steps();
        assert!(steps.is_sorted_by_key(|step| (step.time_ns, step.index)), "{case}");
        for step in steps {
            assert_eq!(output.entries[step.index as usize].time_ns, step.time_ns, "{case}: {step:?}");
            assert_eq!(step.actor.is_empty(), step.emphasis == Emphasis::Summary, "{step:?}");
        }
    }
}

/// The story counts debits itself in order to name them, so it could diverge from the checker.
#[test]
fn the_outcome_agrees_with_the_checker() {
    let cases = ["gc-pause redis off ledger", "gc-pause redis write ledger", "gc-pause none off ledger"];
    for case in cases.into_iter().chain(["gc-pause redis off invoice", "delayed-packet redis off ledger"]) {
        for seed in 0..40 {
            let output = output(&format!("{case} {seed}"));
            let counts = analysis(&output).counts;
            let text = narrate(&output).ending()[0].paragraphs.join(" ").replace('\u{a0}', " ");
            assert_eq!(text.contains("LOST"), counts.lost_debits > 0, "{case} {seed}: {text}");
            assert_eq!(text.contains("TWICE"), counts.double_debits > 0, "{case} {seed}: {text}");
            assert_eq!(text.contains("overwritten"), counts.destroyed_updates > 0, "{case} {seed}: {text}");
            let is_right = counts.lost_debits + counts.double_debits == 0;
            assert_eq!(text.contains("The balance is correct"), is_right, "{case} {seed}: {text}");
        }
    }
}

#[test]
fn steps_include_the_anomaly_or_its_prevention() {
    for case in ["gc-pause redis off ledger", "gc-pause redis write ledger", "gc-pause redis off invoice"] {
        for seed in 0..40 {
            let output = output(&format!("{case} {seed}"));
            let analysis = analysis(&output);
            let story = narrate(&output);
            let emphases: BTreeSet<_> = story.steps().iter().map(|step| step.emphasis as u8).collect();
            let harm = analysis.counts.lost_debits + analysis.counts.double_debits > 0;
            assert!(!harm || emphases.contains(&(Emphasis::Anomaly as u8)), "{case} {seed}");
            let wrong = analysis.counts.stale_rejected > 0 && analysis.counts.stale_accepted == 0;
            assert!(!wrong || emphases.contains(&(Emphasis::Prevented as u8)), "{case} {seed}");
        }
    }
}
