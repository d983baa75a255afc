//! Exchanges lines with an adapter in bounded time and memory, whatever the adapter does.

use std::io::{self, BufRead, BufReader, PipeReader, PipeWriter, Read, Write};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender, SyncSender};
use std::time::Duration;

use serde_json::Value;

use super::{RequestOutcome, Response};
use crate::process::{Context, Process, Result, background, lock, poll, printable};

const MAX_LINE_KIB: u64 = 64;
/// The limit on stderr between two responses.
const MAX_LOG_MIB: u64 = 16;
const TICK: Duration = Duration::from_millis(50);

pub(super) struct Transport {
    pub(super) process: Process,
    channel: Mutex<Channel>,
}

struct Channel {
    requests: Sender<String>,
    responses: Receiver<Vec<u8>>,
    last_id: u64,
    /// The length of stderr at the last response.
    logged_bytes: u64,
}

impl Transport {
    pub(super) fn spawn(name: &str, command: Command) -> Result<Self> {
        let (channel, pipes) = Channel::open().context(format!("start {name}"))?;
        Ok(Self { process: Process::spawn(name, command, Some(pipes))?, channel: Mutex::new(channel) })
    }

    pub(super) fn request(
        &self,
        op: &str,
        mut fields: Value,
        timeout: Duration,
    ) -> Result<RequestOutcome<Response>> {
        let mut channel = lock(&self.channel);
        channel.last_id += 1;
        fields["id"] = channel.last_id.into();
        fields["op"] = op.into();
        // If the adapter has exited, `receive` reports that.
        let _ = channel.requests.send(format!("{fields}\n"));
        let line = self.receive(&channel, op, timeout).map_err(|problem| self.process.fail(&problem))?;
        channel.logged_bytes = self.process.tail.total();
        Response::parse(&line, channel.last_id).map_err(|reason| {
            let line = printable(&String::from_utf8_lossy(&line));
            self.process.fail(&format!("sent an invalid response to `{op}`: {reason}\n  > {line}"))
        })
    }

    fn receive(
        &self,
        channel: &Channel,
        op: &str,
        timeout: Duration,
    ) -> std::result::Result<Vec<u8>, String> {
        let mut waited = Duration::ZERO;
        while waited < timeout {
            if self.process.tail.total() - channel.logged_bytes > MAX_LOG_MIB << 20 {
                return Err(format!(
                    "flooded stderr with over {MAX_LOG_MIB} MiB before it responded to `{op}`"
                ));
            }
            let has_exited = self.process.reap().is_some();
            match channel.responses.recv_timeout(TICK) {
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

    fn describe_end(&self) -> String {
        poll(Duration::from_secs(1), || self.process.reap().is_some());
        self.process.reap().map_or_else(|| "closed stdout".to_owned(), |status| format!("exited ({status})"))
    }
}

impl Channel {
    /// Returns a channel, and the adapter's stdin and stdout.
    fn open() -> io::Result<(Self, (Stdio, Stdio))> {
        let ((stdin, to_adapter), (from_adapter, stdout)) = (io::pipe()?, io::pipe()?);
        let ((requests, unsent), (received, responses)) = (mpsc::channel(), mpsc::sync_channel(0));
        background(move || write_lines(to_adapter, &unsent))?;
        background(move || read_lines(from_adapter, &received))?;
        Ok((Self { requests, responses, last_id: 0, logged_bytes: 0 }, (stdin.into(), stdout.into())))
    }
}

fn write_lines(mut pipe: PipeWriter, lines: &Receiver<String>) {
    let _ = lines.iter().try_for_each(|line| pipe.write_all(line.as_bytes()));
}

fn read_lines(pipe: PipeReader, lines: &SyncSender<Vec<u8>>) {
    let mut pipe = BufReader::new(pipe);
    loop {
        let mut line = Vec::new();
        let length = pipe.by_ref().take((MAX_LINE_KIB << 10) + 1).read_until(b'\n', &mut line);
        if !matches!(length, Ok(1..)) || lines.send(line).is_err() {
            return;
        }
    }
}

#[cfg(all(test, unix))]
mod tests {
    use std::thread;

    use serde_json::json;

    use super::*;
    use crate::adapter::shell;

    #[test]
    fn a_hang_is_an_error_but_a_pause_is_not() {
        let transport = Transport::spawn("adapter", shell("echo stuck >&2; sleep 60")).unwrap();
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
