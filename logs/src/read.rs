//! The first stage of a check: turns the bytes of a log or a history into events.
//!
//! ```text
//! input     time,host,event,lock
//!           2025-03-04T09:00:01Z,a,acquired,orders
//! source    removes gzip and UTF-16, if present
//! format    detects CSV, and yields a record of four named values
//! survey    sees in the first records that `event` holds words such as `acquired`
//! columns   maps `host` to the process and `event` to the operation
//! mapping   yields two events: a invokes acquire(orders) at 09:00:01, and it succeeds at that time
//! ```
//!
//! Lines of free text become records in `text`, and then take the same path. `check` calls [`scan`], and
//! receives the events together with a [`Context`].
//!
//! One rule shapes this stage: nothing may be dropped silently, because a dropped line, date or host name can
//! hide a double holder. Each record is used, ignored for a stated reason, or reported as a *gap*, which
//! prevents a pass. Each guess is recorded as an assumption, and where another guess is plausible, the
//! context says so, and `check` tries it too.

mod columns;
mod datum;
pub(crate) mod decimal_mark;
mod denial;
mod format;
mod identity;
mod json;
mod lines;
mod mapping;
mod meaning;
mod mention;
mod phrase;
mod plain;
pub(crate) mod stamp;
mod survey;
mod table;
mod text;
pub(crate) mod time;
mod unmapped;
pub(crate) mod zones;

use std::ops::ControlFlow;
use std::sync::Arc;

use fencepost_input::source::Source;
use fencepost_linear::event::Event;
use rustc_hash::FxHashMap;

use crate::assumptions::{Assumptions, READ_IT, Reach};
use crate::error::{Error, Result};
use crate::labels::{LINES_PER_FILE, Labels};
use crate::options::{DecimalMark, Field, Gap, Options, Unit};
use columns::Columns;
use format::Format;
use mapping::{Fate, Mapper};
use mention::Mention;
use stamp::Scale;
use survey::Survey;
pub(crate) use table::HEADER_ROWS;
pub(crate) use text::{Library, REST_OF_NAME, is_header_word, is_positional};
pub(crate) use unmapped::CandidateIds;
use unmapped::{CandidateIdIndex, DateAndZoneCandidates, UnmappedFields};
use zones::Zones;

/// The result of passing an item to a consumer, which may stop the reader.
pub(crate) type Flow = Result<ControlFlow<()>>;
pub(crate) const CONTINUE: Flow = Ok(ControlFlow::Continue(()));
pub(crate) const STOP: Flow = Ok(ControlFlow::Break(()));

/// The time by which an application's line may follow the operation that it reports, 100 ms. A client that
/// logs after it has released seems to hold the lock a little longer, so an overlap up to this length is only
/// a possible one.
pub(crate) const LAG_NS: i64 = 100_000_000;

/// A consumer of the events of one record. It may take them, or use them in place, which saves a stream their
/// copying.
type Consumer<'c> = dyn FnMut(&mut Vec<Event>, &mut Context) -> Flow + 'c;

/// One of the two lines that a program may write for a release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReleaseStage {
    /// `releasing`, which ends the hold.
    Announced,
    /// `released`, which ends the hold unless its client has announced it.
    Confirmed,
}

