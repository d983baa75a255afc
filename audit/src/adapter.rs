//! Drives a lock library in a child process, through the protocol in `docs/adapters.md`.

mod module;
pub mod names;
mod protocol;
mod shipped;
#[cfg(test)]
#[cfg(unix)]
pub(crate) mod tests;
mod transport;

use std::time::{Duration, Instant};

use fencepost_input::secrets::Secrets;
use fencepost_servers::process::{Result, START_TIMEOUT, printable, shell};
pub(crate) use module::Module;
pub(crate) use protocol::{Event, Grant, Operation, Ready, RequestOutcome, Setup};
use protocol::{Response, VERSION};
pub use shipped::{SHIPPED, Shipped};
use transport::Transport;

/// The time after which an adapter that owes a response counts as hung.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(15);

/// The program of an adapter.
#[derive(Clone, Debug)]
pub(crate) enum Launch {
    /// An adapter that is embedded in this crate.
    Shipped(&'static Shipped),
    /// An embedded adapter that has to be built first.
    Module(&'static Module),
    /// A command for `sh -c`.
    Shell(String),
}

impl Launch {
    /// Returns the secrets that the adapter is given, in its environment or its command.
    pub(crate) fn secrets(&self) -> Secrets {
        let mut secrets = Secrets::inherited().clone();
        if let Launch::Shell(line) = self {
            secrets.learn(line);
        }
        secrets
    }
}

/// A running adapter. Dropping it, or any error, kills its processes.
pub(crate) struct Adapter {
    transport: Transport,
    launch: Launch,
}

impl Adapter {
    /// Starts an adapter without waiting for it.
    pub(crate) fn spawn(launch: &Launch) -> Result<Self> {
        let (name, command) = match launch {
            Launch::Shipped(shipped) => (shipped.name, shipped.command()?),
            Launch::Module(module) => (module.name, module.command()?),
            Launch::Shell(line) => (line.as_str(), shell(line)),
        };
        let secrets = launch.secrets();
        let transport =
            Transport::spawn(&format!("adapter `{}`", printable(&secrets.redact(name))), command, secrets)?;
        Ok(Self { transport, launch: launch.clone() })
    }

    /// Prepares the adapter for a run. It can be called again for the next run.
    pub(crate) fn setup(&self, setup: &Setup) -> Result<Ready> {
        let outcome = self.transport.request("setup", setup.fields(), START_TIMEOUT);
        let outcome = outcome.map_err(|error| match self.launch {
            Launch::Shipped(shipped) => shipped.diagnose(error, &self.transport.process.tail.text()),
            Launch::Module(_) | Launch::Shell(_) => error,
        })?;
        let response = self.require_ok("setup", outcome)?;
        if response.protocol != Some(VERSION) {
            let problem =
                format!("must respond to `setup` with \"protocol\": {VERSION}, the supported version");
            return Err(self.transport.process.fail(&problem));
        }
        // Discards the events of the previous run.
        self.take_events();
        Ok(response.ready())
    }

    /// Sends a request for one of the adapter's threads. Without a `lock`, it concerns that of `setup`.
    pub(crate) fn perform(
        &self,
        operation: Operation,
        thread: usize,
        lock: Option<&str>,
    ) -> Result<RequestOutcome<Grant>> {
        let (op, fields) = operation.message(thread, lock);
        let wait = if let Operation::Acquire(wait) = operation { wait } else { Duration::ZERO };
        let outcome = self.transport.request(op, fields, wait.saturating_add(RESPONSE_TIMEOUT))?;
        Ok(outcome.map(|response| response.grant()))
    }

    /// Returns the events since the last call, each with the time of its arrival.
    pub(crate) fn take_events(&self) -> Vec<(Instant, Event)> {
        self.transport.take_events()
    }

    /// Tries to acquire the lock for up to `wait`.
    pub(crate) fn acquire(&self, wait: Duration) -> Result<RequestOutcome<Grant>> {
        self.perform(Operation::Acquire(wait), 0, None)
    }

    /// Checks whether the library still claims the lock. Requires [`Ready::can_check`].
    pub(crate) fn check(&self) -> Result<RequestOutcome> {
        self.call(Operation::Check)
    }

    /// Releases the lock.
    pub(crate) fn release(&self) -> Result<RequestOutcome> {
        self.call(Operation::Release)
    }

    /// Waits until the adapter responds.
    pub(crate) fn ping(&self) -> Result<()> {
        self.require_ok("ping", self.call(Operation::Ping)?)
    }

    /// Stops the adapter's processes with SIGSTOP. Paused time does not count towards a request's time limit.
    pub(crate) fn pause(&self) {
        self.transport.process.pause();
    }

    /// Continues a paused adapter.
    pub(crate) fn resume(&self) {
        self.transport.process.resume();
    }

    /// Kills the adapter's processes. A pending request returns an error.
    pub(crate) fn kill(&self) {
        self.transport.process.kill();
    }

    fn call(&self, operation: Operation) -> Result<RequestOutcome> {
        Ok(self.perform(operation, 0, None)?.map(drop))
    }

    /// Returns the value of a request that must succeed. Any other outcome kills the adapter.
    fn require_ok<T>(&self, op: &str, outcome: RequestOutcome<T>) -> Result<T> {
        match outcome {
            RequestOutcome::Ok(value) => Ok(value),
            RequestOutcome::Fail(error) | RequestOutcome::Info(error) => {
                let reason = if error.is_empty() { "the response has no \"error\"" } else { &error };
                Err(self.transport.process.fail(&format!("failed in `{op}`: {reason}")))
            }
        }
    }
}
