//! Reads the `[[faults]]` of a scenario file.

mod moment;
mod what;

use std::ops::Range;

use fencepost_input::diagnostic::{Problem, line_of};
use fencepost_input::key::Key;
use fencepost_input::quantity::{self, Span};
use fencepost_input::section::{Entry, Reader, Section, tables};
use fencepost_sim::fault::{Fault, Target};

use crate::definition::fault::fit::fits;
use crate::definition::fault::keys::{self, DURATION, KIND, PRESET, names_of_all};
use crate::definition::fault::kinds::{self, End, FaultKindInfo};
use crate::definition::fault::scene::Scene;
use crate::definition::fault::{Number, Template, presets};
use crate::file::read::numbers::Scope;

/// A parsed fault and its 1-based line.
pub(crate) struct Read {
    pub(crate) template: Template,
    pub line: usize,
}

/// Reads a list of faults, whose targets and triggers must exist in `scene`. Returns `None` if any has an error.
pub(crate) fn read<'t>(
    reader: &mut Reader<'t>,
    scope: &mut Scope<'_>,
    scene: &Scene,
    entry: Option<&Entry<'t>>,
) -> Option<Vec<Read>> {
    let sections = tables(reader, entry, "a fault", names_of_all().into_iter())?;
    let before = reader.problems.len();
    let mut faults = Vec::new();
    for section in sections {
        let line = line_of(reader.text, section.at.start);
        let mut parser = FaultParser { reader, scope, scene, section, spans: Vec::new() };
        let fault = parser.fault();
        let section = parser.section;
        match fault {
            Some(template) => {
                section.finish(reader);
                faults.push(Read { template, line });
            }
            None => section.finish_broken(reader),
        }
    }
    (reader.problems.len() == before).then_some(faults)
}

/// The parser for one `[[faults]]` table.
struct FaultParser<'r, 't, 'p> {
    reader: &'r mut Reader<'t>,
    scope: &'r mut Scope<'p>,
    scene: &'r Scene,
    section: Section<'t>,
    /// The spans of the keys that a consistency error can point at.
    spans: Vec<(&'static str, Range<usize>)>,
}

impl<'t> FaultParser<'_, 't, '_> {
    /// Reads every key before it fails, so that all errors of the table are reported.
    fn fault(&mut self) -> Option<Template> {
        let kind = self.kind()?;
        let target = self.section.require(self.reader, &keys::TARGET);
        let target = target.and_then(|entry| self.target(&entry));
        let what = self.what(kind);
        let at = self.section.require(self.reader, &keys::AT);
        let when = at.and_then(|entry| self.when(&entry));
        let lasts_ns = self.duration(kind);
        self.keys_of_other_kinds(kind);

        let fault = Fault { kind: what?, target: target?, trigger: when?, duration_ns: lasts_ns? };
        if let Err(misfit) = fits(&fault, self.scene) {
            let span = self.spans.iter().find(|(key, _)| *key == misfit.key);
            let at = span.map_or_else(|| self.section.at.clone(), |(_, at)| at.clone());
            self.reader.report(Problem::new(at, misfit.message).label(misfit.why).maybe_help(misfit.help));
            return None;
        }
        Some(fault)
    }

    /// Reads `kind`, or `preset`, whose values become defaults for the other keys.
    fn kind(&mut self) -> Option<&'static FaultKindInfo> {
        if let Some(entry) = self.section.take(&PRESET) {
            let piece = self.reader.string(&entry, "the name of a preset, such as \"clock-bump\"")?;
            let Some(preset) = presets::named(piece.text) else {
                let names: Vec<&str> = presets::all().map(|preset| preset.name).collect();
                self.reader.unknown(&piece, "preset", &names);
                return None;
            };
            if let Some(what) = self.section.take(&KIND) {
                let message = format!("a fault with a preset takes no `{}`", what.key);
                let label = format!("`{}` is already a `{}`", preset.name, preset.kind().name);
                self.reader.report(Problem::new(what.key_at, message).label(label));
                return None;
            }
            self.section.add_defaults(preset.values(), &piece.at);
        }
        let entry = self.section.require(self.reader, &KIND)?;
        let piece = self.reader.string(&entry, "the kind of the fault, such as \"pause\"")?;
        let kind = kinds::named(piece.text);
        if kind.is_none() {
            let kinds: Vec<&str> = kinds::all().map(|known| known.name).collect();
            self.reader.unknown(&piece, "fault", &kinds);
        }
        kind
    }

    fn target(&mut self, entry: &Entry<'t>) -> Option<Target> {
        let expected = "a role such as \"holder\", or a node such as \"redis\"";
        let piece = self.reader.string(entry, expected)?;
        match self.scene.target(piece.text) {
            Ok(target) => {
                let key = if entry.key == keys::TARGET.name { "target" } else { "to" };
                self.spans.push((key, entry.at.clone()));
                Some(target)
            }
            Err(unknown) => {
                let problem = Problem { label: unknown.label, ..Problem::new(piece.at, unknown.message) };
                self.reader.report(problem.maybe_help(unknown.help));
                None
            }
        }
    }

    /// Reads `duration`. Returns `Some(None)` if the fault has none, and `None` after an error.
    fn duration(&mut self, kind: &FaultKindInfo) -> Option<Option<Number>> {
        match kind.end {
            End::Optional(_) => match self.section.take(&DURATION) {
                Some(entry) => self.number_of(&entry, &DURATION).map(Some),
                None => Some(None),
            },
            End::Required(_) => self.number(&keys::LASTS_NEEDED).map(Some),
            End::Automatic(meaning) => {
                let Some(entry) = self.section.take(&DURATION) else { return Some(None) };
                let message = format!("{} takes no `{}`", kind.with_article(), entry.key);
                self.reader.report(Problem::new(entry.key_at, message).label(format!("it ends {meaning}")));
                None
            }
        }
    }

    /// Reads a number, falling back to the key's default.
    fn number(&mut self, key: &Key) -> Option<Number> {
        let Some(default) = key.default_text() else {
            let entry = self.section.require(self.reader, key)?;
            return self.number_of(&entry, key);
        };
        match self.section.take(key) {
            Some(entry) => self.number_of(&entry, key),
            None => Some(Number::within(default_of(key, default))),
        }
    }

    fn number_of(&mut self, entry: &Entry<'t>, key: &Key) -> Option<Number> {
        let bound = key.bound();
        self.scope.number(self.reader, entry, bound)
    }

    /// Reports keys that belong to another fault kind. Calling them unknown would be misleading.
    fn keys_of_other_kinds(&mut self, kind: &FaultKindInfo) {
        let own: Vec<&str> = kind.own_keys().iter().map(|key| key.name).collect();
        let mut foreign: Vec<Key> = Vec::new();
        for other in kinds::all() {
            for key in other.own_keys().into_iter().filter(|key| !own.contains(&key.name)) {
                if let Some(entry) = self.section.take(&key) {
                    let message = format!("{} takes no `{}`", kind.with_article(), entry.key);
                    let label = format!("this key is for `{}`", other.name);
                    self.reader.report(Problem::new(entry.key_at, message).label(label));
                }
                foreign.push(key);
            }
        }
        self.section.exclude(&foreign);
    }
}

/// Parses the default of a numeric key.
fn default_of(key: &Key, text: &str) -> Span {
    let bound = key.bound();
    quantity::parse(bound.kind, text.trim_matches('"')).expect("the default is valid")
}
