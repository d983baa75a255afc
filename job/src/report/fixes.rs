//! The fixes that were tried on a job, and the advice that could not be.

use fencepost_checker::history::FenceMode;
use fencepost_reports::document::Block;
use fencepost_reports::recipe::Recipe;
use fencepost_reports::render;
use fencepost_reports::signal::{Label, Signal};
use fencepost_reports::status::Status;
use fencepost_reports::storage::Storage;
use fencepost_reports::wording::one_line;

use super::cause::advice;
use super::wording::decisive;
use crate::result::fix::{Anomaly, Fix, FixStatus};
use crate::result::{Finding, Harm, JobAudit, Mistake};

pub(super) const HEADING: &str = "Fixes";
/// The width at which SQL is broken.
const SQL_WIDTH: usize = 72;

/// Returns the finding of the deciding condition if that failed, even if the failure is allowed or only a caution.
fn failure(audit: &JobAudit) -> Option<&Finding> {
    decisive(audit).filter(|result| result.status == Status::Failed)?.finding.as_ref()
}

/// Returns the fixes from the best, with any advice.
pub(super) fn listed(audit: &JobAudit) -> Vec<Fix> {
    let mut fixes = Vec::from_iter(audit.fixes.iter().cloned().chain(untested_advice(audit)));
    fixes.sort_by_key(|fix| fix.status);
    fixes
}

/// Returns advice if no fix works, if the job's own locking has a mistake, or if the failure is an error.
pub(super) fn untested_advice(audit: &JobAudit) -> Option<Fix> {
    let fixes = &audit.fixes;
    // A fix without SQL that is conditional rests on the user's API, and is no substitute for advice.
    let is_solved = fixes.iter().any(|fix| {
        fix.status == FixStatus::Works || fix.status == FixStatus::Conditional && !fix.sql.is_empty()
    });
    let needs_advice = |finding: &&Finding| match finding.mistake {
        None | Some(Mistake::NoLock | Mistake::NoFence(_)) => !is_solved || finding.harm == Harm::Error,
        // The search for fixes tries this very advice, so listing it would repeat a tested fix.
        Some(Mistake::ReleaseBeforeCommit(_) | Mistake::WriteAfterRelease(_) | Mistake::NoIdempotencyKey) => {
            fixes.is_empty()
        }
        Some(Mistake::LockWithoutTransaction(_) | Mistake::LockOfNoRow(_)) => !is_solved,
        Some(_) => true,
    };
    let change = failure(audit).filter(needs_advice).and_then(advice);
    change.map(|change| Fix { change, ..Fix::default() })
}

/// Returns the section with all fixes, and a recipe.
pub(super) fn blocks(audit: &JobAudit) -> Vec<Block> {
    let fixes = Vec::from_iter(listed(audit).iter().map(|fix| described(fix, true))).join(&Block::Gap);
    let section = (!fixes.is_empty()).then(|| Block::section(HEADING, fixes));
    section.into_iter().chain(general_recipe(audit)).collect()
}

pub(super) fn general_recipe(audit: &JobAudit) -> Option<Block> {
    let recipe = recipe(failure(audit)?)?;
    let title = format!("{}: a general recipe, untested on this job", recipe.title);
    Some(Block::details(title, "", recipe.document()))
}

fn label(status: FixStatus) -> Label {
    match status {
        FixStatus::Works => Label::new("Works:", Signal::Pass),
        FixStatus::Partial => Label::new("Ends this race:", Signal::Warn),
        FixStatus::Conditional => Label::new("Conditional:", Signal::Warn),
        FixStatus::Inconclusive => Label::new("Inconclusive:", Signal::Unknown),
        FixStatus::Untested => Label::new("Untested:", Signal::Unknown),
        FixStatus::Fails => Label::new("Does not work:", Signal::Fail),
    }
}

/// Returns a fix as plain text.
pub(super) fn summary(fix: &Fix) -> String {
    render::terminal::render(&described(fix, true), super::FILE_WIDTH, false)
}

/// Describes a fix. One that fails gets its SQL only if `is_verbose`, so that it is not pasted by mistake.
pub(super) fn described(
    Fix { change, sql, consequence, status, evidence, .. }: &Fix,
    is_verbose: bool,
) -> Vec<Block> {
    let consequence = if *status == FixStatus::Fails { "" } else { consequence };
    let mut blocks = vec![Block::led(label(*status), one_line(change))];
    if !sql.is_empty() && (is_verbose || *status != FixStatus::Fails) {
        let statements = Vec::from_iter(sql.iter().map(|statement| laid_out(statement)));
        blocks.push(Block::code("sql", statements.join("\n")));
    }
    let remarks = one_line(&format!("{evidence} {consequence}"));
    if !remarks.is_empty() {
        blocks.push(Block::text(remarks));
    }
    blocks
}

/// Indents a statement, and breaks it between words that are not in quotes.
fn laid_out(statement: &str) -> String {
    let mut text = " ".to_owned();
    for word in one_line(statement).split(' ') {
        let is_quoted = ['\'', '"', '`'].into_iter().any(|quote| text.matches(quote).count() % 2 == 1);
        let is_full = text.lines().next_back().is_some_and(|line| line.len() + word.len() > SQL_WIDTH);
        text.extend([if is_full && !is_quoted { "\n    " } else { " " }, word]);
    }
    if statement.starts_with("--") { text } else { text + ";" }
}

/// Returns the recipe that addresses a failure, if one does.
pub(super) fn recipe(finding: &Finding) -> Option<Recipe> {
    match (&finding.mistake, &finding.cycle) {
        _ if !finding.is_certain => None,
        (Some(Mistake::NoIdempotencyKey), _) => Recipe::fence(Storage::Http, FenceMode::Idempotency),
        (Some(Mistake::OtherConnection(_)), Some(cycle)) => Recipe::transaction(cycle.storage),
        (_, Some(cycle)) if cycle.anomaly == Anomaly::LostUpdate => {
            Recipe::fence(cycle.storage, FenceMode::Version)
        }
        _ => None,
    }
}
