//! History writers. Their output round-trips through the reader.

use std::io::{self, Write};

use crate::event::{Event, F, Lock, Name, Process, Value};

/// Writes events as JSON Lines.
///
/// # Errors
/// Returns any I/O error from the writer.
pub fn jsonl<'e>(events: impl IntoIterator<Item = &'e Event>, out: &mut impl Write) -> io::Result<()> {
    for event in events {
        let mut text = String::from("{\"process\":");
        match event.process {
            Process::Client(number) => text += &number.to_string(),
            Process::Nemesis => text += "\"nemesis\"",
        }
        text += &format!(",\"type\":\"{}\",\"f\":{}", event.kind.name(), quoted(event.f.name()));
        for (name, value) in
            [("key", event.key.as_deref()), ("value", Some(&event.value)), ("error", event.error.as_deref())]
        {
            if let Some(value) = value.filter(|value| **value != Value::Nil) {
                text += &format!(",\"{name}\":");
                push_json(value, &mut text);
            }
        }
        if let Some(time_ns) = event.time_ns {
            text += &format!(",\"time\":{time_ns}");
        }
        writeln!(out, "{text}}}")?;
    }
    out.flush()
}

/// Writes events as Jepsen EDN, one map per line.
///
/// A [`Value::Text`] becomes a keyword where Jepsen has one: as a map key, in an error, and as the function or key
/// of a part of a transaction.
///
/// # Errors
/// Returns any I/O error from the writer.
pub fn edn<'e>(events: impl IntoIterator<Item = &'e Event>, out: &mut impl Write) -> io::Result<()> {
    for event in events {
        let process = match event.process {
            Process::Client(number) => number.to_string(),
            Process::Nemesis => ":nemesis".to_owned(),
        };
        let mut text = format!("{{:process {process}, :type :{}", event.kind.name());
        text += ", :f ";
        push_keywords(&Value::text(event.f.name()), &mut text);
        if let Some(key) = &event.key {
            text += ", :key ";
            push_edn(key, &mut text);
        }
        text += ", :value ";
        if event.f == F::Txn {
            push_transaction(&event.value, &mut text);
        } else {
            push_edn(&event.value, &mut text);
        }
        if let Some(error) = &event.error {
            text += ", :error ";
            push_keywords(error, &mut text);
        }
        if let Some(time_ns) = event.time_ns {
            text += &format!(", :time {time_ns}");
        }
        writeln!(out, "{text}}}")?;
    }
    out.flush()
}

fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("strings are serializable")
}

/// Quotes a string for EDN, which has fewer escapes than JSON and takes all other characters literally.
fn quoted_edn(text: &str) -> String {
    let mut quoted = String::from("\"");
    for c in text.chars() {
        match c {
            '"' => quoted += "\\\"",
            '\\' => quoted += "\\\\",
            '\n' => quoted += "\\n",
            '\t' => quoted += "\\t",
            '\r' => quoted += "\\r",
            c => quoted.push(c),
        }
    }
    quoted + "\""
}

fn push_json(value: &Value, out: &mut String) {
    match value {
        Value::Nil => *out += "null",
        Value::Bool(is_true) => *out += if *is_true { "true" } else { "false" },
        Value::Int(number) => *out += &number.to_string(),
        Value::Text(text) => *out += &quoted(text),
        Value::List(items) => {
            out.push('[');
            for (index, item) in items.iter().enumerate() {
                *out += if index > 0 { "," } else { "" };
                push_json(item, out);
            }
            out.push(']');
        }
        Value::Map(pairs) => {
            out.push('{');
            for (index, (name, value)) in pairs.iter().enumerate() {
                *out += if index > 0 { "," } else { "" };
                // JSON object keys must be strings.
                *out +=
                    &quoted(&if let Value::Text(name) = name { name.to_string() } else { name.to_string() });
                out.push(':');
                push_json(value, out);
            }
            out.push('}');
        }
        Value::Lock(lock) => push_json(&Value::Map(lock.pairs()), out),
    }
}

/// Writes a vector, with the writer that `writer_at` selects for each position.
fn push_vector(items: &[Value], out: &mut String, writer_at: fn(usize) -> fn(&Value, &mut String)) {
    out.push('[');
    for (index, item) in items.iter().enumerate() {
        *out += if index > 0 { " " } else { "" };
        writer_at(index)(item, out);
    }
    out.push(']');
}

fn push_keywords(value: &Value, out: &mut String) {
    let is_keyword = |text: &str| {
        text.starts_with(|c: char| c.is_ascii_alphabetic())
            && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_?!.".contains(c))
    };
    match value {
        Value::Text(text) if is_keyword(text) => out.extend([":", text]),
        Value::List(items) => push_vector(items, out, |_| push_keywords),
        other => push_edn(other, out),
    }
}

fn push_transaction(value: &Value, out: &mut String) {
    match value.items() {
        [] => push_edn(value, out),
        part @ [Value::Text(_), _, _] => {
            push_vector(part, out, |index| if index < 2 { push_keywords } else { push_edn })
        }
        parts => push_vector(parts, out, |_| push_transaction),
    }
}

fn push_edn(value: &Value, out: &mut String) {
    match value {
        Value::Nil => *out += "nil",
        Value::Bool(is_true) => *out += if *is_true { "true" } else { "false" },
        Value::Int(number) => *out += &number.to_string(),
        Value::Text(text) => *out += &quoted_edn(text),
        Value::List(items) => push_vector(items, out, |_| push_edn),
        Value::Map(pairs) => {
            out.push('{');
            for (index, (name, value)) in pairs.iter().enumerate() {
                *out += if index > 0 { ", " } else { "" };
                push_keywords(name, out);
                out.push(' ');
                push_edn(value, out);
            }
            out.push('}');
        }
        Value::Lock(lock) => push_edn(&Value::Map(lock.pairs()), out),
    }
}

impl Lock {
    /// Returns the fields that are set, as map entries.
    pub fn pairs(&self) -> Vec<(Value, Value)> {
        let name = |name: &Name| match name {
            Name::Int(number) => Value::Int(*number),
            Name::Text(text) => Value::Text(text.clone()),
        };
        let pairs = [
            ("lock", Some(name(&self.lock))),
            ("owner", self.owner.as_ref().map(name)),
            ("token", self.token.map(Value::Int)),
            ("ttl", self.ttl_ns.map(Value::Int)),
        ];
        pairs.into_iter().filter_map(|(name, value)| Some((Value::text(name), value?))).collect()
    }
}
