//! The output of `fencepost review`. A comparison or a lease table takes the place of the details, to fit a screen.

use fencepost_scenarios::review::Review;
use textwrap::core::display_width;

use super::columns::in_columns;
use super::matrix::painted;
use super::paint::Paint;
use crate::numbers::wrapped;
use crate::review::{Paragraph, Sizing, Summary, findings, name, sizing, table};
use crate::signal::Label;

/// The height of a screen, in lines.
const SCREEN: usize = 40;
/// The width of a paragraph's label.
const INDENT: usize = 12;
/// The length of the bar for the highest rate.
const BAR: f64 = 16.0;

/// Renders a review.
pub fn text(summary: &Summary<'_>, width: usize, colour: bool) -> String {
    let (view, verdict) = (View { width, paint: Paint::new(colour) }, summary.verdict());
    let mut lines = vec![
        view.paint.strong(&view.wrap(&format!("Review: {}", summary.title()))),
        painted(&Label { text: view.wrap(&verdict.text), ..verdict }, view.paint),
        view.wrap(&summary.recommendation()),
        String::new(),
    ];
    lines.extend(view.results(summary));
    lines.extend([view.paint.faint(&view.wrap(&summary.legend())), String::new()]);
    if let ([review], None) = (summary.reviews, summary.sizing) {
        let rest = view.details(summary, review);
        // The table already shows every failure, so their causes give way first.
        let breaks = view.paragraphs(vec![findings::breaks(&review.original)]);
        let fits = |count: &usize| fits_screen([&lines, &breaks[..*count], &rest]);
        let count = (1..=breaks.len()).rfind(fits).unwrap_or(1);
        lines.extend(breaks.into_iter().take(count).chain(rest));
    } else {
        let fixes = Vec::from_iter((summary.reviews.len() > 1).then(|| summary.fixes()));
        let mut paragraphs = [fixes, vec![summary.extent()], summary.caveats()].concat();
        let mut ending = summary.sizing.map(|it| view.leases(it)).unwrap_or_default();
        let chosen = summary.ranked().first().map(|it| it.best().design.hunt_flags());
        ending.extend(chosen.map(|flags| format!("To confirm: {} hunt {flags}", summary.program)));
        if !fits_screen([&lines, &view.paragraphs(paragraphs.clone()), &ending]) {
            paragraphs.iter_mut().filter(|it| it.1.len() > 1).for_each(|it| it.1 = vec![it.1.join(" ")]);
        }
        lines.extend(view.paragraphs(paragraphs).into_iter().chain(ending));
    }
    lines.join("\n").replace('\u{a0}', " ") + "\n"
}

/// Leaves a line for a hint or the prompt.
fn fits_screen(parts: [&[String]; 3]) -> bool {
    parts.concat().join("\n").lines().count() < SCREEN
}

struct View {
    width: usize,
    paint: Paint,
}

impl View {
    fn wrap(&self, text: &str) -> String {
        wrapped(text, self.width, "", "")
    }

    fn columns(&self, header: &[&str], rows: impl Iterator<Item = Vec<String>>) -> Vec<String> {
        let rows = Vec::from_iter(rows);
        let fits = in_columns(header, &rows, 2, self.paint)
            .iter()
            .all(|it| display_width(it.trim_end()) <= self.width);
        in_columns(header, &rows, if fits { 2 } else { 1 }, self.paint)
            .iter()
            .map(|it| it.trim_end().to_owned())
            .collect()
    }

    fn results(&self, summary: &Summary<'_>) -> Vec<String> {
        let rows = summary.reviews.iter().flat_map(table::rows).map(|(label, it)| {
            let cells = table::cells(it).into_iter().map(|cell| painted(&cell, self.paint));
            [format!("  {label}")].into_iter().chain(cells).chain([table::outage(it.outage)]).collect()
        });
        let mut grid = self.columns(&[vec![""], table::header()].concat(), rows).into_iter();
        let mut lines = Vec::from_iter(grid.next());
        for review in summary.reviews {
            let lock = self.paint.strong(name(&review.original));
            lines.push(self.wrap(&format!("{lock}: {}", table::description(&review.original))));
            lines.extend(grid.by_ref().take(table::rows(review).len()));
        }
        lines
    }

    fn details(&self, summary: &Summary<'_>, review: &Review) -> Vec<String> {
        let mut lines = self
            .paragraphs([findings::details(review), summary.caveats(), vec![summary.omissions()]].concat());
        let commands = findings::commands(review, summary.program);
        let purposes = Vec::from_iter(commands.iter().map(|(purpose, _)| purpose.to_lowercase()));
        lines.extend(
            (!purposes.is_empty()).then(|| self.paint.faint(&format!("To {}:", purposes.join(", and ")))),
        );
        lines.extend(commands.iter().map(|(_, command)| format!("  {command}")));
        lines
    }

    fn paragraphs(&self, paragraphs: Vec<Paragraph>) -> Vec<String> {
        let (mut lines, indent) = (Vec::new(), " ".repeat(INDENT));
        for (label, sentences) in paragraphs {
            let label = self.paint.strong(&format!("{label:INDENT$}"));
            let rest = if sentences.len() > 1 { format!("{indent}  ") } else { indent.clone() };
            let margins = [&label].into_iter().chain(std::iter::repeat(&indent));
            lines.extend(
                sentences.iter().zip(margins).map(|(text, first)| wrapped(text, self.width, first, &rest)),
            );
        }
        lines
    }

    fn leases(&self, sizing: &Sizing) -> Vec<String> {
        let mut lines =
            vec![String::new(), self.paint.strong(&self.wrap(&format!("Lease: {}", sizing.source())))];
        let rates = sizing.curves.iter().flat_map(|(_, risks)| risks).filter_map(|it| sizing.per_day(it));
        let highest = rates.fold(0.0, f64::max);
        for (design, risks) in &sizing.curves {
            let lock = if sizing.curves.len() > 1 {
                format!("\n{}: ", self.paint.strong(design.row().lock.name))
            } else {
                String::new()
            };
            lines.push(self.wrap(&(lock + &sizing.conclusion(design, risks))));
            if !sizing::has_table(risks) {
                continue;
            }
            let rows = risks.iter().map(|risk| {
                let [lease, rate, basis, outage] = sizing.cells(design, risk);
                let bar =
                    sizing.per_day(risk).map(|it| "#".repeat((it / highest * BAR).ceil() as usize) + " ");
                vec![lease, self.paint.doubt(&bar.unwrap_or_default()) + &rate, basis, outage]
            });
            lines.extend(self.columns(&sizing::HEADER, rows).iter().map(|it| format!("  {it}")));
        }
        lines.extend(self.paragraphs(sizing.caveats()));
        lines
    }
}
