//! Picks the line of the job's code that has sent a request, from the stacks that were taken while it was held.
//!
//! Both choices come from comparing the stacks of different requests, and neither names a framework:
//!
//! - The *sender* among the threads is the one whose stack is different at the requests before and after. A thread
//!   that only waits, such as a server's main one, has the same stack each time. It can be caught as it wakes to
//!   poll, so frames in the language's library do not count.
//! - The *line* is the sender's innermost one in the job's own files, unless that is a helper: its caller has the
//!   statement's text, or other callers send other statements through it.
//!
//! ```text
//! SELECT …    driver.py:9 < db.py:4 < stock.py:41     stock.py:41
//! UPDATE …    driver.py:9 < db.py:4 < stock.py:43     stock.py:43
//! ```
//!
//! A request gets no line if the evidence fits more than one.

mod origin;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{env, fs};

use self::origin::{Origin, Origins};
use crate::record::Record;
use crate::record::exchange::{Exchange, words_of};
use crate::record::stack::{Frame, Samples, Stack};
use crate::result::Location;

/// The longest line of source code that is quoted. A longer one is left out, since a cut could hide a secret from
/// the redaction.
const SOURCE_MAX: usize = 1_000;

/// The location of each request that has one, by its index in the record.
pub(crate) type Locations = BTreeMap<usize, Location>;

/// A request, and the frames of its sender that are in source files.
struct Call<'c> {
    index: usize,
    fingerprint: &'c str,
    own: Vec<&'c Frame>,
    /// The innermost frame in each installed package, up to the first own frame.
    in_packages: Vec<(Origin, &'c Frame)>,
}

/// Returns the nearest requests of the same instance before and after one, that are of another kind.
pub(crate) fn neighbours(record: &Record, index: usize) -> [Option<&Exchange>; 2] {
    let sent = &record.exchanges[index];
    let is_other =
        |other: &&Exchange| other.instance == sent.instance && other.id.fingerprint != sent.id.fingerprint;
    [record.exchanges[..index].iter().rfind(is_other), record.exchanges[index..].iter().find(is_other)]
}

/// Returns the locations of a run's requests. `directory` is the one in which the job runs.
pub(crate) fn locations_of(record: &Record, samples: &Samples, directory: &Path) -> Locations {
    let mut origins = Origins::new(directory);
    let stacks_at = |sent: &Exchange| samples.get(&(sent.instance, sent.id.clone()));
    let resting = resting_frames(samples, &mut origins);
    let mut calls = Vec::new();
    // A driver inspects the catalogue and commits from lines of its own, and would look like an application.
    let is_work = |sent: &Exchange| {
        !sent.is_of_catalogue && !["commit", "rollback", "sync"].contains(&&*sent.id.fingerprint)
    };
    for (index, sent) in record.exchanges.iter().enumerate().filter(|(_, sent)| is_work(sent)) {
        let others: Vec<_> = neighbours(record, index).into_iter().flatten().filter_map(stacks_at).collect();
        let sender = stacks_at(sent).and_then(|stacks| sender(stacks, &others, &resting, &mut origins));
        calls.extend(sender.map(|stack| Call::new(index, &sent.id.fingerprint, stack, &mut origins)));
    }
    let located = |call: &Call<'_>| {
        let frame = frame_of(call, &calls)?;
        Some((call.index, location(frame, &origins.of(&frame.file))?))
    };
    calls.iter().filter_map(located).collect()
}

/// Returns the frames of a stack that are in the job's own files.
fn own_frames<'s>(stack: &'s Stack, origins: &mut Origins) -> Vec<&'s Frame> {
    stack.iter().filter(|frame| origins.of(&frame.file) == Origin::Own).collect()
}

/// Returns the own frames that some thread has at every request, such as the call that starts a server.
fn resting_frames<'s>(samples: &'s Samples, origins: &mut Origins) -> BTreeSet<Vec<&'s Frame>> {
    let of_threads =
        |stacks: &'s Vec<Stack>| BTreeSet::from_iter(stacks.iter().map(|stack| own_frames(stack, origins)));
    samples.values().map(of_threads).reduce(|common, frames| &common & &frames).unwrap_or_default()
}

