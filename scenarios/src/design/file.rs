//! Reads and writes design files. `docs/review.md` describes the format.

use std::ops::Range;

use fencepost_checker::history::FenceMode;
use fencepost_input::diagnostic::{Problem, ScenarioError};
use fencepost_input::escape;
use fencepost_input::key::{self, Absent, Key, Names, Value, key};
use fencepost_input::load::{self, LoadError};
use fencepost_input::quantity::{Kind, written_duration};
use fencepost_input::section::{Entry, Piece, Reader, Section, entries};
use fencepost_models::catalogue::{self, Library, WORKLOADS};
use fencepost_models::client::lock::LockInfo;
use fencepost_models::resources::fence;
use fencepost_reports::storage::Storage;
use toml::de::{DeTable, DeValue};

use super::Design;
use crate::definition::client::library_named;
use crate::definition::fence_names::{fence_name, fence_names};
use crate::definition::keys;
use crate::definition::parameters::{Parameter, all_known, known};
use crate::definition::scenario::Scenario;
use crate::definition::selection::{RowFilter, Selection};
use crate::design::request::{check_fences, check_testable, default_workload};
use crate::design::{overrides, why_unsimulated};
use crate::file::read::{numbers, report_unknown_lock};
use crate::file::{builtin, own_names};

/// Name and version of the format of a design file.
pub(crate) const FORMAT: &str = "fencepost.design/1";

const fn optional(name: &'static str, value: Value, example: &'static str) -> Key {
    key(name, value, Absent::Means(""), "", example)
}

const FORMAT_KEY: Key = optional("format", Value::Line, "\"fencepost.design/1\"");
const LOCK: Key = optional("lock", Value::Name(Names::Locks), "\"redis\"");
const LIBRARY: Key = optional("library", Value::Name(Names::Locks), "\"redisson\"");
const STORAGE: Key = optional("storage", Value::Line, "\"postgres\"");
const SEPARATE: Key = optional("separate_storage", Value::Flag, "true");
const WORKLOAD: Key = optional("workload", Value::Name(Names::Workloads), "\"ledger\"");
const FENCE: Key = optional("fence", Value::Name(Names::Fences), "\"version\"");
const REQUIREMENTS: Key = optional("requirements", Value::Parameters, "{ max_outage = \"1min\" }");
const MAX_OUTAGE: Key = optional("max_outage", Value::Line, "\"1min\"");
const ACCEPTS_LOSS: Key = optional("accept_server_loss", Value::Flag, "true");
/// The keys of the table `[requirements]`.
const REQUIREMENT_KEYS: [&str; 2] = [MAX_OUTAGE.name, ACCEPTS_LOSS.name];
const KEYS: [Key; 9] =
    [FORMAT_KEY, LOCK, LIBRARY, STORAGE, SEPARATE, WORKLOAD, FENCE, keys::PARAMETERS, REQUIREMENTS];

/// The most keys in a table, and bytes in a key or string. Suggesting a correction for more would take seconds.
const SIZE_MAX: usize = 256;

const TEMPLATE_HINT: &str = "`fencepost review --library redisson --print` prints one to start from";

impl Design {
    /// Reads a design file, or stdin for `-`.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or is not a valid design.
    pub fn load(path: &str) -> Result<Design, LoadError> {
        builtin::refuse_directory(path)?;
        let (label, text) = load::read_argument(path)?;
        Ok(Design::parse(label, &text)?)
    }

    /// Parses a design file. `label` names the text in messages, and is usually its path.
    ///
    /// # Errors
    /// Anything that is unknown or would have no effect is an error, because it would weaken the gate silently.
    pub fn parse(label: &str, text: &str) -> Result<Design, ScenarioError> {
        let table = fencepost_input::section::table(label, text)?;
        let mut reader = Reader::new(text);
        match document(&mut reader, table.get_ref()) {
            Some(design) if reader.problems.is_empty() => {
                Ok(Design { file: Some(escape::name(label)), ..design })
            }
            _ => Err(ScenarioError::new(label, text, reader.problems)),
        }
    }