/// The facts about a history besides its events. The readers fill it in, and `history` and `check` consult
/// it.
#[derive(Debug, Default)]
pub(crate) struct Context {
    pub(crate) assumptions: Assumptions,
    pub(crate) labels: Labels,
    /// Whether one writer recorded the events in order, as Jepsen does: the input is EDN, or has an `index`.
    pub(crate) is_sequenced: bool,
    /// Whether the input is the text that Jepsen logs.
    pub(crate) is_jepsen_log: bool,
    /// Whether a record is a whole operation or hold, so that lines give no order.
    pub(crate) has_spans: bool,
    /// Whether a record is a whole hold.
    pub(crate) has_holds: bool,
    /// Whether a record is a whole operation with one timestamp, as in the log of an application.
    pub(crate) has_instants: bool,
    /// Whether the lines come from several writers, so that they give no order.
    pub(crate) has_writers: bool,
    /// The library whose own messages the log consists of.
    pub(crate) library: Option<Library>,
    /// Whether programs wrote their epoch times in different units.
    pub(crate) has_mixed_units: bool,
    /// Two lock names that look alike, quoted.
    pub(crate) similar_names: Option<String>,
    /// Whether the lock values are those of Jepsen's Hazelcast tests, which have a `uid`.
    pub(crate) is_hazelcast: bool,
    /// Whether the value of a lock operation is a scalar that may name the lock.
    pub(crate) has_bare_values: bool,
    /// Whether the records have both a `key` and a `lock` column.
    pub(crate) has_key_and_lock: bool,
    /// The columns that may name the lock, if none does for certain or another may qualify its name.
    pub(crate) possible_lock: Option<String>,
    /// The columns of the process, joined by `+`. Empty if it has none.
    pub(crate) process_columns: String,
    /// Whether the records have an `owner` column.
    pub(crate) has_owners: bool,
    /// The columns of the lock, joined by `+`. Empty if it has none.
    pub(crate) lock_columns: String,
    /// The unmapped values of each grant and release that may identify its client.
    pub(crate) candidate_ids: CandidateIdIndex,
    /// The stage of each release by its line, in a log that announces releases.
    pub(crate) release_stages: FxHashMap<u64, ReleaseStage>,
    /// The unmapped values that may be the date or the zone of the timestamps.
    date_and_zone_candidates: DateAndZoneCandidates,
    /// The column of the time.
    pub(crate) time_column: String,
    /// Another column that may be the time, and that disagrees with it.
    pub(crate) second_time: Option<String>,
    /// Whether a collector's timestamp disagrees with the program's own.
    pub(crate) has_late_stamps: bool,
    /// The evidence on the zones of writers whose timestamps name none.
    pub(crate) zones: Zones,
    /// For each line on which ShedLock ends a task before `lockAtLeastFor`, how much longer it keeps the
    /// lock.
    pub(crate) kept_ns: FxHashMap<u64, i64>,
    /// For each line on which a library states a new lease, how much of that lease is left.
    pub(crate) lease_ns: FxHashMap<u64, i64>,
    /// Whether those are right only if times without a zone are in UTC.
    pub(crate) leases_assume_utc: bool,
    /// The first line that is read as a grant, but may be only the request for one.
    pub(crate) first_request: Option<u64>,
    /// For each line on which a leader exits after it has said that it stopped, how much earlier its hold may
    /// have ended.
    pub(crate) idle_ns: FxHashMap<u64, i64>,
    /// The first spelling of each lock name, by its skeleton, if names are compared loosely.
    lock_spellings: FxHashMap<String, Arc<str>>,
    /// The explanation for the first file without operations. It is returned if no file has any.
    no_operations_error: Option<Error>,
    /// The line and the text of the first local time that goes back as when daylight saving time ends.
    pub(crate) repeated_hour: Option<(u64, String)>,
    /// Such a time in the current record.
    step_back: Option<String>,
    /// The first timestamp that was written as text. A later file places its times without a year near it.
    first_ns: Option<i64>,
    /// The abbreviation of the time zone that the timestamps name.
    zone: Option<String>,
    /// The kind of the first timestamp, which all others must share.
    scale: Option<Scale>,
    /// Whether `--time-unit` has anything to apply to.
    has_numeric_times: bool,
    /// Whether `--ttl-unit` has anything to apply to.
    has_bare_ttls: bool,
    /// Whether `--decimal-mark` has anything to apply to.
    has_table: bool,
    /// The line and the text of a time or a duration whose point may separate thousands.
    pub(crate) grouped_number: Option<(u64, String)>,
    /// The guessed unit of timestamps, then the other plausible ones. Empty if nothing was guessed.
    pub(crate) time_units: Vec<Unit>,
    /// The guessed unit of TTLs, then the other plausible ones.
    pub(crate) ttl_units: Vec<Unit>,
}

impl Context {
    /// Returns `true` if the timestamps are written as text, without a zone.
    fn lacks_zones(&self) -> bool {
        matches!(self.scale, Some(Scale::Local | Scale::Yearless | Scale::Dateless))
    }

    /// Returns `true` if the timestamps come from a wall clock.
    pub(crate) fn has_real_times(&self) -> bool {
        self.scale.is_some_and(|scale| scale != Scale::Relative)
    }
}

/// A merged file that has yielded no operation.
struct EmptyFile<'s> {
    name: &'s str,
    library: Option<Library>,
    /// Whether it shows a client that asks or waits for a lock, as the log of a standby does.
    has_attempts: bool,
}

