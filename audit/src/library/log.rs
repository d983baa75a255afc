//! The record of one experiment: calls of the adapters, faults, and the tap's traffic.
//!
//! An `AuditTrial` writes the log while its script runs. `profile` learns from it, `invariants` judges it, and
//! `evidence` quotes it. A *call* is an operation of the adapter, such as `acquire`. A *request* is a message
//! that the library sends to a server, such as `SET NX`, and an *exchange* is the requests that the proxy
//! forwards in one piece.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use fencepost_servers::tap::{Effect, Exchange, RecordChange, Traffic};

use crate::adapter::{Event, Grant, RequestOutcome};

/// The client that suffers the fault.
pub(super) const A: usize = 0;
/// Its rival.
pub(super) const B: usize = 1;
/// The third candidate of an election.
pub(super) const C: usize = 2;
/// The names of the clients. Only a queue of waiters and one election experiment need more than two.
pub(super) const CLIENTS: [&str; 4] = ["A", "B", "C", "D"];

/// The time after a call during which a request still belongs to it. A Redlock client returns at the third
/// response.
const STRAGGLING: Duration = Duration::from_millis(50);

/// The shortest run of hexadecimal digits and hyphens that counts as a random identifier. It must be longer
/// than such runs in ordinary words, as in `cache`.
const IDENTIFIER_LEN_MIN: usize = 8;

pub(super) fn name(client: usize) -> &'static str {
    CLIENTS[client]
}

/// A thread of a client, and the index of a lock name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Scope {
    pub(super) thread: usize,
    pub(super) lock: usize,
}

impl Scope {
    /// Returns the end of the lock's name, such as `-2` for the second lock, or `None` for the lock of
    /// `setup`.
    pub(super) fn suffix(self) -> Option<String> {
        (self.lock > 0).then(|| format!("-{}", self.lock + 1))
    }
}

/// The origin of a call. A client's index stands for its first thread and the lock of `setup`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Caller {
    pub(super) client: usize,
    pub(super) scope: Scope,
}

impl From<usize> for Caller {
    fn from(client: usize) -> Self {
        Self { client, scope: Scope::default() }
    }
}

/// The purpose of a call or of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Acquire,
    Check,
    /// A renewal in the background. Only requests have this phase, and no call does.
    Renew,
    /// A renewal that the application asks for.
    Extend,
    Release,
    Campaign,
    Resign,
}

impl Phase {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Acquire => "acquire",
            Self::Check => "check",
            Self::Renew => "renewal",
            Self::Extend => "extension",
            Self::Release => "release",
            Self::Campaign => "campaign",
            Self::Resign => "resignation",
        }
    }

    /// Returns `true` if its requests are meant for a lock that the client has and keeps.
    pub(super) fn maintains(self) -> bool {
        matches!(self, Self::Check | Self::Renew | Self::Extend)
    }
}

/// One call of an adapter.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) client: usize,
    pub(super) scope: Scope,
    pub(super) phase: Phase,
    pub(super) invoked: Instant,
    /// `None` if the call has not returned.
    pub(super) completion: Option<Completion>,
}

/// The adapter's response to a call.
#[derive(Clone, Debug)]
pub(super) struct Completion {
    pub(super) time: Instant,
    /// Only an acquire has a grant.
    pub(super) outcome: RequestOutcome<Option<Grant>>,
}

impl Call {
    pub(super) fn caller(&self) -> Caller {
        Caller { client: self.client, scope: self.scope }
    }

    /// Returns `None` if the call has not returned.
    pub(super) fn outcome(&self) -> Option<&RequestOutcome<Option<Grant>>> {
        self.completion.as_ref().map(|completion| &completion.outcome)
    }

    pub(super) fn is_ok(&self) -> bool {
        matches!(self.outcome(), Some(RequestOutcome::Ok(_)))
    }

    pub(super) fn ended(&self) -> Option<Instant> {
        self.completion.as_ref().map(|completion| completion.time)
    }

    /// Returns the adapter's error message, if there is one. A plain refusal has none.
    pub(super) fn error(&self) -> Option<&str> {
        match self.outcome() {
            Some(RequestOutcome::Fail(error) | RequestOutcome::Info(error)) if !error.is_empty() => {
                Some(error)
            }
            _ => None,
        }
    }
}

