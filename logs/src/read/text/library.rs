//! Reads the messages of client-go's leader election and of ShedLock, which need no `--pattern`.
//!
//! ```text
//! I0304 09:00:00.000000 7 l.go:1] successfully acquired lease ns/x          f=acquired lock=ns/x pid=7
//! 09:00:00 [a] Locked 'job', lock will be held at most until …              f=acquired lock=job thread=a
//! 09:00:30 [a] Task finished, lock 'job' released                           f=released lock=job thread=a
//! ```
//!
//! ShedLock logs both ends of a hold, so each line is read by itself. client-go logs no release. For its
//! logs, [`ends`] first collects each process's lines for `election`, which decides where each hold ends, and
//! [`read`] then turns those lines into releases.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

use aho_corasick::AhoCorasick;
use fencepost_input::pattern::pattern;
use fencepost_input::source::Source;

use super::election::{Ends, Entry, Kind, Step, kind_of};
use super::frame::{Frame, unwrap};
use super::line::Line;
use super::{Annotated, Fields, Reading, UNRELATED, monitor};
use crate::assumptions::Assumptions;
use crate::error::Result;
use crate::options::{Options, TimeSource};
use crate::read::datum::{Datum, lookup};
use crate::read::meaning::{Part, is_level, is_requested};
use crate::read::{CONTINUE, LAG_NS, STOP};

/// Software whose own log shows when its clients hold a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Library {
    ClientGo,
    ShedLock,
    Redis,
}

/// The library of a message, the text before the lock's name, the text that must follow the name, and the meaning.
type Wording = (Library, &'static str, &'static str, Step);

/// The known messages. The first that matches applies, so `already locked '` precedes `locked '`.
const MESSAGES: &[Wording] = &[
    (Library::ClientGo, "attempting to acquire leader lease", "", Step::Start),
    (Library::ClientGo, "successfully acquired lease", "", Step::Acquire),
    (Library::ClientGo, "successfully renewed lease", "", Step::Renew),
    // A release on shutdown is not logged, unless it fails.
    (Library::ClientGo, "failed to renew lease", "", Step::Fail),
    // The message goes on with `lock` or `lease`.
    (Library::ClientGo, "failed to release l", "", Step::FailedRelease),
    (Library::ClientGo, "failed to acquire lease", "", Step::Attempt),
    (Library::ClientGo, "leaderelection lost", "", Step::Lost),
    (Library::ClientGo, "leader election lost", "", Step::Lost),
    // kube-scheduler and controller-runtime, when they shut down.
    (Library::ClientGo, "requested to terminate, exiting", "", Step::Exit),
    (Library::ClientGo, "wait completed, proceeding to shutdown the manager", "", Step::Exit),
    (Library::ShedLock, "task finished, lock '", "' ", Step::Release),
    (Library::ShedLock, "already locked '", "'", Step::Attempt),
    (Library::ShedLock, "not executing '", "'. It", Step::Attempt),
    (Library::ShedLock, "locked '", "', lock will be held", Step::Acquire),
];

/// The errors that an elector may log while it tries to release its lease after a failed renewal.
const AFTERMATHS: &[&str] = &["error retrieving resource lock", "error retrieving lease lock"];

/// The words with which programs report that they have stopped leading.
const STOPS: &[&str] = &[
    "stopped leading",
    "leader lost",
    "leadership lost",
    "lost leader",
    "lost the leader",
    "lost lease",
    "no longer the leader",
    "no longer leader",
];

/// The field and the name that stand for the writer of a line that names none.
const ONLY_PROCESS: &str = "process";

/// A message that was found in a line.
struct Message<'l> {
    library: Library,
    step: Step,
    /// The text before the message.
    header: &'l str,
    /// The text after its fixed words, which includes the name of the lock.
    tail: &'l str,
    lock: Option<&'l str>,
}

