//! The lease sizing of `review --pauses`: turns the overlaps that a team's observed pauses would cause into daily rates
//! for a range of leases, and states the assumptions.
//!
//! A short lease expires during pauses, and a long one prolongs the outage after a crash, so each lease gets both
//! figures.

use fencepost_input::escape;
use fencepost_input::quantity::Kind;
use fencepost_logs::pauses::Pauses;
use fencepost_reports::document::Term;
use fencepost_reports::numbers::{counted, exact, grouped, long_time};
use fencepost_reports::wording::{span, unbroken};
use fencepost_scenarios::design::Design;

use super::table;
use crate::review::{Exposure, LeaseRisk};

const DAY_NS: i64 = 86_400_000_000_000;

/// The columns of a design's table of leases. `from` counts the pauses on which the rate rests.
pub(crate) const HEADER: [&str; 4] = ["lease", "double holders/day", "from", "outage"];
const LEGEND: &str =
    "*: the design's lease. no data: no pause seen was long enough, which does not rule out a longer one.";

/// The assumptions that turn a count of overlaps into a rate.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    pub(super) period_ns: i64,
    pub(super) held: f64,
    pub(super) contention: f64,
}

impl Usage {
    /// Takes the observed time summed over processes, the share of time in which some process holds the lock, and the
    /// share of that time in which another waits.
    pub fn new(period_ns: i64, held: f64, contention: f64) -> Usage {
        Usage { period_ns, held, contention }
    }
}

/// The risks of a range of leases, for each design.
#[derive(Clone, Debug)]
pub struct Sizing {
    pub(super) pauses: Pauses,
    pub(super) usage: Usage,
    pub(crate) curves: Vec<(Design, Vec<LeaseRisk>)>,
}

impl Sizing {
    /// Combines the results of `size_lease` with their input. Returns `None` if there are none.
    pub fn new(pauses: Pauses, usage: Usage, curves: Vec<(Design, Vec<LeaseRisk>)>) -> Option<Sizing> {
        (!curves.is_empty()).then_some(Sizing { pauses, usage, curves })
    }

    /// Returns the expected double holders per day, or `None` if the pauses give no estimate. Only the holder's pauses
    /// matter, so the rate is that of one process.
    pub(crate) fn per_day(&self, risk: &LeaseRisk) -> Option<f64> {
        let Exposure::Overlaps { expected, .. } = risk.exposure else { return None };
        let Usage { period_ns, held, contention } = self.usage;
        Some(expected * held * contention * DAY_NS as f64 / period_ns as f64)
    }

    /// Describes the observed pauses, for the section's title.
    pub(crate) fn source(&self) -> String {
        format!(
            "{} ({}) in {} of process time, the longest {}",
            counted(self.pauses.durations_ns.len() as u64, "pause"),
            self.pauses.formats.join(", "),
            unbroken(&long_time(self.usage.period_ns.unsigned_abs())),
            span(self.pauses.longest_ns().unsigned_abs()),
        )
    }

    /// Returns the cells under [`HEADER`].
    pub(crate) fn cells(&self, design: &Design, risk: &LeaseRisk) -> [String; 4] {
        let mark = if is_own(design, risk) { "*" } else { "" };
        let lease = match (risk.lease_ns, risk.granted_ns) {
            (0, _) => "none".to_owned(),
            (lease, granted) if lease == granted => format!("{}{mark}", exact(lease)),
            (lease, granted) => {
                format!("{}{mark} ({})", exact(lease), super::table::adjusted_lease(design, granted))
            }
        };
        let (estimate, basis) = match (risk.exposure, self.per_day(risk)) {
            (Exposure::Overlaps { pauses, .. }, Some(per_day)) => {
                (rate(per_day), counted(pauses as u64, "pause"))
            }
            (Exposure::WithoutPause, _) => ("fails unpaused".to_owned(), String::new()),
            _ => ("no data".to_owned(), String::new()),
        };
        [lease, estimate, basis, table::outage(risk.outage)]
    }

