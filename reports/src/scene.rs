//! Extracts the data of a timeline from a history: each node's ownership, belief, faults and writes within a window.
//!
//! A [`Scene`] has one [`Lane`] for each node that is worth showing, with every interval clipped to the window. It is
//! independent of the format in which it is drawn.

pub mod lanes;

use fencepost_checker::chronicle::Chronicle;
use fencepost_checker::history::{Entry, Event, Header, Nemesis, NodeId, RefuseReason, Value};
use fencepost_checker::{Analysis, Finding};

/// The timeline of part of a run.
#[derive(Clone, Debug)]
pub struct Scene {
    pub from_ns: u64,
    pub to_ns: u64,
    pub lanes: Vec<Lane>,
    /// The intervals with more than one holder.
    pub overlaps: Vec<Span>,
    /// An outage to point out. It can extend beyond the window.
    pub outage: Option<Span>,
    /// Whether the history can show who owned the lock.
    pub has_owners: bool,
}

/// A time interval.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    pub from_ns: u64,
    pub to_ns: u64,
}

/// The timeline of one node.
#[derive(Clone, Debug, Default)]
pub struct Lane {
    pub name: String,
    pub kind: Kind,
    /// The intervals in which it believed that it held the lock.
    pub believed: Vec<Span>,
    /// The intervals in which it owned the lock according to the service, each with its token.
    pub owned: Vec<(Span, Option<u64>)>,
    /// The intervals in which it was paused, down or partitioned.
    pub impairments: Vec<(Span, Impairment)>,
    /// The time and size of each clock step, in nanoseconds.
    pub steps: Vec<(u64, i64)>,
    /// The writes that it received, if it is a resource.
    pub writes: Vec<Write>,
    /// The time and client of each read that it served, after `add_reads`.
    pub reads: Vec<(u64, String)>,
    /// The intervals in which it led, with its role, in an interactive timeline.
    pub led: Vec<(Span, &'static str)>,
}

/// The kinds of lane, from top to bottom.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Client,
    #[default]
    Server,
    Resource,
}

/// The way in which a fault disables a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Impairment {
    Paused,
    Down,
    Partitioned,
}

/// A write that reached the resource, or any rejected request.
#[derive(Clone, Debug)]
pub struct Write {
    pub sent_ns: u64,
    /// The time at which the resource handled it.
    pub at_ns: u64,
    /// The name of the sender's lane.
    pub by: String,
    pub token: Option<u64>,
    pub refused: Option<RefuseReason>,
    /// Whether it overwrote or duplicated a debit.
    pub does_harm: bool,
}

impl Scene {
    /// Builds the timeline around `finding`, or of the whole run if it is `None`. `step_times` holds the
    /// times of the story's steps.
    pub fn of(
        header: &Header,
        entries: &[Entry],
        analysis: &Analysis,
        finding: Option<&Finding>,
        step_times: impl Iterator<Item = u64>,
    ) -> Scene {
        let chronicle = Chronicle::of(header, entries);
        let (from_ns, to_ns) = window(&chronicle, analysis, finding, step_times);
        Scene::within(header, entries, analysis, from_ns, to_ns)
    }

