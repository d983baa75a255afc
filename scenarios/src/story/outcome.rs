//! Writes a story's `Outcome` section. It compares the final ledger with the expected one, and reports unfinished
//! work, overwritten writes, double holders and outages.

use std::collections::{BTreeMap, BTreeSet};

use fencepost_checker::Analysis;
use fencepost_checker::chronicle::{Account, DebitEnd, DebitFate};
use fencepost_checker::history::{DebitId, JobId, LockId, ResourceId};
use fencepost_models::workload::{Pace, Words};
use fencepost_reports::wording::{
    capitalised, count, debits, in_words, instant, is_or_are, money, numbered, span, was_or_were,
};

use super::narrator::Narrator;
use super::plot::Plot;
use super::{Section, stall};
use crate::verdict::Case;

pub(super) fn section(plot: &Plot<'_>, narrator: &Narrator<'_>, analysis: &Analysis) -> Section {
    let unfinished = unfinished(plot, narrator, analysis);
    let accounts = (0..).map(ResourceId).zip(&plot.chronicle.accounts);
    let accounts = accounts.map(|(id, ledger)| account(plot, id, ledger, unfinished.is_some()));
    let mut paragraphs: Vec<String> = accounts.collect();
    if paragraphs.is_empty() {
        paragraphs.push("The history declares no protected resource.".to_owned());
    }
    if let Some(reasons) = unfinished {
        paragraphs.push(format!("But WORK IS UNFINISHED. {}", reasons.join(" ")));
    }
    if plot.case.run.is_some_and(|run| run.result.is_cut_off()) && !plot.case.fails_liveness() {
        paragraphs.push(
            "The run hit its time limit, so this outcome may not be final. Raise the parameter limit."
                .to_owned(),
        );
    }
    paragraphs.extend(skipped_ticks(plot, analysis));
    paragraphs.extend(overwritten(plot));
    paragraphs.extend(double_holders(plot, analysis));
    paragraphs.extend(notable_outage(plot, analysis));
    paragraphs.extend(stall::judgement(plot));
    // A finding already shows how its holder lost the lock.
    if analysis.findings.is_empty() && plot.case.availability.locks_lost > 0 {
        let times = match plot.case.availability.locks_lost {
            1 => "once".to_owned(),
            times => count(times as usize, "time"),
        };
        paragraphs.push(format!("A live holder lost the lock {times}."));
    }
    Section { title: "Outcome".to_owned(), paragraphs }
}

/// Reports the run's outage, if it is a liveness failure or longer than an ordinary handover.
fn notable_outage(plot: &Plot<'_>, analysis: &Analysis) -> Option<String> {
    let outage = plot.stall.as_ref()?.outage;
    // A finding usually comes with the wait for one lease, so an outage must then last two leases to be reported.
    let lease_ns = plot.cast.lock(None).filter(|lock| !lock.by_session).map_or(0, |lock| lock.ttl_ns);
    let shortest_ns = if analysis.findings.is_empty() { 0 } else { lease_ns.saturating_mul(2) };
    if !plot.case.fails_liveness() && outage.duration_ns() < shortest_ns.max(Case::HANDOVER_NS) {
        return None;
    }
    let bound = if plot.case.availability.open == Some(outage) { "at least " } else { "" };
    let (from, wait) = (instant(outage.from_ns), stall::wait(outage.duration_ns()));
    Some(format!("From {from}, no client could get the lock for {bound}{wait}."))
}

