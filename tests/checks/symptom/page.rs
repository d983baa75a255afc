//! `docs/causes.md` has the questions, the causes and the commands of `review --symptom`.
//!
//! `UPDATE_README=1` rewrites the parts between its markers.

use std::fmt::Write;
use std::{env, fs};

use fencepost_scenarios::design::Design;
use fencepost_scenarios::failure::Failure;
use fencepost_scenarios::failure::incident::{Incident, Symptom};
use fencepost_scenarios::failure::question::{Answer, Question};
use fencepost_scenarios::failure::wording::Context;

use super::diagnosis;
use super::questions::design;

/// A section for each kind of symptom, with the member of that kind that has the most causes.
const SECTIONS: [(&str, Symptom); 3] =
    [("outage", Symptom::NeverRuns), ("repeat", Symptom::RanTwice), ("loss", Symptom::LosesLock)];

const STORES: [(&str, &str); 14] = [
    ("Redis", "--lock redis"),
    ("Redisson", "--library redisson"),
    ("A PostgreSQL advisory lock", "--lock postgres-advisory"),
    ("A locked row in PostgreSQL", "--lock postgres-for-update"),
    ("A lease in a PostgreSQL table", "--lock postgres-lease"),
    ("A flag in a PostgreSQL table", "--lock postgres-flag"),
    ("ShedLock on PostgreSQL, with usingDbTime()", "--library shedlock-jdbc-db-time"),
    ("MySQL's GET_LOCK", "--lock mysql-get-lock"),
    ("A locked row in MySQL", "--lock mysql-for-update"),
    ("etcd", "--lock etcd"),
    ("ZooKeeper", "--lock zookeeper"),
    ("Consul", "--lock consul"),
    ("Kubernetes", "--lock kubernetes"),
    ("DynamoDB", "--lock dynamodb"),
];

/// A cause in words that suit any lock.
#[derive(PartialEq)]
struct Entry {
    name: &'static str,
    title: String,
    text: String,
}

fn capitalised(text: &str) -> String {
    text[..1].to_uppercase() + &text[1..]
}

fn entry(failure: &Failure, design: &Design, symptom: Symptom) -> Entry {
    let context = Context { design, incident: &Incident::of(symptom), lease_ns: 1, run: None };
    let words = failure.wording(&context).unwrap();
    let text =
        format!("{}\n\n- **Confirm:** {}\n- **Fix:** {}\n", words.explanation, words.evidence, words.fix);
    let text = text
        .replace("{lease}", "the lease")
        .replace("{timer}", "the rest of the lease")
        .replace("{item}", "grant");
    Entry {
        name: failure.name,
        title: capitalised(words.title),
        text: text.replace("docs/storage.md", "[how](storage.md)"),
    }
}

/// Returns the questions and the causes of one kind of symptom. `described` has the earlier entries with their anchors.
fn section(id: &str, symptom: Symptom, described: &mut Vec<(Entry, String)>) -> String {
    // A renewed lease tells most causes apart by its state.
    let (design, renewed) = (design("postgres-lease"), design("redisson"));
    let mut causes =
        Vec::from_iter(Failure::causes_of(symptom).iter().filter(|failure| !failure.is_design()));
    causes.sort_by_key(|failure| std::cmp::Reverse(failure.report_count(symptom)));
    let (mut links, mut entries) = (Vec::new(), String::new());
    for failure in &causes {
        let entry = entry(failure, &design, symptom);
        let known = described.iter().find(|(other, _)| *other == entry).map(|(_, anchor)| anchor.clone());
        let anchor = known.clone().unwrap_or(format!("{id}-{}", failure.name));
        links.push(format!("[{}](#{anchor})", failure.name));
        if known.is_none() {
            write!(
                entries,
                "\n<a id=\"{anchor}\"></a>\n\n### {} (`{}`)\n\n{}",
                entry.title, entry.name, entry.text
            )
            .unwrap();
            described.push((entry, anchor));
        }
    }
    let mut text = String::new();
    for question in Question::all(symptom) {
        write!(text, "\n| {} | It points to |\n|---|---|\n", question.text(symptom)).unwrap();
        for answer in question.answers(symptom) {
            let shown = if symptom.is_outage() { Symptom::Stuck } else { symptom };
            let is_typical = |failure: &Failure| {
                failure.suggested_by.contains(&answer)
                    || failure.signs(&renewed, shown, None).contains(&answer)
            };
            let typical = causes.iter().zip(&links).filter(|(failure, _)| is_typical(failure));
            let list = Vec::from_iter(typical.map(|(_, link)| link.as_str())).join(", ");
            if !list.is_empty() {
                writeln!(text, "| {} | {list} |", capitalised(answer.meaning())).unwrap();
            }
        }
    }
    text + &entries
}

fn store((title, flags): (&str, &str)) -> String {
    let document = diagnosis(&format!("{flags} --symptom stuck"));
    let observation = &document["observation"];
    let strings = |list: &str, field: &str| {
        let items = observation[list].as_array().unwrap().iter();
        Vec::from_iter(items.map(|item| item.as_str().or(item[field].as_str()).unwrap()))
    };
    let source = if observation["measured"] == true {
        ""
    } else {
        " These commands come from the store's manual, and are not tested on it."
    };
    let (commands, legend) = (strings("commands", "").join("\n"), observation["legend"].as_str().unwrap());
    let mut text = format!(
        "\n### {title}\n\n```bash\n{commands}\n```\n\n{legend}{source}\n\n| If | The answer about the lock is |\n|---|---|\n"
    );
    for (name, meaning) in strings("answers", "answer").into_iter().zip(strings("answers", "means")) {
        writeln!(text, "| {meaning} | {} |", capitalised(name.parse::<Answer>().unwrap().meaning())).unwrap();
    }
    for recovery in observation["recoveries"].as_array().unwrap() {
        let [effect, legend, command] =
            ["effect", "legend", "command"].map(|field| recovery[field].as_str().unwrap());
        write!(text, "\n{}\n\n```bash\n{command}\n```\n", format!("This {effect}. {legend}").trim_end())
            .unwrap();
    }
    text
}

#[test]
#[ignore = "slow: cargo test-slow runs it"]
fn slow_the_page_has_every_question_cause_and_command() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/causes.md");
    let shown = fs::read_to_string(path).unwrap();
    let mut described = Vec::new();
    let sections = SECTIONS.map(|(id, symptom)| (id, section(id, symptom, &mut described)));
    let mut page = shown.clone();
    for (id, generated) in sections.into_iter().chain([("stores", STORES.map(store).concat())]) {
        let marker = format!("<!-- generated: {id} -->\n");
        let [before, _, after] = Vec::from_iter(page.split(&marker))[..] else {
            panic!("{marker} must occur twice")
        };
        page = [before, &format!("{generated}\n"), after].join(&marker);
    }
    if env::var_os("UPDATE_README").is_some() {
        fs::write(path, &page).unwrap();
    } else {
        assert!(page == shown, "docs/causes.md: set UPDATE_README=1 to regenerate it");
    }
}
