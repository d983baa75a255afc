//! The report on the audit of a user's own job, in every format.
//!
//! This file assembles each format from the `conclusion`, the `sections` that follow it, and the `fixes`. The terminal
//! gets its report in parts, [`JobCard::text`], [`JobCard::fixes_text`] and [`JobCard::closing_text`], because fixes are
//! tried only after the verdict is known.

pub mod addresses;
mod cause;
mod conclusion;
mod fixes;
mod json;
mod key_steps;
mod mistake;
mod sections;
mod timeline;
mod wording;

use fencepost_reports::document::{Block, Problem, TestStatus, TestSuite};
use fencepost_reports::exit::Exit;
use fencepost_reports::outcome::CheckOutcome;
use fencepost_reports::page::parts::{Headline, document};
use fencepost_reports::render::{self, github};
use fencepost_reports::status::Status;
use fencepost_reports::wording::one_line;
use quick_junit::SerializeError;

use crate::result::{ConditionResult, Event, Finding, JobAudit, Location};
use crate::settings::Trigger;
use conclusion::Conclusion;

/// The width of preformatted text in a file.
const FILE_WIDTH: usize = 120;

/// An audit, and the command that ran it.
pub struct JobCard<'a> {
    /// The results.
    pub audit: &'a JobAudit,
    /// The command line without its outputs and its schedule.
    pub command: String,
    /// The variables that stand for secrets in the command.
    pub variables: &'a [String],
}

