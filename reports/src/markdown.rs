//! Building blocks of GitHub-flavoured Markdown.

/// Renders a table, and escapes its rows.
pub(crate) fn grid(header: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let line = |cells: Vec<String>| {
        format!("\n| {} |", Vec::from_iter(cells.iter().map(|it| escaped(it))).join(" | "))
    };
    format!(
        "| {} |\n|{}{}",
        header.join(" | "),
        "---|".repeat(header.len()),
        String::from_iter(rows.map(line))
    )
}

/// Escapes the characters that are markup within a line.
pub(crate) fn escaped(text: &str) -> String {
    let escape = |it: char| r"\`*_[]<>|&#~$".contains(it).then_some('\\').into_iter().chain([it]);
    text.replace('\u{a0}', " ").chars().flat_map(escape).collect()
}
