//! The flags of `fencepost check`, and their conversion to the options of `fencepost-logs`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, bail};
use clap::Args;
use fencepost_input::quantity::{self, Kind};
use fencepost_linear::engine::Budget;
use fencepost_linear::formats;
use fencepost_linear::judge::MODELS;
use fencepost_linear::lease::LeaseStart;
use fencepost_logs::{DecimalMark, Field, Gap, LockNames, Options, Order, TimeSource, Unit};

use super::require::{self, Requirement};
use crate::cli::values;

#[derive(Debug, Args)]
#[command(after_help = models())]
pub(in crate::cli) struct Arguments {
    /// Logs (text, JSON, CSV), Jepsen histories or saved runs, or directories of them; `-` reads stdin
    #[arg(required = true, value_name = "HISTORY")]
    pub(super) histories: Vec<PathBuf>,
    /// Fail unless a count meets a condition: `double_holders=0`
    #[arg(long, value_name = "COUNT=N", value_parser = Requirement::parse, value_delimiter = ',')]
    pub(super) require: Vec<Requirement>,
    /// Join all files into one history, by time
    #[arg(long)]
    pub(super) merge: bool,
    /// Confirm that the files are independent histories, even if they name the same lock
    #[arg(long, conflicts_with = "merge")]
    pub(super) no_merge: bool,
    /// Time limit of each search, in seconds or with a unit
    #[arg(long, value_name = "D", value_parser = duration, default_value = "60")]
    timeout: i64,
    /// Memory limit of each search, and of a history that cannot be streamed, in MiB
    #[arg(long, value_name = "MIB", default_value_t = 1_024)]
    memory: usize,
    /// Convert the history to `.jsonl` or `.edn`, according to the file extension. A pipe or a device gets JSON Lines
    #[arg(long, value_name = "FILE")]
    pub(super) export: Option<PathBuf>,
    /// Write the verdicts as JSON; `-` writes them to stdout instead of the text
    #[arg(long, value_name = "FILE")]
    pub(super) json: Option<PathBuf>,
    /// Write the verdicts, counterexamples and timelines as a self-contained HTML page
    #[arg(long, value_name = "FILE.html")]
    pub(super) report: Option<PathBuf>,
    #[command(flatten)]
    input: InputFlags,
    #[command(flatten)]
    model: ModelFlags,
}

#[derive(Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "Input")]
struct InputFlags {
    /// Read lines of text with a regular expression: `(?<acquire>got) lock (?<lock>\S+)`; may be repeated
    #[arg(long, value_name = "REGEX")]
    pattern: Vec<String>,
    /// Read fields from other columns: `time=ts,process=host+pid,lock=ctx.name`; `token=` reads none
    #[arg(long, value_name = "FIELD=NAME", value_parser = field, value_delimiter = ',')]
    field: Vec<(Field, String)>,
    /// Accept double-holders, or declare a gap in the log harmless: empty-files, unread-lines, unmatched-releases, unreleased-holds, reentry, handovers, zones or refused-grants
    #[arg(long, value_name = "NAME", value_parser = allowance, value_delimiter = ',')]
    allow: Vec<Allowance>,
    /// Whether lock names that differ only in letter case or punctuation are separate locks (exact) or one (loose)
    #[arg(long, value_name = "exact|loose")]
    lock_names: Option<LockNames>,
    /// Unit of numeric timestamps: ns, us, ms or s [default: inferred]
    #[arg(long, value_name = "UNIT")]
    time_unit: Option<Unit>,
    /// Layout of the timestamps, as for strftime: `%d/%m/%Y %T%.f` [default: inferred]
    #[arg(long, value_name = "FORMAT")]
    time_format: Option<String>,
    /// The timestamp that applies, if a line has both its program's and a collector's
    #[arg(long, value_name = "program|collector")]
    time_source: Option<TimeSource>,
    /// Decimal mark of a table; with a comma, 4.500 is 4500
    #[arg(long, value_name = "point|comma")]
    decimal_mark: Option<DecimalMark>,
    /// Offset of a merged file, host or container whose times name no zone: `a.log=+01:00`; may be repeated
    #[arg(long, value_name = "NAME=OFFSET", value_parser = zone)]
    zone: Vec<(String, i32)>,
    /// Unit of a `ttl` that has none [default: that of the timestamps]
    #[arg(long, value_name = "UNIT")]
    ttl_unit: Option<Unit>,
    /// Order of the events, if timestamps and lines disagree
    #[arg(long, value_name = "time|lines")]
    order: Option<Order>,
    /// Largest difference between two hosts' clocks, such as 50ms; an overlap that it can explain is only possible
    #[arg(long, value_name = "D", value_parser = skew)]
    clock_skew: Option<i64>,
    /// Treat each value as a `[key value]` pair and check each key independently [default: inferred]
    #[arg(long)]
    by_key: bool,
    /// Treat no value as a `[key value]` pair
    #[arg(long, conflicts_with = "by_key")]
    no_by_key: bool,
}

