//! Keeps a job from the user's servers, files and processes, and records what it has tried.
//!
//! An audit runs the job dozens of times, so one forgotten URL or path would repeat its effects on real data.
//! `intercept` suspends each connection and each write of the job, and asks the guard whether it may proceed.
//!
//! - `settings` reads the job's variables and `.env` files, `targets` finds the addresses in them, and `rules`
//!   decides one connection. `lookups` finds the hosts that the job could not even try.
//! - `workspace` runs the job in a private `view` of the user's files, and `files` decides one write.
//! - `obstacles` words the reason if the audit must stop. `programs` finds the programs of a job, some of which
//!   cannot run under the watch.
//!
//! # Example
//!
//! ```text
//! .env   LEDGER_URL=postgres://app@10.0.3.7:7001/app
//!
//! The job uses          The guard finds             Result
//! 127.0.0.1:41873       one of the audit's ports    admitted
//! 10.0.0.2:53           a name lookup               admitted
//! 10.0.3.7:7001         PostgreSQL, by LEDGER_URL   refused, and the audit stops
//! 203.0.113.9:443       no rule                     refused, and the audit cannot pass
//! inbox/a.csv           a file of its view          changed, until the next run
//! /srv/bank/out.csv     a file of the user's        refused, and the audit stops
//! ```
//!
//! A job that goes on after a refused write may skip a part of its work, or leave it half done. Neither a pass nor
//! a failure would then be true, so the audit stops. A write that precedes the instance's first connection, as to
//! a PID file or a cache, has interrupted no work, and is only reported, unless the job then fails: the file may
//! have been its lock.

mod files;
mod lookups;
mod obstacles;
mod programs;
mod rules;
mod settings;
mod targets;
#[cfg(test)]
mod tests;
mod view;
pub(crate) mod workspace;

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, OnceLock};

use fencepost_input::secrets::Secrets;
use fencepost_servers::intercept::change::{Change, Ruling};
use fencepost_servers::intercept::sockets::{all_receivers, canonical};
use fencepost_servers::intercept::{Address, Attempt, Interceptor, Policy, Unwatchable};
use fencepost_servers::process::{self, Context, Process, child_above, lock};

use super::servers::schema::Schema;
use crate::error::Error;
use crate::result::Obstacle;
use crate::result::contact::{Actor, Contact};
use crate::settings::Job;
use files::{Files, Outcome};
use rules::{Rules, program_of};
use settings::Settings;
use targets::Database;
pub(crate) use view::{Node, names_view, without_views};
use workspace::Originals;

/// The most refused writes that the report names.
const REFUSED_WRITES_MAX: usize = 5;

/// The supervisor of every process that is started through [`Guard::spawn`] or [`Guard::interceptor`].
pub(crate) struct Guard {
    shared: Arc<Shared>,
    /// The thread that starts watched processes, or the reason why there is none.
    interceptor: Result<Interceptor, String>,
    originals: Originals,
    /// The variables such as `DIRECT_URL` that the audit must also set. See [`targets::outranking`].
    pub(crate) outranking: Vec<&'static str>,
}

/// The state that the audit shares with the interceptor's threads. Each part has its own lock, because the rules
/// stay locked while they look a name up, and the files while one is copied.
struct Shared {
    rules: Mutex<Rules>,
    files: Mutex<Files>,
    activity: Mutex<Activity>,
    /// The reason why the audit must stop.
    obstacle: OnceLock<Obstacle>,
}

/// The work that the watched processes have done, as far as it decides what a refused write means.
struct Activity {
    actor: Actor,
    /// The children of this process that have connected to one of the audit's ports, or whose descendants have.
    connected: BTreeSet<u32>,
    /// The paths of the refused writes that have not stopped the audit.
    refused_writes: Vec<String>,
}

impl Shared {
    /// Stops the audit, unless it has already been stopped for another reason.
    fn stop(&self, obstacle: Obstacle) {
        let _ = self.obstacle.set(obstacle);
    }

