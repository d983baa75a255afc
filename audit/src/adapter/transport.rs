//! Exchanges lines with an adapter in bounded time and memory, whatever the adapter does.

use std::io::{self, BufRead, BufReader, PipeReader, PipeWriter, Read, Write};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender, SyncSender};
use std::time::{Duration, Instant};

use fencepost_input::secrets::Secrets;
use fencepost_servers::process::{Context, Process, Result, background, lock, poll, printable};
use serde::Deserialize;
use serde_json::Value;

use super::{Event, RequestOutcome, Response};

/// The limit on the length of a response.
const MAX_LINE_KIB: u64 = 64;
/// The limit on stderr between two responses.
const MAX_LOG_MIB: u64 = 16;
/// The number of unread events beyond which one counts as an invalid response.
const MAX_EVENTS: usize = 1000;
/// The interval at which a waiting request checks whether the adapter has exited or is paused.
const TICK: Duration = Duration::from_millis(50);

/// An adapter's process, and the channel to it.
pub(super) struct Transport {
    pub(super) process: Process,
    channel: Channel,
    secrets: Secrets,
    last_id: AtomicU64,
    /// The length of stderr at the last response.
    logged_bytes: AtomicU64,
}

/// The queues to and from two threads that write the adapter's stdin and read its stdout, so that no request blocks
/// on a pipe.
struct Channel {
    requests: Sender<String>,
    /// Announces each request to the reading thread.
    pending: Sender<Pending>,
    events: Mutex<Receiver<(Instant, Event)>>,
}

/// The `id` of a request, and the way back for its response.
type Pending = (u64, Sender<Vec<u8>>);

impl Transport {
    pub(super) fn spawn(name: &str, command: Command, secrets: Secrets) -> Result<Self> {
        let (channel, pipes) = Channel::open().context(format!("start {name}"))?;
        let process = Process::spawn(name, command, Some(pipes))?;
        Ok(Self { process, channel, secrets, last_id: 0.into(), logged_bytes: 0.into() })
    }

    pub(super) fn take_events(&self) -> Vec<(Instant, Event)> {
        lock(&self.channel.events).try_iter().take(MAX_EVENTS).collect()
    }

    /// Sends a request and waits for its response. Several threads may do so at once.
    pub(super) fn request(
        &self,
        op: &str,
        mut fields: Value,
        timeout: Duration,
    ) -> Result<RequestOutcome<Response>> {
        let id = self.last_id.fetch_add(1, Ordering::Relaxed) + 1;
        let (sender, response) = mpsc::channel();
        fields["id"] = id.into();
        fields["op"] = op.into();
        // If the adapter has exited, `receive` reports that.
        let _ = self.channel.pending.send((id, sender));
        let _ = self.channel.requests.send(format!("{fields}\n"));
        let line = self.receive(&response, op, timeout).map_err(|problem| self.process.fail(&problem))?;
        self.logged_bytes.store(self.process.tail.total(), Ordering::Relaxed);
        Response::parse(&line, id, &self.secrets).map_err(|reason| {
            let line = printable(&String::from_utf8_lossy(&line));
            self.process.fail(&format!("sent an invalid response to `{op}`: {reason}\n  > {line}"))
        })
    }

