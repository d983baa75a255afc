//! The record of one experiment: calls of the adapters, faults, and the tap's traffic.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::adapter::{Event, Grant, RequestOutcome};
use crate::tap::{Change, Effect, Exchange, Traffic};

/// The client that suffers the fault.
pub(super) const A: usize = 0;
/// Its rival.
pub(super) const B: usize = 1;
pub(super) const C: usize = 2;
/// The names of the clients. Only a queue of waiters needs more than two.
pub(super) const CLIENTS: [&str; 4] = ["A", "B", "C", "D"];

/// The time after a call during which a request still belongs to it. A Redlock client returns at the third response.
const STRAGGLING: Duration = Duration::from_millis(50);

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
    /// Returns the end of the lock's name, or `None` for the lock of `setup`.
    pub(super) fn suffix(self) -> Option<String> {
        (self.lock > 0).then(|| format!("-{}", self.lock + 1))
    }
}

/// The origin of a call. A client's index stands for its first thread and the lock of `setup`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Caller(pub(super) usize, pub(super) Scope);

impl From<usize> for Caller {
    fn from(client: usize) -> Self {
        Self(client, Scope::default())
    }
}

/// The purpose of a call or of a request. No call renews.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Acquire,
    Check,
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

#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) client: usize,
    pub(super) scope: Scope,
    pub(super) phase: Phase,
    pub(super) invoked: Instant,
    /// The time and outcome of the response. Only an acquire has a grant.
    pub(super) end: Option<(Instant, RequestOutcome<Option<Grant>>)>,
}

impl Call {
    pub(super) fn caller(&self) -> Caller {
        Caller(self.client, self.scope)
    }

    pub(super) fn is_ok(&self) -> bool {
        matches!(self.end, Some((_, RequestOutcome::Ok(_))))
    }

    pub(super) fn ended(&self) -> Option<Instant> {
        self.end.as_ref().map(|end| end.0)
    }

    pub(super) fn error(&self) -> Option<&str> {
        match &self.end {
            Some((_, RequestOutcome::Fail(error) | RequestOutcome::Info(error))) if !error.is_empty() => {
                Some(error)
            }
            _ => None,
        }
    }
}

/// A fault that is not tied to a request, or the end of one.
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
    Reset,
    Heal,
    Restart,
    KillServers(usize),
    /// Every request to these two servers is lost, until the next such mark.
    Unreachable([usize; 2]),
    FlushScripts,
    /// The servers begin or cease to respond to each write with an error.
    RefuseWrites(bool),
    ExpireAll,
    /// The records of A's second lock are removed.
    Eviction,
}

/// The time during which a client believes that it holds the lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tenure {
    pub(super) client: usize,
    pub(super) scope: Scope,
    pub(super) invoked: Instant,
    pub(super) granted: Instant,
    /// The time at which the client called `release` or was killed.
    pub(super) ended: Option<Instant>,
    pub(super) grant: Grant,
}

impl Tenure {
    pub(super) fn caller(&self) -> Caller {
        Caller(self.client, self.scope)
    }

    pub(super) fn covers(&self, time: Instant) -> bool {
        self.granted <= time && self.ended.is_none_or(|ended| time < ended)
    }
}

#[derive(Clone, Debug)]
pub(super) struct Log {
    pub(super) started: Instant,
    pub(super) lock: String,
    pub(super) calls: Vec<Call>,
    pub(super) marks: Vec<(Instant, Mark)>,
    /// The reports of an election's candidates, in order for each.
    pub(super) events: Vec<(Instant, usize, Event)>,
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

    pub(super) fn marked(&self, mark: Mark) -> Option<Instant> {
        self.marks.iter().find(|it| it.1 == mark).map(|it| it.0)
    }

    /// Returns the tenures in the order of their calls.
    pub(super) fn tenures(&self) -> Vec<Tenure> {
        let tenure = |(index, call): (usize, &Call)| {
            let &Some((granted, RequestOutcome::Ok(Some(grant)))) = &call.end else { return None };
            let (&Call { client, scope, invoked, .. }, mut depth) = (call, 0);
            // A release ends the innermost grant of a thread that has entered again.
            let release = self.calls[index..].iter().filter(|it| it.caller() == call.caller()).find(|it| {
                depth += i32::from(it.phase == Phase::Acquire && it.is_ok())
                    - i32::from(it.phase == Phase::Release);
                depth == 0
            });
            let kills = self.marks.iter().filter(|it| it.1 == Mark::Kill(client)).map(|it| it.0);
            let ended = kills.chain(release.map(|it| it.invoked)).filter(|time| *time >= invoked).min();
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
    pub(super) fn name_of(&self, Caller(client, scope): Caller) -> String {
        let thread = self.has_threads(client).then(|| format!("'s thread {}", scope.thread));
        format!("{}{}", name(client), thread.unwrap_or_default())
    }

    pub(super) fn author(&self, change: &Change) -> Option<usize> {
        Some(self.traffic.exchanges[change.by?].client)
    }

    /// Returns the purpose of a request as its timing suggests, or `None` before the client's first call.
    pub(super) fn phase(&self, Exchange { client, sent, .. }: &Exchange) -> Option<Phase> {
        let call = self.calls_of(*client).rfind(|call| call.invoked <= *sent)?;
        let is_idle = call.ended().is_some_and(|ended| ended + STRAGGLING < *sent);
        Some(if is_idle && self.tenure_at(*client, *sent).is_some() { Phase::Renew } else { call.phase })
    }

    /// Leaves a record with the latest holder when another client's renewal or check overwrites it. The tap takes the
    /// last writer for the owner, but a row's expiry is part of its value, so an intruder's renewal would own the lock.
    /// An intruder's release frees the row, so the acquire after it is not at fault.
    pub(super) fn with_rightful_owners(mut self) -> Self {
        let (tenures, mut changes) = (self.tenures(), std::mem::take(&mut self.traffic.changes));
        let mut kept = BTreeMap::new();
        for change in &mut changes {
            let record = (change.node, change.name.clone());
            if let Some(&rightful) = kept.get(&record) {
                (change.owner, change.written) = rightful;
            }
            let latest = tenures.iter().filter(|it| it.granted <= change.seen).max_by_key(|it| it.granted);
            let holder = latest.filter(|it| it.covers(change.seen) && change.owner == Some(it.client));
            let intrudes = holder.zip(change.by.map(|index| &self.traffic.exchanges[index])).is_some_and(
                |(holder, it)| it.client != holder.client && self.phase(it).is_some_and(Phase::maintains),
            );
            match change.effect {
                Effect::Overwritten if intrudes => _ = kept.insert(record, (change.owner, change.written)),
                Effect::Extended | Effect::Shortened => {}
                _ => _ = kept.remove(&record),
            }
        }
        self.traffic.changes = changes;
        self
    }

    /// Returns a record's name without identifiers and digests, so that it is the same in every experiment.
    pub(super) fn pattern(&self, record: &str) -> String {
        let is_digit = |c: &char| c.is_ascii_hexdigit() || *c == '-';
        let letters = Vec::from_iter(self.generic(record).chars());
        let runs = letters.chunk_by(|one, next| is_digit(one) && is_digit(next));
        runs.flat_map(|run| if run.len() < 8 { run } else { &['*'] }).collect()
    }

    /// Replaces the lock's name and removes ports, which differ between experiments.
    pub(super) fn generic(&self, text: &str) -> String {
        let text = text.replace(&self.lock, "{lock}");
        let mut parts = text.split("127.0.0.1:");
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |text, part| {
            text + "127.0.0.1" + part.trim_start_matches(|c: char| c.is_ascii_digit())
        })
    }
}
