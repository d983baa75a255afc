//! JSON Lines with Jepsen's field names:
//! `{"process":3,"type":"ok","f":"acquire","value":{"lock":0,"owner":3,"token":17},"time":1234}`.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, de};

use super::Problem;
use crate::event::{Event, F, Kind, Lock, Process, Value};

#[derive(Deserialize)]
struct Line<'t> {
    process: Process,
    #[serde(rename = "type", borrow)]
    kind: Cow<'t, str>,
    #[serde(borrow, default)]
    f: Cow<'t, str>,
    key: Option<Box<Value>>,
    #[serde(default)]
    value: Value,
    error: Option<Box<Value>>,
    time: Option<i64>,
}

pub(super) fn event(text: &[u8], line: u64) -> Result<Event, (usize, Problem)> {
    let text = std::str::from_utf8(text)
        .map_err(|error| (error.valid_up_to() + 1, Problem::Unexpected("invalid UTF-8".to_owned())))?;
    let parsed: Line<'_> = serde_json::from_str(text).map_err(|error| {
        let problem =
            if error.is_eof() { Problem::CutOff } else { Problem::Unexpected(error_message(&error)) };
        (error.column().max(1), problem)
    })?;
    let Some(kind) = Kind::from_name(&parsed.kind) else {
        let offset = text.find(&*parsed.kind).unwrap_or(0);
        let message = format!("`type` must be invoke, ok, fail or info, not {:?}", parsed.kind);
        return Err((offset + 1, Problem::Unexpected(message)));
    };
    Ok(Event {
        process: parsed.process,
        kind,
        f: F::from(&*parsed.f),
        key: parsed.key,
        value: parsed.value,
        error: parsed.error,
        time_ns: parsed.time,
        line,
    })
}

/// Returns the parser's message without the position, which is reported separately.
fn error_message(error: &serde_json::Error) -> String {
    let message = error.to_string();
    message.rsplit_once(" at line ").map_or(message.clone(), |(text, _)| text.to_owned())
}

impl<'de> Deserialize<'de> for Process {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct ProcessVisitor;
        impl Visitor<'_> for ProcessVisitor {
            type Value = Process;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a process number or \"nemesis\"")
            }
            fn visit_i64<E: Error>(self, number: i64) -> Result<Process, E> {
                Ok(Process::Client(number))
            }
            fn visit_u64<E: Error>(self, number: u64) -> Result<Process, E> {
                i64::try_from(number)
                    .map(Process::Client)
                    .map_err(|_| E::custom("a process number is too large"))
            }
            fn visit_str<E: Error>(self, name: &str) -> Result<Process, E> {
                let is_nemesis = name == "nemesis";
                is_nemesis
                    .then_some(Process::Nemesis)
                    .ok_or_else(|| E::invalid_value(de::Unexpected::Str(name), &self))
            }
        }
        deserializer.deserialize_any(ProcessVisitor)
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct ValueVisitor;
        impl<'de> Visitor<'de> for ValueVisitor {
            type Value = Value;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a value without floating-point numbers")
            }
            fn visit_unit<E>(self) -> Result<Value, E> {
                Ok(Value::Nil)
            }
            fn visit_bool<E>(self, is_true: bool) -> Result<Value, E> {
                Ok(Value::Bool(is_true))
            }
            fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
                Ok(Value::Int(number))
            }
            fn visit_u64<E: Error>(self, number: u64) -> Result<Value, E> {
                i64::try_from(number)
                    .map(Value::Int)
                    .map_err(|_| E::custom("a number is larger than 2^63 - 1"))
            }
            fn visit_str<E>(self, text: &str) -> Result<Value, E> {
                Ok(Value::text(text))
            }
            fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
                let mut all = Vec::new();
                while let Some(item) = items.next_element()? {
                    all.push(item);
                }
                Ok(Value::List(all))
            }
            fn visit_map<A: MapAccess<'de>>(self, mut pairs: A) -> Result<Value, A::Error> {
                let (mut lock, mut rest) = (Lock::default(), Vec::new());
                let mut is_lock = false;
                while let Some(Key(name)) = pairs.next_key()? {
                    let value = pairs.next_value()?;
                    if rest.is_empty() && lock.set(&name, &value) {
                        is_lock = true;
                    } else {
                        rest.push((Value::text(&name), value));
                    }
                }
                if rest.is_empty() && is_lock {
                    return Ok(Value::Lock(lock));
                }
                // Not a lock after all: put the fields already parsed as lock fields back in front.
                let mut all = if is_lock { lock.pairs() } else { Vec::new() };
                all.append(&mut rest);
                Ok(Value::Map(all))
            }
        }
        deserializer.deserialize_any(ValueVisitor)
    }
}

struct Key<'t>(Cow<'t, str>);

impl<'de: 't, 't> Deserialize<'de> for Key<'t> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct KeyVisitor;
        impl<'de> Visitor<'de> for KeyVisitor {
            type Value = Cow<'de, str>;
            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a name")
            }
            fn visit_borrowed_str<E>(self, text: &'de str) -> Result<Self::Value, E> {
                Ok(Cow::Borrowed(text))
            }
            fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
                Ok(Cow::Owned(text.to_owned()))
            }
        }
        deserializer.deserialize_str(KeyVisitor).map(Key)
    }
}
