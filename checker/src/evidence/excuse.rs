//! Decides whether a fault excuses a holder that outlived its lease.
//!
//! An excuse must account for the whole *overrun*. The overrun starts at the deadline or when the worker
//! learns that it lost the lock, whichever is first, and ends with the request or the end of the belief. Each
//! `by_*` method tests one excuse and returns the violated assumption, or `None` if the excuse does not
//! apply.

use crate::evidence::faults::{Interval, OPEN};
use crate::evidence::grants::{Grant, GrantSnapshot};
use crate::evidence::holder::Holder;
use crate::evidence::holding::{Holding, LatePass};
use crate::evidence::moment::Moment;
use crate::finding::Assumption;
use crate::history::{CheckDepth, EndCause};

/// The period by which a holder outlived its lease.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Overrun<'a> {
    pub(crate) grant: &'a Grant,
    /// The state of the grant at the time.
    pub(crate) then: GrantSnapshot,
    pub(crate) holding: &'a Holding,
    pub(crate) holder: Holder<'a>,
    /// The time at which the holder should have stopped.
    pub(crate) from_ns: u64,
    /// The time of the request, or the end of the belief.
    pub(crate) to_ns: u64,
}

impl Overrun<'_> {
    fn length_ns(&self) -> u64 {
        self.to_ns.saturating_sub(self.from_ns)
    }

    /// Returns the start of the lease: the send time of the last acknowledged acquire or renewal.
    fn since_ns(&self) -> u64 {
        let sent_ns = self.then.sent_ns;
        sent_ns.or(self.holding.believed_from.map(|believed| believed.time_ns)).unwrap_or(0)
    }

    /// Excuses a holder that was paused for at least the overrun, and would otherwise have finished in time.
    pub(crate) fn by_pause(&self) -> Option<Assumption> {
        self.is_accounted_for(&[]).then_some(Assumption::BoundedPause)
    }

    /// Returns `true` if the holder's pauses and `flights` since the start of the lease add up to the overrun.
    fn is_accounted_for(&self, flights: &[Interval]) -> bool {
        let Holder { node, faults, .. } = self.holder;
        faults.stalled_ns(node, self.since_ns(), self.to_ns, flights) >= self.length_ns()
    }

    /// Excuses a deadline timer that fired late because its process was paused, its clock fell behind, or it
    /// started late.
    pub(crate) fn of_timer(&self) -> Option<Assumption> {
        self.by_pause_at_the_deadline()
            .or_else(|| self.by_late_timer())
            .or_else(|| self.by_postponed_renewal())
    }

    /// Excuses a timer that starts with the first failing renewal, as client-go's does, if a fault postponed that
    /// renewal or the timer itself. The renewal is due one period after the previous *response*, so such a timer is
    /// always late by that round trip as well.
    fn by_postponed_renewal(&self) -> Option<Assumption> {
        let Overrun { grant, holder, .. } = *self;
        let Holder { node, faults, .. } = holder;
        let (since_ns, sent_ns) = (self.since_ns(), grant.renewals.first()?.sent_ns);
        let postponed_ns = sent_ns.checked_sub(since_ns.saturating_add(holder.renew_every_ns?))?;
        // The timer is due that much after the deadline. Only a pause excuses any time beyond that.
        let due_ns = self.from_ns.saturating_add(postponed_ns).min(self.to_ns);
        let overdue_ns = self.to_ns - due_ns;
        if self.then.deadline_ns != Some(self.from_ns)
            || faults.stalled_ns(node, due_ns, self.to_ns, &[]) < overdue_ns
        {
            return None;
        }
        let response = Interval { from_ns: since_ns, to_ns: grant.extended_at_ns };
        let paused_ns = faults.stalled_ns(node, since_ns, sent_ns, &[]) + overdue_ns;
        let stalled_ns = faults.stalled_ns(node, since_ns, sent_ns, &[response]) + overdue_ns;
        if stalled_ns < self.length_ns() {
            None
        } else if paused_ns < self.length_ns()
            && holder.was_service_disrupted(&grant.servers, since_ns, response.to_ns)
        {
            Some(Assumption::BoundedDelay)
        } else {
            // A brief pause does not excuse a client that counts its lease from a slow response.
            (paused_ns > stalled_ns / 2).then_some(Assumption::BoundedPause)
        }
    }

    /// Returns `true` if a deadline timer was late by no more than the round trip of the last acquire or renewal, as
    /// one that starts with the response always is, and by what its clock has lost.
    pub(crate) fn is_round_trip_of_timer(&self) -> bool {
        let response = Interval { from_ns: self.since_ns(), to_ns: self.grant.extended_at_ns };
        let Holder { node, faults, check, .. } = self.holder;
        let stalled_ns = faults.stalled_ns(node, self.since_ns(), self.to_ns, &[response]);
        let rest_ns = self.length_ns().saturating_sub(stalled_ns);
        check == CheckDepth::Timer
            && self.grant.deadline_ns == Some(self.from_ns)
            && (rest_ns <= ROUNDING_NS || faults.fell_behind(node, rest_ns, self.since_ns(), self.to_ns))
    }

    /// Excuses a holder whose clock fell behind by at least the overrun, delaying its timers.
    fn by_late_timer(&self) -> Option<Assumption> {
        let Holder { node, faults, .. } = self.holder;
        let is_late = faults.fell_behind(node, self.length_ns(), self.since_ns(), self.to_ns);
        is_late.then_some(Assumption::ClockDoesNotJump)
    }

    /// Excuses a holder whose renewals were scheduled on a clock that fell behind.
    fn by_late_renewal(&self) -> Option<Assumption> {
        self.holder.renew_every_ns.and_then(|_| self.by_late_timer())
    }

    /// Excuses a holder whose pauses cover the overrun, if one of them spans its start.
    fn by_pause_at_the_deadline(&self) -> Option<Assumption> {
        let Holder { node, faults, .. } = self.holder;
        self.by_pause().filter(|_| faults.was_paused_at(node, self.from_ns))
    }

    /// Excuses a holder whose renewals a fault lost or delayed, if they would have covered the overrun.
    pub(crate) fn by_lost_renewal(&self) -> Option<Assumption> {
        let every_ns = self.holder.renew_every_ns.filter(|&every_ns| every_ns > 0)?;
        let lease_ns = self.grant.lease_ns;
        // The deadline that the holder would have had if the disrupted requests had succeeded.
        let mut covered_ns = self.then.deadline_ns?;
        for request in self.disrupted_requests(every_ns) {
            // A request sent after that deadline could not have saved the lease.
            if covered_ns <= request.from_ns {
                continue;
            }
            covered_ns = covered_ns.max(request.from_ns.saturating_add(lease_ns));
            // Waiting for a response postpones the next renewal, possibly beyond the lease.
            if every_ns < lease_ns {
                let period_ns = every_ns.saturating_add(every_ns / TIMER_SLACK_DIVISOR);
                covered_ns = covered_ns.max(request.to_ns.saturating_add(period_ns));
            }
            if self.to_ns <= covered_ns {
                return Some(Assumption::BoundedDelay);
            }
        }
        None
    }

    /// Returns the holder's waits for the requests that a fault may have lost or delayed, oldest first.
    fn disrupted_requests(&self, every_ns: u64) -> impl Iterator<Item = Interval> {
        let Overrun { grant, holder, .. } = *self;
        // A fault that has ended still counts: retransmissions, reconnections and elections outlast it.
        let is_disrupted = move |wait: &Interval| self.were_renewals_disrupted(wait.to_ns);
        let acknowledged = grant.sent_ns.map(|from_ns| Interval { from_ns, to_ns: grant.extended_at_ns });
        let postponed_the_next =
            move |wait: &Interval| Some(wait.to_ns.saturating_add(every_ns)) > self.then.deadline_ns;
        let unacknowledged = grant.renewals.iter().filter_map(move |renewal| {
            let wait =
                Interval { from_ns: renewal.sent_ns, to_ns: renewal.given_up_ns.unwrap_or(self.to_ns) };
            (holder.faults.was_held(renewal.op) || is_disrupted(&wait)).then_some(wait)
        });
        // If no renewals are recorded, only those that were certain to fail count.
        let scheduled = (1..=MAX_SCHEDULED_RENEWALS)
            .map(move |n| self.since_ns().saturating_add(every_ns.saturating_mul(n)))
            .take_while(move |&due_ns| grant.renewals.is_empty() && self.cannot_reach_the_server(due_ns))
            .map(|due_ns| Interval { from_ns: due_ns, to_ns: due_ns });
        acknowledged
            .filter(postponed_the_next)
            .filter(is_disrupted)
            .into_iter()
            .chain(unacknowledged)
            .chain(scheduled)
    }

    /// Returns `true` if a fault could have held up a renewal between the start of the lease and `until_ns`.
    fn were_renewals_disrupted(&self, until_ns: u64) -> bool {
        // A service can stay slow long after a fault, as a new primary does while it waits for a replica.
        // So any earlier fault counts if the last response came too late for even a frequent renewal to follow in time.
        let short_period_ns =
            self.holder.renew_every_ns.filter(|every_ns| *every_ns < self.grant.lease_ns / 2);
        let next_ns = short_period_ns.map(|every_ns| self.grant.extended_at_ns.saturating_add(every_ns));
        let is_still_slow =
            next_ns.zip(self.grant.deadline_ns).is_some_and(|(next, deadline)| next > deadline);
        let from_ns = if is_still_slow { 0 } else { self.since_ns() };
        // A primary that is demoted long after a fault drops its grants and its connections together. A renewal that
        // reports the loss has arrived.
        let was_dropped = matches!(self.grant.ended, Some((at, EndCause::Forgotten)) if at.time_ns <= until_ns)
            && self.holding.learnt.is_none_or(|(learnt, _)| until_ns < learnt.time_ns);
        self.holder.was_service_disrupted(&self.grant.servers, from_ns, until_ns)
            || self.grant.blocked_ns >= Some(self.since_ns())
            || was_dropped
    }

    fn cannot_reach_the_server(&self, at_ns: u64) -> bool {
        let Holder { node, faults, .. } = self.holder;
        self.grant.servers.iter().any(|&server| faults.was_unreachable(node, server, at_ns, at_ns))
    }

    /// Excuses a holder that lost its lease to a fault and was still trying to renew it after the deadline.
    /// From then on no renewal can succeed, and the holder's next duty is the check before its write.
    fn by_lost_lease(&self) -> Option<Assumption> {
        let Overrun { grant, holder, .. } = *self;
        holder.renew_every_ns.filter(|every_ns| (1..grant.lease_ns).contains(every_ns))?;
        let deadline_ns = self.then.deadline_ns.filter(|&deadline_ns| deadline_ns <= self.from_ns)?;
        let late_renewal =
            grant.renewals.iter().find(|renewal| renewal.given_up_ns.is_none_or(|ns| deadline_ns <= ns));
        // Without the records of the renewals and of the service, nothing shows that the holder stopped trying.
        if late_renewal.is_none() && !(grant.renewals.is_empty() && grant.servers.is_empty()) {
            return None;
        }
        // If that renewal was only sent after the deadline, the time until then needs an excuse.
        let sent_late = late_renewal.filter(|renewal| deadline_ns < renewal.sent_ns);
        let until_sent = sent_late.map(|renewal| Overrun { to_ns: renewal.sent_ns, ..*self });
        let is_paused = holder.faults.was_paused_at(holder.node, deadline_ns);
        let is_disrupted = self.were_renewals_disrupted(deadline_ns)
            || grant
                .renewals
                .iter()
                .any(|renewal| renewal.sent_ns < deadline_ns && holder.faults.was_held(renewal.op));
        is_paused
            .then_some(Assumption::BoundedPause)
            .or_else(|| until_sent?.by_late_timer())
            .or_else(|| until_sent?.by_pause())
            .or(is_disrupted.then_some(Assumption::BoundedDelay))
    }

    /// Excuses a holder whose acquire completed after the deadline, or was delayed by a fault for at least the
    /// overrun, provided that no check was due yet.
    fn by_late_response(&self) -> Option<Assumption> {
        let Overrun { grant, holder, .. } = *self;
        let wait = Interval { from_ns: self.since_ns(), to_ns: self.holding.believed_from?.time_ns };
        // A service that has just come back can still be slow, for example while a replica reconnects.
        let recently_ns = wait.from_ns.saturating_sub(grant.lease_ns);
        let was_delayed = grant.acquire.is_some_and(|op| holder.faults.was_held(op))
            || holder.was_service_disrupted(&grant.servers, recently_ns, wait.to_ns);
        let was_late =
            self.then.deadline_ns? <= wait.to_ns || (was_delayed && self.is_accounted_for(&[wait]));
        let has_checked = self.holding.checked_at.is_some_and(|at| at.time_ns < self.to_ns);
        (was_late && !self.holding.has_written && !has_checked).then_some(Assumption::BoundedDelay)
    }

    /// Returns `true` if the holder spent the whole overrun paused, or waiting for its acquire or another response.
    fn has_only_waited(&self) -> bool {
        let acquire =
            self.holding.believed_from.map(|at| Interval { from_ns: self.since_ns(), to_ns: at.time_ns });
        self.is_accounted_for(&Vec::from_iter(self.flights().into_iter().chain(acquire)))
    }

    /// Excuses a holder whose in-flight requests and pauses together cover the overrun.
    fn by_flight(&self) -> Option<Assumption> {
        let flights = self.flights();
        (!flights.is_empty() && self.is_accounted_for(&flights)).then_some(Assumption::BoundedDelay)
    }

    /// Returns the intervals in which the holder's requests were in flight.
    fn flights(&self) -> Vec<Interval> {
        let Holder { node, faults, .. } = self.holder;
        self.holding
            .flights
            .iter()
            .filter(|flight| {
                let Interval { from_ns, to_ns } = flight.interval;
                !flight.needs_fault
                    || faults.was_held(flight.op)
                    || faults.had_faulty_link(node, from_ns, to_ns.min(self.to_ns))
            })
            .map(|flight| flight.interval)
            .filter(|interval| interval.to_ns == OPEN || interval.from_ns < interval.to_ns)
            .collect()
    }

    /// Returns the excuse for still believing when the overlap began, if any.
    ///
    /// The excuses depend on how the holder checks its lease. One that checks before each write may go on believing
    /// until its next check, so it has the most. The first excuse that applies names the assumption.
    pub(crate) fn of_belief(&self, overlap_start: Moment) -> Option<Assumption> {
        let excuse = match self.holder.check {
            CheckDepth::None => self.by_pause_at_the_deadline().or_else(|| self.by_checked_flight()),
            CheckDepth::Timer => self
                .of_timer()
                .or_else(|| self.by_checked_flight())
                .or_else(|| self.by_disrupted_flight())
                .or_else(|| self.by_last_flight())
                .or_else(|| self.by_late_response().filter(|_| self.has_only_waited())),
            CheckDepth::BeforeWrite => self
                .by_pause()
                .or_else(|| self.by_excused_act(overlap_start))
                .or_else(|| self.by_clock())
                .or_else(|| self.by_late_renewal())
                .or_else(|| self.by_flight())
                .or_else(|| self.by_lost_renewal())
                .or_else(|| self.by_late_response())
                .or_else(|| self.by_lost_lease()),
        };
        // The renewal that ends an overrun also erases the record of those that failed.
        excuse.or(self.holding.lapse_excuse.filter(|_| self.to_ns <= self.grant.lapsed_until_ns))
    }

    /// Excuses a holder whose check passed only because of a clock error.
    fn by_clock(&self) -> Option<Assumption> {
        (self.holding.late_pass == Some(LatePass::Clock)).then_some(Assumption::ClockDoesNotJump)
    }

    /// Extends the excuse for a late request to the accompanying belief. It also covers the worker's
    /// subsequent work, if all of that would otherwise have finished before the overlap began.
    fn by_excused_act(&self, overlap_start: Moment) -> Option<Assumption> {
        let assumption = self.holding.first_excuse?;
        let Holder { node, faults, .. } = self.holder;
        let stalled_ns = faults.stalled_ns(node, self.since_ns(), self.to_ns, &self.flights());
        let would_have_been_done = self.to_ns - stalled_ns <= overlap_start.time_ns;
        (would_have_been_done || self.by_flight().is_some()).then_some(assumption)
    }

    /// Excuses the in-flight time of a worker with a deadline timer, if a fault may have delayed the response.
    fn by_disrupted_flight(&self) -> Option<Assumption> {
        let Holder { node, faults, .. } = self.holder;
        self.by_flight().filter(|_| {
            faults.was_service_disrupted(node, |other| other != node, self.since_ns(), self.to_ns)
        })
    }

    /// Excuses a worker with a deadline timer that stopped with the response to a request which it had sent before the
    /// timer could fire. No timer can call that request back.
    fn by_last_flight(&self) -> Option<Assumption> {
        self.flights().into_iter().filter(|flight| self.to_ns <= flight.to_ns).find_map(|flight| {
            let is_in_time = flight.from_ns < self.from_ns;
            let until_sent = Overrun { to_ns: flight.from_ns.min(self.to_ns), ..*self };
            is_in_time.then_some(Assumption::BoundedDelay).or_else(|| until_sent.of_timer())
        })
    }

    /// Excuses the in-flight time of a worker that does not check before every write, but only after a passed
    /// check.
    fn by_checked_flight(&self) -> Option<Assumption> {
        self.holding.last_check?;
        self.by_flight()
    }
}

/// Maximum number of scheduled renewals to examine.
const MAX_SCHEDULED_RENEWALS: u64 = 1_000;

/// The tolerated lateness of a renewal timer, as a divisor of its period.
const TIMER_SLACK_DIVISOR: u64 = 100;

/// The error of converting a few readings of a drifting clock to true time.
const ROUNDING_NS: u64 = 10;
