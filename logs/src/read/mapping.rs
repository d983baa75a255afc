//! Interprets the fields of a record as one or more events.

use fencepost_linear::event::{Event, F, Kind, Lock, Name, Process, Value};
use rustc_hash::FxHashMap;

use super::Context;
use super::columns::{Columns, Meaning, Row, Shape};
use super::datum::{Datum, Record};
use super::time::Clock;
use crate::error::Result;
use crate::history::is_lock;
use crate::labels::{FIRST_NAMED, LINES_PER_FILE};
use crate::options::{Field, Options, Unit};

/// The interpreter of one file's records.
pub(super) struct Mapper {
    shape: Shape,
    /// The field that identifies the process.
    client: Field,
    has_types: bool,
    clock: Clock,
    /// The number of each named process.
    processes: FxHashMap<Name, Process>,
}

/// The lock fields of a record, from beside its value and from inside it.
#[derive(Default, PartialEq)]
struct LockFields {
    lock: Option<Name>,
    owner: Option<Name>,
    token: Option<i64>,
    ttl_ns: Option<i64>,
}

impl Mapper {
    pub(super) fn new(columns: &Columns<'_>, options: &Options, context: &mut Context) -> Result<Self> {
        Ok(Mapper {
            shape: columns.shape,
            client: if columns.has(Field::Process) { Field::Process } else { Field::Owner },
            has_types: columns.has(Field::Type),
            clock: Clock::new(columns.times(), options, context)?,
            processes: FxHashMap::default(),
        })
    }

    /// Appends the events of a record to `events`.
    pub(super) fn map(
        &mut self,
        line: u64,
        row: &Row<'_>,
        context: &mut Context,
        events: &mut Vec<Event>,
    ) -> Result<(), String> {
        let required = |field| row.get(field).ok_or_else(|| format!("this record has no `{field}`"));
        let process = self.process(required(self.client)?, context)?;
        let mut kind = if self.has_types { kind(required(Field::Type)?)? } else { Kind::Ok };
        let f = match row.get(Field::F) {
            f if process == Process::Nemesis => F::from(f.and_then(Datum::text).unwrap_or_default()),
            _ if self.shape == Shape::Hold => F::Acquire,
            // A completion may omit the function of its invocation.
            None if self.shape == Shape::Event && kind != Kind::Invoke => F::from(""),
            _ => function(required(Field::F)?)?,
        };
        let value = if is_lock(&f) && process != Process::Nemesis {
            if kind == Kind::Ok && matches!(row.get(Field::Value), Some(Datum::Bool(false))) {
                context.assumptions.add("values", "a lock operation that returned false has failed");
                kind = Kind::Fail;
            }
            self.lock_value(row, context)?
        } else {
            row.get(Field::Value).map_or(Value::Nil, Datum::to_value)
        };
        let boxed = |field| row.get(field).map(|it| Box::new(it.to_value()));
        let line = line + context.labels.files.len() as u64 * LINES_PER_FILE;
        let time_ns = row.get(Field::Time).map(|it| self.clock.time(it, context)).transpose()?;
        let event = Event {
            process,
            kind,
            f,
            key: boxed(Field::Key),
            value,
            error: boxed(Field::Error),
            time_ns,
            line,
        };
        if (self.shape == Shape::Event && self.has_types) || process == Process::Nemesis {
            events.push(event);
            return Ok(());
        }
        if self.shape == Shape::Event {
            return self.expand(event, time_ns.ok_or("this record has no `time`")?, time_ns, events);
        }
        let start_ns = self.clock.time(required(Field::Start)?, context)?;
        let end_ns = row.get(Field::End).map(|it| self.clock.time(it, context)).transpose()?;
        self.expand(event, start_ns, end_ns, events)
    }

