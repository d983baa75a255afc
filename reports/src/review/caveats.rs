//! The limits of a review: the risks that remain, the defaults that it assumed, and what it did not test.

use fencepost_checker::history::FenceMode;
use fencepost_models::catalogue::Library;
use fencepost_scenarios::internal::{self, replicated};
use fencepost_scenarios::review::{Assessment, Condition, Defect, Design, FaultTest, Outcome, Review};
use fencepost_scenarios::verdict::{Cause, Claim};

use super::{answer, exact, listed, table, unbroken};
use crate::document::Term;
use crate::grouping::group;
use crate::numbers::long_time;

const NEVER_TESTED: &str = "Your real code (use audit --job); storage, disk or backup faults.";

/// Returns the caveats that no reader may miss.
pub(crate) fn essential(review: &Review) -> Vec<Term> {
    // A model that accuses a library of failing with no fault must show what it lacks.
    caveats(review, review.original.defects().contains(&Defect::FailsWithoutFault), None)
}

/// Returns the [`essential`] caveats, the parts of a library that its model lacks, and what no review tests.
pub(crate) fn all(review: &Review) -> Vec<Term> {
    [&[everyday(review)][..], &caveats(review, true, Some(NEVER_TESTED))].concat()
}

fn caveats(review: &Review, is_complete: bool, never_tested: Option<&str>) -> Vec<Term> {
    vec![
        ("Outage", Vec::from_iter(super::outage::advice(review.best()))),
        ("Remains", remaining(review)),
        ("Assumed", Vec::from_iter(assumed(review))),
        (
            "Not tested",
            [
                ignored(&review.original.design),
                untested(review),
                Vec::from_iter(never_tested.map(str::to_owned)),
            ]
            .concat(),
        ),
        ("Model omits", omissions(review, is_complete)),
    ]
}

/// States the effects of everyday events.
pub(crate) fn everyday(review: &Review) -> Term {
    let events = review.events();
    let deployment = events.deployment.map(|wait| match wait.map(|it| it.to_ns) {
        None => "If a deployment stops the holder, no job is held up.".to_owned(),
        Some(None) => "If a deployment stops the holder, the lock stays stuck.".to_owned(),
        Some(Some(ns)) => {
            format!("If a deployment stops the holder, no job starts for {}.", unbroken(&long_time(ns)))
        }
    });
    // A flush that corrupts the data is among the risks that remain.
    let flush = (events.is_damaged_by_flush == Some(false))
        .then_some("A flushed or evicted lock left the data correct.");
    let events = Vec::from_iter(deployment.as_deref().into_iter().chain(flush)).join(" ");
    ("Events", Vec::from_iter(Some(events).filter(|it| !it.is_empty())))
}

/// Names each of the team's settings that no run used.
fn ignored(design: &Design) -> Vec<String> {
    let by_reason = group(design.ignored_settings().into_iter().map(|(flag, reason)| (reason, flag)));
    by_reason.into_iter().map(|(reason, flags)| format!("{} (no effect: {reason}).", listed(flags))).collect()
}

/// Returns what the model lacks of the servers and, if asked, of the library.
fn omissions(review: &Review, includes_library: bool) -> Vec<String> {
    let lock = review.original.design.row().lock;
    let library = Library::of(lock).filter(|_| includes_library).map(|it| it.omits);
    library.into_iter().chain(lock.profile().omits).map(|it| format!("{it}.")).collect()
}

/// States the outage after a holder dies, unless the conditions of the design already do.
pub(crate) fn dead_holder(it: &Assessment) -> Option<String> {
    let is_stated = it.conditions().contains(&Condition::OutageAccepted) || it.needs_fix();
    it.outage
        .filter(|_| !is_stated && it.design.has_lock())
        .map(|outage| answer::unavailable(it, None, outage))
}

