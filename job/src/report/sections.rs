//! The sections of a job's report, as blocks that every format can render: the steps of a run, its differences from
//! a serial run, the conditions that were tried, and the command that repeats a schedule.

use fencepost_reports::document::{Block, CheckRow};
use fencepost_reports::numbers::counted;
use fencepost_reports::signal::Label;
use fencepost_reports::status::Status;
use fencepost_reports::wording::{enumeration, one_line};

use super::conclusion::Conclusion;
use super::{FILE_WIDTH, JobCard, cause, fixes, key_steps, timeline, wording};
use crate::result::{ConditionResult, Difference, Event, EventKind, Finding, Harm, Variety};

const DIFFERENCES_SHOWN: usize = 6;

impl JobCard<'_> {
    /// Returns the title and the conclusion.
    pub(super) fn opening(&self) -> Vec<Block> {
        let conclusion = Conclusion::of(self.audit);
        let answer = Label::new(conclusion.answer.clone(), conclusion.signal);
        let mut blocks = vec![Block::Title(self.title()), Block::led(answer, "")];
        blocks.extend(conclusion.details().into_iter().map(Block::text));
        blocks
    }

    /// Returns all that follows the opening, for a file.
    pub(super) fn whole(&self) -> Vec<Block> {
        let fixes = fixes::blocks(self.audit);
        match self.failure() {
            Some(finding) => [
                self.explanation(finding, FILE_WIDTH),
                fixes,
                vec![self.rerun_section(finding)],
                self.details(Some(finding), true),
            ]
            .concat(),
            None => [self.body(true), fixes].concat(),
        }
    }

    /// Returns the steps that explain a failure, or else its whole timeline.
    pub(super) fn explanation(&self, finding: &Finding, width: usize) -> Vec<Block> {
        let key_steps = key_steps::key_steps(&finding.events, width.saturating_sub(2));
        let steps = if key_steps.is_empty() {
            steps(&finding.events)
        } else {
            Block::code("text", key_steps.trim_end())
        };
        vec![Block::section("What happened", vec![Block::text(self.introduction(finding)), steps])]
    }

    /// Returns the notes, and a hint on what the short report leaves out.
    pub(super) fn brief_ending(&self) -> Vec<Block> {
        let hint = Block::Note("Add --verbose for the whole run and each condition.".to_owned());
        self.notes().chain([hint]).collect()
    }

    fn notes(&self) -> impl Iterator<Item = Block> {
        self.audit.notes.iter().map(|note| Block::led("Note:", one_line(note)))
    }

    /// Returns what follows the opening of an audit that has no failure.
    pub(super) fn body(&self, is_verbose: bool) -> Vec<Block> {
        let audit = self.audit;
        if let Some(obstacle) = &audit.obstacle {
            let mut sections = Vec::new();
            if !obstacle.differences.is_empty() {
                let differences = differences(&obstacle.differences, "in the first run");
                sections.push(Block::section("What differs in the second run", vec![differences]));
            }
            if !obstacle.output.is_empty() {
                let lines = Vec::from_iter(obstacle.output.iter().map(|line| one_line(line)));
                sections.push(Block::section(
                    "The end of its output",
                    vec![Block::code("text", lines.join("\n"))],
                ));
            }
            return sections;
        }
        let doubt = wording::decisive(audit).and_then(|result| result.finding.as_ref());
        self.details(doubt, is_verbose)
    }

    /// Returns the run that has decided the audit, if there is one, and the conditions. `is_verbose` adds the runs
    /// behind cautions, and the requests of a lone instance.
    pub(super) fn details(&self, finding: Option<&Finding>, is_verbose: bool) -> Vec<Block> {
        let audit = self.audit;
        let mut blocks = Vec::new();
        if let Some(finding) = finding {
            blocks.extend(self.run(finding));
            // The report of a failure has already shown this command.
            if self.failure().is_none() {
                blocks.push(self.rerun_section(finding));
            }
        }
        blocks.extend([Block::Gap].into_iter().chain(self.conditions(is_verbose)));
        let moot = audit.results.iter().filter(|result| result.is_moot);
        let moot: Vec<_> = moot.map(|result| result.condition.name().to_owned()).collect();
        if !moot.is_empty() {
            let names = enumeration(&moot);
            blocks.push(Block::text(format!("Not tested, since a weaker one breaks the job: {names}.")));
        }
        blocks.extend([Block::Gap, Block::text(wording::coverage(audit))].into_iter().chain(self.notes()));

        let decisive = wording::decisive(audit).map(|result| result.condition);
        let others = audit.results.iter().filter(|result| Some(result.condition) != decisive);
        let others = Vec::from_iter(others.filter_map(|result| Some((result, result.finding.as_ref()?))));
        if is_verbose {
            blocks.extend(others.into_iter().map(|(result, finding)| self.other_finding(result, finding)));
            if !audit.trace.is_empty() {
                blocks.push(Block::details("The requests of a lone instance", "", vec![steps(&audit.trace)]));
            }
        } else if !others.is_empty() {
            blocks.push(Block::Note("Add --verbose for the run behind each caution.".to_owned()));
        }
        blocks
    }

    /// Returns a collapsed section on a finding that has not decided the audit, such as a caution.
    fn other_finding(&self, result: &ConditionResult, finding: &Finding) -> Block {
        let title = format!("{}: {}", result.condition.name(), wording::headline(finding));
        let cause = cause::cause(finding);
        let mut blocks = Vec::from_iter((!cause.is_empty()).then(|| Block::text(cause)));
        blocks.extend(cause::advice(finding).map(|text| Block::led("Untested:", text)));
        blocks.extend(self.run(finding));
        blocks.push(self.rerun_section(finding));
        Block::details(title, "", blocks)
    }

    /// Returns a row for each condition that is not moot. `--require` moves a caution among those that decide.
    ///
    /// Unless `is_verbose`, a condition that does not apply is left out, and one that has passed is only named if no
    /// remark qualifies the verdict.
    fn conditions(&self, is_verbose: bool) -> Vec<Block> {
        let (mut decisive, mut cautions, mut passed) = (Vec::new(), Vec::new(), Vec::new());
        for result in
            self.audit.results.iter().filter(|result| !result.is_moot && (is_verbose || !result.is_absent))
        {
            if !is_verbose
                && result.status == Status::Passed
                && (result.explanation.is_empty() || self.is_caution(result))
            {
                passed.push(result.condition.name().to_owned());
                continue;
            }
            let group = if self.is_caution(result) { &mut cautions } else { &mut decisive };
            group.push(CheckRow {
                result: self.outcome(result).label(),
                name: result.condition.name(),
                text: wording::summary(result),
                is_long: false,
                has_section: false,
            });
        }
        let groups =
            [("Conditions, from the weakest", decisive), ("Cautions (exit 0 without --require)", cautions)];
        let groups = Vec::from_iter(groups.into_iter().filter(|(_, rows)| !rows.is_empty()));
        let opening = if groups.is_empty() { "Conditions that passed" } else { "Others that passed" };
        let passed =
            (!passed.is_empty()).then(|| Block::text(format!("{opening}: {}.", enumeration(&passed))));
        (!groups.is_empty()).then_some(Block::Checks(groups)).into_iter().chain(passed).collect()
    }

    /// Returns the command that repeats only the schedule of this finding.
    pub(super) fn rerun(&self, finding: &Finding) -> String {
        format!("{} --schedule {}", self.command, finding.schedule)
    }

    /// Returns the sentences that say who A and B are, and from which data they start.
    fn introduction(&self, finding: &Finding) -> String {
        let introduction = match (self.audit.job.has_rival(), finding.schedule.is_swapped) {
            (false, _) => "A and B are two instances of the job.",
            (true, false) => "A is the job, and B the rival.",
            (true, true) => "A is the rival, and B the job.",
        };
        let earlier_runs = u64::from(finding.schedule.earlier_runs);
        let after_runs = format!("They start from the data of {}.", counted(earlier_runs, "earlier run"));
        let remarks = [
            Some(introduction),
            (self.audit.variety == Variety::Both).then_some(match finding.schedule.is_equal {
                true => "Their placeholders have equal values.",
                false => "Their placeholders have different values.",
            }),
            finding.events.iter().any(|event| event.instance == 2).then_some("B2 is a second run of B."),
            // `has_run` is for the job and its rival, which are B and A if they are swapped.
            match (finding.schedule.has_run, finding.schedule.is_swapped) {
                ([false, false], _) => None,
                ([true, true], _) => Some("Each has already run once."),
                ([true, false], false) | ([false, true], true) => Some("A has already run once."),
                _ => Some("B has already run once."),
            },
            (earlier_runs > 0).then_some(&after_runs),
            finding.schedule.is_later_run.then_some("Both find the data of an earlier run of B."),
            finding.skips_time.then_some("The audit skips the time of the pause."),
        ];
        Vec::from_iter(remarks.into_iter().flatten()).join(" ")
    }

    /// Returns the timeline of a run, and its differences.
    pub(super) fn run(&self, finding: &Finding) -> Vec<Block> {
        let story = vec![
            Block::text(self.introduction(finding)),
            Block::Figure(timeline::draw(&finding.events)),
            steps(&finding.events),
        ];
        let mut blocks = vec![Block::section("The whole run", story)];
        if !finding.differences.is_empty() {
            let mut list = vec![differences(&finding.differences, "in a serial run")];
            // A job that reads its own log makes it look like data.
            let may_be_log = |difference: &Difference| {
                difference.is_stored()
                    && finding.cycle.is_none()
                    && difference.is_count
                    && matches!(finding.harm, Harm::Doubled | Harm::Lost | Harm::Different)
                    && self.audit.job.selected.is_empty()
            };
            if finding.is_certain && finding.differences.iter().all(may_be_log) {
                let hint = "If this is only a log of attempts or runs, exclude it with --ignore.";
                list.push(Block::Note(hint.to_owned()));
            }
            blocks.push(Block::section("What differs", list));
        }
        blocks
    }

    pub(super) fn rerun_section(&self, finding: &Finding) -> Block {
        let mut rerun = vec![Block::Command(self.rerun(finding))];
        rerun.extend((!self.variables.is_empty()).then(|| {
            Block::Note(format!(
                "Secrets are left out of this report. First set {} to the text that was in the command.",
                enumeration(self.variables)
            ))
        }));
        Block::section("To run this schedule again", rerun)
    }
}

