//! The limits of a review: the risks that remain, the defaults that it assumed, and what it did not test.

use fencepost_models::catalogue::Library;
use fencepost_reports::document::{Block, Term};
use fencepost_reports::numbers::{exact, long_time};
use fencepost_reports::wording::{listed, unbroken};
use fencepost_scenarios::design::{self, Design};
use fencepost_scenarios::failure::entries::unobtained;
use fencepost_scenarios::screen::grouping::group;
use fencepost_scenarios::verdict::Claim;
use fencepost_scenarios::verdict::server_loss::replicated;

use super::outage::unavailable;
use super::table;
use crate::review::{Assessment, Defect, FaultTest, Outcome, Review};

const NEVER_TESTED: &str = "Your real code (use audit --job); storage, disk or backup faults.";

/// Returns the caveats that no reader may miss.
pub(crate) fn essential(review: &Review) -> Vec<Term> {
    // A model that accuses a library of failing with no fault must show what it lacks.
    caveats(review, review.original.defects().contains(&Defect::FailsWithoutFault), None)
}

/// Returns what a comparison's recommendation assumes and has not tested. Its conclusion has the other caveats.
pub(crate) fn beside_choice(review: &Review) -> impl Iterator<Item = Block> {
    let paragraphs =
        [("Assumed:", assumed(review).unwrap_or_default()), ("Not tested:", untested(review).join(" "))];
    paragraphs.into_iter().filter(|(_, text)| !text.is_empty()).map(|(lead, text)| Block::led(lead, text))
}

/// Returns the [`essential`] caveats, the parts of a library that its model lacks, and what no review tests.
pub(crate) fn all(review: &Review) -> Vec<Term> {
    [&[everyday(review)][..], &caveats(review, true, Some(NEVER_TESTED))].concat()
}

/// Returns the caveats under their labels. `includes_library` adds what the model omits of the lock's library.
fn caveats(review: &Review, includes_library: bool, never_tested: Option<&str>) -> Vec<Term> {
    vec![
        ("Outage", Vec::from_iter(super::outage::advice(review.best()))),
        ("Remains", remaining(review)),
        ("Assumed", Vec::from_iter(assumed(review))),
        ("Not tested", Vec::from_iter(untested(review).into_iter().chain(never_tested.map(str::to_owned)))),
        ("Model omits", omissions(review, includes_library)),
    ]
}

/// States the effects of two everyday events: a deployment that stops the holder, and a flush of Redis.
pub(crate) fn everyday(review: &Review) -> Term {
    let events = review.events();
    let deployment = events.deployment.map(|wait| match wait.map(|sighting| sighting.to_ns) {
        None => "If a deployment stops the holder, no job is held up.".to_owned(),
        Some(None) => "If a deployment stops the holder, the lock stays stuck.".to_owned(),
        Some(Some(ns)) => {
            format!("If a deployment stops the holder, no job starts for {}.", unbroken(&long_time(ns)))
        }
    });
    // A flush that corrupts the data is among the risks that remain.
    let flush = (events.is_damaged_by_flush == Some(false))
        .then_some("A flushed or evicted lock left the data correct.");
    let text = Vec::from_iter(deployment.as_deref().into_iter().chain(flush)).join(" ");
    ("Events", Vec::from_iter((!text.is_empty()).then_some(text)))
}

/// Returns what the model lacks of the servers and, if asked, of the library.
fn omissions(review: &Review, includes_library: bool) -> Vec<String> {
    let lock = review.original.design.row().lock;
    let library = Library::of(lock).filter(|_| includes_library).map(|library| library.omits);
    library.into_iter().chain(lock.profile().omits).map(|omitted| format!("{omitted}.")).collect()
}

/// States the defaults and circumstances on which the results rest although the team has not confirmed them.
fn assumed(review: &Review) -> Option<String> {
    let design = &review.original.design;
    let mut sentences = Vec::new();
    let defaults = assumed_defaults(review);
    if !defaults.is_empty() {
        sentences.push(defaults.join(", ") + " (see --set).");
    }
    if let Some(storage) = design.storage().filter(|_| design.shares_servers() && !design.sets("data")) {
        sentences.push(format!(
            "The data is in the lock's {}; otherwise add --separate-storage.",
            storage.title()
        ));
    }
    if design.rereads_before_retry() {
        sentences.push(
            "A retry first looks for its write's ID in the data, and stops if that is there.".to_owned(),
        );
    }
    if let Some(pooled) = design::behind_pooler(review.best().design.row().lock) {
        sentences.push(format!("No pooler shares the lock's session; otherwise review {}.", pooled.name));
    }
    (!sentences.is_empty()).then(|| sentences.join(" "))
}

