//! Interprets the fields of a record as events, which is the last step of reading.
//!
//! The checkers expect an invocation and a completion for each operation. The file's [`Shape`] says how many
//! of those one record stands for:
//!
//! ```text
//! Event      process=3 type=invoke f=acquire    that one event
//! Instant    host=a event=acquired time=5       invoke and ok of an acquire, both at 5
//! Operation  f=acquire type=ok start=5 end=6    invoke at 5, ok at 6
//! Hold       owner=a start=5 end=9              an acquire at 5 and a release at 9, four events in all
//! ```
//!
//! `columns` supplies the [`Row`], `time` reads the timestamps, and `identity` the names. Whatever the
//! unmapped fields show about clients, zones and leases goes into the [`Context`], for `check`.

use fencepost_linear::event::{Event, F, Kind, Lock, Name, Process, Value};

use super::Scale;
use super::columns::{Columns, Row, Shape};
use super::datum::{Datum, Record};
use super::identity::Identities;
use super::meaning::Meaning;
use super::phrase::{Phrase, outcome, record_suggests_operation};
use super::text::UNRELATED;
use super::time::{Clock, held};
use super::unmapped::UnmappedFields;
use super::zones::{delay_ns, least_ahead_ns};
use super::{Context, Library, ReleaseStage};
use crate::error::Result;
use crate::history::{is_data, is_lock};
use crate::labels::LINES_PER_FILE;
use crate::options::{Field, Options, TimeSource, Unit};

/// The interpreter of one file's records.
pub(super) struct Mapper<'o> {
    options: &'o Options,
    shape: Shape,
    /// Whether the file has a column for `type`.
    has_types: bool,
    /// Whether the file has a column for `held`.
    has_held: bool,
    /// Whether the log has both `releasing` and `released`, so that one release may have two lines.
    announces_releases: bool,
    clock: Clock,
    identities: Identities,
}

/// The operation that one line of an application's log reports.
struct StatedOperation {
    f: F,
    kind: Kind,
    /// For a release in a log that announces them, which of its two lines this is.
    stage: Option<ReleaseStage>,
}

/// The use that was made of a record.
pub(super) enum Fate {
    Used,
    /// It is no operation of a client, for the reason given.
    Ignored(&'static str),
    /// It asks for a lock.
    Attempt,
    /// It may be a lock operation, but is not understood.
    Unread,
}

/// The lock fields of a record, from beside its value and from inside it.
#[derive(Default, PartialEq)]
struct LockFields {
    lock: Option<Name>,
    owner: Option<Name>,
    token: Option<i64>,
    ttl_ns: Option<i64>,
}

impl<'o> Mapper<'o> {
    pub(super) fn new(columns: &Columns<'_>, options: &'o Options, context: &mut Context) -> Result<Self> {
        Ok(Mapper {
            options,
            shape: columns.shape,
            has_types: columns.has(Field::Type),
            has_held: columns.has(Field::Held),
            announces_releases: columns.words().releasing,
            clock: Clock::new(columns.times(), options, context)?,
            identities: Identities::new(columns, options, context),
        })
    }

    /// Returns `true` if a recent record has this lock.
    pub(super) fn is_lock(&self, name: &str) -> bool {
        self.identities.is_lock(name)
    }

