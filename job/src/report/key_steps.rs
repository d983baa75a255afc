//! Lays out the few steps of a run that explain its damage, each with its line of source code.
//!
//! ```text
//! A      BEGIN
//! A  [1] shop/stock.py:41 in reserve   record = product.stockrecords.all()[0]
//!        SELECT … FROM stockrecord WHERE product_id = 7
//!        → num_allocated = 0 (1 in a serial run)
//! ```

use fencepost_input::escape::shorten;
use fencepost_input::pattern::pattern;
use fencepost_reports::wording::one_line;

use super::sections::actor;
use crate::result::{Event, EventKind, Location, StaleValue};

/// The width of the actor and the number before each step.
const MARGIN: usize = 7;
/// The characters shown of one value.
const VALUE_WIDTH: usize = 48;

/// Returns the lines for the key events, or nothing if no request is among them.
pub(super) fn key_steps(events: &[Event], width: usize) -> String {
    let key: Vec<&Event> = events.iter().filter(|event| event.is_key).collect();
    if key.iter().all(|event| matches!(event.kind, EventKind::Loss | EventKind::Exit | EventKind::Fault)) {
        return String::new();
    }
    let mut text = String::new();
    for (index, event) in key.iter().enumerate() {
        let number = event.cycle_step.map(|step| format!("[{step}]")).unwrap_or_default();
        let mut margin = format!("{:3}{number:4}", actor(event));
        for line in lines_of(event, &key[..index], width.saturating_sub(MARGIN)) {
            text += &format!("{}{line}\n", std::mem::replace(&mut margin, " ".repeat(MARGIN)));
        }
    }
    text
}

fn length(text: &str) -> usize {
    text.chars().count()
}

/// Puts two texts on one line if they fit, and otherwise on one each.
fn joined(first: String, gap: &str, second: String, width: usize) -> Vec<String> {
    match length(&first) + gap.len() + length(&second) <= width {
        _ if second.is_empty() => vec![first],
        true => vec![format!("{first}{gap}{second}")],
        false => vec![first, shorten(&second, width)],
    }
}

/// Returns the lines of one step, without what the `earlier` ones have already shown.
fn lines_of(event: &Event, earlier: &[&Event], width: usize) -> Vec<String> {
    let is_source_shown = earlier.iter().any(|other| other.location == event.location);
    let twin = earlier.iter().find(|other| (&other.action, &other.result) == (&event.action, &event.result));
    if let Some(step) = twin.and_then(|twin| twin.cycle_step)
        && is_source_shown
        && !event.is_responsible
    {
        return vec![format!("the same request as [{step}], with the same result")];
    }
    let outcome = outcome(event);
    // A lock is only context, and gets one line.
    if matches!(event.kind, EventKind::Acquire | EventKind::Release) && event.cycle_step.is_none() {
        let action = shorten(&one_line(&event.action), width.saturating_sub(length(&outcome) + 1));
        return vec![format!("{action} {outcome}")];
    }
    let request = request_lines(&event.action, outcome, width);
    let Some(location) = &event.location else { return request };
    // The file and line number are followed by the source code, or by the request if that code was shown before.
    let (beside, below) = match &request[..] {
        [first, rest @ ..] if is_source_shown => (first.clone(), rest),
        all => (one_line(&location.source), all),
    };
    [&joined(place_of(location), "   ", beside, width)[..], below].concat()
}

/// Returns the text that follows a request, or nothing if its response adds no information.
fn outcome(event: &Event) -> String {
    match event.kind {
        EventKind::Acquire => "(takes the lock)".to_owned(),
        EventKind::Release => "(releases the lock)".to_owned(),
        _ if !event.stale_values.is_empty() => format!("→ {}", stale_values(event)),
        _ if event.is_responsible => format!("→ stale: {}", one_line(&event.result)),
        // The response to a write or a commit is only an acknowledgement.
        EventKind::Write => String::new(),
        _ if event.result.is_empty()
            || event.result.eq_ignore_ascii_case(&event.action)
            || event.result.starts_with("OK") && event.cycle_step.is_none() =>
        {
            String::new()
        }
        _ => format!("→ {}", one_line(&event.result)),
    }
}

/// Wraps a request to about two lines, and appends its outcome.
fn request_lines(action: &str, outcome: String, width: usize) -> Vec<String> {
    // Two lines hold less than twice the width, because they break between words.
    let action = abridged(action, width, 2 * width - width / 4);
    let options = textwrap::Options::new(width)
        .subsequent_indent("  ")
        .word_splitter(textwrap::WordSplitter::NoHyphenation);
    let mut lines = Vec::from_iter(textwrap::wrap(&action, options).into_iter().map(String::from));
    let last = lines.pop().unwrap_or_default();
    if length(&outcome) > width {
        lines.push(last);
        lines.extend(textwrap::wrap(&outcome, width).into_iter().map(String::from));
    } else {
        lines.extend(joined(last, " ", outcome, width));
    }
    lines
}

/// Returns a text such as `shop/stock.py:41 in reserve`.
fn place_of(location: &Location) -> String {
    // Runtimes call the top level of a file `<module>` or `<main>`.
    let has_name = !location.function.is_empty() && !location.function.starts_with(['<', '{']);
    one_line(&if has_name { format!("{location} in {}", location.function) } else { location.to_string() })
}

/// Returns a text such as `used = 7 (8 in a serial run)`, or nothing for any event but the responsible read.
pub(super) fn stale_values(event: &Event) -> String {
    let describe = |StaleValue { name, actual, serial }: &StaleValue| {
        let [actual, serial] = [actual, serial].map(|value| shorten(&one_line(value), VALUE_WIDTH));
        // The request for a key has just named it.
        let is_named = name.is_empty() || event.action.split(' ').skip(1).eq([name]);
        let name = if is_named { String::new() } else { format!("{} = ", one_line(name)) };
        format!("{name}{actual} ({serial} in a serial run)")
    };
    Vec::from_iter(event.stale_values.iter().map(describe)).join(", ")
}

/// Shortens a request. Beyond `width`, an ORM's SQL loses its quotes, its qualifiers and its list of columns. Beyond
/// `limit` it loses its middle, because the rows that it selects are named at the end.
fn abridged(request: &str, width: usize, limit: usize) -> String {
    let mut text = one_line(request);
    for (pattern, replacement) in [
        // The first alternative keeps string literals as they are.
        (pattern!(r#"('[^']*')|(?:["`]\w+["`]\.)?["`](\w+)["`]"#), "$1$2"),
        (pattern!(r"^SELECT [^()]*? FROM "), "SELECT … FROM "),
        (pattern!(r"^(INSERT INTO \S+) ?\([^()]*\)"), "$1 (…)"),
    ] {
        if length(&text) > width {
            text = pattern.replace_all(&text, replacement).into_owned();
        }
    }
    match text.char_indices().nth_back(limit / 2) {
        Some((tail_start, _)) if length(&text) > limit => {
            shorten(&text, limit - limit / 2 - 1) + &text[tail_start..]
        }
        _ => text,
    }
}

#[test]
fn long_sql_keeps_its_table_and_its_condition() {
    let sql = r#"SELECT "stock"."id", "stock"."on_hand", "stock"."reserved" FROM "stock" WHERE "stock"."sku" = '"a"."b"'"#;
    assert_eq!(abridged(sql, 50, 50), r#"SELECT … FROM stock WHERE sku = '"a"."b"'"#);
    assert_eq!(length(&abridged(sql, 21, 21)), 21);
    assert_eq!(abridged(sql, 200, 200), sql);
}
