//! Assembles a review from document blocks: the verdict, the table of tests, the details of each design, and the
//! leases.
//!
//! The Markdown report is built here. The terminal and the HTML page take the parts that they have room for.

use fencepost_reports::document::{Block, Row, Section};
use fencepost_reports::render;
use fencepost_reports::signal::Label;
use fencepost_scenarios::design::Design;

use super::{Sizing, Summary, answer, caveats, changes, findings, gate_note, proof, sizing, table, title};
use crate::review::{self, LeaseRisk, Review};

impl Summary<'_> {
    /// Renders the review as GitHub-flavoured Markdown.
    pub fn markdown(&self) -> String {
        let mut blocks = vec![Block::Title(format!("Lock review: {}", self.title()))];
        match self.reviews {
            [only] => blocks.extend(answer(only)),
            _ => blocks.push(self.recommendation()),
        }
        blocks.extend(self.results());
        blocks.push(self.designs(|_, _| Vec::new()));
        if let Some(sizing) = self.sizing {
            let curve = |(design, risks): &(Design, Vec<LeaseRisk>)| {
                let conclusion = Block::led(format!("{}:", design.name()), sizing.conclusion(design, risks));
                [conclusion].into_iter().chain(sizing.table(design, risks))
            };
            blocks.push(sizing.section(sizing.curves.iter().flat_map(curve)));
        }
        render::markdown::render(&blocks, 2)
    }

    /// Says which of several designs to choose, and why.
    pub(crate) fn recommendation(&self) -> Block {
        let (choice, reason) = self.choice();
        Block::led(choice, reason)
    }

    /// Returns the table with a row for each design and each of its fixes, and its legend.
    pub(crate) fn results(&self) -> [Block; 2] {
        let mut rows = Vec::new();
        for (review, number) in review::ranked(self.reviews).into_iter().zip(1..) {
            for (index, (label, assessment)) in table::rows(review).into_iter().enumerate() {
                let mut cells = vec![Label::from(format!("{}, {label}", review.original.design.name()))];
                for cell in table::cells(assessment) {
                    cells.push(Label::new(cell.short.text, cell.short.signal.unwrap_or_default()));
                }
                cells.extend(table::outages(assessment).map(Label::from));
                // A design and its fix share a section, to which the first of their rows links.
                rows.push(Row { cells, link: (index == 0).then(|| anchor(number)), ..Row::default() });
            }
        }
        [
            Block::table("Results", &[&["design"], &self.header()[..]].concat(), rows).tinted(),
            Block::Note(self.legend()),
        ]
    }

    /// Returns everything on each design, the best first. `example` returns the blocks that show one of its failing
    /// runs.
    pub(crate) fn designs(&self, mut example: impl FnMut(&Review, usize) -> Vec<Block>) -> Block {
        let section = |(review, number): (&Review, usize)| {
            let details = self.details(review, example(review, number));
            // The answer for a single design is at the top.
            let section = match self.reviews {
                [_] => Section::new("", details),
                _ => Section::new(title(review), [answer(review), details].concat()),
            };
            (review.original.design.name().to_owned(), Section { id: Some(anchor(number)), ..section })
        };
        Block::Tabs {
            prints_all: true,
            label: "Designs",
            sections: review::ranked(self.reviews).into_iter().zip(1..).map(section).collect(),
        }
    }

    /// Returns the blocks beneath a design's verdict: caveats, counterexamples, recipes, the design file, the `example`
    /// of a failing run, and the evidence.
    fn details(&self, review: &Review, example: Vec<Block>) -> Vec<Block> {
        let design = ("Design", vec![table::description(&review.original)]);
        let advice = vec![design, findings::insufficient(review), findings::alternatives(review)];
        let mut blocks = vec![Block::Terms([advice, caveats::all(review)].concat())];
        blocks.extend(proof::counterexamples(review));
        blocks.extend(
            changes::recipes(review).iter().map(|recipe| Block::section(&recipe.title, recipe.document())),
        );
        blocks.extend(changes::storage_note(review).map(|note| Block::Note(note.to_string())));
        let others = changes::other_recipes(review);
        blocks.extend(
            others
                .iter()
                .map(|recipe| Block::details(format!("Or instead: {}", recipe.title), "", recipe.document())),
        );

        let gate = vec![Block::text(gate_note(review)), Block::code("toml", review.best().design.text())];
        let mut commands = findings::commands(review, self.program);
        commands.push((
            "Repeat these tests",
            format!("{} review {}", self.program, review.original.design.flags()),
        ));
        let evidence = vec![Block::Terms(findings::evidence(review)), Block::Commands(commands)];
        [
            blocks,
            vec![Block::section("Keep it in CI", gate)],
            example,
            vec![Block::section("Evidence", evidence)],
        ]
        .concat()
    }
}

fn anchor(number: usize) -> String {
    format!("design-{number}")
}

/// Returns the verdict on a design, and its fix if it needs one.
pub(crate) fn answer(review: &Review) -> Vec<Block> {
    answer_with(review, true)
}

/// Returns the [`answer`], with the statement of a proof only if there is room or the design passes.
pub(crate) fn answer_with(review: &Review, has_room: bool) -> Vec<Block> {
    let status = answer::status(&review.original);
    let verdict =
        Block::led(Label { text: status.text + ".", ..status }, answer::problem_with(review, has_room));
    let fix = answer::fix_with(review, has_room).map(|fix| Block::led("Fix:", fix));
    [verdict].into_iter().chain(fix).collect()
}

impl Sizing {
    /// Returns the section on leases, with these blocks on the designs.
    pub(crate) fn section(&self, curves: impl IntoIterator<Item = Block>) -> Block {
        let blocks = curves.into_iter().chain([Block::Terms(self.caveats())]);
        Block::section(format!("Lease: {}", self.source()), blocks.collect())
    }

    /// Returns the table of a design's leases, unless it has nothing to compare.
    pub(crate) fn table(&self, design: &Design, risks: &[LeaseRisk]) -> Option<Block> {
        let row = |risk| Row {
            is_marked: sizing::is_own(design, risk),
            ..Row::from_iter(self.cells(design, risk))
        };
        let label = format!("Leases of {}", design.row().lock.name);
        sizing::has_table(risks).then(|| Block::table(label, &sizing::HEADER, risks.iter().map(row)))
    }
}
