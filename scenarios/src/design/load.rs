//! Reduces a team's numbers of clients and jobs to what each part of a review needs.
//!
//! A fault meets the holder and a few waiters, so a larger load only repeats the same situations. A crowd can matter
//! without a fault, as when waiters time out or fill a pool, so those runs have every client.

use super::Design;

/// The most clients, and the most jobs of all clients together, in a run with a scripted fault.
const FAULT_CLIENTS: i64 = 32;
const FAULT_JOBS: i64 = 200;
/// The most jobs of all clients together in a run without a fault.
const CALM_JOBS: i64 = 2_000;
/// The most clients that a search keeps. In place of a larger number, it tries several small ones.
pub const SEARCH_CLIENTS: i64 = 5;
/// The same for the jobs of each client.
pub const SEARCH_JOBS: i64 = 6;

impl Design {
    fn clients(&self) -> i64 {
        self.parameters().clients().high
    }

    fn jobs(&self) -> i64 {
        self.parameters().jobs().high
    }

    /// Returns one of the team's settings as the runs with a fault have it, or `None` if each test chooses the value.
    pub(crate) fn under_faults(&self, name: &str) -> Option<String> {
        match name {
            "clients" if self.clients() > FAULT_CLIENTS => Some(format!("clients={FAULT_CLIENTS}")),
            "jobs" if self.jobs() * self.clients().min(FAULT_CLIENTS) > FAULT_JOBS => None,
            _ => Some(self.parameters().flag(name)),
        }
    }

    /// Returns the settings that give a run without a fault a larger load than the others have.
    pub(crate) fn calm_load(&self) -> Vec<String> {
        let clients = (self.clients() > FAULT_CLIENTS).then(|| self.parameters().flag("clients"));
        let jobs = (self.sets("jobs") && self.calm_jobs() < self.jobs())
            .then(|| format!("jobs={}", self.calm_jobs()));
        let own_jobs = self.sets("jobs").then(|| self.parameters().flag("jobs"));
        clients.into_iter().chain(jobs.or(own_jobs)).collect()
    }

    fn calm_jobs(&self) -> i64 {
        self.jobs().min(CALM_JOBS / self.clients())
    }

    /// Returns `true` if a search keeps a setting of the runs.
    pub(crate) fn is_searched_with(&self, flag: &str) -> bool {
        match flag.split_once('=') {
            Some(("clients", _)) => self.clients() <= SEARCH_CLIENTS,
            Some(("jobs", _)) => self.jobs() <= SEARCH_JOBS,
            _ => true,
        }
    }

    /// States the part of the team's load that the review leaves out, if any.
    pub fn untested_load(&self) -> Option<String> {
        let clients = (self.clients() > SEARCH_CLIENTS).then(|| match self.clients() > FAULT_CLIENTS {
            true => {
                format!("A fault with more than {FAULT_CLIENTS} clients, or {SEARCH_CLIENTS} in the search.")
            }
            false => format!("More than {SEARCH_CLIENTS} clients in the search."),
        });
        let jobs = (self.sets("jobs") && self.calm_jobs() < self.jobs())
            .then(|| format!("More than {} jobs per client.", self.calm_jobs()));
        clients.into_iter().chain(jobs).reduce(|clients, jobs| format!("{clients} {jobs}"))
    }
}
