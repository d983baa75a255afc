//! Charts of `benches/README.md`, and where its tables go.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use plotters::coord::Shift;
use plotters::prelude::*;

use super::timing;

const PANEL: (u32, u32) = (300, 230);
const COLUMNS: usize = 3;

/// One thing that grows, and what something else costs then.
pub struct Growth {
    pub what: &'static str,
    pub values: &'static [u32],
    pub cost: fn(u32) -> f64,
    /// What is measured, and in what.
    pub unit: &'static str,
    /// Whether the values stand side by side, whatever lies between them: for those that grow by factors.
    pub is_even: bool,
}

/// The folder of documents.
fn docs() -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .find(|directory| directory.join("ARCHITECTURE.md").exists());
    root.expect("a bench runs in its workspace").join("docs")
}

/// Writes a table, which is already CSV, to `docs/data/NAME.csv`.
pub fn write_table(name: &str, table: &str) -> Result<(), Box<dyn Error>> {
    fs::write(docs().join(format!("data/{name}.csv")), table)?;
    Ok(())
}

/// Where a chart of this name goes.
pub fn chart_file(name: &str) -> PathBuf {
    docs().join("charts").join(name)
}

/// Measures how things grow, in the median of so many rounds; prints it, and draws it into `docs/charts/`.
pub fn draw_growths(name: &str, rounds: usize, growths: &[Growth]) -> Result<(), Box<dyn Error>> {
    let (file, lines) = (chart_file(name), growths.len().div_ceil(COLUMNS));
    let size = (PANEL.0 * COLUMNS as u32, PANEL.1 * lines as u32);
    let area = SVGBackend::new(&file, size).into_drawing_area();
    area.fill(&WHITE)?;
    for (growth, area) in growths.iter().zip(area.split_evenly((lines, COLUMNS))) {
        growth.draw(&area, &growth.measure(rounds))?;
    }
    area.present()?;
    Ok(())
}

impl Growth {
    fn measure(&self, rounds: usize) -> Vec<f64> {
        let Growth { what, cost, unit, .. } = *self;
        let runs = self.values.iter().map(|value| Box::new(move || cost(*value)) as Box<dyn Fn() -> f64>);
        let costs = timing::medians(rounds, &runs.collect::<Vec<_>>());
        for (value, cost) in self.values.iter().zip(&costs) {
            println!("{value:>7} {what:<27} {cost:>7.1} {unit}");
        }
        costs
    }

    fn draw(&self, area: &DrawingArea<SVGBackend<'_>, Shift>, costs: &[f64]) -> Result<(), Box<dyn Error>> {
        let places: Vec<f64> = match self.is_even {
            true => (0..self.values.len()).map(|place| place as f64).collect(),
            false => self.values.iter().map(|value| f64::from(*value)).collect(),
        };
        let widest = places.iter().copied().fold(0.0, f64::max);
        let highest = costs.iter().copied().fold(0.0, f64::max) * 1.2;
        let mut chart = ChartBuilder::on(area)
            .margin(10)
            .x_label_area_size(35)
            .y_label_area_size(45)
            .build_cartesian_2d(0.0..widest * 1.05, 0.0..highest)?;
        let value_at = |place: &f64| match self.is_even {
            true if place.fract() == 0.0 => {
                self.values.get(*place as usize).map_or(String::new(), |value| short(f64::from(*value)))
            }
            true => String::new(),
            false => short(*place),
        };
        chart
            .configure_mesh()
            .light_line_style(TRANSPARENT)
            .x_labels(if self.is_even { self.values.len() } else { 5 })
            .y_labels(5)
            .x_label_formatter(&value_at)
            .y_label_formatter(&|cost| short(*cost))
            .x_desc(self.what)
            .y_desc(self.unit)
            .draw()?;
        let points = places.into_iter().zip(costs.iter().copied());
        chart.draw_series(LineSeries::new(points.clone(), BLUE.stroke_width(2)))?;
        chart.draw_series(points.map(|point| Circle::new(point, 3, BLUE.filled())))?;
        Ok(())
    }
}

/// A number as it fits below an axis.
fn short(number: f64) -> String {
    match number {
        1e3.. => format!("{}k", number / 1e3),
        10.0.. => format!("{number:.0}"),
        _ if number.fract() == 0.0 => format!("{number:.0}"),
        _ => format!("{number:.1}"),
    }
}
