//! The table of a review: each design and its fix, against each test.

use fencepost_scenarios::Exit;
use fencepost_scenarios::expectation::Count;
use fencepost_scenarios::hunt::Report;
use fencepost_scenarios::quantity::Kind;
use fencepost_scenarios::review::{Assessment, FaultTest, HEADLINES, Outage, Outcome, Review};

use super::{Summary, exact, unbroken};
use crate::numbers::long_time;
use crate::signal::{Label, Signal};

const MEANINGS: [(&str, &str); 5] = [
    ("FAILS", "lost or double debits"),
    ("2 holders", "an overlap, data intact"),
    ("bad token", "one did not increase, so the fence can fail"),
    ("none seen", "not ruled out; short jobs only make a failure rare"),
    ("holds", "withstood by design"),
];

pub(crate) fn header() -> Vec<&'static str> {
    [&HEADLINES[..], &["hunt", "outage"]].concat()
}

/// Returns the label and the results of the design, and of its fix if it has one.
pub(crate) fn rows(review: &Review) -> Vec<(&'static str, &Assessment)> {
    let fixed = review.fix.iter().map(|it| ("with fix", &it.assessment));
    [("as given", &review.original)].into_iter().chain(fixed).collect()
}

/// Returns the cells of the headline faults and the hunt.
pub(crate) fn cells(assessment: &Assessment) -> Vec<Label> {
    let fault = |test: &FaultTest| match test.outcome {
        Outcome::Corrupted => ("FAILS", Some(Signal::Fail)),
        Outcome::Overlapped => ("2 holders", Some(Signal::Warn)),
        Outcome::BadToken => ("bad token", Some(Signal::Warn)),
        Outcome::NoneSeen => ("none seen", None),
        Outcome::Held => ("holds", Some(Signal::Pass)),
        _ => ("not tested", None),
    };
    let hunt = match assessment.hunt.as_ref().map(Report::exit) {
        Some(Exit::Safety) => ("FAILS", Some(Signal::Fail)),
        _ if assessment.hunt_broke_tokens => ("bad token", Some(Signal::Warn)),
        Some(Exit::AsExpected) => ("none found", None),
        Some(Exit::OurFault) => ("error", None),
        _ => ("not tested", None),
    };
    assessment.faults.iter().map(fault).chain([hunt]).map(|(text, signal)| Label::new(text, signal)).collect()
}

pub(crate) fn outage(outage: Option<Outage>) -> String {
    let text = outage.map(|it| format!("{}{}", if it.is_open { "> " } else { "" }, long_time(it.ns)));
    unbroken(text.as_deref().unwrap_or("unknown"))
}

/// Describes the lease, the client's behaviour and the team's other settings.
pub(crate) fn description(assessment: &Assessment) -> String {
    let (design, granted_ns) = (&assessment.design, assessment.lease_ns as i64);
    let (lease, [renewal, check, token]) = (design.parameters().lease(), design.behaviour());
    let requested = unbroken(&lease.in_prose(Kind::Duration));
    // The interval is omitted, because some libraries schedule their own heartbeats.
    let renewal = if renewal.starts_with("renews") { "renews" } else { &renewal };
    let lease = match granted_ns {
        0 => "no lease".to_owned(),
        _ if granted_ns == lease.high => format!("lease {requested}, {renewal}"),
        _ => format!("lease {requested} (granted as {}), {renewal}", exact(granted_ns)),
    };
    let settings = design.settings().into_iter().filter(|it| !it.starts_with("lease="));
    Vec::from_iter([lease, check, token].into_iter().chain(settings)).join(", ")
}

/// Returns the most frequent data anomaly of a test, and the number of runs with it.
pub(super) fn anomaly(test: &FaultTest) -> (&'static str, u64) {
    let kinds = [
        ("phantom debits", Count::PhantomDebits),
        ("double debits", Count::DoubleDebits),
        ("lost debits", Count::LostDebits),
    ];
    kinds
        .map(|(name, count)| (name, test.result.tally(count).seeds))
        .into_iter()
        .max_by_key(|it| it.1)
        .unwrap_or_default()
}

impl Summary<'_> {
    /// Explains the cells that the table has.
    pub(crate) fn legend(&self) -> String {
        let shown = Vec::from_iter(self.reviews.iter().flat_map(rows).flat_map(|(_, it)| cells(it)));
        let used = MEANINGS.iter().filter(|(text, _)| shown.iter().any(|it| it.text == *text));
        String::from_iter(used.map(|(text, meaning)| format!("{}: {meaning}. ", unbroken(text))))
            + "outage: longest wait after the holder's host dies."
    }
}
