//! Formats a scheduled fault in scenario file syntax.
//!
//! Users can edit saved schedules. Each fault is validated by formatting it and passing it to the scenario parser,
//! so the same rules apply to both.

use std::fmt::Write;

use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::{Fault, FaultKind, Trigger};
use fencepost_sim::internal::system_fault::name_of;

use crate::definition::fault::keys::{AFTER, AT, EVENT, LASTS, OCCURRENCE, PASSING, POINT, TARGET, WHAT};
use crate::definition::fault::kinds::{self, CAUSES, SHAPES};
use crate::definition::fault::scene::{self, Scene};
use crate::definition::fault::{Number, Template, drawn};
use crate::definition::keys::{Key, Value};
use crate::definition::parameters::{Parameters, literal};
use crate::file::read::fault as read;
use crate::file::read::numbers::Scope;
use crate::file::read::section::Reader;
use crate::syntax::quantity::{Kind, Span};

/// Formats a fault as the body of a `[[faults]]` table.
pub fn lines(fault: &Fault) -> String {
    template_lines(&fault.map(|value| Number::within(Span::exactly(*value))))
}

pub(crate) fn template_lines(fault: &Template) -> String {
    let mut text = format!("{} = {}\n", WHAT.name, quoted(kinds::of(&fault.what).name));
    let mut line = |key: &Key, value: String| {
        writeln!(text, "{} = {value}", key.name).expect("writing to a string cannot fail");
    };
    line(&TARGET, quoted(&scene::written(&fault.target)));
    for (key, value) in what(&fault.what) {
        line(&key, value);
    }
    line(&AT, when(&fault.when));
    if let Some(lasts_ns) = &fault.lasts_ns {
        line(&LASTS, number(&LASTS, lasts_ns));
    }
    text
}

fn what(what: &FaultKind<Number>) -> Vec<(Key, String)> {
    let kind = kinds::of(what);
    let mut numbers = kind.numbers().into_iter();
    let mut lines = Vec::new();
    what.map(&mut |value| {
        let key = numbers.next().expect("the table has a key for each number");
        lines.push((key, number(&key, value)));
    });
    let words = match what {
        _ if kind.words.is_empty() => Vec::new(),
        FaultKind::Pause { cause } => vec![named(CAUSES, *cause)],
        FaultKind::Partition { shape } => vec![named(SHAPES, *shape)],
        FaultKind::HoldMessage { to } => vec![quoted(&scene::written(to))],
        FaultKind::Cut { to, both_ways } => vec![quoted(&scene::written(to)), both_ways.to_string()],
        _ => Vec::new(),
    };
    lines.extend(kind.words.iter().copied().zip(words));
    lines
}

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
    let Value::Number(bound) = key.value else { unreachable!("`{}` is a number", key.name) };
    spans(bound.kind, value)
}

fn spans(kind: Kind, value: &Number) -> String {
    match Vec::from_iter(value.spans.iter().map(|span| literal(kind, *span, &span.written(kind)))).as_slice()
    {
        [only] => only.clone(),
        several => format!("[{}]", several.join(", ")),
    }
}

fn named<T: PartialEq>(names: &[(&str, T, &str)], wanted: T) -> String {
    let found = names.iter().find(|(_, it, _)| *it == wanted);
    quoted(found.expect("each has a name").0)
}

pub(crate) fn quoted(text: &str) -> String {
    toml::Value::String(text.to_owned()).to_string()
}

