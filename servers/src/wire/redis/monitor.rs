//! Records the commands that scripts run, through `MONITOR`.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;

use super::decoder::describe;
use crate::wire::{Request, connect};

/// A connection to one server, which is in `MONITOR` mode between [`Monitor::start`] and [`Monitor::stop`].
pub struct Monitor {
    port: u16,
    /// The connection between two recordings, kept for the next.
    idle: Option<BufReader<TcpStream>>,
    recording: Option<BufReader<TcpStream>>,
}

impl Monitor {
    pub fn new(port: u16) -> Self {
        Self { port, idle: None, recording: None }
    }

    /// Starts a recording. If that fails, [`Monitor::stop`] returns `None`.
    pub fn start(&mut self) {
        let monitor = |mut connection: BufReader<TcpStream>| {
            connection.get_mut().write_all(b"MONITOR\r\n").ok()?;
            let response = (&mut connection).lines().next()?.ok()?;
            (response == "+OK").then_some(connection)
        };
        // The idle connection is useless after a restart.
        self.recording =
            self.idle.take().and_then(monitor).or_else(|| monitor(BufReader::new(connect(self.port)?)));
    }

    /// Ends the recording, and returns the commands that scripts have run, or `None` if they are unknown.
    pub fn stop(&mut self) -> Option<Vec<Request>> {
        let (mut connection, mut commands) = (self.recording.take()?, Vec::new());
        connection.get_mut().write_all(b"RESET\r\n").ok()?;
        loop {
            let line = (&mut connection).lines().next()?.ok()?;
            // Before version 6.2, Redis refuses `RESET` and goes on monitoring.
            if line == "+RESET" || line.starts_with('-') {
                self.idle = (line == "+RESET").then_some(connection);
                return Some(commands);
            }
            commands.extend(command(&line));
        }
    }
}

/// Reads a line such as `+1.5 [0 lua] "del" "key"`. Returns `None` if a client sent the command.
fn command(line: &str) -> Option<Request> {
    let (_, quoted) = line.split_once("] \"").filter(|(origin, _)| origin.ends_with(" lua"))?;
    let words = Vec::from_iter(quoted.strip_suffix('"')?.split("\" \"").map(str::to_owned));
    Some(describe(0, &words[0].to_ascii_uppercase(), &words[1..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_commands_of_scripts_are_recorded() {
        assert_eq!(command(r#"+1.5 [0 lua] "pexpire" "a b" "9""#).unwrap().text, "PEXPIRE a b 9");
        assert_eq!(command(r#"+1.5 [0 127.0.0.1:9] "EVAL" "[0 lua] " "0""#), None);
    }
}
