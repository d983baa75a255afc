//! Concludes a pass over the holds: counts the double holders, and states why the count may be too low.
//!
//! A count of zero means something only if the log could have shown an overlap. This one could not:
//!
//! ```text
//! 09:00:00 [a] Obtained lock x
//! 09:00:30 [b] Obtained lock x    a never released, so it may have crashed or may still be working
//! 09:00:33 [b] Dropped lock x
//! ```
//!
//! Each `report_` function looks for one such gap in the [`Tracks`] of `tracker`, and adds it to the
//! assumptions as a blind spot, with the flag that settles it. `evaluate` and `stream` call [`conclude`].

use std::collections::{BTreeMap, BTreeSet};

use fencepost_linear::event::{Event, Name};
use fencepost_linear::models::Locks;

use super::handovers::with_column;
use super::holders::{Hold, Holders, Origin, Overlap, Takeover};
use super::tracker::{InheritedHolds, Tracks};
use super::{reentry, service};
use crate::assumptions::{Assumptions, BlindSpot, Reach, others, quoted};
use crate::names::skeleton;
use crate::options::{Gap, Options};
use crate::read::{Context, Library, REST_OF_NAME, is_header_word, is_positional};

/// Number of lock names that the assumptions list.
const NAMES_MAX: usize = 6;

/// Builds the holders. `events` are those of a history in memory, and are rewritten where holds are nested.
pub(super) fn conclude(
    mut tracks: Tracks,
    rules: Locks,
    events: &mut [Event],
    options: &Options,
    context: &mut Context,
) -> Holders {
    context.similar_names = report_names(&tracks.locks, &mut context.assumptions);
    if options.lock_names.is_none() {
        report_compound_names(&tracks.locks, &mut context.assumptions);
    }
    if tracks.has_repeats && may_reenter(options, context) {
        let nested = reentry::fold(&mut tracks.holds, events);
        tracks.grants -= nested.len() as u64;
        report_reentry(&nested, context);
    }
    report_origins(&tracks, context);
    report_rival_renewal(&tracks, context);
    report_repeated_hour(&tracks.holds, &mut context.assumptions);
    report_fields(&tracks, options, context);
    report_early_grants(&tracks.holds, options, context);
    if options.allows(Gap::UnmatchedReleases) {
        tracks.holds.retain(|hold| hold.origin != Origin::Missing);
    }
    let Tracks { holds, grants, .. } = tracks;
    let (permits, skew_ns) = (rules.permits, options.clock_skew_ns);
    let mut holders = Holders { grants, locks: tracks.locks.len(), permits, skew_ns, ..Holders::default() };
    // An application may log a release late, unless the user has declared the log exact or has given the
    // skew.
    let may_log_late = context.has_instants && options.model.is_none() && skew_ns.is_none();
    let usual_lag_ns = match context.library {
        Some(library) => library.lag_ns(),
        None => service::lag_ns(context).filter(|_| may_log_late).unwrap_or(0),
    };
    // A leader that had said that it stopped may have been idle for a known time before its end.
    let lag_ns = |hold: &Hold| context.idle_ns.get(&hold.until.line).copied().unwrap_or(usual_lag_ns);
    let (mut first, mut takeovers) = (0, Vec::new());
    for holds_of_lock in holds.chunk_by(|a, b| a.lock == b.lock) {
        takeovers.extend(holders.sweep(holds_of_lock, first, rules, lag_ns));
        first += holds_of_lock.len();
    }
    holders.overlaps.sort_by_key(|overlap| holds[overlap.newer].from);
    report_requests(&mut holders.overlaps, context);
    // A holder's unread line cannot hide an overlap, but it may be a release that explains one.
    if !holders.overlaps.is_empty() {
        context.assumptions.report_enclosed();
    }
    // A healthy client-go log may have no hold that ends, because it reports a lost lease but no other end.
    if grants > 0 && !tracks.has_extent && context.library != Some(Library::ClientGo) {
        context.assumptions.blind_spots.push(no_extent(holds.iter().any(|hold| hold.is_released), context));
    } else {
        report_takeovers(&takeovers, &holds, &mut context.assumptions);
    }
    let is_shared = tracks.is_shared || !holders.overlaps.is_empty();
    Holders { is_shared, holds, names: tracks.locks, ..holders }
}

