//! GitHub-flavoured Markdown.

use fencepost_scenarios::escape;

use crate::document::Block;

/// Renders a document. The text ends in a line break.
pub(crate) fn render(blocks: &[Block]) -> String {
    joined(blocks, "\n\n") + "\n"
}

fn joined(blocks: &[Block], separator: &str) -> String {
    Vec::from_iter(blocks.iter().map(block).filter(|it| !it.is_empty())).join(separator)
}

fn block(block: &Block) -> String {
    match block {
        Block::Heading(level, text) => format!("{} {}", "#".repeat(*level), escaped(text)),
        Block::Paragraph { lead, text } if lead.is_empty() => escaped(text),
        Block::Paragraph { lead, text } => {
            format!("**{}** {}", escaped(lead), escaped(text)).trim_end().to_owned()
        }
        Block::List { is_numbered, items } => list(*is_numbered, items),
        Block::Table { header, rows } => {
            let line = |cells: &Vec<String>| {
                format!("| {} |", Vec::from_iter(cells.iter().map(|it| escaped(it))).join(" | "))
            };
            let rule = format!("|{}", "---|".repeat(header.len()));
            Vec::from_iter([line(header), rule].into_iter().chain(rows.iter().map(line))).join("\n")
        }
        Block::Code { language, text } => {
            // Only a fence that is longer than every run of backticks in the code cannot be closed by it.
            let longest_run = text.split(|it| it != '`').map(str::len).max().unwrap_or(0);
            let fence = "`".repeat(longest_run.max(2) + 1);
            format!("{fence}{language}\n{}\n{fence}", text.trim_end_matches('\n'))
        }
    }
}

fn list(is_numbered: bool, items: &[Vec<Block>]) -> String {
    let has_code = items.iter().flatten().any(|it| matches!(it, Block::Code { .. }));
    let separator = if is_numbered || has_code { "\n\n" } else { "\n" };
    let item = |(number, blocks): (usize, &Vec<Block>)| {
        let marker = if is_numbered { format!("{number}. ") } else { "- ".to_owned() };
        let indented = textwrap::indent(&joined(blocks, separator), &" ".repeat(marker.len()));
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
            '_' | '@' if safe.ends_with(|it: char| it.is_ascii_alphanumeric()) => safe.push(letter),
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

    #[test]
    fn text_stays_text() {
        let text = "a|b\n<img src=x> @you [x](y) redisson@cluster";
        assert_eq!(
            render(&[Block::text(text)]),
            "a\\|b &lt;img src=x&gt; &#64;you \\[x\\](y) redisson@cluster\n"
        );
    }

    #[test]
    fn code_cannot_close_its_own_fence() {
        assert_eq!(render(&[Block::code("toml", "# ```\n")]), "````toml\n# ```\n````\n");
    }

    #[test]
    fn the_blocks_of_an_item_are_indented_beneath_it() {
        let items = vec![vec![Block::text("Run:"), Block::code("sh", "a\n\nb")], vec![Block::text("Done.")]];
        let expected = "1. Run:\n\n   ```sh\n   a\n\n   b\n   ```\n\n2. Done.\n";
        assert_eq!(render(&[Block::List { is_numbered: true, items }]), expected);
    }
}
