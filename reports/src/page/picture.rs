//! Draws a scene as an SVG timeline. Each client's lane shows its belief above its ownership, so that stale belief
//! stands out.
//!
//! Each mark carries its times in microseconds (`data-a`, `data-b`), which is all that the page needs to zoom.

use std::fmt::Write;

use fencepost_checker::history::RefuseReason;

use crate::numbers::long_time;
use crate::scene::{Impairment, Kind, Lane, Scene, Span};

/// The width of a timeline and the left edge of its lanes, in pixels.
#[derive(Clone, Copy, Debug)]
pub(super) struct Frame {
    pub(super) width: u64,
    pub(super) left: u64,
    /// Whether labels are placed above their lanes.
    pub(super) is_narrow: bool,
}

pub(super) const WIDE: Frame = Frame { width: 1_000, left: 96, is_narrow: false };
/// The frame beside a cluster view.
pub(super) const BESIDE: Frame = Frame { width: 490, left: 80, is_narrow: false };
pub(super) const NARROW: Frame = Frame { width: 370, left: 4, is_narrow: true };

const TOP: u64 = 26;
const RIGHT: u64 = 8;
/// The room for one letter of a lane's name.
const LETTER: u64 = 7;

struct Drawing<'s> {
    scene: &'s Scene,
    frame: Frame,
    svg: String,
}

/// Draws the timeline. `id` prefixes its element IDs, which must be unique on the page.
pub(super) fn draw(scene: &Scene, frame: Frame, id: &str) -> String {
    let longest = scene.lanes.iter().map(|it| it.name.chars().count() as u64).max().unwrap_or(0);
    let left = if frame.is_narrow { frame.left } else { frame.left.max(LETTER * (longest + 1)) };
    Drawing { scene, frame: Frame { left, ..frame }, svg: String::new() }.render(id)
}

/// Draws the timeline for wide and for narrow screens. The style sheet shows one of the two.
pub(super) fn responsive(scene: &Scene, id: &str) -> String {
    [WIDE, NARROW].map(|frame| draw(scene, frame, id)).join("\n")
}

