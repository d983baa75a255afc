//! Renders measured rates beside the simulated ones.

use fencepost_scenarios::measurement::{Comparison, Rate};

use crate::document::Block;
use crate::terminal::paint::Paint;

/// Renders one line per row, or nothing if there is no model.
pub(super) fn table(comparisons: &[Comparison], paint: Paint) -> Vec<Block> {
    let Some(first) = comparisons.first() else { return Vec::new() };
    let percent = |rate: Rate| format!("{:.0}%", 100.0 * rate.hits as f64 / rate.runs as f64);
    let cells = |it: &Comparison| {
        let real = format!("{}/{} {:>4}", it.real.hits, it.real.runs, percent(it.real));
        format!("{real:>14}{:>7}", percent(it.model))
    };
    let mut lines = vec![
        paint.strong(&format!("{:<22}{:>21}{:>21}", "Runs with", "double holders", "wrong debits")),
        format!("{:<22}{}", "workload, fence", format!("{:>14}{:>7}", "real", "model").repeat(2)),
    ];
    for row in comparisons.chunk_by(|a, b| (a.workload, a.fence) == (b.workload, b.fence)) {
        let name = format!("{}, {}", row[0].workload, row[0].fence);
        let flag = if row.iter().all(|it| it.agrees) { String::new() } else { paint.doubt("  DIFFERS") };
        lines.push(format!("{name:<22}{}{flag}", row.iter().map(cells).collect::<String>()));
    }
    let verdict = match comparisons.iter().all(|it| it.agrees) {
        true => "All 95\u{a0}% intervals overlap.",
        false => {
            "DIFFERS: the 95\u{a0}% intervals do not overlap; docs/validation.md lists the known causes."
        }
    };
    let legend = format!("The model ran {} seeds per row. {verdict}", first.model.runs);
    vec![Block::code("text", lines.join("\n")), Block::Note(legend)]
}