    /// Returns the design as a file that [`Design::parse`] reads.
    pub fn text(&self) -> String {
        let (row, quoted) = (self.row, |text: &str| toml::Value::String(text.to_owned()));
        let subject = if Library::of(row.lock).is_some() { LIBRARY } else { LOCK };
        let mut lines = vec![
            "# Check this design with `fencepost review FILE`, which exits with 0 only if it passes."
                .to_owned(),
            FORMAT_KEY.line(),
            format!("{} = {}", subject.name, quoted(row.lock.name)),
            match self.storage {
                Some(storage) if self.is_separate => {
                    format!("storage = {}\n{}", quoted(storage.name()), SEPARATE.line())
                }
                Some(storage) => format!("storage = {}", quoted(storage.name())),
                None => format!("# {}", STORAGE.line()),
            },
            format!("workload = {}", quoted(row.workload.name)),
            format!("# The storage {}.", fence::info(row.fence).summary),
            format!("fence = {}", quoted(fence_name(row.fence))),
            "\n[parameters]".to_owned(),
        ];
        let line = |parameter: &Parameter| format!("{} = {}", parameter.name, parameter.literal());
        lines.extend(overrides(&self.scenario).map(line));
        let lease = self.parameters().get("lease").filter(|_| catalogue::behaviour::has_lease(row.lock));
        let defaults = lease
            .into_iter()
            .chain(self.parameters().get("work"))
            .filter(|parameter| !self.sets(&parameter.name));
        lines.extend(defaults.map(|parameter| format!("# {}", line(parameter))));
        lines.push("\n[requirements]".to_owned());
        lines.push(match self.max_outage_ns {
            Some(ns) => format!("max_outage = {}", quoted(&written_duration(ns as i64))),
            None => format!("# {}", MAX_OUTAGE.line()),
        });
        lines.extend(self.accepts_server_loss.then(|| ACCEPTS_LOSS.line()));
        lines.join("\n") + "\n"
    }
}

/// Reads a design, and reports each problem to `reader`. A design can be returned even if there are problems.
fn document<'t>(reader: &mut Reader<'t>, table: &'t DeTable<'t>) -> Option<Design> {
    let mut file = Section::new("a design file", key::names(&KEYS), table, 0..0);
    format(reader, &mut file, table)?;
    if let Some(problem) = oversized(table) {
        reader.report(problem);
        return None;
    }
    let [lock, library, storage, separate, workload, fence, parameters, requirements] =
        [LOCK, LIBRARY, STORAGE, SEPARATE, WORKLOAD, FENCE, keys::PARAMETERS, REQUIREMENTS]
            .map(|key| file.take(&key));
    // A key at the top level that belongs in a table is not a misspelling.
    for name in all_known().iter().map(|parameter| parameter.name).chain(REQUIREMENT_KEYS) {
        if let Some((key, _)) = table.get_key_value(name) {
            reader.report(misplaced(name, key.span())?);
            return None;
        }
    }
    file.finish(reader);

    let lock = subject(reader, lock, library);
    let storage = storage.and_then(|entry| {
        let piece = reader.string(&entry, "the name of a storage system")?;
        let storage = piece.text.parse::<Storage>().ok();
        if storage.is_none() {
            reader.unknown(&piece, "storage", &Vec::from_iter(Storage::ALL.iter().map(|known| known.name())));
        }
        Some((storage?, piece.at))
    });
    let separate = separate.filter(|entry| reader.boolean(entry) == Some(true));
    let workload_names = Vec::from_iter(WORKLOADS.iter().map(|workload| workload.name));
    let workload = one_of(reader, workload, &workload_names, catalogue::workload);
    let fence = one_of(reader, fence, &Vec::from_iter(fence_names()), catalogue::fence);
    let settings = settings(reader, parameters.as_ref(), lock);
    let (max_outage_ns, accepted) =
        requirements.map(|entry| read_requirements(reader, &entry)).unwrap_or_default();
    let (lock, (scenario, spans)) = lock.zip(settings).filter(|_| reader.problems.is_empty())?;

    let name = |piece: &Piece<'_>| piece.text.to_owned();
    let has_implied_workload = workload.is_none();
    let implied = default_workload(&scenario, &[lock], storage.as_ref().map(|(storage, _)| *storage));
    let filter = RowFilter {
        locks: vec![lock.name.to_owned()],
        fences: vec![fence.as_ref().map_or(fence_name(FenceMode::Off).to_owned(), name)],
        workloads: Vec::from_iter(workload.as_ref().map(name).or(implied.map(str::to_owned))),
        ..RowFilter::default()
    };
    let at_fence = fence.or(workload).map_or(0..0, |piece| piece.at);
    or_report(reader, at_fence.clone(), check_fences(&filter))?;
    let (row, _) = or_report(reader, at_fence, Selection::of(&scenario, &filter))?.rows[0];
    let span_of = |name: &str| spans.iter().find(|(set, _)| *set == name).map_or(0..0, |(_, at)| at.clone());
    for setting in overrides(&scenario) {
        if let Some(why) = why_unsimulated(&scenario, row, setting) {
            let message = format!("`{}` does not apply to {}", setting.name, lock.name);
            let help = "remove it, or change the rest of the design to match";
            reader.report(Problem::new(span_of(&setting.name), message).label(why).help(help));
        }
    }
    if let Err((name, why)) = check_testable(&scenario.parameters) {
        reader.report(Problem::new(span_of(name), why));
    }
    let design = or_report(reader, 0..0, Design::new(&scenario, row))?;
    or_report(reader, span_of("lease"), design.check_lease())?;
    let design = Design { max_outage_ns, has_implied_workload, ..design };
    let design = match accepted {
        Some(at) => or_report(reader, at, design.accepting_server_loss())?,
        None => design,
    };
    let design = match separate {
        Some(entry) => or_report(reader, entry.at, design.with_separate_storage())?,
        None => design,
    };
    match storage {
        Some((storage, at)) => or_report(reader, at, design.with_storage(storage)),
        None => Some(design),
    }
}

