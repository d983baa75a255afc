//! Advice for a holder that was late although its code is correct.
//!
//! No lock can prevent that. If the data was damaged, the advice is a fence at the resource. If there was only a
//! double holder, it explains what kept the data intact, and whether that can be relied on.

use fencepost_checker::Finding;
use fencepost_checker::finding::{Assumption, Blame, FindingKind};
use fencepost_checker::history::{CeaseReason, Compared, Event, FencePromise, Refuse};
use fencepost_models::workload::Words;
use fencepost_reports::wording::{harm, instant};

use crate::story::narrator::Narrator;
use crate::story::plot::Plot;

pub(super) fn text(plot: &Plot<'_>, narrator: &Narrator<'_>, finding: &Finding) -> String {
    let is_damage = |other: &&Finding| other.kind != FindingKind::Overlap && other.older == finding.older;
    match plot.case.analysis.findings.iter().find(is_damage) {
        _ if finding.kind != FindingKind::Overlap => check_at_resource(plot, finding),
        Some(damage) => format!(
            "No lock can rule out double holders. This one led to {}: see the advice for that finding.",
            harm(damage.kind)
        ),
        None => overlap(plot, narrator, finding),
    }
}

/// Explains why a double holder left the data intact.
fn overlap(plot: &Plot<'_>, narrator: &Narrator<'_>, finding: &Finding) -> String {
    let older = finding.older.and_then(|hold| plot.worker_of(hold));
    let name = older.map_or_else(|| "the older holder".to_owned(), |worker| plot.cast.worker(worker));
    let ledger = plot.cast.resource(None);
    let Words { job, act, .. } = plot.words();
    if let Some(miss) = narrator.near_misses.first() {
        let (late, newer) = (plot.cast.worker(miss.late), plot.cast.worker(miss.newer));
        return format!(
            "Nothing more was needed this time, but the write fence sufficed only because {newer} \
             wrote first. Had {late}'s write arrived between {newer}'s read (at {}) and write (at {}), \
             it would have been accepted, and {newer} would have overwritten it. A fence that also \
             checks reads closes this gap.",
            instant(miss.read_ns),
            instant(miss.wrote_ns),
        );
    }
    let is_older = |worker| Some(worker) == older;
    let gave_up = plot.entries.iter().any(|entry| match &entry.event {
        Event::Cease(cease) => cease.reason == CeaseReason::DeadlinePassed && is_older(cease.worker),
        _ => false,
    });
    let checks_keys = plot.cast.fence(None).promise().keys;
    // A request under the client's later grant is not stale, whatever its token. An idempotency key rejects a
    // repetition under any grant.
    let is_stale = |refuse: &Refuse| {
        is_older(refuse.worker) && (refuse.hold.is_none() || refuse.hold == finding.older || checks_keys)
    };
    let was_refused =
        plot.entries.iter().any(|entry| matches!(&entry.event, Event::Refuse(refuse) if is_stale(refuse)));
    if was_refused && checks_keys {
        format!(
            "Nothing more was needed: the {ledger} recognised the {job}'s idempotency key and rejected \
             the second {act}. This works regardless of sender and timing."
        )
    } else if was_refused {
        format!(
            "Nothing more was needed: the {ledger} rejected the stale request. No lock can do that, \
             because only the {ledger} sees the order in which requests arrive."
        )
    } else if plot.cast.promise() != FencePromise::NOTHING {
        format!(
            "Nothing more was needed this time: the {ledger}'s fence had no stale request of {name} to reject."
        )
    } else if gave_up {
        format!(
            "Nothing more was needed this time: {name} fell behind before its check, so the \
             check caught the expiry. No check can catch a delay between the check and the {act}: that \
             takes a fence at the {ledger}."
        )
    } else {
        format!(
            "Nothing more was needed this time: the overlap did no damage. No lock can rule out \
             double holders, but a fence that checks both reads and writes at the {ledger} prevents lost \
             updates."
        )
    }
}

/// Suggests a fence for a data anomaly caused by a correct but delayed holder.
fn check_at_resource(plot: &Plot<'_>, finding: &Finding) -> String {
    let (ledger, Words { job, act, .. }) = (plot.cast.resource(finding.resource), plot.words());
    let newer = finding.newer.and_then(|hold| plot.worker_of(hold));
    let newer = newer.map_or_else(|| "the newer holder".to_owned(), |worker| plot.cast.worker(worker));
    let late = match finding.assumption {
        Some(Assumption::BoundedDelay) => "longer delays",
        Some(Assumption::ClockDoesNotJump) => "larger clock errors",
        None if finding.blame == Blame::Holder => "longer outages of the lock service",
        _ => "longer pauses",
    };
    let lease = if plot.cast.is_lease(finding.lock) { "lease" } else { "timeout" };
    let promise = plot.cast.fence(finding.resource).promise();
    match promise.tokens {
        _ if finding.kind == FindingKind::DoubleDebit => format!(
            "Give each {job} an idempotency key: a unique ID that the {ledger} stores atomically with \
             the {act}. It can then reject a second {act} regardless of sender and timing. A longer \
             {lease} would still fail under {late}."
        ),
        Compared::Nothing if promise == FencePromise::NOTHING => {
            let how = if plot.cast.has_tokens(finding.lock) {
                format!(
                    "Send the token with every read and write, and have the {ledger} reject tokens below \
                     the highest it has seen. Or have it"
                )
            } else {
                "This lock has no tokens, but the resource can".to_owned()
            };
            format!(
                "Only the {ledger} sees the order in which requests arrive, so it must do the checking. \
                 {how} accept a write only if the record's version is unchanged since the read \
                 (compare-and-set). A longer {lease} would still fail under {late}."
            )
        }
        Compared::Writes => format!(
            "Send the token with reads too. The {ledger} would then have seen {newer}'s token in time to \
             reject the stale write. A version check (compare-and-set) also works."
        ),
        Compared::Nothing | Compared::ReadsAndWrites => {
            format!("This fence should have prevented it: see above for what the {ledger} accepted.")
        }
    }
}
