//! Turns a function into a service, so that its application is imported once and not for each run.
//!
//! The interpreter runs a small *host* for its language, which imports the function and listens at `PORT`:
//!
//! ```text
//! request    POST /KEY   ["billing.tasks:charge", [7]]
//! response   200         the result as JSON
//!            500         ValueError: already paid
//! ```
//!
//! The key is a secret, because any local user or web page could otherwise run code through that port.
//!
//! The host prints [`END_OF_CALL`] before it responds, which shows that all output of the call has been read. The
//! header `Idle: true` says that the call has left nothing running.

use std::process::Command;
use std::time::Duration;

use fencepost_input::shell::quoted;
use fencepost_servers::process::{Result, Tail, poll};
use fencepost_servers::server::secret;
use fencepost_servers::wire::http::Parsed;

use crate::record::Ending;
use crate::settings::{Language, Trigger};

/// The variables that hold the source of each host. As no file has it, no report takes it for the job's code.
const HOSTS: [(&str, &str); 2] =
    [("FENCEPOST_PYTHON", include_str!("call/host.py")), ("FENCEPOST_NODE", include_str!("call/host.cjs"))];

/// A line that counts as empty wherever output is shown.
const END_OF_CALL: &str = "\x0c\n";
/// The longest wait for that line, which never comes if the user's command redirects the output.
const OUTPUT_TIMEOUT: Duration = Duration::from_millis(500);

/// Returns the shell command that starts the receiver of a trigger. `line` is the user's: for a function it starts
/// the interpreter, and can be empty.
pub(super) fn command(line: &str, trigger: Option<&Trigger>) -> String {
    let (usual, option, (variable, _), target) = match trigger {
        Some(Trigger { language: Some(Language::Python), path, .. }) => ("python3", "-c", HOSTS[0], path),
        Some(Trigger { language: Some(Language::Node), path, .. }) => ("node", "-e", HOSTS[1], path),
        _ => return line.to_owned(),
    };
    let interpreter = if line.is_empty() { usual } else { line.trim_end() };
    format!("{interpreter} {option} \"${variable}\" {}", quoted(target))
}

/// Gives a command the variables that a host needs.
pub(super) fn set_variables(command: &mut Command) -> Result<()> {
    command.envs(HOSTS).env("FENCEPOST_CALL_KEY", secret()?);
    Ok(())
}

/// Returns the HTTP request for a call.
pub(super) fn request(Trigger { path, body, .. }: &Trigger) -> Result<Trigger> {
    let arguments = if body.is_empty() { "[]".to_owned() } else { body.replace(['\r', '\n'], " ") };
    let body = format!("[{}, {arguments}]\n", serde_json::Value::from(path.as_str()));
    let path = format!("/{}", secret()?);
    Ok(Trigger { method: "POST".to_owned(), path, headers: Vec::new(), body, language: None })
}

pub(super) fn ending_of(Parsed { start, text, .. }: &Parsed) -> Ending {
    match start.starts_with('2') {
        true => Ending::Returned,
        false => Ending::Raised(text.split(':').next().unwrap_or_default().to_owned()),
    }
}

/// Returns `true` if a response shows that no work can follow it, except on requests that are already under way.
pub(super) fn is_idle(response: &Parsed) -> bool {
    response.header("idle") == Some("true")
}

/// Waits for the rest of what a call has printed since its host's output had the length `start`.
pub(super) fn await_output(tail: &Tail, start: u64) {
    poll(OUTPUT_TIMEOUT, || tail.since(start).contains(END_OF_CALL));
}
