//! Browser tests of the cluster view. They compare what it shows with the history of the run.

use std::collections::BTreeSet;
use std::fs;

use fencepost_checker::history::{self, Event, Nemesis};
use fencepost_checker::{Chronicle, analyse};
use fencepost_models::catalogue;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::RunOutput;
use fencepost_reports::page::parts;
use fencepost_scenarios::Row;
use fencepost_scenarios::definition::selection::{RowFilter, Selection};
use fencepost_scenarios::file::builtin;
use fencepost_scenarios::page::stage;
use fencepost_scenarios::story::{Story, cluster};
use serde_json::{Value, json};

use crate::html::browser::{ENTER, HOME, RIGHT, written};
use crate::support::browser::{Browser, browser};
use crate::support::scratch;

fn config(scenario: &str, lock: &str, settings: &[&str]) -> RunConfig {
    let mut scenario = builtin::load(scenario).unwrap();
    settings.iter().for_each(|setting| scenario.set(setting).unwrap());
    let (fences, workloads) = (vec!["off".to_owned()], vec!["ledger".to_owned()]);
    let wanted = RowFilter { locks: Vec::new(), fences, workloads, seeds: None, seed: Some(0) };
    let (row, _) = Selection::of(&scenario, &wanted).unwrap().rows[0];
    let lock = catalogue::locks().into_iter().find(|info| info.name == lock).unwrap();
    scenario.run_config(Row { lock, ..row }, 0)
}

/// Opens a whole run as the interactive stage `stage`, after applying `edit` to its HTML.
fn open(browser: &Browser, name: &str, config: &RunConfig, edit: impl Fn(String) -> String) -> RunOutput {
    let (output, cluster) = cluster::record(config);
    let RunOutput { workload, header, entries, .. } = &output;
    let analysis = analyse(header, entries).unwrap();
    let story = Story::new(workload, header, entries, &analysis);
    let figure = edit(stage::html(&output, &analysis, &story, &cluster, Some((0, analysis.end_ns)), "run"));
    let page = scratch(&format!("cluster-{name}")).join("stage.html");
    let html = format!(
        "<!doctype html><meta charset=utf-8><meta name=viewport content='width=device-width'>\
         <style>{}body {{ font-family: var(--font) }}</style>{figure}<script>{}\
         window.stage = new Stage(document.querySelector('.stage'), {{ interactive: true }})</script>",
        parts::STAGE_STYLE,
        parts::STAGE_SCRIPT
    );
    fs::write(&page, html).unwrap();
    browser.open(&page, "");
    output
}

/// Returns the holders, the paused nodes and the ledger's balance after microsecond `time`, according to the history.
fn facts(RunOutput { header, entries, .. }: &RunOutput, time: u64) -> Value {
    let name = |node: history::NodeId| header.nodes[node.0 as usize].as_str();
    let has_happened = |ns: u64| ns / 1_000 <= time;
    let chronicle = Chronicle::of(header, entries);
    let beliefs = chronicle.grants.iter().flat_map(|grant| &grant.believed);
    let current = beliefs.filter(|belief| {
        has_happened(belief.from.time_ns) && !belief.to.is_some_and(|(at, _)| has_happened(at.time_ns))
    });
    let holders: BTreeSet<_> =
        current.map(|belief| name(header.workers[belief.worker.0 as usize].node)).collect();
    let (mut paused, mut balance) = (BTreeSet::new(), header.resources[0].balance);
    for entry in entries.iter().take_while(|entry| has_happened(entry.time_ns)) {
        match &entry.event {
            Event::Nemesis(Nemesis::Stop { node, .. }) => _ = paused.insert(name(*node)),
            Event::Nemesis(Nemesis::Resume { node }) => _ = paused.remove(name(*node)),
            Event::Apply(history::Apply { value: Some(history::Value::Write(write)), .. }) => {
                balance = write.balance;
            }
            _ => {}
        }
    }
    json!([holders, paused, balance])
}

/// Asserts that at projector and phone size no card overlaps another, leaves the screen or cuts off its name.
fn assert_tidy(browser: &Browser, lock: &str) {
    for (width, height) in [(390, 844), (1280, 720)] {
        browser.resize(width, height);
        let untidy = browser.run(&format!(
            "const cards = [...document.querySelectorAll('.node')], boxes = cards.map(it => it.getBoundingClientRect());
             const meet = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
             const isCut = (name) => name.scrollWidth > name.clientWidth;
             return cards.filter((card, at) => boxes[at].right > {width} || boxes.some(it => meet(it, boxes[at]))
                 || isCut(card.querySelector('.name'))).map(it => it.dataset.node)"
        ));
        assert_eq!(untidy, json!([]), "{lock} at {width}");
    }
}

