//! Parameter overrides such as `--set pause=6.3s`.
//!
//! An override edits the text of the file, which is then parsed again. Overrides are therefore validated as
//! strictly as files, and the printed text is exactly what ran.

use thiserror::Error;
use toml::de::{DeTable, DeValue};

use crate::definition::parameters::{Parameter, has_own_default, scales};
use crate::definition::scenario::Scenario;
use crate::file::diagnostic::ScenarioError;
use crate::syntax::nearest::did_you_mean;
use crate::syntax::quantity::{self, Kind, Span};

/// An error from overriding a parameter.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SetError {
    /// There is no `=`.
    #[error("--set {flag}: expected key=value, such as `--set lease=20s`")]
    NoValue { flag: String },
    /// The scenario has no such parameter.
    #[error("--set {flag}: scenario `{scenario}` has no parameter `{key}`{}\nit has: {keys}", suggestion(.help))]
    UnknownKey {
        flag: String,
        /// The part before the `=`.
        key: String,
        scenario: String,
        /// A "did you mean" suggestion.
        help: Option<String>,
        /// The valid parameter names.
        keys: String,
    },
    /// The value is invalid for the parameter.
    #[error("--set {flag}: {message}{}", help_line(.help))]
    BadValue {
        flag: String,
        message: String,
        /// A suggested correction.
        help: Option<String>,
    },
    /// The value makes another part of the scenario invalid.
    #[error("--set {flag}: {}", error.in_short())]
    Unfit {
        flag: String,
        /// The resulting parse error.
        error: Box<ScenarioError>,
    },
}

fn suggestion(help: &Option<String>) -> String {
    help.as_ref().map(|help| format!(": {help}")).unwrap_or_default()
}

fn help_line(help: &Option<String>) -> String {
    help.as_ref().map(|help| format!("\n{help}")).unwrap_or_default()
}

impl Scenario {
    /// Returns each entry of `variants` with the scenario that it produces.
    ///
    /// # Errors
    /// [`SetError`] if a variant is invalid.
    #[doc(alias = "variants")]
    pub fn variations(&self) -> Result<Vec<(String, Scenario)>, SetError> {
        let with = |settings: &String| {
            let mut scenario = self.clone();
            settings.split_whitespace().try_for_each(|flag| scenario.set(flag))?;
            // A variant without the fault is there for comparison, like the start of a sweep.
            scenario.is_baseline |= self.empty_faults() == 0 && scenario.empty_faults() > 0;
            Ok((settings.clone(), scenario))
        };
        self.variants.iter().map(with).collect()
    }

    /// Applies a `key=value` override. The value has file syntax, without quotes. On error the scenario is
    /// unchanged.
    pub fn set(&mut self, flag: &str) -> Result<(), SetError> {
        let (key, value) = flag.split_once('=').ok_or_else(|| SetError::NoValue { flag: flag.to_owned() })?;
        let (key, value) = (&*super::migrate::current_name(&self.parameters, key.trim()), value.trim());
        let parameter = self.parameters.get(key).ok_or_else(|| SetError::UnknownKey {
            flag: flag.to_owned(),
            key: key.to_owned(),
            scenario: self.name.clone(),
            help: did_you_mean(key, self.parameters.settable_names()),
            keys: self.parameters.names().collect::<Vec<_>>().join(", "),
        })?;
        let literal = literal_of(parameter, value).map_err(|(message, help)| SetError::BadValue {
            flag: flag.to_owned(),
            message,
            help,
        })?;

        let text = with_parameter(&with_setup_parameters(&self.text, key, &literal), key, &literal);
        let read = Scenario::parse(&self.name, &self.label, &text)
            .map_err(|error| SetError::Unfit { flag: flag.to_owned(), error: Box::new(error) })?;

        if !self.overridden.iter().any(|name| name == key) {
            self.overridden.push(key.to_owned());
        }
        self.text = text;
        self.parameters = read.parameters;
        self.parameters.mark_overridden(&self.overridden);
        self.faults = read.faults;
        self.library_parameters = Default::default();
        self.setups = read.setups;
        for setup in &mut self.setups {
            setup.parameters.mark_overridden(&self.overridden);
        }
        Ok(())
    }

