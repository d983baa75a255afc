//! The messages of the adapter protocol.

use std::time::Duration;

use fencepost_input::secrets::Secrets;
use fencepost_servers::process::printable;
use fencepost_servers::server::Kind;
use serde::Deserialize;
use serde_json::{Value, json};

pub(super) const VERSION: u64 = 1;

/// The parameters of one client in one run.
#[derive(Clone, Debug)]
pub(crate) struct Setup {
    /// The kind of cluster, or `None` if the adapter brings its own service.
    pub(crate) server: Option<Kind>,
    /// The URLs of the servers.
    pub(crate) endpoints: Vec<String>,
    /// The index of the client.
    pub(crate) client: usize,
    /// The name of the lock.
    pub(crate) lock: String,
    /// The lease to request.
    pub(crate) lease: Duration,
    /// The interval between attempts, for a library that polls.
    pub(crate) retry: Duration,
}

impl Setup {
    pub(super) fn fields(&self) -> Value {
        json!({
            "protocol": VERSION,
            "server": self.server.map_or("none", Kind::name),
            "endpoints": self.endpoints,
            "client": self.client,
            "lock": self.lock,
            "lease_ms": milliseconds(self.lease),
            "retry_ms": milliseconds(self.retry),
        })
    }
}

/// Converts a duration for the protocol. It never returns 0, which many libraries take to mean "forever", nor more
/// than a 32-bit timer holds.
fn milliseconds(duration: Duration) -> i32 {
    i32::try_from(duration.as_millis()).unwrap_or(i32::MAX).max(1)
}

/// An adapter's description of itself.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ready {
    /// The name and version of the library.
    pub(crate) library: Option<String>,
    /// Whether the adapter implements `check`.
    pub(crate) can_check: bool,
    /// Whether it implements `extend`.
    pub(crate) can_extend: bool,
    /// Whether a request can name one of several threads.
    pub(crate) has_threads: bool,
    /// Whether the holder's thread can acquire the lock again.
    pub(crate) is_reentrant: bool,
    /// Whether a request can name another lock than that of `setup`.
    pub(crate) has_names: bool,
    /// Whether the library is meant to renew in the background, if the adapter says.
    pub(crate) renews: Option<bool>,
    /// Whether it is a candidate in a leader election, with `campaign` and `resign`.
    pub(crate) is_election: bool,
    /// An election's lease, or `None` if it is the requested one.
    pub(crate) lease: Option<Duration>,
}

/// A request that follows `setup`.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Operation {
    /// An acquire that waits for at most this time.
    Acquire(Duration),
    Check,
    /// A manual extension to this lease.
    Extend(Duration),
    Release,
    Campaign,
    Resign,
    Ping,
}

impl Operation {
    /// Returns the `op`, and the other fields. An adapter without threads or names never sees those fields.
    pub(super) fn message(self, thread: usize, lock: Option<&str>) -> (&'static str, Value) {
        let (op, mut fields) = match self {
            Self::Acquire(wait) => ("acquire", json!({ "wait_ms": milliseconds(wait) })),
            Self::Check => ("check", json!({})),
            Self::Extend(lease) => ("extend", json!({ "lease_ms": milliseconds(lease) })),
            Self::Release => ("release", json!({})),
            Self::Campaign => ("campaign", json!({})),
            Self::Resign => ("resign", json!({})),
            Self::Ping => ("ping", json!({})),
        };
        if thread > 0 {
            fields["thread"] = thread.into();
        }
        if let Some(lock) = lock {
            fields["lock"] = lock.into();
        }
        (op, fields)
    }
}

/// A candidate's report that it has started or stopped leading.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
#[serde(tag = "event", rename_all = "lowercase")]
pub(crate) enum Event {
    Started,
    Stopped,
}

/// A successful acquisition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Grant {
    /// The fencing token, if the library has one.
    pub(crate) token: Option<u64>,
    /// The granted lease, or `None` if it is the requested one.
    pub(crate) lease: Option<Duration>,
}

/// The outcome of a request, as in Jepsen. The strings are the adapter's explanations and can be empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RequestOutcome<T = ()> {
    /// The operation took effect.
    Ok(T),
    /// The operation did not take effect.
    Fail(String),
    /// The operation may or may not have taken effect.
    Info(String),
}

impl<T> RequestOutcome<T> {
    pub(crate) fn map<U>(self, convert: impl FnOnce(T) -> U) -> RequestOutcome<U> {
        match self {
            Self::Ok(value) => RequestOutcome::Ok(convert(value)),
            Self::Fail(error) => RequestOutcome::Fail(error),
            Self::Info(error) => RequestOutcome::Info(error),
        }
    }
}

/// The fields of any response. Unknown ones are errors, because a misspelt `token` or `check` would silently change
/// the experiment.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Response {
    id: u64,
    outcome: String,
    error: Option<String>,
    pub(super) protocol: Option<u64>,
    library: Option<String>,
    check: Option<bool>,
    extend: Option<bool>,
    threads: Option<bool>,
    reentrant: Option<bool>,
    names: Option<bool>,
    renews: Option<bool>,
    election: Option<bool>,
    token: Option<u64>,
    lease_ms: Option<u64>,
}

impl Response {
    pub(super) fn ready(&self) -> Ready {
        Ready {
            library: self.library.as_deref().map(printable),
            can_check: self.check == Some(true),
            can_extend: self.extend == Some(true),
            has_threads: self.threads == Some(true),
            is_reentrant: self.reentrant == Some(true),
            has_names: self.names == Some(true),
            renews: self.renews,
            is_election: self.election == Some(true),
            lease: self.grant().lease,
        }
    }

    pub(super) fn grant(&self) -> Grant {
        Grant { token: self.token, lease: self.lease_ms.map(Duration::from_millis) }
    }

    /// Parses the response to request `id`, or returns the reason why the line is not one.
    pub(super) fn parse(line: &[u8], id: u64, secrets: &Secrets) -> Result<RequestOutcome<Self>, String> {
        if !line.trim_ascii_start().starts_with(b"{") {
            return Err("expected a JSON object; logs belong on stderr".to_owned());
        }
        // The transport passes on an event only if it could not accept it.
        if serde_json::from_slice::<Value>(line).is_ok_and(|message| message.get("event").is_some()) {
            return Err(r#"an event must be "started" or "stopped", once for each change and without an id"#
                .to_owned());
        }
        let mut response: Self =
            serde_json::from_slice(line).map_err(|error| printable(&error.to_string()))?;
        if response.id != id {
            return Err(format!("expected id {id}, found {}; respond once to each request", response.id));
        }
        // These are the only texts of an adapter that reach a history or a report.
        for text in [&mut response.error, &mut response.library].into_iter().flatten() {
            *text = secrets.redact(text);
        }
        let error = printable(response.error.as_deref().unwrap_or_default());
        match response.outcome.as_str() {
            "ok" => Ok(RequestOutcome::Ok(response)),
            "fail" => Ok(RequestOutcome::Fail(error)),
            "info" => Ok(RequestOutcome::Info(error)),
            _ => Err(r#"the outcome must be "ok", "fail" or "info""#.to_owned()),
        }
    }
}
