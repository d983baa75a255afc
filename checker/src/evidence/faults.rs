//! A timeline of the faults injected into each node, link and clock.
//!
//! The blame rules query it to find out whether a fault accounts for a holder's lateness or a lease's early end.

use rustc_hash::FxHashSet;

use crate::evidence::moment::Moment;
use crate::history::{Nemesis, NodeId, OpId};

/// A half-open interval of true time. `to_ns` is [`OPEN`] until the interval ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Interval {
    pub(crate) from_ns: u64,
    pub(crate) to_ns: u64,
}

/// The end time of an interval that has not ended.
pub(crate) const OPEN: u64 = u64::MAX;

/// The tolerated drift between healthy clocks, as a divisor: one part in a thousand.
const DRIFT_DIVISOR: u64 = 1_000;

/// The faults of one node, each kind in the order of their start.
#[derive(Clone, Debug, Default)]
struct Node {
    pauses: Vec<Interval>,
    /// Intervals in which a computation starved the node. They do not excuse its workers, since their own
    /// code was running.
    busy: Vec<Interval>,
    /// Intervals in which the process was down.
    deaths: Vec<Interval>,
    /// Partitions, and held messages that name no operation, each with the peer node.
    links: Vec<(NodeId, Interval)>,
    /// Held messages that name an operation, each with its destination. Later requests can queue behind one.
    held: Vec<(NodeId, OpId, Interval)>,
    /// Intervals in which the node's links were slow or unreliable.
    degraded_links: Vec<Interval>,
    /// Intervals in which the node's disk was slow or full, and instants at which an fsync failed.
    degraded_disk: Vec<Interval>,
    clock: Vec<ClockChange>,
}

/// A step of a node's wall clock, or a change in the rate of its clocks.
#[derive(Clone, Copy, Debug)]
struct ClockChange {
    at_ns: u64,
    /// The size of the step, which is negative if the clock was set back.
    by_ns: i64,
    /// The new rate, or `None` if it is unchanged.
    rate: Option<Rate>,
}

/// The rates at which a node's clocks gain on true time, in parts per million.
#[derive(Clone, Copy, Debug, Default)]
struct Rate {
    wall_ppm: i64,
    monotonic_ppm: i64,
}

/// The faults of a history so far.
#[derive(Debug)]
pub(crate) struct Faults {
    nodes: Vec<Node>,
    /// Active faults. No round trip counts as healthy while there are any.
    open: Vec<ActiveFault>,
    /// Operations whose message was held.
    held: FxHashSet<OpId>,
    /// The moment at which a fault last began or ended.
    last: Option<Moment>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ActiveFault {
    Stop(NodeId),
    Busy(NodeId),
    Cut(NodeId, NodeId),
    Message(NodeId, NodeId, Option<OpId>),
    Links(NodeId),
    Disk(NodeId),
}

impl Interval {
    /// Returns `true` if the interval shares an instant with `from_ns..=to_ns`.
    fn touches(self, from_ns: u64, to_ns: u64) -> bool {
        self.from_ns <= to_ns && from_ns < self.to_ns
    }

    fn contains(self, time_ns: u64) -> bool {
        self.from_ns <= time_ns && time_ns < self.to_ns
    }
}

impl Node {
    /// Returns the intervals in which the node was unresponsive.
    fn outages(&self) -> impl Iterator<Item = &Vec<Interval>> {
        [&self.pauses, &self.busy, &self.deaths].into_iter()
    }
}

impl Faults {
    pub(crate) fn new(nodes: usize) -> Self {
        Faults {
            nodes: vec![Node::default(); nodes],
            open: Vec::new(),
            held: FxHashSet::default(),
            last: None,
        }
    }

