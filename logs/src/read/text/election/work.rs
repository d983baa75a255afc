//! Finds the processes that go on with a leader's work after they have lost the election.
//!
//! The log does not say which lines are a leader's work, so this module compares who writes each kind of
//! line:
//!
//! ```text
//! 09:00:10 a: Reconciled x       written while leading
//! 09:00:20 a: stopped leading    the end that `election` has found
//! 09:00:30 a: Serving metrics    harmless: an idle process may write it
//! 09:00:35 a: Reconciled y       disproves that end, unless a candidate has also written it
//! ```
//!
//! Nothing explains a line that only leaders write, and a line that candidates also write needs no
//! explanation. Any other line depends on what the process has said since its loss: see [`Explanation`].

use std::collections::BTreeSet;
use std::hash::BuildHasher;

use fencepost_input::pattern::pattern;
use rustc_hash::FxBuildHasher;

use super::super::unused::without_times;
use super::{Ends, Entry, Step, is_well_after};
use crate::read::meaning::is_level;

/// The part that a writer plays in the election.
#[derive(Clone, Copy)]
enum Role {
    /// The log does not show whether it has led.
    Unknown,
    /// It is known not to have led yet.
    Candidate,
    /// It has led since this time, which is `None` if the log starts later.
    Leader { since: Option<f64> },
    /// Its last hold ended on this line, at this time.
    Former { end_line: u64, end_time: Option<f64>, explanation: Explanation },
}

/// The state that may explain a former leader's line, if neither leaders nor candidates are known to write
/// it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Explanation {
    /// The process may have restarted, and then it can write anything.
    Restart,
    /// It has stopped leading but runs on, so it may shut down, idle or complain.
    Stop,
    /// It has competed again at once without stopping, so it may only complain about the outage.
    Outage,
}

impl Explanation {
    /// Returns `true` if a process in this state may write such a line without doing a leader's work.
    fn covers(self, kind: Kind) -> bool {
        match self {
            Explanation::Restart => true,
            Explanation::Stop => kind.is_incidental || kind.is_passive,
            Explanation::Outage => kind.is_incidental,
        }
    }
}

/// The statement in the program that has written a line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Kind {
    /// A hash of the place in the code and the first word, which identifies the statement.
    id: u64,
    /// Whether it reports an error, or is about the election or the connection to the API server.
    is_incidental: bool,
    /// Whether it reports a shutdown, or what an idle process does.
    is_passive: bool,
    /// Whether a program may write it when it starts.
    is_startup: bool,
}

/// Identifies the statement that has written a line, by the place in the code that klog names and by the
/// first word after it: `sync.go:42]` and `Reconciled` in `I0304 09:00:10.000000 7 sync.go:42] Reconciled x`.
pub(crate) fn kind_of(text: &str) -> Kind {
    /// Later words describe the object of the line, as in `Deleted a machine after a failed health check`.
    const OPENING_WORDS: usize = 3;
    let place = pattern!(r"[A-Za-z_]+\.go:[0-9]+\]").find(text);
    let message = without_times(&text[place.map_or(0, |place| place.end())..]);
    let words = message.split(|c: char| c.is_whitespace() || c == '"').filter(|word| !is_level(word));
    let first_word = words.clone().find(|word| !word.is_empty() && word.chars().all(char::is_alphabetic));
    let opening =
        words.filter(|word| word.contains(char::is_alphabetic) && !word.contains('=')).take(OPENING_WORDS);
    let opening = opening.collect::<Vec<_>>().join(" ");
    // A line from client-go's own files, `Watch ended with an error`, or `New leader elected: b`. A count
    // such as `errors=0` reports no error.
    let incidental = pattern!(
        r#"(?:leaderelection|reflector|request|streamwatcher|trace)\.go:|(?i:error(?:[^a-z=-]|="|$)|(?:new|current|not|not the) leader|lock is held by)"#
    );
    // `Closed the listener`, `All workers finished`, `GET /healthz 200`. A name such as `metrics-server` does
    // not count.
    let passive = pattern!(
        "(?i)(?:^|[^a-z-])(?:stop|shut|clos|exit|terminat|cancel|drain|flush|clean|wait|(?:good)?bye|workers finished|\
         idle|standby|follower|health|readyz|readiness|probe|metrics|serving|watch)[a-z]*(?:[^a-z-]|$)"
    );
    Kind {
        id: FxBuildHasher.hash_one((place.map(|place| place.as_str()), first_word)),
        // `Failed to list widgets`, but not `Deleted failed pods`.
        is_incidental: incidental.is_match(text)
            || pattern!("(?i)^failed|failed(?:$|:| to| with)").is_match(&opening),
        is_passive: passive.is_match(&opening),
        // `Starting the operator`, `Loaded the configuration`
        is_startup: pattern!("(?i)^(?:start|boot|init|load|version|flag|setup)").is_match(&opening),
    }
}