    /// Builds the timeline from `from_ns` to `to_ns`.
    pub fn within(
        header: &Header,
        entries: &[Entry],
        analysis: &Analysis,
        from_ns: u64,
        to_ns: u64,
    ) -> Scene {
        let chronicle = Chronicle::of(header, entries);
        // Clips an interval, whose end is `None` if it is still open, to the window.
        let within = |begins_ns: u64, ends_ns: Option<u64>| {
            let span = Span { from_ns: begins_ns.max(from_ns), to_ns: ends_ns.unwrap_or(to_ns).min(to_ns) };
            (span.from_ns < span.to_ns).then_some(span)
        };
        let mut lanes: Vec<Lane> = header.nodes.iter().map(|name| Lane::new(name)).collect();
        add_grants(&mut lanes, header, &chronicle, within);
        add_faults(&mut lanes, entries, within);
        add_writes(&mut lanes, header, entries, &chronicle, from_ns..to_ns);
        for (node, lane) in (0..).zip(&mut lanes) {
            let is_client = header.workers.iter().any(|worker| worker.node == NodeId(node));
            let is_resource = header.resources.iter().any(|resource| resource.name == lane.name);
            lane.kind = match (is_client, is_resource) {
                (true, _) => Kind::Client,
                (_, true) => Kind::Resource,
                _ => Kind::Server,
            };
        }
        // A resource that is stored with the lock lives on the lock's servers, so a fault of the node that bears its
        // name has no effect.
        let is_stored_with_lock = |lane: &Lane| {
            header.resources.iter().any(|resource| resource.with_lock && resource.name == lane.name)
        };
        for lane in lanes.iter_mut().filter(|lane| is_stored_with_lock(lane)) {
            lane.impairments.clear();
            lane.steps.clear();
        }
        // Keep only servers with a fault of their own. A partition is already visible in the other lanes.
        let has_no_own_fault = |lane: &Lane| {
            lane.impairments.iter().all(|(_, impairment)| *impairment == Impairment::Partitioned)
        };
        lanes.retain(|lane| lane.kind != Kind::Server || !has_no_own_fault(lane) || !lane.steps.is_empty());
        lanes.sort_by_key(|lane| lane.kind);
        let overlaps = analysis
            .windows
            .iter()
            .filter_map(|overlap| within(overlap.from_ns, Some(overlap.to_ns)))
            .collect();
        Scene { from_ns, to_ns, lanes, overlaps, outage: None, has_owners: true }
    }
}

impl Lane {
    pub fn new(name: &str) -> Lane {
        Lane { name: name.to_owned(), ..Lane::default() }
    }
}

/// Returns a window from before the finding's older grant until after its anomaly.
fn window(
    chronicle: &Chronicle,
    analysis: &Analysis,
    finding: Option<&Finding>,
    step_times: impl Iterator<Item = u64>,
) -> (u64, u64) {
    let Some(finding) = finding else { return with_margin(0, analysis.end_ns) };
    let grants: Vec<_> = [finding.older, finding.newer]
        .into_iter()
        .flatten()
        .filter_map(|hold| chronicle.grant(hold))
        .collect();
    let begins = grants.iter().flat_map(|grant| {
        let owned = grant.owned.iter().map(|owned| owned.from.time_ns);
        owned.chain(grant.believed.iter().map(|believed| believed.from.time_ns))
    });
    let ends = grants
        .iter()
        .flat_map(|grant| grant.believed.iter().filter_map(|belief| belief.to).map(|(at, _)| at.time_ns));
    // Without two grants to bound the window, include every step of the story.
    let step_times: Vec<u64> = if grants.len() < 2 { step_times.collect() } else { Vec::new() };
    let from_ns =
        begins.chain(step_times.iter().copied()).min().unwrap_or(finding.time_ns).min(finding.time_ns);
    let to_ns = ends.chain(step_times.iter().copied()).max().unwrap_or(finding.time_ns).max(finding.time_ns);
    with_margin(from_ns, to_ns)
}

/// Pads a window, even past the end of the run, so that events at its edges stay visible. Each side gains a twelfth of
/// its length, and at least 1 ms.
pub fn with_margin(from_ns: u64, to_ns: u64) -> (u64, u64) {
    let margin_ns = ((to_ns - from_ns) / 12).max(1_000_000);
    (from_ns.saturating_sub(margin_ns), to_ns + margin_ns)
}

/// Adds each client's beliefs and tenures to its lane. `within` clips an interval to the window.
fn add_grants(
    lanes: &mut [Lane],
    header: &Header,
    chronicle: &Chronicle,
    within: impl Fn(u64, Option<u64>) -> Option<Span>,
) {
    for grant in &chronicle.grants {
        for believed in &grant.believed {
            let node = header.workers[believed.worker.0 as usize].node;
            let span = within(believed.from.time_ns, believed.to.map(|(at, _)| at.time_ns));
            lanes[node.0 as usize].believed.extend(span);
        }
        let Some(worker) = grant.worker else { continue };
        let node = header.workers[worker.0 as usize].node;
        // A grant can be issued again, so each tenure shows the last token before the next one begins.
        let next_starts = grant.owned.iter().skip(1).map(|owned| owned.from.index).chain([u64::MAX]);
        for (owned, next_start) in grant.owned.iter().zip(next_starts) {
            let span = within(owned.from.time_ns, owned.to.map(|(at, _)| at.time_ns));
            lanes[node.0 as usize].owned.extend(span.map(|span| (span, grant.token_before(next_start))));
        }
    }
}

