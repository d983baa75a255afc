//! The list of experiments, and the plan that selects them for a client.
//!
//! `Experiment::plan` crosses the requests in the client's [`Profile`] with the faults. The `DEL` of a
//! release, for example, gives these experiments:
//!
//! ```text
//! Hold, HoldRequest    the DEL arrives while B holds the lock, or after B has released it
//! Hold, HoldResponse   its response arrives after B has acquired the lock
//! HoldAndReset         it is delayed until B holds the lock, and A's connections are then reset
//! Lose                 the connection closes before the DEL, or before its response
//! Kill                 A is killed once the server has run it
//! ```
//!
//! `script` has the steps of each experiment. This module also names the check that each one is meant to
//! decide, and words its fault for the report.

mod election;
mod usage;

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::server::Kind;
use fencepost_servers::tap::Interference;

use super::log::{CLIENTS, Phase};
use super::profile::{Profile, Target};
pub(super) use election::{ElectionFault, Role};
pub(super) use usage::Usage;

/// The smallest number of Redlock's five servers that make a majority.
const MAJORITY: usize = 3;
/// The largest number of Redlock's five servers that a client must be able to do without.
pub(super) const MINORITY: usize = 2;

/// A scenario with at most one fault. A suffers the fault, and B is its rival.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Experiment {
    /// The clients pass the lock back and forth without a fault.
    Cycle,
    /// A keeps the lock beyond its lease while B waits.
    Overstay,
    /// A keeps the lock for longer than one renewal can last, and is then killed.
    LongHold,
    /// A extends its lock by hand while B waits.
    Extension,
    /// The records with this pattern are removed while A holds the lock, to see whether they are part of it.
    Removal(String),
    /// A extends its lock by hand after B has taken it.
    LateExtension(Rival),
    /// A releases the lock while a request or response of its renewal is delayed.
    ReleaseInRenewal { target: Target, delay: Interference, acquires_again: bool },
    /// The clients use several threads, lock names or waiters.
    Usage(Usage),
    /// A is a candidate of a leader election, and suffers this fault in this role.
    Election(Role, ElectionFault),
    /// A is killed while it holds the lock or, with a target, once the server has run that request.
    Kill(Option<Target>),
    /// A's connection closes at a request.
    Lose(Target, Interference),
    /// The servers respond to the writes of this phase with errors.
    Refusal(Phase),
    /// B takes the lock while A is paused or cannot reach the servers.
    Outage(Outage, Rival),
    /// A waits for B's lock and is paused or, with a target, delayed at that request. B releases the lock and
    /// acquires it again.
    StaleWaiter(Option<Target>),
    /// A is killed while it waits for B's lock.
    DeadWaiter,
    /// Successive grants reach different majorities of five servers.
    RotatingMajority,
    /// The servers restart while no client holds the lock, so that none has a loss to recover from.
    IdleRestart,
    /// The servers forget their scripts before each call.
    FlushScripts,
    /// The lock is unused for so long that every key with an expiry is gone.
    Idle,
    /// A tries to acquire the lock while this many of five servers are down.
    ServersDown(usize),
}

/// The fault that keeps A from the servers for longer than its lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Outage {
    Pause,
    Partition,
    /// A still reaches two of five servers.
    PartialPartition,
    Restart,
    /// A partition that begins at a request or at its response.
    Hold(Target, Interference),
    /// A partition that begins at a request, and ends with a reset of A's connections. It takes a client
    /// without a timeout down its error path while B holds the lock.
    HoldAndReset(Target),
    /// A partition that begins at a request with which A takes over from a dead holder.
    HoldTakeover(Target),
    /// A pause just before a request. Unlike a stalled link, it lets the call go on without a timeout.
    PauseBefore(Target),
    /// A pause just before a request that leads up to a takeover from a dead holder.
    PauseTakeover(Target),
}

impl Outage {
    pub(super) fn is_pause(&self) -> bool {
        matches!(self, Self::Pause | Self::PauseBefore(_) | Self::PauseTakeover(_))
    }
}

/// B's state when A's outage ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rival {
    /// B holds the lock, so a stale request of A can damage B's lock.
    Holds,
    /// The lock is free again, so a stale renewal of A can retake it unnoticed.
    HasReleased,
}

impl Experiment {
    /// A restart that also takes the lock from A.
    pub(super) const HELD_RESTART: Self = Self::Outage(Outage::Restart, Rival::Holds);

    /// The election without a fault, from which a candidate's requests are traced.
    pub(super) const CALM_ELECTION: Self = Self::Election(Role::Leader, ElectionFault::None);

