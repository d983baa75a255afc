//! Generates the tables of `docs/scenario-files.md` and `docs/scenario-files/`.

use std::collections::BTreeSet;
use std::fmt::Write;

use fencepost_models::base::aims::{CLIENTS, Named};
use fencepost_models::catalogue::{FENCES, LOCKS, WORKLOADS};
use fencepost_models::client::lock::LockInfo;
use fencepost_scenarios::expectation::{Contract, Count, Party, Property};
use fencepost_scenarios::fault::keys::{EVENT_KEYS, FAULT, LASTS, POINT_KEYS, PRESET};
use fencepost_scenarios::fault::kinds::{self, CAUSES, End, SHAPES};
use fencepost_scenarios::fault::presets;
use fencepost_scenarios::fault::scene::{PARTS, Scene, shown};
use fencepost_scenarios::fence_name;
use fencepost_scenarios::keys::per_lock::{EXPLANATION, SETUP};
use fencepost_scenarios::keys::{Absent, FIXED, HEAD, JUDGED, Key, Names, SELECTING, Value};
use fencepost_scenarios::parameters::KNOWN;

/// Returns every table with the name of its marker.
pub fn parts() -> Vec<(&'static str, String)> {
    vec![
        ("head", keys(HEAD)),
        ("aliases", aliases()),
        ("locks", locks()),
        ("workloads", workloads()),
        (
            "fences",
            table(
                &["fence", "behaviour of the resource"],
                FENCES.iter().map(|it| [code(it.name), it.summary.into()]),
            ),
        ),
        ("parameters", parameters()),
        ("faults", keys(&[FAULT, &[LASTS, PRESET]].concat())),
        ("kinds", kinds()),
        ("keys of kinds", keys_of_kinds()),
        ("causes", table(&["cause", "meaning"], CAUSES.iter().map(|it| [code(it.0), it.2.into()]))),
        ("shapes", table(&["shape", "meaning"], SHAPES.iter().map(|it| [code(it.0), it.2.into()]))),
        ("presets", presets()),
        ("roles", roles()),
        ("parts", parts_of_roles()),
        ("nodes", nodes()),
        ("keys of points", keys(POINT_KEYS)),
        ("points", points()),
        ("keys of events", keys(EVENT_KEYS)),
        ("events", named("event", &Scene::everything().events())),
        ("setups", keys(SETUP)),
        ("explain", keys(EXPLANATION)),
        ("selecting", keys(SELECTING)),
        ("counts", counts()),
        ("fixed", keys(&[FIXED])),
        ("judging", keys(JUDGED).lines().filter(|line| is_not_a_count(line)).fold(String::new(), with_line)),
        (
            "parties",
            table(&["party", "meaning"], Party::ALL.iter().map(|it| [code(it.name()), it.meaning().into()])),
        ),
        (
            "contract",
            table(
                &["contract", "meaning"],
                Contract::ALL.iter().map(|it| [code(it.name()), it.meaning().into()]),
            ),
        ),
    ]
}

fn aliases() -> String {
    let keys =
        [HEAD, POINT_KEYS, EVENT_KEYS].concat().into_iter().chain(kinds::all().flat_map(|it| it.keys()));
    let rows: BTreeSet<_> = keys.filter_map(|key| Some([code(key.name), code(key.alias()?)])).collect();
    table(&["key", "alias"], rows)
}

fn with_line(text: String, line: &str) -> String {
    text + line + "\n"
}

fn is_not_a_count(line: &str) -> bool {
    Count::ALL.iter().all(|count| !line.starts_with(&format!("| `{}` ", count.name())))
}

fn code(text: &str) -> String {
    format!("`{text}`")
}

fn table<const N: usize>(heading: &[&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let mut text = format!("| {} |\n|{}\n", heading.join(" | "), "---|".repeat(N));
    for row in rows {
        let cells = row.map(|cell| cell.replace('|', "\\|"));
        writeln!(text, "| {} |", cells.join(" | ")).expect("writing to a string cannot fail");
    }
    text
}

fn named(heading: &str, named: &[Named]) -> String {
    table(&[heading, "meaning"], named.iter().map(|(name, meaning)| [code(name), (*meaning).to_owned()]))
}

fn keys(keys: &[Key]) -> String {
    let row = |key: &Key| {
        [code(key.name), value(key.value), absent(key.absent), key.meaning.to_owned(), code(key.example)]
    };
    table(&["key", "value", "default", "meaning", "example"], keys.iter().map(row))
}

fn absent(absent: Absent) -> String {
    match absent {
        Absent::Refused => "required".to_owned(),
        Absent::Default(value) => code(value),
        Absent::Means(meaning) => meaning.to_owned(),
    }
}

fn value(value: Value) -> String {
    match value {
        Value::Exactly(number) => code(&number.to_string()),
        Value::Line => "one line of text".to_owned(),
        Value::Text => "text".to_owned(),
        Value::Settings => "`key=value`, or a list of them".to_owned(),
        Value::Names(names) => format!("{}, or a list of them", name(names)),
        Value::Name(names) => name(names).to_owned(),
        Value::Seeds => "a positive integer, or a table".to_owned(),
        Value::SeedCount => "a positive integer".to_owned(),
        Value::Number(bound) => bound.kind.within(bound.allowed),
        Value::Flag => "`true` or `false`".to_owned(),
        Value::Target => "a node, a role, or a subset of a role".to_owned(),
        Value::Moment => "a time, an event or a point".to_owned(),
        Value::Comparison => "a count, or a comparison".to_owned(),
        Value::Parties => "a list of parties".to_owned(),
        Value::Parameters => "a table".to_owned(),
        Value::Faults | Value::Expectations => "a list of tables".to_owned(),
    }
}

fn name(names: Names) -> &'static str {
    match names {
        Names::Locks => "a lock",
        Names::LocksAndFamilies => "a lock, or a family and `*`",
        Names::Workloads => "a workload",
        Names::Fences => "a fence",
        Names::FaultKinds => "a kind of fault",
        Names::Causes => "a cause",
        Names::Shapes => "a shape",
        Names::Presets => "a preset",
        Names::Points => "a point",
        Names::Events => "an event",
        Names::Contracts => "`kept` or `broken`",
    }
}