/// Returns the settings that decide the results and that the team has not given, as `key=value`.
fn assumed_defaults(review: &Review) -> Vec<String> {
    let (design, has_lease) = (&review.original.design, review.original.lease_ns > 0);
    // A library's default lease is what the team really runs with, so it is no assumption.
    let library_sets_lease = Library::of(design.row().lock)
        .is_some_and(|library| library.defaults.iter().any(|(name, _)| *name == "lease"));
    let lease = (has_lease && !library_sets_lease).then_some("lease");
    let client_defaults = lease.into_iter().chain(["work"]).filter_map(|name| unset_value(design, name));
    let mut defaults = Vec::from_iter(client_defaults.chain(server_defaults(design, has_lease)));
    for timer in review.decisive_timers() {
        let key = timer.split('=').next();
        if defaults.iter().all(|named| named.split('=').next() != key) {
            defaults.push(timer.clone());
        }
    }
    defaults
}

/// Returns a parameter as `key=value`, unless the team has set it or the design does not have it.
fn unset_value(design: &Design, name: &str) -> Option<String> {
    if design.sets(name) {
        return None;
    }
    Some(format!("{name}={}", design.parameters().get(name)?.written))
}

/// Returns the settings of the servers that decide the results, and that the team has not given.
pub(crate) fn server_defaults(design: &Design, has_lease: bool) -> impl Iterator<Item = String> {
    let lock = design.row().lock;
    // Without a lease, it is the idle timeout that ends a silent holder's grant.
    let is_decisive = move |name: &&str| {
        lock.profile().decisive_settings.contains(name)
            || !has_lease && lock.profile().idle_setting.is_some_and(|idle| idle.name == *name)
    };
    let names = lock.family.settings.iter().map(|setting| setting.name);
    names
        .filter(is_decisive)
        .filter(|name| !design.ignores(name))
        .filter_map(|name| unset_value(design, name))
}

/// Reports the side effects that a correct ledger hides.
fn repeats(best: &Assessment) -> Option<String> {
    let has_key = best.design.row().fence.promise().keys;
    let exposed = match has_key {
        true => "An email or API call that does not take the job's key",
        false if best.design.accepts_repeats() => "A charge, an email or an API call in a job",
        false => "An email or API call in a job",
    };
    let conclusive = best.faults.iter().filter(|test| test.claim() != Claim::NotTested);
    let tests = [&best.baseline].into_iter().chain(conclusive);
    // The first wins a tie.
    let worst = tests.rev().max_by_key(|test| test.runs_with_repeats())?;
    match (worst.runs_with_repeats(), worst.result.seeds) {
        (0, _) if best.has_overlaps() && best.design.has_lock() => {
            Some(format!("{exposed} can happen twice, because holders can overlap."))
        }
        // A key is needed only because jobs can repeat, even if no scripted fault made one do so.
        (0, _) => has_key
            .then(|| format!("{exposed} can happen twice, because no lock keeps a job from being repeated.")),
        (runs, all) => Some(format!(
            "{exposed} can happen twice: a job was repeated in {runs} of {all} runs of {}.",
            table::noun(worst)
        )),
    }
}

/// Returns a sentence for each risk that the design still has, with its fix if there is one.
fn remaining(review: &Review) -> Vec<String> {
    let best = review.best();
    let defects = best.defects();
    // A design that is still broken has no residual risks worth listing.
    if defects.contains(&Defect::FailsWithoutFault) {
        return Vec::new();
    }
    let mut risks = Vec::from_iter(repeats(best));
    if review.events().is_damaged_by_flush == Some(true)
        && !best.needs_fix()
        && !best.design.accepts_repeats()
    {
        risks.push(match best.design.shares_servers() {
            true => "A flush of Redis deletes the data along with the lock.".to_owned(),
            false => "The data is corrupted if Redis is flushed.".to_owned(),
        });
    }
    if let Some(ns) = best.untested_pause_ns() {
        let pause = unbroken(&long_time(ns));
        risks.push(format!("A holder that pauses for {pause} loses the lock to another client."));
    }
    // An outage near or above the limit is a defect, and is reported as one.
    if !defects.contains(&Defect::LongOutage) && !defects.contains(&Defect::MarginalOutage) {
        risks.extend(notable_outages(best));
    }
    if best.is_outlasted {
        risks.push("A job can outlast the lease, which is not renewed.".to_owned());
    }
    for (why, scenario) in best.faults.iter().filter_map(FaultTest::weak_spot) {
        risks.push(format!("{why} (see the scenario {scenario})."));
    }
    risks
}

