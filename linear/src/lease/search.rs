//! A depth-first search for an order of the acquires and renewals of one lease.
//!
//! The search tries the order of completion first, and among equal timestamps one hold after another, so a legal
//! history needs little backtracking. When it stalls, it looks for a violation in [excerpts](super::excerpt).

use std::time::Instant;

use rustc_hash::{FxHashMap, FxHashSet};

use super::request::{NEVER, Request};
use super::rules::{State, Successor};
use super::timeline::{Group, INDEX_BYTES, Timeline};
use super::{Conflict, LeaseStart, excerpt};
use crate::engine::ExhaustedLimit;
use crate::models::LockOp;

/// Number of steps without progress between two looks at the clock.
const CHECK_INTERVAL: usize = 1_024;
/// Number of steps without progress after which the search first tries excerpts. It doubles with each try.
const FIRST_STALL: usize = 8;
/// The steps that an excerpt may take beyond those that the search has stalled for.
const EXCERPT_STEPS: usize = 256;

/// The parameters that the searches of all locks share.
#[derive(Clone, Copy)]
pub(super) struct Config {
    pub(super) start: LeaseStart,
    pub(super) deadline: Instant,
    /// The memory that a search may take besides its requests.
    pub(super) memory: usize,
}

/// The limits of the search of an excerpt.
#[derive(Clone, Copy)]
struct ExcerptLimits {
    /// Requests that complete later need not take effect.
    until_ns: i64,
    steps: usize,
}

struct Frame {
    state: State,
    /// The requests that took effect to reach the state. The first is the required one.
    taken: [Option<u32>; 3],
    /// The request being tried, and the number of its successors already tried. `None` is the holder's next renewal.
    next: (Option<u32>, u32),
    has_successors: bool,
}

struct Search<'r> {
    config: Config,
    timeline: Timeline<'r>,
    stack: Vec<Frame>,
    /// The dead ends. For a state and its acknowledged requests that are done, the indeterminate ones that are.
    failed: FxHashMap<(State, Vec<u32>), Vec<Vec<u32>>>,
    /// The states of `failed`, which are quicker to look up.
    failed_states: FxHashSet<State>,
    failed_bytes: usize,
    /// The latest request that has been due, and the first state in which it was.
    furthest: (u32, State),
    steps: usize,
}

/// Returns the conflict that prevents a linearization, or `None` if there is a linearization.
pub(super) fn run(requests: &mut [Request], config: Config) -> Option<Conflict> {
    search(requests, config, None)
}

fn search(requests: &mut [Request], config: Config, excerpt: Option<ExcerptLimits>) -> Option<Conflict> {
    let Some(memory) = config.memory.checked_sub(requests.len() * INDEX_BYTES) else {
        return Some(Conflict {
            holder: None,
            blocked: requests[0],
            exhausted: Some(ExhaustedLimit::Memory),
        });
    };
    let timeline = Timeline::new(requests);
    let mut pairs =
        timeline.by_token.windows(2).map(|pair| [pair[0], pair[1]].map(|index| timeline.get(index)));
    if let Some([holder, blocked]) = pairs.find(|[first, second]| first.token == second.token) {
        return Some(Conflict { holder: Some(*holder), blocked: *blocked, exhausted: None });
    }
    Search {
        config: Config { memory, ..config },
        furthest: (timeline.due()?, State::START),
        timeline,
        stack: vec![Frame { state: State::START, taken: [None; 3], next: (None, 0), has_successors: false }],
        failed: FxHashMap::default(),
        failed_states: FxHashSet::default(),
        failed_bytes: 0,
        steps: 0,
    }
    .explore(excerpt)
}