/// Returns the stack that has sent a request. `others` are the stacks at its neighbours.
fn sender<'s>(
    stacks: &'s [Stack],
    others: &[&Vec<Stack>],
    resting: &BTreeSet<Vec<&Frame>>,
    origins: &mut Origins,
) -> Option<&'s Stack> {
    if let [only] = stacks {
        // An event loop whose tasks are unknown looks the same at every request.
        return Some(only).filter(|_| others.is_empty() || others.iter().any(|other| !other.contains(only)));
    }
    let mut position = |stack: &Stack| -> Stack {
        stack.iter().filter(|frame| origins.of(&frame.file) != Origin::Runtime).cloned().collect()
    };
    let other_positions: Vec<_> = others.iter().copied().flatten().map(&mut position).collect();
    let has_moved = |stack: &&Stack| !others.is_empty() && !other_positions.contains(&position(stack));
    let mut movers: Vec<&Stack> = stacks.iter().filter(has_moved).collect();
    // The threads of a pool or of a server move too, but not within the job's code.
    if movers.len() > 1 {
        movers.retain(|stack| {
            let own = own_frames(stack, origins);
            !own.is_empty() && !resting.contains(&own)
        });
    }
    let lines: BTreeSet<_> = movers.iter().map(|stack| own_frames(stack, origins).first().copied()).collect();
    movers.first().copied().filter(|_| lines.len() == 1)
}

impl<'c> Call<'c> {
    fn new(index: usize, fingerprint: &'c str, stack: &'c Stack, origins: &mut Origins) -> Call<'c> {
        let mut call = Call { index, fingerprint, own: Vec::new(), in_packages: Vec::new() };
        for frame in stack {
            match origins.of(&frame.file) {
                Origin::Own => call.own.push(frame),
                Origin::Runtime => {}
                package if call.own.is_empty() && call.frame_in(&package).is_none() => {
                    call.in_packages.push((package, frame));
                }
                Origin::Package(_) => {}
            }
        }
        call
    }

    fn frame_in(&self, package: &Origin) -> Option<&'c Frame> {
        self.in_packages.iter().find(|(other, _)| other == package).map(|(_, frame)| *frame)
    }
}

