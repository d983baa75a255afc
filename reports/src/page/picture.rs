//! Draws a scene as an SVG timeline. Each client's lane shows its belief above its ownership, so that stale belief
//! stands out.
//!
//! Coordinates are in pixels. Each mark also carries its start and end in microseconds (`data-a`, `data-b`), which is
//! all that the page's script needs to zoom.

use std::fmt::Write;

use fencepost_checker::history::RefuseReason;

use crate::numbers::long_time;
use crate::scene::{Impairment, Kind, Lane, Scene, Span};

/// The width of a timeline and the left edge of its lanes, in pixels.
#[derive(Clone, Copy, Debug)]
pub struct Layout {
    pub(super) width: u64,
    pub(super) left: u64,
    /// Whether labels are placed above their lanes.
    pub(super) is_narrow: bool,
}

pub const WIDE: Layout = Layout { width: 1_000, left: 96, is_narrow: false };
/// The layout beside a cluster view.
pub const BESIDE: Layout = Layout { width: 490, left: 80, is_narrow: false };
pub const NARROW: Layout = Layout { width: 370, left: 4, is_narrow: true };

/// The margin above the lanes, which holds the captions.
const TOP: u64 = 26;
/// The margin to the right of the lanes.
const RIGHT: u64 = 8;
/// The room for one letter of a lane's name.
const LETTER: u64 = 7;
/// The widths that a bar must exceed to have room for a token, and for a word.
const TOKEN_WIDTH: f64 = 18.0;
const WORD_WIDTH: f64 = 70.0;
/// A caption gives a shorter duration to the millisecond, and a longer one in larger units.
const LONG_NS: u64 = 120_000_000_000;
/// The round intervals that the labels of the time axis can have.
const TICKS_MS: [u64; 18] = [
    1, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 60_000, 120_000, 600_000,
    3_600_000,
];

struct Drawing<'s> {
    scene: &'s Scene,
    layout: Layout,
    /// The marks so far. Later ones cover earlier ones.
    svg: String,
}

/// The vertical position of a lane.
#[derive(Clone, Copy)]
struct Band {
    /// The upper edge of the lane's marks. In a narrow layout, its name is above that.
    top: u64,
    height: u64,
}

/// Draws the timeline. `id` prefixes its element IDs, which must be unique on the page.
pub fn draw(scene: &Scene, layout: Layout, id: &str) -> String {
    let longest = scene.lanes.iter().map(|lane| lane.name.chars().count() as u64).max().unwrap_or(0);
    let left = if layout.is_narrow { layout.left } else { layout.left.max(LETTER * (longest + 1)) };
    Drawing { scene, layout: Layout { left, ..layout }, svg: String::new() }.render(id)
}

/// Draws the timeline for wide and for narrow screens. The style sheet shows one of the two.
pub fn responsive(scene: &Scene, id: &str) -> String {
    [WIDE, NARROW].map(|layout| draw(scene, layout, id)).join("\n")
}

/// Escapes text for XML content and attribute values.
pub fn escaped(text: &str) -> String {
    let mut safe = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => safe += "&amp;",
            '<' => safe += "&lt;",
            '>' => safe += "&gt;",
            '"' => safe += "&quot;",
            '\'' => safe += "&#39;",
            letter => safe.push(letter),
        }
    }
    safe
}

/// Formats nanoseconds as `12.345 s`.
pub fn seconds(ns: u64) -> String {
    format!("{}.{:03} s", ns / 1_000_000_000, ns / 1_000_000 % 1_000)
}

impl Band {
    fn bottom(self) -> u64 {
        self.top + self.height
    }
}