    fn record_refused_write(&self, caller: u32, path: &Path) {
        let (activity, path) = (&mut *lock(&self.activity), path.display().to_string());
        let is_at_work = child_above(caller).is_some_and(|child| activity.connected.contains(&child))
            || Database::of_server(&program_of(caller)).is_some();
        if activity.actor == Actor::Job && is_at_work {
            activity.refused_writes.clear();
            self.stop(obstacles::refused_write(&path));
        } else if self.obstacle.get().is_none() && !activity.refused_writes.contains(&path) {
            // The last is the most likely to have ended the job.
            activity.refused_writes.truncate(REFUSED_WRITES_MAX - 1);
            activity.refused_writes.push(path);
        }
    }
}

impl Policy for Shared {
    fn admits(&self, attempt: &Attempt) -> bool {
        if lock(&self.rules).is_own_port(&attempt.address) {
            let child = child_above(attempt.caller);
            lock(&self.activity).connected.extend(child);
            return true;
        }
        let actor = lock(&self.activity).actor;
        self.obstacle.get().is_none()
            && lock(&self.rules).admits(attempt, actor).unwrap_or_else(|obstacle| {
                self.stop(*obstacle);
                false
            })
    }

    fn decide(&self, change: &Change) -> Ruling {
        let outcome = lock(&self.files).decide(change);
        match outcome {
            Outcome::Ruled(ruling) => ruling,
            Outcome::Reported(path) => {
                self.record_refused_write(change.caller, &path);
                Ruling::Refuse
            }
        }
    }

    fn record_signal(&self, target: u32) {
        self.stop(obstacles::refused_signal(target, &program_of(target)));
    }

    fn record_bind(&self, inode: u64, address: Address) {
        lock(&self.rules).own_sockets.insert(inode, address);
    }

    fn record_unreadable(&self, caller: u32, reason: &str) {
        self.stop(obstacles::unreadable(&program_of(caller), reason));
    }
}

impl Guard {
    /// Starts the watch, if this system allows it, and adds the secrets in the job's settings to `secrets`.
    ///
    /// Fails if the job is to be isolated and cannot be watched.
    pub(crate) fn new(job: &Job, schemas: &[Schema], secrets: &mut Secrets) -> Result<Guard, Error> {
        process::os::forbid_core_dumps();
        let settings = Settings::of(job, schemas);
        secrets.learn_settings(&settings.pairs());
        let outranking = targets::outranking(&settings);
        let writable = job.writable_paths.iter().map(|path| canonical(&job.directory().join(path)).into());
        let writable: Vec<PathBuf> = writable.collect();
        let (originals, contents) = Originals::of(job, &writable).context("read the job's directory")?;
        let activity = Activity { actor: Actor::Job, connected: BTreeSet::new(), refused_writes: Vec::new() };
        let shared = Arc::new(Shared {
            rules: Mutex::new(Rules::new(job, settings)),
            files: Mutex::new(Files::new(contents, writable)),
            activity: Mutex::new(activity),
            obstacle: OnceLock::new(),
        });
        let interceptor = match Interceptor::start(shared.clone()) {
            Ok(interceptor) => Ok(interceptor),
            Err(Unwatchable { reason, remedy }) if job.is_isolated() => {
                let remedy = remedy.map(|remedy| format!("{remedy}; otherwise, ")).unwrap_or_default();
                return Err(Error::Refused(format!(
                    "the job cannot be kept from your servers and files, because it cannot be watched here: {reason}\n\
                     {remedy}add --no-isolate, but only where it can harm nothing, as in a container without a \
                     network or any volume"
                )));
            }
            Err(Unwatchable { reason, remedy }) => {
                // No connection can be refused, so the settings are the only evidence of a real database.
                lock(&shared.rules).named_databases().into_iter().for_each(|obstacle| shared.stop(obstacle));
                Err(reason + &remedy.map(|remedy| format!("; to watch it, {remedy}")).unwrap_or_default())
            }
        };
        Ok(Guard { shared, interceptor, originals, outranking })
    }

