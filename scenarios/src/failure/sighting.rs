//! Finds a symptom in a checked history, and decides whether its timing is that of an incident.
//!
//! Suppose that a 25 min job outlasts a 10 min lease. A second run can begin from 10 to 25 min after the first, and that range
//! is the run's [`Sighting`]. It fits an incident whose runs were 12 min apart. For runs 300 ms apart it is a [`Misfit`], and
//! because no 10 min lease expires that soon, [`Timing::bound`] also rules the cause out.

use std::collections::BTreeMap;

use fencepost_checker::chronicle::{BeliefEnd, Believed, GrantFate};
use fencepost_checker::finding::FindingKind;
use fencepost_checker::history::{CeaseReason, Event, Hold};
use fencepost_checker::{Chronicle, Finding};
use fencepost_models::harness::config::RunConfig;
use fencepost_models::workload::Pace;

use crate::execution::liveness::allowance::nanos;
use crate::failure::incident::{Incident, Symptom};
use crate::verdict::Case;

/// The wait beyond a job and its interval that is still an ordinary handover, in nanoseconds.
const HANDOVER_NS: u64 = 3 * Case::HANDOVER_NS;
/// The least error of a reported time, in nanoseconds.
const SLACK_NS: u64 = 200_000_000;

/// The timings with which one run shows a symptom.
///
/// For a second holder or run, they are the times after the first at which it could have begun: a client can always come
/// later than the simulated one, for as long as the first is at work. For an outage, they are its possible lengths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sighting {
    /// The least time, in nanoseconds.
    pub from_ns: u64,
    /// The greatest, or `None` if nothing limits it.
    pub to_ns: Option<u64>,
}

/// The reason why a sighting is not the incident.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Misfit {
    /// The second holder or run needs at least this many nanoseconds.
    NeedsLonger(u64),
    /// The first job, or the outage, is over after this many nanoseconds.
    EndsSooner(u64),
    /// The outage does not end by itself.
    NeverEnds,
}

/// The way in which the timing of a cause depends on the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Timing {
    /// It does not.
    Independent,
    /// The design itself is the cause, so any timing of its runs is an ordinary one.
    Inherent,
    /// The job outlasts the lease.
    Overrun,
    /// The holder falls silent, and its lease expires.
    Silence,
    /// The holder stops running, possibly before it has logged its grant, and its lease expires.
    Pause,
    /// The holder is stopped, and its lease expires unless the shutdown releases it.
    Shutdown,
    /// The second client's mistake can come any time before its grant, so that the jobs need not be close.
    BeforeGrant,
}

impl Timing {
    /// Returns `true` if a second client gets the lock only because the first one's lease expires.
    fn needs_expiry(self) -> bool {
        matches!(self, Timing::Overrun | Timing::Silence | Timing::Pause | Timing::Shutdown)
    }

    /// Returns the bound by which the lease excludes a cause from an incident, or `None` if it does not.
    ///
    /// Runs that miss the incident's timing prove nothing, because they try only a few instants and loads. Their `misfits`
    /// can only refute a bound, as when a health check ends a grant before its lease does.
    pub fn bound(self, incident: &Incident, leeway: Leeway, misfits: &[Misfit]) -> Option<Misfit> {
        let lease_ns = leeway.bounding_lease_ns.filter(|_| !misfits.is_empty())?;
        let seen_ns = incident.apart_ns.or(incident.stuck_ns)?.unsigned_abs();
        let error_ns = reporting_error_ns(incident, seen_ns);
        match (incident.symptom, self) {
            // A lost update is dated by its writes, which can come at any time after their grants.
            (Symptom::RanTwice | Symptom::TwoHolders, Timing::Overrun | Timing::Silence) => {
                // A session's renewals can have stopped before the grant, so its lease can end at any time after that.
                let is_fresh = leeway.age_at_grant_ns == 0;
                // A run in which the lock passed on well before the lease had ended shows that the lease is no bound.
                let agrees =
                    |misfit: &Misfit| matches!(misfit, Misfit::NeedsLonger(ns) if *ns >= lease_ns / 10 * 9);
                (is_fresh && seen_ns + error_ns < lease_ns && misfits.iter().all(agrees))
                    .then_some(Misfit::NeedsLonger(lease_ns))
            }
            (Symptom::Stuck | Symptom::NeverRuns, Timing::Silence | Timing::Shutdown) => {
                let mut longest_ns = 0;
                for misfit in misfits {
                    let Misfit::EndsSooner(ns) = misfit else { return None };
                    longest_ns = longest_ns.max(*ns);
                }
                // Some services take two leases to expire one, which a few runs need not show.
                (longest_ns + leeway.expiry_ns + error_ns < seen_ns).then_some(Misfit::EndsSooner(longest_ns))
            }
            _ => None,
        }
    }
}

