//! Time to first paint of the HTML report of a run with about 46,000 events: `cargo bench-page`.

#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a bench prints, and ends if it cannot go on")]

#[path = "../tests/checks/support/browser.rs"]
#[allow(dead_code, reason = "the tests use the rest")]
mod browser;

use std::path::Path;
use std::process::{Command, Stdio};

/// Three clients and 1,100 jobs each.
const RUN: [&str; 14] = [
    "scenario",
    "gc-pause",
    "--lock",
    "redis",
    "--fence",
    "write",
    "--workload",
    "ledger",
    "--seed",
    "0",
    "--set",
    "jobs=1100",
    "--set",
    "work=10ms..20ms",
];

fn main() {
    let browser = browser::browser();
    let page = Path::new(env!("CARGO_TARGET_TMPDIR")).join("large.html");
    // Cargo does not build the binaries of a dependency. The report is the same in every profile.
    let fencepost = || {
        let mut command = Command::new(env!("CARGO"));
        command.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/..")).args(["run", "--"]);
        command.stdout(Stdio::null());
        command
    };
    // A scenario report would shrink the run, so the page is made from a saved one.
    let saved = page.with_extension("runs");
    assert!(fencepost().args(RUN).args(["--quiet", "--save"]).arg(&saved).status().unwrap().success());
    let run = saved.join("gc-pause-redis-write-ledger-0");
    assert!(fencepost().arg("report").arg(run).arg("--output").arg(&page).status().unwrap().success());
    let text = std::fs::read_to_string(&page).unwrap();
    let shown = text.split("showing ").nth(1).and_then(|rest| rest.split('<').next()).unwrap_or_default();
    println!("{} KiB, showing {shown}", text.len() / 1_024);
    let mut times: Vec<f64> = (0..9)
        .map(|_| {
            browser.open(&page, "");
            let paint = "const done = arguments[0]; new PerformanceObserver(all => done(all.getEntries().at(-1).startTime))\
                         .observe({ type: 'paint', buffered: true })";
            let script = serde_json::json!({ "script": paint, "args": [] });
            browser.ask("execute/async", script).as_f64().unwrap()
        })
        .collect();
    times.sort_by(f64::total_cmp);
    println!("first paint after {:.0} ms (median of 9, {:.0} to {:.0} ms)", times[4], times[0], times[8]);
}