#[derive(Debug, Default, PartialEq, Args)]
#[command(next_help_heading = "Model")]
struct ModelFlags {
    /// Model to check against [default: inferred from the history]
    #[arg(long, value_name = "M")]
    model: Option<String>,
    /// Initial value of a register or ledger, as EDN: `0`, `{:x 0 :y 0}`
    #[arg(long, value_name = "V", allow_negative_numbers = true)]
    initial: Option<String>,
    /// Number of permits; implies `--model semaphore` [default: 2]
    #[arg(long, value_name = "N", value_parser = values::permits)]
    permits: Option<usize>,
    /// TTL of leases that do not record one, in seconds or with a unit; implies `--model lease-lock`
    #[arg(long, value_name = "D", value_parser = values::ttl, allow_negative_numbers = true)]
    ttl: Option<i64>,
    /// Whether a lease may run from the invocation of its acquire (etcd; the default) or only from its grant (Redis)
    #[arg(long, value_name = "WHEN", value_parser = ["invocation", "grant"])]
    lease_start: Option<String>,
    /// Whether a client still holds the lock after a failed release (strict; the default) or not (ends-tenure)
    #[arg(long, value_name = "HOW", value_parser = ["strict", "ends-tenure"])]
    failed_release: Option<String>,
    /// Whether a read of nil matches any value (wildcard; the default) or only an empty register (strict)
    #[arg(long, value_name = "HOW", value_parser = ["wildcard", "strict"])]
    nil_reads: Option<String>,
}

/// A value of `--allow`.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Allowance {
    DoubleHolders,
    Gap(Gap),
}

fn allowance(text: &str) -> Result<Allowance, String> {
    match text {
        // The second spelling is that of `--require`.
        "double-holders" | "double_holders" => Ok(Allowance::DoubleHolders),
        _ => text.parse().map(Allowance::Gap).map_err(|expected| format!("{expected}, double-holders")),
    }
}

/// Returns the end of the help text: the models and the exit codes.
fn models() -> String {
    let lines: String = MODELS.iter().map(|(name, meaning)| format!("  {name:<17} {meaning}\n")).collect();
    format!(
        "Models:\n{lines}\nExit codes: 0 all valid, 1 violation or double holder, 2 bad or ambiguous input, 5 unknown"
    )
}

/// Parses a duration that is not negative into nanoseconds. A bare number is in seconds.
fn duration(text: &str) -> Result<i64, String> {
    let text = if text.parse::<f64>().is_ok() { format!("{text}s") } else { text.to_owned() };
    let span = quantity::parse(Kind::Duration, &text).ok().filter(|span| span.is_single() && span.low >= 0);
    span.map(|span| span.low)
        .ok_or_else(|| "expected seconds or a duration of up to 10 years, such as 50ms or 1m30s".to_owned())
}

/// Parses a clock skew. A bare number would as likely mean milliseconds as seconds.
fn skew(text: &str) -> Result<i64, String> {
    match text.parse::<f64>() {
        Ok(number) if number > 0.0 => Err(format!("add a unit, as in {text}ms")),
        _ => duration(text),
    }
}

