//! The libraries. Each starts without renewal, deadline check or token, and adds what its source code shows.

mod consensus;
mod drivers;
mod dynamodb;
mod redis;
mod redlock;
mod sql;

use std::time::Duration;

use fencepost_checker::history::CheckDepth;

use super::{Library, OwnName, Refusal, names};
use crate::base::policy::{FailedRenewal, Multiplexing, OwnerScope, UnansweredAcquire, Variation};
use crate::catalogue::BUILT_IN;
use crate::client::lock::LockInfo;
use crate::client::profile::Profile;

/// A repository, and the release or commit that was read.
type Source = (&'static str, &'static str);

const REDISSON: Source = ("https://github.com/redisson/redisson", "66863978b, 2026-08-21");
const REDIS_PY: Source = ("https://github.com/redis/redis-py", "8.2.1");
const SHEDLOCK: Source = ("https://github.com/lukas-krecan/ShedLock", "2495b1406, 2026-08-21");
const SPRING: Source = ("https://github.com/spring-projects/spring-integration", "f369e899dd, 2026-08-20");

/// The evidence for a library whose row `.ci/libraries.jsonl` confirms.
const AUDITED: &str = "fencepost audit (docs/libraries.md)";

pub(super) fn all() -> Vec<Library> {
    [redis::all(), redlock::all(), consensus::all(), sql::all(), dynamodb::all()]
        .into_iter()
        .flatten()
        .collect()
}

fn on(base: &str, (source, version): Source) -> Library {
    // `LOCKS` is built from the libraries.
    let base = BUILT_IN
        .iter()
        .copied()
        .flatten()
        .find(|lock| lock.name == base)
        .expect("a library runs on a built-in lock");
    let lock = LockInfo { tokens: false, check: CheckDepth::None, renews: false, ..*base };
    // The correction of the base lock is not one that the user of a library can apply.
    let mut profile = Profile { base: Some(base), corrected: None, ..base.profile() };
    profile.requests.failed_renewal = FailedRenewal::Manual;
    Library {
        lock: lock.with_profile(profile),
        base,
        defaults: Vec::new(),
        source,
        version,
        omits: "",
        measured: None,
        refusal: |_| None,
        own_names: &[],
        is_scheduler: false,
    }
}

/// Returns ShedLock on one of its providers. `KeepAliveLockProvider` does the renewing.
fn on_shedlock(base: &str) -> Library {
    const SHORTEST_RENEWED_S: u64 = 30;
    Library { is_scheduler: true, ..on(base, SHEDLOCK) }
        .calls_settings(names::SHEDLOCK)
        // `lockAtMostFor` has no default. The usual one of the models would rule out renewal.
        .lease_s(SHORTEST_RENEWED_S)
        .may_renew_after(1, 2)
        .failed_renewal(FailedRenewal::Stops)
        .unanswered_acquire(UnansweredAcquire::Left)
        .refuses(|config| {
            (config.renew_every().is_some() && config.lease.as_secs() < SHORTEST_RENEWED_S).then_some(
                "ShedLock itself refuses to renew a lease under 30 s: KeepAliveLockProvider throws at every attempt to \
                 lock. Set lease to 30s or more, or renew=off",
            )
        })
}

impl Library {
    fn named(self, name: &'static str, summary: &'static str) -> Self {
        Library { lock: LockInfo { name, summary, ..self.lock }, ..self }
    }

    /// Changes the profile.
    fn declares(self, change: impl FnOnce(&mut Profile)) -> Self {
        let mut profile = self.lock.profile();
        change(&mut profile);
        Library { lock: self.lock.with_profile(profile), ..self }
    }

    fn calls_settings(self, own_names: &'static [OwnName]) -> Self {
        Library { own_names, ..self }
    }

    fn renews(mut self) -> Self {
        self.lock.renews = true;
        self.failed_renewal(FailedRenewal::Continues)
    }