    /// Returns the experiments that follow the traces, the slowest first.
    pub(super) fn plan(profile: &Profile) -> Vec<Self> {
        use Interference::*;
        if profile.adapter.is_election {
            return election::plan(profile)
                .into_iter()
                .map(|(role, fault)| Self::Election(role, fault))
                .collect();
        }
        let mut plan =
            Vec::from([Rival::Holds, Rival::HasReleased].map(|rival| Self::Outage(Outage::Pause, rival)));
        plan.extend(Usage::plan(profile).map(Self::Usage));
        plan.extend(profile.renews.then_some(Self::LongHold));
        if profile.extends() {
            plan.extend([Rival::Holds, Rival::HasReleased].map(Self::LateExtension));
        }
        // The other faults need the audit's own servers and proxies.
        let Some(kind) = profile.server else { return plan };
        plan.extend([Self::HELD_RESTART, Self::IdleRestart, Self::Outage(Outage::Partition, Rival::Holds)]);
        plan.extend(
            profile
                .takeover
                .iter()
                .map(|target| Self::Outage(Outage::HoldTakeover(target.clone()), Rival::Holds)),
        );
        // A pause between two requests of one phase exposes a check that is not atomic with its write, such
        // as a `GET` and then a `DEL`. A stalled link would end that call with a timeout instead.
        let consecutive = profile
            .targets
            .windows(2)
            .filter(|pair| pair[0].phase == pair[1].phase && pair[1].phase != Phase::Check);
        let pauses = consecutive.map(|pair| Outage::PauseBefore(pair[1].clone()));
        for pause in pauses.chain(profile.before_takeover.iter().cloned().map(Outage::PauseTakeover)) {
            let may_retake = matches!(&pause, Outage::PauseBefore(target) if target.phase.maintains());
            plan.extend(may_retake.then(|| Self::Outage(pause.clone(), Rival::HasReleased)));
            plan.push(Self::Outage(pause, Rival::Holds));
        }
        for target in profile.targets.iter().filter(|target| target.phase == Phase::Renew && profile.renews) {
            for delay in [DelayRequest, DelayResponse] {
                let race =
                    |acquires_again| Self::ReleaseInRenewal { target: target.clone(), delay, acquires_again };
                plan.extend([false, true].map(race));
            }
        }
        let refused =
            [Phase::Acquire, Phase::Release].into_iter().chain(profile.renews.then_some(Phase::Renew));
        plan.extend(
            refused.filter(|_| profile.uses_redis() && profile.is_release_effective).map(Self::Refusal),
        );
        plan.push(Self::StaleWaiter(None));
        plan.extend(profile.waiting.iter().map(|target| Self::StaleWaiter(Some(target.clone()))));
        plan.extend((kind == Kind::Redlock && profile.has_tokens).then_some(Self::RotatingMajority));
        plan.extend(profile.uses_redis().then_some(Self::FlushScripts));
        plan.extend((profile.uses_redis() && profile.has_tokens).then_some(Self::Idle));
        plan.extend((kind == Kind::Redlock).then_some(Self::Outage(Outage::PartialPartition, Rival::Holds)));
        let targets = || profile.targets.iter().filter(|target| target.phase != Phase::Check).cloned();
        for (hold, rival) in
            [(HoldRequest, Rival::Holds), (HoldRequest, Rival::HasReleased), (HoldResponse, Rival::Holds)]
        {
            plan.extend(targets().map(|target| Self::Outage(Outage::Hold(target, hold), rival)));
        }
        plan.extend(targets().map(|target| Self::Outage(Outage::HoldAndReset(target), Rival::Holds)));
        for loss in [LoseRequest, LoseResponse] {
            plan.extend(targets().map(|target| Self::Lose(target, loss)));
        }
        // These cost an adapter process, whose successor would have to start.
        plan.extend(targets().map(|target| Self::Kill(Some(target))));
        plan.extend(profile.is_release_effective.then_some(Self::DeadWaiter));
        plan.extend(
            [MINORITY, MAJORITY].map(Self::ServersDown).into_iter().filter(|_| kind == Kind::Redlock),
        );
        plan
    }

    /// Returns `true` for the traces without a fault. A client that crashes or hangs in one cannot be
    /// audited.
    pub(super) fn is_fault_free(&self) -> bool {
        matches!(
            self,
            Self::Cycle | Self::Overstay | Self::Extension | Self::Election(_, ElectionFault::None)
        )
    }

    /// Returns the number of clients to set up.
    pub(super) fn clients(&self) -> usize {
        match self {
            Self::Usage(Usage::WaitingClients) => CLIENTS.len(),
            Self::Election(_, ElectionFault::Withdrawal) => 3,
            _ => 2,
        }
    }

