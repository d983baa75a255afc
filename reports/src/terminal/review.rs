//! The output of `fencepost review`. A ranking or a lease table takes the place of the details, to fit a screen.

use fencepost_scenarios::review::{self, Review};

use crate::document::{Block, Row, Section};
use crate::render::terminal::render;
use crate::review::{Sizing, Summary, caveats, document, findings, proof, table, title};
use crate::signal::{Label, Signal};

/// The height of a screen, in lines.
const SCREEN: usize = 40;
/// The length of the bar for the highest rate.
const BAR: f64 = 16.0;

/// Renders the conclusions of a review.
pub fn text(summary: &Summary<'_>, width: usize, colour: bool) -> String {
    let mut blocks = match summary.reviews {
        [review] if summary.sizing.is_some() => answer(review, true),
        [review] => screen(summary, review, width),
        _ => ranking(summary),
    };
    blocks.extend(summary.sizing.map(leases));
    render(&blocks, width, colour)
}

/// Renders the conclusions of a review, followed by all evidence for each design.
pub fn verbose(summary: &Summary<'_>, width: usize, colour: bool) -> String {
    let mut parts = Vec::from_iter((summary.reviews.len() > 1).then(|| ranking(summary)));
    for review in review::ranked(summary.reviews) {
        let terms = [vec![findings::alternatives(review)], caveats::all(review), findings::evidence(review)];
        let details =
            vec![Block::Terms(terms.concat()), Block::Commands(findings::commands(review, summary.program))];
        parts.extend([
            answer(review, true),
            [vec![results(review)], proof::counterexamples(review)].concat(),
            details,
        ]);
    }
    let mut blocks = parts.join(&Block::Gap);
    blocks.extend(summary.sizing.map(leases));
    render(&blocks, width, colour)
}

fn answer(review: &Review, has_room: bool) -> Vec<Block> {
    let heading = [
        Block::Title(format!("Review of {}", title(review))),
        Block::Note(table::description(&review.original)),
    ];
    heading
        .into_iter()
        .chain(document::answer_with(review, has_room).into_iter().flat_map(|it| [Block::Gap, it]))
        .collect()
}

/// Returns the table with a column for the design and one for its fix.
fn results(review: &Review) -> Block {
    let (labels, designs): (Vec<_>, Vec<_>) = table::rows(review).into_iter().unzip();
    let column = |it| {
        let cells = table::cells(it).into_iter().map(|it| Label::new(it.long, it.short.signal));
        Vec::from_iter(cells.chain(table::outages(it).into_iter().map(Label::from)))
    };
    let tests = table::tests(&designs);
    let columns = Vec::from_iter(designs.into_iter().map(column));
    let row = |(index, test): (usize, &str)| {
        Row::from_iter([test.into()].into_iter().chain(columns.iter().map(|it| it[index].clone())))
    };
    Block::table("Results", &[vec![""], labels].concat(), tests.into_iter().enumerate().map(row))
}

/// Lays out one design. The optional paragraphs give way, from the last, until it fits, then the blank lines around
/// the table, and last the statement of the proof.
fn screen(summary: &Summary<'_>, review: &Review, width: usize) -> Vec<Block> {
    let optional = [
        proof::in_brief(review),
        findings::insufficient(review),
        findings::alternatives(review),
        caveats::everyday(review),
    ];
    let command = Block::Commands(findings::commands(review, summary.program).into_iter().take(1).collect());
    let parts = |count: usize, has_room| {
        let terms = Block::Terms([&optional[..count], &caveats::essential(review)].concat());
        [answer(review, has_room), vec![results(review)], vec![terms, command.clone()]]
    };
    let height = |blocks: &Vec<Block>| render(blocks, width, false).lines().count();
    let spaced = (0..=optional.len()).rev().map(|count| parts(count, true).join(&Block::Gap));
    let dense = std::iter::once_with(|| parts(0, true).concat());
    // One line is left for a hint or the prompt, if possible.
    spaced
        .chain(dense)
        .find(|blocks| height(blocks) < SCREEN)
        .or_else(|| Some(parts(0, false).concat()).filter(|blocks| height(blocks) <= SCREEN))
        .unwrap_or_else(|| parts(0, true).join(&Block::Gap))
}

fn ranking(summary: &Summary<'_>) -> Vec<Block> {
    let place = |(review, number): (&Review, usize)| {
        let outage = caveats::dead_holder(review.best()).filter(|_| review.best().outage.is_some());
        let blocks = document::answer(review).into_iter().chain(outage.map(Block::text));
        Block::Section(Section { number: Some(number), ..Section::new(title(review), blocks.collect()) })
    };
    [summary.recommendation()]
        .into_iter()
        .chain(review::ranked(summary.reviews).into_iter().zip(1..).map(place))
        .collect()
}

fn leases(sizing: &Sizing) -> Block {
    let rates = sizing.curves.iter().flat_map(|(_, risks)| risks).filter_map(|it| sizing.per_day(it));
    let highest = rates.fold(0.0, f64::max);
    let mut blocks = Vec::new();
    for (design, risks) in &sizing.curves {
        let conclusion = sizing.conclusion(design, risks);
        match sizing.curves.len() {
            1 => blocks.push(Block::text(conclusion)),
            _ => blocks.extend([Block::Gap, Block::led(format!("{}:", design.name()), conclusion)]),
        }
        let Some(Block::Table(mut table)) = sizing.table(design, risks) else { continue };
        // A bar before each rate stands in for the chart of a page.
        for (row, risk) in table.rows.iter_mut().zip(risks) {
            let Some(rate) = sizing.per_day(risk) else { continue };
            let bar = "#".repeat((rate / highest * BAR).ceil() as usize);
            row.cells[1] = Label::new(format!("{bar} {}", row.cells[1].text), Signal::Warn);
        }
        blocks.push(Block::Table(table));
    }
    sizing.section(blocks)
}