#[test]
#[ignore = "needs chromedriver: .ci/run runs it"]
fn browser_every_family_shows_the_holders_pauses_and_balance_of_its_history() {
    let browser = browser();
    for family in catalogue::families() {
        let lock = catalogue::locks().into_iter().find(|lock| lock.family == family).unwrap().name;
        let output = open(&browser, "families", &config("gc-pause", lock, &["jobs=2"]), |html| html);
        let shown = browser.run(
            "const names = (selector) => [...document.querySelectorAll(selector)].map(it => it.dataset.node);
             return [...document.querySelectorAll('.captions [data-at]')].map(({ dataset }) => {
                 stage.seek(+dataset.at);
                 const balance = +document.querySelector('.balance b').textContent.replace(',', '');
                 return [stage.time, [names('.node.holder'), names('[data-status=paused]'), balance]];
             })",
        );
        let shown: Vec<(u64, Value)> = serde_json::from_value(shown).unwrap();
        assert!(shown.iter().any(|(_, view)| view[0] != json!([])), "{lock} has a holder at some step");
        for (time, shown) in shown {
            assert_eq!(shown, facts(&output, time), "{lock} at {time}");
        }
        assert_tidy(&browser, lock);
        assert_eq!(browser.complaints(), Vec::<Value>::new(), "{lock}");
    }
    open(&browser, "families", &config("calm", "etcd", &["clients=20", "jobs=1"]), |html| html);
    assert_eq!(browser.visible(".clients .node").len(), 20);
    assert_tidy(&browser, "20 clients");
}

#[test]
#[ignore = "needs chromedriver: .ci/run runs it"]
fn browser_a_message_flies_then_leaves_an_arrow_and_heartbeats_are_optional() {
    let browser = browser();
    let config = config("calm", "etcd", &["clients=1", "jobs=1"]);
    let output = open(&browser, "messages", &config, |html| html);
    let is_write =
        |entry: &&history::Entry| matches!(&entry.event, Event::Apply(apply) if apply.f == history::F::Write);
    let applied = output.entries.iter().find(is_write).unwrap().time_ns / 1_000;
    let drawn = |time: u64, fate: &str| {
        browser.run(&format!("stage.seek({time})"));
        browser.visible(&format!(".packet.{fate}[data-route='client-1 ledger']")).len()
    };
    assert_eq!((drawn(applied - 1, "flying"), drawn(applied - 1, "arrived")), (1, 0));
    assert_eq!((drawn(applied, "flying"), drawn(applied, "arrived")), (0, 1));
    assert!(browser.visible(".label").iter().any(|label| label.ends_with("write")));

    // While the only client works, the servers exchange nothing but heartbeats.
    let count = format!(
        "let count = 0; for (let back = 50; back < 300; back += 10) {{ stage.seek({applied} - back * 1000); \
         count += document.querySelectorAll('[data-route^=etcd][data-route*=\" etcd\"]').length }} return count"
    );
    assert_eq!(browser.run(&count), 0);
    assert_eq!(browser.visible(".leads .role"), ["★ leader"]);
    assert_eq!(browser.visible(".owner"), ["owner client-1"; 3]);
    assert_eq!(browser.visible(".log").len(), 3);
    browser.click("[name=heartbeats]");
    assert!(browser.run(&count).as_u64().unwrap() > 0);
}

#[test]
#[ignore = "needs chromedriver: .ci/run runs it"]
fn browser_nodes_links_and_time_are_chosen_by_mouse_or_keyboard_and_names_stay_text() {
    let browser = browser();
    browser.resize(1280, 720);
    let hostile = |html: String| html.replace("\"client-2\"", "\"<img src=x>\"");
    open(&browser, "picks", &config("gc-pause", "redis", &[]), hostile);
    assert_eq!(browser.visible(".clients .name"), ["client-1", "<img src=x>", "client-3"]);
    assert_eq!(browser.run("return document.images.length"), 0);

    browser.run("window.picks = []; addEventListener('stagepick', ({ detail }) => picks.push(detail.node ?? detail.link.sort()))");
    for selector in ["[data-node=redis]", "[data-link~=client-1][data-link~=ledger]"] {
        browser.click(selector);
        browser.run(&format!("document.querySelector('{selector}').focus()"));
        browser.press(&[ENTER, " "].concat());
    }
    let link = ["client-1", "ledger"];
    assert_eq!(browser.run("return picks"), json!(["redis", "redis", "redis", link, link, link]));

    let share =
        || browser.run("return stage.time / document.querySelector('.picture').dataset.to").as_f64().unwrap();
    browser.run("document.querySelector('.scrubber').focus()");
    browser.press(&[HOME, &RIGHT.repeat(5)].concat());
    assert!((share() - 0.01).abs() < 1e-6, "{}", share());
    browser.click(".picture.wide");
    assert!((0.35..0.5).contains(&share()), "the middle of the picture, less its labels: {}", share());
}

