//! The phase diagrams of a sweep over two parameters.

use fencepost_scenarios::Results;
use fencepost_scenarios::sweep::Sweep;
use fencepost_scenarios::verdict::Phase;

use crate::document::{Block, Row};
use crate::phase::{self, CAVEAT, Cell, Diagram};
use crate::signal::{Label, Signal};
use crate::terminal::summary::View;

/// The width of a symbol and a percentage.
const CELL_WIDTH: usize = 4;
const GAP: usize = 2;

pub(super) fn diagrams(sweep: &Sweep, results: &[Results], view: View<'_>) -> Vec<Block> {
    let (diagrams, mut blocks) = (Diagram::all(sweep, results), vec![Block::Title(phase::heading(sweep))]);
    for diagram in &diagrams {
        blocks.extend([Block::Gap, Block::Title(diagram.title.clone())]);
        blocks.extend(grid(diagram, view.width));
        blocks.extend(diagram.warning().map(|it| Block::line(Label::new(it, Signal::Unknown))));
        blocks.extend(diagram.replay(view.program).map(|it| Block::code("sh", format!("  {it}"))));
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
    let columns = (width.saturating_sub(label_width) / (cell_width + GAP)).max(1);
    let table = |(index, values): (usize, &[String])| {
        let titles = values.iter().map(|it| format!("{it:cell_width$}"));
        let header: Vec<String> = [corner.clone()].into_iter().chain(titles).collect();
        let rows = diagram.lines().map(|(label, cells)| {
            let cells = cells.iter().skip(index * columns).take(columns).map(cell);
            Row::from_iter([label.into()].into_iter().chain(cells))
        });
        [Block::table(&diagram.title, &header, rows)]
    };
    Vec::from_iter(values.chunks(columns).enumerate().map(table)).join(&Block::Gap)
}

fn cell(cell: &Cell<'_>) -> Label {
    let percent = cell.percent().map(|it| it.to_string()).unwrap_or_default();
    Label::new(phase::symbol(cell.phase).to_owned() + &percent, phase::signal(cell.phase))
}
