//! The headline of a scenario's HTML report: which lock or fence to choose for a workload, and the evidence for that.

use fencepost_checker::history::FenceMode;
use fencepost_reports::signal::Signal;
use fencepost_reports::verdict::Verdict;
use fencepost_reports::wording::enumeration;

use super::standing::{alternatives, signal};
use super::{anomaly_name, availability};
use crate::definition::expectation::Count;
use crate::definition::fence_names::fence_label;
use crate::screen::grouping::group;
use crate::verdict::{Choice, LockVerdict, Standing};

/// The evidence counts larger groups of locks instead of naming them.
const NAMED_MAX: usize = 3;

/// An outage is mentioned from this many milliseconds.
const NOTABLE_OUTAGE_MS: u64 = 10_000;

/// The wording of a [`Choice`].
pub(crate) struct Decision<'a> {
    choice: Choice<'a>,
}

impl<'a> Decision<'a> {
    pub(crate) fn new(all: &'a [LockVerdict<'a>]) -> Self {
        Decision { choice: Choice::of(all) }
    }

    /// Returns the worst signal of any lock. A failure that the advice avoids is only a warning.
    pub(crate) fn signal(&self) -> Signal {
        // Signals are ordered from worst to best.
        let worst = self.choice.locks.iter().map(|lock| signal(lock)).min().unwrap_or_default();
        if self.advice().is_some() { worst.max(Signal::Warn) } else { worst }
    }

    pub(crate) fn question(&self) -> String {
        match self.choice.locks[..] {
            [only] => format!("What keeps the data correct with {}?", name(only)),
            _ => "Which lock and which fence keep the data correct?".to_owned(),
        }
    }

    /// Returns what to choose, or that nothing can be chosen.
    pub(crate) fn answer(&self) -> String {
        let has_faults =
            self.choice.locks.iter().flat_map(|lock| &lock.rows).any(|row| !row.faults.is_empty());
        let scope = if has_faults { "Against this fault" } else { "In this scenario" };
        if let Some(advice) = self.advice() {
            return format!("{scope}, {advice}.");
        }
        let failed =
            Vec::from_iter(self.choice.locks.iter().copied().filter(|lock| lock.standing.is_failure()));
        let rest =
            if failed.len() < self.choice.locks.len() { "; the other results prove nothing" } else { "" };
        let who = match failed.len() {
            0 => return "These runs support no recommendation.".to_owned(),
            count if count > NAMED_MAX && rest.is_empty() => "any of these locks".to_owned(),
            _ => either(&failed),
        };
        if failed.iter().all(|lock| lock.standing == Standing::Stalled) {
            format!("{scope}, expect work to stall with {who}.")
        } else if failed.iter().all(|lock| lock.standing == Standing::Fenced) {
            format!("{scope}, a fence is needed with {who}, and some work still goes unfinished.")
        } else {
            format!("{scope}, do not rely on {who} as configured{rest}.")
        }
    }

    /// Returns every supported option, or `None` if there is none.
    pub(crate) fn advice(&self) -> Option<String> {
        let options: Vec<String> = [self.fence_advice(), self.lock_advice()].into_iter().flatten().collect();
        (!options.is_empty()).then(|| options.join(", or "))
    }

    /// Recommends the fences. It names their locks if they did not rescue every lock that failed.
    pub(crate) fn fence_advice(&self) -> Option<String> {
        let checks: Vec<String> = self.choice.fences.iter().map(|fence| check(*fence)).collect();
        let advice = format!("make the storage check {}", checks.join(" or "));
        match &self.choice.fenced[..] {
            [] => None,
            _ if self.choice.covers_all() => Some(advice),
            fenced => Some(format!("{advice} with {}", either(fenced))),
        }
    }

    /// Recommends the locks that held unfenced, with their price and their limit.
    fn lock_advice(&self) -> Option<String> {
        let locks = &self.choice.unfenced;
        let usual_ms = longest_outage(&self.choice.fenced).map_or(0, |(ms, _)| ms);
        // An outage is a price only if it is clearly longer, by half, than with the locks that need a fence.
        let threshold_ms = NOTABLE_OUTAGE_MS.max(usual_ms + usual_ms / 2);
        let outage = longest_outage(locks).filter(|(ms, _)| *ms >= threshold_ms);
        let price = outage.map(|(_, time)| format!(" and accept outages ({time} here)")).unwrap_or_default();
        let limit = match self.choice.exposed_to_pauses()[..] {
            [] => String::new(),
            [only] => format!("; {} still needs a fence against pauses", name(only)),
            _ => "; every lock with a lease still needs a fence against pauses".to_owned(),
        };
        (!locks.is_empty()).then(|| format!("use {}{price}{limit}", either(locks)))
    }

    /// Returns the evidence, with one clause for each group of locks that fared alike.
    pub(crate) fn reason(&self) -> String {
        let mut locks = self.choice.locks.clone();
        // `false` sorts first: the locks that the advised fences rescue, then others with wrong data, then those that
        // need no fence.
        locks.sort_by_key(|lock| {
            (!self.choice.is_fenced(lock), !lock.has_wrong_data(), !lock.needs_no_fence(), signal(lock))
        });
        // "4 of 6 locks lost debits" would imply that the other two did not.
        let with_wrong_data = locks.iter().filter(|lock| lock.has_wrong_data());
        let failures_differ = group(with_wrong_data.map(|lock| (self.outcome(lock), ()))).len() > 1;
        let clause = |(outcome, locks): (String, Vec<String>)| match (locks.len(), self.choice.locks.len()) {
            // A choice includes the baseline only if there is no real lock.
            _ if self.choice.locks[0].is_baseline() => format!("Clients without a lock {outcome}"),
            (..=NAMED_MAX, _) => format!("{} {outcome}", enumeration(&locks)),
            (count, all) if count == all => format!("All {all} locks {outcome}"),
            (count, _) if failures_differ => format!("{count} locks {outcome}"),
            (count, all) => format!("{count} of {all} locks {outcome}"),
        };
        let groups = group(locks.iter().map(|lock| (self.outcome(lock), name(lock))));
        let mut clauses: Vec<String> = groups.into_iter().map(clause).collect();
        if locks.iter().all(|lock| signal(lock) == Signal::Unknown || lock.standing == Standing::Stalled) {
            let outage = longest_outage(&locks).filter(|(ms, _)| *ms >= NOTABLE_OUTAGE_MS);
            clauses.extend(outage.map(|(_, time)| format!("the longest outage lasted {time}")));
        }
        clauses.join("; ") + "."
    }

    /// Returns what happened to a lock, as a predicate that suits any number of subjects.
    fn outcome(&self, lock: &LockVerdict<'_>) -> String {
        let anomaly = anomaly_name(&lock.rows);
        // "Lost debits" is a predicate by itself.
        let is_loss = super::only_anomaly(&lock.rows) == Some(Count::LostDebits);
        let harm = if is_loss { anomaly.to_owned() } else { format!("had {anomaly}") };
        let failed = lock.failed_fences();
        let with = if failed.contains(&FenceMode::Off) {
            "without a fence".to_owned()
        } else {
            format!("with fence {}", alternatives(&failed))
        };
        let fences =
            alternatives(if self.choice.is_fenced(lock) { &self.choice.fences } else { &lock.fences });
        let stall = if lock.stalls { ", but left work unfinished" } else { "" };
        let is_split = lock.rows.iter().any(|row| row.exclusion() == Verdict::Fail);
        let lapse = if is_split { "admitted two holders" } else { "broke a guarantee" };
        match lock.standing {
            Standing::Unprotected if lock.has_lost_commits() => {
                format!(
                    "{harm} that no fence can save, because the ledger itself was on the server that lost commits"
                )
            }
            Standing::Unprotected if lock.rows.len() == 1 => format!("{harm} {with}"),
            Standing::Unprotected if failed.len() == lock.rows.len() => {
                format!("{harm} with every fence tried")
            }
            Standing::Unprotected => format!("{harm}, which no fence tried rules out"),
            Standing::Fenced if failed.is_empty() => {
                format!("{lapse}, with no {anomaly} under {fences}{stall}")
            }
            Standing::Fenced => format!("{harm} {with}, and none with {fences}{stall}"),
            Standing::Guarded => {
                format!("{lapse}, but the store let only the owner write{stall}")
            }
            Standing::Exposed => format!("{lapse}, and nothing tried rules out {anomaly}"),
            Standing::Stalled => "stalled or left jobs unfinished".to_owned(),
            Standing::NotReached => "showed no anomaly here, but can fail under other conditions".to_owned(),
            Standing::Unexplained => {
                "showed no anomaly, which may only mean that these runs missed it".to_owned()
            }
            Standing::NoFault => "showed no anomaly, but faced no fault".to_owned(),
            Standing::Withstands => "kept one holder at a time, by design".to_owned(),
            _ => "gave no conclusive result".to_owned(),
        }
    }
}

/// Returns the longest outage of any of these locks, in milliseconds and formatted.
fn longest_outage(locks: &[&LockVerdict<'_>]) -> Option<(u64, String)> {
    let rows: Vec<_> = locks.iter().flat_map(|lock| lock.rows.clone()).collect();
    availability::longest(&rows).map(|(ms, time)| (ms, time.replace(' ', "\u{a0}")))
}

fn name(lock: &LockVerdict<'_>) -> String {
    super::listed(&[lock.lock.name])
}

fn either(locks: &[&LockVerdict<'_>]) -> String {
    super::either(&locks.iter().map(|verdict| verdict.lock.name).collect::<Vec<_>>())
}

/// Names what the storage checks under a fence.
fn check(fence: FenceMode) -> String {
    match fence {
        FenceMode::Idempotency => "idempotency keys".to_owned(),
        FenceMode::Cas => "versions".to_owned(),
        FenceMode::ReadWrite => "fencing tokens".to_owned(),
        _ => format!("fencing tokens ({})", fence_label(fence)),
    }
}