/// Passes the events of all sources to `sink`, file by file. Several sources are the logs of different hosts.
///
/// Fails if the input is malformed, if no file has an operation, or if an option applies to nothing in it.
pub(crate) fn scan(
    sources: &[Source<'_>],
    options: &Options,
    context: &mut Context,
    sink: &mut Consumer<'_>,
) -> Flow {
    let is_merged = sources.len() > 1;
    let in_file = |source: &Source<'_>, error: Error| {
        if is_merged { error.map(|cause| format!("{}: {cause}", source.name())) } else { error }
    };
    let (mut formats, mut overview) = (Vec::new(), text::Overview::default());
    for source in sources {
        let (format, is_gzipped) = Format::detect(source, options).map_err(|error| in_file(source, error))?;
        // A line may name a lock before its first grant, or in a file that has none.
        if let Format::Text(text) = &format {
            text.survey(source, options, &mut overview);
        }
        formats.push((format, is_gzipped));
    }
    let overview = Arc::new(overview);
    // The name and the format of the first file that has operations.
    let mut first = None;
    let mut empty_files = Vec::new();
    for (source, (mut format, is_gzipped)) in sources.iter().zip(formats) {
        if let Format::Text(text) = &mut format {
            text.overview = overview.clone();
        }
        let (used_before, attempts_before) = (context.assumptions.records.used, context.assumptions.attempts);
        context.labels.files.extend(is_merged.then(|| source.name().to_owned()));
        let with_file_name = |error| in_file(source, error);
        context.library = format.library();
        if scan_file(source, &format, is_gzipped, options, context, sink).map_err(with_file_name)?.is_break()
        {
            return STOP;
        }
        if context.assumptions.records.used == used_before {
            context.no_operations_error = context
                .no_operations_error
                .take()
                .or_else(|| format.explain_emptiness(source).map(with_file_name));
            let has_attempts = context.assumptions.attempts > attempts_before;
            if is_merged {
                empty_files.push(EmptyFile { name: source.name(), library: format.library(), has_attempts });
            }
        } else {
            // A library's log is checked by rules of its own, which must not apply to other files.
            let (other, other_format) = first.get_or_insert_with(|| (source.name(), format));
            if other_format.library() != context.library {
                let kind = |library: Option<Library>| {
                    library.map_or("other records".to_owned(), |library| library.to_string())
                };
                return Err(Error::new(format!(
                    "cannot merge {other} ({}) with {} ({}); check them separately, or read both with --pattern",
                    kind(other_format.library()),
                    source.name(),
                    kind(context.library)
                )));
            }
        }
    }
    context.library = first.and_then(|(_, format)| format.library());
    if let Some(error) = context.no_operations_error.take().filter(|_| context.assumptions.records.used == 0)
    {
        return Err(error);
    }
    for EmptyFile { name, library, has_attempts } in empty_files {
        // The logger that has written an attempt would also have written its grant.
        if has_attempts && library == context.library {
            context
                .assumptions
                .add("standby", format!("{name} logs attempts, so it would have logged a grant"));
        } else {
            let cause = format!("{name} shows no grant, no release and no attempt");
            let advice = "Check that host's logging, or pass --allow empty-files if it took no lock.";
            context.assumptions.blind_spot(Gap::EmptyFiles, Reach::Verdict, cause, advice);
        }
    }
    let advice = match context.library {
        Some(Library::Redis) => {
            "If its key is no lock, filter that out with grep -v, or pass --allow unread-lines."
        }
        _ => READ_IT,
    };
    context.assumptions.report_unread(advice);
    if context.lacks_zones() && options.zones.is_empty() {
        zones::report_announced(&mut context.assumptions);
    }
    // An option that applies to nothing is an error, because the user expects it to have an effect.
    if options.time_unit.is_some() && !context.has_numeric_times {
        return Err(Error::new("--time-unit does not apply: the history has no numeric timestamps"));
    }
    if let Some(name) = context.zones.unused(options) {
        let name = crate::assumptions::quoted(name);
        return Err(Error::new(format!(
            "--zone does not apply: no merged file, host or container named {name} has times without a zone"
        )));
    }
    for (name, seconds) in &options.zones {
        context
            .assumptions
            .add("time", format!("{} in {} (--zone)", zones::offset_text(*seconds), name.escape_debug()));
    }
    if let Some(source) = options.time_source {
        context.assumptions.add("time", format!("that of the {source}, if a line has two (--time-source)"));
    }
    if options.decimal_mark.is_some() && !context.has_table {
        return Err(Error::new("--decimal-mark does not apply: the history is not a table"));
    }
    if options.decimal_mark.is_some() || context.grouped_number.is_some() {
        let mark = options.decimal_mark.unwrap_or(DecimalMark::Point);
        context.assumptions.add("format", format!("numbers have a decimal {mark} (--decimal-mark)"));
    }
    if options.time_format.is_some() && context.scale.is_none() {
        return Err(Error::new("--time-format does not apply: the history has no timestamps"));
    }
    if options.ttl_unit.is_some() && !context.has_bare_ttls {
        return Err(Error::new("--ttl-unit does not apply: the history has no TTL without a unit"));
    }
    CONTINUE
}

