//! Decides which column holds which field, from `--field`, the column names and the first records.
//!
//! ```text
//! ts,host,pid,event,resource,region
//! 1741078801,a,7,acquired,orders,eu
//! ```
//!
//! Here `time` is `ts`, `f` is `event`, `lock` is `resource`, and `process` is `host` and `pid` together.
//! `region` stays unmapped. Each record is a whole operation at one instant, which is the file's [`Shape`].
//!
//! The input is the [`Survey`] of one file. [`Columns::row`] then picks the fields out of each record for
//! `mapping`.

use super::Context;
use super::datum::{Datum, Record, lookup};
use super::meaning::{Meaning, Part, simplified};
use super::survey::{Column, Survey, Words};
use super::time::Numbers;
use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::options::{Field, Options, Unit};

/// The part of a history that one record describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    /// An invocation or a completion.
    Event,
    /// An operation with one timestamp, as applications log it.
    Instant,
    /// An operation with a start and an end.
    Operation,
    /// A whole hold, from its grant to its release.
    Hold,
}

/// One column's value of a field that several columns make up, as `host` and `pid` do a process.
struct JoinedPart<'r> {
    field: Field,
    position: usize,
    value: &'r Datum<'r>,
}

/// The fields of one record.
#[derive(Default)]
pub(super) struct Row<'r> {
    values: [Option<&'r Datum<'r>>; Field::ALL.len()],
    units: [Option<Unit>; Field::ALL.len()],
    /// In order of their positions.
    parts: Vec<JoinedPart<'r>>,
    /// Whether the record has a column that is no field.
    pub(super) has_unmapped: bool,
}

impl<'r> Row<'r> {
    /// Returns a field, unless it is missing or null.
    #[inline]
    pub(super) fn get(&self, field: Field) -> Option<&'r Datum<'r>> {
        self.values[field as usize]
    }

    /// Returns the unit in the name of a field's column.
    #[inline]
    pub(super) fn unit(&self, field: Field) -> Option<Unit> {
        self.units[field as usize]
    }

    /// Joins the first `count` columns of a field, as in `a/7`. Returns `None` if the field has a single
    /// column, or no value.
    #[inline]
    pub(super) fn joined(&self, field: Field, count: usize) -> Option<String> {
        let parts = self.parts.iter().filter(|part| part.field == field && part.position < count);
        parts
            .map(|part| part.value.plain())
            .reduce(|joined, part| format!("{joined}/{part}").into())
            .map(String::from)
    }

    /// Returns `true` if `accepts` holds for some column of a joined field.
    #[inline]
    pub(super) fn has_part(&self, accepts: impl Fn(&Datum<'_>) -> bool) -> bool {
        self.parts.iter().any(|part| accepts(part.value))
    }

    /// Stores the value of a column. Fails if another column has given its field a different value.
    #[inline(always)]
    fn set(&mut self, column: &Column, value: &'r Datum<'r>) -> Result<(), String> {
        let Some(field) = column.field else {
            self.has_unmapped = true;
            return Ok(());
        };
        // An empty cell is a missing field, but an empty string can be the value of an operation.
        if matches!(value, Datum::Null) || (field != Field::Value && value.is_empty()) {
            return Ok(());
        }
        self.units[field as usize] = column.unit;
        let other = self.values[field as usize].replace(value);
        if let Some(position) = column.position {
            let index = self.parts.partition_point(|part| part.position < position);
            self.parts.insert(index, JoinedPart { field, position, value });
        } else if let Some(other) = other.filter(|other| *other != value) {
            return Err(format!("`{field}` is given twice, as {other} and as {value}"));
        }
        Ok(())
    }
}

/// The strength of a column's claim to a field, from the strongest to the weakest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// It has the field's own name, such as `time`.
    OwnName,
    /// It has that name and a unit, such as `time_ms`.
    OwnNameWithUnit,
    /// It has a synonym for its name and the field's values, such as `event` with `acquired`.
    SynonymAndValues,
    /// It has the field's values under any other name.
    Values,
    /// It has only a synonym for its name.
    Synonym,
}

/// A column that may identify the process. Ordered as the parts appear in the process's name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ProcessColumn {
    part: Part,
    index: usize,
}

/// The assignment of fields to the columns of one file.
pub(super) struct Columns<'o> {
    survey: Survey,
    options: &'o Options,
    /// The indices of the assigned columns that are nested values.
    nested: Vec<usize>,
    pub(super) shape: Shape,
}