/// A line that is not about the election, with the role that its writer had then.
struct ProgramLine {
    kind: Kind,
    time: Option<f64>,
    role: Role,
}

/// Returns the lines of the ends after which a writer logged what otherwise only leaders do.
pub(super) fn disproved_ends(writers: &[Vec<Entry>], ends: &Ends) -> Vec<u64> {
    let lines = || writers.iter().flat_map(|entries| with_roles(entries, ends));
    let (mut of_leaders, mut of_candidates) = (BTreeSet::new(), BTreeSet::new());
    for ProgramLine { kind, time, role } in lines() {
        let kinds = match role {
            Role::Candidate => &mut of_candidates,
            // The first candidate wins at once, while it is still starting up, so a leader's first lines do
            // not count.
            Role::Leader { since } if since.is_none() || time.is_none() || is_well_after(time, since) => {
                &mut of_leaders
            }
            Role::Unknown | Role::Leader { .. } | Role::Former { .. } => continue,
        };
        kinds.insert(kind.id);
    }
    let disproves = |ProgramLine { kind, time, role }| {
        let Role::Former { end_line, end_time, explanation } = role else { return None };
        let is_of_leaders = of_leaders.contains(&kind.id);
        let is_suspect = match time {
            Some(_) => is_well_after(time, end_time) && (is_of_leaders || !explanation.covers(kind)),
            // Any other line without a time may be part of a stack trace.
            None => is_of_leaders && !Explanation::Stop.covers(kind),
        };
        (is_suspect && !of_candidates.contains(&kind.id)).then_some(end_line)
    };
    lines().filter_map(disproves).collect()
}

/// Yields each line on which a writer exits after it has said that it stopped, with the nanoseconds since its
/// last work.
///
/// The elector logs `stopped leading` before the program's workers have stopped, so the hold may end at
/// either line.
pub(super) fn idle_times(entries: &[Entry]) -> impl Iterator<Item = (u64, i64)> {
    let mut idle_since = None;
    entries.iter().filter_map(move |entry| {
        let is_work = entry.kind.is_some_and(|kind| !Explanation::Stop.covers(kind));
        match entry.step {
            Step::Stop => idle_since = entry.time,
            Step::Acquire | Step::Renew | Step::Fail => idle_since = None,
            Step::Lost | Step::Exit => {
                let seconds = entry.time? - idle_since.take()?;
                return (seconds > 0.0).then_some((entry.line, (seconds * 1e9) as i64));
            }
            // Work after `stopped leading` shows that the hold lasted at least until then.
            _ if is_work => idle_since = idle_since.and(entry.time),
            _ => {}
        }
        None
    })
}

