//! Turns the names in a file's records into processes, owners and locks, for `mapping`.
//!
//! The checkers number their processes. Each distinct name, such as `12221/scheduling-1`, therefore gets a
//! number, and `labels` keeps the name for the report. Two clients that got one number would hide their
//! overlap, so in a merged history the name also includes its file.

use std::sync::Arc;

use fencepost_linear::event::{Name, Process};
use rustc_hash::FxHashMap;

use super::columns::{Columns, Row, Shape};
use super::datum::Datum;
use super::{Context, Library};
use crate::labels::FIRST_NAMED;
use crate::names::{canonical, skeleton};
use crate::options::{Field, LockNames, Options};

/// Number of recent names that are shared between events instead of being copied into each. It bounds the
/// memory of a streamed check.
const SHARED_NAMES_MAX: usize = 4_096;

/// A name of a lock or an owner that events share.
struct SharedName {
    canonical: Arc<str>,
    /// Whether it first appeared as the name of a lock.
    is_lock: bool,
}

/// The names of one file.
pub(super) struct Identities {
    /// The field that identifies the process, unless the file does.
    client: Option<Field>,
    /// The number of columns that the threads of one process have in common, if a hold may pass between
    /// threads.
    thread_position: Option<usize>,
    /// Whether lock names that look alike are one lock, as with `--lock-names loose`.
    is_loose: bool,
    processes: FxHashMap<Box<str>, Process>,
    /// The first thread of each process that has threads.
    first_threads: FxHashMap<String, Process>,
    /// The recent names, by their spelling in the input.
    names: FxHashMap<Box<str>, SharedName>,
}

impl Identities {
    pub(super) fn new(columns: &Columns<'_>, options: &Options, context: &Context) -> Self {
        Identities {
            client: [Field::Process, Field::Owner].into_iter().find(|field| columns.has(*field)),
            thread_position: columns
                .thread_position()
                // A whole hold, or a hold with an owner, needs no thread to match its release.
                .filter(|_| columns.shape != Shape::Hold && !columns.has(Field::Owner))
                // ShedLock logs both ends of a task on the thread that runs it.
                .filter(|_| context.library != Some(Library::ShedLock)),
            is_loose: options.lock_names == Some(LockNames::Loose),
            processes: FxHashMap::default(),
            first_threads: FxHashMap::default(),
            names: FxHashMap::default(),
        }
    }

    /// Returns the process of a record.
    #[inline]
    pub(super) fn process(&mut self, row: &Row<'_>, context: &mut Context) -> Result<Process, String> {
        let Some(field) = self.client else { return Ok(self.process_named("", row, context)) };
        let value = row.get(field).ok_or_else(|| format!("this record has no `{field}`"))?;
        if row.has_part(|part| part.text().is_some_and(is_nemesis)) || value.text().is_some_and(is_nemesis) {
            return Ok(Process::Nemesis);
        }
        // A number from the input is kept, unless another file may reuse it or it needs to be registered as a
        // thread.
        let keeps_numbers = context.labels.files.is_empty() && self.thread_position.is_none();
        Ok(match (row.joined(field, usize::MAX), value.integer(), value.text()) {
            (Some(name), ..) => self.process_named(&name, row, context),
            (_, Some(number), _) if number < FIRST_NAMED && keeps_numbers => Process::Client(number),
            (_, Some(number), _) => self.process_named(&number.to_string(), row, context),
            (_, _, Some(name)) => self.process_named(name, row, context),
            _ => return Err(not_a_name(field, value)),
        })
    }

    /// Returns the process of this name, and numbers it if it is new. An empty name stands for the whole
    /// file.
    fn process_named(&mut self, name: &str, row: &Row<'_>, context: &mut Context) -> Process {
        if let Some(process) = self.processes.get(name) {
            return *process;
        }
        let canonical = canonical(name);
        let process = self.processes.get(&*canonical).copied().unwrap_or_else(|| {
            // Different hosts reuse process numbers and thread names.
            let label = match context.labels.files.last() {
                Some(file) if name.is_empty() => file.clone(),
                Some(file) => format!("{canonical}@{file}"),
                None => canonical.to_string(),
            };
            let process = context.labels.add_process(label.into(), None);
            if let Some(position) = self.thread_position {
                let shared = row.joined(Field::Process, position).unwrap_or_default();
                context.labels.add_thread(process, *self.first_threads.entry(shared).or_insert(process));
            }
            process
        });
        self.processes.extend([name, &canonical].map(|spelling| (spelling.into(), process)));
        process
    }

    /// Reads the name of a lock or an owner.
    #[inline]
    pub(super) fn name(
        &mut self,
        field: Field,
        value: &Datum<'_>,
        context: &mut Context,
    ) -> Result<Name, String> {
        match (value.integer(), value.text()) {
            (Some(number), _) => Ok(Name::Int(number)),
            (_, Some(text)) if field == Field::Lock => Ok(Name::Text(self.lock(text, context))),
            (_, Some(text)) => Ok(Name::Text(self.shared(text, false))),
            _ => Err(not_a_name(field, value)),
        }
    }

    /// Returns the name of a lock. If names are compared loosely, that is the first spelling that looks like
    /// `text`.
    pub(super) fn lock(&mut self, text: &str, context: &mut Context) -> Arc<str> {
        let name = self.shared(text, true);
        if self.is_loose {
            context.lock_spellings.entry(skeleton(&name)).or_insert(name).clone()
        } else {
            name
        }
    }

    /// Returns `true` if a recent record has this lock or owner.
    pub(super) fn knows(&self, name: &str) -> bool {
        self.names.contains_key(name)
    }

    /// Returns `true` if a recent record has this lock.
    pub(super) fn is_lock(&self, name: &str) -> bool {
        self.names.get(name).is_some_and(|name| name.is_lock)
    }

    /// Returns the canonical form of a name, without a new allocation if it is a recent one.
    fn shared(&mut self, text: &str, is_lock: bool) -> Arc<str> {
        if let Some(name) = self.names.get(text) {
            return name.canonical.clone();
        }
        if self.names.len() == SHARED_NAMES_MAX {
            self.names.clear();
        }
        let name =
            self.names.entry(text.into()).or_insert(SharedName { canonical: canonical(text), is_lock });
        name.canonical.clone()
    }
}

/// Returns `true` for Jepsen's name of the process that injects faults.
fn is_nemesis(name: &str) -> bool {
    name.trim_start_matches(':').eq_ignore_ascii_case("nemesis")
}

fn not_a_name(field: Field, value: &Datum<'_>) -> String {
    format!("`{field}` must be a name or an integer, not {value}")
}
