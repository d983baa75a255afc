//! Column layout.

use comfy_table::{Cell, Row, Table, presets};

use super::paint::Paint;

/// Returns the header line and one line per row, with `gap` spaces between columns. Cells are never wrapped.
pub(crate) fn in_columns<R: Into<Row>>(
    header: &[impl AsRef<str>],
    rows: impl IntoIterator<Item = R>,
    gap: u16,
    paint: Paint,
) -> Vec<String> {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(header.iter().map(|title| Cell::new(paint.strong(title.as_ref()))));
    table.add_rows(rows);
    let columns = table.column_count();
    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((0, if index + 1 == columns { 0 } else { gap }));
    }
    table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
}
