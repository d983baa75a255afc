//! The processes of a job: a command that runs once, or a service that runs the job for each request.
//!
//! The testbed starts each as a [`Host`], with its own `TMPDIR` and `PORT`. Two instances therefore share no
//! lock file there, just as on two machines.

use std::process::Command;
use std::sync::Arc;

use fencepost_servers::process::{Context, Directory, Process, Result, background, kill_marked};
use fencepost_servers::proxy::connect;
use fencepost_servers::server::Port;
use fencepost_servers::wire::http::Parsed;

use super::client::send_request;
use crate::guard::Guard;
use crate::guard::workspace::set_temporary_directory;
use crate::settings::Trigger;

/// The variable by which the descendants of an instance are found, even after they have left its process
/// group.
const MARK: &str = "FENCEPOST_SCRATCH";
/// The amount of output after which a run is aborted, because the process seems to print without end.
const OUTPUT_BYTES_MAX: u64 = 256 << 20;

/// A cell that is set once a request has ended: to the response, or to `None` if the service closed the
/// connection.
pub(crate) type PendingResponse = Arc<std::sync::OnceLock<Option<Parsed>>>;

/// A process with its own temporary directory, as on a host of its own. Dropping it ends all its descendants.
pub(crate) struct Host {
    pub(crate) process: Process,
    port: Port,
    directory: Directory,
}

impl Host {
    /// Starts a command under the guard's watch. `name` stands for it in errors, as in "the job".
    pub(crate) fn spawn(name: &'static str, mut command: Command, guard: &Guard) -> Result<Host> {
        let (directory, port) =
            (Directory::new().context("create a directory")?, Port::reserve().context("find a port")?);
        set_temporary_directory(&mut command, directory.path());
        command.env(MARK, directory.path()).env("PORT", port.number.to_string());
        guard.admit_port(port.number);
        Ok(Host { process: guard.spawn(name, command, None)?, port, directory })
    }

    pub(crate) fn is_flooding(&self) -> bool {
        self.process.tail.total() > OUTPUT_BYTES_MAX
    }

    pub(crate) fn is_listening(&self) -> bool {
        connect(self.port.number).is_ok()
    }

    /// Returns the last lines of its output after the first `start` bytes. If it has exited, this first waits for
    /// the rest of that to be read.
    pub(crate) fn output(&self, start: u64) -> Vec<String> {
        if self.process.reap().is_some() {
            self.process.tail.wait_for_end();
        }
        self.process.tail.last_lines_since(start)
    }

    pub(crate) fn port(&self) -> u16 {
        self.port.number
    }

    /// Sends a request to the service in the background.
    pub(crate) fn trigger(&self, request: Trigger) -> Result<PendingResponse> {
        let (pending, port) = (PendingResponse::default(), self.port());
        let response = Arc::clone(&pending);
        background(move || _ = response.set(send_request(port, &request))).context("send a request")?;
        Ok(pending)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.process.kill();
        kill_marked(&format!("{MARK}={}", self.directory.path().display()));
    }
}
