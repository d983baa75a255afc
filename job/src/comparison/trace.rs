//! The requests of an instance that runs alone, and their effects.
//!
//! During the calibration, the servers' state is read around an instance's requests. A [`Trace`] pairs those
//! observations with the requests, and lists the possible locks among them. The profile learns from it which
//! requests write, and the search takes its stops from it.

use std::collections::BTreeMap;
use std::time::Duration;

use fencepost_servers::wire::Answer;

use super::hold::{Hold, holds_in};
use crate::record::exchange::{Exchange, Server, commits, words_of};
use crate::record::mask::Mask;
use crate::record::serial::{Order, SerialRun, SerialRuns};
use crate::record::state::{Rows, State};
use crate::record::{Ending, Program};

/// One instance of a serial run.
#[derive(Clone)]
pub(crate) struct Trace {
    pub(crate) program: Program,
    pub(crate) exchanges: Vec<Exchange>,
    /// The state before and after each exchange that was observed, by its index.
    pub(crate) observations: BTreeMap<usize, [State; 2]>,
    /// The rows that it adds and removes, from its start to its end.
    pub(crate) changes: Rows,
    /// Whether it never exits, and was stopped once it was idle.
    pub(crate) is_worker: bool,
    /// Its possible locks and leases, in the order in which it takes them.
    pub(crate) holds: Vec<Hold>,
}

impl Trace {
    /// Returns the trace of the last instance of an order, which must have run with observations.
    pub(crate) fn new(order: &Order, serial_runs: &SerialRuns, mask: &Mask) -> Trace {
        let SerialRun { exchanges, observations, state, ending, .. } = serial_runs[order].clone();
        let last = order.programs.len() - 1;
        let mut trace = Trace {
            program: order.programs[last],
            changes: state.rows.minus(&serial_runs[&order.prefix(last)].state.rows),
            is_worker: ending == Some(Ending::Idle),
            holds: holds_in(&observations, mask),
            exchanges,
            observations,
        };
        for hold in &mut trace.holds {
            let request = &trace.exchanges[hold.from];
            // Redis defines these as refusing a second writer, so that needs no experiment.
            let is_exclusive = |command: &str| {
                command.contains(&hold.name)
                    && words_of(command)
                        .any(|word| ["NX", "FNX", "SETNX", "HSETNX"].contains(&&*word.to_uppercase()))
            };
            hold.blocks_rival |=
                request.server == Server::Redis && request.shown.split("; ").any(is_exclusive);
        }
        trace
    }

    /// Returns the request that takes a hold.
    pub(crate) fn acquire(&self, hold: &Hold) -> &Exchange {
        let Some(row) = &hold.row else { return &self.exchanges[hold.from] };
        // A row appears with its commit, so look among the writes of that transaction.
        let authors: Vec<_> = self
            .authors(hold.from, &self.commits())
            .into_iter()
            .map(|index| &self.exchanges[index])
            .collect();
        authors.iter().find(|author| author.mentions(&row.place)).unwrap_or(&authors[0])
    }

    /// Returns `true` if it has the same kinds of request and response as another trace, in the same order.
    pub(crate) fn has_requests_of(&self, other: &Trace) -> bool {
        let kind = |sent: &Exchange| (sent.id.clone(), sent.summary.answer);
        self.exchanges.iter().map(kind).eq(other.exchanges.iter().map(kind))
    }

    /// Returns the holds that have proved to be locks.
    pub(crate) fn locks(&self) -> impl Iterator<Item = &Hold> {
        self.holds.iter().filter(|hold| hold.is_lock())
    }

    /// Returns, for each exchange, the index of the one with which it took effect, or `None` after an error
    /// or a rollback.
    pub(crate) fn commits(&self) -> Vec<Option<usize>> {
        commits(&self.exchanges.iter().collect::<Vec<_>>())
    }

    /// Returns the indices of the exchanges that have caused the effects seen after the exchange `index`.
    ///
    /// For a `COMMIT`, these are the writes of its transaction. Outside a transaction, it is the exchange
    /// itself. The result is never empty.
    pub(crate) fn authors(&self, index: usize, commits: &[Option<usize>]) -> Vec<usize> {
        let transaction: Vec<_> = (0..index).filter(|earlier| commits[*earlier] == Some(index)).collect();
        let has_written = |candidate: &usize| {
            let Exchange { summary, id, .. } = &self.exchanges[*candidate];
            summary.is_row_count && summary.answer == Answer::Yes && !id.fingerprint.starts_with("commit")
        };
        let writes: Vec<_> = transaction.iter().copied().chain([index]).filter(has_written).collect();
        // Without a row count, a function or a procedure has written. The last statement is taken for its
        // call.
        if writes.is_empty() { vec![transaction.last().copied().unwrap_or(index)] } else { writes }
    }

    /// Returns the requests that have an effect, by themselves or with their transaction.
    pub(crate) fn effective_requests(&self) -> impl Iterator<Item = &Exchange> {
        let commits = self.commits();
        let effects = (0..commits.len()).filter(|index| self.has_effect(*index));
        effects.flat_map(move |index| self.authors(index, &commits)).map(|index| &self.exchanges[index])
    }

    /// Returns the index of each request by its number in `--schedule`. Those for the catalogue come last, so
    /// that a schedule from a release that did not count them still names the same request.
    pub(crate) fn numbering(&self) -> Vec<usize> {
        let mut indices: Vec<_> = (0..self.exchanges.len()).collect();
        indices.sort_by_key(|index| self.exchanges[*index].is_of_catalogue);
        indices
    }

    /// Returns `true` if an exchange has changed a record or a session's locks.
    pub(crate) fn has_effect(&self, index: usize) -> bool {
        self.observations
            .get(&index)
            .is_some_and(|[old, new]| old.rows != new.rows || old.session_locks != new.session_locks)
    }

    /// Returns `true` if an exchange stores something with a time, which the job changes again once the work
    /// is done.
    pub(crate) fn is_claim(&self, index: usize) -> bool {
        self.holds.iter().any(|hold| hold.from == index && hold.to.is_some() && hold.is_timed())
    }

    /// Returns the length of the shortest lease that the job releases.
    pub(crate) fn shortest_lease(&self) -> Option<Duration> {
        self.holds
            .iter()
            .filter(|hold| hold.is_released)
            .filter_map(|hold| hold.deadlines.first().copied())
            .min()
    }
}
