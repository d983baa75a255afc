//! Reviews one design: runs it without a fault and under the headline faults, searches for failures that those
//! missed, and then for the smallest change that passes all of it. Every budget is a count, so a review does not
//! depend on the machine or the number of threads.

mod advice;
mod aimed;
mod assessment;
mod cost;
mod counterexample;
mod defaults;
pub mod diagnosis;
pub(crate) mod events;
mod failover;
mod failure;
mod fix;
mod json;
mod liveness;
mod partition;
mod repeated_token;
pub mod report;
mod runs;
mod search;
mod sizing;
mod standstill;
mod steering;
mod stopped_holder;
mod storage;
#[cfg(test)]
mod tests;
pub mod verdict;

use fencepost_reports::exit::Exit;
use fencepost_scenarios::execution::runner::{Options, RunError};
use fencepost_scenarios::experiment::ExperimentError;
use fencepost_scenarios::file::overrides::SetError;
use thiserror::Error;

use crate::hunt::HuntError;
use events::Events;
use verdict::ranking::Rank;

pub use assessment::Assessment;
pub use cost::{Costs, Hosting};
pub use failure::Failure;
use fencepost_scenarios::design::Design;
pub use fix::{Advisor, Candidate};
pub use liveness::StallSource;
pub use search::Witness;
pub use sizing::{Exposure, LeaseRisk, leases_for, size_lease};
pub use storage::StorageReview;
pub use verdict::outcome::{FaultTest, HEADLINES, Outcome};
pub use verdict::ranking::Advantage;
pub use verdict::{Condition, Defect};

/// The test results of a design and of the changes to it.
#[derive(Clone, Debug)]
pub struct Review {
    /// The design as it was given, on a storage that keeps its commits if [`storage`](Self::storage) has a result.
    pub original: Assessment,
    /// The results of the storage, unless it has no servers or they are tested as part of the design.
    pub storage: Option<StorageReview>,
    /// The smallest tested change that passed. `None` if none did, or none was needed.
    pub fix: Option<Candidate>,
    /// The changes that did not pass, in the order tried.
    pub rejected: Vec<Candidate>,
    /// The other approaches that passed, such as a row lock. They are tested only if the design needs a fix.
    pub alternatives: Vec<Candidate>,
    /// The effects of everyday events on the [best](Review::best) design.
    pub(crate) events: Events,
    /// The defaults on which the original design's outages depend, as `key=value`.
    decisive_timers: Vec<String>,
    /// Whether the searches were stopped, so that only the failures found so far are known.
    pub(crate) is_interrupted: bool,
}

/// An error that ends a review.
#[derive(Debug, Error)]
pub enum ReviewError {
    /// The design is invalid. The message says why.
    #[error("{0}")]
    Invalid(String),

    /// The hunt cannot be prepared.
    #[error(transparent)]
    Hunt(#[from] HuntError),
    /// A run failed.
    #[error(transparent)]
    Run(#[from] RunError),
    /// The stop flag was set.
    #[error("interrupted")]
    Interrupted,
}

impl From<SetError> for ReviewError {
    fn from(error: SetError) -> Self {
        ReviewError::Invalid(error.to_string())
    }
}

impl From<ExperimentError> for ReviewError {
    fn from(error: ExperimentError) -> Self {
        match error {
            ExperimentError::Invalid(why) => ReviewError::Invalid(why),
            ExperimentError::Run(error) => ReviewError::Run(error),
            ExperimentError::Interrupted => ReviewError::Interrupted,
        }
    }
}

/// The point at which a review stops. The searches for changes take most of its time, and few tests need them all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// After the verdict on the design as it was given.
    Original,
    /// At the first change that passes.
    Fix,
    /// After the other approaches too.
    Whole,
}

/// A step of a review.
#[derive(Clone, Copy, Debug)]
pub struct Step<'a> {
    /// The variant of the design that it tests.
    pub design: &'a Design,
    /// An estimate of the share of the review that is done, from 0 to 1.
    pub share: f64,
}

