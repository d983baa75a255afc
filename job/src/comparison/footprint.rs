//! Summarises the rival's activity while A was paused, so that the search can learn locks and leases by
//! experiment.
//!
//! A record is a lock if B, with A holding it, waits or does less than it does alone. A time is a lease if B
//! makes more [`Progress`] once that time has been skipped. For example, B's `SET lock:1 ... NX` is refused
//! in one trial. In the next, 30 s are skipped, and the same request succeeds and is followed by an `UPDATE`.

use std::collections::BTreeSet;

use fencepost_servers::wire::Answer;

use super::hold::Hold;
use super::normaliser::Normaliser;
use super::trace::Trace;
use crate::record::exchange::Exchange;
use crate::record::state::{Cell, Place, Rows};
use crate::record::{B, Trial, Wait};

/// The requests and the changes of B during A's pause.
#[derive(Clone)]
pub(crate) struct Footprint {
    /// The rival's requests. One that was still waiting when A resumed has no end.
    pub(crate) exchanges: Vec<Exchange>,
    /// The rows that it added and removed, if they could be read.
    pub(crate) changes: Option<Rows>,
    /// The reason why it could not go on, if it was blocked.
    pub(crate) wait: Option<Wait>,
}

/// A piece of progress, in a form that repeats from run to run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Progress {
    /// A request's fingerprint, and the class of its response if it got one.
    Request(String, Option<Answer>),
    /// The masked place and key of a changed row.
    Change(Place, Vec<Cell>),
}

impl Footprint {
    pub(crate) fn of(Trial { record, notes }: &Trial) -> Footprint {
        let during_pause = record.of(B).into_iter().filter(|exchange| exchange.granted < record.resumption());
        let as_of_resumption = |exchange: &Exchange| Exchange {
            ended: exchange.ended.filter(|time| Some(*time) < record.resumption()),
            ..exchange.clone()
        };
        let changes = notes.around_rival.as_ref().map(|[before, after]| after.rows.minus(&before.rows));
        Footprint { exchanges: during_pause.map(as_of_resumption).collect(), changes, wait: notes.rival_wait }
    }

    /// Returns the footprint of a rival that runs before A has sent anything.
    pub(crate) fn alone(trace: &Trace) -> Footprint {
        Footprint { exchanges: trace.exchanges.clone(), changes: Some(trace.changes.clone()), wait: None }
    }

    /// Returns the kinds of request that the rival has sent, and the rows that it has changed.
    pub(crate) fn progress(&self, normaliser: &Normaliser) -> BTreeSet<Progress> {
        let request = |sent: &Exchange| {
            Progress::Request(sent.id.fingerprint.clone(), sent.ended.map(|_| sent.summary.answer))
        };
        let changed = normaliser.identities(&self.changes.clone().unwrap_or_default());
        let changes = changed.iter().map(|(row, _)| Progress::Change(row.place.clone(), row.key.clone()));
        self.exchanges.iter().map(request).chain(changes).collect()
    }

    /// Returns `true` if the rival has sent a request with the same fingerprint, and got the same class of
    /// response.
    fn has_reproduced(&self, request: &Exchange) -> bool {
        let mut ended = self.exchanges.iter().filter(|own| own.ended.is_some());
        ended.any(|own| {
            own.id.fingerprint == request.id.fingerprint && own.summary.answer == request.summary.answer
        })
    }

    /// Returns `true` if a hold of A has deterred the rival: the rival examined it, did not take it, and then
    /// either waited for a lock or left out an effect that it has when it runs `alone`. `trace` is A's trace,
    /// to which the hold belongs.
    pub(crate) fn is_blocked_by(&self, (hold, trace): (&Hold, &Trace), alone: &Trace) -> bool {
        let acquire = trace.acquire(hold);
        let examines_hold = |own: &Exchange| {
            own.id.fingerprint == acquire.id.fingerprint
                || hold.row.as_ref().is_some_and(|row| own.mentions(&row.place))
        };
        self.exchanges.iter().any(examines_hold)
            && !self.has_reproduced(acquire)
            && (self.wait == Some(Wait::Lock)
                || alone.effective_requests().any(|write| !self.has_reproduced(write)))
    }
}
