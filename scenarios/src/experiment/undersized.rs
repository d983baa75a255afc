//! Detects a fault that is too small for the lease, and finds a size that is not.
//!
//! A pause that ends before the lease does harms no design, so a requirement that holds under it proves
//! nothing. Sizes alone cannot tell that from a design that withstands the fault. A row without any anomaly
//! therefore runs again with a fault that outlasts the lease, and the fault counts as too small only if
//! anomalies then appear.
//!
//! `gc-pause --set lease=60s`, for example, is clean, because its pause lasts at most 20 s. With a pause of
//! 80 s holders overlap, so the row becomes inconclusive, and its note says to add `--set pause=80s`.

use fencepost_checker::history::FenceMode;
use fencepost_input::distinct::distinct;
use fencepost_input::quantity::{Kind, Span};
use fencepost_models::catalogue::behaviour::has_lease;
use fencepost_models::client::lock::LockInfo;
use fencepost_models::harness::config::RunConfig;
use fencepost_sim::fault::FaultKind;

use crate::definition::expectation::Count;
use crate::definition::fault::strike::can_fire;
use crate::definition::fault::{Number, Template, kinds};
use crate::definition::parameters::{Origin, Parameters};
use crate::definition::scenario::{Row, Scenario};
use crate::execution::rerun::{Rerun, SEEDS};
use crate::execution::row::{RowResult, Undersized};
use crate::execution::runner::{Options, Results, RunError, is_set};
use crate::file::builtin;
use crate::verdict::symptom::Symptom;

const SECOND_NS: i64 = 1_000_000_000;
/// The parameters that can end a job or a run before a longer fault has its effect.
const BOUNDS: [&str; 4] = ["work", "timeout", "give_up_after", "limit"];

/// The counts that show that holders overlapped or that data was harmed. A duplicate run does not: a timeout
/// causes one.
const ANOMALIES: [Count; 6] = [
    Count::DoubleHolders,
    Count::DoubleGrants,
    Count::LostDebits,
    Count::DestroyedUpdates,
    Count::DoubleDebits,
    Count::PhantomDebits,
];
/// The counts that show that a late request reached the resource, which is all that a delay does to a fenced
/// design.
const LATE_REQUESTS: [Count; 3] = [Count::StaleAccepted, Count::StaleRejected, Count::Conflicts];

/// Marks the rows that show no anomaly only because their fault is too small for the lease.
///
/// If the lease is longer than the one that a built-in fault was written for, the row becomes inconclusive.
/// Any other such row keeps its verdicts, with a note. For results from real
/// servers, `model` is the simulated lock that stands in for the client, and `scenario` has the times before
/// they were scaled.
///
/// # Errors
/// [`RunError`].
pub fn check_fault_sizes(
    scenario: &Scenario,
    model: Option<&'static LockInfo>,
    results: &mut Results,
    options: &Options,
) -> Result<(), RunError> {
    for result in &mut results.rows {
        if results.interrupted || result.is_inconclusive() || shows(result, &ANOMALIES) {
            continue;
        }
        let mut row = Row { lock: model.unwrap_or(result.row.lock), ..result.row };
        // A real client can have tokens that its model lacks.
        if !scenario.supports(row.lock, row.fence) {
            row.fence = FenceMode::Off;
        }
        let had_late_request = shows(result, &LATE_REQUESTS);
        let search = SizeSearch { scenario, row, had_late_request, options };
        result.undersized = search.undersized()?;
        results.interrupted = is_set(options.stop);
    }
    Ok(())
}

/// Returns `true` if any of `counts` is above zero in a row.
fn shows(result: &RowResult, counts: &[Count]) -> bool {
    counts.iter().any(|count| result.tally(*count).total > 0)
}