    /// States the risk of a design's own lease, and the shortest lease that outlasts every pause.
    pub(crate) fn conclusion(&self, design: &Design, risks: &[LeaseRisk]) -> String {
        if risks.iter().all(|risk| risk.outage.is_none()) {
            return "No client obtained the lock, so no pause was replayed.".to_owned();
        }
        if !has_table(risks) {
            return "There is no lease to size: a paused holder blocks the others.".to_owned();
        }
        let own = risks.iter().find(|risk| is_own(design, risk)).map(|risk| {
            let lease = if risk.lease_ns == 0 {
                "no lease".to_owned()
            } else {
                format!("a lease of {}", exact(risk.lease_ns))
            };
            let effect = match (risk.exposure, self.per_day(risk)) {
                (_, Some(per_day)) if per_day < 0.5 => {
                    format!("expect a double holder every {} days", rate(1.0 / per_day))
                }
                (_, Some(per_day)) => format!("expect {} double holders per day", rate(per_day)),
                (Exposure::WithoutPause, _) => "a job loses the lock even without a pause".to_owned(),
                _ => "the pauses seen are too short to estimate the risk".to_owned(),
            };
            format!("With {lease}, {effect}.")
        });
        // The leases are in ascending order. This is the first from which on no pause causes an overlap.
        let shortest_safe = risks.iter().rev().take_while(|risk| risk.exposure == Exposure::NoData).last();
        let shortest = match shortest_safe {
            _ if risks.iter().all(|risk| risk.lease_ns == 0) => None,
            // If no lease is affected, the pauses are no reason to prefer the shortest.
            _ if risks.iter().all(|risk| risk.exposure == Exposure::NoData) => {
                Some("They do not distinguish the leases tried.".to_owned())
            }
            Some(risk) => Some(format!(
                "A lease of {} outlasts the pauses seen so far, and costs an outage of {}.",
                exact(risk.granted_ns),
                table::outage(risk.outage)
            )),
            None => Some("No lease tried is long enough (--leases).".to_owned()),
        };
        Vec::from_iter(own.into_iter().chain(shortest)).join(" ")
    }

    /// Returns the legend and the assumptions of the tables, if there are any.
    pub(crate) fn caveats(&self) -> Vec<Term> {
        if !self.curves.iter().any(|(_, risks)| has_table(risks)) {
            return Vec::new();
        }
        // Percentages, rounded so that they show no floating-point noise.
        let [held, contention] =
            [self.usage.held, self.usage.contention].map(|share| (share * 1e12).round() / 1e10);
        let (first_design, _) = &self.curves[0];
        let work = unbroken(&first_design.parameters().work().in_prose(Kind::Duration));
        let assumed = format!(
            "One lock, held {held}\u{a0}% of the time (--held), with a waiter for {contention}\u{a0}% of that \
             (--contention); jobs of {work}; pauses that begin at random times; no other delay or fault."
        );
        let short = (self.usage.period_ns < DAY_NS)
            .then(|| "Less than a day was observed, so rare long pauses may be missing.".to_owned());
        let warnings =
            short.into_iter().chain(self.pauses.warnings.iter().map(|warning| escape::name(warning)));
        let mut all = vec![
            ("Legend", vec![LEGEND.to_owned()]),
            ("Rates for", vec![assumed]),
            ("Caution", warnings.collect()),
        ];
        all.retain(|(_, sentences)| !sentences.is_empty());
        all
    }
}

/// Returns `false` for a lock that no pause can expire.
pub(crate) fn has_table(risks: &[LeaseRisk]) -> bool {
    risks.iter().any(|risk| risk.exposure != Exposure::NeverExpires)
}

/// Returns `true` if a risk is that of the lease that the design has, or of its having none.
pub(crate) fn is_own(design: &Design, risk: &LeaseRisk) -> bool {
    risk.lease_ns == 0 || risk.lease_ns == design.parameters().lease().high
}

/// Formats a positive rate with at least two significant digits, so that it never reads as zero.
pub(crate) fn rate(per_day: f64) -> String {
    let decimals = (1.0 - per_day.log10().floor()).max(0.0) as usize;
    if decimals == 0 { grouped(per_day.round() as u64) } else { format!("{per_day:.decimals$}") }
}