impl<'l> Message<'l> {
    /// Finds the first known message that a text contains, in any letter case.
    fn find(text: &'l str) -> Option<Self> {
        // One search for all messages, because every line of a log is tried several times.
        static KNOWN: LazyLock<(Vec<Wording>, AhoCorasick)> = LazyLock::new(|| {
            let aftermaths = AFTERMATHS.iter().map(|text| (Library::ClientGo, *text, "", Step::Aftermath));
            let stops = STOPS.iter().map(|text| (Library::ClientGo, *text, "", Step::Stop));
            let all = Vec::from_iter(MESSAGES.iter().copied().chain(aftermaths).chain(stops));
            let search =
                AhoCorasick::builder().ascii_case_insensitive(true).build(all.iter().map(|known| known.1));
            (all, search.expect("the messages are few"))
        });
        let (all, search) = &*KNOWN;
        let mut found = Vec::from_iter(
            search.find_overlapping_iter(text).map(|found| (found.pattern().as_usize(), found.start())),
        );
        found.sort_unstable();
        found.dedup_by_key(|(index, _)| *index);
        found.into_iter().find_map(|(index, at)| {
            let (library, before, after, step) = all[index];
            let rest = &text[at + before.len()..];
            let lock = if library == Library::ClientGo {
                lease(rest)
            } else {
                Some(rest.split_once(after).map(|(name, _)| name)?)
            };
            Some(Message { library, step, header: &text[..at], tail: rest, lock })
        })
    }

    /// Finds the message of a line, whose JSON fields may have parts of it.
    fn of(line: &'l Line<'_>) -> Option<Self> {
        // The field `error` may hold the reason for the exit:
        // `{"msg":"problem","error":"leader election lost"}`.
        let in_error = || {
            Message::find(lookup(&line.json, "error")?.text()?).filter(|message| message.step == Step::Lost)
        };
        let message = Message::find(&line.message).or_else(in_error)?;
        // Logback's `message` is a template such as `Locked '{}', …`, with `{}` for the name.
        let lock = message.lock.filter(|name| *name != "{}").or_else(|| lookup(&line.json, "lock")?.text());
        Some(Message { lock, ..message })
    }

    /// Returns `true` for `leader lost: web-1`, but not for `partition 3 lost leader` or `leader lost for partition 3`.
    fn stands_alone(&self) -> bool {
        let header = self.header.trim_end_matches([' ', '"']);
        let opens = header.is_empty()
            || header.ends_with([']', '=', '\t'])
            || header.rsplit(' ').next().is_some_and(is_level);
        opens && (self.lock.is_some() || pattern!(r#"^(?:ship)?(?:$|[:".!,\t]| \w+=)"#).is_match(self.tail))
    }

    /// Returns `fields`, which name the writer, and the others of the line apart from its time, operation and lock.
    fn named_fields<'f>(
        &self,
        mut fields: Fields<'f>,
        line: &'f Line<'_>,
        options: &Options,
    ) -> Annotated<'f> {
        let Annotated { fields: mut others, annotations } =
            line.other_fields(self.header, self.tail, None, options);
        others.retain(|(name, _)| fields.iter().all(|(known, _)| known != name));
        fields.extend(others);
        Annotated { fields, annotations }
    }

    /// Returns the [`Message::named_fields`], after a placeholder for the writer if the line names none.
    fn fields<'f>(&self, line: &'f Line<'_>, options: &Options) -> Annotated<'f> {
        let writer = self.writer(line);
        let unnamed = writer.is_empty().then(|| (ONLY_PROCESS.into(), ONLY_PROCESS.into()));
        let Annotated { fields, annotations } = self.named_fields(writer, line, options);
        Annotated { fields: unnamed.into_iter().chain(fields).collect(), annotations }
    }

    /// Returns the fields that identify the holder.
    fn writer<'f>(&self, line: &'f Line<'_>) -> Fields<'f> {
        let mut fields = line.writer(self.header);
        if self.library == Library::ClientGo {
            // The process is the leader, and any of its goroutines may log the end.
            fields.retain(|(name, _)| Part::of(&name.plain()) != Some(Part::Thread));
        }
        fields
    }
}

