//! Holds the table of libraries in the models to what `fencepost audit` has measured on the real ones.
//! `.ci/full libraries modules` measures them again.

use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost_audit::adapter::SHIPPED;
use fencepost_audit::adapter::names::adapters;
use fencepost_checker::history::{CheckDepth, FenceMode};
use fencepost_models::base::policy::{OwnerScope, Reconnect, Resends, Timeout};
use fencepost_models::catalogue::{self, Library, WORKLOADS, behaviour};
use fencepost_models::harness::config::RunConfig;
use fencepost_scenarios::Row;
use fencepost_scenarios::design::Design;
use serde_json::{Value, json};

#[test]
fn libraries_behave_as_their_models_say() {
    let stored =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/.ci/libraries.jsonl")).unwrap();
    let cards = Vec::from_iter(stored.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()));
    let (mut contradictions, mut compared) = (Vec::new(), 0);
    for (name, adapter) in adapters() {
        let card = cards
            .iter()
            .find(|card| card["adapter"] == name)
            .unwrap_or_else(|| panic!("{name} has never run"));
        assert_eq!(card["election"], adapter.is_election, "{name}");
        let Some(library) = catalogue::library(name) else { continue };
        let driver = SHIPPED.iter().find(|shipped| shipped.name == name).and_then(|shipped| shipped.driver);
        let model = model(driver, library);
        let (check, is_sound) = match adapter.is_election {
            true => ("step-down", model.check() != CheckDepth::None),
            false => ("release-owner", model.request_policy().owner != OwnerScope::Shared),
        };
        assert_eq!(card["statuses"][check], if is_sound { "passed" } else { "failed" }, "{name}: {check}");
        if !adapter.is_election {
            let found = compare(adapter.source, driver.is_some(), &model, library.omits, card);
            contradictions.extend(found.into_iter().map(|difference| format!("{name}: {difference}")));
        }
        compared += 1;
    }
    assert!(compared >= 16, "an adapter is paired with its model by name");
    assert!(contradictions.is_empty(), "{}", contradictions.join("\n"));
}

/// Returns the library's model, with the driver settings of its adapter.
fn model(driver: Option<&[(&str, &str)]>, library: &'static Library) -> RunConfig {
    let mut scenario = Design::defaults();
    for (name, value) in driver.unwrap_or_default() {
        scenario.set(&format!("{name}={value}")).unwrap();
    }
    scenario.run_config(Row { lock: &library.lock, fence: FenceMode::Off, workload: &WORKLOADS[0] }, 0)
}

/// Returns each measurement that contradicts the model, together with what the model says that it `omits`.
fn compare(source: &str, has_driver: bool, model: &RunConfig, omits: &str, card: &Value) -> Vec<String> {
    let measured = &card["behaviour"];
    let time = |field: &str| measured[field].as_u64().map(Duration::from_nanos);
    let lease = time("requested_lease_ns").unwrap();
    let exactly = |duration: Duration| duration..=duration;
    let policy = model.request_policy();
    // The audit measures this on a release.
    let resends = !matches!(policy.resends, Resends::Never | Resends::Renewals(..))
        || matches!(policy.reconnect, Reconnect::Replays(_))
        || omits.contains("repeating a release");

    let mut found = Vec::new();
    let flags =
        [("renews", model.renew_every().is_some()), ("has_tokens", model.has_tokens()), ("resends", resends)];
    for (field, expected) in flags.into_iter().filter(|(field, expected)| measured[field] != json!(expected))
    {
        found.push(format!("{field} is {}, but {expected} in the table", measured[field]));
    }
    // A model leaves out a check that the application has to ask for, as an adapter with `check` does.
    let checks = model.check() != CheckDepth::None || card["statuses"]["local-deadline"] != "not-tested";
    if (measured["loss_detection"] != "none") != checks {
        found.push(format!(
            "loss_detection is {}, but {:?} in the table",
            measured["loss_detection"],
            model.check()
        ));
    }

    let period = model.renew_every().map(|interval| lease.mul_f64(interval.div_duration_f64(model.lease)));
    // The Go client for etcd, like its model, looks for a due keepalive only twice a second.
    let tick = if model.lock.family.name == "etcd" { 500 } else { 1 };
    let period =
        period.map(|period| Duration::from_millis((period.as_millis() as u64).next_multiple_of(tick)));
    let retry = match model.lock.profile().renews_session {
        // The waiters of a session lock watch a key.
        true => None,
        false if measured["subscribes"] == true && omits.contains("waiting by pub/sub") => None,
        // This adapter replaces the library's default.
        false if ["retry_ms", "setup.retry"].iter().any(|option| source.to_lowercase().contains(option)) => {
            time("requested_retry_ns").map(exactly)
        }
        // The delay is part of the base lock's protocol, so the table says only that the client polls.
        false if behaviour::has_own_retry_delay(model.lock) => Some(Duration::ZERO..=lease),
        false => Some(model.retry.clone()),
    };
    let mut times = vec![
        ("lease_ns", behaviour::has_lease(model.lock).then(|| exactly(lease))),
        ("renewal_period_ns", period.map(exactly)),
        ("retry_delay_ns", retry),
    ];
    match policy.timeout {
        // Such an adapter sets a timeout of its own, which the table does not have.
        _ if !has_driver => {}
        // A client that keeps its connection shows a timeout only by its next attempt.
        Timeout::After(timeout) => {
            let latest = timeout + time("retry_delay_ns").unwrap_or_default();
            times.push(("request_timeout_ns", (timeout < lease).then_some(timeout..=latest)));
        }
        Timeout::Never => times.push(("request_timeout_ns", None)),
        // The table has no value.
        _ => {}
    }
    for (field, expected) in
        times.into_iter().filter(|(field, expected)| !agrees(time(field), expected.as_ref()))
    {
        found.push(format!("{field} is {:?}, but {expected:?} in the table", time(field)));
    }
    found
}

/// Allows for a round trip and for scheduling, which only lengthen an interval.
fn agrees(measured: Option<Duration>, expected: Option<&RangeInclusive<Duration>>) -> bool {
    match (measured, expected) {
        (Some(measured), Some(range)) => {
            let shortest = range.start().mul_f64(0.9);
            let longest = range.end().mul_f64(1.2) + Duration::from_millis(30);
            (shortest..=longest).contains(&measured)
        }
        (measured, range) => measured.is_none() && range.is_none(),
    }
}
