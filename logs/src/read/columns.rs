//! Decides which column holds which field, from `--field`, the column names and the first records.

use super::datum::{Datum, Record};
use super::time::Numbers;
use super::{CONTINUE, Context, Flow, STOP};
use crate::assumptions::Assumptions;
use crate::error::{Error, Result};
use crate::options::{Field, Options, Unit};

/// Number of records from which columns and units are inferred.
const SURVEYED_RECORDS: usize = 256;
/// The limit on distinct column names in one file.
const MAX_COLUMNS: usize = 1_024;
/// Number of column names that a message lists.
const LISTED_MAX: usize = 12;

/// Other names of a field. They apply only if no column has the field's own name.
const SYNONYMS: &[(Field, &[&str])] = &[
    (Field::Process, &["client", "worker", "thread", "pid", "host"]),
    (Field::Type, &["status", "outcome", "result"]),
    (Field::F, &["op", "operation", "action", "event"]),
    (Field::Time, &["timestamp", "ts"]),
    (Field::Start, &["starttime", "startedat", "acquiredat"]),
    (Field::End, &["endtime", "endedat", "releasedat"]),
    (Field::Lock, &["lockname", "resource"]),
    (Field::Owner, &["holder"]),
    (Field::Token, &["fence", "fencingtoken"]),
];

/// The field that a name suggests.
#[derive(Clone, Copy, Debug)]
pub(super) struct Meaning {
    pub(super) field: Field,
    /// The unit in the name, as in `ttl_ms` or `Time (s)`.
    pub(super) unit: Option<Unit>,
    is_synonym: bool,
}

impl Meaning {
    /// Interprets a name, ignoring letter case and punctuation.
    pub(super) fn of(name: &str) -> Option<Meaning> {
        let plain = |name: &str, unit| {
            let name = simplified(name);
            let own = Field::ALL.iter().find(|field| field.name() == name);
            let synonym =
                || SYNONYMS.iter().find(|(_, names)| names.contains(&&*name)).map(|(field, _)| field);
            Some(Meaning { field: *own.or_else(synonym)?, unit, is_synonym: own.is_none() })
        };
        let has_unit =
            |it: &Meaning| matches!(it.field, Field::Time | Field::Start | Field::End | Field::Ttl);
        plain(name, None)
            .or_else(|| split_unit(name).and_then(|(name, unit)| plain(name, Some(unit))).filter(has_unit))
    }
}

fn simplified(name: &str) -> String {
    name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

/// Splits the unit off a name such as `ttl_ms`, `ttlMillis` or `TTL (s)`.
fn split_unit(name: &str) -> Option<(&str, Unit)> {
    let name = name.trim_end_matches([')', ']', ' ']);
    let camel_case = || name.rfind(char::is_uppercase).filter(|at| name[..*at].ends_with(char::is_lowercase));
    let (stem, unit) =
        name.rsplit_once(['_', '-', ' ', '(', '[']).or_else(|| Some(name.split_at(camel_case()?)))?;
    let unit = match &*unit.to_lowercase() {
        "ns" | "nanos" => Unit::Nanoseconds,
        "us" | "micros" => Unit::Microseconds,
        "ms" | "millis" => Unit::Milliseconds,
        "s" | "sec" | "secs" | "seconds" => Unit::Seconds,
        _ => return None,
    };
    Some((stem, unit))
}

fn requested(name: &str, options: &Options) -> impl Iterator<Item = Field> {
    let name = simplified(name);
    options
        .fields
        .iter()
        .filter(move |(_, column)| !column.is_empty() && simplified(column) == name)
        .map(|it| it.0)
}

/// Returns `true` if a column of this name may hold a field.
pub(super) fn is_known(name: &str, options: &Options) -> bool {
    Meaning::of(name).is_some() || requested(name, options).next().is_some()
}

#[derive(Debug, Default)]
struct Column {
    name: String,
    field: Option<Field>,
    unit: Option<Unit>,
    numbers: Numbers,
    /// The field that the column's values reveal: `invoke` is a type, and `acquire` a function.
    revealed: Option<Field>,
}

/// The columns of the first records.
#[derive(Debug, Default)]
pub(super) struct Survey {
    columns: Vec<Column>,
    records: usize,
}

impl Survey {
    pub(super) fn add(&mut self, record: &Record<'_>) -> Flow {
        for (name, value) in record {
            let (index, _) = self.find(name, 0).map_err(Error::new)?;
            let column = &mut self.columns[index];
            column.numbers.add(value);
            let is = |word: &str| {
                value.text().is_some_and(|it| it.trim_start_matches(':').eq_ignore_ascii_case(word))
            };
            column.revealed =
                column.revealed.or(is("invoke").then_some(Field::Type)).or(is("acquire").then_some(Field::F));
        }
        self.records += 1;
        if self.records < SURVEYED_RECORDS { CONTINUE } else { STOP }
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.columns.iter().any(|it| it.name == name)
    }

    /// Returns the index of a column, and whether it is new. Records usually list columns in the same order, so it
    /// tries `guess` first.
    #[inline(always)]
    fn find(&mut self, name: &Datum<'_>, guess: usize) -> Result<(usize, bool), String> {
        let name = if let Datum::Text(name) = name { &**name } else { "?" };
        if self.columns.get(guess).is_some_and(|it| it.name == name) {
            return Ok((guess, false));
        }
        self.search(name)
    }

    fn search(&mut self, name: &str) -> Result<(usize, bool), String> {
        if let Some(index) = self.columns.iter().position(|it| it.name == name) {
            return Ok((index, false));
        }
        if self.columns.len() == MAX_COLUMNS {
            return Err(format!("the records have more than the limit of {MAX_COLUMNS} different fields"));
        }
        self.columns.push(Column {
            name: name.to_owned(),
            unit: split_unit(name).map(|it| it.1),
            ..Column::default()
        });
        Ok((self.columns.len() - 1, true))
    }
}

/// The meaning of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Event,
    Operation,
    Hold,
}