/// Describes the final state of one ledger.
fn account(plot: &Plot<'_>, id: ResourceId, ledger: &Account, is_unfinished: bool) -> String {
    let name = plot.cast.resource(Some(id));
    if !ledger.is_recorded && plot.case.run.is_some() {
        return format!("No request reached the {name}.");
    }
    if !ledger.is_recorded {
        return format!("The history does not record the contents of the {name}.");
    }
    let fates: Vec<&DebitFate> = plot.chronicle.debits.values().filter(|fate| fate.resource == id).collect();
    let ids = |predicate: fn(&DebitFate) -> bool| -> Vec<DebitId> {
        fates.iter().filter(|fate| predicate(fate)).map(|fate| fate.debit.id).collect()
    };
    let phantom = ids(|fate| fate.end == DebitEnd::Phantom);
    let unconfirmed = ids(|fate| fate.end == DebitEnd::Booked && !fate.is_confirmed && !fate.was_read);

    let holds = count(ledger.debits.len(), "debit");
    let mut text = format!("The {name} holds {holds}, and its balance is {}.", money(ledger.balance));
    text += &confirmed(
        fates.iter().filter(|fate| fate.is_confirmed).count(),
        &ids(|fate| fate.was_read && !fate.is_confirmed),
        &ids(|fate| fate.end == DebitEnd::Lost),
    );
    for (invoice, ids) in duplicates(&fates) {
        text += &duplicate_sentence(plot.words(), invoice, &ids);
    }
    if !phantom.is_empty() {
        text += &format!(" It contains {}, either never requested or reported as failed.", debits(&phantom));
    }
    if !unconfirmed.is_empty() {
        text += &format!(" {} took effect without an acknowledgement.", capitalised(&debits(&unconfirmed)));
    }
    let unknown = fates.iter().filter(|fate| fate.end == DebitEnd::Unknown);
    for fate in unknown {
        let who = fate.worker.map_or_else(|| "A client".to_owned(), |worker| plot.cast.worker(worker));
        let debit = debits(&[fate.debit.id]);
        text += &format!(" {who} never learnt the outcome of {debit}: it is not in the {name}.");
    }
    text + &difference(&fates, ledger, is_unfinished)
}

/// Reports whether the debits known to be applied (acknowledged, or only read) survived.
fn confirmed(confirmed: usize, only_read: &[DebitId], lost: &[DebitId]) -> String {
    let confirmed = match confirmed {
        0 => "No debit was acknowledged".to_owned(),
        1 => "One debit was acknowledged".to_owned(),
        number => format!("{}\u{a0}debits were acknowledged", capitalised(&in_words(number))),
    };
    let verb = is_or_are(lost.len());
    match (only_read.is_empty(), lost.is_empty()) {
        (true, true) => format!(" {confirmed}, and none is missing."),
        (true, false) => format!(" {confirmed}, but {} {verb} LOST.", debits(lost)),
        (false, is_complete) => {
            let (was, them) = match only_read.len() {
                1 => ("was", "it"),
                _ => ("were", "them"),
            };
            let others = debits(only_read);
            let all = format!(" {confirmed}; {others} {was} not, but a read observed {them}.");
            match is_complete {
                true => format!("{all} None of these is missing."),
                false => format!("{all} Of all these, {} {verb} LOST.", debits(lost)),
            }
        }
    }
}

/// Returns the debits of each job that has more than one in the final ledger.
fn duplicates(fates: &[&DebitFate]) -> BTreeMap<JobId, Vec<DebitId>> {
    let mut settled: BTreeMap<JobId, Vec<DebitId>> = BTreeMap::new();
    for fate in fates.iter().filter(|fate| matches!(fate.end, DebitEnd::Booked | DebitEnd::Phantom)) {
        settled.entry(fate.debit.invoice).or_default().push(fate.debit.id);
    }
    settled.retain(|_, debits| debits.len() > 1);
    settled
}

fn duplicate_sentence(words: &Words, invoice: JobId, ids: &[DebitId]) -> String {
    let times = if ids.len() == 2 { "TWICE".to_owned() } else { format!("{} TIMES", ids.len()) };
    format!(" {}\u{a0}{invoice} was {} {times} ({}).", capitalised(words.job), words.done, debits(ids))
}