    pub(crate) fn push(&mut self, fault: &Nemesis, at: Moment) {
        let now_ns = at.time_ns;
        self.last = Some(at);
        match *fault {
            Nemesis::Stop { node, .. } => {
                if !self.is_paused(node) {
                    self.open.push(ActiveFault::Stop(node));
                    self.change(node, |node| begin(&mut node.pauses, now_ns));
                }
            }
            // A pause ends on resumption or, below, when the process dies and counts as down instead.
            Nemesis::Resume { node } => self.end_pause(node, now_ns),
            Nemesis::Busy { node } => {
                self.open.push(ActiveFault::Busy(node));
                self.change(node, |node| begin(&mut node.busy, now_ns));
            }
            Nemesis::Yield { node } => self.end_busy(node, now_ns),
            Nemesis::Exit { node } | Nemesis::Kill { node } | Nemesis::PowerOff { node } => {
                self.end_pause(node, now_ns);
                self.end_busy(node, now_ns);
                if !self.is_down(node) {
                    self.change(node, |node| begin(&mut node.deaths, now_ns));
                }
            }
            Nemesis::Restart { node } => {
                self.end_pause(node, now_ns);
                self.end_busy(node, now_ns);
                self.mark_alive(node, now_ns);
            }
            Nemesis::ClockStep { node, by_ns } => self.change_clock(node, now_ns, by_ns, None),
            Nemesis::ClockRate { node, wall_ppm, monotonic_ppm } => {
                self.change_clock(node, now_ns, 0, Some(Rate { wall_ppm, monotonic_ppm }));
            }
            Nemesis::HoldMessage { from, to, op } => {
                self.open.push(ActiveFault::Message(from, to, op));
                match op {
                    Some(op) => {
                        self.held.insert(op);
                        self.change(from, |node| {
                            node.held.push((to, op, Interval { from_ns: now_ns, to_ns: OPEN }))
                        });
                    }
                    None => self.begin_link(from, to, now_ns),
                }
            }
            Nemesis::DeliverMessage { from, to, op } => {
                self.close(ActiveFault::Message(from, to, op));
                match op {
                    Some(op) => self.change(from, |node| {
                        let message =
                            node.held.iter_mut().rfind(|(peer, held_op, _)| (*peer, *held_op) == (to, op));
                        if let Some((.., held)) = message {
                            held.to_ns = now_ns;
                        }
                    }),
                    None => self.end_link(from, to, now_ns),
                }
            }
            Nemesis::Cut { from, to } => {
                self.open.push(ActiveFault::Cut(from, to));
                self.begin_link(from, to, now_ns);
            }
            Nemesis::Heal { from, to } => {
                self.open.retain(|open| *open != ActiveFault::Cut(from, to));
                self.end_link(from, to, now_ns);
            }
            Nemesis::Links { node, slower_by_ns, lost_percent, duplicated_percent, reordered_percent } => {
                let percent = [lost_percent, duplicated_percent, reordered_percent];
                let is_usual = slower_by_ns == 0 && percent == [0; 3];
                self.set_degradation(ActiveFault::Links(node), is_usual);
                self.change(node, |node| set_open(&mut node.degraded_links, !is_usual, now_ns));
            }
            Nemesis::Disk { node, slower_by_ns, full, lies } => {
                self.set_degradation(ActiveFault::Disk(node), slower_by_ns == 0 && !full && !lies);
                // A disk that only lies about an fsync delays no response.
                self.change(node, |node| set_open(&mut node.degraded_disk, slower_by_ns > 0 || full, now_ns));
            }
            Nemesis::FsyncFailed { node } => self.change(node, |node| {
                if !is_open(&node.degraded_disk) {
                    node.degraded_disk.push(Interval { from_ns: now_ns, to_ns: now_ns.saturating_add(1) });
                }
            }),
            Nemesis::Terminate { .. } | Nemesis::Restore { .. } => {}
        }
    }

    /// Marks a link or disk degradation as active, or as ended if `is_over`.
    fn set_degradation(&mut self, fault: ActiveFault, is_over: bool) {
        self.close(fault);
        if !is_over {
            self.open.push(fault);
        }
    }

    fn close(&mut self, fault: ActiveFault) {
        if let Some(position) = self.open.iter().position(|open| *open == fault) {
            self.open.remove(position);
        }
    }