/// The fields of one record.
#[derive(Default)]
pub(super) struct Row<'r> {
    values: [Option<&'r Datum<'r>>; Field::ALL.len()],
    units: [Option<Unit>; Field::ALL.len()],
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
}

/// The assignment of fields to the columns of one file.
pub(super) struct Columns<'o> {
    survey: Survey,
    options: &'o Options,
    pub(super) shape: Shape,
}

impl<'o> Columns<'o> {
    pub(super) fn new(survey: Survey, options: &'o Options, context: &mut Context) -> Result<Self> {
        let mut this = Columns { survey, options, shape: Shape::Event };
        if this.survey.records == 0 {
            context
                .assumptions
                .blind_spots
                .extend(context.labels.files.last().map(|file| format!("{file} has no records.")));
            return Ok(this);
        }
        this.assign_requested()?;
        let has_events = this.survey.columns.iter().any(|it| it.revealed == Some(Field::Type));
        if !has_events {
            this.assign(Field::Start)?;
            this.assign(Field::End)?;
        }
        context.has_spans |= this.has(Field::Start);
        this.assign(Field::F)?;
        let (shape, required): (_, &[Field]) = match (this.has(Field::Start), this.has(Field::F)) {
            (false, _) if this.has(Field::End) => (Shape::Hold, &[Field::Start]),
            (false, _) if options.omits(Field::Type) => (Shape::Event, &[Field::Time, Field::F]),
            (false, _) => (Shape::Event, &[Field::Type, Field::F]),
            (true, true) => (Shape::Operation, &[Field::End]),
            (true, false) => (Shape::Hold, &[Field::End]),
        };
        this.shape = shape;
        context.has_holds |= shape == Shape::Hold;
        for &field in Field::ALL {
            if this.uses(field) {
                this.assign(field)?;
            } else if this.has(field) {
                return Err(Error::new(format!(
                    "--field {field}: a record has either `time`, or `start` and `end`"
                )));
            }
        }
        let client = if this.has(Field::Owner) { Field::Owner } else { Field::Process };
        if let Some(field) = required.iter().chain([&client]).find(|field| !this.has(**field)) {
            let all = this.list(|_| true);
            let or = if *field == Field::Type {
                ", or pass --field type= if each record is a whole operation that succeeded"
            } else {
                ""
            };
            return Err(Error::new(format!(
                "no `{field}` among the fields {all}; name it with --field {field}=NAME{or}"
            )));
        }
        context.has_key_and_lock |= this.has(Field::Key) && this.has(Field::Lock);
        let process = this.survey.columns.iter().find(|it| it.field == Some(Field::Process));
        context.implicit_owner = process.filter(|_| !this.has(Field::Owner)).map(|it| it.name.clone());
        this.report(&mut context.assumptions);
        Ok(this)
    }

    fn assign_requested(&mut self) -> Result<()> {
        for column in &mut self.survey.columns {
            column.field = requested(&column.name, self.options).next();
        }
        match self.options.fields.iter().find(|(field, name)| !name.is_empty() && !self.has(*field)) {
            None => Ok(()),
            Some((field, name)) => Err(Error::new(format!(
                "--field {field}={name}: no such field is left among {}",
                self.list(|it| it.field.is_none())
            ))),
        }
    }