/// Compares the balance with the expected one, in which each job counts once.
fn difference(fates: &[&DebitFate], ledger: &Account, is_unfinished: bool) -> String {
    let due = fates.iter().filter(|fate| matches!(fate.end, DebitEnd::Booked | DebitEnd::Lost));
    let due: BTreeMap<JobId, i128> =
        due.map(|fate| (fate.debit.invoice, i128::from(fate.debit.amount))).collect();
    let expected = due.values().fold(ledger.start, |balance, amount| balance.saturating_sub(*amount));
    match ledger.balance.saturating_sub(expected) {
        0 if is_unfinished => " The balance is correct for the applied debits.".to_owned(),
        0 => " The balance is correct.".to_owned(),
        excess if excess > 0 => {
            format!(" The balance should be {}: it is {} too high.", money(expected), money(excess))
        }
        excess => format!(" The balance should be {}: it is {} too low.", money(expected), money(-excess)),
    }
}

/// Returns one sentence for each reason that work is unfinished, or `None` if there is none.
///
/// A history shows waiting clients, paused clients and started jobs, but not the total number of jobs. The
/// runner may have supplied that total to `analysis`.
pub(super) fn unfinished(
    plot: &Plot<'_>,
    narrator: &Narrator<'_>,
    analysis: &Analysis,
) -> Option<Vec<String>> {
    let mut reasons = Vec::new();
    reasons.extend(waiting(plot, narrator, analysis));
    for &node in narrator.state.paused.keys() {
        let workers = plot.cast.workers_on(node);
        let mut holds = workers.iter().flat_map(|&worker| narrator.state.beliefs(worker));
        if holds.any(|hold| narrator.state.of(Some(hold)).work.wrote_ns.is_none()) {
            let name = plot.cast.machine(node);
            reasons.push(format!("{name} is still paused in the middle of its work."));
        }
    }
    reasons.extend(given_up(plot, analysis));
    reasons.extend(started_only(plot, narrator));
    reasons.extend(undone(plot, analysis));
    (!reasons.is_empty()).then_some(reasons)
}

/// Reports abandoned jobs.
fn given_up(plot: &Plot<'_>, analysis: &Analysis) -> Option<String> {
    // `account` reports jobs whose outcome is indeterminate.
    let counts = &analysis.counts;
    let number = counts.jobs_given_up.saturating_sub(counts.jobs_unknown);
    let number = usize::try_from(number).unwrap_or(usize::MAX);
    if number == 0 {
        return None;
    }
    let (job, were) = (plot.words().job, was_or_were(number));
    let plural = if number == 1 { "" } else { "s" };
    Some(format!("{}\u{a0}{job}{plural} {were} abandoned.", capitalised(&in_words(number))))
}

/// Returns the number of ticks that every client skipped by design, as a scheduler does while the lock is held.
///
/// It is 0 if the run stalled or hit its time limit, where a missed tick counts as unfinished work.
fn skipped(plot: &Plot<'_>, analysis: &Analysis) -> u64 {
    let is_by_design = plot.workload.pace == Pace::Scheduled
        && !plot.case.fails_liveness()
        && plot.case.availability.open.is_none()
        && plot.case.run.is_none_or(|run| !run.result.is_cut_off());
    if is_by_design { analysis.counts.jobs_missed } else { 0 }
}

fn skipped_ticks(plot: &Plot<'_>, analysis: &Analysis) -> Option<String> {
    let number = usize::try_from(skipped(plot, analysis)).ok().filter(|ticks| *ticks > 0)?;
    let ticks = count(number, plot.words().job);
    Some(format!("{ticks} {} skipped, because no client obtained the lock then.", was_or_were(number)))
}

/// Reports the total of unfinished jobs, unless all of them were abandoned or skipped.
fn undone(plot: &Plot<'_>, analysis: &Analysis) -> Option<String> {
    let counts = &analysis.counts;
    let unfinished = counts.jobs_unfinished.saturating_sub(skipped(plot, analysis));
    if unfinished == 0 {
        return None;
    }
    let noun = plot.words().job;
    if counts.jobs_finished + counts.jobs_unknown == 0 {
        return Some(format!("No {noun} was finished."));
    }
    let given_up = counts.jobs_given_up.saturating_sub(counts.jobs_unknown);
    let number = usize::try_from(unfinished + given_up).unwrap_or(usize::MAX);
    Some(format!("In total, {} {} not finished.", count(number, noun), was_or_were(number)))
}

