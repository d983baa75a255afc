//! Renders a document's blocks as GitHub-flavoured Markdown.
//!
//! Layouts that Markdown lacks become plain tables, lists or sections, and figures are left out. Text is escaped, so
//! that it can neither add markup nor mention a user.

use fencepost_input::escape;

use crate::document::{Block, CheckRow, STEP_HEADER, Section, Term};

/// Renders a document whose title is a heading of this level. The text ends in a line break.
pub fn render(blocks: &[Block], level: usize) -> String {
    joined(blocks, level, "\n\n") + "\n"
}

/// Renders blocks beneath a heading of this level, and joins those that are not empty.
fn joined(blocks: &[Block], level: usize, separator: &str) -> String {
    let rendered = blocks.iter().map(|child| block(child, level));
    Vec::from_iter(rendered.filter(|text| !text.is_empty())).join(separator)
}

fn block(block: &Block, level: usize) -> String {
    match block {
        Block::Title(text) => heading(level, text),
        Block::Section(content) => section(content, level),
        Block::Paragraph { lead, text } if lead.text.is_empty() => escaped(text),
        Block::Paragraph { lead, text } => {
            format!("**{}** {}", escaped(&lead.text), escaped(text)).trim_end().to_owned()
        }
        Block::Line(parts, blocks) => {
            let text = Block::text(String::from_iter(parts.iter().map(|part| &*part.text)));
            list(false, &[[&[text], &blocks[..]].concat()])
        }
        Block::Command(command) => code("sh", command),
        Block::Note(text) => escaped(text),
        Block::List { is_numbered, items } => list(*is_numbered, items),
        Block::Terms(terms) => list(false, &Vec::from_iter(terms.iter().filter_map(term))),
        Block::Table(content) => {
            let rows = content.rows.iter().flat_map(|row| {
                let cells = Vec::from_iter(row.cells.iter().map(|cell| &cell.text));
                row.heading.iter().map(|heading| vec![heading]).chain([cells])
            });
            table(&content.header, rows)
        }
        Block::Catalogue(groups) => render(&Vec::from_iter(groups.iter().map(Block::plain_catalogue)), level),
        Block::Grid(grid) => self::block(&grid.flattened(), level),
        Block::Narrative(steps) => self::block(&Block::plain_steps(steps), level),
        Block::Checks(groups) => {
            let group = |(title, rows): &(&str, Vec<CheckRow>)| {
                let rows = rows.iter().map(|row| [&row.result.text, row.name, &row.text]);
                heading(level + 1, title) + "\n\n" + &table(&["result", "check", "property or reason"], rows)
            };
            Vec::from_iter(groups.iter().map(group)).join("\n\n")
        }
        Block::Steps(steps) => table(&STEP_HEADER, steps),
        Block::Code { language, text } => code(language, text),
        Block::Commands(commands) => code(
            "sh",
            &String::from_iter(commands.iter().map(|(purpose, command)| format!("# {purpose}\n{command}\n"))),
        ),
        Block::Details { summary, about, blocks } => {
            let about = (!about.is_empty()).then(|| Block::text(about));
            section(&Section::new(summary, about.into_iter().chain(blocks.clone()).collect()), level)
        }
        Block::Tabs { sections, .. } => {
            Vec::from_iter(sections.iter().map(|(_, panel)| section(panel, level))).join("\n\n")
        }
        Block::Columns(blocks) => joined(blocks, level, "\n\n"),
        Block::Figure(_) | Block::Gap => String::new(),
    }
}

fn heading(level: usize, text: &str) -> String {
    format!("{} {}", "#".repeat(level), escaped(text))
}

fn section(section: &Section, level: usize) -> String {
    if section.title.is_empty() {
        return joined(&section.blocks, level, "\n\n");
    }
    let title = Block::Title(section.marker() + &section.title);
    joined(&[&[title], &section.blocks[..]].concat(), level + 1, "\n\n")
}

/// Returns the item for a term. Several sentences become a list of their own.
fn term((label, sentences): &Term) -> Option<Vec<Block>> {
    match &sentences[..] {
        [] => None,
        [only] => Some(vec![Block::led(format!("{label}:"), only)]),
        _ => Some(vec![Block::led(format!("{label}:"), ""), Block::bullets(sentences.clone())]),
    }
}

