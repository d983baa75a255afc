//! Writes a command for a shell with a variable in place of each secret, so that it can still be run.

use super::names::words;
use super::{Secrets, Span};

/// The variables of one command.
pub struct Placeholders<'s> {
    secrets: &'s Secrets,
    /// Quotes ordinary text for the shell.
    quote: fn(&str) -> String,
    /// Each variable with the text that it stands for, in the order of their use.
    variables: Vec<(String, String)>,
}

impl<'s> Placeholders<'s> {
    /// Starts a command whose ordinary text is quoted by `quote`.
    pub fn new(secrets: &'s Secrets, quote: fn(&str) -> String) -> Self {
        Placeholders { secrets, quote, variables: Vec::new() }
    }

    /// Returns shell text that expands to `argument` once the variables are set.
    pub fn quote(&mut self, argument: &str) -> String {
        let (mut quoted, mut end) = (String::new(), 0);
        for Span { range, name } in self.secrets.spans(argument) {
            if range.start > end {
                quoted += &(self.quote)(&argument[end..range.start]);
            }
            end = range.end;
            quoted += &format!("\"${}\"", self.variable(&name, &argument[range]));
        }
        if end < argument.len() || argument.is_empty() {
            quoted += &(self.quote)(&argument[end..]);
        }
        quoted
    }

    /// Returns the names of the variables that have been used.
    pub fn names(self) -> Vec<String> {
        self.variables.into_iter().map(|(name, _)| name).collect()
    }

    fn variable(&mut self, name: &str, value: &str) -> String {
        if let Some((variable, _)) = self.variables.iter().find(|(_, earlier)| earlier == value) {
            return variable.clone();
        }
        // If the secret came from the environment, the command works as it is.
        let inherited = self
            .secrets
            .known
            .get(value)
            .filter(|name| std::env::var(name).is_ok_and(|current| current == value));
        let stem = words(inherited.map_or(name, String::as_str)).join("_").to_uppercase();
        let stem = if stem.starts_with(char::is_alphabetic) { stem } else { format!("SECRET_{stem}") };
        // A variable that is set to something else would silently supply another secret, perhaps a real one.
        let is_free = |candidate: &String| {
            self.variables.iter().all(|(used, _)| used != candidate)
                && std::env::var_os(candidate).is_none_or(|current| current == value)
        };
        let candidates = [stem.clone()].into_iter().chain((2..).map(|number| format!("{stem}_{number}")));
        let variable = candidates.into_iter().find(is_free).unwrap_or_default();
        self.variables.push((variable.clone(), value.to_owned()));
        variable
    }
}
