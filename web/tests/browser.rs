//! Tests of the built site in Chromium. `.ci/full web` builds it and runs them.

#![allow(clippy::unwrap_used)]

mod support;

use std::process::Command;

use fencepost_models::catalogue;
use serde_json::{Value, json};
use support::{Playground, built, fragment};

const ENTER: &str = "\u{e007}";
const TAB: &str = "\u{e004}";
const ESCAPE: &str = "\u{e00c}";
const LEFT: &str = "\u{e012}";

fn late_write(lock: &str) -> Value {
    let fault = json!({ "kind": "pause-before-write", "node": "client-1", "write": 1, "duration": 16_000 });
    json!({ "lock": lock, "fence": "off", "faults": [fault] })
}

fn native(setup: &Value) -> Value {
    serde_json::from_str(&fencepost_web::respond(&setup.to_string())).unwrap()
}

#[test]
fn a_student_breaks_a_lock_fixes_it_and_shares_the_link() {
    let page = Playground::open("");
    assert!(page.text("#headline").starts_with("Not tested"));
    page.act("[data-node=client-1]");
    page.act("#offers [name=pause-before-write]");
    assert_eq!(page.text("#headline"), "A debit was lost");
    assert!(
        page.text("#finding").contains("blame: the holder")
            && page.text("#story").contains("Tested on this seed")
    );
    assert_eq!(page.text("#stage .controls time"), "2.000 s", "the playhead stays");
    let broken = page.text("#digest");

    page.act("#fenced");
    assert!(page.text("#headline").contains("the data is correct"));
    let (fixed, link) = (page.text("#digest"), page.run("return location.hash"));
    page.visit(link.as_str().unwrap());
    assert_eq!(page.text("#digest"), fixed);
    page.act("#fenced");
    assert_eq!(page.text("#digest"), broken);
    page.act("#fixes button");
    assert_eq!(page.text("#digest"), fixed);

    assert_eq!(page.run("return performance.getEntriesByType('resource').length"), 0);
    assert_eq!(page.complaints(), [Value::Null; 0]);
}

#[test]
fn a_keyboard_adds_resizes_and_removes_a_fault_with_reduced_motion() {
    let page = Playground::open("");
    page.emulate(
        "setEmulatedMedia",
        json!({ "features": [{ "name": "prefers-reduced-motion", "value": "reduce" }] }),
    );
    let tab_to = |selector: &str| {
        let has_focus = || page.run(&format!("return document.activeElement.matches('{selector}')")) == true;
        assert!((0..200).any(|_| has_focus() || (page.press(TAB), false).1), "Tab never reaches {selector}");
    };
    let press = |keys: &str| {
        page.press(keys);
        page.settle();
    };
    tab_to("[data-node=redis]");
    press(&[ENTER, ESCAPE].concat());
    assert!(page.visible("#menu, #faults li").is_empty());
    press(&[ENTER, ENTER].concat());
    assert_eq!(page.text("#faults b"), "1. Pause redis");
    assert_eq!(
        page.run("return document.activeElement.dataset.node"),
        "redis",
        "the focus survives the new stage"
    );

    for (key, value) in [("at", 1_800), ("duration", 15_800)] {
        tab_to(&format!("[type=range][name={key}]"));
        press(&LEFT.repeat(2));
        assert_eq!(page.setup()["faults"][0][key], value);
    }
    assert_eq!(page.text("#digest"), native(&page.setup())["digest"]);
    tab_to("[name=remove]");
    press(ENTER);
    assert_eq!(page.setup()["faults"], json!([]));
    tab_to("[name=play]");
    press(ENTER);
    page.wait_for("document.querySelector('#stage .controls time').textContent !== '2.000 s'");
    assert_eq!(page.complaints(), [Value::Null; 0]);
}

#[test]
fn challenges_are_solved_by_cutting_a_link_and_by_timing_on_a_phone() {
    let page = Playground::open("");
    page.resize(390, 844);
    page.act("#challenge [value=etcd]");
    page.run("document.querySelector('[data-link~=client-2][data-link~=ledger]').focus()");
    page.press(ENTER);
    page.act("#offers [name=cut]");
    assert!(page.text("#guide").starts_with("Solved"), "{}", page.text("#conditions"));
    page.act("#next");
    assert!(page.text("#conditions").contains("☐ A debit is lost"));
    page.act("[name=remove]");
    page.act("[data-node=client-2]");
    page.act("#offers [name=pause-before-write]");
    assert!(page.text("#conditions").contains("☐ A debit is lost"), "this pause is too long");
    page.run("document.querySelector('[type=number][name=duration]').select()");
    page.press(&["11.5", TAB].concat());
    page.settle();
    assert!(page.text("#guide").starts_with("Solved"), "{}", page.text("#steps"));
    assert_eq!(page.run("return document.documentElement.scrollWidth"), 390);
}

#[test]
fn redlock_and_the_legends_are_legible_on_a_phone() {
    let page = Playground::open(&fragment(&late_write("redlock")));
    page.resize(390, 844);
    let least = |selector: &str, value: &str| {
        let script =
            format!("return Math.min(...[...document.querySelectorAll('{selector}')].map((it) => {value}))");
        page.run(&script).as_f64().unwrap()
    };
    assert!(least(".servers .node", "it.offsetWidth") > 100.0);
    assert!(least(".legend", "parseFloat(getComputedStyle(it).fontSize)") >= 14.0);
    assert_eq!(page.run("return document.documentElement.scrollWidth"), 390);
}

