//! Draws a run of a job as an SVG, with one column for each instance.
//!
//! Time runs downwards, one row per event. A bar shows when an instance believes that it holds the lock.

use std::fmt::Write;

use fencepost_input::escape::shorten;
use fencepost_reports::page::picture::escaped;
use fencepost_reports::wording::one_line;

use super::sections::{action, actor};
use crate::result::{Event, EventKind};

/// The height of a row. All sizes are in pixels.
const ROW: usize = 22;
const WIDTH: usize = 1_140;
/// The width of a character of the labels.
const CHARACTER: usize = 7;

pub(super) fn draw(events: &[Event]) -> String {
    let lanes = events.iter().map(|event| event.instance + 1).max().unwrap_or(1).max(2);
    let (column, height) = (WIDTH / lanes, (events.len() + 2) * ROW);
    let (x, y) = (|instance: usize| instance * column + 14, |row: usize| (row + 2) * ROW - 6);
    let mut svg = format!(
        "<figure><div class=\"scroll\" tabindex=\"0\" role=\"region\" aria-label=\"The timeline\"><svg class=\"turns\" \
         width=\"{WIDTH}\" height=\"{height}\" viewBox=\"0 0 {WIDTH} {height}\" role=\"img\" \
         aria-label=\"The steps of each instance, as in the table below\">\n"
    );
    for instance in 0..lanes {
        let x = x(instance);
        let own = || events.iter().enumerate().filter(|(_, event)| event.instance == instance);
        let name = own().map(|(_, event)| actor(event)).find(|name| !name.is_empty()).unwrap_or_default();
        let _ = write!(svg, "<text class=\"name\" x=\"{x}\" y=\"14\">{name}</text>");
        let _ = writeln!(svg, "<line x1=\"{x}\" x2=\"{x}\" y1=\"20\" y2=\"{height}\"/>");
        // The first row and the CSS class of the bar in progress. It is drawn when the instance's state changes.
        let mut open_bar = None;
        for (row, event) in own() {
            let next = match event.kind {
                EventKind::Acquire => Some("held"),
                EventKind::Loss => open_bar.map(|_| "stale"),
                EventKind::Release | EventKind::Exit => None,
                _ => continue,
            };
            if let Some((from, class)) = std::mem::replace(&mut open_bar, next.map(|class| (row, class))) {
                let (left, top, length) = (x - 7, y(from), (row - from) * ROW);
                let _ = writeln!(
                    svg,
                    "<rect class=\"{class}\" x=\"{left}\" y=\"{top}\" width=\"14\" height=\"{length}\"/>"
                );
            }
        }
    }
    for (row, event) in events.iter().enumerate() {
        let class = match event.kind {
            EventKind::Write => "write",
            EventKind::Fault | EventKind::Loss => "fault",
            _ => "step",
        };
        let mark = if event.cycle_step.is_some() { " cycle" } else { "" };
        let (x, y, room) = (x(event.instance), y(row), (column - 40) / CHARACTER);
        let (action, result) = (action(event), one_line(&event.result));
        let result = if result.is_empty() { result } else { format!(" → {}", shorten(&result, room / 3)) };
        let label = escaped(&(shorten(&action, room - result.chars().count()) + &result));
        let _ = writeln!(
            svg,
            "<g class=\"{class}{mark}\"><circle cx=\"{x}\" cy=\"{y}\" r=\"4\"/><text x=\"{}\" y=\"{}\">{label}</text></g>",
            x + 14,
            y + 4
        );
    }
    svg + "</svg></div><figcaption>Time runs downwards. Blue: the instance holds its lock. Amber: it has lost the lock. \
           Red: a write. Purple: a pause or a fault. Bold and numbered: a request of the cycle.</figcaption></figure>"
}
