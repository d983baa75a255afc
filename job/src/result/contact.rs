//! The addresses outside an audit that a job has tried to reach.
//!
//! A job's audit runs the team's own code many times, so a forgotten `PAY_URL` could reach a real service.
//! The guard records each such address as a [`Contact`], and the report card lists them.

use std::fmt;

/// The TCP ports of syslog, Graphite, StatsD, Datadog's agent and OpenTelemetry.
pub(crate) const TELEMETRY_PORTS: [u16; 9] = [514, 601, 6514, 2003, 2004, 8125, 8126, 4317, 4318];

/// An address outside the audit that a job tried to reach.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    /// The IP address and port, or the Unix socket.
    pub address: String,
    /// The name of the host, if a setting gives one.
    pub host: Option<String>,
    /// The settings that name the address, such as `PAY_URL in .env`.
    pub sources: Vec<String>,
    /// Whether the job used UDP.
    pub is_udp: bool,
    /// The variable of `--http` that names the address, although the audit replaces it.
    pub endpoint: Option<String>,
    /// A variable that holds an HTTP URL with that address, and so can be passed to `--http`.
    pub http_variable: Option<String>,
    /// Whether it receives only metrics or logs, on which the job's work does not depend.
    pub is_telemetry: bool,
    /// The first program that tried to reach it.
    pub actor: Actor,
    /// The audit's decision.
    pub access: Access,
}

/// A program that an audit runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Actor {
    /// The program that loads the SQL files.
    Schema,
    /// The setup command.
    Setup,
    /// The job or its rival.
    Job,
}

impl fmt::Display for Actor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Actor::Schema => "--schema file",
            Actor::Setup => "--setup command",
            Actor::Job => "job",
        })
    }
}

/// The audit's decision about an address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// The user has allowed it.
    Allowed,
    /// It was reached because the audit is not isolated.
    Unchecked,
    /// It was not reached.
    Refused,
    /// The job has queried a name server, and this host does not resolve. If no setting names such a host, the
    /// address is that of the name server.
    Unresolved,
}

impl Contact {
    /// Returns `true` if it was not reached, and what the job does after such a connection was not tested.
    pub fn limits_the_test(&self) -> bool {
        !self.is_reached() && !self.is_telemetry
    }

    /// Returns `true` if the job may have had effects there.
    pub fn is_reached(&self) -> bool {
        matches!(self.access, Access::Allowed | Access::Unchecked)
    }

    /// Returns the value of `--allow-address` that exempts this contact: `host:port` if the host's name is
    /// known, and otherwise the address.
    pub fn pattern(&self) -> String {
        match (&self.host, self.address.rsplit_once(':')) {
            (Some(host), Some((_, port))) => format!("{host}:{port}"),
            _ => self.address.clone(),
        }
    }
}

impl fmt::Display for Contact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let transport = self.is_udp.then(|| "UDP".to_owned());
        let sources = (!self.sources.is_empty()).then(|| format!("named by {}", self.sources.join(" and ")));
        let details: Vec<_> = [transport, self.host.clone(), sources].into_iter().flatten().collect();
        match details.is_empty() {
            true => f.write_str(&self.address),
            false => write!(f, "{} ({})", self.address, details.join(", ")),
        }
    }
}
