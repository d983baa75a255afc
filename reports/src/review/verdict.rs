//! The conclusion of a review: whether the designs pass, and which to choose.

use fencepost_models::client::lock::DataPlacement;
use fencepost_scenarios::review::{self, Assessment, FaultTest, Outcome, Review};
use fencepost_scenarios::{Exit, Row};

use super::findings::failed_tests;
use super::{Summary, flags, listed, name, names, table};
use crate::fitness::{Label, Tone};
use crate::grouping::group;

/// The advantage that each criterion of [`rank`] stands for.
const ADVANTAGES: [&str; 3] = ["fewer changes", "more faults withstood", "a shorter outage"];

/// An outage that is long enough to decide against a lock.
const LONG_OUTAGE_NS: u64 = 300_000_000_000;

impl Summary<'_> {
    /// Judges the designs as they were given.
    pub(crate) fn verdict(&self) -> Label {
        let exit = review::exit(self.reviews);
        let concerned = Vec::from_iter(self.reviews.iter().filter(|it| it.original.exit() == exit));
        let (locks, first) = (names(concerned.iter().copied()), &concerned[0].original);
        let (text, tone) = match exit {
            Exit::Safety if concerned.len() == 1 => (
                format!("FAILED as given: {locks} corrupts the data under {}.", failed_tests(first)),
                Tone::Bad,
            ),
            Exit::Safety => (format!("FAILED as given: {locks} corrupt the data."), Tone::Bad),
            Exit::AsExpected => {
                ("The data stayed correct in every run. This is not a proof.".to_owned(), Tone::Good)
            }
            Exit::OurFault => {
                (format!("INCONCLUSIVE: the hunt hit an internal error with {locks}."), Tone::Plain)
            }
            _ if concerned.iter().all(|it| it.original.is_unguarded()) => (
                format!(
                    "INCONCLUSIVE: {locks} had two holders or reused a token. The data stayed correct, but this fence does not guarantee that."
                ),
                Tone::Warning,
            ),
            _ => (format!("INCONCLUSIVE: {locks} could not be fully tested."), Tone::Plain),
        };
        Label { text, tone }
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
            None => format!("{lock} as given"),
        };
        let reason = match ranked.get(1) {
            None if self.reviews.len() > 1 => "no other lock passed".to_owned(),
            None if best.fix.is_some() => "the smallest tested change that keeps the data correct".to_owned(),
            None => "these tests call for no change".to_owned(),
            Some(_) => format!("it keeps the data correct, with {}", advantages(best, &ranked[1..])),
        };
        format!("Use {choice}{}: {reason}.", condition(best.best()))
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

fn rank(review: &Review) -> [u64; 3] {
    let best = review.best();
    let changes = review.fix.as_ref().map_or(0, |it| it.changes.len());
    let not_held = best.faults.len() - best.faults_with(Outcome::Held).count();
    let seconds = best.outage.filter(|it| !it.is_open).map_or(u64::MAX, |it| it.ns / 1_000_000_000);
    [changes as u64, not_held as u64, seconds]
}

/// States what a recommendation depends on.
fn condition(assessment: &Assessment) -> String {
    let Row { lock, fence, .. } = assessment.design.row();
    let is_colocated = lock.data != DataPlacement::Elsewhere;
    // A promoted replica can lack the latest data or token.
    let trusts_server =
        (is_colocated || fence.promise().has_bar()) && assessment.faults.iter().any(FaultTest::lacks_replica);
    let is_long = assessment.outage.is_some_and(|it| it.is_open || it.ns > LONG_OUTAGE_NS);
    let conditions = [
        is_colocated.then(|| "the data is in the lock's store".to_owned()),
        trusts_server.then(|| "no replica is ever promoted".to_owned()),
        is_long.then(|| format!("an outage of {} is acceptable", table::outage(assessment.outage))),
    ];
    let conditions = listed(conditions.into_iter().flatten());
    if conditions.is_empty() { String::new() } else { format!(", if {conditions}") }
}
