//! Lessons that compare a run with the same seed after one change.
//!
//! A [`Lesson`] defines a question, its answer and the change. Timelines and counts come from real runs.
//! [`COURSE`] lists the lessons in order.

mod course;
pub mod page;
mod quiz;
pub mod text;

use fencepost_checker::Analysis;
use fencepost_checker::history::Entry;
use fencepost_checker::proof::Facts;
use fencepost_models::catalogue::facts::{LockTerms, ServerFaults, facts};
use fencepost_models::harness::run::RunOutput;
use fencepost_reports::document::step::{Emphasis, Step};
use fencepost_reports::scene::Scene;

use crate::definition::fence_names::fence_name;
use crate::definition::selection::{RowFilter, Selection};
use crate::design::proof::{Narration, Theorem};
use crate::execution::runner;
use crate::file::builtin;
use crate::story::Story;
use crate::story::cluster::{self, Cluster};
use crate::story::proof::statement;
use crate::verdict::Case;
use crate::{Row, Scenario};
pub use course::COURSE;
use quiz::Cue;

/// A lesson on one concept.
#[derive(Clone, Copy, Debug)]
pub struct Lesson {
    /// The name used on the command line.
    pub name: &'static str,
    /// A one-line title.
    pub title: &'static str,
    /// The setup, shown before the question.
    pub(crate) intro: &'static str,
    /// The built-in scenario to run, always with the `ledger` workload.
    pub scenario: &'static str,
    /// The name of the lock.
    pub lock: &'static str,
    /// The name of the fence mode.
    pub fence: &'static str,
    /// The seed of every run.
    pub seed: u64,
    /// The `--set` arguments that apply to every run.
    pub set: &'static [&'static str],
    /// A substring of [`Step::text`] that identifies the key event. Empty if nothing goes wrong.
    pub key_event: &'static str,
    /// The question to ask before showing the run.
    pub(crate) question: &'static str,
    /// The possible answers.
    pub(crate) choices: [&'static str; 3],
    /// The index of the correct choice.
    pub(crate) correct: usize,
    /// The explanation of the correct choice.
    pub explanation: &'static str,
    /// The change applied to the second run.
    pub change: Change,
    /// A description of that change.
    pub changed: &'static str,
    /// The variants offered on the HTML page. One of them equals or approximates the first run.
    pub(crate) variants: &'static [Change],
    /// The index in `knob` of the initially selected variant.
    pub(crate) initial_variant: usize,
    /// The `--set` arguments suggested as an exercise.
    pub exercise: &'static str,
    /// The conclusion.
    pub(crate) takeaway: &'static str,
}

