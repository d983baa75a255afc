//! What each thing costs that a world does besides letting events happen.

use std::error::Error;
use std::time::Duration;

use plotters::prelude::*;

use super::native::{Extras, Job};
use super::{chart, heap, native, timing};

const ROUNDS: usize = 31;
const QUESTIONS: u32 = 100_000;

/// What it is, and how a job comes to have it.
type Feature = (&'static str, fn(&mut Job));

/// What is done for a question and its answer, each in addition to what stands before it.
const FEATURES: [Feature; 7] = [
    ("tasks, connections, a digest", |_| {}),
    ("latencies that are drawn", |job| job.extras.is_latency_drawn = true),
    ("a history", |job| job.extras.has_history = true),
    ("a time-out", |job| job.patience = Some(Duration::from_millis(50))),
    ("a look at the wall clock", |job| job.extras.reads_clock = true),
    ("work that can be stopped", |job| job.extras.works = true),
    ("a write and an fsync", |job| job.extras.writes = true),
];

/// Draws it, and prints the same.
pub fn measure() -> Result<(), Box<dyn Error>> {
    let extras = Extras { is_latency_drawn: false, has_history: false, ..Extras::default() };
    let mut job = Job { clients: 5, questions: QUESTIONS / 5, extras, ..Job::default() };
    let mut runs: Vec<Box<dyn Fn() -> f64>> =
        vec![Box::new(|| timing::seconds(|| heap::run(5, 2 * u64::from(QUESTIONS))))];
    for (_, add) in FEATURES {
        add(&mut job);
        runs.push(Box::new(move || timing::seconds(|| native::run(job, 1))));
    }
    let sums = timing::rounds(ROUNDS, &runs);
    let names = ["two events on a heap"].into_iter().chain(FEATURES.map(|(name, _)| name));
    let nothing = vec![0.0; ROUNDS];
    let before = [&nothing].into_iter().chain(&sums);
    let costs = sums.iter().zip(before).map(|(sums, before)| {
        let more = sums.iter().zip(before).map(|(sum, before)| sum - before).collect();
        timing::median(more) * 1e9 / f64::from(QUESTIONS)
    });
    let steps: Vec<(&str, f64)> = names.zip(costs).collect();
    steps.iter().for_each(|(name, cost)| println!("{name:<30} {cost:>5.0} ns"));
    draw_steps("features.svg", "ns", &steps)
}

/// Draws what comes on top of what: a bar for each, which begins where the last one ends, and all of it.
fn draw_steps(name: &str, unit: &str, steps: &[(&str, f64)]) -> Result<(), Box<dyn Error>> {
    const LABELS: i32 = 290;
    const BARS: i32 = 480;
    const VALUES: i32 = 110;
    const ROW: i32 = 28;
    let total: f64 = steps.iter().map(|(_, cost)| cost).sum();
    let size = (LABELS + BARS + VALUES, ROW * (steps.len() as i32 + 1) + 10);
    let file = chart::chart_file(name);
    let area = SVGBackend::new(&file, (size.0 as u32, size.1 as u32)).into_drawing_area();
    area.fill(&WHITE)?;
    let place_of = |cost: f64| LABELS + (cost / total * f64::from(BARS)) as i32;
    let mut top = 10;
    let mut draw = |what: &str, from: f64, to: f64, color: RGBColor, value: String| {
        let font = ("sans-serif", 14).into_font();
        area.draw(&Text::new(what.to_owned(), (10, top + 2), font.clone()))?;
        area.draw(&Rectangle::new([(place_of(from), top), (place_of(to), top + ROW - 10)], color.filled()))?;
        area.draw(&Text::new(value, (place_of(to) + 8, top + 2), font))?;
        top += ROW;
        Ok::<_, Box<dyn Error>>(())
    };
    let mut sum = 0.0;
    for (what, cost) in steps {
        draw(what, sum, sum + cost, BLUE, format!("+{cost:.0} {unit}"))?;
        sum += cost;
    }
    draw("all of it", 0.0, total, RGBColor(130, 130, 130), format!("{total:.0} {unit}"))?;
    area.present()?;
    Ok(())
}
