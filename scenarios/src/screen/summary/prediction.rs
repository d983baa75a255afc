//! The table that compares the rates of anomalies on real servers with those that the model predicts.

use fencepost_reports::document::{Block, Column, Grid};
use fencepost_reports::signal::{Label, Signal};

use crate::definition::measurement::{Comparison, Rate};

/// The positions of a row's two comparisons, which are adjacent in the list of all.
const DOUBLE_HOLDERS: usize = 0;
const WRONG_DEBITS: usize = 1;

/// Renders one line per row, or nothing if there is no model.
pub(crate) fn table(comparisons: &[Comparison]) -> Vec<Block> {
    let Some(first) = comparisons.first() else { return Vec::new() };
    let percent = |rate: Rate| format!("{:.0}%", 100.0 * rate.hits as f64 / rate.runs as f64);
    let rows = || comparisons.chunks_exact(2);
    let columns = |index: usize| {
        let hits = |rate: Rate| format!("{}/{} {:>4}", rate.hits, rate.runs, percent(rate));
        let real = Column::new("real", rows().map(|row| hits(row[index].real)));
        vec![real, Column::new("model", rows().map(|row| percent(row[index].model)))]
    };
    let flag = |row: &[Comparison]| match row.iter().all(|comparison| comparison.agrees) {
        true => Label::default(),
        false => Label::new("DIFFERS", Signal::Warn),
    };
    let grid = Grid {
        title: "Runs with".to_owned(),
        names: Column::new(
            "workload, fence",
            rows().map(|row| format!("{}, {}", row[0].workload, row[0].fence)),
        ),
        groups: vec![("double holders", columns(DOUBLE_HOLDERS)), ("wrong debits", columns(WRONG_DEBITS))],
        remarks: Column::new("", rows().map(flag)),
    };
    let verdict = match comparisons.iter().all(|comparison| comparison.agrees) {
        true => "All 95\u{a0}% intervals overlap.",
        false => {
            "DIFFERS: the 95\u{a0}% intervals do not overlap; docs/validation.md lists the known causes."
        }
    };
    let legend = format!("The model ran {} seeds per row. {verdict}", first.model.runs);
    vec![Block::Grid(grid), Block::Note(legend)]
}

#[cfg(test)]
mod tests {
    use fencepost_reports::render::terminal::render;

    use super::*;
    use crate::definition::selection::Selection;
    use crate::execution::runner;
    use crate::file::builtin;

    #[test]
    fn each_rate_stands_in_its_own_column() {
        let scenario = builtin::load("gc-pause").unwrap();
        let mut selection = Selection::all(&scenario).at_most(1);
        selection.rows.truncate(1);
        let results = runner::run_scenario(&scenario, &selection, &Default::default(), &|| {}).unwrap();
        let mut comparisons = results.rows[0].compared_with(&results.rows[0]);
        for (comparison, hits) in comparisons.iter_mut().zip([[9, 80], [2, 30]]) {
            (comparison.real.hits, comparison.real.runs) = (hits[0], 10);
            (comparison.model.hits, comparison.model.runs) = (hits[1], 100);
        }
        let row = |comparisons: &[Comparison]| {
            let text = render(&table(comparisons), 80, false);
            let row = text.lines().find(|line| line.contains("ledger, off")).unwrap();
            Vec::from_iter(row.split_whitespace()).join(" ")
        };
        assert_eq!(row(&comparisons), "ledger, off 9/10 90% 80% 2/10 20% 30%");
        comparisons[1].agrees = false;
        assert!(row(&comparisons).ends_with("30% DIFFERS"));
    }
}
