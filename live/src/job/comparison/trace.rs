//! The requests of an instance that runs alone, and their effects.

use std::collections::BTreeMap;
use std::time::Duration;

use super::hold::{Hold, holds_in};
use crate::job::record::exchange::{Exchange, Server, commits, words_of};
use crate::job::record::mask::Mask;
use crate::job::record::serial::{Order, SerialRun, SerialRuns};
use crate::job::record::state::{Rows, State};
use crate::job::record::{Ending, Program};
use crate::wire::Answer;

pub(crate) struct Trace {
    pub(crate) program: Program,
    pub(crate) exchanges: Vec<Exchange>,
    /// The state before and after each exchange that was observed, by its index.
    pub(crate) observations: BTreeMap<usize, [State; 2]>,
    /// The rows that it adds and removes, from its start to its end.
    pub(crate) changes: Rows,
    pub(crate) is_worker: bool,
    pub(crate) holds: Vec<Hold>,
}

impl Trace {
    /// Takes the last instance of an observed order.
    pub(crate) fn new(order: &Order, serial_runs: &SerialRuns, mask: &Mask) -> Trace {
        let (SerialRun { exchanges, observations, state, ending, .. }, last) =
            (serial_runs[order].clone(), order.programs.len() - 1);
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
        let authors = Vec::from_iter(
            self.authors(hold.from, &self.commits()).into_iter().map(|index| &self.exchanges[index]),
        );
        authors.iter().find(|author| author.mentions(&row.place)).unwrap_or(&authors[0])
    }

    pub(crate) fn locks(&self) -> impl Iterator<Item = &Hold> {
        self.holds.iter().filter(|it| it.is_lock())
    }

    pub(crate) fn commits(&self) -> Vec<Option<usize>> {
        commits(&Vec::from_iter(&self.exchanges))
    }

    /// Returns the exchanges whose effects appear with this one: the writes of the transaction that it commits.
    pub(crate) fn authors(&self, index: usize, commits: &[Option<usize>]) -> Vec<usize> {
        let committed = Vec::from_iter((0..index).filter(|it| commits[*it] == Some(index)));
        let has_written = |it: &usize| {
            let summary = self.exchanges[*it].summary;
            summary.is_row_count
                && summary.answer == Answer::Yes
                && !self.exchanges[*it].id.fingerprint.starts_with("commit")
        };
        let writes = Vec::from_iter(committed.iter().copied().chain([index]).filter(has_written));
        // Without a row count, a function or a procedure has written.
        if writes.is_empty() { vec![committed.last().copied().unwrap_or(index)] } else { writes }
    }

    /// Returns the requests that have an effect, by themselves or with their transaction.
    pub(crate) fn effective_requests(&self) -> impl Iterator<Item = &Exchange> {
        let commits = self.commits();
        let effects = (0..commits.len()).filter(|index| self.has_effect(*index));
        effects.flat_map(move |index| self.authors(index, &commits)).map(|index| &self.exchanges[index])
    }

    /// Returns the index of each request by its number in `--schedule`. Those for the catalogue come last, so that
    /// a schedule from a release that did not count them still names the same request.
    pub(crate) fn numbering(&self) -> Vec<usize> {
        let mut indices = Vec::from_iter(0..self.exchanges.len());
        indices.sort_by_key(|index| self.exchanges[*index].is_of_catalogue);
        indices
    }

    /// Returns `true` if an exchange has changed a record or a session's locks.
    pub(crate) fn has_effect(&self, index: usize) -> bool {
        self.observations
            .get(&index)
            .is_some_and(|[old, new]| old.rows != new.rows || old.session_locks != new.session_locks)
    }

    /// Returns `true` if an exchange stores something with a time, which the job changes again once the work is done.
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
