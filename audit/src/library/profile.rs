//! The facts about a client that the other experiments rely on, learnt from a few experiments that run first.
//!
//! `session` passes their logs to the `learn_` methods. The main result is a list of [`Target`]s, the
//! requests at which faults are then injected. A client that sends `SET NX` to acquire, and `GET` and `DEL`
//! to release, has three:
//!
//! ```text
//! phase    signature  occurrence
//! Acquire  SET        0
//! Release  GET        0
//! Release  DEL        0
//! ```
//!
//! The profile also gives the scripts their time limits, and tells `invariants` which records make up the
//! lock.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use fencepost_servers::server::Kind;
use fencepost_servers::tap::{Effect, Exchange, RecordChange};
use fencepost_servers::wire::{Access, Request, is_row_lock};

use super::log::{A, B, Log, Phase};
use super::timing::Ratio;
use crate::adapter::{Event, Ready};

/// The interval between attempts that the audit asks for.
pub(super) const RETRY: Duration = Duration::from_millis(50);
/// The allowance for a driver's own timers, such as its delay before it reconnects.
const DRIVER_DELAY: Duration = Duration::from_secs(2);
/// The number of requests before the removal of a dead holder's lock that can belong to the same attempt.
const TAKEOVER_STEPS: usize = 3;
/// The time, in leases, before and again after a manual extension. It is just over half, so that twice this
/// time ends after the first lease, but well within the extended one.
const EXTENSION_DELAY: Ratio = Ratio::new(11, 20);
/// The time, in lock lifetimes, that a client gets to acquire a free lock, besides [`DRIVER_DELAY`]. An
/// abandoned lock can take one lifetime to expire, and the second is a margin.
const ACQUIRE_TIMEOUT: Ratio = Ratio::new(2, 1);
/// The part of a lease for which a grant is certainly valid on Redis. The lease starts with the request, so
/// this leaves only a margin.
const REDIS_VALIDITY: Ratio = Ratio::new(9, 10);
/// The part of a lease for which a grant is certainly valid on other servers. A lease that belongs to a
/// session starts before the request, and is renewed after a third of its length, so as little as two thirds
/// may be left.
const SESSION_VALIDITY: Ratio = Ratio::new(6, 10);
/// The time after a grant, in leases, during which writes count as the holder's lock. It ends before the
/// lease does, and so before a waiter can take over.
const RECORD_WINDOW: Ratio = Ratio::new(3, 4);
/// The longest gap, in leases, between two requests of one renewal. It must be far shorter than a renewal
/// period.
const RENEWAL_GAP_MAX: Ratio = Ratio::new(1, 20);

/// A request of the fault-free trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) phase: Phase,
    /// The part of the request that is equal in every run, such as the command without its arguments.
    pub(super) signature: String,
    /// The number of earlier requests with this phase and signature.
    pub(super) occurrence: usize,
}

/// The observed properties of a client.
#[derive(Clone, Debug, Default)]
pub(super) struct Profile {
    /// `None` if the adapter brings its own service, whose requests and records the audit cannot see.
    pub(super) server: Option<Kind>,
    /// The lease that the audit asks for.
    pub(super) requested: Duration,
    /// The lease that the adapter reports, or `None` for a lock without one.
    pub(super) granted: Option<Duration>,
    /// The time to live that the server shows for a new lock, if any.
    pub(super) stored: Option<Duration>,
    /// The features that the adapter has declared.
    pub(super) adapter: Ready,
    pub(super) has_tokens: bool,
    /// Whether a release frees the lock when there is no fault.
    pub(super) is_release_effective: bool,
    /// Whether background renewals have kept the lock beyond its lease.
    pub(super) renews: bool,
    /// `None` if the client does not renew, or its requests cannot be seen.
    pub(super) renewal_period: Option<Duration>,
    /// The requests of an acquire, a check, a renewal, an extension and a release, or of a leader's campaign.
    pub(super) targets: Vec<Target>,
    /// The further requests with which a client removes the lock of a dead holder.
    pub(super) takeover: Vec<Target>,
    /// The further requests that lead up to those.
    pub(super) before_takeover: Vec<Target>,
    /// The requests of an acquire, after its first, that a client also sends while the lock is held, or those
    /// of a follower's campaign.
    pub(super) waiting: Vec<Target>,
    /// The request with which a leader that resigns frees its place.
    pub(super) resignation: Option<Target>,
    /// The patterns of the records that the grant of a free lock writes.
    pub(super) granted_records: BTreeSet<String>,
    /// The patterns of the records that do not decide who can acquire: those that a release leaves in place,
    /// such as a counter of tokens, those that a grant does not need, and those whose removal has had no
    /// effect.
    pub(super) auxiliary_records: BTreeSet<String>,
}