    /// Overrides a parameter as `--set` would, so that the command which replays a run can repeat it.
    pub(crate) fn set_to(&mut self, name: &str, value: Span) -> Result<(), SetError> {
        let kind = self.parameters.get(name).map_or(Kind::Integer, |it| it.kind);
        self.set(&format!("{name}={}", value.written(kind)))
    }

    /// Returns `true` if any parameter differs from its value in the file.
    pub fn is_modified(&self) -> bool {
        let replaces_own_default = |name: &String| {
            !self.original.is_given(name)
                && self.locks.iter().any(|lock| scales(name) || has_own_default(lock, name))
        };
        self.overridden.iter().any(replaces_own_default)
            || !self.parameters.same_values(&self.original)
            || self.setups != self.original_setups
    }

    /// Returns the text of the file with overrides applied. Parsing it yields this scenario.
    pub fn source_with_overrides(&self) -> &str {
        &self.text
    }
}

/// Validates a value and formats it as TOML.
fn literal_of(parameter: &Parameter, value: &str) -> Result<String, (String, Option<String>)> {
    let span = quantity::parse(parameter.kind, value).map_err(|error| {
        let bare = error.is_expectation();
        let message = if bare { format!("cannot parse `{value}`: {}", error.message) } else { error.message };
        (message, error.help)
    })?;
    if let Some(known) = parameter.known()
        && let Err(message) = known.check(span)
    {
        return Err((message, None));
    }
    Ok(crate::definition::parameters::literal(parameter.kind, span, value))
}

/// Replaces the value of a parameter in every setup that sets it.
fn with_setup_parameters(text: &str, key: &str, literal: &str) -> String {
    let document = DeTable::parse(text).expect("the text has already been parsed");
    let setups = document.get_ref().get("setups").and_then(|it| it.get_ref().as_array());
    let mut edited = text.to_owned();
    // Back to front, so that earlier spans stay valid.
    for setup in setups.iter().flat_map(|setups| setups.iter().rev()) {
        if let Some(value) = setup.get_ref().get("parameters").and_then(|it| it.get_ref().get(key)) {
            edited.replace_range(value.span(), literal);
        }
    }
    edited
}

/// Returns `text`, which must be a valid scenario, with one parameter set.
fn with_parameter(text: &str, key: &str, literal: &str) -> String {
    let document = DeTable::parse(text).expect("the text has already been parsed");
    let Some(section) = document.get_ref().get("parameters") else {
        let separator = if text.is_empty() || text.ends_with('\n') { "\n" } else { "\n\n" };
        return format!("{text}{separator}[parameters]\n{key} = {literal}\n");
    };
    let DeValue::Table(table) = section.get_ref() else {
        unreachable!("the text has already been parsed, with its parameters in a table");
    };
    if let Some(value) = table.get(key) {
        let at = value.span();
        return format!("{}{literal}{}", &text[..at.start], &text[at.end..]);
    }
    let (offset, line) = match text[section.span().start..].chars().next() {
        // parameters = { clients = 3 }
        Some('{') => {
            let comma = if table.is_empty() { "" } else { "," };
            (section.span().start + 1, format!(" {key} = {literal}{comma}"))
        }
        // [parameters]: append a line after the last entry.
        Some('[') => {
            let last = table.values().map(|value| value.span().end).max().unwrap_or(section.span().end);
            match text[last..].find('\n') {
                Some(rest) => (last + rest + 1, format!("{key} = {literal}\n")),
                None => (text.len(), format!("\n{key} = {literal}\n")),
            }
        }
        // parameters.clients = 3: insert a line before the first entry.
        _ => {
            let first = table.keys().map(|key| key.span().start).min().unwrap_or(0);
            let start = text[..first].rfind('\n').map_or(0, |newline| newline + 1);
            (start, format!("parameters.{key} = {literal}\n"))
        }
    };
    format!("{}{line}{}", &text[..offset], &text[offset..])
}
