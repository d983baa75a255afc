//! Formats a scheduled fault in scenario file syntax.

use std::fmt::Write;

use fencepost_input::key::Key;
use fencepost_input::quantity::Kind;
use fencepost_sim::fault::{Fault, FaultKind, Trigger};

use crate::definition::fault::keys::{AFTER, AT, DURATION, EVENT, KIND, OCCURRENCE, PASSING, POINT, TARGET};
use crate::definition::fault::kinds::{self, CAUSES, SHAPES};
use crate::definition::fault::{Number, Template, exactly, scene};
use crate::definition::parameters::literal;

/// Formats a fault as the body of a `[[faults]]` table.
pub fn lines(fault: &Fault) -> String {
    template_lines(&exactly(fault))
}

/// Formats a fault whose numbers may be ranges or parameters as the body of a `[[faults]]` table.
pub(crate) fn template_lines(fault: &Template) -> String {
    let mut text = format!("{} = {}\n", KIND.name, quoted(kinds::of(&fault.kind).name));
    let mut line = |key: &Key, value: String| {
        writeln!(text, "{} = {value}", key.name).expect("writing to a string cannot fail");
    };
    line(&TARGET, quoted(&scene::written(&fault.target)));
    for (key, value) in what(&fault.kind) {
        line(&key, value);
    }
    line(&AT, when(&fault.trigger));
    if let Some(lasts_ns) = &fault.duration_ns {
        line(&DURATION, number(&DURATION, lasts_ns));
    }
    text
}

/// Returns the keys that are specific to a fault's kind, with their values in TOML.
fn what(what: &FaultKind<Number>) -> Vec<(Key, String)> {
    let kind = kinds::of(what);
    let mut numbers = kind.numbers().into_iter();
    let mut lines = Vec::new();
    what.map(&mut |value| {
        let key = numbers.next().expect("the table has a key for each number");
        lines.push((key, number(&key, value)));
    });
    // These are in the order of `kind.words`.
    let words = match what {
        FaultKind::Pause { cause } => vec![named(CAUSES, *cause)],
        FaultKind::Partition { shape } => vec![named(SHAPES, *shape)],
        FaultKind::HoldMessage { to } => vec![quoted(&scene::written(to))],
        FaultKind::Cut { to, both_ways } => vec![quoted(&scene::written(to)), both_ways.to_string()],
        _ => Vec::new(),
    };
    lines.extend(kind.words.iter().copied().zip(words));
    lines
}

/// Formats a trigger as the value of `at`.
fn when(when: &Trigger<Number>) -> String {
    let part = |key: &Key, value: &Number| format!("{} = {}", key.name, number(key, value));
    match when {
        Trigger::Time { ns } => spans(Kind::Duration, ns),
        Trigger::Point { name, passing } => {
            format!("{{ {} = {}, {} }}", POINT.name, quoted(name), part(&PASSING, passing))
        }
        Trigger::Event { name, occurrence, after_ns } => {
            let (occurrence, after) = (part(&OCCURRENCE, occurrence), part(&AFTER, after_ns));
            format!("{{ {} = {}, {occurrence}, {after} }}", EVENT.name, quoted(name))
        }
    }
}

fn number(key: &Key, value: &Number) -> String {
    let bound = key.bound();
    spans(bound.kind, value)
}

/// Formats a number as `"$parameter"`, as a value or range, or as a list of those.
fn spans(kind: Kind, value: &Number) -> String {
    if let Some(name) = &value.parameter {
        return quoted(&format!("${name}"));
    }
    let literals = Vec::from_iter(value.spans.iter().map(|span| literal(kind, *span, &span.written(kind))));
    match literals.as_slice() {
        [only] => only.clone(),
        several => format!("[{}]", several.join(", ")),
    }
}

fn named<T: PartialEq>(names: &[(&str, T, &str)], wanted: T) -> String {
    let (name, ..) = names.iter().find(|(_, choice, _)| *choice == wanted).expect("each has a name");
    quoted(name)
}

/// Formats a text as a TOML string.
pub(crate) fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}

