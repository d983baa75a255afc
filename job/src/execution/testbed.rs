//! The servers and services of an audit, which it returns to their prepared state before each run.
//!
//! The *prepared data* is the result of `--schema`, `--setup`, the start of the services and `--prepare`, in
//! that order, including the files that they write. It is saved once and restored before each run, so that all runs can be compared. After a run
//! that changes the schema, the whole preparation runs again.
//!
//! The [`Testbed`] also starts every process of the job, with variables that lead to the proxies of one
//! *client*. Each client has its own proxies, which is how the gate knows the instance that sent a request.

pub(crate) mod copy;
mod fix;
mod sampling;
mod service;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use fencepost_input::secrets::Secrets;
use fencepost_servers::process::{self, poll};

use super::call;
use super::instance::Host;
use super::placeholder::Identity;
use super::stacks::{Hooks, Sampler};
use crate::error::Error;
use crate::guard::Guard;
use crate::guard::workspace::Workspace;
use crate::operator::Operator;
use crate::record::exchange::Exchange;
use crate::record::mask::Mask;
use crate::record::patch::Patch;
use crate::record::serial::Order;
use crate::record::{JOB, Program};
use crate::result::contact::Actor;
use crate::runner::{Abort, Purpose, Runner};
use crate::servers::Servers;
use crate::servers::gate::CLIENTS;
use crate::servers::messages::notified_channels;
use crate::servers::relay::Relays;
use crate::servers::schema::Schema;
use crate::servers::variables::set_variables;
use crate::settings::{Job, Trigger};

/// The least time limit for `--setup`, which may run many migrations.
const SETUP_TIMEOUT: Duration = Duration::from_secs(300);

/// The timing that the runs so far have shown a job to need.
#[derive(Clone, Copy)]
pub(crate) struct Pace {
    /// The time without a request after which a service has finished, if it works on after its response.
    pub(crate) quiet: Duration,
    /// For each program that never exits, the time without a change after which it has finished.
    pub(crate) settles_after: [Option<Duration>; 2],
    /// Whether the processes of a run can start together, and wait at their first request.
    pub(crate) starts_together: bool,
    /// Whether each run needs a new service, because one that keeps running remembers data that is then reset.
    pub(crate) restarts_services: bool,
    /// The time after which an instance that is still waiting counts as refused, at a limit where runs are known to hang.
    pub(crate) hangs_after: Option<Duration>,
}

/// The environment in which instances run, and the knowledge about running them that outlasts one run.
pub(crate) struct Testbed<'a> {
    pub(crate) job: &'a Job,
    schemas: &'a [Schema],
    /// The running service of each client that has one. Declared before the servers, so that it ends first.
    services: [Option<Rc<Host>>; CLIENTS],
    pub(crate) servers: Servers,
    pub(super) workspace: Workspace<'a>,
    pub(crate) mask: Mask,
    pub(crate) pace: Pace,
    /// Whether the job has notified a channel whose name is computed, so that its messages are unknown.
    pub(crate) has_unknown_channel: bool,
    /// Each program that is a service, with whether a request to it on the prepared data has succeeded.
    pub(super) first_responses: BTreeSet<(Program, bool)>,
    /// Whether a service has responded without showing that it has finished, since this was last cleared.
    pub(super) may_work_late: bool,
    /// The orders after which the current data has been watched for late work, with the value of `is_equal`.
    pub(super) watched_orders: BTreeSet<(Order, bool)>,
    /// The values of the placeholders for the job and for its rival.
    identities: [Identity; 2],
    /// Whether both get the first of those identities.
    pub(crate) is_equal: bool,
    /// The runs whose data is part of the prepared data, and the value of `is_equal` during them.
    first_runs: Option<(Order, bool)>,
    /// Whether its prepared data is a copy of another testbed's, which it cannot prepare again.
    is_copy: bool,
    /// Whether the user has been told that a further set of servers could not be used.
    pub(crate) has_lost_lane: bool,
    /// The end of the audit's budget.
    pub(crate) deadline: Option<Instant>,
    /// Whether the database's URL has `sslmode=disable`, for a driver that requires TLS without it.
    pub(crate) refuses_tls_in_url: bool,
    /// The secrets that are known so far. The data, and the responses of a service, add to them.
    pub(crate) secrets: &'a mut Secrets,
    /// The fix that is being tried.
    patch: Option<Patch>,
    /// The relays through which that fix changes the job's requests, if it needs any.
    pub(crate) relays: Option<Relays>,
    /// The hooks that processes load while stacks are taken. A function always has them, which saves importing it again.
    hooks: Option<Hooks>,
    /// The taker of stacks, during the runs that find the source lines of a failure.
    pub(super) sampler: Option<Sampler>,
    pub(crate) operator: &'a Operator<'a>,
    pub(super) guard: &'a Guard,
}