/// The ways in which a design's incidents can differ in their timing from a few simulated runs. All are in nanoseconds.
#[derive(Clone, Copy, Debug)]
pub struct Leeway {
    /// The time after which a silent holder loses the lock. Zero if it never does.
    pub(crate) expiry_ns: u64,
    /// The most by which a client that polls comes later than one that has just arrived.
    pub(crate) poll_ns: u64,
    /// The most of a lease that has passed at a grant. A session's lease runs from its last renewal.
    pub(crate) age_at_grant_ns: u64,
    /// The shortest lease that the team has given, if it alone decides when a silent holder's lock passes on. An assumed lease
    /// is no bound.
    pub(crate) bounding_lease_ns: Option<u64>,
}

impl Sighting {
    /// Returns each occurrence of a symptom in a simulated run. Unless `knows_work`, the first job can have had any length.
    pub fn all(symptom: Symptom, case: &Case<'_>, config: &RunConfig, knows_work: bool) -> Vec<Sighting> {
        if symptom.is_outage() {
            return outage(symptom, case, config).into_iter().collect();
        }
        let holders =
            Holders { case, config, chronicle: Chronicle::of(case.header, case.entries), knows_work };
        match symptom {
            Symptom::TwoHolders => holders.overlaps(),
            Symptom::LosesLock => holders.chronicle.grants.iter().filter_map(loss).collect(),
            Symptom::LostUpdate => holders.lost_updates(),
            _ if config.workload.pace == Pace::Scheduled => [holders.repeats(), holders.overlaps()].concat(),
            _ => holders.repeats(),
        }
    }

    /// Returns `true` if the outage is far longer than one that has ended by itself.
    pub fn is_too_long_for(self, incident: &Incident) -> bool {
        /// The time before any client wanted the lock goes unnoticed, so a team can see only the end of an outage.
        const UNNOTICED_MAX: u64 = 10;
        let seen_ns = incident.stuck_ns.filter(|_| incident.has_recovered);
        self.to_ns
            .zip(seen_ns)
            .is_some_and(|(own_ns, seen_ns)| own_ns / UNNOTICED_MAX > seen_ns.unsigned_abs())
    }

    /// Returns all timings that a cause can have, given that one of its runs had this one.
    fn widened(self, timing: Timing, incident: &Incident, leeway: Leeway) -> Sighting {
        let Leeway { expiry_ns, age_at_grant_ns, .. } = leeway;
        let is_unbounded = match incident.symptom {
            Symptom::LostUpdate => timing == Timing::BeforeGrant,
            // An interrupted job stays unfinished, whether or not its holder released the lock.
            Symptom::RanTwice => matches!(timing, Timing::BeforeGrant | Timing::Shutdown),
            _ => false,
        };
        // Something else, such as a health check, can end a grant sooner, and does not depend on renewals.
        let has_expired = timing.needs_expiry() && self.from_ns >= expiry_ns - expiry_ns / 10;
        Sighting {
            from_ns: self.from_ns.saturating_sub(if has_expired { age_at_grant_ns } else { 0 }),
            to_ns: self.to_ns.filter(|_| !is_unbounded),
        }
    }