fn table<R: IntoIterator<Item: AsRef<str>>>(
    header: &[impl AsRef<str>],
    rows: impl IntoIterator<Item = R>,
) -> String {
    fn line(cells: impl IntoIterator<Item: AsRef<str>>) -> String {
        format!("| {} |", Vec::from_iter(cells.into_iter().map(|cell| escaped(cell.as_ref()))).join(" | "))
    }
    let rule = format!("|{}", "---|".repeat(header.len()));
    Vec::from_iter([line(header), rule].into_iter().chain(rows.into_iter().map(line))).join("\n")
}

fn code(language: &str, text: &str) -> String {
    // Only a fence that is longer than every run of backticks in the code cannot be closed by it.
    let longest_run = text.split(|letter| letter != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(longest_run.max(2) + 1);
    format!("{fence}{language}\n{}\n{fence}", text.trim_end_matches('\n'))
}

/// Renders a list. The further lines of an item are indented by its marker's width, which keeps them in the item.
fn list(is_numbered: bool, items: &[Vec<Block>]) -> String {
    let has_code = items.iter().flatten().any(|block| matches!(block, Block::Code { .. }));
    let separator = if is_numbered || has_code { "\n\n" } else { "\n" };
    let item = |(number, blocks): (usize, &Vec<Block>)| {
        let marker = if is_numbered { format!("{number}. ") } else { "- ".to_owned() };
        let indented = textwrap::indent(&joined(blocks, 0, separator), &" ".repeat(marker.len()));
        marker + indented.trim_start()
    };
    Vec::from_iter((1..).zip(items).map(item)).join(separator)
}

/// Puts text on one line, and escapes whatever is markup there or in a table cell.
fn escaped(text: &str) -> String {
    let line = escape::name(&Vec::from_iter(text.split_whitespace()).join(" "));
    let mut safe = String::new();
    for letter in line.chars() {
        match letter {
            '<' => safe += "&lt;",
            '>' => safe += "&gt;",
            '&' => safe += "&amp;",
            // Only at the start of a word do these begin emphasis, or notify the user of that name.
            '_' | '@' if safe.ends_with(|previous: char| previous.is_ascii_alphanumeric()) => {
                safe.push(letter)
            }
            '@' => safe += "&#64;",
            _ if r"\`*_[]|#~$".contains(letter) => safe.extend(['\\', letter]),
            _ => safe.push(letter),
        }
    }
    safe
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::step::{Emphasis, Step};
    use crate::document::{CatalogueEntry, Column, Grid};

    #[test]
    fn text_stays_text() {
        let text = "a|b\n<img src=x> @you [x](y) redisson@cluster";
        assert_eq!(
            render(&[Block::text(text)], 1),
            "a\\|b &lt;img src=x&gt; &#64;you \\[x\\](y) redisson@cluster\n"
        );
    }

    #[test]
    fn a_terminal_layout_becomes_a_table() {
        let entry = CatalogueEntry { name: "redis".into(), paragraphs: vec!["One.".into(), "Two.".into()] };
        let grid = Grid {
            title: "Runs".into(),
            names: Column::new("fence", ["off"]),
            groups: vec![("lost", vec![Column::new("real", ["3"])])],
            remarks: Column::new("data", ["wrong"]),
        };
        let (actor, text, note) = ("ledger".into(), "accepts".into(), Some("stale".into()));
        let step = Step { time_ns: 0, index: 0, actor, text, note, emphasis: Emphasis::Plain };
        for (block, header, row) in [
            (
                Block::Catalogue(vec![("Locks".into(), vec![entry])]),
                "| Locks | Description |",
                "| redis | One. Two. |",
            ),
            (Block::Grid(grid), "| fence | lost real | data |", "| off | 3 | wrong |"),
            (
                Block::Narrative(vec![step]),
                "| time | actor | action | result |",
                "| ledger | accepts | stale |",
            ),
        ] {
            let text = render(&[block], 1);
            assert!(text.starts_with(header) && text.trim_end().ends_with(row), "{text}");
        }
    }

    #[test]
    fn code_cannot_close_its_own_fence() {
        assert_eq!(render(&[Block::code("toml", "# ```\n")], 1), "````toml\n# ```\n````\n");
    }

    #[test]
    fn the_blocks_of_an_item_are_indented_beneath_it() {
        let items = vec![vec![Block::text("Run:"), Block::code("sh", "a\n\nb")], vec![Block::text("Done.")]];
        let expected = "1. Run:\n\n   ```sh\n   a\n\n   b\n   ```\n\n2. Done.\n";
        assert_eq!(render(&[Block::List { is_numbered: true, items }], 1), expected);
    }
}
