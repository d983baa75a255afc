//! The conclusion of a review: whether the designs pass, and which to choose.

use fencepost_checker::history::FenceMode;
use fencepost_models::client::lock::DataPlacement;
use fencepost_scenarios::Exit;
use fencepost_scenarios::review::{self, Assessment, Outcome, Review};
use fencepost_scenarios::trial::Change;

use super::caveats::{has_long_outage, trusts_one_server};
use super::findings::{failed_tests, weakness};
use super::{Summary, flags, listed, name, names, table};
use crate::grouping::group;
use crate::signal::{Label, Signal};

/// The advantage that each criterion of [`rank`] stands for.
const ADVANTAGES: [&str; 4] =
    ["more faults tested", "fewer changes", "more faults withstood", "a shorter outage"];

impl Summary<'_> {
    /// Judges the designs as they were given.
    pub(crate) fn verdict(&self) -> Label {
        let exit = review::exit(self.reviews);
        let concerned = Vec::from_iter(self.reviews.iter().filter(|it| it.original.exit() == exit));
        let (locks, first) = (names(concerned.iter().copied()), &concerned[0].original);
        let (text, signal) = match exit {
            Exit::Safety if concerned.len() == 1 => (
                format!("FAILED as given: {locks} corrupts the data under {}.", failed_tests(first)),
                Signal::Fail,
            ),
            Exit::Safety => (format!("FAILED as given: {locks} corrupt the data."), Signal::Fail),
            Exit::AsExpected => {
                ("The data stayed correct in every run. This is not a proof.".to_owned(), Signal::Pass)
            }
            Exit::OurFault => {
                (format!("INCONCLUSIVE: the hunt hit an internal error with {locks}."), Signal::Unknown)
            }
            _ if concerned.iter().all(|it| it.original.is_unguarded()) => {
                ("INCONCLUSIVE.".to_owned(), Signal::Warn)
            }
            _ => (format!("INCONCLUSIVE: {locks} could not be fully tested."), Signal::Unknown),
        };
        let lucky = self.reviews.iter().filter(|it| it.original.exit() == Exit::Inconclusive);
        let lucky = group(lucky.filter_map(|it| Some((weakness(&it.original)?, it)))).into_iter();
        let lucky = lucky.map(|(why, locks)| {
            format!(" With {}, no run corrupted the data, but the design {why}.", names(locks))
        });
        Label::new(text + &String::from_iter(lucky), signal)
    }

    /// Returns the designs that pass, with their fixes if need be, best first.
    pub(crate) fn ranked(&self) -> Vec<&Review> {
        let mut passing =
            Vec::from_iter(self.reviews.iter().filter(|it| it.best().exit() == Exit::AsExpected));
        passing.sort_by_key(|it| rank(it));
        passing
    }

    /// Says what to choose.
    pub(crate) fn recommendation(&self) -> String {
        let ranked = self.ranked();
        let Some(&best) = ranked.first() else {
            return "No variant passed every test, so none is recommended.".to_owned();
        };
        let lock = name(&best.original);
        let choice = match &best.fix {
            Some(fix) if name(&fix.assessment) != lock => {
                format!("{} instead of {lock}", flags(&fix.changes))
            }
            Some(fix) => format!("{lock} with {}", flags(&fix.changes)),
            None => lock.to_owned(),
        };
        let fence = best.original.design.row().fence;
        let is_kept = fence != FenceMode::Off && fence == best.best().design.row().fence;
        let kept =
            if is_kept { format!(" and keep {}", flags(&[Change::Fence(fence)])) } else { String::new() };
        let reason = match ranked.get(1) {
            None if self.reviews.len() > 1 => "no other lock passed".to_owned(),
            None if best.fix.is_some() => "the smallest tested change that keeps the data correct".to_owned(),
            None => "these tests call for no change".to_owned(),
            Some(_) => format!("it keeps the data correct, with {}", advantages(best, &ranked[1..])),
        };
        format!("Use {choice}{kept}{}: {reason}.", condition(best.best()))
    }
}

fn advantages(best: &Review, others: &[&Review]) -> String {
    let criterion = |other| rank(best).iter().zip(rank(other)).position(|(ours, theirs)| *ours != theirs);
    listed(group(others.iter().map(|it| (criterion(it), *it))).into_iter().map(|(criterion, others)| {
        match criterion {
            Some(index) => format!("{} than {}", ADVANTAGES[index], names(others)),
            None => format!("the same rank as {}", names(others)),
        }
    }))
}

fn rank(review: &Review) -> [u64; 4] {
    let best = review.best();
    let changes = review.fix.as_ref().map_or(0, |it| it.changes.len());
    let not_held = best.faults.len() - best.faults_with(Outcome::Held).count();
    let seconds =
        best.outage.filter(|it| !it.is_open).map_or(u64::MAX, |it| (it.ns + 500_000_000) / 1_000_000_000);
    let untested = best.faults.iter().filter(|it| matches!(it.outcome, Outcome::Inapplicable(_))).count();
    [untested as u64, changes as u64, not_held as u64, seconds]
}

/// States what a recommendation depends on.
fn condition(assessment: &Assessment) -> String {
    let is_colocated = assessment.design.row().lock.data != DataPlacement::Elsewhere;
    let conditions = [
        is_colocated.then(|| "the data is in the lock's store".to_owned()),
        trusts_one_server(assessment).then(|| "no replica is ever promoted".to_owned()),
        has_long_outage(assessment)
            .then(|| format!("an outage of {} is acceptable", table::outage(assessment.outage))),
    ];
    let conditions = listed(conditions.into_iter().flatten());
    if conditions.is_empty() { String::new() } else { format!(", if {conditions}") }
}
