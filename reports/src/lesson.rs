//! Lessons: a run that teaches something, and the same seed with one thing changed.
//!
//! A [`Lesson`] is a question, an answer and what to change; what is shown of it is the history of the run. The course, one lesson
//! after the other, is in `lesson/course.rs`.

mod course;

use fencepost_checker::Analysis;
use fencepost_models::harness::run::{self, RunOutput};
use fencepost_scenarios::selection::{Selection, Wanted};
use fencepost_scenarios::{Row, Scenario, builtin, runner};

pub use course::COURSE;

use crate::scene::Scene;
use crate::story::{Emphasis, Step, Story};

/// One thing to understand.
#[derive(Clone, Copy, Debug)]
pub struct Lesson {
    /// What it is called on the command line.
    pub name: &'static str,
    /// One line.
    pub title: &'static str,
    /// Who does what, before anything happens.
    pub intro: &'static str,
    /// The scenario, lock, fence and seed of the run; the workload is the ledger.
    pub scenario: &'static str,
    /// See [`Lesson::scenario`].
    pub lock: &'static str,
    /// See [`Lesson::scenario`].
    pub fence: &'static str,
    /// See [`Lesson::scenario`].
    pub seed: u64,
    /// What is set in all of its runs, as one types it after `--set`.
    pub set: &'static [&'static str],
    /// Words of the story that tell the moment at which it goes wrong; empty if nothing does.
    pub moment: &'static str,
    /// To be answered before the run is shown.
    pub question: &'static str,
    /// What somebody could think.
    pub choices: [&'static str; 3],
    /// Which of the choices is right, counted from 0.
    pub right: usize,
    /// Why.
    pub because: &'static str,
    /// The one thing that is different in the second run.
    pub change: Change,
    /// What the change is, in words.
    pub changed: &'static str,
    /// What a page lets people choose from; the lesson's own run is among them, or close to one.
    pub knob: &'static [Change],
    /// Which of them a page begins with.
    pub begins: usize,
    /// Numbers to try next, as one types them after `--set`.
    pub own: &'static str,
    /// What to keep in mind.
    pub takeaway: &'static str,
}