/// The start or end of an impairment.
enum Edge {
    Begins,
    Ends,
}

/// Adds each node's impairments and clock steps to its lane. `within` clips an interval to the window.
fn add_faults(lanes: &mut [Lane], entries: &[Entry], within: impl Fn(u64, Option<u64>) -> Option<Span>) {
    // The impairments that have not ended, each with its start time.
    let mut open: Vec<((NodeId, Impairment), u64)> = Vec::new();
    for entry in entries {
        let Event::Nemesis(nemesis) = &entry.event else { continue };
        let (node, impairment, edge) = match *nemesis {
            Nemesis::Stop { node, .. } | Nemesis::Busy { node } => (node, Impairment::Paused, Edge::Begins),
            Nemesis::Resume { node } | Nemesis::Yield { node } => (node, Impairment::Paused, Edge::Ends),
            Nemesis::Kill { node } | Nemesis::PowerOff { node } | Nemesis::Exit { node } => {
                (node, Impairment::Down, Edge::Begins)
            }
            Nemesis::Restart { node } => (node, Impairment::Down, Edge::Ends),
            Nemesis::Cut { from, .. } => (from, Impairment::Partitioned, Edge::Begins),
            Nemesis::Heal { from, .. } => (from, Impairment::Partitioned, Edge::Ends),
            Nemesis::ClockStep { node, by_ns } => {
                if within(entry.time_ns, Some(entry.time_ns + 1)).is_some() {
                    lanes[node.0 as usize].steps.push((entry.time_ns, by_ns));
                }
                continue;
            }
            _ => continue,
        };
        match (edge, open.iter().position(|(key, _)| *key == (node, impairment))) {
            (Edge::Begins, None) => open.push(((node, impairment), entry.time_ns)),
            (Edge::Ends, Some(index)) => {
                let (_, since_ns) = open.remove(index);
                let span = within(since_ns, Some(entry.time_ns));
                lanes[node.0 as usize].impairments.extend(span.map(|span| (span, impairment)));
            }
            // A partition cuts and heals several links of one node. Only the first of each counts.
            (Edge::Begins, Some(_)) | (Edge::Ends, None) => {}
        }
    }
    for ((node, impairment), since_ns) in open {
        lanes[node.0 as usize].impairments.extend(within(since_ns, None).map(|span| (span, impairment)));
    }
}

/// Adds to each resource's lane the writes that it accepted, and the requests that it rejected, at a time in `shown`.
fn add_writes(
    lanes: &mut [Lane],
    header: &Header,
    entries: &[Entry],
    chronicle: &Chronicle,
    shown: std::ops::Range<u64>,
) {
    let sent = |op, before: usize| {
        let is_match = |entry: &&Entry| matches!(&entry.event, Event::Invoke(invoked) if invoked.op == op);
        entries[..before].iter().rfind(is_match).map(|entry| entry.time_ns)
    };
    for (position, entry) in entries.iter().enumerate().filter(|(_, entry)| shown.contains(&entry.time_ns)) {
        let (resource, op, by, token, refused) = match &entry.event {
            Event::Apply(apply) if matches!(apply.value, Some(Value::Write(_) | Value::Charge(_))) => {
                (apply.resource, apply.op, apply.worker, apply.token, None)
            }
            Event::Refuse(refuse) => {
                (refuse.resource, refuse.op, refuse.worker, refuse.token, Some(refuse.reason))
            }
            _ => continue,
        };
        let name = &header.resources[resource.0 as usize].name;
        let Some(lane) = lanes.iter_mut().find(|lane| lane.name == *name) else { continue };
        let booking = chronicle.bookings.get(&entry.index);
        let does_harm =
            booking.is_some_and(|booking| !booking.gone.is_empty() || booking.settled_by.is_some());
        let sent_ns = sent(op, position).unwrap_or(entry.time_ns).max(shown.start);
        let by = header.nodes[header.workers[by.0 as usize].node.0 as usize].clone();
        lane.writes.push(Write { sent_ns, at_ns: entry.time_ns, by, token, refused, does_harm });
    }
}