#[cfg(test)]
mod tests {
    use fencepost_input::quantity::{self, Span};
    use fencepost_models::catalogue;
    use fencepost_sim::fault::{Share, Target};

    use super::*;
    use crate::Scenario;
    use crate::definition::fault::kinds::Needs;
    use crate::definition::fault::valid;

    /// Validates a fault, and asserts that the parser accepts the same ones.
    fn check(fault: &Fault, lock: &str) -> Result<(), String> {
        let scene = scene::Scene::of(catalogue::lock(lock), catalogue::WORKLOADS, Span::exactly(3));
        let checked = valid::check(&exactly(fault), &scene);
        let text = format!(
            "format = 1\ntitle = 't'\ndescription = 'd'\nlocks = '{lock}'\n[[faults]]\n{}",
            lines(fault)
        );
        let is_read_back =
            Scenario::parse("t", "t", &text).is_ok_and(|scenario| scenario.faults == [exactly(fault)]);
        assert_eq!(checked.is_ok(), is_read_back, "{checked:?}\n{text}");
        checked
    }

    fn example(key: &Key) -> i64 {
        let bound = key.bound();
        quantity::parse(bound.kind, key.example.trim_matches('"')).unwrap().high
    }

    #[test]
    fn every_fault_kind_round_trips() {
        let ledger = || Target::Node("ledger".to_owned());
        for kind in kinds::all().filter(|kind| kinds::of_system(&kind.kind).is_none()) {
            let what = match kind.kind.map(&mut example) {
                FaultKind::HoldMessage { .. } => FaultKind::HoldMessage { to: ledger() },
                FaultKind::Cut { .. } => FaultKind::Cut { to: ledger(), both_ways: false },
                what => what,
            };
            let target = match kind.needs {
                Needs::ANode => Target::Some { role: "client".to_owned(), share: Share::MinorityThird },
                Needs::ADisk => ledger(),
                Needs::AGroup => Target::Some { role: "node".to_owned(), share: Share::All },
            };
            let trigger = Trigger::Event { name: "grant".to_owned(), occurrence: 2, after_ns: 123_456_789 };
            let duration_ns = kind.end.duration().map(|_| 9_876_543_210);
            let fault = Fault { kind: what, target, trigger, duration_ns };
            assert_eq!(check(&fault, "redis"), Ok(()));

            let toggled = Fault { duration_ns: duration_ns.xor(Some(1)), ..fault.clone() };
            assert_eq!(check(&toggled, "redis").is_ok(), matches!(kind.end, kinds::End::Optional(_)));
            for invalid in [
                fault.map(|_| -1),
                fault.map(|_| i64::MAX),
                Fault { target: Target::Node("client-4".to_owned()), ..fault.clone() },
                Fault { trigger: Trigger::Point { name: "wrok".to_owned(), passing: 1 }, ..fault },
            ] {
                check(&invalid, "redis").unwrap_err();
            }
        }
    }

    #[test]
    fn a_system_fault_round_trips_only_on_its_system() {
        let stored = r#"{"what":{"kind":"system","name":"slot-migration"},"target":{"role":"primary"},"when":{"at":"time","ns":1}}"#;
        let fault: Fault = serde_json::from_str(stored).unwrap();
        assert_eq!(serde_json::to_string(&fault).unwrap(), stored);
        assert_eq!(check(&fault, "redis-cluster"), Ok(()));
        assert!(check(&fault, "redis-sentinel").unwrap_err().contains("locks that have it: redis-cluster"));
        let error =
            serde_json::from_str::<Fault>(&stored.replace("migration", "migrtion")).unwrap_err().to_string();
        assert!(error.starts_with("there is no system fault"));
    }

    #[test]
    fn a_role_name_is_rejected_as_a_node() {
        let fault = Fault {
            kind: FaultKind::Kill,
            target: Target::Node("holder".to_owned()),
            trigger: Trigger::Time { ns: 0 },
            duration_ns: None,
        };
        assert_eq!(check(&fault, "redis").unwrap_err(), "`holder` has the wrong target type (node or role)");
    }
}