/// Returns `true` if a second acquire by a holder is read as re-entry. An application's lock may be
/// re-entrant, unless the user names a mutex for its model.
pub(super) fn may_reenter(options: &Options, context: &Context) -> bool {
    let is_forbidden = options.model.as_deref().is_some_and(|model| model.ends_with("mutex"));
    options.allows(Gap::Reentry) || (context.has_instants && !is_forbidden && context.library.is_none())
}

/// Names a hold's lock for a message. The lock 0 stands for that of a log which names none.
fn lock_name(hold: &Hold) -> String {
    if hold.lock == Name::Int(0) { "the lock".to_owned() } else { hold.lock.to_string() }
}

fn client(hold: &Hold) -> String {
    format!("Client {}", hold.client)
}

/// Lists the locks if there are several, because a misspelt name hides overlaps. Returns two that look alike.
fn report_names(locks: &[Name], assumptions: &mut Assumptions) -> Option<String> {
    let mut similar: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for name in locks.iter().map(Name::to_string) {
        similar.entry(skeleton(&name)).or_default().push(name);
    }
    similar.values_mut().for_each(|names| names.sort());
    let (alike, other): (Vec<_>, Vec<_>) = similar.into_values().partition(|names| names.len() > 1);
    let pair = alike.first().map(|names| format!("{} and {}", quoted(&names[0]), quoted(&names[1])));
    let mut names = alike.into_iter().chain(other).flatten().map(|name| format!("{name:?}"));
    let listed: Vec<String> = names.by_ref().take(NAMES_MAX).collect();
    if listed.len() > 1 {
        let more = if names.next().is_some() { ", …" } else { "" };
        assumptions.add("locks", format!("each spelling is a separate lock: {}{more}", listed.join(", ")));
    }
    pair
}

/// Reports a name that includes another, as when a pattern has captured `a,b` or `a(token=3)`.
fn report_compound_names(locks: &[Name], assumptions: &mut Assumptions) {
    let names: BTreeSet<String> = locks.iter().map(Name::to_string).collect();
    let found = names.iter().find_map(|name| {
        let mut parts = name.split([',', ';', '(', '[']).filter(|part| part.len() < name.len());
        Some((name, parts.find(|part| names.contains(*part))?))
    });
    let Some((name, part)) = found else { return };
    assumptions.blind_spots.push(BlindSpot {
        gap: None,
        reach: Reach::Holders,
        cause: format!("The lock {} may be or include the lock {}", quoted(name), quoted(part)),
        advice: "Capture only one name, or pass --lock-names exact if they are separate.".to_owned(),
    });
}

/// Makes every overlap a possible one if the lines may be requests. A hold lies between its request and its
/// release, so a log in which those periods do not overlap can still pass.
fn report_requests(overlaps: &mut [Overlap], context: &mut Context) {
    let Some(line) = context.first_request.filter(|_| !overlaps.is_empty()) else { return };
    for overlap in overlaps {
        overlap.is_definite = false;
    }
    context.assumptions.blind_spots.push(BlindSpot {
        gap: None,
        reach: Reach::Holders,
        cause: format!(
            "The acquire on line {line} reads like a request, so a client that seems to hold the lock may have waited or been refused"
        ),
        advice: "Match a line that is written after the grant, or add (?<ok>) to the pattern if this is one.".to_owned(),
    });
}

/// Reports the first hold that was read as re-entry, because it may be that of a second client with the same
/// name.
fn report_reentry(nested: &[Hold], context: &mut Context) {
    let Some(hold) = nested.iter().min_by_key(|hold| hold.from) else { return };
    let (line, more) = (hold.from.line, others(nested.len() as u64));
    context.assumptions.blind_spot(
        Gap::Reentry,
        Reach::Holders,
        format!("{} acquired {} again while it held it, on line {line}{more}", client(hold), lock_name(hold)),
        "Two holders with one name look the same. Pass --allow reentry if the lock is re-entrant, or else tell them apart with --field owner=NAME.",
    );
}

