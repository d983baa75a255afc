//! Holds the table of libraries in the models to what `fencepost audit` measures on the real ones.

use std::ops::RangeInclusive;
use std::time::Duration;

use fencepost::checker::history::{CheckDepth, FenceMode};
use fencepost::models::base::policy::{Reconnect, Resends, Timeout};
use fencepost::models::catalogue::{self, Library, WORKLOADS, behaviour};
use fencepost::models::harness::config::RunConfig;
use fencepost::scenarios::Row;
use fencepost::scenarios::review::Design;
use fencepost_live::adapter::{SHIPPED, Shipped};
use serde_json::{Value, json};

use super::Sandbox;
use crate::support::Ran;

#[test]
#[ignore = "needs all servers: .ci/full runs it"]
fn real_libraries_behave_as_their_models_say() {
    let pairs = Vec::from_iter(SHIPPED.iter().filter_map(|it| Some((it, catalogue::library(it.name)?))));
    assert!(pairs.len() >= 4, "an adapter is paired with its model by name");
    let mut contradictions = Vec::new();
    for (shipped, library) in pairs {
        let measured = measure(shipped);
        let found = compare(shipped, &model(shipped, library), &measured);
        contradictions.extend(found.into_iter().map(|it| format!("{}: {it}", shipped.name)));
    }
    assert!(contradictions.is_empty(), "{}", contradictions.join("\n"));
}

fn measure(shipped: &Shipped) -> Value {
    let sandbox = Sandbox::new(&format!("table-{}", shipped.name));
    let ran =
        Ran::of(sandbox.command(&format!("audit --library {} --json -", shipped.name)).output().unwrap());
    sandbox.assert_clean();
    // The measurements do not depend on the verdict.
    assert!([0, 1, 3, 5].contains(&ran.code), "{}: {}", shipped.name, ran.stderr);
    serde_json::from_str::<Value>(&ran.stdout).unwrap()["behaviour"].take()
}

/// Returns the library's model, with the driver settings of its adapter.
fn model(shipped: &Shipped, library: &'static Library) -> RunConfig {
    let mut scenario = Design::defaults();
    for (name, value) in shipped.driver.unwrap_or_default() {
        scenario.set(&format!("{name}={value}")).unwrap();
    }
    scenario.run_config(Row { lock: &library.lock, fence: FenceMode::Off, workload: &WORKLOADS[0] }, 0)
}

/// Returns each measurement that contradicts the model.
fn compare(shipped: &Shipped, model: &RunConfig, measured: &Value) -> Vec<String> {
    let time = |field: &str| measured[field].as_u64().map(Duration::from_nanos);
    let lease = time("requested_lease_ns").unwrap();
    let exactly = |it: Duration| it..=it;
    let policy = model.request_policy();
    let resends = policy.resends != Resends::Never || matches!(policy.reconnect, Reconnect::Replays(_));

    let mut found = Vec::new();
    let flags =
        [("renews", model.renew_every().is_some()), ("has_tokens", model.has_tokens()), ("resends", resends)];
    for (field, expected) in flags.into_iter().filter(|(field, it)| measured[field] != json!(it)) {
        found.push(format!("{field} is {}, but {expected} in the table", measured[field]));
    }
    if (measured["loss_detection"] == "none") != (model.check() == CheckDepth::None) {
        found.push(format!(
            "loss_detection is {}, but {:?} in the table",
            measured["loss_detection"],
            model.check()
        ));
    }

    let period = model.renew_every().map(|it| lease.mul_f64(it.div_duration_f64(model.lease)));
    // The Go client for etcd, like its model, looks for a due keepalive only twice a second.
    let tick = if model.lock.family.name == "etcd" { 500 } else { 1 };
    let period = period.map(|it| Duration::from_millis((it.as_millis() as u64).next_multiple_of(tick)));
    let retry = match model.lock.profile().renews_session {
        // The waiters of a session lock watch a key.
        true => None,
        // This adapter replaces the library's default.
        false if shipped.source.contains("retry_ms") => time("requested_retry_ns").map(exactly),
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
        _ if shipped.driver.is_none() => {}
        // A client that keeps its connection shows a timeout only by its next attempt.
        Timeout::After(it) => {
            let latest = it + time("retry_delay_ns").unwrap_or_default();
            times.push(("request_timeout_ns", (it < lease).then_some(it..=latest)));
        }
        Timeout::Never => times.push(("request_timeout_ns", None)),
        // The table has no value.
        _ => {}
    }
    for (field, expected) in times.into_iter().filter(|(field, it)| !agrees(time(field), it.as_ref())) {
        found.push(format!("{field} is {:?}, but {expected:?} in the table", time(field)));
    }
    found
}

/// Allows for a round trip and for scheduling, which only lengthen an interval.
fn agrees(measured: Option<Duration>, expected: Option<&RangeInclusive<Duration>>) -> bool {
    match (measured, expected) {
        (Some(it), Some(range)) => {
            (range.start().mul_f64(0.9)..=range.end().mul_f64(1.2) + Duration::from_millis(30)).contains(&it)
        }
        (it, range) => it.is_none() && range.is_none(),
    }
}
