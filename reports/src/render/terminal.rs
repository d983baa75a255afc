//! Renders a document's blocks as text for a terminal, wrapped to its width.
//!
//! Commands and code must survive being copied. Code is never wrapped, and a command only with shell continuations.

mod grid;
mod narrative;

use comfy_table::presets;
use textwrap::core::display_width;

use crate::document::{Block, CatalogueEntry, CheckRow, Section, Table, Term};
use crate::numbers::wrapped;
use crate::paint::Paint;

/// The width of the labels in a list of definitions.
const TERM_WIDTH: usize = 12;
/// That width in a deeply indented list, which has less room.
const NESTED_TERM_WIDTH: usize = 9;
/// The room that the descriptions of a catalogue keep, however narrow the terminal.
const DESCRIPTION_WIDTH_MIN: usize = 20;
/// The indent of a check's text where it does not fit a column.
const CHECK_INDENT: usize = 6;

/// Renders a document. Every line ends in a line break.
pub fn render(blocks: &[Block], width: usize, colour: bool) -> String {
    entries(blocks, width, colour).concat()
}

/// Renders a document in its smallest parts, such as the steps of a narrative.
pub fn entries(blocks: &[Block], width: usize, colour: bool) -> Vec<String> {
    let mut screen = Screen { width, paint: Paint::new(colour), lines: Vec::new() };
    screen.blocks(blocks, "");
    screen.lines.iter().map(|line| line.replace('\u{a0}', " ") + "\n").collect()
}

/// The output under construction. Its methods take a `margin`: the spaces with which each of their lines begins.
struct Screen {
    width: usize,
    paint: Paint,
    /// The output so far. An entry that has been wrapped holds several lines.
    lines: Vec<String>,
}

impl Screen {
    fn wrap(&self, text: &str, first: &str, rest: &str) -> String {
        wrapped(text, self.width, first, rest)
    }

    fn blocks(&mut self, blocks: &[Block], margin: &str) {
        blocks.iter().for_each(|block| self.block(block, margin));
    }

    fn block(&mut self, block: &Block, margin: &str) {
        let (paint, inner) = (self.paint, format!("{margin}  "));
        match block {
            Block::Title(text) => self.lines.push(paint.strong(&self.wrap(text, margin, &inner))),
            Block::Section(section) => self.section(section, margin),
            Block::Paragraph { lead, text } => {
                let lead = if lead.signal.is_some() { paint.label(lead) } else { paint.strong(&lead.text) };
                self.lines.push(self.wrap(format!("{lead} {text}").trim(), margin, margin));
            }
            Block::Line(parts, blocks) => {
                let text = String::from_iter(parts.iter().map(|part| paint.label(part)));
                // A continuation must not look like the first of the blocks.
                let hanging = if blocks.is_empty() { inner.clone() } else { format!("{inner}  ") };
                self.lines.push(self.wrap(&text, margin, &hanging));
                self.blocks(blocks, &inner);
            }
            Block::Note(text) => self.lines.push(paint.faint(&self.wrap(text, margin, margin))),
            // A hanging indent sets the items apart.
            Block::List { items, .. } => items.iter().flatten().for_each(|block| match block {
                Block::Paragraph { lead, text } if lead.text.is_empty() => {
                    self.lines.push(self.wrap(text, margin, &inner));
                }
                other => self.block(other, margin),
            }),
            Block::Terms(terms) => {
                let width = if margin.len() > 2 { NESTED_TERM_WIDTH } else { TERM_WIDTH };
                terms.iter().for_each(|term| self.term(term, margin, width));
            }
            Block::Catalogue(groups) => self.catalogue(groups),
            Block::Table(table) => self.table(table, margin),
            Block::Grid(content) => self.lines.extend(grid::lines(content, self.width, paint)),
            Block::Narrative(steps) => self.lines.extend(narrative::entries(steps, self.width, paint)),
            Block::Checks(groups) => self.checks(groups),
            Block::Steps(rows) => self.lines.extend(steps(rows, self.width)),
            Block::Code { text, .. } => self.lines.extend(text.lines().map(|line| format!("{margin}{line}"))),
            Block::Command(command) => {
                self.lines.push(command_lines(command, self.width).trim_end().to_owned())
            }
            Block::Commands(commands) => {
                for (purpose, command) in commands {
                    let purpose = paint.faint(&format!("{purpose}:"));
                    self.lines.extend([format!("{margin}{purpose}"), format!("{margin}  {command}")]);
                }
            }
            Block::Details { summary, blocks, .. } => {
                self.section(&Section::new(summary, blocks.clone()), margin)
            }
            Block::Tabs { sections, .. } => {
                sections.iter().for_each(|(_, panel)| self.section(panel, margin))
            }
            Block::Columns(blocks) => self.blocks(blocks, margin),
            Block::Figure(_) => {}
            Block::Gap => self.lines.push(String::new()),
        }
    }

    fn section(&mut self, section: &Section, margin: &str) {
        let marker = section.marker();
        let inner = format!("{margin}{}", " ".repeat(marker.len().max(2)));
        let heading = self.wrap(&section.title, &format!("{margin}{marker}"), &inner);
        self.lines.extend([String::new(), self.paint.strong(&heading)]);
        self.blocks(&section.blocks, &inner);
    }