impl<'o> Columns<'o> {
    /// Assigns the fields, and records the choices in `context`. Fails if a field is ambiguous, or required
    /// and missing.
    pub(super) fn new(survey: Survey, options: &'o Options, context: &mut Context) -> Result<Self> {
        let mut this = Columns { survey, options, nested: Vec::new(), shape: Shape::Event };
        if this.survey.records == 0 {
            return Ok(this);
        }
        this.assign_requested()?;
        this.shape = this.infer_shape()?;
        // The process comes last, because it takes all the columns that describe it and are still free.
        for &field in Field::ALL.iter().filter(|field| **field != Field::Process) {
            if this.uses(field) {
                this.assign(field)?;
            } else if this.has(field) {
                return Err(Error::new(format!(
                    "--field {field}: a record has either `time`, or two of `start`, `end` and `held`"
                )));
            }
        }
        this.assign_process(context.is_sequenced);
        this.require_fields(context)?;
        let columns = this.survey.columns.iter().enumerate();
        this.nested = columns
            .filter(|(_, column)| column.is_nested && column.field.is_some())
            .map(|(index, _)| index)
            .collect();
        context.has_spans |= matches!(this.shape, Shape::Operation | Shape::Hold);
        context.has_holds |= this.shape == Shape::Hold;
        context.has_instants |= this.shape == Shape::Instant;
        context.has_key_and_lock |= this.has(Field::Key) && this.has(Field::Lock);
        context.process_columns = this.source(Field::Process);
        context.time_column = this.source(Field::Time);
        context.lock_columns = this.source(Field::Lock);
        context.has_owners |= this.has(Field::Owner);
        // Without a lock column, all records are about one lock. If a column such as `job_name` tells several
        // apart, their overlaps are false, so `check` tries that reading too.
        if !this.has(Field::Lock) && !this.has(Field::Key) && this.shape != Shape::Event {
            let may_name_lock =
                |name: String| ["name", "job", "task", "lock"].iter().any(|prefix| name.starts_with(prefix));
            let column = this
                .survey
                .columns
                .iter()
                .find(|column| column.field.is_none() && may_name_lock(simplified(&column.name)));
            context.possible_lock = column.map(|column| column.name.clone());
        }
        this.report(&mut context.assumptions);
        Ok(this)
    }

    /// Assigns the columns that `--field` names. `--field process=host+pid` joins two, unless one is called
    /// `host+pid`.
    fn assign_requested(&mut self) -> Result<()> {
        for (field, name) in self.options.fields.iter().filter(|(_, name)| !name.is_empty()) {
            let is_name = matches!(field, Field::Process | Field::Owner | Field::Lock);
            let is_joined = is_name && name.contains('+') && self.survey.named(name).next().is_none();
            let parts = if is_joined { name.split('+').collect() } else { vec![&**name] };
            for (position, part) in parts.into_iter().enumerate() {
                let mut is_found = false;
                for column in self.survey.named(part) {
                    (column.field, column.position) = (Some(*field), is_joined.then_some(position));
                    is_found = true;
                }
                if !is_found {
                    let left = self.survey.choices(|column| column.field.is_none());
                    let hint =
                        if part.contains('+') { "; + joins only a process, an owner or a lock" } else { "" };
                    return Err(Error::new(format!(
                        "--field {field}={part}: no such field is left among {left}{hint}"
                    )));
                }
            }
        }
        Ok(())
    }