    /// Appends the events of a whole operation or hold.
    fn expand(
        &self,
        event: Event,
        start_ns: i64,
        end_ns: Option<i64>,
        events: &mut Vec<Event>,
    ) -> Result<(), String> {
        if end_ns.is_some_and(|end_ns| end_ns < start_ns) {
            return Err("`end` is before `start`".to_owned());
        }
        let mut operation = |f: &F, kind, from_ns, to_ns| {
            let completion = Event { f: f.clone(), kind, time_ns: Some(to_ns), ..event.clone() };
            let value = if matches!(f, F::Read | F::Get) { Value::Nil } else { event.value.clone() };
            events.push(Event {
                kind: Kind::Invoke,
                value,
                error: None,
                time_ns: Some(from_ns),
                ..completion.clone()
            });
            events.push(completion);
        };
        match (self.shape, event.kind, end_ns) {
            (_, Kind::Invoke, _) => {
                return Err("a record with `start` and `end` must be ok, fail or info".to_owned());
            }
            (Shape::Hold, Kind::Ok, _) => {
                operation(&F::Acquire, Kind::Ok, start_ns, start_ns);
                end_ns.into_iter().for_each(|end_ns| operation(&F::Release, Kind::Ok, end_ns, end_ns));
            }
            (Shape::Hold, _, Some(_)) => {
                return Err("this hold has an `end` but did not succeed; remove the record if the lock was never acquired, \
                            or pass --field type= if the outcome is that of the work".to_owned());
            }
            (_, Kind::Ok, None) if self.has_types => {
                return Err("this operation succeeded, but has no `end`".to_owned());
            }
            (_, Kind::Ok, None) => operation(&event.f, Kind::Info, start_ns, start_ns),
            (_, kind, _) => operation(&event.f, kind, start_ns, end_ns.unwrap_or(start_ns)),
        }
        Ok(())
    }

    fn process(&mut self, value: &Datum<'_>, context: &mut Context) -> Result<Process, String> {
        let name = match name(self.client, value)? {
            Name::Int(number) if number < FIRST_NAMED && context.labels.files.is_empty() => {
                return Ok(Process::Client(number));
            }
            Name::Text(name) if name.trim_start_matches(':').eq_ignore_ascii_case("nemesis") => {
                return Ok(Process::Nemesis);
            }
            name => name,
        };
        Ok(*self.processes.entry(name).or_insert_with_key(|name| {
            // Different hosts reuse process numbers and thread names.
            let file = context.labels.files.last().map(|file| format!("@{file}")).unwrap_or_default();
            context.labels.add_process(format!("{name}{file}").into(), None)
        }))
    }

    fn lock_value(&mut self, row: &Row<'_>, context: &mut Context) -> Result<Value, String> {
        let mut fields = LockFields::default();
        for field in [Field::Lock, Field::Owner, Field::Token, Field::Ttl] {
            if let Some(value) = row.get(field) {
                self.set(&mut fields, (field, row.unit(field)), value, context)?;
            }
        }
        match row.get(Field::Value) {
            Some(Datum::Map(entries)) => self.set_all(&mut fields, entries, context)?,
            bare => {
                context.has_bare_values |=
                    fields.lock.is_none() && matches!(bare, Some(Datum::Text(_) | Datum::Int(_)));
                if fields == LockFields::default() {
                    return Ok(bare.map_or(Value::Nil, Datum::to_value));
                }
                if matches!(bare, Some(Datum::Text(_) | Datum::Int(_) | Datum::List(_))) {
                    context.assumptions.add("ignored", "the value of lock operations (--field)");
                }
            }
        }
        let LockFields { lock, owner, token, ttl_ns } = fields;
        Ok(Value::Lock(Lock { lock: lock.unwrap_or(Name::Int(0)), owner, token, ttl_ns }))
    }

