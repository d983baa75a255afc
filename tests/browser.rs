//! Browser tests of the HTML pages: keyboard navigation, small screens and escaping.
//!
//! Without `chromedriver`, which `.ci/setup` installs, the tests print a notice and skip. Set `FENCEPOST_AXE` to
//! the path of `axe.min.js` to check accessibility too.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::support::browser::browser;

/// Writes a scenario's report and returns its path.
fn page(scenario: &str, name: &str) -> PathBuf {
    let dir = Path::new(env!("CARGO_TARGET_TMPDIR")).join("pages");
    fs::create_dir_all(&dir).unwrap();
    let page = dir.join(name);
    let run = [
        "scenario",
        scenario,
        "--lock",
        "redis",
        "--workload",
        "ledger",
        "--seeds",
        "20",
        "--quiet",
        "--report",
    ];
    let ran = Command::new(env!("CARGO_BIN_EXE_fencepost")).args(run).arg(&page).output().unwrap();
    assert!(page.exists(), "{}", String::from_utf8_lossy(&ran.stderr));
    page
}

#[test]
fn report_is_deterministic_and_complete_without_javascript() {
    let (one, other) = (page("gc-pause", "one.html"), page("gc-pause", "other.html"));
    let text = fs::read_to_string(one).unwrap();
    assert!(text == fs::read_to_string(other).unwrap());
    assert!(text.len() < 2 << 20, "{}", text.len());
    let script = text.find("<script>").unwrap();
    for expected in [
        "class=\"overlap\"",
        "Decided here:</b> client-2 IS PAUSED by garbage collection",
        "Mutual exclusion: FAILED",
        "read-write",
    ] {
        assert!(text.find(expected).is_some_and(|offset| offset < script), "{expected}");
    }
    let outside = ["src=", "href=", "@import", "url(http", "fetch("];
    assert!(outside.iter().all(|it| !text.contains(it)), "the page loads no external resources");
}

#[test]
fn keys_navigate_the_steps_and_the_url_restores_the_view() {
    let Some(browser) = browser() else { return };
    let page = page("gc-pause", "keys.html");
    browser.open(&page, "");
    browser.press("n");
    assert!(browser.run("return document.activeElement.innerText").as_str().unwrap().contains("IS PAUSED"));
    browser.press("j");
    let text = browser.run("return document.querySelector('.here').innerText");
    let cursor = "return +document.querySelector('.picture.wide .cursor').getAttribute('x1')";
    let at = browser.run(cursor).as_f64().unwrap();
    assert!(at > 96.0, "the timeline cursor follows the step: {at}");
    let width = "const at = [...document.querySelectorAll('.picture.wide .time')].map(it => +it.getAttribute('x')); return at[1] - at[0]";
    let before = browser.run(width).as_f64().unwrap();
    browser.press("+");
    assert!(browser.run(width).as_f64().unwrap() > before * 1.2);
    let hash = browser.run("return location.hash").as_str().unwrap().to_owned();
    browser.open(&page, &hash);
    assert_eq!(browser.run("return document.querySelector('.here').innerText"), text);
    assert!(browser.run(width).as_f64().unwrap() > before * 1.2, "the zoom is restored");
    browser.press("0");
    assert_eq!(browser.run(width).as_f64().unwrap().round(), before.round());
    // `f` collapses idle time, and a second `f` restores it.
    let longest = "return Math.max(...[...document.querySelectorAll('.wide rect.trouble')].map(it => it.width.baseVal.value))";
    let paused = browser.run(longest).as_f64().unwrap();
    browser.press("f");
    assert!(browser.run(longest).as_f64().unwrap() < paused * 0.95);
    browser.press("f");
    assert_eq!(browser.run(longest).as_f64().unwrap().round(), paused.round());
    let shown =
        "return [...document.querySelectorAll('#a .steps li')].filter(it => it.checkVisibility()).length";
    let all = browser.run(shown).as_u64().unwrap();
    browser.run("const box = document.querySelector('.filter input'); box.value = 'ledger'; box.dispatchEvent(new Event('input'))");
    let some = browser.run(shown).as_u64().unwrap();
    assert!(some > 0 && some < all, "{some} of {all}");
    assert_eq!(browser.run("return performance.getEntriesByType('resource').length"), 0);
    assert_eq!(browser.complaints(), Vec::<Value>::new());
}

#[test]
fn the_overlap_is_on_the_first_screen_and_nothing_overflows() {
    let Some(browser) = browser() else { return };
    let page = page("gc-pause", "sizes.html");
    for (width, height) in [(1440, 900), (1024, 768), (390, 844)] {
        browser.resize(width, height);
        browser.open(&page, "");
        let bottom = "return Math.max(...[...document.querySelectorAll('rect.overlap')].map(it => it.getBoundingClientRect())\
                      .filter(it => it.width > 0).slice(0, 1).map(it => it.bottom))";
        let bottom = browser.run(bottom).as_f64().unwrap();
        assert!(bottom > 0.0 && bottom < f64::from(height), "{width}: {bottom}");
        let over = browser.run("return document.documentElement.scrollWidth - innerWidth").as_i64().unwrap();
        assert!(over <= 0, "{width}: {over} pixels are beyond the edge");
    }
}

