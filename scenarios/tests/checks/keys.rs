//! The key tables agree with the parser.

use fencepost_input::key::{Absent, Key};
use fencepost_scenarios::Scenario;
use fencepost_scenarios::definition::fault::keys::{EVENT_KEYS, POINT_KEYS};
use fencepost_scenarios::definition::fault::kinds;
use fencepost_scenarios::definition::keys::per_lock::SETUP;
use fencepost_scenarios::definition::keys::{FIXED, HEAD, JUDGED, SELECTING};

type File = dyn Fn(&[String]) -> String;

/// A section of a file.
struct Section {
    keys: Vec<Key>,
    /// The keys of which at least one is required.
    one_of: Vec<Key>,
    /// Builds a file from the lines of this section.
    file: Box<File>,
}

impl Section {
    fn new(keys: Vec<Key>, file: impl Fn(&[String]) -> String + 'static) -> Section {
        Section { keys, one_of: Vec::new(), file: Box::new(file) }
    }

    fn needed(&self) -> impl Iterator<Item = &Key> {
        self.keys.iter().filter(|key| key.absent == Absent::Required).chain(&self.one_of)
    }

    /// Builds a file with the required keys, and with `key` set to `value` or omitted.
    fn with(&self, key: &Key, value: Option<&str>) -> String {
        let others = self.needed().filter(|other| other.name != key.name).map(Key::line);
        let own = value.map(|value| format!("{} = {value}", key.name));
        (self.file)(&others.chain(own).collect::<Vec<_>>())
    }
}

fn parse(text: &str) -> Result<Scenario, String> {
    Scenario::parse("t", "t.toml", text).map_err(|error| format!("{error}\n{text}"))
}

fn head() -> String {
    let needed = HEAD.iter().filter(|key| key.absent == Absent::Required);
    needed.map(Key::line).collect::<Vec<_>>().join("\n")
}

fn sections() -> Vec<Section> {
    let mut sections = vec![Section::new(HEAD.to_vec(), |lines| lines.join("\n"))];
    sections
        .push(Section::new(SETUP.to_vec(), |lines| format!("{}\n[[setups]]\n{}", head(), lines.join("\n"))));
    for kind in kinds::all() {
        let keys: Vec<Key> = kind.keys().into_iter().filter(|key| key.name != "kind").collect();
        let file = |lines: &[String]| {
            // Some kinds belong to one system.
            let head = head().replace("\"none\"]", "\"redis-cluster\"]");
            format!("{head}\n[[faults]]\nkind = \"{}\"\n{}", kind.name, lines.join("\n"))
        };
        let one_of = if kind.needs_one { kind.own_keys() } else { Vec::new() };
        sections.push(Section { one_of, ..Section::new(keys, file) });
    }
    for keys in [POINT_KEYS, EVENT_KEYS] {
        sections.push(Section::new(keys.to_vec(), |lines| {
            let fault = "[[faults]]\nkind = \"pause\"\ntarget = \"holder\"";
            format!("{}\n{fault}\nat = {{ {} }}", head(), lines.join(", "))
        }));
    }
    let expect = |lines: &[String]| format!("{}\n[[expect]]\n{}", head(), lines.join("\n"));
    sections.push(Section::new(JUDGED.to_vec(), expect));
    let select = move |lines: &[String]| expect(&[&["phantom_debits = 0".to_owned()], lines].concat());
    sections.push(Section::new(SELECTING.to_vec(), select));
    let fix = move |lines: &[String]| expect(&[&["lost_debits = '>0'".to_owned()], lines].concat());
    sections.push(Section::new(vec![FIXED], fix));
    sections
}

#[test]
fn every_example_parses() {
    for section in sections() {
        for key in &section.keys {
            parse(&section.with(key, Some(key.example))).unwrap_or_else(|error| panic!("{error}"));
        }
    }
}

#[test]
fn a_missing_required_key_is_reported() {
    for section in sections() {
        for key in section.needed().filter(|key| key.absent == Absent::Required) {
            let error = parse(&section.with(key, None)).expect_err(key.name);
            assert!(error.contains(&format!("`{}`", key.name)) || error.contains("needs either"), "{error}");
        }
    }
}

#[test]
fn an_alias_can_replace_its_key_but_not_accompany_it() {
    let validator = crate::reference::validator();
    let is_valid = |text: &str| validator.is_valid(&toml::from_str::<serde_json::Value>(text).unwrap());
    let mut seen = std::collections::BTreeSet::new();
    for section in sections() {
        for key in &section.keys {
            let Some(alias) = key.alias() else { continue };
            let mut lines: Vec<_> =
                section.needed().filter(|other| other.name != key.name).map(Key::line).collect();
            lines.push(Key { name: alias, ..*key }.line());
            let (old, new) = ((section.file)(&lines), section.with(key, Some(key.example)));
            assert!(parse(&old).unwrap().says_the_same_as(&parse(&new).unwrap()), "{old}");
            assert!(
                !is_valid(&old) && is_valid(&new),
                "an editor must offer only the current spelling: {old}"
            );

            lines.push(key.line());
            let both = (section.file)(&lines);
            let error = parse(&both).unwrap_err();
            let location = format!("t.toml:{}:", both.lines().count());
            assert!(error.contains("two spellings") && error.contains(&location), "{error}");
            assert!(!is_valid(&both), "{both}");
            seen.insert(alias);
        }
    }
    // `sections` fixes the kind of each fault. `broken/both-spellings.toml` covers `what`.
    assert_eq!(Vec::from_iter(seen), ["also_with", "both_ways", "lasts", "passing", "story"]);
}

#[test]
fn an_explicit_default_equals_an_omitted_key() {
    let mut seen = 0;
    for section in sections() {
        for key in &section.keys {
            let Absent::Default(value) = key.absent else { continue };
            let (without, with) = (section.with(key, None), section.with(key, Some(value)));
            assert!(parse(&without).unwrap().says_the_same_as(&parse(&with).unwrap()), "{with}");
            seen += 1;
        }
    }
    assert!(seen >= 8, "{seen}");
}
