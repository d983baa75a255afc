//! A depth-first search for a linearization of one lease.
//!
//! For a given order, each request takes effect as early as it can, which constrains later ones least. The search
//! tries the order of completion first, so a legal history needs little backtracking. Tokens fix the order of grants.
//! An indeterminate request is used only where it helps: a release or a renewal just before a grant, to end the
//! previous lease sooner, and an acquire just before a renewal that needs it.

use std::rc::Rc;
use std::time::Instant;

use rustc_hash::FxHashMap;

use super::request::Request;
use super::{Conflict, LeaseStart};
use crate::engine::ExhaustedLimit;
use crate::models::LockOp;

/// Number of dead ends between two checks of the limits.
const CHECK_INTERVAL: usize = 1_024;

/// The parameters that the searches of all locks share.
#[derive(Clone, Copy)]
pub(super) struct Config {
    pub(super) start: LeaseStart,
    pub(super) deadline: Instant,
    pub(super) memory: usize,
}

/// A partial linearization. Requests are identified by their index in [`Search::requests`].
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct State {
    /// The first request that has not taken effect. Nothing can take effect after its completion.
    due: usize,
    /// The later requests that have taken effect, ascending.
    early: Vec<usize>,
    /// Number of tokens granted.
    tokens: usize,
    lease: Option<Lease>,
    now_ns: i64,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct Lease {
    acquire: usize,
    /// The time of the grant or of its latest renewal.
    updated_ns: i64,
    expires_ns: i64,
}

#[derive(Clone)]
struct Node {
    state: State,
    /// The indeterminate requests that have taken effect.
    used: Rc<Vec<usize>>,
}

struct Frame {
    node: Node,
    /// The next request to try, and the number of its successors already tried.
    next: (usize, usize),
}

struct Search {
    config: Config,
    /// The acknowledged requests in completion order, then the indeterminate ones.
    requests: Vec<Request>,
    /// For each acknowledged request, the earliest invocation among it and the later ones.
    earliest_ns: Vec<i64>,
    /// The grants that have a token, in token order.
    by_token: Vec<usize>,
    /// The indeterminate requests of each client.
    indeterminate: FxHashMap<usize, Vec<usize>>,
}

/// Returns the conflict that prevents a linearization, or `None` if there is a linearization.
pub(super) fn run(mut requests: Vec<Request>, config: Config) -> Option<Conflict> {
    requests.sort_by_key(|it| (it.completed_ns.is_none(), it.completed_ns));
    let acknowledged = requests.partition_point(|it| it.completed_ns.is_some());
    let mut earliest_ns: Vec<i64> = requests[..acknowledged].iter().map(|it| it.invoked_ns).collect();
    for index in (1..acknowledged).rev() {
        earliest_ns[index - 1] = earliest_ns[index - 1].min(earliest_ns[index]);
    }
    let is_fenced =
        |index: &usize| requests[*index].op == LockOp::Acquire && requests[*index].token.is_some();
    let mut by_token: Vec<usize> = (0..acknowledged).filter(is_fenced).collect();
    by_token.sort_by_key(|index| requests[*index].token);
    if let Some(pair) = by_token.windows(2).find(|pair| requests[pair[0]].token == requests[pair[1]].token) {
        return Some(Conflict {
            holder: Some(requests[pair[0]]),
            blocked: requests[pair[1]],
            exhausted: None,
        });
    }
    let mut indeterminate: FxHashMap<usize, Vec<usize>> = FxHashMap::default();
    for (index, request) in requests.iter().enumerate().skip(acknowledged) {
        indeterminate.entry(request.client).or_default().push(index);
    }
    Search { config, requests, earliest_ns, by_token, indeterminate }.explore()
}

impl Search {
    fn explore(&self) -> Option<Conflict> {
        let mut deepest = State { now_ns: i64::MIN, ..State::default() };
        let mut stack =
            vec![Frame { node: Node { state: deepest.clone(), used: Rc::default() }, next: (0, 0) }];
        let mut failed: FxHashMap<State, Vec<Rc<Vec<usize>>>> = FxHashMap::default();
        let (mut dead_ends, mut dead_ends_at_deepest, mut bytes) = (0_usize, 0, 0);
        while let Some(mut frame) = stack.pop() {
            if frame.node.state.due == self.earliest_ns.len() {
                return None;
            }
            if frame.node.state.due > deepest.due {
                (deepest, dead_ends_at_deepest) = (frame.node.state.clone(), dead_ends);
            }
            if let Some(node) = self.next_successor(&mut frame) {
                stack.push(frame);
                // A state that failed also fails with fewer indeterminate requests left.
                let is_subset = |used: &Rc<Vec<usize>>| used.iter().all(|it| node.used.contains(it));
                if !failed.get(&node.state).is_some_and(|all| all.iter().any(is_subset)) {
                    stack.push(Frame { next: (node.state.due, 0), node });
                }
                continue;
            }
            let Node { state, used } = frame.node;
            bytes += 3 * size_of::<Node>() + size_of_val(&state.early[..]) + size_of_val(&used[..]);
            failed.entry(state).or_default().push(used);
            dead_ends += 1;
            if dead_ends - dead_ends_at_deepest == CHECK_INTERVAL
                && let Some(conflict) = self.isolate(self.conflict(&deepest))
            {
                return Some(conflict);
            }
            if dead_ends.is_multiple_of(CHECK_INTERVAL)
                && let exhausted @ Some(_) = self.exhausted(bytes)
            {
                return Some(Conflict { exhausted, ..self.conflict(&deepest) });
            }
        }
        Some(self.conflict(&deepest))
    }

    fn exhausted(&self, bytes: usize) -> Option<ExhaustedLimit> {
        let memory = (bytes > self.config.memory).then_some(ExhaustedLimit::Memory);
        memory.or((Instant::now() > self.config.deadline).then_some(ExhaustedLimit::Time))
    }

    /// Checks the two clients of a conflict alone. Removing a client keeps a legal history legal, so this can prove
    /// a violation without trying every order of the other clients.
    fn isolate(&self, Conflict { holder, blocked, .. }: Conflict) -> Option<Conflict> {
        let clients = [blocked.client, holder.unwrap_or(blocked).client];
        let pair: Vec<Request> =
            self.requests.iter().filter(|it| clients.contains(&it.client)).copied().collect();
        if pair.len() < self.requests.len() { run(pair, self.config) } else { None }
    }

    /// Describes the obstacle to the request that is due.
    fn conflict(&self, state: &State) -> Conflict {
        let blocked = self.requests[state.due];
        let is_fenced = blocked.op == LockOp::Acquire && blocked.token.is_some();
        let smaller_token =
            self.by_token.get(state.tokens).copied().filter(|it| is_fenced && *it != state.due);
        let holder = smaller_token.or(state.lease.map(|lease| lease.acquire));
        Conflict { holder: holder.map(|index| self.requests[index]), blocked, exhausted: None }
    }

    fn next_successor(&self, Frame { node, next: (index, tried) }: &mut Frame) -> Option<Node> {
        let due_ns = self.requests[node.state.due].completed_ns?;
        while *self.earliest_ns.get(*index)? <= due_ns {
            if self.requests[*index].invoked_ns <= due_ns && !node.state.early.contains(index) {
                let mut in_time = self.apply(node, *index).into_iter().filter(|it| it.state.now_ns <= due_ns);
                if let Some(mut successor) = in_time.nth(*tried) {
                    *tried += 1;
                    successor.state.mark(*index);
                    return Some(successor);
                }
            }
            (*index, *tried) = (*index + 1, 0);
        }
        None
    }

    /// Returns each way in which an acknowledged request can take effect next.
    fn apply(&self, node: &Node, index: usize) -> Vec<Node> {
        let (request, mut node) = (&self.requests[index], node.clone());
        node.state.now_ns = node.state.now_ns.max(request.invoked_ns);
        let is_holder = node.state.lease.is_some_and(|lease| self.concerns(request, lease));
        match request.op {
            LockOp::Acquire if request.token.is_some() && self.by_token[node.state.tokens] != index => {
                Vec::new()
            }
            LockOp::Acquire => self.grant(&node, index),
            LockOp::Release => {
                node.state.lease.take_if(|_| is_holder);
                vec![node]
            }
            LockOp::Renew => {
                // Indeterminate acquires are interchangeable here, so the earliest will do.
                let acquire =
                    self.unused(&node, request.client).find(|it| self.requests[*it].op == LockOp::Acquire);
                let granted = acquire.map(|acquire| self.grant(&node.using(acquire), acquire));
                let holding = is_holder.then_some(node).into_iter().chain(granted.into_iter().flatten());
                holding.map(|node| node.renewed(request.ttl_ns)).collect()
            }
        }
    }

    /// Returns each way to grant the lock: once the lease expires, or once an indeterminate request has ended it.
    fn grant(&self, node: &Node, acquire: usize) -> Vec<Node> {
        let request = &self.requests[acquire];
        let ready_ns = node.state.now_ns.max(request.invoked_ns);
        let granted = |mut node: Node, free_ns: i64| {
            let now_ns = ready_ns.max(free_ns);
            let start_ns = if self.config.start == LeaseStart::Grant { now_ns } else { request.invoked_ns };
            let expires_ns = start_ns.saturating_add(request.ttl_ns);
            node.state.lease = Some(Lease { acquire, updated_ns: now_ns, expires_ns });
            node.state.tokens += usize::from(request.token.is_some());
            node.state.now_ns = now_ns;
            node
        };
        let Some(lease) = node.state.lease.filter(|lease| lease.expires_ns > ready_ns) else {
            return vec![granted(node.clone(), ready_ns)];
        };
        let (mut all, mut tried) = (vec![granted(node.clone(), lease.expires_ns)], Vec::new());
        for index in self.unused(node, self.requests[lease.acquire].client) {
            let other = &self.requests[index];
            let ends_ns = lease.updated_ns.max(other.invoked_ns).saturating_add(other.ttl_ns);
            let helps =
                other.op != LockOp::Acquire && self.concerns(other, lease) && ends_ns < lease.expires_ns;
            // Of several equal requests, the earliest will do.
            if helps && !tried.contains(&(other.ttl_ns, other.token)) {
                tried.push((other.ttl_ns, other.token));
                all.push(granted(node.using(index), ends_ns));
            }
        }
        all
    }

    /// Returns `true` if a renewal or a release refers to `lease`.
    fn concerns(&self, request: &Request, lease: Lease) -> bool {
        let grant = &self.requests[lease.acquire];
        grant.client == request.client && (request.token.is_none() || request.token == grant.token)
    }

    fn unused(&self, node: &Node, client: usize) -> impl Iterator<Item = usize> {
        self.indeterminate.get(&client).into_iter().flatten().copied().filter(|it| !node.used.contains(it))
    }
}

impl State {
    /// Records that an acknowledged request has taken effect.
    fn mark(&mut self, index: usize) {
        if index > self.due {
            return self.early.insert(self.early.partition_point(|it| *it < index), index);
        }
        self.due += 1;
        while self.early.first() == Some(&self.due) {
            self.early.remove(0);
            self.due += 1;
        }
    }
}

impl Node {
    fn using(&self, index: usize) -> Node {
        Node { state: self.state.clone(), used: Rc::new([&self.used[..], &[index]].concat()) }
    }

    fn renewed(mut self, ttl_ns: i64) -> Node {
        if let Some(lease) = &mut self.state.lease {
            (lease.updated_ns, lease.expires_ns) =
                (self.state.now_ns, self.state.now_ns.saturating_add(ttl_ns));
        }
        self
    }
}
