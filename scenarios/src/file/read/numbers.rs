//! Parses `[parameters]`, and the numeric values of faults, which may refer to them.

use std::collections::BTreeSet;
use std::ops::Range;

use fencepost_input::bound::Bound;
use fencepost_input::diagnostic::Problem;
use fencepost_input::nearest::did_you_mean;
use fencepost_input::quantity::{self, INTEGER_MAX, Kind, QuantityError, Span};
use fencepost_input::section::{Entry, Piece, Reader, entries, type_name};
use fencepost_models::client::lock::LockInfo;
use toml::de::{DeInteger, DeValue};

use crate::definition::fault::Number;
use crate::definition::parameters::{self, Drawn, Origin, Parameter, Parameters};
use crate::definition::template;

/// The contents of a `[parameters]` table.
pub(crate) struct Written {
    pub entries: Vec<Parameter>,
    /// The custom parameters, with the spans of their names.
    custom: Vec<(String, Range<usize>)>,
}

/// Reads a `[parameters]` table, which may be absent. Returns `None` if it has an error.
pub(crate) fn parameters<'t>(reader: &mut Reader<'t>, entry: Option<&Entry<'t>>) -> Option<Written> {
    let mut written = Written { entries: Vec::new(), custom: Vec::new() };
    let Some(entry) = entry else {
        return Some(written);
    };
    let DeValue::Table(table) = entry.value else {
        reader.wrong_type(entry, "a table, headed `[parameters]`");
        return None;
    };
    let before = reader.problems.len();
    for entry in entries(table) {
        if let Some(parameter) = parameter(reader, &entry) {
            if parameter.known().is_none() {
                written.custom.push((parameter.name.clone(), entry.key_at.clone()));
            }
            written.entries.push(parameter);
        }
    }
    (reader.problems.len() == before).then_some(written)
}

/// Reads the parameters of a setup on top of the scenario's.
pub(super) fn overlay<'t>(
    reader: &mut Reader<'t>,
    entry: Option<&Entry<'t>>,
    base: &Parameters,
    locks: &[&'static LockInfo],
) -> Option<Parameters> {
    let Written { mut entries, custom } = parameters(reader, entry)?;
    if let Some((name, at)) = custom.into_iter().find(|(name, _)| base.get(name).is_none()) {
        let problem = Problem::new(at, format!("there is no parameter `{name}`"))
            .label("declare a parameter of your own under `[parameters]` first");
        reader.report(problem.maybe_help(did_you_mean(&name, base.names())));
        return None;
    }
    for parameter in base.iter().filter(|parameter| parameter.origin != Origin::Default) {
        if entries.iter().all(|own| own.name != parameter.name) {
            entries.push(parameter.clone());
        }
    }
    Some(Parameters::completed(entries, locks))
}

/// Reports each name in braces, within the span `text`, that is not a parameter.
pub(super) fn check_placeholders(reader: &mut Reader<'_>, text: &Range<usize>, parameters: &Parameters) {
    for (span, name) in template::names(&reader.text[text.clone()]) {
        if parameters.get(name).is_none() {
            let at = text.start + span.start..text.start + span.end;
            let problem = Problem::new(at, format!("there is no parameter `{name}`"))
                .label("a name in braces is shown as the value of that parameter");
            reader.report(problem.maybe_help(did_you_mean(name, parameters.names())));
        }
    }
}

/// Reads one parameter. A name that is not predefined declares a custom one, whose type follows from its value.
pub(crate) fn parameter<'t>(reader: &mut Reader<'t>, entry: &Entry<'t>) -> Option<Parameter> {
    let name = entry.key;
    let known = parameters::known(name);
    let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_' || c == '-';
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) || !name.chars().all(plain) {
        reader.report(
            Problem::new(entry.key_at.clone(), format!("`{name}` cannot be the name of a parameter"))
                .label("expected a lowercase letter, then lowercase letters, digits, `-` or `_`"),
        );
        return None;
    }
    if let DeValue::String(text) = entry.value
        && text.trim_start().starts_with('$')
    {
        reader.report(
            Problem::new(entry.at.clone(), format!("`{name}` refers to another parameter"))
                .label("expected a value; only faults can refer to parameters"),
        );
        return None;
    }
    let kind = known.map_or_else(|| kind_of(entry.value), |known| known.kind);
    let (written, span, at) = quantity(reader, entry, kind)?;
    if let Some(known) = known
        && let Err(message) = known.check(span)
    {
        reader.report(Problem::new(at, message).label(known.meaning));
        return None;
    }
    Some(Parameter { name: name.to_owned(), kind, written, span, origin: Origin::File })
}