/// A fault that is not tied to a request, or the end of one. A fault of a client or link hits A, unless it
/// names another client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    Pause,
    Resume,
    Kill(usize),
    Partition,
    /// Only responses still get through.
    PartitionRequests,
    /// The requests of this client begin or cease to be held back.
    DelayRequests(usize, bool),
    /// A's connections are reset.
    Reset,
    /// A's link recovers, and delivers what it has held back.
    Heal,
    Restart,
    /// This many of Redlock's five servers are killed.
    KillServers(usize),
    /// Every request to these two servers is lost, until the next such mark.
    Unreachable([usize; 2]),
    FlushScripts,
    /// The servers begin or cease to respond to each write with an error.
    RefuseWrites(bool),
    /// Every record with an expiry is removed.
    ExpireAll,
    /// The records of A's second lock are removed.
    Eviction,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct TimedMark {
    pub(super) time: Instant,
    pub(super) mark: Mark,
}

/// A candidate's report that it has started or stopped leading.
#[derive(Clone, Copy, Debug)]
pub(super) struct LeaderEvent {
    pub(super) time: Instant,
    pub(super) client: usize,
    pub(super) event: Event,
}

/// The time during which a client believes that it holds the lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tenure {
    pub(super) client: usize,
    pub(super) scope: Scope,
    /// The time at which the client called `acquire`.
    pub(super) invoked: Instant,
    /// The time at which that call returned.
    pub(super) granted: Instant,
    /// The time at which the client called `release` or was killed, or `None` if neither has happened. The
    /// expiry of its lease does not end a tenure.
    pub(super) ended: Option<Instant>,
    pub(super) grant: Grant,
}

impl Tenure {
    pub(super) fn caller(&self) -> Caller {
        Caller { client: self.client, scope: self.scope }
    }

