//! Finds the processes that go on with a leader's work after they have lost the election.
//!
//! Nothing explains a line that only leaders write, and a line that candidates also write needs no explanation. Any
//! other line depends on what the process has said since its loss: see [`Excuse`].

use std::collections::BTreeSet;
use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;

use super::super::unused::without_times;
use super::{Ends, Entry, Step, is_well_after};
use crate::pattern::pattern;
use crate::read::meaning::is_level;

/// The part that a writer plays in the election.
#[derive(Clone, Copy)]
enum Role {
    /// The log does not show whether it has led.
    Unknown,
    /// It is known not to have led yet.
    Candidate,
    /// It has led since this time, which is unknown if the log starts later.
    Leader(Option<f64>),
    /// Its last hold ended on this line, at this time.
    Former(u64, Option<f64>, Excuse),
}

/// What may explain a former leader's line, if neither leaders nor candidates are known to write it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Excuse {
    /// The process may have restarted, and then it can write anything.
    Restart,
    /// It has stopped leading but runs on, so it may shut down, idle or complain.
    Stop,
    /// It has competed again at once without stopping, so it may only complain about the outage.
    Outage,
}

impl Excuse {
    fn covers(self, kind: Kind) -> bool {
        match self {
            Excuse::Restart => true,
            Excuse::Stop => kind.is_incidental || kind.is_passive,
            Excuse::Outage => kind.is_incidental,
        }
    }
}

/// The statement in the program that has written a line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::read::text) struct Kind {
    id: u64,
    /// Whether it reports an error, or is about the election or the connection to the API server.
    is_incidental: bool,
    /// Whether it reports a shutdown, or what an idle process does.
    is_passive: bool,
    /// Whether a program may write it when it starts.
    is_startup: bool,
}

/// Identifies what a line says by the place in the code that klog names, and by the first word after it.
pub(in crate::read::text) fn kind_of(text: &str) -> Kind {
    let place = pattern!(r"[A-Za-z_]+\.go:[0-9]+\]").find(text);
    let message = without_times(&text[place.map_or(0, |it| it.end())..]);
    let words = message.split(|it: char| it.is_whitespace() || it == '"').filter(|it| !is_level(it));
    let word = words.clone().find(|it| !it.is_empty() && it.chars().all(char::is_alphabetic));
    // Later words describe the object of the line, as in `Deleted a machine after a failed health check`.
    let opening = words.filter(|it| it.contains(char::is_alphabetic) && !it.contains('=')).take(3);
    let opening = Vec::from_iter(opening).join(" ");
    // A count such as `errors=0` reports none.
    let incidental = pattern!(
        r#"(?:leaderelection|reflector|request|streamwatcher|trace)\.go:|(?i:error(?:[^a-z=-]|="|$)|(?:new|current|not|not the) leader|lock is held by)"#
    );
    // A name such as `metrics-server` says nothing about the line.
    let passive = pattern!(
        "(?i)(?:^|[^a-z-])(?:stop|shut|clos|exit|terminat|cancel|drain|flush|clean|wait|(?:good)?bye|workers finished|\
         idle|standby|follower|health|readyz|readiness|probe|metrics|serving|watch)[a-z]*(?:[^a-z-]|$)"
    );
    Kind {
        id: FxBuildHasher.hash_one((place.map(|it| it.as_str()), word)),
        is_incidental: incidental.is_match(text)
            || pattern!("(?i)^failed|failed(?:$|:| to| with)").is_match(&opening),
        is_passive: passive.is_match(&opening),
        is_startup: pattern!("(?i)^(?:start|boot|init|load|version|flag|setup)").is_match(&opening),
    }
}

/// Returns the lines of the ends after which a writer logged what otherwise only leaders do.
pub(super) fn disproved_ends(writers: &[Vec<Entry>], ends: &Ends) -> Vec<u64> {
    let lines = || writers.iter().flat_map(|entries| with_roles(entries, ends));
    let (mut of_leaders, mut of_candidates) = (BTreeSet::new(), BTreeSet::new());
    for (kind, time, role) in lines() {
        let kinds = match role {
            Role::Candidate => &mut of_candidates,
            // The first candidate wins at once, while it is still starting up.
            Role::Leader(since) if since.is_none() || time.is_none() || is_well_after(time, since) => {
                &mut of_leaders
            }
            Role::Unknown | Role::Leader(_) | Role::Former(..) => continue,
        };
        kinds.insert(kind.id);
    }
    let disproves = |(kind, time, role): (Kind, _, _)| {
        let Role::Former(line, until, excuse) = role else { return None };
        let is_of_leaders = of_leaders.contains(&kind.id);
        let is_suspect = match time {
            Some(_) => is_well_after(time, until) && (is_of_leaders || !excuse.covers(kind)),
            // Any other line without a time may be part of a stack trace.
            None => is_of_leaders && !Excuse::Stop.covers(kind),
        };
        (is_suspect && !of_candidates.contains(&kind.id)).then_some(line)
    };
    lines().filter_map(disproves).collect()
}