    /// Returns why this sighting of a cause is not the incident, or `None` if it may be.
    pub fn misfit(self, timing: Timing, incident: &Incident, leeway: Leeway) -> Option<Misfit> {
        let Sighting { from_ns, to_ns } = self.widened(timing, incident, leeway);
        if incident.has_recovered && to_ns.is_none() {
            return Some(Misfit::NeverEnds);
        }
        let seen_ns = incident.apart_ns.or(incident.stuck_ns)?.unsigned_abs();
        let error_ns = reporting_error_ns(incident, seen_ns);
        match to_ns {
            _ if from_ns > seen_ns + error_ns + leeway.poll_ns => Some(Misfit::NeedsLonger(from_ns)),
            Some(to_ns) if to_ns + error_ns < seen_ns => Some(Misfit::EndsSooner(to_ns)),
            _ => None,
        }
    }
}

/// The holders of one run, among which a second holder, a second run or a lost update is sought.
struct Holders<'a> {
    case: &'a Case<'a>,
    config: &'a RunConfig,
    chronicle: Chronicle,
    /// Whether the length of a job is known, so that it limits how late a second client can come.
    knows_work: bool,
}

impl Holders<'_> {
    /// Returns the first period in which the client of a grant believed that it held the lock.
    fn belief(&self, hold: Option<Hold>) -> Option<&Believed> {
        self.chronicle.grant(hold?)?.believed.first()
    }

    /// Returns the times after `first` at which `second` could have begun: from the simulated one until the first
    /// job ends.
    fn between(&self, first: &Believed, second: &Believed) -> Sighting {
        let end_ns = first.to.map_or(self.case.analysis.end_ns, |(at, _)| at.time_ns);
        let longest_ns = nanos(*self.config.work.end() + *self.config.retry.end());
        let from_ns = first.from.time_ns.abs_diff(second.from.time_ns);
        let to_ns = self.knows_work.then(|| (end_ns - first.from.time_ns).max(longest_ns).max(from_ns));
        Sighting { from_ns, to_ns }
    }

    /// Returns a sighting for each client that began to hold a lock while the previous one still did.
    ///
    /// The checker's findings are not enough: it compares the holders of one lock, but two clients may not even use the
    /// same one.
    fn overlaps(&self) -> Vec<Sighting> {
        let mut beliefs: Vec<_> = self.chronicle.grants.iter().flat_map(|grant| &grant.believed).collect();
        beliefs.sort_by_key(|belief| belief.from.time_ns);
        let mut sightings = Vec::new();
        for (first, second) in beliefs.iter().zip(beliefs.iter().skip(1)) {
            let still_holds = first.to.is_none_or(|(at, _)| at.time_ns > second.from.time_ns);
            if still_holds && first.worker != second.worker {
                sightings.push(self.between(first, second));
            }
        }
        sightings
    }

    /// Returns a sighting for each lost update. One whose two holders are unknown can have had any timing.
    fn lost_updates(&self) -> Vec<Sighting> {
        let sighting = |finding: &Finding| match (self.belief(finding.older), self.belief(finding.newer)) {
            (Some(older), Some(newer)) => self.between(older, newer),
            _ => Sighting { from_ns: 0, to_ns: None },
        };
        self.case.analysis.findings.iter().filter(|finding| is_lost_update(finding)).map(sighting).collect()
    }

    /// Returns a sighting for each job that was started again, by another client or after the first one's death.
    fn repeats(&self) -> Vec<Sighting> {
        let config = self.config;
        let mut first_runs = BTreeMap::new();
        let mut sightings = Vec::new();
        for entry in self.case.entries {
            let Event::Begin(begin) = &entry.event else { continue };
            let Some(second) = self.belief(begin.hold) else { continue };
            let first = *first_runs.entry(begin.job).or_insert(second);
            let is_dead = matches!(first.to, Some((_, BeliefEnd::Dies)));
            // A client that tries again after an error knows that it does.
            let is_repeat = first.worker != second.worker || is_dead && first != second;
            if !is_repeat {
                continue;
            }
            let mut sighting = self.between(first, second);
            // Nothing records that a tick has run, or that a dead client had started the job, so the second run can
            // come however late.
            if config.workload.pace == Pace::Scheduled || is_dead {
                sighting.to_ns = None;
            }
            // A restart can give a process any phase, so it can come as soon as the first has let go.
            if let Some((end, _)) = first.to
                && config.has_own_phases()
                && !is_dead
            {
                let released_ns = (end.time_ns - first.from.time_ns).max(nanos(config.lock_at_least));
                sighting.from_ns = sighting.from_ns.min(released_ns);
            }
            sightings.push(sighting);
        }
        sightings
    }
}

