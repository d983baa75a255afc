//! Passes the lock from one client to the other, and judges the release.
//!
//! A release can report success and leave the lock in place. The next client then still gets the lock, but
//! only when it expires. A handover therefore fails if the release reports an error, if the next client does
//! not get the lock, or if that client waits for over half a lease and the wait looks like one for an expiry.

use std::time::{Duration, Instant};

use fencepost_scenarios::failure::checks::Check;
use fencepost_servers::tap::Effect;

use super::aftermath::last_error;
use crate::library::finding::span;
use crate::library::log::name;
use crate::library::timing::Ratio;
use crate::library::trial::{Abort, AuditTrial, Step};

/// The time for a release's last requests to arrive. A Redlock client may return before it has sent them.
const LAST_REQUEST_DELAY: Duration = Duration::from_millis(20);
/// The latest time after its grant, in leases, at which a lock without renewals must be released. Enough of
/// the lease must be left that a wait for its expiry exceeds [`SLOW_WAIT`].
const RELEASE_DEADLINE: Ratio = Ratio::new(1, 4);
/// The wait, in leases, beyond which the next client may have waited for an expiry.
const SLOW_WAIT: Ratio = Ratio::new(1, 2);
/// The time after a release, in leases, by which it must have taken effect. An earlier attempt may still be
/// refused.
const SETTLING_TIME: Ratio = Ratio::new(1, 5);
/// The least time for the next client, in leases of the released grant. In the first experiment, the profile
/// knows only the requested lease, which may be shorter.
const GRANT_TIMEOUT: Ratio = Ratio::new(2, 1);

/// Lets `from` release the lock, and returns `true` if `to` acquires it.
///
/// `check` fails if that takes an expiry. If this `is_first` acquire of `to`, a library may load code and
/// connect in it, so a long wait counts only if the released lock was seen on the server.
pub(super) fn hand_over(
    trial: &mut AuditTrial<'_>,
    from: usize,
    to: usize,
    check: Check,
    is_first: bool,
) -> Step<bool> {
    let release = Release::make(trial, from)?;
    let wait = Wait::measure(trial, to, &release)?;
    let (waited, [from, to]) = (span(wait.duration), [from, to].map(name));
    if let Some(error) = release.failure {
        trial.fail(check, format!("{from}'s release of a lock that it holds fails{error}."));
    } else if !wait.is_taken && release.has_effect && !is_first {
        // The release has worked, so the blame lies with the client that has held the lock before.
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

/// The result of a release.
struct Release {
    /// If it failed, the adapter's error as the end of a sentence.
    failure: Option<String>,
    /// Whether it removed or changed the holder's record on a server.
    has_effect: bool,
    /// The lease of the released grant.
    lease: Duration,
}

impl Release {
    fn make(trial: &mut AuditTrial<'_>, holder: usize) -> Step<Self> {
        let started = Instant::now();
        let failure = (!trial.release_if_held(holder)?).then(|| last_error(trial, holder));
        trial.sleep(LAST_REQUEST_DELAY)?;
        let log = trial.current_log();
        let frees = |effect| matches!(effect, Effect::Deleted | Effect::Overwritten | Effect::Shortened);
        let mut changes =
            log.traffic.changes.iter().filter(|change| change.seen > started && change.owner == Some(holder));
        let has_effect = changes.any(|change| frees(change.effect));
        let tenure = log.tenures().pop();
        let lease = tenure
            .and_then(|tenure| tenure.grant.lease)
            .filter(|lease| !lease.is_zero())
            .unwrap_or(trial.profile.lease());
        if tenure.is_some_and(|tenure| started > tenure.granted + RELEASE_DEADLINE.of(lease))
            && !trial.profile.renews
        {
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
    fn measure(trial: &mut AuditTrial<'_>, client: usize, release: &Release) -> Step<Self> {
        let (started, lease) = (Instant::now(), release.lease);
        let is_taken =
            trial.acquire_within(client, trial.profile.acquire_timeout().max(GRANT_TIMEOUT.of(lease)))?;
        let duration = started.elapsed();
        let (log, settled) = (trial.current_log(), started + SETTLING_TIME.of(lease));
        // A call that starts this late is a retry, so the one before it was refused.
        let was_refused = log.calls.iter().any(|call| call.invoked > settled);
        // The tap reads the server around each request, so a record was there at every request before its
        // lapse.
        let was_there = |lapse: Instant| {
            let mut attempts = log
                .traffic
                .exchanges
                .iter()
                .filter(|exchange| exchange.client == client && exchange.is_significant());
            attempts
                .any(|exchange| exchange.sent > settled && exchange.ended.is_some_and(|ended| ended < lapse))
        };
        let has_met_released_lock = !release.has_effect
            && log.traffic.changes.iter().any(|change| {
                change.by.is_none()
                    && change.owner.is_some_and(|owner| owner != client)
                    && was_there(change.seen)
            });
        // One long call after an effective release may only be a slow client.
        let is_slow = duration > SLOW_WAIT.of(lease) && (was_refused || !release.has_effect);
        Ok(Self { is_taken, duration, is_slow, has_met_released_lock })
    }
}