    /// Renews after this fraction of the lease.
    fn renews_after(self, numerator: u32, denominator: u32) -> Self {
        self.may_renew_after(numerator, denominator).renews()
    }

    /// Renews after this fraction of the lease if the application turns renewal on.
    fn may_renew_after(self, numerator: u32, denominator: u32) -> Self {
        self.declares(|profile| profile.renewal_interval = Some((numerator, denominator)))
    }

    /// States the timeout, the resends and the reaction to a broken connection.
    fn driver(self, driver: drivers::Driver) -> Self {
        self.declares(|Profile { requests, .. }| {
            (requests.timeout, requests.resends, requests.reconnect) = driver
        })
    }

    fn keepalive(self, keepalive: fencepost_sim::Keepalive) -> Self {
        self.declares(|profile| profile.requests.keepalive = Some(keepalive))
    }

    fn multiplexes(self, connection: Multiplexing) -> Self {
        self.declares(|profile| profile.requests.multiplexing = Some(connection))
    }

    /// Uses one owner value for this many attempts, and releases it after each that fails.
    fn reuses_value(self, attempts: u32) -> Self {
        self.declares(|profile| profile.requests.attempts_per_call = attempts).owner(OwnerScope::Call)
    }

    fn renews_until_released(self) -> Self {
        self.declares(|profile| profile.requests.renews_until_released = true)
    }

    /// States the library's own validation of its settings.
    fn refuses(self, refusal: Refusal) -> Self {
        Library { refusal, ..self }
    }

    fn failed_renewal(self, effect: FailedRenewal) -> Self {
        self.declares(|profile| profile.requests.failed_renewal = effect)
    }

    fn unanswered_acquire(self, fate: UnansweredAcquire) -> Self {
        self.declares(|profile| profile.requests.unanswered_acquire = fate)
    }

    fn owner(self, scope: OwnerScope) -> Self {
        self.declares(|profile| profile.requests.owner = scope)
    }

    /// Draws the owner name once, and offers no way to set it.
    fn random_identity(self) -> Self {
        self.declares(|profile| profile.has_random_identity = true)
    }

    /// Runs its statements with Spring's `PROPAGATION_REQUIRES_NEW`.
    fn own_transaction(self) -> Self {
        self.declares(|profile| profile.has_own_transaction = true)
    }

    fn varies(self, variation: Variation) -> Self {
        self.declares(|profile| profile.variation = Some(variation))
    }

    /// Names the behaviour that was measured on the real software.
    fn measured(self, what: &'static str) -> Self {
        Library { measured: Some(what), ..self }
    }

    fn awaits_replica(self) -> Self {
        self.declares(|profile| profile.requests.awaits_replica = true)
    }

    fn reentrant(self) -> Self {
        self.declares(|profile| profile.is_reentrant = true)
    }

    /// Names the library under the configuration that removes its defect.
    fn corrected_by(self, library: &'static str) -> Self {
        self.declares(|profile| profile.corrected = Some(library))
    }

    /// Names the library on a deployment with replicas.
    fn replicated_as(self, library: &'static str) -> Self {
        self.declares(|profile| profile.replicated = Some(library))
    }

    /// Keeps the base lock's reaction to a loss notification.
    fn listens(mut self) -> Self {
        self.lock.check = self.base.check;
        self
    }

    fn can_repeat_tokens(self) -> Self {
        self.declares(|profile| profile.has_unique_tokens = false)
    }

    fn has_tokens(mut self) -> Self {
        self.lock.tokens = true;
        self
    }

    fn lease_s(self, seconds: u64) -> Self {
        self.default_ms("lease", seconds * 1_000, seconds * 1_000)
    }

    fn default_ms(mut self, parameter: &'static str, low: u64, high: u64) -> Self {
        self.defaults.push((parameter, Duration::from_millis(low)..=Duration::from_millis(high)));
        self
    }

    fn omits(self, omits: &'static str) -> Self {
        Library { omits, ..self }
    }
}
