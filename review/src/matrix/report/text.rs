//! The output of `fencepost matrix`: results by fault, ratings, costs and recommendations.

use fencepost_input::shell::Program;
use fencepost_reports::document::{Block, Row};
use fencepost_reports::render::terminal::render;
use fencepost_reports::signal::Label;
use fencepost_scenarios::definition::fault::families::FAMILIES;

use crate::matrix::Matrix;
use crate::matrix::report::{self, CELL_LEGEND, FaultLine, columns};

/// The introduction to the fault table.
const FAULT_TABLE_INTRO: &str = "Each cell shows the weakest check with which the data is proved safe: none (no-loss), a \
    fencing token, or the record's version. LOST means that no check helped. Most \
    applications have no deadline check, so a lock's second line, if any, applies to them.";

/// Display options.
#[derive(Clone, Copy, Debug)]
pub struct View<'a> {
    /// Terminal width, in columns.
    pub width: usize,
    /// Whether to use colour.
    pub colour: bool,
    /// Duplicate jobs per 10,000 that one fault may cause under an efficiency lock.
    pub duplicates_max: u64,
    /// The invocation that prefixes suggested commands.
    pub program: &'a Program,
}

/// The positions of the ratings and of the costs in [`crate::matrix::report::FITNESS`].
const RATING_COLUMNS: &[usize] = &[1, 2];
const COST_COLUMNS: &[usize] = &[3, 4, 5, 6];

/// Returns the title, the answer and the fault table, which is all that an interrupted matrix shows.
fn opening(matrix: &Matrix, answer: &str) -> Vec<Block> {
    vec![
        Block::Title(report::about(matrix)),
        Block::text(answer),
        Block::Gap,
        Block::text(FAULT_TABLE_INTRO),
        Block::Gap,
        fault_table(matrix),
        Block::Note(CELL_LEGEND.to_owned()),
    ]
}

/// Renders the matrix.
pub fn text(matrix: &Matrix, view: View<'_>) -> String {
    let (fits, program) = (matrix.fits(), view.program);
    let sentences = Vec::from_iter(report::broken(&fits).into_iter().chain([report::answer(matrix).text]));
    let mut blocks = opening(matrix, &sentences.join(" "));
    if matrix.interrupted {
        return render(&blocks, view.width, view.colour);
    }
    let advice = report::advice(matrix, view.duplicates_max).into_iter();
    // The ratings and the costs are separate tables, so that their headers fit 80 columns.
    for (title, columns) in [("Ratings:", RATING_COLUMNS), ("Costs:", COST_COLUMNS)] {
        blocks.extend([Block::Gap, Block::text(title)]);
        blocks.extend(report::ratings(matrix, view.duplicates_max, columns));
    }
    blocks.extend([
        Block::Gap,
        Block::Note(columns(view.duplicates_max, "LOST")),
        Block::section("Assumption that each fault violates", vec![report::assumptions()]),
        Block::section(
            "Recommendations",
            vec![Block::bullets(advice.map(|(line, evidence)| line + &evidence.text))],
        ),
    ]);
    if let Some(evidence) = matrix.searches().flat_map(|search| &search.evidence).next() {
        let hint = "Each failure that a run reproduced has a shrunk counterexample. Add `--save cells` to write them all, then:";
        let replay = evidence.counterexample.replay(program, &format!("cells/{}", evidence.file));
        blocks.extend([Block::Gap, Block::text(hint), Block::code("sh", format!("  {replay}"))]);
    }
    let another = ("To rate another lock or a library", format!("{program} matrix --library redisson"));
    blocks.extend([Block::Gap, Block::Commands(vec![another])]);
    render(&blocks, view.width, view.colour)
}

fn fault_table(matrix: &Matrix) -> Block {
    let header = Vec::from_iter(["lock"].into_iter().chain(FAMILIES.iter().map(|family| family.name)));
    let row = |(heading, cells): FaultLine<'_>| {
        Row::from_iter([Label::from(heading)].into_iter().chain(cells.into_iter().map(|(label, _)| label)))
    };
    Block::table("Locks and faults", &header, report::fault_lines(matrix).into_iter().map(row))
}