/// Yields each line on which a writer exits after it has said that it stopped, with the nanoseconds since its last work.
///
/// The elector logs `stopped leading` before the program's workers have stopped, so the hold may end at either line.
pub(super) fn idle_times(entries: &[Entry]) -> impl Iterator<Item = (u64, i64)> {
    let mut idle_since = None;
    entries.iter().filter_map(move |entry| {
        let is_work = entry.kind.is_some_and(|it| !Excuse::Stop.covers(it));
        match entry.step {
            Step::Stop => idle_since = entry.time,
            Step::Acquire | Step::Renew | Step::Fail => idle_since = None,
            Step::Lost | Step::Exit => {
                let seconds = entry.time? - idle_since.take()?;
                return (seconds > 0.0).then_some((entry.line, (seconds * 1e9) as i64));
            }
            _ if is_work => idle_since = idle_since.and(entry.time),
            _ => {}
        }
        None
    })
}

/// Yields the kind and the time of each of a writer's lines that is not about the election, with the writer's role then.
fn with_roles<'e>(
    entries: &'e [Entry],
    ends: &'e Ends,
) -> impl Iterator<Item = (Kind, Option<f64>, Role)> + 'e {
    // Leaders and candidates alike report errors of the API server.
    let first = entries.iter().find(|it| it.kind.is_none() && it.step != Step::Aftermath);
    let mut role = match first.map(|it| it.step) {
        Some(Step::Renew | Step::Fail) => Role::Leader(None),
        Some(Step::Attempt | Step::Acquire) => Role::Candidate,
        _ => Role::Unknown,
    };
    let start = first.filter(|it| it.step == Step::Start);
    let (mut held, mut signs) = (BTreeSet::new(), Signs::default());
    let mut candidacies = entries.iter().filter(|it| is_candidacy(it)).peekable();
    entries.iter().filter_map(move |entry| {
        candidacies.next_if(|it| it.line == entry.line);
        if matches!(role, Role::Unknown) && is_candidacy(entry) {
            role = Role::Candidate;
        }
        if let (Step::Acquire | Step::Renew | Step::Fail, Some(lock)) = (entry.step, &entry.lock) {
            held.insert(lock);
            signs = Signs::default();
            if !matches!(role, Role::Leader(_)) {
                role = Role::Leader(entry.time);
            }
        }
        if let Some(ended) = ends.locks.get(&entry.line) {
            held.retain(|lock| !ended.contains(lock));
            if held.is_empty() {
                role = Role::Former(entry.line, entry.time, Excuse::Restart);
            }
        }
        signs.has_stopped |= matches!(entry.step, Step::Stop | Step::Exit);
        signs.has_exited |= matches!(entry.step, Step::Lost | Step::Exit);
        if let Role::Former(_, until, excuse) = &mut role {
            *excuse = signs.revise(*excuse, *until, entry, candidacies.peek().copied());
        }
        // Any other line before the first candidacy may be that of an earlier process, which led until it was killed.
        let starts = matches!(role, Role::Unknown) && start.is_some_and(|start| is_starting(entry, start));
        Some((entry.kind?, entry.time, if starts { Role::Candidate } else { role }))
    })
}

fn is_candidacy(entry: &Entry) -> bool {
    matches!(entry.step, Step::Start | Step::Attempt | Step::Acquire)
}

/// Returns `true` if an entry may be part of the start-up that leads to a candidacy.
fn is_starting(entry: &Entry, candidacy: &Entry) -> bool {
    entry.kind.is_some_and(|it| it.is_startup) || !is_well_after(candidacy.time, entry.time)
}

/// What a writer has shown of its state since it last led.
#[derive(Default)]
struct Signs {
    has_stopped: bool,
    /// Whether it has logged its exit or a start-up.
    has_exited: bool,
    competes: bool,
}

impl Signs {
    /// Returns the excuse that holds from this entry on, for a hold that ended at `until`.
    fn revise(
        &mut self,
        excuse: Excuse,
        until: Option<f64>,
        entry: &Entry,
        next_candidacy: Option<&Entry>,
    ) -> Excuse {
        let is_late = is_well_after(entry.time, until);
        if self.competes {
            // One process announces only one candidacy for each term.
            let has_restarted = entry.step == Step::Start && excuse == Excuse::Stop && is_late;
            return if has_restarted { Excuse::Restart } else { excuse };
        }
        if is_candidacy(entry) {
            self.competes = true;
            if !is_late {
                return if self.has_stopped { Excuse::Stop } else { Excuse::Outage };
            }
        } else if let Some(next) = next_candidacy {
            self.has_exited |= is_late && entry.kind.is_some() && is_starting(entry, next);
        } else {
            // A process that never competes again has not restarted, unless the log ends too soon to show it.
            return if matches!(entry.step, Step::Stop | Step::Exit | Step::Nearby) {
                Excuse::Stop
            } else {
                excuse
            };
        }
        if self.has_exited { Excuse::Restart } else { Excuse::Stop }
    }
}
