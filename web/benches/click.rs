//! Measures the time from a click on a fault to its painted result, for the default setup of each family.
//! Run `web/build`, then `cargo bench-click`.

#![allow(clippy::unwrap_used, clippy::print_stdout)]

#[path = "../tests/support/mod.rs"]
mod support;

use serde_json::json;
use support::{Playground, fragment};

const CLICKS: usize = 9;

/// A task that is queued in an animation frame runs after that frame has been painted.
const TIMED_CLICK: &str = "const start = performance.now();
    const painted = () => requestAnimationFrame(() => setTimeout(() => arguments[0](performance.now() - start)));
    new MutationObserver((_, observer) => document.body.ariaBusy === 'false' && (observer.disconnect(), painted()))
      .observe(document.body, { attributes: true });
    document.querySelector('#offers [name=pause-before-write]').click();";

fn main() {
    println!("Click to result in ms; the target is 200. The first click follows a fresh load of the page.");
    println!("{:<18}{:>7}{:>7}{:>7}  result", "lock", "first", "median", "max");
    let page = Playground::open("");
    for lock in support::one_of_each_family() {
        let link = fragment(&json!({ "lock": lock.name, "fence": "off" }));
        page.visit(&link);
        let (mut times, mut headline) = (Vec::new(), String::new());
        for _ in 0..CLICKS {
            page.act("[data-node^=client].holder");
            times.push(
                page.ask("execute/async", json!({ "script": TIMED_CLICK, "args": [] })).as_f64().unwrap(),
            );
            headline = page.text("#headline");
            page.act("[name=remove]");
        }
        let first = times[0];
        times.sort_by(f64::total_cmp);
        let (median, max) = (times[CLICKS / 2], times[CLICKS - 1]);
        println!("{:<18}{first:>7.0}{median:>7.0}{max:>7.0}  {headline}", lock.name);
    }
}