/// The one thing that is changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Another value of a parameter: `--set KEY=VALUE`.
    Set(&'static str),
    /// Another fence of the ledger.
    Fence(&'static str),
    /// Another lock.
    Lock(&'static str),
}

impl Change {
    /// As one types it.
    pub fn flag(self) -> String {
        match self {
            Change::Set(value) => format!("--set {value}"),
            Change::Fence(name) => format!("--fence {name}"),
            Change::Lock(name) => format!("--lock {name}"),
        }
    }

    /// Whether it is about a parameter that somebody has set.
    pub fn is_about(self, set: &[String]) -> bool {
        let name = |flag: &str| flag.split('=').next().unwrap_or_default().trim().to_owned();
        matches!(self, Change::Set(flag) if set.iter().any(|it| name(it) == name(flag)))
    }
}

/// One run of a lesson.
#[derive(Debug)]
pub struct Take {
    /// With the values that were set.
    pub scenario: Scenario,
    /// What was run.
    pub row: Row,
    /// What the checker found.
    pub analysis: Analysis,
    /// What went wrong, and what came of it.
    pub moments: Vec<Step>,
    /// Which of its findings they are from, if it is not the worst one.
    pub finding: Option<usize>,
    output: RunOutput,
    from_ns: u64,
    to_ns: u64,
}

impl Take {
    /// Who had the lock, and who believed it.
    pub(crate) fn scene(&self) -> Scene {
        let RunOutput { header, entries, .. } = &self.output;
        Scene::within(header, entries, &self.analysis, self.from_ns, self.to_ns)
    }
}

/// The lesson of this name.
pub fn find(name: &str) -> Option<(usize, &'static Lesson)> {
    COURSE.iter().enumerate().find(|(_, lesson)| lesson.name == name)
}

impl Lesson {
    /// The letter of the right answer.
    pub fn letter(&self) -> char {
        ('a'..='c').nth(self.right).expect("one of three choices is right")
    }

    /// Runs it with these values set: as it is, and with the one thing changed.
    ///
    /// # Errors
    /// If a value cannot be set, or makes a run impossible.
    pub fn run(&self, set: &[String]) -> Result<(Take, Take), Box<dyn std::error::Error + Send + Sync>> {
        let before = self.take(set, None, None)?;
        let shown = (before.from_ns, before.to_ns);
        let after = self.take(set, Some(self.change), Some(shown))?;
        Ok((before, after))
    }

    /// The same seed with each position of the knob, all over the same time.
    ///
    /// # Errors
    /// If a value cannot be set, or makes a run impossible: not with the lessons of the course.
    pub fn turned(&self) -> Result<Vec<Take>, Box<dyn std::error::Error + Send + Sync>> {
        let own = self.take(&[], None, None)?;
        let shown = Some((own.from_ns, own.to_ns));
        self.knob.iter().map(|change| self.take(&[], Some(*change), shown)).collect()
    }

    fn take(
        &self,
        set: &[String],
        change: Option<Change>,
        shown: Option<(u64, u64)>,
    ) -> Result<Take, Box<dyn std::error::Error + Send + Sync>> {
        let mut scenario = builtin::load(self.scenario)?;
        for flag in self.set.iter().copied().chain(set.iter().map(String::as_str)) {
            scenario.set(flag)?;
        }
        let (mut lock, mut fence) = (self.lock, self.fence);
        match change {
            Some(Change::Set(flag)) => scenario.set(flag)?,
            Some(Change::Fence(name)) => fence = name,
            Some(Change::Lock(name)) => lock = name,
            None => {}
        }
        let wanted = Wanted {
            locks: vec![lock.to_owned()],
            fences: vec![fence.to_owned()],
            workloads: vec!["ledger".to_owned()],
            seeds: None,
            seed: Some(self.seed),
        };
        let (row, _) = Selection::of(&scenario, &wanted)?.rows[0];
        let config = scenario.run_config(row, self.seed);
        let output = run::run(&config);
        let analysis = runner::judge(&config, &output)?.analysis;
        let (story, told_finding) = self.story(&output, &analysis);
        let finding = story.finding(&analysis);
        let told = story.steps().iter().filter(|it| it.emphasis != Emphasis::Summary).map(|it| it.time_ns);
        let (from_ns, to_ns) = shown.unwrap_or_else(|| {
            let scene = Scene::of(&output.header, &output.entries, &analysis, finding, told);
            (scene.from_ns, scene.to_ns)
        });
        let moments = self.moments(&story);
        Ok(Take { scenario, row, analysis, moments, finding: told_finding, output, from_ns, to_ns })
    }

    /// The story of the worst finding in which the moment is told that the lesson is about; with its number, if it is not
    /// the worst of all.
    fn story(&self, output: &RunOutput, analysis: &Analysis) -> (Story, Option<usize>) {
        let RunOutput { workload, header, entries, .. } = output;
        let worst = Story::new(workload, header, entries, analysis);
        if self.moment.is_empty() || self.is_told(&worst) {
            return (worst, None);
        }
        let others = (1..=analysis.findings.len())
            .map(|number| (Story::of_finding(workload, header, entries, analysis, number), Some(number)));
        others.into_iter().find(|(story, _)| self.is_told(story)).unwrap_or((worst, None))
    }

    fn is_told(&self, story: &Story) -> bool {
        story.steps().iter().any(|step| step.text.contains(self.moment))
    }

    /// The moment at which it goes wrong, and what was lost or saved in the end.
    fn moments(&self, story: &Story) -> Vec<Step> {
        let is_it = |step: &&Step| !self.moment.is_empty() && step.text.contains(self.moment);
        let is_end = |step: &&Step| matches!(step.emphasis, Emphasis::Harm | Emphasis::Averted);
        let (first, last) = (story.steps().iter().find(is_it), story.steps().iter().rfind(is_end));
        let mut moments: Vec<Step> = first.into_iter().chain(last).cloned().collect();
        moments.sort_by_key(|step| step.index);
        moments
    }
}
