//! The reasons for which a check does not apply to a client.
//!
//! They follow from the client's [`Profile`]. `card` reports such a check as not tested, and quotes the
//! reason.

use fencepost_scenarios::failure::checks::{Check, is_election_check};
use fencepost_servers::server::Kind;

use super::profile::Profile;

/// Returns the reason if the check is for an election and the client is a lock, or the other way round.
pub(super) fn other_kind(check: Check, profile: &Profile) -> Option<&'static str> {
    match (is_election_check(check), profile.adapter.is_election) {
        (true, false) => Some("It applies only to a leader election."),
        (false, true) => Some("It applies only to a lock."),
        _ => None,
    }
}

/// Returns the reason if the client or its server lacks what the check needs, or `None` if the check applies.
pub(super) fn why_not_applicable(
    check: Check,
    profile: &Profile,
    has_ineffective_renewal: bool,
) -> Option<&'static str> {
    use Check::*;
    let adapter = &profile.adapter;
    let no_renewal = match () {
        () if has_ineffective_renewal => "No renewal has kept the lock.",
        () if profile.extends() => "The client renews only on request.",
        () => "The client does not renew.",
    };
    Some(match check {
        Quorum | MinorityDown if profile.server != Some(Kind::Redlock) => "It applies only to Redlock.",
        ScriptFlush if !profile.uses_redis() => "It applies only to Redis.",
        TokenOrder if !profile.has_tokens => "The client has no tokens.",
        LocalDeadline if !adapter.can_check => "The adapter has no check.",
        LossReported if !adapter.can_check && !profile.extends() => "The adapter has no check.",
        Threads if !adapter.has_threads => "The adapter offers no second thread.",
        Reentry if !adapter.is_reentrant => "The adapter offers no re-entry.",
        Names if !adapter.has_names => "The adapter offers no second lock name.",
        Threads | Reentry | Names | Waiters if !profile.is_release_effective => {
            "It needs a release that works."
        }
        RenewalStops | RenewalRetry if !profile.renews => no_renewal,
        Renewal | RenewOwner | RenewLost if !profile.renews && !profile.extends() => no_renewal,
        AcquireOwner | RenewOwner | RenewLost | Restart | LateGrant | LocalDeadline | RenewalRetry
        | OwnKey | StepDown
            if profile.server.is_none() =>
        {
            "It needs a server that Fencepost starts."
        }
        ReleaseOwner | LossReported | LateGrant | LocalDeadline | StepDown if profile.granted.is_none() => {
            "The lock has no lease."
        }
        _ => return None,
    })
}