/// States each outage of a test that is unbounded, or more than 10 % longer than the one after a holder dies.
fn notable_outages(best: &Assessment) -> Vec<String> {
    let mut sentences = Vec::new();
    for (test, outage) in best.outages() {
        // The table has the outage after a holder dies, and the length of one after the loss of a server.
        let Some(test) = test else { continue };
        let is_longer = best.outage.is_none_or(|dead| outage.ns > dead.ns + dead.ns / 10);
        if outage.is_open || is_longer && test.loss().is_none() {
            sentences.push(unavailable(best, Some(test), outage));
        }
    }
    sentences
}

/// Returns a sentence for each fault that the design, with its fix if there is one, has not really faced.
fn untested(review: &Review) -> Vec<String> {
    let best = review.best();
    let reasons = best.faults.iter().filter_map(|test| Some((why_untested(best, test)?, table::noun(test))));
    let mut sentences = Vec::new();
    for (reason, tests) in group(reasons) {
        sentences.push(format!("In {}, {reason}.", listed(tests)));
    }
    if best.design.max_outage_ns().is_some() && !best.needs_fix() {
        let mid_operation = if best.design.has_lock() && !best.tested_death_mid_operation {
            ", or after a holder stops in the middle of a lock operation"
        } else {
            ""
        };
        sentences.push(format!("Your outage limit during a network partition{mid_operation}."));
    }
    sentences.extend(best.design.untested_load());
    sentences.extend(hangs(best));
    sentences
}

/// Returns the reason why a test says less than its name suggests, or `None` if that needs no mention.
fn why_untested(best: &Assessment, test: &FaultTest) -> Option<String> {
    match (&test.outcome, replicated(test.result.row.lock)) {
        (_, Some(lock)) if test.lacks_replica() => {
            Some(format!("the server only restarts; for replicas, review {}", lock.name))
        }
        (Outcome::Inapplicable(_), _) if !best.design.has_lock() => None,
        (Outcome::Inapplicable(reason), _) => Some(reason.clone()),
        // The verdict states these, unless a worse defect takes their place.
        (Outcome::Inconclusive(reason), _) => best.needs_fix().then(|| reason.clone()),
        _ => (test.lacks_replica() && best.design.has_lock()).then(|| "the server only restarts".to_owned()),
    }
}

/// Returns the known ways in which a lost connection stops work, which a short search is unlikely to find.
fn hangs(assessment: &Assessment) -> impl Iterator<Item = String> {
    let no_timeout = assessment.partition_max_ns().map(|ns| {
        format!(
            "A server power loss mid-request or a partition over {}, which can hang this client for good \
             unless you set request_timeout.",
            exact(ns)
        )
    });
    let keepalive = assessment.keepalive_ns().map(|ns| {
        format!(
            "An older driver without TCP keepalive after {}, which can hang for hours after a server power loss \
             unless you set request_timeout.",
            exact(ns)
        )
    });
    [no_timeout, keepalive, open_transaction(assessment)].into_iter().flatten()
}

/// States how long a dead client's open transaction blocks a lease that is kept in a database. Only the database's idle
/// timeout ends that, so it is a risk unless the timeout is within the lease, or the review has tested the case.
fn open_transaction(assessment: &Assessment) -> Option<String> {
    let (lock, parameters) = (assessment.design.row().lock, assessment.design.parameters());
    let is_tested = assessment.tested_death_mid_operation
        || assessment
            .outage_remedy
            .as_ref()
            .is_some_and(|remedy| remedy.cause.is(&unobtained::STALLED_TRANSACTION));
    if assessment.lease_ns == 0 || is_tested {
        return None;
    }
    let name = lock.profile().idle_setting?.name;
    let timeout_ns = parameters.get(name)?.span.high;
    let length = match parameters.has_default_idle_timeout(lock) {
        true => format!("hours unless you set {name}"),
        false if timeout_ns.unsigned_abs() > assessment.lease_ns => format!("{} ({name})", exact(timeout_ns)),
        false => return None,
    };
    Some(format!(
        "A client that dies or is cut off inside its transaction, which can block the lock for {length}."
    ))
}
