//! Parameter overrides such as `--set pause=6.3s`.
//!
//! An override changes the parsed scenario. The text of the file follows only when it is printed or saved.

use fencepost_input::diagnostic::ScenarioError;
use fencepost_input::nearest::{after_colon, did_you_mean};
use fencepost_input::quantity::{self, Kind, Span};
use thiserror::Error;

use super::{edit, migrate};
use crate::definition::parameters::{Parameter, has_own_default, is_plain, scales};
use crate::definition::scenario::Scenario;

/// An error from overriding a parameter.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum SetError {
    /// There is no `=`.
    #[error("--set {flag}: expected key=value, such as `--set lease=20s`")]
    NoValue { flag: String },
    /// The scenario has no such parameter.
    #[error("--set {flag}: scenario `{scenario}` has no parameter `{key}`{}\nit has: {keys}", after_colon(.help))]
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

fn help_line(help: &Option<String>) -> String {
    help.as_ref().map(|help| format!("\n{help}")).unwrap_or_default()
}

impl Scenario {
    /// Returns each entry of `variants` with the scenario that it produces.
    ///
    /// # Errors
    /// [`SetError`] if a variant is invalid.
    pub fn variants(&self) -> Result<Vec<(String, Scenario)>, SetError> {
        let with = |settings: &String| {
            let mut scenario = self.clone();
            settings.split_whitespace().try_for_each(|flag| scenario.set(flag))?;
            // A variant without the fault is there for comparison, like the start of a sweep.
            scenario.is_baseline |= !self.has_empty_fault() && scenario.has_empty_fault();
            Ok((settings.clone(), scenario))
        };
        self.variants.iter().map(with).collect()
    }

    /// Applies a `key=value` override. The value has file syntax, without quotes. On error the scenario is
    /// unchanged.
    pub fn set(&mut self, flag: &str) -> Result<(), SetError> {
        let (key, value) = flag.split_once('=').ok_or_else(|| SetError::NoValue { flag: flag.to_owned() })?;
        let (key, value) = (&*migrate::current_name(&self.parameters, key.trim()), value.trim());
        let parameter = self.parameters.get(key).ok_or_else(|| SetError::UnknownKey {
            flag: flag.to_owned(),
            key: key.to_owned(),
            scenario: self.name.clone(),
            help: did_you_mean(key, self.parameters.settable_names()),
            keys: self.parameters.names().collect::<Vec<_>>().join(", "),
        })?;
        let parameter = with_value(parameter, value).map_err(|(message, help)| SetError::BadValue {
            flag: flag.to_owned(),
            message,
            help,
        })?;

        let mut changed = self.with_override(&parameter);
        if !changed.fits_parameters() || migrate::may_rename(&self.text, key) {
            // Only the parser can point at a line, or decide that a predefined name declares a custom parameter.
            let read = Scenario::parse(&self.name, &self.label, changed.source_with_overrides())
                .map_err(|error| SetError::Unfit { flag: flag.to_owned(), error: Box::new(error) })?;
            changed = self.with_renamed(read, parameter);
        }
        *self = changed;
        Ok(())
    }

    /// Applies an override, given `read`, the result of parsing the text with that override. The parser may have
    /// renamed the parameter (see [`migrate`]).
    fn with_renamed(&self, read: Scenario, parameter: Parameter) -> Scenario {
        let Scenario { text, parameters, faults, setups, .. } = read;
        let name = migrate::current_name(&parameters, &parameter.name).into_owned();
        let renamed = Scenario { text, parameters, faults, setups, ..self.clone() };
        // The parser takes every value for the file's own, so the earlier overrides are applied again.
        let overrides = self.overrides.iter().cloned().chain([Parameter { name, ..parameter }]);
        overrides.fold(renamed, |scenario, parameter| scenario.with_override(&parameter))
    }

    /// Overrides a parameter as `--set` would, so that the command which replays a run can repeat it.
    pub fn set_to(&mut self, name: &str, value: Span) -> Result<(), SetError> {
        let kind = self.parameters.get(name).map_or(Kind::Integer, |parameter| parameter.kind);
        self.set(&format!("{name}={}", value.written(kind)))
    }

    /// Returns `true` if any parameter differs from its value in the file.
    pub fn is_modified(&self) -> bool {
        // Setting a parameter even to its general default is a change if a lock would have had another value.
        let replaces_own_default = |name: &String| {
            !self.original.is_given(name)
                && self.locks.iter().any(|lock| scales(name) || has_own_default(lock, name))
        };
        self.overridden().any(replaces_own_default)
            || !self.parameters.same_values(&self.original)
            || self.setups != self.original_setups
    }

    /// Returns the text of the file with overrides applied. Parsing it yields this scenario.
    pub fn source_with_overrides(&self) -> &str {
        let edited =
            || self.overrides.iter().fold(self.text.clone(), |text, parameter| edit::with(&text, parameter));
        self.edited_text.get_or_init(edited)
    }
}

/// Returns a parameter with another value, or a message and a suggestion if the value is invalid.
fn with_value(parameter: &Parameter, value: &str) -> Result<Parameter, (String, Option<String>)> {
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
    // A file holds a single integer as a number, so `03` is shown as `3`.
    let written = if is_plain(parameter.kind, span) { span.low.to_string() } else { value.to_owned() };
    Ok(Parameter { written, span, ..parameter.clone() })
}