/// Returns the parameters whose sum is the time until a silent holder's lock passes to another client.
pub(super) fn timers(lock: &LockInfo, parameters: &Parameters) -> Vec<&'static str> {
    let expiry = lock.profile().expiry_setting.filter(|_| !parameters.has_default_idle_timeout(lock));
    has_lease(lock).then_some("lease").into_iter().chain(expiry).collect()
}

/// Returns the sizes to try against a lock that expires after `expiry_ns`: a round one that is well beyond
/// it, twice that for a service that waits for two leases, and a tight one in case the other clients finish
/// all their jobs meanwhile.
fn sizes(expiry_ns: i64) -> [Span; 3] {
    let round_up = |ns: i64, unit_ns: i64| (ns + unit_ns - 1) / unit_ns * unit_ns;
    let ample_ns = round_up(expiry_ns + (expiry_ns / 3).max(10 * SECOND_NS), 10 * SECOND_NS);
    let low = round_up(expiry_ns, SECOND_NS);
    [Span::exactly(ample_ns), Span::exactly(2 * ample_ns), Span { low, high: low + 2 * SECOND_NS }]
}

/// Returns the highest value of a duration, or 0 if the lock has no such parameter.
pub(super) fn longest_ns(parameters: &Parameters, name: &str) -> i64 {
    parameters.get(name).map_or(0, |parameter| parameter.span.high)
}

/// Returns the key and the value that decide whether a fault outlasts a lease. A fault that destroys state,
/// such as a crash or a failover, has none: a longer lease does not make it harmless.
pub(super) fn size(fault: &mut Template) -> Option<(&'static str, &mut Number)> {
    use FaultKind::{Busy, Cut, HoldMessage, Isolate, Pause};
    use FaultKind::{ClockStep, SlowDisk, SlowLink};
    if let Pause { .. } | Busy | HoldMessage { .. } | Cut { .. } | Isolate = fault.kind {
        return Some(("duration", fault.duration_ns.as_mut()?));
    }
    match &mut fault.kind {
        ClockStep { by_ns } | SlowLink { by_ns } | SlowDisk { by_ns } => Some(("by", by_ns)),
        _ => None,
    }
}

/// A fault that may be too small.
struct Candidate {
    /// Its position among the faults of the lock.
    index: usize,
    /// The name of its kind, such as `pause`.
    kind: &'static str,
    /// The key that holds its size in a scenario file: `duration` or `by`.
    key: &'static str,
    size: Number,
}

/// A larger experiment: the size of the candidates, and the bounds that grow with it.
#[derive(Clone)]
struct Resize {
    size: Span,
    /// The new value of each of those [`BOUNDS`] that must grow.
    bounds: Vec<(&'static str, Span)>,
}

/// The search for a size at which the faults of one row matter.
struct SizeSearch<'a> {
    scenario: &'a Scenario,
    row: Row,
    /// Whether the row had late requests before any change, so that more of them show nothing new.
    had_late_request: bool,
    options: &'a Options,
}