fn locks() -> String {
    let yes_no = |yes: bool| if yes { "yes" } else { "no" }.to_owned();
    let row = |lock: &'static LockInfo| {
        [code(lock.name), lock.summary.to_owned(), yes_no(lock.renews), yes_no(lock.tokens)]
    };
    table(&["lock", "description", "renews", "fencing tokens"], LOCKS.iter().map(row))
}

fn workloads() -> String {
    let rows = WORKLOADS.iter().map(|workload| {
        let fences: Vec<String> = workload.fences().map(|fence| code(fence_name(fence))).collect();
        [code(workload.name), workload.summary.to_owned(), fences.join(", ")]
    });
    table(&["workload", "description", "fences"], rows)
}

fn parameters() -> String {
    let rows = KNOWN.iter().map(|known| {
        let detail = if known.detail.is_empty() { String::new() } else { format!(". {}", known.detail) };
        [
            code(known.name),
            code(known.default),
            known.kind.within(known.allowed),
            known.drawn.in_words().to_owned(),
            format!(
                "{}{}{detail}",
                known.belongs_to().map_or_else(String::new, |it| it + ": "),
                known.meaning
            ),
        ]
    });
    table(&["parameter", "default", "value", "drawn", "meaning"], rows)
}

fn kinds() -> String {
    let rows = kinds::all().map(|kind| {
        let keys: Vec<String> = kind.own_keys().iter().map(|key| code(key.name)).collect();
        let end = match kind.end {
            End::IfWanted(meaning) => meaning.to_owned(),
            End::Always(meaning) => format!("{meaning}; `duration` is required"),
            End::ByItself(meaning) => format!("it ends {meaning}, and takes no `duration`"),
        };
        [code(kind.name), kind.meaning.to_owned(), end, keys.join(", ")]
    });
    table(&["`kind`", "effect", "after `duration`", "extra keys"], rows)
}

/// Lists the kind-specific keys. Kinds that define a key identically share a row.
fn keys_of_kinds() -> String {
    let mut all: Vec<(Key, Vec<String>)> = Vec::new();
    for kind in kinds::all() {
        for key in kind.own_keys() {
            match all.iter_mut().find(|(it, _)| (it.name, it.meaning) == (key.name, key.meaning)) {
                Some((_, kinds)) => kinds.push(code(kind.name)),
                None => all.push((key, vec![code(kind.name)])),
            }
        }
    }
    let row = |(key, kinds): &(Key, Vec<String>)| {
        let absent = absent(key.absent);
        [
            code(key.name),
            kinds.join(", "),
            value(key.value),
            absent,
            key.meaning.to_owned(),
            code(key.example),
        ]
    };
    let heading = ["key", "kinds", "value", "default", "meaning", "example"];
    table(&heading, all.iter().map(row))
}

fn presets() -> String {
    let rows = presets::all().map(|it| [code(it.name), it.meaning.to_owned(), code(&it.written())]);
    table(&["preset", "description", "values"], rows)
}

fn roles() -> String {
    let rows = Scene::everything().roles().into_iter().map(|it| {
        let whose =
            LOCKS.iter().filter(|lock| lock.family.aims.every_role().any(|role| role.name == it.name));
        let whose: Vec<&str> = whose.map(|lock| lock.family.name).collect();
        let has_all = whose.is_empty();
        let families = whose.into_iter().fold(Vec::new(), |mut all: Vec<String>, family| {
            if !all.contains(&code(family)) {
                all.push(code(family));
            }
            all
        });
        let who = if has_all { "every lock".to_owned() } else { families.join(", ") };
        [code(it.name), it.plural.to_owned(), it.meaning.to_owned(), who]
    });
    table(&["role", "plural", "meaning", "lock families"], rows)
}

fn parts_of_roles() -> String {
    let client = CLIENTS.all.expect("all clients play a role");
    table(&["subset", "size"], PARTS.iter().map(|part| [code(&part.of(&client)), part.meaning.to_owned()]))
}

fn nodes() -> String {
    let disk = |has: bool| if has { "yes" } else { "no" }.to_owned();
    let rows = Scene::everything()
        .nodes()
        .into_iter()
        .map(|node| [code(&shown(&node)), node.meaning.to_owned(), disk(node.has_disk)]);
    table(&["node", "meaning", "has a disk"], rows)
}

fn points() -> String {
    let rows = Scene::everything()
        .points()
        .into_iter()
        .map(|point| [code(point.name), point.meaning.to_owned(), format!("each `{}`", point.by)]);
    table(&["point", "location", "reached by"], rows)
}

fn counts() -> String {
    let property = |count: &Count| match count.property() {
        Property::Safety => "safety",
        Property::Liveness => "liveness",
    };
    let row = |count: &Count| [code(count.name()), count.meaning().to_owned(), property(count).to_owned()];
    table(&["count", "meaning (summed over all seeds)", "property"], Count::ALL.iter().map(row))
}
