//! Drives a lock library in a child process, through the protocol in `docs/adapters.md`.

mod protocol;
mod shipped;
#[cfg(test)]
#[cfg(unix)]
pub(crate) mod tests;
mod transport;

use std::process::Command;
use std::time::Duration;

use serde_json::json;

use crate::process::{Result, START_TIMEOUT, printable};
pub(crate) use protocol::{Grant, Ready, RequestOutcome, Setup};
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
    /// A command for `sh -c`.
    Shell(String),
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
            Launch::Shell(line) => (line.as_str(), shell(line)),
        };
        let transport = Transport::spawn(&format!("adapter `{}`", printable(name)), command)?;
        Ok(Self { transport, launch: launch.clone() })
    }

    /// Prepares the adapter for a run. It can be called again for the next run.
    pub(crate) fn setup(&self, setup: &Setup) -> Result<Ready> {
        let outcome = self.transport.request("setup", setup.fields(), START_TIMEOUT);
        let outcome = outcome.map_err(|error| match self.launch {
            Launch::Shipped(shipped) => shipped.diagnose(error, &self.transport.process.tail.text()),
            Launch::Shell(_) => error,
        })?;
        let response = self.require_ok("setup", outcome)?;
        if response.protocol != Some(VERSION) {
            let problem =
                format!("must respond to `setup` with \"protocol\": {VERSION}, the supported version");
            return Err(self.transport.process.fail(&problem));
        }
        Ok(Ready {
            library: response.library.as_deref().map(printable),
            can_check: response.check == Some(true),
        })
    }

    /// Tries to acquire the lock for up to `wait`.
    pub(crate) fn acquire(&self, wait: Duration) -> Result<RequestOutcome<Grant>> {
        let fields = json!({ "wait_ms": protocol::milliseconds(wait) });
        let outcome = self.transport.request("acquire", fields, wait.saturating_add(RESPONSE_TIMEOUT))?;
        Ok(outcome.map(|response| Grant {
            token: response.token,
            lease: response.lease_ms.map(Duration::from_millis),
        }))
    }

    /// Checks whether the library still claims the lock. Requires [`Ready::can_check`].
    pub(crate) fn check(&self) -> Result<RequestOutcome> {
        self.call("check")
    }

    /// Releases the lock.
    pub(crate) fn release(&self) -> Result<RequestOutcome> {
        self.call("release")
    }

    /// Waits until the adapter responds.
    pub(crate) fn ping(&self) -> Result<()> {
        self.require_ok("ping", self.call("ping")?)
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

    fn call(&self, op: &str) -> Result<RequestOutcome> {
        Ok(self.transport.request(op, json!({}), RESPONSE_TIMEOUT)?.map(drop))
    }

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

pub(crate) fn shell(line: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", line]);
    command
}
