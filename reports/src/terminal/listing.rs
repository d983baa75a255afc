//! Two-column lists of names and descriptions.

use crate::terminal::paint::Paint;

/// Items grouped under headings.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    groups: Vec<(String, Vec<Item>)>,
}

/// A name and its description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    name: String,
    meaning: String,
    facts: Option<String>,
}

impl Item {
    /// Creates an item.
    pub fn new(name: impl Into<String>, meaning: impl Into<String>) -> Self {
        Item { name: name.into(), meaning: meaning.into(), facts: None }
    }

    /// Adds details, which start on a new line.
    #[must_use]
    pub fn with_facts(self, facts: impl Into<String>) -> Self {
        Item { facts: Some(facts.into()), ..self }
    }
}

impl Listing {
    /// Appends a group.
    pub fn add(&mut self, heading: &str, items: Vec<Item>) {
        self.groups.push((heading.to_owned(), items));
    }

    /// Renders the listing for `width` columns.
    pub fn text(&self, width: usize, colour: bool) -> String {
        let paint = Paint::new(colour);
        let longest = self.groups.iter().flat_map(|(_, items)| items).map(|item| item.name.chars().count());
        let column = longest.max().unwrap_or(0) + 2;
        let mut parts = Vec::new();
        for (heading, items) in &self.groups {
            let mut part = paint.strong(heading) + "\n";
            for Item { name, meaning, facts } in items {
                let first = format!("  {name:column$}");
                let rest = " ".repeat(column + 2);
                let options = textwrap::Options::new(width.max(column + 22));
                let options = options.initial_indent(&first).subsequent_indent(&rest);
                part += &textwrap::fill(meaning, options);
                part.push('\n');
                if let Some(facts) = facts {
                    let options = textwrap::Options::new(width.max(column + 22));
                    let options = options.initial_indent(&rest).subsequent_indent(&rest);
                    part += &textwrap::fill(facts, options);
                    part.push('\n');
                }
            }
            parts.push(part);
        }
        parts.join("\n")
    }
}
