//! Draws a failing run above the same run with a tested fix.
//!
//! A [`Simulation`] runs and narrates one [`Case`]. [`Simulation::pair`] chooses a fix, repeats the seed with it, and
//! returns both drawings as a [`Pair`], which `pair.html` renders.

use askama::Template;
use fencepost_checker::history::Event;
use fencepost_input::shell::Program;
use fencepost_models::harness::config::RunConfig;
use fencepost_models::harness::run::{self, RunOutput};
use fencepost_reports::document::step::Emphasis;
use fencepost_reports::page::parts::Badge;
use fencepost_reports::page::picture::escaped;
use fencepost_reports::scene::Span;
use fencepost_reports::signal::Signal;
use fencepost_reports::verdict::Verdict;

use super::exhibit::{Exhibit, Run, outcome};
use super::{failure_rates, messages};
use crate::advice::remedy;
use crate::example::shrink::Case;
use crate::execution::runner;
use crate::file::change::Change;
use crate::output::command_line;
use crate::story::Story;
use crate::story::cluster::{self, Cluster};
use crate::verdict::symptom::Symptom;
use crate::verdict::trial::{Baseline, Goal, Outcome};
use crate::{Example, Liveness, SeedResult, verdict};

/// A run with more history entries than this takes too long to investigate.
const INVESTIGATED_ENTRIES_MAX: usize = 500;

/// The largest size of one cluster view's data. A typical one takes 15,000.
const CLUSTER_BYTES_MAX: usize = 150_000;

/// A run, and the run that it is compared with, if any.
#[derive(Template)]
#[template(path = "pair.html")]
pub struct Pair {
    /// The failing run.
    pub first: Exhibit,
    /// The same run with a fix, if one was found.
    pub second: Option<Exhibit>,
    /// The change that turns the first run into the second.
    pub fix: Option<Change>,
    /// The explanation of the fix, or of its absence.
    pub remedy: Vec<String>,
}

impl Pair {
    /// Pairs a run with the first of `preferred`, or else of its own advice, that fixes it. Returns `None` if its
    /// history contradicts itself.
    pub fn new(case: &Case, preferred: &[Change], id: &str, program: &Program) -> Option<Pair> {
        Some(Simulation::of(case)?.pair(preferred, |_| true, id, program))
    }

    /// Shows one run, with advice that names no change.
    pub fn single(first: Exhibit) -> Pair {
        Pair { remedy: first.advice.iter().cloned().collect(), first, second: None, fix: None }
    }

    /// Leaves out the cluster views that do not fit in `room` bytes, and returns the room that remains.
    pub(super) fn fit_clusters(&mut self, room: usize) -> usize {
        let room = self.first.fit_cluster(room);
        self.second.as_mut().map_or(room, |second| second.fit_cluster(room))
    }

    /// Returns the size of the HTML in bytes, apart from the cluster views.
    pub(super) fn size(&self) -> usize {
        let clusters = self.exhibits().filter_map(|exhibit| exhibit.stage.cluster.as_ref());
        self.to_string().len() - clusters.map(String::len).sum::<usize>()
    }

    fn exhibits(&self) -> impl Iterator<Item = &Exhibit> {
        std::iter::once(&self.first).chain(&self.second)
    }
}

/// A case that has been run and narrated.
pub struct Simulation<'a> {
    case: &'a Case,
    config: RunConfig,
    output: RunOutput,
    /// `None` if the run is too long to observe.
    cluster: Option<Cluster>,
    result: SeedResult,
    liveness: Liveness,
    story: Story,
}

impl<'a> Simulation<'a> {
    /// Returns `None` if the history contradicts itself.
    pub fn of(case: &'a Case) -> Option<Self> {
        let config = case.config();
        let output = run::run_compact(&config);
        let result = runner::judge(&config, &output).ok()?;
        let (cluster, baseline) =
            (cluster::observe(&config, &output), Baseline::new(&case.scenario, &config, &result));
        let story =
            Story::build(verdict::Case::simulated(baseline, &output), cluster.as_ref(), case.example.finding);
        let liveness = Liveness::of(&config, &output, &result.analysis);
        Some(Simulation { case, config, output, cluster, result, liveness, story })
    }