impl Drawing<'_> {
    /// Returns the horizontal position of a time. One outside the scene is put at its edge.
    fn x(&self, ns: u64) -> f64 {
        let Scene { from_ns, to_ns, .. } = *self.scene;
        let share = (ns.clamp(from_ns, to_ns) - from_ns) as f64 / (to_ns - from_ns).max(1) as f64;
        self.layout.left as f64 + share * (self.layout.width - self.layout.left - RIGHT) as f64
    }

    fn width_of(&self, span: Span) -> f64 {
        self.x(span.to_ns) - self.x(span.from_ns)
    }

    /// Stacks the lanes, and returns the band of each.
    fn bands(&self) -> Vec<Band> {
        let name_height = if self.layout.is_narrow { 16 } else { 0 };
        let mut bands = Vec::new();
        let mut bottom = TOP;
        for lane in &self.scene.lanes {
            // A client has belief above ownership, and a resource has writes above reads.
            let has_two_rows = lane.kind == Kind::Client || !lane.reads.is_empty();
            let band = Band { top: bottom + name_height, height: if has_two_rows { 42 } else { 28 } };
            bottom = band.bottom();
            bands.push(band);
        }
        bands
    }

    /// Draws an interval, with `label` as its tooltip.
    fn bar(&mut self, class: &str, span: Span, (y, height): (u64, u64), label: &str) {
        let (a, b) = (span.from_ns / 1_000, span.to_ns / 1_000);
        let (x, end) = (self.x(span.from_ns), self.x(span.to_ns));
        let label = escaped(label);
        // `render` replaces the placeholder, since the pattern's ID depends on that of the timeline.
        let fill = if class.starts_with("trouble") { " fill=\"%HATCH%\"" } else { "" };
        let _ = writeln!(
            self.svg,
            "<rect{fill} class=\"{class}\" data-a=\"{a}\" data-b=\"{b}\" x=\"{x:.1}\" y=\"{y}\" width=\"{:.1}\" height=\"{height}\" tabindex=\"0\" \
             role=\"img\"><title>{label}</title></rect>",
            (end - x).max(1.0)
        );
    }

    fn text(&mut self, class: &str, at_ns: u64, y: u64, label: &str) {
        let (a, x) = (at_ns / 1_000, self.x(at_ns));
        let _ = writeln!(
            self.svg,
            "<text class=\"{class}\" data-a=\"{a}\" x=\"{x:.1}\" y=\"{y}\">{}</text>",
            escaped(label)
        );
    }

    /// Names an interval and its duration above the lanes, clear of the edges.
    fn caption(&mut self, span: Span, name: &str) {
        let Scene { from_ns, to_ns, .. } = *self.scene;
        let margin_ns = (to_ns - from_ns) / self.layout.width * 80;
        let middle_ns = span.from_ns.midpoint(span.to_ns).clamp(from_ns + margin_ns, to_ns - margin_ns);
        let length_ns = span.to_ns - span.from_ns;
        let length = if length_ns < LONG_NS { seconds(length_ns) } else { long_time(length_ns) };
        self.text("overlap-label", middle_ns, TOP - 10, &format!("{name}: {length}"));
    }

    /// Draws what spans several lanes: double holders, partitions and the outage.
    fn backdrop(&mut self, bands: &[Band], bottom: u64) {
        let scene = self.scene;
        let clients = scene.lanes.iter().zip(bands).filter(|(lane, _)| lane.kind == Kind::Client);
        let clients_end = clients.map(|(_, band)| band.bottom()).max().unwrap_or(bottom);
        for overlap in &scene.overlaps {
            let lasts = seconds(overlap.to_ns - overlap.from_ns);
            let label = format!("two holders for {lasts}, starting at {}", seconds(overlap.from_ns));
            self.bar("overlap", *overlap, (TOP - 4, clients_end - TOP + 4), &label);
        }
        let impairments = scene.lanes.iter().flat_map(|lane| &lane.impairments);
        let cuts = impairments.filter(|(_, impairment)| *impairment == Impairment::Partitioned);
        let mut cuts: Vec<Span> = cuts.map(|(span, _)| *span).collect();
        // Every node of a partition has it in its lane, but it is drawn once.
        cuts.sort_by_key(|span| (span.from_ns, span.to_ns));
        cuts.dedup();
        for cut in cuts {
            let label = format!("network partition from {} to {}", seconds(cut.from_ns), seconds(cut.to_ns));
            self.bar("partition", cut, (TOP - 4, bottom - TOP + 4), &label);
        }
        if let Some(longest) = scene.overlaps.iter().max_by_key(|overlap| overlap.to_ns - overlap.from_ns) {
            self.caption(*longest, "two holders");
        }
        if let Some(outage) = scene.outage {
            let label = format!("outage from {} to {}", seconds(outage.from_ns), seconds(outage.to_ns));
            self.bar("outage", outage, (TOP - 5, 4), &label);
            self.caption(outage, "outage");
        }
    }

    fn render(mut self, id: &str) -> String {
        let Layout { width, left, is_narrow } = self.layout;
        let (scene, bands) = (self.scene, self.bands());
        let bottom = bands.last().map_or(TOP, |band| band.bottom());
        self.backdrop(&bands, bottom);
        self.messages(&bands);
        for (lane, band) in scene.lanes.iter().zip(&bands) {
            self.lane(lane, *band);
        }
        self.axis(bottom);
        let height = bottom + 24;
        let (from, to) = (scene.from_ns / 1_000, scene.to_ns / 1_000);
        let class = if is_narrow { "narrow" } else { "wide" };
        let description = match scene.overlaps.first() {
            Some(overlap) => {
                format!("At {}, two clients believe that they hold the lock.", seconds(overlap.from_ns))
            }
            None => "No two clients believe that they hold the lock at the same time.".to_owned(),
        };
        format!(
            "<svg class=\"picture {class}\" viewBox=\"0 0 {width} {height}\" role=\"group\" aria-labelledby=\"{id}-{class}-t {id}-{class}-d\" \
             data-from=\"{from}\" data-to=\"{to}\" data-left=\"{left}\" data-right=\"{}\" xmlns=\"http://www.w3.org/2000/svg\">\n\
             <title id=\"{id}-{class}-t\">Timeline of lock ownership and belief</title>\n\
             <desc id=\"{id}-{class}-d\">{}</desc>\n\
             <defs><pattern id=\"{id}-{class}-hatch\" width=\"6\" height=\"6\" patternUnits=\"userSpaceOnUse\" \
             patternTransform=\"rotate(45)\"><rect class=\"hatch\" width=\"1.5\" height=\"6\"/></pattern></defs>\n{}\
             <line class=\"cursor\" x1=\"-9\" x2=\"-9\" y1=\"{}\" y2=\"{bottom}\"/>\n</svg>",
            width - RIGHT,
            escaped(&description),
            self.svg.replace("%HATCH%", &format!("url(#{id}-{class}-hatch)")),
            TOP - 6,
        )
    }

    fn lane(&mut self, lane: &Lane, band: Band) {
        let Layout { width, left, is_narrow } = self.layout;
        let Band { top, height } = band;
        let name_at = if is_narrow { top - 3 } else { top + height / 2 + 3 };
        let _ =
            writeln!(self.svg, "<text class=\"name\" x=\"4\" y=\"{name_at}\">{}</text>", escaped(&lane.name));
        let line = band.bottom();
        let _ = writeln!(
            self.svg,
            "<line class=\"lane\" x1=\"{left}\" x2=\"{}\" y1=\"{line}\" y2=\"{line}\"/>",
            width - RIGHT
        );
        self.lock_state(lane, top);
        self.impairments(lane, band);
        self.clock_steps(lane, top);
        self.reads(lane, top);
        self.writes(lane, top);
    }

    /// Draws a client's tenures and beliefs, and the periods in which a server led.
    fn lock_state(&mut self, lane: &Lane, top: u64) {
        let name = &lane.name;
        for (span, token) in &lane.owned {
            let with_token = token.map_or(String::new(), |token| format!(", token {token}"));
            let label = format!(
                "{name} owns the lock from {} to {}{with_token}",
                seconds(span.from_ns),
                seconds(span.to_ns)
            );
            self.bar("owned", *span, (top + 23, 12), &label);
            if let Some(token) = token
                && self.width_of(*span) > TOKEN_WIDTH
            {
                self.text("token", span.from_ns, top + 33, &token.to_string());
            }
        }
        for span in &lane.believed {
            let label = format!(
                "{name} believes that it holds the lock from {} to {}",
                seconds(span.from_ns),
                seconds(span.to_ns)
            );
            self.bar("believed", *span, (top + 6, 14), &label);
        }
        for (span, role) in &lane.led {
            let label =
                format!("{name} is the {role} from {} to {}", seconds(span.from_ns), seconds(span.to_ns));
            self.bar("led", *span, (top + 7, 14), &label);
            if self.width_of(*span) > WORD_WIDTH {
                self.text("role", span.from_ns, top + 18, &format!("★ {role}"));
            }
        }
    }

    fn impairments(&mut self, lane: &Lane, band: Band) {
        let name = &lane.name;
        for (span, impairment) in &lane.impairments {
            let (class, state) = match impairment {
                Impairment::Paused => ("trouble", "paused"),
                Impairment::Down => ("trouble gone", "down"),
                Impairment::Partitioned => ("cut", "partitioned"),
            };
            let label =
                format!("{name} is {state} from {} to {}", seconds(span.from_ns), seconds(span.to_ns));
            self.bar(class, *span, (band.top + 2, band.height - 4), &label);
            if *impairment != Impairment::Partitioned && self.width_of(*span) > WORD_WIDTH {
                self.text("trouble-label", span.to_ns, band.bottom() - 9, state);
            }
        }
    }

    /// Labels each step of the node's clock, and draws a line from there to the end of the scene.
    fn clock_steps(&mut self, lane: &Lane, top: u64) {
        for (at_ns, by_ns) in &lane.steps {
            let direction = if *by_ns < 0 { "back" } else { "forward" };
            let label = format!("clock {direction} {}", seconds(by_ns.unsigned_abs()));
            self.text("step", *at_ns, top + 14, &label);
            let (a, b) = (at_ns / 1_000, self.scene.to_ns / 1_000);
            let (x1, x2, y) = (self.x(*at_ns), self.x(self.scene.to_ns), top + 3);
            let _ = writeln!(
                self.svg,
                "<line class=\"clock\" data-a=\"{a}\" data-b=\"{b}\" x1=\"{x1:.1}\" x2=\"{x2:.1}\" y1=\"{y}\" y2=\"{y}\"/>"
            );
        }
    }

    fn reads(&mut self, lane: &Lane, top: u64) {
        let name = &lane.name;
        for (at_ns, by) in &lane.reads {
            let label = escaped(&format!("{by} reads from {name} at {}", seconds(*at_ns)));
            let (a, x, y) = (at_ns / 1_000, self.x(*at_ns), top + 36);
            let _ = writeln!(
                self.svg,
                "<text class=\"read\" data-a=\"{a}\" x=\"{x:.1}\" y=\"{y}\">R<title>{label}</title></text>"
            );
        }
    }

    fn writes(&mut self, lane: &Lane, top: u64) {
        for write in &lane.writes {
            let (class, what) = match (write.refused, write.does_harm) {
                (None, false) => ("write", "accepts the write".to_owned()),
                (None, true) => ("write harm", "accepts the corrupting write".to_owned()),
                (Some(reason), _) => {
                    ("write refused", format!("rejects the write ({})", describe_reason(reason)))
                }
            };
            let token = write.token.map_or(String::new(), |token| format!(" with token {token}"));
            let label = format!("{} {what} of {}{token} at {}", lane.name, write.by, seconds(write.at_ns));
            let radius = if write.does_harm { 8 } else { 5 };
            let (a, x, y, label) = (write.at_ns / 1_000, self.x(write.at_ns), top + 13, escaped(&label));
            let _ = writeln!(
                self.svg,
                "<circle class=\"{class}\" data-a=\"{a}\" cx=\"{x:.1}\" cy=\"{y}\" r=\"{radius}\" tabindex=\"0\" role=\"img\">\
                 <title>{label}</title></circle>"
            );
            if write.does_harm {
                self.text("cross", write.at_ns, y + 4, "✗");
            }
        }
    }

    /// Draws a line for each write and read, from its client to the resource.
    fn messages(&mut self, bands: &[Band]) {
        let scene = self.scene;
        let band_of =
            |name: &str| scene.lanes.iter().position(|lane| lane.name == name).map(|index| bands[index]);
        for (lane, resource) in scene.lanes.iter().zip(bands) {
            for (at_ns, by) in &lane.reads {
                let Some(client) = band_of(by) else { continue };
                self.message("message reading", (*at_ns, client.top + 20), (*at_ns, resource.top + 25));
            }
            for write in &lane.writes {
                let Some(client) = band_of(&write.by) else { continue };
                let class = if write.does_harm { "message harm" } else { "message" };
                self.message(class, (write.sent_ns, client.top + 20), (write.at_ns, resource.top + 8));
            }
        }
    }

    fn message(&mut self, class: &str, (sent_ns, y1): (u64, u64), (arrived_ns, y2): (u64, u64)) {
        let (a, b) = (sent_ns / 1_000, arrived_ns / 1_000);
        let (x1, x2) = (self.x(sent_ns), self.x(arrived_ns));
        let _ = writeln!(
            self.svg,
            "<line class=\"{class}\" data-a=\"{a}\" data-b=\"{b}\" x1=\"{x1:.1}\" x2=\"{x2:.1}\" y1=\"{y1}\" y2=\"{y2}\"/>"
        );
    }

    /// Labels the time axis at the shortest round interval that leaves room for each label.
    fn axis(&mut self, bottom: u64) {
        let Scene { from_ns, to_ns, .. } = *self.scene;
        let intervals_max = if self.layout.is_narrow { 3 } else { (self.layout.width / 90).min(8) };
        let steps = TICKS_MS.map(|ms| ms * 1_000_000);
        let step_ns =
            steps.into_iter().find(|step| (to_ns - from_ns) / step <= intervals_max).unwrap_or(to_ns);
        let mut at_ns = from_ns.div_ceil(step_ns) * step_ns;
        while at_ns <= to_ns {
            let label = if step_ns >= 1_000_000_000 || at_ns == 0 {
                format!("{} s", at_ns / 1_000_000_000)
            } else {
                seconds(at_ns)
            };
            self.text("time", at_ns, bottom + 16, &label);
            at_ns += step_ns;
        }
    }
}

fn describe_reason(reason: RefuseReason) -> &'static str {
    match reason {
        RefuseReason::StaleToken => "stale token",
        RefuseReason::Overtaken => "superseded by a newer request",
        RefuseReason::NoToken => "no token",
        RefuseReason::VersionMismatch => "version mismatch",
        RefuseReason::DuplicateKey => "duplicate idempotency key",
    }
}

/// Renders a timeline as a file of its own, which must embed its styles.
pub fn standalone(scene: &Scene) -> String {
    let palette = include_str!("../../templates/picture.css");
    let style = format!("<style>{palette}svg {{ background: var(--back); }}</style>\n<title");
    draw(scene, WIDE, "run").replacen("<title", &style, 1) + "\n"
}
