//! The timeline of a history that only its clients recorded. It shows belief and writes, but no ownership.

use fencepost_linear::event::{Kind as EventKind, Name};
use fencepost_linear::operation::Moment;
use fencepost_logs::{Hold, Labels, Report};

use super::{Kind, Lane, Scene, Span, Write, with_margin};

const CLIENTS_MAX: usize = 8;
const NAME_MAX: usize = 24;

impl Scene {
    /// Builds the timeline around the first double holder, and its caption. Returns `None` if there is no double
    /// holder or no timestamp.
    pub(crate) fn recorded(report: &Report) -> Option<(Scene, String)> {
        let holders = report.holders.as_ref()?;
        let definite = || holders.overlaps.iter().filter(|it| it.is_definite);
        let [older, newer] = definite().next().map(|it| [it.older, it.newer])?.map(|it| &holders.holds[it]);
        let date = Labels::date(older.from.time_ns?);
        let origin_ns = if date.is_some() { older.from.time_ns? } else { 0 };
        let time = |at: Moment| at.time_ns.map(|ns| ns.saturating_sub(origin_ns).max(0).unsigned_abs());
        let (first_ns, last_ns) = (time(older.from)?, time(older.until.max(newer.until))?);
        let (from_ns, to_ns) = (first_ns < last_ns).then(|| with_margin(first_ns, last_ns))?;
        let span = |from: Moment, until: Moment| {
            let start_ns = time(from)?;
            let span =
                Span { from_ns: start_ns.max(from_ns), to_ns: time(until)?.max(start_ns + 1).min(to_ns) };
            (span.from_ns < span.to_ns && until.time_ns? >= origin_ns).then_some(span)
        };
        let mut clients = vec![(&older.client, Vec::new()), (&newer.client, Vec::new())];
        clients.dedup();
        for hold in holders.holds.iter().filter(|it| it.lock == older.lock) {
            let Some(span) = span(hold.from, hold.until) else { continue };
            match clients.iter().position(|(client, _)| **client == hold.client) {
                Some(index) => clients[index].1.push(span),
                None if clients.len() < CLIENTS_MAX => clients.push((&hold.client, vec![span])),
                None => {}
            }
        }
        let lane = |(client, believed)| Lane { kind: Kind::Client, believed, ..Lane::new(&name(client)) };
        let mut lanes: Vec<Lane> = clients.into_iter().map(lane).collect();
        let of_lock = |index: usize| Some(&holders.holds[index]).filter(|it: &&Hold| it.lock == older.lock);
        let writes = report.writes.iter().filter(|it| it.outcome == EventKind::Ok).filter_map(|write| {
            let (hold, Span { from_ns: sent_ns, to_ns: at_ns }) =
                (of_lock(write.hold?)?, span(write.invoked, write.completed)?);
            let (by, token) = (name(&hold.client), hold.token.and_then(|it| it.try_into().ok()));
            Some(Write { sent_ns, at_ns, by, token, refused: None, does_harm: write.is_stale == Some(true) })
        });
        let data = Lane { kind: Kind::Resource, writes: writes.collect(), ..Lane::new("data") };
        lanes.extend((!data.writes.is_empty()).then_some(data));
        let overlaps = definite().filter_map(|it| {
            let (older, newer) = (of_lock(it.older)?, of_lock(it.newer)?);
            span(newer.from, older.until.min(newer.until))
        });
        let since = date.map(|date| format!(", from {date}")).unwrap_or_default();
        Some((
            Scene { from_ns, to_ns, lanes, overlaps: overlaps.collect(), outage: None, has_owners: false },
            format!("Timeline of the first double holder{since}"),
        ))
    }
}

/// Shortens a name in the middle: pods differ at the end, and processes at the start.
fn name(client: &Name) -> String {
    let mut letters: Vec<char> = client.to_string().chars().collect();
    if letters.len() > NAME_MAX {
        letters.splice(NAME_MAX / 2 - 1..letters.len() - NAME_MAX / 2, ['…']);
    }
    String::from_iter(letters)
}