impl Profile {
    pub(super) fn new(server: Option<Kind>, requested: Duration) -> Self {
        Self { server, requested, granted: Some(requested), ..Self::default() }
    }

    /// Returns `true` if the adapter can extend a lease by hand.
    pub(super) fn extends(&self) -> bool {
        self.adapter.can_extend && self.granted.is_some()
    }

    pub(super) fn uses_redis(&self) -> bool {
        self.server.is_some_and(Kind::is_redis)
    }

    pub(super) fn has_queue(&self) -> bool {
        self.server.is_some_and(Kind::has_queue)
    }

    /// Returns the unit of time of the experiments, even for a lock without a lease.
    pub(super) fn lease(&self) -> Duration {
        self.granted.unwrap_or(self.requested)
    }

    /// Returns the time for which a lock that is not renewed can block others.
    pub(super) fn lifetime(&self) -> Duration {
        self.lease().max(self.stored.unwrap_or_default())
    }

    /// Returns the time for which A holds the lock before it extends it: just over half of the lease.
    pub(super) fn extension_delay(&self) -> Duration {
        EXTENSION_DELAY.of(self.lease())
    }

    /// Returns the time within which a client must obtain a lock that no other client wants.
    pub(super) fn acquire_timeout(&self) -> Duration {
        ACQUIRE_TIMEOUT.of(self.lifetime()) + DRIVER_DELAY
    }

    /// Returns the time after its request for which a grant is certainly valid, or `None` if it has no lease.
    pub(super) fn validity(&self) -> Option<Duration> {
        let share = if self.uses_redis() { REDIS_VALIDITY } else { SESSION_VALIDITY };
        self.granted.map(|lease| share.of(lease))
    }

    /// Returns `true` if a lease that was requested at `since` cannot have ended by `at`.
    pub(super) fn is_valid(&self, since: Instant, at: Instant) -> bool {
        self.validity().is_none_or(|validity| at < since + validity)
    }

    /// Returns `true` if the changed record is part of the lock, and not an auxiliary one such as a counter.
    pub(super) fn is_lock(&self, log: &Log, change: &RecordChange) -> bool {
        self.auxiliary_records.is_empty() || !self.auxiliary_records.contains(&log.pattern(&change.name))
    }

    /// Returns the patterns of the records that may make up the lock, from a log in which B waits while A
    /// holds it.
    pub(super) fn records(&self, log: &Log) -> BTreeSet<String> {
        let tenures = log.tenures();
        let end = tenures.first().map(|held| held.granted + RECORD_WINDOW.of(self.lease()));
        let writes = log.traffic.changes.iter().filter(|change| {
            // A waiter's own entry matters only to that waiter.
            let is_entry = log.author(change) != Some(A) && change.effect == Effect::Created;
            (Some(log.started)..end).contains(&Some(change.seen))
                && change.effect.is_write()
                && !is_entry
                && !is_row_lock(&change.name)
        });
        writes.filter(|change| self.is_lock(log, change)).map(|change| log.pattern(&change.name)).collect()
    }

    /// Records the lease that the adapter reports. `None` means the requested lease, and zero means no lease.
    pub(super) fn learn_lease(&mut self, reported: Option<Duration>) {
        self.granted = Some(reported.unwrap_or(self.requested)).filter(|lease| !lease.is_zero());
    }

    /// Returns the purpose of a request. Unlike `Log::phase`, this recognises a background renewal that falls
    /// into a call, by a signature that renewals have and the call does not.
    pub(super) fn phase(&self, log: &Log, exchange: &Exchange) -> Option<Phase> {
        let is_in = |phase| {
            let mut targets = self.targets.iter().filter(move |target| target.phase == phase);
            targets.any(|target| exchange.significant().any(|request| request.signature == target.signature))
        };
        log.phase(exchange)
            .map(|phase| if is_in(Phase::Renew) && !is_in(phase) { Phase::Renew } else { phase })
    }