    fn change_clock(&mut self, node: NodeId, at_ns: u64, by_ns: i64, rate: Option<Rate>) {
        self.change(node, |node| node.clock.push(ClockChange { at_ns, by_ns, rate }));
    }

    /// Marks a node that showed activity as alive, whether or not a restart was recorded.
    pub(crate) fn mark_alive(&mut self, node: NodeId, now_ns: u64) {
        self.change(node, |node| end(&mut node.deaths, now_ns));
    }

    fn end_pause(&mut self, node: NodeId, now_ns: u64) {
        self.open.retain(|open| *open != ActiveFault::Stop(node));
        self.change(node, |node| end(&mut node.pauses, now_ns));
    }

    fn end_busy(&mut self, node: NodeId, now_ns: u64) {
        self.open.retain(|open| *open != ActiveFault::Busy(node));
        self.change(node, |node| end(&mut node.busy, now_ns));
    }

    fn change(&mut self, node: NodeId, change: impl FnOnce(&mut Node)) {
        if let Some(node) = self.nodes.get_mut(node.0 as usize) {
            change(node);
        }
    }

    fn begin_link(&mut self, from: NodeId, to: NodeId, now_ns: u64) {
        let down = Interval { from_ns: now_ns, to_ns: OPEN };
        for (node, peer) in [(from, to), (to, from)] {
            self.change(node, |node| node.links.push((peer, down)));
        }
    }

    fn end_link(&mut self, from: NodeId, to: NodeId, now_ns: u64) {
        for (node, peer) in [(from, to), (to, from)] {
            self.change(node, |node| {
                let open = node.links.iter_mut().rfind(|(other, down)| *other == peer && down.to_ns == OPEN);
                if let Some((_, down)) = open {
                    down.to_ns = now_ns;
                }
            });
        }
    }

    fn node(&self, node: NodeId) -> Option<&Node> {
        self.nodes.get(node.0 as usize)
    }

    pub(crate) fn is_paused(&self, node: NodeId) -> bool {
        self.node(node).is_some_and(|node| is_open(&node.pauses))
    }

    pub(crate) fn is_down(&self, node: NodeId) -> bool {
        self.node(node).is_some_and(|node| is_open(&node.deaths))
    }

    /// Returns `true` if a request from `node` to `server` would currently get no response.
    pub(crate) fn is_unreachable(&self, node: NodeId, server: NodeId) -> bool {
        self.node(server).is_some_and(|server| server.outages().any(|all| is_open(all)))
            || self.node(node).is_some_and(|node| {
                node.links.iter().any(|(peer, down)| *peer == server && down.to_ns == OPEN)
            })
    }

    /// Returns `true` if `server` was unresponsive or partitioned from `node` at any point in the interval.
    pub(crate) fn was_unreachable(&self, node: NodeId, server: NodeId, from_ns: u64, to_ns: u64) -> bool {
        let touches = |interval: &Interval| interval.touches(from_ns, to_ns);
        let is_cut = self
            .node(node)
            .is_some_and(|node| node.links.iter().any(|(peer, down)| *peer == server && touches(down)));
        is_cut || self.node(server).is_some_and(|server| server.outages().flatten().any(touches))
    }

    /// Returns `true` if a fault in the interval could have kept a service from responding to `client`.
    ///
    /// Any node of the service counts, because a response may need a quorum, a replica or a proxy.
    pub(crate) fn was_service_disrupted(
        &self,
        client: NodeId,
        is_server: impl Fn(NodeId) -> bool,
        from_ns: u64,
        to_ns: u64,
    ) -> bool {
        let touches = |interval: &Interval| interval.touches(from_ns, to_ns);
        let has_network_fault = |node: &Node| {
            node.degraded_links.iter().any(touches)
                || node.links.iter().any(|(peer, down)| touches(down) && is_server(*peer))
        };
        let has_fault = |node: &Node| {
            has_network_fault(node) || node.outages().flatten().chain(&node.degraded_disk).any(touches)
        };
        let has_held_request = |node: &Node| {
            node.held.iter().any(|(to, _, held)| held.from_ns < to_ns && touches(held) && is_server(*to))
        };
        self.node(client).is_some_and(|node| has_network_fault(node) || has_held_request(node))
            || (0..).zip(&self.nodes).any(|(id, node)| has_fault(node) && is_server(NodeId(id)))
    }