    pub(super) fn covers(&self, time: Instant) -> bool {
        self.granted <= time && self.ended.is_none_or(|ended| time < ended)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Log {
    /// The time at which the evidence begins. Setup and warm-up come before it.
    pub(super) started: Instant,
    /// The name of the lock, which differs between experiments.
    pub(super) lock: String,
    pub(super) calls: Vec<Call>,
    pub(super) marks: Vec<TimedMark>,
    /// The reports of an election's candidates, in order for each.
    pub(super) events: Vec<LeaderEvent>,
    /// Empty if the adapter brings its own service.
    pub(super) traffic: Traffic,
}

impl Log {
    pub(super) fn new(lock: String) -> Self {
        Self {
            started: Instant::now(),
            lock,
            calls: Vec::new(),
            marks: Vec::new(),
            events: Vec::new(),
            traffic: Traffic::default(),
        }
    }

    pub(super) fn calls_of(&self, client: usize) -> impl DoubleEndedIterator<Item = &Call> {
        self.calls.iter().filter(move |call| call.client == client)
    }

    /// Returns the time of the first such mark, if there is one.
    pub(super) fn marked(&self, mark: Mark) -> Option<Instant> {
        self.marks.iter().find(|timed| timed.mark == mark).map(|timed| timed.time)
    }

    /// Returns the tenures in the order of their calls.
    pub(super) fn tenures(&self) -> Vec<Tenure> {
        let tenure = |(index, call): (usize, &Call)| {
            let &Some(Completion { time: granted, outcome: RequestOutcome::Ok(Some(grant)) }) =
                &call.completion
            else {
                return None;
            };
            let &Call { client, scope, invoked, .. } = call;
            // A release ends the innermost grant of a thread that has entered again, so acquires and releases
            // pair up like brackets.
            let mut depth = 0;
            let mut own_calls = self.calls[index..].iter().filter(|later| later.caller() == call.caller());
            let release = own_calls.find(|later| {
                depth += i32::from(later.phase == Phase::Acquire && later.is_ok())
                    - i32::from(later.phase == Phase::Release);
                depth == 0
            });
            let kills =
                self.marks.iter().filter(|timed| timed.mark == Mark::Kill(client)).map(|timed| timed.time);
            let ended =
                kills.chain(release.map(|release| release.invoked)).filter(|time| *time >= invoked).min();
            Some(Tenure { client, scope, invoked, granted, ended, grant })
        };
        self.calls.iter().enumerate().filter_map(tenure).collect()
    }

    pub(super) fn tenure_at(&self, caller: impl Into<Caller> + Copy, time: Instant) -> Option<Tenure> {
        self.tenures().into_iter().find(|tenure| tenure.caller() == caller.into() && tenure.covers(time))
    }

    pub(super) fn has_threads(&self, client: usize) -> bool {
        self.calls_of(client).any(|call| call.scope.thread > 0)
    }

    /// Returns a client's name, with the thread if it has several.
    pub(super) fn name_of(&self, Caller { client, scope }: Caller) -> String {
        let thread = self.has_threads(client).then(|| format!("'s thread {}", scope.thread));
        format!("{}{}", name(client), thread.unwrap_or_default())
    }

    /// Returns the client whose request made a change, or `None` if the server did, as in an expiry.
    pub(super) fn author(&self, change: &RecordChange) -> Option<usize> {
        Some(self.traffic.exchanges[change.by?].client)
    }

    /// Returns the purpose of a request as its timing suggests, or `None` before the client's first call.
    ///
    /// A request belongs to the client's latest call. If that call is over and the client holds the lock, the
    /// request counts as a background renewal.
    pub(super) fn phase(&self, Exchange { client, sent, .. }: &Exchange) -> Option<Phase> {
        let call = self.calls_of(*client).rfind(|call| call.invoked <= *sent)?;
        let is_idle = call.ended().is_some_and(|ended| ended + STRAGGLING < *sent);
        Some(if is_idle && self.tenure_at(*client, *sent).is_some() { Phase::Renew } else { call.phase })
    }

    /// Corrects the owner of a record that another client's renewal or check has overwritten.
    ///
    /// The tap takes the last writer for the owner, but a row's expiry is part of its value. If a stale A
    /// runs `UPDATE locks SET expires = ...` on B's row, the tap therefore takes A for the owner, and B's own
    /// release would look like an intrusion. This leaves the row with B.
    ///
    /// An intruder's release is not corrected: it frees the row, so the acquire after it is not at fault.
    pub(super) fn with_rightful_owners(mut self) -> Self {
        let (tenures, mut changes) = (self.tenures(), std::mem::take(&mut self.traffic.changes));
        // The true owner of each record that an intruder has overwritten, and the time of that owner's write.
        let mut corrections = BTreeMap::new();
        for change in &mut changes {
            let record = (change.node, change.name.clone());
            if let Some(&rightful) = corrections.get(&record) {
                (change.owner, change.written) = rightful;
            }
            let latest = tenures
                .iter()
                .filter(|tenure| tenure.granted <= change.seen)
                .max_by_key(|tenure| tenure.granted);
            let holder =
                latest.filter(|tenure| tenure.covers(change.seen) && change.owner == Some(tenure.client));
            let exchange = change.by.map(|index| &self.traffic.exchanges[index]);
            let intrudes = holder.zip(exchange).is_some_and(|(holder, exchange)| {
                exchange.client != holder.client && self.phase(exchange).is_some_and(Phase::maintains)
            });
            match change.effect {
                Effect::Overwritten if intrudes => {
                    _ = corrections.insert(record, (change.owner, change.written))
                }
                Effect::Extended | Effect::Shortened => {}
                _ => _ = corrections.remove(&record),
            }
        }
        self.traffic.changes = changes;
        self
    }

    /// Returns a record's name without identifiers and digests, so that it is the same in every experiment.
    /// For the lock `jobs`, the record `jobs/694d8c1a2f` has the pattern `{lock}/*`.
    pub(super) fn pattern(&self, record: &str) -> String {
        let is_digit = |c: &char| c.is_ascii_hexdigit() || *c == '-';
        let letters: Vec<_> = self.normalise(record).chars().collect();
        let runs = letters.chunk_by(|one, next| is_digit(one) && is_digit(next));
        runs.flat_map(|run| if run.len() < IDENTIFIER_LEN_MIN { run } else { &['*'] }).collect()
    }

    /// Replaces the lock's name and removes ports, which differ between experiments.
    pub(super) fn normalise(&self, text: &str) -> String {
        let text = text.replace(&self.lock, "{lock}");
        let mut parts = text.split("127.0.0.1:");
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |text, part| {
            text + "127.0.0.1" + part.trim_start_matches(|c: char| c.is_ascii_digit())
        })
    }
}