/// Returns the first table, key or string that exceeds [`SIZE_MAX`], as a problem.
fn oversized<'t>(table: &'t DeTable<'t>) -> Option<Problem> {
    let problem = |at, what| Some(Problem::new(at, format!("a design file takes at most {SIZE_MAX} {what}")));
    entries(table).into_iter().enumerate().find_map(|(index, entry)| match entry.value {
        _ if index >= SIZE_MAX => problem(entry.key_at, "keys in a table"),
        _ if entry.key.len() > SIZE_MAX => problem(entry.key_at, "bytes in a key"),
        DeValue::String(text) if text.len() > SIZE_MAX => problem(entry.at, "bytes in a string"),
        DeValue::Table(inner) => oversized(inner),
        _ => None,
    })
}

/// Checks the format first, because another kind of file has different keys.
fn format(reader: &mut Reader<'_>, file: &mut Section<'_>, table: &DeTable<'_>) -> Option<()> {
    let problem = match file.take(&FORMAT_KEY) {
        Some(entry) if entry.value.as_str() == Some(FORMAT) => return Some(()),
        entry if table.contains_key(keys::LOCKS.name) && table.contains_key(keys::TITLE.name) => {
            Problem::new(entry.map_or(0..0, |entry| entry.at), "this is a scenario file, not a design")
                .help(format!("run it with `fencepost scenario` or `fencepost suite`\n{TEMPLATE_HINT}"))
        }
        Some(entry) => Problem::new(entry.at, "unsupported format")
            .label(format!("this version reads `{}` only", FORMAT_KEY.line())),
        None => Problem::new(0..0, "a design file needs the key `format`")
            .help(format!("begin the file with `{}`\n{TEMPLATE_HINT}", FORMAT_KEY.line())),
    };
    reader.report(problem);
    None
}

/// Returns the lock that the key `lock` or `library` names. A file must have exactly one of them.
fn subject<'t>(
    reader: &mut Reader<'t>,
    lock: Option<Entry<'t>>,
    library: Option<Entry<'t>>,
) -> Option<&'static LockInfo> {
    let problem = match (lock, library) {
        (Some(entry), None) | (None, Some(entry)) => {
            let piece =
                reader.string(&entry, "one name in quotes; to compare locks, write a file for each")?;
            let lock = catalogue::lock(piece.text);
            if lock.is_none() && entry.key == LIBRARY.name {
                let unknown = |why| format!("unknown library `{}`: {why}", piece.text);
                or_report(reader, piece.at.clone(), library_named(piece.text).map_err(unknown));
            } else if lock.is_none() {
                report_unknown_lock(reader, &piece);
            }
            return lock;
        }
        (Some(_), Some(entry)) => {
            Problem::new(entry.key_at, "a design has a `lock` or a `library`, not both")
                .help("a library brings its own lock, so remove `lock`")
        }
        // The key may be there with a misspelling, which has been reported.
        (None, None) if !reader.problems.is_empty() => return None,
        (None, None) => Problem::new(0..0, "a design file needs the key `library` or `lock`")
            .help(format!("for example: {}", LIBRARY.line())),
    };
    reader.report(problem);
    None
}

/// Reads a name, and reports it if `find` does not know it. `names` are the suggestions.
fn one_of<'t, T>(
    reader: &mut Reader<'t>,
    entry: Option<Entry<'t>>,
    names: &[&str],
    find: fn(&str) -> Option<T>,
) -> Option<Piece<'t>> {
    let entry = entry?;
    let piece = reader.string(&entry, "one name in quotes")?;
    if find(piece.text).is_none() {
        reader.unknown(&piece, entry.key, names);
    }
    Some(piece)
}

/// The name of each parameter in the file, with its span.
type Spans = Vec<(String, Range<usize>)>;