    /// Returns `true` if any link of `node` was down, slow or lossy at any point in the interval.
    pub(crate) fn had_faulty_link(&self, node: NodeId, from_ns: u64, to_ns: u64) -> bool {
        self.node(node).is_some_and(|node| {
            let cuts = node.links.iter().map(|(_, down)| down);
            cuts.chain(&node.degraded_links).any(|fault| fault.touches(from_ns, to_ns))
        })
    }

    /// Returns `true` if the nemesis held a message of `op`.
    pub(crate) fn was_held(&self, op: OpId) -> bool {
        self.held.contains(&op)
    }

    pub(crate) fn was_paused_at(&self, node: NodeId, time_ns: u64) -> bool {
        self.node(node).is_some_and(|node| node.pauses.iter().rev().any(|stop| stop.contains(time_ns)))
    }

    /// Returns `true` if `node` was paused at any point in the interval.
    pub(crate) fn was_paused_within(&self, node: NodeId, from_ns: u64, to_ns: u64) -> bool {
        self.node(node).is_some_and(|node| node.pauses.iter().rev().any(|stop| stop.touches(from_ns, to_ns)))
    }

    /// Returns how many nanoseconds of the interval are covered by the node's pauses or by `others`.
    pub(crate) fn stalled_ns(&self, node: NodeId, from_ns: u64, to_ns: u64, others: &[Interval]) -> u64 {
        let pauses = self.node(node).map_or(&[][..], |node| &node.pauses);
        let mut clipped: Vec<(u64, u64)> = pauses
            .iter()
            .chain(others)
            .map(|interval| (interval.from_ns.max(from_ns), interval.to_ns.min(to_ns)))
            .collect();
        clipped.sort_unstable();
        // The intervals can overlap, and shared time counts once.
        let (mut sum_ns, mut counted_until_ns) = (0, from_ns);
        for (from_ns, to_ns) in clipped {
            sum_ns += to_ns.saturating_sub(from_ns.max(counted_until_ns));
            counted_until_ns = counted_until_ns.max(to_ns);
        }
        sum_ns
    }

    /// Returns `true` if either clock of `node` lost at least `by_ns` during the interval, allowing for
    /// drift.
    pub(crate) fn fell_behind(&self, node: NodeId, by_ns: u64, from_ns: u64, to_ns: u64) -> bool {
        let (wall_ns, monotonic_ns) = self.gained_ns(node, from_ns, to_ns);
        is_off_by(-wall_ns.min(monotonic_ns), by_ns, from_ns, to_ns)
    }

    /// Returns `true` if a fault made either clock of `node` gain during the interval.
    pub(crate) fn ran_ahead(&self, node: NodeId, from_ns: u64, to_ns: u64) -> bool {
        self.ran_ahead_by(node, 0, from_ns, to_ns)
    }

    /// Returns `true` if a fault made either clock of `node` gain at least `by_ns` during the interval, allowing
    /// for drift.
    pub(crate) fn ran_ahead_by(&self, node: NodeId, by_ns: u64, from_ns: u64, to_ns: u64) -> bool {
        let (wall_ns, monotonic_ns) = self.gained_ns(node, from_ns, to_ns);
        is_off_by(wall_ns.max(monotonic_ns), by_ns, from_ns, to_ns)
    }

    /// Returns `true` if a fault made the monotonic clock of `node` gain at least `by_ns` during the interval,
    /// allowing for drift.
    pub(crate) fn ran_fast(&self, node: NodeId, by_ns: u64, from_ns: u64, to_ns: u64) -> bool {
        let (_, monotonic_ns) = self.gained_ns(node, from_ns, to_ns);
        is_off_by(monotonic_ns, by_ns, from_ns, to_ns)
    }