/// Reports the holds without a matching grant: as assumptions if they are from before the log or were passed
/// between threads, and otherwise as a gap.
fn report_origins(tracks: &Tracks, context: &mut Context) {
    if let Some(InheritedHolds { first: hold, count }) = &tracks.inherited {
        let (lock, line, more) = (lock_name(hold), hold.from.line, others(*count));
        let text = format!("{} held {lock} when the log began: line {line}{more}", hold.client);
        context.assumptions.add("start", text);
    }
    if tracks.handovers > 0 {
        let text =
            format!("a thread may release the hold of another in its process, as {} did", tracks.handovers);
        context.assumptions.add("threads", text);
    }
    let missing = || tracks.holds.iter().filter(|hold| hold.origin == Origin::Missing);
    let Some(hold) = missing().min_by_key(|hold| hold.from) else { return };
    let naming = if context.library.is_some() { "," } else { ", name the holder with --field owner=NAME," };
    // The message says only that the operation was logged, because it may have failed.
    let operation = if hold.is_released && hold.from == hold.until { "release" } else { "renewal" };
    let (line, more) = (hold.from.line, others(missing().count() as u64));
    context.assumptions.blind_spot(
        Gap::UnmatchedReleases,
        if context.has_instants { Reach::Verdict } else { Reach::Holders },
        format!(
            "{} logged a {operation} of {} on line {line}{more}, but the log has no grant for that",
            client(hold),
            lock_name(hold)
        ),
        &format!("Add the earlier lines{naming} or pass --allow unmatched-releases if it held nothing."),
    );
}

/// Reports a hold during which the local time went back, so that it lasted an hour longer than its times say.
fn report_repeated_hour(holds: &[Hold], assumptions: &mut Assumptions) {
    let steps = &assumptions.steps_back;
    let step_in = |hold: &Hold| {
        let step = *steps.get(steps.partition_point(|line| *line <= hold.from.line))?;
        (step <= hold.until.line).then_some((hold.from.line, step))
    };
    let Some((granted, step)) = holds.iter().find_map(step_in) else { return };
    assumptions.blind_spots.push(BlindSpot {
        gap: None,
        reach: Reach::Holders,
        cause: format!(
            "The time goes back on line {step}, as when daylight saving time ends, so the hold from line {granted} may have lasted an hour longer"
        ),
        advice: "Log the zone, or pass --order time if the clock did not change.".to_owned(),
    });
}

/// Reports a thread that renews the hold of another, unless the threads also release each other's holds, as a
/// pool's do.
fn report_rival_renewal(tracks: &Tracks, context: &mut Context) {
    let Some(sign) = tracks.rival_renewal.as_ref().filter(|_| tracks.handovers == 0) else { return };
    context.assumptions.blind_spot(
        Gap::Handovers,
        Reach::Holders,
        format!("{} renewed {} on line {} while another thread held it", client(sign), lock_name(sign), sign.from.line),
        "It may be a second holder whose grant is missing. Pass --allow handovers if threads renew each other's holds.",
    );
}

/// Reports the fields that were not read, but may tell clients or locks apart.
fn report_fields(tracks: &Tracks, options: &Options, context: &mut Context) {
    tracks.handover_evidence.report(context);
    // A field that is constant within each hold, and varies between holds, may be the client that the log
    // seems to lack.
    let steady: Vec<String> = tracks.handover_evidence.steady_fields(context).cloned().collect();
    if let Some(name) = steady.first().filter(|_| !tracks.is_shared) {
        let columns = with_column(&context.process_columns, name);
        context
            .assumptions
            .add("clients", format!("all one, unless --field process={columns} tells them apart"));
    }
    // Such a field may also be part of the lock's name, as `tenant` is, or `17` in `lock order 17`.
    // `alternatives` then tries that reading. A library logs the whole name.
    if !context.lock_columns.is_empty() && context.library.is_none() {
        let is_named = |name: &&String| !is_positional(name);
        let qualifier = tracks.handover_evidence.shared_fields(context).find(is_named);
        let qualifier = qualifier.or(steady.iter().find(|name| *name == REST_OF_NAME));
        context.possible_lock =
            qualifier.map(|name| format!("{}+{}", context.lock_columns, name.replace('+', " ")));
    } else if !options.patterns.is_empty()
        && tracks.locks == [Name::Int(0)]
        && context.possible_lock.is_none()
    {
        // A word of the header is the thread or a request, but one of the message may be the lock.
        context.possible_lock = steady.into_iter().rfind(|name| !is_header_word(name));
    }
}