#[test]
fn every_lock_and_library_has_the_native_digest() {
    let page = Playground::open("");
    let locks =
        catalogue::locks().into_iter().chain(catalogue::libraries().iter().map(|library| &library.lock));
    for (seed, lock) in locks.enumerate() {
        let mut setup = late_write(lock.name);
        setup["seed"] = json!(seed);
        page.follow(&fragment(&setup));
        let native = native(&setup);
        assert_eq!(page.text("#digest"), native["digest"], "{}: {:?}", lock.name, page.visible("#error"));
        assert_eq!(page.text("#headline"), native["verdict"]["headline"], "{}", lock.name);
    }
    assert_eq!(page.complaints(), [Value::Null; 0]);
}

#[test]
fn the_command_line_replays_the_download_of_every_family() {
    let (page, directory) = (Playground::open(""), tempfile::tempdir().unwrap());
    page.devtools(
        "Page.setDownloadBehavior",
        json!({ "behavior": "allow", "downloadPath": directory.path() }),
    );
    let fencepost = |link: &str, name: &str, arguments: &[&str]| {
        let file = directory.path().join(name);
        page.click(link);
        assert!(
            (0..3_000).any(|_| file.exists() || (std::thread::sleep(support::POLL), false).1),
            "no {name}"
        );
        let output = Command::new(built("debug/fencepost")).args(arguments).arg(&file).output().unwrap();
        std::fs::remove_file(file).unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    for lock in support::one_of_each_family() {
        let mut setup = late_write(lock.name);
        let offers = native(&setup)["offers"].take();
        let mut power_off = offers.as_array().unwrap().iter().filter(|offer| offer["kind"] == "power-off");
        let mut server = power_off.next_back().unwrap().clone();
        (server["at"], setup["seed"]) = (json!(2_000), json!(5));
        setup["faults"].as_array_mut().unwrap().push(server);
        page.follow(&fragment(&setup));
        let replay = fencepost("#download", "playground.json", &["replay"]);
        assert!(replay.contains(&format!("digest {} (", page.text("#digest"))), "{}: {replay}", lock.name);
    }
    page.follow(&fragment(&late_write("redis")));
    assert!(fencepost("#toml", "playground.toml", &["scenario", "--seeds=3"]).contains("Lost debits"));
}

#[test]
fn hostile_links_are_refused_as_text_and_leave_a_working_page() {
    let markup = "<img src=x onerror=document.title='owned'></script>";
    let with_fault = |node: &str, duration: u64| json!({ "lock": "redis", "fence": "off", "faults": [{ "kind": "pause", "node": node, "at": 0, "duration": duration }] });
    let page = Playground::open("");
    for (link, cause) in [
        (fragment(&json!({ "lock": markup, "fence": "off" })), markup),
        (fragment(&json!({ "lock": "redis", "fence": "off", markup: 1 })), markup),
        (fragment(&with_fault(markup, 1)), markup),
        (fragment(&with_fault("redis", 1 << 60)), "the playground allows"),
        (fragment(&json!("x".repeat(500_000))), "longer than"),
        ("#%E0%A4%A<b>".to_owned(), "not a playground setup"),
        (fragment(&late_write("redis"))[..40].to_owned(), "link is complete"),
    ] {
        page.visit(&link);
        assert!(page.text("#error").contains(cause), "{}", page.text("#error"));
        assert_eq!(page.run("return document.querySelectorAll('img, #error *').length"), 0);
        page.act("#fenced");
        assert!(page.visible("#error").is_empty() && page.setup()["fence"] == "token");
    }
    assert_eq!(page.complaints(), [Value::Null; 0]);
}

#[test]
fn the_page_recovers_from_a_panic_and_from_an_endless_run() {
    // No known setup does either, so the worker is rigged: seed 13 asks Rust for an impossible buffer, and 14 hangs.
    let rig = "const encode = TextEncoder.prototype.encode; TextEncoder.prototype.encode = function (text) {\
               while (text.includes('\"seed\":14')); \
               return text.includes('\"seed\":13') ? { length: 2 ** 32 - 1 } : encode.call(this, text); };";
    let source = format!(
        "Blob = class extends Blob {{ constructor(parts, options) {{ super(options ? [{}, ...parts] : parts, options); }} }}",
        json!(rig)
    );
    let page = Playground::open("");
    page.devtools("Page.addScriptToEvaluateOnNewDocument", json!({ "source": source }));
    page.visit(&fragment(&late_write("redis")));
    let seed = |seed: u64| fragment(&json!({ "lock": "etcd", "fence": "off", "seed": seed }));

    page.follow(&seed(13));
    assert!(
        page.text("#error").contains("Internal error") && page.text("#error").contains("capacity overflow")
    );
    page.run(&format!("location.hash = '{}'", seed(14)));
    page.wait_for("!document.getElementById('busy').hidden");
    page.act("#cancel");
    assert_eq!(page.text("#error"), "The run was cancelled.");
    assert_eq!(page.setup()["lock"], "redis", "the address returns to the run that is shown");
    page.act("#fenced");
    assert!(page.visible("#error").is_empty() && page.text("#headline").contains("the data is correct"));
}
