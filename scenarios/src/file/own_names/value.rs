//! Converts the value of a library's setting to that of its parameter.

use fencepost_input::bound::Bound;
use fencepost_input::cron;
use fencepost_input::quantity::{self, Kind, MS, Span, nanos, written_duration};
use fencepost_input::source_code::{self, Refusal};
use fencepost_models::catalogue::library::{Notation, OwnName};

use crate::definition::parameters::known;

/// Returns the value in `--set` syntax. `key` is the setting's name as the user typed it.
pub(super) fn converted(own: &OwnName, key: &str, value: &str) -> Result<String, String> {
    let written = match (own.notation, &*value.to_lowercase()) {
        (Notation::Switch(on, _), "true" | "on") => return Ok(on.to_owned()),
        (Notation::Switch(_, off), "false" | "off") => return Ok(off.to_owned()),
        (Notation::Switch(..), _) => return Err(format!("{key} is true or false")),
        (Notation::Unmodelled(instead), _) => return Err(format!("{key} is not modelled: {instead}")),
        _ if value.starts_with("${") || value.starts_with("#{") => {
            return Err(format!("{key} is a placeholder: give the value that it has in production"));
        }
        (Notation::Cron, _) => written_duration(cron::interval_ns(value)?),
        (Notation::Duration(literal), _) => duration(key, value, literal.unit().map(nanos))?,
    };
    let span = quantity::parse(Kind::Duration, &written).map_err(|error| error.message)?;
    if let Some(parameter) = known(own.parameter) {
        let bound = Bound { key: own.name, kind: parameter.kind, allowed: parameter.allowed };
        bound.check(span).map_err(|message| message.replace(own.name, key))?;
    }
    Ok(written)
}

/// Converts a duration in Fencepost's syntax, in a library's string syntax or in source code, tried in that order.
/// `unit_ns` is the unit in which the library reads a bare number, or `None` if it has none.
fn duration(key: &str, value: &str, unit_ns: Option<i64>) -> Result<String, String> {
    let Err(error) = quantity::parse(Kind::Duration, value) else { return Ok(value.to_owned()) };
    let evaluated = match source_code::literal_ns(value) {
        Some(ns) => Ok(Span::exactly(ns)),
        // A design file escapes the quotes within a value.
        None => source_code::duration(&value.replace("\\\"", "\""), unit_ns),
    };
    let unit = |ns: i64| if ns == MS { "milliseconds" } else { "seconds" };
    let cause = match evaluated {
        Ok(span) => return Ok(span.written(Kind::Duration)),
        Err(Refusal::NoUnit) => format!("{key} needs a unit"),
        Err(Refusal::Unknown(name)) => format!("cannot evaluate `{name}`"),
        Err(Refusal::OtherUnit(own_ns)) => format!(
            "{key} takes {}, but this counts in units of {}, which may be a bug in your code",
            unit(unit_ns.unwrap_or_default()),
            written_duration(own_ns)
        ),
        Err(Refusal::Inexact) => "this is too large or too fine, or a division has a remainder".to_owned(),
        // A value such as `10sec` is a misspelt duration, and not code.
        Err(Refusal::Malformed) if !value.contains(['(', '*', '+', '/']) && error.help.is_some() => {
            return Err(format!("{}\n{}", error.message, error.help.unwrap_or_default()));
        }
        Err(Refusal::Malformed) => format!("cannot read `{value}` as a duration"),
    };
    Err(format!("{cause}\ngive the duration itself, such as {key}=500ms or {key}=30s"))
}