    /// Appends the events of a record to `events`. Fails if the record is malformed.
    pub(super) fn map(
        &mut self,
        line: u64,
        row: &Row<'_>,
        unmapped: &UnmappedFields<'_>,
        context: &mut Context,
        events: &mut Vec<Event>,
    ) -> Result<Fate, String> {
        let required = |field| row.get(field).ok_or_else(|| format!("this record has no `{field}`"));
        let (mut stated, mut stage) = (None, None);
        if self.shape == Shape::Instant {
            match self.read_instant(unmapped.record, row)? {
                Ok(operation) => (stated, stage) = (Some((operation.f, operation.kind)), operation.stage),
                Err(fate) => return Ok(fate),
            }
        }
        let line = line + context.labels.files.len() as u64 * LINES_PER_FILE;
        // `Acquired lock x result=busy` may be a refusal, unless `--field type=` has settled the outcome.
        if stated == Some((F::Acquire, Kind::Ok)) && row.has_unmapped && !self.options.maps(Field::Type) {
            let denials = unmapped.denials();
            if !denials.is_empty() {
                for name in denials {
                    context.assumptions.doubt_grant(line, name);
                }
                return Ok(Fate::Ignored("possibly refused"));
            }
        }
        let process = self.identities.process(row, context)?;
        let (f, mut kind) = match stated {
            Some(operation) => operation,
            None => {
                let kind = if self.has_types { kind(required(Field::Type)?)? } else { Kind::Ok };
                let f = match row.get(Field::F) {
                    // The nemesis has functions of its own, such as `start` and `stop`.
                    f if process == Process::Nemesis => F::from(f.and_then(Datum::text).unwrap_or_default()),
                    f if self.shape == Shape::Hold => self.whole_hold(f)?,
                    // A completion may omit the function of its invocation.
                    None if self.shape == Shape::Event && kind != Kind::Invoke => F::from(""),
                    _ => function(required(Field::F)?)?,
                };
                (f, kind)
            }
        };
        let value = if is_lock(&f) && process != Process::Nemesis {
            // A `tryLock` that returns false has completed, but has not acquired.
            if kind == Kind::Ok && matches!(row.get(Field::Value), Some(Datum::Bool(false))) {
                context.assumptions.add("values", "a lock operation that returned false has failed");
                kind = Kind::Fail;
            }
            self.lock_value(row, context)?
        } else {
            row.get(Field::Value).map_or(Value::Nil, Datum::to_value)
        };
        let key = match row.get(Field::Key) {
            Some(Datum::Text(key)) if is_lock(&f) => Some(Value::Text(self.identities.lock(key, context))),
            key => key.map(Datum::to_value),
        };
        let time_ns = row.get(Field::Time).map(|time| self.time(time, row, unmapped, context)).transpose()?;
        let error = row.get(Field::Error).map(|error| Box::new(error.to_value()));
        let event = Event { process, kind, f, key: key.map(Box::new), value, error, time_ns, line };
        context.release_stages.extend(stage.map(|stage| (line, stage)));
        self.collect_evidence(&event, row, unmapped, context)?;
        match self.shape {
            _ if process == Process::Nemesis => {
                events.push(event);
                return Ok(Fate::Ignored("written by the nemesis"));
            }
            Shape::Event => events.push(event),
            Shape::Instant => {
                self.push_events(event, time_ns.ok_or("this record has no `time`")?, time_ns, events)?
            }
            Shape::Operation | Shape::Hold => {
                let (start_ns, end_ns) = self.span(row, unmapped, context)?;
                self.push_events(event, start_ns, end_ns, events)?;
            }
        }
        Ok(Fate::Used)
    }

    /// Reads a timestamp, in the zone that `--zone` gives its writer.
    #[inline]
    fn time(
        &mut self,
        value: &Datum<'_>,
        row: &Row<'_>,
        unmapped: &UnmappedFields<'_>,
        context: &mut Context,
    ) -> Result<i64, String> {
        let mut ns = self.clock.time(value, unmapped, context)?;
        if row.has_unmapped && self.shape == Shape::Instant && context.has_real_times() {
            ns = self.compare_clocks(ns, unmapped, context);
        }
        if self.options.zones.is_empty() || !context.lacks_zones() {
            return Ok(ns);
        }
        // `--zone` may name a file, a host or a container.
        let (file, place) =
            (context.labels.files.last().map_or("", |file| file), Columns::place(row).unwrap_or_default());
        Ok(ns.saturating_sub(context.zones.offset_ns(&[file, &place], self.options)))
    }

    /// Notes whether another timestamp of a line disagrees with `ns`, and returns the one that applies.
    fn compare_clocks(&self, ns: i64, unmapped: &UnmappedFields<'_>, context: &mut Context) -> i64 {
        /// The time that a collector usually takes to stamp a line. A larger difference between two
        /// timestamps may hide or invent an overlap, so `check` then tries both.
        const DELAY_MAX_NS: i64 = 10_000_000;
        let scale = context.scale;
        let delay = |other| delay_ns(ns, scale?, other);
        if context.second_time.is_none() {
            let disagreeing = unmapped
                .second_time()
                .filter(|(_, time)| delay(*time).is_some_and(|ns| ns.saturating_abs() > DELAY_MAX_NS));
            context.second_time = disagreeing.map(|(name, _)| name.to_owned());
        }
        let delay_ns = unmapped.own_time().and_then(delay).unwrap_or(0);
        context.has_late_stamps |= delay_ns.saturating_abs() > DELAY_MAX_NS;
        if self.options.time_source == Some(TimeSource::Program) { ns.saturating_sub(delay_ns) } else { ns }
    }

