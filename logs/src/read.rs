//! Turns bytes into events: `source` decodes, `format` splits into records, `columns` finds their fields, and
//! `mapping` interprets them.

mod columns;
mod datum;
mod format;
mod json;
mod mapping;
mod plain;
pub(crate) mod source;
mod table;
pub(crate) mod time;

use std::ops::ControlFlow;

use fencepost_linear::event::Event;

use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::labels::Labels;
use crate::options::{Options, Unit};
use columns::{Columns, Survey};
use format::Format;
use mapping::Mapper;
use source::Source;

/// The result of passing an item to a consumer, which may stop the reader.
pub(crate) type Flow = Result<ControlFlow<()>>;
pub(crate) const CONTINUE: Flow = Ok(ControlFlow::Continue(()));
pub(crate) const STOP: Flow = Ok(ControlFlow::Break(()));

/// Everything learnt about a history besides its events.
#[derive(Debug, Default)]
pub(crate) struct Context {
    pub(crate) assumptions: Assumptions,
    pub(crate) labels: Labels,
    /// Whether one writer recorded the events in order, as Jepsen does: the input is EDN, or has an `index`.
    pub(crate) is_sequenced: bool,
    /// Whether a record is a whole operation or hold, so that lines give no order.
    pub(crate) has_spans: bool,
    /// Whether a record is a whole hold.
    pub(crate) has_holds: bool,
    pub(crate) is_hazelcast: bool,
    /// Whether the value of a lock operation is a scalar that may name the lock.
    pub(crate) has_bare_values: bool,
    /// Whether the records have both a `key` and a `lock` column.
    pub(crate) has_key_and_lock: bool,
    /// The name of the process column, if there is no owner column.
    pub(crate) implicit_owner: Option<String>,
    scale: Option<time::Scale>,
    has_numeric_times: bool,
    has_bare_ttls: bool,
    /// The guessed unit of timestamps, then the other plausible ones. Empty if nothing was guessed.
    pub(crate) time_units: Vec<Unit>,
    /// The guessed unit of TTLs, then the other plausible ones.
    pub(crate) ttl_units: Vec<Unit>,
}

/// Passes the events of all sources to `sink`, file by file.
pub(crate) fn scan(
    sources: &[Source<'_>],
    options: &Options,
    context: &mut Context,
    sink: &mut dyn FnMut(Event, &mut Context) -> Flow,
) -> Flow {
    let is_merged = sources.len() > 1;
    for source in sources {
        context.labels.files.extend(is_merged.then(|| source.name().to_owned()));
        let name =
            |error: Error| if is_merged { error.map(|it| format!("{}: {it}", source.name())) } else { error };
        if scan_file(source, options, context, sink).map_err(name)?.is_break() {
            return STOP;
        }
    }
    if options.time_unit.is_some() && !context.has_numeric_times {
        return Err(Error::new("--time-unit does not apply: the history has no numeric timestamps"));
    }
    if options.ttl_unit.is_some() && !context.has_bare_ttls {
        return Err(Error::new("--ttl-unit does not apply: the history has no TTL without a unit"));
    }
    CONTINUE
}

fn scan_file(
    source: &Source<'_>,
    options: &Options,
    context: &mut Context,
    sink: &mut dyn FnMut(Event, &mut Context) -> Flow,
) -> Flow {
    let (head, encodings) = source.head()?;
    let format = Format::detect(&head, options)?;
    let name = source.converted_from.map_or_else(|| format.to_string(), str::to_owned);
    context.assumptions.add("format", [&[&*name], &encodings[..]].concat().join(", "));
    let (mut survey, mut remarks) = (Survey::default(), Assumptions::default());
    let _ = format.records(source.open()?, &mut Assumptions::default(), &mut |_, record| {
        // Every line of a Jepsen log has the same fields, and no timestamp.
        survey.add(record).and_then(|flow| if format == Format::Jepsen { STOP } else { Ok(flow) })
    })?;
    context.is_sequenced = format == Format::Edn || survey.has("index");
    let mut columns = Columns::new(survey, options, context)?;
    let mut mapper = Mapper::new(&columns, options, context)?;
    let mut events = Vec::new();
    let flow = format.records(source.open()?, &mut remarks, &mut |line, record| {
        let row = columns.row(record).map_err(|cause| Error::at(line, cause))?;
        mapper.map(line, &row, context, &mut events).map_err(|cause| Error::at(line, cause))?;
        for event in events.drain(..) {
            if sink(event, context)?.is_break() {
                return STOP;
            }
        }
        CONTINUE
    })?;
    columns.report_ignored(&mut remarks);
    remarks.list.iter().for_each(|it| context.assumptions.add(it.topic, &it.text));
    Ok(flow)
}
