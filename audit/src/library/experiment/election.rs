//! The faults that a leader election suffers, and the plan that selects them.
//!
//! An election's adapter has no acquire or release. It campaigns, resigns, and reports when it starts or
//! stops leading. `Experiment::plan` uses this list instead of a lock's, and `script::election` has the
//! steps.

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::tap::Interference;

use super::request;
use crate::library::profile::{Profile, Target};

/// The number of partitions of a leader, each a tenth of a lease later than the one before. Whether a leader
/// stops in time can depend on the point at which the partition meets its timers.
const LEADER_PARTITIONS: u32 = 6;
/// The number of partitions of a follower: one that ends without a reset of its connections, and one with.
const FOLLOWER_PARTITIONS: u32 = 2;

/// A's role before the fault. B has the other one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Leader,
    Follower,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ElectionFault {
    None,
    /// B campaigns while this request of A is briefly delayed.
    Race(Target),
    /// B resigns while it waits between A and a third candidate.
    Withdrawal,
    /// A resigns and campaigns again, as a follower.
    Return,
    /// This request of A's resignation arrives after B has been elected, and A then campaigns again.
    LateResignation(Target),
    /// A resigns while the response to this request, its latest renewal, is briefly delayed.
    ResignationInFlight(Target),
    /// Redis loses its keys, and B is the first to notice.
    Eviction,
    Kill,
    Pause,
    /// A partition that begins after this many tenths of a lease. Every other one ends with a reset of A's
    /// connections.
    Partition(u32),
    /// The response to this request takes half a lease, and no later request of A arrives.
    SlowResponse(Target),
    Lose(Target, Interference),
    Restart,
    FlushScripts,
}

/// Returns the faults that can be injected into this candidate, each with A's role.
pub(super) fn plan(profile: &Profile) -> Vec<(Role, ElectionFault)> {
    use Role::{Follower, Leader};
    let mut plan =
        vec![(Leader, ElectionFault::Pause), (Follower, ElectionFault::Pause), (Leader, ElectionFault::Kill)];
    plan.extend([(Leader, ElectionFault::Withdrawal), (Follower, ElectionFault::Return)]);
    // The other faults need the audit's own servers and proxies.
    if profile.server.is_none() {
        return plan;
    }
    plan.push((Leader, ElectionFault::Restart));
    if profile.uses_redis() {
        plan.extend([(Leader, ElectionFault::FlushScripts), (Leader, ElectionFault::Eviction)]);
    }
    plan.extend(profile.resignation.clone().map(|target| (Leader, ElectionFault::LateResignation(target))));
    plan.extend(
        profile.targets.last().map(|target| (Leader, ElectionFault::ResignationInFlight(target.clone()))),
    );
    for (role, targets) in [(Leader, &profile.targets), (Follower, &profile.waiting)] {
        let partitions = if role == Role::Leader { LEADER_PARTITIONS } else { FOLLOWER_PARTITIONS };
        plan.extend((0..partitions).map(|tenths| (role, ElectionFault::Partition(tenths))));
        for loss in [Interference::LoseRequest, Interference::LoseResponse] {
            plan.extend(targets.iter().map(|target| (role, ElectionFault::Lose(target.clone(), loss))));
        }
    }
    plan.extend(profile.targets.iter().map(|target| (Leader, ElectionFault::SlowResponse(target.clone()))));
    // A race needs an earlier request, such as a read, whose result B's campaign can make stale.
    plan.extend(profile.targets.iter().skip(1).map(|target| (Leader, ElectionFault::Race(target.clone()))));
    plan
}

impl ElectionFault {
    /// Returns the check that cannot pass unless this experiment reaches its goal.
    pub(super) fn check(&self, role: Role) -> Check {
        match self {
            Self::None
            | Self::Race(_)
            | Self::Withdrawal
            | Self::Return
            | Self::LateResignation(_)
            | Self::ResignationInFlight(_) => Check::OneLeader,
            Self::Eviction => Check::StepDown,
            Self::Kill => Check::Succession,
            Self::Partition(_) | Self::SlowResponse(_) if role == Role::Leader => Check::StepDown,
            _ => Check::Rejoin,
        }
    }

    /// Describes the fault in a clause that follows "when".
    pub(super) fn condition(&self, role: Role) -> String {
        let victim = if role == Role::Leader { "the leader A" } else { "the follower A" };
        match self {
            Self::None => "there is no fault".to_owned(),
            Self::Race(_) => "both candidates campaign at once".to_owned(),
            Self::Withdrawal => "one of two followers resigns".to_owned(),
            Self::Return => format!("{victim} resigns and campaigns again"),
            Self::LateResignation(_) => "a request of A's resignation is delayed".to_owned(),
            Self::ResignationInFlight(_) => "A resigns while a response is in flight".to_owned(),
            Self::Eviction => "the server evicts the leader's key".to_owned(),
            Self::Kill => format!("{victim} is killed"),
            Self::Pause => format!("{victim} is paused beyond its lease"),
            Self::Partition(_) => format!("{victim} is partitioned beyond its lease"),
            Self::SlowResponse(_) => format!("{victim} gets a slow response and is then partitioned"),
            Self::Lose(target, loss) => format!("{} is lost", request(target, *loss)),
            Self::Restart => "the server restarts".to_owned(),
            Self::FlushScripts => "the server's script cache is flushed".to_owned(),
        }
    }
}