/// Finds the name of a lease in the text after a message. Up to client-go 0.34 it comes next, as in
/// `acquired lease ns/x`. Later versions put it in a field, as in `acquired lease" lock="ns/x"`.
fn lease(rest: &str) -> Option<&str> {
    let keyed =
        ["lock=", "\"lock\":"].into_iter().find_map(|key| rest.split_once(key)).map(|(_, value)| value);
    let name = keyed
        .or(rest.strip_prefix(' '))?
        .trim_start_matches([' ', '"'])
        .split([' ', '"', ':', '\t', ',', ';', '|'])
        .next()?;
    // The name of a lease includes its namespace.
    Some(name.trim_end_matches('.')).filter(|name| name.contains('/'))
}

impl Library {
    /// Returns the library that a line is certain to come from.
    pub(super) fn of(text: &str) -> Option<Library> {
        // Any program may write `stopped leading`, so no such message counts. The others must name their
        // lock. In JSON the name may be in another field, so a text that is no longer than the longest bare
        // message counts too.
        let is_certain = |message: &Message<'_>| {
            let is_bare =
                || message.header.is_empty() && text.len() <= "attempting to acquire leader lease...".len();
            !matches!(
                message.step,
                Step::Lost | Step::Exit | Step::Aftermath | Step::FailedRelease | Step::Stop
            ) && (message.lock.is_some() || is_bare())
        };
        let library = Message::find(text).filter(is_certain).map(|message| message.library);
        library.or_else(|| monitor::is_command(text).then_some(Library::Redis))
    }

    /// Returns how long after a release its message may be written. A library that unlocks first and logs
    /// afterwards needs this margin, or a quick handover would look like an overlap.
    pub(crate) fn lag_ns(self) -> i64 {
        match self {
            Library::ShedLock => LAG_NS,
            // A leader reports its end while it still runs, and the server logs a release as it applies it.
            Library::ClientGo | Library::Redis => 0,
        }
    }
}

impl fmt::Display for Library {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Library::ClientGo => "client-go leader election log",
            Library::ShedLock => "ShedLock debug log",
            Library::Redis => "Redis MONITOR output",
        })
    }
}

/// Reads a whole file to find the lines at which its leaders stop.
pub(super) fn ends(source: &Source<'_>, options: &Options) -> Result<Ends> {
    // If no leader reports an end, no other line can disprove one, and those lines need not be taken apart.
    // This first pass finds out whether one does.
    let is_end = &mut |_, frame: &Frame| {
        let step = Message::find(&frame.text).map(|message| message.step);
        if matches!(step, Some(Step::Fail | Step::Stop | Step::Lost | Step::Exit)) { STOP } else { CONTINUE }
    };
    let has_end = unwrap(source.open()?, &mut Assumptions::default(), is_end)?.is_break();
    let mut writers = Writers::default();
    let _ = unwrap(source.open()?, &mut Assumptions::default(), &mut |number, frame| {
        let line = Line::of(frame);
        let other = || Message {
            library: Library::ClientGo,
            step: Step::Other,
            header: &line.message,
            tail: "",
            lock: None,
        };
        let message =
            Message::of(&line).filter(|message| message.library == Library::ClientGo).unwrap_or_else(other);
        if message.step != Step::Other || has_end {
            writers.add(number, &line, &message, options);
        }
        CONTINUE
    })?;
    let entries = writers.all.into_values().map(|writer| writer.entries);
    Ok(Ends { electors: writers.electors, ..Ends::of(entries.collect()) })
}

/// The lines of a file, by the names of their writer.
#[derive(Default)]
struct Writers {
    all: BTreeMap<Vec<String>, Writer>,
    /// See [`Ends::electors`].
    electors: BTreeMap<u64, Vec<(String, String)>>,
}

/// One process of a client-go log.
#[derive(Default)]
struct Writer {
    entries: Vec<Entry>,
    /// The fields that name it, once it has led.
    as_leader: Option<Vec<(String, String)>>,
}

