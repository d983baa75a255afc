//! Says which fence or lock to choose for a workload, on the default screen and in the headline of the HTML report.

use fencepost_checker::analysis::Line;
use fencepost_checker::history::FenceMode;
use fencepost_reports::signal::Signal;

use super::standing::signal;
use super::{availability, names};
use crate::verdict::{Choice, LockVerdict, Standing};

/// A larger group is not named if it has all the locks.
const NAMED_MAX: usize = 3;
/// More locks that need a fence are counted, and not named.
const LISTED_MAX: usize = 5;

const TOKEN_CHECK: &str = "a token on each read and write";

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
            return format!("{scope}, {advice}");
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

    /// Returns every supported option, or `None` if there is none. It starts within a sentence.
    pub(crate) fn advice(&self) -> Option<String> {
        match (self.fence_advice(), self.lock_advice()) {
            (Some(fence), Some(lock)) => Some(format!("{fence} Or {lock}")),
            (fence, lock) => fence.or(lock),
        }
    }

    /// Recommends a fence for the locks that it rescued.
    pub(crate) fn fence_advice(&self) -> Option<String> {
        let fence = advised_fence(|fence| self.choice.fences.contains(&fence))?;
        let rescued = self.choice.fenced.iter().copied().filter(|lock| lock.supports(fence));
        Some(needs_fence(&Vec::from_iter(rescued), fence))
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
        (!locks.is_empty()).then(|| format!("use {}{price}{limit}.", either(locks)))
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

/// Returns the fence to advise among the supported ones. A version check comes first, because it needs no token.
pub(crate) fn advised_fence(is_supported: impl Fn(FenceMode) -> bool) -> Option<FenceMode> {
    [FenceMode::Version, FenceMode::Token, FenceMode::Idempotency]
        .into_iter()
        .find(|fence| is_supported(*fence))
}

/// Advises the locks whose data an [`advised_fence`] has saved. There is at least one.
pub(crate) fn needs_fence(locks: &[&LockVerdict<'_>], fence: FenceMode) -> String {
    let subject = match locks.len() {
        1 => format!("{} needs", name(locks[0])),
        ..=LISTED_MAX => format!("{} need", names(&Vec::from_iter(locks.iter().map(|lock| lock.lock.name)))),
        count => format!("{count} locks need"),
    };
    let check = match fence {
        FenceMode::Version => format!("the version on each write{}", on_tokens(locks)),
        FenceMode::Token => format!("{TOKEN_CHECK}."),
        _ => format!("an idempotency key for each {}.", locks[0].rows[0].row.workload.words.job),
    };
    format!("{subject} a fence. Check {check}")
}

/// Ends the advice of a version check with whether tokens would do as well.
fn on_tokens(locks: &[&LockVerdict<'_>]) -> String {
    let with_tokens =
        Vec::from_iter(locks.iter().filter_map(|lock| Some((lock, lock.row(FenceMode::Token)?))));
    let failing = with_tokens.iter().filter(|(lock, _)| !lock.supports(FenceMode::Token));
    let failing = Vec::from_iter(failing.map(|(lock, _)| lock.lock.name));
    if with_tokens.is_empty() {
        ".".to_owned()
    } else if failing.is_empty() {
        format!(", or {TOKEN_CHECK}.")
    } else if with_tokens.iter().all(|(_, row)| row.contract.tokens == Line::Broken) {
        ". Tokens fail here: they repeat or go back.".to_owned()
    } else {
        format!(". Do not rely on tokens with {}.", names(&failing))
    }
}
