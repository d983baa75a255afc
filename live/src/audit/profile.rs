//! What the fault-free experiments show about a client, and the other experiments rely on.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::log::{A, B, Log, Phase};
use crate::adapter::{Event, Ready};
use crate::server::Kind;
use crate::tap::{Change, Effect, Exchange};
use crate::wire::{Access, Request, is_row_lock};

/// The interval between attempts that the audit asks for.
pub(super) const RETRY: Duration = Duration::from_millis(50);
/// The allowance for a driver's own timers, such as its delay before it reconnects.
const DRIVER_DELAY: Duration = Duration::from_secs(2);
/// The number of requests before the removal of a dead holder's lock that can belong to the same attempt.
const TAKEOVER_STEPS: usize = 3;

/// A request of the fault-free trace.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) phase: Phase,
    pub(super) signature: String,
    /// The number of earlier requests with this phase and signature.
    pub(super) occurrence: usize,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Profile {
    pub(super) server: Option<Kind>,
    /// The lease that the audit asks for.
    pub(super) requested: Duration,
    /// The lease that the adapter reports, or `None` for a lock without one.
    pub(super) granted: Option<Duration>,
    /// The time to live that the server shows for a new lock, if any.
    pub(super) stored: Option<Duration>,
    pub(super) adapter: Ready,
    pub(super) has_tokens: bool,
    pub(super) is_release_effective: bool,
    pub(super) renews: bool,
    pub(super) renewal_period: Option<Duration>,
    /// The requests of an acquire, a check, a renewal, an extension and a release, or of a leader's campaign.
    pub(super) targets: Vec<Target>,
    /// The further requests with which a client removes the lock of a dead holder.
    pub(super) takeover: Vec<Target>,
    /// The further requests that lead up to those.
    pub(super) before_takeover: Vec<Target>,
    /// The requests of an acquire, after its first, that a client also sends while the lock is held, or those of a
    /// follower's campaign.
    pub(super) waiting: Vec<Target>,
    /// The request with which a leader that resigns frees its place.
    pub(super) resignation: Option<Target>,
    /// The patterns of the records that the grant of a free lock writes.
    pub(super) granted_records: BTreeSet<String>,
    /// The patterns of the records that do not decide who can acquire: those that a release leaves in place, such as
    /// a counter of tokens, those that a grant does not need, and those whose removal has had no effect.
    pub(super) bystanders: BTreeSet<String>,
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
        self.lease() * 11 / 20
    }

    /// Returns the time within which a client must obtain a lock that no other client wants.
    pub(super) fn patience(&self) -> Duration {
        self.lifetime() * 2 + DRIVER_DELAY
    }

    /// Returns the time after its request for which a grant is certainly valid, or `None` for ever. A lease that
    /// belongs to a session starts before the request, and is renewed after a third of its length.
    pub(super) fn validity(&self) -> Option<Duration> {
        let tenths = if self.uses_redis() { 9 } else { 6 };
        self.granted.map(|lease| lease * tenths / 10)
    }

    pub(super) fn is_valid(&self, since: Instant, at: Instant) -> bool {
        self.validity().is_none_or(|validity| at < since + validity)
    }

    pub(super) fn is_lock(&self, log: &Log, change: &Change) -> bool {
        self.bystanders.is_empty() || !self.bystanders.contains(&log.pattern(&change.name))
    }

    /// Returns the patterns of the records that may make up the lock, from a log in which B waits while A holds it.
    pub(super) fn records(&self, log: &Log) -> BTreeSet<String> {
        let tenures = log.tenures();
        let end = tenures.first().map(|held| held.granted + self.lease() * 3 / 4);
        let writes = log.traffic.changes.iter().filter(|it| {
            // A waiter's own entry matters only to that waiter.
            let is_entry = log.author(it) != Some(A) && it.effect == Effect::Created;
            (Some(log.started)..end).contains(&Some(it.seen))
                && it.effect.is_write()
                && !is_entry
                && !is_row_lock(&it.name)
        });
        writes.filter(|it| self.is_lock(log, it)).map(|it| log.pattern(&it.name)).collect()
    }

    pub(super) fn learn_lease(&mut self, reported: Option<Duration>) {
        self.granted = Some(reported.unwrap_or(self.requested)).filter(|lease| !lease.is_zero());
    }

    /// Returns the purpose of a request. A renewal can coincide with any call, so its signature decides.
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
            log.traffic.changes.iter().filter(move |it| it.seen < end && it.by.is_some_and(is_in_phase))
        };
        let names = |phase| BTreeSet::from_iter(written_in(phase).map(|change| log.pattern(&change.name)));
        let (acquired, released) = (names(Phase::Acquire), names(Phase::Release));
        if !acquired.is_disjoint(&released) {
            self.bystanders = acquired.symmetric_difference(&released).cloned().collect();
        }
        self.granted_records = acquired;
        let stored =
            written_in(Phase::Acquire).filter(|it| self.is_lock(log, it)).filter_map(|it| it.remaining);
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
            || log.traffic.exchanges.iter().any(|it| it.client == A && log.phase(it) == Some(Phase::Renew));
        self.renews = is_active
            && self.granted.is_some()
            && !tenures.iter().any(|it| it.client == B && it.granted < end);
        let renewals = trace(log, A, Phase::Renew, end);
        let mut bursts = renewals.chunk_by(|one, next| next.sent < one.sent + self.lease() / 20);
        let Some(first) = bursts.next() else { return };
        // A late machine can split a renewal, so every kind of request is a target, whenever it came.
        let mut all = targets(Phase::Renew, &renewals);
        let in_first = targets(Phase::Renew, first).len();
        let later: Vec<_> = all.drain(in_first..).collect();
        for target in later {
            all.extend(all.iter().all(|it| it.signature != target.signature).then_some(target));
        }
        let is_start = |it: &&&Exchange| {
            it.significant().next().map(|it| &it.signature) == all.first().map(|it| &it.signature)
        };
        let starts: Vec<_> = renewals.iter().filter(is_start).map(|it| it.sent).collect();
        let periods = starts.windows(2).map(|pair| pair[1] - pair[0]).filter(|it| *it > self.lease() / 20);
        self.renewal_period =
            Some(median(periods).unwrap_or(first[0].sent - held.granted)).filter(|_| self.renews);
        self.targets.extend(all);
    }

    /// Learns from a log in which A extends its lock once.
    pub(super) fn learn_extension(&mut self, log: &Log) {
        let mut exchanges = trace(log, A, Phase::Extend, Instant::now());
        let is_work = |it: &&Exchange| it.significant().any(|request| request.access != Access::Ping);
        if exchanges.iter().any(is_work) {
            exchanges.retain(is_work);
        }
        let mut found = targets(Phase::Extend, &exchanges);
        // A background renewal can fall into the call, but the extension may also use the same requests.
        let is_renewal = |new: &Target| {
            self.targets.iter().any(|it| it.phase == Phase::Renew && it.signature == new.signature)
        };
        let is_distinct = !found.iter().all(is_renewal);
        found.retain(|it| !is_renewal(it) || !is_distinct && it.occurrence == 0);
        self.targets.extend(found);
    }

    /// Learns from a log in which A leads, and then B, until each resigns.
    pub(super) fn learn_election(&mut self, log: &Log) {
        [self.targets, self.waiting] = [A, B].map(|client| {
            let resignation = log.calls_of(client).find(|call| call.phase == Phase::Resign);
            // B's later requests are those of a leader, which A's cover.
            let elected = log.events.iter().find(|it| client == B && (it.1, it.2) == (B, Event::Started));
            let end =
                elected.map(|it| it.0).or(resignation.map(|it| it.invoked)).unwrap_or_else(Instant::now);
            let mut found = targets(Phase::Campaign, &trace(log, client, Phase::Campaign, end));
            // A leader may renew with the request that has elected it.
            found.retain(|it| it.occurrence <= usize::from(client == A));
            found
        });
        let freeing = Vec::from_iter(removals(log).map(|it| it.sent));
        let requests = trace(log, A, Phase::Resign, Instant::now());
        let count = requests.iter().rposition(|it| freeing.contains(&it.sent)).map_or(0, |index| index + 1);
        self.resignation = targets(Phase::Resign, &requests[..count]).pop();
    }

    /// Drops the requests that are renewals of a session, and that fell into a call by chance.
    pub(super) fn forget_coincidences(&mut self, cycle: &Log) {
        let renewals: Vec<_> = self.targets.iter().filter(|it| it.phase == Phase::Renew).cloned().collect();
        let is_effective = |signature: &String| {
            let writes = cycle.traffic.changes.iter().filter(|change| change.effect != Effect::Extended);
            let exchanges = writes.filter_map(|change| Some(&cycle.traffic.exchanges[change.by?]));
            // A renewal can arrive in one piece with the release, whose effect is not its own.
            let mut exchanges = exchanges
                .filter(|it| cycle.phase(it) != Some(Phase::Release) || it.significant().count() == 1);
            exchanges.any(|exchange| exchange.significant().any(|request| request.signature == *signature))
        };
        // A renewal of several requests may share one, such as a `GET`, with a release.
        if let [renewal] = &renewals[..]
            && !is_effective(&renewal.signature)
        {
            self.targets.retain(|it| {
                matches!(it.phase, Phase::Renew | Phase::Check) || it.signature != renewal.signature
            });
        }
    }

    /// Learns from a log in which B waits while A holds the lock.
    pub(super) fn learn_waiting(&mut self, log: &Log) {
        let Some(held) = log.tenures().first().copied() else { return };
        let lapse = self.validity().filter(|_| !self.renews).map(|validity| held.granted + validity);
        let end = lapse.or(held.ended).unwrap_or_else(Instant::now);
        let end = log.calls_of(B).next().and_then(|first| first.ended()).map_or(end, |ended| ended.min(end));
        let refused = targets(Phase::Acquire, &trace(log, B, Phase::Acquire, end));
        let later = self.targets.iter().filter(|it| it.phase == Phase::Acquire).skip(1);
        self.waiting = later.filter(|it| refused.contains(it)).cloned().collect();
    }

    /// Learns from a log in which B takes over from a dead holder.
    pub(super) fn learn_takeover(&mut self, log: &Log) {
        let Some(taken) = log.tenures().into_iter().find(|tenure| tenure.client == B) else { return };
        let is_known = |new: &Target| {
            let mut known =
                self.targets.iter().filter(|it| matches!(it.phase, Phase::Acquire | Phase::Renew));
            known.any(|it| it.signature == new.signature)
        };
        let removals: Vec<_> = removals(log).filter(|it| it.client == B && it.sent < taken.granted).collect();
        let mut takeover = targets(Phase::Acquire, &removals);
        takeover.retain(|it| it.occurrence == 0 && !is_known(it));
        let end = removals.first().filter(|_| !takeover.is_empty()).map_or(log.started, |it| it.sent);
        let earlier = targets(Phase::Acquire, &trace(log, B, Phase::Acquire, end)).into_iter().rev();
        let earlier = earlier.take(TAKEOVER_STEPS).filter(|it| it.occurrence == 0 && !is_known(it));
        (self.takeover, self.before_takeover) = (takeover, earlier.collect());
    }
}

