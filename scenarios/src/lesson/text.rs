//! Renders a lesson as a sequence of screens: question, first run, answer, change and second run.

use fencepost_input::shell::Program;
use fencepost_reports::document::{Block, Row};
use fencepost_reports::paint::Paint;
use fencepost_reports::render::terminal::render;
use fencepost_reports::scene::lanes::{LEGEND, picture};

use crate::Example;
use crate::definition::fence_names::fence_name;
use crate::lesson::{COURSE, Exhaustion, Lesson, Take};
use crate::output::command_line;
use crate::story::blame;
use crate::story::proof::steps;

/// The height of a screen that can still be read when projected.
const SCREEN_LINES: usize = 12;

/// Display options for lessons.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// The terminal width, in columns.
    pub width: usize,
    /// Whether to use colour.
    pub colour: bool,
    /// The program name to use in suggested commands.
    pub program: &'a Program,
}

impl View<'_> {
    /// Returns the text width, capped for readability.
    fn width(&self) -> usize {
        self.width.min(100)
    }

    fn render(&self, blocks: &[Block]) -> String {
        render(blocks, self.width(), self.colour)
    }
}

/// Lists the lessons, one per line.
pub fn course(view: View<'_>) -> String {
    let about = "Each lesson takes a few minutes. It asks a question, answers it with a run, and repeats the run \
                 with one change:";
    let row = |(number, lesson): (usize, &Lesson)| {
        Row::from_iter([&format!("{number:4}"), lesson.name, lesson.title])
    };
    view.render(&[
        Block::text(about),
        Block::Gap,
        Block::table("Lessons", &["", "name", "subject"], (1..).zip(COURSE).map(row)),
        Block::Gap,
        Block::text(format!("Begin with `{} teach 1`, or choose a lesson by name.", view.program)),
    ])
}

/// Renders the screens of the lesson at `index` in [`COURSE`].
pub fn screens(index: usize, lesson: &Lesson, before: &Take, after: &Take, view: View<'_>) -> Vec<String> {
    let choices =
        ('a'..).zip(lesson.choices).map(|(letter, choice)| Block::line(format!("{letter}) {choice}")));
    let question = vec![
        Block::Title(format!("Lesson {} of {}: {}", index + 1, COURSE.len(), lesson.title)),
        Block::text(lesson.intro),
        Block::section(lesson.question, choices.collect()),
    ];
    let mut screens = vec![question, timeline(before, view)];

    let choice = format!("{}) {}.", lesson.letter(), lesson.choices[lesson.correct]);
    let answer = vec![Block::led(choice, lesson.explanation), Block::Narrative(before.key_events.clone())];
    // An answer that is too tall is split into its explanation and its steps.
    if view.render(&answer).lines().count() <= SCREEN_LINES {
        screens.push(answer);
    } else {
        screens.extend(answer.into_iter().map(|block| vec![block]));
    }
    screens.extend([
        vec![
            Block::Title("Same seed, one change".to_owned()),
            Block::text(format!("{} ({})", lesson.changed, lesson.change.flag())),
            Block::text("What will be different?"),
        ],
        timeline(after, view),
        vec![outcome(&[("before", before), ("after", after)]), Block::Gap, Block::led(lesson.takeaway, "")],
    ]);
    screens.extend(Exhaustion::of(before, after).into_iter().flat_map(exhaustion));
    screens.push(vec![next_steps(index, lesson, before, view.program)]);
    screens.iter().map(|screen| view.render(screen)).collect()
}

/// Returns a screen with the proof of the second fence, and one with the counterexample to the first.
fn exhaustion(
    Exhaustion { failure: (weak, narration), proof: (sound, statement) }: Exhaustion,
) -> [Vec<Block>; 2] {
    let proof = vec![
        Block::Title("Every possible run".to_owned()),
        Block::text(Exhaustion::INTRO),
        Block::Gap,
        Block::led(format!("With {sound}:"), statement),
    ];
    let title = Block::Title(format!("With {weak}, the same search finds this counterexample"));
    [proof, [title].into_iter().chain(steps(&narration)).collect()]
}

/// Renders a lesson's runs with the user's overrides. Omits the question, whose answer may no longer hold.
pub fn own_numbers(lesson: &Lesson, set: &[String], before: &Take, after: &Take, view: View<'_>) -> String {
    let mut blocks = vec![Block::Title(format!("{}, with {}", lesson.title, set.join(", ")))];
    blocks.extend(timeline(before, view));
    blocks.extend([Block::Narrative(before.key_events.clone()), Block::Gap]);
    if lesson.change.is_about(set) {
        blocks.push(outcome(&[("this run", before)]));
    } else {
        // The lesson's own sentence quotes its own numbers.
        blocks.push(Block::text(format!("The same seed, with {}:", lesson.change.flag())));
        blocks.extend(timeline(after, view));
        blocks.extend([Block::Gap, outcome(&[("before", before), ("after", after)])]);
    }
    view.render(&blocks)
}

/// Draws a run of the lesson, with the legend.
fn timeline(take: &Take, view: View<'_>) -> Vec<Block> {
    let picture = Block::code("text", picture(&take.scene(), view.width(), Paint::new(view.colour)));
    [picture].into_iter().chain(LEGEND.map(|line| Block::Note(line.to_owned()))).collect()
}

/// Tabulates the results of the named runs side by side, and marks the lines in which they differ.
fn outcome(takes: &[(&str, &Take)]) -> Block {
    const LABELS: [&str; 6] = ["lock", "fence", "double holders", "rejected writes", "lost debits", "blame"];
    let results = Vec::from_iter(takes.iter().map(|(_, take)| result_cells(take)));
    let row = |(index, label): (usize, &str)| {
        let cells = || results.iter().map(|column| column[index].as_str());
        let is_marked = cells().any(|cell| cell != results[0][index]);
        Row { is_marked, ..Row::from_iter([label].into_iter().chain(cells())) }
    };
    let header = Vec::from_iter([""].into_iter().chain(takes.iter().map(|(name, _)| *name)));
    Block::table("Results", &header, LABELS.into_iter().enumerate().map(row))
}

/// Returns a run's column of the [`outcome`] table, in the order of its labels.
fn result_cells(take: &Take) -> [String; 6] {
    let counts = &take.analysis.counts;
    [
        take.row.lock.name.to_owned(),
        fence_name(take.row.fence).to_owned(),
        counts.double_holders.to_string(),
        counts.writes_refused.to_string(),
        counts.lost_debits.to_string(),
        blame::names(&take.analysis),
    ]
}

/// Suggests commands to try next.
fn next_steps(index: usize, lesson: &Lesson, before: &Take, program: &Program) -> Block {
    let example = Example { seed: lesson.seed, finding: before.finding };
    let mut commands = vec![
        (
            "Replay the first run in full",
            command_line::replay(program, &before.scenario, before.row, example),
        ),
        ("Try your own values", format!("{program} teach {} --set {}", lesson.name, lesson.exercise)),
    ];
    commands
        .extend(COURSE.get(index + 1).map(|next| ("Next lesson", format!("{program} teach {}", next.name))));
    Block::Commands(commands)
}