impl<'a> Testbed<'a> {
    /// Starts the servers.
    pub(crate) fn start(
        job: &'a Job,
        schemas: &'a [Schema],
        guard: &'a Guard,
        operator: &'a Operator<'a>,
        secrets: &'a mut Secrets,
    ) -> Result<Testbed<'a>, Error> {
        Testbed::on(Servers::start(job, guard)?, job, schemas, guard, operator, secrets)
    }

    fn on(
        servers: Servers,
        job: &'a Job,
        schemas: &'a [Schema],
        guard: &'a Guard,
        operator: &'a Operator<'a>,
        secrets: &'a mut Secrets,
    ) -> Result<Testbed<'a>, Error> {
        let testbed = Testbed {
            job,
            schemas,
            services: Default::default(),
            servers,
            workspace: Workspace::new(guard)?,
            mask: Mask::new(),
            pace: Pace {
                quiet: Duration::ZERO,
                settles_after: [None; 2],
                starts_together: true,
                restarts_services: false,
                hangs_after: None,
            },
            has_unknown_channel: false,
            first_responses: BTreeSet::new(),
            may_work_late: false,
            watched_orders: BTreeSet::new(),
            identities: [1, 2].map(Identity::new),
            is_equal: false,
            first_runs: None,
            is_copy: false,
            has_lost_lane: false,
            deadline: None,
            refuses_tls_in_url: false,
            secrets,
            patch: None,
            relays: None,
            hooks: job.is_function().then(Hooks::new).and_then(Result::ok),
            sampler: None,
            operator,
            guard,
        };
        for port in testbed.servers.ports.iter().flatten().chain(&testbed.servers.direct_ports()) {
            guard.admit_port(*port);
        }
        Ok(testbed)
    }

    /// Prepares the data, and learns its secrets even if that fails, because the error can quote them.
    pub(crate) fn prepare(&mut self) -> Result<(), Error> {
        self.first_runs = None;
        // The secrets are read after each step, because the setup can delete or replace what the schema has
        // stored.
        for step in [Testbed::load_schemas, Testbed::set_up] {
            let result = step(self);
            if result.is_err() {
                // A session of the failed program may still lock a table.
                self.servers.end_sessions(None);
            }
            if let Err(unread) = self.servers.learn_secrets(self.secrets) {
                return Err(without_output(result, unread));
            }
            result?;
        }
        Ok(())
    }

    /// Makes the data that some runs leave part of the prepared data, in place of that of earlier such runs.
    pub(crate) fn start_from(&mut self, first_runs: Order) -> Result<(), Error> {
        // If the new runs continue the earlier ones, only the rest is run. Otherwise the data is prepared
        // again.
        let missing = match &self.first_runs {
            Some((_, was_equal)) if *was_equal != self.is_equal => None,
            Some((done, _)) => first_runs.programs.strip_prefix(&done.programs[..]).map(Order::of),
            None => Some(first_runs.clone()),
        };
        if missing.is_none() {
            self.prepare()?;
        }
        self.serial(missing.as_ref().unwrap_or(&first_runs), Purpose::Compare).map_err(Abort::into_error)?;
        self.first_runs = Some((first_runs, self.is_equal));
        self.save()
    }

    /// Makes the current data and files the prepared ones.
    fn save(&mut self) -> Result<(), Error> {
        self.watched_orders.clear();
        self.check_paths();
        self.workspace.save()?;
        Ok(self.servers.save()?)
    }

    /// Rules out lanes if the job sends its own paths to the servers. Their data would differ from the serial runs'.
    fn check_paths(&self) {
        if self.servers.gate.log().has_named_view {
            self.guard.forbid_lanes();
        }
    }

    /// Returns to the data that the user has prepared, if that of earlier runs has been added.
    pub(crate) fn forget_earlier_runs(&mut self) -> Result<(), Error> {
        if self.first_runs.is_some() { self.prepare() } else { Ok(()) }
    }

    fn identity(&self, program: Program) -> &Identity {
        &self.identities[if self.is_equal { JOB } else { program }]
    }

    /// Returns a program's command, and its request if it is a service.
    pub(crate) fn program(&self, program: Program) -> (String, Option<&'a Trigger>) {
        let job = self.job;
        let (line, request) = match program {
            JOB => (&job.command, job.request.as_ref()),
            _ => (job.rival.as_ref().unwrap_or(&job.command), job.rival_request.as_ref()),
        };
        (call::command(&self.identity(program).command(line), request), request)
    }

    /// Returns `true` if a program runs for each request to it, instead of once for each process.
    pub(crate) fn is_service(&self, program: Program) -> bool {
        let (_, request) = self.program(program);
        request.is_some()
    }

    /// Returns `true` if the memory of a service may be why it could not be tested: it has both accepted and refused
    /// the same request on the same data, or it is a function, which can return without its work.
    pub(crate) fn may_have_stateful_service(&self) -> bool {
        self.first_responses.iter().any(|&(program, succeeded)| {
            succeeded && (self.job.is_function() || self.first_responses.contains(&(program, false)))
        })
    }

    /// Returns the program that the second of two instances runs.
    pub(crate) fn rival(&self) -> Program {
        usize::from(self.job.has_rival())
    }

    /// Starts a shell command, whose variables lead to the proxies of a client.
    pub(crate) fn spawn(&self, name: &'static str, line: &str, client: usize) -> Result<Host, Error> {
        let ports = self.relays.as_ref().map_or(&self.servers.ports, |relays| &relays.ports);
        self.spawn_with(name, line, &ports[client])
    }

    /// Starts a shell command whose requests are neither held nor recorded.
    pub(crate) fn spawn_past_gate(&self, name: &'static str, line: &str) -> Result<Host, Error> {
        self.spawn_with(name, line, &self.servers.direct_ports())
    }

    /// Prepares to receive the notifications of a request, which PostgreSQL sends only to those who listen.
    pub(crate) fn listen_for(&mut self, exchange: &Exchange) -> Result<(), process::Error> {
        let is_call = exchange.names.contains("pg_notify");
        let notifies = is_call || exchange.names.contains("notify");
        if let Some(tables) = self.servers.tables.as_mut().filter(|_| notifies) {
            let channels = notified_channels(&exchange.text);
            self.has_unknown_channel |= is_call && (channels.is_empty() || channels.contains(&None));
            tables.listen(Some(&exchange.text))?;
        }
        Ok(())
    }

    fn spawn_with(&self, name: &'static str, line: &str, ports: &[u16]) -> Result<Host, Error> {
        let mut command = self.workspace.command(line);
        set_variables(
            &mut command,
            self.job,
            ports,
            self.servers.database_name(),
            self.refuses_tls_in_url,
            &self.guard.outranking,
        )?;
        if self.job.is_function() {
            call::set_variables(&mut command)?;
        }
        self.hooks.iter().for_each(|hooks| hooks.prepare(&mut command));
        Ok(Host::spawn(name, command, self.guard)?)
    }

    /// Returns `true` if the user has interrupted the audit, the guard has halted it, or the
    /// budget has ended.
    pub(crate) fn is_stopped(&self) -> bool {
        self.operator.stop.load(Ordering::Relaxed) || self.guard.is_halted() || self.is_out_of_budget()
    }

    pub(crate) fn is_out_of_budget(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() > deadline)
    }

    pub(crate) fn service(&self, client: usize) -> Option<Rc<Host>> {
        self.services[client].clone()
    }

    /// Makes the next run start a client's service again, so that no effect of a fault outlasts this run.
    pub(crate) fn discard_service(&mut self, client: usize) {
        self.services[client] = None;
    }

    fn load_schemas(&mut self) -> Result<(), Error> {
        self.services = Default::default();
        self.servers.end_sessions(None);
        self.workspace.start_over()?;
        self.guard.set_actor(Actor::Schema);
        Ok(self.servers.load(self.schemas, self.guard)?)
    }

    /// Runs the part of the preparation that follows the schemas, and saves the data.
    fn set_up(&mut self) -> Result<(), Error> {
        if let Some(line) = &self.job.setup {
            self.guard.set_actor(Actor::Setup);
            let setup = self.spawn("the --setup command", line, 0)?;
            let limit = self.job.timeout.max(SETUP_TIMEOUT);
            if !self.wait_for(&setup, limit, || false)? {
                return Err(setup.process.fail(&overdue("finish", limit)).into());
            }
        }
        self.guard.set_actor(Actor::Job);
        self.run_steps()?;
        self.add_constraint()?;
        self.save()
    }

    /// Returns to the prepared data, with every service running. For a warm-up, sequences skip some IDs, and
    /// all tables are read.
    pub(crate) fn reset(&mut self, is_warm_up: bool) -> Result<(), Error> {
        // A lock that outlasts a run is held by a service's connection, and would block the next run.
        if self.pace.restarts_services || !self.servers.session_locks()?.is_empty() {
            self.services = Default::default();
        }
        // Leftover sessions can be ended only if no service still needs its connections.
        if self.services.iter().all(Option::is_none) {
            self.servers.end_sessions(None);
        }
        self.check_paths();
        self.workspace.restore()?;
        // A service needs the files that it makes at its start for as long as it runs.
        if self.start_services()? {
            self.workspace.save()?;
        }
        // Restoring rows cannot undo a change to the schema.
        if !self.servers.restore()? {
            // The setup could yield other IDs and tokens than those that the first testbed has.
            if self.is_copy {
                return Err(Error::Refused("the job changes its schema".to_owned()));
            }
            self.load_schemas()?;
            self.set_up()?;
            if let Some((first_runs, _)) = self.first_runs.take() {
                self.start_from(first_runs)?;
            }
        }
        if let Some(tables) = &mut self.servers.tables {
            tables.watch.is_selective = !is_warm_up;
        }
        Ok(self.servers.begin_run(is_warm_up)?)
    }

    /// Waits until a process reaches its goal or exits with 0. Returns `false` if it does neither in time.
    fn wait_for(
        &mut self,
        host: &Host,
        limit: Duration,
        mut is_reached: impl FnMut() -> bool,
    ) -> Result<bool, Error> {
        let is_in_time = poll(limit, || self.is_stopped() || host.process.reap().is_some() || is_reached());
        self.servers.verify()?;
        match host.process.reap() {
            _ if self.is_stopped() => Err(Error::Interrupted),
            Some(status) if !status.success() => Err(host.process.fail(&format!("failed ({status})")).into()),
            _ => Ok(is_in_time),
        }
    }
}