    /// Assigns a field to the columns with its name, or else to the one that its values or a synonym suggest.
    fn assign(&mut self, field: Field) -> Result<()> {
        if self.has(field) || self.options.maps(field) {
            return Ok(());
        }
        let rank = |column: &Column| match Meaning::of(&column.name).filter(|it| it.field == field) {
            _ if column.field.is_some() => None,
            Some(Meaning { is_synonym: false, unit, .. }) => {
                Some(u8::from(unit.is_some() && field != Field::Ttl))
            }
            _ if column.revealed.is_some() => (column.revealed == Some(field)).then_some(2),
            meaning => meaning.map(|_| 3),
        };
        let Some(best) = self.survey.columns.iter().filter_map(rank).min() else { return Ok(()) };
        let is_best = |column: &Column| rank(column) == Some(best);
        if best > 0 && self.survey.columns.iter().filter(|it| is_best(it)).count() > 1 {
            let all = self.list(is_best);
            return Err(Error::new(format!(
                "`{field}` could be any of {all}; choose with --field {field}=NAME"
            )));
        }
        self.survey.columns.iter_mut().filter(|it| is_best(it)).for_each(|it| it.field = Some(field));
        Ok(())
    }

    fn uses(&self, field: Field) -> bool {
        match field {
            Field::Time => self.shape == Shape::Event,
            Field::Start | Field::End => self.shape != Shape::Event,
            _ => true,
        }
    }

    pub(super) fn has(&self, field: Field) -> bool {
        self.survey.columns.iter().any(|it| it.field == Some(field))
    }

    /// Summarizes the numeric timestamps of the first records, and returns the unit in their column's name.
    pub(super) fn times(&self) -> (Numbers, Option<Unit>) {
        let columns = || {
            self.survey
                .columns
                .iter()
                .filter(|it| matches!(it.field, Some(Field::Time | Field::Start | Field::End)))
        };
        (columns().fold(Numbers::default(), |all, it| all.and(it.numbers)), columns().find_map(|it| it.unit))
    }

    pub(super) fn row<'r>(&mut self, record: &'r Record<'r>) -> Result<Row<'r>, String> {
        let (mut row, mut guess) = (Row::default(), 0);
        for (name, value) in record {
            let (index, is_new) = self.survey.find(name, guess)?;
            if is_new {
                self.assign_late(index);
            }
            guess = index + 1;
            let Column { field: Some(field), unit, .. } = self.survey.columns[index] else { continue };
            if matches!(value, Datum::Null) || (field != Field::Value && value.is_empty()) {
                continue;
            }
            row.units[field as usize] = unit;
            if let Some(other) = row.values[field as usize].replace(value).filter(|other| *other != value) {
                return Err(format!("`{field}` is given twice, as {other} and as {value}"));
            }
        }
        Ok(row)
    }

    /// Assigns a column that the first records do not have.
    fn assign_late(&mut self, index: usize) {
        let is_free = |it: &Meaning| !(self.options.maps(it.field) || (it.is_synonym && self.has(it.field)));
        let meaning = Meaning::of(&self.survey.columns[index].name).filter(is_free);
        self.survey.columns[index].field = meaning.map(|it| it.field).filter(|field| self.uses(*field));
    }

    fn list(&self, includes: impl Fn(&Column) -> bool) -> String {
        let mut names = self
            .survey
            .columns
            .iter()
            .filter(|it| includes(it))
            .map(|it| format!("{:.40}", it.name.escape_debug().to_string()));
        let listed = names.by_ref().take(LISTED_MAX).collect::<Vec<_>>().join(", ");
        match names.count() {
            0 => listed,
            more => format!("{listed} and {more} more"),
        }
    }

    fn report(&self, assumptions: &mut Assumptions) {
        let renamed = |it: &Column| {
            let field = it.field.filter(|field| field.name() != simplified(&it.name))?;
            Some(format!("{field}={}", it.name.escape_debug()))
        };
        let mut renamed: Vec<String> = self.survey.columns.iter().filter_map(renamed).collect();
        renamed.extend((!self.has(Field::Process)).then(|| "each owner is a process".to_owned()));
        if !renamed.is_empty() {
            assumptions.add("fields", format!("{} (--field)", renamed.join(", ")));
        }
        let outcome = if self.has(Field::Type) { "" } else { "; without a `type`, all succeeded" };
        match self.shape {
            Shape::Event if self.has(Field::Type) => {}
            Shape::Event => assumptions
                .add("records", format!("one per operation, which took effect exactly at its time{outcome}")),
            Shape::Operation => assumptions.add("records", format!("one per operation{outcome}")),
            Shape::Hold => {
                assumptions.add("records", format!("one per hold, from grant to release{outcome}"))
            }
        }
    }

    pub(super) fn report_ignored(&self, assumptions: &mut Assumptions) {
        let ignored = self.list(|it| it.field.is_none() && it.name != "index");
        if !ignored.is_empty() {
            assumptions.add("ignored", format!("{ignored} (--field)"));
        }
    }
}