    /// Adds a label in a column of this width, with its sentences beside it.
    fn term(&mut self, (label, sentences): &Term, margin: &str, width: usize) {
        let indent = format!("{margin}{:width$}", "");
        let label = format!("{margin}{}", self.paint.strong(&format!("{label:width$}")));
        for (index, sentence) in sentences.iter().enumerate() {
            self.lines.push(self.wrap(sentence, if index == 0 { &label } else { &indent }, &indent));
        }
    }

    /// Adds groups of names with their descriptions, which start in one column across all groups.
    fn catalogue(&mut self, groups: &[(String, Vec<CatalogueEntry>)]) {
        let names = groups.iter().flat_map(|(_, entries)| entries).map(|entry| entry.name.chars().count());
        let column = names.max().unwrap_or(0) + 2;
        let indent = " ".repeat(column + 2);
        let options = textwrap::Options::new(self.width.max(indent.len() + DESCRIPTION_WIDTH_MIN))
            // A name must stay whole, so that it can be copied.
            .word_splitter(textwrap::WordSplitter::NoHyphenation);
        for (index, (title, entries)) in groups.iter().enumerate() {
            self.lines.extend((index > 0).then(String::new));
            self.lines.push(self.paint.strong(title));
            for CatalogueEntry { name, paragraphs } in entries {
                let label = format!("  {name:column$}");
                for (index, paragraph) in paragraphs.iter().enumerate() {
                    let first = if index == 0 { &label } else { &indent };
                    let options = options.clone().initial_indent(first).subsequent_indent(&indent);
                    self.lines.push(textwrap::fill(paragraph, options));
                }
            }
        }
    }

    /// Adds a table, whose cells are never wrapped.
    fn table(&mut self, table: &Table, margin: &str) {
        let has_groups = table.rows.iter().any(|row| row.heading.is_some());
        let indent = format!("{margin}{}", if has_groups { "  " } else { "" });
        let spacious = in_columns(table, 2, self.paint);
        let fits = spacious.iter().all(|line| indent.len() + display_width(line) <= self.width);
        let lines = if fits { spacious } else { in_columns(table, 1, self.paint) };
        let headings = [&None].into_iter().chain(table.rows.iter().map(|row| &row.heading));
        for (heading, line) in headings.zip(lines) {
            self.lines.extend(heading.as_ref().map(|title| format!("{margin}{}", self.paint.strong(title))));
            self.lines.push(format!("{indent}{line}"));
        }
    }

    /// Adds groups of checks, in columns for the result, the name and the text.
    fn checks(&mut self, groups: &[(&str, Vec<CheckRow>)]) {
        let all = || groups.iter().flat_map(|(_, rows)| rows);
        let result_width = all().map(|row| row.result.text.len()).max().unwrap_or_default();
        let name_width = all().map(|row| row.name.len()).max().unwrap_or_default();
        for (title, rows) in groups {
            self.block(&Block::Title((*title).to_owned()), "");
            for CheckRow { result, name, text, is_long, .. } in rows {
                let start = format!("  {:result_width$} {name:name_width$} ", result.text);
                // A narrow terminal has no room for a third column.
                let indent =
                    if *is_long || self.width < 2 * start.len() { CHECK_INDENT } else { start.len() };
                let line = self.wrap(text, &start, &" ".repeat(indent));
                self.lines.push(line.replacen(&result.text, &self.paint.label(result), 1));
            }
        }
    }
}

/// Returns the header line and one line per row, with `gap` spaces between columns.
fn in_columns(table: &Table, gap: u16, paint: Paint) -> Vec<String> {
    let mut layout = comfy_table::Table::new();
    layout.load_style(presets::NOTHING);
    layout.set_header(table.header.iter().map(|title| paint.strong(title)));
    for row in &table.rows {
        layout.add_row(row.cells.iter().map(|cell| match cell.signal {
            None if row.is_marked => paint.strong(&cell.text),
            _ => paint.label(cell),
        }));
    }
    for column in layout.column_iter_mut() {
        column.set_padding((0, gap));
    }
    layout.lines().map(|line| line.trim_end().to_owned()).collect()
}

/// Wraps a command between its flags with shell continuations. Quoted text is never broken.
pub fn command_lines(command: &str, width: usize) -> String {
    let indent = "  ";
    if command.contains('\'') || indent.len() + command.len() <= width {
        return format!("{indent}{command}\n");
    }
    let margin = &command[..command.len() - command.trim_start().len()];
    let mut parts = command.split(" --");
    let (mut text, mut line) = (String::new(), format!("{indent}{}", parts.next().unwrap_or_default()));
    for flag in parts {
        if line.len() + " --".len() + flag.len() + " \\".len() > width {
            text += &format!("{line} \\\n");
            line = format!("{indent}{margin} ");
        }
        line += &format!(" --{flag}");
    }
    format!("{text}{line}\n")
}

/// Returns one entry per step, with the times and actors in columns.
pub fn steps(steps: &[[String; 4]], width: usize) -> Vec<String> {
    let column =
        |index: usize| steps.iter().map(|step| step[index].chars().count()).max().unwrap_or_default();
    let (time_width, actor_width) = (column(0), column(1));
    let line = |[time, actor, action, result]: &[String; 4]| {
        let start = format!("    {time:>time_width$}  {actor:actor_width$}  ");
        let text = if result.is_empty() { action.clone() } else { format!("{action} →\u{a0}{result}") };
        wrapped(&text, width, &start, &" ".repeat(start.chars().count() + 2))
    };
    steps.iter().map(line).collect()
}
