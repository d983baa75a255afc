//! Lease sizing, against closed forms that the implementation does not use.

use fencepost_review::review::{Exposure, size_lease};
use fencepost_scenarios::execution::runner::Options;

use super::{design, run, text, words};
use crate::support::{fencepost, refused, scratch};

const MS: i64 = 1_000_000;

fn exposure(lock: &str, settings: &str, lease_s: i64, pauses_ms: &[i64]) -> Exposure {
    let pauses_ns = Vec::from_iter(pauses_ms.iter().map(|ms| ms * MS));
    let risks =
        size_lease(&design(lock, "off", settings), &[lease_s * 1_000 * MS], &pauses_ns, &Options::default());
    risks.unwrap()[0].exposure
}

#[test]
fn the_chance_of_an_overlap_follows_renewal_and_expiry() {
    let uniform = Vec::from_iter((1..=1_000).map(|step| step * 40));
    for (lock, settings, lease_s, pauses_ms, chance) in [
        // Renewed every 10 s, the lease has 20 to 30 s left.
        ("redis", "work=1h", 30, &[22_500][..], 0.25),
        ("redis", "", 30, &[31_000], 1.0),
        ("redis", "work=1h", 30, &uniform, 15.0 / 40.0),
        ("redis", "work=1h renewals=2", 30, &[22_500], 0.5),
        // The pause delays the job. Jobs of more than 15 s fill (20² − 15²) / (20² − 10²) of the time.
        ("redis-no-renewal", "work=10s..20s", 30, &[15_000], 175.0 / 300.0),
        // Consul raises the TTL to 10 s, renews every 5 s, expires after 20 s and then waits 15 s.
        ("consul", "work=1ms", 1, &[32_500], 0.5),
        ("postgres-advisory-elsewhere", "postgres_idle_timeout=10s", 1, &[11_000], 1.0),
    ] {
        let found = exposure(lock, settings, lease_s, pauses_ms);
        let Exposure::Overlaps { expected, .. } = found else { panic!("{lock} {settings}: {found:?}") };
        let measured = expected / pauses_ms.len() as f64;
        assert!((measured - chance).abs() < 0.05, "{lock} {settings}: {measured}, not {chance}");
    }
}

#[test]
fn there_is_no_estimate_beyond_the_longest_pause_or_for_a_job_that_outlasts_its_lease() {
    assert_eq!(exposure("redis", "work=1h", 30, &[19_900]), Exposure::NoData);
    assert_eq!(exposure("postgres-for-update", "", 1, &[600_000]), Exposure::NeverExpires);
    assert_eq!(exposure("postgres-for-update", "postgres_idle_timeout=3h", 1, &[600_000]), Exposure::NoData);
    assert_eq!(exposure("redis-no-renewal", "", 3, &[1]), Exposure::WithoutPause);
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_daily_rate_follows_the_stated_assumptions() {
    let [list, markdown] = {
        let dir = scratch("review-list");
        ["pauses.txt", "review.md"].map(|name| dir.join(name))
    };
    std::fs::write(&list, "12s\n".repeat(80) + "20ms\n").unwrap();
    let flags = words(
        "--lock redis --fence version --observed 2d --processes 4 --held 50% --contention 10% --leases 30s",
    );
    let files = vec!["--pauses", list.to_str().unwrap(), "--markdown", markdown.to_str().unwrap()];
    let (ran, json) = run(&[flags, files].concat());
    let rates = [0, 1].map(|index| json["sizing"]["leases"][index]["double_holders_per_day"].as_f64());
    assert_eq!(rates, [Some(0.5), None]);
    assert!(ran.stdout.contains("held 50 %") && !ran.stdout.contains("safe"), "{}", ran.stdout);
    let markdown = std::fs::read_to_string(markdown).unwrap();
    assert!(
        markdown.contains("| 10 s\\* | 0.50 | 80 pauses |") && markdown.contains("| 30 s | no data |"),
        "{markdown}"
    );
}

#[test]
fn a_watchdog_starts_at_the_grant_as_in_the_scenario() {
    for (pause_s, overlaps) in [(41, false), (51, false), (54, true)] {
        assert_eq!(
            exposure("redisson", "work=2s..8s", 60, &[pause_s * 1_000]) != Exposure::NoData,
            overlaps,
            "{pause_s}"
        );
        let line = format!(
            "scenario gc-pause --library redisson --fence off --workload ledger --seeds 12 \
             --set lease=60s --set work=2s..8s --set pause={pause_s}s --require double_holders=0"
        );
        assert_eq!(fencepost(&words(&line)).code, i32::from(overlaps), "{pause_s}");
    }
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_a_lock_that_is_never_granted_is_not_a_pass() {
    // WAITAOF fails without an append-only file.
    let (ran, json) = run(&words("--lock redis-waitaof --pauses tests/pauses/go.log --leases 10s"));
    assert_eq!(
        json["reviews"][0]["original"]["faults"][0]["reason"],
        "no client obtained the lock with these settings"
    );
    assert!(ran.code == 3 && ran.stdout.contains("no pause was replayed"), "{}", ran.stdout);
    assert!(text(&ran).contains("Even with no fault, no client obtains the lock."), "{}", ran.stdout);
}

#[test]
fn flags_for_pauses_without_effect_are_refused() {
    for (flags, expected) in [
        ("--lock redis --held 5%", "--pauses"),
        ("--lock redis --pauses tests/pauses/go.log --held 0.5", "such as 25%"),
        ("--lock redis --pauses tests/pauses/g1-25.log --observed 1ms", "add up to"),
        ("--lock redis --pauses tests/pauses/zgc-17-undecorated.log", "--observed 24h"),
        ("--lock none --pauses tests/pauses/go.log --leases 5s", "without a lease"),
    ] {
        refused(&[vec!["review"], words(flags)].concat(), &[expected]);
    }
}
