//! Builds a timeline from a history that only its clients recorded, such as a production log.
//!
//! It shows the first double holder, with the clients' beliefs and their writes. It shows no ownership, which only the
//! service knows.

use fencepost_linear::event::{Kind as EventKind, Name};
use fencepost_linear::operation::Moment;
use fencepost_reports::scene::{Kind, Lane, Scene, Span, Write, with_margin};

use crate::{Hold, Labels, Report};

/// The maximum number of client lanes. The two clients of the double holder are always among them.
const CLIENTS_MAX: usize = 8;
/// The maximum length of a lane's name, in characters.
const NAME_MAX: usize = 24;

/// Builds the timeline around the first double holder, and its caption. Returns `None` if there is no double
/// holder or no timestamp.
pub fn scene_of(report: &Report) -> Option<(Scene, String)> {
    let holders = report.holders.as_ref()?;
    // An overlap is definite if no clock skew can explain it.
    let definite = || holders.overlaps.iter().filter(|overlap| overlap.is_definite);
    let first = definite().next()?;
    let (older, newer) = (&holders.holds[first.older], &holders.holds[first.newer]);
    // Calendar times are shown relative to the start of the older hold, whose date is in the caption.
    let date = Labels::date(older.from.time_ns?);
    let origin_ns = if date.is_some() { older.from.time_ns? } else { 0 };
    let time = |at: Moment| at.time_ns.map(|ns| ns.saturating_sub(origin_ns).max(0).unsigned_abs());
    let (first_ns, last_ns) = (time(older.from)?, time(older.until.max(newer.until))?);
    if first_ns >= last_ns {
        return None;
    }
    let (from_ns, to_ns) = with_margin(first_ns, last_ns);
    // Clips an interval to the window. An instant gets a length of 1 ns, so that it is not dropped as empty.
    let span = |from: Moment, until: Moment| {
        let start_ns = time(from)?;
        let span = Span { from_ns: start_ns.max(from_ns), to_ns: time(until)?.max(start_ns + 1).min(to_ns) };
        (span.from_ns < span.to_ns && until.time_ns? >= origin_ns).then_some(span)
    };
    let mut clients = vec![(&older.client, Vec::new()), (&newer.client, Vec::new())];
    clients.dedup();
    for hold in holders.holds.iter().filter(|hold| hold.lock == older.lock) {
        let Some(span) = span(hold.from, hold.until) else { continue };
        let has_room = clients.len() < CLIENTS_MAX;
        match clients.iter_mut().find(|(client, _)| **client == hold.client) {
            Some((_, believed)) => believed.push(span),
            None if has_room => clients.push((&hold.client, vec![span])),
            None => {}
        }
    }
    let lane = |(client, believed)| Lane { kind: Kind::Client, believed, ..Lane::new(&name(client)) };
    let mut lanes: Vec<Lane> = clients.into_iter().map(lane).collect();
    let of_lock = |index: usize| Some(&holders.holds[index]).filter(|hold: &&Hold| hold.lock == older.lock);
    let writes = report.writes.iter().filter(|write| write.outcome == EventKind::Ok).filter_map(|write| {
        let hold = of_lock(write.hold?)?;
        let Span { from_ns: sent_ns, to_ns: at_ns } = span(write.invoked, write.completed)?;
        let (by, token) = (name(&hold.client), hold.token.and_then(|token| token.try_into().ok()));
        Some(Write { sent_ns, at_ns, by, token, refused: None, does_harm: write.is_stale == Some(true) })
    });
    let data = Lane { kind: Kind::Resource, writes: writes.collect(), ..Lane::new("data") };
    lanes.extend((!data.writes.is_empty()).then_some(data));
    let overlaps = definite().filter_map(|overlap| {
        let (older, newer) = (of_lock(overlap.older)?, of_lock(overlap.newer)?);
        span(newer.from, older.until.min(newer.until))
    });
    let since = date.map(|date| format!(", from {date}")).unwrap_or_default();
    Some((
        Scene { from_ns, to_ns, lanes, overlaps: overlaps.collect(), outage: None, has_owners: false },
        format!("Timeline of the first double holder{since}"),
    ))
}

/// Shortens a name in the middle: pods differ at the end, and processes at the start.
fn name(client: &Name) -> String {
    let mut letters: Vec<char> = client.to_string().chars().collect();
    if letters.len() > NAME_MAX {
        letters.splice(NAME_MAX / 2 - 1..letters.len() - NAME_MAX / 2, ['…']);
    }
    String::from_iter(letters)
}