    fn set_all(
        &mut self,
        fields: &mut LockFields,
        entries: &Record<'_>,
        context: &mut Context,
    ) -> Result<(), String> {
        for (name, value) in entries.iter().filter(|(_, value)| !value.is_empty()) {
            let field = match name.text().unwrap_or_default() {
                "lock" => (Field::Lock, None),
                "owner" | "client" => (Field::Owner, None),
                "token" => (Field::Token, None),
                "ttl" => (Field::Ttl, None),
                "ttl_ms" => (Field::Ttl, Some(Unit::Milliseconds)),
                // Jepsen's Hazelcast tests give each operation an ID, and write a missing fence as 0.
                "uid" => {
                    context.is_hazelcast = true;
                    continue;
                }
                "fence" if *value == Datum::Int(0) => continue,
                other => match Meaning::of(other) {
                    Some(Meaning {
                        field: field @ (Field::Lock | Field::Owner | Field::Token | Field::Ttl),
                        unit,
                        ..
                    }) => (field, unit),
                    _ => {
                        return Err(format!(
                            "a lock value has the fields lock, owner, token and ttl, not {name}; put other fields outside the value"
                        ));
                    }
                },
            };
            self.set(fields, field, value, context)?;
        }
        Ok(())
    }

    fn set(
        &mut self,
        fields: &mut LockFields,
        (field, unit): (Field, Option<Unit>),
        value: &Datum<'_>,
        context: &mut Context,
    ) -> Result<(), String> {
        fn fill<T: PartialEq>(slot: &mut Option<T>, value: T) -> bool {
            slot.replace(value).is_none_or(|old| Some(old) == *slot)
        }
        let no_token = || {
            format!(
                "a fencing token must be a 64-bit integer, not {value}; --field token= ignores a column of that name"
            )
        };
        let agrees = match field {
            Field::Lock => fill(&mut fields.lock, name(field, value)?),
            Field::Owner => fill(&mut fields.owner, name(field, value)?),
            Field::Token => fill(&mut fields.token, value.integer().ok_or_else(no_token)?),
            _ => fill(&mut fields.ttl_ns, self.clock.ttl(value, unit, context)?),
        };
        if agrees {
            Ok(())
        } else {
            Err(format!("`{field}` has two values; --field {field}= ignores the one beside `value`"))
        }
    }
}

#[inline]
fn name(field: Field, value: &Datum<'_>) -> Result<Name, String> {
    match (value.integer(), value.text()) {
        (Some(number), _) => Ok(Name::Int(number)),
        // A name is printed, and must not be able to control the terminal.
        (_, Some(text)) if text.bytes().min() < Some(b' ') => {
            Ok(Name::Text(text.escape_debug().to_string().into()))
        }
        (_, Some(text)) => Ok(Name::Text(text.into())),
        _ => Err(format!("`{field}` must be a name or an integer, not {value}")),
    }
}

fn keyword(text: &str) -> String {
    text.trim_start_matches(':').to_lowercase()
}

fn kind(value: &Datum<'_>) -> Result<Kind, String> {
    let named = |text: &str| match text {
        "invoke" => Some(Kind::Invoke),
        "ok" | "success" => Some(Kind::Ok),
        "fail" | "failed" => Some(Kind::Fail),
        "info" | "timeout" | "unknown" => Some(Kind::Info),
        _ => None,
    };
    let kind = match value {
        Datum::Bool(succeeded) => Some(if *succeeded { Kind::Ok } else { Kind::Fail }),
        _ => value.text().and_then(|text| named(text).or_else(|| named(&keyword(text)))),
    };
    kind.ok_or_else(|| format!("`type` must be invoke, ok, fail or info, not {value}"))
}

fn function(value: &Datum<'_>) -> Result<F, String> {
    let text = value.text().ok_or_else(|| format!("`f` must be a name such as acquire, not {value}"))?;
    Ok(match F::from(text) {
        F::Other(_) => match &*keyword(text) {
            "acquired" => F::Acquire,
            "released" => F::Release,
            "renewed" | "extend" | "extended" => F::Renew,
            other => F::from(&*other.escape_debug().to_string()),
        },
        known => known,
    })
}
