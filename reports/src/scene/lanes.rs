//! Draws a run as a text timeline.
//!
//! Each client has one bar for the time in which it believes that it holds the lock, and one for the time in which the
//! service counts it as the owner. Beneath them are the overlaps of two holders, and the writes that reached the
//! storage.

use textwrap::core::display_width;

use crate::paint::Paint;
use crate::scene::{Impairment, Kind, Lane, Scene, Span, Write};
use crate::wording::instant;

/// The meaning of the timeline's symbols.
pub const LEGEND: [&str; 2] = [
    "█ believes it holds / actually owns the lock   ░ paused   ━ double holder",
    "ledger: + write accepted   x rejected   ! write overwrites other debits",
];

/// The number of spaces between columns.
const GAP: usize = 2;
/// The least width of a bar, in columns, however narrow the terminal is.
const CELLS_MIN: usize = 20;
const BELIEVES: &str = "believes";
const OWNS: &str = "owns";

/// Renders the timeline, `width` columns wide.
pub fn picture(scene: &Scene, width: usize, paint: Paint) -> String {
    let clients = || scene.lanes.iter().filter(|lane| lane.kind == Kind::Client);
    let name_width = scene.lanes.iter().map(|lane| display_width(&lane.name)).max().unwrap_or_default();
    let margin = name_width + GAP + BELIEVES.len() + GAP;
    let ruler = Ruler { scene, cells: width.saturating_sub(margin).max(CELLS_MIN) };
    // The first line has the start and the end time, above the two ends of the bars.
    let (from, to) = (instant(scene.from_ns), instant(scene.to_ns));
    let between = ruler.cells.saturating_sub(display_width(&from) + display_width(&to));
    let mut text =
        format!("{}{}\n", " ".repeat(margin), paint.faint(&format!("{from}{}{to}", " ".repeat(between))));
    let mut row = |lane: &str, what: &str, bar: String| {
        text += &format!("{lane:name_width$}  {what:<8}  {bar}\n");
    };
    for lane in clients() {
        row(&lane.name, BELIEVES, ruler.belief(lane));
        if scene.has_owners {
            row("", OWNS, ruler.bar(lane.owned.iter().map(|(span, _)| *span), '█'));
        }
    }
    if !scene.overlaps.is_empty() {
        row("", "overlap", paint.harm(&ruler.bar(scene.overlaps.iter().copied(), '━')));
    }
    for lane in scene.lanes.iter().filter(|lane| lane.kind == Kind::Resource) {
        row(&lane.name, "", ruler.writes(&lane.writes));
    }
    text.replace('\u{a0}', " ")
}

/// A mapping from times to columns.
struct Ruler<'a> {
    scene: &'a Scene,
    cells: usize,
}

impl Ruler<'_> {
    /// Returns the column of a time. A time outside the scene gets the nearest one.
    fn cell(&self, time_ns: u64) -> usize {
        let Scene { from_ns, to_ns, .. } = *self.scene;
        let past = u128::from(time_ns.saturating_sub(from_ns));
        let cell = past * self.cells as u128 / u128::from((to_ns - from_ns).max(1));
        (cell as usize).min(self.cells - 1)
    }

    fn bar(&self, spans: impl Iterator<Item = Span>, symbol: char) -> String {
        let mut bar = vec!['·'; self.cells];
        self.fill(&mut bar, spans, symbol);
        bar.into_iter().collect()
    }

    fn fill(&self, bar: &mut [char], spans: impl Iterator<Item = Span>, symbol: char) {
        for span in spans {
            // The end of a span is exclusive.
            let (from, to) = (self.cell(span.from_ns), self.cell(span.to_ns.saturating_sub(1)));
            bar[from..=to].fill(symbol);
        }
    }

    /// Draws the time in which a client believes that it holds the lock, shaded where it is paused.
    fn belief(&self, lane: &Lane) -> String {
        let mut bar = vec!['·'; self.cells];
        self.fill(&mut bar, lane.believed.iter().copied(), '█');
        for (pause, impairment) in &lane.impairments {
            if *impairment == Impairment::Paused {
                let paused_belief = lane.believed.iter().filter_map(|believed| {
                    let from_ns = believed.from_ns.max(pause.from_ns);
                    let to_ns = believed.to_ns.min(pause.to_ns);
                    (from_ns < to_ns).then_some(Span { from_ns, to_ns })
                });
                self.fill(&mut bar, paused_belief, '░');
            }
        }
        bar.into_iter().collect()
    }

    /// Draws a symbol for each write. If several share a column, the gravest is shown.
    fn writes(&self, writes: &[Write]) -> String {
        let mut bar = vec!['·'; self.cells];
        let priority = |symbol: char| "·+x!".find(symbol);
        for write in writes {
            let symbol = match (write.refused, write.does_harm) {
                (Some(_), _) => 'x',
                (None, true) => '!',
                (None, false) => '+',
            };
            let cell = &mut bar[self.cell(write.at_ns)];
            if priority(symbol) > priority(*cell) {
                *cell = symbol;
            }
        }
        bar.into_iter().collect()
    }
}