impl Review {
    /// Reviews a design. `progress` receives each step as it begins.
    ///
    /// # Errors
    /// [`ReviewError`].
    pub fn run(
        design: &Design,
        advisor: Advisor,
        options: &Options,
        progress: &(dyn Fn(Step<'_>) + Sync),
    ) -> Result<Review, ReviewError> {
        let review = Review::until_stopped(Stage::Whole, design, &[], advisor, options, progress)?;
        if review.is_interrupted { Err(ReviewError::Interrupted) } else { Ok(review) }
    }

    /// Reviews a design like [`Review::run`], but an interruption after the scripted tests keeps what is known, if that
    /// includes a defect. The review stops at `stage`, and does not test a storage again that one of the `earlier` has.
    pub fn until_stopped(
        stage: Stage,
        design: &Design,
        earlier: &[Review],
        advisor: Advisor,
        options: &Options,
        progress: &(dyn Fn(Step<'_>) + Sync),
    ) -> Result<Review, ReviewError> {
        progress(Step { design, share: 0.0 });
        let mut review =
            Review::begin(design, earlier, options, &|share| progress(Step { design, share: 0.15 * share }))?;
        match review.complete(stage, advisor, options, progress) {
            // Clean results mean little until the searches have tried to refute them.
            Err(ReviewError::Interrupted) if review.original.needs_fix() => {
                Ok(Review { is_interrupted: true, ..review })
            }
            result => result.map(|()| review),
        }
    }

    /// Reviews a design like [`Review::run`], but only up to `stage`.
    pub fn up_to(
        stage: Stage,
        design: &Design,
        advisor: Advisor,
        options: &Options,
    ) -> Result<Review, ReviewError> {
        let mut review = Review::scripted(design, options)?;
        review.complete(stage, advisor, options, &|_| {})?;
        Ok(review)
    }

    /// Runs only the first stage of a review: the scripted tests. A clean result is not yet a pass.
    pub fn scripted(design: &Design, options: &Options) -> Result<Review, ReviewError> {
        Review::begin(design, &[], options, &|_| {})
    }

    fn begin(
        design: &Design,
        earlier: &[Review],
        options: &Options,
        progress: &(dyn Fn(f64) + Sync),
    ) -> Result<Review, ReviewError> {
        let storage = StorageReview::of(design, earlier, options)?;
        let fixed = storage.as_ref().and_then(|storage| storage.fix.as_ref());
        let on_fixed_storage = fixed.map(|fix| design.on_fixed_storage(&fix.assessment.design));
        let original =
            Assessment::with_progress(on_fixed_storage.as_ref().unwrap_or(design), true, options, progress)?;
        let (rejected, alternatives, events, decisive_timers) = Default::default();
        Ok(Review {
            original,
            storage,
            fix: None,
            rejected,
            alternatives,
            events,
            decisive_timers,
            is_interrupted: false,
        })
    }

    /// Runs the stages after the scripted tests: the searches, the search for a fix, and the everyday events.
    fn complete(
        &mut self,
        stage: Stage,
        advisor: Advisor,
        options: &Options,
        progress: &(dyn Fn(Step<'_>) + Sync),
    ) -> Result<(), ReviewError> {
        progress(Step { design: &self.original.design, share: 0.15 });
        self.original.search_stalls(options)?;
        progress(Step { design: &self.original.design, share: 0.25 });
        self.original.run_hunt(options)?;
        self.original.challenge(None, options)?;
        self.original.is_searched = true;
        self.decisive_timers = self.original.decisive_timers(options);
        if self.original.needs_fix() && stage > Stage::Original {
            self.search(stage, advisor, options, progress)?;
        }
        if self.original.design.is_option {
            self.original.measure_costs(options)?;
            self.fix.iter_mut().try_for_each(|fix| fix.assessment.measure_costs(options))?;
        }
        if !self.best().evidence().is_broken_at_rest() {
            self.events = Events::of(&self.best().design, options)?;
        }
        Ok(())
    }

    /// Returns the results with the fix if there is one, and otherwise those of the original design.
    pub fn best(&self) -> &Assessment {
        self.fix.as_ref().map_or(&self.original, |fix| &fix.assessment)
    }

    /// Returns why this design ranks above `other`, or `None` if it does not.
    pub fn advantage_over(&self, other: &Review) -> Option<Advantage> {
        self.rank().advantage(other.rank())
    }

    fn rank(&self) -> Rank {
        Rank::new(self)
    }

    /// Returns the results of the storage, if it does not pass.
    pub fn failed_storage(&self) -> Option<&StorageReview> {
        self.storage.as_ref().filter(|storage| storage.exit() != Exit::AsExpected)
    }

    /// Returns the exit status of the design as it was given, with its storage.
    pub fn exit(&self) -> Exit {
        self.failed_storage().map(StorageReview::exit).into_iter().fold(self.original.exit(), Exit::and)
    }

    /// Returns `true` if a review was stopped during its searches.
    pub fn is_interrupted(&self) -> bool {
        self.is_interrupted
    }

    /// Returns the defaults on which the original design's outages depend, as `key=value`.
    pub(crate) fn decisive_timers(&self) -> &[String] {
        &self.decisive_timers
    }

    /// Returns the effects of everyday events on a review's design, with its fix if it has one.
    pub fn events(&self) -> Events {
        self.events
    }
}

/// Returns all reviews, the best design first.
pub fn ranked(reviews: &[Review]) -> Vec<&Review> {
    let mut ranked = Vec::from_iter(reviews);
    ranked.sort_by_cached_key(|review| review.rank());
    ranked
}

/// Returns the best design that passes, with its fix if it needs one.
pub fn recommended(reviews: &[Review]) -> Option<&Review> {
    ranked(reviews).into_iter().find(|review| review.best().exit() == Exit::AsExpected)
}

/// Returns the exit status of several reviews, which judges the designs without their fixes.
pub fn exit(reviews: &[Review]) -> Exit {
    reviews.iter().map(Review::exit).fold(Exit::AsExpected, Exit::and)
}
