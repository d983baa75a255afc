//! The experiments on a leader election.

use fencepost_scenarios::audit::Check;

use super::request;
use crate::audit::profile::{Profile, Target};
use crate::tap::Interference;

/// A's role before the fault. B has the other one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::audit) enum Role {
    Leader,
    Follower,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::audit) enum ElectionFault {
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
    /// A partition that begins after this many tenths of a lease. Every other one ends with a reset of A's connections.
    Partition(u32),
    /// The response to this request takes half a lease, and no later request of A arrives.
    SlowResponse(Target),
    Lose(Target, Interference),
    Restart,
    FlushScripts,
}

pub(super) fn plan(profile: &Profile) -> Vec<(Role, ElectionFault)> {
    use Role::{Follower, Leader};
    let mut plan =
        vec![(Leader, ElectionFault::Pause), (Follower, ElectionFault::Pause), (Leader, ElectionFault::Kill)];
    plan.extend([(Leader, ElectionFault::Withdrawal), (Follower, ElectionFault::Return)]);
    if profile.server.is_none() {
        return plan;
    }
    plan.push((Leader, ElectionFault::Restart));
    if profile.uses_redis() {
        plan.extend([(Leader, ElectionFault::FlushScripts), (Leader, ElectionFault::Eviction)]);
    }
    plan.extend(profile.resignation.clone().map(|it| (Leader, ElectionFault::LateResignation(it))));
    plan.extend(profile.targets.last().map(|it| (Leader, ElectionFault::ResignationInFlight(it.clone()))));
    for (role, targets) in [(Leader, &profile.targets), (Follower, &profile.waiting)] {
        // Whether a leader stops in time can depend on the point at which the partition meets its timers.
        plan.extend(
            (0..if role == Leader { 6 } else { 2 }).map(|tenths| (role, ElectionFault::Partition(tenths))),
        );
        for loss in [Interference::LoseRequest, Interference::LoseResponse] {
            plan.extend(targets.iter().map(|it| (role, ElectionFault::Lose(it.clone(), loss))));
        }
    }
    plan.extend(profile.targets.iter().map(|it| (Leader, ElectionFault::SlowResponse(it.clone()))));
    plan.extend(profile.targets.iter().skip(1).map(|it| (Leader, ElectionFault::Race(it.clone()))));
    plan
}

impl ElectionFault {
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
