//! Parses the argument of `--vary`, which runs a scenario once for each value of a parameter:
//! `lease=5s..40s/5s`, or `lease=5s,10s,30s`.

use fencepost_input::nearest::{after_colon, did_you_mean};
use fencepost_input::quantity::{self, Kind};
use thiserror::Error;

use crate::definition::parameters::{DEPLOYMENT, Parameter};
use crate::definition::scenario::Scenario;
use crate::file::overrides::SetError;

/// The maximum number of values in a sweep, which keeps its table readable.
pub(crate) const VALUES_MAX: usize = 200;

/// A parameter and the values to sweep.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vary {
    /// The parameter name.
    pub key: String,
    /// The values, in `--set` syntax.
    pub values: Vec<String>,
    /// The original argument: `lease=5s..40s/5s`.
    pub flag: String,
}

/// An invalid `--vary` argument.
#[expect(missing_docs, reason = "the error messages document the fields")]
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum VaryError {
    /// There is no `=`.
    #[error(
        "--vary {0}: expected key=from..to/step, such as `--vary lease=5s..40s/5s`, or key=value,value,…"
    )]
    NoValues(String),
    /// The scenario has no such parameter.
    #[error("--vary {flag}: scenario `{scenario}` has no parameter `{key}`{}\nit has: {keys}", after_colon(.help))]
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
    /// The values are invalid.
    #[error("--vary {flag}: {message}")]
    BadValues {
        flag: String,
        /// The error and a suggested correction.
        message: String,
    },
    /// One of the values makes the scenario invalid.
    #[error("--vary {flag}: {error}")]
    Unfit { flag: String, error: Box<SetError> },
}

impl Vary {
    /// Parses `key=from..to/step` or `key=value,value,…`. `to` is included if a step lands on it.
    ///
    /// # Errors
    /// [`VaryError`].
    pub fn parse(scenario: &Scenario, flag: &str) -> Result<Vary, VaryError> {
        let (key, text) = flag.split_once('=').ok_or_else(|| VaryError::NoValues(flag.to_owned()))?;
        let key = key.trim();
        let key = &*crate::file::migrate::current_name(&scenario.parameters, key);
        let parameter = scenario.parameters.get(key).ok_or_else(|| VaryError::UnknownKey {
            flag: flag.to_owned(),
            key: key.to_owned(),
            scenario: scenario.name.clone(),
            help: did_you_mean(key, scenario.parameters.settable_names()),
            keys: scenario.parameters.names().collect::<Vec<_>>().join(", "),
        })?;
        let values = values(parameter, text.trim());
        let values = values.map_err(|message| VaryError::BadValues { flag: flag.to_owned(), message })?;
        Ok(Vary { key: key.to_owned(), values, flag: flag.to_owned() })
    }

    /// Returns one scenario per value, in order.
    ///
    /// # Errors
    /// [`VaryError::Unfit`] if a value makes the scenario invalid.
    pub fn scenarios(&self, scenario: &Scenario) -> Result<Vec<Scenario>, VaryError> {
        self.values.iter().map(|value| self.applied(scenario, value)).collect()
    }

    /// Returns a copy of `scenario` in which the parameter has one of the values.
    pub(super) fn applied(&self, scenario: &Scenario, value: &str) -> Result<Scenario, VaryError> {
        let (mut scenario, flag) = (scenario.clone(), format!("{}={value}", self.key));
        match scenario.set(&flag) {
            Ok(()) => Ok(scenario),
            Err(error) => Err(VaryError::Unfit { flag, error: Box::new(error) }),
        }
    }
}

/// Expands `from..to/step` or `value,value,…` to at least two values.
fn values(parameter: &Parameter, text: &str) -> Result<Vec<String>, String> {
    if parameter.name == DEPLOYMENT {
        return Err(
            "each deployment is a lock of its own, so name them instead, as in `--library redisson@sentinel \
                    --library redisson@cluster`"
                .to_owned(),
        );
    }
    let kind = parameter.kind;
    let read = |text: &str| {
        let span = quantity::parse(kind, text);
        span.map_err(|error| {
            let help = error.help.map(|help| format!(" ({help})")).unwrap_or_default();
            format!("`{}`: {}{help}", text.trim(), error.message)
        })
    };
    let example =
        || format!("write `{}=from..to/step`, or several values with commas between them", parameter.name);
    let values: Vec<String> = if let Some((range, step)) = text.rsplit_once('/') {
        let (range, step) = (read(range)?, read(step)?);
        if range.is_single() || !step.is_single() || matches!(kind, Kind::Choice(_)) {
            return Err(format!("a range and one step are expected: {}", example()));
        }
        if step.low <= 0 {
            return Err("the step must be above 0".to_owned());
        }
        let count = usize::try_from((range.high - range.low) / step.low).unwrap_or(usize::MAX);
        if count >= VALUES_MAX {
            return Err(format!(
                "{} values exceed the maximum of {VALUES_MAX}: use a larger step",
                count.saturating_add(1)
            ));
        }
        (0..=count as i64).map(|nth| kind.written(range.low + nth * step.low)).collect()
    } else {
        let listed: Vec<&str> = text.split(',').map(str::trim).collect();
        for value in &listed {
            read(value)?;
        }
        let is_range = listed.len() == 1 && text.contains("..") && !matches!(kind, Kind::Choice(_));
        if is_range {
            return Err(format!("this is one range, sampled in each run: for steps, {}", example()));
        }
        if listed.len() > VALUES_MAX {
            return Err(format!("{} values exceed the maximum of {VALUES_MAX}", listed.len()));
        }
        listed.into_iter().map(str::to_owned).collect()
    };
    match values.as_slice() {
        [_] => Err(format!("this is one value: {}", example())),
        _ => Ok(values),
    }
}
