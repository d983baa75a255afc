//! The other plausible readings of a history, each as the options that select it.

use super::report::{Report, Status};
use crate::names::{argument, columns_argument};
use crate::options::{DecimalMark, Field, LockNames, Options, TimeSource};
use crate::read::Context;
use crate::read::zones::offset_text;

/// Another plausible reading of the input.
pub(super) struct Doubt {
    pub(super) question: String,
    /// The flags that select the chosen reading and this one.
    pub(super) flags: [String; 2],
    pub(super) options: Options,
    /// Whether this reading changes the times, so that even if it proves nothing, it may acquit.
    pub(super) moves_times: bool,
}

impl Doubt {
    pub(super) fn new(question: &str, flags: [&str; 2], options: Options) -> Self {
        Doubt { question: question.to_owned(), flags: flags.map(str::to_owned), options, moves_times: false }
    }

    /// Restates a doubt that arose under the reading `first`, as a doubt about the original one.
    pub(super) fn after(self, first: &Doubt) -> Self {
        Doubt {
            question: format!("{}, {}", first.question, self.question),
            flags: [0, 1].map(|index| format!("{} {}", first.flags[index], self.flags[index])),
            ..self
        }
    }
}

/// Adds the other readings that the first has brought to light.
pub(super) fn collect(report: &Report, context: &mut Context, options: &Options, doubts: &mut Vec<Doubt>) {
    if report.lock.as_ref().is_some_and(|it| it.ttl_ns.is_some()) || options.clock_skew_ns.is_some() {
        doubt_units(context, options, doubts);
    }
    doubt_fields(report, context, options, doubts);
    // These come first, because wrong times also put the lines out of order.
    doubts.splice(..0, doubt_times(context, options).into_iter().map(|it| Doubt { moves_times: true, ..it }));
    if let Some(names) = context.similar_names.as_ref().filter(|_| options.lock_names.is_none()) {
        doubts.push(Doubt::new(
            &format!("the lock names {names} differ only in letter case or punctuation"),
            ["--lock-names exact", "--lock-names loose"],
            Options { lock_names: Some(LockNames::Loose), ..options.clone() },
        ));
    }
}

fn doubt_fields(report: &Report, context: &mut Context, options: &Options, doubts: &mut Vec<Doubt>) {
    let mut doubt = |question, field: Field, columns: [&str; 2]| {
        let [chosen, other] = columns.map(|column| format!("--field {field}={}", columns_argument(column)));
        if !options.maps(field) {
            doubts.push(Doubt::new(question, [&chosen, &other], options.with_field(field, columns[1])));
        }
    };
    if context.has_bare_values && !context.is_hazelcast && !options.maps(Field::Lock) {
        context.assumptions.add("values", "a plain value does not name the lock (--field lock=value)");
        // Separating locks can only remove a conflict between clients.
        if report.status() == Status::Illegal || report.double_holders() > 0 {
            doubt("`value` may name the lock", Field::Lock, ["", "value"]);
        }
    }
    let Some(holders) = &report.holders else { return };
    if let Some(column) = context.possible_lock.as_ref().filter(|_| !holders.overlaps.is_empty()) {
        doubt("another column may name the lock", Field::Lock, [&context.lock_columns, column]);
    }
    if context.has_key_and_lock {
        doubt("`key` may be unrelated to the lock, such as a request ID", Field::Key, ["key", ""]);
    }
    let has_implicit_owner = !context.has_owners && !context.process_columns.is_empty();
    if has_implicit_owner && holders.silent > 0 && !context.labels.files.is_empty() {
        let columns = ["", &context.process_columns];
        doubt("a hold may continue in another file, as in a rotated log", Field::Owner, columns);
    }
}

fn doubt_times(context: &Context, options: &Options) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    if let Some((line, number)) = context.grouped_number.as_ref().filter(|_| options.decimal_mark.is_none()) {
        doubts.push(Doubt::new(
            &context
                .labels
                .resolve(&format!("line {line}: the point in `{number:.40}` may separate thousands")),
            ["--decimal-mark point", "--decimal-mark comma"],
            Options { decimal_mark: Some(DecimalMark::Comma), ..options.clone() },
        ));
    }
    if context.has_late_stamps && options.time_source.is_none() {
        doubts.push(Doubt::new(
            "the collector's timestamps differ from the program's own",
            ["--time-source collector", "--time-source program"],
            Options { time_source: Some(TimeSource::Program), ..options.clone() },
        ));
    }
    if let Some(column) = context.second_time.as_ref().filter(|_| !options.maps(Field::Time)) {
        let [chosen, other] =
            [columns_argument(&context.time_column), argument(column)].map(|it| format!("--field time={it}"));
        doubts.push(Doubt::new(
            "another field may be the time",
            [&chosen, &other],
            options.with_field(Field::Time, column),
        ));
    }
    let zones = context.zones.inferred();
    if let Some((first, _)) = zones.first().filter(|_| options.zones.is_empty()) {
        let flag = |name: &str, seconds| format!("--zone {}={}", argument(name), offset_text(seconds));
        let other: Vec<String> = zones.iter().map(|it| flag(&it.0, it.1)).collect();
        doubts.push(Doubt::new(
            &format!(
                "other times in the lines of {} suggest that it logs in another time zone",
                argument(first)
            ),
            [&flag(first, 0), &other.join(" ")],
            Options { zones: zones.clone(), ..options.clone() },
        ));
    }
    doubts
}

fn doubt_units(context: &Context, options: &Options, doubts: &mut Vec<Doubt>) {
    for &unit in context.time_units.iter().skip(1) {
        let [chosen, other] = [context.time_units[0], unit].map(|unit| format!("--time-unit {unit}"));
        doubts.push(Doubt::new(
            "the unit of `time` is unclear",
            [&chosen, &other],
            Options { time_unit: Some(unit), ..options.clone() },
        ));
    }
    for &unit in context.ttl_units.iter().skip(1) {
        let [chosen, other] = [context.ttl_units[0], unit].map(|unit| format!("--ttl-unit {unit}"));
        doubts.push(Doubt::new(
            "the unit of `ttl` is unclear",
            [&chosen, &other],
            Options { ttl_unit: Some(unit), ..options.clone() },
        ));
    }
}