/// Parses `time=ts` into a field and the name of its column.
fn field(text: &str) -> Result<(Field, String), String> {
    let (field, name) = text.split_once('=').ok_or("expected a field and a column, such as time=ts")?;
    Ok((field.trim().to_lowercase().parse()?, name.trim().to_owned()))
}

/// Parses `a.log=+01:00` into a name and its offset from UTC, in seconds.
fn zone(text: &str) -> Result<(String, i32), &'static str> {
    let parse = || {
        let (name, offset) = text.rsplit_once('=').filter(|(_, offset)| offset.starts_with(['+', '-']))?;
        let (hours, minutes) = offset[1..].split_once(':').unwrap_or((&offset[1..], "0"));
        let part =
            |text: &str, limit| text.parse::<u8>().ok().filter(|number| *number < limit).map(i32::from);
        let seconds = part(hours, 24)? * 3_600 + part(minutes, 60)? * 60;
        Some((name.to_owned(), if offset.starts_with('-') { -seconds } else { seconds }))
    };
    parse().ok_or("expected a name and an offset from UTC, such as a.log=+01:00")
}

/// Fails, with the nearest name, unless a model exists.
fn ensure_model(model: &str) -> anyhow::Result<()> {
    let names = || MODELS.iter().map(|(name, _)| *name);
    // `owner-aware` is an unlisted alias of `owner-mutex`.
    if model == "owner-aware" || names().any(|name| name == model) {
        return Ok(());
    }
    let near = names().min_by_key(|name| strsim::damerau_levenshtein(name, model)).unwrap_or_default();
    bail!("--model {model}: there is no such model; did you mean {near}? `fencepost check --help` lists them")
}

impl Arguments {
    /// Returns `true` if any flag under "Input" or "Model" is set.
    pub(super) fn describes_history(&self) -> bool {
        self.input != InputFlags::default() || self.model != ModelFlags::default()
    }

    pub(super) fn options(&self) -> anyhow::Result<Options> {
        let Arguments { input, model, .. } = self;
        if let Some(name) = &model.model {
            ensure_model(name)?;
        }
        // A flag that is absent stays `None`, which leaves the choice to the library.
        let is = |flag: &Option<String>, word: &str| flag.as_ref().map(|given| given == word);
        let mut options = Options::default();
        options.fields.clone_from(&input.field);
        options.patterns.clone_from(&input.pattern);
        options.allows_double_holders = require::accept_double_holders(&self.require);
        for allowance in &input.allow {
            match *allowance {
                Allowance::DoubleHolders => options.allows_double_holders = true,
                Allowance::Gap(gap) => options.allowed.push(gap),
            }
        }
        options.lock_names = input.lock_names;
        options.time_unit = input.time_unit;
        options.time_format.clone_from(&input.time_format);
        options.decimal_mark = input.decimal_mark;
        options.time_source = input.time_source;
        options.zones.clone_from(&input.zone);
        options.ttl_unit = input.ttl_unit;
        options.order = input.order;
        options.clock_skew_ns = input.clock_skew;
        options.by_key = (input.by_key || input.no_by_key).then_some(input.by_key);
        options.model.clone_from(&model.model);
        options.initial = model
            .initial
            .as_deref()
            .map(formats::value)
            .transpose()
            .map_err(anyhow::Error::msg)
            .context("--initial")?;
        options.permits = model.permits;
        options.ttl_ns = model.ttl;
        options.lease_start = is(&model.lease_start, "grant")
            .map(|is_grant| if is_grant { LeaseStart::Grant } else { LeaseStart::Invocation });
        options.failed_release_ends = is(&model.failed_release, "ends-tenure");
        options.strict_nil_reads = is(&model.nil_reads, "strict");
        options.budget = Budget {
            time: Duration::from_nanos(self.timeout.unsigned_abs()),
            memory: self.memory.saturating_mul(1 << 20),
        };
        Ok(options)
    }
}