/// Lists the first differences. `other` names the run that they differ from, as in `in a serial run`.
fn differences(differences: &[Difference], other: &str) -> Block {
    let shown =
        differences.iter().take(DIFFERENCES_SHOWN).map(|difference| wording::difference(difference, other));
    let rest = differences.len().saturating_sub(DIFFERENCES_SHOWN);
    Block::bullets(shown.chain((rest > 0).then(|| format!("And {rest} more."))))
}

/// Returns the name of an event's instance, or nothing for a line that stands for omitted events.
pub(super) fn actor(event: &Event) -> &'static str {
    ["A", "B", "B2"].get(event.instance).filter(|_| event.kind != EventKind::Omission).unwrap_or(&"")
}

/// Returns the text of an event, after its number in the cycle.
pub(super) fn action(event: &Event) -> String {
    event.cycle_step.map(|step| format!("[{step}] ")).unwrap_or_default() + &one_line(&event.action)
}

/// Returns the table of a run's events.
fn steps(events: &[Event]) -> Block {
    let cells = |event: &Event| {
        let meaning = match event.kind {
            EventKind::Acquire => "; takes the lock",
            EventKind::Release => "; releases the lock",
            _ => "",
        };
        let values = key_steps::stale_values(event);
        let result = if values.is_empty() { one_line(&event.result) } else { values };
        let (time, result) = (format!("{:.3} s", event.time.as_secs_f64()), format!("{result}{meaning}"));
        [time, actor(event).to_owned(), action(event), result]
    };
    Block::Steps(events.iter().map(cells).collect())
}
