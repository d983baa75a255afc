//! The record of one experiment: calls of the adapters, faults, and the tap's traffic.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::adapter::{Grant, RequestOutcome};
use crate::tap::{Effect, Exchange, Traffic};

/// The client that suffers the fault.
pub(super) const A: usize = 0;
/// Its rival.
pub(super) const B: usize = 1;

/// The time after a call during which a request still belongs to it. A Redlock client returns at the third response.
const STRAGGLING: Duration = Duration::from_millis(50);

pub(super) fn name(client: usize) -> &'static str {
    ["A", "B"][client]
}

/// The purpose of a call or of a request. No call renews.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Acquire,
    Check,
    Renew,
    Release,
}

impl Phase {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Acquire => "acquire",
            Self::Check => "check",
            Self::Renew => "renewal",
            Self::Release => "release",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) client: usize,
    pub(super) phase: Phase,
    pub(super) invoked: Instant,
    /// The time and outcome of the response. Only an acquire has a grant.
    pub(super) end: Option<(Instant, RequestOutcome<Option<Grant>>)>,
}

impl Call {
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
    Reset,
    Heal,
    Restart,
    KillServers(usize),
    /// Every request to these two servers is lost, until the next such mark.
    Unreachable([usize; 2]),
    FlushScripts,
    ExpireAll,
}

/// The time during which a client believes that it holds the lock.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tenure {
    pub(super) client: usize,
    pub(super) invoked: Instant,
    pub(super) granted: Instant,
    /// The time at which the client called `release` or was killed.
    pub(super) ended: Option<Instant>,
    pub(super) grant: Grant,
}

impl Tenure {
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
        let tenure = |&Call { client, invoked, ref end, .. }| {
            let &Some((granted, RequestOutcome::Ok(Some(grant)))) = end else { return None };
            let releases = self.calls_of(client).filter(|it| it.phase == Phase::Release).map(|it| it.invoked);
            let kills = self.marks.iter().filter(|it| it.1 == Mark::Kill(client)).map(|it| it.0);
            let ended = releases.chain(kills).filter(|time| *time >= invoked).min();
            Some(Tenure { client, invoked, granted, ended, grant })
        };
        self.calls.iter().filter_map(tenure).collect()
    }

    pub(super) fn tenure_at(&self, client: usize, time: Instant) -> Option<Tenure> {
        self.tenures().into_iter().find(|tenure| tenure.client == client && tenure.covers(time))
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
                |(holder, it)| {
                    it.client != holder.client && matches!(self.phase(it), Some(Phase::Renew | Phase::Check))
                },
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