    /// Notes what the unmapped fields of a grant or a release show about its client, its zone and the end of
    /// its hold.
    #[inline]
    fn collect_evidence(
        &self,
        event: &Event,
        row: &Row<'_>,
        unmapped: &UnmappedFields<'_>,
        context: &mut Context,
    ) -> Result<(), String> {
        if context.library == Some(Library::ClientGo)
            && let Some(ns) = unmapped.idle_ns()
        {
            context.idle_ns.insert(event.line, ns);
            context.assumptions.add("leaders", "one that says that it has stopped may lead until it exits");
        }
        if unmapped.is_request() {
            context.first_request.get_or_insert(event.line);
        }
        // A test harness records everything that matters, so its other fields hide nothing.
        let is_complete = context.is_sequenced && self.shape == Shape::Event;
        if !row.has_unmapped || is_complete || !matches!(event.f, F::Acquire | F::Release) {
            return Ok(());
        }
        // The client needs no second look if one record has the whole hold, or if the user has said what
        // identifies it.
        if self.shape != Shape::Hold && !self.options.maps(Field::Process) && !self.options.maps(Field::Owner)
        {
            context.candidate_ids.add(event.line, unmapped);
        }
        let Some((ns, scale)) = event.time_ns.zip(context.scale) else { return Ok(()) };
        let is_shedlock = context.library == Some(Library::ShedLock);
        // ShedLock names a time in both its messages: the end of the lease in a grant, and in a release the
        // time until which it keeps the lock for `lockAtLeastFor`. This is how far that lies ahead of the
        // line.
        let lead_ns = || {
            unmapped.deadline_ns().filter(|_| is_shedlock).map(|deadline_ns| deadline_ns.saturating_sub(ns))
        };
        if event.f == F::Release {
            context.kept_ns.extend(lead_ns().map(|lead_ns| (event.line, least_ahead_ns(lead_ns, scale))));
            return Ok(());
        }
        // Without a year or a date, the line's time cannot be subtracted from a deadline.
        if matches!(scale, Scale::Absolute | Scale::Local) {
            context
                .lease_ns
                .extend(unmapped.lease_ns().or_else(lead_ns).map(|lease_ns| (event.line, lease_ns)));
            context.leases_assume_utc |=
                is_shedlock && scale == Scale::Local && self.options.zones.is_empty();
        }
        // A time with a zone beside one without shows the writer's zone.
        if context.lacks_zones()
            && let Some(other_ns) = unmapped.deadline_ns().or_else(|| unmapped.other_time_ns())
        {
            let writer = context.labels.files.last().cloned().or_else(|| Columns::place(row));
            let lock = row.get(Field::Lock).map(|lock| lock.plain().into_owned()).unwrap_or_default();
            context.zones.add(lock, &writer.unwrap_or_default(), other_ns.saturating_sub(ns), scale)?;
        }
        Ok(())
    }