/// Returns the frame to show for a call. `all` has every call of the run.
fn frame_of<'c>(call: &Call<'c>, all: &[Call<'c>]) -> Option<&'c Frame> {
    let kinds = |is_counted: &dyn Fn(&Call<'_>) -> bool| {
        BTreeSet::from_iter(all.iter().filter(|other| is_counted(other)).map(|other| other.fingerprint)).len()
    };
    // If the job's own code is one call that does nearly everything, the application is an installed package.
    let is_driver = call.own.is_empty() || 2 * kinds(&|other| other.own == call.own) > kinds(&|_| true);
    if let Some(frame) = frame_in_application(call, all).filter(|_| is_driver) {
        return Some(frame);
    }
    // A line that leads to all the rest, as in `index.php`, says nothing about a request of the framework.
    let leads_to_all = all.iter().all(|other| other.own.ends_with(&call.own));
    if leads_to_all && all.iter().any(|other| other.own.len() > call.own.len()) {
        return None;
    }
    if let Some(frame) = call.own.iter().find(|frame| has_statement(frame, call.fingerprint)) {
        return Some(frame);
    }
    let is_helper = |depth: usize| {
        all.iter().any(|other| {
            other.fingerprint != call.fingerprint
                && other.own.get(..=depth) == call.own.get(..=depth)
                && other.own != call.own
        })
    };
    let depth = (0..call.own.len()).find(|depth| depth + 1 == call.own.len() || !is_helper(*depth))?;
    Some(call.own[depth])
}

/// Returns `true` if the call at a frame has the first words of a statement as its text.
fn has_statement(frame: &Frame, fingerprint: &str) -> bool {
    const WORDS: usize = 3;
    let text = fs::read_to_string(&frame.file).unwrap_or_default().to_lowercase();
    let mut lines = text.lines().skip(frame.line.saturating_sub(1));
    let first = lines.next().unwrap_or_default();
    // An argument can begin on the next line.
    let second = lines.next().filter(|_| first.matches('(').count() > first.matches(')').count());
    let source: Vec<_> = words_of(first).chain(words_of(second.unwrap_or_default())).collect();
    let opening: Vec<_> = words_of(fingerprint).filter(|word| *word != "begin").take(WORDS).collect();
    source.windows(WORDS).any(|words| words == opening)
}

/// Returns the innermost frame in a package that has a line of its own for most kinds of request. A driver or an
/// ORM sends them all from a few lines.
fn frame_in_application<'c>(call: &Call<'c>, all: &[Call<'c>]) -> Option<&'c Frame> {
    let is_application = |depth: usize, package: &Origin| {
        let uses = all.iter().filter_map(|other| Some((other.fingerprint, other.frame_in(package)?)));
        let (kinds, lines): (BTreeSet<_>, BTreeSet<_>) = uses.unzip();
        // The innermost package is a driver or an ORM. The next may be an ORM, which can have a line for reads and
        // one for writes, and so needs more evidence than those beyond it.
        let lines_min = [usize::MAX, 4, 2][depth.min(2)];
        kinds.len().min(lines.len()) >= lines_min && 2 * lines.len() > kinds.len()
    };
    let mut packages = call.in_packages.iter().enumerate();
    packages.find(|(depth, (package, _))| is_application(*depth, package)).map(|(_, (_, frame))| *frame)
}

/// Reads a frame's line. Returns `None` if the file has no such line, as when it has changed since it was built.
fn location(Frame { file, line, function }: &Frame, origin: &Origin) -> Option<Location> {
    let path = file.canonicalize().ok()?;
    let text = String::from_utf8_lossy(&fs::read(&path).ok()?).into_owned();
    let source = text.lines().nth(line.checked_sub(1)?)?.trim();
    let file = env::current_dir().ok().and_then(|here| path.strip_prefix(here).ok()).unwrap_or(&path);
    let in_package = match origin {
        Origin::Package(package) => package.parent().and_then(|parent| path.strip_prefix(parent).ok()),
        _ => None,
    };
    Some(Location {
        file: file.display().to_string(),
        short_file: in_package.unwrap_or(file).display().to_string(),
        line: *line,
        function: function.clone(),
        source: if source.len() > SOURCE_MAX { String::new() } else { source.to_owned() },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Takes the stacks of each request of one instance, as in `orm:9 db:4 app:41 | app:2`. Only `app` and `db` are
    /// own files, and `std` is the language's library. Returns the line of each request, or `-`.
    fn lines(requests: &[&str]) -> String {
        let scratch = tempfile::tempdir().unwrap();
        let frame = |word: &str| {
            let (name, line) = word.split_once(':').unwrap();
            let folder = match name {
                "app" | "db" => ".",
                "std" => "lib/python3",
                _ => "site-packages",
            };
            let file = scratch.path().join(folder).join(name);
            fs::create_dir_all(file.parent().unwrap()).unwrap();
            fs::write(&file, "code\n".repeat(50)).unwrap();
            Frame { file, line: line.parse().unwrap(), function: name.to_owned() }
        };
        let (mut exchanges, mut samples) = (Vec::new(), Samples::new());
        for (index, stacks) in requests.iter().enumerate() {
            let mut sent = Exchange::new(0, (crate::record::exchange::Server::Postgres, 0, 0), &[]);
            (sent.id.fingerprint, sent.is_of_catalogue) = (index.to_string(), false);
            let stacks = stacks.split(" | ").map(|stack| stack.split(' ').map(frame).collect());
            samples.insert((0, sent.id.clone()), stacks.collect());
            exchanges.push(sent);
        }
        let record =
            Record { exchanges, instances: Vec::new(), faults: Vec::new(), state: Default::default() };
        let found = locations_of(&record, &samples, scratch.path());
        let shown = |index| {
            found.get(&index).map_or("-".to_owned(), |at: &Location| format!("{}:{}", at.function, at.line))
        };
        Vec::from_iter((0..requests.len()).map(shown)).join(" ")
    }

    #[test]
    fn a_thread_that_only_waits_is_not_the_sender() {
        assert_eq!(lines(&["app:2 | orm:9 app:41", "app:2 | orm:9 app:43"]), "app:41 app:43");
        assert_eq!(lines(&["app:2 | orm:9 web:5", "app:2 | orm:9 app:43"]), "- app:43");
    }

    #[test]
    fn a_main_thread_that_wakes_to_poll_is_not_the_sender() {
        // The main thread is elsewhere at the second of three requests.
        let with_main_thread_at = |awake: &str, application: &str| {
            let requests = [("std:1 web:3", 1), (awake, 2), ("std:1 web:3", 3)]
                .map(|(main, line)| format!("{main} app:9 | driver:7 orm:9 {application}:{line} web:5"));
            lines(&requests.each_ref().map(String::as_str))
        };
        assert_eq!(with_main_thread_at("std:2 web:3", "app"), "app:1 app:2 app:3");
        assert_eq!(with_main_thread_at("web:4", "app"), "app:1 app:2 app:3");
        assert_eq!(with_main_thread_at("std:2 web:3", "shop"), "shop:1 shop:2 shop:3");
        // Both threads move within packages, so either could be the sender.
        assert_eq!(with_main_thread_at("web:4", "shop"), "- - -");
    }

    #[test]
    fn a_sender_is_told_from_a_pool_even_if_one_helper_sends_everything() {
        assert_eq!(lines(&["pool:1 | orm:9 db:4 app:41", "pool:2 | orm:9 db:4 app:43"]), "app:41 app:43");
    }

    #[test]
    fn two_threads_that_move_give_no_line() {
        assert_eq!(lines(&["app:2 | orm:9 app:41", "app:3 | orm:9 app:43"]), "- -");
    }

    #[test]
    fn a_thread_that_never_moves_gives_no_line() {
        assert_eq!(lines(&["loop:7 app:2", "loop:7 app:2"]), "- -");
    }

    #[test]
    fn a_helper_is_skipped_but_not_a_line_that_sends_two_statements() {
        assert_eq!(lines(&["orm:9 db:4 app:41", "orm:9 db:4 app:43"]), "app:41 app:43");
        assert_eq!(lines(&["orm:8 db:4 app:41", "orm:9 db:4 app:41"]), "db:4 db:4");
    }

    #[test]
    fn a_call_has_a_statement_on_its_own_line_or_as_an_argument_on_the_next() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "run(sql)\none('SELECT id, n FROM t')\none(\n'select id, n from t')").unwrap();
        let has = |line| {
            has_statement(
                &Frame { file: file.path().into(), line, function: String::new() },
                "select id , n from t",
            )
        };
        assert_eq!([1, 2, 3].map(has), [false, true, true]);
    }

    #[test]
    fn the_entry_point_is_not_the_line_of_a_middleware() {
        assert_eq!(lines(&["orm:9 web:5 app:2", "orm:9 app:41 web:6 app:2"]), "- app:41");
    }

    #[test]
    fn an_installed_application_is_told_from_its_orm() {
        let requests = [1, 2, 3].map(|line| format!("driver:7 orm:9 shop:{line} web:5 app:2"));
        assert_eq!(lines(&requests.each_ref().map(String::as_str)), "shop:1 shop:2 shop:3");
        assert_eq!(lines(&["driver:7 orm:8 app:2", "driver:7 orm:9 app:2"]), "app:2 app:2");
    }
}
