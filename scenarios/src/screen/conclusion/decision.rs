//! The headline of a scenario's HTML report: which lock or fence to choose for a workload.

use fencepost_checker::history::FenceMode;
use fencepost_reports::signal::Signal;

use super::availability;
use super::standing::signal;
use crate::definition::fence_names::fence_name;
use crate::verdict::{Choice, LockVerdict, Standing};

/// A larger group is not named if it has all the locks.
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
        FenceMode::Version => "versions".to_owned(),
        FenceMode::Token => "fencing tokens".to_owned(),
        _ => format!("fencing tokens ({})", fence_name(fence)),
    }
}
