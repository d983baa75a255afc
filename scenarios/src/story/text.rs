//! The output of `fencepost replay`: the setup, the steps and the closing sections of a story.

use fencepost_reports::document::Block;
use fencepost_reports::numbers::grouped;
use fencepost_reports::render::terminal::{entries, render};
use fencepost_reports::wording::harm;

use crate::story::{Section, Story, Subject};

/// Renders the story for a terminal of `width` columns.
pub fn text(story: &Story, width: usize, colour: bool) -> String {
    parts(story, width, colour).concat()
}

/// Renders the story in parts for stepping: the setup, each step, and each closing section.
pub fn parts(story: &Story, width: usize, colour: bool) -> Vec<String> {
    let describe = |subject: Subject| {
        format!(": finding {} of {}, {}", subject.number, grouped(subject.total), harm(subject.kind))
    };
    let title = format!("What happened{}", story.subject().map(describe).unwrap_or_default());
    let nothing = Vec::from_iter(story.steps().is_empty().then(|| Block::text("Nothing.")));
    let head = render(&[section(story.setting()), Block::section(title, nothing)], width, colour);
    let steps = entries(&[Block::Narrative(story.steps().to_vec())], width, colour);
    let ending = story.ending().iter().map(|closing| render(&[section(closing)], width, colour));
    [head.trim_start_matches('\n').to_owned()].into_iter().chain(steps).chain(ending).collect()
}

fn section(section: &Section) -> Block {
    Block::section(&section.title, section.paragraphs.iter().map(Block::text).collect())
}
