//! The phase diagrams of a sweep over two parameters, as text. Each cell has a symbol for the worst outcome (the
//! *phase*) of the runs at one pair of values.

use fencepost_reports::document::{Block, Row};
use fencepost_reports::signal::{Label, Signal};

use crate::Results;
use crate::screen::summary::View;
use crate::sweep::Sweep;
use crate::sweep::phase::{self, CAVEAT, Cell, Diagram};
use crate::verdict::Phase;

/// The width of a symbol and a percentage.
const CELL_WIDTH: usize = 4;
/// The number of spaces between cells.
const GAP: usize = 2;

/// Returns each diagram with its warning and its replay command, and then the legend that they share.
pub(super) fn diagrams(sweep: &Sweep, results: &[Results], view: View<'_>) -> Vec<Block> {
    let (diagrams, mut blocks) = (Diagram::all(sweep, results), vec![Block::Title(phase::heading(sweep))]);
    for diagram in &diagrams {
        blocks.extend([Block::Gap, Block::Title(diagram.title.clone())]);
        blocks.extend(grid(diagram, view.width));
        blocks.extend(diagram.warning().map(|warning| Block::line(Label::new(warning, Signal::Unknown))));
        blocks.extend(diagram.replay(view.program).map(|command| Block::code("sh", format!("  {command}"))));
    }
    let key =
        |phase: Phase| format!("{} {}", phase::symbol(phase), phase::name(phase)).replace(' ', "\u{a0}");
    let legend: Vec<String> = phase::legend(&diagrams).into_iter().map(key).collect();
    blocks.extend([Block::Gap, Block::text(legend.join("   ")), Block::Note(CAVEAT.to_owned())]);
    blocks
}

/// Lays out the cells, in several tables if they exceed the width.
fn grid(diagram: &Diagram<'_>, width: usize) -> Vec<Block> {
    let (corner, values) = (diagram.corner(), &diagram.sweep.axes[0].values);
    let label_width = diagram.lines().map(|(label, _)| label.len()).fold(corner.len(), usize::max);
    let cell_width = values.iter().map(String::len).fold(CELL_WIDTH, usize::max);
    let columns_per_table = (width.saturating_sub(label_width) / (cell_width + GAP)).max(1);
    let mut blocks = Vec::new();
    for (index, values) in values.chunks(columns_per_table).enumerate() {
        let mut header = vec![corner.clone()];
        header.extend(values.iter().map(|value| format!("{value:cell_width$}")));
        let rows = diagram.lines().map(|(label, cells)| {
            let cells = cells.iter().skip(index * columns_per_table).take(columns_per_table).map(cell);
            Row::from_iter([label.into()].into_iter().chain(cells))
        });
        if index > 0 {
            blocks.push(Block::Gap);
        }
        blocks.push(Block::table(&diagram.title, &header, rows));
    }
    blocks
}

fn cell(cell: &Cell<'_>) -> Label {
    let percent = cell.percent().map(|percent| percent.to_string()).unwrap_or_default();
    Label::new(phase::symbol(cell.phase).to_owned() + &percent, phase::signal(cell.phase))
}
