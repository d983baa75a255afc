//! The table of a review: each design and its fix, against each test.

use fencepost_checker::history::FenceMode;
use fencepost_models::resources::fence;
use fencepost_scenarios::quantity::Kind;
use fencepost_scenarios::review::{Assessment, FaultTest, HEADLINES, Outage, Outcome, Review, StallSource};
use fencepost_scenarios::verdict::Claim;

use super::{Summary, exact, unbroken};
use crate::numbers::long_time;
use crate::signal::{Label, Signal};

/// The columns of a table with one design in each row.
pub(crate) const HEADER: [&str; 7] =
    ["no fault", "pause", "clock jump", "failover", "power loss", "other faults", "outage"];

/// The rows of a table with one design in each column.
pub(crate) const TESTS: [&str; 7] = [
    "No fault",
    "The holder pauses",
    "A clock jumps",
    "A lock server fails over",
    "A lock server loses power",
    "A search of other faults",
    "Outage if a holder dies",
];

/// The short text of a cell whose runs include a liveness failure.
pub(crate) const STALLS: &str = "STALLS";

/// The short text of a cell whose outage exceeds the team's limit.
pub(crate) const TOO_SLOW: &str = "TOO SLOW";

/// The result of one test.
pub(crate) struct Cell {
    /// A word or two, which [`Summary::legend`] explains.
    pub short: Label,
    /// A phrase that needs no legend.
    pub long: &'static str,
    pub meaning: &'static str,
}

fn index(test: &FaultTest) -> usize {
    HEADLINES.iter().position(|it| *it == test.scenario.name).map_or(0, |index| index + 1)
}

/// Returns the fault of a test as a clause that can follow "if".
pub(super) fn event(test: &FaultTest) -> &'static str {
    const ALL: [&str; 5] = [
        "there is no fault",
        "the holder pauses",
        "a clock jumps",
        "a lock server fails over",
        "a lock server loses power",
    ];
    if test.lacks_replica() {
        "the lock server restarts"
    } else if test.hits_replica() {
        "a replica's host dies"
    } else {
        ALL[index(test)]
    }
}

pub(crate) fn noun(test: &FaultTest) -> &'static str {
    [
        "the test without a fault",
        "the pause test",
        "the clock test",
        "the failover test",
        "the power loss test",
    ][index(test)]
}

/// Returns the label and the results of the design, and of its fix if it has one.
pub(crate) fn rows(review: &Review) -> Vec<(&'static str, &Assessment)> {
    let fixed = review.fix.iter().map(|it| ("with the fix", &it.assessment));
    [("as given", &review.original)].into_iter().chain(fixed).collect()
}

fn cell(outcome: &Outcome, claim: Option<Claim>) -> Cell {
    let (short, signal, long, meaning) = match outcome {
        Outcome::Corrupted => {
            ("FAILS", Some(Signal::Fail), "CORRUPTS DATA", "an update was lost or repeated")
        }
        Outcome::Stalled => (STALLS, Some(Signal::Fail), "WORK STALLS", "work stalled with no fault active"),
        Outcome::Overlapped if claim == Some(Claim::Withstands) => (
            "protected",
            Some(Signal::Pass),
            "two holders, data safe",
            "two clients held the lock at once, and the storage protected the data",
        ),
        Outcome::Overlapped => (
            "2 holders",
            Some(Signal::Warn),
            "two holders, at risk",
            "two clients held the lock at once, and the data survived by chance",
        ),
        Outcome::BadToken => {
            ("bad token", Some(Signal::Warn), "a token did not increase", "a fencing token did not increase")
        }
        Outcome::NoneSeen => {
            ("none seen", None, "no failure seen", "no run failed, which does not rule it out")
        }
        Outcome::Held => (
            "withstands",
            Some(Signal::Pass),
            "one holder, by design",
            "the lock keeps one holder, by design",
        ),
        _ => ("not tested", Some(Signal::Unknown), "not tested", "the runs could not have shown a failure"),
    };
    Cell { short: Label::new(short, signal), long, meaning }
}