/// Reports the clients that are still waiting when the run ends.
fn waiting(plot: &Plot<'_>, narrator: &Narrator<'_>, analysis: &Analysis) -> Option<String> {
    let number = usize::try_from(analysis.waiting_at_end).unwrap_or(usize::MAX);
    let mut queue = narrator.state.queue();
    queue.sort_unstable();
    let (are, they) = match number {
        0 => return None,
        1 => ("is", "it"),
        _ => ("are", "they"),
    };
    let who = match (queue.len() == number, number) {
        (true, _) => plot.cast.workers(&queue),
        (false, 1) => "One client".to_owned(),
        (false, _) => format!("{}\u{a0}clients", capitalised(&in_words(number))),
    };
    let has_one_lock = plot.cast.header().locks.len() == 1;
    let owner = has_one_lock.then(|| narrator.state.owner(LockId(0))).flatten();
    let owner = owner.and_then(|owner| narrator.state.of(Some(owner)).worker);
    let owner = owner.map(|owner| {
        format!(" According to {}, {} holds it.", plot.cast.service(None), plot.cast.worker(owner))
    });
    let job = plot.words().job;
    let rest = match (plot.workload.shares_jobs, number) {
        (true, 1) => format!(", and has not processed all {job}s"),
        (true, _) => format!(", and have not processed all {job}s"),
        (false, _) => format!(", so {they} never finished"),
    };
    let owner = owner.unwrap_or_default();
    Some(format!("{who} {are} still waiting for the lock at the end of the run{rest}.{owner}"))
}

/// Reports jobs that were started but produced no debit.
fn started_only(plot: &Plot<'_>, narrator: &Narrator<'_>) -> Option<String> {
    // `account` reports indeterminate debits.
    let settled = plot.chronicle.debits.values().filter(|fate| fate.end != DebitEnd::Refused);
    let settled: BTreeSet<u64> = settled.map(|fate| fate.debit.invoice.0).collect();
    let jobs: Vec<u64> = narrator.begun.keys().copied().filter(|job| !settled.contains(job)).collect();
    let Words { job, done, .. } = plot.words();
    let (was, what) = (was_or_were(jobs.len()), capitalised(&numbered(job, &jobs)));
    (!jobs.is_empty()).then(|| format!("{what} {was} started but never {done}."))
}

/// Counts the distinct overwritten writes, including those that were later restored.
fn overwritten(plot: &Plot<'_>) -> Option<String> {
    let gone: BTreeSet<&DebitId> =
        plot.chronicle.bookings.values().flat_map(|booking| &booking.gone).collect();
    let what = match gone.len() {
        0 => return None,
        1 => "one write was overwritten".to_owned(),
        number => format!("{}\u{a0}writes were overwritten", in_words(number)),
    };
    Some(format!("During the run, {what} because of an outdated read."))
}

/// Reports the total time with more than one holder, and any duplicate runs.
fn double_holders(plot: &Plot<'_>, analysis: &Analysis) -> Option<String> {
    let (ns, most) = (analysis.times.double_holder_ns, analysis.times.max_holders);
    if ns == 0 || most < 2 {
        return None;
    }
    let number = if most == 2 { "two".to_owned() } else { format!("up to {}", in_words(most as usize)) };
    let what = if plot.cast.has_service(None) {
        "each believed that they held the lock"
    } else {
        "worked concurrently"
    };
    let mut text = format!("For {}, {number} clients {what}.", span(ns));
    match usize::try_from(analysis.counts.duplicate_runs).unwrap_or(usize::MAX) {
        0 => {}
        1 => text += " One job was started a second time.",
        times => text += &format!(" Jobs were restarted {}\u{a0}times.", in_words(times)),
    }
    Some(text)
}