    /// Infers the shape of the records, and assigns the fields that this depends on.
    fn infer_shape(&mut self) -> Result<Shape> {
        let has_events = self.survey.columns.iter().any(|column| column.words.invoke);
        if !has_events {
            self.assign(Field::Start)?;
            self.assign(Field::End)?;
        }
        self.assign(Field::F)?;
        self.assign(Field::Type)?;
        let (words, has_span) = (self.words(), self.has(Field::Start) || self.has(Field::End));
        // A log of acquires alone, or of releases alone, makes sense only if each record is a whole hold.
        let is_one_sided = words.acquire != words.release && !words.other;
        let has_both_ends = self.has(Field::Start) && self.has(Field::End);
        if (is_one_sided || !self.has(Field::F)) && !(has_events || has_both_ends) {
            self.assign(Field::Held)?;
        }
        // In `time=…, event=released, held_ms=40`, the time is the end of the hold. Beside `acquired`, it is
        // the start.
        if self.has(Field::Held) && !has_span && is_one_sided {
            self.assign(Field::Time)?;
            for column in self.survey.columns.iter_mut().filter(|column| column.field == Some(Field::Time)) {
                column.field = Some(if words.acquire { Field::Start } else { Field::End });
            }
        }
        // `event=acquired, start=…, end=…` without any release or outcome is a hold, not the call that
        // acquired it.
        let is_whole_hold =
            is_one_sided && words.acquire && !self.has(Field::Type) && !self.options.maps(Field::F);
        Ok(match (self.has(Field::Start), self.has(Field::F)) {
            _ if self.has(Field::Held) => Shape::Hold,
            (true, true) if !is_whole_hold => Shape::Operation,
            _ if has_span => Shape::Hold,
            // The records have one timestamp. `--field type=` says that each is a whole operation.
            _ if self.options.omits(Field::Type) => Shape::Instant,
            _ if has_events || !(words.verb || words.acquire || words.attempt) => Shape::Event,
            // `acquired` states its outcome, and `acquire` has it in `type`.
            _ if self.has(Field::Type) || !words.undecided => Shape::Instant,
            // Otherwise `type` is missing, which `require_fields` reports.
            _ => Shape::Event,
        })
    }

    /// Fails if the shape needs a field that no column holds, with advice on how to supply it.
    fn require_fields(&self, context: &Context) -> Result<()> {
        let required: &[Field] = match self.shape {
            Shape::Event => &[Field::F, Field::Type],
            Shape::Instant => &[Field::Time, Field::F],
            Shape::Hold if self.has(Field::Held) && self.has(Field::End) => &[],
            Shape::Hold if self.has(Field::Held) => &[Field::Start],
            Shape::Operation | Shape::Hold => &[Field::Start, Field::End],
        };
        // A merged file may be the log of one process.
        let is_identified = self.has(Field::Owner) || !context.labels.files.is_empty();
        let client = (!is_identified).then_some(&Field::Process);
        let Some(field) = required.iter().chain(client).find(|field| !self.has(**field)) else {
            return Ok(());
        };
        let alternative = match field {
            Field::Type => ", or pass --field type= if each record is a whole operation that succeeded",
            Field::Start if self.has(Field::Held) => {
                ", or with --field end=NAME if the time is that of the release"
            }
            Field::Time if !self.options.patterns.is_empty() => {
                ", capture it with (?<time>…), or give its layout with --time-format"
            }
            Field::Time => ", or give its layout with --time-format",
            Field::Process if !self.options.patterns.is_empty() => {
                return Err(Error::new(
                    "the lines name no client; capture it in --pattern with a group such as (?<host>\\S+) or (?<thread>\\S+), \
                     name a key such as pod=a with --field process=pod, or --merge one file for each process",
                ));
            }
            Field::F => ", or read a message with --pattern",
            _ => "",
        };
        let all = self.survey.choices(|_| true);
        Err(Error::new(format!(
            "no `{field}` among the fields {all}; name it with --field {field}=NAME{alternative}"
        )))
    }

    /// Assigns a field to the columns with its name, or else to the one that its values or a synonym suggest.
    /// Fails if several columns are equally likely.
    fn assign(&mut self, field: Field) -> Result<()> {
        if self.has(field) || self.options.maps(field) {
            return Ok(());
        }
        let rank = |column: &Column| {
            if column.field.is_some() {
                return None;
            }
            let (meaning, words) = (Meaning::of(&column.name), column.words);
            let has_values = match field {
                Field::Type => words.invoke,
                // `acquired` may be under `status`, but a lock or an owner of that name is no operation.
                Field::F => {
                    words.verb
                        && !words.invoke
                        && meaning.is_none_or(|meaning| matches!(meaning.field, Field::F | Field::Type))
                }
                _ => false,
            };
            match meaning.filter(|meaning| meaning.field == field) {
                Some(Meaning { is_synonym: false, unit: Some(_), .. }) if field != Field::Ttl => {
                    Some(Rank::OwnNameWithUnit)
                }
                Some(Meaning { is_synonym: false, .. }) => Some(Rank::OwnName),
                Some(_) if has_values => Some(Rank::SynonymAndValues),
                None if has_values => Some(Rank::Values),
                // A column with `invoke` is the `type`, even if it is called `event`.
                Some(_) if !words.invoke => Some(Rank::Synonym),
                _ => None,
            }
        };
        let Some(best) = self.survey.columns.iter().filter_map(rank).min() else { return Ok(()) };
        let is_best = |column: &Column| rank(column) == Some(best);
        // Several columns with the field's own name, such as `Time` and `time`, are spellings of one.
        if best > Rank::OwnName && self.survey.columns.iter().filter(|column| is_best(column)).count() > 1 {
            let all = self.survey.list(is_best);
            return Err(Error::new(format!(
                "`{field}` could be any of {all}; choose with --field {field}=NAME"
            )));
        }
        for column in self.survey.columns.iter_mut().filter(|column| is_best(column)) {
            column.field = Some(field);
        }
        Ok(())
    }