    /// Learns from a log in which A acquires, checks and releases the lock, and then B acquires it.
    pub(super) fn learn_cycle(&mut self, log: &Log, is_release_effective: bool) {
        let Some(first) = log.tenures().first().copied() else { return };
        self.learn_lease(first.grant.lease);
        (self.has_tokens, self.is_release_effective) = (first.grant.token.is_some(), is_release_effective);
        let end = log.calls_of(B).next().map_or_else(Instant::now, |call| call.invoked);
        let written_in = |phase| {
            let is_in_phase = move |index: usize| log.phase(&log.traffic.exchanges[index]) == Some(phase);
            log.traffic
                .changes
                .iter()
                .filter(move |change| change.seen < end && change.by.is_some_and(is_in_phase))
        };
        let names =
            |phase| written_in(phase).map(|change| log.pattern(&change.name)).collect::<BTreeSet<_>>();
        let (acquired, released) = (names(Phase::Acquire), names(Phase::Release));
        // The lock is what both an acquire and a release change. If they share no record, none can be ruled
        // out.
        if !acquired.is_disjoint(&released) {
            self.auxiliary_records = acquired.symmetric_difference(&released).cloned().collect();
        }
        self.granted_records = acquired;
        let stored = written_in(Phase::Acquire)
            .filter(|change| self.is_lock(log, change))
            .filter_map(|change| change.remaining);
        self.stored = stored.min();
        for phase in [Phase::Acquire, Phase::Check, Phase::Release] {
            self.targets.extend(targets(phase, &trace(log, A, phase, end)));
        }
    }

    /// Learns from a log in which A keeps the lock beyond its lease while B waits.
    pub(super) fn learn_renewals(&mut self, log: &Log) {
        let tenures = log.tenures();
        let Some(held) = tenures.first() else { return };
        let end = held.ended.unwrap_or_else(Instant::now);
        // A lock that outlasts its lease without any request is not renewed: it does not expire.
        let is_active = self.server.is_none()
            || log
                .traffic
                .exchanges
                .iter()
                .any(|exchange| exchange.client == A && log.phase(exchange) == Some(Phase::Renew));
        self.renews = is_active
            && self.granted.is_some()
            && !tenures.iter().any(|tenure| tenure.client == B && tenure.granted < end);
        let renewals = trace(log, A, Phase::Renew, end);
        let gap_max = RENEWAL_GAP_MAX.of(self.lease());
        let mut bursts = renewals.chunk_by(|one, next| next.sent < one.sent + gap_max);
        let Some(first_renewal) = bursts.next() else { return };
        // The requests of the first renewal are targets. A late machine can split a renewal, so every other
        // kind of request is a target too, whenever it came.
        let mut found = targets(Phase::Renew, &renewals);
        let in_first = targets(Phase::Renew, first_renewal).len();
        let later: Vec<_> = found.drain(in_first..).collect();
        for target in later {
            if found.iter().all(|known| known.signature != target.signature) {
                found.push(target);
            }
        }
        let starts_renewal = |exchange: &&&Exchange| {
            let signature = exchange.significant().next().map(|request| &request.signature);
            signature == found.first().map(|target| &target.signature)
        };
        let starts: Vec<_> = renewals.iter().filter(starts_renewal).map(|exchange| exchange.sent).collect();
        let periods = starts.windows(2).map(|pair| pair[1] - pair[0]).filter(|period| *period > gap_max);
        // With a single renewal, the time since the grant is the best estimate.
        let period = median(periods).unwrap_or(first_renewal[0].sent - held.granted);
        self.renewal_period = Some(period).filter(|_| self.renews);
        self.targets.extend(found);
    }

