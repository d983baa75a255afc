//! Lays out a grid of numbers, as tightly as the terminal requires.
//!
//! Each row has a name on the left, right-aligned numbers, and a remark on the right. The first header line has the
//! titles of the groups of columns, and the following ones have the titles of the columns.

use crate::document::{Column, Grid};
use crate::paint::Paint;
use crate::signal::Label;

/// The numeric columns, as lines of equal visible width.
struct Numbers {
    width: usize,
    header: Vec<String>,
    body: Vec<String>,
}

/// Renders the roomiest layout that fits. If none does, long names get a line of their own.
pub(super) fn lines(grid: &Grid, width: usize, paint: Paint) -> Vec<String> {
    let Grid { title, names, remarks, .. } = grid;
    let title_width = title.len().max(names.title.len());
    let name_width = names.cells.iter().map(|cell| cell.text.len()).fold(title_width, usize::max);
    // A remark can be broken at its spaces, so it needs only the width of its longest word.
    let words = remarks.cells.iter().flat_map(|cell| cell.text.split(' '));
    let remark_width = words.map(str::len).fold(remarks.title.len(), usize::max);
    // From roomiest to tightest: two spaces between columns, one space, and one space with stacked titles.
    let layouts =
        [(2, false), (1, false), (1, true)].map(|(gap, stacked)| numbers(grid, gap, stacked, paint));
    let room = |numbers: &Numbers| width.saturating_sub(numbers.width + 2 + remark_width);
    let numbers = layouts.iter().find(|layout| room(layout) >= name_width).unwrap_or(&layouts[2]);
    let name_width = name_width.min(room(numbers)).max(title_width);

    let mut lines = Vec::new();
    for (index, titles) in numbers.header.iter().enumerate() {
        let (left, right) = match index {
            0 => (&**title, ""),
            _ if index + 1 == numbers.header.len() => (names.title, remarks.title),
            _ => ("", ""),
        };
        lines.push(paint.strong(format!("{left:name_width$}{titles}  {right}").trim_end()));
    }
    let indent = name_width + numbers.width + 2;
    for ((Label { text: name, .. }, cells), remark) in
        names.cells.iter().zip(&numbers.body).zip(&remarks.cells)
    {
        let name = if name.len() > name_width {
            format!("{name}\n{:name_width$}", "")
        } else {
            format!("{name:name_width$}")
        };
        let separator =
            if indent + remark.text.len() > width { format!("\n{:indent$}", "") } else { " ".into() };
        let remark = paint.label(&Label::new(remark.text.replace(' ', &separator), remark.signal));
        lines.push(format!("{name}{cells}  {remark}").trim_end().to_owned());
    }
    lines
}

/// Lays out the numeric columns, `gap` spaces apart. `stacked` breaks their titles at hyphens.
fn numbers(grid: &Grid, gap: usize, stacked: bool, paint: Paint) -> Numbers {
    let parts =
        |column: &Column| Vec::from_iter(column.title.split_inclusive(|letter| stacked && letter == '-'));
    let height = grid.columns().map(|column| parts(column).len()).max().unwrap_or(1);
    let (mut header, mut body) =
        (vec![String::new(); height + 1], vec![String::new(); grid.names.cells.len()]);
    for (title, columns) in &grid.groups {
        let needed = |column: &Column| {
            let texts = parts(column).into_iter().chain(column.cells.iter().map(|cell| cell.text.as_str()));
            gap + texts.map(str::len).fold(0, usize::max)
        };
        let mut widths = Vec::from_iter(columns.iter().map(needed));
        let used: usize = widths.iter().sum();
        // A titled group is set off by one more space, and is widened to fit its title.
        // Its first column takes the excess.
        let span = if title.is_empty() {
            used
        } else {
            (used + 1).max(title.len() + if columns.len() == 1 { gap } else { 1 })
        };
        widths[0] += span - used;
        header[0] += &format!("{title:>span$}");
        for (column, width) in columns.iter().zip(widths) {
            // A title with fewer parts than the header has lines sits at the bottom.
            let mut parts = parts(column);
            for line in header[1..].iter_mut().rev() {
                *line += &format!("{:>width$}", parts.pop().unwrap_or_default());
            }
            for (line, cell) in body.iter_mut().zip(&column.cells) {
                *line += &(" ".repeat(width - cell.text.len()) + &paint.label(cell));
            }
        }
    }
    Numbers { width: header[0].len(), header, body }
}