    /// Returns the check that cannot pass unless this experiment reaches its goal.
    pub(super) fn main_check(&self) -> Check {
        match self {
            Self::Cycle => Check::Release,
            Self::Overstay | Self::StaleWaiter(_) => Check::Exclusion,
            Self::LongHold | Self::Extension | Self::ReleaseInRenewal { acquires_again: true, .. } => {
                Check::Renewal
            }
            Self::Removal(_) => Check::AcquireOwner,
            Self::LateExtension(_) => Check::LossReported,
            Self::ReleaseInRenewal { .. } => Check::RenewalStops,
            Self::Usage(usage) => usage.check(),
            Self::Election(role, fault) => fault.check(*role),
            Self::Kill(_) | Self::DeadWaiter => Check::Expiry,
            Self::Lose(..)
            | Self::Refusal(_)
            | Self::Outage(Outage::Pause | Outage::Partition | Outage::PartialPartition, _) => {
                Check::Recovery
            }
            Self::Outage(Outage::Restart, _) | Self::IdleRestart => Check::Restart,
            Self::Outage(
                Outage::Hold(target, _)
                | Outage::HoldAndReset(target)
                | Outage::HoldTakeover(target)
                | Outage::PauseBefore(target)
                | Outage::PauseTakeover(target),
                _,
            ) => owner_check(target.phase),
            Self::Idle | Self::RotatingMajority => Check::TokenOrder,
            Self::FlushScripts => Check::ScriptFlush,
            Self::ServersDown(..MAJORITY) => Check::MinorityDown,
            Self::ServersDown(_) => Check::Quorum,
        }
    }

    /// Returns the check that fails if a client no longer works after this experiment's fault.
    pub(super) fn recovery_check(&self) -> Check {
        match self.main_check() {
            _ if matches!(self, Self::Election(..)) => Check::Rejoin,
            check @ (Check::Restart | Check::ScriptFlush) => check,
            _ => Check::Recovery,
        }
    }

    /// Describes the fault in a clause that follows "when".
    pub(super) fn condition(&self) -> String {
        match self {
            Self::Cycle | Self::Overstay | Self::Extension => "there is no fault".to_owned(),
            Self::LongHold => "A holds the lock for over two leases".to_owned(),
            Self::DeadWaiter => "A is killed while it waits for the lock".to_owned(),
            Self::Removal(record) => format!("the record {record} is removed"),
            Self::LateExtension(_) => "A extends its lock, once in time and once too late".to_owned(),
            Self::ReleaseInRenewal { target, delay, acquires_again } => {
                let again = if *acquires_again { " and acquires it again" } else { "" };
                format!("A releases the lock{again} while {} is in flight", request(target, *delay))
            }
            Self::Usage(usage) => usage.condition().to_owned(),
            Self::Election(role, fault) => fault.condition(*role),
            Self::Outage(Outage::PauseBefore(target), _) => {
                format!("A is paused between two requests of its {}", target.phase.name())
            }
            Self::Outage(Outage::PauseTakeover(_), _) => {
                "A is paused while it takes over from a dead holder".to_owned()
            }
            Self::Kill(None) => "A is killed while it holds the lock".to_owned(),
            Self::Kill(Some(target)) => format!("A is killed during its {}", target.phase.name()),
            Self::Lose(target, fault) => format!("{} is lost", request(target, *fault)),
            Self::Refusal(phase) => format!("A's {} gets an error response", phase.name()),
            Self::Outage(Outage::Pause, _) => "A is paused beyond its lease".to_owned(),
            Self::Outage(Outage::Partition, _) => "A is partitioned beyond its lease".to_owned(),
            Self::Outage(Outage::PartialPartition, _) => "A is cut off from 3 of the 5 servers".to_owned(),
            Self::Outage(Outage::Restart, _) => "the server restarts while A holds the lock".to_owned(),
            Self::IdleRestart => "the server restarts while the lock is free".to_owned(),
            Self::Outage(Outage::Hold(target, fault), _) => format!("{} is delayed", request(target, *fault)),
            Self::Outage(Outage::HoldAndReset(target), _) => {
                format!("{} is delayed and then lost", request(target, Interference::HoldRequest))
            }
            Self::Outage(Outage::HoldTakeover(_), _) => {
                "A is delayed while it takes over from a dead holder".to_owned()
            }
            Self::StaleWaiter(None) => "A is paused while it waits for the lock".to_owned(),
            Self::StaleWaiter(Some(_)) => "a request of A is delayed while it waits for the lock".to_owned(),
            Self::RotatingMajority => "successive grants reach different majorities".to_owned(),
            Self::Idle => "the lock is unused until its keys expire".to_owned(),
            Self::FlushScripts => "the server's script cache is flushed".to_owned(),
            Self::ServersDown(count) => format!("{count} of the 5 servers are down"),
        }
    }
}

/// Names the message that a fault hits, as in "a response of A's release".
fn request(target: &Target, fault: Interference) -> String {
    format!(
        "a {} of A's {}",
        if fault.precedes_request() { "request" } else { "response" },
        target.phase.name()
    )
}

/// Returns the check that a request fails if it changes another client's lock.
pub(super) fn owner_check(phase: Phase) -> Check {
    match phase {
        Phase::Acquire => Check::AcquireOwner,
        Phase::Check | Phase::Renew | Phase::Extend => Check::RenewOwner,
        Phase::Campaign | Phase::Resign => Check::OneLeader,
        Phase::Release => Check::ReleaseOwner,
    }
}
