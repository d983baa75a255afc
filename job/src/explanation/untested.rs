//! Words the reasons why a condition was not tested, or why its runs do not add up to a pass.
//!
//! The search calls this when a condition has had no trial, and when it has found no race. The status matters
//! as well as the text. "Not tested" says that the condition does not arise, as `expiry` does not for a job
//! without a lease. "Inconclusive" says that it may arise but the audit could not cause it, as when a lock
//! stores its deadline as `Sun, 01 Mar 2026 12:00:00 GMT`. That must not look like a pass.

use fencepost_reports::status::Status;

use super::wording::flags_for;
use crate::comparison::hold::Hold;
use crate::comparison::profile::Profile;
use crate::comparison::selection::exact_key;
use crate::comparison::trace::Trace;
use crate::record::ServerInfo;
use crate::record::mask::pattern;
use crate::result::ConditionResult;
use crate::settings::{Condition, Job, Setting};

/// The best chance to take over that skipped time has given a rival, from the worst to the best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TimeSkip {
    /// No time was skipped.
    None,
    /// The rival was waiting for a row, whose lock has no lease.
    BehindRow,
    /// The rival was held back by something else, which an expiry could have ended.
    AtLock,
    /// The rival was held back by a lock whose stored time it had read.
    AtStoredTime,
}

/// Returns an inconclusive result without any schedule.
pub(crate) fn inconclusive(condition: Condition, reason: &str) -> ConditionResult {
    ConditionResult { status: Status::Inconclusive, ..ConditionResult::not_tested(condition, reason) }
}

/// Returns the result of a condition that never arose.
pub(crate) fn without_trials(
    condition: Condition,
    profile: &Profile,
    server_info: &ServerInfo,
    skip: TimeSkip,
) -> ConditionResult {
    let reason = match condition {
        Condition::Expiry => return without_lease(profile, server_info, skip),
        Condition::Wait => {
            "No instance was seen to wait for a lock, other than a row's, that covers a write."
        }
        Condition::Session => "No advisory or named lock was seen.",
        Condition::Errors => {
            return ConditionResult::not_tested(condition, "The interleavings did not all pass.");
        }
        Condition::Order | Condition::Kill | Condition::LostResponse => {
            "The job takes effect in its last request."
        }
    };
    ConditionResult::absent(condition, reason)
}

/// Returns the result of `expiry` if no lease was found. It is inconclusive if there are signs of a lease
/// that the audit cannot end.
fn without_lease(profile: &Profile, server_info: &ServerInfo, skip: TimeSkip) -> ConditionResult {
    let locks: Vec<_> = profile.traces.iter().flat_map(Trace::locks).collect();
    let mut untimed = locks.iter().filter(|lock| !lock.is_timed() && !lock.is_of_session());
    if let Some(Hold { name, .. }) =
        untimed.clone().find(|lock| lock.has_unread_date(&profile.normaliser.mask))
    {
        let reason = format!(
            "The lock ({name}) seems to hold a time in a format that the audit cannot move. If it never expires, add --allow expiry."
        );
        return inconclusive(Condition::Expiry, &reason);
    }
    // A rival that never uses the lock cannot take it over, so the trials say nothing about its lease.
    let is_used_by = |program| {
        let mut requests =
            profile.traces.iter().filter(|trace| trace.program == program).flat_map(|trace| &trace.exchanges);
        requests.any(|sent| {
            locks.iter().any(|lock| {
                lock.row.as_ref().is_none_or(|row| sent.may_reach(&row.place, &server_info.indirections))
            })
        })
    };
    if is_used_by(profile.traces[0].program) != is_used_by(profile.traces[1].program) {
        let reason = "Only one of the two programs uses the lock. To test its lease, audit that program without a rival.";
        return ConditionResult::not_tested(Condition::Expiry, reason);
    }
    if skip == TimeSkip::AtStoredTime {
        let reason = "The job reads the time in its lock, but no instance took over when that was moved back by eight days. \
                      Shorten the lease for the audit, or name the program that frees old locks with --rival. If the lock \
                      never expires, add --allow expiry.";
        return inconclusive(Condition::Expiry, reason);
    }
    let reason = match untimed.next() {
        _ if skip == TimeSkip::BehindRow => {
            let reason = "The rival waits for a row lock, so an expiry alone does not let it take over.";
            return ConditionResult::absent(Condition::Expiry, reason);
        }
        _ if skip == TimeSkip::AtLock => {
            "No instance took over when time was skipped. If another program frees old claims, name it with --rival."
        }
        Some(_) => "The lock has no lifetime, and no time that the audit can read.",
        None => return ConditionResult::absent(Condition::Expiry, "No lease was seen."),
    };
    // With nothing else to keep B out, the end of the lease may be stored in a way that the audit cannot
    // move.
    let is_only_leased =
        skip == TimeSkip::AtLock && !locks.is_empty() && locks.iter().all(|lock| !lock.deadlines.is_empty());
    if is_only_leased {
        inconclusive(Condition::Expiry, reason)
    } else {
        ConditionResult::not_tested(Condition::Expiry, reason)
    }
}

/// Returns the reason why a search without failures is still no pass, if the job has an effect that could not
/// be compared.
///
/// Such an effect is a key that is no lock and expires during a run, or a message on an unknown channel. A
/// race there would go unseen. Returns `None` if the user has said what matters: `--check` covers both cases,
/// and `--only` the second.
pub(crate) fn unaccounted(job: &Job, profile: &Profile, server_info: &ServerInfo) -> Option<String> {
    let holds = profile
        .traces
        .iter()
        .flat_map(|trace| &trace.holds)
        .filter(|hold| profile.is_short_lived(hold) && !hold.blocks_rival);
    let keys: Vec<_> = holds.map(|hold| pattern(&hold.name).replace('#', "<id>")).collect();
    if !job.checks.is_empty() {
        None
    } else if let Some(key) = keys.first() {
        let flags = flags_for(Setting::Ignore, keys.iter().map(|key| exact_key(key)));
        Some(format!(
            "No race was found, but {key} expires too soon to be compared. Give it a longer lifetime, or add {flags}."
        ))
    } else {
        (server_info.has_unknown_channel && job.selected.is_empty()).then(|| {
            "No race was found, but the job notifies a channel whose name it computes, so those messages were not compared. \
             Say what matters with --only or --check."
                .to_owned()
        })
    }
}
