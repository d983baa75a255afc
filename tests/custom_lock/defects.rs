//! A hunt finds the defects of a custom lock that need a fault at one message, or two faults.

use std::collections::BTreeSet;

use fencepost::prelude::*;
use fencepost_review::hunt::{Budget, Finding, Hunt, Property, Request};
use fencepost_review::shard::Shard;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::experiment::defaults;
use fencepost_scenarios::verdict::nature::Nature;

const BUG: Setting = Setting::choice(
    "subtle_bug",
    &[
        "none",
        "timeout-renews",
        "rereads",
        "conflict-renews",
        "blind-takeover",
        "resends-takeover",
        "forces-release",
        "racy-release",
        "releases-once",
        "skips-renewal",
    ],
    "the defect",
);

#[derive(Default)]
struct Subtle;

impl KvLock for Subtle {
    const NAME: &str = "subtle";
    const SUMMARY: &str = "a lease with a choice of defects";
    const SETTINGS: &[Setting] = &[BUG];
    type Value = ();

    async fn acquire(&self, kv: &Kv) -> Result<bool, NoReply> {
        let Some(item) = kv.get().await? else { return Ok(kv.put_if_absent(()).await?.is_some()) };
        if kv.age(&item) < kv.lease() {
            return Ok(false);
        }
        if kv.settings().choice(&BUG) == "blind-takeover" {
            return kv.put(()).await.map(|_| true);
        }
        match kv.put_if_version(item.version, ()).await {
            Err(_) if kv.settings().choice(&BUG) == "resends-takeover" => kv.put(()).await.map(|_| true),
            written => Ok(written?.is_some()),
        }
    }

    async fn renew(&self, kv: &Kv) -> Result<bool, NoReply> {
        let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) else { return Ok(false) };
        if kv.settings().choice(&BUG) == "skips-renewal" && kv.age(&item) < kv.lease() / 10 {
            return Ok(true);
        }
        match kv.put_if_version(item.version, ()).await {
            Err(NoReply::TimedOut) if kv.settings().choice(&BUG) == "timeout-renews" => Ok(true),
            Err(NoReply::TimedOut) if kv.settings().choice(&BUG) == "rereads" => {
                Ok(kv.get().await?.is_some_and(|item| kv.owns(&item)))
            }
            Ok(None) if kv.settings().choice(&BUG) == "conflict-renews" => Ok(true),
            written => Ok(written?.is_some()),
        }
    }

    async fn release(&self, kv: &Kv) -> Result<bool, NoReply> {
        if kv.settings().choice(&BUG) != "forces-release" {
            return release(kv).await;
        }
        for _ in 0..3 {
            if let Ok(is_released) = release(kv).await {
                return Ok(is_released);
            }
        }
        kv.delete().await.map(|_| true)
    }
}

async fn release(kv: &Kv) -> Result<bool, NoReply> {
    while let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) {
        if kv.delete_if_version(item.version).await? {
            return Ok(true);
        }
        // Only the client's own renewal can have changed the record.
        if kv.settings().choice(&BUG) == "releases-once" {
            break;
        }
        // This wipes out the next holder's record.
        if kv.settings().choice(&BUG) == "racy-release" && release_again(kv).await? {
            kv.node().sleep(kv.lease() / 5).await;
            return kv.delete().await.map(|_| true);
        }
    }
    Ok(false)
}

async fn release_again(kv: &Kv) -> Result<bool, NoReply> {
    let Some(item) = kv.get().await?.filter(|item| kv.owns(item)) else { return Ok(false) };
    kv.delete_if_version(item.version).await
}

/// Returns the faults of each defect that a search with only cuts, delays and kills finds.
fn defects(bug: &str, max_faults: usize) -> Vec<Vec<String>> {
    search(bug, Property::Any, max_faults, "cut hold-message kill")
        .into_iter()
        .map(|finding| finding.counterexample.faults)
        .collect()
}

/// Asserts that the faults of some defect include one whose description contains each of `parts`.
#[track_caller]
fn assert_exposed(found: &[Vec<String>], parts: &[&str]) {
    let has_all =
        |faults: &Vec<String>| parts.iter().all(|part| faults.iter().any(|fault| fault.contains(part)));
    assert!(found.iter().any(has_all), "no defect has {parts:?}: {found:?}");
}

