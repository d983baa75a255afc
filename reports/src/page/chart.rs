//! The histogram of double-holder durations.

use std::ops::Range;

use fencepost_scenarios::{Row, Scenario, runner};
use plotters::prelude::*;

/// Maximum number of seeds to sample.
const SEEDS: u64 = 200;

/// Draws a histogram of the longest overlap in each run. Returns an empty string if no run has one.
pub(super) fn overlaps(scenario: &Scenario, row: Row, seeds: Range<u64>) -> String {
    let seeds = seeds.start..seeds.end.min(seeds.start + SEEDS);
    let longest = |seed| {
        let judged = runner::run_seed(&scenario.run_config(row, seed)).ok()?;
        judged.analysis.windows.iter().map(|it| it.to_ns - it.from_ns).max()
    };
    let all: Vec<f64> = seeds.clone().filter_map(longest).map(|ns| ns as f64 / 1e9).collect();
    let Some(max_seconds) = all.iter().copied().reduce(f64::max) else { return String::new() };
    let bins = 20_usize;
    let width = (max_seconds / bins as f64).max(1e-3);
    let mut counts = vec![0_u32; bins + 1];
    all.iter().for_each(|seconds| counts[((seconds / width) as usize).min(bins)] += 1);
    let highest = counts.iter().copied().max().unwrap_or(1);
    let mut svg = String::new();
    let drawn = (|| {
        let area = SVGBackend::with_string(&mut svg, (640, 220)).into_drawing_area();
        let mut chart = ChartBuilder::on(&area)
            .margin(8)
            .x_label_area_size(36)
            .y_label_area_size(40)
            .build_cartesian_2d(0.0..width * (bins + 1) as f64, 0..highest + 1)?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .x_desc("seconds with two holders")
            .y_desc("runs")
            .x_labels(8)
            .y_labels(5)
            .draw()?;
        let bars = counts.iter().enumerate().filter(|(_, count)| **count > 0).map(|(bin, count)| {
            let from = bin as f64 * width;
            Rectangle::new([(from, 0), (from + width * 0.9, *count)], RED.filled())
        });
        chart.draw_series(bars)?;
        area.present()
    })();
    let drawn: Result<(), DrawingAreaErrorKind<std::convert::Infallible>> =
        drawn.map_err(|_: DrawingAreaErrorKind<_>| DrawingAreaErrorKind::SharingError);
    if drawn.is_err() {
        return String::new();
    }
    // Use the page's palette, which adapts to light and dark mode.
    let label = format!(
        "Of {} runs, {} had double holders; the longest overlap was {max_seconds:.1} s",
        seeds.end - seeds.start,
        all.len()
    );
    svg.replace("#000000", "currentColor")
        .replace("#FF0000", "var(--harm)")
        .replace("#FFFFFF", "none")
        .replacen("<svg", &format!("<svg class=\"chart\" role=\"img\" aria-label=\"{label}\""), 1)
}
