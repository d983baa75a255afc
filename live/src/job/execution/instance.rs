//! The processes of a job: a command that runs once, or a service that runs the job for each request.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::process::Command;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fencepost_scenarios::internal::job::Trigger;

use crate::job::guard::Guard;
use crate::job::record::Ending;
use crate::process::{Context, Directory, Process, Result, background, kill_marked, lock};
use crate::proxy::connect;
use crate::server::Port;

/// The variable by which the descendants of an instance are found, even after they have left its process group.
const MARK: &str = "FENCEPOST_SCRATCH";
/// The output after which a process counts as a flood.
const OUTPUT_BYTES_MAX: u64 = 256 << 20;

/// A process with its own temporary directory, as on a host of its own. Dropping it ends all its descendants.
pub(crate) struct Host {
    pub(crate) process: Process,
    port: Port,
    directory: Directory,
}

impl Host {
    pub(crate) fn spawn(name: &'static str, mut command: Command, guard: &Guard) -> Result<Host> {
        let (directory, port) =
            (Directory::new().context("create a directory")?, Port::reserve().context("find a port")?);
        command
            .env("TMPDIR", directory.path())
            .env(MARK, directory.path())
            .env("PORT", port.number.to_string());
        guard.admit_port(port.number);
        Ok(Host { process: guard.spawn(name, command, None)?, port, directory })
    }

    pub(crate) fn is_flooding(&self) -> bool {
        self.process.tail.total() > OUTPUT_BYTES_MAX
    }

    pub(crate) fn is_listening(&self) -> bool {
        connect(self.port.number).is_ok()
    }

    pub(crate) fn output(&self) -> Vec<String> {
        if self.process.reap().is_some() {
            self.process.tail.wait_for_end();
        }
        self.process.tail.last_lines()
    }

    /// Sends a request to the service, and returns the place where its ending will appear.
    pub(crate) fn trigger(
        &self,
        request: &Trigger,
        headers: &[String],
    ) -> Result<Arc<Mutex<Option<Ending>>>> {
        let (Trigger { method, path, body }, port) = (request, self.port.number);
        let kind = if body.starts_with(['{', '[']) {
            "application/json"
        } else {
            "application/x-www-form-urlencoded"
        };
        let defaults = [format!("Host: 127.0.0.1:{port}"), format!("Content-Type: {kind}")];
        let name = |header: &str| header.split(':').next().map(str::to_lowercase);
        let defaults = defaults.iter().filter(|it| headers.iter().all(|own| name(own) != name(it)));
        let lines = String::from_iter(defaults.chain(headers).map(|it| format!("{it}\r\n")));
        let text = format!(
            "{method} {path} HTTP/1.1\r\n{lines}Content-Length: {}\r\nConnection: close\r\n\r\n{body}",
            body.len()
        );
        let ending = Arc::<Mutex<_>>::default();
        let result = Arc::clone(&ending);
        let send = move || {
            let status = connect(port).and_then(|stream| status_of(stream, &text)).ok().flatten();
            *lock(&result) = Some(Ending::Responded(status));
        };
        background(send).context("send a request")?;
        Ok(ending)
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.process.kill();
        kill_marked(&format!("{MARK}={}", self.directory.path().display()));
    }
}

fn status_of(mut stream: TcpStream, request: &str) -> io::Result<Option<u16>> {
    stream.write_all(request.as_bytes())?;
    let mut start = [0; "HTTP/1.1 200".len()];
    stream.read_exact(&mut start)?;
    // A handler may go on working while it sends the body.
    stream.set_read_timeout(Some(Duration::from_secs(1)))?;
    let _ = io::copy(&mut stream, &mut io::sink());
    Ok(String::from_utf8_lossy(&start).split(' ').nth(1).and_then(|it| it.parse().ok()))
}