impl Writers {
    /// Adds a line to the entries of its writer.
    fn add(&mut self, number: u64, line: &Line<'_>, message: &Message<'_>, options: &Options) {
        let mut fields = message.writer(line);
        // Only `--field` can make another part of the line a name.
        if !options.fields.is_empty() {
            fields = message.named_fields(fields, line, options).fields;
        }
        let names =
            fields.iter().map(|(field, value)| (field.plain().into_owned(), value.plain().into_owned()));
        let is_name = |field: &str| Part::of(field).is_some() || is_requested(field, options);
        let names: Vec<_> = names.filter(|(field, _)| is_name(field)).collect();
        let mut key: Vec<String> = names.iter().map(|(_, value)| value.clone()).collect();
        let (mut step, lock) = (message.step, message.lock.map(str::to_owned));
        let kind = (step == Step::Other).then(|| kind_of(&line.message));
        let leads = matches!(step, Step::Acquire | Step::Renew | Step::Fail);
        let has_led = leads || self.all.get(&key).is_some_and(|writer| writer.as_leader.is_some());
        // A program may have a second logger, such as zap beside klog, whose lines name the pod but no
        // process ID. They belong to the elector in that pod.
        if !has_led && let Some(elector) = named_in_full(&key, self.all.keys()) {
            // Only a collector's clock is common to both loggers.
            let is_collected = line.frame.time.is_some() && options.time_source != Some(TimeSource::Program);
            match (step, &self.all[elector].as_leader) {
                (Step::Other, _) => (key, step) = (elector.clone(), Step::Nearby),
                // Such a line ends a hold only if the log shows that the elector has led.
                (Step::Lost | Step::Exit, Some(names)) if is_collected => {
                    self.electors.insert(number, names.clone());
                    key = elector.clone();
                }
                _ => {}
            }
        }
        let writer = self.all.entry(key).or_default();
        if leads {
            writer.as_leader = Some(names);
        }
        if make_room(&mut writer.entries, step, lock.as_ref(), kind) {
            let time = line.seconds(options);
            writer.entries.push(Entry {
                line: number,
                time,
                step,
                lock,
                kind,
                stands_alone: message.stands_alone(),
            });
        }
    }
}

/// Returns the writer that has these names and more, such as a process ID, if there is exactly one.
fn named_in_full<'w>(
    names: &[String],
    writers: impl Iterator<Item = &'w Vec<String>>,
) -> Option<&'w Vec<String>> {
    let mut fuller =
        writers.filter(|writer| writer.len() > names.len() && names.iter().all(|name| writer.contains(name)));
    fuller.next().filter(|_| fuller.next().is_none())
}

/// Keeps a writer's entries few, because the whole file's are in memory. May remove an entry that the next
/// one supersedes. Returns `false` if the next one would add nothing.
fn make_room(entries: &mut Vec<Entry>, step: Step, lock: Option<&String>, kind: Option<Kind>) -> bool {
    /// The number of entries that are searched for lines of the same kind. It bounds the work for each line.
    const RECENT: usize = 64;
    if kind.is_none() {
        // At a high verbosity, nearly all messages repeat the one before.
        let repeats = entries.last().is_some_and(|last| last.step == step && last.lock.as_ref() == lock);
        return !(repeats && matches!(step, Step::Renew | Step::Attempt));
    }
    // Between two messages of the elector, the first and the last line of each kind suffice.
    let recent = entries.iter().enumerate().rev().take(RECENT).take_while(|(_, entry)| entry.kind.is_some());
    let mut alike = recent.filter(|(_, entry)| entry.kind == kind).map(|(index, _)| index);
    if let (Some(last), Some(_)) = (alike.next(), alike.next()) {
        entries.remove(last);
    }
    true
}

/// Returns the lock that a library's message names.
pub(super) fn lock<'l>(line: &'l Line<'_>) -> Option<&'l str> {
    Message::of(line)?.lock
}