impl SizeSearch<'_> {
    /// Returns the advice for the row if a larger fault, or a return to the file's own timers, makes it show
    /// an anomaly. Returns `None` if neither does.
    fn undersized(&self) -> Result<Option<Undersized>, RunError> {
        let (scenario, lock) = (self.scenario, self.row.lock);
        let (now, original) = (scenario.parameters_of(lock), scenario.original_parameters_of(lock));
        let expiry_ns = |parameters| {
            timers(lock, parameters).iter().map(|name| longest_ns(parameters, name)).sum::<i64>()
        };
        let (timers, written_timers) = (timers(lock, now), timers(lock, original));
        // A timeout of zero is off.
        let Some(lease) = timers.first().filter(|_| expiry_ns(now) > 0) else { return Ok(None) };
        // No fault was written against a default idle timeout, whether that is off or lasts for hours.
        let written_lease_ns = written_timers.first().map_or(0, |name| longest_ns(original, name));
        let sizes = sizes(expiry_ns(now));

        // A size is the user's if it comes from their own file or from `--set`. The row then keeps its
        // verdicts, because that is the size that they meant to test.
        let is_builtin = builtin::all().iter().any(|built_in| built_in.source == scenario.source);
        let is_users = |candidate: &Candidate| {
            let parameter = candidate.size.parameter.as_ref().and_then(|name| now.get(name));
            !is_builtin || parameter.is_some_and(|parameter| parameter.origin == Origin::Override)
        };
        let (users, mut built_in): (Vec<_>, Vec<_>) =
            self.candidates(sizes[0].low).into_iter().partition(is_users);
        // A built-in fault that was always far shorter than the lease tests something else.
        built_in.retain(|candidate| candidate.size.max() >= written_lease_ns / 2);
        let has_grown = expiry_ns(now) > expiry_ns(original);

        // The advice names the lease, and any other timer that the user has raised.
        let is_named = |name: &&&str| *name == lease || longest_ns(now, name) > longest_ns(original, name);
        let named =
            timers.iter().filter(is_named).map(|name| now.flag(name)).collect::<Vec<_>>().join(" and ");
        for (candidates, is_judged) in [(&built_in, !has_grown), (&users, true)] {
            if let Some(resize) = self.resize(candidates, sizes, written_lease_ns)? {
                return Ok(Some(Undersized { is_judged, reason: describe(candidates, &named, &resize) }));
            }
        }
        // Faults that repeat on a schedule merge when they grow, so no size may restore the experiment. The
        // fault is still too small if it causes an anomaly under the file's own timers.
        let before: Vec<_> =
            timers.iter().filter_map(|name| Some((*name, original.get(name)?.span))).collect();
        if has_grown && !built_in.is_empty() && self.has_anomaly(&before, scenario.faults_of(lock))? {
            let flags = timers.iter().filter(is_named).map(|name| format!("--set {}", original.flag(name)));
            let reason = format!(
                "the fault ({}) is too small to matter with {named} (a larger one alone has no effect either; to \
                 test the design, use `review` or return to {})",
                written_sizes(&built_in),
                flags.collect::<Vec<_>>().join(" ")
            );
            return Ok(Some(Undersized { is_judged: false, reason }));
        }
        Ok(None)
    }

    /// Returns the faults of the row that can be shorter than `enough_ns`. A step back in time expires
    /// nothing.
    fn candidates(&self, enough_ns: i64) -> Vec<Candidate> {
        let faults = self.scenario.faults_of(self.row.lock).iter().cloned().enumerate();
        let candidate = |(index, mut fault): (usize, Template)| {
            can_fire(&fault, self.row).ok()?;
            let kind = kinds::of(&fault.kind).name;
            let (key, size) = size(&mut fault)?;
            let is_short = size.max() > 0 && size.spans.iter().any(|span| span.low < enough_ns);
            is_short.then(|| Candidate { index, kind, key, size: size.clone() })
        };
        faults.filter_map(candidate).collect()
    }

    /// Returns the first change found that makes the candidates cause an anomaly. Each size is tried alone,
    /// and then with larger [`BOUNDS`]. `lease_ns` is the lease for which the file was written.
    fn resize(
        &self,
        candidates: &[Candidate],
        sizes: [Span; 3],
        lease_ns: i64,
    ) -> Result<Option<Resize>, RunError> {
        let parameters = self.scenario.parameters_of(self.row.lock);
        let is_larger = |size: &Span| candidates.iter().any(|candidate| candidate.size.max() < size.high);
        for size in sizes.into_iter().filter(is_larger) {
            let alone = Resize { size, bounds: Vec::new() };
            if self.matters(candidates, &alone)? {
                return Ok(Some(alone));
            }
            // The file may have sized these against its lease too. The user's own values stay.
            let factor = size.high / lease_ns.max(SECOND_NS) + 1;
            let grown = |name| {
                let span = parameters
                    .get(name)
                    .filter(|bound| bound.origin == Origin::File && bound.span.high > lease_ns)?
                    .span;
                Some((
                    name,
                    Span { low: span.low.checked_mul(factor)?, high: span.high.checked_mul(factor)? },
                ))
            };
            let mut resize = Resize { size, bounds: BOUNDS.into_iter().filter_map(grown).collect() };
            if resize.bounds.is_empty() || !self.matters(candidates, &resize)? {
                continue;
            }
            // Drop each bound that is not needed, so that the advice has as few flags as possible.
            for index in (0..resize.bounds.len()).rev() {
                let mut fewer = resize.clone();
                fewer.bounds.remove(index);
                if !fewer.bounds.is_empty() && self.matters(candidates, &fewer)? {
                    resize = fewer;
                }
            }
            return Ok(Some(resize));
        }
        Ok(None)
    }

    /// Returns `true` if the row shows an anomaly after a change.
    fn matters(&self, candidates: &[Candidate], resize: &Resize) -> Result<bool, RunError> {
        let mut faults = self.scenario.faults_of(self.row.lock).to_vec();
        let mut values: Vec<(&str, Span)> = resize.bounds.clone();
        for candidate in candidates {
            values.extend(candidate.size.parameter.as_deref().map(|name| (name, resize.size)));
            if let Some((_, size)) = size(&mut faults[candidate.index]) {
                size.spans = vec![resize.size];
            }
        }
        self.has_anomaly(&values, &faults)
    }

    /// Returns `true` if the row shows an anomaly with other parameters and faults.
    fn has_anomaly(&self, values: &[(&str, Span)], faults: &[Template]) -> Result<bool, RunError> {
        let changed = self.scenario.rescaled(self.row.lock, values, faults, |span| span);
        let Options { make_fence, engine, stop, .. } = *self.options;
        for seed in 0..SEEDS {
            let config = RunConfig { make_fence, engine, ..changed.run_config(self.row, seed) };
            let Some(run) = Rerun::until(config, stop)? else { break };
            let shows = |counts| Symptom::Any(counts).shows_in(&run);
            if shows(&ANOMALIES) || !self.had_late_request && shows(&LATE_REQUESTS) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn written(span: Span) -> String {
    span.written(Kind::Duration)
}

/// Lists the present sizes of the candidates, such as `pause=8s..20s`.
fn written_sizes(candidates: &[Candidate]) -> String {
    let sizes = candidates.iter().map(|candidate| {
        let spans = candidate.size.spans.iter().map(|span| written(*span)).collect::<Vec<_>>().join(" or ");
        format!("{}={spans}", candidate.size.parameter.as_deref().unwrap_or(candidate.key))
    });
    distinct(sizes).join(", ")
}

/// States what is too small for the `timers`, and how to resize it: with `--set` if the size is a parameter,
/// and otherwise by editing the file.
fn describe(candidates: &[Candidate], timers: &str, resize: &Resize) -> String {
    let parameters =
        candidates.iter().filter_map(|candidate| Some((candidate.size.parameter.as_deref()?, resize.size)));
    let values = parameters.chain(resize.bounds.iter().copied());
    let flags = distinct(values.map(|(name, span)| format!("--set {name}={}", written(span))));
    let literals = candidates.iter().filter(|candidate| candidate.size.parameter.is_none());
    let edits = distinct(
        literals.map(|candidate| format!("the `{}` of its {} fault", candidate.key, candidate.kind)),
    );

    let edit = (!edits.is_empty()).then(|| {
        format!(
            "save the scenario with --print and raise {} to {}",
            edits.join(" and "),
            written(resize.size)
        )
    });
    let add = (!flags.is_empty()).then(|| format!("add {}", flags.join(" ")));
    let remedy = edit.into_iter().chain(add).collect::<Vec<_>>().join(", then ");
    format!(
        "the fault ({}) is too small to matter with {timers} (to test the design, {remedy})",
        written_sizes(candidates)
    )
}
