//! Two-column lists of names and descriptions.

use crate::document::{Block, CatalogueEntry};
use crate::render::terminal::render;

/// Items grouped under headings.
#[derive(Clone, Debug, Default)]
pub struct Listing {
    groups: Vec<(String, Vec<CatalogueEntry>)>,
}

/// A name and its description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Item {
    entry: CatalogueEntry,
}

impl Item {
    /// Creates an item.
    pub fn new(name: impl Into<String>, meaning: impl Into<String>) -> Self {
        Item { entry: CatalogueEntry { name: name.into(), paragraphs: vec![meaning.into()] } }
    }

    /// Adds details, which start on a new line.
    #[must_use]
    pub fn with_facts(mut self, facts: impl Into<String>) -> Self {
        self.entry.paragraphs.splice(1.., [facts.into()]);
        self
    }
}

impl Listing {
    /// Appends a group.
    pub fn add(&mut self, heading: &str, items: Vec<Item>) {
        self.groups.push((heading.to_owned(), items.into_iter().map(|item| item.entry).collect()));
    }

    /// Renders the listing for `width` columns.
    pub fn text(&self, width: usize, colour: bool) -> String {
        render(&[Block::Catalogue(self.groups.clone())], width, colour)
    }
}