impl Search<'_> {
    fn explore(mut self, excerpt: Option<ExcerptLimits>) -> Option<Conflict> {
        let until_ns = excerpt.map_or(NEVER, |limits| limits.until_ns);
        let (mut stalled, mut patience, mut unchecked) = (0, FIRST_STALL, 0);
        while let Some(mut frame) = self.stack.pop() {
            let before = self.steps;
            let Some((index, (state, used))) = self.next_successor(&mut frame) else {
                self.give_up(frame);
                (stalled, unchecked) = (stalled + self.steps - before, unchecked + self.steps - before);
                if stalled >= patience && excerpt.is_none() {
                    patience = 2 * stalled;
                    if let conflict @ Some(_) = self.try_excerpts(stalled + EXCERPT_STEPS) {
                        return conflict;
                    }
                }
                if unchecked >= CHECK_INTERVAL {
                    unchecked = 0;
                    if Instant::now() > self.config.deadline {
                        return Some(self.conflict(Some(ExhaustedLimit::Time)));
                    }
                }
                continue;
            };
            self.stack.push(Frame { has_successors: true, ..frame });
            let taken = [Some(index), used[0], used[1]];
            taken.into_iter().flatten().for_each(|index| self.timeline.take(index));
            // If no request is due any more, the order is complete and `?` reports that there is no conflict.
            let due = self.timeline.due().filter(|due| self.timeline.get(*due).completed_ns <= until_ns)?;
            let is_progress = due > self.furthest.0;
            if is_progress {
                (self.furthest, stalled, patience) = ((due, state), 0, FIRST_STALL);
            }
            let mut frame = Frame { state, taken, next: (None, 0), has_successors: false };
            if !is_progress {
                if self.has_failed(state) {
                    // Leaves the frame without candidates, so that the next iteration undoes its requests.
                    frame.next.0 = Some(u32::MAX);
                }
                (stalled, unchecked) = (stalled + self.steps - before, unchecked + self.steps - before);
            }
            self.stack.push(frame);
            if self.bytes() > self.config.memory {
                return Some(self.conflict(Some(ExhaustedLimit::Memory)));
            }
            if excerpt.is_some_and(|limits| self.steps > limits.steps) {
                return Some(self.conflict(Some(ExhaustedLimit::Time)));
            }
        }
        Some(self.conflict(None))
    }

    fn bytes(&self) -> usize {
        size_of_val(&self.stack[..]) + self.failed_bytes
    }

    fn next_successor(&mut self, frame: &mut Frame) -> Option<(u32, Successor)> {
        let (Frame { state, taken, next: (from, tried), .. }, timeline) = (frame, &self.timeline);
        let due = timeline.due()?;
        let due_ns = timeline.get(due).completed_ns;
        let renewal = taken[0].map(|last| timeline.next_renewal[last as usize]);
        let renewal = renewal.filter(|index| *index > 0 && !timeline.done.contains(index));
        let mut blocker = None;
        loop {
            self.steps += 1;
            let index = match *from {
                None => renewal,
                Some(from) if from <= due => Some(due),
                Some(from) => Some(match *blocker.get_or_insert_with(|| state.blocker(timeline, due_ns)) {
                    Some(client) => timeline.unused(client, Group::RENEWALS, from, due_ns).next()?,
                    None => timeline.next_required(from, due_ns)?,
                }),
            };
            if let Some(index) = index.filter(|_| from.is_none() || index != renewal)
                && let Some(successor) =
                    state.successors(timeline, index, due_ns, self.config.start).get(*tried as usize)
            {
                (*from, *tried) = (from.and(Some(index)), *tried + 1);
                return Some((index, *successor));
            }
            (*from, *tried) = (Some(from.and(index).map_or(0, |index| index + 1)), 0);
        }
    }

    /// Returns the acknowledged and the indeterminate requests that are done, without those that no longer matter.
    fn done(&mut self, state: State) -> (Vec<u32>, Vec<u32>) {
        let live = self.timeline.done.range(state.live..).inspect(|_| self.steps += 1);
        live.partition(|index| self.timeline.get(**index).is_acknowledged())
    }

    /// A state that failed also fails with fewer indeterminate requests left.
    fn has_failed(&mut self, state: State) -> bool {
        if !self.failed_states.contains(&state) {
            return false;
        }
        let (done, used) = self.done(state);
        let is_subset = |other: &Vec<u32>| other.iter().all(|index| used.binary_search(index).is_ok());
        self.failed.get(&(state, done)).is_some_and(|all| all.iter().any(is_subset))
    }

    fn give_up(&mut self, Frame { state, taken, has_successors, .. }: Frame) {
        // A state without successors has no subtree to skip, so it is not worth the memory.
        if has_successors {
            let (done, used) = self.done(state);
            // A hash table takes up to three times the size of its entries while it grows.
            self.failed_bytes +=
                3 * size_of::<([State; 2], [Vec<u32>; 3])>() + 4 * (done.capacity() + used.capacity());
            self.failed_states.insert(state);
            self.failed.entry((state, done)).or_default().push(used);
        }
        taken.into_iter().flatten().for_each(|index| self.timeline.put_back(index));
    }

    /// Searches ever longer excerpts that end at the furthest conflict: of its two clients, and then of all.
    fn try_excerpts(&self, steps: usize) -> Option<Conflict> {
        let (timeline, (due, state)) = (&self.timeline, self.furthest);
        let (blocked, rival) = (timeline.get(due), self.rival().unwrap_or(due));
        let (limits, obstacle) =
            (ExcerptLimits { until_ns: blocked.completed_ns, steps }, timeline.get(rival));
        let end = timeline.invoked_by(limits.until_ns.max(obstacle.invoked_ns));
        let pair = [blocked.client, obstacle.client];
        let last = rival.min(due).min(state.holder.unwrap_or(due));
        for is_pair in [true, false] {
            let mut reach = 0;
            loop {
                let first = last.saturating_sub(reach);
                let earliest_ns =
                    timeline.get(first).invoked_ns.min(blocked.invoked_ns).min(obstacle.invoked_ns);
                let from_ns = if first == 0 { i64::MIN } else { earliest_ns };
                let window = &timeline.requests[timeline.first_live(0, from_ns) as usize..end];
                let indeterminate = &timeline.requests[timeline.acknowledged..];
                let count = window.len() + indeterminate.len();
                let memory = self.config.memory.checked_sub(self.bytes() + 2 * count * size_of::<Request>());
                let Some(memory) = memory.filter(|_| count <= 4 * steps) else { break };
                let chosen = window
                    .iter()
                    .chain(indeterminate)
                    .filter(|request| !is_pair || pair.contains(&request.client));
                let mut requests = excerpt::starting_at(from_ns, chosen.copied().collect());
                match search(&mut requests, Config { memory, ..self.config }, Some(limits)) {
                    None if first > 0 => reach = 4 * reach + 4,
                    // An excerpt can only refute the history. If none does, the full search continues.
                    Some(conflict) if conflict.exhausted.is_none() => return Some(conflict),
                    _ => break,
                }
            }
        }
        None
    }

    /// Returns the acquire that stands in the way of the furthest request.
    fn rival(&self) -> Option<u32> {
        let (due, state) = self.furthest;
        let next_token = self.timeline.by_token.get(state.tokens as usize).copied();
        next_token.filter(|index| self.timeline.get(due).token.is_some() && *index != due).or(state.holder)
    }

    fn conflict(&self, exhausted: Option<ExhaustedLimit>) -> Conflict {
        let (timeline, (due, state)) = (&self.timeline, self.furthest);
        let blocked = *timeline.get(due);
        let is_released = |grant: &Request| {
            let later = timeline.requests[state.live as usize..].iter();
            later.take_while(|request| request.completed_ns <= blocked.completed_ns).any(|request| {
                let is_own = request.client == grant.client
                    && (request.token.is_none() || request.token == grant.token);
                request.op == LockOp::Release && is_own && request.operation > grant.operation
            })
        };
        let holder = self.rival().map(|index| *timeline.get(index));
        Conflict {
            holder: holder.filter(|grant| blocked.op == LockOp::Acquire || !is_released(grant)),
            blocked,
            exhausted,
        }
    }
}