    /// Identifies a process by all the columns that describe it: containers share process IDs, and threads a
    /// process.
    fn assign_process(&mut self, is_sequenced: bool) {
        if self.options.maps(Field::Process) {
            return;
        }
        let free = self.survey.columns.iter().enumerate().filter(|(_, column)| column.field.is_none());
        let has_own_name = |column: &Column| simplified(&column.name) == "process";
        let mut candidates: Vec<ProcessColumn> = free
            .filter(|(_, column)| column.filled > 0)
            .filter_map(|(index, column)| Some(ProcessColumn { part: Part::of(&column.name)?, index }))
            .collect();
        if matches!(self.shape, Shape::Event | Shape::Operation) {
            // Here the process also pairs events, so a column that varies within an operation must stay out.
            let has_own =
                candidates.iter().any(|candidate| has_own_name(&self.survey.columns[candidate.index]));
            let has_client = candidates.iter().any(|candidate| candidate.part == Part::Client);
            let has_process = has_client || candidates.iter().any(|candidate| candidate.part != Part::Place);
            candidates.retain(|&ProcessColumn { part, index }| {
                let column = &self.survey.columns[index];
                match part {
                    // One writer numbers its processes uniquely, and needs no host to tell them apart.
                    Part::Place if has_process => !is_sequenced && column.filled == self.survey.records,
                    Part::Place => !self.has(Field::Owner) || simplified(&column.name) == "host",
                    // `process` outranks `client` and `worker`, and each of those outranks a process ID or a
                    // thread.
                    Part::Client => !has_own || has_own_name(column),
                    Part::Pid | Part::Thread => !has_client,
                }
            });
        }
        candidates.sort_unstable();
        // Columns that differ only in spelling, such as `Process` and `process`, are alternatives.
        let name = |candidate: &ProcessColumn| simplified(&self.survey.columns[candidate.index].name);
        let is_joined = candidates.iter().any(|candidate| name(candidate) != name(&candidates[0]));
        for (position, ProcessColumn { index, .. }) in candidates.into_iter().enumerate() {
            let column = &mut self.survey.columns[index];
            (column.field, column.position) = (Some(Field::Process), is_joined.then_some(position));
        }
    }

    /// Returns `true` if records of this file's shape can have a field.
    fn uses(&self, field: Field) -> bool {
        match field {
            Field::Time => matches!(self.shape, Shape::Event | Shape::Instant),
            Field::Start | Field::End => matches!(self.shape, Shape::Operation | Shape::Hold),
            Field::Held => self.shape == Shape::Hold && !(self.has(Field::Start) && self.has(Field::End)),
            _ => true,
        }
    }

    /// Returns `true` if some column holds a field.
    pub(super) fn has(&self, field: Field) -> bool {
        self.survey.columns.iter().any(|column| column.field == Some(field))
    }

    /// Returns `true` if the column of this name holds a field.
    pub(super) fn is_mapped(&self, name: &str) -> bool {
        self.survey.columns.iter().any(|column| column.field.is_some() && column.name == name)
    }

    /// Returns the columns of a field, in order.
    fn of(&self, field: Field) -> Vec<&Column> {
        let mut columns: Vec<_> =
            self.survey.columns.iter().filter(|column| column.field == Some(field)).collect();
        columns.sort_by_key(|column| column.position);
        columns.dedup_by_key(|column| column.position);
        columns
    }

    /// Returns the value of `--field` that selects a field's columns.
    fn source(&self, field: Field) -> String {
        self.of(field).iter().map(|column| column.name.replace('+', " ")).collect::<Vec<_>>().join("+")
    }