    /// Returns the nanoseconds that faults made the `(wall, monotonic)` clocks gain on true time.
    fn gained_ns(&self, node: NodeId, from_ns: u64, to_ns: u64) -> (i128, i128) {
        let Some(node) = self.node(node) else { return (0, 0) };
        let (mut wall, mut monotonic) = (0, 0);
        let (mut rate, mut since_ns) = (Rate::default(), from_ns);
        let mut accumulate = |rate: Rate, until_ns: u64, since_ns: &mut u64| {
            let ran_ns = i128::from(until_ns.saturating_sub(*since_ns));
            wall += ran_ns * i128::from(rate.wall_ppm) / 1_000_000;
            monotonic += ran_ns * i128::from(rate.monotonic_ppm) / 1_000_000;
            *since_ns = until_ns.max(*since_ns);
        };
        let mut stepped = 0;
        for change in node.clock.iter().take_while(|change| change.at_ns <= to_ns) {
            accumulate(rate, change.at_ns, &mut since_ns);
            if change.at_ns > from_ns {
                stepped += i128::from(change.by_ns);
            }
            rate = change.rate.unwrap_or(rate);
        }
        accumulate(rate, to_ns, &mut since_ns);
        // A step moves only the wall clock.
        (wall + stepped, monotonic)
    }

    /// Returns `true` if a fault changed a clock of `node` during the interval.
    pub(crate) fn was_clock_changed(&self, node: NodeId, from_ns: u64, to_ns: u64) -> bool {
        self.node(node).is_some_and(|node| {
            node.clock.iter().rev().any(|change| (from_ns..=to_ns).contains(&change.at_ns))
        })
    }

    /// Returns `true` if a fault has changed a clock of any node.
    pub(crate) fn was_any_clock_changed(&self) -> bool {
        self.nodes.iter().any(|node| !node.clock.is_empty())
    }

    /// Returns `true` if a fault has changed the rate of any node's clocks. Nothing else affects a monotonic clock.
    pub(crate) fn was_any_clock_rate_changed(&self) -> bool {
        self.nodes.iter().flat_map(|node| &node.clock).any(|change| change.rate.is_some())
    }

