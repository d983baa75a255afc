//! A review as a document, for a design review.

use fencepost_scenarios::review::{self, Review};

use super::{Paragraph, Sizing, Summary, answer, caveats, changes, findings, sizing, table, title};
use crate::document::Block;
use crate::render;

impl Summary<'_> {
    /// Renders the review as GitHub-flavoured Markdown.
    pub fn markdown(&self) -> String {
        render::markdown::render(&self.document())
    }

    fn document(&self) -> Vec<Block> {
        let ranked = review::ranked(self.reviews);
        let mut blocks = vec![Block::heading(2, format!("Lock review: {}", self.title()))];
        if let [only] = self.reviews {
            blocks.extend(answer(only));
            blocks.extend(self.results(&ranked));
            blocks.extend(self.details(only, 3));
        } else {
            let (choice, reason) = self.choice();
            blocks.push(Block::led(choice, reason));
            blocks.extend(self.results(&ranked));
            for review in ranked {
                blocks.push(Block::heading(3, title(review)));
                blocks.extend(answer(review));
                blocks.extend(self.details(review, 4));
            }
        }
        blocks.extend(self.sizing.into_iter().flat_map(leases));
        blocks
    }

    /// Returns the table with a row for each design and each of its fixes, and its legend.
    fn results(&self, ranked: &[&Review]) -> [Block; 2] {
        let mut rows = Vec::new();
        for review in ranked {
            for (label, assessment) in table::rows(review) {
                let design = format!("{}, {label}", review.original.design.name());
                let cells = table::cells(assessment).into_iter().map(|cell| cell.short.text);
                rows.push([design].into_iter().chain(cells).chain(table::outages(assessment)).collect());
            }
        }
        [Block::table(&[&["design"], &self.header()[..]].concat(), rows), Block::text(self.legend())]
    }

    fn details(&self, review: &Review, level: usize) -> Vec<Block> {
        let advice = vec![findings::insufficient(review), findings::alternatives(review)];
        let mut blocks = vec![list([advice, caveats::all(review)].concat())];
        let recipes = [changes::recipes(review), changes::other_recipes(review)].concat();
        blocks.extend(recipes.iter().flat_map(|it| it.document(level)));
        blocks.extend(changes::storage_note(review).map(Block::text));

        let repeat =
            ("Repeat these tests", format!("{} review {}", self.program, review.original.design.flags()));
        let commands = findings::commands(review, self.program).into_iter().chain([repeat]);
        let script =
            String::from_iter(commands.map(|(purpose, command)| format!("# {purpose}\n{command}\n")));
        let design = vec![("Design", vec![table::description(&review.original)])];
        blocks.extend([
            Block::heading(level, "Keep it in CI"),
            Block::text(super::gate_note(review)),
            Block::code("toml", review.best().design.text()),
            Block::heading(level, "Evidence"),
            list([design, findings::evidence(review)].concat()),
            Block::code("sh", script),
        ]);
        blocks
    }
}

fn answer(review: &Review) -> Vec<Block> {
    let original = &review.original;
    let verdict = Block::led(format!("{}.", answer::status(original).text), answer::problem(original));
    [verdict].into_iter().chain(answer::fix(review).map(|fix| Block::led("Fix:", fix))).collect()
}

fn leases(sizing: &Sizing) -> Vec<Block> {
    let mut blocks = vec![Block::heading(3, "Lease"), Block::text(format!("From {}.", sizing.source()))];
    for (design, risks) in &sizing.curves {
        blocks.push(Block::led(format!("{}:", design.name()), sizing.conclusion(design, risks)));
        let rows = risks.iter().map(|it| sizing.cells(design, it).to_vec());
        blocks.extend(sizing::has_table(risks).then(|| Block::table(&sizing::HEADER, rows)));
    }
    blocks.push(list(sizing.caveats()));
    blocks
}

/// Returns an item for each paragraph that has a sentence. Several sentences become a list of their own.
fn list(paragraphs: Vec<Paragraph>) -> Block {
    let item = |(label, sentences): Paragraph| match &sentences[..] {
        [] => None,
        [only] => Some(vec![Block::led(format!("{label}:"), only)]),
        _ => Some(vec![Block::led(format!("{label}:"), ""), Block::bullets(sentences)]),
    };
    Block::List { is_numbered: false, items: paragraphs.into_iter().filter_map(item).collect() }
}