    /// Learns from a log in which A extends its lock once.
    pub(super) fn learn_extension(&mut self, log: &Log) {
        let mut exchanges = trace(log, A, Phase::Extend, Instant::now());
        // A ping counts as the extension only if the call sends nothing else, because a ping can keep a
        // session alive.
        let is_work =
            |exchange: &&Exchange| exchange.significant().any(|request| request.access != Access::Ping);
        if exchanges.iter().any(is_work) {
            exchanges.retain(is_work);
        }
        let mut found = targets(Phase::Extend, &exchanges);
        // A background renewal can fall into the call, but the extension may also use the same requests.
        let is_renewal = |new: &Target| {
            self.targets.iter().any(|known| known.phase == Phase::Renew && known.signature == new.signature)
        };
        let has_own_requests = !found.iter().all(is_renewal);
        found.retain(|target| !is_renewal(target) || !has_own_requests && target.occurrence == 0);
        self.targets.extend(found);
    }

    /// Learns from a log in which A leads, and then B, until each resigns.
    pub(super) fn learn_election(&mut self, log: &Log) {
        [self.targets, self.waiting] = [A, B].map(|client| {
            let resignation = log.calls_of(client).find(|call| call.phase == Phase::Resign);
            // B's later requests are those of a leader, which A's cover.
            let elected = log
                .events
                .iter()
                .find(|report| client == B && report.client == B && report.event == Event::Started);
            let end = elected
                .map(|report| report.time)
                .or(resignation.map(|call| call.invoked))
                .unwrap_or_else(Instant::now);
            let mut found = targets(Phase::Campaign, &trace(log, client, Phase::Campaign, end));
            // A leader may renew with the request that has elected it, so A's second occurrence is a target
            // too.
            found.retain(|target| target.occurrence <= usize::from(client == A));
            found
        });
        // The resignation's target is its last request that deleted or overwrote a record of A.
        let freeing: Vec<_> = removals(log).map(|exchange| exchange.sent).collect();
        let requests = trace(log, A, Phase::Resign, Instant::now());
        let count = requests
            .iter()
            .rposition(|exchange| freeing.contains(&exchange.sent))
            .map_or(0, |index| index + 1);
        self.resignation = targets(Phase::Resign, &requests[..count]).pop();
    }

    /// Drops the targets that are renewals of a session, and that fell into an acquire or release by chance.
    /// They would not recur there, so a fault at them would never fire.
    pub(super) fn forget_coincidences(&mut self, cycle: &Log) {
        let renewals: Vec<_> =
            self.targets.iter().filter(|target| target.phase == Phase::Renew).cloned().collect();
        // A request that has done more than extend a record is a real step of its call.
        let is_effective = |signature: &String| {
            let writes = cycle.traffic.changes.iter().filter(|change| change.effect != Effect::Extended);
            let exchanges = writes.filter_map(|change| Some(&cycle.traffic.exchanges[change.by?]));
            // A renewal can arrive in one piece with the release, whose effect is not its own.
            let mut exchanges = exchanges.filter(|exchange| {
                cycle.phase(exchange) != Some(Phase::Release) || exchange.significant().count() == 1
            });
            exchanges.any(|exchange| exchange.significant().any(|request| request.signature == *signature))
        };
        // A renewal of several requests may share one, such as a `GET`, with a release.
        if let [renewal] = &renewals[..]
            && !is_effective(&renewal.signature)
        {
            self.targets.retain(|target| {
                matches!(target.phase, Phase::Renew | Phase::Check) || target.signature != renewal.signature
            });
        }
    }

    /// Learns from a log in which B waits while A holds the lock.
    pub(super) fn learn_waiting(&mut self, log: &Log) {
        let Some(held) = log.tenures().first().copied() else { return };
        // Only B's first call counts, and only for as long as A certainly holds the lock.
        let lapse = self.validity().filter(|_| !self.renews).map(|validity| held.granted + validity);
        let end = lapse.or(held.ended).unwrap_or_else(Instant::now);
        let end = log.calls_of(B).next().and_then(|first| first.ended()).map_or(end, |ended| ended.min(end));
        let refused = targets(Phase::Acquire, &trace(log, B, Phase::Acquire, end));
        let later = self.targets.iter().filter(|target| target.phase == Phase::Acquire).skip(1);
        self.waiting = later.filter(|target| refused.contains(target)).cloned().collect();
    }