/// Returns a phrase such as "did not finish within 300 s".
fn overdue(goal: &str, limit: Duration) -> String {
    format!("did not {goal} within {} s", limit.as_secs())
}

/// Returns the error for a step after which the data could not be read. The step's output is withheld,
/// because it may quote secrets that have not been learnt.
fn without_output(step: Result<(), Error>, unread: process::Error) -> Error {
    match step {
        Err(Error::Process(process::Error::Failed { problem, .. })) => {
            let problem = format!(
                "{problem}. Its output is withheld, because the secrets in the data could not be read"
            );
            process::Error::Failed { problem, tail: Vec::new() }.into()
        }
        Err(error @ (Error::Interrupted | Error::Process(process::Error::Missing { .. }))) => error,
        _ => unread.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_output_is_quoted_while_the_secrets_are_unknown() {
        let message = |error: process::Error| {
            without_output(Err(error.into()), process::Error::Unsupported("a table is locked".to_owned()))
                .to_string()
        };
        let tail = vec!["Zq7x9Lm2".to_owned()];
        let setup = message(process::Error::Failed { problem: "the setup failed".to_owned(), tail });
        assert!(setup.starts_with("the setup failed. ") && !setup.contains("Zq7x9Lm2"), "{setup}");
        assert_eq!(message(process::Error::Unsupported("a.sql:1: Zq7x9Lm2".to_owned())), "a table is locked");
    }
}