/// Returns the exchanges that have deleted or overwritten a record of A.
fn removals(log: &Log) -> impl Iterator<Item = &Exchange> {
    let removes =
        |it: &&Change| it.owner == Some(A) && matches!(it.effect, Effect::Deleted | Effect::Overwritten);
    log.traffic.changes.iter().filter(removes).filter_map(|it| Some(&log.traffic.exchanges[it.by?]))
}

/// Returns a client's exchanges of one phase, before `end`, on the node that received the most.
pub(super) fn trace(log: &Log, client: usize, phase: Phase, end: Instant) -> Vec<&Exchange> {
    let is_selected = |it: &&Exchange| it.client == client && it.sent < end && log.phase(it) == Some(phase);
    let all: Vec<_> =
        log.traffic.exchanges.iter().filter(|it| it.is_significant()).filter(is_selected).collect();
    let on = |store: usize| all.iter().copied().filter(|it| it.store == store).collect::<Vec<_>>();
    all.iter().rev().map(|exchange| on(exchange.store)).max_by_key(Vec::len).unwrap_or_default()
}

/// Returns `true` if the first request of an acquire recurs, which starts another attempt.
pub(super) fn has_second_attempt(exchanges: &[&Exchange]) -> bool {
    let mut signatures = exchanges.iter().flat_map(|it| it.significant()).map(|request| &request.signature);
    signatures.next().is_some_and(|first| signatures.any(|other| other == first))
}

/// Names every request, not only the first of each exchange. Requests that a busy machine has merged in the trace may
/// arrive apart in an experiment, where a fault at the first would miss the others.
fn targets(phase: Phase, exchanges: &[&Exchange]) -> Vec<Target> {
    let (mut targets, mut earlier) = (Vec::new(), Vec::new());
    for exchange in exchanges {
        for Request { signature, access, .. } in exchange.significant() {
            // Whether a pool tests its connection during a call depends on timing.
            let is_incidental = *access == Access::Ping && matches!(phase, Phase::Acquire | Phase::Release);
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