/// Yields each of a writer's lines that is not about the election, with the writer's role then.
fn with_roles<'e>(entries: &'e [Entry], ends: &'e Ends) -> impl Iterator<Item = ProgramLine> + 'e {
    // The elector's first message shows the role in which the log begins. Leaders and candidates alike report
    // errors of the API server, so those show nothing.
    let first = entries.iter().find(|entry| entry.kind.is_none() && entry.step != Step::Aftermath);
    let mut role = match first.map(|entry| entry.step) {
        Some(Step::Renew | Step::Fail) => Role::Leader { since: None },
        Some(Step::Attempt | Step::Acquire) => Role::Candidate,
        _ => Role::Unknown,
    };
    let start = first.filter(|entry| entry.step == Step::Start);
    let (mut held, mut evidence) = (BTreeSet::new(), Evidence::default());
    let mut candidacies = entries.iter().filter(|entry| is_candidacy(entry)).peekable();
    entries.iter().filter_map(move |entry| {
        // Keeps `candidacies` at the first one after this entry.
        candidacies.next_if(|candidacy| candidacy.line == entry.line);
        if matches!(role, Role::Unknown) && is_candidacy(entry) {
            role = Role::Candidate;
        }
        if let (Step::Acquire | Step::Renew | Step::Fail, Some(lock)) = (entry.step, &entry.lock) {
            held.insert(lock);
            evidence = Evidence::default();
            if !matches!(role, Role::Leader { .. }) {
                role = Role::Leader { since: entry.time };
            }
        }
        if let Some(ended) = ends.locks.get(&entry.line) {
            held.retain(|lock| !ended.contains(lock));
            if held.is_empty() {
                role = Role::Former {
                    end_line: entry.line,
                    end_time: entry.time,
                    explanation: Explanation::Restart,
                };
            }
        }
        evidence.has_stopped |= matches!(entry.step, Step::Stop | Step::Exit);
        evidence.has_exited |= matches!(entry.step, Step::Lost | Step::Exit);
        if let Role::Former { end_time, explanation, .. } = &mut role {
            *explanation = evidence.revise(*explanation, *end_time, entry, candidacies.peek().copied());
        }
        // The start-up before the first candidacy is a candidate's. Any other line before it may be that of
        // an earlier process, which led until it was killed.
        let starts = matches!(role, Role::Unknown) && start.is_some_and(|start| is_starting(entry, start));
        Some(ProgramLine {
            kind: entry.kind?,
            time: entry.time,
            role: if starts { Role::Candidate } else { role },
        })
    })
}

/// Returns `true` if an entry shows that its writer competes for the lease.
fn is_candidacy(entry: &Entry) -> bool {
    matches!(entry.step, Step::Start | Step::Attempt | Step::Acquire)
}

/// Returns `true` if an entry may be part of the start-up that leads to a candidacy.
fn is_starting(entry: &Entry, candidacy: &Entry) -> bool {
    entry.kind.is_some_and(|kind| kind.is_startup) || !is_well_after(candidacy.time, entry.time)
}

/// The evidence on a writer's state since it last led.
#[derive(Default)]
struct Evidence {
    /// Whether it has said that it stopped leading, or that it shuts down.
    has_stopped: bool,
    /// Whether it has logged its exit or a start-up.
    has_exited: bool,
    /// Whether it has competed for the lease again.
    competes: bool,
}

impl Evidence {
    /// Returns the explanation that applies from this entry on, for a hold that ended at `end_time`.
    fn revise(
        &mut self,
        explanation: Explanation,
        end_time: Option<f64>,
        entry: &Entry,
        next_candidacy: Option<&Entry>,
    ) -> Explanation {
        let is_late = is_well_after(entry.time, end_time);
        if self.competes {
            // One process announces only one candidacy for each term, so a second announcement is that of a
            // new process.
            let has_restarted = entry.step == Step::Start && explanation == Explanation::Stop && is_late;
            return if has_restarted { Explanation::Restart } else { explanation };
        }
        if is_candidacy(entry) {
            self.competes = true;
            // A candidacy right after the end leaves no time for a restart.
            if !is_late {
                return if self.has_stopped { Explanation::Stop } else { Explanation::Outage };
            }
        } else if let Some(next) = next_candidacy {
            // A line that belongs to the start-up before the next candidacy shows a restart.
            self.has_exited |= is_late && entry.kind.is_some() && is_starting(entry, next);
        } else {
            // A process that never competes again has not restarted, unless the log ends too soon to show it.
            return if matches!(entry.step, Step::Stop | Step::Exit | Step::Nearby) {
                Explanation::Stop
            } else {
                explanation
            };
        }
        if self.has_exited { Explanation::Restart } else { Explanation::Stop }
    }
}
