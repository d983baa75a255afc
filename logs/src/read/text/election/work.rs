//! Finds the processes that go on with a leader's work after they have lost the election.
//!
//! A restart or a new candidacy explains some lines after the loss, but not those that only leaders write. A process
//! that competes again at once has not restarted, so it must also keep to what candidates write, apart from the
//! complaints that follow any outage. So must one that says that it has stopped and never competes again, although it may also
//! shut down or idle.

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
    /// It has not led yet.
    Candidate,
    /// It has led since this time, which is unknown if the log starts later.
    Leader(Option<f64>),
    /// Its last hold ended on this line, at this time.
    Former(u64, Option<f64>),
    /// Likewise, and it then competed again without a restart, and without saying that it had stopped.
    Looping(u64, Option<f64>),
    /// Likewise, and it then said that it had stopped, but neither restarted nor competed again.
    Retired(u64, Option<f64>),
}

/// The statement in the program that has written a line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::read::text) struct Kind {
    id: u64,
    /// Whether it reports an error, or is about the election or the connection to the API server.
    is_incidental: bool,
    /// Whether it reports a shutdown, or what an idle process does.
    is_passive: bool,
}

/// Identifies what a line says by the place in the code that klog names, and by the first word after it.
pub(in crate::read::text) fn kind_of(text: &str) -> Kind {
    let place = pattern!(r"[A-Za-z_]+\.go:[0-9]+\]").find(text);
    let message = without_times(&text[place.map_or(0, |it| it.end())..]);
    let mut words = message.split(|it: char| it.is_whitespace() || it == '"');
    let word = words.find(|it| !it.is_empty() && it.chars().all(char::is_alphabetic) && !is_level(it));
    let incidental = pattern!(
        r"(?:reflector|request|streamwatcher|trace)\.go:|(?i:error|failed|new leader|current leader)"
    );
    let passive = pattern!(
        "(?i)stop|shut|clos|exit|terminat|cancel|drain|flush|clean|wait|bye|workers finished|\
         idle|standby|follower|health|readyz|readiness|probe|metrics|serving|watch"
    );
    Kind {
        id: FxBuildHasher.hash_one((place.map(|it| it.as_str()), word)),
        is_incidental: incidental.is_match(text),
        is_passive: passive.is_match(&message),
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
            Role::Leader(since) if since.is_none() || is_well_after(time, since) => &mut of_leaders,
            Role::Leader(_) | Role::Former(..) | Role::Looping(..) | Role::Retired(..) => continue,
        };
        kinds.insert(kind.id);
    }
    let disproves = |(kind, time, role): (Kind, _, _)| {
        let (line, until) = match role {
            Role::Former(line, until) | Role::Looping(line, until) | Role::Retired(line, until)
                if of_leaders.contains(&kind.id) =>
            {
                (line, until)
            }
            Role::Looping(line, until) if !kind.is_incidental => (line, until),
            Role::Retired(line, until) if !kind.is_incidental && !kind.is_passive => (line, until),
            _ => return None,
        };
        (is_well_after(time, until) && !of_candidates.contains(&kind.id)).then_some(line)
    };
    lines().filter_map(disproves).collect()
}

/// Yields the kind and the time of each of a writer's lines that is not about the election, with the writer's role then.
fn with_roles<'e>(
    entries: &'e [Entry],
    ends: &'e Ends,
) -> impl Iterator<Item = (Kind, Option<f64>, Role)> + 'e {
    let first = entries.iter().find(|it| it.kind.is_none());
    let has_led = first.is_some_and(|it| matches!(it.step, Step::Renew | Step::Fail));
    let mut role = if has_led { Role::Leader(None) } else { Role::Candidate };
    let (mut held, mut has_stopped) = (BTreeSet::new(), false);
    let last_candidacy =
        entries.iter().rposition(|it| matches!(it.step, Step::Start | Step::Attempt | Step::Acquire));
    entries.iter().enumerate().filter_map(move |(index, entry)| {
        if let (Step::Acquire | Step::Renew | Step::Fail, Some(lock)) = (entry.step, &entry.lock) {
            held.insert(lock);
            has_stopped = false;
            if !matches!(role, Role::Leader(_)) {
                role = Role::Leader(entry.time);
            }
        }
        if let Some(ended) = ends.locks.get(&entry.line) {
            held.retain(|lock| !ended.contains(lock));
            if held.is_empty() {
                role = Role::Former(entry.line, entry.time);
            }
        }
        has_stopped |= matches!(entry.step, Step::Stop | Step::Exit);
        if let (Role::Former(line, until), Step::Start | Step::Attempt) = (role, entry.step)
            && !has_stopped
            && !is_well_after(entry.time, until)
        {
            role = Role::Looping(line, until);
        }
        if let (Role::Former(line, until), Step::Stop) = (role, entry.step)
            && last_candidacy < Some(index)
        {
            role = Role::Retired(line, until);
        }
        let role = match (role, entry.step) {
            // Another program may have written it.
            (Role::Retired(line, until), Step::Nearby) => Role::Former(line, until),
            _ => role,
        };
        Some((entry.kind?, entry.time, role))
    })
}