    /// Returns sentences for a job that has failed to start, if one of its programs needs privileges that the
    /// watch denies.
    pub(crate) fn advice_on_privileges(&self, job: &Job) -> Option<String> {
        let interceptor = self.interceptor.as_ref().ok()?;
        programs::of(job).into_iter().find_map(|program| {
            let kind = interceptor.denied_privileges(&program)?;
            Some(format!(
                "{} is {kind}, and cannot gain its privileges while the audit watches it \
                 (no_new_privs). Use a program that needs none, such as one installed from an archive.",
                program.display()
            ))
        })
    }

    /// Returns the reason why the job cannot be watched, if it cannot.
    pub(crate) fn unwatched(&self) -> Option<&str> {
        self.interceptor.as_ref().err().map(String::as_str)
    }

    /// Returns the thread that starts watched processes, if there is one.
    pub(crate) fn interceptor(&self) -> Option<&Interceptor> {
        self.interceptor.as_ref().ok()
    }

    /// Like [`Process::spawn`], for a process that is watched.
    pub(crate) fn spawn(
        &self,
        name: &'static str,
        command: Command,
        pipes: Option<(Stdio, Stdio)>,
    ) -> process::Result<Process> {
        // The ID of a process that has ended can be given to the new one.
        lock(&self.shared.activity).connected.retain(|child| child_above(*child).is_some());
        Interceptor::spawn(self.interceptor(), name, command, pipes)
    }

    /// Admits a port on `localhost` that the audit has opened or reserved.
    pub(crate) fn admit_port(&self, port: u16) {
        lock(&self.shared.rules).own_ports.insert(port);
    }

    /// Returns the TCP addresses on which the watched processes listen, apart from the audit's own ports.
    pub(crate) fn listeners(&self) -> Vec<SocketAddr> {
        let (sockets, rules) = (all_receivers(false), lock(&self.shared.rules));
        sockets
            .iter()
            .filter(|socket| rules.own_sockets.contains_key(&socket.inode))
            .map(|socket| socket.address)
            .filter(|address| !rules.is_own_port(&Address::Ip(*address)))
            .collect()
    }

    /// Attributes the following connections and writes to an actor, such as the job or its setup.
    pub(crate) fn set_actor(&self, actor: Actor) {
        lock(&self.shared.activity).actor = actor;
    }

    /// Returns `false` if lanes would share a file that the job changes. Otherwise they may start.
    pub(crate) fn admits_lanes(&self) -> bool {
        lock(&self.shared.files).admits_lanes()
    }

    /// Rules out lanes, because the job's data holds a path into one view.
    pub(crate) fn forbid_lanes(&self) {
        lock(&self.shared.files).share();
    }

    /// Returns `true`, once, if the runs so far are void, and the audit must start again.
    pub(crate) fn take_restart(&self) -> bool {
        let restarts = std::mem::take(&mut lock(&self.shared.files).needs_restart);
        if restarts {
            // A refusal that still applies will recur.
            lock(&self.shared.activity).refused_writes.clear();
        }
        restarts
    }

    /// Stops the audit if a refused write may have caused the failure that it has found.
    pub(crate) fn doubt_failure(&self) {
        if !self.is_halted() && !self.refused_writes().is_empty() {
            self.shared.stop(obstacles::doubtful_failure());
        }
    }

    /// Returns `true` if the current run must end at once.
    pub(crate) fn is_halted(&self) -> bool {
        self.shared.obstacle.get().is_some() || lock(&self.shared.files).needs_restart
    }

    /// Returns the reason why the audit must stop, or `None` if it may go on.
    pub(crate) fn obstacle(&self) -> Option<Obstacle> {
        self.shared.obstacle.get().cloned()
    }

    /// Returns the outside addresses that have been tried, whether they were admitted or refused.
    pub(crate) fn contacts(&self) -> Vec<Contact> {
        lock(&self.shared.rules).contacts()
    }

    /// Returns the paths of the refused writes that have not stopped the audit.
    pub(crate) fn refused_writes(&self) -> Vec<String> {
        lock(&self.shared.activity).refused_writes.clone()
    }
}

impl Drop for Guard {
    /// The interceptor's threads share the files, and may outlive the audit.
    fn drop(&mut self) {
        lock(&self.shared.files).clear();
    }
}