impl JobCard<'_> {
    /// Renders the verdict, which is known before any fix is tried. A failure is followed by the steps that explain it,
    /// and any other result by one line for each condition.
    pub fn text(&self, is_verbose: bool, width: usize, colour: bool) -> String {
        let rest = match self.failure() {
            Some(finding) => self.explanation(finding, width),
            None => self.body(is_verbose),
        };
        render::terminal::render(&[self.opening(), rest].concat(), width, colour)
    }

    /// Renders the fixes that have been tried, except the first `shown`. With `is_last`, untested advice follows.
    pub fn fixes_text(
        &self,
        shown: usize,
        is_last: bool,
        is_verbose: bool,
        width: usize,
        colour: bool,
    ) -> String {
        let advice = fixes::untested_advice(self.audit).filter(|_| is_last);
        let fixes = self.audit.fixes.iter().skip(shown).chain(&advice);
        let blocks = Vec::from_iter(fixes.flat_map(|fix| fixes::described(fix, is_verbose)));
        if blocks.is_empty() {
            return String::new();
        }
        let text = render::terminal::render(&[Block::section(fixes::HEADING, blocks)], width, colour);
        let (heading, body) = text.trim_start_matches('\n').split_once('\n').unwrap_or_default();
        if shown == 0 { format!("\n{heading}\n{body}") } else { body.to_owned() }
    }

    /// Renders the rest of a failure's report: the command that repeats it. `is_verbose` adds a recipe, the whole run
    /// and the conditions.
    pub fn closing_text(&self, is_verbose: bool, width: usize, colour: bool) -> String {
        let mut blocks = Vec::from_iter(fixes::general_recipe(self.audit).filter(|_| is_verbose));
        if let Some(finding) = self.failure() {
            blocks.push(self.rerun_section(finding));
            blocks.extend(if is_verbose { self.details(Some(finding), true) } else { self.brief_ending() });
        }
        if blocks.is_empty() {
            String::new()
        } else {
            format!("\n{}", render::terminal::render(&blocks, width, colour).trim_start_matches('\n'))
        }
    }

    /// Renders an annotation for GitHub Actions at each numbered line of a failure. `path_of` returns the path of a
    /// file within the repository, or `None` if it is outside.
    pub fn annotations(&self, path_of: impl Fn(&str) -> Option<String>) -> String {
        let Some(finding) = self.failure() else { return String::new() };
        let best = fixes::listed(self.audit).first().map(fixes::summary).unwrap_or_default();
        let steps = key_steps::key_steps(&finding.events, FILE_WIDTH);
        let mut annotated = Vec::new();
        let mut text = String::new();
        for location in locations(finding) {
            let Some(path) = path_of(&location.file) else { continue };
            if annotated.contains(&location) {
                continue;
            }
            // The first line carries the whole explanation.
            let (level, message) = if annotated.is_empty() {
                ("error", format!("{}\n\n{steps}\n{best}", Conclusion::of(self.audit).text()))
            } else {
                ("notice", format!("This line takes part in the race. {}", wording::headline(finding)))
            };
            text += &github::line_annotation(level, &path, location.line, &message);
            annotated.push(location);
        }
        text
    }

    /// Renders GitHub-flavoured Markdown.
    pub fn markdown(&self) -> String {
        render::markdown::render(&[self.opening(), self.whole()].concat(), 2)
    }

    /// Renders a self-contained HTML page.
    pub fn page(&self) -> String {
        let conclusion = Conclusion::of(self.audit);
        let headline = Headline {
            kind: "Audit".to_owned(),
            title: self.subject(),
            question: "Do two instances of this job leave the data as if they had run one after the other?"
                .to_owned(),
            signal: conclusion.signal,
            reason: conclusion.details().join(" "),
            answer: conclusion.answer,
            notes: Vec::new(),
        };
        document(self.title(), headline, &self.whole())
    }

    /// Renders JUnit XML, with one test case for each condition.
    ///
    /// # Errors
    /// Fails if serialization does.
    pub fn junit(&self) -> Result<String, SerializeError> {
        let (audit, conclusion) = (self.audit, Conclusion::of(self.audit).text());
        let mut suite = TestSuite { class: format!("audit.{}", self.name()), ..TestSuite::new(self.title()) };
        for result in &audit.results {
            let (outcome, summary) = (self.outcome(result), wording::summary(result));
            let status = match (audit.exit_of(result), &result.finding) {
                (exit @ (Exit::Safety | Exit::Liveness), Some(finding)) => {
                    let blocks = [
                        self.explanation(finding, FILE_WIDTH),
                        fixes::blocks(audit),
                        vec![self.rerun_section(finding)],
                        self.run(finding),
                    ];
                    let details = render::terminal::render(&blocks.concat(), FILE_WIDTH, false);
                    let line = locations(finding).next().map(|first| (first.file.clone(), first.line));
                    let kind = if exit == Exit::Safety { "safety" } else { "liveness" };
                    TestStatus::Failed(Problem { line, ..Problem::new(kind, summary, Some(details)) })
                }
                (Exit::Inconclusive, _) => TestStatus::error("inconclusive", &summary),
                _ if outcome == CheckOutcome::Passed => TestStatus::PASSED,
                _ => TestStatus::skipped(format!("{}: {summary}", outcome.label().text)),
            };
            suite.add(result.condition.name(), status);
        }
        // An exit status that no single condition explains needs a case of its own.
        if audit.exit() != Exit::AsExpected
            && audit.results.iter().all(|result| audit.exit_of(result) != audit.exit())
        {
            suite.add("tests the job", TestStatus::error("inconclusive", &conclusion));
        }
        suite.properties = vec![("conclusion", conclusion)];
        render::junit::render("audit", vec![suite])
    }

    fn name(&self) -> String {
        let job = &self.audit.job;
        one_line(&match &job.request {
            Some(call) if call.is_call() => call.to_string(),
            Some(request) => format!("{} ({})", job.command, request.name()),
            None => job.command.clone(),
        })
    }

    fn subject(&self) -> String {
        let job = &self.audit.job;
        let rival = job.rival.clone().or(job.rival_request.as_ref().map(Trigger::name));
        let rival = rival.map(|name| format!(" against {}", one_line(&name))).unwrap_or_default();
        let servers = self.audit.servers.join(" and ");
        format!("{}{rival}{}{servers}", self.name(), if servers.is_empty() { "" } else { " on " })
    }

    fn title(&self) -> String {
        format!("Audit of {}", self.subject())
    }

    /// Returns `true` if a result does not affect the exit code, and would not without any `--allow` of a condition.
    fn is_caution(&self, result: &ConditionResult) -> bool {
        result.condition.is_caution()
            && !self.audit.job.required.contains(&result.condition)
            && self.audit.exit_of(result) == Exit::AsExpected
    }

    fn outcome(&self, result: &ConditionResult) -> CheckOutcome {
        match result.status {
            Status::Passed => CheckOutcome::Passed,
            Status::Failed if self.audit.exit_of(result) != Exit::AsExpected => CheckOutcome::Defect,
            Status::Failed if result.condition.is_caution() => CheckOutcome::Caution,
            Status::Failed => CheckOutcome::Allowed,
            Status::NotTested => CheckOutcome::NotTested,
            _ => CheckOutcome::Inconclusive,
        }
    }

    /// Returns the finding that makes the audit exit with 1.
    fn failure(&self) -> Option<&Finding> {
        self.audit.failure().filter(|_| self.audit.obstacle.is_none())?.finding.as_ref()
    }
}

/// Returns the lines of the job's code that take part in a failure. That of the stale read says most, and comes first.
fn locations(finding: &Finding) -> impl Iterator<Item = &Location> {
    let is_numbered = |event: &Event| event.cycle_step.is_some() || finding.cycle.is_none();
    let mut events: Vec<_> =
        finding.events.iter().filter(|event| event.is_key && is_numbered(event)).collect();
    events.sort_by_key(|event| !event.is_responsible);
    events.into_iter().flat_map(|event| &event.location)
}