/// Returns the cells of all tests, without the outage.
pub(crate) fn cells(it: &Assessment) -> Vec<Cell> {
    let baseline = if it.hides_failure() {
        let meaning = "the lock did not keep clients apart, although there was no fault";
        Cell { short: Label::new("LOCK FAILS", Signal::Fail), long: "LOCK FAILS", meaning }
    } else {
        cell(&it.baseline.outcome, Some(it.baseline.claim()))
    };
    let unless_stalled =
        |outcome: &Outcome, claim, is_stalled: bool| match is_stalled && *outcome != Outcome::Corrupted {
            true => cell(&Outcome::Stalled, None),
            false => cell(outcome, claim),
        };
    let stalls = |test: &FaultTest| {
        test.result.liveness_failures > 0
            || matches!(it.stall(), Some(StallSource::Test(form)) if index(form) == index(test))
    };
    let faults = it.faults.iter().map(|test| {
        let cell = unless_stalled(&test.outcome, Some(test.claim()), stalls(test));
        if matches!(cell.short.signal, Some(Signal::Fail | Signal::Warn)) || !is_too_slow(it, test) {
            return cell;
        }
        let meaning = "the outage exceeded your limit";
        Cell { short: Label::new(TOO_SLOW, Signal::Fail), long: "OUTAGE OVER LIMIT", meaning }
    });
    let search = unless_stalled(&it.other_faults(), None, matches!(it.stall(), Some(StallSource::Search(_))));
    let cells = [baseline].into_iter().chain(faults).chain([search]);
    let outcomes = [&it.baseline].into_iter().chain(&it.faults).map(|it| Some(&it.outcome)).chain([None]);
    cells
        .zip(outcomes)
        .map(|(cell, outcome)| if it.design.has_lock() { cell } else { without_lock(cell, outcome) })
        .collect()
}

fn is_too_slow(of: &Assessment, test: &FaultTest) -> bool {
    let mut outages = of.outages().into_iter();
    outages.any(|(form, outage)| form.map(index) == Some(index(test)) && of.design.is_exceeded_by(outage))
}

/// Rewords a cell for a design that has neither holders nor lock servers.
fn without_lock(cell: Cell, outcome: Option<&Outcome>) -> Cell {
    match outcome {
        Some(Outcome::Inapplicable(_)) => Cell {
            short: Label::new("no server", None),
            long: "not applicable",
            meaning: "there is no lock server to fail",
        },
        Some(Outcome::Overlapped) if cell.short.signal == Some(Signal::Pass) => {
            Cell { long: "jobs overlap, data safe", ..cell }
        }
        _ => cell,
    }
}

pub(crate) fn outage(outage: Option<Outage>) -> String {
    match outage {
        None => "unknown".to_owned(),
        Some(it) if it.is_open => "unbounded".to_owned(),
        Some(it) => unbroken(&long_time(it.ns)),
    }
}

/// Returns the outage after a holder dies.
pub(crate) fn outage_of(it: &Assessment) -> String {
    if it.makes_others_wait() { outage(it.outage) } else { "not applicable".to_owned() }
}

/// Describes the lease, the client's behaviour, the team's other settings and the fence.
pub(crate) fn description(assessment: &Assessment) -> String {
    let (design, granted_ns) = (&assessment.design, assessment.lease_ns as i64);
    let (lease, [_, check, token]) = (design.parameters().lease(), design.behaviour());
    let requested = unbroken(&lease.in_prose(Kind::Duration));
    let renewal = if design.renews() { "renewed" } else { "not renewed" };
    let lease = match granted_ns {
        0 => "No lease".to_owned(),
        _ if granted_ns == lease.high => format!("Lease of {requested}, {renewal}"),
        _ => format!("Lease of {requested} (granted as {}), {renewal}", exact(granted_ns)),
    };
    let check = check.replace("no deadline check", "no check that the lock is still held");
    let settings = design.settings().into_iter().filter(|it| !it.starts_with("lease="));
    let traits = if design.has_lock() { vec![lease, check, token] } else { vec!["No lock".to_owned()] };
    let client = Vec::from_iter(traits.into_iter().chain(settings)).join("; ");
    match design.row().fence {
        FenceMode::Off => format!("{client}."),
        fence => format!("{client}. The storage {}.", fence::info(fence).summary),
    }
}

impl Summary<'_> {
    /// Explains the short cells that the table has.
    pub(crate) fn legend(&self) -> String {
        let shown = self.reviews.iter().flat_map(rows).flat_map(|(_, it)| cells(it));
        let used = crate::grouping::group(shown.map(|it| ((it.short.text, it.meaning), ())));
        String::from_iter(used.iter().map(|((text, meaning), _)| format!("{}: {meaning}. ", unbroken(text))))
            + "outage: the longest wait after the holder's host dies."
    }
}