    /// Returns `true` if the system has been free of faults since `since_ns`.
    pub(crate) fn is_healthy_since(&self, since_ns: u64) -> bool {
        self.open.is_empty() && self.last.is_none_or(|last| last.time_ns < since_ns)
    }
}

/// Returns `true` if the error that faults gave a clock is positive, and reaches `by_ns` together with the drift
/// that a healthy clock may have during the interval.
fn is_off_by(error_ns: i128, by_ns: u64, from_ns: u64, to_ns: u64) -> bool {
    let drift_ns = to_ns.saturating_sub(from_ns) / DRIFT_DIVISOR;
    error_ns > 0 && error_ns + i128::from(drift_ns) >= i128::from(by_ns)
}

fn begin(intervals: &mut Vec<Interval>, now_ns: u64) {
    intervals.push(Interval { from_ns: now_ns, to_ns: OPEN });
}

fn end(intervals: &mut [Interval], now_ns: u64) {
    if let Some(open) = intervals.last_mut().filter(|last| last.to_ns == OPEN) {
        open.to_ns = now_ns;
    }
}

fn set_open(intervals: &mut Vec<Interval>, open: bool, now_ns: u64) {
    end(intervals, now_ns);
    if open {
        begin(intervals, now_ns);
    }
}

fn is_open(intervals: &[Interval]) -> bool {
    intervals.last().is_some_and(|last| last.to_ns == OPEN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::StopKind;

    const NODE: NodeId = NodeId(0);
    const PEER: NodeId = NodeId(1);
    const SECOND: u64 = 1_000_000_000;

    fn faults(list: &[(u64, Nemesis)]) -> Faults {
        let mut faults = Faults::new(3);
        for (time_ns, fault) in list {
            faults.push(fault, Moment { time_ns: *time_ns, index: *time_ns });
        }
        faults
    }

    #[test]
    fn a_pause_lasts_until_resume() {
        let stop = Nemesis::Stop { node: NODE, kind: StopKind::Gc };
        let faults = faults(&[(10, stop.clone()), (20, Nemesis::Resume { node: NODE }), (30, stop)]);
        assert!(faults.was_paused_at(NODE, 10) && faults.was_paused_at(NODE, 19));
        assert!(!faults.was_paused_at(NODE, 20) && !faults.was_paused_within(NODE, 20, 29));
        assert!(faults.is_paused(NODE) && faults.was_paused_within(NODE, 100, 200));
        assert!(!faults.is_healthy_since(100));
    }

    #[test]
    fn a_busy_node_is_unreachable_but_not_paused() {
        let faults = faults(&[(10, Nemesis::Busy { node: NODE }), (20, Nemesis::Yield { node: NODE })]);
        assert!(faults.was_unreachable(PEER, NODE, 15, 16) && !faults.was_unreachable(PEER, NODE, 20, 30));
        assert!(!faults.was_paused_within(NODE, 0, 30));
        assert_eq!(faults.stalled_ns(NODE, 0, 30, &[]), 0);
        assert!(faults.is_healthy_since(21) && !faults.is_healthy_since(20));
    }

    #[test]
    fn time_away_is_counted_once() {
        let stop = Nemesis::Stop { node: NODE, kind: StopKind::Gc };
        let faults = faults(&[(10, stop.clone()), (20, Nemesis::Resume { node: NODE }), (50, stop)]);
        assert_eq!(faults.stalled_ns(NODE, 0, 60, &[]), 20);
        assert_eq!(faults.stalled_ns(NODE, 15, 55, &[]), 10);
        let flights = [Interval { from_ns: 5, to_ns: 12 }, Interval { from_ns: 18, to_ns: OPEN }];
        assert_eq!(faults.stalled_ns(NODE, 0, 60, &flights), 55);
        assert_eq!(faults.stalled_ns(PEER, 0, 60, &flights[..1]), 7);
    }

    #[test]
    fn a_death_ends_a_stop_and_a_sign_of_life_ends_a_death() {
        let stop = Nemesis::Stop { node: NODE, kind: StopKind::Gc };
        let mut faults = faults(&[(10, stop), (20, Nemesis::Kill { node: NODE })]);
        assert!(!faults.is_paused(NODE) && faults.is_unreachable(PEER, NODE));
        assert!(faults.is_healthy_since(21) && !faults.is_healthy_since(20));
        faults.mark_alive(NODE, 30);
        assert!(!faults.is_unreachable(PEER, NODE));
        assert!(faults.was_unreachable(PEER, NODE, 29, 40) && !faults.was_unreachable(PEER, NODE, 30, 40));
    }

    #[test]
    fn a_cut_is_between_its_two_ends() {
        let (from, to) = (NODE, PEER);
        let faults = faults(&[(10, Nemesis::Cut { from, to }), (20, Nemesis::Heal { from, to })]);
        assert!(faults.was_unreachable(from, to, 0, 10) && faults.was_unreachable(to, from, 19, 30));
        assert!(!faults.was_unreachable(from, to, 20, 30));
        assert!(!faults.was_unreachable(from, NodeId(2), 0, 30), "another peer");
        assert!(faults.had_faulty_link(from, 19, 30) && !faults.had_faulty_link(NodeId(2), 0, 30));
    }

    #[test]
    fn a_clock_falls_behind_by_steps_back_and_by_a_slow_rate() {
        let step = |by_ns| Nemesis::ClockStep { node: NODE, by_ns };
        let rate = |monotonic_ppm| Nemesis::ClockRate { node: NODE, wall_ppm: monotonic_ppm, monotonic_ppm };
        let second = SECOND as i64;
        let back = faults(&[(SECOND, step(-2 * second))]);
        assert!(back.fell_behind(NODE, 2 * SECOND, 0, SECOND));
        assert!(!back.fell_behind(NODE, 3 * SECOND, 0, 2 * SECOND), "not by that much");
        assert!(!back.fell_behind(NODE, 1, SECOND, 2 * SECOND), "it was before");
        assert!(!back.ran_ahead(NODE, 0, 9 * SECOND));
        let ahead = faults(&[(SECOND, step(second))]);
        assert!(!ahead.fell_behind(NODE, 0, 0, 2 * SECOND) && ahead.ran_ahead(NODE, 0, SECOND));
        // Half as fast from 2 s to 6 s.
        let slow = faults(&[(2 * SECOND, rate(-500_000)), (6 * SECOND, rate(0))]);
        assert!(slow.fell_behind(NODE, 2 * SECOND, 0, 10 * SECOND));
        assert!(!slow.fell_behind(NODE, 2 * SECOND + SECOND / 10, 0, 10 * SECOND));
        assert!(slow.fell_behind(NODE, SECOND, 4 * SECOND, 10 * SECOND), "the rate was set before");
        assert!(
            slow.was_clock_changed(NODE, 0, 2 * SECOND) && !slow.was_clock_changed(NODE, 3, 2 * SECOND - 1)
        );
    }

    #[test]
    fn concurrent_faults_end_independently() {
        let third = NodeId(2);
        let hold = |to| Nemesis::HoldMessage { from: NODE, to, op: None };
        let deliver = |to| Nemesis::DeliverMessage { from: NODE, to, op: None };
        let cut = |to| Nemesis::Cut { from: NODE, to };
        let heal = |to| Nemesis::Heal { from: NODE, to };
        let two: [[Nemesis; 4]; 2] = [
            [cut(PEER), cut(third), heal(PEER), heal(third)],
            [hold(PEER), hold(third), deliver(PEER), deliver(third)],
        ];
        for [one, other, end_of_one, end_of_other] in two {
            let single = faults(&[(10, one.clone()), (20, end_of_one.clone())]);
            assert!(single.is_healthy_since(21) && !single.is_healthy_since(20), "{one:?}");
            let mut list = vec![(10, one.clone()), (20, other), (30, end_of_one.clone())];
            let half = faults(&list);
            assert!(!half.is_unreachable(NODE, PEER) && half.is_unreachable(NODE, third), "{one:?}");
            assert!(!half.is_healthy_since(100), "the other one goes on");
            list.extend([(40, end_of_other), (50, end_of_one)]);
            let over = faults(&list);
            assert!(over.is_healthy_since(100) && !over.is_unreachable(NODE, third));
            assert!(!over.was_unreachable(NODE, PEER, 30, 100), "it does not end twice");
            assert!(over.was_unreachable(NODE, third, 39, 100));
        }
    }

    #[test]
    fn healthy_clocks_may_drift_by_a_thousandth() {
        let back = faults(&[(SECOND, Nemesis::ClockStep { node: NODE, by_ns: -2 * SECOND as i64 })]);
        let slack = SECOND / 100;
        assert!(back.fell_behind(NODE, 2 * SECOND + slack, 0, 10 * SECOND));
        assert!(!back.fell_behind(NODE, 2 * SECOND + slack + 1, 0, 10 * SECOND));
        let healthy = faults(&[]);
        assert!(!healthy.fell_behind(NODE, 0, 0, 10 * SECOND), "without a fault nothing is behind");
    }

    #[test]
    fn the_clock_that_fell_behind_most_counts() {
        for (wall_ppm, monotonic_ppm) in [(-500_000, 0), (0, -500_000), (-500_000, 1_000_000)] {
            let slow = faults(&[(0, Nemesis::ClockRate { node: NODE, wall_ppm, monotonic_ppm })]);
            assert!(slow.fell_behind(NODE, 2 * SECOND, 0, 4 * SECOND), "{wall_ppm} and {monotonic_ppm}");
            assert!(!slow.fell_behind(NODE, 2 * SECOND + SECOND / 10, 0, 4 * SECOND));
            assert_eq!(slow.ran_ahead(NODE, 0, 4 * SECOND), monotonic_ppm > 0);
        }
    }
}
