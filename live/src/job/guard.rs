//! Keeps a job from reaching the user's real data, and records every outside address that it tries.
//!
//! An audit runs the job dozens of times, so one forgotten URL would repeat its writes on a real server.
//! `intercept` suspends each connection of the job and asks the guard whether it may proceed. `settings`
//! reads the job's variables and `.env` files, `targets` finds the addresses in them, `rules` decides one
//! connection, and `obstacles` words the reason if the audit must stop. `programs` finds the programs of a
//! job, some of which cannot run under the watch.
//!
//! # Example
//!
//! ```text
//! .env   LEDGER_URL=postgres://app@10.0.3.7:7001/app
//!
//! The job connects to   The guard finds             Result
//! 127.0.0.1:41873       one of the audit's ports    admitted
//! 10.0.0.2:53           a name lookup               admitted
//! 10.0.3.7:7001         PostgreSQL, by LEDGER_URL   refused, and the audit stops
//! 203.0.113.9:443       no rule                     refused with --isolate, asked about at a terminal,
//!                                                   and otherwise admitted; the verdict names it
//! ```
//!
//! A job that waited for the user's decision would time out. The guard therefore refuses the connection and
//! ends the run, and the audit starts again once the user has decided.

mod obstacles;
mod programs;
mod rules;
mod settings;
mod targets;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use fencepost_logs::internal::Secrets;
use fencepost_scenarios::internal::job::{Actor, Contact, Job, Obstacle};

use super::servers::schema::Schema;
use crate::Error;
use crate::intercept::sockets::all_receivers;
use crate::intercept::{Address, Attempt, Interceptor, Policy, Unwatchable};
use crate::process::{self, Context, Process, lock};
use rules::{Rules, Unlisted};
use settings::Settings;

/// The supervisor of the connections of every process that is started through [`Guard::spawn`].
pub(crate) struct Guard {
    shared: Arc<Shared>,
    /// The thread that starts watched processes, or the reason why there is none.
    interceptor: Result<Interceptor, String>,
    /// The variables such as `DIRECT_URL` that the audit must also set. See [`targets::outranking`].
    pub(crate) outranking: Vec<&'static str>,
}

/// The state that the audit shares with the interceptor's thread.
struct Shared {
    rules: Mutex<Rules>,
    /// A copy of [`Rules::is_halted`], because the rules stay locked while they look a name up.
    is_halted: AtomicBool,
}

impl Shared {
    /// Changes the rules, and keeps `is_halted` in step with them.
    fn update<T>(&self, change: impl FnOnce(&mut Rules) -> T) -> T {
        let mut rules = lock(&self.rules);
        let result = change(&mut rules);
        self.is_halted.store(rules.is_halted(), Ordering::Relaxed);
        result
    }
}

impl Policy for Shared {
    fn admits(&self, attempt: &Attempt) -> bool {
        self.update(|rules| rules.admits(attempt))
    }

    fn record_bind(&self, inode: u64, address: Address) {
        self.update(|rules| rules.own_sockets.insert(inode, address));
    }

    fn record_unreadable(&self, caller: u32, reason: &str) {
        self.update(|rules| rules.record_unreadable(caller, reason));
    }
}