/// Returns the error of a time that a team reports. People round, and count an outage from an earlier event.
fn reporting_error_ns(incident: &Incident, seen_ns: u64) -> u64 {
    let relative_ns = if incident.symptom.is_outage() { seen_ns / 4 } else { seen_ns / 10 };
    relative_ns + SLACK_NS
}

/// Returns the time after which a grant ended, or was given up as lost, while its holder was still at work.
fn loss(grant: &GrantFate) -> Option<Sighting> {
    let belief = grant.believed.first()?;
    let (belief_end, reason) = belief.to?;
    let ended = grant.owned.last().and_then(|owned| owned.to).map(|(at, _)| at.time_ns);
    let is_given_up = matches!(reason, BeliefEnd::Ceases(CeaseReason::Lost | CeaseReason::DeadlinePassed));
    let lost_ns = ended.filter(|ns| *ns < belief_end.time_ns).or(is_given_up.then_some(belief_end.time_ns))?;
    Some(Sighting { from_ns: lost_ns.saturating_sub(belief.from.time_ns), to_ns: None })
}

fn is_lost_update(finding: &Finding) -> bool {
    matches!(finding.kind, FindingKind::LostDebit | FindingKind::DestroyedUpdate)
}

/// Returns the longest time between two jobs that is no outage, in nanoseconds.
pub fn ordinary_wait_ns(config: &RunConfig) -> u64 {
    let usual = if config.workload.pace == Pace::Scheduled { config.tick_every } else { *config.retry.end() };
    nanos(usual + usual / 2) + HANDOVER_NS
}

/// Returns the longest time in which no job started, if that is more than the usual time between two.
fn outage(symptom: Symptom, case: &Case<'_>, config: &RunConfig) -> Option<Sighting> {
    let starts = case.entries.iter().filter(|entry| matches!(entry.event, Event::Begin(_)));
    // The wait for the first job is an outage like any other.
    let first_request = case.entries.iter().find(|entry| matches!(entry.event, Event::Invoke(_)));
    let mut starts: Vec<u64> = starts.chain(first_request).map(|entry| entry.time_ns).collect();
    starts.sort_unstable();
    let is_scheduled = config.workload.pace == Pace::Scheduled;
    let end_ns = nanos(if is_scheduled { config.tick_every * (config.jobs + 1) } else { config.limit });
    let has_work = is_scheduled
        || case.analysis.counts.jobs_finished + case.analysis.counts.jobs_unknown < config.planned_jobs();
    let tail_ns = if has_work { end_ns.saturating_sub(starts.last().copied().unwrap_or(0)) } else { 0 };
    // One client can keep working under a lock that the others never obtain.
    let is_kept =
        symptom == Symptom::Stuck && case.liveness.is_some_and(|liveness| liveness.recovery.is_stuck());
    // A run lasts twice as long as every timer needs, so an outage that fills its second half is endless.
    if is_kept || tail_ns > end_ns / 2 {
        return Some(Sighting { from_ns: 0, to_ns: None });
    }
    // Clients can also wait in vain after the others have done all jobs.
    let idle = case.liveness.filter(|_| symptom == Symptom::Stuck && case.fails_liveness());
    let idle_ns = idle.map_or(0, |liveness| liveness.longest_outage_ns());
    let longest_ns = starts.windows(2).map(|pair| pair[1] - pair[0]).chain([tail_ns, idle_ns]).max()?;
    (longest_ns > ordinary_wait_ns(config)).then_some(Sighting { from_ns: 0, to_ns: Some(longest_ns) })
}