fn assumed(review: &Review) -> Option<String> {
    let (design, has_lease) = (&review.original.design, review.original.lease_ns > 0);
    let lock = design.row().lock;
    let has_own_lease = Library::of(lock).is_some_and(|it| it.defaults.iter().any(|it| it.0 == "lease"));
    let lease = (has_lease && !has_own_lease).then_some("lease");
    let unset = lease.into_iter().chain(["work"]).filter(|it| !design.sets(it));
    let own = unset.filter_map(|name| Some(format!("{name}={}", design.parameters().get(name)?.written)));
    let mut defaults = Vec::from_iter(own.chain(server_defaults(design, has_lease)));
    for timer in review.decisive_timers() {
        if defaults.iter().all(|named| named.split('=').next() != timer.split('=').next()) {
            defaults.push(timer.clone());
        }
    }
    let defaults = (!defaults.is_empty()).then(|| defaults.join(", ") + " (see --set).");
    let pooler = internal::behind_pooler(review.best().design.row().lock)
        .map(|it| format!("No pooler shares the lock's session; otherwise review {}.", it.name));
    let shared =
        design.storage().filter(|_| design.shares_servers() && !design.sets("data")).map(|storage| {
            format!("The data is in the lock's {}; otherwise add --separate-storage.", storage.title())
        });
    let retry = design.rereads_before_retry().then(|| {
        "A retry first looks for its write's ID in the data, and stops if that is there.".to_owned()
    });
    defaults
        .into_iter()
        .chain(shared)
        .chain(retry)
        .chain(pooler)
        .reduce(|first, second| format!("{first} {second}"))
}

/// Returns the settings of the servers that decide the results, and that the team has not given.
pub(crate) fn server_defaults(design: &Design, has_lease: bool) -> impl Iterator<Item = String> {
    let lock = design.row().lock;
    let is_decisive = move |name: &&str| {
        lock.profile().decisive_settings.contains(name)
            || !has_lease && lock.profile().idle_setting.is_some_and(|it| it.name == *name)
    };
    let unset =
        lock.family.settings.iter().map(|it| it.name).filter(is_decisive).filter(|it| !design.sets(it));
    unset.filter_map(|name| Some(format!("{name}={}", design.parameters().get(name)?.written)))
}

/// Reports the side effects that a correct ledger hides.
fn repeats(best: &Assessment) -> Option<String> {
    let exposed = match best.design.row().fence {
        FenceMode::Idempotency => "An email or API call that does not take the job's key",
        _ => "An email or API call in a job",
    };
    let worst = [&best.baseline]
        .into_iter()
        .chain(best.faults.iter().filter(|it| it.claim() != Claim::NotTested))
        .rev()
        .max_by_key(|it| it.runs_with_repeats())?;
    match (worst.runs_with_repeats(), worst.result.seeds) {
        (0, _) if best.has_overlaps() => {
            Some(format!("{exposed} can happen twice, because holders can overlap."))
        }
        // A key is needed only because jobs can repeat, even if no scripted fault made one do so.
        (0, _) => (best.design.row().fence == FenceMode::Idempotency)
            .then(|| format!("{exposed} can happen twice, because no lock keeps a job from being repeated.")),
        (runs, all) => Some(format!(
            "{exposed} can happen twice: a job was repeated in {runs} of {all} runs of {}.",
            table::noun(worst)
        )),
    }
}

