//! What the rival did while A was paused. Comparing that between trials shows what is a lock, and what is a lease.

use std::collections::BTreeSet;

use super::hold::Hold;
use super::normaliser::Normaliser;
use super::trace::Trace;
use crate::job::record::exchange::Exchange;
use crate::job::record::state::{Cell, Place, Rows};
use crate::job::record::{B, Trial, Wait};
use crate::wire::Answer;

#[derive(Clone)]
pub(crate) struct Footprint {
    /// The rival's requests. One that was still waiting when A resumed has no end.
    pub(crate) exchanges: Vec<Exchange>,
    /// The rows that it added and removed, if they could be read.
    pub(crate) changes: Option<Rows>,
    pub(crate) wait: Option<Wait>,
}

/// A piece of progress, in a form that repeats from run to run.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Progress {
    Request(String, Option<Answer>),
    Change(Place, Vec<Cell>),
}

impl Footprint {
    pub(crate) fn of(Trial { record, notes }: &Trial) -> Footprint {
        let early = record.of(B).into_iter().filter(|exchange| exchange.granted < record.resumption());
        let cut = |exchange: &Exchange| Exchange {
            ended: exchange.ended.filter(|time| Some(*time) < record.resumption()),
            ..exchange.clone()
        };
        let changes = notes.around_rival.as_ref().map(|[before, after]| after.rows.minus(&before.rows));
        Footprint { exchanges: early.map(cut).collect(), changes, wait: notes.rival_wait }
    }

    /// Returns that of a rival that runs before A has sent anything.
    pub(crate) fn alone(trace: &Trace) -> Footprint {
        Footprint { exchanges: trace.exchanges.clone(), changes: Some(trace.changes.clone()), wait: None }
    }

    pub(crate) fn progress(&self, normaliser: &Normaliser) -> BTreeSet<Progress> {
        let request = |sent: &Exchange| {
            Progress::Request(sent.id.fingerprint.clone(), sent.ended.map(|_| sent.summary.answer))
        };
        let changed = normaliser.identities(&self.changes.clone().unwrap_or_default());
        let changes = changed.iter().map(|(row, _)| Progress::Change(row.place.clone(), row.key.clone()));
        self.exchanges.iter().map(request).chain(changes).collect()
    }

    /// Returns `true` if the rival has sent such a request, and got such a response.
    fn repeats(&self, request: &Exchange) -> bool {
        let mut ended = self.exchanges.iter().filter(|own| own.ended.is_some());
        ended.any(|own| {
            own.id.fingerprint == request.id.fingerprint && own.summary.answer == request.summary.answer
        })
    }

    /// Returns `true` if the rival looked at a hold without taking it, and then waited or did less than it does `alone`.
    pub(crate) fn is_blocked_by(&self, (hold, trace): (&Hold, &Trace), alone: &Trace) -> bool {
        let acquire = trace.acquire(hold);
        let looks = |own: &Exchange| {
            own.id.fingerprint == acquire.id.fingerprint
                || hold.row.as_ref().is_some_and(|row| own.mentions(&row.place))
        };
        self.exchanges.iter().any(looks)
            && !self.repeats(acquire)
            && (self.wait == Some(Wait::Lock) || alone.effective_requests().any(|write| !self.repeats(write)))
    }
}