/// Escapes text for XML content and attribute values.
pub(crate) fn escaped(text: &str) -> String {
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
pub(super) fn seconds(ns: u64) -> String {
    format!("{}.{:03} s", ns / 1_000_000_000, ns / 1_000_000 % 1_000)
}

impl Drawing<'_> {
    fn x(&self, ns: u64) -> f64 {
        let Scene { from_ns, to_ns, .. } = *self.scene;
        let share = (ns.clamp(from_ns, to_ns) - from_ns) as f64 / (to_ns - from_ns).max(1) as f64;
        self.frame.left as f64 + share * (self.frame.width - self.frame.left - RIGHT) as f64
    }

    fn heights(&self, lane: &Lane) -> (u64, u64) {
        let name = if self.frame.is_narrow { 16 } else { 0 };
        let own = if lane.kind == Kind::Client || !lane.reads.is_empty() { 42 } else { 28 };
        (name, own)
    }

    fn bar(&mut self, class: &str, span: Span, (y, height): (u64, u64), label: &str) {
        let (a, b) = (span.from_ns / 1_000, span.to_ns / 1_000);
        let (x, end) = (self.x(span.from_ns), self.x(span.to_ns));
        let label = escaped(label);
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
        let margin_ns = (to_ns - from_ns) / self.frame.width * 80;
        let middle_ns = span.from_ns.midpoint(span.to_ns).clamp(from_ns + margin_ns, to_ns - margin_ns);
        let length_ns = span.to_ns - span.from_ns;
        let length = if length_ns < 120_000_000_000 { seconds(length_ns) } else { long_time(length_ns) };
        self.text("overlap-label", middle_ns, TOP - 10, &format!("{name}: {length}"));
    }

    fn render(mut self, id: &str) -> String {
        let Frame { width, left, is_narrow } = self.frame;
        let lanes = &self.scene.lanes;
        let mut tops = Vec::new();
        let mut y = TOP;
        for lane in lanes {
            let (name, own) = self.heights(lane);
            tops.push((y, y + name));
            y += name + own;
        }
        let bottom = y;
        let clients = lanes.iter().zip(&tops).filter(|(lane, _)| lane.kind == Kind::Client);
        let clients_end = clients.map(|(lane, (_, top))| top + self.heights(lane).1).max().unwrap_or(bottom);
        let scene = self.scene;
        for overlap in &scene.overlaps {
            let lasts = seconds(overlap.to_ns - overlap.from_ns);
            let label = format!("two holders for {lasts}, starting at {}", seconds(overlap.from_ns));
            self.bar("overlap", *overlap, (TOP - 4, clients_end - TOP + 4), &label);
        }
        let cuts =
            lanes.iter().flat_map(|lane| &lane.impairments).filter(|(_, it)| *it == Impairment::Partitioned);
        let mut cuts: Vec<Span> = cuts.map(|(span, _)| *span).collect();
        cuts.sort_by_key(|span| (span.from_ns, span.to_ns));
        cuts.dedup();
        for cut in cuts {
            let label = format!("network partition from {} to {}", seconds(cut.from_ns), seconds(cut.to_ns));
            self.bar("partition", cut, (TOP - 4, bottom - TOP + 4), &label);
        }
        if let Some(longest) = scene.overlaps.iter().max_by_key(|it| it.to_ns - it.from_ns) {
            self.caption(*longest, "two holders");
        }
        if let Some(outage) = scene.outage {
            let label = format!("outage from {} to {}", seconds(outage.from_ns), seconds(outage.to_ns));
            self.bar("outage", outage, (TOP - 5, 4), &label);
            self.caption(outage, "outage");
        }
        self.messages(&tops);
        for (lane, (name_y, top)) in scene.lanes.iter().zip(&tops) {
            self.lane(lane, *name_y, *top);
        }
        self.axis(bottom);
        let height = bottom + 24;
        let (from, to) = (scene.from_ns / 1_000, scene.to_ns / 1_000);
        let class = if is_narrow { "narrow" } else { "wide" };
        let first = scene.overlaps.first();
        let description = match first {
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

    fn lane(&mut self, lane: &Lane, name_y: u64, top: u64) {
        let Frame { width, left, is_narrow } = self.frame;
        let (_, own) = self.heights(lane);
        let name_at = if is_narrow { name_y + 13 } else { top + own / 2 + 3 };
        let _ =
            writeln!(self.svg, "<text class=\"name\" x=\"4\" y=\"{name_at}\">{}</text>", escaped(&lane.name));
        let line = top + own;
        let _ = writeln!(
            self.svg,
            "<line class=\"lane\" x1=\"{left}\" x2=\"{}\" y1=\"{line}\" y2=\"{line}\"/>",
            width - RIGHT
        );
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
                && self.x(span.to_ns) - self.x(span.from_ns) > 18.0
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
            if self.x(span.to_ns) - self.x(span.from_ns) > 70.0 {
                self.text("role", span.from_ns, top + 18, &format!("★ {role}"));
            }
        }
        for (span, impairment) in &lane.impairments {
            let what = match impairment {
                Impairment::Paused => "paused",
                Impairment::Down => "down",
                Impairment::Partitioned => "partitioned",
            };
            let label = format!("{name} is {what} from {} to {}", seconds(span.from_ns), seconds(span.to_ns));
            let class = match impairment {
                Impairment::Paused => "trouble",
                Impairment::Down => "trouble gone",
                Impairment::Partitioned => "cut",
            };
            self.bar(class, *span, (top + 2, own - 4), &label);
            if *impairment != Impairment::Partitioned && self.x(span.to_ns) - self.x(span.from_ns) > 70.0 {
                self.text("trouble-label", span.to_ns, top + own - 9, what);
            }
        }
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
        for (at_ns, by) in &lane.reads {
            let label = escaped(&format!("{by} reads from {name} at {}", seconds(*at_ns)));
            let (a, x, y) = (at_ns / 1_000, self.x(*at_ns), top + 36);
            let _ = writeln!(
                self.svg,
                "<text class=\"read\" data-a=\"{a}\" x=\"{x:.1}\" y=\"{y}\">R<title>{label}</title></text>"
            );
        }
        self.writes(lane, top);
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
    fn messages(&mut self, tops: &[(u64, u64)]) {
        let scene = self.scene;
        for (lane, (_, to_y)) in scene.lanes.iter().zip(tops) {
            let reads = lane.reads.iter().map(|(at_ns, by)| ("message reading", by, *at_ns, *at_ns, 25));
            let writes = lane.writes.iter().map(|it| {
                (if it.does_harm { "message harm" } else { "message" }, &it.by, it.sent_ns, it.at_ns, 8)
            });
            for (class, by, sent_ns, at_ns, depth) in reads.chain(writes) {
                let from = scene.lanes.iter().zip(tops).find(|(lane, _)| lane.name == *by);
                let Some((_, (_, from_y))) = from else { continue };
                let (a, b) = (sent_ns / 1_000, at_ns / 1_000);
                let (x1, x2) = (self.x(sent_ns), self.x(at_ns));
                let _ = writeln!(
                    self.svg,
                    "<line class=\"{class}\" data-a=\"{a}\" data-b=\"{b}\" x1=\"{x1:.1}\" x2=\"{x2:.1}\" y1=\"{}\" y2=\"{}\"/>",
                    from_y + 20,
                    to_y + depth
                );
            }
        }
    }

    fn axis(&mut self, bottom: u64) {
        let Scene { from_ns, to_ns, .. } = *self.scene;
        let most = if self.frame.is_narrow { 3 } else { (self.frame.width / 90).min(8) };
        let steps = [
            1_u64, 2, 5, 10, 20, 50, 100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 60_000, 120_000,
            600_000, 3_600_000,
        ];
        let steps = steps.map(|ms| ms * 1_000_000);
        let step_ns = steps.into_iter().find(|step| (to_ns - from_ns) / step <= most).unwrap_or(to_ns);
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
