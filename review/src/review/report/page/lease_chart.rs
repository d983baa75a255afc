//! Plots the double holders per day against the outage after a crash, with one point per lease.

use fencepost_reports::numbers::{exact, grouped};
use fencepost_reports::page::chart::{FAINT, INK, LINE, PANEL, WARN, plot};
use fencepost_scenarios::design::Design;
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::review::report::Sizing;
use crate::review::report::sizing::{is_own, rate};
use crate::review::{Exposure, LeaseRisk};

const FONT: (&str, u32) = ("sans-serif", 17);
/// The factor by which the horizontal axis extends beyond the outer points.
const X_MARGIN: f64 = 1.3;
/// That factor for the vertical axis.
const Y_MARGIN: f64 = 4.0;

/// A lease with its coordinates.
struct Point<'a> {
    risk: &'a LeaseRisk,
    outage_seconds: f64,
    per_day: f64,
}

impl Point<'_> {
    fn position(&self) -> (f64, f64) {
        (self.outage_seconds, self.per_day)
    }
}

/// Returns the outage after a crash, or `None` if the axis has no place for it: it never ended, or was zero.
fn outage_seconds(risk: &LeaseRisk) -> Option<f64> {
    let outage = risk.outage?;
    (!outage.is_open && outage.ns > 0).then(|| outage.ns as f64 / 1e9)
}

/// Returns the chart, or `None` if there is no trade-off to show.
pub(super) fn draw(sizing: &Sizing, design: &Design, risks: &[LeaseRisk]) -> Option<String> {
    if risks.len() < 2 {
        return None;
    }
    let point =
        |risk| Some(Point { risk, outage_seconds: outage_seconds(risk)?, per_day: sizing.per_day(risk)? });
    let points: Vec<Point<'_>> = risks.iter().filter_map(point).collect();
    let rates = || points.iter().map(|point| point.per_day);
    let top = rates().reduce(f64::max)? * Y_MARGIN;
    let bottom = rates().reduce(f64::min)? / Y_MARGIN;
    let left = points.iter().map(|point| point.outage_seconds).reduce(f64::min)? / X_MARGIN;
    let right = risks.iter().filter_map(outage_seconds).reduce(f64::max)? * X_MARGIN;
    // The longest leases have no rate if no observed pause was as long. Their area is shaded, not drawn as zero.
    let without_data = risks.iter().rev().take_while(|risk| risk.exposure == Exposure::NoData);
    let unknown_from = without_data.filter_map(outage_seconds).last();
    let number = |value: &f64| {
        if *value >= 0.999 {
            grouped(value.round() as u64)
        } else {
            rate(*value).trim_end_matches('0').to_owned()
        }
    };
    let text = |colour| FONT.into_font().color(colour).pos(Pos::new(HPos::Center, VPos::Bottom));
    Some(plot((520, 270), &sizing.conclusion(design, risks), |area| {
        let ticks = risks.iter().filter_map(outage_seconds).map(f64::round);
        let ticks: Vec<f64> = ticks.filter(|seconds| (left..right).contains(seconds)).collect();
        // On a linear axis, a small rate would look like zero.
        let mut chart =
            ChartBuilder::on(area).margin(8).x_label_area_size(42).y_label_area_size(72).build_cartesian_2d(
                (left..right).log_scale().with_key_points(ticks),
                (bottom..top).log_scale(),
            )?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .max_light_lines(0)
            .bold_line_style(LINE)
            .axis_style(FAINT)
            .label_style(FONT)
            .y_labels(5)
            .x_label_formatter(&number)
            .y_label_formatter(&number)
            .x_desc("outage after a crash, in seconds")
            .y_desc("double holders per day")
            .draw()?;
        if let Some(from) = unknown_from {
            chart.draw_series([Rectangle::new([(from, bottom), (right, top)], PANEL.filled())])?;
            chart.draw_series([Text::new(
                "no data",
                ((from * right).sqrt(), (bottom * top).sqrt()),
                text(&FAINT),
            )])?;
        }
        chart.draw_series([PathElement::new(
            Vec::from_iter(points.iter().map(Point::position)),
            WARN.stroke_width(2),
        )])?;
        chart.draw_series(points.iter().map(|point| {
            let radius = if is_own(design, point.risk) { 7 } else { 4 };
            EmptyElement::at(point.position())
                + Circle::new((0, 0), radius, WARN.filled())
                + Text::new(exact(point.risk.granted_ns), (8, -9), text(&INK))
        }))?;
        Ok(())
    }))
}
