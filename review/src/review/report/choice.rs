//! The conclusion of a review of several designs: which one to use, and why it ranks above each of the others.

use fencepost_reports::exit::Exit;
use fencepost_reports::signal::Signal;
use fencepost_scenarios::screen::grouping::group;

use super::answer::{conditions, status};
use super::{Summary, names};
use crate::review::{self, Advantage};

impl Summary<'_> {
    /// Returns the signal of the worst design as it was given.
    pub(crate) fn signal(&self) -> Signal {
        self.reviews.iter().filter_map(|review| status(&review.original).signal).min().unwrap_or_default()
    }

    /// Returns a sentence on which of several designs to choose, and then the reasons.
    pub(crate) fn choice(&self) -> (String, String) {
        let Some(best) = review::recommended(self.reviews) else {
            return ("No design passed every test, so none is recommended.".to_owned(), String::new());
        };
        let (name, fixed) = (best.original.design.name(), &best.best().design);
        let choice = match &best.fix {
            None => format!("Use {name}."),
            Some(_) if fixed.row().lock == best.original.design.row().lock => {
                format!("Use {name}, with its fix.")
            }
            Some(_) if fixed.has_lock() => format!("Use {} in place of {name}.", fixed.row().lock.name),
            Some(_) => format!("Use a check in the storage in place of {name}."),
        };
        let others = review::ranked(self.reviews).into_iter().filter(|other| !std::ptr::eq(*other, best));
        let (passing, failing): (Vec<_>, Vec<_>) =
            others.partition(|other| other.best().exit() == Exit::AsExpected);
        let mut reasons = Vec::new();
        for (advantage, others) in group(passing.into_iter().map(|other| (best.advantage_over(other), other)))
        {
            reasons.push(state_advantage(advantage, &names(others)));
        }
        if !failing.is_empty() {
            reasons.push(format!("No variant of {} passed every test.", names(failing)));
        }
        (choice, reasons.join(" ") + &conditions(best.best(), false))
    }
}

/// States why the recommended design ranks above the named `others`.
fn state_advantage(advantage: Option<Advantage>, others: &str) -> String {
    match advantage {
        Some(Advantage::WorksWithoutFaults) => format!("Unlike {others}, it works when there is no fault."),
        Some(Advantage::KeepsData) => format!("Unlike {others}, it already keeps the data correct."),
        Some(Advantage::NeedsNoChange) => format!("Unlike {others}, it needs no change."),
        Some(Advantage::FewerChanges) => format!("It needs fewer changes than {others}."),
        Some(Advantage::Recovers) => format!("Unlike {others}, it recovers from a dead holder."),
        Some(Advantage::MoreTested) => format!("It was tested against more faults than {others}."),
        Some(Advantage::MoreWithstood) => format!("It keeps one holder under more faults than {others}."),
        Some(Advantage::ShorterOutage) => format!("Its outage is shorter than that of {others}."),
        _ => format!("It did as well as {others}."),
    }
}
