//! Plots the double holders per day against the outage after a crash, with one point per lease.

use fencepost_scenarios::review::{Design, Exposure, LeaseRisk};
use plotters::prelude::*;
use plotters::style::text_anchor::{HPos, Pos, VPos};

use crate::numbers::grouped;
use crate::page::chart::{FAINT, INK, LINE, PANEL, WARN, plot};
use crate::review::sizing::{is_own, rate};
use crate::review::{Sizing, exact};

const FONT: (&str, u32) = ("sans-serif", 17);
/// The factor by which the horizontal axis extends beyond the outer points.
const MARGIN: f64 = 1.3;

/// Returns the chart, or `None` if there is no trade-off to show.
pub(super) fn draw(sizing: &Sizing, design: &Design, risks: &[LeaseRisk]) -> Option<String> {
    let seconds =
        |it: &LeaseRisk| it.outage.filter(|it| !it.is_open && it.ns > 0).map(|it| it.ns as f64 / 1e9);
    let points =
        Vec::from_iter(risks.iter().filter_map(|it| Some((it, (seconds(it)?, sizing.per_day(it)?)))));
    // On a linear axis, a small rate would look like zero.
    let rates = || points.iter().map(|(_, at)| at.1);
    let top = rates().reduce(f64::max).filter(|_| risks.len() > 1)? * 4.0;
    let bottom = rates().reduce(f64::min)? / 4.0;
    let left = points.iter().map(|(_, at)| at.0).reduce(f64::min)? / MARGIN;
    let right = risks.iter().filter_map(seconds).reduce(f64::max)? * MARGIN;
    let unknown_from =
        risks.iter().rev().take_while(|it| it.exposure == Exposure::NoData).filter_map(seconds).last();
    let number = |value: &f64| {
        if *value >= 0.999 {
            grouped(value.round() as u64)
        } else {
            rate(*value).trim_end_matches('0').to_owned()
        }
    };
    let text = |colour| FONT.into_font().color(colour).pos(Pos::new(HPos::Center, VPos::Bottom));
    Some(plot((520, 270), &sizing.conclusion(design, risks), |area| {
        let ticks = Vec::from_iter(
            risks.iter().filter_map(seconds).map(f64::round).filter(|it| (left..right).contains(it)),
        );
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
            Vec::from_iter(points.iter().map(|it| it.1)),
            WARN.stroke_width(2),
        )])?;
        chart.draw_series(points.iter().map(|(risk, at)| {
            let radius = if is_own(design, risk) { 7 } else { 4 };
            EmptyElement::at(*at)
                + Circle::new((0, 0), radius, WARN.filled())
                + Text::new(exact(risk.granted_ns), (8, -9), text(&INK))
        }))?;
        Ok(())
    }))
}