#[test]
fn lesson_slider_changes_the_overlap() {
    let Some(browser) = browser() else { return };
    let page = Path::new(env!("CARGO_TARGET_TMPDIR")).join("lessons.html");
    let run = ["teach", "pause", "--quiet", "--report"];
    assert!(
        Command::new(env!("CARGO_BIN_EXE_fencepost")).args(run).arg(&page).output().unwrap().status.success()
    );
    browser.open(&page, "");
    let overlaps = "return [...document.querySelectorAll('.wide rect.overlap')].filter(it => it.checkVisibility()).length";
    assert_eq!(browser.run(overlaps), 0, "the answer starts hidden");
    browser.run("document.querySelector('summary').click(); document.querySelector('input').focus()");
    assert!(browser.run(overlaps).as_u64().unwrap() > 1);
    // Home: the shortest pause.
    let knob = browser.ask("element", json!({ "using": "css selector", "value": "input" }));
    let knob = knob.as_object().unwrap().values().next().unwrap().as_str().unwrap().to_owned();
    browser.ask(&format!("element/{knob}/value"), json!({ "text": "\u{e011}" }));
    assert_eq!(browser.run("return document.querySelector('output').textContent"), "1s");
    assert_eq!(browser.run(overlaps), 0);
    assert_eq!(browser.complaints(), Vec::<Value>::new());
}

#[test]
fn a_cell_of_the_matrix_opens_its_run() {
    let Some(browser) = browser() else { return };
    let page = Path::new(env!("CARGO_TARGET_TMPDIR")).join("matrix.html");
    let run = ["matrix", "--lock", "redis", "--lock", "etcd", "--seeds", "5", "--quiet", "--report"];
    assert!(
        Command::new(env!("CARGO_BIN_EXE_fencepost")).args(run).arg(&page).output().unwrap().status.success()
    );
    browser.resize(390, 844);
    browser.open(&page, "");
    let over = browser.run("return document.documentElement.scrollWidth - innerWidth").as_i64().unwrap();
    assert!(over <= 0, "{over} pixels are beyond the edge");
    let shown =
        "return [...document.querySelectorAll('rect.overlap')].filter(it => it.checkVisibility()).length";
    assert_eq!(browser.run(shown), 0);
    browser.run("document.querySelector('td a').click()");
    // `hashchange` fires asynchronously.
    browser.ask("execute/async", json!({ "script": "setTimeout(arguments[0], 100)", "args": [] }));
    assert!(browser.run(shown).as_u64().unwrap() > 0, "redis under a pause");
    assert_eq!(browser.complaints(), Vec::<Value>::new());
}

#[test]
fn scenario_text_is_escaped() {
    let Some(browser) = browser() else { return };
    let hostile = "</title><script>window.hacked=1</script><img src=x onerror=hacked=1>\\\"'{{ 7*7 }}&amp;";
    let scenario = format!(
        "format = 1\ntitle = \"{hostile}\"\nstory = \"\"\"\n<style>body{{display:none}}</style> {hostile}\nAnd no more.\n\"\"\"\n\
         locks = [\"redis\"]\nseeds = 2\n[parameters]\nclients = 2\njobs = 1\n"
    );
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join("hostile.toml");
    fs::write(&file, scenario).unwrap();
    browser.open(&page(file.to_str().unwrap(), "hostile.html"), "");
    assert_eq!(browser.run("return window.hacked || 0"), 0);
    let shown = browser.run("return document.querySelector('h1').textContent");
    assert_eq!(shown, hostile.replace("\\\"", "\""));
    assert_eq!(browser.run("return getComputedStyle(document.body).display"), "block");
    assert_eq!(browser.run("return document.images.length"), 0);
}

#[test]
#[allow(clippy::print_stdout, reason = "a skipped test prints a notice")]
fn report_has_no_serious_accessibility_violations() {
    let Some(axe) = std::env::var_os("FENCEPOST_AXE") else {
        println!("NOT RUN: FENCEPOST_AXE names no copy of axe.min.js");
        return;
    };
    let Some(browser) = browser() else { return };
    let axe = fs::read_to_string(axe).unwrap();
    let page = page("gc-pause", "axe.html");
    for scheme in ["light", "dark"] {
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        browser.ask("goog/cdp/execute", json!({ "cmd": "Emulation.setEmulatedMedia", "params": media }));
        browser.open(&page, "");
        browser.run(&axe);
        let audit = "const done = arguments[0]; axe.run().then(it => done(it.violations.filter(it => ['serious', 'critical'].includes(it.impact))\
                    .map(it => it.id + ': ' + it.nodes.slice(0, 3).map(it => it.html.slice(0, 160) + ' ' + it.failureSummary).join(' | '))))";
        let found = browser.ask("execute/async", json!({ "script": audit, "args": [] }));
        assert_eq!(found, json!([]), "{scheme}");
    }
}