/// Infers the type of a custom parameter from its value.
fn kind_of(value: &DeValue<'_>) -> Kind {
    match value {
        DeValue::Integer(_) => Kind::Integer,
        DeValue::String(text) if quantity::parse(Kind::Integer, text).is_ok() => Kind::Integer,
        _ => Kind::Duration,
    }
}

/// Reports each custom parameter that no fault uses. It is probably a misspelt predefined one.
pub(crate) fn unused(reader: &mut Reader<'_>, used: &BTreeSet<String>, written: &Written) {
    for (name, at) in &written.custom {
        if used.contains(name) {
            continue;
        }
        let names = parameters::all_known().into_iter().map(|known| known.name);
        let all = names.clone().collect::<Vec<_>>().join(", ");
        let help = match did_you_mean(name, names) {
            Some(suggestion) => suggestion,
            None => format!("refer to it by \"${name}\" in a fault. Known parameters: {all}"),
        };
        reader.report(
            Problem::new(at.clone(), format!("nothing uses the parameter `{name}`"))
                .label("this is not a known parameter, and no fault refers to it")
                .help(help),
        );
    }
}

/// The parameters that faults can refer to, and those referenced so far.
pub(crate) struct Scope<'p> {
    pub parameters: &'p Parameters,
    pub used: BTreeSet<String>,
}

impl<'p> Scope<'p> {
    pub fn new(parameters: &'p Parameters) -> Scope<'p> {
        Scope { parameters, used: BTreeSet::new() }
    }

    /// Parses a value, a range, a list of them, or `$parameter`.
    pub fn number<'t>(&mut self, reader: &mut Reader<'t>, entry: &Entry<'t>, bound: Bound) -> Option<Number> {
        if let DeValue::Array(list) = entry.value {
            if list.is_empty() {
                let problem = Problem::new(entry.at.clone(), format!("`{}` is empty", entry.key));
                reader.report(problem.label(format!("expected {}", bound.kind.expected())));
                return None;
            }
            let mut spans = Vec::new();
            for element in list.iter() {
                let one = Entry { value: element.get_ref(), at: element.span(), ..entry.clone() };
                let (_, span, at) = quantity(reader, &one, bound.kind)?;
                allowed(reader, |message| Problem::new(at, message), span, bound)?;
                spans.push(span);
            }
            return Some(Number { spans, parameter: None });
        }
        if let Some(piece) = reader.piece(entry.value, entry.at.clone()) {
            return self.number_in(reader, &piece, bound);
        }
        let (_, span, at) = quantity(reader, entry, bound.kind)?;
        allowed(reader, |message| Problem::new(at, message), span, bound)?;
        Some(Number::within(span))
    }

    /// Parses a value, a range or `$parameter` from a string.
    pub fn number_in(&mut self, reader: &mut Reader<'_>, piece: &Piece<'_>, bound: Bound) -> Option<Number> {
        let start = piece.text.len() - piece.text.trim_start().len();
        if piece.text[start..].starts_with('$') {
            return self.reference(reader, piece.part(start + 1..piece.text.len()), bound);
        }
        let span = match quantity::parse(bound.kind, piece.text) {
            Ok(span) => span,
            Err(error) => {
                reader.report(problem_of(error, piece));
                return None;
            }
        };
        allowed(reader, |message| Problem::new(piece.at.clone(), message), span, bound)?;
        Some(Number::within(span))
    }

