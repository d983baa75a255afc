//! The way in which a setting names a function and its arguments, as in `billing.tasks:charge [7]`.

use fencepost_input::pattern::pattern;

use super::{Trigger, fill_placeholders};

/// The language of a function.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Language {
    Python,
    Node,
}

/// Parses a call. Returns `None` if the text does not begin with the name of a function.
pub(super) fn parse(text: &str) -> Option<Result<Trigger, String>> {
    let parts = pattern!(r"(?s)^\s*(([^\s:]+):[\w$]+(?:\.[\w$]+)*)([\s(\[{].*)?$").captures(text)?;
    let (module, arguments) = (&parts[2], parts.get(3).map_or("", |rest| rest.as_str().trim()));
    let language = match module {
        _ if pattern!(r"\.[cm]?[jt]s$").is_match(module) => Language::Node,
        _ if pattern!(r"^\w+(\.\w+)*$|\.py$").is_match(module) => Language::Python,
        _ => return None,
    };
    if module.starts_with(['/', '~']) {
        return Some(Err("this path is absolute\nname the file from the job's directory".to_owned()));
    }
    // A placeholder can stand for a number, or be a part of a string.
    let problem = match serde_json::from_str(&fill_placeholders(arguments, |_| Some("1".to_owned()))) {
        _ if arguments.is_empty() => None,
        Ok(serde_json::Value::Array(_) | serde_json::Value::Object(_)) => None,
        Ok(_) => Some("the arguments are neither a JSON array nor an object".to_owned()),
        Err(error) => Some(format!("the arguments are not JSON: {error}")),
    };
    let (path, body) = (parts[1].to_owned(), arguments.to_owned());
    Some(match problem {
        Some(problem) => {
            Err(format!("{problem}\nuse double quotes, as in {path} [7, \"EUR\"] or {path} {{\"id\": 7}}"))
        }
        None => {
            Ok(Trigger { method: String::new(), path, headers: Vec::new(), body, language: Some(language) })
        }
    })
}

#[test]
fn a_function_is_told_from_a_command_and_needs_json() {
    let read = |text| match parse(text) {
        Some(Ok(call)) => format!("{:?} {call}", call.language.unwrap()),
        Some(Err(problem)) => problem,
        None => "a command".to_owned(),
    };
    for (text, expected) in [
        ("billing.tasks:charge", "Python billing.tasks:charge"),
        (
            "jobs/bill.py:Biller.run{\"id\": {{setup.id}}}",
            "Python jobs/bill.py:Biller.run {\"id\": {{setup.id}}}",
        ),
        ("./dist/mail.mjs:default [\"u{{instance}}\"]", "Node ./dist/mail.mjs:default [\"u{{instance}}\"]"),
        ("billing:charge(7)", "the arguments are not JSON"),
        ("billing:charge 7", "the arguments are neither"),
        ("/srv/bill.py:charge", "this path is absolute"),
        ("rake db:seed", "a command"),
        ("bin/db:seed", "a command"),
        ("./seed --url=redis:6379", "a command"),
    ] {
        assert!(read(text).starts_with(expected), "{text}: {}", read(text));
    }
}