#[test]
#[ignore = "needs chromedriver: .ci/run runs it"]
fn browser_playing_shows_messages_in_flight_unless_motion_is_reduced() {
    let browser = browser();
    open(&browser, "motion", &config("calm", "redis", &["clients=1", "jobs=1"]), |html| html);
    // Plays to the end at 60 frames per second of a virtual clock. Counts the frames between steps, by what they show.
    let play = "let [now, next, moving, flying] = [performance.now(), null, 0, 0];
        window.requestAnimationFrame = (tick) => { next = tick; return 1 };
        const steps = [...document.querySelectorAll('.captions p')].map(it => +(it.dataset.at ?? document.querySelector('.picture').dataset.to));
        stage.seek(0);
        stage.play();
        while (next) {
            const tick = next;
            next = null;
            tick(now += 16);
            if (stage.time === 0 || steps.includes(stage.time)) continue;
            moving++;
            flying += document.querySelectorAll('.packet.flying').length;
        }
        return [moving, flying]";
    let [moving, flying]: [u64; 2] = serde_json::from_value(browser.run(play)).unwrap();
    assert!(flying > 50 && moving > flying, "{flying} of {moving}");
    assert_eq!(browser.visible(".captions p"), browser.visible(".outcome"));
    let media = json!({ "features": [{ "name": "prefers-reduced-motion", "value": "reduce" }] });
    browser.emulate("setEmulatedMedia", media);
    assert_eq!(browser.run(play), json!([0, 0]));
}

#[test]
#[ignore = "needs chromedriver: .ci/run runs it"]
fn browser_lessons_draw_the_read_the_promotion_the_clock_step_and_the_cuts() {
    let browser = browser();
    let page = written(&["teach"], "course.html");
    let html = fs::read_to_string(&page).unwrap();
    assert!(html.len() < 3 << 20, "{}", html.len());
    let step_to = |lesson: &str, text: &str| {
        browser.open(&page, &format!("#{lesson}"));
        browser.press(&"k".repeat(30));
        let found = (0..30).any(|_| {
            browser.press("j");
            browser.visible(".captions p").concat().contains(text)
        });
        assert!(found, "{lesson}: {text}");
    };
    step_to("late-write", "reads the ledger");
    assert_eq!(browser.visible(".label.main"), ["1. read", "2. ok"]);
    assert!(browser.visible("text.read").last().unwrap().contains("reads from ledger"));

    step_to("failover", "LOSES POWER");
    assert_eq!(browser.visible("[data-node=redis-1] .faults"), ["✕ down"]);
    assert!(browser.visible(".leads").is_empty());
    browser.click("#failover .right summary");
    let [promoted] = &browser.visible(".leads .name")[..] else { panic!("there is one primary") };
    assert_ne!(promoted, "redis-1");
    assert!(browser.visible("rect.led").last().unwrap().starts_with(&format!("{promoted} is the primary")));

    step_to("clock-jump", "JUMPS");
    assert_eq!(browser.visible("[data-node=redis-3] .faults"), ["clock +11.0 s"]);
    assert_eq!(browser.visible(".wire.cut").len(), 4, "each client misses two of the five servers");
    assert_eq!(browser.complaints(), Vec::<Value>::new());
}

#[test]
#[ignore = "needs chromedriver: .ci/run runs it"]
fn browser_a_report_opens_each_run_at_its_key_step_and_follows_the_event_list() {
    let browser = browser();
    let page = written(&["scenario", "gc-pause", "--seeds=2"], "clusters.html");
    let html = fs::read_to_string(&page).unwrap();
    assert!(html.len() < 3 << 19 && !html.contains("too large for this page"), "{}", html.len());
    browser.open(&page, "");
    assert_eq!(browser.visible(".map").len(), 2);
    assert_eq!(browser.run("return document.querySelectorAll('.map:not(:empty)').length"), 2, "others wait");
    assert_eq!(browser.visible(".node[data-emphasis=harm] .name"), ["ledger"]);
    browser.press("n");
    assert_eq!(
        browser.visible(".exhibit:first-child [data-status=paused] .name"),
        browser.visible(".here b")
    );
    assert_eq!(browser.complaints(), Vec::<Value>::new());
}
