//! The limits of a review: the risks that remain, the defaults that it assumed, and what it did not test.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::Library;
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::{DataPlacement, LockInfo};
use fencepost_scenarios::expectation::Measure;
use fencepost_scenarios::review::{Assessment, FaultTest, Outcome, Review};

use super::{Paragraph, Summary, listed};
use crate::grouping::group;

/// The server settings on which a verdict or an outage most often depends.
const DECISIVE: [&str; 7] = [
    "redis_persistence",
    "sentinel_down_after",
    "consul_lock_delay",
    "consul_check_fails_after",
    "chubby_lock_delay",
    "postgres_synchronous_commit",
    "patroni_synchronous_mode",
];

const IDLE_TIMEOUT: &str = "postgres_idle_timeout";

/// An outage that is long enough to decide against a lock.
const LONG_OUTAGE_NS: u64 = 300_000_000_000;

const NEVER_TESTED: &str = "Your real code, lying disks, backups, storage faults and liveness.";

impl Summary<'_> {
    pub(crate) fn caveats(&self) -> Vec<Paragraph> {
        let untested = [self.per_lock(untested), vec![NEVER_TESTED.to_owned()]].concat();
        let mut all = vec![
            ("Remains", self.per_lock(remaining)),
            ("Assumed", self.per_lock(assumed)),
            ("Not tested", untested),
        ];
        all.retain(|(_, sentences)| !sentences.is_empty());
        all
    }

    /// Lists the parts of each library that its model lacks.
    pub(crate) fn omissions(&self) -> Paragraph {
        let omits = |it: &Review| Some(format!("{}.", Library::of(it.original.design.row().lock)?.omits));
        ("Model omits", self.per_lock(omits))
    }
}

fn assumed(review: &Review) -> Option<String> {
    let (design, has_lease) = (&review.original.design, review.original.lease_ns > 0);
    let lock = design.row().lock;
    let has_own_lease = Library::of(lock).is_some_and(|it| it.defaults.iter().any(|it| it.0 == "lease"));
    let lease = (has_lease && !has_own_lease).then_some("lease");
    let is_decisive = |name: &&str| DECISIVE.contains(name) || !has_lease && *name == IDLE_TIMEOUT;
    let server = lock.family.settings.iter().map(|it| it.name).filter(is_decisive);
    let unset = lease.into_iter().chain(server).filter(|it| !design.sets(it));
    let defaults = Vec::from_iter(
        unset.filter_map(|name| Some(format!("{name}={}", design.parameters().get(name)?.written))),
    );
    (!defaults.is_empty()).then(|| defaults.join(", ") + ".")
}

/// Returns `true` if the data or its tokens are on a server that was tested without replicas.
pub(super) fn trusts_one_server(it: &Assessment) -> bool {
    (it.design.row().lock.data != DataPlacement::Elsewhere || it.design.relies_on_tokens())
        && it.faults.iter().any(FaultTest::lacks_replica)
}

pub(super) fn has_long_outage(assessment: &Assessment) -> bool {
    assessment.outage.is_some_and(|it| it.is_open || it.ns > LONG_OUTAGE_NS)
}

fn remaining(review: &Review) -> Vec<String> {
    let (best, row) = (review.best(), review.best().design.row());
    let exposed = if row.fence == FenceMode::Idempotency {
        "without an idempotency key"
    } else {
        "outside the protected storage, such as emails or API calls,"
    };
    let is_stuck = |it: &&FaultTest| it.result.measure(Measure::StuckRuns).is_some_and(|runs| runs.value > 0);
    let stuck = listed(best.faults.iter().filter(is_stuck).map(|it| &it.scenario.name));
    let is_orphaned = best.outage.is_some_and(|it| it.is_open);
    let is_session = best.lease_ns == 0 && row.lock.family.settings.iter().any(|it| it.name == IDLE_TIMEOUT);
    let risks = [
        (best.has_overlaps(), format!("Two holders can overlap, so effects {exposed} can happen twice.")),
        (
            trusts_one_server(best),
            "An asynchronous replica would lose writes or tokens in a failover.".to_owned(),
        ),
        (!stuck.is_empty(), format!("The lock stays stuck after {stuck}.")),
        (is_orphaned, "No client obtained the lock of a dead holder.".to_owned()),
        (
            is_session && !is_orphaned && has_long_outage(best),
            format!("{IDLE_TIMEOUT} bounds the outage, but acts as a lease."),
        ),
        (best.is_outlasted, "Jobs can outlast the lease, which is not renewed.".to_owned()),
    ];
    let missed = best
        .faults
        .iter()
        .filter_map(FaultTest::weak_spot)
        .map(|(why, scenario)| format!("{why} (scenario {scenario})."));
    risks.into_iter().filter_map(|(applies, text)| applies.then_some(text)).chain(missed).collect()
}

fn untested(review: &Review) -> Vec<String> {
    let reason = |test: &FaultTest| match (&test.outcome, replicated(test.result.row.lock)) {
        (_, Some(lock)) if test.lacks_replica() => {
            Some(format!("only a restart; for replicas, review {lock}"))
        }
        (Outcome::Inconclusive(reason) | Outcome::Inapplicable(reason), _) => Some(reason.clone()),
        _ => test.lacks_replica().then(|| "only a restart".to_owned()),
    };
    let pairs = review.original.faults.iter().zip(&review.best().faults);
    let reasons = pairs.filter_map(|(before, after)| {
        Some((reason(after).or_else(|| reason(before))?, &before.scenario.name))
    });
    group(reasons).into_iter().map(|(reason, faults)| format!("{} ({reason}).", listed(faults))).collect()
}

/// Returns the nearest lock that has replicas.
fn replicated(lock: &LockInfo) -> Option<&'static str> {
    match (lock.family.name, lock.data) {
        ("redis", _) if lock.name == "redisson" => Some("redisson-sentinel"),
        ("redis", _) => Some("redis-sentinel"),
        ("postgres", _) if has_lease(lock) => Some("postgres-patroni-lease"),
        ("postgres", DataPlacement::Elsewhere) => Some("postgres-patroni-advisory"),
        ("postgres", _) => Some("postgres-patroni-for-update"),
        _ => None,
    }
}