/// Reports a grant of a lock that ShedLock should have kept after the end of a short task. The tasks do not
/// overlap, but the task has run twice, so the instances may not exclude each other at all.
fn report_early_grants(holds: &[Hold], options: &Options, context: &mut Context) {
    // The two lines may be on different clocks, and either may have been written late.
    let margin_ns = options.clock_skew_ns.unwrap_or(0).max(Library::ShedLock.lag_ns());
    let early_ns = |older: &Hold, newer: &Hold| {
        let kept_ns = context
            .kept_ns
            .get(&older.until.line)
            .filter(|_| older.lock == newer.lock && older.until < newer.from)?;
        Some(older.until.time_ns? + kept_ns - newer.from.time_ns?).filter(|early_ns| *early_ns > margin_ns)
    };
    let early: Vec<_> = holds
        .windows(2)
        .filter_map(|pair| Some((&pair[0], &pair[1], early_ns(&pair[0], &pair[1])?)))
        .collect();
    let Some(&(older, newer, ns)) = early.iter().min_by_key(|(_, newer, _)| newer.from) else { return };
    let (lock, more) = (lock_name(older), others(early.len() as u64));
    // Rounded up to a tenth of a second.
    let seconds = (ns as f64 / 1e8).ceil() / 10.0;
    context.assumptions.blind_spots.push(BlindSpot {
        gap: None,
        reach: Reach::Holders,
        cause: format!(
            "{lock} was granted again on line {}{more}, {seconds} s before the time at which line {} says that it will be released, so the task may have run twice",
            newer.from.line, older.until.line
        ),
        advice: "Check that all instances use one lock table, or pass --clock-skew if their clocks can differ that much.".to_owned(),
    });
}

/// Reports the first grant that followed a hold without a release.
fn report_takeovers(takeovers: &[Takeover], holds: &[Hold], assumptions: &mut Assumptions) {
    let Some(first) = takeovers.iter().min_by_key(|takeover| holds[takeover.newer].from) else { return };
    let (older, newer) = (&holds[first.older], &holds[first.newer]);
    let (from, more, next) = (older.from.line, others(takeovers.len() as u64), newer.from.line);
    let reentry =
        if older.client == newer.client { ", or --allow reentry if the lock is re-entrant" } else { "" };
    assumptions.blind_spot(
        Gap::UnreleasedHolds,
        Reach::Holders,
        format!(
            "{} never released its hold of {} from line {from}{more}, which was granted again on line {next}",
            client(older),
            lock_name(older)
        ),
        &format!("It may still have been working. Pass --allow unreleased-holds if it had stopped{reentry}."),
    );
}

/// Returns the blind spot of a log in which no hold has a length.
fn no_extent(has_releases: bool, context: &Context) -> BlindSpot {
    let (cause, advice) = match (has_releases, context.has_spans && !context.has_holds) {
        (true, _) => (
            "Every hold begins and ends at one timestamp, so no two could overlap",
            "Log finer timestamps, or name a finer column with --field.",
        ),
        (false, true) => (
            "No hold ends in this log, so no two could overlap",
            "Log the releases, or pass --field f= if each record is a whole hold.",
        ),
        (false, false) => (
            "No hold ends in this log, so no two could overlap",
            "Log the releases, read them with --pattern, or name each hold's length with --field held=NAME.",
        ),
    };
    BlindSpot { gap: None, reach: Reach::Holders, cause: cause.to_owned(), advice: advice.to_owned() }
}