/// Checks that a fault is valid for a run.
///
/// # Errors
/// Returns the first error.
pub(crate) fn check(fault: &Fault, config: &RunConfig) -> Result<(), String> {
    if let Some(name) = name_of(&fault.what).filter(|_| kinds::of_system(&fault.what).is_none()) {
        return Err(format!("there is no system fault `{name}`\n`fencepost list faults` shows all kinds"));
    }
    let text = format!("[[faults]]\n{}", lines(fault));
    let table = toml::de::DeTable::parse(&text).expect("the generated text is valid TOML").into_inner();
    let mut reader = Reader::new(&text);
    let parameters = Parameters::completed(Vec::new(), &[]);
    let clients = Span::exactly(i64::from(config.clients));
    let scene = Scene::of([config.lock], [config.workload], clients);
    let faults = crate::file::read::section::entries(&table);
    let read = read::read(&mut reader, &mut Scope::new(&parameters), &scene, faults.first());
    if let Some(problem) = reader.problems.first() {
        let label = problem.label.as_ref().map(|label| format!(": {label}"));
        let help = problem.help.as_ref().map(|help| format!("\n{help}"));
        let more: String = [label, help].into_iter().flatten().collect();
        return Err(problem.message.clone() + &more);
    }
    let read = read.and_then(|faults| faults.into_iter().next()).expect("one fault was parsed");
    match drawn(&read.template, &mut Number::most) == *fault {
        true => Ok(()),
        // For example `{"node": "holder"}`, which parses as a role.
        false => Err(format!("`{}` has the wrong target type (node or role)", scene::written(&fault.target))),
    }
}

#[cfg(test)]
mod tests {
    use fencepost_checker::history::FenceMode;
    use fencepost_models::catalogue;
    use fencepost_sim::fault::{Share, Target};

    use super::*;
    use crate::definition::fault::kinds::Needs;
    use crate::syntax::quantity;

    fn config() -> RunConfig {
        let (lock, workload) = (catalogue::lock("redis").unwrap(), catalogue::workload("invoice").unwrap());
        RunConfig::new(0, lock, workload, FenceMode::Off)
    }

    fn example(key: &Key) -> i64 {
        let Value::Number(bound) = key.value else { panic!("{key:?}") };
        quantity::parse(bound.kind, key.example.trim_matches('"')).unwrap().high
    }

    #[test]
    fn every_fault_kind_round_trips() {
        let ledger = || Target::Node("ledger".to_owned());
        for kind in kinds::all().filter(|kind| kinds::of_system(&kind.what).is_none()) {
            let what = match kind.what.map(&mut example) {
                FaultKind::HoldMessage { .. } => FaultKind::HoldMessage { to: ledger() },
                FaultKind::Cut { .. } => FaultKind::Cut { to: ledger(), both_ways: false },
                what => what,
            };
            let target = match kind.needs {
                Needs::ANode => Target::Some { role: "client".to_owned(), share: Share::MinorityThird },
                Needs::ADisk => ledger(),
                Needs::AGroup => Target::Some { role: "node".to_owned(), share: Share::All },
            };
            let when = Trigger::Event { name: "grant".to_owned(), occurrence: 2, after_ns: 123_456_789 };
            let lasts_ns = kind.end.lasts().map(|_| 9_876_543_210);
            let fault = Fault { what, target, when, lasts_ns };
            assert_eq!(check(&fault, &config()), Ok(()), "{}", lines(&fault));
        }
    }

    #[test]
    fn a_system_fault_round_trips_only_on_its_system() {
        use fencepost_sim::internal::system_fault::kind;
        let stored = r#"{"what":{"kind":"system","name":"slot-migration"},"target":{"role":"primary"},"when":{"at":"time","ns":1}}"#;
        let fault: Fault = serde_json::from_str(stored).unwrap();
        assert_eq!(serde_json::to_string(&fault).unwrap(), stored);
        let on = |lock| RunConfig { lock: catalogue::lock(lock).unwrap(), ..config() };
        assert_eq!(check(&fault, &on("redis-cluster")), Ok(()));
        assert!(
            check(&fault, &on("redis-sentinel")).unwrap_err().contains("locks that have it: redis-cluster")
        );
        let misspelt = Fault { what: kind("slot-migrtion"), ..fault };
        assert!(check(&misspelt, &on("redis-cluster")).unwrap_err().starts_with("there is no system fault"));
    }

    #[test]
    fn a_role_name_is_rejected_as_a_node() {
        let fault = Fault {
            what: FaultKind::Kill,
            target: Target::Node("holder".to_owned()),
            when: Trigger::Time { ns: 0 },
            lasts_ns: None,
        };
        assert_eq!(
            check(&fault, &config()).unwrap_err(),
            "`holder` has the wrong target type (node or role)"
        );
    }
}