/// Reads the line of this number. `ends` has the lines at which client-go's leaders stop.
pub(super) fn read<'l>(
    library: Library,
    number: u64,
    line: &'l Line<'_>,
    ends: &Ends,
    options: &Options,
) -> Reading<'l> {
    let ended = ends.locks.get(&number);
    let is_end = ended.is_some() || ends.unnamed.contains(&number);
    // These messages matter only if `election` has chosen them as the end of a hold.
    let is_optional =
        |message: &Message<'_>| matches!(message.step, Step::Aftermath | Step::FailedRelease | Step::Stop);
    let Some(message) = Message::of(line).filter(|message| is_end || !is_optional(message)) else {
        let is_unread = is_unknown_wording(&line.message) || is_other_lock(library, line);
        return if is_unread { Reading::Unread } else { Reading::Ignored(UNRELATED) };
    };
    let (f, locks) = match (ended, message.step, message.lock) {
        (Some(locks), ..) => ("released", locks.clone()),
        _ if ends.unnamed.contains(&number) => return Reading::Unread,
        (_, Step::Lost | Step::Exit, _) => return Reading::Ignored("after the end of a hold"),
        (_, _, None) => return Reading::Unread,
        (_, Step::Acquire, Some(lock)) => ("acquired", vec![lock.to_owned()]),
        // A leader whose renewal has failed still acts as one, until a later line.
        (_, Step::Renew | Step::Fail, Some(lock)) => ("renewed", vec![lock.to_owned()]),
        (_, Step::Release, Some(lock)) => ("released", vec![lock.to_owned()]),
        _ => return Reading::Attempt,
    };
    // A second logger's line does not name the elector in full, so it takes the elector's names and the
    // collector's time.
    let (Annotated { mut fields, mut annotations }, time) = match ends.electors.get(&number) {
        Some(names) => {
            let text = |value: &String| Datum::Text(value.clone().into());
            let fields = names.iter().map(|(name, value)| (text(name), text(value))).collect();
            (Annotated { fields, annotations: None }, line.frame.time.as_ref().map(text))
        }
        None => (message.fields(line, options), line.time(options)),
    };
    fields.extend(time.map(|time| ("time".into(), time)));
    fields.push(("f".into(), f.into()));
    if let Some(idle_ns) = ends.idle_ns.get(&number) {
        annotations.get_or_insert_default().idle_ns = Some(*idle_ns);
    }
    let record = |lock: String| Annotated {
        fields: fields.iter().cloned().chain([("lock".into(), Datum::Text(lock.into()))]).collect(),
        annotations: annotations.clone(),
    };
    let mut records: Vec<Annotated<'_>> = locks.into_iter().map(record).collect();
    // The grant is read, but it also shows that several processes share one name, which is a gap.
    match records.pop_if(|_| ends.impossible.contains(&number)) {
        Some(record) => Reading::Partial(record),
        None => Reading::Records(records),
    }
}

/// Returns `true` for a line of ShedLock's executor in a wording that is not known, such as that before
/// version 2.5.
fn is_unknown_wording(text: &str) -> bool {
    // `ocked ` stands for `Locked ` in either letter case.
    text.contains("lock will be held") || (text.contains("LockingTaskExecutor") && text.contains("ocked "))
}

/// Returns `true` if a line may report an operation on a lock that the library does not manage.
fn is_other_lock(library: Library, line: &Line<'_>) -> bool {
    let own_words: &[&str] = match library {
        // A program that becomes the leader says so in its own words too.
        Library::ClientGo => &["leader", "leading", "feature gate"],
        // Logback abbreviates `net.javacrumbs.shedlock`.
        Library::ShedLock => &["shedlock", "n.j.s."],
        // `monitor` reads these logs.
        Library::Redis => &[],
    };
    let text = line.frame.text.to_ascii_lowercase();
    // The name of a lease includes its namespace.
    let names_other = lookup(&line.json, "lock").is_some_and(|lock| !lock.plain().contains('/'));
    ["lock", "lease", "mutex", "leader"].iter().any(|word| text.contains(word))
        && (names_other || !own_words.iter().any(|word| text.contains(word)))
        && line.suggests_operation(|_| false)
}