    /// Resolves the name after a `$`. Its parameter must have one value in a run, of the type and range of `bound`.
    fn reference(&mut self, reader: &mut Reader<'_>, piece: Piece<'_>, bound: Bound) -> Option<Number> {
        let name = piece.text;
        let Some(parameter) = self.parameters.get(name) else {
            let names: Vec<&str> = self.parameters.names().collect();
            reader.unknown(&piece, "parameter", &names);
            return None;
        };
        self.used.insert(name.to_owned());
        if parameter.known().is_some_and(|known| known.drawn == Drawn::AtEachUse) {
            reader.report(
                Problem::new(piece.at.clone(), format!("a fault cannot refer to `{name}`"))
                    .label("it is drawn at each use, so it has no single value in a run"),
            );
            return None;
        }
        // Counts and integers can stand for each other, but not for durations.
        let is_word = matches!(parameter.kind, Kind::Choice(_));
        if is_word || (parameter.kind == Kind::Duration) != (bound.kind == Kind::Duration) {
            let found = format!("`{name}` is `{}`, which is not a valid {}", parameter.written, bound.kind);
            let expected = format!("expected {}", bound.kind.expected());
            reader.report(Problem::new(piece.at.clone(), found).label(expected));
            return None;
        }
        let label = format!("`{name}` is `{}`", parameter.written);
        let problem = |message| Problem::new(piece.at.clone(), message).label(label);
        allowed(reader, problem, parameter.span, bound)?;
        Some(Number { spans: vec![parameter.span], parameter: Some(name.to_owned()) })
    }
}

/// Checks `span` against `bound`. If it is outside, reports the `problem` with that message and returns `None`.
fn allowed(
    reader: &mut Reader<'_>,
    problem: impl FnOnce(String) -> Problem,
    span: Span,
    bound: Bound,
) -> Option<()> {
    let Err(message) = bound.check(span) else { return Some(()) };
    reader.report(problem(message));
    None
}

/// Parses a quantity into its source text, its value and its byte range.
pub(crate) fn quantity<'t>(
    reader: &mut Reader<'t>,
    entry: &Entry<'t>,
    kind: Kind,
) -> Option<(String, Span, Range<usize>)> {
    let expected = format!("expected {}", kind.expected());
    let problem = match entry.value {
        DeValue::String(_) => {
            let piece = reader.piece(entry.value, entry.at.clone())?;
            match quantity::parse(kind, piece.text) {
                Ok(span) => return Some((piece.text.trim().to_owned(), span, piece.at)),
                Err(error) => problem_of(error, &piece),
            }
        }
        DeValue::Integer(number) if kind == Kind::Duration => {
            Problem::new(entry.at.clone(), format!("`{number}` has no unit")).label(expected).help(format!(
                "write \"{number}s\" for seconds or \"{number}ms\" for milliseconds, in quotes"
            ))
        }
        DeValue::Integer(number) if matches!(kind, Kind::Count | Kind::Integer) => {
            let value = whole(number).filter(|value| (-INTEGER_MAX..=INTEGER_MAX).contains(value));
            match value {
                Some(value) => return Some((value.to_string(), Span::exactly(value), entry.at.clone())),
                None => Problem::new(entry.at.clone(), format!("`{number}` is too large"))
                    .label(format!("expected at most {INTEGER_MAX}")),
            }
        }
        DeValue::Float(number) if kind == Kind::Duration => {
            Problem::new(entry.at.clone(), format!("`{number}` has no unit")).label(expected).help(format!(
                "write \"{number}s\" for seconds or \"{number}ms\" for milliseconds, in quotes"
            ))
        }
        other => {
            Problem::new(entry.at.clone(), format!("`{}` is {}", entry.key, type_name(other))).label(expected)
        }
    };
    reader.report(problem);
    None
}

/// Converts an error in the text of `piece` to a problem at its place in the file.
fn problem_of(error: QuantityError, piece: &Piece<'_>) -> Problem {
    // An empty range refers to the whole string.
    let at = if error.at.is_empty() { piece.at.clone() } else { piece.span(error.at.clone()) };
    match error.is_expectation() {
        true => Problem::new(at, format!("cannot parse `{}`", piece.text)).label(error.message),
        false => Problem::new(at, error.message),
    }
    .maybe_help(error.help)
}

/// Converts a TOML integer, returning `None` on overflow.
pub(crate) fn whole(number: &DeInteger<'_>) -> Option<i64> {
    i64::from_str_radix(number.as_str(), number.radix()).ok()
}