/// Returns the distinct checks of `audit` after which the defects are named.
fn checks(found: Vec<Finding>) -> Vec<String> {
    let checks = BTreeSet::from_iter(found.into_iter().filter_map(|finding| finding.counterexample.check));
    checks.into_iter().collect()
}

/// Hunts with a bug, which further settings may follow.
fn search(bug: &str, property: Property, max_faults: usize, faults: &str) -> Vec<Finding> {
    Catalogue::builtin().with(kv_lock::<Subtle>()).unwrap().install().unwrap();
    let (mut scenario, mut request) = (defaults(), Request::for_defects("subtle"));
    format!("subtle_bug={bug}").split(' ').for_each(|setting| scenario.set(setting).unwrap());
    (request.faults, request.max_faults) = (faults.split(' ').map(String::from).collect(), max_faults);
    request.property = property;
    let hunt = Hunt::new(&scenario, &request).unwrap();
    let mut report = hunt.start(Budget::Trials(1_200), Shard::WHOLE);
    hunt.run(&mut report, &Options::default(), &mut |_| {}).unwrap();
    assert!(report.findings.iter().all(|finding| finding.nature == Some(Nature::Defect)));
    report.findings
}

#[test]
fn a_renewal_that_takes_a_timeout_for_success_loses_a_debit_and_is_blamed() {
    let found = search("timeout-renews", Property::Data, 1, "cut");
    let named = |finding: &Finding| (finding.cause.clone(), finding.counterexample.check.clone());
    let expected = "client: its library assumes a longer lease than it acquired";
    assert_eq!(
        Vec::from_iter(found.iter().map(named)),
        [(expected.to_owned(), Some("loss-reported".to_owned()))]
    );
}

#[test]
fn a_link_that_fails_between_two_requests_exposes_a_renewal() {
    let found = defects("timeout-renews", 1);
    assert!(found.iter().any(|faults| faults.len() == 1 && faults[0].contains("renew re")), "{found:?}");
}

#[test]
fn a_lost_put_and_a_failed_renewal_expose_a_renewal_that_trusts_a_read() {
    assert_exposed(&defects("rereads", 2), &["renew re"]);
    assert_exposed(&defects("rereads lease=60s", 2), &["renew re"]);
}

#[test]
fn a_late_renewal_and_then_a_cut_expose_one_that_skips_a_fresh_record() {
    assert_exposed(&defects("skips-renewal", 2), &["hold-message", "cut"]);
}

#[test]
fn a_renewal_that_ignores_a_conflict_fails_to_report_a_loss() {
    assert_eq!(checks(search("conflict-renews", Property::Any, 2, "pause hold-message")), ["loss-reported"]);
}

#[test]
fn an_unconditional_takeover_replaces_another_owner() {
    assert_eq!(checks(search("blind-takeover", Property::Any, 2, "hold-message kill")), ["acquire-owner"]);
}

#[test]
fn a_second_waiter_exposes_a_takeover_that_is_resent_unconditionally() {
    assert_exposed(&defects("resends-takeover", 2), &["acquire re"]);
}

#[test]
fn a_cut_that_outlasts_three_attempts_exposes_the_last_resort_of_a_release() {
    assert!(defects("forces-release", 1).iter().any(|faults| faults[0].starts_with("cut")));
}

#[test]
fn a_release_that_deletes_after_a_conflict_with_its_renewal_ends_a_grant_early() {
    let found = search("racy-release", Property::Contract, 1, "hold-message");
    assert!(found.iter().any(|finding| finding.cause == "tenure: a grant ended early"), "{found:?}");
}

#[test]
fn a_release_that_gives_up_after_a_conflict_with_its_renewal_stalls_without_a_fault() {
    let found = search("releases-once", Property::Any, 1, "hold-message");
    let found =
        Vec::from_iter(found.iter().map(|finding| (&*finding.anomaly, finding.counterexample.faults.len())));
    assert_eq!(found, [("stall", 0)]);
}

#[test]
fn the_lock_without_those_defects_passes() {
    assert_eq!(defects("none", 2), Vec::<Vec<String>>::new());
}
