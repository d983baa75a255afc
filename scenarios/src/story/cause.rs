//! States which faults and settings a failure needs, and how that is known.
//!
//! The evidence is an `Attribution`: the result of experiments that repeat the run without each fault and setting.

use fencepost_checker::Finding;
use fencepost_checker::finding::FindingKind;
use fencepost_reports::wording::{count, enumeration};
use fencepost_sim::fault::Fault;

use super::plot::Plot;
use crate::definition::fault::telling::in_full;
use crate::verdict::attribution::{Attribution, NeededSetting};

/// Up to this many harmless faults are named. More are only counted.
const NAMED_MAX: usize = 3;

/// Returns the paragraph on the experiments, unless they only confirm that the run's one fault is the cause.
pub(super) fn paragraph(
    plot: &Plot<'_>,
    finding: Option<&Finding>,
    attribution: Option<&Attribution>,
) -> Option<String> {
    let Some(attribution) = attribution else { return inferred(plot, finding) };
    let failure = match finding.map(|finding| finding.kind) {
        Some(FindingKind::Overlap) => "a double holder",
        Some(FindingKind::LostDebit | FindingKind::DestroyedUpdate) => "a lost update",
        Some(FindingKind::DoubleDebit) => "a double debit",
        Some(_) => "a wrong ledger",
        None => "an outage",
    };
    let group = |faults: &Vec<Fault>| Vec::from_iter(faults.iter().map(describe)).join(", together with ");
    // "At rest" means without any fault.
    let (seeds, at_rest) = (attribution.seeds, attribution.failures_at_rest);
    let without = match at_rest {
        0 => format!("none of {seeds} runs had {failure} of this kind"),
        _ => format!("only {at_rest} of {seeds} runs had {failure} of this kind"),
    };
    let has_faults = plot.case.run.is_some_and(|run| run.result.fired.contains(&true));
    let mut sentences = Vec::from_iter(match &attribution.causes[..] {
        [] if !has_faults => None,
        [] => Some(format!(
            "No fault is needed: without any, {at_rest} of {seeds} runs had {failure} of this kind."
        )),
        [only] if only.len() > 1 => {
            Some(format!("Cause: {}. None of them is enough without the others.", group(only)))
        }
        [_] if attribution.harmless.is_empty() && at_rest == 0 => None,
        [only] => Some(format!("Cause: {}. Without any fault, {without}.", group(only))),
        several => Some(format!(
            "Cause: each of these is enough for {failure}: {}.",
            Vec::from_iter(several.iter().map(group)).join("; ")
        )),
    });
    // The experiments compare findings by how they come about, but outages only by their length.
    let recurring = if finding.is_some() { "It" } else { "An outage, though perhaps a different one," };
    match &attribution.harmless[..] {
        _ if attribution.causes.is_empty() => {}
        [] => {}
        few if few.len() <= NAMED_MAX => sentences.push(format!(
            "{recurring} recurs without {}.",
            Vec::from_iter(few.iter().map(describe)).join(", and without ")
        )),
        many => {
            sentences.push(format!("{recurring} recurs without the other {}.", count(many.len(), "fault")))
        }
    }
    if attribution.is_rare && attribution.causes.iter().flatten().count() > 1 {
        sentences.push(
            "Few seeds fail in this way, so a fault may matter only by shifting the timing.".to_owned(),
        );
    }
    let subject = if sentences.is_empty() { "The failure" } else { "It" };
    sentences.extend(needs(subject, &attribution.settings));
    Some(sentences.join(" ")).filter(|paragraph| !paragraph.is_empty())
}

/// Says that no experiment supports the explanation, if faults may have a part in it.
fn inferred(plot: &Plot<'_>, finding: Option<&Finding>) -> Option<String> {
    let has_fault = plot.case.faults_until(u64::MAX).next().is_some();
    let reason = match plot.case.run {
        Some(_) => "The run is too long to repeat without each fault",
        None => "This history was not run again without each fault",
    };
    (has_fault && (finding.is_some() || plot.stall.is_some()))
        .then(|| format!("{reason}, so the cause is inferred from its events."))
}

fn describe(fault: &Fault) -> String {
    format!("the {}", in_full(fault))
}

/// States the settings that a failure needs: it stops if one of them has its default. `subject` names the failure.
pub fn needs(subject: &str, settings: &[NeededSetting]) -> Option<String> {
    let describe = |NeededSetting { given, default }: &NeededSetting| match &**default {
        "default" => format!("{}={}", given.name, given.written),
        _ => format!("{}={} (the default is {default})", given.name, given.written),
    };
    let all = Vec::from_iter(settings.iter().map(describe));
    (!all.is_empty()).then(|| format!("{subject} depends on {}.", enumeration(&all)))
}
