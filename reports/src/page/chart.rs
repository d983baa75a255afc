//! Draws plotters charts in the page's palette, which follows light mode, dark mode and print.

use plotters::coord::Shift;
use plotters::prelude::*;

use super::picture::escaped;

// Plotters knows only RGB. These values stand for CSS variables, and never reach the page.
pub const INK: RGBColor = BLACK;
pub const FAINT: RGBColor = RGBColor(0, 0, 1);
pub const LINE: RGBColor = RGBColor(0, 0, 2);
pub const PANEL: RGBColor = RGBColor(0, 0, 3);
pub const HARM: RGBColor = RGBColor(0, 0, 4);
pub const WARN: RGBColor = RGBColor(0, 0, 5);
pub(super) const GOOD: RGBColor = RGBColor(0, 0, 6);

const VARIABLES: [(RGBColor, &str); 8] = [
    (INK, "front"),
    (WHITE, "back"),
    (FAINT, "faint"),
    (LINE, "line"),
    (PANEL, "panel"),
    (HARM, "harm"),
    (WARN, "warn-mark"),
    (GOOD, "good"),
];

pub(super) type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
pub(super) type Drawn = Result<(), DrawingAreaErrorKind<std::io::Error>>;

/// Returns an inline SVG of `size` pixels. `label` is its text alternative.
pub fn plot(size: (u32, u32), label: &str, draw: impl FnOnce(&Area<'_>) -> Drawn) -> String {
    let mut svg = String::new();
    {
        let area = SVGBackend::with_string(&mut svg, size).into_drawing_area();
        draw(&area).and_then(|()| area.present()).expect("drawing into a string cannot fail");
    }
    for (RGBColor(red, green, blue), name) in VARIABLES {
        svg = svg.replace(&format!("\"#{red:02X}{green:02X}{blue:02X}\""), &format!("\"var(--{name})\""));
    }
    svg.replacen("<svg", &format!("<svg class=\"chart\" role=\"img\" aria-label=\"{}\"", escaped(label)), 1)
}