impl Guard {
    /// Starts to watch connections, if this system allows it, and adds the secrets in the job's settings to
    /// `secrets`. `can_ask` is `true` if a user is there to decide about unknown addresses.
    ///
    /// Fails if the job is to be isolated and its connections cannot be watched.
    pub(crate) fn new(
        job: &Job,
        schemas: &[Schema],
        can_ask: bool,
        secrets: &mut Secrets,
    ) -> Result<Guard, Error> {
        let settings = Settings::of(job, schemas);
        secrets.learn_settings(&settings.pairs());
        let outranking = targets::outranking(&settings);
        let unlisted = match (job.is_isolated, can_ask) {
            (true, _) => Unlisted::Refuse,
            (false, true) => Unlisted::Ask,
            (false, false) => Unlisted::Admit,
        };
        let rules = Mutex::new(Rules::new(job, settings, unlisted));
        let shared = Arc::new(Shared { rules, is_halted: AtomicBool::new(false) });
        let interceptor = match Interceptor::start(shared.clone()) {
            Ok(interceptor) => Ok(interceptor),
            Err(Unwatchable { reason, remedy }) if job.is_isolated => {
                let remedy = remedy.map(|remedy| format!("{remedy}; otherwise ")).unwrap_or_default();
                return Err(Error::Refused(format!(
                    "--isolate cannot be enforced, because connections cannot be watched here: {reason}\n\
                     {remedy}remove the setting only where none of your servers can be reached, as in \
                     `docker run --network none`"
                )));
            }
            Err(Unwatchable { reason, remedy }) => {
                // No connection can be refused, so the settings are the only evidence of a real database.
                shared.update(Rules::check_settings);
                Err(reason + &remedy.map(|remedy| format!("; to watch them, {remedy}")).unwrap_or_default())
            }
        };
        Ok(Guard { shared, interceptor, outranking })
    }

    /// Returns sentences for a job that has failed to start, if one of its programs needs privileges that the
    /// watch denies.
    pub(crate) fn advice_on_privileges(&self, job: &Job) -> Option<String> {
        let interceptor = self.interceptor.as_ref().ok()?;
        programs::of(job).into_iter().find_map(|program| {
            let kind = interceptor.denied_privileges(&program)?;
            Some(format!(
                "{} is {kind}, and cannot gain its privileges while the audit watches its connections \
                 (no_new_privs). Use a program that needs none, such as one installed from an archive.",
                program.display()
            ))
        })
    }

    /// Returns the reason why connections cannot be watched, if they cannot.
    pub(crate) fn unwatched(&self) -> Option<&str> {
        self.interceptor.as_ref().err().map(String::as_str)
    }

    /// Like [`Process::spawn`], for a process whose connections are watched.
    pub(crate) fn spawn(
        &self,
        name: &'static str,
        command: Command,
        pipes: Option<(Stdio, Stdio)>,
    ) -> process::Result<Process> {
        let spawn = move || Process::spawn(name, command, pipes);
        match &self.interceptor {
            Ok(interceptor) => interceptor.run(spawn).context(format!("start {name}"))?,
            Err(_) => spawn(),
        }
    }

    /// Admits a port on `localhost` that the audit has opened or reserved.
    pub(crate) fn admit_port(&self, port: u16) {
        self.shared.update(|rules| rules.own_ports.insert(port));
    }

    /// Returns the TCP addresses on which the watched processes listen.
    pub(crate) fn listeners(&self) -> Vec<SocketAddr> {
        let (sockets, rules) = (all_receivers(false), lock(&self.shared.rules));
        sockets
            .iter()
            .filter(|socket| rules.own_sockets.contains_key(&socket.inode))
            .map(|socket| socket.address)
            .collect()
    }

    /// Attributes the following connections to an actor, such as the job or its setup, for the report.
    pub(crate) fn set_actor(&self, actor: Actor) {
        self.shared.update(|rules| rules.actor = actor);
    }

    /// Returns `true` if the current run must end at once.
    pub(crate) fn is_halted(&self) -> bool {
        self.shared.is_halted.load(Ordering::Relaxed)
    }

    /// Returns the reason why the audit must stop, or `None` if it may go on.
    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        lock(&self.shared.rules).obstacle.clone()
    }

    /// Returns the addresses that have been refused until the user decides.
    pub(crate) fn questions(&self) -> Vec<Contact> {
        lock(&self.shared.rules).questions()
    }

    /// Records the user's decision about one of the [`Guard::questions`].
    pub(crate) fn decide(&self, question: &Contact, is_allowed: bool) {
        self.shared.update(|rules| rules.decide(question, is_allowed));
    }

    /// Returns the outside addresses that have been tried, whether they were admitted or refused.
    pub(crate) fn contacts(&self) -> Vec<Contact> {
        lock(&self.shared.rules).contacts()
    }
}
