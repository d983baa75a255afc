//! Reviews one design: runs the headline faults and a short hunt, and searches for the smallest change that passes
//! them all. Every budget is a count, so a review does not depend on the machine or the number of threads.

mod assessment;
mod design;
mod fitting;
mod fix;
mod headline;
mod probe;
mod sizing;

use thiserror::Error;

use crate::batch::hunt::HuntError;
use crate::execution::exit::Exit;
use crate::execution::runner::{Options, RunError};
use crate::file::overrides::SetError;

pub use assessment::{Assessment, Failure};
pub use design::Design;
pub use fix::{Advisor, Candidate};
pub use headline::{FaultTest, HEADLINES, Outcome};
pub use probe::Outage;
pub use sizing::{Exposure, LeaseRisk, leases_for};

const GC_PAUSE: &str = "gc-pause";
const CLOCK_STEP: &str = "clock-step";
const FAILOVER: &str = "failover";

/// The test results of a design and of the changes to it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Review {
    /// The design as it was given.
    pub original: Assessment,
    /// The smallest tested change that passed. `None` if none did, or none was needed.
    pub fix: Option<Candidate>,
    /// The changes that did not pass, in the order tried.
    pub rejected: Vec<Candidate>,
}

/// An error that ends a review.
#[derive(Debug, Error)]
#[non_exhaustive]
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

impl Review {
    /// Reviews a design. `progress` receives each variant of it before that is tested.
    ///
    /// # Errors
    /// [`ReviewError`].
    pub fn run(
        design: &Design,
        advisor: Advisor,
        options: &Options,
        progress: &dyn Fn(&Design),
    ) -> Result<Review, ReviewError> {
        progress(design);
        let mut original = Assessment::of_headlines(design, options)?;
        original.run_hunt(options)?;
        let mut review = Review { original, fix: None, rejected: Vec::new() };
        if review.original.needs_fix() {
            review.search(advisor, options, progress)?;
        }
        Ok(review)
    }

    /// Returns the results with the fix if there is one, and otherwise those of the original design.
    pub fn best(&self) -> &Assessment {
        self.fix.as_ref().map_or(&self.original, |fix| &fix.assessment)
    }
}

/// Returns the exit status of several reviews, which judges the designs without their fixes.
pub fn exit(reviews: &[Review]) -> Exit {
    reviews.iter().map(|it| it.original.exit()).fold(Exit::AsExpected, Exit::and)
}
