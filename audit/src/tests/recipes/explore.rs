//! Runs the writers in every order, and checks the balance after each run.

use std::collections::BTreeSet;

use super::writer::Writer;
use super::{Procedure, Reply, Store};

/// The initial balance. Debits are powers of ten, so each digit of the amount taken counts one debit.
const BALANCE: i64 = 1000;
/// More requests than any run needs, unless the writers reject each other without end.
const REQUEST_LIMIT: usize = 100;

/// The work of the writers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    /// The debits of the stale holder, whose token is 9.
    stale: &'static [i64],
    /// The debits of the new holder.
    new: &'static [i64],
    new_token: i64,
    timeout: Option<Timeout>,
}

/// A request of the stale holder that gets no response.
#[derive(Clone, Copy, Debug)]
struct Timeout {
    request: usize,
    /// Whether the request reaches the server, which it can do at any later point.
    is_delivered: bool,
}

impl Case {
    /// Two holders with a debit each. Token 10 would sort before 9 as text.
    pub(super) const OVERLAP: Case = Case { stale: &[1], new: &[10], new_token: 10, timeout: None };
    /// Two holders that take the same job.
    pub(super) const SAME_DEBIT: Case = Case { new: &[1], ..Case::OVERLAP };
    /// Two holders with the same token, as after a failover of the lock service.
    pub(super) const SAME_TOKEN: Case = Case { new_token: 9, ..Case::OVERLAP };
    /// One holder, whose late first write could overwrite its second.
    pub(super) const TWO_DEBITS: Case = Case { stale: &[1, 10], new: &[], ..Case::OVERLAP };

    /// Returns this case with a timeout at each request, both lost and delivered.
    pub(super) fn timeouts(self, procedure: &Procedure) -> Vec<Case> {
        let fates = |request| [false, true].map(|is_delivered| Timeout { request, is_delivered });
        (0..procedure.requests.len())
            .flat_map(fates)
            .map(|timeout| Case { timeout: Some(timeout), ..self })
            .collect()
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Anomaly {
    Lost,
    Doubled,
}

/// Counts that show what the runs reached.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    pub(super) runs: usize,
    pub(super) waits: usize,
    pub(super) conflicts: usize,
}

/// Asserts that every debit is acknowledged and applied exactly once, in every interleaving of every case.
#[track_caller]
pub(super) fn assert_safe(store: &mut dyn Store, procedure: &Procedure) -> Coverage {
    let mut cases = vec![Case::OVERLAP, Case::SAME_DEBIT, Case::SAME_TOKEN];
    cases.extend(Case::TWO_DEBITS.timeouts(procedure));
    // A new holder during the recovery makes three connections, whose orders grow too fast for longer procedures.
    if procedure.requests.len() <= 3 {
        cases.extend(Case::OVERLAP.timeouts(procedure));
    }
    let mut coverage = Coverage::default();
    if let Some((anomaly, trace)) = search(store, procedure, &cases, &mut coverage) {
        panic!("{anomaly:?}: {trace}");
    }
    println!("{coverage:?}");
    coverage
}

/// Returns the first anomaly in any interleaving of the cases.
pub(super) fn anomaly(store: &mut dyn Store, procedure: &Procedure, cases: &[Case]) -> Option<Anomaly> {
    search(store, procedure, cases, &mut Coverage::default()).map(|(anomaly, _)| anomaly)
}

fn search(
    store: &mut dyn Store,
    procedure: &Procedure,
    cases: &[Case],
    coverage: &mut Coverage,
) -> Option<(Anomaly, String)> {
    for case in cases {
        let mut schedule = Schedule::default();
        loop {
            let trace = run(store, procedure, case, &mut schedule, coverage);
            let expected: i64 = BTreeSet::from_iter(case.stale.iter().chain(case.new)).into_iter().sum();
            let taken = BALANCE - store.balance();
            if taken != expected {
                let is_doubled = taken.to_string().contains(|digit| digit > '1');
                return Some((if is_doubled { Anomaly::Doubled } else { Anomaly::Lost }, trace));
            }
            if !schedule.advance() {
                break;
            }
        }
    }
    None
}

/// Runs one interleaving until every debit is acknowledged, and returns its description.
fn run(
    store: &mut dyn Store,
    procedure: &Procedure,
    case: &Case,
    schedule: &mut Schedule,
    coverage: &mut Coverage,
) -> String {
    store.reset(BALANCE);
    coverage.runs += 1;
    let mut writers =
        vec![Writer::new(procedure, 0, 9, case.stale), Writer::new(procedure, 1, case.new_token, case.new)];
    let (mut timeout, mut token, mut trace) = (case.timeout, case.new_token, format!("{case:?}"));
    for _ in 0..REQUEST_LIMIT {
        if let Some(timeout) = timeout.take_if(|timeout| writers[0].is_at(timeout.request)) {
            let abandoned = writers[0].time_out(timeout.is_delivered, 2);
            writers.push(abandoned);
        }
        let Some(writer) = choose(&mut writers, schedule) else { break };
        let request = writer.next_request().unwrap();
        trace += &format!("\n{} sends {request} with {:?}", writer.connection, writer.values);
        store.send(writer.connection, request, &writer.values);
        writer.is_waiting = true;
        while let Some((writer, reply)) = next_reply(store, &mut writers) {
            trace += &format!("\n{} receives {reply:?}", writer.connection);
            coverage.conflicts += usize::from(matches!(reply, Reply::Conflict));
            writer.handle(reply, || {
                token += 1;
                token
            });
        }
        coverage.waits += usize::from(writers.iter().any(|writer| writer.is_waiting));
    }
    assert!(writers.iter().all(Writer::is_done), "the work does not finish: {trace}");
    trace
}

/// Returns the writer that sends next. Queued writers get the lock one at a time, after the others.
fn choose<'w, 'p>(writers: &'w mut [Writer<'p>], schedule: &mut Schedule) -> Option<&'w mut Writer<'p>> {
    let ready = writers.iter_mut().filter(|writer| writer.next_request().is_some());
    let (queued, mut racing): (Vec<_>, Vec<_>) = ready.partition(|writer| writer.is_queued);
    match racing.len() {
        0 => queued.into_iter().next(),
        count => Some(racing.swap_remove(schedule.choose(count))),
    }
}

