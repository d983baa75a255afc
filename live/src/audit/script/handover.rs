//! Passes the lock from one client to the other, and judges the release.

use std::time::{Duration, Instant};

use fencepost_scenarios::audit::Check;

use super::aftermath::last_error;
use crate::audit::finding::span;
use crate::audit::log::name;
use crate::audit::trial::{Abort, Step, Trial};
use crate::tap::Effect;

/// Releases the lock, and returns `true` if the next client acquires it. `check` fails if that takes an expiry,
/// unless it `is_first`: a library may load code and connect in its first acquire.
pub(super) fn hand_over(
    trial: &mut Trial<'_>,
    (from, to): (usize, usize),
    check: Check,
    is_first: bool,
) -> Step<bool> {
    let release = Release::make(trial, from)?;
    let wait = Wait::measure(trial, to, &release)?;
    let (waited, [from, to]) = (span(wait.duration), [from, to].map(name));
    if let Some(error) = release.failure {
        trial.fail(check, format!("{from}'s release of a lock that it holds fails{error}."));
    } else if !wait.is_taken && release.has_effect && !is_first {
        trial.fail(Check::Recovery, format!("{to} cannot acquire the lock a second time."));
    } else if !wait.is_taken {
        trial.fail(
            check,
            format!("{from}'s release succeeds, but {to} cannot acquire the lock for {waited}."),
        );
    } else if wait.is_slow && (!is_first || wait.has_met_released_lock) {
        trial.fail(check, format!("{from}'s release succeeds, but {to} has to wait {waited} for the lock."));
    }
    trial.pass(check);
    Ok(wait.is_taken)
}

struct Release {
    /// If it failed, the adapter's error as the end of a sentence.
    failure: Option<String>,
    /// Whether it removed or changed the holder's record on a server.
    has_effect: bool,
    /// The lease of the released grant.
    lease: Duration,
}

impl Release {
    fn make(trial: &mut Trial<'_>, holder: usize) -> Step<Self> {
        let started = Instant::now();
        let failure = (!trial.let_go(holder)?).then(|| last_error(trial, holder));
        // A Redlock client may return before its last request.
        trial.sleep(Duration::from_millis(20))?;
        let log = trial.current_log();
        let frees = |effect| matches!(effect, Effect::Deleted | Effect::Overwritten | Effect::Shortened);
        let mut changes =
            log.traffic.changes.iter().filter(|it| it.seen > started && it.owner == Some(holder));
        let has_effect = changes.any(|change| frees(change.effect));
        let tenure = log.tenures().pop();
        let lease =
            tenure.and_then(|it| it.grant.lease).filter(|it| !it.is_zero()).unwrap_or(trial.profile.lease());
        if tenure.is_some_and(|it| started > it.granted + lease / 4) && !trial.profile.renews {
            return Err(Abort::Missed(
                "the machine was too slow to release the lock within its lease; raise --lease".to_owned(),
            ));
        }
        Ok(Self { failure, has_effect, lease })
    }
}

/// The next client's wait for the released lock.
struct Wait {
    is_taken: bool,
    duration: Duration,
    /// Whether it seems to have waited for an expiry.
    is_slow: bool,
    /// Whether the released lock was still on a server well into the wait, until the server removed it.
    has_met_released_lock: bool,
}

impl Wait {
    fn measure(trial: &mut Trial<'_>, client: usize, release: &Release) -> Step<Self> {
        let (started, lease) = (Instant::now(), release.lease);
        let is_taken = trial.acquire_within(client, trial.profile.patience().max(lease * 2))?;
        let duration = started.elapsed();
        let (log, settled) = (trial.current_log(), started + lease / 5);
        let was_refused = log.calls.iter().any(|it| it.invoked > settled);
        // The tap reads the server around each request, so a record was there at every request before its lapse.
        let was_there = |lapse: Instant| {
            let mut attempts =
                log.traffic.exchanges.iter().filter(|it| it.client == client && it.is_significant());
            attempts.any(|it| it.sent > settled && it.ended.is_some_and(|ended| ended < lapse))
        };
        let has_met_released_lock = !release.has_effect
            && log.traffic.changes.iter().any(|it| {
                it.by.is_none() && it.owner.is_some_and(|owner| owner != client) && was_there(it.seen)
            });
        let is_slow = duration > lease / 2 && (was_refused || !release.has_effect);
        Ok(Self { is_taken, duration, is_slow, has_met_released_lock })
    }
}
