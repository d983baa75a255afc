//! The limits of a review: the risks that remain, the defaults that it assumed, and what it did not test.

use fencepost_models::catalogue::Library;
use fencepost_scenarios::expectation::Measure;
use fencepost_scenarios::review::{FaultTest, Outcome, Review};

use super::{Paragraph, Summary, listed};
use crate::grouping::group;

/// The server settings on which a verdict or an outage most often depends.
const DECISIVE: [&str; 8] = [
    "redis_persistence",
    "sentinel_down_after",
    "consul_lock_delay",
    "chubby_lock_delay",
    "postgres_synchronous_commit",
    "postgres_idle_timeout",
    "postgres_keepalives_idle",
    "patroni_synchronous_mode",
];

const NEVER_TESTED: &str =
    "Your real code and servers, lying disks, restored backups, faults of separate storage, and liveness.";

impl Summary<'_> {
    pub(crate) fn caveats(&self) -> Vec<Paragraph> {
        let untested = [self.per_lock(untested), vec![NEVER_TESTED.to_owned()]].concat();
        let mut all = vec![
            ("Remains", self.per_lock(remaining)),
            ("Assumed", self.assumed()),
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

    fn assumed(&self) -> Vec<String> {
        let mut defaults = Vec::new();
        for original in self.reviews.iter().map(|it| &it.original) {
            let (design, lock) = (&original.design, original.design.row().lock);
            let has_own_lease =
                Library::of(lock).is_some_and(|it| it.defaults.iter().any(|it| it.0 == "lease"));
            let lease = (original.lease_ns > 0 && !has_own_lease).then_some("lease");
            let server = lock.family.settings.iter().map(|it| it.name).filter(|it| DECISIVE.contains(it));
            let unset = lease.into_iter().chain(server).filter(|it| !design.sets(it));
            let parameters = unset.filter_map(|name| design.parameters().get(name));
            defaults.extend(parameters.map(|it| (format!("{}={}", it.name, it.written), ())));
        }
        let defaults = Vec::from_iter(group(defaults).into_iter().map(|(setting, _)| setting));
        Vec::from_iter((!defaults.is_empty()).then(|| format!("{} (--set yours).", defaults.join(", "))))
    }
}

fn remaining(review: &Review) -> Vec<String> {
    let best = review.best();
    let overlap = best.faults_with(Outcome::Overlapped).next().map(|_| {
        "Two holders can overlap, so effects outside the protected storage, such as emails or API calls, can happen twice.".to_owned()
    });
    let is_stuck = |it: &&FaultTest| it.result.measure(Measure::StuckRuns).is_some_and(|runs| runs.value > 0);
    let stuck = listed(best.faults.iter().filter(is_stuck).map(|it| &it.scenario.name));
    let stuck = (!stuck.is_empty()).then(|| format!("The lock stays stuck after {stuck}."));
    let orphaned = best
        .outage
        .filter(|it| it.is_open)
        .map(|_| "No client obtained the lock of a dead holder.".to_owned());
    let outlasted = best.is_outlasted.then(|| "Jobs can outlast the lease, which is not renewed.".to_owned());
    [overlap, stuck, orphaned, outlasted].into_iter().flatten().collect()
}

fn untested(review: &Review) -> Vec<String> {
    let reason = |test: &FaultTest| match &test.outcome {
        Outcome::Inconclusive(reason) | Outcome::Inapplicable(reason) => Some(reason.clone()),
        _ => test.lacks_replica().then(|| FaultTest::NO_REPLICA.to_owned()),
    };
    let pairs = review.original.faults.iter().zip(&review.best().faults);
    let reasons = pairs.filter_map(|(before, after)| {
        Some((reason(before).or_else(|| reason(after))?, &before.scenario.name))
    });
    group(reasons).into_iter().map(|(reason, faults)| format!("{} ({reason}).", listed(faults))).collect()
}
