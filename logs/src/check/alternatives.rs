//! Lists the other plausible readings of a history, each as the options that select it.
//!
//! The reader leaves its uncertain guesses in the [`Context`]. If it has seen the locks `Mail_x` and `mailx`,
//! for example, it has taken them for two, and the alternative is `--lock-names loose`. `check` runs each
//! alternative, and compares the verdicts. A choice that the user has made with a flag has no alternative.

use super::report::{Report, Status};
use crate::names::{argument, columns_argument};
use crate::options::{DecimalMark, Field, LockNames, Options, TimeSource};
use crate::read::Context;
use crate::read::zones::offset_text;

/// Another plausible reading of the input.
pub(super) struct Alternative {
    /// The uncertainty, worded for a message, as in "the unit of `time` is unclear".
    pub(super) question: String,
    /// The flags that select the chosen reading and this one.
    pub(super) flags: [String; 2],
    pub(super) options: Options,
    /// Whether this reading changes the times. An inconclusive result then counts too, because it shows that
    /// a violation may be an artefact of wrong times.
    pub(super) moves_times: bool,
}

impl Alternative {
    pub(super) fn new(question: &str, flags: [&str; 2], options: Options) -> Self {
        Alternative {
            question: question.to_owned(),
            flags: flags.map(str::to_owned),
            options,
            moves_times: false,
        }
    }

    /// Combines an alternative that was found under the reading `first` with that one, so that it applies to
    /// the original.
    pub(super) fn after(self, first: &Alternative) -> Self {
        Alternative {
            question: format!("{}, {}", first.question, self.question),
            flags: [0, 1].map(|index| format!("{} {}", first.flags[index], self.flags[index])),
            ..self
        }
    }
}

/// Adds the alternatives that the reading behind `report` has brought to light.
pub(super) fn collect(
    report: &Report,
    context: &mut Context,
    options: &Options,
    alternatives: &mut Vec<Alternative>,
) {
    // A unit does not change the order of events, so it matters only where times are compared with a lease or
    // a skew.
    if report.lock.as_ref().is_some_and(|lock| lock.ttl_ns.is_some()) || options.clock_skew_ns.is_some() {
        add_units(context, options, alternatives);
    }
    add_fields(report, context, options, alternatives);
    // These come first, because wrong times also put the lines out of order.
    alternatives.splice(
        ..0,
        of_times(context, options)
            .into_iter()
            .map(|alternative| Alternative { moves_times: true, ..alternative }),
    );
    if let Some(names) = context.similar_names.as_ref().filter(|_| options.lock_names.is_none()) {
        alternatives.push(Alternative::new(
            &format!("the lock names {names} differ only in letter case or punctuation"),
            ["--lock-names exact", "--lock-names loose"],
            Options { lock_names: Some(LockNames::Loose), ..options.clone() },
        ));
    }
}

/// Adds the readings in which other columns name the lock, the key or the owner.
fn add_fields(
    report: &Report,
    context: &mut Context,
    options: &Options,
    alternatives: &mut Vec<Alternative>,
) {
    let mut add = |question, field: Field, [chosen_columns, other_columns]: [&str; 2]| {
        let [chosen, other] = [chosen_columns, other_columns]
            .map(|columns| format!("--field {field}={}", columns_argument(columns)));
        if !options.maps(field) {
            alternatives.push(Alternative::new(
                question,
                [&chosen, &other],
                options.with_field(field, other_columns),
            ));
        }
    };
    if context.has_bare_values && !context.is_hazelcast && !options.maps(Field::Lock) {
        context.assumptions.add("values", "a plain value does not name the lock (--field lock=value)");
        // Separating locks can only remove a conflict between clients.
        if report.status() == Status::Illegal || report.double_holders() > 0 {
            add("`value` may name the lock", Field::Lock, ["", "value"]);
        }
    }
    let Some(holders) = &report.holders else { return };
    if let Some(column) = context.possible_lock.as_ref().filter(|_| !holders.overlaps.is_empty()) {
        add("another column may name the lock", Field::Lock, [&context.lock_columns, column]);
    }
    if context.has_key_and_lock {
        add("`key` may be unrelated to the lock, such as a request ID", Field::Key, ["key", ""]);
    }
    // Each merged file has its own clients, so a hold that was never released may have its release in the
    // next file.
    let has_implicit_owner = !context.has_owners && !context.process_columns.is_empty();
    if has_implicit_owner && holders.silent > 0 && !context.labels.files.is_empty() {
        let columns = ["", &context.process_columns];
        add("a hold may continue in another file, as in a rotated log", Field::Owner, columns);
    }
}

/// Returns the readings in which the events have other times.
fn of_times(context: &Context, options: &Options) -> Vec<Alternative> {
    let mut alternatives = Vec::new();
    if let Some((line, number)) = context.grouped_number.as_ref().filter(|_| options.decimal_mark.is_none()) {
        alternatives.push(Alternative::new(
            &context
                .labels
                .resolve(&format!("line {line}: the point in `{number:.40}` may separate thousands")),
            ["--decimal-mark point", "--decimal-mark comma"],
            Options { decimal_mark: Some(DecimalMark::Comma), ..options.clone() },
        ));
    }
    if context.has_late_stamps && options.time_source.is_none() {
        alternatives.push(Alternative::new(
            "the collector's timestamps differ from the program's own",
            ["--time-source collector", "--time-source program"],
            Options { time_source: Some(TimeSource::Program), ..options.clone() },
        ));
    }
    if let Some(column) = context.second_time.as_ref().filter(|_| !options.maps(Field::Time)) {
        let [chosen, other] = [columns_argument(&context.time_column), argument(column)]
            .map(|column| format!("--field time={column}"));
        alternatives.push(Alternative::new(
            "another field may be the time",
            [&chosen, &other],
            options.with_field(Field::Time, column),
        ));
    }
    let zones = context.zones.inferred();
    if let Some((first, _)) = zones.first().filter(|_| options.zones.is_empty()) {
        let flag = |name: &str, seconds| format!("--zone {}={}", argument(name), offset_text(seconds));
        let other: Vec<String> = zones.iter().map(|(name, seconds)| flag(name, *seconds)).collect();
        alternatives.push(Alternative::new(
            &format!(
                "other times in the lines of {} suggest that it logs in another time zone",
                argument(first)
            ),
            [&flag(first, 0), &other.join(" ")],
            Options { zones: zones.clone(), ..options.clone() },
        ));
    }
    alternatives
}

/// Adds a reading for each other plausible unit of the timestamps and of the TTLs. The first of each list is
/// the chosen one.
fn add_units(context: &Context, options: &Options, alternatives: &mut Vec<Alternative>) {
    for &unit in context.time_units.iter().skip(1) {
        let [chosen, other] = [context.time_units[0], unit].map(|unit| format!("--time-unit {unit}"));
        alternatives.push(Alternative::new(
            "the unit of `time` is unclear",
            [&chosen, &other],
            Options { time_unit: Some(unit), ..options.clone() },
        ));
    }
    for &unit in context.ttl_units.iter().skip(1) {
        let [chosen, other] = [context.ttl_units[0], unit].map(|unit| format!("--ttl-unit {unit}"));
        alternatives.push(Alternative::new(
            "the unit of `ttl` is unclear",
            [&chosen, &other],
            Options { ttl_unit: Some(unit), ..options.clone() },
        ));
    }
}