    fn run(&self) -> Run<'_> {
        Run::new(self.case.row, self.config.seed, &self.output, &self.result.analysis)
    }

    /// Draws the run and its cluster within `window`, or else around its finding.
    fn exhibit(&self, window: Option<Span>, id: &str, program: &Program) -> Exhibit {
        let mut exhibit = self.draw(self.cluster.as_ref(), window, id, program);
        exhibit.is_cluster_omitted = self.cluster.is_none();
        exhibit.fit_cluster(CLUSTER_BYTES_MAX);
        exhibit
    }

    /// Draws only the timeline, for a page with so many runs that their steps would double its size.
    pub fn still(&self, id: &str, program: &Program) -> Exhibit {
        let mut exhibit = self.draw(None, None, id, program);
        exhibit.steps.clear();
        exhibit.stage.steps.clear();
        exhibit
    }

    fn draw(&self, cluster: Option<&Cluster>, window: Option<Span>, id: &str, program: &Program) -> Exhibit {
        let Case { scenario, row, example } = self.case;
        // The command names a finding only if the case has selected one.
        let finding = example.finding.and(self.story.subject()).map(|subject| subject.number);
        let command = command_line::replay(program, scenario, *row, Example { finding, ..*example });
        let mut exhibit = Exhibit::new(self.run(), &self.story, cluster, window, id, command);
        exhibit.stage.outcome = self.outcome();
        exhibit
    }

    /// Draws a small figure for the top of a page.
    pub fn preview(&self, title: &str) -> String {
        let (title, outcome) = (escaped(title), self.outcome());
        let timeline = self.run().history().sketch(&self.story, "preview");
        format!("<figure><figcaption><b>{title}</b> {outcome}</figcaption>{timeline}</figure>")
    }

    /// Sums up the run. A lack of progress makes it at least a warning.
    fn outcome(&self) -> Badge {
        let mut outcome = outcome(&self.result.analysis);
        if let Some(trouble) = self.lack_of_progress() {
            outcome.signal = outcome.signal.min(Signal::Warn);
            outcome.text += trouble;
        }
        outcome
    }

    /// Returns the phrase to append to the outcome, or `None` if the clients finished without a stall.
    fn lack_of_progress(&self) -> Option<&'static str> {
        match self.liveness.verdict() {
            Verdict::Fail => Some(", lock stalled"),
            _ => self.liveness.is_unfinished.then_some(", work unfinished"),
        }
    }

    /// Pairs the run with the first of `preferred` that fixes it, or else with a fix from its own story.
    ///
    /// One seed can pass by chance, so `is_credible` can rule out a fix of the story that failed on other seeds.
    pub fn pair(
        &self,
        preferred: &[Change],
        is_credible: impl Fn(&Change) -> bool,
        id: &str,
        program: &Program,
    ) -> Pair {
        let baseline = Baseline::new(&self.case.scenario, &self.config, &self.result);
        let goal = self.goal();
        let fixes_run =
            |change: &&Change| goal.is_some_and(|goal| baseline.test(change, goal) == Outcome::Fixed);
        let own_fix = || self.story.fixes().iter().find(|change| is_credible(change));
        let fix = preferred.iter().find(fixes_run).or_else(own_fix);
        let case = fix.and_then(|fix| self.case.with(fix));
        let Some((fix, fixed)) = fix.zip(case.as_ref().and_then(Simulation::of)) else {
            let mut pair = Pair::single(self.exhibit(None, &format!("{id}-a"), program));
            if goal == Some(Goal::Data) {
                pair.remedy.push("There is no tested fix for this run.".to_owned());
            }
            return pair;
        };
        // Both runs share a window, unless the failure is a stall. That can last hours, and would squeeze the fixed
        // run into a line.
        let window =
            (goal != Some(Goal::Progress)).then(|| fixed.extended(self.run().history().window(&self.story)));
        let pair = Pair::single(self.exhibit(window, &format!("{id}-a"), program));
        let mut second = fixed.exhibit(window, &format!("{id}-b"), program);
        second.title = format!("Same run with {fix}");
        if fixed.lack_of_progress().is_none() {
            second.stage.outcome.signal = Signal::Pass;
        }
        Pair { second: Some(second), fix: Some(fix.clone()), ..pair }
    }

    /// Returns the property that a fix must restore, or `None` if nothing went wrong.
    fn goal(&self) -> Option<Goal> {
        let finding = self.story.finding(&self.result.analysis);
        (finding.is_some() || self.story.advice().is_some() || self.lack_of_progress().is_some())
            .then(|| remedy::goal(finding))
    }

    /// Extends a window to the last accepted request if that is near, so that the retry of a rejected write shows.
    fn extended(&self, window: Span) -> Span {
        let length_ns = window.to_ns - window.from_ns;
        let last = self.output.entries.iter().rfind(|entry| matches!(entry.event, Event::Apply(_)));
        let Some(last) = last else { return window };
        let margin_ns = length_ns / 20;
        let end_ns = last.time_ns + margin_ns;
        let is_near = end_ns < window.to_ns + length_ns;
        if is_near { Span { to_ns: window.to_ns.max(end_ns), ..window } } else { window }
    }

    /// Adds the failure rates by step and the message diagram, which take hundreds of further runs.
    pub(super) fn investigate(&self, exhibit: &mut Exhibit) {
        let is_short = self.output.entries.len() <= INVESTIGATED_ENTRIES_MAX;
        let Some(finding) = self.story.finding(&self.result.analysis).filter(|_| is_short) else { return };
        let messages = self.cluster.as_ref().map_or_else(Vec::new, |cluster| cluster.messages.clone());
        let steps = self.story.steps().iter().filter(|step| step.emphasis != Emphasis::Summary);
        let step_times: Vec<u64> = steps.map(|step| step.time_ns).collect();
        exhibit.messages = messages::draw(messages, &self.output.header, finding.time_ns, &step_times);
        let baseline = Baseline::new(&self.case.scenario, &self.config, &self.result);
        if let Some(symptom) = Symptom::of(&verdict::Case::simulated(baseline, &self.output), Some(finding)) {
            exhibit.moments = failure_rates::moments(&self.config, &self.story, symptom, finding.time_ns);
        }
    }
}
