//! States in two sentences what to choose, and why.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::DataPlacement;
use fencepost_scenarios::{Verdict, fence_name};

use super::standing::{Assessment, Standing, alternatives};
use super::{anomaly_name, availability};
use crate::grouping::group;
use crate::signal::Signal;
use crate::story::wording::enumeration;

/// The evidence counts larger groups of locks instead of naming them.
const NAMED_MAX: usize = 3;

/// An outage is mentioned from this many milliseconds.
const NOTABLE_OUTAGE_MS: u64 = 10_000;

/// The choice that the locks of one workload support.
pub(crate) struct Decision<'a> {
    /// The locks, without the unlocked baseline unless it ran alone.
    locks: Vec<&'a Assessment<'a>>,
    /// The fences to recommend.
    fences: Vec<FenceMode>,
}

impl<'a> Decision<'a> {
    pub(crate) fn new(all: &'a [Assessment<'a>]) -> Self {
        let locks: Vec<_> = all.iter().filter(|it| all.len() == 1 || !it.is_baseline()).collect();
        let fenced = || locks.iter().filter(|it| it.standing == Standing::Fenced && !it.stalls);
        let always_held =
            |fence: &FenceMode| fenced().all(|it| it.row(*fence).is_none() || it.supports(*fence));
        let held = FenceMode::ALL.into_iter().filter(|fence| fenced().any(|it| it.supports(*fence)));
        let mut fences: Vec<_> = held.clone().filter(always_held).collect();
        if fences.is_empty() {
            fences.extend(held.take(1));
        }
        Decision { locks, fences }
    }

    fn select(&self, test: impl Fn(&Assessment<'_>) -> bool) -> Vec<&'a Assessment<'a>> {
        self.locks.iter().copied().filter(|it| test(it)).collect()
    }

    fn is_covered(&self, lock: &Assessment<'_>) -> bool {
        lock.standing == Standing::Fenced && self.fences.iter().any(|fence| lock.supports(*fence))
    }

    /// Returns the worst signal of any lock. A failure that the advice avoids is only a warning.
    pub(crate) fn signal(&self) -> Signal {
        let worst = self.locks.iter().map(|it| it.signal()).min().unwrap_or_default();
        if self.advice().is_some() { worst.max(Signal::Warn) } else { worst }
    }

    pub(crate) fn question(&self) -> String {
        match self.locks[..] {
            [only] => format!("What keeps the data correct with {}?", name(only)),
            _ => "Which lock and which fence keep the data correct?".to_owned(),
        }
    }

    /// Returns what to choose, or that nothing can be chosen.
    pub(crate) fn answer(&self) -> String {
        let has_faults = self.locks.iter().flat_map(|it| &it.rows).any(|row| !row.faults.is_empty());
        let scope = if has_faults { "Against this fault" } else { "In this scenario" };
        if let Some(advice) = self.advice() {
            return format!("{scope}, {advice}.");
        }
        let failed = self.select(|it| it.signal() <= Signal::Warn);
        let rest = if failed.len() < self.locks.len() { "; the other results prove nothing" } else { "" };
        let who = match failed.len() {
            0 => return "These runs support no recommendation.".to_owned(),
            count if count > NAMED_MAX && rest.is_empty() => "any of these locks".to_owned(),
            _ => either(&failed),
        };
        if failed.iter().all(|it| it.standing == Standing::Stalled) {
            format!("{scope}, expect work to stall with {who}.")
        } else if failed.iter().all(|it| it.standing == Standing::Fenced) {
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
        let checks: Vec<String> = self.fences.iter().map(|fence| check(*fence)).collect();
        let advice = format!("make the storage check {}", checks.join(" or "));
        let is_left_out =
            |it: &&Assessment<'_>| it.signal() <= Signal::Warn && !self.is_covered(it) && !needs_no_fence(it);
        match &self.select(|it| self.is_covered(it))[..] {
            [] => None,
            covered if self.locks.iter().any(is_left_out) => {
                Some(format!("{advice} with {}", either(covered)))
            }
            _ => Some(advice),
        }
    }

    /// Recommends the locks that held unfenced, with their price and their limit.
    fn lock_advice(&self) -> Option<String> {
        let locks = self.select(needs_no_fence);
        let usual_ms = longest_outage(&self.select(|it| self.is_covered(it))).map_or(0, |(ms, _)| ms);
        let outage =
            longest_outage(&locks).filter(|(ms, _)| *ms >= NOTABLE_OUTAGE_MS.max(usual_ms + usual_ms / 2));
        let price = outage.map(|(_, time)| format!(" and accept outages ({time} here)")).unwrap_or_default();
        let limit = match self.select(|it| needs_no_fence(it) && it.lock.data != DataPlacement::WithLock)[..]
        {
            [] => String::new(),
            [only] => format!("; {} still needs a fence against pauses", name(only)),
            _ => "; every lock with a lease still needs a fence against pauses".to_owned(),
        };
        (!locks.is_empty()).then(|| format!("use {}{price}{limit}", either(&locks)))
    }

    /// Returns the evidence, with one clause for each group of locks that fared alike.
    pub(crate) fn reason(&self) -> String {
        let mut locks = self.locks.clone();
        locks
            .sort_by_key(|it| (!self.is_covered(it), !it.has_wrong_data(), !needs_no_fence(it), it.signal()));
        // "4 of 6 locks lost debits" would imply that the other two did not.
        let failures_differ =
            group(locks.iter().filter(|it| it.has_wrong_data()).map(|it| (self.outcome(it), ()))).len() > 1;
        let clause = |(outcome, locks): (String, Vec<String>)| match (locks.len(), self.locks.len()) {
            _ if self.locks[0].is_baseline() => format!("Clients without a lock {outcome}"),
            (..=NAMED_MAX, _) => format!("{} {outcome}", enumeration(&locks)),
            (count, all) if count == all => format!("All {all} locks {outcome}"),
            (count, _) if failures_differ => format!("{count} locks {outcome}"),
            (count, all) => format!("{count} of {all} locks {outcome}"),
        };
        let groups = group(locks.iter().map(|it| (self.outcome(it), name(it))));
        let mut clauses: Vec<String> = groups.into_iter().map(clause).collect();
        if locks.iter().all(|it| it.signal() == Signal::Unknown || it.standing == Standing::Stalled) {
            let outage = longest_outage(&locks).filter(|(ms, _)| *ms >= NOTABLE_OUTAGE_MS);
            clauses.extend(outage.map(|(_, time)| format!("the longest outage lasted {time}")));
        }
        clauses.join("; ") + "."
    }

    /// Returns what happened to a lock, as a predicate that suits any number of subjects.
    fn outcome(&self, lock: &Assessment<'_>) -> String {
        let anomaly = anomaly_name(&lock.rows);
        let harm = if anomaly == "lost debits" { anomaly.to_owned() } else { format!("had {anomaly}") };
        let failed = lock.rows.iter().filter(|row| row.data() == Verdict::Fail);
        let failed: Vec<FenceMode> = failed.map(|row| row.row.fence).collect();
        let with = if failed.contains(&FenceMode::Off) {
            "without a fence".to_owned()
        } else {
            format!("with fence {}", alternatives(&failed))
        };
        let fences = alternatives(if self.is_covered(lock) { &self.fences } else { &lock.fences });
        let stall = if lock.stalls { ", but left work unfinished" } else { "" };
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
                format!("admitted two holders, with no {anomaly} under {fences}{stall}")
            }
            Standing::Fenced => format!("{harm} {with}, and none with {fences}{stall}"),
            Standing::Guarded => {
                format!("admitted two holders, of which the store let only the owner write{stall}")
            }
            Standing::Exposed if lock.rows.iter().any(|row| row.exclusion() == Verdict::Fail) => {
                format!("admitted two holders, and nothing tried rules out {anomaly}")
            }
            Standing::Exposed => format!("broke a guarantee, and nothing tried rules out {anomaly}"),
            Standing::Stalled => "stalled or left jobs unfinished".to_owned(),
            Standing::Inconclusive => "gave no conclusive result".to_owned(),
            Standing::NotReached => "showed no anomaly here, but can fail under other conditions".to_owned(),
            Standing::Unexplained => {
                "showed no anomaly, which may only mean that these runs missed it".to_owned()
            }
            Standing::NoFault => "showed no anomaly, but faced no fault".to_owned(),
            Standing::Withstands => "kept one holder at a time, by design".to_owned(),
        }
    }
}

fn longest_outage(locks: &[&Assessment<'_>]) -> Option<(u64, String)> {
    let rows: Vec<_> = locks.iter().flat_map(|it| it.rows.clone()).collect();
    availability::longest(&rows).map(|(ms, time)| (ms, time.replace(' ', "\u{a0}")))
}

fn needs_no_fence(lock: &Assessment<'_>) -> bool {
    matches!(lock.standing, Standing::Withstands | Standing::Guarded) && !lock.stalls
}

fn name(lock: &Assessment<'_>) -> String {
    super::listed(&[lock.lock.name])
}

fn either(locks: &[&Assessment<'_>]) -> String {
    super::either(&locks.iter().map(|it| it.lock.name).collect::<Vec<_>>())
}

/// Names what the storage checks under a fence.
fn check(fence: FenceMode) -> String {
    match fence {
        FenceMode::Idempotency => "idempotency keys".to_owned(),
        FenceMode::Cas => "versions (cas)".to_owned(),
        _ => format!("fencing tokens ({})", fence_name(fence)),
    }
}