/// Returns a response, or `None` if every outstanding request waits for a lock.
fn next_reply<'w, 'p>(
    store: &mut dyn Store,
    writers: &'w mut [Writer<'p>],
) -> Option<(&'w mut Writer<'p>, Reply)> {
    let mut waiting = writers.iter_mut().filter(|writer| writer.is_waiting);
    waiting.find_map(|writer| store.receive(writer.connection).map(|reply| (writer, reply)))
}

/// A path in a depth-first search over choices.
#[derive(Default)]
struct Schedule {
    /// Each choice, and the number of its alternatives.
    choices: Vec<(usize, usize)>,
    depth: usize,
}

impl Schedule {
    fn choose(&mut self, count: usize) -> usize {
        // When a commit wakes two waiters, the server picks their order, so a replay can meet other alternatives.
        if self.choices.get(self.depth).is_none_or(|&(_, recorded)| recorded != count) {
            self.choices.truncate(self.depth);
            self.choices.push((0, count));
        }
        self.depth += 1;
        let (choice, _) = self.choices[self.depth - 1];
        choice
    }

    /// Moves to the next path. Returns `false` after the last.
    fn advance(&mut self) -> bool {
        self.choices.truncate(std::mem::take(&mut self.depth));
        while let Some((choice, count)) = self.choices.pop() {
            if choice + 1 < count {
                self.choices.push((choice + 1, count));
                return true;
            }
        }
        false
    }
}

#[test]
fn a_schedule_visits_each_interleaving_once() {
    let (mut schedule, mut orders) = (Schedule::default(), Vec::new());
    loop {
        let (mut left, mut order) = (vec![vec!['a'; 3], vec!['b'; 2], vec!['c']], String::new());
        while !left.is_empty() {
            let writer = schedule.choose(left.len());
            order.extend(left[writer].pop());
            left.retain(|requests| !requests.is_empty());
        }
        orders.push(order);
        if !schedule.advance() {
            break;
        }
    }
    // 6! / (3! 2! 1!)
    assert_eq!((orders.len(), BTreeSet::from_iter(&orders).len()), (60, 60));
}