    /// Learns from a log in which B takes over from a dead holder.
    pub(super) fn learn_takeover(&mut self, log: &Log) {
        let Some(taken) = log.tenures().into_iter().find(|tenure| tenure.client == B) else { return };
        // The requests of an ordinary acquire or renewal are targets already.
        let is_known = |new: &Target| {
            let mut known =
                self.targets.iter().filter(|target| matches!(target.phase, Phase::Acquire | Phase::Renew));
            known.any(|target| target.signature == new.signature)
        };
        let is_new = |target: &Target| target.occurrence == 0 && !is_known(target);
        // The search starts from the requests that removed A's lock, because a waiter's reads and watches
        // depend on timing, and may not recur.
        let removals: Vec<_> =
            removals(log).filter(|exchange| exchange.client == B && exchange.sent < taken.granted).collect();
        let mut takeover = targets(Phase::Acquire, &removals);
        takeover.retain(is_new);
        let end =
            removals.first().filter(|_| !takeover.is_empty()).map_or(log.started, |exchange| exchange.sent);
        let earlier = targets(Phase::Acquire, &trace(log, B, Phase::Acquire, end)).into_iter().rev();
        let earlier = earlier.take(TAKEOVER_STEPS).filter(is_new);
        (self.takeover, self.before_takeover) = (takeover, earlier.collect());
    }
}

/// Returns the exchanges that have deleted or overwritten a record of A.
fn removals(log: &Log) -> impl Iterator<Item = &Exchange> {
    let removes = |change: &&RecordChange| {
        change.owner == Some(A) && matches!(change.effect, Effect::Deleted | Effect::Overwritten)
    };
    log.traffic.changes.iter().filter(removes).filter_map(|change| Some(&log.traffic.exchanges[change.by?]))
}

/// Returns a client's exchanges of one phase, before `end`, on the node that received the most. A Redlock
/// client sends the same requests to each server, so one stands for all.
pub(super) fn trace(log: &Log, client: usize, phase: Phase, end: Instant) -> Vec<&Exchange> {
    let is_selected = |exchange: &&Exchange| {
        exchange.client == client && exchange.sent < end && log.phase(exchange) == Some(phase)
    };
    let all: Vec<_> = log
        .traffic
        .exchanges
        .iter()
        .filter(|exchange| exchange.is_significant())
        .filter(is_selected)
        .collect();
    let on =
        |store: usize| all.iter().copied().filter(|exchange| exchange.store == store).collect::<Vec<_>>();
    all.iter().rev().map(|exchange| on(exchange.store)).max_by_key(Vec::len).unwrap_or_default()
}

/// Returns `true` if the first request of an acquire recurs, which starts another attempt.
pub(super) fn has_second_attempt(exchanges: &[&Exchange]) -> bool {
    let mut signatures =
        exchanges.iter().flat_map(|exchange| exchange.significant()).map(|request| &request.signature);
    signatures.next().is_some_and(|first| signatures.any(|other| other == first))
}

/// Returns a target for every request, not only for the first of each exchange. Requests that a busy machine
/// has merged in the trace may arrive apart in an experiment, where a fault at the first would miss the
/// others.
fn targets(phase: Phase, exchanges: &[&Exchange]) -> Vec<Target> {
    let (mut targets, mut earlier) = (Vec::new(), Vec::new());
    for exchange in exchanges {
        for Request { signature, access, .. } in exchange.significant() {
            // Whether a pool tests its connection during a call depends on timing.
            let is_incidental = *access == Access::Ping && matches!(phase, Phase::Acquire | Phase::Release);
            // A request that the server did not run, as after `NOSCRIPT`, is no target. It still counts as an
            // occurrence, because the trigger of a fault counts requests before their responses are known.
            if !exchange.is_preliminary() && !is_incidental {
                let occurrence = earlier.iter().filter(|other| **other == signature).count();
                targets.push(Target { phase, signature: signature.clone(), occurrence });
            }
            earlier.push(signature);
        }
    }
    targets
}

pub(super) fn median(durations: impl Iterator<Item = Duration>) -> Option<Duration> {
    let mut sorted: Vec<_> = durations.collect();
    sorted.sort();
    sorted.get(sorted.len() / 2).copied()
}
