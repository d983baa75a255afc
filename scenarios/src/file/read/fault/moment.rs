//! Parses the trigger of a fault: a time, an event or a code point.

use fencepost_input::diagnostic::Problem;
use fencepost_input::distinct::distinct;
use fencepost_input::key::names;
use fencepost_input::quantity::Span;
use fencepost_input::section::{Entry, Piece, Section};
use fencepost_sim::fault::Trigger;
use toml::de::DeValue;

use super::FaultParser;
use crate::definition::fault::Number;
use crate::definition::fault::keys::{self, EVENT_KEYS, POINT_KEYS};

/// The accepted forms of `at`, for error messages.
const AT: &str =
    "a time such as \"2s\", \"first-grant + 50ms\", or { point = \"before-write\", occurrence = 1 }";

impl<'t> FaultParser<'_, 't, '_> {
    pub(super) fn when(&mut self, entry: &Entry<'t>) -> Option<Trigger<Number>> {
        match entry.value {
            DeValue::String(_) => {
                let piece = self.reader.string(entry, AT)?;
                // A time starts like a number or a `$parameter`. Anything else names an event.
                let starts_time = |first: char| matches!(first, '$' | '-' | '.') || first.is_ascii_digit();
                if piece.text.trim_start().starts_with(starts_time) {
                    let whole = piece.part(0..piece.text.len());
                    return Some(Trigger::Time {
                        ns: self.scope.number_in(self.reader, &whole, keys::TIME)?,
                    });
                }
                self.first_event(&piece)
            }
            DeValue::Table(table) => {
                let at_keys = distinct(names(POINT_KEYS).chain(names(EVENT_KEYS)));
                // The methods take their keys from `self.section`, so it is this inner table for the moment.
                let outer = std::mem::replace(
                    &mut self.section,
                    Section::new("`at`", at_keys, table, entry.at.clone()),
                );
                let when = self.point_or_event(entry);
                let inner = std::mem::replace(&mut self.section, outer);
                match when {
                    Some(_) => inner.finish(self.reader),
                    None => inner.finish_broken(self.reader),
                }
                when
            }
            DeValue::Integer(_) | DeValue::Float(_) | DeValue::Array(_) => {
                Some(Trigger::Time { ns: self.scope.number(self.reader, entry, keys::TIME)? })
            }
            _ => {
                self.reader.wrong_type(entry, AT);
                None
            }
        }
    }

    fn point_or_event(&mut self, at: &Entry<'t>) -> Option<Trigger<Number>> {
        match (self.section.take(&keys::POINT), self.section.take(&keys::EVENT)) {
            (Some(point), None) => self.point(&point),
            (None, Some(event)) => self.event(&event),
            (point, _) => {
                let label = match point {
                    Some(_) => "`point` and `event` are mutually exclusive".to_owned(),
                    None => format!("expected {AT}"),
                };
                let message = "`at` needs either a point or an event";
                self.reader.report(Problem::new(at.at.clone(), message).label(label));
                None
            }
        }
    }

    /// Parses `first-grant` or `first-grant + 50ms`.
    fn first_event(&mut self, piece: &Piece<'_>) -> Option<Trigger<Number>> {
        let events = self.scene.events();
        let plus = piece.text.find('+');
        let event = piece.part(0..plus.unwrap_or(piece.text.len()));
        let found = events.iter().find(|(name, _)| event.text.strip_prefix("first-") == Some(name));
        let Some((name, _)) = found else {
            let known: Vec<String> = events.iter().map(|(name, _)| format!("first-{name}")).collect();
            let help = if events.iter().any(|(name, _)| *name == event.text) {
                Some(format!("did you mean `first-{}`?", event.text))
            } else {
                fencepost_input::nearest::did_you_mean(event.text, known.iter().map(String::as_str))
            };
            let help = help.map(|suggestion| suggestion + " ").unwrap_or_default();
            let message = format!("cannot parse `{}`", event.text);
            self.reader.report(
                Problem::new(event.at, message)
                    .label(format!("expected {AT}"))
                    .help(format!("{help}events by name: {}", known.join(", "))),
            );
            return None;
        };
        let bound = keys::AFTER.bound();
        let after_ns = match plus {
            Some(plus) => {
                self.scope.number_in(self.reader, &piece.part(plus + 1..piece.text.len()), bound)?
            }
            None => Number::within(Span::exactly(0)),
        };
        let occurrence = Number::within(Span::exactly(1));
        Some(Trigger::Event { name: (*name).to_owned(), occurrence, after_ns })
    }

    fn point(&mut self, entry: &Entry<'t>) -> Option<Trigger<Number>> {
        let passing = self.number(&keys::PASSING);
        self.section.exclude(&[keys::EVENT, keys::AFTER]);
        let piece = self.reader.string(entry, "the name of a point, such as \"before-write\"")?;
        let points = self.scene.points();
        if !points.iter().any(|point| point.name == piece.text) {
            let names: Vec<&str> = points.iter().map(|point| point.name).collect();
            self.reader.unknown(&piece, "point", &names);
            return None;
        }
        self.spans.push(("point", piece.at.clone()));
        Some(Trigger::Point { name: piece.text.to_owned(), passing: passing? })
    }

    fn event(&mut self, entry: &Entry<'t>) -> Option<Trigger<Number>> {
        let (occurrence, after_ns) = (self.number(&keys::OCCURRENCE), self.number(&keys::AFTER));
        self.section.exclude(&[keys::POINT]);
        let piece = self.reader.string(entry, "the name of an event, such as \"grant\"")?;
        let events = self.scene.events();
        if !events.iter().any(|(name, _)| *name == piece.text) {
            let names: Vec<&str> = events.iter().map(|(name, _)| *name).collect();
            self.reader.unknown(&piece, "event", &names);
            return None;
        }
        Some(Trigger::Event { name: piece.text.to_owned(), occurrence: occurrence?, after_ns: after_ns? })
    }
}