    /// Returns the operation that one line of an application's log reports, or else the fate of a line that
    /// reports none. The outer error is for a malformed record.
    fn read_instant(
        &self,
        record: &Record<'_>,
        row: &Row<'_>,
    ) -> Result<Result<StatedOperation, Fate>, String> {
        let mut stage = None;
        let text = row.get(Field::F).and_then(Datum::text).unwrap_or_default();
        // `stated` is the outcome that the words themselves state, as `acquired` does and `acquire` does not.
        let (f, stated) = match F::from(text) {
            F::Other(_) => match Phrase::of(text) {
                Some(Phrase::Attempt) => return Ok(Err(Fate::Attempt)),
                Some(Phrase::Releasing) => {
                    stage = Some(ReleaseStage::Announced);
                    (F::Release, Some(Kind::Ok))
                }
                Some(Phrase::Operation(F::Release, stated @ Some(Kind::Ok | Kind::Fail))) => {
                    stage = self.announces_releases.then_some(ReleaseStage::Confirmed);
                    (F::Release, stated)
                }
                Some(Phrase::Operation(f, stated)) => (f, stated),
                None => match Some(F::from(&*keyword(text))).filter(is_data) {
                    Some(f) => (f, None),
                    // Another program may log its operations in other fields.
                    None if row.get(Field::Lock).is_some()
                        || record_suggests_operation(record, |name| self.identities.knows(name)) =>
                    {
                        return Ok(Err(Fate::Unread));
                    }
                    None => return Ok(Err(Fate::Ignored(UNRELATED))),
                },
            },
            f => (f, None),
        };
        let kind = match (stated, row.get(Field::Type).map(kind).transpose()?) {
            (_, Some(Kind::Invoke)) => {
                return Err(
                    "this is an invocation, but the first records are whole operations; log all alike"
                        .to_owned(),
                );
            }
            (None, None) if self.has_types => return Err("this record has no `type`".to_owned()),
            // Some programs log `acquired` for every attempt, and add the error to those that fail.
            (Some(Kind::Ok), None) if f == F::Acquire && row.get(Field::Error).is_some_and(is_error) => {
                return Ok(Err(Fate::Unread));
            }
            // Beside `acquired`, `info` is the level of the message.
            (Some(Kind::Ok), Some(Kind::Info)) => Kind::Ok,
            // The `type` overrides a success in the words, but not a failure.
            (None | Some(Kind::Ok), Some(kind)) => kind,
            (stated, _) => stated.unwrap_or(Kind::Ok),
        };
        Ok(Ok(StatedOperation { f, kind, stage }))
    }

    /// Returns the function with which a whole hold begins. Fails if the record is some other operation.
    fn whole_hold(&self, f: Option<&Datum<'_>>) -> Result<F, String> {
        match f.map(function).transpose()? {
            None | Some(F::Acquire) => Ok(F::Acquire),
            // As in `event=released held_ms=40`.
            Some(F::Release) if self.has_held => Ok(F::Acquire),
            Some(f) => Err(format!(
                "this is a {}, but the first records are whole holds; --field f=NAME reads each as one operation",
                f.name()
            )),
        }
    }

    /// Returns the start of a record, and its end if it has one.
    fn span(
        &mut self,
        row: &Row<'_>,
        unmapped: &UnmappedFields<'_>,
        context: &mut Context,
    ) -> Result<(i64, Option<i64>), String> {
        let mut time = |field| row.get(field).map(|time| self.time(time, row, unmapped, context)).transpose();
        let (start_ns, end_ns) = (time(Field::Start)?, time(Field::End)?);
        let held_ns = row.get(Field::Held).map(|length| held(length, row.unit(Field::Held))).transpose()?;
        match (start_ns, end_ns, held_ns) {
            (Some(start_ns), None, Some(held_ns)) => Ok((start_ns, Some(start_ns.saturating_add(held_ns)))),
            (None, Some(end_ns), Some(held_ns)) => Ok((end_ns.saturating_sub(held_ns), Some(end_ns))),
            (Some(start_ns), ..) => Ok((start_ns, end_ns)),
            (None, Some(_), None) if self.has_held => Err("this record has no `held`".to_owned()),
            (None, ..) => Err("this record has no `start`".to_owned()),
        }
    }

