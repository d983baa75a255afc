//! In-progress fsyncs and their futures.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

use super::directory::FileId;
use super::{DiskError, Event, Result};
use crate::agenda::Agenda;
use crate::ids::HostId;
use crate::rng::RngStream;
use crate::waiting::Waiter;

/// Default fsync latency: the range from an idle SSD to a busy one.
const LATENCY_NS: RangeInclusive<u64> = 200_000..=1_000_000;

/// A disk's in-progress fsyncs, keyed by a number that is never reused.
pub(super) struct Fsyncs {
    host: HostId,
    latency_ns: RangeInclusive<u64>,
    latencies: RngStream,
    in_progress: BTreeMap<u32, (FsyncScope, FsyncOutcome, Rc<Completion>)>,
    begun: u32,
}

/// The changes that an fsync covers: those before `end`, the journal position at which it began.
#[derive(Clone, Copy)]
pub(super) enum FsyncScope {
    File { file: FileId, end: u64 },
    Directory { end: u64 },
}

/// The outcome of an fsync, decided when it begins.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FsyncOutcome {
    Success,
    Lie,
    Failure,
}

/// A future for the result of an fsync. Dropping it does not cancel the fsync: the kernel finishes what a
/// killed process began.
#[must_use = "data is not durable until the fsync is awaited"]
pub(crate) struct Fsync(Rc<Completion>);

#[derive(Default)]
struct Completion(RefCell<(Option<Result>, Option<Waker>)>);

impl Fsyncs {
    pub(super) fn new(host: HostId, latencies: RngStream) -> Self {
        Fsyncs { host, latency_ns: LATENCY_NS, latencies, in_progress: BTreeMap::new(), begun: 0 }
    }

    pub(super) fn set_latency(&mut self, latency_ns: RangeInclusive<u64>) {
        assert!(!latency_ns.is_empty(), "empty latency range: {latency_ns:?}");
        self.latency_ns = latency_ns;
    }

    pub(super) fn begin(
        &mut self,
        agenda: &Agenda,
        scope: FsyncScope,
        outcome: FsyncOutcome,
        slower_by_ns: u64,
    ) -> Fsync {
        let drawn = self.latencies.between(*self.latency_ns.start(), *self.latency_ns.end());
        let takes_ns = match outcome {
            // Use the minimum latency rather than zero, or an fsync loop would stop time from advancing.
            FsyncOutcome::Lie => *self.latency_ns.start(),
            FsyncOutcome::Success | FsyncOutcome::Failure => drawn.saturating_add(slower_by_ns),
        };
        let completion = Rc::<Completion>::default();
        self.begun += 1;
        self.in_progress.insert(self.begun, (scope, outcome, completion.clone()));
        let ends = Event::Synced { host: self.host, sync: self.begun };
        agenda.at(agenda.now_ns().saturating_add(takes_ns), ends);
        Fsync(completion)
    }

    /// Completes an fsync and wakes its waiter. Returns `None` if a power loss cancelled it.
    pub(super) fn end(&mut self, agenda: &Agenda, number: u32) -> Option<(FsyncScope, FsyncOutcome)> {
        let (scope, outcome, completion) = self.in_progress.remove(&number)?;
        let mut completion = completion.0.borrow_mut();
        completion.0 = Some(if outcome == FsyncOutcome::Failure { Err(DiskError::Failed) } else { Ok(()) });
        agenda.wake(completion.1.take().map(Waiter::Other));
        Some((scope, outcome))
    }

    /// Returns `true` if an fsync of `file` is in progress.
    pub(super) fn covers(&self, file: FileId) -> bool {
        let is_about =
            |scope: &FsyncScope| matches!(scope, FsyncScope::File { file: other, .. } if *other == file);
        self.in_progress.values().any(|(scope, ..)| is_about(scope))
    }

    /// Cancels all fsyncs on power loss. Their futures never complete.
    pub(super) fn clear(&mut self) {
        self.in_progress.clear();
    }
}

impl Future for Fsync {
    type Output = Result;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result> {
        let (result, waker) = &mut *self.0.0.borrow_mut();
        if let Some(result) = *result {
            return Poll::Ready(result);
        }
        *waker = Some(context.waker().clone());
        Poll::Pending
    }
}
