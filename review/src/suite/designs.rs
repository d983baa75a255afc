//! The design files of a suite, which are reviewed after its scenarios have run.

use std::time::{Duration, Instant};

use fencepost_checker::Digest;
use fencepost_input::load::LoadError;
use fencepost_reports::exit::Exit;
use fencepost_scenarios::design::Design;
use fencepost_scenarios::execution::runner::Options;
use fencepost_scenarios::file::read::is_design;

use super::{Entry, Part, Report, Status};
use crate::review::{Advisor, Review, ReviewError, Step};

/// One design of a suite: a file, or one of its options.
#[derive(Debug)]
pub struct DesignEntry {
    /// The path of the file.
    pub file: String,
    /// The design, or the error from parsing it.
    pub design: Result<Design, LoadError>,
}

/// The outcome of one design file.
#[derive(Debug)]
pub struct DesignOutcome {
    /// The path of the file, or the name of the lock if the design has none.
    pub file: String,
    /// The review, or the message of the error that prevented one.
    pub review: Result<Review, String>,
    /// The exit status for this design as it was given.
    pub(crate) exit: Exit,
    /// The elapsed wall time.
    pub elapsed: Duration,
}

/// Removes the entries that are design files, and so could not be loaded as scenarios.
pub fn take_designs(entries: &mut Vec<Entry>) -> Vec<DesignEntry> {
    let mut designs = Vec::new();
    entries.retain(|Entry { file, scenario }| match scenario {
        Err(LoadError::Invalid(error)) if is_design(error.source_text()) => {
            let entry = |design| DesignEntry { file: file.clone(), design };
            match Design::parse_all(file, error.source_text()) {
                Ok(options) => designs.extend(options.into_iter().map(Ok).map(entry)),
                Err(error) => designs.push(entry(Err(error.into()))),
            }
            false
        }
        _ => true,
    });
    designs
}

impl Part {
    /// Removes the designs that belong to other shards. They are dealt after the scenarios.
    pub fn select_designs(&mut self, designs: &mut Vec<DesignEntry>) {
        if designs.is_empty() {
            return;
        }
        let sources = Vec::from_iter(
            designs.iter().map(|entry| (&entry.file, entry.design.as_ref().ok().map(Design::text))),
        );
        self.inputs = Digest::of(&serde_json::to_vec(&(self.inputs, sources)).expect("plain data"));
        let own =
            (self.scenarios..).zip(designs.drain(..)).filter(|(position, _)| self.shard.contains(*position));
        (self.design_positions, *designs) = own.unzip();
    }
}

impl DesignEntry {
    /// Reviews the design. An error goes into the outcome, so that the other files can run.
    pub fn review(
        self,
        advisor: Advisor,
        options: &Options,
        progress: &(dyn Fn(Step<'_>) + Sync),
    ) -> DesignOutcome {
        let started = Instant::now();
        let review = self.design.map_err(|error| (Exit::BadInput, error.to_string())).and_then(|design| {
            Review::run(&design, advisor, options, progress)
                .map_err(|error| (error.exit(), error.to_string()))
        });
        let (exit, review) = match review {
            Ok(review) => (review.exit(), Ok(review)),
            Err((exit, message)) => (exit, Err(message)),
        };
        DesignOutcome { file: self.file, review, exit, elapsed: started.elapsed() }
    }
}

impl ReviewError {
    fn exit(&self) -> Exit {
        match self {
            ReviewError::Interrupted => Exit::Interrupted,
            ReviewError::Run(error) => error.exit(),
            ReviewError::Invalid(_) | ReviewError::Hunt(_) => Exit::BadInput,
        }
    }
}

fn source(design: &Design) -> String {
    design.file().unwrap_or(design.name()).to_owned()
}

impl DesignOutcome {
    /// Returns the file, followed by the name of the option if the file has several.
    pub fn label(&self) -> String {
        match self.review.as_ref().ok().and_then(|review| review.original.design.option_name()) {
            Some(option) => format!("{}: {option}", self.file),
            None => self.file.clone(),
        }
    }

    /// Creates the outcome of a finished review.
    pub fn of(review: Review, elapsed: Duration) -> DesignOutcome {
        let (file, exit) = (source(&review.original.design), review.exit());
        DesignOutcome { file, review: Ok(review), exit, elapsed }
    }

    /// Creates the outcome of a design whose review an interrupt ended or prevented.
    pub fn interrupted(design: &Design) -> DesignOutcome {
        let review = Err(ReviewError::Interrupted.to_string());
        DesignOutcome { file: source(design), review, exit: Exit::Interrupted, elapsed: Duration::ZERO }
    }

    /// Classifies the outcome.
    pub fn status(&self) -> Status {
        match self.exit {
            Exit::AsExpected => Status::Passed,
            Exit::Safety | Exit::Liveness => Status::Failed,
            Exit::Inconclusive => Status::Inconclusive,
            Exit::BadInput | Exit::InternalError => Status::Error,
            Exit::Interrupted => Status::Unfinished,
        }
    }
}

/// The results of a suite's scenarios and designs.
#[derive(Clone, Copy, Debug)]
pub struct Whole<'a> {
    /// The scenarios.
    pub report: &'a Report,
    /// The designs, in run order.
    pub designs: &'a [DesignOutcome],
}

impl Report {
    /// Joins these results with those of the suite's designs.
    pub fn with<'a>(&'a self, designs: &'a [DesignOutcome]) -> Whole<'a> {
        Whole { report: self, designs }
    }
}

impl Whole<'_> {
    /// Returns the number of files with this status.
    pub fn count(&self, status: Status) -> usize {
        self.report.count(status) + self.designs.iter().filter(|design| design.status() == status).count()
    }

    /// Returns the exit status of the suite.
    pub fn exit(&self) -> Exit {
        self.designs.iter().fold(self.report.exit(), |exit, design| exit.and(design.exit))
    }
}