/// Applies `[parameters]` as if each were given with `--set`.
fn settings<'t>(
    reader: &mut Reader<'t>,
    entry: Option<&Entry<'t>>,
    lock: Option<&'static LockInfo>,
) -> Option<(Scenario, Spans)> {
    let (mut scenario, mut spans, locks) = (Design::defaults(), Spans::new(), Vec::from_iter(lock));
    let Some(entry) = entry else { return Some((scenario, spans)) };
    let DeValue::Table(table) = entry.value else {
        reader.wrong_type(entry, "a table, headed `[parameters]`");
        return None;
    };
    let before = reader.problems.len();
    let keys = Vec::from_iter(entries(table).into_iter().map(|entry| entry.key));
    for entry in entries(table) {
        // A key can be a library's own name for a setting, which may stand for several parameters.
        let flags = match own_names::translate(&locks, entry.key, &reader.text[entry.at.clone()]) {
            Some(Ok(_)) if own_names::is_overridden(&locks, entry.key, &keys) => None,
            Some(flags) => or_report(reader, entry.at.clone(), flags),
            None if known(entry.key).is_some() => numbers::parameter(reader, &entry)
                .map(|parameter| vec![format!("{}={}", parameter.name, parameter.written)]),
            None => {
                reader.report(misplaced(entry.key, entry.key_at.clone()).unwrap_or_else(|| {
                    Problem::new(entry.key_at.clone(), format!("there is no parameter `{}`", entry.key))
                        .maybe_help(lock.map(|lock| own_names::settings_for(&[lock], entry.key)))
                }));
                None
            }
        };
        for flag in flags.unwrap_or_default() {
            let name = flag.split('=').next().unwrap_or_default().to_owned();
            if spans.iter().any(|(earlier, _)| *earlier == name) {
                reader.report(
                    Problem::new(entry.key_at.clone(), format!("`{name}` is set twice")).help("remove one"),
                );
            }
            or_report(reader, entry.at.clone(), scenario.set(&flag));
            spans.push((name, entry.key_at.clone()));
        }
    }
    (reader.problems.len() == before).then_some((scenario, spans))
}

/// Says where a key belongs, or returns `None` if it belongs nowhere.
fn misplaced(name: &str, at: Range<usize>) -> Option<Problem> {
    let place = match name {
        _ if REQUIREMENT_KEYS.contains(&name) => "below `[requirements]`",
        _ if KEYS.iter().any(|key| key.name == name) => "above `[parameters]`",
        _ => known(name).map(|_| "below `[parameters]`")?,
    };
    Some(Problem::new(at, format!("`{name}` is in the wrong table")).help(format!("move it {place}")))
}

/// Returns the outage limit in nanoseconds, and the place at which the file accepts the loss of its server.
fn read_requirements<'t>(reader: &mut Reader<'t>, entry: &Entry<'t>) -> (Option<u64>, Option<Range<usize>>) {
    let DeValue::Table(table) = entry.value else {
        reader.wrong_type(entry, "a table, headed `[requirements]`");
        return (None, None);
    };
    let mut section = Section::new("`[requirements]`", REQUIREMENT_KEYS, table, entry.at.clone());
    let [limit, accepted] = [MAX_OUTAGE, ACCEPTS_LOSS].map(|key| section.take(&key));
    let mut strays = entries(table).into_iter().filter(|entry| !REQUIREMENT_KEYS.contains(&entry.key));
    match strays.find_map(|stray| misplaced(stray.key, stray.key_at)) {
        Some(problem) => reader.report(problem),
        None => section.finish(reader),
    }
    let accepted = accepted.filter(|entry| reader.boolean(entry) == Some(true));
    (limit.and_then(|entry| max_outage_ns(reader, &entry)), accepted.map(|entry| entry.key_at))
}

fn max_outage_ns<'t>(reader: &mut Reader<'t>, entry: &Entry<'t>) -> Option<u64> {
    let (_, span, at) = numbers::quantity(reader, entry, Kind::Duration)?;
    if !span.is_single() || span.low <= 0 {
        reader.report(Problem::new(at, "expected one positive duration").help(MAX_OUTAGE.line()));
    }
    u64::try_from(span.low).ok()
}

/// Reports an error whose first line is the cause, and whose other lines are a suggestion.
fn or_report<T>(reader: &mut Reader<'_>, at: Range<usize>, result: Result<T, impl ToString>) -> Option<T> {
    let report = |message: String| match message.split_once('\n') {
        Some((cause, help)) => reader.report(Problem::new(at, cause).help(help)),
        None => reader.report(Problem::new(at, message)),
    };
    result.map_err(|error| error.to_string()).map_err(report).ok()
}