/// Reads one file in two passes: the first surveys its first records to find the columns, and the second maps
/// all records.
fn scan_file(
    source: &Source<'_>,
    format: &Format,
    is_gzipped: bool,
    options: &Options,
    context: &mut Context,
    sink: &mut Consumer<'_>,
) -> Flow {
    let name = source.converted_from.map_or_else(|| format.to_string(), str::to_owned);
    context.assumptions.add("format", format!("{name}{}", if is_gzipped { ", gzip" } else { "" }));
    let mut survey = Survey::default();
    // The format and the consumer below both account for records, and each needs its own borrow.
    let (mut remarks, mut fates) = (Assumptions::default(), Assumptions::default());
    let is_jepsen = matches!(format, Format::Jepsen);
    let _ = format.records(source.open()?, options, &mut Assumptions::default(), &mut |_, record, _| {
        // Every line of a Jepsen log has the same fields, and no timestamp.
        survey.add(record, options).and_then(|flow| if is_jepsen { STOP } else { Ok(flow) })
    })?;
    context.is_sequenced = matches!(format, Format::Edn) || survey.has("index");
    context.is_jepsen_log = is_jepsen;
    context.has_writers |= matches!(format, Format::Text(text) if text.has_writers());
    // Records such as `{"msg":"Obtained lock x"}` need a pattern.
    if survey.has_only_messages() && options.patterns.is_empty() && !options.maps(Field::F) {
        context.assumptions.records.ignore("not an operation", survey.records as u64);
        context.no_operations_error =
            context.no_operations_error.take().or_else(|| Some(text::explain_unknown(source)));
        return CONTINUE;
    }
    let mut columns = Columns::new(survey, options, context)?;
    let mut mapper = Mapper::new(&columns, options, context)?;
    let is_table = matches!(format, Format::Table(_));
    let mut decimal_marks = decimal_mark::DecimalMarks::default();
    let mut events = Vec::new();
    // The offset makes a line number unique among merged files.
    let offset = context.labels.files.len() as u64 * LINES_PER_FILE;
    let flow = format.records(source.open()?, options, &mut remarks, &mut |line, record, annotations| {
        let mut row = columns.row(record).map_err(|cause| Error::at(line, cause))?;
        row.has_unmapped |= annotations.is_some();
        let unmapped = UnmappedFields::new(record, annotations, &columns);
        let fate = mapper
            .map(line, &row, &unmapped, context, &mut events)
            .map_err(|cause| Error::at(line, cause))?;
        let is_lock = |name: &str| mapper.is_lock(name);
        match fate {
            Fate::Used => {
                fates.records.used += 1;
                if is_table {
                    decimal_marks.add(line + offset, &row);
                }
            }
            Fate::Ignored(reason) => {
                let values = if reason == text::UNRELATED { datum::summary(record) } else { String::new() };
                match Mention::find(&values, is_lock) {
                    Some(mention) => mention.skip(line, &mut fates),
                    None => fates.records.ignore(reason, 1),
                }
                // A start-up record such as `user.timezone=Europe/Berlin` may be the only sign of the
                // writer's zone.
                if (context.scale.is_none() || context.lacks_zones())
                    && let Some(zone) = zones::announced(&datum::flattened(record))
                {
                    fates.note_zone(line, zone);
                }
            }
            Fate::Attempt => fates.note_attempt(),
            Fate::Unread => Mention::of(&datum::summary(record), is_lock).leave_unread(line, &mut fates),
        }
        if let Some(time) = context.step_back.take() {
            context.repeated_hour.get_or_insert((line + offset, time));
        }
        let flow = sink(&mut events, context);
        events.clear();
        flow
    })?;
    if let Format::Table(table) = format {
        context.has_table = true;
        context.grouped_number =
            context.grouped_number.take().or(decimal_marks.ambiguous_number(table.has_semicolons()));
    }
    columns.report_ignored(&mut remarks);
    context.assumptions.absorb(remarks, offset);
    context.assumptions.absorb(fates, offset);
    Ok(flow)
}