    /// Waits for the line that responds to a request, or returns the problem. Paused time does not count.
    fn receive(
        &self,
        response: &Receiver<Vec<u8>>,
        op: &str,
        timeout: Duration,
    ) -> std::result::Result<Vec<u8>, String> {
        let mut waited = Duration::ZERO;
        while waited < timeout {
            if self.process.tail.total() > self.logged_bytes.load(Ordering::Relaxed) + (MAX_LOG_MIB << 20) {
                return Err(format!(
                    "flooded stderr with over {MAX_LOG_MIB} MiB before it responded to `{op}`"
                ));
            }
            // Checked before the wait, so that a response that was written just before the exit is still received.
            let has_exited = self.process.reap().is_some();
            match response.recv_timeout(TICK) {
                Ok(line) if line.len() as u64 > MAX_LINE_KIB << 10 => {
                    return Err(format!(
                        "flooded stdout with a line of over {MAX_LINE_KIB} KiB during `{op}`"
                    ));
                }
                Ok(line) => return Ok(line),
                Err(RecvTimeoutError::Timeout) if self.process.is_paused() => {}
                Err(RecvTimeoutError::Timeout) if !has_exited => waited += TICK,
                Err(_) => return Err(format!("{} before it responded to `{op}`", self.describe_end())),
            }
        }
        let hint = if op == "acquire" { ", and return within `wait_ms`" } else { "" };
        let seconds = timeout.as_secs();
        Err(format!(
            "did not respond to `{op}` within {seconds} s\nend each response with a newline and a flush{hint}"
        ))
    }

    /// Says why no response can come. An adapter whose stdout has closed gets a second to exit.
    fn describe_end(&self) -> String {
        poll(Duration::from_secs(1), || self.process.reap().is_some());
        self.process.reap().map_or_else(|| "closed stdout".to_owned(), |status| format!("exited ({status})"))
    }
}

impl Channel {
    /// Returns a channel, and the adapter's stdin and stdout.
    fn open() -> io::Result<(Self, (Stdio, Stdio))> {
        let ((stdin, to_adapter), (from_adapter, stdout)) = (io::pipe()?, io::pipe()?);
        let ((requests, unsent), (pending, awaited)) = (mpsc::channel(), mpsc::channel());
        let (reported, events) = mpsc::sync_channel(MAX_EVENTS);
        background(move || write_lines(to_adapter, &unsent))?;
        background(move || read_lines(from_adapter, &awaited, &reported))?;
        Ok((Self { requests, pending, events: Mutex::new(events) }, (stdin.into(), stdout.into())))
    }
}

fn write_lines(mut pipe: PipeWriter, lines: &Receiver<String>) {
    let _ = lines.iter().try_for_each(|line| pipe.write_all(line.as_bytes()));
}

/// Passes each response to its request. Any other line goes to the oldest request, which reports it.
fn read_lines(pipe: PipeReader, awaited: &Receiver<Pending>, events: &SyncSender<(Instant, Event)>) {
    let (mut pipe, mut pending) = (BufReader::new(pipe), Vec::new());
    loop {
        let mut line = Vec::new();
        let Ok(1..) = pipe.by_ref().take((MAX_LINE_KIB << 10) + 1).read_until(b'\n', &mut line) else {
            return;
        };
        let message: Value = serde_json::from_slice(&line).unwrap_or_default();
        let event = Event::deserialize(&message).ok().filter(|_| message["id"].is_null());
        if event.is_some_and(|event| events.try_send((Instant::now(), event)).is_ok()) {
            continue;
        }
        // A line that no request awaits is kept for the next request.
        if pending.is_empty() {
            let Ok(request) = awaited.recv() else { return };
            pending.push(request);
        }
        pending.extend(awaited.try_iter());
        let index = pending.iter().position(|(id, _)| message["id"] == *id).unwrap_or(0);
        let (_, request) = pending.remove(index);
        let _ = request.send(line);
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::thread;

    use fencepost_servers::process::shell;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_hang_is_an_error_but_a_pause_is_not() {
        let transport =
            Transport::spawn("adapter", shell("echo stuck >&2; sleep 60"), Secrets::default()).unwrap();
        assert!(poll(Duration::from_secs(20), || transport.process.tail.total() > 0));
        transport.process.pause();
        let error = thread::scope(|scope| {
            let request = scope.spawn(|| transport.request("ping", json!({}), TICK));
            thread::sleep(TICK * 6);
            assert!(!request.is_finished());
            transport.process.resume();
            request.join().unwrap().unwrap_err().to_string()
        });
        assert!(error.contains("did not respond to `ping`") && error.ends_with("| stuck"), "{error}");
    }
}