/// A single change to a lesson's run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Sets a parameter: `--set KEY=VALUE`.
    Set(&'static str),
    /// Selects a fence mode.
    Fence(&'static str),
    /// Selects a lock.
    Lock(&'static str),
}

impl Change {
    /// Formats the change as a command-line flag.
    pub(crate) fn flag(self) -> String {
        match self {
            Change::Set(value) => format!("--set {value}"),
            Change::Fence(name) => format!("--fence {name}"),
            Change::Lock(name) => format!("--lock {name}"),
        }
    }

    /// Returns `true` if the change sets a parameter that also appears in `set`.
    pub(crate) fn is_about(self, set: &[String]) -> bool {
        let name = |flag: &str| flag.split('=').next().unwrap_or_default().trim().to_owned();
        matches!(self, Change::Set(flag) if set.iter().any(|other| name(other) == name(flag)))
    }
}

/// One run of a lesson.
#[derive(Debug)]
pub struct Take {
    /// The scenario, with overrides applied.
    pub scenario: Scenario,
    /// The lock, fence and workload.
    pub row: Row,
    /// The checker's results.
    pub analysis: Analysis,
    /// The key event and its consequence.
    pub key_events: Vec<Step>,
    /// The 1-based number of the finding that `moments` describes, or `None` for the default one.
    pub finding: Option<usize>,
    output: RunOutput,
    story: Story,
    cluster: Cluster,
    from_ns: u64,
    to_ns: u64,
}

impl Take {
    /// Returns the run.
    pub fn output(&self) -> &RunOutput {
        &self.output
    }

    /// Returns the narrative.
    pub fn story(&self) -> &Story {
        &self.story
    }

    /// Returns the states of the nodes and their messages.
    pub(crate) fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns the start and end of the timeline, in nanoseconds.
    pub(crate) fn window(&self) -> (u64, u64) {
        (self.from_ns, self.to_ns)
    }

    /// Returns the steps that lie on the timeline.
    pub(crate) fn steps(&self) -> impl Iterator<Item = &Step> {
        self.story.steps().iter().filter(|step| (self.from_ns..=self.to_ns).contains(&step.time_ns))
    }

    /// Returns the position on the timeline of the first step that a cue selects.
    pub(crate) fn position_of(&self, cue: Cue) -> Option<usize> {
        self.steps().position(|step| cue.selects(step, &self.story, &self.output.entries))
    }

    /// Returns the untimed model's input: what can happen to this run's design under such faults as it has.
    fn facts(&self) -> Facts {
        let config = self.scenario.run_config(self.row, 0);
        facts(&config, ServerFaults::of(&config))
    }

    /// Builds the timeline of ownership and belief.
    pub(crate) fn scene(&self) -> Scene {
        let RunOutput { header, entries, .. } = &self.output;
        Scene::within(header, entries, &self.analysis, self.from_ns, self.to_ns)
    }
}

/// The results of the exhaustive search of the untimed model (`docs/proof.md`), for a lesson in which one fence fails
/// and another does not.
pub(crate) struct Exhaustion {
    /// The flag of the fence that fails, and the shortest way in which it does.
    pub(crate) failure: (String, Narration),
    /// The flag of the other fence, and the statement of its proof.
    pub(crate) proof: (String, String),
}

impl Exhaustion {
    pub(crate) const INTRO: &str = "One run cannot show that a fence is safe. A small model without clocks can: three \
        clients take their steps in every possible order, and a lease can end at any step.";

    /// Returns `None` unless the model breaks the fence of `before` and proves that of `after`.
    pub(crate) fn of(before: &Take, after: &Take) -> Option<Exhaustion> {
        let flag = |take: &Take| format!("--fence {}", fence_name(take.row.fence));
        let narration = Narration::of(before.facts(), before.row.lock)?;
        // The counterexample must show a gap in the fence, and the lesson's change must be another fence.
        if narration.gap.is_none() || before.row.fence == after.row.fence {
            return None;
        }
        let statement = statement(&Theorem::of(after.facts(), LockTerms::default())?, None);
        Some(Exhaustion { failure: (flag(before), narration), proof: (flag(after), statement) })
    }
}

/// Looks up a lesson and its index in [`COURSE`] by name, or by its number, counting from 1.
pub fn find(name: &str) -> Option<(usize, &'static Lesson)> {
    COURSE.iter().enumerate().find(|(index, lesson)| lesson.name == name || name.parse() == Ok(index + 1))
}

impl Lesson {
    /// Returns the letter of the correct choice.
    pub fn letter(&self) -> char {
        ('a'..='c').nth(self.correct).expect("the correct choice is one of the three")
    }

    /// Runs the lesson with the overrides in `set`, first without and then with its change.
    ///
    /// # Errors
    /// Fails if an override is invalid or makes the run impossible.
    pub fn run(&self, set: &[String]) -> Result<(Take, Take), Box<dyn std::error::Error + Send + Sync>> {
        let before = self.take(set, None, None)?;
        let after = self.take(set, Some(self.change), Some(before.window()))?;
        Ok((before, after))
    }

    /// Runs each variant in `Lesson::variants` with the same seed and timeline window.
    ///
    /// # Errors
    /// Fails if a variant is invalid or makes the run impossible. No lesson in [`COURSE`] does.
    pub fn run_variants(&self) -> Result<Vec<Take>, Box<dyn std::error::Error + Send + Sync>> {
        let window = self.take(&[], None, None)?.window();
        self.variants.iter().map(|change| self.take(&[], Some(*change), Some(window))).collect()
    }

    /// Runs the lesson's seed with its own overrides, then those in `set`, then `change`.
    ///
    /// `window` gives the timeline the start and end of another run's, so that the two can be compared. With `None`, it
    /// is fitted to this run's finding.
    fn take(
        &self,
        set: &[String],
        change: Option<Change>,
        window: Option<(u64, u64)>,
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
        let wanted = RowFilter {
            locks: vec![lock.to_owned()],
            fences: vec![fence.to_owned()],
            workloads: vec!["ledger".to_owned()],
            seeds: None,
            seed: Some(self.seed),
        };
        let (row, _) = Selection::of(&scenario, &wanted)?.rows[0];
        runner::Options::default().for_load(&scenario, row)?;
        let config = scenario.run_config(row, self.seed);
        let (output, cluster) = cluster::record(&config);
        let analysis = runner::judge(&config, &output)?.analysis;
        let (story, finding_number) = self.story(&output, &cluster, &analysis);
        let finding = story.finding(&analysis);
        let step_times =
            story.steps().iter().filter(|step| step.emphasis != Emphasis::Summary).map(|step| step.time_ns);
        let (from_ns, to_ns) = window.unwrap_or_else(|| {
            let scene = Scene::of(&output.header, &output.entries, &analysis, finding, step_times);
            (scene.from_ns, scene.to_ns)
        });
        let key_events = self.moments(&story, &output.entries);
        Ok(Take {
            scenario,
            row,
            analysis,
            key_events,
            finding: finding_number,
            output,
            story,
            cluster,
            from_ns,
            to_ns,
        })
    }

    /// Returns a story that contains the key event, preferring the most severe finding. If it picks another
    /// finding, it also returns that finding's number.
    fn story(&self, output: &RunOutput, cluster: &Cluster, analysis: &Analysis) -> (Story, Option<usize>) {
        let RunOutput { workload, header, entries, .. } = output;
        let story =
            |number| Story::build(Case::recorded(workload, header, entries, analysis), Some(cluster), number);
        let worst = story(None);
        if self.key_event.is_empty() || self.has_key_event(&worst) {
            return (worst, None);
        }
        let others = (1..=analysis.findings.len()).map(|number| (story(Some(number)), Some(number)));
        others.into_iter().find(|(story, _)| self.has_key_event(story)).unwrap_or((worst, None))
    }

    fn has_key_event(&self, story: &Story) -> bool {
        story.steps().iter().any(|step| step.text.contains(self.key_event))
    }

    /// Returns the key event, the steps that the answer refers to, and the last step that causes or prevents an
    /// anomaly.
    fn moments(&self, story: &Story, entries: &[Entry]) -> Vec<Step> {
        let is_match = |step: &&Step| !self.key_event.is_empty() && step.text.contains(self.key_event);
        let is_end = |step: &&Step| matches!(step.emphasis, Emphasis::Anomaly | Emphasis::Prevented);
        let (first, last) = (story.steps().iter().find(is_match), story.steps().iter().rfind(is_end));
        let cues = self.quiz().map_or(&[][..], |quiz| quiz.shown);
        let cited =
            cues.iter().filter_map(|cue| story.steps().iter().find(|step| cue.selects(step, story, entries)));
        let mut moments: Vec<Step> = first.into_iter().chain(cited).chain(last).cloned().collect();
        moments.sort_by_key(|step| (step.time_ns, step.index));
        moments.dedup();
        moments
    }
}