fn remaining(review: &Review) -> Vec<String> {
    let best = review.best();
    let defects = best.defects();
    // A design that is still broken has no residual risks worth listing.
    if defects.contains(&Defect::FailsWithoutFault) {
        return Vec::new();
    }
    let outages = best
        .outages()
        .into_iter()
        .filter(|_| !defects.contains(&Defect::LongOutage) && !defects.contains(&Defect::MarginalOutage));
    let outages = outages.filter(|(test, it)| {
        let is_longer = best.outage.is_none_or(|dead| it.ns > dead.ns + dead.ns / 10);
        // The table has the outage after the loss of one server.
        test.is_some_and(|test| it.is_open || is_longer && test.loss().is_none())
    });
    let outages = outages.map(|(test, it)| answer::unavailable(best, test, it));
    let outlasted =
        best.is_outlasted.then(|| "A job can outlast the lease, which is not renewed.".to_owned());
    let missed = best.faults.iter().filter_map(FaultTest::weak_spot);
    let missed = missed.map(|(why, scenario)| format!("{why} (see the scenario {scenario})."));
    let pause = best.untested_pause_ns().map(|ns| {
        format!("A holder that pauses for {} loses the lock to another client.", unbroken(&long_time(ns)))
    });
    let is_flushable = review.events().is_damaged_by_flush == Some(true) && !best.needs_fix();
    let flush = is_flushable.then(|| match best.design.shares_servers() {
        true => "A flush of Redis deletes the data along with the lock.".to_owned(),
        false => "The data is corrupted if Redis is flushed.".to_owned(),
    });
    repeats(best)
        .into_iter()
        .chain(flush)
        .chain(pause)
        .chain(outages)
        .chain(outlasted)
        .chain(missed)
        .collect()
}

fn untested(review: &Review) -> Vec<String> {
    let reason = |test: &FaultTest| match (&test.outcome, replicated(test.result.row.lock)) {
        (_, Some(lock)) if test.lacks_replica() => {
            Some(format!("the server only restarts; for replicas, review {}", lock.name))
        }
        (Outcome::Inapplicable(_), _) if !review.best().design.has_lock() => None,
        (Outcome::Inapplicable(reason), _) => Some(reason.clone()),
        // The verdict states these, unless a worse defect takes their place.
        (Outcome::Inconclusive(reason), _) => review.best().needs_fix().then(|| reason.clone()),
        _ => (test.lacks_replica() && review.best().design.has_lock())
            .then(|| "the server only restarts".to_owned()),
    };
    let reasons = review.best().faults.iter().filter_map(|it| Some((reason(it)?, table::noun(it))));
    let tests = group(reasons).into_iter().map(|(reason, tests)| format!("In {}, {reason}.", listed(tests)));
    let partitions = review.best().design.max_outage_ns().filter(|_| !review.best().needs_fix());
    let mid_operation = if review.best().design.has_lock() && !review.best().tested_death_mid_operation {
        ", or after a holder stops in the middle of a lock operation"
    } else {
        ""
    };
    let partitions =
        partitions.map(|_| format!("Your outage limit during a network partition{mid_operation}."));
    tests.chain(partitions).chain(hangs(review.best())).collect()
}

/// Returns the known ways in which a lost connection stops work, which a short search is unlikely to find.
fn hangs(it: &Assessment) -> impl Iterator<Item = String> {
    let no_timeout = it.partition_max_ns().map(|ns| {
        format!(
            "A server power loss mid-request or a partition over {}, which can hang this client for good \
             unless you set request_timeout.",
            exact(ns)
        )
    });
    let keepalive = it.keepalive_ns().map(|ns| {
        format!(
            "An older driver without TCP keepalive after {}, which can hang for hours after a server power loss \
             unless you set request_timeout.",
            exact(ns)
        )
    });
    let lock = it.design.row().lock;
    let is_tested = it.tested_death_mid_operation
        || it.outage_remedy.as_ref().is_some_and(|remedy| remedy.cause == Cause::OpenTransaction);
    let transaction = lock.profile().idle_setting.filter(|_| it.lease_ns > 0 && !is_tested).and_then(|idle| {
        let (name, ns) = (idle.name, it.design.parameters().get(idle.name)?.span.high);
        let length = match it.design.parameters().has_default_idle_timeout(lock) {
            true => format!("hours unless you set {name}"),
            false if ns.unsigned_abs() > it.lease_ns => format!("{} ({name})", exact(ns)),
            false => return None,
        };
        Some(format!(
            "A client that dies or is cut off inside its transaction, which can block the lock for {length}."
        ))
    });
    [no_timeout, keepalive, transaction].into_iter().flatten()
}