    /// Appends the events of a whole operation or hold.
    fn push_events(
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
            // The value of a read is its result, which the invocation cannot know.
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
                if let Some(end_ns) = end_ns {
                    operation(&F::Release, Kind::Ok, end_ns, end_ns);
                }
            }
            (Shape::Hold, _, Some(_)) => {
                return Err("this hold has an `end` but did not succeed; remove the record if the lock was never acquired, \
                            or pass --field type= if the outcome is that of the work".to_owned());
            }
            (_, Kind::Ok, None) if self.has_types => {
                return Err("this operation succeeded, but has no `end`".to_owned());
            }
            // An operation without an end is indeterminate.
            (_, Kind::Ok, None) => operation(&event.f, Kind::Info, start_ns, start_ns),
            (_, kind, _) => operation(&event.f, kind, start_ns, end_ns.unwrap_or(start_ns)),
        }
        Ok(())
    }

    /// Returns the value of a lock operation, from the lock fields beside the record's `value` and inside it.
    fn lock_value(&mut self, row: &Row<'_>, context: &mut Context) -> Result<Value, String> {
        let mut fields = LockFields::default();
        for field in [Field::Lock, Field::Owner, Field::Token, Field::Ttl] {
            if let Some(value) = row.get(field) {
                let joined = row.joined(field, usize::MAX).map(|joined| Datum::Text(joined.into()));
                self.set_lock_field(
                    &mut fields,
                    field,
                    row.unit(field),
                    joined.as_ref().unwrap_or(value),
                    context,
                )?;
            }
        }
        match row.get(Field::Value) {
            Some(Datum::Map(entries)) => self.set_lock_fields(&mut fields, entries, context)?,
            bare => {
                context.has_bare_values |=
                    fields.lock.is_none() && matches!(bare, Some(Datum::Text(_) | Datum::Int(_)));
                // A value without lock fields may select the `mutex` model, in which any client may release.
                // Only its holder releases the lock of an application, whatever the record lacks.
                if fields == LockFields::default() && (self.shape != Shape::Instant || bare.is_some()) {
                    return Ok(bare.map_or(Value::Nil, Datum::to_value));
                }
                if matches!(bare, Some(Datum::Text(_) | Datum::Int(_) | Datum::List(_))) {
                    context.assumptions.add("ignored", "the value of lock operations (--field)");
                }
            }
        }
        let LockFields { lock, owner, token, ttl_ns } = fields;
        // The operations that name no lock are all about the lock 0.
        Ok(Value::Lock(Lock { lock: lock.unwrap_or(Name::Int(0)), owner, token, ttl_ns }))
    }

    /// Reads a value such as `{"lock":"orders","ttl":"10s"}`.
    fn set_lock_fields(
        &mut self,
        fields: &mut LockFields,
        entries: &Record<'_>,
        context: &mut Context,
    ) -> Result<(), String> {
        for (name, value) in entries.iter().filter(|(_, value)| !value.is_empty()) {
            // The usual names come first, which spares them the search for a synonym.
            let (field, unit) = match name.text().unwrap_or_default() {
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
            self.set_lock_field(fields, field, unit, value, context)?;
        }
        Ok(())
    }

    /// Sets one lock field. Fails if it already has another value.
    fn set_lock_field(
        &mut self,
        fields: &mut LockFields,
        field: Field,
        unit: Option<Unit>,
        value: &Datum<'_>,
        context: &mut Context,
    ) -> Result<(), String> {
        /// Returns `false` if the slot had a different value.
        fn fill<T: PartialEq>(slot: &mut Option<T>, value: T) -> bool {
            slot.replace(value).is_none_or(|old| Some(old) == *slot)
        }
        let no_token = || {
            format!(
                "a fencing token must be a 64-bit integer, not {value}; --field token= ignores a column of that name"
            )
        };
        let agrees = match field {
            Field::Lock => fill(&mut fields.lock, self.identities.name(field, value, context)?),
            Field::Owner => fill(&mut fields.owner, self.identities.name(field, value, context)?),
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

/// Returns `false` for the ways in which a logger writes that there was no error, such as Go's `<nil>`.
fn is_error(value: &Datum<'_>) -> bool {
    !["false", "0", "nil", "<nil>", "none", "null", "-"].contains(&&*value.plain().to_lowercase())
}

/// Normalises a word that may be an EDN keyword: `:Acquire` becomes `acquire`.
fn keyword(text: &str) -> String {
    text.trim_start_matches(':').to_lowercase()
}

/// Reads the field `type`.
fn kind(value: &Datum<'_>) -> Result<Kind, String> {
    let kind = match value {
        Datum::Bool(succeeded) => Some(if *succeeded { Kind::Ok } else { Kind::Fail }),
        _ => value.text().and_then(|text| outcome(text).or_else(|| outcome(&keyword(text)))),
    };
    kind.ok_or_else(|| {
        format!("`type` must be invoke, ok, fail or info, not {value}; --field type= ignores the column")
    })
}

/// Reads the field `f`. A phrase that states a failure is not read as its operation, because `type` gives the
/// outcome.
fn function(value: &Datum<'_>) -> Result<F, String> {
    let text = value.text().ok_or_else(|| format!("`f` must be a name such as acquire, not {value}"))?;
    Ok(match F::from(text) {
        F::Other(_) => match Phrase::of(text) {
            Some(Phrase::Operation(f, None | Some(Kind::Ok))) => f,
            _ => F::from(&*keyword(text).escape_debug().to_string()),
        },
        known => known,
    })
}
