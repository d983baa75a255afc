//! The error for a text in no known format: one of its lines, and a pattern to start from.

use super::frame::unwrap;
use super::line::Line;
use crate::assumptions::{Assumptions, quoted};
use crate::error::Error;
use crate::pattern::pattern;
use crate::read::phrase::suggests_operation;
use crate::read::source::Source;
use crate::read::{CONTINUE, STOP};

const GRANTS: [&str; 6] = ["acquired", "obtained", "locked", "granted", "got", "took"];
const RELEASES: [&str; 7] = ["releasing", "unlocking", "released", "unlocked", "freed", "dropped", "release"];
/// Words between a verb and the name of the lock.
const FILLERS: [&str; 9] = ["lock", "lease", "mutex", "the", "a", "on", "for", "distributed", "name"];

pub(super) fn error(problem: &str, source: &Source<'_>) -> Error {
    let (mut first, mut examples) = (None, [None, None]);
    let scan = source.open().map_err(Error::from).and_then(|input| {
        unwrap(input, &mut Assumptions::default(), &mut |number, frame| {
            let message = Line::of(frame).message;
            first.get_or_insert_with(|| (number, message.to_string()));
            if suggests_operation(&message, || true) {
                let kinds = [("acquire", &GRANTS[..]), ("release", &RELEASES)];
                for (example, (group, verbs)) in examples.iter_mut().zip(kinds).filter(|it| it.0.is_none()) {
                    *example = pattern(&message, group, verbs).map(|it| (number, message.to_string(), it));
                }
            }
            if examples.iter().all(Option::is_some) { STOP } else { CONTINUE }
        })
    });
    if let Err(error) = scan {
        return error;
    }
    let shown =
        examples.iter().flatten().map(|it| (it.0, &it.1)).next().or(first.as_ref().map(|it| (it.0, &it.1)));
    let (number, text) = shown.map_or((1, String::new()), |(number, text)| (number, quoted(text)));
    if first.as_ref().is_some_and(|it| pattern!(r#"^[0-9:.]+ \[[0-9]+ [^ ]+\] "\w+""#).is_match(&it.1)) {
        return Error::new(format!(
            "this looks like Redis MONITOR output, but its times are not in seconds\n\
             since 1970. Line {number} is:\n  {text}\n\
             Record it with redis-cli monitor."
        ));
    }
    let defaults = [r"(?<acquire>acquired) lock (?<lock>\S+)", r"(?<release>released) lock (?<lock>\S+)"];
    let patterns =
        examples.iter().zip(defaults).map(|(found, default)| found.as_ref().map_or(default, |it| &it.2));
    let flags: String = patterns.map(|it| format!("\n  --pattern '{it}'")).collect();
    Error::new(format!(
        "{problem}. Line {number} is:\n  {text}\nName columns with --field time=COLUMN,…, or read text with patterns such as:{flags}"
    ))
}

/// Builds a pattern from a message's verb and the nearest word that may name the lock.
fn pattern(message: &str, group: &str, verbs: &[&str]) -> Option<String> {
    // Anything but a letter is left to a character class, so that no text of the log can end the shell's quotes.
    const NAME: &str = r"(?<lock>[\w/.:-]*\w)";
    let words: Vec<&str> = message.split(|c: char| !c.is_alphanumeric() && !"/.:-_".contains(c)).collect();
    let words: Vec<&str> =
        words.iter().map(|it| it.trim_matches(['.', ':', '-'])).filter(|it| !it.is_empty()).collect();
    let is = |list: &[&str], word: &str| list.contains(&&*word.to_lowercase());
    let verb = words.iter().position(|it| is(verbs, it))?;
    let marker = format!(r"\b(?<{group}>{})", words[verb]);
    if let Some(noun) = verb.checked_sub(2).map(|it| words[it]).filter(|it| is(&FILLERS[..3], it)) {
        return Some(format!(r"{noun}\W+{NAME}\W+{marker}"));
    }
    let fillers: Vec<&str> = words[verb + 1..].iter().copied().take_while(|it| is(&FILLERS, it)).collect();
    let has_name = words.len() > verb + 1 + fillers.len();
    Some(
        [&*marker]
            .into_iter()
            .chain(fillers)
            .chain(has_name.then_some(NAME))
            .collect::<Vec<_>>()
            .join(r"\W+"),
    )
}