    /// Returns the first column of a row's process, which is its host or its container if it has one.
    pub(super) fn place(row: &Row<'_>) -> Option<String> {
        row.joined(Field::Process, 1).or_else(|| Some(row.get(Field::Process)?.plain().into_owned()))
    }

    /// Returns the number of columns that identify a process before those that identify its thread, if any
    /// do.
    pub(super) fn thread_position(&self) -> Option<usize> {
        self.of(Field::Process).iter().position(|column| Part::of(&column.name) == Some(Part::Thread))
    }

    /// Returns the kinds of word that name the operations of the first records.
    pub(super) fn words(&self) -> Words {
        self.of(Field::F).first().map(|column| column.words).unwrap_or_default()
    }

    /// Summarizes the numeric timestamps of the first records, and returns the unit in their column's name.
    pub(super) fn times(&self) -> (Numbers, Option<Unit>) {
        let columns = || {
            self.survey
                .columns
                .iter()
                .filter(|column| matches!(column.field, Some(Field::Time | Field::Start | Field::End)))
        };
        let numbers = columns().fold(Numbers::default(), |all, column| all.and(column.numbers));
        (numbers, columns().find_map(|column| column.unit))
    }

    /// Picks the fields out of a record.
    pub(super) fn row<'r>(&mut self, record: &'r Record<'r>) -> Result<Row<'r>, String> {
        let (mut row, mut next_index) = (Row::default(), 0);
        for (name, value) in record {
            let (index, is_new) = self.survey.find(name, next_index)?;
            if is_new {
                self.assign_late(index);
            }
            next_index = index + 1;
            if !self.survey.columns[index].is_nested {
                row.set(&self.survey.columns[index], value)?;
            }
        }
        for column in self.nested.iter().map(|index| &self.survey.columns[*index]) {
            lookup(record, &column.name).map(|value| row.set(column, value)).transpose()?;
        }
        Ok(row)
    }

    /// Assigns a column that the first records do not have. A synonym does not replace a column that has been
    /// chosen, and nothing replaces a joined field or one that `--field` has mapped.
    fn assign_late(&mut self, index: usize) {
        let is_free = |meaning: &Meaning| {
            !(self.options.maps(meaning.field)
                || ((meaning.is_synonym || self.of(meaning.field).len() > 1) && self.has(meaning.field)))
        };
        let meaning = Meaning::of(&self.survey.columns[index].name).filter(is_free);
        self.survey.columns[index].field =
            meaning.map(|meaning| meaning.field).filter(|field| self.uses(*field));
    }

    /// Records the fields that are not under their own names, and the shape, as assumptions.
    fn report(&self, assumptions: &mut Assumptions) {
        let renamed = |field: &Field| {
            let source = self.source(*field);
            (!source.is_empty() && field.name() != simplified(&source)).then(|| format!("{field}={source}"))
        };
        let mut renamed: Vec<String> = Field::ALL.iter().filter_map(renamed).collect();
        let client =
            if self.has(Field::Owner) { "each owner is a process" } else { "each file is a process" };
        renamed.extend((!self.has(Field::Process)).then(|| client.to_owned()));
        if !renamed.is_empty() {
            assumptions.add("fields", format!("{} (--field)", renamed.join(", ")));
        }
        let is_stated = self.has(Field::Type) || (self.shape == Shape::Instant && !self.words().undecided);
        let outcome = if is_stated { "" } else { "; without a `type`, all succeeded" };
        let record = match self.shape {
            Shape::Event => return,
            Shape::Instant => "one per operation, which took effect exactly at its time",
            Shape::Operation => "one per operation",
            Shape::Hold => "one per hold, from grant to release",
        };
        assumptions.add("records", format!("{record}{outcome}"));
    }

    /// Records the columns that hold no field, except Jepsen's `index` and the parents of nested fields.
    pub(super) fn report_ignored(&self, assumptions: &mut Assumptions) {
        let is_parent = |column: &Column| {
            self.nested.iter().any(|index| self.survey.columns[*index].name.starts_with(&column.name))
        };
        let ignored =
            self.survey.list(|column| column.field.is_none() && column.name != "index" && !is_parent(column));
        if !ignored.is_empty() {
            assumptions.add("ignored", format!("{ignored} (--field)"));
        }
    }
}
