//! Deprecated modules at their original paths, because a released public name must keep working. New code uses the
//! replacement that each one's note names.
#![allow(deprecated)]

#[doc(hidden)]
#[deprecated(note = "moved to `terminal::listing`")]
pub mod listing {
    pub type Item = crate::terminal::listing::Item;
    pub type Listing = crate::terminal::listing::Listing;
}

#[doc(hidden)]
#[deprecated(note = "moved to `terminal::paint`")]
pub mod paint {
    pub type Paint = crate::terminal::paint::Paint;
}

#[doc(hidden)]
#[deprecated(note = "use `story::Story` and `terminal::story::text`")]
pub mod narration {
    use fencepost_checker::Analysis;
    use fencepost_checker::history::{Entry, Event, F, Header};

    use crate::story::Story;
    pub use crate::story::{Emphasis, Section, Step};

    #[derive(Clone, Debug, PartialEq, Eq)]
    pub struct Narration(Story);

    impl Narration {
        pub fn new(header: &Header, entries: &[Entry], analysis: &Analysis) -> Narration {
            // This signature does not name the workload, so infer it from the operations.
            let charges =
                entries.iter().any(|entry| matches!(&entry.event, Event::Invoke(op) if op.f == F::Charge));
            let name = if charges { "invoice" } else { "ledger" };
            let workload = fencepost_models::catalogue::workload(name).expect("the workload is built in");
            Narration(Story::new(workload, header, entries, analysis))
        }

        pub fn setting(&self) -> &Section {
            self.0.setting()
        }

        pub fn steps(&self) -> &[Step] {
            self.0.steps()
        }

        pub fn ending(&self) -> &[Section] {
            self.0.ending()
        }

        pub fn text(&self, width: usize, colour: bool) -> String {
            crate::terminal::story::text(&self.0, width, colour)
        }
    }
}

#[doc(hidden)]
#[deprecated(note = "use `terminal::suite`")]
pub mod suite {
    pub fn totals(passed: usize, failed: usize) -> String {
        format!("\n{passed} passed, {failed} failed\n")
    }
}

#[doc(hidden)]
#[deprecated(note = "use `terminal::summary`")]
pub mod summary {
    use std::time::Duration;

    use fencepost_scenarios::command_line::Program;
    use fencepost_scenarios::judge::Failure;
    use fencepost_scenarios::{Results, Scenario};

    use crate::terminal::summary as current;

    #[derive(Clone, Copy, Debug)]
    pub struct View {
        pub width: usize,
        pub colour: bool,
        pub took: Option<(Duration, usize)>,
    }

    #[derive(Clone, Copy, Debug)]
    pub struct Judgement<'a> {
        pub judged: bool,
        pub failures: &'a [Failure],
    }

    pub fn summary(scenario: &Scenario, results: &Results, judgement: Judgement<'_>, view: View) -> String {
        let (Judgement { judged, failures }, View { width, colour, took }) = (judgement, view);
        let program = &Program::named("fencepost");
        let judgement = current::Judgement { judged, required: &[], failures };
        current::summary(scenario, results, judgement, current::View { width, colour, took, program })
    }
}
